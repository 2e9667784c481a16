/* How far input partitions were copied. Their records' headers tell. */
#include "job/sharing/copied_tails.h"

#include "base/mem.h"
#include "job/core/output_scan.h"
#include "kafka/list_offsets.h"
#include "kafka/record_headers.h"

#include <stdlib.h>
#include <string.h>

struct tail_scan {
    const struct recovery *recovery;
    struct copied_tails *copied;
    bool *is_asked; /* beside the topics' inputs */
    struct range_span *spans;
    size_t count;
};

static void add_span(struct tail_scan *scan, const char *topic, int32_t partition)
{
    scan->spans = mem_grow(scan->spans, scan->count + 1, sizeof(*scan->spans));
    scan->spans[scan->count++] = (struct range_span){.topic = topic, .partition = partition};
}

/* Adds each output partition once: `reached` has a flag for each of the topics' outputs. */
static void add_outputs(struct tail_scan *scan, const struct ledger_input *input, bool *reached)
{
    const struct topics *topics = scan->recovery->topics;
    const struct definition *definition = &topics->definition;
    int found = definition_find_input(definition, input->topic);
    const struct definition_output *output = &definition->outputs[definition->inputs[found].output];
    bool is_one = definition->partitioner == PARTITIONER_SAME;
    int32_t from = is_one ? input->partition % output->partitions : 0;
    int32_t until = is_one ? from + 1 : output->partitions;

    for (int32_t p = from; p < until; p++) {
        int64_t index = outputs_find(&topics->outputs, output->topic, p);

        if (index >= 0 && !reached[index]) {
            reached[index] = true;
            add_span(scan, output->topic, p);
        }
    }
}

static void add_error_topic(struct tail_scan *scan, const char *topic)
{
    const struct topic_info *info =
        topic_sides_find(&scan->recovery->topics->metadata, SIDE_OUTPUTS, topic);

    for (size_t i = 0; i < scan->count; i++) {
        if (strcmp(scan->spans[i].topic, topic) == 0) {
            return;
        }
    }
    for (int32_t p = 0; info != NULL && p < info->partitions; p++) {
        add_span(scan, topic, p);
    }
}

static void choose_spans(struct tail_scan *scan, const size_t *inputs, size_t count)
{
    const struct topics *topics = scan->recovery->topics;
    const struct definition *definition = &topics->definition;
    bool *reached = mem_array(topics->outputs.count, sizeof(*reached));
    int last = -1;

    for (size_t i = 0; i < count; i++) {
        scan->is_asked[inputs[i]] = true;
        add_outputs(scan, &topics->inputs.items[inputs[i]], reached);
    }
    for (size_t i = 0; definition->on_bad_record == ON_BAD_RECORD_SET_ASIDE && i < count; i++) {
        int found = definition_find_input(definition, topics->inputs.items[inputs[i]].topic);

        if (found != last) {
            add_error_topic(scan, definition->inputs[found].error_topic);
        }
        last = found;
    }
    free(reached);
}

/* Limits each span to its last TAIL_OFFSETS offsets, as many as a new ledger checks (O4, the
 * missing mark). */
static bool find_ends(struct tail_scan *scan, struct err *err)
{
    struct runtime *runtime = scan->recovery->runtime;
    struct listed_offset *first = mem_array(scan->count, sizeof(*first));
    struct listed_offset *last = mem_array(scan->count, sizeof(*last));
    bool ok;

    for (size_t i = 0; i < scan->count; i++) {
        first[i] = last[i] = (struct listed_offset){.topic = scan->spans[i].topic,
                                                    .partition = scan->spans[i].partition};
    }
    ok = runtime_list_offsets(runtime, SIDE_OUTPUTS, OFFSET_LOG_START, first, scan->count, err) &&
         runtime_list_offsets(runtime, SIDE_OUTPUTS, OFFSET_LAST_STABLE, last, scan->count, err);
    for (size_t i = 0; ok && i < scan->count; i++) {
        bool is_cut = last[i].offset - first[i].offset > TAIL_OFFSETS;

        scan->copied->is_cut |= is_cut;
        scan->spans[i].from = is_cut ? last[i].offset - TAIL_OFFSETS : first[i].offset;
        scan->spans[i].until = last[i].offset;
    }
    free(first);
    free(last);
    return ok;
}

static bool on_found(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct tail_scan *scan = arg;
    const struct recovery *recovery = scan->recovery;
    struct copied_tails *copied = scan->copied;
    struct provenance provenance;
    int64_t input;

    (void)err;
    if (!record_headers_provenance(message, &provenance) ||
        strcmp(provenance.job, recovery->runtime->job_hash) != 0) {
        return true;
    }
    if (strncmp(provenance.ledger, recovery->runtime->identity->uuid, PROVENANCE_LEDGER_SIZE - 1) ==
        0) {
        copied->by_us = true;
    } else {
        copied->by_others = true;
    }
    input = ledger_inputs_find(&recovery->topics->inputs, provenance.topic, provenance.partition);
    if (input >= 0 && scan->is_asked[input]) {
        last_copies_note(&copied->last.inputs[input], span, message, &provenance);
    }
    return true;
}

static bool read_spans(struct tail_scan *scan, struct err *err)
{
    struct runtime *runtime = scan->recovery->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct range_reader *reader = NULL;
    bool any = false;
    bool ok;

    for (size_t i = 0; i < scan->count; i++) {
        any |= scan->spans[i].from < scan->spans[i].until;
    }
    if (!any) {
        return true;
    }
    ok = range_reader_new(runtime->config, CLIENT_OUTPUT_COMMITTED, &reader, err) &&
         range_reader_read(reader, scan->spans, scan->count, on_found, scan, &patience, err);
    range_reader_free(reader);
    return ok;
}

bool copied_tails_find(struct recovery *recovery, const size_t *inputs, size_t count,
                       struct copied_tails *copied_out, struct err *err)
{
    struct runtime *runtime = recovery->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct tail_scan scan = {.recovery = recovery,
                             .copied = copied_out,
                             .is_asked = mem_array(recovery->topics->inputs.count, sizeof(bool))};
    bool ok;

    *copied_out = (struct copied_tails){0};
    last_copies_init(&copied_out->last, recovery->topics->inputs.count);
    choose_spans(&scan, inputs, count);
    ok = find_ends(&scan, err) && read_spans(&scan, err) &&
         last_copies_prove(&copied_out->last, runtime->config, runtime->admin[SIDE_INPUTS],
                           &patience, err);
    free(scan.is_asked);
    free(scan.spans);
    return ok;
}

void copied_tails_deinit(struct copied_tails *copied)
{
    last_copies_deinit(&copied->last);
    *copied = (struct copied_tails){0};
}
