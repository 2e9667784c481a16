/* Only the inputs' next offsets move, so all tables stay (I7, the jump):
 *
 *     is the ledger outdated? → targets chosen → a batch in doubt is given up
 *     → marks → the job's row → the ledger
 *
 * Marks and row get the offsets of all inputs: a killed command with other targets may have changed
 * any of them. */
#include "recover/commands/jump.h"

#include "base/advice.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "recover/survey/moved_inputs.h"
#include "recover/survey/outdated.h"
#include "recover/survey/unsent_batch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* ---- which inputs ---- */

static bool jump_is_wanted(const struct command_line *line,
                           const struct survey_partition *partition)
{
    for (size_t i = 0; i < line->offset_count; i++) {
        if (line->offsets[i].partition == partition->partition &&
            strcmp(line->offsets[i].topic, partition->topic) == 0) {
            return true;
        }
    }
    return line->offset_count == 0 &&
           (line->input == NULL || strcmp(line->input, partition->topic) == 0);
}

/* Keeps the partitions that the job reads. Only a start decides where a new one begins. */
static bool jump_find_inputs(struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const struct command_line *line = &survey->line;

    for (size_t i = 0; i < line->offset_count; i++) {
        const struct command_line_offset *target = &line->offsets[i];

        for (size_t j = 0; j < i; j++) {
            if (line->offsets[j].partition == target->partition &&
                strcmp(line->offsets[j].topic, target->topic) == 0) {
                return err_set(err, ERR_USAGE, 0, "--to names %s[%d] twice", target->topic,
                               (int)target->partition);
            }
        }
    }
    if (!survey_ask_topics(survey, err) || (survey->in_doubt && !unsent_batch_prove(survey, err))) {
        return false;
    }
    survey_keep(survey, SIDE_INPUTS, survey_is_read, NULL);
    if (line->input != NULL && survey_find(survey, SIDE_INPUTS, line->input, 0) == NULL) {
        return err_set(err, ERR_USAGE, 0, "the job doesn't read a topic '%s'", line->input);
    }
    for (size_t i = 0; i < inputs->count; i++) {
        const struct survey_partition *partition = &inputs->items[i];

        if (partition->input == NULL && jump_is_wanted(line, partition)) {
            return err_set(err, ERR_DECISION, 0,
                           "the job has no offset in %s[%d] yet. Name only other inputs, with "
                           "--input or --to. Or start the service, wait until it reads that "
                           "partition, and stop the service; then try again",
                           partition->topic, (int)partition->partition);
        }
    }
    return moved_inputs_keep_read(survey, err);
}

/* ---- where to ---- */

/* Puts `to` within the log, at most at its last stable offset, and not behind the job. */
static bool jump_limit_target(struct survey *survey, struct survey_partition *partition,
                              struct err *err)
{
    const bool is_given = survey->line.offset_count > 0;
    const int64_t next = partition->input->next_offset;
    const int64_t stable = partition->log[OFFSET_LAST_STABLE];

    if (is_given && partition->to > partition->log[OFFSET_LOG_END]) {
        return err_set(err, ERR_USAGE, 0, "%s[%d] ends at offset %" PRId64 ", before %" PRId64,
                       partition->topic, (int)partition->partition, partition->log[OFFSET_LOG_END],
                       partition->to);
    }
    if (partition->to > next && partition->to > stable) {
        struct err why;

        err_set(&why, ERR_TEMPORARY, 0,
                "%s[%d] has an open transaction at offset %" PRId64
                ", and the job can't move past that offset until the transaction has ended",
                partition->topic, (int)partition->partition, stable);
        if (is_given) {
            *err = why;
            return false;
        }
        answer_add(&survey->answer, "%s.", why.text);
        partition->to = stable;
    }
    if (partition->to <= next) {
        if (is_given) {
            answer_add(&survey->answer, "%s[%d] is at offset %" PRId64 " already, and stays there.",
                       partition->topic, (int)partition->partition, next);
        }
        partition->to = next;
    } else if (partition->to < partition->log[OFFSET_LOG_START]) {
        partition->to = partition->log[OFFSET_LOG_START];
        answer_add(&survey->answer, "%s[%d] has lost its records before offset %" PRId64 ".",
                   partition->topic, (int)partition->partition, partition->to);
    }
    return true;
}

/* The last stable offset is asked last: otherwise a new record looks like an open transaction. */
static bool jump_choose_targets(struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    bool ok;

    if (survey->line.to_time_ms > survey_wall_ms()) {
        answer_add(&survey->answer,
                   "--to-time is in the future. Only records that exist now are skipped.");
    }
    ok = moved_inputs_choose(survey, err) &&
         survey_ask_span(survey, SIDE_INPUTS, OFFSET_LOG_END, err) &&
         survey_ask_log(survey, SIDE_INPUTS, OFFSET_LAST_STABLE, err);

    for (size_t i = 0; ok && i < inputs->count; i++) {
        struct survey_partition *partition = &inputs->items[i];

        if (survey->line.to_end) {
            partition->to = partition->log[OFFSET_LOG_END];
        }
        if (jump_is_wanted(&survey->line, partition)) {
            ok = jump_limit_target(survey, partition, err);
        } else {
            partition->to = partition->input->next_offset;
        }
    }
    return ok;
}

/* ---- the answer ---- */

static bool jump_moves(const struct survey_partition *partition)
{
    return partition->to > partition->input->next_offset;
}

/* advice_command has no room for many partitions. A topic's name has no quotes. */
char *jump_command(const struct survey *survey, const char *reason)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct buffer targets = {0};
    char *word = text_shell_word(reason);
    char *command = NULL;

    for (size_t i = 0; i < inputs->count; i++) {
        const struct survey_partition *partition = &inputs->items[i];

        if (jump_moves(partition)) {
            strbuf_add(&targets, " --to '%s[%d]=%" PRId64 "'", partition->topic,
                       (int)partition->partition, partition->to);
        }
    }
    if (targets.size > 0) {
        command = mem_print("%s%s --reason %s", advice_command("skip").text, targets.at, word);
    }
    buffer_deinit(&targets);
    free(word);
    return command;
}

/* Returns how many offsets are skipped. */
static int64_t jump_tell_ranges(struct survey *survey)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct buffer json = {0};
    int64_t offsets = 0;

    for (size_t i = 0; i < inputs->count; i++) {
        const struct survey_partition *partition = &inputs->items[i];
        const int64_t from = partition->input->next_offset;

        if (jump_moves(partition)) {
            answer_add(&survey->answer, "%s[%d] jumps from offset %" PRId64 " to %" PRId64,
                       partition->topic, (int)partition->partition, from, partition->to);
            strbuf_list(&json, ",",
                        "{\"topic\":\"%s\",\"partition\":%d,\"from\":%" PRId64 ",\"until\":%" PRId64
                        "}",
                        partition->topic, (int)partition->partition, from, partition->to);
            offsets += partition->to - from;
        }
    }
    survey->answer.members = mem_print(",\"skipped\":[%s]", strbuf_text(&json));
    buffer_deinit(&json);
    return offsets;
}

static void jump_tell(struct survey *survey)
{
    const int64_t offsets = jump_tell_ranges(survey);

    survey->answer.nothing = offsets == 0;
    if (survey->answer.nothing) {
        answer_add(&survey->answer, "No record is skipped.");
        return;
    }
    if (survey->in_doubt) {
        answer_add(&survey->answer,
                   "Nothing of batch %" PRId64 " has arrived, so it is given up. The job reads "
                   "again what of it isn't skipped.",
                   survey->batch.number);
    }
    outdated_tell(survey);
    answer_count_add(&survey->answer.lost, offsets);
    answer_add(&survey->answer,
               "Up to %s records are given up, without dead letters. What is in the %s stays.",
               TEXT_NUMBER(offsets), survey->stages_batches ? "tables" : "outputs");
    if (survey->config->output_table != NULL) {
        const bool can_repair = survey->config->database != NULL;

        answer_add(&survey->answer,
                   "If they are change events, the tables will differ from their source.%s%s",
                   can_repair ? " To fix that once the job runs again: " : "",
                   can_repair ? advice_command("repair --delete").text : "");
    }
    if (!survey->line.yes) {
        char *command = jump_command(survey, survey->line.reason);

        answer_add(&survey->answer, "To skip exactly these: %s --yes", command);
        free(command);
    }
}

/* ---- doing it ---- */

static bool jump_put(struct survey *survey, const void *, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    bool ok = true;

    for (size_t i = 0; ok && i < inputs->count; i++) {
        const struct ledger_input input = survey_input(&inputs->items[i]);

        ok = !jump_moves(&inputs->items[i]) ||
             ledger_skipped_put(survey->ledger, &input, survey->line.reason, survey_wall_ms(), err);
    }
    return ok;
}

bool jump_run(struct survey *survey, struct err *err)
{
    const struct move move = {.marks = MARKS_SETTLED, .row = ROW_MOVED, .put = jump_put};

    if (!survey_refuse_shared(survey, err) || !survey_open_ledger(survey, err) ||
        !survey_ask_database(survey, false, err) || !survey_ask_sql(survey, err) ||
        !survey_check_database(survey, err) || !outdated_ask(survey, err) ||
        !outdated_check(survey, OUTDATED_BY_GROUP, err) || !jump_find_inputs(survey, err) ||
        !jump_choose_targets(survey, err)) {
        return false;
    }
    jump_tell(survey);
    return survey->answer.nothing || !survey->line.yes ||
           ((!survey->in_doubt || unsent_batch_give_up(survey, err)) &&
            moved_inputs_write(survey, &move, err));
}
