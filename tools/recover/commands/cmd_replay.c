/* oncesink-recover replay CONF: an output has lost records that Kafka had acknowledged, and they
 * are sent again from the inputs. Then the job goes on as after accept-loss.
 *
 *     producer made → what is missing → losses stored → sent in transactions → losses accepted
 *
 * It can be killed at any time: the next call goes on with the first record that isn't there.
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
#include "recover/commands/replay.h"
#include "recover/survey/shared_marks.h"

#include "base/advice.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/record_headers.h"
#include "recover/survey/outdated.h"

#include <stdlib.h>
#include <string.h>

static const struct command_line_usage USAGE = {
    .doc =
        "Sends the records again that an output has lost after Kafka had acknowledged them: its "
        "log "
        "was truncated by an unclean leader election, or its topic was deleted and recreated. "
        "They "
        "come after newer records then. CONF is the service's settings file. The service must "
        "not run.\v"
        "What a SQL pipeline has made can't be made again: use accept-loss.\n\n"
        "If it is interrupted, call it again: it goes on where it was. What can't be sent again is "
        "shown; --accept-loss sends the rest.\n\n"
        "Without --yes nothing is changed. Exit: 0 shown, or done; 75 the service runs, or no "
        "broker answers; 77 not all can be sent again, and why; 65, 78 ledger or settings can't be "
        "used.",
    .takes = TAKES_YES | TAKES_ACCEPT_LOSS,
};

/* ---- what the outputs have ---- */

static bool is_of_other_member(const struct survey *survey, const rd_kafka_message_t *message,
                               struct provenance *record_out)
{
    return survey->config->group_share && record_headers_provenance(message, record_out) &&
           strcmp(record_out->job, survey->job) == 0;
}

static bool on_left(void *arg, struct survey_partition *partition,
                    const rd_kafka_message_t *message, struct err *)
{
    const struct replay *replay = arg;
    const struct survey *survey = replay->survey;
    size_t output = (size_t)(partition - survey->partitions[SIDE_OUTPUTS].items);
    const struct ledger_loss *loss = &replay->losses.items[output];
    const struct survey_partition *input;
    struct provenance record;
    bool is_ours = survey_is_ours(survey, message, &record);
    struct replay_gap *gap;
    size_t index;

    replay->may_duplicate[output] |=
        partition->is_other && replay_may_duplicate(replay, partition, message);
    if ((!is_ours && !is_of_other_member(survey, message, &record)) ||
        (input = survey_find(survey, SIDE_INPUTS, record.topic, record.partition)) == NULL) {
        return true;
    }
    index = (size_t)(input - survey->partitions[SIDE_INPUTS].items);
    gap = replay_gap(replay, index, output);
    if (replay_is_compacted(partition)) {
        replay_copies_drop_newer(gap, record.offset);
    }
    if (!is_ours) {
        replay_copies_add(gap, &record, message);
        return true;
    }
    if (record.batch <= replay->beginnings[index].after_batch) {
        return true; /* of another topic that had this name */
    }
    if (message->offset >= loss->found_offset && survey->in_doubt &&
        record.batch == survey->batch.number) {
        gap->later = gap->later < 0 || record.offset < gap->later ? record.offset : gap->later;
        replay_copies_add(gap, &record, NULL);
    } else if (message->offset >= loss->found_offset && loss->is_aborted) {
        replay_copies_add(gap, &record, NULL);
    } else {
        gap->first = record.offset < gap->first ? record.offset : gap->first;
        gap->last = record.offset > gap->last ? record.offset : gap->last;
    }
    return true;
}

static bool read_outputs(struct replay *replay, struct err *err)
{
    const struct survey_side *outputs = &replay->survey->partitions[SIDE_OUTPUTS];
    bool ok = survey_ask_stable(replay->survey, err);

    for (size_t i = 0; i < outputs->count; i++) {
        outputs->items[i].from = outputs->items[i].log[OFFSET_LOG_START];
        outputs->items[i].until = outputs->items[i].log[OFFSET_LOG_END];
    }
    log_set_level(LOG_INFO); /* a long reading tells how far it is */
    ok = ok &&
         survey_read(replay->survey, SIDE_OUTPUTS, CLIENT_OUTPUT_COMMITTED, on_left, replay, err);
    log_set_level(LOG_ERROR);
    return ok;
}

/* ---- what is missing ---- */

bool replay_reaches(const struct replay *replay, size_t input, size_t output)
{
    const struct survey_partition *from = &replay->survey->partitions[SIDE_INPUTS].items[input];
    const struct survey_partition *to = &replay->survey->partitions[SIDE_OUTPUTS].items[output];

    return survey_reaches(&replay->definition, from->topic, from->partition, to->topic,
                          to->partition);
}

int64_t replay_settled_until(const struct replay *replay, size_t input)
{
    const struct survey *survey = replay->survey;
    const struct survey_partition *partition = &survey->partitions[SIDE_INPUTS].items[input];
    const struct ledger_identity *identity = ledger_identity(survey->ledger);
    const struct group_offset *mark = &partition->mark;
    int64_t next = partition->input->next_offset;

    if (survey->config->group_share && mark->offset >= 0 && mark->offset < next &&
        !partition->is_other) {
        return mark->offset; /* the job sends the rest again by itself */
    }
    if (!survey->config->group_share || !mark->ours ||
        strcmp(mark->text.uuid, identity->uuid) != 0) {
        return next;
    }
    /* The copies' headers need the number of a batch of today's input. */
    return identity->settled > replay->beginnings[input].after_batch && mark->offset > next
               ? mark->offset
               : next;
}

/* Up to where the next start takes the input for delivered to this output. In transactional mode a
 * mark of the batch in doubt tells what of it is committed. */
static int64_t delivered_until(const struct replay *replay, size_t index,
                               const struct survey_partition *output)
{
    const struct survey_partition *input = &replay->survey->partitions[SIDE_INPUTS].items[index];
    const struct batch *batch = &replay->survey->batch;
    int64_t range = batch_find_range(batch, input->topic, input->partition);
    int64_t until = replay_settled_until(replay, index);

    if (range < 0) {
        return until;
    }
    if (batch->definition.delivery == DELIVERY_TRANSACTIONAL) {
        return input->mark.ours && input->mark.text.batch == batch->number ? input->mark.offset
                                                                           : until;
    }
    for (size_t i = 0; i < batch->progress_count; i++) {
        const struct progress *progress = &batch->progress[i];

        if (progress->range == range && progress->partition == output->partition &&
            strcmp(progress->topic, output->topic) == 0 && progress->offset >= until) {
            until = progress->offset + 1;
        }
    }
    return until;
}

/* In a compacted output a gap takes in the newer copies, as far as today's input is delivered. */
static int64_t gap_end(const struct replay *replay, size_t index,
                       const struct survey_partition *output, const struct replay_gap *gap)
{
    const struct survey *survey = replay->survey;
    const struct survey_partition *input = &survey->partitions[SIDE_INPUTS].items[index];
    int64_t until = gap->later >= 0 ? gap->later : delivered_until(replay, index, output);
    int64_t newest = gap->copied_until;

    if (survey->config->group_share) {
        int64_t most = input->mark.offset >= 0 ? input->mark.offset : input->log[OFFSET_LOG_END];

        newest = newest < most ? newest : most;
    } else if (gap->later < 0) {
        return until;
    }
    return replay_is_compacted(output) && until < newest ? newest : until;
}

static void add_unsendable(struct replay *replay, const struct survey_partition *input,
                           const struct survey_partition *output, int64_t from, int64_t until,
                           const char *why)
{
    answer_add(&replay->unsendable, "%s[%d] offsets %s to %s can't be sent to %s[%d] again: %s.",
               input->topic, (int)input->partition, TEXT_NUMBER(from), TEXT_NUMBER(until - 1),
               output->topic, (int)output->partition, why);
    answer_count_add(&replay->survey->answer.lost, until - from);
}

static void judge_gap(struct replay *replay, size_t input_index, size_t output_index)
{
    const struct survey *survey = replay->survey;
    const struct survey_partition *input = &survey->partitions[SIDE_INPUTS].items[input_index];
    const struct survey_partition *output = &survey->partitions[SIDE_OUTPUTS].items[output_index];
    struct replay_gap *gap = replay_gap(replay, input_index, output_index);
    int64_t began = replay->beginnings[input_index].offset;
    int64_t start = input->log[OFFSET_LOG_START];
    int64_t end = input->log[OFFSET_LOG_END];
    int64_t goes_on = 0;
    const char *why = NULL;

    gap->from = ledger_skipped_pass(&survey->skipped, input->topic, input->partition,
                                    gap->last >= began ? gap->last + 1 : began);
    gap->until = gap_end(replay, input_index, output, gap);
    if (gap->from >= gap->until) {
        return;
    }
    if (replay_is_compacted(output)) {
        answer_count_add(&replay->survey->answer.duplicated, gap->copied_until - gap->from);
    }
    if (gap->copied_until > gap->from && !replay_knows_policy(output)) {
        answer_add(&replay->survey->answer,
                   "%s[%d] has newer records, which aren't sent again. If it is compacted, older "
                   "values will win: the job's user needs the ACL DescribeConfigs to see that.",
                   output->topic, (int)output->partition);
    }
    if (input->is_other) {
        why = "the input was recreated, too. After forget, the job copies the new topic";
        goes_on = gap->until;
    } else if (ledger_identity(survey->ledger)->settled == 0) {
        why = "the job hasn't settled its first batch. With auto.offset.reset set to earliest or a "
              "time, restart-from-beginning sends all records from there again, to each output";
        goes_on = gap->until;
    } else if (gap->last < began && !output->is_other && !replay->losses.moved &&
               output->log[OFFSET_LOG_START] > 0) {
        why = "the output has lost its beginning, too, so nothing tells what is missing";
        goes_on = gap->until;
    } else if (start > gap->from) {
        why = "the input doesn't have them any more";
        goes_on = start;
    }
    if (why != NULL) {
        add_unsendable(replay, input, output, gap->from,
                       goes_on < gap->until ? goes_on : gap->until, why);
        gap->from = goes_on;
    }
    if (gap->from < gap->until && end < gap->until) {
        add_unsendable(replay, input, output, end > gap->from ? end : gap->from, gap->until,
                       "the input ends before them. Mend the input first, or else its newest "
                       "records may be duplicated");
        gap->until = end;
    }
}

/* Aborted records are in no gap if they were second copies after a rewind, or in a batch that a
 * member hasn't settled. */
static void judge_aborted(struct replay *replay, size_t output_index)
{
    const struct survey *survey = replay->survey;
    const struct survey_partition *output = &survey->partitions[SIDE_OUTPUTS].items[output_index];
    bool has_gap = false;
    bool is_behind = false;

    for (size_t i = 0; i < survey->partitions[SIDE_INPUTS].count; i++) {
        const struct survey_partition *input = &survey->partitions[SIDE_INPUTS].items[i];
        const struct replay_gap *gap = replay_gap(replay, i, output_index);

        has_gap |= gap->from < gap->until;
        is_behind |= survey->config->group_share && input->mark.offset > gap->until &&
                     replay_reaches(replay, i, output_index);
    }
    if (!has_gap || is_behind) {
        answer_add(&replay->unsendable,
                   "%s[%d] may have aborted records that this ledger can't find in the inputs.",
                   output->topic, (int)output->partition);
        replay->survey->answer.lost.is_unknown = true;
    }
}

bool replay_missing(const struct replay *replay, size_t input, struct range *range_out)
{
    *range_out = (struct range){.from = INT64_MAX};
    for (size_t i = 0; i < replay->survey->partitions[SIDE_OUTPUTS].count; i++) {
        const struct replay_gap *gap = replay_gap(replay, input, i);

        if (gap->from < gap->until) {
            range_out->from = gap->from < range_out->from ? gap->from : range_out->from;
            range_out->until = gap->until > range_out->until ? gap->until : range_out->until;
        }
    }
    return range_out->from < range_out->until;
}

static bool is_known(const void *, const struct survey_partition *partition)
{
    return partition->input != NULL;
}

/* An older ledger would send too little, and then take the loss for mended. */
static bool check_ledger(const struct replay *replay, struct err *err)
{
    struct survey *survey = replay->survey;

    if (!outdated_ask(survey, err)) {
        return false;
    }
    if (survey->outdated.signs != 0 && replay->losses.moved) { /* reconcile would refuse that */
        return err_set(err, ERR_DECISION, 0,
                       "the ledger is stale: it lacks the job's latest work. Run replay with the "
                       "job's newest ledger. If you have only this ledger, first run: %s. Then run "
                       "the command reconcile. Then send the lost records again with the command "
                       "rewind --to, which may also create duplicates",
                       advice_command("accept-loss").text);
    }
    if (!outdated_check(survey, survey->outdated.signs, err)) {
        return false;
    }
    outdated_tell(survey);
    return true;
}

/* What an earlier call has sent again is there again, so its work isn't repeated. */
static bool find_gaps(struct replay *replay, struct err *err)
{
    struct survey *survey = replay->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    struct range missing;
    bool ok = true;

    survey_keep(survey, SIDE_INPUTS, is_known, NULL);
    replay->gap_count = inputs->count * outputs->count;
    replay->gaps = mem_array(replay->gap_count, sizeof(*replay->gaps));
    replay->may_duplicate = mem_array(outputs->count, sizeof(*replay->may_duplicate));
    replay->beginnings = mem_array(inputs->count, sizeof(*replay->beginnings));
    for (size_t i = 0; i < replay->gap_count; i++) {
        replay->gaps[i] = (struct replay_gap){.last = -1, .first = INT64_MAX, .later = -1};
    }
    for (size_t i = 0; ok && i < inputs->count; i++) {
        ok =
            ledger_input_began(survey->ledger, inputs->items[i].input, &replay->beginnings[i], err);
    }
    /* The marks come first: what a member commits after them is in no gap. */
    if (!ok || !survey_ask_skipped(survey, err) || !survey_ask_marks(survey, OFFSETS_STABLE, err) ||
        !check_ledger(replay, err) || !read_outputs(replay, err) ||
        !survey_ask_span(survey, SIDE_INPUTS, OFFSET_LOG_END, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        for (size_t o = 0; o < outputs->count; o++) {
            if (replay_reaches(replay, i, o)) {
                judge_gap(replay, i, o);
            }
        }
        replay->left += replay_missing(replay, i, &missing) ? missing.until - missing.from : 0;
    }
    for (size_t i = 0; i < outputs->count; i++) {
        if (definition_find_output(&replay->definition, outputs->items[i].topic) < 0) {
            answer_add(&replay->unsendable,
                       "%s[%d] isn't an output.topic of the settings: nothing is sent there again. "
                       "The ledger has the records that were set aside (oncesink_set_aside).",
                       outputs->items[i].topic, (int)outputs->items[i].partition);
            survey->answer.lost.is_unknown |= !outputs->items[i].is_error;
        } else if (replay->losses.items[i].is_aborted) {
            judge_aborted(replay, i);
        }
    }
    return replay_copies_check(replay, err) && replay_warn(replay, err);
}

/* ---- doing it ---- */

/* From now on each call sees the same losses, whatever was sent again meanwhile. */
static bool store_losses(const struct replay *replay, struct err *err)
{
    struct ledger *ledger = replay->survey->ledger;
    bool ok = ledger_begin(ledger, err);

    for (size_t i = 0; ok && i < replay->survey->partitions[SIDE_OUTPUTS].count; i++) {
        ok = !losses_had_records(&replay->survey->partitions[SIDE_OUTPUTS].items[i]) ||
             ledger_loss_put(ledger, &replay->losses.items[i], survey_wall_ms(), err);
    }
    return ledger_finish(ledger, ok, err);
}

static bool has_later(const struct replay *replay, size_t output)
{
    bool has = false;

    for (size_t i = 0; i < replay->survey->partitions[SIDE_INPUTS].count; i++) {
        has |= replay_gap(replay, i, output)->later >= 0;
    }
    return has;
}

/* The outputs' places move past what was sent, so that its loss would be noticed, too. But a place
 * stays below the records of the batch in doubt, which the next start may read back. In a compacted
 * output that reading takes our transaction's marker for a deleted record. */
static bool pass_sent(const struct replay *replay, struct err *err)
{
    struct survey *survey = replay->survey;
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    const struct definition *in_doubt = &survey->batch.definition;

    if (survey->in_doubt && in_doubt->provenance != PROVENANCE_HEADERS) {
        return true;
    }
    /* The marker is written after the commit's answer. */
    if ((survey->in_doubt && !survey_ask_stable(survey, err)) ||
        !survey_ask_log(survey, SIDE_OUTPUTS, OFFSET_LOG_END, err)) {
        return false;
    }
    for (size_t i = 0; i < outputs->count; i++) {
        struct survey_partition *output = &outputs->items[i];
        bool has_batch = has_later(replay, i) || output->to < replay->losses.items[i].found_offset;

        if (!has_batch) {
            output->to = output->log[OFFSET_LOG_END];
        } else if (replay_is_compacted(output) && in_doubt->delivery != DELIVERY_TRANSACTIONAL) {
            answer_add(&survey->answer, "If the next start asks for resolve, the answer is: %s",
                       advice_command("resolve --assume missing --output %s[%d]", output->topic,
                                      (int)output->partition)
                           .text);
        }
    }
    return true;
}

/* A mark goes on naming the deleted topic while another ledger may have to send more. */
static bool free_marks(const struct replay *replay, struct err *err)
{
    struct survey *survey = replay->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    bool has_one = false;

    for (size_t i = 0; survey->config->group_share && i < inputs->count; i++) {
        inputs->items[i].to = -1;
        if (inputs->items[i].mark.offset <= replay_settled_until(replay, i)) {
            shared_marks_drop_outputs(survey, &inputs->items[i], false);
        }
        has_one |= inputs->items[i].to >= 0;
    }
    return !has_one || (shared_marks_await_rest(survey, err) && shared_marks_write(survey, err));
}

static bool send_gaps(struct replay *replay, struct replay_sender *sender, int64_t *sent_out,
                      struct err *err)
{
    const struct survey *survey = replay->survey;

    return store_losses(replay, err) && replay_send(sender, sent_out, err) &&
           pass_sent(replay, err) && free_marks(replay, err) && ledger_begin(survey->ledger, err) &&
           ledger_finish(survey->ledger, losses_accept(survey, &replay->losses, err), err);
}

/* The preview ends as --yes would. */
static bool check_sendable(struct replay *replay, struct err *err)
{
    struct survey *survey = replay->survey;

    if (replay->unsendable.text == NULL || survey->line.accept_loss) {
        return true;
    }
    if (!survey->line.yes) {
        answer_add(&survey->answer, "%s", replay->unsendable.text);
        survey->answer.shown = "it needs --accept-loss";
        answer_print(&survey->answer, &survey->line, survey->config);
    }
    return err_set(err, ERR_DECISION, 0,
                   "some records can't be sent again. To send the others: %s; that leaves out:\n%s",
                   advice_command("replay --accept-loss").text, replay->unsendable.text);
}

static bool check_job(const struct survey *survey, struct err *err)
{
    if (survey->stages_batches) {
        return err_set(err, ERR_DECISION, 0,
                       "replay cannot produce a SQL pipeline's output again; to continue without "
                       "the lost records: %s",
                       advice_command("accept-loss").text);
    }
    return survey->config->provenance == PROVENANCE_HEADERS ||
           err_set(err, ERR_DECISION, 0,
                   "replay can't send the lost records again: the output records have no headers "
                   "(output.provenance), so replay can't determine which records are missing. To "
                   "continue without the lost records, run: %s",
                   advice_command("accept-loss").text);
}

/* The producer comes first, also if nothing will be sent: it ends the transaction that a call
 * before has left open, so that all there is can be read. */
static bool replay_losses(struct replay *replay, struct replay_sender **sender_out, struct err *err)
{
    struct survey *survey = replay->survey;
    int64_t sent = 0;

    if (!losses_find(survey, &replay->losses, "What can be sent again is sent again.", err)) {
        return false;
    }
    if (survey->partitions[SIDE_OUTPUTS].count == 0) {
        survey->answer.nothing = true;
        return true;
    }
    if (!check_job(survey, err) || !survey_define(survey, &replay->definition, err) ||
        !replay_sender_open(replay, sender_out, err) || !find_gaps(replay, err) ||
        !check_sendable(replay, err) ||
        (survey->line.yes && !send_gaps(replay, *sender_out, &sent, err))) {
        return false;
    }
    if (survey->skipped.count > 0) {
        answer_add(&survey->answer, "Records that were skipped aren't sent; audit names them.");
    }
    answer_add(&survey->answer, "%s",
               replay->unsendable.text == NULL ? "" : replay->unsendable.text);
    answer_add(&survey->answer,
               survey->line.yes ? "%s records were sent again."
                                : "For this, %s input records are looked through.",
               TEXT_NUMBER(survey->line.yes ? sent : replay->left));
    return true;
}

static bool run_replay(struct survey *survey, struct err *err)
{
    struct replay replay = {.survey = survey};
    struct replay_sender *sender = NULL;
    bool ok = replay_losses(&replay, &sender, err);

    replay_sender_close(sender);
    free(replay.unsendable.text);
    for (size_t i = 0; i < replay.gap_count; i++) {
        free(replay.gaps[i].copied);
    }
    free(replay.gaps);
    free(replay.may_duplicate);
    free(replay.beginnings);
    free(replay.losses.items);
    definition_deinit(&replay.definition);
    return ok;
}

int cmd_replay(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, run_replay);
}
