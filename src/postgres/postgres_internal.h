/* What the files behind postgres.h share:
 *
 *     postgres.c           libpq, waiting, statements
 *     postgres_connect.c   the choice of a server, and the log-in
 *     postgres_error.c     what the server's errors mean
 *
 * Main thread. */
#ifndef POSTGRES_INTERNAL_H
#define POSTGRES_INTERNAL_H

#include "base/strlist.h"
#include "postgres/postgres.h"

#include <libpq-fe.h>

/* clang-format off */
#define LIBPQ_FUNCTIONS(X)                                                                         \
    X(PQconninfoParse) X(PQconninfoFree) X(PQconnectStartParams) X(PQconnectPoll) X(PQfinish)      \
    X(PQstatus) X(PQsocket) X(PQerrorMessage) X(PQconnectionNeedsPassword) X(PQsetErrorVerbosity)  \
    X(PQsetNoticeReceiver) X(PQsetnonblocking) X(PQdb) X(PQhost) X(PQport) X(PQsendQuery)          \
    X(PQflush) X(PQconsumeInput) X(PQisBusy) X(PQgetResult) X(PQresultStatus)                      \
    X(PQresultErrorField) X(PQntuples) X(PQgetvalue) X(PQclear) X(PQputCopyData) X(PQputCopyEnd)   \
    X(PQsendQueryParams) X(PQsendQueryPrepared) X(PQenterPipelineMode) X(PQexitPipelineMode)       \
    X(PQpipelineSync) X(PQconninfo) X(PQhostaddr) X(PQsendPrepare) X(PQuser)
/* clang-format on */

/* What we call of libpq. */
struct libpq {
#define LIBPQ_MEMBER(name) typeof(&(name)) name; /* NOLINT(bugprone-macro-parentheses) */
    LIBPQ_FUNCTIONS(LIBPQ_MEMBER)
    bool is_loaded;
};

extern struct libpq pq;

enum { POSTGRES_NAME_SIZE = 256 };

struct postgres {
    const struct config *config;
    bool is_source; /* the address is source.database */
    const char *application_name;
    struct patience patience;
    int64_t warn_ms; /* CLOCK_MONOTONIC: from when on the log may tell of a long wait again */

    PGconn *connection; /* NULL = none */
    PGresult *rows;
    struct postgres_fault fault;
    bool is_unreplicated;  /* the last statement has committed, but no standby has confirmed it */
    char *asked_ahead;     /* the text of postgres_ask_ahead, until its answer is taken */
    char *prepared;        /* the text of the last postgres_send; NULL = all are finished */
    size_t runs;           /* of that text, since it was parsed */
    size_t unflushed;      /* bytes of parameters since the last flush */
    int64_t round_trip_us; /* the fastest postgres_run so far */
    struct strlist pieces; /* of postgres_keep */
    char name[POSTGRES_NAME_SIZE];
};

/* ---- postgres.c ---- */

/* Fills `pq`, unless that is done. */
MUST_CHECK bool postgres_load(struct err *err);

/* Waits until the socket is ready for `events`. */
MUST_CHECK bool postgres_await(struct postgres *postgres, short events, const struct wait *wait,
                               struct err *err);

/* ---- postgres_error.c ---- */

/* Both fill `err`, and return false: the first for a lost connection, the second for a result that
 * is an error. */
bool postgres_lost(struct postgres *postgres, struct err *err);
bool postgres_refuse(struct postgres *postgres, const PGresult *result, struct err *err);

/* For PQsetNoticeReceiver. `arg` is the struct postgres. */
void postgres_on_notice(void *arg, const PGresult *notice);

#endif
