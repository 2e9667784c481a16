/* Reads the input of a batch that is staged, and makes its plan end where the records in memory do.
 * That is earlier than planned if a limit is reached, or if a table's key changes. The ledger
 * hasn't got the plan yet, so the next batch simply takes the rest. */
#include "job/stage/stage_internal.h"

#include "base/mem.h"
#include "base/wait.h"
#include "job/stage/batch_load.h"
#include "job/stage/pipeline.h"

#include <stdlib.h>

/* SQL reads a value where it lies. Rows that have the schemas would outgrow the batch. */
struct batch_loader stage_loader(const struct job *job)
{
    return (struct batch_loader){
        .bytes_max = (size_t)stage_batch_bytes(job),
        .serde = job->serde,
        .is_short = job->pipeline->sql == NULL && job->serde == NULL &&
                    !output_table_stores_schemas(job->pipeline->table),
    };
}

/* A batch that is larger than batch.max.bytes ends where it was read to. Ranges of which nothing
 * was read wait for the next one. */
static void cut(struct staging *staging, const int64_t *until)
{
    struct batch *batch = &staging->job->active.plan;
    struct records *records = &staging->job->active.records;
    int32_t *epochs = staging->epochs;
    uint32_t *moved = mem_array(batch->range_count, sizeof(*moved));
    size_t kept = 0;

    for (size_t i = 0; i < batch->range_count; i++) {
        if (until[i] < batch->ranges[i].until) {
            batch->ranges[i].until = until[i];
            batch->limited_by = LIMITED_MEMORY;
        }
        moved[i] = (uint32_t)kept;
        if (batch->ranges[i].until > batch->ranges[i].from) {
            epochs[kept] = epochs[i];
            batch->ranges[kept++] = batch->ranges[i];
        }
    }
    for (size_t i = 0; kept < batch->range_count && i < records->count; i++) {
        records->items[i].range = moved[records->items[i].range];
    }
    batch->range_count = kept;
    free(moved);
}

void staging_count_records(struct staging *staging)
{
    struct active_batch *active = &staging->job->active;

    free(staging->input_records);
    staging->input_records = mem_array(active->plan.range_count, sizeof(*staging->input_records));
    for (size_t i = 0; i < active->plan.range_count; i++) {
        staging->input_records[i] = (int64_t)records_count_range(&active->records, i);
    }
    active->plan.sql.records = (int64_t)active->records.count;
}

void staging_cut_before(struct staging *staging, const size_t *ends)
{
    const struct batch *batch = &staging->job->active.plan;
    struct records *records = &staging->job->active.records;
    int64_t *until = mem_array(batch->range_count, sizeof(*until));
    size_t kept = 0;

    for (size_t i = 0; i < batch->range_count; i++) {
        until[i] = ends[i] == SIZE_MAX ? batch->ranges[i].until : batch->ranges[i].from;
    }
    pipeline_forget_records(staging->job->pipeline, &staging->run, records);
    for (size_t i = 0; i < records->count; i++) {
        struct input_record record = records->items[i];

        if (i >= ends[record.range]) {
            continue;
        }
        if (ends[record.range] != SIZE_MAX) {
            until[record.range] = record.offset + 1;
            staging->epochs[record.range] = record.leader_epoch;
        }
        records->items[kept++] = record;
    }
    records->count = kept;
    cut(staging, until);
    staging_count_records(staging);
    free(until);
}

void staging_cut_to(struct staging *staging, size_t kept)
{
    struct active_batch *active = &staging->job->active;
    const size_t count = active->records.count;
    size_t first = 0;
    size_t *ends;

    if (staging->retry != NULL) {
        pipeline_forget_records(staging->job->pipeline, &staging->run, &active->records);
        retry_cut(staging->retry, &active->records, kept);
        later_events_deinit(&staging->retry->later);
        later_events_init(&staging->retry->later, &active->records);
        active->plan.limited_by = LIMITED_MEMORY;
        return;
    }
    ends = mem_array(active->plan.range_count, sizeof(*ends));
    for (size_t i = 0; i < active->plan.range_count; i++) {
        const size_t next = first + records_count_range(&active->records, i);
        const size_t end = first + next * kept / count - first * kept / count;

        ends[i] = end == next ? SIZE_MAX : end;
        first = next;
    }
    staging_cut_before(staging, ends);
    free(ends);
}

bool staging_load(struct staging *staging, struct err *err)
{
    struct job *job = staging->job;
    const struct batch *batch = &job->active.plan;
    int64_t *from = mem_array(batch->range_count, sizeof(*from));
    int64_t *until = mem_array(batch->range_count, sizeof(*until));
    struct patience patience = stage_patience(job);
    struct batch_loader loader = stage_loader(job);
    bool ok;

    loader.records = &job->active.records;
    loader.patience = &patience;
    stage_make_room(job);

    staging->epochs = mem_array(batch->range_count, sizeof(*staging->epochs));
    if (staging->is_read_ahead) {
        read_ahead_take(&job->ahead, from, staging->epochs, &job->active.records);
    } else {
        for (size_t i = 0; i < batch->range_count; i++) {
            from[i] = batch->ranges[i].from;
            staging->epochs[i] = batch->ranges[i].leader_epoch;
        }
    }
    ok = batch_load(&loader, &job->reader, from, until, staging->epochs, err);
    if (ok) {
        cut(staging, until);
        staging_count_records(staging);
        staging->is_loaded = true;
    }
    free(from);
    free(until);
    return ok;
}
