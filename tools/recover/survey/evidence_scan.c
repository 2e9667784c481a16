/* Each output is read backwards, down to where the ledger says. If that is lost: our records are in
 * the order of their batches, so reading ends at the first window with a record of a batch that the
 * mark accounts for.
 *
 *     ask for the ends → read back → settle wait → ask for the ends again → read the rest
 *
 * In the rest there must be no record of ours. */
#include "recover/survey/evidence_scan.h"

#include "base/mem.h"
#include "kafka/record_headers.h"
#include "kafka/route.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LEDGER_DIGITS = PROVENANCE_LEDGER_SIZE - 1 };

void evidence_scan_deinit(struct evidence_scan *scan)
{
    for (size_t i = 0; i < scan->set_aside_count; i++) {
        free((void *)(uintptr_t)scan->set_aside[i].record.headers);
    }
    free(scan->lowest);
    free(scan->set_aside);
    arena_free(&scan->bytes);
    last_copies_deinit(&scan->last);
    evidence_deinit(&scan->evidence);
}

int64_t evidence_scan_from(const struct evidence_scan *scan, const struct survey_partition *output)
{
    if (scan->survey->ledger == NULL) {
        return -1;
    }
    if (output->output == NULL || output->is_other || output->output->next_offset < scan->below) {
        return 0; /* if the ledger doesn't know it, all our records there are newer */
    }
    return output->output->next_offset - scan->below;
}

/* ---- a record ---- */

static bool is_of_job(struct evidence_scan *scan, const struct survey_partition *output,
                      const rd_kafka_message_t *message, const struct provenance *provenance)
{
    if (strcmp(provenance->job, scan->survey->job) != 0) {
        return false;
    }
    if (scan->uuid[0] == '\0') {
        memcpy(scan->uuid, provenance->ledger, LEDGER_DIGITS);
    }
    if (strncmp(scan->uuid, provenance->ledger, LEDGER_DIGITS) != 0) {
        snprintf(scan->stranger, sizeof(scan->stranger),
                 "'%s'[%d] offset %" PRId64 " was written by ledger %s of this job, batch %" PRId64,
                 output->topic, (int)output->partition, message->offset, provenance->ledger,
                 provenance->batch);
        return false;
    }
    return true;
}

/* Notes a record that the definition would have sent to another partition. */
static void check_fit(struct evidence_scan *scan, const struct survey_partition *output,
                      const rd_kafka_message_t *message, const struct provenance *provenance)
{
    const struct definition *definition = scan->definition;
    int input = definition_find_input(definition, provenance->topic);
    const struct definition_output *to;
    int32_t partition = -1;

    if (output->is_error || definition_stages_batches(definition) ||
        (scan->misfit[0] != '\0' && scan->misfit_batch == provenance->batch)) {
        return;
    }
    to = input < 0 ? NULL : &definition->outputs[definition->inputs[input].output];
    if (to != NULL) {
        partition = route_partition(definition->partitioner, provenance->partition, message->key,
                                    message->key_len, to->partitions);
    }
    if (to == NULL || strcmp(to->topic, output->topic) != 0 || partition != output->partition) {
        scan->misfit_batch = provenance->batch;
        snprintf(scan->misfit, sizeof(scan->misfit),
                 "record '%s'[%d] offset %" PRId64 " of batch %" PRId64
                 " lies in '%s'[%d], but the "
                 "settings would send it to '%s'[%d]",
                 provenance->topic, (int)provenance->partition, provenance->offset,
                 provenance->batch, output->topic, (int)output->partition,
                 to == NULL ? "(no output)" : to->topic, (int)partition);
    }
}

static void keep_aside(struct evidence_scan *scan, const struct survey_partition *output,
                       const rd_kafka_message_t *message, const struct provenance *provenance)
{
    rd_kafka_timestamp_type_t type;
    struct evidence_scan_set_aside *aside;
    size_t size = 0;

    scan->set_aside =
        mem_grow(scan->set_aside, scan->set_aside_count + 1, sizeof(*scan->set_aside));
    aside = &scan->set_aside[scan->set_aside_count++];
    *aside = (struct evidence_scan_set_aside){.provenance = *provenance, .output = output};
    aside->record = (struct ledger_record){
        .partition = provenance->partition,
        .offset = provenance->offset,
        .timestamp_ms = rd_kafka_message_timestamp(message, &type),
        .key = arena_copy(&scan->bytes, message->key, message->key_len),
        .key_size = message->key == NULL ? -1 : (int64_t)message->key_len,
        .value = arena_copy(&scan->bytes, message->payload, message->len),
        .value_size = message->payload == NULL ? -1 : (int64_t)message->len,
        .headers = record_headers_pack_input(message, &size),
    };
    aside->record.headers_size = aside->record.headers == NULL ? -1 : (int64_t)size;
}

static bool on_record(void *arg, struct survey_partition *output, const rd_kafka_message_t *message,
                      struct err *err)
{
    struct evidence_scan *scan = arg;
    struct ledger *ledger = scan->survey->ledger;
    size_t index = (size_t)(output - scan->survey->partitions[SIDE_OUTPUTS].items);
    struct provenance provenance;
    const struct survey_partition *input;
    bool known = false;

    if (!record_headers_provenance(message, &provenance) ||
        !is_of_job(scan, output, message, &provenance)) {
        return true;
    }
    if (ledger != NULL) {
        if (!ledger_knows_incarnation(ledger, provenance.incarnation, &known, err)) {
            return false;
        }
        scan->newer += provenance.batch > ledger_identity(ledger)->settled ? 1 : 0;
    }
    if (provenance.batch >= scan->evidence.batch) {
        check_fit(scan, output, message, &provenance);
        if (output->is_error && provenance.topic[0] != '\0') {
            keep_aside(scan, output, message, &provenance);
        }
    }
    input = survey_find(scan->survey, SIDE_INPUTS, provenance.topic, provenance.partition);
    if (input != NULL) {
        last_copies_note(&scan->last.inputs[input - scan->survey->partitions[SIDE_INPUTS].items],
                         index, message, &provenance);
    }
    evidence_add(&scan->evidence, index, message->offset, &provenance, known);
    if (provenance.batch < scan->lowest[index]) {
        scan->lowest[index] = provenance.batch;
    }
    return true;
}

/* ---- reading ---- */

static bool is_enough(void *arg, const struct survey_partition *output)
{
    const struct evidence_scan *scan = arg;

    return scan->survey->ledger == NULL &&
           scan->lowest[output - scan->survey->partitions[SIDE_OUTPUTS].items] <= scan->enough;
}

static bool is_evidence(const void *arg, const struct survey_partition *partition)
{
    return partition->is_there &&
           (partition->is_error || definition_find_output(arg, partition->topic) >= 0);
}

static bool read_all(struct evidence_scan *scan, enum offset_kind end, struct err *err)
{
    const struct survey_side *outputs = &scan->survey->partitions[SIDE_OUTPUTS];
    bool ok;

    for (size_t i = 0; i < outputs->count; i++) {
        struct survey_partition *partition = &outputs->items[i];
        int64_t start = partition->log[OFFSET_LOG_START];
        int64_t from = evidence_scan_from(scan, partition);

        scan->lowest[i] = INT64_MAX;
        scan->evidence.outputs[i].lost = from >= 0 ? start > from : start > 0;
        partition->from = from > start ? from : start;
        partition->until = partition->log[end];
    }
    ok = survey_read_back(scan->survey, SIDE_OUTPUTS,
                          scan->committed ? CLIENT_OUTPUT_COMMITTED : CLIENT_OUTPUT, on_record,
                          is_enough, scan, err);
    for (size_t i = 0; i < outputs->count; i++) {
        scan->evidence.outputs[i].lost &= !is_enough(scan, &outputs->items[i]);
        scan->has_lost |= scan->evidence.outputs[i].lost;
    }
    return ok;
}

/* After the wait all requests of a dead process have arrived (R3, the settle wait). If
 * records of ours came since the first reading, another process is at work. */
static bool read_again(struct evidence_scan *scan, enum offset_kind end, struct err *err)
{
    const struct survey_side *outputs = &scan->survey->partitions[SIDE_OUTPUTS];
    int64_t before = scan->evidence.records;

    scan->survey->has_waited = false; /* such a process needs time to show itself */
    survey_settle(scan->survey);
    for (size_t i = 0; i < outputs->count; i++) {
        outputs->items[i].from = outputs->items[i].log[end];
    }
    if (!survey_ask_log(scan->survey, SIDE_OUTPUTS, end, err)) {
        return false;
    }
    for (size_t i = 0; i < outputs->count; i++) {
        outputs->items[i].until = outputs->items[i].log[end];
    }
    return survey_read(scan->survey, SIDE_OUTPUTS,
                       scan->committed ? CLIENT_OUTPUT_COMMITTED : CLIENT_OUTPUT, on_record, scan,
                       err) &&
           (scan->evidence.records == before ||
            err_set(err, ERR_TEMPORARY, 0,
                    "records of this job still arrive in its outputs: another process works on it; "
                    "stop that process first, then try again"));
}

bool evidence_scan_read(struct evidence_scan *scan, struct err *err)
{
    enum offset_kind end = scan->committed ? OFFSET_LAST_STABLE : OFFSET_LOG_END;
    size_t count;

    if (scan->survey->ledger != NULL) {
        memcpy(scan->uuid, ledger_identity(scan->survey->ledger)->uuid, UUID_SIZE);
    }
    survey_keep(scan->survey, SIDE_OUTPUTS, is_evidence, scan->definition);
    count = scan->survey->partitions[SIDE_OUTPUTS].count;
    scan->lowest = mem_array(count, sizeof(*scan->lowest));
    last_copies_init(&scan->last, scan->survey->partitions[SIDE_INPUTS].count);
    evidence_init(&scan->evidence, count);
    return survey_ask_span(scan->survey, SIDE_OUTPUTS, end, err) && read_all(scan, end, err) &&
           (scan->reads_once || read_again(scan, end, err));
}
