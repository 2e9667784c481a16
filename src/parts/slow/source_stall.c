/* What it means when nothing comes for a range.
 *
 * - The position has passed offsets without records (transaction markers, aborted data). The range
 *   may be done by that alone.
 * - The topic is missing. After 30 s that is an error.
 * - The rest of the range is empty (a compacted tail). If the log goes on beyond the range, a probe
 *   finds that out after stall_ms.
 * - In any other case the leader owes an answer, and the caller judges how long to wait for it. */
#include "core/source_internal.h"

#include "base/log.h"
#include "base/wait.h"
#include "parts/slow/slow_probe.h"

#include <inttypes.h>

enum {
    POLL_EVERY_MS = 100,
    MISSING_MS_MAX = 30000,
    PROBES_MAX = 8, /* at the same time: each is a consumer */
    HITS_SURE = 2,  /* fewer probes that found something don't prove that the reader is stuck */
};

static bool poll_clients(struct source *source, struct err *err)
{
    if (wait_now_ms() - source->polled_ms < POLL_EVERY_MS) {
        return true;
    }
    source->polled_ms = wait_now_ms();
    for (size_t i = 0; i < source->consumer_count; i++) {
        source_consumer_poll(source->consumers[i]);
    }
    return client_check_login(err);
}

/* Nothing has come for stall_ms: asks a probe whether the rest of the range is empty, or the reader
 * is stuck. */
static bool probe(struct source *source, struct source_partition *partition, int64_t until,
                  struct source_taken *taken, struct err *err)
{
    int64_t low = -1;
    int64_t high = -1;

    if (partition->probe == NULL) {
        rd_kafka_get_watermark_offsets(partition->client, partition->topic, partition->partition,
                                       &low, &high);
        if (high >= until && source->probe_count < PROBES_MAX) {
            partition->probe = source_probe_new(source->config, source->purpose, partition->topic,
                                                partition->partition, partition->seen, until);
            if (partition->probe != NULL) {
                source->probe_count++;
            } else {
                partition->silent_since_ms = wait_now_ms(); /* tried again after stall_ms */
            }
        }
        return true;
    }
    switch (source_probe_step(partition->probe)) {
    case PROBE_UNKNOWN:
        return true;
    case PROBE_ANSWERED:
        taken->waiting = false;
        return true;
    case PROBE_EMPTY:
        source_assignment_end_probe(source, partition);
        partition->seen = until;
        taken->stalled = true;
        taken->waiting = false;
        return true;
    case PROBE_RECORDS:
        break;
    }
    source_assignment_end_probe(source, partition);
    partition->probe_hits++;
    if (partition->probe_hits < HITS_SURE ||
        (partition->probe_hits & (partition->probe_hits - 1)) != 0) {
        /* The reader may be passing much aborted data, and would have to begin that again. So it is
         * restarted only after 2, 4, 8, … hits. */
        partition->silent_since_ms = wait_now_ms();
        return true;
    }
    log_warning("input %s[%" PRId32 "]: nothing came from offset %" PRId64
                " on though there is something; fetching again",
                partition->topic, partition->partition, partition->seen);
    source_consumer_assign(partition->consumer, partition, partition->next, partition->epoch);
    return source_consumer_apply(partition->consumer, err);
}

bool source_stall_look(struct source *source, size_t index, struct source_taken *taken,
                       struct err *err)
{
    struct source_partition *partition = source->reading[index];
    int64_t until = source->ranges[index].until;
    int64_t seen = partition->seen;
    int64_t now_ms = wait_now_ms();

    if (!poll_clients(source, err)) {
        return false;
    }
    source_partition_follow_position(partition);
    taken->moved = partition->seen > seen;
    if (partition->seen >= until || partition->trouble != SOURCE_FINE) {
        return true;
    }
    if (partition->missing_since_ms > 0 && now_ms - partition->missing_since_ms >= MISSING_MS_MAX) {
        err_set(err, ERR_DECISION, RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART,
                "input %s[%" PRId32 "] has been missing for %d s", partition->topic,
                partition->partition, MISSING_MS_MAX / 1000);
        return err_about(err, partition->topic);
    }
    taken->waiting = partition->missing_since_ms == 0 && !taken->moved;
    if (partition->silent_since_ms == 0) {
        partition->silent_since_ms = now_ms;
    }
    if (partition->probe == NULL && now_ms - partition->silent_since_ms < source->stall_ms) {
        return source_budget_silent(source, index, err);
    }
    return probe(source, partition, until, taken, err);
}
