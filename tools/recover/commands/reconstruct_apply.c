/* Stores what was concluded. The ledger's own checks want numbers, positions, then the batch in
 * doubt. */
#include "recover/commands/reconstruct.h"

#include "base/mem.h"
#include "ledger/ledger_database.h"
#include "ledger/ledger_edit.h"
#include "ledger/ledger_retry.h"
#include "ledger/ledger_skipped.h"

#include <stdio.h>
#include <string.h>

/* The ledger has read a deleted topic, and the job has gone on with today's after it was saved. */
static bool input_was_forgotten(const struct survey_partition *partition)
{
    const struct ledger_input today = survey_input(partition);

    return partition->input != NULL && !partition->is_other &&
           ledger_input_is_other_topic(partition->input, &today);
}

static bool put_inputs(const struct reconstruct *it, struct err *err)
{
    const struct survey_side *inputs = &it->survey->partitions[SIDE_INPUTS];
    bool ok = true;

    for (size_t i = 0; ok && i < inputs->count; i++) {
        struct ledger_input input = survey_input(&inputs->items[i]);
        bool is_known;

        input.next_offset = it->inputs[i].next;
        if (inputs->items[i].is_other) {
            snprintf(input.topic_id, sizeof(input.topic_id), SURVEY_DELETED_ID);
        }
        is_known = input.next_offset == it->inputs[i].ledger && inputs->items[i].input != NULL &&
                   strcmp(input.topic_id, inputs->items[i].input->topic_id) == 0;
        ok = input.next_offset < 0 || is_known ||
             (it->follows_database && input.next_offset < it->inputs[i].ledger
                  ? ledger_input_move(it->survey->ledger, &input, err)
                  : ledger_input_put(it->survey->ledger, &input, err));
        if (ok && input_was_forgotten(&inputs->items[i])) {
            ok = ledger_skipped_forget(it->survey->ledger, &input, err);
        }
    }
    return ok;
}

/* The output's place: at or below the first record of a batch in doubt. */
static int64_t place_of(const struct reconstruct *it, size_t output)
{
    const struct survey_partition *partition = &it->survey->partitions[SIDE_OUTPUTS].items[output];
    int64_t last = reconstruct_last_settled(it, output);
    int64_t from = evidence_scan_from(&it->scan, partition);

    if (last >= 0) {
        return last + 1;
    }
    return from > partition->log[OFFSET_LOG_START] ? from : partition->log[OFFSET_LOG_START];
}

static bool put_outputs(const struct reconstruct *it, struct err *err)
{
    const struct survey_side *outputs = &it->survey->partitions[SIDE_OUTPUTS];
    bool ok = true;

    for (size_t i = 0; ok && i < outputs->count; i++) {
        const struct survey_partition *partition = &outputs->items[i];
        const struct ledger_output output = survey_output(partition, place_of(it, i));

        ok = (partition->is_other && reconstruct_leaves_loss(it, partition)) ||
             ledger_output_move(it->survey->ledger, &output, err);
    }
    return ok;
}

/* T becomes the batch in doubt. */
static bool plan_batch(struct reconstruct *it, struct err *err)
{
    size_t count = it->survey->partitions[SIDE_INPUTS].count;
    struct batch batch = {
        .number = it->result.batch,
        .tick_ms = survey_wall_ms(),
        .started_ms = survey_wall_ms(),
        .planned_wall_ms = survey_wall_ms(),
    };
    bool ok;

    it->definition.delivery = DELIVERY_IDEMPOTENT;
    if (!ledger_define(it->survey->ledger, &it->definition, err)) {
        return false;
    }
    definition_copy(&it->definition, &batch.definition);
    batch.definition.id = it->definition.id;
    batch.ranges = mem_array(count, sizeof(*batch.ranges));
    for (size_t i = 0; i < count; i++) {
        const struct evidence_input *input = &it->inputs[i];
        int index = definition_find_input(&batch.definition, input->topic);

        if (input->until > input->next && index >= 0) {
            batch.ranges[batch.range_count++] = (struct range){.input = (uint32_t)index,
                                                               .partition = input->partition,
                                                               .from = input->next,
                                                               .until = input->until,
                                                               .end = input->until,
                                                               .leader_epoch = -1,
                                                               .end_epoch = -1};
        }
    }
    ok = ledger_plan(it->survey->ledger, &batch, err);
    batch_deinit(&batch);
    return ok;
}

/* The ledger has the record already, or the error topic has it twice. */
static bool is_set_aside_already(const struct reconstruct *it, size_t at)
{
    const struct provenance *aside = &it->scan.set_aside[at].provenance;
    const struct batch *batch = &it->survey->batch;
    int64_t range = batch->number == aside->batch
                        ? batch_find_range(batch, aside->topic, aside->partition)
                        : -1;

    for (size_t i = 0; i < at; i++) {
        const struct provenance *other = &it->scan.set_aside[i].provenance;

        if (other->batch == aside->batch && other->offset == aside->offset &&
            other->partition == aside->partition && strcmp(other->topic, aside->topic) == 0) {
            return true;
        }
    }
    return range >= 0 && batch_find_set_aside(batch, (size_t)range, aside->offset) != NULL;
}

/* Records that T has set aside are stored as such again, so that nobody sends them to their
 * output. */
static bool put_set_aside(struct reconstruct *it, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < it->scan.set_aside_count; i++) {
        struct evidence_scan_set_aside *aside = &it->scan.set_aside[i];

        if (aside->provenance.batch != it->result.batch || is_set_aside_already(it, i)) {
            continue;
        }
        aside->record.topic = aside->provenance.topic;
        ok =
            ledger_set_aside(it->survey->ledger, it->result.batch, &aside->record,
                             "found in the dead-letter topic when the ledger was fixed",
                             aside->output->topic, aside->output->partition, survey_wall_ms(), err);
    }
    return ok;
}

/* A SQL pipeline's tables belong to the ledger's offsets. So the job reads again what the batches
 * of these numbers have read. */
static bool put_numbers(const struct reconstruct *it, struct err *err)
{
    struct ledger *ledger = it->survey->ledger;

    return ledger_retry_void(ledger, ledger_identity(ledger)->settled, it->result.settled, err) &&
           (it->survey->in_doubt ? ledger_renumber_in_doubt(ledger, it->result.settled + 1, err)
                                 : ledger_renumber(ledger, it->result.settled, err)) &&
           put_outputs(it, err);
}

static bool put_batches(struct reconstruct *it, struct err *err)
{
    if (it->survey->stages_batches && !it->follows_database && !it->is_lost) {
        return put_numbers(it, err);
    }
    if (!ledger_renumber(it->survey->ledger, it->result.settled, err) || !put_inputs(it, err) ||
        !put_outputs(it, err)) {
        return false;
    }
    if (it->result.settled >= it->result.batch) {
        return true; /* no batch is in doubt */
    }
    return plan_batch(it, err) && put_set_aside(it, err);
}

bool reconstruct_apply(struct reconstruct *it, struct err *err)
{
    const struct evidence *evidence = &it->scan.evidence;
    const struct database_progress *database = &it->survey->database;
    struct ledger *ledger = it->survey->ledger;
    int64_t settled = ledger_identity(ledger)->settled;
    bool ok = ledger_begin(ledger, err);

    for (size_t i = 0; ok && i < evidence->start_count; i++) {
        ok = ledger_learn_incarnation(ledger, evidence->starts[i].incarnation, survey_wall_ms(),
                                      err);
    }
    if (ok && it->result.batch > 0) {
        ok = put_batches(it, err);
    }
    if (ok && it->follows_database) {
        ok = reconstruct_put_database(it, settled, err);
    } else if (ok && it->unsure_until > 0) {
        ok = ledger_database_catch_up(
            ledger,
            &(struct ledger_catch_up){.batch = it->result.batch, .unsure_until = it->unsure_until},
            err);
    } else if (ok && database->verdict == ROWS_AHEAD) {
        ok = ledger_database_put(ledger, &database->found.written, err);
    }
    ok = ok && ledger_event(ledger, EVENT_OPERATOR, 0, survey_wall_ms(), err, "%s", it->words);
    return ledger_finish(ledger, ok, err);
}
