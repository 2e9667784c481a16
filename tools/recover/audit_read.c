/* Batches follow one another in an output. We look at some places, each eight times as far from the
 * log's end as the one before. Reading begins at the first place found whose records are all of
 * batches before `first`. */
#include "recover/audit_read.h"

#include "recover/command_line.h"

#include "base/wait.h"
#include "kafka/list_offsets.h"
#include "kafka/record_headers.h"
#include "core/output_reader.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { FIRST_STEP = 8000, WIDER = 8, PROBE = 1000, TELL_EVERY_MS = 5000, TELL_MASK = 1023 };

struct reading {
    struct audit_read *read;
    const struct ledger_output *output;
    size_t index, count; /* which of the output partitions it is */
    int64_t end;
    int64_t highest; /* of a probe: our highest batch; 0 = none */
    int64_t told_ms;
};

static bool is_ours(const struct reading *reading, const rd_kafka_message_t *message,
                    struct provenance *provenance)
{
    return record_headers_provenance(message, provenance) &&
           strncmp(provenance->ledger, ledger_identity(reading->read->ledger)->uuid,
                   PROVENANCE_LEDGER_SIZE - 1) == 0;
}

static void tell(struct reading *reading, int64_t offset)
{
    int64_t now_ms = wait_now_ms();
    char at[NUMBER_SIZE];
    char end[NUMBER_SIZE];

    if (now_ms - reading->told_ms >= TELL_EVERY_MS) {
        reading->told_ms = now_ms;
        fprintf(stderr, "%s[%d], partition %zu of %zu: at offset %s of %s\n",
                reading->output->topic, (int)reading->output->partition, reading->index + 1,
                reading->count, command_line_number(offset, at),
                command_line_number(reading->end, end));
    }
}

static bool on_record(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct reading *reading = arg;
    struct audit_read *read = reading->read;
    struct provenance provenance;

    (void)span;
    if ((++read->records & TELL_MASK) == 0) {
        tell(reading, message->offset);
    }
    return !is_ours(reading, message, &provenance) ||
           read->found(read->arg, reading->output, message->offset, &provenance, err);
}

static bool on_probe(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct reading *reading = arg;
    struct provenance provenance;

    (void)span;
    (void)err;
    if (is_ours(reading, message, &provenance) && provenance.batch > reading->highest) {
        reading->highest = provenance.batch;
    }
    return true;
}

static bool read_span(struct reading *reading, struct output_span *span, output_reader_found found,
                      struct err *err)
{
    struct cluster *cluster = reading->read->cluster;
    struct output_reader *reader = NULL;
    bool ok = output_reader_new(cluster->config, CLIENT_OUTPUT_COMMITTED, &reader, err) &&
              output_reader_read(reader, span, 1, found, reading, &cluster->patience, err);

    output_reader_free(reader);
    return ok;
}

/* Where to begin; `start` is where the log does. */
static bool choose_start(struct reading *reading, int64_t start, int64_t *from_out, struct err *err)
{
    for (int64_t step = FIRST_STEP; reading->end - step > start; step *= WIDER) {
        int64_t from = reading->end - step;
        struct output_span probe = {.topic = reading->output->topic,
                                    .partition = reading->output->partition,
                                    .from = from,
                                    .until = from + PROBE};

        reading->highest = 0;
        if (!read_span(reading, &probe, on_probe, err)) {
            return false;
        }
        if (reading->highest > 0 && reading->highest < reading->read->first) {
            *from_out = from;
            return true;
        }
    }
    *from_out = start;
    return true;
}

/* Retention has deleted records that weren't read yet: goes on behind them. */
static bool skip_deleted(struct reading *reading, struct output_span *span, struct err *err)
{
    struct listed_offset start = {.topic = span->topic, .partition = span->partition};
    struct err trouble;

    if (err->kind != ERR_DECISION ||
        !cluster_log_starts(reading->read->cluster, SIDE_OUTPUTS, &start, 1, &trouble) ||
        start.offset <= span->from) {
        return false;
    }
    span->from = start.offset;
    if (reading->read->begin != NULL) {
        reading->read->begin(reading->read->arg, reading->output, true);
    }
    return true;
}

static bool read_output(struct reading *reading, struct err *err)
{
    struct audit_read *read = reading->read;
    struct output_span span = {.topic = reading->output->topic,
                               .partition = reading->output->partition};
    int64_t start;

    if (!cluster_stable_log(read->cluster, span.topic, span.partition, &start, &reading->end,
                            err) ||
        !choose_start(reading, start, &span.from, err)) {
        return false;
    }
    span.until = reading->end;
    if (read->begin != NULL) {
        read->begin(read->arg, reading->output, span.from == start && start > 0);
    }
    while (!read_span(reading, &span, on_record, err)) {
        if (!skip_deleted(reading, &span, err)) {
            return false;
        }
    }
    return true;
}

bool audit_read(struct audit_read *read, struct err *err)
{
    struct ledger_outputs outputs;
    struct reading reading = {.read = read, .told_ms = wait_now_ms()};
    bool ok = true;

    if (!ledger_outputs_load(read->ledger, &outputs, err)) {
        return false;
    }
    reading.count = outputs.count;
    for (; ok && reading.index < outputs.count; reading.index++) {
        reading.output = &outputs.items[reading.index];
        if (reading.output->partition <
                cluster_partitions(read->cluster, SIDE_OUTPUTS, reading.output->topic) &&
            !cluster_is_other_topic(read->cluster, SIDE_OUTPUTS, reading.output->topic,
                                    reading.output->topic_id)) {
            ok = read_output(&reading, err);
        }
    }
    ledger_outputs_deinit(&outputs);
    return ok;
}
