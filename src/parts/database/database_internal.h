/* What the files behind database.h share:
 *
 *     database.c          the connection, and a batch of a job that runs alone
 *     database_shared.c   a member's partitions, and its batch (M1 to M7)
 *     database_entries.c  what a member sets aside, sends as dead letters, and retries
 *     database_handover.c    a partition's first row; from alone to shared, and back (M8, M9)
 *
 * Main thread. */
#ifndef DATABASE_INTERNAL_H
#define DATABASE_INTERNAL_H

#include "core/job_internal.h"
#include "parts/database/database.h"
#include "parts/database/database_refused.h"
#include "postgres/postgres_aside.h"
#include "postgres/postgres_write.h"

struct database {
    struct job *job;
    struct postgres *postgres;
    struct postgres_tables tables;
    struct postgres_xact_start begun; /* of the last transaction for a batch */
    bool is_shared;

    /* The rest is a member's. */
    struct shared_offsets held; /* the rows as it left them; only those of PARTITION_OWNED count */
    struct shared_offsets sent; /* ranges whose dead letters Kafka gets now, until they are noted */
    bool follows;               /* the batch that is planned only lets Kafka follow (M4) */
    struct ledger_row_origin *retried; /* beside the rows that the batch retries as rows */
    size_t retried_count;
    int failures;     /* failures since the last commit that a person may have to mend */
    bool has_warned;  /* of tables that need one order */
    int64_t poll_ms;  /* CLOCK_MONOTONIC: when to look next (M7), */
    int64_t count_ms; /* … and to count the entries */
    int64_t waiting;  /* their last count; −1 = there was none */
};

/* ---- database.c ---- */

typedef bool database_attempt(struct database *database, void *arg, struct err *err);

/* Connects, unless it is connected. */
MUST_CHECK bool database_reach(struct database *database, struct err *err);

/* Until the attempt succeeds, or fails for a reason that doesn't pass. After each failure the
 * connection is ended. */
MUST_CHECK bool database_keep_trying(struct database *database, database_attempt *attempt,
                                     void *arg, const struct patience *patience, struct err *err);

/* M6: a member tries once. ERR_TEMPORARY: it gives its batch up, and begins again. */
MUST_CHECK bool database_try(struct database *database, database_attempt *attempt, void *arg,
                             struct err *err);

/* After postgres_write_begin: writes the batch's rows. `refused` is as database_refused_init has
 * left it, and gets those that PostgreSQL refuses. */
MUST_CHECK bool database_write_rows(struct database *database, struct database_refused *refused,
                                    struct err *err);

/* For postgres_wait_with: reads the next batch while PostgreSQL is at work. */
int database_read_next(void *job);

/* ---- database_shared.c ---- */

/* As database_deliver. */
MUST_CHECK bool database_deliver_shared(struct database *database, struct err *err);

/* Adds the rows of all partitions that are this member's. Each `until` is its next offset. */
void database_list_held(const struct database *database, struct shared_offsets *partitions);

/* ---- database_entries.c ---- */

/* In the batch's transaction (M1): adds an entry for each record that the SQL has set aside, and
 * for each refused row. Deletes those that the batch retries. */
MUST_CHECK bool database_entries_put(struct database *database, struct database_refused *refused,
                                     struct err *err);

/* M4: the outbox gets the dead letters of these ranges. */
MUST_CHECK bool database_entries_send(struct database *database,
                                      const struct shared_offsets *ranges, struct err *err);

/* The ledger learns which records of these partitions a person has given up. */
MUST_CHECK bool database_entries_skip(struct database *database,
                                      const struct shared_offsets *partitions, struct err *err);

void database_entries_forget_retried(struct database *database);

extern const struct retry_source RETRY_FROM_DATABASE;

#endif
