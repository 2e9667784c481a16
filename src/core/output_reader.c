/* The outputs, read back: source.c over outputs, all spans at once, until each has reached its
 * end. */
#include "core/output_reader.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "core/source_partition.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

enum {
    TAKE_MAX = 1000,
    TELL_EVERY_MS = 5000,
    LOG_START_MS = 2000,
};

struct output_reader {
    struct source *source;
    struct definition
        definition; /* its inputs are the outputs that are read; only their topics are set */
    struct source_reading *readings; /* beside the spans */
    size_t left;                     /* readings that aren't done */
    int64_t records;
    int64_t told_ms;
    rd_kafka_message_t *messages[TAKE_MAX];
};

bool output_reader_new(const struct config *config, enum client_purpose purpose,
                       struct output_reader **readback_out, struct err *err)
{
    struct output_reader *output_reader = mem_zero(sizeof(*output_reader));

    if (!source_new(config, purpose, 0, &output_reader->source, err)) {
        free(output_reader);
        return false;
    }
    *readback_out = output_reader;
    return true;
}

void output_reader_expect(struct output_reader *output_reader, const char *topic)
{
    source_expect(output_reader->source, topic);
}

void output_reader_free(struct output_reader *output_reader)
{
    if (output_reader == NULL) {
        return;
    }
    source_free(output_reader->source);
    for (size_t i = 0; i < output_reader->definition.input_count; i++) {
        free(output_reader->definition.inputs[i].topic);
    }
    free(output_reader->definition.inputs);
    free(output_reader->readings);
    free(output_reader);
}

static uint32_t topic_index(struct output_reader *output_reader, const char *topic)
{
    struct definition *definition = &output_reader->definition;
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

static void make_readings(struct output_reader *output_reader, const struct output_span *spans,
                          size_t count)
{
    free(output_reader->readings);
    output_reader->readings = mem_array(count, sizeof(*output_reader->readings));
    output_reader->left = 0;
    for (size_t i = 0; i < count; i++) {
        output_reader->readings[i].range = (struct range){
            .input = topic_index(output_reader, spans[i].topic),
            .partition = spans[i].partition,
            .from = spans[i].from,
            .until = spans[i].until,
            .leader_epoch = -1,
            .end_epoch = -1,
        };
        if (spans[i].from < spans[i].until) {
            source_expect(output_reader->source, spans[i].topic);
            output_reader->left++;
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

static bool refuse(const struct source_reading *reading, const struct output_span *span,
                   const char *why, struct err *err)
{
    return err_set(err, ERR_DECISION, 0,
                   "output %s[%" PRId32 "] can't be read back from offset %" PRId64
                   " (its log begins at %" PRId64 ", −1 = unknown): %s",
                   span->topic, span->partition, span->from, log_start_of(reading->partition), why);
}

/* One look at one span; *moved_out when something came of it. */
static bool read_some(struct output_reader *output_reader, size_t at, struct output_span *spans,
                      output_reader_found found, void *arg, bool *moved_out, struct err *err)
{
    struct source_reading *reading = &output_reader->readings[at];
    struct output_span *span = &spans[at];
    struct source_taken taken;
    bool fine = true;

    if (!source_take(output_reader->source, reading, output_reader->messages, TAKE_MAX, &taken,
                     err)) {
        return err_wrap(err, "reading back");
    }
    for (size_t i = 0; i < taken.count; i++) {
        const rd_kafka_message_t *message = output_reader->messages[i];

        if (fine && message->offset < span->until) {
            fine = found(arg, at, message, err);
            span->from = fine ? message->offset + 1 : span->from;
            output_reader->records += fine ? 1 : 0;
        }
        rd_kafka_message_destroy(output_reader->messages[i]);
    }
    reading->range.until = span->until; /* `found` may have moved it */
    if (fine && taken.trouble != SOURCE_FINE) {
        return refuse(reading, span, taken.text, err);
    }
    if (fine && reading->done) {
        span->from = span->until;
        output_reader->left--;
    }
    *moved_out |= taken.count > 0 || reading->done;
    return fine;
}

static void tell_progress(struct output_reader *output_reader, const struct output_span *spans,
                          size_t count)
{
    int64_t now_ms = clock_monotonic_ms();
    int64_t left = 0;

    if (now_ms - output_reader->told_ms < TELL_EVERY_MS) {
        return;
    }
    output_reader->told_ms = now_ms;
    for (size_t i = 0; i < count; i++) {
        left += spans[i].from < spans[i].until ? spans[i].until - spans[i].from : 0;
    }
    log_info("reading back outputs: %" PRId64 " records read, %" PRId64
             " offsets left in %zu partitions",
             output_reader->records, left, output_reader->left);
}

bool output_reader_read(struct output_reader *output_reader, struct output_span *spans,
                        size_t count, output_reader_found found, void *arg,
                        const struct patience *patience, struct err *err)
{
    struct wait wait;

    make_readings(output_reader, spans, count);
    if (output_reader->left == 0) {
        return true;
    }
    if (!source_begin(output_reader->source, &output_reader->definition, output_reader->readings,
                      count, err)) {
        return false;
    }
    wait_init(&wait, patience);
    output_reader->told_ms = clock_monotonic_ms();
    output_reader->records = 0;
    while (output_reader->left > 0) {
        bool moved = false;

        for (size_t i = 0; i < count; i++) {
            if (!output_reader->readings[i].done &&
                !read_some(output_reader, i, spans, found, arg, &moved, err)) {
                return false;
            }
        }
        if (!wait_check(&wait, err)) {
            return err_wrap(err, "reading back %zu output partitions", output_reader->left);
        }
        tell_progress(output_reader, spans, count);
        if (moved) {
            wait_init(&wait, patience);
        } else {
            struct pollfd fd = {.fd = source_fd(output_reader->source), .events = POLLIN};

            poll(&fd, 1, WAIT_STEP_MS);
        }
    }
    return true;
}
