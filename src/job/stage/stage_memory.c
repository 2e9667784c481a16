/* The memory of a job that fills tables of the ledger with output.table: SQLite's cache, and the
 * size of its batches.
 *
 * With random keys, a commit writes most pages of the key's index, however few rows the batch has.
 * Only fewer commits write less. So in a backlog such a job takes large batches. They fit into the
 * half of memory.max.bytes that other jobs have for their outputs, and none is read ahead.
 *
 * Their rows are written in key order (sql/tables/sqlite_table_sort.c). That saves only CPU time.
 *
 * Each batch decides the size of the next one. Nothing is stored: a start begins with the usual
 * size. */
#include "job/stage/stage_internal.h"

#include "config/config_table.h"
#include "ledger/ledger_cache.h"

enum {
    CACHE_OF_MEMORY = 32,   /* the cache is this part of memory.max.bytes */
    SORT_OF_MEMORY = 20,    /* … and the rows that are sorted at once */
    DEAD_LETTERS_PART = 10, /* with more than this part of a batch, the outputs need their memory */
    /* Rows with rising keys read hardly a page, and updates in key order about their own size. */
    READ_BATCHES_MIN = 2,
};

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

int64_t stage_batch_bytes(const struct job *job)
{
    const struct config *config = job->runtime.config;
    const int factor = config_row_is_set(config, "batch.max.bytes")
                           ? 1
                           : memory_factor_for(&job->reader.memory, MEMORY_FOR_BATCHES);
    const int64_t for_memory =
        config->batch_max_bytes * (job->has_large_batches ? BATCH_RUN_LARGE_FACTOR : factor);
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

void stage_size_next(struct job *job)
{
    const struct config *config = job->runtime.config;
    const struct batch *batch = &job->active.plan;
    int64_t read_bytes = ledger_take_read_bytes(job->runtime.ledger);
    bool has_room = job_fills_ledger(job) && !config_row_is_set(config, "batch.max.bytes") &&
                    !pipeline_sends(job->pipeline) &&
                    batch->sql.set_aside <= batch->sql.records / DEAD_LETTERS_PART;

    job->has_large_batches = has_room && plan_next_at_once(&job->runtime, batch->limited_by) &&
                             read_bytes > READ_BATCHES_MIN * config->batch_max_bytes;
}
