/* How far a batch is delivered, into the ledger and back from it. */
#include "job/core/checkpoint.h"

#include "base/failpoint.h"
#include "base/mem.h"
#include "job/core/delivery_producer.h"
#include "job/core/topics_outputs.h"

#include <assert.h>
#include <stdlib.h>

struct progress *checkpoint_progress(const struct delivered *delivered,
                                     const struct outputs *outputs, size_t *count_out)
{
    struct progress *progress;
    size_t room = 0;
    size_t count = 0;

    for (size_t r = 0; r < delivered->ranges; r++) {
        room += delivered->rows[r].count;
    }
    progress = mem_array(room, sizeof(*progress));
    for (size_t r = 0; r < delivered->ranges; r++) {
        const struct delivered_row *row = &delivered->rows[r];

        for (size_t i = 0; i < row->count; i++) {
            const struct output *output = &outputs->items[row->first + i];

            if (row->entries[i].offset >= 0) {
                progress[count++] = (struct progress){
                    .range = (uint32_t)r,
                    .topic = output->topic,
                    .partition = output->partition,
                    .offset = row->entries[i].offset,
                    .records = row->entries[i].records,
                };
            }
        }
    }
    *count_out = count;
    return progress;
}

static bool save_steps(void *arg, struct err *err)
{
    const struct delivery *delivery = arg;
    const struct outputs *outputs = &delivery->topics->outputs;
    size_t progress_count;
    struct progress *progress =
        checkpoint_progress(&delivery->active->delivered, outputs, &progress_count);
    bool ok = ledger_save_progress(delivery->runtime->ledger, &delivery->active->plan, progress,
                                   progress_count, err) &&
              topics_outputs_store(delivery->topics, err) &&
              failpoint("checkpoint-before-commit", err);

    free(progress);
    return ok;
}

bool checkpoint_save(struct delivery *delivery, struct err *err)
{
    delivery->checkpoint_ms = clock_now_ms(&delivery->runtime->clock);
    if (!delivery_producer_check_cluster(delivery, err) ||
        !delivery->events.gap_seen(delivery->events.arg, err) ||
        !runtime_transaction(delivery->runtime, save_steps, delivery, err)) {
        return false;
    }
    topics_outputs_stored(delivery->topics);
    return failpoint("checkpoint-after-commit", err);
}

void checkpoint_load(const struct batch *batch, const struct outputs *outputs,
                     struct delivered *delivered)
{
    for (size_t i = 0; i < batch->progress_count; i++) {
        const struct progress *progress = &batch->progress[i];
        int64_t output = outputs_find(outputs, progress->topic, progress->partition);

        assert(output >= 0 && (size_t)output < delivered->outputs);
        delivered_set(delivered, progress->range, (size_t)output,
                      (struct delivered_entry){.offset = progress->offset,
                                               .index = INT32_MAX,
                                               .records = (uint32_t)progress->records});
    }
}
