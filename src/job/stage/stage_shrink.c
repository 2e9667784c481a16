/* S5, the smaller batch. Only its run shows how much memory and CPU time a batch needs: a small
 * record can become a wide row, and SQL can do anything.
 *
 *     the run ─► it is within its limits ─► commit ─► with room to spare, the next batch doubles
 *       ▲              │ no
 *       └─ roll back, and keep a quarter of the records ─► one is left: it is a bad record
 *
 * Often one record is the cause, and each failure may cost 30 s. So the record that the failed run
 * was working on is a *suspect*. A batch ends before the suspect, which then gets a batch of its
 * own. A wrong guess only costs two short batches. */
#include "job/stage/stage_internal.h"

#include "base/clamp.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/stage/bad_records.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    /* SQL may need much for each batch, however small, and then never has room to spare. */
    LIMITED_BATCHES = 100,
    SHRINKS_STEEP = 3, /* a batch keeps 1/4, then 1/16 of that, and then 1/256 each time */
};

static constexpr double LOAD_TO_GROW = 0.25; /* twice the records may cost four times as much */

void staging_shrink(struct staging *staging, const struct err *why)
{
    struct job *job = staging->job;
    const struct ledger_record suspect = bad_records_origin(&staging->run, staging->run.last);
    const int64_t count = (int64_t)job->active.records.count;
    const int shift = 1 << clamp(++staging->shrinks, 1, SHRINKS_STEEP);
    int64_t kept;

    job->run_limit = (struct run_limit){
        .batches_left = LIMITED_BATCHES, .partition = suspect.partition, .offset = suspect.offset};
    snprintf(job->run_limit.topic, sizeof(job->run_limit.topic), "%s", suspect.topic);
    staging_isolate_suspect(staging);
    kept = clamp((int64_t)job->active.records.count >> shift, 1, count);
    staging_cut_to(staging, (size_t)kept);
    job->planner.run_records_max = kept;
    log_notice("%s: the batch keeps %" PRId64 " of its %" PRId64 " records", why->text, kept,
               count);
}

/* A retry's plan has no ranges, so no suspect is found in it. */
void staging_isolate_suspect(struct staging *staging)
{
    const struct run_limit *limit = &staging->job->run_limit;
    const struct batch *batch = &staging->job->active.plan;
    const struct records *records = &staging->job->active.records;
    const int64_t range = limit->batches_left == 0 || records->count <= 1
                              ? -1
                              : batch_find_range(batch, limit->topic, limit->partition);
    const int64_t at = range < 0 ? -1 : records_find(records, (size_t)range, limit->offset);
    bool is_next;
    size_t *ends;

    if (at < 0) {
        return;
    }
    is_next = at == 0 || records->items[at - 1].range != range;
    ends = mem_array(batch->range_count, sizeof(*ends));
    for (size_t i = 0; i < batch->range_count; i++) {
        ends[i] = is_next ? 0 : SIZE_MAX;
    }
    ends[range] = (size_t)at + is_next;
    staging_cut_before(staging, ends);
    free(ends);
}

void staging_grow(const struct staging *staging)
{
    struct job *job = staging->job;
    const struct batch_run *run = &staging->run;
    int64_t *records_max = &job->planner.run_records_max;

    if (job->run_limit.batches_left == 0 || --job->run_limit.batches_left == 0) {
        *records_max = 0;
    } else if (run->load < LOAD_TO_GROW &&
               (double)outbox_size(run->outbox) < LOAD_TO_GROW * (double)run->outbox_max) {
        /* A plan counts offsets, also those of transaction markers. A retry has only records. */
        const int64_t size =
            clamp(batch_planned(&job->active.plan), (int64_t)run->records->count, INT32_MAX);

        *records_max = clamp(2 * size, *records_max, INT64_MAX);
    }
}
