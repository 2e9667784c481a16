/* A batch's input: exactly the records of its ranges.
 *
 * What can go wrong: retention has passed the next offset, or the log was truncated by an unclean
 * leader election. job/guards/lost.h judges both. */
#include "job/core/reader.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/guards/lost.h"
#include "kafka/client_conf.h"
#include "kafka/client_quota.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/eventfd.h>

enum {
    DISTANT_MS = 10,
    BACKLOG_OFFSETS = 10000, /* of a batch */
    HELD_MS = 3000,          /* so long batches in a row have waited, before the log says it */
    MUCH_MEMORY = 256 << 20,
};

bool reader_open(struct reader *reader, struct err *err)
{
    const struct definition *definition = topics_definition_in_force(reader->topics);

    reader->config = *reader->runtime->config;
    reader->config.isolation = definition->isolation;
    if (!source_new(&reader->config, CLIENT_INPUT, (uint32_t)reader->topics->inputs.count,
                    &reader->source, err)) {
        return false;
    }
    for (size_t i = 0; i < definition->input_count; i++) {
        source_expect(reader->source, definition->inputs[i].topic);
    }
    return true;
}

void reader_close(struct reader *reader)
{
    source_free(reader->source);
    reader->source = NULL;
}

bool reader_reopen(struct reader *reader, struct err *err)
{
    /* A gap may go on beyond the batch. A new source would report the same loss again. */
    if (reader->gap_offsets > 0 &&
        reader->config.isolation == topics_definition_in_force(reader->topics)->isolation) {
        return true;
    }
    reader_close(reader);
    return reader_open(reader, err);
}

bool reader_begin(struct reader *reader, const int64_t *from, const int32_t *epochs,
                  struct err *err)
{
    const struct batch *batch = &reader->active->plan;

    reader->slow = (struct slow_fetch){0};
    reader->gap_offsets = 0;
    reader->began_ms = clock_monotonic_ms();
    reader->readings = mem_array(batch->range_count, sizeof(*reader->readings));
    reader->count = batch->range_count;
    for (size_t i = 0; i < batch->range_count; i++) {
        struct range *range = &reader->readings[i].range;

        *range = batch->ranges[i];
        if (from[i] > range->from) {
            range->from = from[i];
            range->leader_epoch = epochs != NULL ? epochs[i] : -1;
        }
    }
    return source_begin(reader->source, &batch->definition, reader->readings, reader->count, err);
}

static bool has_own_fetch_size(const struct config *config)
{
    return client_conf_value(config, CLIENT_INPUT, "fetch.max.bytes") != NULL ||
           client_conf_value(config, CLIENT_INPUT, "max.partition.fetch.bytes") != NULL ||
           client_conf_value(config, CLIENT_INPUT, "fetch.message.max.bytes") != NULL;
}

/* A broker gives one response in a round trip, and memory.max.bytes decides its size. */
static void reader_tell_of_memory(struct reader *reader)
{
    const int64_t distance_ms = source_distance_ms(reader->source);
    const int64_t took_ms = clock_monotonic_ms() - reader->began_ms;
    int64_t offsets = 0;
    int64_t waited_ms = 0;

    if (reader->held_ms >= HELD_MS || distance_ms < DISTANT_MS ||
        reader->config.memory_max_bytes >= MUCH_MEMORY || client_quota_is_exceeded() ||
        has_own_fetch_size(&reader->config)) {
        return;
    }
    for (size_t i = 0; i < reader->count; i++) {
        const struct source_reading *reading = &reader->readings[i];

        offsets += reading->next - reading->range.from;
        waited_ms = reading->waited_ms > waited_ms ? reading->waited_ms : waited_ms;
    }
    reader->held_ms =
        offsets >= BACKLOG_OFFSETS && waited_ms > took_ms / 2 && !reader->slow.is_needed
            ? reader->held_ms + took_ms
            : 0;
    if (reader->held_ms >= HELD_MS) {
        log_notice("the backlog waits for its brokers, which are %" PRId64 " ms away. More memory "
                   "makes each fetch larger: try memory.max.bytes = 256MiB. See "
                   "oncesink-tuning(7)",
                   distance_ms);
    }
}

void reader_end(struct reader *reader)
{
    if (reader->count > 0 && reader->source != NULL) {
        reader_tell_of_memory(reader);
    }
    if (reader->slow.is_needed) {
        slow_fetch_end(reader);
    }
    free(reader->readings);
    reader->readings = NULL;
    reader->count = reader->silent_count = 0;
    reader->is_paused = false;
}

bool reader_step(struct reader *reader, bool idle, bool *consumers_ended_out, struct err *err)
{
    *consumers_ended_out = false;
    if (!reader->slow.is_needed && !source_has_replaced(reader->source)) {
        return true;
    }
    return slow_fetch_step(reader, idle, consumers_ended_out, err);
}

bool reader_take(struct reader *reader, size_t range, rd_kafka_message_t **messages, size_t max,
                 size_t *count_out, bool *moved_out, struct err *err)
{
    struct source_reading *reading = &reader->readings[range];
    struct source_taken taken;

    if (!source_take(reader->source, reading, messages, max, &taken, err)) {
        return false;
    }
    *count_out = taken.count;
    reader->gap_offsets += taken.gap_offsets;
    *moved_out |= taken.count > 0 || reading->done || taken.trouble != SOURCE_FINE;
    reader->slow.is_needed |= reading->is_slow;
    if (taken.trouble != SOURCE_FINE) {
        return lost_judge_input(reader, reading, taken.trouble, err);
    }
    return taken.empty_from < 0 || slow_fetch_note_empty(reader, reading, taken.empty_from, err);
}

/* Records may come for a range that is done, or while nothing is taken. Then no taking would clear
 * the descriptor. */
void reader_wait(const struct reader *reader, int most_ms)
{
    const int fd = reader->count > 0 ? source_fd(reader->source) : -1;
    eventfd_t count;

    loop_wait_for(&reader->runtime->loop, fd, source_wait_ms(reader->source, most_ms));
    if (fd >= 0) {
        (void)eventfd_read(fd, &count);
    }
}
