/* How far input partitions were copied. Their records' headers tell. */
#include "parts/members/copied_tails.h"

#include "base/mem.h"
#include "core/output_scan.h"
#include "core/topics_inputs.h"
#include "kafka/list_offsets.h"
#include "kafka/record_headers.h"

#include <stdlib.h>
#include <string.h>

struct looking {
    const struct recovery *recovery;
    struct copied_tails *copied;
    struct output_span *spans;
    size_t count;
};

static void add_span(struct looking *looking, const char *topic, int32_t partition)
{
    looking->spans = mem_grow(looking->spans, looking->count + 1, sizeof(*looking->spans));
    looking->spans[looking->count++] = (struct output_span){.topic = topic, .partition = partition};
}

/* Each output partition once: `reached` is beside the topics' outputs. */
static void add_outputs(struct looking *looking, const struct ledger_input *input, bool *reached)
{
    const struct topics *topics = looking->recovery->topics;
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
            add_span(looking, output->topic, p);
        }
    }
}

static void add_error_topic(struct looking *looking, const char *topic)
{
    const struct topic_info *info =
        topic_sides_find(&looking->recovery->topics->metadata, SIDE_OUTPUTS, topic);

    for (size_t i = 0; i < looking->count; i++) {
        if (strcmp(looking->spans[i].topic, topic) == 0) {
            return;
        }
    }
    for (int32_t p = 0; info != NULL && p < info->partitions; p++) {
        add_span(looking, topic, p);
    }
}

static void choose_spans(struct looking *looking, const size_t *inputs, size_t count)
{
    const struct topics *topics = looking->recovery->topics;
    const struct definition *definition = &topics->definition;
    bool *reached = mem_array(topics->outputs.count, sizeof(*reached));
    int last = -1;

    for (size_t i = 0; i < count; i++) {
        add_outputs(looking, &topics->inputs.items[inputs[i]], reached);
    }
    for (size_t i = 0; definition->on_bad_record == ON_BAD_RECORD_SET_ASIDE && i < count; i++) {
        int found = definition_find_input(definition, topics->inputs.items[inputs[i]].topic);

        if (found != last) {
            add_error_topic(looking, definition->inputs[found].error_topic);
        }
        last = found;
    }
    free(reached);
}

/* The last offsets of each: as many as a new ledger looks at (O4). */
static bool find_ends(struct looking *looking, struct err *err)
{
    struct runtime *runtime = looking->recovery->runtime;
    struct listed_offset *first = mem_array(looking->count, sizeof(*first));
    struct listed_offset *last = mem_array(looking->count, sizeof(*last));
    bool ok;

    for (size_t i = 0; i < looking->count; i++) {
        first[i] = last[i] = (struct listed_offset){.topic = looking->spans[i].topic,
                                                    .partition = looking->spans[i].partition};
    }
    ok =
        runtime_list_offsets(runtime, SIDE_OUTPUTS, OFFSET_LOG_START, first, looking->count, err) &&
        runtime_list_offsets(runtime, SIDE_OUTPUTS, OFFSET_LAST_STABLE, last, looking->count, err);
    for (size_t i = 0; ok && i < looking->count; i++) {
        bool is_cut = last[i].offset - first[i].offset > TAIL_OFFSETS;

        looking->copied->is_cut |= is_cut;
        looking->spans[i].from = is_cut ? last[i].offset - TAIL_OFFSETS : first[i].offset;
        looking->spans[i].until = last[i].offset;
    }
    free(first);
    free(last);
    return ok;
}

static bool on_found(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct looking *looking = arg;
    const struct recovery *recovery = looking->recovery;
    struct copied_tails *copied = looking->copied;
    const struct ledger_input *input;
    struct provenance provenance;

    (void)span;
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
    input = topics_inputs_find(recovery->topics, provenance.topic, provenance.partition);
    if (input != NULL) {
        int64_t *behind = &copied->behind[input - recovery->topics->inputs.items];

        *behind = provenance.offset >= *behind ? provenance.offset + 1 : *behind;
    }
    return true;
}

static bool read_spans(struct looking *looking, struct err *err)
{
    struct runtime *runtime = looking->recovery->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct output_reader *reader = NULL;
    bool any = false;
    bool ok;

    for (size_t i = 0; i < looking->count; i++) {
        any |= looking->spans[i].from < looking->spans[i].until;
    }
    if (!any) {
        return true;
    }
    ok = output_reader_new(runtime->config, CLIENT_OUTPUT_COMMITTED, &reader, err) &&
         output_reader_read(reader, looking->spans, looking->count, on_found, looking, &patience,
                            err);
    output_reader_free(reader);
    return ok;
}

bool copied_tails_find(struct recovery *recovery, const size_t *inputs, size_t count,
                       struct copied_tails *copied_out, struct err *err)
{
    struct looking looking = {.recovery = recovery, .copied = copied_out};
    bool ok;

    *copied_out = (struct copied_tails){
        .behind = mem_array(recovery->topics->inputs.count, sizeof(*copied_out->behind))};
    for (size_t i = 0; i < recovery->topics->inputs.count; i++) {
        copied_out->behind[i] = -1;
    }
    choose_spans(&looking, inputs, count);
    ok = find_ends(&looking, err) && read_spans(&looking, err);
    free(looking.spans);
    return ok;
}

void copied_tails_deinit(struct copied_tails *copied)
{
    free(copied->behind);
    *copied = (struct copied_tails){0};
}
