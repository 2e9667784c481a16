/* One partition.
 *
 *     queue ──► below `until`: handed out │ from `until` on: kept for the next batch
 *
 * Everything below `seen` has left the queue, or isn't there. Three things raise `seen`: a record,
 * the event that tells of the partition's end, and librdkafka's position. Only the position passes
 * transaction markers.
 *
 * librdkafka 2.8's position can be too high in two cases. An event with an offset (the partition's
 * end, an error) sets it to that offset + 1, as if a record had been taken. And after a new
 * assignment it stays the old one until the old fetcher has stopped. Believing it then would end a
 * range early and lose records. So a position counts only when no event explains it
 * (event_position), and only after it was seen reset (position_stale). */
#include "job/core/source_partition.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/client.h"
#include "kafka/client_quota.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Bytes that librdkafka keeps for a message beside its key and value. */
enum { MESSAGE_COST = 400 };
enum { DROP_MAX = 256 };

/* ── making and freeing ──────────────────────────────────────────────────────────────────────── */

static void close_queue(struct source_partition *partition)
{
    if (partition->queue != NULL) {
        rd_kafka_queue_io_event_enable(partition->queue, -1, NULL, 0);
        rd_kafka_queue_destroy(partition->queue);
        partition->queue = NULL;
    }
}

void source_partition_open_queue(struct source_partition *partition)
{
    static const uint64_t ONE = 1; /* is written to the eventfd */

    close_queue(partition);
    partition->queue = rd_kafka_queue_get_partition(partition->consumer->client, partition->topic,
                                                    partition->partition);
    rd_kafka_queue_forward(partition->queue, NULL);
    /* Before the assignment, as only a queue that was empty wakes the eventfd. */
    rd_kafka_queue_io_event_enable(partition->queue, partition->fd, &ONE, sizeof(ONE));
}

struct source_partition *source_partition_new(const char *topic, int32_t partition, int fd)
{
    struct source_partition *made = mem_zero(sizeof(*made));

    made->topic = mem_text(topic);
    made->partition = partition;
    made->fd = fd;
    made->self = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(made->self, topic, partition);
    return made;
}

void source_partition_drop(rd_kafka_message_t **messages, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        rd_kafka_message_destroy(messages[i]);
    }
}

static void drop_kept(struct source_partition *partition)
{
    while (partition->kept_at < partition->kept_count) {
        rd_kafka_message_destroy(partition->kept[partition->kept_at++]);
    }
    free(partition->kept); /* thousands of partitions may stand unassigned */
    partition->kept = NULL;
    partition->kept_at = partition->kept_count = partition->kept_room = 0;
}

void source_partition_free(struct source_partition *partition)
{
    drop_kept(partition);
    close_queue(partition);
    gaps_deinit(&partition->gaps);
    rd_kafka_topic_partition_list_destroy(partition->self);
    free(partition->text);
    free(partition->topic);
    free(partition);
}

void source_partition_give(struct source_partition *partition, struct source_consumer *consumer)
{
    assert(!partition->assigned);
    close_queue(partition);
    partition->consumer = consumer;
    partition->position_stale = true; /* this client may have read it before */
}

/* It will go on at `offset`, with no record of what was before. */
static void begin_at(struct source_partition *partition, int64_t offset)
{
    drop_kept(partition);
    if (offset != partition->next) { /* it may be another topic of this name */
        gaps_deinit(&partition->gaps);
        partition->lost_until = 0;
    }
    partition->event_position = -1;
    partition->next = partition->seen = partition->empty_from = offset;
    partition->missing_since_ms = 0;
    partition->trouble = SOURCE_FINE;
    partition->compares = false;
}

void source_partition_assigned(struct source_partition *partition, int64_t next, int32_t epoch,
                               bool compares)
{
    assert(!partition->assigned);
    begin_at(partition, next);
    partition->epoch = epoch;
    partition->compares = compares;
    partition->assigned = true;
    partition->waiting = partition->is_paused = false;
}

/* librdkafka would keep what it has fetched until the partition is read again. */
static void drop_fetched(const struct source_partition *partition)
{
    rd_kafka_message_t *messages[DROP_MAX];
    ssize_t count = DROP_MAX;

    while (partition->queue != NULL && count == DROP_MAX) {
        count = rd_kafka_consume_batch_queue(partition->queue, 0, messages, DROP_MAX);
        source_partition_drop(messages, count > 0 ? (size_t)count : 0);
    }
}

void source_partition_unassigned(struct source_partition *partition)
{
    drop_kept(partition);
    drop_fetched(partition);
    partition->position_stale = true;
    partition->assigned = false;
}

void source_partition_wait(struct source_partition *partition, int64_t next)
{
    assert(!partition->assigned);
    begin_at(partition, next);
    partition->waiting = true;
}

bool source_partition_near_end(const struct source_partition *partition, int64_t near)
{
    int64_t low;
    int64_t high;

    return rd_kafka_get_watermark_offsets(partition->consumer->client, partition->topic,
                                          partition->partition, &low,
                                          &high) == RD_KAFKA_RESP_ERR_NO_ERROR &&
           high >= partition->next && high - partition->next <= near;
}

bool source_partition_done(const struct source_partition *partition, int64_t until)
{
    bool kept_below = partition->kept_at < partition->kept_count &&
                      partition->kept[partition->kept_at]->offset < until;

    return partition->seen >= until && !kept_below;
}

/* ── taking ──────────────────────────────────────────────────────────────────────────────────── */

static void keep(struct source_partition *partition, rd_kafka_message_t *message)
{
    if (partition->kept_at == partition->kept_count) {
        partition->kept_at = partition->kept_count = 0;
    }
    if (partition->kept_count == partition->kept_room) {
        partition->kept_room = partition->kept_room > 0 ? partition->kept_room * 2 : 64;
        partition->kept =
            mem_grow(partition->kept, partition->kept_room, sizeof(partition->kept[0]));
    }
    partition->kept[partition->kept_count++] = message;
}

static void note_handed_out(struct source_partition *partition, rd_kafka_message_t *const *messages,
                            size_t count)
{
    if (count > 0) {
        partition->next = messages[count - 1]->offset + 1;
        partition->epoch = rd_kafka_message_leader_epoch(messages[count - 1]);
    }
}

static size_t take_kept(struct source_partition *partition, int64_t until,
                        rd_kafka_message_t **messages, size_t max)
{
    size_t count = 0;

    while (count < max && partition->kept_at < partition->kept_count &&
           partition->kept[partition->kept_at]->offset < until) {
        messages[count++] = partition->kept[partition->kept_at++];
    }
    note_handed_out(partition, messages, count);
    return count;
}

/* Takes `text`. */
static void set_text(struct source_partition *partition, char *text)
{
    free(partition->text);
    partition->text = text;
}

static void note_trouble(struct source_partition *partition, const char *text)
{
    const char *truncated = rd_kafka_err2str(RD_KAFKA_RESP_ERR__LOG_TRUNCATION);

    if (strstr(text, truncated) != NULL) {
        partition->trouble = SOURCE_DIVERGED;
    } else if (partition->compares && !partition->is_resumed) {
        partition->trouble = SOURCE_UNSURE; /* `next` may be there */
    } else {
        partition->trouble = SOURCE_OUT_OF_RANGE;
    }
    set_text(partition, mem_text(text));
}

void source_partition_pass(struct source_partition *partition, int64_t offset)
{
    int64_t from =
        partition->empty_from > partition->next ? partition->empty_from : partition->next;

    if (offset - partition->empty_from > GAP_COUNTED_OFFSETS_MAX && offset > from) {
        gaps_add(&partition->gaps, (struct gap){.from = from, .until = offset});
    }
    partition->seen = offset;
}

/* There is no record between `seen` and `offset`: the end of the partition or the position says so.
 * While another log may be read, that isn't believed. */
static void raise_seen(struct source_partition *partition, int64_t offset)
{
    if (offset > partition->seen && partition->compares && !partition->is_resumed) {
        partition->trouble = SOURCE_UNSURE;
    } else if (offset > partition->seen) {
        source_partition_pass(partition, offset);
    }
}

/* An event in the queue. With trouble the messages after it must not be used. `is_last`: nothing
 * was taken after it. */
static bool take_event(struct source_partition *partition, const rd_kafka_message_t *event,
                       bool is_last, struct err *err)
{
    const char *text = rd_kafka_message_errstr(event);
    enum err_kind kind = client_errors_kind(event->err);

    if (event->offset >= 0 && event->offset + 1 > partition->event_position) {
        partition->event_position = event->offset + 1;
    }
    if (event->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        raise_seen(partition, event->offset);
        partition->missing_since_ms = 0;
        return true;
    }
    if (event->err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET) {
        note_trouble(partition, text);
        return true;
    }
    if (event->err == RD_KAFKA_RESP_ERR__INCONSISTENT) {
        partition->trouble = SOURCE_OTHER_TOPIC;
        set_text(partition, mem_text("another topic has its name"));
        return true;
    }
    if (event->err == RD_KAFKA_RESP_ERR_THROTTLING_QUOTA_EXCEEDED) {
        if (is_last && rd_kafka_queue_length(partition->queue) == 0) { /* else it is outdated */
            client_quota_tell_record(event);
        }
        return true;
    }
    if (client_errors_is_missing(event->err)) {
        partition->missing_since_ms =
            partition->missing_since_ms > 0 ? partition->missing_since_ms : clock_monotonic_ms();
        return true;
    }
    if (kind == ERR_DECISION || kind == ERR_SETTINGS) {
        err_set(err, kind, (int)event->err, "reading %s[%" PRId32 "]: %s%s", partition->topic,
                partition->partition, text, client_errors_advice(event->err));
        return err_about(err, partition->topic);
    }
    if (kind == ERR_TEMPORARY || event->err >= RD_KAFKA_RESP_ERR_UNKNOWN) {
        /* A broker's answer: librdkafka fetches from the same offset again by itself. */
        log_debug("input %s[%" PRId32 "]: %s", partition->topic, partition->partition, text);
        return true;
    }
    partition->trouble =
        event->err == RD_KAFKA_RESP_ERR__CRIT_SYS_RESOURCE ? SOURCE_TOO_LARGE : SOURCE_DAMAGED;
    set_text(partition, mem_text(text));
    return true;
}

enum source_log source_partition_compare(int64_t before, int32_t epoch, int64_t offset,
                                         int32_t found)
{
    if (epoch < 0 || found < 0 || epoch == found) {
        return SOURCE_LOG_SAME;
    }
    return offset == before ? SOURCE_LOG_OTHER : SOURCE_LOG_UNKNOWN;
}

/* A record can come twice: its record batch was fetched again, or it is the one to compare. */
static bool is_new(struct source_partition *partition, const rd_kafka_message_t *message)
{
    int64_t before = partition->seen - 1;
    int32_t epoch = rd_kafka_message_leader_epoch(message);

    if (!partition->compares || message->offset < before) {
        return message->offset >= partition->seen;
    }
    switch (source_partition_compare(before, partition->epoch, message->offset, epoch)) {
    case SOURCE_LOG_SAME:
        partition->compares = false;
        return message->offset >= partition->seen;
    case SOURCE_LOG_OTHER:
        partition->trouble = SOURCE_TRUNCATED;
        set_text(partition, mem_print("the record at %" PRId64 " has leader epoch %" PRId32
                                      ", that read before had %" PRId32,
                                      message->offset, epoch, partition->epoch));
        return false;
    case SOURCE_LOG_UNKNOWN:
        partition->trouble = SOURCE_UNSURE;
        return false;
    }
    return false;
}

/* Sorts `count` fetched messages. Those below `until` move to the array's beginning, the others are
 * kept. */
static bool sort_out(struct source_partition *partition, int64_t until,
                     rd_kafka_message_t **messages, size_t count, size_t *below_out,
                     struct err *err)
{
    size_t below = 0;
    bool fine = true;

    for (size_t i = 0; i < count; i++) {
        rd_kafka_message_t *message = messages[i];
        bool event = message->err != RD_KAFKA_RESP_ERR_NO_ERROR;
        bool usable = fine && partition->trouble == SOURCE_FINE;

        if (event && usable) {
            note_handed_out(partition, messages, below);
            fine = take_event(partition, message, i + 1 == count, err);
        }
        if (event || !usable || !is_new(partition, message)) {
            rd_kafka_message_destroy(message);
            continue;
        }
        if (message->offset > partition->seen) {
            source_partition_pass(partition, message->offset);
        }
        partition->seen = partition->empty_from = message->offset + 1;
        partition->missing_since_ms = 0;
        if (message->offset < until) {
            messages[below++] = message;
        } else {
            keep(partition, message);
        }
    }
    if (!fine) {
        source_partition_drop(messages, below);
        return false;
    }
    note_handed_out(partition, messages, below);
    *below_out = below;
    return true;
}

static void clear_fd(int fd)
{
    uint64_t count;

    while (read(fd, &count, sizeof(count)) > 0) {
    }
}

static bool take_fetched(struct source_partition *partition, int64_t until,
                         rd_kafka_message_t **messages, size_t max, size_t *below_out,
                         struct err *err)
{
    ssize_t count;
    int64_t seen;

    *below_out = 0;
    if (partition->position_stale) {
        /* Before a record of the new assignment moves the position. */
        source_partition_follow_position(partition);
    }
    do {
        seen = partition->seen;
        count = rd_kafka_consume_batch_queue(partition->queue, 0, messages, max);
        if (count == 0) {
            /* Then it looks once more: only records that come after this wake it again. */
            clear_fd(partition->fd);
            count = rd_kafka_consume_batch_queue(partition->queue, 0, messages, max);
        }
        if (count <= 0) {
            return true;
        }
        if (messages[count - 1]->err != RD_KAFKA_RESP_ERR_THROTTLING_QUOTA_EXCEEDED) {
            client_quota_forget_record(partition->topic, partition->partition);
        }
        partition->taken_count += (size_t)count;
        for (ssize_t i = 0; i < count; i++) {
            const int64_t bytes = (int64_t)(messages[i]->len + messages[i]->key_len);

            partition->taken_bytes += MESSAGE_COST + bytes;
            if (bytes > partition->largest_bytes) {
                partition->largest_bytes = bytes;
                partition->largest_offset = messages[i]->offset;
            }
        }
        if (!sort_out(partition, until, messages, (size_t)count, below_out, err)) {
            return false;
        }
        /* Go on when all of them were known already: the queue may hold more, and as it wasn't
         * empty in between nothing would wake us. */
    } while (*below_out == 0 && partition->seen == seen && partition->trouble == SOURCE_FINE);
    return true;
}

bool source_partition_take(struct source_partition *partition, int64_t until,
                           rd_kafka_message_t **messages, size_t max, size_t *count_out,
                           struct err *err)
{
    size_t count = take_kept(partition, until, messages, max);
    size_t fetched = 0;

    partition->taken_bytes = 0;
    partition->taken_count = 0;
    if (count < max && !source_partition_done(partition, until) &&
        partition->trouble == SOURCE_FINE && partition->assigned &&
        !take_fetched(partition, until, messages + count, max - count, &fetched, err)) {
        source_partition_drop(messages, count); /* an error comes without messages */
        return false;
    }
    *count_out = count + fetched;
    return true;
}

void source_partition_follow_position(struct source_partition *partition)
{
    int64_t position;

    rd_kafka_position(partition->consumer->client, partition->self);
    position = partition->self->elems[0].offset;
    if (partition->position_stale) {
        partition->position_stale = position >= 0;
    } else if (position > partition->seen && position != partition->event_position) {
        raise_seen(partition, position);
    }
}
