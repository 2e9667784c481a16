/* oncesink-recover rewind CONF: the job reads its inputs again from an earlier offset on, and sends
 * these records once more. What is in the outputs stays.
 *
 * Only the inputs' next offsets go back. The outputs' places stay behind all records that are there
 * (R6, the place), and the new batches have new numbers. So a recovery doesn't take the earlier
 * records for this delivery (R4, reading back). They don't count as doubles (R5, late writes), nor
 * as a sign of a stale ledger (O3, the look at the outputs' ends).
 *
 * --to-cut is the way out when an unclean leader election has cut an input (I1, the leader epoch).
 * The job goes back to where others have the offsets of records that it has read. The batch in
 * doubt was planned behind them, so it doesn't read the partition any more.
 *
 * A SQL pipeline can go back to a batch if it fills nothing but a database. That is the way out
 * when the database lacks batches (D3, the progress check). A staged batch is given up then: the
 * database hasn't got it. It may be the only one that is missing (D6, the batch that is too
 * large). */
#include "recover/commands/jump.h"
#include "recover/survey/moved_inputs.h"
#include "recover/survey/outdated.h"

#include "base/advice.h"
#include "base/mem.h"
#include "ledger/ledger_database.h"
#include "ledger/ledger_edit.h"

#include <inttypes.h>
#include <stdlib.h>

static const struct command_line_usage USAGE = {
    .doc = "Lets the job send records again: its inputs go back to where they were before a batch, "
           "to offsets, or to a time. What is in the outputs stays there. --to-cut is for an input "
           "topic that has "
           "lost its newest records. FILE is the job's settings. The service must not run.\v"
           "Without --yes nothing is changed. Exit: 0 shown, or done; 64 the job has no such batch "
           "or input; 75 the service runs, or no broker answers; 77 a batch must be finished "
           "first, or the job has a SQL pipeline that fills more than a database; 65, 78 ledger or "
           "settings can't be used.",
    .takes = TAKES_YES | TAKES_TARGET,
};

/* ---- what may be rewound ---- */

/* The database gets again all batches that it lacks. */
static bool refills_database(const struct survey *survey)
{
    const struct database_progress *database = &survey->database;

    if (database->fills_only_database && database->verdict == ROWS_LEVEL) {
        return survey->batch.is_staged && survey->line.to_batch == survey->batch.number;
    }
    return database->fills_only_database && database->verdict == ROWS_BEHIND &&
           survey->line.to_batch <= database->found.written.batch + 1;
}

static bool check_job(struct survey *survey, struct err *err)
{
    bool is_to_batch = survey->line.to_batch != INT64_MAX;

    if (is_to_batch && (!survey_ask_database(survey, false, err) || !survey_ask_sql(survey, err))) {
        return false;
    }
    if (refills_database(survey)) {
        return true;
    }
    if (is_to_batch && survey->database.fills_only_database) {
        if (!survey_check_database(survey, err)) {
            return false;
        }
    } else if (survey->config->database != NULL && survey->config->output_table != NULL &&
               !survey->line.to_cut) {
        return err_set(err, ERR_DECISION, 0,
                       "a job that fills a database can only go back to a batch: use --to-batch");
    } else if (survey->stages_batches && !survey->line.to_cut) {
        return err_set(
            err, ERR_DECISION, 0,
            "the job's tables already include these records, and rewind can't undo that. To start "
            "over with empty tables, at the position in auto.offset.reset: %s",
            advice_command("restart-from-beginning").text);
    }
    return (survey->line.to_cut && !survey->batch.is_staged) ||
           moved_inputs_check_settled(survey, err);
}

/* ---- where to ---- */

static bool choose_targets(struct survey *survey, struct err *err)
{
    struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const struct command_line *line = &survey->line;
    bool ok;

    if (line->to_cut) {
        return moved_inputs_find_cut(survey, err);
    }
    if (survey->database.fills_only_database &&
        !survey_tell_retried(survey, line->to_batch - 1, err)) {
        return false;
    }
    /* The database may be from before a `forget`, however far the job goes back. */
    if (refills_database(survey) && survey->database.verdict == ROWS_BEHIND) {
        ok = survey_follow_database(survey, err);
        /* An earlier rewind may have taken back the ledger's batches behind that one. */
        if (!ok || line->to_batch == survey->database.found.written.batch + 1) {
            return ok;
        }
    }
    ok = moved_inputs_choose(survey, err);
    for (size_t i = 0; ok && line->to_batch != INT64_MAX && i < inputs->count; i++) {
        struct survey_partition *partition = &inputs->items[i];

        ok = ledger_batch_began(survey->ledger, line->to_batch, partition->input, &partition->to,
                                err);
    }
    return ok;
}

static bool goes_back(const void *, const struct survey_partition *partition)
{
    return partition->to < partition->input->next_offset;
}

static bool any_goes_back(const struct survey *survey)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];

    for (size_t i = 0; i < inputs->count; i++) {
        if (goes_back(NULL, &inputs->items[i])) {
            return true;
        }
    }
    return false;
}

/* Keeps the inputs that go back, and says how far. Records that are gone can't be sent again. */
static bool limit_targets(struct survey *survey, int64_t *offsets_out, struct err *err)
{
    struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];

    if (!survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_START, err)) {
        return false;
    }
    *offsets_out = 0;
    for (size_t i = 0; i < inputs->count; i++) {
        struct survey_partition *partition = &inputs->items[i];
        int64_t start = partition->log[OFFSET_LOG_START];
        bool is_deleted = partition->to < start;

        if (is_deleted && goes_back(NULL, partition) && survey->batch.is_staged &&
            survey->database.verdict == ROWS_LEVEL) {
            return err_set(err, ERR_DECISION, 0,
                           "batch %" PRId64
                           " can't be given up: the input %s[%d] has lost records of that batch, "
                           "so the job couldn't read these records again. Start the job, and let "
                           "the job write the batch. If the batch exceeds a limit of PostgreSQL or "
                           "of a pooler, raise that limit until the batch is written",
                           survey->batch.number, partition->topic, (int)partition->partition);
        }
        if (goes_back(NULL, partition) && start >= partition->input->next_offset) {
            answer_add(&survey->answer, "%s[%d] can't go back, as those records are deleted",
                       partition->topic, (int)partition->partition);
        }
        if (survey->database.verdict == ROWS_BEHIND) {
            int64_t next = partition->input->next_offset;

            answer_count_add(&survey->answer.lost, (start < next ? start : next) - partition->to);
        }
        partition->to = is_deleted ? start : partition->to;
        if (goes_back(NULL, partition)) {
            answer_add(&survey->answer, "%s[%d] goes back from offset %" PRId64 " to %" PRId64 "%s",
                       partition->topic, (int)partition->partition, partition->input->next_offset,
                       partition->to, is_deleted ? ", as earlier records are deleted" : "");
            *offsets_out += partition->input->next_offset - partition->to;
        } else {
            partition->to = partition->input->next_offset;
        }
    }
    /* The batches that the database lacks may have only retried, and moved no input. */
    if (refills_database(survey)) {
        return true;
    }
    survey_keep(survey, SIDE_INPUTS, goes_back, NULL);
    survey->answer.nothing = inputs->count == 0;
    return !survey->in_doubt || inputs->count > 0 ||
           err_set(err, ERR_DECISION, 0,
                   "rewind can't move the job back: no input was truncated to an offset before "
                   "batch %" PRId64
                   ". That batch is in doubt (unfinished), so start the service to finish the "
                   "batch. If the service stops again because the batch needs input records that "
                   "are gone, see oncesink-recover(8), 'When nothing can be proved'",
                   survey->batch.number);
}

/* The job doesn't jump a second time over what `skip` has given up. */
static bool tell_skipped(struct survey *survey, struct err *err)
{
    bool ok = survey_ask_skipped(survey, err);

    for (size_t i = 0; ok && i < survey->skipped.count; i++) {
        const struct skipped_range *range = &survey->skipped.items[i];
        const struct survey_partition *partition =
            survey_find(survey, SIDE_INPUTS, range->topic, range->partition);

        if (partition != NULL && partition->to < range->until) {
            answer_add(&survey->answer,
                       "The job also reads %s[%d] offsets %" PRId64 " to %" PRId64
                       ", which were skipped: %s",
                       range->topic, (int)range->partition,
                       partition->to > range->from ? partition->to : range->from, range->until - 1,
                       range->reason);
        }
    }
    return ok;
}

/* ---- targets that are ahead of the job ---- */

#define JUMP_ADVICE "To jump forwards, and give up the records on the way: %s"
#define JUMP_REASON "backlog"

enum { REFUSAL_WAIT_MS = 4000 }; /* for brokers, which only improve the advice */

static bool may_point_forwards(const struct command_line *line)
{
    return line->offset_count > 0 || line->to_time != NULL;
}

/* The command that the user means; the caller frees it. NULL: a target is behind the job, or none
 * is ahead. */
static char *find_jump(const struct survey *survey)
{
    char *command = may_point_forwards(&survey->line) && !any_goes_back(survey)
                        ? jump_command(survey, JUMP_REASON)
                        : NULL;

    if (command == NULL || survey->line.to_time == NULL) {
        return command;
    }
    free(command); /* an error's text has no room for all partitions */
    return mem_print("%s --to-time '%s' --reason " JUMP_REASON, advice_command("skip").text,
                     survey->line.to_time);
}

/* `err` says why the job can't go back. Its way out may empty tables, which a jump doesn't. */
static bool refuse_rewind(struct survey *survey, struct err *err)
{
    struct err ignored;
    char *jump = NULL;

    survey->patience = (struct patience){.timeout_ms = REFUSAL_WAIT_MS};
    if (may_point_forwards(&survey->line) && survey_ask_topics(survey, &ignored) &&
        moved_inputs_keep_read(survey, &ignored) && moved_inputs_choose(survey, &ignored)) {
        jump = find_jump(survey);
    }
    if (jump != NULL) {
        err_set(err, ERR_DECISION, 0, "rewind only goes back. " JUMP_ADVICE, jump);
    }
    free(jump);
    return false;
}

/* ---- doing it ---- */

/* It counts as one more batch that the database lacks. */
static bool give_up_batch(struct survey *survey, struct err *err)
{
    const struct ledger_settlement settlement = {.batch = survey->batch.number,
                                                 .ended_ms = survey->batch.started_ms,
                                                 .settled_wall_ms = survey_wall_ms(),
                                                 .records = survey->batch.sql.records,
                                                 .recovered = true,
                                                 .was_staged = true};
    bool ok = ledger_begin(survey->ledger, err) && ledger_settle(survey->ledger, &settlement, err);

    batch_deinit(&survey->batch);
    survey->in_doubt = false;
    return ledger_finish(survey->ledger, ok, err);
}

static bool put_targets(struct survey *survey, const void *, struct err *err)
{
    return moved_inputs_put(survey, err) && survey_note_answer(survey, err) &&
           (!survey->database.fills_only_database || survey->line.to_cut ||
            (ledger_database_put(survey->ledger, &survey->database.found.written, err) &&
             ledger_database_go_back(survey->ledger, survey->line.to_batch - 1, err)));
}

/* `offsets`: how far the inputs go back in all. */
static void tell_effect(struct survey *survey, int64_t offsets)
{
    const struct database_progress *database = &survey->database;
    /* Tables may have been restored without the job's row. */
    bool may_have_rows =
        survey->line.to_batch == 1 || survey->line.to_batch <= database->found.written.batch;

    if (survey->partitions[SIDE_INPUTS].count == 0) {
        answer_add(&survey->answer, "%s",
                   survey->answer.text == NULL ? "The job isn't beyond that."
                                               : "No record is sent again.");
        return;
    }
    outdated_tell(survey);
    if (survey->line.to_cut) {
        answer_add(&survey->answer,
                   "The records there are others than those that the job had read.");
        survey->answer.lost.is_unknown = true;
        return;
    }
    answer_add(&survey->answer, "Up to %s records are sent again. What is in the outputs stays.",
               TEXT_NUMBER(offsets + outdated_count(survey)));
    if (database->fills_only_database && may_have_rows) {
        answer_add(
            &survey->answer,
            "A table without a primary key gets duplicates of those rows that it still has.");
    }
    if (!database->fills_only_database || may_have_rows) {
        answer_count_add(&survey->answer.duplicated, offsets);
    }
}

bool run_rewind(struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const struct move move = {.marks = MARKS_SETTLED, .put = put_targets};
    int64_t offsets;
    char *jump;

    if (!survey_open_ledger(survey, err) || !survey_refuse_shared(survey, err)) {
        return false;
    }
    if (!check_job(survey, err)) {
        return refuse_rewind(survey, err);
    }
    if (!survey_ask_topics(survey, err) || !moved_inputs_keep_read(survey, err) ||
        !choose_targets(survey, err) || (any_goes_back(survey) && !outdated_ask(survey, err))) {
        return false;
    }
    jump = find_jump(survey);
    if (jump != NULL) {
        answer_add(&survey->answer, "The job isn't beyond that.\n" JUMP_ADVICE, jump);
        free(jump);
        survey->answer.next = "without that command, the next start reads those records";
        survey->answer.nothing = true;
        return true;
    }
    if (!limit_targets(survey, &offsets, err) || !tell_skipped(survey, err)) {
        return false;
    }
    if (inputs->count > 0 && survey->database.fills_only_database && !survey->line.to_cut &&
        !survey_tell_unsent(survey, survey->line.to_batch - 1, err)) {
        return false;
    }
    if (inputs->count > 0 && survey->line.yes &&
        ((survey->batch.is_staged && !give_up_batch(survey, err)) ||
         !moved_inputs_write(survey, &move, err))) {
        return false;
    }
    tell_effect(survey, offsets);
    survey->answer.must_decide = true;
    return true;
}

int cmd_rewind(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, run_rewind);
}
