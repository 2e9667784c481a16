/* A batch's input: exactly the records of its ranges.
 *
 * What can go wrong: retention has passed the next offset, or the log was truncated by an unclean
 * leader election. job/guards/lost.h judges both. */
#include "job/core/reader.h"

#include "base/clock.h"
#include "base/count.h"
#include "base/mem.h"
#include "job/guards/lost.h"
#include "kafka/client_conf.h"

#include <stdlib.h>
#include <sys/eventfd.h>

/* Whoever limits the memory or a fetch gets what they have set. */
static int reader_factor_max(const struct config *config)
{
    static const char *const LIMITS[] = {"fetch.max.bytes", "max.partition.fetch.bytes",
                                         "fetch.message.max.bytes", "receive.message.max.bytes"};

    for (size_t i = 0; i < COUNT(LIMITS); i++) {
        if (client_conf_value(config, CLIENT_INPUT, LIMITS[i]) != NULL) {
            return 1;
        }
    }
    return config->memory_factor_max;
}

bool reader_open(struct reader *reader, struct err *err)
{
    const struct definition *definition = topics_definition_in_force(reader->topics);

    reader->config = *reader->runtime->config;
    reader->config.isolation = definition->isolation;
    if (!source_new(&reader->config, CLIENT_INPUT, (uint32_t)reader->topics->inputs.count,
                    &reader->source, err)) {
        return false;
    }
    memory_factor_init(&reader->memory, reader->config.memory_max_bytes,
                       reader_factor_max(&reader->config), clock_monotonic_ms());
    source_follow_factor(reader->source, &reader->memory);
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

void reader_end(struct reader *reader)
{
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
