/* Drives source.c over all spans at once, until each has reached its end. */
#include "job/core/range_reader.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "job/core/source_partition.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

enum {
    TAKE_MAX = 1000,
    TELL_EVERY_MS = 5000,
    LOG_START_MS = 2000,
};

struct range_reader {
    struct source *source;
    bool reads_inputs;
    struct definition definition;    /* its inputs are the spans' topics; nothing else is set */
    struct source_reading *readings; /* beside the spans */
    size_t left;                     /* readings that aren't done */
    int64_t records;
    int64_t told_ms;
    rd_kafka_message_t *messages[TAKE_MAX];
};

bool range_reader_new(const struct config *config, enum client_purpose purpose,
                      struct range_reader **reader_out, struct err *err)
{
    struct range_reader *reader = mem_zero(sizeof(*reader));

    if (!source_new(config, purpose, 0, &reader->source, err)) {
        free(reader);
        return false;
    }
    reader->reads_inputs = purpose == CLIENT_INPUT || purpose == CLIENT_INPUT_LOG;
    *reader_out = reader;
    return true;
}

void range_reader_expect(struct range_reader *reader, const char *topic)
{
    source_expect(reader->source, topic);
}

void range_reader_free(struct range_reader *reader)
{
    if (reader == NULL) {
        return;
    }
    source_free(reader->source);
    for (size_t i = 0; i < reader->definition.input_count; i++) {
        free(reader->definition.inputs[i].topic);
    }
    free(reader->definition.inputs);
    free(reader->readings);
    free(reader);
}

static uint32_t topic_index(struct range_reader *reader, const char *topic)
{
    struct definition *definition = &reader->definition;
    size_t count = definition->input_count;

    for (size_t i = 0; i < count; i++) {
        if (strcmp(definition->inputs[i].topic, topic) == 0) {
            return (uint32_t)i;
        }
    }
    definition->inputs = mem_grow(definition->inputs, count + 1, sizeof(definition->inputs[0]));
    definition->inputs[count] = (struct definition_input){.topic = mem_text(topic)};
    definition->input_count++;
    return (uint32_t)count;
}

static void make_readings(struct range_reader *reader, const struct range_span *spans, size_t count)
{
    free(reader->readings);
    reader->readings = mem_array(count, sizeof(*reader->readings));
    reader->left = 0;
    for (size_t i = 0; i < count; i++) {
        reader->readings[i].range = (struct range){
            .input = topic_index(reader, spans[i].topic),
            .partition = spans[i].partition,
            .from = spans[i].from,
            .until = spans[i].until,
            .leader_epoch = -1,
            .end_epoch = -1,
        };
        if (spans[i].from < spans[i].until) {
            source_expect(reader->source, spans[i].topic);
            reader->left++;
        }
    }
}

/* Asked of the partition's leader; −1 = no answer. */
static int64_t log_start_of(const struct source_partition *partition)
{
    int64_t low = -1;
    int64_t high = -1;

    return rd_kafka_query_watermark_offsets(partition->consumer->client, partition->topic,
                                            partition->partition, &low, &high,
                                            LOG_START_MS) == RD_KAFKA_RESP_ERR_NO_ERROR
               ? low
               : -1;
}

static const char *reading_name(const struct range_reader *reader)
{
    return reader->reads_inputs ? "reading inputs" : "reading back outputs";
}

static bool refuse(const struct range_reader *reader, const struct source_reading *reading,
                   const struct range_span *span, const struct source_taken *taken, struct err *err)
{
    const bool is_outside = taken->trouble == SOURCE_OUT_OF_RANGE;

    return err_set(err, ERR_DECISION, is_outside ? RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE : 0,
                   "%s %s[%" PRId32 "] can't be read back from offset %" PRId64
                   " (its log begins at %" PRId64 ", −1 = unknown): %s",
                   reader->reads_inputs ? "input" : "output", span->topic, span->partition,
                   span->from, log_start_of(reading->partition), taken->text);
}

/* One look at one span; *moved_out when something came of it. */
static bool read_some(struct range_reader *reader, size_t at, struct range_span *spans,
                      range_reader_found found, void *arg, bool *moved_out, struct err *err)
{
    struct source_reading *reading = &reader->readings[at];
    struct range_span *span = &spans[at];
    struct source_taken taken;
    bool fine = true;

    if (!source_take(reader->source, reading, reader->messages, TAKE_MAX, &taken, err)) {
        return err_wrap(err, "%s", reading_name(reader));
    }
    for (size_t i = 0; i < taken.count; i++) {
        const rd_kafka_message_t *message = reader->messages[i];

        if (fine && message->offset < span->until) {
            fine = found(arg, at, message, err);
            span->from = fine ? message->offset + 1 : span->from;
            reader->records += fine ? 1 : 0;
        }
        rd_kafka_message_destroy(reader->messages[i]);
    }
    reading->range.until = span->until; /* `found` may have moved it */
    if (fine && taken.trouble != SOURCE_FINE) {
        return refuse(reader, reading, span, &taken, err);
    }
    if (fine && reading->done) {
        span->from = span->until;
        reader->left--;
    }
    *moved_out |= taken.count > 0 || reading->done;
    return fine;
}

static void tell_progress(struct range_reader *reader, const struct range_span *spans, size_t count)
{
    int64_t now_ms = clock_monotonic_ms();
    int64_t left = 0;

    if (now_ms - reader->told_ms < TELL_EVERY_MS) {
        return;
    }
    reader->told_ms = now_ms;
    for (size_t i = 0; i < count; i++) {
        left += spans[i].from < spans[i].until ? spans[i].until - spans[i].from : 0;
    }
    log_info("%s: %" PRId64 " records read, %" PRId64 " offsets left in %zu partitions",
             reading_name(reader), reader->records, left, reader->left);
}

bool range_reader_read(struct range_reader *reader, struct range_span *spans, size_t count,
                       range_reader_found found, void *arg, const struct patience *patience,
                       struct err *err)
{
    struct wait wait;

    make_readings(reader, spans, count);
    if (reader->left == 0) {
        return true;
    }
    if (!source_begin(reader->source, &reader->definition, reader->readings, count, err)) {
        return false;
    }
    wait_init(&wait, patience);
    reader->told_ms = clock_monotonic_ms();
    reader->records = 0;
    while (reader->left > 0) {
        bool moved = false;

        for (size_t i = 0; i < count; i++) {
            if (!reader->readings[i].done &&
                !read_some(reader, i, spans, found, arg, &moved, err)) {
                return false;
            }
        }
        if (!wait_check(&wait, err)) {
            return err_wrap(err, "%s, in %zu partitions", reading_name(reader), reader->left);
        }
        tell_progress(reader, spans, count);
        if (moved) {
            wait_init(&wait, patience);
        } else {
            struct pollfd fd = {.fd = source_fd(reader->source), .events = POLLIN};

            poll(&fd, 1, WAIT_STEP_MS);
        }
    }
    return true;
}
