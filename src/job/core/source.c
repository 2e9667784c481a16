/* The ranges of a batch: where they begin, what is taken of them, and when they are done.
 *
 *     source_begin: the partition stands at `from` ──► goes on with the records that it kept
 *                   it doesn't                     ──► is assigned at `from`, once there is memory
 *     source_take:  kept records, then the queue   ──► below `until`: handed out │ else: kept
 *
 * librdkafka fills each partition's queue ahead, within its limits; what nobody takes stays
 * there. */
#include "job/core/source_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/client_quota.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    SILENT_MS = 1000,
    QUOTA_MS_MAX = 120000,
    /* At most so much of the time between two calls counts as waiting for the leader. It is less if
     * something came, since that may have been in the queue for long. */
    CAME_MS = 100,
    NOTHING_MS = 1000,
    /* A range has a backlog with more than so many offsets to go, or so many bytes by the records'
     * average size. */
    FAR_OFFSETS = 2000,
    FAR_BYTES = 4 << 20,
    /* If memory allows an idle job to fetch only one partition in so many, it fetches none. */
    CROWD = 16,
};

/* ── making and freeing ──────────────────────────────────────────────────────────────────────── */

bool source_new(const struct config *config, enum client_purpose purpose, uint32_t partitions,
                struct source **source_out, struct err *err)
{
    struct source *source = mem_zero(sizeof(*source));

    source->config = config;
    source->purpose = purpose;
    source->expected_partitions = partitions;
    source->pace = SOURCE_BETWEEN;
    source->silent_ms = config->fetch_timeout_ms / 2; /* before the reading is given up */
    source->silent_ms = source->silent_ms < SILENT_MS ? source->silent_ms : SILENT_MS;
    source->waited_ms =
        config->speculation.enabled ? config->speculation.min_runtime_ms : INT64_MAX;
    source_budget_init(source);
    source->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (source->fd < 0) {
        err_set(err, ERR_FAILED, errno, "eventfd: %s", strerror(errno));
    } else if (source_consumer_add(source, err)) {
        *source_out = source;
        return true;
    } else {
        close(source->fd);
    }
    free(source);
    return false;
}

void source_expect(struct source *source, const char *topic)
{
    (void)source_consumer_expect(source->consumers[0], topic);
}

void source_free(struct source *source)
{
    if (source == NULL) {
        return;
    }
    slow_fetch_free(source);
    for (size_t i = 0; i < source->partition_count; i++) {
        source_partition_free(source->partitions[i]); /* before the clients that have its queue */
    }
    for (size_t i = 0; i < source->consumer_count; i++) {
        source_consumer_free(source->consumers[i], true);
    }
    close(source->fd);
    free(source->partitions);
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
    for (size_t i = 0; i < source->reading_count; i++) {
        int64_t left = source->readings[i].range.until - source->readings[i].next;

        far = left > far ? left : far;
    }
    return is_far(source, far) ? far / 8 : -1;
}

static void leave(struct source_partition *partition)
{
    log_debug("input %s[%" PRId32 "] has little to give after %" PRId64 " and is left",
              partition->topic, partition->partition, partition->next);
    source_unassign(partition);
}

/* Partitions that aren't in this batch. */
static void leave_others(struct source *source)
{
    int64_t near = near_offsets(source);

    for (size_t i = 0; near >= 0 && i < source->partition_count; i++) {
        struct source_partition *partition = source->partitions[i];

        if (partition->assigned && !partition->in_batch &&
            source_partition_near_end(partition, near)) {
            leave(partition);
        }
    }
}

static bool range_done(struct source *source, struct source_partition *partition, struct err *err)
{
    int64_t near = near_offsets(source);

    if (source->waiting_count > 0) {
        source_budget_done(source, partition);
        return true;
    }
    if (near >= 0 && partition->assigned && source_partition_near_end(partition, near)) {
        leave(partition);
        return source_apply(source, err);
    }
    return true;
}

/* ── a batch begins, or goes on elsewhere ────────────────────────────────────────────────────── */

static void unassign_all(struct source *source)
{
    for (size_t i = 0; i < source->partition_count; i++) {
        source_unassign(source->partitions[i]);
    }
}

/* What was fetched for another id is dropped. */
static struct source_partition *partition_of(struct source *source, const char *topic,
                                             const char *topic_id, int32_t number)
{
    struct source_partition *partition = source_partition(source, topic, number);

    if (strcmp(partition->topic_id, topic_id) != 0) {
        source_unassign(partition);
        snprintf(partition->topic_id, sizeof(partition->topic_id), "%s", topic_id);
    }
    return partition;
}

static void begin_reading(struct source *source, const struct definition_input *input,
                          struct source_reading *reading)
{
    const struct range *range = &reading->range;
    struct source_partition *partition =
        partition_of(source, input->topic, input->topic_id, range->partition);

    reading->partition = partition;
    reading->next = range->from;
    reading->epoch = range->leader_epoch;
    reading->done = range->from >= range->until;
    reading->asked_ms = clock_monotonic_ms();
    if (reading->done) {
        return;
    }
    source->batch_offsets += range->until - range->from;
    source->longest =
        range->until - range->from > source->longest ? range->until - range->from : source->longest;
    if (!partition->assigned || partition->next != range->from ||
        partition->trouble != SOURCE_FINE ||
        (partition->is_resumed && partition->compares && range->end_epoch != partition->epoch)) {
        source_unassign(partition);
        source_partition_wait(partition, range->from);
        partition->slow.tried_at = -1;
    }
    partition->epoch = range->leader_epoch;
    partition->in_batch = true;
}

bool source_begin(struct source *source, const struct definition *definition,
                  struct source_reading *readings, size_t count, struct err *err)
{
    if ((source->slow.probe_count > 0 || source->consumer_count > 1) &&
        !slow_fetch_begin(source, err)) {
        return false;
    }
    source_set_pace(source, SOURCE_READING);
    if (source->has_failed) {
        source->has_failed = false;
        unassign_all(source); /* the same error may be in other queues, and be over */
    }
    for (size_t i = 0; i < source->partition_count; i++) {
        struct source_partition *partition = source->partitions[i];

        partition->in_batch = partition->waiting = partition->is_paused = false;
    }
    source->readings = readings;
    source->reading_count = count;
    source->is_paused = false;
    source->longest = source->batch_offsets = 0;
    for (size_t i = 0; i < count; i++) {
        begin_reading(source, &definition->inputs[readings[i].range.input], &readings[i]);
    }
    leave_others(source);
    source_budget_begin(source);
    return source_apply(source, err);
}

void source_fetch_slowly(struct source *source)
{
    if (source->config->batch_interval_ms > 0) { /* else the next batch reads at once */
        source_set_pace(source, SOURCE_BETWEEN);
    }
}

bool source_wait_at_ends(struct source *source, const struct source_start *places, size_t count,
                         struct err *err)
{
    size_t left = 0;

    for (size_t i = 0; i < count; i++) {
        const struct source_partition *partition =
            source_find(source, places[i].topic, places[i].partition);

        left += partition != NULL && partition->assigned ? 0 : 1;
    }
    /* A partition that is assigned later must not wait for requests that leaders keep for long. */
    if (left > source_budget_spare(source)) {
        source_set_pace(source, SOURCE_CROWDED);
        if (count - left > count / CROWD) {
            return true;
        }
        unassign_all(source);
        return source_apply(source, err);
    }
    for (size_t i = 0; i < count; i++) {
        const struct source_start *place = &places[i];
        struct source_partition *partition =
            partition_of(source, place->topic, place->topic_id, place->partition);

        if (!partition->assigned) {
            source_assign(partition, place->offset, place->leader_epoch);
        }
    }
    if (!source_apply(source, err)) {
        return false;
    }
    source_set_pace(source, SOURCE_RESTING);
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

bool source_is_at_end(const struct source *source, const char *topic, int32_t partition)
{
    const struct source_partition *found = source_find(source, topic, partition);

    return source_waits_at_ends(source) && found != NULL && found->assigned &&
           source_partition_near_end(found, 0);
}

bool source_skip(struct source *source, struct source_reading *reading, int64_t offset,
                 struct err *err)
{
    struct source_partition *partition = reading->partition;

    assert(offset >= partition->next);
    source_assign(partition, offset, offset == partition->next ? partition->epoch : -1);
    return source_apply(source, err);
}

bool source_accept_loss(struct source *source, struct source_reading *reading, int64_t log_start,
                        struct err *err)
{
    struct source_partition *partition = reading->partition;
    const struct gap lost = {.from = partition->next, .until = log_start};

    source_assign(partition, log_start, -1);
    partition->next = lost.from; /* source_take passes the gap, as far as the range goes */
    partition->lost_until = log_start;
    gaps_add(&partition->gaps, lost);
    return source_apply(source, err);
}

const struct gaps *source_gaps(const struct source *source, const char *topic, int32_t partition,
                               int64_t next)
{
    static const struct gaps NONE;
    const struct source_partition *found =
        source != NULL ? source_find(source, topic, partition) : NULL;

    return found != NULL && found->next == next ? &found->gaps : &NONE;
}

int source_wait_ms(const struct source *source, int most)
{
    int64_t soon_ms = source->waited_ms / 10 + 1;

    return soon_ms < most ? (int)soon_ms : most;
}

bool source_has_replaced(const struct source *source)
{
    return source->slow.replaced_count > 0;
}

/* ── taking ──────────────────────────────────────────────────────────────────────────────────── */

void source_reading_asked(struct source_reading *reading, bool came, bool is_owed, int64_t now_ms)
{
    int64_t most_ms = came ? CAME_MS : NOTHING_MS;
    int64_t passed_ms = reading->asked_ms > 0 ? now_ms - reading->asked_ms : 0;

    passed_ms = came || is_owed ? passed_ms : 0;
    passed_ms = passed_ms < most_ms ? passed_ms : most_ms;
    reading->waited_ms += passed_ms;
    reading->silent_ms = came ? 0 : reading->silent_ms + passed_ms;
    reading->arrivals += came ? 1 : 0;
    reading->asked_ms = is_owed ? now_ms : 0;
}

void source_reading_end_after(struct source_reading *reading, int64_t offset, int32_t epoch)
{
    reading->next = offset + 1;
    reading->epoch = epoch;
    reading->done = false;
}

/* The quota may be another broker's, so it excuses a silence only for a while. But no fresh
 * consumer would get a record that is known to be held back. */
static bool is_held_by_quota(struct source_reading *reading)
{
    const int64_t now_ms = clock_monotonic_ms();

    if (reading->held_arrivals != reading->arrivals || reading->held_since_ms == 0) {
        reading->held_arrivals = reading->arrivals;
        reading->held_since_ms = now_ms;
    }
    return client_quota_held_record() != NULL ||
           (client_quota_holds_fetches() && now_ms - reading->held_since_ms < QUOTA_MS_MAX);
}

/* No record came. Either the position has passed offsets without records, which may be all that the
 * range still had, or there is a wait. */
static bool wait_on(struct source *source, struct source_reading *reading,
                    struct source_taken *taken, struct err *err)
{
    struct source_partition *partition = reading->partition;
    int64_t seen = partition->seen;
    bool is_owed = true; /* the leader should have answered by now */
    bool is_odd;         /* this is more than the usual wait for a fetch */

    if (!source_poll(source, err)) {
        return false;
    }
    if (partition->trouble == SOURCE_FINE) {
        source_partition_follow_position(partition);
    }
    is_odd = reading->is_slow || partition->missing_since_ms > 0 || !partition->assigned ||
             partition->trouble != SOURCE_FINE;
    if (partition->seen == seen && is_odd &&
        !slow_fetch_look(source, reading, taken, &is_owed, err)) {
        return false;
    }
    is_owed &= !is_held_by_quota(reading);
    source_reading_asked(reading, partition->seen > seen, is_owed, clock_monotonic_ms());
    reading->is_slow =
        reading->silent_ms >= source->silent_ms || reading->waited_ms > source->waited_ms;
    return true;
}

static bool take(struct source *source, struct source_reading *reading,
                 rd_kafka_message_t **messages, size_t max, struct source_taken *taken,
                 struct err *err)
{
    struct source_partition *partition = reading->partition;
    int64_t until = reading->range.until;
    bool came;

    if ((partition->to_apply && !source_apply(source, err)) ||
        !source_partition_take(partition, until, messages, max, &taken->count, err)) {
        return false;
    }
    if (!source_budget_taken(source, partition, err)) {
        return false;
    }
    came = taken->count > 0 || source_partition_done(partition, until);
    if (!came && !partition->waiting) {
        return wait_on(source, reading, taken, err);
    }
    source_reading_asked(reading, came, false, clock_monotonic_ms());
    if (came && partition->slow.probe != NULL) {
        slow_fetch_forget(source, partition);
    }
    return true;
}

bool source_take(struct source *source, struct source_reading *reading,
                 rd_kafka_message_t **messages, size_t max, struct source_taken *taken_out,
                 struct err *err)
{
    struct source_taken taken = {.empty_from = -1};
    struct source_partition *partition = reading->partition;
    int64_t until = reading->range.until;
    bool ok = take(source, reading, messages, max, &taken, err);
    bool done = ok && source_partition_done(partition, until);
    int64_t next;
    int32_t epoch;

    if (done && partition->next < until) {
        partition->next = until;
        partition->epoch = reading->range.end_epoch; /* no record stands at the end */
    }
    next = done ? until : partition->next;
    epoch = partition->epoch;
    taken.gap_offsets = gaps_take(&partition->gaps, partition->next);
    if (!ok || (done && !range_done(source, partition, err))) {
        source_partition_drop(messages, taken.count); /* the reading stays before them */
        source->has_failed = true;
        return false;
    }
    reading->done = done;
    reading->next = next;
    reading->epoch = epoch;
    *taken_out = taken;
    return true;
}
