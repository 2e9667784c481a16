/* Second readers for slow ranges.
 *
 *     first reader ──► records? ──► handed out; the second reader is overtaken
 *                         │ none
 *     second reader ─► records? ──► handed out; the first reader is overtaken
 *
 * When a reader is overtaken, its `next` and `seen` move to where the other one is; records from
 * below that are dropped when they come (source_partition.c). So the first reader always tells
 * whether the range is done and where the next batch begins, whoever brought the last record. */
#include "parts/slow/source_hedge.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "core/source_consumer.h"
#include "parts/slow/speculation.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    /* The second reader has finished a range, and has brought at least so many of its records: the
     * first reader skips to the range's end. With fewer it is left to catch up: skipping would
     * throw away the fetch that is on its way. */
    FAR_BEHIND = 10000,
    /* A range can be slow only because it is the largest. Then its first reader brings records all
     * the time, and the second one fetches the same records again. So the second reader ends when
     * the first has brought so many records and the second less than half as many. */
    NO_USE = 1000,
    POLL_EVERY_MS = 100,
    REFUSED_MS = 60000, /* no consumer could be made: the next attempt */
};

struct hedge_task {
    struct speculation_clock clock;
    bool finished;
    bool hedged;                     /* it has had a second reader in this batch */
    bool second_done;                /* the second reader has finished the range, not the first */
    struct source_partition *second; /* NULL = no second reader now */
    int64_t from;                    /* where the second reader began */
    uint64_t first_count, second_count; /* records that each reader has brought since then */
};

struct source_hedge {
    const struct config *config;
    enum client_purpose purpose;
    uint32_t partitions;
    int fd;
    struct source_consumer *consumer; /* NULL until a range is slow */
    bool used, helped;                /* in this batch: it had a partition; it brought records */
    const struct range *ranges;
    struct hedge_task *tasks;        /* beside the ranges */
    struct speculation_task *judged; /* beside the ranges: scratch space of look() */
    size_t *slow;                    /* the same */
    size_t count, finished;          /* ranges: all, and those that are done */
    size_t readers;
    int64_t look_ms; /* when to look for slow ranges next */
    int64_t polled_ms;
    int64_t starved_ms; /* when a range was last asked and gave nothing */
    /* A second reader has just begun: look into its queue before waiting for `fd`. Its queue may
     * hold records of an earlier assignment, and only an empty queue wakes `fd`. */
    bool begun;
};

struct source_hedge *source_hedge_new(const struct config *config, enum client_purpose purpose,
                                      uint32_t partitions, int fd)
{
    struct source_hedge *hedge = mem_zero(sizeof(*hedge));

    hedge->config = config;
    hedge->purpose = purpose;
    hedge->partitions = partitions;
    hedge->fd = fd;
    return hedge;
}

void source_hedge_free(struct source_hedge *hedge)
{
    if (hedge == NULL) {
        return;
    }
    source_consumer_free(hedge->consumer);
    free(hedge->tasks);
    free(hedge->judged);
    free(hedge->slow);
    free(hedge);
}

static void apply(struct source_consumer *consumer)
{
    struct err err;

    if (!source_consumer_apply(consumer, &err)) {
        log_warning("second consumer of the inputs: %s", err.text);
    }
}

/* ── beginning and ending ────────────────────────────────────────────────────────────────────── */

static void end_second(struct source_hedge *hedge, size_t index, const char *how)
{
    struct hedge_task *task = &hedge->tasks[index];
    struct source_partition *second = task->second;

    if (second == NULL) {
        return;
    }
    log_info("input %s[%" PRId32 "] was slow: waited %" PRId64 " ms; from offset %" PRId64
             " on a second consumer brought %" PRIu64 " records and the first %" PRIu64 " (%s)",
             second->topic, second->partition, task->clock.run_ms, task->from, task->second_count,
             task->first_count, how);
    hedge->helped |= task->second_count > 0;
    task->second = NULL;
    hedge->readers--;
    hedge->begun = false;
    source_consumer_unassign(hedge->consumer, second);
    apply(hedge->consumer);
}

void source_hedge_stop(struct source_hedge *hedge, size_t index)
{
    if (hedge != NULL) {
        end_second(hedge, index, "stopped");
    }
}

struct source_consumer *source_hedge_begin(struct source_hedge *hedge, const struct range *ranges,
                                           size_t count, bool give_back)
{
    int64_t now_ms = wait_now_ms();
    struct source_consumer *useless = NULL;

    if (hedge == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < hedge->count; i++) {
        end_second(hedge, i, "the batch ended");
    }
    if (give_back && hedge->used && !hedge->helped) {
        useless = hedge->consumer;
        hedge->consumer = NULL;
    }
    hedge->used = hedge->helped = false;
    hedge->ranges = ranges;
    hedge->count = count;
    hedge->finished = 0;
    hedge->tasks = mem_grow(hedge->tasks, count, sizeof(hedge->tasks[0]));
    hedge->judged = mem_grow(hedge->judged, count, sizeof(hedge->judged[0]));
    hedge->slow = mem_grow(hedge->slow, count, sizeof(hedge->slow[0]));
    for (size_t i = 0; i < count; i++) {
        hedge->tasks[i] = (struct hedge_task){.finished = false};
        speculation_clock_reset(&hedge->tasks[i].clock, now_ms);
    }
    /* No range can be slow sooner. */
    hedge->look_ms = now_ms + hedge->config->speculation.min_runtime_ms + 1;
    return useless;
}

static void poll_consumer(struct source_hedge *hedge, int64_t now_ms)
{
    if (hedge->consumer != NULL && now_ms - hedge->polled_ms >= POLL_EVERY_MS) {
        hedge->polled_ms = now_ms;
        source_consumer_poll(hedge->consumer);
    }
}

/* ── who is slow ─────────────────────────────────────────────────────────────────────────────── */

static bool make_consumer(struct source_hedge *hedge)
{
    struct err err;

    if (hedge->consumer == NULL &&
        !source_consumer_new(hedge->config, hedge->purpose, hedge->partitions, true,
                             &hedge->consumer, &err)) {
        log_warning("no second consumer of the inputs: %s", err.text);
        hedge->consumer = NULL;
        hedge->look_ms = wait_now_ms() + REFUSED_MS;
        return false;
    }
    hedge->used = true;
    return true;
}

static void begin_second(struct source_hedge *hedge, size_t index,
                         const struct source_partition *first)
{
    struct hedge_task *task = &hedge->tasks[index];

    source_consumer_expect(hedge->consumer, first->topic);
    task->second =
        source_consumer_partition(hedge->consumer, first->topic, first->partition, hedge->fd);
    task->hedged = true;
    hedge->readers++;
    task->from = first->next;
    source_consumer_assign_compared(hedge->consumer, task->second, first->next, first->epoch);
    log_debug("input %s[%" PRId32 "] is slow: a second consumer reads on from offset %" PRId64,
              first->topic, first->partition, first->next);
}

/* Gives the memory of a range that is done to one more second reader. What the range's reader has
 * fetched ahead is fetched again for the next batch. */
static bool make_room(const struct source_hedge *hedge, struct source_partition *const *readers,
                      struct err *err)
{
    for (size_t i = 0; i < hedge->count; i++) {
        if (hedge->tasks[i].finished && readers[i]->assigned) {
            source_consumer_unassign(readers[i]->consumer, readers[i]);
            return source_consumer_apply(readers[i]->consumer, err);
        }
    }
    return err_set(err, ERR_TEMPORARY, 0, "there is no memory for another reader");
}

static void look(struct source_hedge *hedge, struct source_partition *const *readers, size_t spare)
{
    const struct speculation_settings *settings = &hedge->config->speculation;
    int64_t now_ms = wait_now_ms();
    size_t slow;
    struct err err;

    if (hedge->finished == 0 || now_ms < hedge->look_ms) {
        return;
    }
    hedge->look_ms = now_ms + settings->interval_ms;
    for (size_t i = 0; i < hedge->count; i++) {
        const struct hedge_task *task = &hedge->tasks[i];

        hedge->judged[i] = (struct speculation_task){
            .finished = task->finished, .hedged = task->hedged, .run_ms = task->clock.run_ms};
    }
    slow = speculation_slow(settings, hedge->judged, hedge->count, hedge->slow);
    if (slow == 0 || !make_consumer(hedge)) {
        return;
    }
    for (size_t i = 0; i < slow; i++) {
        const struct source_partition *first = readers[hedge->slow[i]];

        if (first->trouble != SOURCE_FINE) {
            continue;
        }
        if (spare == 0 && !make_room(hedge, readers, &err)) {
            log_debug("no second consumer for input %s[%" PRId32 "]: %s", first->topic,
                      first->partition, err.text);
            break;
        }
        spare -= spare > 0 ? 1 : 0;
        begin_second(hedge, hedge->slow[i], first);
    }
    apply(hedge->consumer);
    hedge->begun = true;
}

size_t source_hedge_readers(const struct source_hedge *hedge)
{
    return hedge != NULL ? hedge->readers : 0;
}

int source_hedge_wait_ms(const struct source_hedge *hedge, int most)
{
    int64_t now_ms = wait_now_ms();
    int64_t left_ms;

    if (hedge == NULL) {
        return most;
    }
    if (hedge->begun) {
        return 0;
    }
    /* While the outputs are full no range is asked for records, so none is waited for. */
    if (hedge->finished == 0 || hedge->finished == hedge->count ||
        now_ms - hedge->starved_ms >= POLL_EVERY_MS) {
        return most;
    }
    left_ms = hedge->look_ms - now_ms;
    return left_ms >= most ? most : left_ms > 0 ? (int)left_ms : 0;
}

/* ── taking ──────────────────────────────────────────────────────────────────────────────────── */

static void overtake(struct source_partition *partition, const struct source_partition *by,
                     rd_kafka_message_t *const *messages, size_t count)
{
    source_partition_overtaken(partition, by->next, messages[count - 1]->offset, by->epoch);
}

/* Takes records from the second reader. They begin where the first reader stands. */
static size_t take_second(struct source_hedge *hedge, size_t index, struct source_partition *first,
                          rd_kafka_message_t **messages, size_t max)
{
    struct hedge_task *task = &hedge->tasks[index];
    struct source_partition *second = task->second;
    int64_t until = hedge->ranges[index].until;
    size_t count = 0;
    bool again = false;
    struct err err = {.kind = ERR_NONE};

    hedge->begun = false;
    if (!source_partition_take(second, hedge->fd, until, messages, max, &count, &again, &err)) {
        end_second(hedge, index, err.text);
        return 0;
    }
    if (second->taken_bytes > first->taken_bytes) {
        first->taken_bytes = second->taken_bytes; /* source_budget.c: how much a queue can hold */
        first->taken_count = second->taken_count;
    }
    if (count > 0) {
        task->second_count += count;
        overtake(first, second, messages, count);
    } else {
        source_partition_follow_position(second);
    }
    if (again || second->doubt || second->trouble != SOURCE_FINE) {
        end_second(hedge, index, second->doubt ? "leader epochs can't be compared" : second->text);
    } else if (source_partition_done(second, until)) {
        first->seen = until;
        task->second_done = true;
    }
    return count;
}

bool source_hedge_take(struct source_hedge *hedge, size_t index, struct source_partition *first,
                       int fd, int64_t until, rd_kafka_message_t **messages, size_t max,
                       size_t *count_out, bool *again_out, struct err *err)
{
    struct hedge_task *task = hedge != NULL ? &hedge->tasks[index] : NULL;

    if (!source_partition_take(first, fd, until, messages, max, count_out, again_out, err)) {
        return false;
    }
    if (task == NULL || task->second == NULL || *again_out || first->trouble == SOURCE_TRUNCATED) {
        return true;
    }
    if (*count_out > 0) {
        task->first_count += *count_out;
        overtake(task->second, first, messages, *count_out);
        if (task->first_count >= NO_USE && task->second_count < task->first_count / 2) {
            end_second(hedge, index, "the first isn't slow now");
            hedge->helped = true; /* it had no chance to help: keep the consumer */
        }
    } else if (!first->doubt && !source_partition_done(first, until)) {
        *count_out = take_second(hedge, index, first, messages, max);
    }
    return true;
}

/* ── noting ──────────────────────────────────────────────────────────────────────────────────── */

static bool finish(struct source_hedge *hedge, size_t index, struct source_partition *first,
                   struct err *err)
{
    struct hedge_task *task = &hedge->tasks[index];

    task->finished = true;
    hedge->finished++;
    end_second(hedge, index, task->second_done ? "it was faster" : "the first was faster");
    if (!task->second_done) {
        return true;
    }
    if (!first->assigned || task->second_count < FAR_BEHIND) {
        return true; /* it drops the rest of this range and keeps what follows */
    }
    source_consumer_assign_compared(first->consumer, first, first->next, first->epoch);
    return source_consumer_apply(first->consumer, err);
}

bool source_hedge_note(struct source_hedge *hedge, size_t index,
                       struct source_partition *const *readers, bool had_some, bool done,
                       size_t spare, struct err *err)
{
    int64_t now_ms = wait_now_ms();
    struct hedge_task *task;

    if (hedge == NULL) {
        return true;
    }
    task = &hedge->tasks[index];
    poll_consumer(hedge, now_ms);
    if (task->finished) {
        return true; /* it was done before */
    }
    /* Nobody waits for a partition that itself waits for its turn. */
    speculation_clock_asked(&task->clock, had_some || done || readers[index]->waiting, now_ms);
    if (done) {
        return finish(hedge, index, readers[index], err);
    }
    if (!had_some && !readers[index]->waiting) {
        hedge->starved_ms = now_ms;
        look(hedge, readers, spare);
    }
    return true;
}
