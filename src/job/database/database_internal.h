/* What the files behind database.h share:
 *
 *     database.c           the connection, and a batch of a job that runs alone
 *     database_jobs.c      other jobs that fill the same database
 *     database_rows.c      a batch's rows, table by table
 *     database_take_back.c a batch that the database refuses is staged again
 *     database_unsent.c    the job's row lists dead letters until Kafka has them
 *     database_limit.c     smaller queries, when a batch is too large
 *     database_shared.c    a member's partitions, and its batch
 *     database_entries.c   what a member sets aside, sends as dead letters, and retries
 *     database_source.c    the table oncesink_source
 *     database_handover.c  a partition's first row; from alone to shared, and back
 *
 * The rules are in protocol/README.md: "Rows in PostgreSQL", and "Members and PostgreSQL". Main
 * thread. */
#ifndef DATABASE_INTERNAL_H
#define DATABASE_INTERNAL_H

#include "base/clock.h"
#include "job/core/job_internal.h"
#include "job/database/database.h"
#include "job/database/database_refused.h"
#include "job/stage/pipeline.h"
#include "postgres/postgres_aside.h"
#include "postgres/postgres_write.h"

/* What the job has learned of limits on its queries. Zero at first. */
struct database_limit {
    enum {
        LIMIT_PASSED, /* the last batch was written */
        LIMIT_FAILED, /* since then, a try without a limit has failed */
        LIMIT_STUCK,  /* the smallest one has failed, and the log has said so */
    } state;
    int64_t rows;            /* of one round trip at most; 0 = no limit */
    int64_t failed_after_ms; /* how long the last failed try took */
    int64_t probe_ms; /* CLOCK_MONOTONIC: from when on `rows` grows, however slow queries are */
};

struct database {
    struct job *job;
    struct postgres *postgres;
    struct postgres_tables tables;
    struct postgres_xact_start begun; /* of the last transaction for a batch */
    struct rows_written written;      /* as the ledger had it before the batch was staged */
    struct database_limit limit;
    enum partitioned_key partitioned_key; /* of database_agree_on_key */
    char *published_tables; /* of a member's last postgres_job_add_tables; NULL = none */
    char *mapping; /* of database_agree_on_mapping; NULL before, and without output.table */
    bool is_shared;
    bool is_altered_for_staged;
    bool has_changed_column; /* a column of the batch's rows is gone, or has another type */
    bool has_noted_tables;
    bool may_list_unsent;  /* the job's row may have a list of dead letters */
    int64_t watch_ms;      /* job clock: when database_watch_group is due next */
    size_t watched_inputs; /* how many partitions the job had at its last look */
    bool has_seen_jobs;    /* it has looked for another job that is ahead */

    /* The rest is a member's. */

    struct shared_offsets held; /* its rows of oncesink_offset; only PARTITION_OWNED ones count */
    struct shared_offsets sent; /* ranges whose dead letters go to Kafka, until database_ack_sent */
    bool follows;               /* the planned batch only brings the group up to the database */
    struct ledger_row_origin *retried; /* one for each row that the batch retries as a row */
    size_t retried_count;
    int64_t answer_ms; /* how long a batch waits for an answer, if that is above the setting */
    int failures;      /* since the last commit, of the kinds that may need a person */
    int64_t poll_ms;   /* CLOCK_MONOTONIC: when database_poll is due next, */
    int64_t count_ms;  /* … and to count the entries */
    int64_t waiting;   /* their last count; −1 = there was none */
};

/* ---- database_mapping.c ---- */

/* Stores the settings' mapping, once. Errors are those of database_before_joining. */
MUST_CHECK bool database_agree_on_mapping(struct database *database, struct err *err);

/* For a member. ERR_SETTINGS: the job's row has another mapping. */
MUST_CHECK bool database_check_mapping(struct database *database, struct err *err);

/* ---- database.c ---- */

struct database_columns database_columns(struct database *database);

typedef bool database_attempt(struct database *database, void *arg, struct err *err);

/* After connecting: gives the ledger and the targets the job's rule for partitioned copies
 * (table/def/table_form.h). The job's row has it, too, so it survives the loss of either. */
MUST_CHECK bool database_agree_on_key(struct database *database, struct err *err);

/* As database_watch_group, in the transaction of a batch that has waited far beyond the time for a
 * look. A quick batch is finished first: a stop with a batch in doubt leaves fewer ways on. */
MUST_CHECK bool database_watch_before_commit(struct database *database, struct err *err);

/* Connects, unless it is connected. */
MUST_CHECK bool database_reach(struct database *database, struct err *err);

/* Repeats the attempt until it succeeds, or fails with an error that isn't transient. Disconnects
 * after each failure. */
MUST_CHECK bool database_keep_trying(struct database *database, database_attempt *attempt,
                                     void *arg, const struct patience *patience, struct err *err);

/* A member tries once. After ERR_TEMPORARY it gives its batch up, and acquires its partitions again
 * (M6, reacquire). */
MUST_CHECK bool database_try(struct database *database, database_attempt *attempt, void *arg,
                             struct err *err);

/* ---- database_jobs.c ---- */

/* For postgres_job.tables. The caller frees the text. */
MUST_CHECK bool database_list_tables(struct database *database, char **json_out, struct err *err);

/* Before a batch. Names the job's tables in its row. ERR_SETTINGS: another job has already filled
 * one with the records that come next, and they would be there twice. Does each only once. */
MUST_CHECK bool database_meet_other_jobs(struct database *database, struct err *err);

/* ---- database_old_rows.c ---- */

/* On a new connection of a job that runs alone. `found`: its row. ERR_DECISION: the records of a
 * recreated input would overwrite the old topic's rows, or be dropped as older. */
MUST_CHECK bool database_check_old_rows(struct database *database, struct postgres_job *found,
                                        struct err *err);

/* ---- database_rows.c ---- */

/* In the batch's transaction: writes its rows. `refused` is as database_refused_init has left it,
 * and gets those that PostgreSQL refuses. */
MUST_CHECK bool database_write_rows(struct database *database, struct database_refused *refused,
                                    struct err *err);

/* ---- database_limit.c ---- */

/* After each try to write and commit the batch's rows, before the connection is ended. May add the
 * way out to the `err` of a failed one. `began_ms`: of clock_monotonic_ms. */
void database_limit_learn(struct database *database, int64_t began_ms, bool is_written,
                          struct err *err);

/* ---- database_source.c ---- */

/* Between two transactions: writes the topics that aren't `is_published` to oncesink_source. */
MUST_CHECK bool database_publish_sources(struct database *database, struct err *err);

/* ---- database_unsent.c ---- */

/* In the batch's transaction: its postgres_job.unsent, which the caller frees. */
MUST_CHECK bool database_unsent_list(struct database *database, char **list_out, struct err *err);

/* Deletes the row's list if Kafka has these dead letters, and no batch is planned whose COMMIT
 * would replace the list. A failure is ignored: dead letters come twice only if the ledger is lost
 * too. */
void database_unsent_ack(struct database *database);

/* For retry_source.load_unsent. */
MUST_CHECK bool database_unsent_load(struct job *job, char **list_out, struct err *err);

/* ---- database_shared.c ---- */

/* As database_deliver. */
MUST_CHECK bool database_deliver_shared(struct database *database, struct err *err);

/* Adds the rows of all partitions that are this member's. Each `until` is its next offset. */
void database_list_held(const struct database *database, struct shared_offsets *partitions);

/* ---- database_entries.c ---- */

/* In the batch's transaction (M1, one transaction): adds an entry for each record that the SQL has
 * set aside, and for each refused row. Deletes those that the batch retries. */
MUST_CHECK bool database_entries_put(struct database *database, struct database_refused *refused,
                                     struct err *err);

/* Adds the unsent dead letters of these ranges to the outbox (M4, Kafka follows). */
MUST_CHECK bool database_entries_send(struct database *database,
                                      const struct shared_offsets *ranges, struct err *err);

/* Copies the `skip` entries of these partitions to the ledger: a person wants these records
 * skipped. */
MUST_CHECK bool database_entries_skip(struct database *database,
                                      const struct shared_offsets *partitions, struct err *err);

void database_entries_forget_retried(struct database *database);

extern const struct retry_source RETRY_FROM_DATABASE;

#endif
