/* Records that were set aside go through today's SQL once more, because a person wants that
 * (oncesink-recover retry).
 *
 *     wanted records ─► from the ledger into memory, up to batch.max.bytes ─► a batch without
 *     ranges ─► stage.c: the SQL's tables, the outbox, and that these records are done, in one
 *     transaction ─► delivered as every staged batch ─► the next ones, before anything else is read
 *
 * For the SQL they have the topics, partitions and offsets that they came from, so a batch in
 * memory has ranges for them. It isn't stored: no input moves. The outbox has all of their bytes,
 * since the inputs may have deleted them. What fails again is set aside again, also with
 * on.bad.record=stop. */
#include "parts/sql/staging.h"

#include "base/log.h"
#include "base/mem.h"
#include "ledger/ledger_retry.h"

#include <stdlib.h>
#include <string.h>

struct retry {
    struct batch from; /* what the SQL sees */
    int64_t *rows;     /* in the ledger */
    size_t count;
    size_t strange; /* records of topics that the job doesn't read */
};

void retry_free(struct retry *retry)
{
    if (retry != NULL) {
        batch_deinit(&retry->from);
        free(retry->rows);
        free(retry);
    }
}

const struct batch *retry_batch(const struct retry *retry)
{
    return &retry->from;
}

struct loading {
    struct retry *retry;
    struct records *records;
    size_t bytes_max;
};

/* The last range, or a new one behind it: the records are sorted. */
static struct range *range_for(struct batch *batch, uint32_t input, int32_t partition)
{
    struct range *last = batch->range_count == 0 ? NULL : &batch->ranges[batch->range_count - 1];

    if (last != NULL && last->input == input && last->partition == partition) {
        return last;
    }
    batch->ranges = mem_grow(batch->ranges, batch->range_count + 1, sizeof(*batch->ranges));
    last = &batch->ranges[batch->range_count++];
    *last = (struct range){.input = input, .partition = partition, .leader_epoch = -1};
    return last;
}

static bool take(void *arg, int64_t row, const struct ledger_record *record)
{
    struct loading *loading = arg;
    struct retry *retry = loading->retry;
    struct batch *batch = &retry->from;
    int input = definition_find_input(&batch->definition, record->topic);
    struct range *range;

    if (input < 0) {
        retry->strange++;
        return true;
    }
    range = range_for(batch, (uint32_t)input, record->partition);
    if (record->offset < range->until) {
        return true; /* it was set aside twice, and the next batch has the other one */
    }
    range->from = range->until == 0 ? record->offset : range->from;
    range->until = record->offset + 1;
    records_add(loading->records,
                &(struct input_record){
                    .key = {.at = record->key, .size = record->key_size},
                    .value = {.at = record->value, .size = record->value_size},
                    .headers = {.at = record->headers, .size = record->headers_size},
                    .offset = record->offset,
                    .timestamp_ms = record->timestamp_ms,
                    .range = (uint32_t)(batch->range_count - 1),
                    .leader_epoch = -1,
                });
    retry->rows = mem_grow(retry->rows, retry->count + 1, sizeof(*retry->rows));
    retry->rows[retry->count++] = row;
    return records_size(loading->records) < loading->bytes_max;
}

/* A plan without ranges, of today's definition. */
static void plan(struct job *job, struct retry *retry, bool is_full)
{
    struct planner *planner = &job->planner;
    int64_t now_ms = clock_now_ms(&job->runtime.clock);
    struct batch batch = {.number = job->runtime.identity->batch + 1,
                          .started_ms = now_ms,
                          .limited_by = is_full ? LIMITED_MEMORY : LIMITED_NONE,
                          .planned_wall_ms = clock_wall_ms(&job->runtime.clock)};

    batch.tick_ms = tick_take(&planner->tick, now_ms, &batch.missed_ticks);
    definition_copy(&job->topics.definition, &batch.definition);
    batch.inputs_hash = definition_hash_inputs(&batch.definition);
    retry->from.planned_wall_ms = batch.planned_wall_ms;
    plan_adopt(planner, &batch);
}

static bool note_any(void *arg, int64_t row, const struct ledger_record *record)
{
    (void)row;
    (void)record;
    *(bool *)arg = true;
    return false;
}

bool stage_retry_open(struct job *job, struct err *err)
{
    return ledger_retry_load(job->runtime.ledger, note_any, &job->retries, err);
}

static bool translate(struct job *job, struct records *records, struct err *err)
{
    struct patience patience = staging_patience(job);
    bool ok = true;

    for (size_t i = 0; ok && i < records->count; i++) {
        ok = translator_read(job->translator, records, i, &patience, err);
    }
    return ok;
}

bool sql_plan_retry(struct job *job, struct err *err)
{
    struct retry *retry = mem_zero(sizeof(*retry));
    struct records records = {0};
    struct loading loading = {.retry = retry,
                              .records = &records,
                              .bytes_max = (size_t)job->runtime.config->batch_max_bytes};

    definition_copy(&job->topics.definition, &retry->from.definition);
    retry->from.definition.on_bad_record = ON_BAD_RECORD_SET_ASIDE;
    if (!ledger_retry_load(job->runtime.ledger, take, &loading, err) ||
        !translate(job, &records, err)) {
        records_deinit(&records);
        retry_free(retry);
        return false;
    }
    if (retry->count == 0) {
        if (retry->strange > 0) {
            log_warning("%zu records that shall go through the SQL again wait for their topics, "
                        "which input.topics doesn't have",
                        retry->strange);
        }
        job->retries = false;
        retry_free(retry);
        return true;
    }
    plan(job, retry, records_size(&records) >= loading.bytes_max);
    records_sort(&records, retry->from.range_count);
    job->active.records = records;
    job->staging = staging_new(job);
    job->staging->is_idle = false;
    job->staging->is_loaded = true;
    job->staging->retry = retry;
    return true;
}

bool retry_store(const struct staging *staging, struct err *err)
{
    const struct job *job = staging->job;
    const struct retry *retry = staging->retry;
    int64_t batch = job->active.plan.number;

    return ledger_retry_done(job->runtime.ledger, batch, retry->rows, retry->count, err) &&
           runtime_event(&job->runtime, EVENT_OPERATOR, batch, err,
                         "%zu records that were set aside went through the SQL again, and %zu were "
                         "set aside again",
                         retry->count, staging->run.aside_count);
}
