/* A command's run, and the ledger as it looks at it. */
#include "recover/survey/survey.h"

#include "base/advice.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "config/config_table.h"
#include "job/core/range_reader.h"
#include "kafka/client_reaper.h"
#include "ledger/ledger_edit.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PATIENCE_MS = 60000 };

/* ---- a command's run ---- */

/* The commands show no warnings of the log. */
static void print_wait(const struct err *trouble)
{
    fprintf(stderr, "oncesink-recover: %s; trying again for up to %d s\n", trouble->text,
            PATIENCE_MS / 1000);
}

static bool survey_open(struct survey *survey, struct err *err)
{
    survey->config = config_new();
    survey->patience = (struct patience){.timeout_ms = PATIENCE_MS, .warn = print_wait};
    if (!command_line_configure(&survey->line, survey->config, err) ||
        !config_finish(survey->config, survey_wall_ms(), err) ||
        !client_new_admins(survey->config, survey->admin, err)) {
        return false;
    }
    provenance_job(survey->config->job_name, survey->job);
    survey->stages_batches = config_stages_batches(survey->config);
    return true;
}

/* A start would move the backup away, and go on with what the person wants to undo. */
static bool survey_check_backup(const struct config *config, struct err *err)
{
    struct ledger_view view;
    bool ok = ledger_view_open(config, true, &view, err);

    if (ok && view.folder != NULL) {
        char *away = ledger_file_advise_away(config->ledger_path);

        ok = err_set(
            err, ERR_DECISION, 0,
            "%s is older than the ledger in ledger.topic '%s'. To use this file, set ledger.topic "
            "to a topic that isn't there yet. To use the topic's ledger, move the file away: %s",
            config->ledger_path, config->ledger_topic, away);
        free(away);
    }
    ledger_view_close(&view);
    return ok;
}

/* K11, the recovery tool. A change of the file alone would be undone by the next machine. */
static bool survey_find_ledger(struct survey *survey, enum ledger_use use, struct err *err)
{
    const struct config *config = survey->config;
    bool is_empty;
    bool ok;

    if (config->ledger_topic == NULL || use == USES_NO_LEDGER) {
        survey->view.path = mem_text(config->ledger_path);
        return true;
    }
    if (use == CHANGES_BACKUP && access(config->ledger_path, F_OK) == 0 &&
        !survey_check_backup(config, err)) {
        return false;
    }
    if (!survey->line.yes || use == READS_LEDGER) {
        ok = ledger_view_open(config, true, &survey->view, err);
        is_empty = survey->view.head.timeline.id[0] == '\0';
        log_set_level(LOG_WARNING);
    } else {
        survey->view.path = mem_text(config->ledger_path);
        log_set_level(LOG_WARNING); /* it tells of a file that is moved away */
        /* A command doesn't serve the standbys' group, and must keep the job until it ends. */
        survey->config->max_poll_interval_ms = config_row("max.poll.interval.ms")->max;
        ok = ledger_topic_open(config, &survey->patience, &survey->ledger_topic, err) &&
             ledger_topic_borrow(survey->ledger_topic, err);
        is_empty = ledger_topic_is_empty(survey->ledger_topic);
    }
    if (ok && is_empty) {
        ledger_topic_warn_of_no_ledger(config);
    }
    log_set_level(LOG_ERROR);
    return ok;
}

void survey_forget(struct survey *survey)
{
    database_admin_free(survey->database_admin);
    shared_offsets_deinit(&survey->shared.offsets);
    ledger_inputs_deinit(&survey->outdated.ahead);
    free(survey->forms);
    free(survey->read_tables);
    range_reader_free(survey->reader);
    survey_forget_topics(survey);
    strlist_deinit(&survey->marked);
    survey_close_ledger(survey);
    answer_reset(&survey->answer);
}

/* A command that finds nothing to do says "start the service", which would stop again. */
static void tell_last_stop(const struct survey *survey)
{
    struct err ignored;
    char *refusal = NULL;

    if (survey->answer.nothing && !survey->line.is_step && survey->ledger != NULL &&
        ledger_last_refusal(survey->ledger, &refusal, &ignored) && refusal != NULL) {
        fprintf(stderr, "The job has stopped for something else. If that isn't fixed yet: %s\n",
                advice_command("mend").text);
    }
    free(refusal);
}

int survey_run(int argc, char **argv, const struct command_line_usage *usage,
               bool (*command)(struct survey *survey, struct err *err))
{
    struct survey survey = {0};
    struct err err = {0};
    int code;
    bool ok;

    command_line_parse(argc, argv, usage, &survey.line);
    ok = survey_open(&survey, &err) && survey_find_ledger(&survey, usage->ledger, &err) &&
         command(&survey, &err);
    if (ok && !survey.answer.is_told) {
        answer_print(&survey.answer, &survey.line, survey.config);
    }
    if (ok) {
        tell_last_stop(&survey);
    }
    code = survey.answer.code;
    survey_forget(&survey);
    ledger_view_close(&survey.view);
    ledger_topic_close(survey.ledger_topic);
    client_free_admins(survey.admin);
    client_reaper_wait();
    config_free(survey.config);
    free(survey.line.offsets);
    free(survey.line.tables);
    return ok ? code : command_line_failed(&err);
}

bool survey_refuse_shared(const struct survey *survey, struct err *err)
{
    return !survey->config->group_share ||
           err_set(err, ERR_DECISION, 0,
                   "several processes share this job, and the offsets of group '%s' say where it "
                   "continues. Stop all processes, set the offsets with kafka-consumer-groups "
                   "--reset-offsets, then: %s",
                   survey->config->group_id, advice_command("reconcile --yes").text);
}

/* ---- the ledger ---- */

void survey_close_ledger(struct survey *survey)
{
    ledger_inputs_deinit(&survey->inputs);
    ledger_outputs_deinit(&survey->outputs);
    batch_deinit(&survey->batch);
    ledger_skipped_deinit(&survey->skipped);
    survey->in_doubt = survey->has_waited = false;
    ledger_close(survey->ledger);
    survey->ledger = NULL;
}

static bool load_rows(struct survey *survey, struct err *err)
{
    ledger_inputs_deinit(&survey->inputs);
    ledger_outputs_deinit(&survey->outputs);
    return ledger_inputs_load(survey->ledger, &survey->inputs, err) &&
           ledger_outputs_load(survey->ledger, &survey->outputs, err);
}

bool survey_open_file(struct survey *survey, struct ledger_options options, struct err *err)
{
    options.locked = ledger_topic_lock(survey->ledger_topic);
    options.read_only &= options.locked == NULL; /* mend previews, and then writes */
    return ledger_open(&options, &survey->ledger, err) &&
           (options.locked == NULL ||
            ledger_topic_follow(survey->ledger_topic, survey->ledger, err));
}

bool survey_open_ledger(struct survey *survey, struct err *err)
{
    const struct ledger_options options = {
        .path = survey->view.path, .job = survey->config->job_name, .read_only = !survey->line.yes};
    bool ran_sql = false;

    if ((survey->ledger == NULL &&
         (!command_line_finds(options.path, err) || !survey_open_file(survey, options, err))) ||
        !ledger_ran_sql(survey->ledger, &ran_sql, err)) {
        return false;
    }
    batch_deinit(&survey->batch);
    survey->stages_batches |= ran_sql;
    return ledger_unsettled(survey->ledger, &survey->batch, &survey->in_doubt, err) &&
           load_rows(survey, err);
}

bool survey_open_ledger_if_any(struct survey *survey, struct err *err)
{
    const char *path = survey->view.path;

    return (survey->config->group_share && path[0] == '/' && access(path, F_OK) != 0 &&
            errno == ENOENT) ||
           survey_open_ledger(survey, err);
}

bool survey_read_ledger(struct survey *survey, struct err *err)
{
    const char *path = survey->view.path;

    return command_line_finds(path, err) && ledger_open_to_read(path, &survey->ledger, err) &&
           load_rows(survey, err);
}

bool survey_ask_skipped(struct survey *survey, struct err *err)
{
    ledger_skipped_deinit(&survey->skipped);
    return ledger_skipped_load(survey->ledger, &survey->skipped, err);
}

bool survey_note_answer(const struct survey *survey, struct err *err)
{
    const char *line = survey->answer.text;
    bool ok = true;

    while (ok && line != NULL && *line != '\0') {
        int size = (int)strcspn(line, "\n");

        ok = ledger_event(survey->ledger, EVENT_OPERATOR, survey->batch.number, survey_wall_ms(),
                          err, "%.*s", size, line);
        line += size + 1; /* each line has its end */
    }
    return ok;
}

int64_t survey_wall_ms(void)
{
    return CLOCK_SYSTEM.wall_ms(NULL);
}

const struct range *survey_range(const struct survey *survey, const char *topic, int32_t partition)
{
    int64_t at = batch_find_range(&survey->batch, topic, partition);

    return at < 0 ? NULL : &survey->batch.ranges[at];
}

int64_t survey_settled_until(const struct survey *survey, const struct ledger_input *input)
{
    const struct range *range = survey_range(survey, input->topic, input->partition);

    return range != NULL && survey->batch.is_staged ? range->from : input->next_offset;
}
