/* What is looked at in the outputs while the job runs: late writes, first records, and whether
 * headers last. */
#include "job/core/late_writes.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "job/core/output_scan.h"
#include "job/core/topics.h"
#include "job/guards/positions.h"
#include "kafka/record_headers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    /* so long after a start or a recovery something late may still arrive */
    LATE_WRITES_MS = 180000,
    LOOK_MS = 3000, /* how often to look */
};

static void outputs_set_watched(struct recovery *recovery, bool watched)
{
    struct outputs *outputs = &recovery->topics->outputs;

    for (size_t i = 0; i < outputs->count; i++) {
        struct output *output = &outputs->items[i];

        output->watched = watched && output->looked;
        if (!watched) {
            output->place = output->next;
        }
    }
}

void late_writes_begin(struct recovery *recovery, int64_t after_ms)
{
    outputs_set_watched(recovery, true);
    recovery->late_writes_until_ms = clock_now_ms(&recovery->runtime->clock) + LATE_WRITES_MS;
    recovery->look_ms = clock_monotonic_ms() + after_ms;
}

void late_writes_end(struct recovery *recovery)
{
    outputs_set_watched(recovery, false);
    recovery->late_writes_until_ms = 0;
    range_reader_free(recovery->reader); /* it would go on fetching what we write */
    recovery->reader = NULL;
}

bool late_writes_look(struct recovery *recovery, bool ends, struct err *err)
{
    struct outputs *outputs = &recovery->topics->outputs;
    int64_t wall_ms = clock_wall_ms(&recovery->runtime->clock);
    struct output_scan scan;
    bool ok;

    output_scan_init(&scan, recovery, SCAN_LATE);
    for (size_t i = 0; i < outputs->count; i++) {
        const struct output *output = &outputs->items[i];

        if (output->watched && topics_has_output(recovery->topics, output) &&
            (ends || output->place < output->next)) {
            output_scan_add(&scan, i, output->place, output->next);
        }
    }
    ok = (!ends || output_scan_extend(&scan, err)) && output_scan_read(&scan, err);
    for (size_t i = 0; ok && i < scan.count; i++) {
        outputs_looked_through(&outputs->items[scan.outputs[i]], scan.spans[i].until, wall_ms);
    }
    output_scan_deinit(&scan);
    return ok;
}

bool late_writes_step(struct recovery *recovery, bool now, struct err *err)
{
    if (recovery->late_writes_until_ms == 0 || (!now && clock_monotonic_ms() < recovery->look_ms)) {
        return true;
    }
    recovery->look_ms = clock_monotonic_ms() + LOOK_MS;
    if (!late_writes_look(recovery, true, err)) {
        if (now || err->kind != ERR_TEMPORARY) {
            return false;
        }
        /* The next look at the topics waits for the brokers that are away, and finds out which
         * output isn't there (C5, the paused topic). */
        topics_recheck_soon(recovery->topics);
        return true;
    }
    if (clock_now_ms(&recovery->runtime->clock) >= recovery->late_writes_until_ms) {
        late_writes_end(recovery);
    }
    return true;
}

/* ---- first records ---- */

struct firsts_reading {
    const struct runtime *runtime;
    const struct first_ack *firsts;
    struct first_found {
        bool is_there;
        bool has_rival; /* another incarnation's record stands there, or before it */
    } *found;           /* beside them */
};

/* A record without our header passes, and late_writes_check_headers stops the job. */
static bool on_first_found(void *arg, size_t span, const rd_kafka_message_t *message,
                           struct err *err)
{
    const struct firsts_reading *reading = arg;
    struct provenance provenance;

    (void)err;
    reading->found[span].is_there = message->offset == reading->firsts[span].offset;
    reading->found[span].has_rival |=
        record_headers_provenance(message, &provenance) &&
        strcmp(provenance.job, reading->runtime->job_hash) == 0 &&
        strcmp(provenance.incarnation, reading->runtime->incarnation) != 0;
    return true;
}

static bool firsts_read(struct recovery *recovery, struct firsts_reading *reading, size_t count,
                        struct err *err)
{
    struct runtime *runtime = recovery->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct range_span *spans = mem_array(count, sizeof(*spans));
    bool ok;

    for (size_t i = 0; i < count; i++) {
        const struct output *output = &recovery->topics->outputs.items[reading->firsts[i].output];
        const int64_t offset = reading->firsts[i].offset;

        spans[i] = (struct range_span){
            .topic = output->topic,
            .partition = output->partition,
            .from = output->watched && output->next < offset ? output->next : offset,
            .until = offset + 1,
        };
    }
    ok = (recovery->reader != NULL ||
          range_reader_new(runtime->config, CLIENT_OUTPUT, &recovery->reader, err)) &&
         range_reader_read(recovery->reader, spans, count, on_first_found, reading, &patience, err);
    free(spans);
    if (recovery->late_writes_until_ms == 0) {
        late_writes_end(recovery); /* frees the reader */
    }
    return ok;
}

bool late_writes_read_firsts(struct recovery *recovery, const struct first_ack *firsts,
                             size_t count, struct err *err)
{
    struct firsts_reading reading = {recovery->runtime, firsts,
                                     mem_array(count, sizeof(*reading.found))};
    const bool is_read = firsts_read(recovery, &reading, count, err);
    bool ok = is_read;

    if (!is_read && err->cause == RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE) {
        err->kind =
            ERR_PRODUCER; /* the recovery judges the log (R8, an output that lost records) */
    }
    for (size_t i = 0; is_read && i < count; i++) {
        struct output *output = &recovery->topics->outputs.items[firsts[i].output];

        if (!reading.found[i].is_there || reading.found[i].has_rival) {
            output->is_refused = true;
            ok = err_set(err, ERR_PRODUCER, RD_KAFKA_RESP_ERR_DUPLICATE_SEQUENCE_NUMBER,
                         "delivery to '%s'[%d]: another request has arrived before ours",
                         output->topic, (int)output->partition);
        }
    }
    free(reading.found);
    return ok;
}

/* ---- headers ---- */

enum {
    PATIENCE_MS = 2000,
    /* Topics that one reader reads. Its client takes 2 KiB for each of their partitions. */
    TOGETHER = 100,
};

static bool on_found(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    const struct recovery *recovery = arg;
    struct outputs *outputs = &recovery->topics->outputs;
    const char *topic = rd_kafka_topic_name(message->rkt);
    struct provenance provenance;
    int64_t producer_id;
    int64_t at;

    (void)span;
    rd_kafka_message_sequence(message, &producer_id);
    if (record_headers_provenance(message, &provenance)) {
        for (int32_t p = 0; (at = outputs_find(outputs, topic, p)) >= 0; p++) {
            outputs->items[at].keeps_headers = true;
            outputs->items[at].drops_ids = producer_id < 0;
        }
        return true;
    }
    return err_set(
        err, ERR_DECISION, 0,
        "output '%s'[%d] offset %" PRId64 " was written with a header '" PROVENANCE_HEADER
        "' and has none now: something between this job and the brokers removes headers, "
        "and after a crash batch %" PRId64 " and later ones would be duplicates; find it, "
        "or set output.provenance=none with delivery.mode=transactional",
        topic, (int)message->partition, message->offset, recovery->active->plan.number + 1);
}

/* In each output topic the last record of the batch that was acknowledged: those after it may be
 * somebody else's. */
static size_t choose(const struct outputs *outputs, struct range_span *spans)
{
    size_t count = 0;

    for (size_t i = 0; i < outputs->count; i++) {
        const struct output *output = &outputs->items[i];

        if (output->last >= 0 && !output->keeps_headers &&
            (count == 0 || strcmp(spans[count - 1].topic, output->topic) != 0)) {
            spans[count++] = (struct range_span){.topic = output->topic,
                                                 .partition = output->partition,
                                                 .from = output->last,
                                                 .until = output->last + 1};
        }
    }
    return count;
}

static bool read_some(struct recovery *recovery, struct range_span *spans, size_t count,
                      struct err *err)
{
    struct patience patience = loop_patience(&recovery->runtime->loop, PATIENCE_MS);
    struct range_reader *reader = NULL;
    bool ok = range_reader_new(recovery->runtime->config, CLIENT_OUTPUT, &reader, err) &&
              range_reader_read(reader, spans, count, on_found, recovery, &patience, err);

    range_reader_free(reader); /* it would go on fetching what we write */
    return ok;
}

bool late_writes_check_headers(struct recovery *recovery, struct err *err)
{
    const struct definition *definition = &recovery->active->plan.definition;
    const struct outputs *outputs = &recovery->topics->outputs;
    struct range_span *spans;
    size_t count;
    bool ok = true;

    if (definition->provenance == PROVENANCE_POSITIONS) {
        return positions_check_gaps(recovery->topics, err);
    }
    if (definition->provenance != PROVENANCE_HEADERS ||
        definition->id == recovery->headers_checked) {
        return true;
    }
    spans = mem_array(outputs->count, sizeof(*spans));
    count = choose(outputs, spans);
    for (size_t i = 0; ok && i < count; i += TOGETHER) {
        ok = read_some(recovery, &spans[i], count - i < TOGETHER ? count - i : TOGETHER, err);
    }
    free(spans);
    /* A slow broker holds no batch up: the next one is looked at. A lack of threads would last. */
    if (!ok && err->kind == ERR_TEMPORARY && err->cause != RD_KAFKA_RESP_ERR__CRIT_SYS_RESOURCE) {
        return true;
    }
    /* A former leader may say so. A real loss is for R8, an output that lost records. */
    if (!ok && err->cause == RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE) {
        log_warning(
            "cannot check that the output topics keep the headers that the job adds to records: "
            "%s. The job repeats the check after the next batch. If no more input records arrive, "
            "check the outputs yourself with the recovery tool's command audit",
            err->text);
        return true;
    }
    recovery->headers_checked = ok ? definition->id : 0;
    return ok;
}
