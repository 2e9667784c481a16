/* oncesink-recover accept-loss CONF: records are lost, and the job goes on without them. This holds
 * for the losses that are there now, not for the next ones.
 *
 * Kafka has deleted input records that the job still needs: the ledger keeps up to which offset
 * that is accepted. When the service meets the gap, it goes on behind it and stores it as an event,
 * however often it is killed meanwhile. What Kafka deletes above that offset is another loss. A
 * staged batch of a SQL pipeline has been read, but may need bytes of its input records once more
 * (S3, references to the input). So its ranges are looked at from their beginning.
 *
 * An output has lost records that Kafka had acknowledged: the output's place moves back to where
 * the log was cut, and the topic's id becomes that of today. If a batch is in doubt, the next start
 * reads the output back from there, and sends what isn't there of that batch. What the batch's last
 * checkpoint had accounted for is lost, too.
 *
 * The database lacks batches: its last one counts as the last that was written (D3, the progress
 * check).
 *
 * A shared job's offsets move past an input's loss at once, in its group or its database. So any
 * process goes on, also one with a new ledger. Its marks forget an output that was deleted. */
#include "recover/survey/losses.h"
#include "recover/survey/moved_inputs.h"
#include "recover/survey/old_rows.h"
#include "recover/survey/outdated.h"
#include "recover/survey/shared_database.h"
#include "recover/survey/shared_marks.h"

#include "ledger/ledger_database.h"
#include "ledger/ledger_edit.h"

#include <inttypes.h>
#include <stdlib.h>

static const struct command_line_usage USAGE = {
    .doc =
        "Lets the job go on after Kafka has deleted input records before the job read them. Or "
        "after an output has lost records that Kafka had acknowledged: its log was truncated by an "
        "unclean leader election, or its topic was deleted and recreated; replay sends those "
        "again. Or after a database has lost batches. The next loss stops the job again. CONF is "
        "the service's settings file. The "
        "service must not run.\v"
        "Without --yes nothing is changed. Exit: 0 shown, or done; 75 the service runs, or no "
        "broker answers; 77 an output isn't there, or rows would be overwritten; 65, 78 ledger or "
        "settings can't be used.",
    .takes = TAKES_YES,
};

enum { REST_WAIT_MS = 8000 }; /* a stopped member stays in its group for session.timeout.ms */

/* ---- outputs ---- */

/* An output had at least the records below its place. Other ledgers may have sent more.
 * `by_marks`: a shared job's marks have counted the recreated outputs already. */
static bool count_outputs(struct survey *survey, const struct losses *losses, bool by_marks,
                          struct err *err)
{
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    struct answer_count *lost = &survey->answer.lost;
    int64_t followed_ms = 0;

    if (!ledger_followed_when(survey->ledger, &followed_ms, err)) {
        return false;
    }
    for (size_t i = 0; i < outputs->count; i++) {
        const struct survey_partition *output = &outputs->items[i];

        if (output->is_error || !losses_had_records(output) || (by_marks && output->is_other)) {
            continue;
        }
        answer_count_add(lost, losses->items[i].known_offset - losses->items[i].found_offset);
        lost->is_unknown |=
            losses->items[i].is_aborted || followed_ms > output->output->refreshed_wall_ms;
    }
    lost->is_unknown |=
        outputs->count > 0 && (survey->config->group_share || survey->outdated.signs != 0);
    return true;
}

/* The ledger's offsets don't show what only the group's mark knows. */
static bool find_outputs(struct survey *survey, struct losses *losses, struct err *err)
{
    const struct batch *batch = &survey->batch;

    if (!losses_find(survey, losses, "The job goes on without these records.", err)) {
        return false;
    }
    if (survey->partitions[SIDE_OUTPUTS].count > 0 && survey->in_doubt &&
        batch->definition.delivery == DELIVERY_TRANSACTIONAL) {
        answer_add(&survey->answer,
                   "If batch %" PRId64 " has committed records there, they aren't sent again "
                   "either.",
                   batch->number);
        answer_count_add(&survey->answer.lost, batch_planned(batch));
    }
    return true;
}

/* ---- inputs ---- */

/* NULL: no staged batch has read the partition. */
static const struct range *staged_range(const struct survey *survey,
                                        const struct survey_partition *partition)
{
    return survey->batch.is_staged ? survey_range(survey, partition->topic, partition->partition)
                                   : NULL;
}

/* The job can meet a loss there. Another topic with the name of an input is for `forget`, but for
 * what a staged batch has read of the old one, also in a partition that the new one lacks. */
static bool is_needed(const void *arg, const struct survey_partition *partition)
{
    if (partition->input == NULL) {
        return false;
    }
    if (staged_range(arg, partition) != NULL) {
        return partition->is_there || partition->is_other;
    }
    return partition->is_there && partition->is_named && !partition->is_other;
}

static bool is_lost(const void *, const struct survey_partition *partition)
{
    return partition->until > partition->from && partition->until > partition->input->lost_until;
}

static void tell_input(struct survey *survey, const struct survey_partition *partition)
{
    answer_add(&survey->answer,
               "%s[%d] has lost its records from offset %s to %s. The job goes on without "
               "those that it still needs.",
               partition->topic, (int)partition->partition, TEXT_NUMBER(partition->from),
               TEXT_NUMBER(partition->until - 1));
    answer_count_add(&survey->answer.lost, partition->until - partition->from);
}

/* Keeps the inputs that have lost records [from, until). */
static bool find_inputs(struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];

    survey_keep(survey, SIDE_INPUTS, is_needed, survey);
    if ((survey->batch.is_staged && !moved_inputs_find_cut(survey, err)) ||
        !survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_START, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        struct survey_partition *partition = &inputs->items[i];
        const struct range *range = staged_range(survey, partition);

        partition->from = range != NULL ? range->from : partition->input->next_offset;
        partition->until = partition->log[OFFSET_LOG_START];
        if (range != NULL && (partition->is_other ||
                              (partition->until < range->until && partition->to < range->until))) {
            partition->until = range->until; /* others are there now */
        }
    }
    survey_keep(survey, SIDE_INPUTS, is_lost, NULL);
    for (size_t i = 0; i < inputs->count; i++) {
        tell_input(survey, &inputs->items[i]);
    }
    return true;
}

/* ---- the inputs of a shared job ---- */

/* Each input's `to` is where its log begins, if the job needs earlier records. *count_out: so many
 * are. */
static bool find_shared_inputs(struct survey *survey, size_t *count_out, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const bool has_database = config_shares_database(survey->config);

    if ((has_database && !survey_ask_shared(survey, err)) ||
        !survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_START, err)) {
        return false;
    }
    *count_out = 0;
    for (size_t i = 0; i < inputs->count; i++) {
        struct survey_partition *partition = &inputs->items[i];
        bool is_marked = partition->mark.ours && partition->mark.text.hold != MARK_ALONE;
        int64_t marked = is_marked && !partition->is_other ? partition->mark.offset : -1;

        partition->from = has_database ? shared_next_offset(survey, partition) : marked;
        partition->until = partition->log[OFFSET_LOG_START];
        partition->to =
            partition->from >= 0 && partition->from < partition->until ? partition->until : -1;
        *count_out += partition->to >= 0;
    }
    return true;
}

/* Members go on with other topics while they wait at a loss, and one with a ledger can accept it
 * there. So *moves_out is false if there is a ledger, and the group doesn't come to rest. */
static bool ask_shared_at_rest(struct survey *survey, bool *moves_out, struct err *err)
{
    const struct patience patience = survey->patience;
    struct err busy;

    *moves_out = true;
    if (survey->ledger != NULL) {
        survey->patience = (struct patience){.timeout_ms = REST_WAIT_MS};
        *moves_out = shared_marks_await_rest(survey, &busy);
        survey->patience = patience;
    }
    return !*moves_out || shared_marks_ask_at_rest(survey, err);
}

/* Keeps the inputs that have lost records. With --yes, `move` gets their offsets. */
static bool accept_shared_inputs(struct survey *survey, struct move *move, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    size_t count = 0;
    bool moves = false;

    survey_keep(survey, SIDE_INPUTS, survey_is_read, NULL);
    if (!survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err) ||
        !find_shared_inputs(survey, &count, err)) {
        return false;
    }
    if (count > 0 && survey->line.yes &&
        (!ask_shared_at_rest(survey, &moves, err) || !find_shared_inputs(survey, &count, err))) {
        return false;
    }
    survey_keep(survey, SIDE_INPUTS, survey_has_to, NULL);
    for (size_t i = 0; i < inputs->count; i++) {
        tell_input(survey, &inputs->items[i]);
        if (moves && config_shares_database(survey->config)) {
            shared_add_offset(&move->offsets, &inputs->items[i], inputs->items[i].to);
        } else if (moves) {
            move->marks = MARKS_FREE;
        }
    }
    /* The ledger would accept all below these offsets, also what a restored database lacks
     * later. */
    if (move->offsets.count > 0) {
        survey->partitions[SIDE_INPUTS].count = 0;
    }
    if (count > 0 && survey->line.yes && !moves) {
        answer_add(&survey->answer, "Other processes still run, so only this ledger accepts that.");
    }
    return true;
}

/* ---- the database ---- */

/* From where the database has each input to where the ledger has it. If it is from before a
 * `forget`, its rows are as they were then. ERR_DECISION: as old_rows_check. */
static bool count_rows(struct survey *survey, struct err *err)
{
    struct answer_count *lost = &survey->answer.lost;
    struct ledger_inputs then = {0};
    bool ok = database_admin_read_inputs(survey->database_admin, &survey->database, &then, err);

    for (size_t i = 0; ok && i < survey->inputs.count; i++) {
        const struct ledger_input *input = &survey->inputs.items[i];
        int64_t at = ledger_inputs_find(&then, input->topic, input->partition);
        int64_t from = at >= 0 ? then.items[at].next_offset : input->began_offset;
        bool is_forgotten = at >= 0 && ledger_input_is_other_topic(&then.items[at], input);
        struct ledger_beginning began;

        ok = ledger_input_began(survey->ledger, input, &began, err) &&
             (!is_forgotten || input->partition > 0 || old_rows_check(survey, input->topic, err));
        if (ok && began.after_batch > 0 &&
            began.after_batch >= survey->database.found.written.batch) {
            from = began.offset; /* the database has offsets of a topic that is gone */
            lost->is_unknown |= began.after_batch > survey->database.found.written.batch;
        } else if (is_forgotten) {
            from = input->began_offset; /* the same, but only a lost ledger knew since when */
            lost->is_unknown = true;
        }
        answer_count_add(lost, survey_settled_until(survey, input) - (from > 0 ? from : 0));
    }
    ledger_inputs_deinit(&then);
    return ok;
}

static bool find_batches(struct survey *survey, struct err *err)
{
    const struct database_progress *database = &survey->database;

    if (!survey_ask_database(survey, false, err)) {
        return false;
    }
    if (database->verdict == ROWS_BEHIND) {
        answer_add(&survey->answer,
                   "The database %s lacks the rows of the batches %" PRId64 " to %" PRId64
                   ". The job goes on without them.",
                   database_admin_name(survey->database_admin), database->found.written.batch + 1,
                   database->written.batch);
        return count_rows(survey, err);
    }
    return true;
}

/* ---- the command ---- */

static bool put_losses(struct survey *survey, const void *of_outputs, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    bool ok = losses_accept(survey, of_outputs, err) &&
              (survey->database.verdict != ROWS_BEHIND ||
               ledger_database_accept_loss(survey->ledger, &survey->database.found.written, err));

    for (size_t i = 0; ok && i < inputs->count; i++) {
        const struct survey_partition *partition = &inputs->items[i];

        ok = ledger_input_loss_accept(survey->ledger, partition->topic, partition->partition,
                                      partition->until, err);
    }
    return ok;
}

static bool find_losses(struct survey *survey, struct losses *losses, struct move *move,
                        struct err *err)
{
    if (!survey_open_ledger_if_any(survey, err) ||
        (survey->config->group_share && !shared_marks_accept_outputs(survey, err))) {
        return false;
    }
    if (survey->ledger == NULL) {
        return survey_ask_topics(survey, err) && accept_shared_inputs(survey, move, err);
    }

    const bool by_marks = survey->answer.lost.records > 0;

    if (!find_outputs(survey, losses, err) ||
        !(survey->config->group_share ? accept_shared_inputs(survey, move, err)
                                      : find_inputs(survey, err)) ||
        !find_batches(survey, err)) {
        return false;
    }
    if (survey->answer.text != NULL) {
        if (!outdated_ask(survey, err) || !count_outputs(survey, losses, by_marks, err)) {
            return false;
        }
        outdated_tell(survey);
    }
    move->put = put_losses;
    return true;
}

bool run_accept_loss(struct survey *survey, struct err *err)
{
    struct losses losses = {0};
    struct move move = {.arg = &losses};
    bool ok = find_losses(survey, &losses, &move, err) &&
              (!survey->line.yes || moved_inputs_write(survey, &move, err));

    free(losses.items);
    shared_offsets_deinit(&move.offsets);
    survey->answer.nothing = ok && survey->answer.text == NULL;
    survey->answer.must_decide = ok;
    return ok;
}

int cmd_accept_loss(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, run_accept_loss);
}
