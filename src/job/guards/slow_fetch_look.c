/* What it means when nothing comes for a reading: the partition has trouble, its topic is missing,
 * the rest of its range is empty, or its leader owes an answer. */
#include "job/core/source_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/guards/slow_fetch_probe.h"

#include <inttypes.h>

enum {
    DAMAGED_MAX = 5, /* so often what can't be decoded is fetched again */
    /* The log is believed to have diverged when that was said so often. Once isn't enough:
     * librdkafka (2.8) asks the leader about one offset at a time, and may take an answer for one
     * that the partition has left for another. */
    DIVERGED_SURE = 2,
    UNSURE_MS = 100, /* by then librdkafka has stopped fetching a partition that was unassigned */
    MISSING_MS_MAX = 30000,
    SILENT_MS = 1000,
    STALL_MS = 5000, /* a range that gives nothing for so long is probed */
    PROBES_MAX = 8,  /* at the same time: each is a consumer */
    HITS_SURE = 2,   /* fewer probes that found something don't prove that the reader is stuck */
};

void slow_fetch_forget(struct source *source, struct source_partition *partition)
{
    if (partition->slow.probe != NULL) {
        slow_fetch_probe_free(partition->slow.probe);
        partition->slow.probe = NULL;
        source->slow.probe_count--;
    }
}

static bool fetch_again(struct source *source, struct source_partition *partition, struct err *err)
{
    source_assign(partition, partition->next, partition->epoch);
    return source_apply(source, err);
}

/* ── trouble ─────────────────────────────────────────────────────────────────────────────────── */

static bool fetch_damaged(struct source *source, struct source_partition *partition,
                          struct err *err)
{
    if (++partition->slow.damaged > DAMAGED_MAX) {
        err_set(err, ERR_DECISION, 0,
                "%s[%" PRId32 "]: the records starting at offset %" PRId64
                " can't be read: %s. Restore the partition from a replica. If you can't, wait "
                "until all consumers have reached the damaged records. Then delete the partition's "
                "records up to and including the last damaged record (kafka-delete-records.sh), "
                "and run oncesink-recover's command accept-loss",
                partition->topic, partition->partition, partition->next, partition->text);
        return err_about(err, partition->topic);
    }
    log_warning("%s[%" PRId32 "] from offset %" PRId64 ": %s; fetching it again", partition->topic,
                partition->partition, partition->next, partition->text);
    return fetch_again(source, partition, err);
}

/* The record before `next` isn't there to be compared. So the client asks the leader whether its
 * log is the one that was read before, which a seek makes it do: it can take a second. The
 * partition is left for UNSURE_MS first, as the answer might be for another offset otherwise. */
static bool ask_leader(struct source *source, struct source_partition *partition, struct err *err)
{
    rd_kafka_topic_partition_t *self = &partition->self->elems[0];
    int32_t epoch = partition->epoch;
    rd_kafka_error_t *error;

    if (partition->assigned) {
        log_debug("input %s[%" PRId32 "]: no record before offset %" PRId64
                  " to compare leader epochs with; asking the leader",
                  partition->topic, partition->partition, partition->next);
        partition->slow.unsure_ms = clock_monotonic_ms();
        source_unassign(partition);
        return source_apply(source, err);
    }
    if (clock_monotonic_ms() - partition->slow.unsure_ms < UNSURE_MS) {
        return true;
    }
    source_assign(partition, partition->next, -1); /* without a comparison */
    partition->epoch = epoch;
    if (!source_apply(source, err)) {
        return false;
    }
    self->offset = partition->next;
    rd_kafka_topic_partition_set_leader_epoch(self, epoch);
    error = rd_kafka_seek_partitions(partition->consumer->client, partition->self, 0);
    if (error != NULL) {
        err_set(err, ERR_FAILED, (int)rd_kafka_error_code(error),
                "comparing leader epochs of input partitions: %s", rd_kafka_error_string(error));
        rd_kafka_error_destroy(error);
        return false;
    }
    return true;
}

static bool look_at_trouble(struct source *source, struct source_partition *partition,
                            struct source_taken *taken, struct err *err)
{
    switch (partition->trouble) {
    case SOURCE_FINE:
        return true;
    case SOURCE_DAMAGED:
        return fetch_damaged(source, partition, err);
    case SOURCE_TOO_LARGE:
        return err_set(err, ERR_SETTINGS, 0,
                       "cannot read %s[%" PRId32 "]: %s. The limit is half of the %" PRId64
                       " MiB that this process may use. Nothing is lost: raise the memory limit "
                       "of the container or service",
                       partition->topic, partition->partition, partition->text, mem_limit() >> 20);
    case SOURCE_UNSURE:
        return ask_leader(source, partition, err);
    case SOURCE_DIVERGED:
        if (++partition->slow.diverged < DIVERGED_SURE) {
            log_debug("input %s[%" PRId32 "]: %s; comparing", partition->topic,
                      partition->partition, partition->text);
            return fetch_again(source, partition, err);
        }
        partition->trouble = SOURCE_TRUNCATED;
        break;
    case SOURCE_OUT_OF_RANGE:
    case SOURCE_TRUNCATED:
    case SOURCE_OTHER_TOPIC:
        break;
    }
    taken->trouble = partition->trouble;
    taken->text = partition->text;
    return true;
}

/* ── silence ─────────────────────────────────────────────────────────────────────────────────── */

static void begin_probe(struct source *source, struct source_reading *reading)
{
    struct source_partition *partition = reading->partition;
    int64_t until = reading->range.until;
    int64_t low = -1;
    int64_t high = -1;

    rd_kafka_get_watermark_offsets(partition->consumer->client, partition->topic,
                                   partition->partition, &low, &high);
    if (high < until || source->slow.probe_count >= PROBES_MAX) {
        return;
    }
    partition->slow.probe = slow_fetch_probe_new(source->config, source->purpose, partition->topic,
                                                 partition->partition, partition->seen, until);
    if (partition->slow.probe != NULL) {
        source->slow.probe_count++;
    } else {
        partition->slow.probed_ms = clock_monotonic_ms(); /* tried again after STALL_MS */
    }
}

/* Asks a probe whether the rest of the range is empty, or the reader is stuck. */
static bool probe(struct source *source, struct source_reading *reading, struct source_taken *taken,
                  bool *is_owed, struct err *err)
{
    struct source_partition *partition = reading->partition;
    int hits;

    switch (slow_fetch_probe_step(partition->slow.probe)) {
    case PROBE_UNKNOWN:
        return true;
    case PROBE_ANSWERED:
        *is_owed = false;
        return true;
    case PROBE_EMPTY:
        slow_fetch_forget(source, partition);
        taken->empty_from = partition->next;
        source_partition_pass(partition, reading->range.until);
        return true;
    case PROBE_RECORDS:
        break;
    }
    slow_fetch_forget(source, partition);
    partition->slow.probed_ms = clock_monotonic_ms();
    hits = ++partition->slow.hits;
    if (hits < HITS_SURE || (hits & (hits - 1)) != 0) {
        /* The reader may be passing much aborted data, and would have to begin that again. So it is
         * restarted only after 2, 4, 8, … hits. */
        return true;
    }
    log_warning("input %s[%" PRId32 "]: nothing came from the brokers for offset %" PRId64
                " or later offsets, although the partition has more records; fetching again",
                partition->topic, partition->partition, partition->seen);
    return fetch_again(source, partition, err);
}

static bool look_at_silence(struct source *source, struct source_reading *reading,
                            struct source_taken *taken, bool *is_owed, struct err *err)
{
    const struct source_partition *partition = reading->partition;
    int64_t half_ms = source->config->fetch_timeout_ms / 2; /* before the reading is given up */
    int64_t stall_ms =
        source->purpose == CLIENT_INPUT && half_ms < STALL_MS ? half_ms : (int64_t)STALL_MS;

    if (partition->slow.probe != NULL) {
        return probe(source, reading, taken, is_owed, err);
    }
    if (reading->silent_ms >= stall_ms &&
        clock_monotonic_ms() - partition->slow.probed_ms >= stall_ms) {
        begin_probe(source, reading);
    }
    return true;
}

static bool look_at_missing(const struct source_partition *partition, int64_t missing_ms,
                            struct err *err)
{
    if (missing_ms < MISSING_MS_MAX) {
        return true;
    }
    err_set(err, ERR_DECISION, RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART,
            "input %s[%" PRId32 "] has been missing for %d s", partition->topic,
            partition->partition, MISSING_MS_MAX / 1000);
    return err_about(err, partition->topic);
}

bool slow_fetch_look(struct source *source, struct source_reading *reading,
                     struct source_taken *taken, bool *is_owed, struct err *err)
{
    struct source_partition *partition = reading->partition;
    struct slow_fetch_partition *slow = &partition->slow;
    bool is_missing = partition->missing_since_ms > 0;
    int64_t silent_ms =
        is_missing ? clock_monotonic_ms() - partition->missing_since_ms : reading->silent_ms;

    if (slow->tried_at != partition->next) {
        slow->tried_at = partition->next;
        slow->diverged = slow->damaged = slow->hits = 0;
    }
    *is_owed = partition->trouble == SOURCE_FINE && !is_missing;
    if (partition->trouble != SOURCE_FINE) {
        return look_at_trouble(source, partition, taken, err);
    }
    if (!partition->assigned) {
        return fetch_again(source, partition, err);
    }
    if (silent_ms >= SILENT_MS) {
        source_budget_give_way(source, partition, true);
        if (partition->waiting) {
            return source_apply(source, err);
        }
    }
    return is_missing ? look_at_missing(partition, silent_ms, err)
                      : look_at_silence(source, reading, taken, is_owed, err);
}
