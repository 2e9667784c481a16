/* Late writes. */
#include "core/watch.h"

#include "base/wait.h"
#include "core/output_scan.h"
#include "core/topics_there.h"

enum {
    WATCH_MS = 180000, /* so long after a start or a recovery something late may still arrive */
    LOOK_MS = 3000,    /* how often to look */
};

static void watch(struct recovery *recovery, bool watched)
{
    struct outputs *outputs = &recovery->topics->outputs;

    for (size_t i = 0; i < outputs->count; i++) {
        struct output *output = &outputs->items[i];

        output->watched = watched && output->looked;
        if (!watched) {
            output->place = output->next;
        }
    }
}

void late_writes_watch(struct recovery *recovery, int64_t after_ms)
{
    watch(recovery, true);
    recovery->watch_until_ms = clock_now_ms(&recovery->runtime->clock) + WATCH_MS;
    recovery->look_ms = wait_now_ms() + after_ms;
}

void late_writes_stop(struct recovery *recovery)
{
    watch(recovery, false);
    recovery->watch_until_ms = 0;
    output_reader_free(recovery->reader); /* it would go on fetching what we write */
    recovery->reader = NULL;
}

bool late_writes_look(struct recovery *recovery, bool ends, struct err *err)
{
    struct outputs *outputs = &recovery->topics->outputs;
    int64_t wall_ms = clock_wall_ms(&recovery->runtime->clock);
    struct output_scan scan;
    bool ok;

    output_scan_init(&scan, recovery, SCAN_LATE);
    for (size_t i = 0; i < outputs->count; i++) {
        const struct output *output = &outputs->items[i];

        if (output->watched && topics_has_output(recovery->topics, output) &&
            (ends || output->place < output->next)) {
            output_scan_add(&scan, i, output->place, output->next);
        }
    }
    ok = (!ends || output_scan_extend(&scan, err)) && output_scan_read(&scan, err);
    for (size_t i = 0; ok && i < scan.count; i++) {
        outputs_looked_through(&outputs->items[scan.outputs[i]], scan.spans[i].until, wall_ms);
    }
    output_scan_deinit(&scan);
    return ok;
}

bool late_writes_step(struct recovery *recovery, bool now, struct err *err)
{
    if (recovery->watch_until_ms == 0 || (!now && wait_now_ms() < recovery->look_ms)) {
        return true;
    }
    recovery->look_ms = wait_now_ms() + LOOK_MS;
    if (!late_writes_look(recovery, true, err)) {
        if (now || err->kind != ERR_TEMPORARY) {
            return false;
        }
        /* The next look at the topics waits for the brokers that are away, and finds out which
         * output isn't there (C5). */
        topics_recheck_soon(recovery->topics);
        return true;
    }
    if (clock_now_ms(&recovery->runtime->clock) >= recovery->watch_until_ms) {
        late_writes_stop(recovery);
    }
    return true;
}
