/* The connection to the database of output.database or of source.database, through libpq, which is
 * loaded by the first postgres_connect.
 *
 *     postgres_new → (postgres_connect → postgres_run, postgres_copy_…)… → postgres_free
 *
 * No call blocks: each waits as postgres_wait_with has said. Errors have PostgreSQL's own words,
 * and never the password:
 *
 *     ERR_TEMPORARY   The server is down, is only a standby, or has a deadlock. Try again.
 *     ERR_CONTENT     A row is refused. The transaction can go on from a savepoint.
 *     ERR_SETTINGS    libpq is missing, the address is wrong, or the first log-in is refused.
 *                     A pooler allows no transactions.
 *     ERR_DECISION    Anything else, such as a missing permission. Here, too, the transaction can
 *                     go on from a savepoint.
 *
 * After an error that no savepoint undoes, call postgres_disconnect, which also ends the
 * transaction. Main thread. */
#ifndef POSTGRES_H
#define POSTGRES_H

#include "base/buffer.h"
#include "base/wait.h"
#include "config/config.h"

struct postgres;

/* `config` is borrowed. The first is for output.database. The second is for source.database, whose
 * server may be a standby. */
struct postgres *postgres_new(const struct config *config);
struct postgres *postgres_new_source(const struct config *config);
void postgres_free(struct postgres *postgres); /* accepts NULL */

/* For the next connection, in place of job.name. The address may override both. It is borrowed. */
void postgres_set_application_name(struct postgres *postgres, const char *name);

/* How each call waits from now on. It does the patience's other work meanwhile. */
void postgres_wait_with(struct postgres *postgres, struct patience patience);

MUST_CHECK bool postgres_connect(struct postgres *postgres, struct err *err);
void postgres_disconnect(struct postgres *postgres); /* also when it isn't connected */
bool postgres_is_connected(const struct postgres *postgres);

/* For people: "shop at db.example:5432"; "" before the first connection. */
const char *postgres_name(const struct postgres *postgres);

/* Runs the statements, and frees the text. The rows of the last one that gives rows stay until the
 * next call. A COMMIT that succeeds is also on the synchronous standbys. */
MUST_CHECK bool postgres_run(struct postgres *postgres, char *sql, struct err *err);
int postgres_row_count(const struct postgres *postgres);
const char *postgres_text(const struct postgres *postgres, int row, int column); /* null is "" */
int64_t postgres_number(const struct postgres *postgres, int row, int column);   /* null is 0 */
bool postgres_is_true(const struct postgres *postgres, int row, int column);

/* postgres_run of a text that is printed first. */
MUST_CHECK bool postgres_runf(struct postgres *postgres, struct err *err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* postgres_run of a query that returns one boolean. */
MUST_CHECK bool postgres_run_test(struct postgres *postgres, char *sql, bool *is_true_out,
                                  struct err *err);

/* Pieces for the text of the next postgres_run, which frees them. The first call takes its piece.
 * The second one quotes the text; NULL gives SQL's NULL. */
const char *postgres_keep(struct postgres *postgres, char *piece);
const char *postgres_literal(struct postgres *postgres, const char *text);

/* postgres_run in two halves, so that two servers can work at the same time. Between the two, the
 * connection can only be ended. */
MUST_CHECK bool postgres_ask(struct postgres *postgres, char *sql, struct err *err);
MUST_CHECK bool postgres_take_answer(struct postgres *postgres, struct err *err);

/* postgres_ask for statements that begin a transaction. The next postgres_run of the same text only
 * takes their answer. Any other one first rolls the transaction back. */
MUST_CHECK bool postgres_ask_ahead(struct postgres *postgres, char *sql, struct err *err);

/* After postgres_run with a COPY … FROM STDIN as its last statement: these send the lines, and end
 * the COPY. */
MUST_CHECK bool postgres_copy_put(struct postgres *postgres, const char *lines, size_t size,
                                  struct err *err);
MUST_CHECK bool postgres_copy_end(struct postgres *postgres, struct err *err);

/* The type of all parameters of a statement: its oid. */
enum postgres_type { POSTGRES_INFERRED = 0, POSTGRES_TEXT_ARRAY = 1009 };

/* Sends a statement in pipeline mode, and doesn't wait for it. Its parameters are in PostgreSQL's
 * binary form. Until postgres_finish, only these calls may use the connection. A statement with the
 * same text as the one before it is seldom parsed again. */
MUST_CHECK bool postgres_send_with(struct postgres *postgres, const char *sql,
                                   enum postgres_type type, const struct buffer *parameters,
                                   size_t count, struct err *err);
MUST_CHECK bool postgres_send(struct postgres *postgres, const char *sql, struct err *err);

/* The same, but PostgreSQL only parses the statement. That takes its locks on the tables that it
 * names. It needs no permission for them, and fires no trigger. */
MUST_CHECK bool postgres_send_parse(struct postgres *postgres, const char *sql, struct err *err);

/* Waits for the statements of postgres_send. After one has failed, the rest are skipped. */
MUST_CHECK bool postgres_finish(struct postgres *postgres, struct err *err);

/* The same, and calls `take` for each statement that has returned rows, which are valid during the
 * call. Statements are numbered from 1 on. */
MUST_CHECK bool postgres_finish_rows(struct postgres *postgres,
                                     void (*take)(void *arg, size_t statement), void *arg,
                                     struct err *err);

enum postgres_limit {
    POSTGRES_LIMIT_NONE,
    POSTGRES_LIMIT_QUERY, /* the query was cancelled, lost its connection, or ran out of memory */
    POSTGRES_LIMIT_LOCKS, /* the server's lock table is full */
};

/* What even the shortest statement takes. */
int64_t postgres_round_trip_us(const struct postgres *postgres);

/* What is known of the last error. */
struct postgres_fault {
    /* The line of the COPY that PostgreSQL seems to name. After postgres_finish: the statement that
     * has failed. From 1 on; 0 = none. */
    size_t line;
    /* It may come from a value that is invalid for its column, but doesn't name the column. */
    bool may_be_value;
    char state[6];          /* its SQLSTATE */
    bool is_duplicate;      /* of a key */
    bool has_met_duplicate; /* it was, or any error before it */
    /* It had the catch-all SQLSTATE XX000. That gives ERR_DECISION, but poolers also use it for
     * transient errors. */
    bool may_be_transient;
    enum postgres_limit limit_met; /* that it may come from, until postgres_disconnect */
};
const struct postgres_fault *postgres_fault(const struct postgres *postgres);

/* A text for SQL, in quotes. The caller frees it. */
char *postgres_quote_text(const char *text);

/* Catalog queries are .sql files, which CMakeLists.txt embeds. Each has one psql variable, and a
 * comment that tells how to run it in psql.
 *
 * Returns the file's statement as one line, with `value` for each `variable`, such as ":names". As
 * in psql, the value is SQL: the caller has quoted it. Comments are left out, so no literal in the
 * file may contain two hyphens, or span lines. The caller frees the result. */
char *postgres_query(const char *file, const char *variable, const char *value);

#endif
