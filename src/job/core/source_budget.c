/* How many partitions are read at the same time: as many as there is memory for.
 *
 *     ranges:  done │ read │ read │ … │ waiting │ waiting │ …
 *               └──── gives its memory to ───┘
 *
 * A queue may hold what its settings allow and one answer of the broker more. How much memory that
 * takes isn't known in advance: records may be large, or compressed. So the most that any queue has
 * held lately counts (queue_bytes_peak); before anything came, the largest record that Kafka allows
 * by default. The memory for all queues, divided by that, is the number of partitions that are read
 * at the same time. The others wait for their turn. When many turns have passed with less, the next
 * ones get less memory, and more partitions are read at the same time.
 *
 * A partition that gives nothing, as its leader is away, mustn't keep its memory from the others:
 * job/guards/slow_fetch.h makes it give way. */
#include "job/core/source_internal.h"

#include "base/clamp.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/mem_watch.h"
#include "kafka/client_conf.h"

#include <assert.h>
#include <inttypes.h>

enum {
    LARGEST_RECORD_BYTES = 1 << 20, /* that Kafka allows by default */
    /* A record needs up to so many times its size: in a mirror, and in a job that stages it. */
    MIRROR_COPIES = 3,
    STAGE_COPIES = 15,
    /* Each batch lowers the peak by this part of what it is above queue_bytes_bound. */
    PEAK_DECAY = 16,
    /* The peak is lowered after so many times the memory of all queues was used: read, or handed on
     * from one partition to the next. It goes halfway down to the most that a queue held since. */
    PEAK_PERIOD = 2,
};

void source_budget_init(struct source *source)
{
    struct client_conf_fetch size =
        client_conf_fetch_sizes(source->config, source->expected_partitions);

    source->queues_bytes_max = size.queues_bytes;
    source->queue_bytes_bound = size.queue_bytes + size.partition_bytes;
    source->queue_bytes_peak = source->queue_bytes_bound > LARGEST_RECORD_BYTES
                                   ? source->queue_bytes_bound
                                   : LARGEST_RECORD_BYTES;
}

void source_follow_factor(struct source *source, struct memory_factor *factor)
{
    source->factor = factor;
}

static size_t room(const struct source *source)
{
    int64_t factor = memory_factor_for(source->factor, MEMORY_FOR_RESPONSES);
    int64_t most = factor * source->queues_bytes_max /
                   clamp(source->queue_bytes_peak, factor * source->queue_bytes_bound, INT64_MAX);

    return most > 1 ? (size_t)most : 1;
}

static size_t count_readers(const struct source *source)
{
    size_t count = 0;

    for (size_t i = 0; i < source->consumer_count; i++) {
        count += source->consumers[i]->assigned;
    }
    return count;
}

size_t source_budget_spare(const struct source *source)
{
    size_t used = count_readers(source);

    return room(source) > used ? room(source) - used : 0;
}

/* The one that has waited longest comes first. */
static struct source_partition *first_waiting(const struct source *source)
{
    struct source_partition *first = NULL;

    for (size_t i = 0; source->waiting_count > 0 && i < source->reading_count; i++) {
        struct source_partition *partition = source->readings[i].partition;

        if (partition->waiting && (first == NULL || partition->turn < first->turn)) {
            first = partition;
        }
    }
    return first;
}

static void assign_waiting(struct source *source)
{
    while (source->waiting_count > 0 && count_readers(source) < room(source)) {
        struct source_partition *partition = first_waiting(source);

        assert(partition != NULL);
        partition->had_turn = true;
        source->waiting_count--;
        source_assign(partition, partition->next, partition->epoch);
    }
}

static void make_wait(struct source *source, struct source_partition *partition)
{
    if (partition->slow.probe != NULL) {
        slow_fetch_forget(source, partition);
    }
    source_unassign(partition);
    source_partition_wait(partition, partition->next);
    partition->turn = ++source->last_turn;
    source->waiting_count++;
}

/* Unassigns as many partitions as there are too many, but not `spared`: first those that aren't in
 * the batch, then those whose ranges are done, then the last ones of the batch. */
static void make_room(struct source *source, const struct source_partition *spared)
{
    for (size_t i = 0; i < source->partition_count && count_readers(source) > room(source); i++) {
        struct source_partition *partition = source->partitions[i];

        if (partition != spared && !partition->in_batch) {
            source_unassign(partition);
        }
    }
    for (size_t i = 0; i < source->reading_count && count_readers(source) > room(source); i++) {
        const struct source_reading *reading = &source->readings[i];

        if (reading->partition != spared &&
            source_partition_done(reading->partition, reading->range.until)) {
            source_unassign(reading->partition);
        }
    }
    for (size_t i = source->reading_count; i > 0 && count_readers(source) > room(source); i--) {
        struct source_partition *partition = source->readings[i - 1].partition;

        if (partition != spared && partition->assigned) {
            log_debug("input %s[%d] waits for its turn: there is room for %zu", partition->topic,
                      (int)partition->partition, room(source));
            make_wait(source, partition);
        }
    }
}

void source_budget_begin(struct source *source)
{
    source->queue_bytes_peak -= (source->queue_bytes_peak - source->queue_bytes_bound) / PEAK_DECAY;
    source->waiting_count = 0;
    for (size_t i = 0; i < source->reading_count; i++) {
        struct source_partition *partition = source->readings[i].partition;

        partition->had_turn = partition->assigned;
        partition->turn = ++source->last_turn;
        source->waiting_count += partition->waiting ? 1 : 0;
    }
    for (size_t i = 0; i < source->partition_count && source->waiting_count > 0 &&
                       count_readers(source) + source->waiting_count > room(source);
         i++) {
        struct source_partition *partition = source->partitions[i];

        if (!partition->in_batch) {
            source_unassign(partition);
        }
    }
    make_room(source, NULL);
    assign_waiting(source);
}

static void lower_peak(struct source *source)
{
    int64_t lately = source->recent_peak > source->queue_bytes_bound ? source->recent_peak
                                                                     : source->queue_bytes_bound;

    source->queue_bytes_peak -= (source->queue_bytes_peak - lately) / 2;
    source->recent_peak = source->recent_bytes = 0;
}

/* True: there is room for another number of partitions now. */
static bool source_add_to_factor(struct source *source, const struct source_partition *partition)
{
    struct memory_factor *factor = source->factor;
    rd_kafka_t *client = partition->consumer->client;
    const size_t room_before = room(source);
    const int before = memory_factor_for(factor, MEMORY_FOR_SEND_WINDOW); /* it rises first */

    factor->input_round_trip_us = rd_kafka_round_trip(client);
    if (!memory_factor_add(factor, partition->taken_bytes, clock_monotonic_ms())) {
        return false;
    }
    if (memory_factor_for(factor, MEMORY_FOR_SEND_WINDOW) > before) {
        mem_keep_longer();
    } else if (memory_factor_for(factor, MEMORY_FOR_SEND_WINDOW) < before) {
        mem_trim();
    }
    for (size_t i = 0; i < source->consumer_count; i++) {
        rd_kafka_fetch_factor_set(source->consumers[i]->client,
                                  memory_factor_for(factor, MEMORY_FOR_RESPONSES));
    }
    return room(source) != room_before;
}

/* The need is only known to be at most so large, so the job tries. */
static void watch_large_record(const struct source *source, struct source_partition *partition)
{
    const int64_t bytes = partition->largest_bytes;
    int64_t usual, copies;
    char *cause;

    partition->largest_bytes = 0;
    if (bytes <= LARGEST_RECORD_BYTES) {
        return;
    }
    usual = source->config->memory_max_bytes *
            memory_factor_for(source->factor, MEMORY_FOR_SEND_WINDOW);
    copies = config_kind(source->config)->stages_batches ? STAGE_COPIES : MIRROR_COPIES;
    cause = mem_print("record %s[%d]:%" PRId64 " has %" PRId64 " MiB", partition->topic,
                      (int)partition->partition, partition->largest_offset, bytes >> 20);
    mem_watch(usual + copies * bytes, cause);
    free(cause);
}

bool source_budget_taken(struct source *source, struct source_partition *partition, struct err *err)
{
    bool is_resized;

    if (partition->taken_count == 0) {
        return true;
    }
    watch_large_record(source, partition);
    is_resized = source->factor != NULL && source_add_to_factor(source, partition);
    source->record_bytes +=
        (partition->taken_bytes / (int64_t)partition->taken_count - source->record_bytes) / 4;
    source->recent_bytes += partition->taken_bytes;
    source->recent_peak =
        partition->taken_bytes > source->recent_peak ? partition->taken_bytes : source->recent_peak;
    if (partition->taken_bytes > source->queue_bytes_peak) {
        source->queue_bytes_peak = partition->taken_bytes;
        is_resized = true;
    } else if (source->recent_bytes > PEAK_PERIOD * source->queues_bytes_max) {
        lower_peak(source);
        is_resized |= source->waiting_count > 0;
    }
    if (!is_resized) {
        return true;
    }
    make_room(source, partition);
    assign_waiting(source);
    return source_apply(source, err);
}

void source_budget_done(struct source *source, struct source_partition *partition)
{
    if (partition->waiting) {
        partition->waiting = false; /* its range was empty */
        source->waiting_count--;
    } else {
        source->recent_bytes += source->queue_bytes_peak;
    }
    source_unassign(partition);
    assign_waiting(source);
}

void source_budget_give_way(struct source *source, struct source_partition *partition, bool to_new)
{
    const struct source_partition *next = first_waiting(source);

    if (next != NULL && partition->assigned && !(to_new && next->had_turn)) {
        log_debug("input %s[%d] gets nothing and makes room", partition->topic,
                  (int)partition->partition);
        make_wait(source, partition);
        assign_waiting(source);
    }
}
