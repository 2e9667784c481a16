/* What is missing in the outputs that have lost records.
 *
 * An input partition's records reach an output partition in order, and an unclean election cuts a
 * log's end. So of each input partition everything up to the last record that is left below the cut
 * is there:
 *
 *     … left │ cut │ batch in doubt, sent after the loss │ sent again by replay
 *       last ▲      ▲ later
 *
 * What is missing begins behind `last`. It ends before `later`; or, if there is no such record,
 * where the ledger knows the input as delivered. Records that replay sends have the number of a
 * settled batch: so the next call takes them for what they are. */
#include "recover/replay.h"

#include "base/log.h"
#include "base/mem.h"
#include "kafka/group_offsets.h"
#include "kafka/list_offsets.h"
#include "kafka/record_headers.h"
#include "ledger/ledger_repair.h"
#include "kafka/route.h"
#include "core/output_reader.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* ---- what the outputs have ---- */

static bool on_found(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct replay *replay = arg;
    const struct ledger_loss *loss = &replay->losses.items[span].loss;
    const char *uuid = ledger_identity(replay->losses.ledger)->uuid;
    struct provenance provenance;
    struct replay_gap *gap;
    int64_t input;

    (void)err;
    if (!record_headers_provenance(message, &provenance) ||
        strcmp(provenance.job, replay->losses.cluster.job) != 0 ||
        strncmp(provenance.ledger, uuid, PROVENANCE_LEDGER_SIZE - 1) != 0 ||
        (input = ledger_inputs_find(&replay->inputs, provenance.topic, provenance.partition)) < 0) {
        return true;
    }
    if (provenance.batch <= replay->beginnings[input].after_batch) {
        return true; /* of another topic that had this name */
    }
    gap = replay_gap(replay, (size_t)input, span);
    if (message->offset >= loss->found_offset && replay->losses.in_doubt &&
        provenance.batch == replay->losses.batch.number) {
        gap->later =
            gap->later < 0 || provenance.offset < gap->later ? provenance.offset : gap->later;
    } else if (provenance.offset > gap->last) {
        gap->last = provenance.offset;
    }
    return true;
}

static bool read_outputs(struct replay *replay, int64_t *starts, struct err *err)
{
    struct output_span *spans = mem_array(replay->losses.count, sizeof(*spans));
    struct output_reader *reader = NULL;
    bool ok = true;

    for (size_t i = 0; ok && i < replay->losses.count; i++) {
        spans[i].topic = replay->losses.items[i].loss.topic;
        spans[i].partition = replay->losses.items[i].loss.partition;
        ok = cluster_stable_log(&replay->losses.cluster, spans[i].topic, spans[i].partition,
                                &starts[i], &spans[i].until, err);
        spans[i].from = starts[i];
    }
    log_set_level(LOG_INFO); /* a long reading tells how far it is */
    ok = ok &&
         output_reader_new(replay->losses.cluster.config, CLIENT_OUTPUT_COMMITTED, &reader, err) &&
         output_reader_read(reader, spans, replay->losses.count, on_found, replay,
                            &replay->losses.cluster.patience, err);
    log_set_level(LOG_ERROR);
    output_reader_free(reader);
    free(spans);
    return ok;
}

/* ---- what the job had delivered ---- */

/* Transactional: a mark of the batch in doubt tells what of it is committed. */
static bool ask_marks(struct replay *replay, struct group_offset *marks, struct err *err)
{
    const struct cluster *cluster = &replay->losses.cluster;

    for (size_t i = 0; i < replay->inputs.count; i++) {
        marks[i] = (struct group_offset){.topic = replay->inputs.items[i].topic,
                                         .partition = replay->inputs.items[i].partition};
    }
    return group_offsets_read(cluster->admin[SIDE_INPUTS], cluster->config->group_id,
                              OFFSETS_STABLE, marks, replay->inputs.count, &cluster->patience, err);
}

/* Up to where the next start takes the input for delivered to this output. */
static int64_t delivered_until(const struct replay *replay, const struct ledger_input *input,
                               const struct ledger_loss *loss, const struct group_offset *mark)
{
    const struct batch *batch = &replay->losses.batch;
    int64_t range = batch_find_range(batch, input->topic, input->partition);
    int64_t until = input->next_offset;

    if (!replay->losses.in_doubt || range < 0) {
        return until;
    }
    if (batch->definition.delivery == DELIVERY_TRANSACTIONAL) {
        return mark->ours && mark->text.batch == batch->number ? mark->offset : until;
    }
    for (size_t i = 0; i < batch->progress_count; i++) {
        const struct progress *progress = &batch->progress[i];

        if (progress->range == range && progress->partition == loss->partition &&
            strcmp(progress->topic, loss->topic) == 0 && progress->offset >= until) {
            until = progress->offset + 1;
        }
    }
    return until;
}

/* ---- what is missing ---- */

static bool reaches(const struct replay *replay, const struct ledger_input *input,
                    const struct ledger_loss *loss)
{
    const struct definition *definition = &replay->definition;
    int topic = definition_find_input(definition, input->topic);
    const struct definition_output *output;

    if (topic < 0) {
        return false;
    }
    output = &definition->outputs[definition->inputs[topic].output];
    return strcmp(output->topic, loss->topic) == 0 &&
           (definition->partitioner == PARTITIONER_KEY ||
            route_partition(PARTITIONER_SAME, input->partition, NULL, 0, output->partitions) ==
                loss->partition);
}

/* The input no longer has these offsets, or nothing tells which of them the output had. */
static void note_unsendable(struct replay *replay, const struct ledger_input *input,
                            const struct ledger_loss *loss, int64_t from, int64_t until,
                            const char *why)
{
    char first[NUMBER_SIZE];
    char last[NUMBER_SIZE];

    answer_add(&replay->unsendable, "%s[%d] offsets %s to %s can't be sent to %s[%d] again: %s.",
               input->topic, (int)input->partition, command_line_number(from, first),
               command_line_number(until - 1, last), loss->topic, (int)loss->partition, why);
}

static void conclude(struct replay *replay, size_t index, size_t loss_index, int64_t delivered,
                     int64_t input_start, int64_t output_start)
{
    int64_t began = replay->beginnings[index].offset;
    const struct ledger_input *input = &replay->inputs.items[index];
    const struct lost_output *lost = &replay->losses.items[loss_index];
    struct replay_gap *gap = replay_gap(replay, index, loss_index);

    gap->from = gap->last >= began ? gap->last + 1 : began;
    gap->until = gap->later >= 0 ? gap->later : delivered;
    if (gap->from >= gap->until) {
        return;
    }
    if (gap->last < began && !lost->other_topic && output_start > 0) {
        note_unsendable(replay, input, &lost->loss, gap->from, gap->until,
                        "the output has lost its beginning, too, so nothing tells what is missing");
        gap->from = gap->until;
    } else if (input_start > gap->from) {
        note_unsendable(replay, input, &lost->loss, gap->from,
                        input_start < gap->until ? input_start : gap->until,
                        "the input doesn't have them any more");
        gap->from = input_start;
    }
}

static bool conclude_input(struct replay *replay, size_t index, const struct group_offset *mark,
                           const int64_t *output_starts, struct err *err)
{
    const struct ledger_input *input = &replay->inputs.items[index];
    struct listed_offset start = {.topic = input->topic, .partition = input->partition};
    int64_t from = INT64_MAX;
    int64_t until = 0;

    if (definition_find_input(&replay->definition, input->topic) < 0) {
        return true;
    }
    if (!cluster_log_starts(&replay->losses.cluster, SIDE_INPUTS, &start, 1, err)) {
        return false;
    }
    for (size_t i = 0; i < replay->losses.count; i++) {
        const struct ledger_loss *loss = &replay->losses.items[i].loss;
        const struct replay_gap *gap = replay_gap(replay, index, i);

        if (reaches(replay, input, loss)) {
            conclude(replay, index, i, delivered_until(replay, input, loss, mark), start.offset,
                     output_starts[i]);
        }
        if (gap->from < gap->until) {
            from = gap->from < from ? gap->from : from;
            until = gap->until > until ? gap->until : until;
        }
    }
    replay->left += until > from ? until - from : 0;
    return true;
}

static void note_other_topics(struct replay *replay)
{
    for (size_t i = 0; i < replay->losses.count; i++) {
        const struct ledger_loss *loss = &replay->losses.items[i].loss;

        if (definition_find_output(&replay->definition, loss->topic) < 0) {
            answer_add(&replay->unsendable,
                       "%s[%d] isn't an output.topic of the settings: nothing is sent there again. "
                       "The ledger has the records that were set aside (oncesink_set_aside).",
                       loss->topic, (int)loss->partition);
        }
    }
}

bool replay_gaps_find(struct replay *replay, struct err *err)
{
    struct group_offset *marks = mem_array(replay->inputs.count, sizeof(*marks));
    int64_t *output_starts = mem_array(replay->losses.count, sizeof(*output_starts));
    size_t count = replay->inputs.count * replay->losses.count;
    bool ok = true;

    replay->gaps = mem_array(count, sizeof(*replay->gaps));
    replay->beginnings = mem_array(replay->inputs.count, sizeof(*replay->beginnings));
    for (size_t i = 0; i < count; i++) {
        replay->gaps[i] = (struct replay_gap){.last = -1, .later = -1};
    }
    for (size_t i = 0; ok && i < replay->inputs.count; i++) {
        ok = ledger_input_began(replay->losses.ledger, &replay->inputs.items[i],
                                &replay->beginnings[i], err);
    }
    ok = ok && read_outputs(replay, output_starts, err) && ask_marks(replay, marks, err);
    for (size_t i = 0; ok && i < replay->inputs.count; i++) {
        ok = conclude_input(replay, i, &marks[i], output_starts, err);
    }
    note_other_topics(replay);
    free(marks);
    free(output_starts);
    return ok;
}
