/* oncesink-recover mend CONF: finds out what is wrong, and which of the other commands is meant.
 *
 * It runs them on one survey, so the service can't start meanwhile. Each may rely on what those
 * before it have judged:
 *
 *     is the ledger there, and sound?    rebuild
 *     is it outdated?                    reconcile
 *     were inputs recreated?         forget
 *     are the group's offsets right?     reconcile; resolve before it, if only the group could tell
 *     are records lost?                  accept-loss, replay; rewind --to-cut
 *     can't a batch in doubt be told?    resolve
 *     what else has stopped the job?     its last message
 *
 * Each command first only looks. With --yes it does what can't lose or double a record. The rest is
 * for a person, who gets the commands: first the one that loses least. */
#include "recover/commands/reconstruct.h"
#include "recover/survey/outdated.h"

#include "base/advice.h"
#include "base/mem.h"
#include "ledger/ledger_edit.h"
#include "ledger/ledger_verify.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const struct command_line_usage USAGE = {
    .doc = "Finds out what is wrong with a job. Prints a line for each thing, and the command for "
           "each that a person must decide. With --yes it does all that can't lose or duplicate a "
           "record. FILE is the job's settings. The service must not run.\v"
           "Without --yes nothing is changed. Exit: 0 nothing is wrong, or all is fixed; 75 the "
           "service runs, or no broker answers; 77 something is left to decide; 65, 78 ledger or "
           "settings can't be used.",
    .takes = TAKES_YES,
};

/* One of the other commands, and what a person may do with it. */
struct mend_step {
    bool (*run)(struct survey *survey, struct err *err);
    struct {
        const char *effect;
        const char *command;
        const char *options; /* behind the file of the settings */
    } choices[2];
};

static const struct mend_step FORGET = {run_forget, {{"to go on so", "forget", " --input "}}};
static const struct mend_step RECONCILE = {run_reconcile, {{"to go on so", "reconcile", ""}}};
static const struct mend_step RECONCILE_SHARED = {
    run_reconcile,
    {{"to go on so", "reconcile", " --to-last-copied"},
     {"to go on at the offsets that are set now", "reconcile", ""}}};
static const struct mend_step ACCEPT_LOSS = {run_accept_loss, {{"to go on so", "accept-loss", ""}}};
static const struct mend_step REPLAY = {
    run_accept_loss,
    {{"to send again what the inputs still have", "replay", " --accept-loss"},
     {"to go on so", "accept-loss", ""}}};
static const struct mend_step REWIND = {run_rewind, {{"to go on so", "rewind", " --to-cut"}}};
static const struct mend_step RESOLVE = {
    run_resolve,
    {{"if these records hadn't arrived", "resolve", " --assume missing"},
     {"if they had", "resolve", " --assume delivered"}}};

struct mending {
    struct survey *survey;
    bool yes;
    struct answer answer;
    FILE *findings; /* for --json */
    size_t found;   /* things that are wrong; of these: */
    size_t mended;
    size_t offered; /* --yes would mend them */
};

static size_t count_left(const struct mending *it)
{
    return it->found - it->mended;
}

/* ---- a step ---- */

/* Something is wrong. `step`: a person decides with its commands; NULL = there are none. */
static void add_finding(struct mending *it, const char *state, const char *text,
                        const struct mend_step *step)
{
    for (const char *line = text; *line != '\0'; line += line[0] == '\n' ? 1 : 0) {
        int size = (int)strcspn(line, "\n");

        answer_add(&it->answer, "%s: %.*s", state, size, line);
        line += size;
    }
    fprintf(it->findings, "%s{\"state\":\"%s\",\"text\":", it->found++ == 0 ? "" : ",", state);
    answer_print_json_text(it->findings, text);
    fputs(",\"commands\":[", it->findings);
    for (size_t i = 0; step != NULL && i < 2 && step->choices[i].effect != NULL; i++) {
        const char *input = it->survey->line.input;
        const struct advice command =
            advice_command("%s%s%s", step->choices[i].command, step->choices[i].options,
                           input == NULL ? "" : input);

        answer_add(&it->answer, "    %s: %s", step->choices[i].effect, command.text);
        fputs(i == 0 ? "" : ",", it->findings);
        answer_print_json_text(it->findings, command.text);
    }
    fputs("]}", it->findings);
}

/* Runs the command; what it says is the survey's answer then. ERR_DECISION isn't a failure here: it
 * becomes a finding, as its message has the way out. */
static bool run_step(struct mending *it, const struct mend_step *step, bool yes, bool *refused_out,
                     struct err *err)
{
    struct survey *survey = it->survey;
    bool ok;

    answer_reset(&survey->answer);
    survey->line.yes = yes;
    ok = step->run(survey, err);
    survey->answer.must_decide |= survey->answer.lost.records > 0 || survey->answer.lost.is_unknown;
    survey->line.yes = it->yes;
    if (ok && !survey->answer.nothing) {
        char *sum = answer_sum(&survey->answer);

        answer_add(&survey->answer, "%s", sum);
        free(sum);
    }
    *refused_out = !ok && err->kind == ERR_DECISION && !survey->answer.nothing;
    if (*refused_out) {
        answer_add(&survey->answer, "%s", err->text);
        add_finding(it, "to decide", survey->answer.text, NULL);
    }
    return ok || err->kind == ERR_DECISION;
}

static bool try_step(struct mending *it, const struct mend_step *step, struct err *err)
{
    const struct survey *survey = it->survey;
    bool refused;

    if (!run_step(it, step, false, &refused, err)) {
        return false;
    }
    if (refused || survey->answer.nothing) {
        return true;
    }
    if (step == &REPLAY && survey->partitions[SIDE_OUTPUTS].count == 0) {
        step = &ACCEPT_LOSS; /* only inputs have lost records */
    }
    /* reconcile tells neither that rows are missing, nor that this may be the wrong database. */
    if (step == &RECONCILE && survey->database.verdict == ROWS_BEHIND &&
        survey->answer.must_decide && !survey_check_database(survey, err)) {
        char *text = mem_print("%s\nwith reconcile, %s", err->text, survey->answer.text);

        add_finding(it, "to decide", text, step);
        free(text);
    } else if (survey->answer.must_decide) {
        add_finding(it, "to decide", survey->answer.text, step);
    } else if (!it->yes) {
        add_finding(it, "would do", survey->answer.text, NULL);
        it->offered++;
    } else {
        if (!run_step(it, step, true, &refused, err)) {
            return false;
        }
        if (!refused) {
            add_finding(it, "done", survey->answer.text, NULL);
            it->mended++;
        }
    }
    return true;
}

/* ---- the ledger's file ---- */

static void advise_backup(struct survey *survey)
{
    if (!survey->stages_batches && !survey->line.yes) {
        answer_add(&survey->answer, "A backup in its place would keep the history, too: to use "
                                    "one, put it there, and call this again");
    }
}

static bool rebuild_lost(struct survey *survey, struct err *err)
{
    char *path = command_line_absolute(survey->config->ledger_path);

    answer_add(&survey->answer, "There is no ledger %s", path);
    free(path);
    advise_backup(survey);
    return run_rebuild(survey, false, err);
}

static bool rebuild_damaged(struct survey *survey, struct err *err)
{
    if (survey->line.yes) {
        answer_add(&survey->answer, "The ledger is damaged, and goes into a folder beside it");
    } else {
        char *away = ledger_file_advise_away(survey->config->ledger_path);

        answer_add(&survey->answer, "The ledger is damaged. To move it away: %s", away);
        free(away);
    }
    if (survey->config->ledger_topic != NULL && !survey->line.yes) {
        answer_add(&survey->answer, "A start would restore it. So first set ledger.topic to a "
                                    "topic that isn't there yet");
    }
    advise_backup(survey);
    return run_rebuild(survey, true, err);
}

static bool rebuild_unused(struct survey *survey, struct err *err)
{
    answer_add(
        &survey->answer,
        "The job has run with another ledger. This one is empty, and goes into a folder beside it");
    return run_rebuild(survey, true, err);
}

/* Opens the ledger, or makes it anew. If there is none, survey->ledger stays NULL. */
static bool mend_file(struct mending *it, struct err *err)
{
    struct mend_step step = {rebuild_lost, {{"to recreate the ledger", "rebuild", ""}}};
    struct survey *survey = it->survey;
    int64_t faults = 0;
    bool is_left_over = false;
    bool is_sound;

    if (access(survey->view.path, F_OK) != 0 && errno == ENOENT) {
        return survey->config->group_share || try_step(it, &step, err);
    }
    is_sound = survey_open_ledger(survey, err) &&
               ledger_verify(survey->ledger, NULL, NULL, &faults, err) && faults == 0;
    if (!is_sound && faults == 0 && !ledger_is_damaged(err)) {
        return false;
    }
    if (is_sound && !reconstruct_is_left_over(survey, &is_left_over, err)) {
        return err->kind == ERR_DECISION; /* the next step meets it again */
    }
    if (is_sound && !is_left_over) {
        return true;
    }
    survey_close_ledger(survey);
    step.run = is_sound ? rebuild_unused : rebuild_damaged;
    return try_step(it, &step, err);
}

/* ---- all of it ---- */

static bool mend_topics(struct mending *it, struct err *err)
{
    struct survey *survey = it->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct strlist others = {0};
    bool ok = true;

    if (!(survey->config->group_share ? survey_ask_marked(survey, (struct topics_wanted){0}, err)
                                      : survey_ask_topics(survey, err))) {
        add_finding(it, "to decide", err->text, NULL); /* such as another cluster */
        return err->kind == ERR_DECISION;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        if (inputs->items[i].is_named && inputs->items[i].is_other) {
            strlist_add_once(&others, mem_text(inputs->items[i].topic));
        }
    }
    /* A newer ledger may have read the new topic already. */
    if (others.count > 0) {
        ok = outdated_ask(survey, err) &&
             (survey->outdated.signs == 0 || try_step(it, &RECONCILE, err));
    }
    for (size_t i = 0;
         ok && (count_left(it) == 0 || survey->outdated.signs == 0) && i < others.count; i++) {
        survey->line.input = others.items[i];
        ok = try_step(it, &FORGET, err);
    }
    survey->line.input = NULL;
    strlist_deinit(&others);
    return ok;
}

static bool mend_records(struct mending *it, struct err *err)
{
    const struct survey *survey = it->survey;
    bool can_replay = !survey->stages_batches && survey->config->provenance == PROVENANCE_HEADERS;

    return try_step(it, can_replay ? &REPLAY : &ACCEPT_LOSS, err) &&
           (survey->config->group_share || survey->batch.is_staged || try_step(it, &REWIND, err));
}

/* Is the ledger the newest, and are the group's offsets the job's? Without headers in the outputs,
 * and for a transactional batch, only the group could tell what was delivered: so a person may have
 * to decide that first. */
static bool mend_offsets(struct mending *it, struct err *err)
{
    const struct survey *survey = it->survey;

    if (survey->in_doubt && survey->batch.definition.delivery == DELIVERY_TRANSACTIONAL &&
        !try_step(it, &RESOLVE, err)) {
        return false;
    }
    return count_left(it) > 0 ||
           try_step(it, survey->config->group_share ? &RECONCILE_SHARED : &RECONCILE, err);
}

/* The message with which the service has stopped, unless a person has done something since. */
static bool mend_rest(struct mending *it, struct err *err)
{
    char *text = NULL;

    if (!ledger_last_refusal(it->survey->ledger, &text, err)) {
        return false;
    }
    if (text != NULL) {
        answer_reset(&it->survey->answer);
        answer_add(&it->survey->answer, "%s", text);
        add_finding(it, "to decide", it->survey->answer.text, NULL);
        free(text);
    }
    return true;
}

/* An old ledger misses what the newest one knows. So losses can only be judged when it is up to
 * date, and a batch in doubt when nothing is lost. */
static bool mend_job(struct mending *it, struct err *err)
{
    struct survey *survey = it->survey;
    size_t waiting;

    if (!mend_file(it, err)) {
        return false;
    }
    if (survey->ledger == NULL && !survey->config->group_share) {
        return true;
    }
    if (!mend_topics(it, err)) {
        return false;
    }
    if (count_left(it) == 0) {
        if (!mend_offsets(it, err)) {
            return false;
        }
        if (count_left(it) > 0) {
            return true;
        }
    }
    if (survey->ledger == NULL) {
        answer_add(&it->answer, "not checked: without a ledger, only the job's log tells of a bad "
                                "record, or of an output whose log was truncated");
        return try_step(it, &ACCEPT_LOSS, err);
    }
    if (survey->outdated.signs != 0 && count_left(it) > 0) {
        return true;
    }
    /* forget waits for a staged batch, which may wait for resolve. */
    waiting = survey->batch.is_staged ? count_left(it) : 0;
    return mend_records(it, err) && (count_left(it) > waiting || try_step(it, &RESOLVE, err)) &&
           (it->found > 0 || mend_rest(it, err));
}

static bool run_mend(struct survey *survey, struct err *err)
{
    struct mending it = {.survey = survey, .yes = survey->line.yes};
    char *findings = NULL;
    size_t size = 0;
    bool ok;

    it.findings = open_memstream(&findings, &size);
    if (it.findings == NULL) {
        return err_set(err, ERR_FAILED, errno, "no memory for an answer");
    }
    survey->line.is_step = true;
    survey->line.to_cut = true;
    survey->line.to_last_copied = survey->config->group_share;
    ok = mend_job(&it, err);
    fclose(it.findings);
    answer_reset(&survey->answer);
    survey->answer = it.answer;
    survey->answer.has_no_counts = true;
    survey->answer.members =
        mem_print(",\"left\":%zu,\"findings\":[%s]", count_left(&it), findings);
    survey->answer.shown = it.offered > 0 ? NULL : "decide, then call this again";
    survey->answer.next = count_left(&it) > 0 ? "decide the rest, then call this again" : NULL;
    survey->answer.nothing = it.found == 0;
    survey->line.yes = it.mended > 0;
    survey->answer.code = count_left(&it) > 0 ? err_exit_code(ERR_DECISION) : 0;
    free(findings);
    return ok;
}

int cmd_mend(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, run_mend);
}
