#include "job/guards/topic_pause.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "job/core/copying.h"
#include "job/core/delivery.h"
#include "job/guards/positions.h"

#include <inttypes.h>
#include <stdlib.h>

/* Nothing at or above `until` is in an output or an error topic. */
static bool may_end_at(const struct delivery *delivery, size_t range, int64_t until)
{
    const struct active_batch *active = delivery->active;
    const struct delivered_row *row = &active->delivered.rows[range];

    if (delivery->transaction != NULL) {
        return true; /* transactions commit a range in its order */
    }
    if (positions_has_more(delivery->topics, &active->plan.ranges[range])) {
        return false;
    }
    for (size_t i = 0; i < row->count; i++) {
        if (row->entries[i].offset >= until) {
            return false;
        }
    }
    return true;
}

static bool store(void *arg, struct err *err)
{
    const struct delivery *delivery = arg;

    return ledger_shorten(delivery->runtime->ledger, &delivery->active->plan, err) &&
           failpoint("held-before-commit", err);
}

/* For a topic that is there, the reason of its pause has the way out. */
static bool refuse_cut(const struct topics *topics, const char *topic, int32_t partition,
                       struct err *err)
{
    const char *if_missing = ". If the topic is deleted for good, create it again with the same "
                             "number of partitions: the next start then prints what to do";

    return err_set(err, ERR_DECISION, 0,
                   "%s. The job cannot pause only this topic and continue with the other inputs, "
                   "because later records of '%s'[%" PRId32 "] are delivered already%s",
                   topic_pause_why(topics, topic), topic, partition,
                   topics_is_there(topics, topic) ? "" : if_missing);
}

/* *cut_out: set if the range has become shorter. */
static bool cut(struct delivery *delivery, size_t r, int64_t until, bool *cut_out, struct err *err)
{
    struct range *range = &delivery->active->plan.ranges[r];
    const char *topic = delivery->active->plan.definition.inputs[range->input].topic;

    if (until >= range->until || !topics_is_paused(delivery->topics, topic)) {
        return true;
    }
    if (!may_end_at(delivery, r, until)) {
        return refuse_cut(delivery->topics, topic, range->partition, err);
    }
    log_debug("batch %" PRId64 ": '%s'[%" PRId32 "] ends at offset %" PRId64 " instead of %" PRId64,
              delivery->active->plan.number, topic, range->partition, until, range->until);
    range->until = until;
    batch_cut_set_aside(&delivery->active->plan, r, until);
    *cut_out = true;
    return true;
}

bool topic_pause_shorten(struct delivery *delivery, struct err *err)
{
    const struct batch *batch = &delivery->active->plan;
    int64_t *missing_from;
    bool is_cut = false;
    bool ok = true;

    if (job_kind_of(&batch->definition)->stages_batches) {
        return true;
    }
    missing_from = copying_missing_from(delivery);
    for (size_t r = 0; ok && r < batch->range_count; r++) {
        ok = cut(delivery, r, missing_from[r], &is_cut, err);
    }
    free(missing_from);
    if (!ok || !is_cut) {
        return ok;
    }
    return runtime_transaction(delivery->runtime, store, delivery, err) &&
           failpoint("held-after-commit", err);
}
