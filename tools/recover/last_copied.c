/* Each output partition is read backwards, in windows, until it has shown a copy of each input
 * partition that is asked for:
 *
 *     output      … ┃ a:7 b:4 a:8 ┃ b:5 b:6 │ end      a was copied up to 8, b up to 6
 *                    second window  first
 *
 * An input partition's records are committed in order. So the last one is the highest of those that
 * the output partitions show.
 *
 * The proof: the first input record behind that one must not have been copied. Its own output
 * partition tells. It doesn't if retention or compaction may have deleted the copy. */
#include "recover/last_copied.h"

#include "base/mem.h"
#include "kafka/list_offsets.h"
#include "kafka/record_headers.h"
#include "kafka/route.h"
#include "core/output_reader.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { FIRST_WINDOW = 1000, WIDER = 8 };

/* What an output partition shows of an item, if not an input offset. */
enum { NOTHING_YET = -1, NEVER_THERE = -2 };

struct output {
    char *topic; /* owned */
    int32_t partition;
    bool is_error; /* it is an error topic's */
    int64_t start; /* of the log */
    int64_t from;  /* everything from here on was read */
    int64_t last;  /* the job's last record there; −1 = none was found */
    size_t last_item;
};

struct searching {
    struct cluster *cluster;
    struct last_copied *items;
    size_t count;
    struct output *outputs;
    size_t output_count;
    int64_t *found;  /* [output][item]: the input offset of its last copy there */
    int64_t *window; /* the same, of the window that is read */
    struct output_span *spans;
    size_t *span_of; /* beside the spans: the output, or the item */
    size_t hint;     /* the item of the last record */
    struct ledger_inputs known;
};

/* ---- the outputs ---- */

/* Takes `topic`. */
static bool add_outputs(struct searching *it, char *topic, bool is_error, struct err *err)
{
    bool is_known = false;
    bool ok = true;

    for (size_t i = 0; i < it->output_count; i++) {
        is_known |= strcmp(it->outputs[i].topic, topic) == 0;
    }
    for (int32_t p = 0; ok && !is_known && p < cluster_partitions(it->cluster, SIDE_OUTPUTS, topic);
         p++) {
        struct output *output;

        it->outputs = mem_grow(it->outputs, it->output_count + 1, sizeof(*it->outputs));
        output = &it->outputs[it->output_count++];
        *output = (struct output){
            .topic = mem_text(topic), .partition = p, .is_error = is_error, .last = -1};
        ok = cluster_stable_log(it->cluster, topic, p, &output->start, &output->from, err);
    }
    free(topic);
    return ok;
}

static bool may_reach(const struct searching *it, const struct last_copied *item,
                      const struct output *output)
{
    const struct config *config = it->cluster->config;
    char *topic = config_topic_name(output->is_error ? config->error_topic : config->output_topic,
                                    item->topic);
    bool is_there = strcmp(topic, output->topic) == 0;
    int32_t partitions = cluster_partitions(it->cluster, SIDE_OUTPUTS, topic);

    free(topic);
    return is_there && (output->is_error || config->partitioner == PARTITIONER_KEY ||
                        route_partition(PARTITIONER_SAME, item->partition, NULL, 0, partitions) ==
                            output->partition);
}

static bool find_outputs(struct searching *it, struct err *err)
{
    const struct config *config = it->cluster->config;
    bool ok = true;

    for (size_t i = 0; ok && i < it->count; i++) {
        const char *topic = it->items[i].topic;

        ok = add_outputs(it, config_topic_name(config->output_topic, topic), false, err) &&
             add_outputs(it, config_topic_name(config->error_topic, topic), true, err);
    }
    it->found = mem_array(it->output_count * it->count, sizeof(*it->found));
    it->window = mem_array(it->output_count * it->count, sizeof(*it->window));
    for (size_t i = 0; i < it->output_count * it->count; i++) {
        it->found[i] = may_reach(it, &it->items[i % it->count], &it->outputs[i / it->count])
                           ? NOTHING_YET
                           : NEVER_THERE;
    }
    return ok;
}

/* ---- reading back ---- */

static bool on_copy(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct searching *it = arg;
    size_t output = it->span_of[span];
    struct provenance provenance;
    size_t item = it->count; /* of an input partition that nobody asks for */

    (void)err;
    if (!record_headers_provenance(message, &provenance) ||
        strcmp(provenance.job, it->cluster->job) != 0) {
        return true;
    }
    for (size_t i = 0; i < it->count && item == it->count; i++) {
        size_t next = (it->hint + i) % it->count;

        if (it->items[next].partition == provenance.partition &&
            strcmp(it->items[next].topic, provenance.topic) == 0) {
            item = it->hint = next;
            it->window[output * it->count + item] = provenance.offset;
        }
    }
    if (message->offset > it->outputs[output].last) {
        it->outputs[output].last = message->offset;
        it->outputs[output].last_item = item;
    }
    return true;
}

static bool lacks_one(const struct searching *it, size_t output)
{
    for (size_t i = 0; i < it->count; i++) {
        if (it->found[output * it->count + i] == NOTHING_YET) {
            return it->outputs[output].from > it->outputs[output].start;
        }
    }
    return false;
}

/* *more_out: some output had to be read. */
static bool read_window(struct searching *it, struct output_reader *reader, int64_t size,
                        bool *more_out, struct err *err)
{
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < it->output_count; i++) {
        struct output *output = &it->outputs[i];
        int64_t until = output->from;

        if (lacks_one(it, i)) {
            output->from = until - size > output->start ? until - size : output->start;
            it->spans[count] = (struct output_span){.topic = output->topic,
                                                    .partition = output->partition,
                                                    .from = output->from,
                                                    .until = until};
            it->span_of[count++] = i;
        }
    }
    for (size_t i = 0; i < it->output_count * it->count; i++) {
        it->window[i] = NOTHING_YET;
    }
    ok = output_reader_read(reader, it->spans, count, on_copy, it, &it->cluster->patience, err);
    for (size_t i = 0; i < it->output_count * it->count; i++) {
        it->found[i] = it->found[i] == NOTHING_YET ? it->window[i] : it->found[i];
    }
    *more_out = count > 0;
    return ok;
}

static bool read_back(struct searching *it, struct err *err)
{
    struct output_reader *reader = NULL;
    int64_t size = FIRST_WINDOW;
    bool more = true;
    bool ok = output_reader_new(it->cluster->config, CLIENT_OUTPUT_COMMITTED, &reader, err);

    while (ok && more) {
        ok = read_window(it, reader, size, &more, err);
        size = size < INT64_MAX / WIDER ? size * WIDER : size;
    }
    output_reader_free(reader);
    for (size_t i = 0; i < it->output_count * it->count; i++) {
        struct last_copied *item = &it->items[i % it->count];

        if (it->found[i] >= 0) {
            item->copied = true;
            item->next = it->found[i] + 1 > item->next ? it->found[i] + 1 : item->next;
        }
    }
    return ok;
}

/* ---- the proof ---- */

/* NULL = this process' ledger doesn't know it. */
static const struct ledger_input *known_input(const struct searching *it,
                                              const struct last_copied *item)
{
    int64_t at =
        it->known.items == NULL ? -1 : ledger_inputs_find(&it->known, item->topic, item->partition);

    return at < 0 ? NULL : &it->known.items[at];
}

/* The first record that the job would copy now. */
static bool on_next(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct searching *it = arg;
    size_t index = it->span_of[span];
    struct last_copied *item = &it->items[index];

    (void)err;
    it->spans[span].until = message->offset + 1;
    for (size_t i = 0; i < it->output_count && item->doubt == NULL; i++) {
        const struct output *output = &it->outputs[i];
        int64_t found = it->found[i * it->count + index];

        if (output->is_error || found == NEVER_THERE ||
            route_partition(it->cluster->config->partitioner, item->partition, message->key,
                            message->key_len,
                            cluster_partitions(it->cluster, SIDE_OUTPUTS, output->topic)) !=
                output->partition) {
            continue;
        }
        if (found == NOTHING_YET && output->start > 0) {
            item->doubt =
                mem_print("%s[%" PRId32 "] has lost its copies", output->topic, output->partition);
        } else if (output->last >= 0 && output->last_item != index &&
                   topic_sides_find(&it->cluster->metadata, SIDE_OUTPUTS, output->topic)
                       ->compacted) {
            item->doubt =
                mem_print("%s is compacted, and has newer records of other inputs", output->topic);
        }
    }
    return true;
}

static bool ask_inputs(struct searching *it, struct listed_offset *starts,
                       struct listed_offset *ends, struct err *err)
{
    for (size_t i = 0; i < it->count; i++) {
        starts[i] = ends[i] = (struct listed_offset){.topic = it->items[i].topic,
                                                     .partition = it->items[i].partition};
    }
    return cluster_log_starts(it->cluster, SIDE_INPUTS, starts, it->count, err) &&
           cluster_log_ends(it->cluster, SIDE_INPUTS,
                            it->cluster->config->isolation == ISOLATION_READ_COMMITTED, ends,
                            it->count, err);
}

static bool prove(struct searching *it, struct err *err)
{
    struct listed_offset *starts = mem_array(it->count, sizeof(*starts));
    struct listed_offset *ends = mem_array(it->count, sizeof(*ends));
    struct output_reader *reader = NULL;
    size_t count = 0;
    bool ok = ask_inputs(it, starts, ends, err);

    for (size_t i = 0; ok && i < it->count; i++) {
        struct last_copied *item = &it->items[i];
        const struct ledger_input *known = known_input(it, item);
        bool is_new = false;

        if (!item->copied && known != NULL) {
            item->next = known->next_offset;
            is_new = item->next == known->first_offset;
        }
        if (!is_new && item->next < ends[i].offset) {
            it->spans[count] = (struct output_span){
                .topic = item->topic,
                .partition = item->partition,
                .from = item->next > starts[i].offset ? item->next : starts[i].offset,
                .until = ends[i].offset};
            it->span_of[count++] = i;
        }
    }
    ok = ok && (count == 0 || (output_reader_new(it->cluster->config, CLIENT_INPUT, &reader, err) &&
                               output_reader_read(reader, it->spans, count, on_next, it,
                                                  &it->cluster->patience, err)));
    output_reader_free(reader);
    free(starts);
    free(ends);
    return ok;
}

bool last_copied_find(struct cluster *cluster, struct ledger *ledger, struct last_copied *items,
                      size_t count, struct err *err)
{
    struct searching it = {.cluster = cluster, .items = items, .count = count};
    bool ok = ledger == NULL || ledger_inputs_load(ledger, &it.known, err);

    assert(count > 0);
    for (size_t i = 0; i < count; i++) {
        items[i].copied = false;
        items[i].next = -1;
        items[i].doubt = cluster->config->provenance == PROVENANCE_HEADERS
                             ? NULL
                             : mem_text("records have no header (output.provenance)");
    }
    ok = ok && find_outputs(&it, err);
    it.spans = mem_array(it.output_count + count, sizeof(*it.spans));
    it.span_of = mem_array(it.output_count + count, sizeof(*it.span_of));
    ok = ok && read_back(&it, err) && prove(&it, err);
    for (size_t i = 0; i < it.output_count; i++) {
        free(it.outputs[i].topic);
    }
    free(it.outputs);
    free(it.found);
    free(it.window);
    free(it.spans);
    free(it.span_of);
    ledger_inputs_deinit(&it.known);
    return ok;
}
