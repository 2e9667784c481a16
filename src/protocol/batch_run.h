/* One run of a pipeline over a batch's records: what the SQL or output.table gets, and what it
 * leaves. A batch is run again after each rollback.
 *
 *     (batch_run_begin → batch_run_add_aside… | batch_run_force_aside)… → batch_run_drop_asides
 *
 * Plain data; main thread. */
#ifndef BATCH_RUN_H
#define BATCH_RUN_H

#include "base/err.h"
#include "protocol/outbox.h"

/* The end of the message when a run passes `memory_max` or `outbox_max`. */
#define BATCH_RUN_NEEDS_MEMORY "needs more memory than memory.max.bytes allows"

/* A large batch may take so many times the bytes of a usual one, and the time. */
enum { BATCH_RUN_LARGE_FACTOR = 4 };

/* An input record that was set aside. */
struct batch_aside {
    size_t record; /* index into the records */
    char *reason;  /* owned */
};

/* How a run without an error has ended. Except after RUN_DONE the caller rolls the run back, does
 * what it needs, and repeats it. Only output.table has such needs. */
enum run_outcome {
    RUN_DONE,
    RUN_NEEDS_DDL, /* tables or columns are missing, or too narrow: see each target's `needs_ddl` */
    RUN_NEEDS_EARLIER_END,  /* a table's key changes: see output_table_batch_ends */
    RUN_NEEDS_LATER_EVENTS, /* of a retry: see `later` */
};

/* The limit that a run has passed. Such a run fails with ERR_CONTENT. */
enum run_excess { EXCESS_NONE, EXCESS_MEMORY, EXCESS_TIME };

struct batch_run {
    const struct batch *batch;
    struct records *records;    /* sorted */
    const int64_t *lines;       /* each record's line in a sample; NULL = they are Kafka's */
    size_t first, limit;        /* the run takes the records [first, limit) */
    const char *default_topic;  /* where a row goes that names no topic; NULL = each must */
    const int32_t *partitions;  /* how many each input has; NULL = those of the ranges */
    bool is_retry;              /* the records were set aside earlier */
    struct later_events *later; /* of a retry (table/row/later_events.h); else NULL */
    bool can_keep;              /* messages may advise on.bad.record = keep */
    bool is_large;              /* in a backlog of random keys */
    bool two_clusters;          /* an output may have an input's name */
    int64_t time_ms;            /* batch_time(), and the outputs' default timestamp */
    int64_t memory_max;         /* bytes for SQLite; 0 = no limit */
    int64_t outbox_max;         /* bytes of its records and rows; 0 = no limit */
    int64_t sort_bytes;         /* to write the ledger's rows in key order; 0 = they aren't */
    bool (*stopped)(void *);    /* asked now and then while a statement runs; NULL = never */
    void *stopped_arg;

    /* Makes the bytes of a row for `output`, when its topic, `same` and parts are known. `input`:
     * the record that `same` is about, and what it has in Kafka; NULL = none. *made: memory that is
     * freed after the row was added. ERR_CONTENT: the row can't be sent. NULL = a row is sent as
     * the SQL has it. */
    bool (*write_row)(void *arg, const char *topic, const struct input_record *input,
                      const struct raw_bytes *raw, struct outbox_record *record, char **made,
                      struct err *err);
    void *write_arg;

    /* The records that have left the batch. The first `forced` of them did so before the run, and
     * are never in it. */
    struct batch_aside *asides;
    size_t aside_count;
    size_t forced;

    enum run_outcome outcome;
    enum run_excess excess;
    double load;           /* SQLite's use of its CPU time or memory, whichever is more: 0 to 1 */
    struct outbox *outbox; /* gets the output records, and the rows for the database */
    int64_t rows_changed;  /* in the user's tables */
    size_t last;       /* the record that a statement read last: if it failed, mostly the cause */
    size_t stopped_by; /* 1 + the bad record that may not be set aside; 0 = none was met */
};

/* True: the records are the sample of `oncesinkd --try`, and not Kafka's. */
static inline bool batch_run_is_sample(const struct batch_run *run)
{
    return run->lines != NULL;
}

/* The run has failed with `err`, and may succeed with fewer records (S5, the smaller batch). A
 * single record that passes a limit is a bad record. */
static inline bool batch_run_is_too_large(const struct batch_run *run, const struct err *err)
{
    return err->kind == ERR_CONTENT && run->excess != EXCESS_NONE && run->records->count > 1;
}

/* For a caller that rolls back by returning false. False: the outcome isn't RUN_DONE, and `err` is
 * ERR_NONE. */
MUST_CHECK bool batch_run_is_done(const struct batch_run *run, struct err *err);

/* Forgets what the last run has left: the outbox is empty, and each record is in the batch but the
 * forced ones. `shape`: the database's tables that the SQL inserts into. */
void batch_run_begin(struct batch_run *run, const struct rows *shape);

/* Adds a record to those set aside, and copies the reason. The caller sets the record's fate. */
void batch_run_add_aside(struct batch_run *run, size_t record, const char *reason);

/* Sets a record aside for all later runs. */
void batch_run_force_aside(struct batch_run *run, size_t record, const char *reason);

/* Frees the list of records set aside. */
void batch_run_drop_asides(struct batch_run *run);

#endif
