/* How far input partitions were copied. Their records' headers tell. */
#include "job/sharing/copied_tails.h"

#include "base/mem.h"
#include "base/strlist.h"
#include "job/core/output_scan.h"
#include "job/stage/pipeline.h"
#include "kafka/list_offsets.h"
#include "kafka/record_headers.h"

#include <stdlib.h>
#include <string.h>

/* A search goes DEPTH_FACTOR times as far back, until it has read SEARCH_BYTES at once. A record
 * counts RECORD_BYTES more than its key and value. */
enum { DEPTH_FACTOR = 4, SEARCH_BYTES = 16 << 20, RECORD_BYTES = 100 };

struct tail_scan {
    const struct recovery *recovery;
    struct copied_tails *copied;
    bool *is_asked; /* beside the topics' inputs; NULL = none is */
    struct range_span *spans;
    size_t count;
    size_t output_count; /* the spans after these are of a copy's dead-letter topics */
    int64_t depth;       /* the offsets that are read of each span */
    size_t bytes;        /* … and what they had */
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
    scan->output_count = scan->count;
    for (size_t i = 0; definition->on_bad_record == ON_BAD_RECORD_SET_ASIDE && i < count; i++) {
        int found = definition_find_input(definition, topics->inputs.items[inputs[i]].topic);

        if (found != last) {
            add_error_topic(scan, definition->inputs[found].error_topic);
        }
        last = found;
    }
    free(reached);
}

/* Limits each span to its last `depth` offsets. */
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
    scan->copied->is_cut = false;
    for (size_t i = 0; ok && i < scan->count; i++) {
        bool is_cut = last[i].offset - first[i].offset > scan->depth;

        if (i < scan->output_count) {
            scan->copied->is_used |= last[i].offset > 0;
            scan->copied->is_trimmed |= first[i].offset > 0;
            /* One offset may be left: the marker of the last transaction. */
            scan->copied->is_emptied |=
                first[i].offset > 0 && first[i].offset + 1 >= last[i].offset;
        }
        scan->copied->is_cut |= is_cut;
        scan->spans[i].from = is_cut ? last[i].offset - scan->depth : first[i].offset;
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
    scan->bytes += message->key_len + message->len + RECORD_BYTES;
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
    if (input >= 0 && scan->is_asked != NULL && scan->is_asked[input]) {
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
    scan->bytes = 0;
    if (!any) {
        return true;
    }
    ok = range_reader_new(runtime->config, CLIENT_OUTPUT_COMMITTED, &reader, err) &&
         range_reader_read(reader, scan->spans, scan->count, on_found, scan, &patience, err);
    range_reader_free(reader);
    return ok;
}

static bool scan_needs_more(const struct tail_scan *scan, bool is_forgotten)
{
    const struct copied_tails *copied = scan->copied;
    bool lacks = false;

    for (size_t i = 0; i < copied->last.count; i++) {
        lacks |= scan->is_asked[i] && copied->last.inputs[i].count == 0;
    }
    return lacks && copied->is_cut && scan->bytes < SEARCH_BYTES &&
           !(is_forgotten && (copied->by_us || copied->by_others));
}

bool copied_tails_find(struct recovery *recovery, const size_t *inputs, size_t count,
                       bool is_forgotten, struct copied_tails *copied_out, struct err *err)
{
    struct runtime *runtime = recovery->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct tail_scan scan = {.recovery = recovery,
                             .copied = copied_out,
                             .is_asked = mem_array(recovery->topics->inputs.count, sizeof(bool)),
                             .depth = TAIL_OFFSETS};
    bool ok;

    *copied_out = (struct copied_tails){0};
    last_copies_init(&copied_out->last, recovery->topics->inputs.count);
    choose_spans(&scan, inputs, count);
    do {
        ok = find_ends(&scan, err) && read_spans(&scan, err);
        scan.depth *= DEPTH_FACTOR;
    } while (ok && runtime->config->provenance == PROVENANCE_HEADERS &&
             scan_needs_more(&scan, is_forgotten));
    ok = ok && last_copies_prove(&copied_out->last, runtime->config, runtime->admin[SIDE_INPUTS],
                                 &patience, err);
    free(scan.is_asked);
    free(scan.spans);
    return ok;
}

bool copied_tails_find_sql(struct recovery *recovery, bool reads, struct copied_tails *copied_out,
                           struct err *err)
{
    struct runtime *runtime = recovery->runtime;
    const struct config *config = runtime->config;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct tail_scan scan = {.recovery = recovery, .copied = copied_out, .depth = TAIL_OFFSETS};
    char *topic = user_sql_sends(recovery->pipeline->sql) ? pipeline_default_topic(config) : NULL;
    struct strlist names = {0};
    struct topic_metadata *metadata;
    bool ok;

    *copied_out = (struct copied_tails){0};
    if (topic != NULL) {
        strlist_add(&names, topic);
    }
    for (size_t i = 0; i < config->input_topics.count; i++) {
        strlist_add_once(&names,
                         config_topic_name(config->error_topic, config->input_topics.items[i]));
    }
    metadata = topic_metadata_new(runtime->admin[SIDE_OUTPUTS], (const char *const *)names.items,
                                  names.count);
    ok = names.count == 0 || topic_metadata_refresh(metadata, &patience, err);
    if (ok && reads && names.count > 0) {
        topic_metadata_ask_ids(metadata); /* and whether they may be read */
        topic_metadata_step(metadata, TOPIC_ANSWER_MS);
    }
    for (size_t i = 0; ok && i < names.count; i++) {
        const struct topic_info *info = topic_metadata_find(metadata, names.items[i]);

        reads &= info->partitions <= 0 || !info->rights_known || info->may_read;
        for (int32_t p = 0; p < info->partitions; p++) {
            add_span(&scan, info->topic, p);
        }
    }
    scan.output_count = scan.count;
    ok = ok && (scan.count == 0 || find_ends(&scan, err)) && (!reads || read_spans(&scan, err));
    free(scan.spans);
    topic_metadata_free(metadata);
    strlist_deinit(&names);
    return ok;
}

void copied_tails_deinit(struct copied_tails *copied)
{
    last_copies_deinit(&copied->last);
    *copied = (struct copied_tails){0};
}
