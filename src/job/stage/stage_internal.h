/* A batch on its way to its outbox, as the files stage….c see it. Nobody else includes this. Main
 * thread. */
#ifndef STAGE_INTERNAL_H
#define STAGE_INTERNAL_H

#include "job/core/job_internal.h"
#include "job/core/range_reader.h"
#include "table/row/later_events.h"

struct staging {
    struct job *job;
    bool is_idle;       /* pipeline.idle.ms: the SQL runs though there is nothing to read */
    bool is_read_ahead; /* job->ahead has the batch's first records */
    bool is_loaded;     /* the input is in memory, and the plan ends where it does */
    bool runs_pipeline; /* false if the ranges have only transaction markers */
    struct batch_run run;
    struct strlist unknown; /* output topics that rows name and the job doesn't know */
    char *default_topic;
    int32_t *partitions; /* of each input */
    uint32_t turn;       /* of the next row without a key; another one in each batch */
    struct retry *retry; /* the records were set aside earlier; NULL = they are the inputs' */

    size_t record_bytes;    /* stage_pages.c: the mean size of a record; 0 = unknown */
    size_t fitting_records; /* … and how many the batch may keep; 0 = all */
    int shrinks;            /* stage_shrink.c: how often the batch was too large */

    bool *reached; /* for each output known when the pipeline ran: a row goes there */
    size_t reached_count;
    void *packed; /* the outbox as the ledger keeps it */
    size_t packed_size;

    /* Beside the batch's ranges. */
    struct ledger_input *inputs;
    int64_t *input_records;
    int32_t *epochs; /* leader epoch of the last record */
};

/* job->active has its plan. stage_batch frees the result. */
struct staging *staging_new(struct job *job);

/* Takes the tick, and makes `batch` the batch under way, with today's definition. The caller has
 * set only its ranges and its limit. Its staging needn't read anything. */
void staging_plan(struct job *job, struct batch *batch);

/* How many partitions each input has; the caller frees the array. */
int32_t *stage_count_partitions(const struct job *job, const struct definition *definition);

/* ---- stage_input.c ---- */

/* How the job's batches are read. It has no records and no patience yet. */
struct batch_loader stage_loader(const struct job *job);

/* Reads the batch's records into job->active. The plan may become shorter. */
MUST_CHECK bool staging_load(struct staging *staging, struct err *err);

/* Notes how many records the batch has, and each of its ranges. */
void staging_count_records(struct staging *staging);

/* `ends`: as output_table_batch_ends gives them. The next batch reads the rest again. */
void staging_cut_before(struct staging *staging, const size_t *ends);

/* Keeps so many records, at least one: the same part of each range, or the first ones of a
 * retry. */
void staging_cut_to(struct staging *staging, size_t kept);

/* ---- stage_shrink.c ---- */

/* After batch_run_is_too_large and the rollback: this batch and the next ones get smaller. */
void staging_shrink(struct staging *staging, const struct err *why);

/* Before a run: the batch ends before the suspect, or has only that record. */
void staging_isolate_suspect(struct staging *staging);

/* The run is committed: the next batches may get larger again. */
void staging_grow(const struct staging *staging);

/* ---- stage_memory.c ---- */

/* The size of SQLite's cache; 0 = the ledger's own is enough. */
int64_t stage_cache_bytes(const struct job *job);

/* For the next batch's run. */
int64_t stage_sort_bytes(const struct job *job);

/* Sets `memory_max` and `outbox_max` for the run's records. */
void stage_limit_run(const struct job *job, struct batch_run *run);

/* The most that the batch which is read next may take; 0 = no limit. */
int64_t stage_batch_bytes(const struct job *job);

/* Before a batch is read. A large one needs the cache's memory to sort its records. */
void stage_make_room(struct job *job);

/* At the start, when no batch has shown how large its rows are. */
void stage_size_first(struct job *job);

/* The pipeline's run is committed: decides whether the next batch is a large one. */
void stage_size_next(struct job *job);

/* ---- stage_pages.c ---- */

/* [txn] Just before the commit. False, with `fitting_records` set: the batch has changed more pages
 * than ledger.topic takes in time. */
MUST_CHECK bool staging_check_pages(struct staging *staging, struct err *err);

/* ---- stage_drift.c ---- */

/* [txn] After a run of output.table that has succeeded: alerts if a topic has grown, or may have
 * lost tombstones that the job hasn't read. */
MUST_CHECK bool staging_check_drift(const struct staging *staging, struct err *err);

/* ---- stage_retry.c ---- */

struct retry {
    struct batch from; /* what the pipeline sees */
    int64_t *rows;     /* their ids in the source */
    size_t count;
    size_t strange; /* records of topics that the job doesn't read */
    bool has_rows;  /* and no records */
    bool is_unsent; /* the batch only sends dead letters, and its outbox is complete */
    struct later_events later;
};

/* The batch's last range, or a new one after it: the records come sorted. */
struct range *retry_add_range(struct batch *batch, uint32_t input, int32_t partition);

/* The records after the first `count` wait for a later batch. */
void retry_cut(struct retry *retry, struct records *records, size_t count);

/* The range's partition, from the range's first record up to where the job is. `is_needed` false
 * gives an empty span. */
MUST_CHECK bool retry_find_span(struct job *job, const struct batch *from, size_t index,
                                bool is_needed, struct range_span *span_out, struct err *err);

/* After RUN_NEEDS_LATER_EVENTS: reads the events that came after the retried ones. */
MUST_CHECK bool retry_read_later(struct staging *staging, struct err *err);

/* The batch is staged: logs what it has left out. Accepts NULL. */
void retry_tell(const struct retry *retry);

/* [txn] The records are done. */
MUST_CHECK bool retry_store(const struct staging *staging, struct err *err);
void retry_free(struct retry *retry); /* accepts NULL */

/* ---- stage_unsent.c ---- */

/* Plans the batch that sends the dead letters of that list (ledger_unsent.h): phase PLANNED.
 * ERR_DECISION: a record can't be read any more, and on.data.loss doesn't accept that. */
MUST_CHECK bool stage_plan_unsent(struct job *job, const char *list, struct err *err);

/* ---- stage_outputs.c ---- */

/* [txn] Finds each row's output. The topics that rows have named so far are in the definition.
 * False with `unknown` filled: rows name others. */
MUST_CHECK bool staging_find_outputs(struct staging *staging, struct err *err);

/* Rows name these output topics, which aren't known yet. topics_refresh takes them up. */
void staging_name_topics(struct topics *topics, const struct strlist *names);

/* The brokers tell about the unknown topics, and their partitions are looked through as at a start.
 * The outbox notes the names that Kafka refuses. */
MUST_CHECK bool staging_learn_topics(struct staging *staging, struct err *err);

/* Tells the outputs whether rows go there. */
void staging_note_reached(const struct staging *staging);

#endif
