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
 * A partition that gives nothing, as its leader is away, mustn't keep its memory from the others.
 * It gives way to one that hadn't a turn in this batch, and whenever a fresh consumer takes it
 * over. */
#include "core/source_internal.h"

#include "base/log.h"
#include "base/wait.h"
#include "kafka/client_conf.h"

#include <assert.h>

enum {
    SILENT_MS = 1000,
    LARGEST_RECORD_BYTES = 1 << 20, /* that Kafka allows by default */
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

static size_t room(const struct source *source)
{
    int64_t most = source->queues_bytes_max / source->queue_bytes_peak;

    return most > 1 ? (size_t)most : 1;
}

static size_t count_readers(const struct source *source)
{
    size_t count = source_hedge_readers(source->hedge);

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

static void assign(struct source *source, struct source_partition *partition)
{
    partition->waiting = false;
    partition->had_turn = true;
    source->waiting_count--;
    source_consumer_assign_compared(partition->consumer, partition, partition->next,
                                    partition->epoch);
}

/* The one that has waited longest comes first. */
static void assign_waiting(struct source *source)
{
    while (source->waiting_count > 0 && count_readers(source) < room(source)) {
        struct source_partition *first = NULL;

        for (size_t i = 0; i < source->range_count; i++) {
            struct source_partition *partition = source->reading[i];

            if (partition->waiting && (first == NULL || partition->turn < first->turn)) {
                first = partition;
            }
        }
        assert(first != NULL);
        assign(source, first);
    }
}

static void make_wait(struct source *source, size_t index)
{
    struct source_partition *partition = source->reading[index];

    source_hedge_stop(source->hedge, index);
    source_assignment_end_probe(source, partition);
    source_consumer_unassign(partition->consumer, partition);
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

        if (partition != spared && partition->assigned && !partition->in_batch) {
            source_consumer_unassign(partition->consumer, partition);
        }
    }
    for (size_t i = 0; i < source->range_count && count_readers(source) > room(source); i++) {
        struct source_partition *partition = source->reading[i];

        if (partition != spared && partition->assigned &&
            source_partition_done(partition, source->ranges[i].until)) {
            source_consumer_unassign(partition->consumer, partition);
        }
    }
    for (size_t i = source->range_count; i > 0 && count_readers(source) > room(source); i--) {
        struct source_partition *partition = source->reading[i - 1];

        if (partition != spared && partition->assigned) {
            log_debug("input %s[%d] waits for its turn: there is room for %zu", partition->topic,
                      (int)partition->partition, room(source));
            make_wait(source, i - 1);
        }
    }
}

void source_budget_begin(struct source *source)
{
    source->queue_bytes_peak -= (source->queue_bytes_peak - source->queue_bytes_bound) / PEAK_DECAY;
    source->waiting_count = 0;
    for (size_t i = 0; i < source->range_count; i++) {
        struct source_partition *partition = source->reading[i];

        partition->had_turn = partition->assigned;
        partition->turn = ++source->last_turn;
        source->waiting_count += partition->waiting ? 1 : 0;
    }
    for (size_t i = 0; i < source->partition_count && source->waiting_count > 0 &&
                       count_readers(source) + source->waiting_count > room(source);
         i++) {
        struct source_partition *partition = source->partitions[i];

        if (!partition->in_batch) {
            source_consumer_unassign(partition->consumer, partition);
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

bool source_budget_taken(struct source *source, struct source_partition *partition, struct err *err)
{
    source->recent_bytes += partition->taken_bytes;
    source->recent_peak =
        partition->taken_bytes > source->recent_peak ? partition->taken_bytes : source->recent_peak;
    if (partition->taken_bytes > source->queue_bytes_peak) {
        source->queue_bytes_peak = partition->taken_bytes;
        make_room(source, partition);
        return source_assignment_apply(source, err);
    }
    if (source->recent_bytes > PEAK_PERIOD * source->queues_bytes_max) {
        lower_peak(source);
        if (source->waiting_count > 0) {
            assign_waiting(source);
            return source_assignment_apply(source, err);
        }
    }
    return true;
}

void source_budget_done(struct source *source, struct source_partition *partition)
{
    if (partition->waiting) {
        partition->waiting = false; /* its range was empty */
        source->waiting_count--;
    } else {
        source->recent_bytes += source->queue_bytes_peak;
    }
    source_consumer_unassign(partition->consumer, partition);
    assign_waiting(source);
}

bool source_budget_silent(struct source *source, size_t index, struct err *err)
{
    const struct source_partition *partition = source->reading[index];

    if (source->waiting_count == 0 || wait_now_ms() - partition->silent_since_ms < SILENT_MS) {
        return true;
    }
    for (size_t i = 0; i < source->range_count; i++) {
        struct source_partition *next = source->reading[i];

        if (next->waiting && !next->had_turn) {
            log_debug("input %s[%d] gets nothing and makes room", partition->topic,
                      (int)partition->partition);
            make_wait(source, index);
            assign(source, next);
            return source_assignment_apply(source, err);
        }
    }
    return true;
}

void source_budget_retried(struct source *source, size_t index)
{
    if (source->waiting_count > 0 && source->reading[index]->assigned) {
        make_wait(source, index);
        assign_waiting(source);
    }
}
