/* The ranges of a batch: where they begin, what is taken of them, and when they are done.
 *
 *     source_begin: the partition stands at `from` ──► goes on with the records that it kept
 *                   it doesn't                     ──► is assigned at `from`, once there is memory
 *     source_take:  kept records, then the queue   ──► below `until`: handed out │ else: kept
 *
 * librdkafka fills each partition's queue ahead, within its limits; what nobody takes stays there.
 * A range is done when everything below its end has left the queue and was handed out. */
#include "core/source.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "core/source_internal.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    DAMAGED_TRIES = 5,
    DOUBT_MS = 100, /* by then librdkafka has stopped fetching a partition that was unassigned */
    LOG_START_MS = 2000,
    /* A range has a backlog with more than so many offsets to go, or so many bytes by the records'
     * average size. */
    FAR_OFFSETS = 2000,
    FAR_BYTES = 4 << 20,
    /* If only one partition in so many can be fetched ahead, none is while nothing comes. */
    CROWD = 16,
};

/* ── making and freeing ──────────────────────────────────────────────────────────────────────── */

static bool make(const struct config *config, enum client_purpose purpose, uint32_t partitions,
                 struct source **source_out, struct err *err)
{
    struct source *source = mem_zero(sizeof(*source));

    source->config = config;
    source->purpose = purpose;
    source->expected_partitions = partitions;
    source->stall_ms = SOURCE_STALL_MS;
    source->pace = SOURCE_BETWEEN;
    if (purpose == CLIENT_INPUT && config->fetch_timeout_ms < 2 * SOURCE_STALL_MS) {
        source->stall_ms = config->fetch_timeout_ms / 2; /* look before the reading is given up */
    }
    source_budget_init(source);
    source->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (source->fd < 0) {
        err_set(err, ERR_FAILED, errno, "eventfd: %s", strerror(errno));
        free(source);
        return false;
    }
    if (!source_assignment_open(source, err)) {
        close(source->fd);
        free(source);
        return false;
    }
    if (purpose == CLIENT_INPUT && config->speculation.enabled) {
        source->hedge = source_hedge_new(config, purpose, partitions, source->fd);
    }
    *source_out = source;
    return true;
}

bool source_new(const struct config *config, uint32_t partitions, struct source **source_out,
                struct err *err)
{
    return make(config, CLIENT_INPUT, partitions, source_out, err);
}

bool source_new_back(const struct config *config, enum client_purpose purpose, uint32_t partitions,
                     struct source **source_out, struct err *err)
{
    return make(config, purpose, partitions, source_out, err);
}

void source_expect(struct source *source, const char *topic)
{
    source_consumer_expect(source->consumers[0], topic);
}

static void end_probes(struct source *source)
{
    for (size_t i = 0; i < source->partition_count && source->probe_count > 0; i++) {
        source_assignment_end_probe(source, source->partitions[i]);
    }
}

void source_free(struct source *source)
{
    if (source == NULL) {
        return;
    }
    end_probes(source);
    source_hedge_free(source->hedge);
    source_assignment_close(source);
    close(source->fd);
    free(source->reading);
    free(source);
}

int source_fd(const struct source *source)
{
    return source->fd;
}

/* ── a backlog must not wait for partitions that are at their end ────────────────────────────── */

/* A consumer has one fetch request under way per broker. If it is sent while the queue of a
 * partition with a backlog is full, it asks for the other partitions only. When these are at their
 * end, the broker keeps the request until a record comes, or for fetch.wait.max.ms, and the backlog
 * isn't fetched meanwhile.
 *
 * So while a range has a backlog, partitions near their end are unassigned as soon as they aren't
 * needed. Near means: an eighth of what the backlog has to go, or less. What was fetched of them
 * ahead is fetched again for their next batch. */

static bool is_far(const struct source *source, int64_t offsets)
{
    return offsets > FAR_OFFSETS || offsets * source->record_bytes > FAR_BYTES;
}

/* The largest distance to the end that counts as near; −1 = no range has a backlog. */
static int64_t near_offsets(const struct source *source)
{
    int64_t far = 0;

    if (!is_far(source, source->longest)) {
        return -1;
    }
    for (size_t i = 0; i < source->range_count; i++) {
        int64_t left = source->ranges[i].until - source->reading[i]->next;

        far = left > far ? left : far;
    }
    return is_far(source, far) ? far / 8 : -1;
}

static void unassign(struct source_partition *partition)
{
    log_debug("input %s[%" PRId32 "] has little to give behind %" PRId64 " and is left",
              partition->topic, partition->partition, partition->next);
    source_consumer_unassign(partition->consumer, partition);
}

/* Partitions that aren't in this batch. */
static void unassign_others(struct source *source)
{
    int64_t near = near_offsets(source);

    for (size_t i = 0; near >= 0 && i < source->partition_count; i++) {
        struct source_partition *partition = source->partitions[i];

        if (partition->assigned && !partition->in_batch &&
            source_partition_near_end(partition, near)) {
            unassign(partition);
        }
    }
}

/* The partition's range is done. */
static bool range_done(struct source *source, struct source_partition *partition, struct err *err)
{
    int64_t near = near_offsets(source);

    if (source->waiting_count > 0) {
        source_budget_done(source, partition);
        return true;
    }
    if (near < 0 || !partition->assigned || !source_partition_near_end(partition, near)) {
        return true;
    }
    unassign(partition);
    return source_consumer_apply(partition->consumer, err);
}

/* ── a batch begins, or goes on elsewhere ────────────────────────────────────────────────────── */

static void unassign_all(struct source *source)
{
    for (size_t i = 0; i < source->partition_count; i++) {
        source_consumer_unassign(source->partitions[i]->consumer, source->partitions[i]);
    }
}

bool source_begin(struct source *source, const struct definition *definition,
                  const struct range *ranges, size_t count, struct err *err)
{
    end_probes(source);
    if (!source_assignment_fold(source, err)) {
        return false;
    }
    source_assignment_pace(source, SOURCE_READING);
    source->ranges = ranges;
    source->range_count = count;
    source->longest = 0;
    source->reading = mem_grow(source->reading, count, sizeof(source->reading[0]));
    source_assignment_replace(source,
                              source_hedge_begin(source->hedge, ranges, count,
                                                 source->replaced_count < SOURCE_REPLACED_MAX));
    if (source->has_failed) {
        source->has_failed = false;
        unassign_all(source); /* the same error may be in other queues, and be over */
    }
    for (size_t i = 0; i < source->partition_count; i++) {
        source->partitions[i]->in_batch = source->partitions[i]->waiting = false;
    }
    for (size_t i = 0; i < count; i++) {
        const struct range *range = &ranges[i];
        struct source_partition *partition = source_assignment_partition(
            source, definition->inputs[range->input].topic, range->partition);

        assert(range->from >= 0 && range->until >= range->from);
        source->longest = range->until - range->from > source->longest ? range->until - range->from
                                                                       : source->longest;
        if (!partition->assigned || partition->next != range->from ||
            partition->trouble != SOURCE_FINE) {
            source_consumer_unassign(partition->consumer, partition);
            source_partition_wait(partition, range->from);
            partition->damaged_tries = partition->divergences = 0;
        }
        partition->epoch = range->leader_epoch;
        partition->silent_since_ms = 0;
        partition->in_batch = true;
        source->reading[i] = partition;
    }
    unassign_others(source);
    source_budget_begin(source);
    return source_assignment_apply(source, err);
}

void source_fetch_slowly(struct source *source)
{
    if (source->config->batch_interval_ms > 0) { /* else the next batch reads at once */
        source_assignment_pace(source, SOURCE_BETWEEN);
    }
}

static bool is_assigned(const struct source *source, const struct source_start *place)
{
    size_t at;

    return source_partition_find(source->partitions, source->partition_count, place->topic,
                                 place->partition, &at) &&
           source->partitions[at]->assigned;
}

bool source_wait_at_ends(struct source *source, const struct source_start *places, size_t count,
                         struct err *err)
{
    size_t left = 0;

    for (size_t i = 0; i < count; i++) {
        left += is_assigned(source, &places[i]) ? 0 : 1;
    }
    /* A partition that is assigned later must not wait for requests that leaders keep for long. */
    if (left > source_budget_spare(source)) {
        source_assignment_pace(source, SOURCE_CROWDED);
        if (count - left > count / CROWD) {
            return true;
        }
        unassign_all(source);
        return source_assignment_apply(source, err);
    }
    for (size_t i = 0; i < count; i++) {
        const struct source_start *place = &places[i];
        struct source_partition *partition =
            source_assignment_partition(source, place->topic, place->partition);

        if (!partition->assigned) {
            source_consumer_assign_compared(partition->consumer, partition, place->offset,
                                            place->leader_epoch);
        }
    }
    if (!source_assignment_apply(source, err)) {
        return false;
    }
    source_assignment_pace(source, SOURCE_RESTING);
    return true;
}

bool source_rests(const struct source *source)
{
    return source->pace == SOURCE_RESTING || source->pace == SOURCE_CROWDED;
}

bool source_waits_at_ends(const struct source *source)
{
    return source->pace == SOURCE_RESTING;
}

static bool assign_again(struct source_partition *partition, int64_t offset, struct err *err)
{
    source_consumer_assign(partition->consumer, partition, offset, partition->epoch);
    return source_consumer_apply(partition->consumer, err);
}

bool source_skip(struct source *source, size_t index, int64_t offset, struct err *err)
{
    struct source_partition *partition = source->reading[index];

    assert(index < source->range_count && offset >= partition->next);
    source_hedge_stop(source->hedge, index);
    if (offset > partition->next) {
        partition->epoch = -1; /* the record before `offset` wasn't read */
    }
    if (partition->waiting) {
        source_partition_wait(partition, offset);
        return true;
    }
    if (partition->trouble != SOURCE_FINE || offset > partition->seen) {
        return assign_again(partition, offset, err);
    }
    source_partition_skip(partition, offset);
    return true;
}

int64_t source_position(const struct source *source, size_t index)
{
    assert(index < source->range_count);
    return source->reading[index]->next;
}

bool source_is_at_end(const struct source *source, const char *topic, int32_t partition)
{
    size_t at;

    return source_waits_at_ends(source) &&
           source_partition_find(source->partitions, source->partition_count, topic, partition,
                                 &at) &&
           source->partitions[at]->assigned && source_partition_near_end(source->partitions[at], 0);
}

int source_wait_ms(const struct source *source, int most)
{
    return source_hedge_wait_ms(source->hedge, most);
}

int32_t source_leader_epoch(const struct source *source, size_t index)
{
    assert(index < source->range_count);
    return source->reading[index]->epoch;
}

int64_t source_log_start(struct source *source, size_t index)
{
    const struct source_partition *partition = source->reading[index];
    int64_t low = -1;
    int64_t high = -1;

    assert(index < source->range_count);
    if (rd_kafka_query_watermark_offsets(partition->client, partition->topic, partition->partition,
                                         &low, &high, LOG_START_MS) != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return -1;
    }
    return low;
}

/* A record couldn't be decoded: fetches it again; after DAMAGED_TRIES times it is an error. */
static bool fetch_again(struct source_partition *partition, struct err *err)
{
    if (++partition->damaged_tries > DAMAGED_TRIES) {
        err_set(err, ERR_DECISION, 0,
                "%s[%" PRId32 "]: what comes from offset %" PRId64 " on can't be read: %s",
                partition->topic, partition->partition, partition->next, partition->text);
        return err_about(err, partition->topic);
    }
    log_warning("%s[%" PRId32 "] from offset %" PRId64 ": %s; fetching it again", partition->topic,
                partition->partition, partition->next, partition->text);
    return assign_again(partition, partition->next, err);
}

/* The log may not be the one that was read before. Finds out in two steps:
 *
 * 1. The client says that the log has diverged: compares the leader epoch of the record before
 *    `next`.
 * 2. There is no such record (`doubt`): unassigns the partition, and assigns it again DOUBT_MS
 *    later. Then the client asks the leader; sooner the answer might be for another offset.
 *
 * A partition that isn't assigned for another reason is assigned at once. */
static bool check_same_log(struct source_partition *partition, struct err *err)
{
    if (partition->trouble == SOURCE_TRUNCATED && partition->divergences < DIVERGED_SURE - 1) {
        partition->divergences++;
        log_debug("input %s[%" PRId32 "]: %s; comparing", partition->topic, partition->partition,
                  partition->text);
        source_consumer_assign_compared(partition->consumer, partition, partition->next,
                                        partition->epoch);
        return source_consumer_apply(partition->consumer, err);
    }
    if (partition->doubt && partition->assigned) {
        log_debug("input %s[%" PRId32 "]: no record before offset %" PRId64
                  " to compare leader epochs with; asking the leader",
                  partition->topic, partition->partition, partition->next);
        partition->doubted_ms = wait_now_ms();
        source_consumer_unassign(partition->consumer, partition);
        return source_consumer_apply(partition->consumer, err);
    }
    if (!partition->assigned &&
        (!partition->doubt || wait_now_ms() - partition->doubted_ms >= DOUBT_MS)) {
        return assign_again(partition, partition->next, err);
    }
    return true;
}

/* ── taking ──────────────────────────────────────────────────────────────────────────────────── */

static void drop(rd_kafka_message_t **messages, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        rd_kafka_message_destroy(messages[i]);
    }
}

static void note_size(struct source *source, const struct source_partition *partition)
{
    if (partition->taken_count > 0) {
        int64_t bytes = partition->taken_bytes / (int64_t)partition->taken_count;

        source->record_bytes += (bytes - source->record_bytes) / 4;
    }
}

static bool take(struct source *source, size_t index, rd_kafka_message_t **messages, size_t max,
                 struct source_taken *taken_out, struct err *err)
{
    struct source_taken taken = {.count = 0};
    struct source_partition *partition = source->reading[index];
    int64_t until = source->ranges[index].until;
    int64_t next = partition->next;
    bool again = false;

    assert(index < source->range_count && max > 0);
    if ((partition->to_apply && !source_assignment_apply(source, err)) ||
        !source_hedge_take(source->hedge, index, partition, source->fd, until, messages, max,
                           &taken.count, &again, err)) {
        return false;
    }
    note_size(source, partition);
    if (partition->next > next) {
        partition->damaged_tries = partition->divergences = partition->probe_hits = 0;
        source_assignment_end_probe(source, partition);
    }
    if (!source_budget_taken(source, partition, err) || (again && !fetch_again(partition, err)) ||
        (!source_partition_done(partition, until) && !partition->waiting &&
         !check_same_log(partition, err))) {
        drop(messages, taken.count);
        return false;
    }
    if (taken.count == 0 && !source_partition_done(partition, until) &&
        partition->trouble == SOURCE_FINE && !partition->waiting &&
        !source_stall_look(source, index, &taken, err)) {
        return false;
    }
    taken.position = partition->next;
    taken.done = source_partition_done(partition, until);
    if (taken.done && partition->next < until) {
        partition->next = until;
        partition->epoch = source->ranges[index].end_epoch; /* no record stands at the end */
        taken.position = taken.stalled ? taken.position : until;
    }
    if (!source_hedge_note(source->hedge, index, source->reading, taken.count > 0, taken.done,
                           source_budget_spare(source), err) ||
        (taken.done && !range_done(source, partition, err))) {
        drop(messages, taken.count);
        return false;
    }
    if (!taken.done && taken.count == 0) {
        taken.trouble = partition->trouble;
        snprintf(taken.text, sizeof(taken.text), "%s",
                 partition->text != NULL ? partition->text : "");
    }
    *taken_out = taken;
    return true;
}

bool source_take(struct source *source, size_t index, rd_kafka_message_t **messages, size_t max,
                 struct source_taken *taken_out, struct err *err)
{
    bool ok = take(source, index, messages, max, taken_out, err);

    source->has_failed |= !ok;
    return ok;
}
