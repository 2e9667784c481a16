/* The memory of a job that stages its batches: the size of a batch, the limits of its run, and
 * SQLite's cache.
 *
 * Far from its brokers, a job takes larger batches (job/core/memory_factor.h). If records become
 * large rows for PostgreSQL, it takes smaller ones.
 *
 * In the ledger's tables with random keys, a commit writes most pages of the key's index, however
 * few rows the batch has. Only fewer commits write less. So in a backlog such a job takes large
 * batches. They fit into the half of memory.max.bytes that other jobs have for their outputs, and
 * none is read ahead. Their rows are written in key order (sql/tables/sqlite_table_sort.c), which
 * saves only CPU time.
 *
 * Each batch decides the size of the next one. Nothing is stored: a start begins with the usual
 * size, or with a third of that for PostgreSQL. */
#include "job/stage/stage_internal.h"

#include "base/clamp.h"
#include "config/config_table.h"
#include "ledger/ledger_cache.h"

enum {
    CACHE_OF_MEMORY = 32,   /* the cache is this part of memory.max.bytes */
    SORT_OF_MEMORY = 20,    /* … and the rows that are sorted at once */
    DEAD_LETTERS_PART = 10, /* with more than this part of a batch, the outputs need their memory */
    /* Rows with rising keys read hardly a page, and updates in key order about their own size. */
    READ_BATCHES_MIN = 2,
    OUTBOX_BATCHES_MAX = 3, /* an outbox may be so many times as large as its batch */
    OUTBOX_OF_LIMIT = 8,    /* an outbox is in memory three times while it is stored */
};

/* A usual batch has room for PostgreSQL's rows of this part of its size. Rows take twice the memory
 * of records, since they are copied for the ledger. */
static constexpr double USUAL_ROWS_PART = 0.5;

/* SQL keeps the small cache, since each of its sorts takes as much memory as the cache. */
static bool job_fills_ledger(const struct job *job)
{
    return job->runtime.config->output_table != NULL && job->runtime.config->database == NULL;
}

int64_t stage_cache_bytes(const struct job *job)
{
    return job_fills_ledger(job) ? job->runtime.config->memory_max_bytes / CACHE_OF_MEMORY : 0;
}

int64_t stage_sort_bytes(const struct job *job)
{
    return job->has_large_batches ? job->runtime.config->memory_max_bytes / SORT_OF_MEMORY : 0;
}

static int stage_factor(const struct job *job)
{
    return config_row_is_set(job->runtime.config, "batch.max.bytes")
               ? 1
               : memory_factor_for(&job->reader.memory, MEMORY_FOR_BATCHES);
}

/* SQL may send much for each batch, however small. So only a control group lowers its limit. */
void stage_limit_run(const struct job *job, struct batch_run *run)
{
    const struct config *config = job->runtime.config;
    const int factor = stage_factor(job);
    const int64_t usual_bytes =
        OUTBOX_BATCHES_MAX *
        clamp((int64_t)records_size(run->records), factor * config->batch_max_bytes, INT64_MAX);

    run->memory_max = pipeline_memory_max(
        factor * config->memory_max_bytes + stage_cache_bytes(job), run->records);
    run->outbox_max = run->memory_max;
    if (run->records->count > 1 && !config_row_is_set(config, "batch.max.bytes")) {
        const int64_t room = config->output_table != NULL && config->database != NULL
                                 ? 0
                                 : config->memory_limit_bytes / OUTBOX_OF_LIMIT;

        run->outbox_max = clamp(clamp(usual_bytes, room, INT64_MAX), 1, run->memory_max);
    }
}

int64_t stage_batch_bytes(const struct job *job)
{
    const int factor = job->has_large_batches ? BATCH_RUN_LARGE_FACTOR : stage_factor(job);
    const int64_t for_memory = (int64_t)((double)(job->runtime.config->batch_max_bytes * factor) /
                                         (1 + job->rows_surplus));
    const int64_t for_pages = job->page_limit.input_bytes;

    return for_pages > 0 && (for_memory == 0 || for_pages < for_memory) ? for_pages : for_memory;
}

void stage_make_room(struct job *job)
{
    struct records *records = &job->active.records;

    if (job->has_large_batches) {
        ledger_release_memory(job->runtime.ledger);
        mem_trim();
        /* Room that isn't used takes no memory now. An array that grows would be there twice. */
        records_reserve(records, (size_t)stage_batch_bytes(job) / sizeof(*records->items));
    }
}

static bool job_sizes_by_rows(const struct job *job)
{
    const struct config *config = job->runtime.config;

    return config->output_table != NULL && config->database != NULL &&
           !config_row_is_set(config, "batch.max.bytes");
}

void stage_size_first(struct job *job)
{
    job->rows_surplus = job_sizes_by_rows(job) ? OUTBOX_BATCHES_MAX - 1 : 0;
}

void stage_size_next(struct job *job)
{
    const struct config *config = job->runtime.config;
    const struct batch *batch = &job->active.plan;
    int64_t read_bytes = ledger_take_read_bytes(job->runtime.ledger);
    bool has_room = job_fills_ledger(job) && !config_row_is_set(config, "batch.max.bytes") &&
                    !pipeline_sends(job->pipeline) &&
                    batch->sql.set_aside <= batch->sql.records / DEAD_LETTERS_PART;

    if (job_sizes_by_rows(job) && job->active.records.count > 0) {
        const double surplus = (double)rows_size(&job->active.outbox.rows) /
                                   (double)(records_size(&job->active.records) + 1) -
                               USUAL_ROWS_PART;

        job->rows_surplus = surplus > 0 ? surplus : 0;
    }
    job->has_large_batches = has_room && plan_next_at_once(&job->runtime, batch->limited_by) &&
                             read_bytes > READ_BATCHES_MIN * config->batch_max_bytes;
}
