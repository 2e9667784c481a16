/* oncesink-recover restart-from-beginning CONF: the job begins anew, as if it had never run. Its
 * inputs go to where auto.offset.reset says, and the tables that its SQL fills are emptied. What is
 * in the output topics stays.
 *
 * The ledger is still the same one, so nobody takes the earlier records for those of the new
 * batches: these have new numbers, and the outputs' places (R6, the place) move behind all that is
 * there. A batch in doubt counts as settled. For what of it may still arrive, a wait (R3, the
 * settle wait) comes first.
 *
 * If the ledger was lost, a new one takes the job over: it writes its mark over the other one's
 * (O2, the mark). */
#include "recover/survey/moved_inputs.h"
#include "recover/survey/old_rows.h"
#include "recover/survey/outdated.h"

#include "job/stage/pipeline.h"
#include "ledger/ledger_database.h"
#include "ledger/ledger_edit.h"
#include "ledger/ledger_scratch.h"
#include "sql/filled_tables.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const struct command_line_usage USAGE = {
    .doc = "Lets the job start over: it reads its inputs again from where auto.offset.reset says, "
           "and the tables that its SQL fills are emptied. What is in the output topics stays, and "
           "comes a second time. If the ledger is lost, a new one takes the job over. FILE is the "
           "job's settings. The service must not run.\v"
           "Without --yes nothing is changed. Exit: 0 shown, or done; 75 the service runs, or no "
           "broker answers; 77 several processes share the job, or a broker doesn't know all "
           "partitions; 65, 78 ledger or settings can't be used.",
    .takes = TAKES_YES,
};

struct restarting {
    struct survey *survey;
    bool is_lost; /* there is no ledger: the survey has one in memory, until a new one is made */
    bool keeps_group; /* it confirms a new job without headers, so group:NAME counts */
    int64_t planned;  /* offsets of the batch in doubt */
    struct filled_tables tables;
    char other[UUID_SIZE]; /* the ledger whose mark the group carries, if it isn't this one; "" */
};

/* ---- looking ---- */

static bool open_ledger(struct restarting *it, struct err *err)
{
    struct survey *survey = it->survey;
    const struct config *config = survey->config;

    it->is_lost = access(survey->view.path, F_OK) != 0 && errno == ENOENT;
    if (it->is_lost) {
        return ledger_scratch_open(survey->view.path, config->job_name, false, &survey->ledger,
                                   err);
    }
    if (!survey_open_ledger(survey, err) || !outdated_ask(survey, err)) {
        return false;
    }
    it->planned = batch_planned(&survey->batch);
    batch_deinit(&survey->batch); /* it is given up, so nobody needs its topics */
    survey->in_doubt = false;
    return true;
}

/* Tables that are there may have other columns than today's text: that is what people change. */
static bool find_tables(struct restarting *it, struct err *err)
{
    const struct config *config = it->survey->config;
    struct ledger *scratch = NULL;
    struct pipeline *pipeline = NULL;
    struct user_sql_text source;
    char *text = NULL;
    bool ok;

    if (!config_stages_batches(config)) {
        return true;
    }
    ok = ledger_scratch_open(it->survey->view.path, config->job_name, false, &scratch, err) &&
         (text = pipeline_text(config, &source, err)) != NULL &&
         filled_tables_drop_changed(scratch, text, err) &&
         pipeline_compile(config, &source, scratch, 0, &pipeline, err) &&
         (pipeline->sql == NULL ||
          filled_tables_find(it->survey->ledger, scratch, pipeline->sql, &it->tables, err));
    for (size_t i = it->tables.count; ledger_identity(it->survey->ledger)->batch == 0 && i-- > 0;) {
        if (!it->tables.items[i].has_changed) { /* without a batch, no row is the job's */
            free(it->tables.items[i].name);
            it->tables.items[i] = it->tables.items[--it->tables.count];
        }
    }
    pipeline_close(pipeline);
    free(text);
    ledger_close(scratch);
    return ok;
}

/* A partition that the topic no longer has is retired. */
static bool is_of_read_topic(const void *, const struct survey_partition *partition)
{
    return partition->is_named && partition->info != NULL && partition->info->partitions > 0;
}

static bool find_beginnings(struct restarting *it, struct err *err)
{
    struct survey *survey = it->survey;
    const struct config *config = survey->config;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];

    it->keeps_group =
        ledger_identity(survey->ledger)->batch == 0 && config->provenance != PROVENANCE_HEADERS;
    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *topic = config->input_topics.items[i];

        if (survey_partitions(survey, SIDE_INPUTS, topic) > 0 &&
            !survey_check_partitions(survey, topic, err)) {
            return false;
        }
    }
    survey_keep(survey, SIDE_INPUTS, is_of_read_topic, NULL);
    if (!survey_ask_first(survey, it->keeps_group, err) ||
        !survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        struct survey_partition *partition = &inputs->items[i];

        partition->to = partition->began;
        partition->begins_anew = true;
        if (partition->mark.offset >= 0 && partition->mark.ours &&
            strcmp(partition->mark.text.uuid, ledger_identity(survey->ledger)->uuid) != 0) {
            memcpy(it->other, partition->mark.text.uuid, UUID_SIZE);
        }
    }
    return true;
}

/* An input that the settings don't name now goes back to where the job began with it: if it is
 * named again, its records are missing in the emptied tables, too. */
static bool unnamed_input_moves(const struct survey *survey, const struct ledger_input *input)
{
    return survey_find(survey, SIDE_INPUTS, input->topic, input->partition) == NULL &&
           input->first_offset < input->next_offset;
}

/* ---- telling ---- */

static void tell_ledger(const struct restarting *it)
{
    struct answer *answer = &it->survey->answer;
    const struct ledger_identity *identity = ledger_identity(it->survey->ledger);
    char *path = command_line_absolute(it->survey->config->ledger_path);

    if (it->is_lost) {
        answer_add(answer, "There is no ledger %s: a new one is created.", path);
    }
    if (it->other[0] != '\0') {
        answer_add(answer,
                   "The job has run with another ledger (%s), and goes on with this one: that one "
                   "can't be used any more.",
                   it->other);
    }
    if (identity->settled < identity->batch) {
        answer_add(answer, "Batch %" PRId64 ", which isn't finished, is given up.",
                   identity->batch);
    }
    free(path);
}

static void tell_inputs_and_tables(const struct restarting *it)
{
    const struct survey_side *inputs = &it->survey->partitions[SIDE_INPUTS];
    bool reads_less = false;

    for (size_t i = 0; i < inputs->count; i++) {
        const struct survey_partition *partition = &inputs->items[i];

        if (partition->input != NULL && partition->input->next_offset != partition->to) {
            answer_add(&it->survey->answer, "%s[%d] goes from offset %" PRId64 " to %" PRId64,
                       partition->topic, (int)partition->partition, partition->input->next_offset,
                       partition->to);
        }
        reads_less |= partition->input != NULL && !partition->is_other &&
                      partition->input->began_offset >= 0 &&
                      partition->to > partition->input->began_offset;
    }
    if (reads_less && it->survey->stages_batches) {
        answer_add(&it->survey->answer,
                   "The job once began at earlier offsets. Those records aren't read again, so an "
                   "emptied table doesn't get their rows back.");
    }
    if (it->survey->config->start_group != NULL && !it->keeps_group) {
        answer_add(&it->survey->answer,
                   "The job begins at the oldest records, not at the offsets of group '%s'. So it "
                   "also reads what that group has read.%s",
                   it->survey->config->start_group,
                   it->survey->config->start_takeover
                       ? " Remove input.start.takeover before you start the job."
                       : "");
    }
    if (it->survey->config->start == CONFIG_START_LATEST) {
        answer_add(&it->survey->answer,
                   "auto.offset.reset is latest, so the job reads no record that its inputs have "
                   "now. To have them read, set it to earliest or to a time for this command.");
    }
    for (size_t i = 0; i < it->tables.count; i++) {
        const struct filled_table *table = &it->tables.items[i];

        answer_add(&it->survey->answer, "The table %s loses its %s rows%s.", table->name,
                   TEXT_NUMBER(table->rows),
                   table->has_changed ? ", and is made anew, as its definition has changed" : "");
    }
    if (it->survey->database.found.written.batch > 0) {
        answer_add(&it->survey->answer,
                   "The tables of the database %s keep their rows. One without a primary key gets "
                   "them a second time, unless you empty it. So does one whose keys get another "
                   "form or hash.",
                   database_admin_name(it->survey->database_admin));
    }
}

static void tell_unnamed_inputs(struct survey *survey)
{
    bool has_one = false;

    for (size_t i = 0; i < survey->inputs.count; i++) {
        const struct ledger_input *input = &survey->inputs.items[i];

        if (unnamed_input_moves(survey, input)) {
            answer_add(&survey->answer,
                       "%s[%d] isn't read now, but also goes from offset %" PRId64 " to %" PRId64,
                       input->topic, (int)input->partition, input->next_offset,
                       input->first_offset);
            has_one = true;
        }
    }
    if (has_one && survey->stages_batches) {
        answer_add(&survey->answer,
                   "If the job reads such a topic again, a table that isn't emptied gets its "
                   "records a second time. Empty that table first.");
    }
}

/* A lost ledger knew how many records the job had sent: the output topics have as many or more. */
static bool count_outputs(struct survey *survey, int64_t *records_out, struct err *err)
{
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];

    if (!survey_ask_span(survey, SIDE_OUTPUTS, OFFSET_LOG_END, err)) {
        return false;
    }
    for (size_t i = 0; i < outputs->count; i++) {
        const int64_t *log = outputs->items[i].log;

        *records_out +=
            outputs->items[i].is_error ? 0 : log[OFFSET_LOG_END] - log[OFFSET_LOG_START];
    }
    return true;
}

/* *has_out: they have records. */
static bool tell_outputs(struct survey *survey, bool *has_out, struct err *err)
{
    struct ledger_figures figures = {0};
    int64_t followed_ms = 0;
    bool is_new;

    if (!ledger_figures(survey->ledger, &figures, err) ||
        !ledger_followed_when(survey->ledger, &followed_ms, err)) {
        return false;
    }
    /* The ledger's totals lack what other ledgers have sent. */
    is_new = ledger_identity(survey->ledger)->batch == 0 || followed_ms > 0 ||
             survey->outdated.signs != 0;
    figures.outputs = is_new ? 0 : figures.outputs;
    if (is_new && !count_outputs(survey, &figures.outputs, err)) {
        return false;
    }
    *has_out = figures.outputs > 0;
    if (figures.outputs > 0) {
        answer_add(&survey->answer,
                   "The output topics keep %s %s records%s. What the job sends again is there "
                   "twice then.",
                   is_new ? "their" : "the", TEXT_NUMBER(figures.outputs),
                   is_new ? "" : " that the job has sent");
    }
    return true;
}

/* The effects of earlier records are gone: those that the job doesn't read again are lost. */
static bool are_effects_gone(const struct restarting *it)
{
    const struct survey *survey = it->survey;
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    bool are_gone = it->tables.count > 0 || survey->database.verdict == ROWS_BEHIND;

    for (size_t i = 0; i < outputs->count; i++) {
        are_gone |= outputs->items[i].is_other && !outputs->items[i].is_error;
    }
    return are_gone;
}

/* `keeps`: outputs or database have records. */
static bool count_records(const struct restarting *it, bool keeps, struct err *err)
{
    struct survey *survey = it->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct answer *answer = &survey->answer;
    const bool is_new = ledger_identity(survey->ledger)->batch == 0;
    const bool knows_ends =
        !is_new && survey->outdated.signs == 0 && !survey->outdated.is_uncounted;
    const bool are_gone = are_effects_gone(it);

    if (!survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_END, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        const struct survey_partition *partition = &inputs->items[i];
        const struct ledger_input *input = is_new || partition->is_other ? NULL : partition->input;
        int64_t next = input == NULL ? 0 : input->next_offset;
        struct ledger_beginning began = {0};

        if (input != NULL && are_gone && !ledger_input_began(survey->ledger, input, &began, err)) {
            return false;
        }
        if (partition->to > (are_gone ? 0 : next)) {
            answer_add(answer,
                       "%s[%d] begins at offset %" PRId64 ": the job doesn't read earlier records.",
                       partition->topic, (int)partition->partition, partition->to);
            answer_count_add(&answer->lost, partition->to - (are_gone ? 0 : next));
        }
        answer->lost.is_unknown |= partition->is_other || began.after_batch > 0;
        if (keeps) {
            answer_count_add(&answer->duplicated,
                             (knows_ends ? next : partition->log[OFFSET_LOG_END]) - partition->to);
        }
        if (partition->partition == 0 && (partition->is_other || is_new)) {
            answer_add(answer, "%s%s was recreated, %s.", is_new ? "If " : "", partition->topic,
                       is_new ? "which a new ledger can't tell, the old topic's records aren't read"
                              : "so the old topic's records aren't read");
            answer->lost.is_unknown = true;
        }
    }
    answer_count_add(&answer->duplicated, keeps && knows_ends ? it->planned : 0);
    return true;
}

/* The job's row knows the topics' ids, also if the ledger is lost, or newer than the database. */
static bool tell_old_rows(struct survey *survey, struct err *err)
{
    struct ledger_inputs then = {0};
    bool ok = survey->database_admin == NULL ||
              database_admin_read_inputs(survey->database_admin, &survey->database, &then, err);

    for (size_t i = 0; ok && i < then.count; i++) {
        const struct ledger_input *input = &then.items[i];
        const struct survey_partition *today = survey_find(survey, SIDE_INPUTS, input->topic, 0);

        if (input->partition == 0 && today != NULL &&
            strcmp(input->topic_id, survey_topic_id(today)) != 0) {
            old_rows_warn(survey, input->topic);
        }
    }
    ledger_inputs_deinit(&then);
    return ok;
}

/* ---- doing it ---- */

static bool put_inputs(const struct survey *survey, struct err *err)
{
    const struct survey_side *named = &survey->partitions[SIDE_INPUTS];
    bool ok = moved_inputs_put(survey, err);

    for (size_t i = 0; ok && i < named->count; i++) {
        const struct survey_partition *partition = &named->items[i];

        ok = ledger_input_put_began(survey->ledger, partition->topic, partition->partition,
                                    partition->to, err);
    }
    for (size_t i = 0; ok && i < survey->inputs.count; i++) {
        struct ledger_input input = survey->inputs.items[i];

        if (unnamed_input_moves(survey, &input)) {
            input.next_offset = input.first_offset;
            input.leader_epoch = -1;
            ok = ledger_input_move(survey->ledger, &input, err) &&
                 ledger_input_put_began(survey->ledger, input.topic, input.partition,
                                        input.next_offset, err);
        }
    }
    return ok;
}

/* All that is in the outputs lies below their places. One that is gone has nothing. */
static bool put_outputs(const struct survey *survey, struct err *err)
{
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    bool ok = true;

    for (size_t i = 0; ok && i < outputs->count; i++) {
        const struct ledger_output output =
            survey_output(&outputs->items[i], outputs->items[i].log[OFFSET_LOG_END]);

        ok = outputs->items[i].output == NULL || ledger_output_move(survey->ledger, &output, err);
    }
    return ok;
}

static bool put_all(struct survey *survey, const void *arg, struct err *err)
{
    const struct restarting *it = arg;

    return ledger_begin_anew(survey->ledger, err) && put_inputs(survey, err) &&
           put_outputs(survey, err) &&
           ledger_database_put(survey->ledger, &(struct rows_written){0}, err) &&
           filled_tables_empty(survey->ledger, &it->tables, err) &&
           survey_take_cluster(survey, SIDE_INPUTS, err) &&
           survey_take_cluster(survey, SIDE_OUTPUTS, err) &&
           ledger_event(survey->ledger, EVENT_OPERATOR, 0, survey_wall_ms(), err,
                        "the job begins anew%s%s",
                        it->other[0] == '\0' ? "" : ", and takes over from ledger ", it->other);
}

/* Marks name a ledger and a start, so a new ledger gets both first. */
static bool name_start(const struct restarting *it, struct err *err)
{
    struct survey *survey = it->survey;
    char start[INCARNATION_SIZE];

    if (it->is_lost) {
        survey_close_ledger(survey);
        if (!survey_open_file(survey, ledger_file_options(survey->config), err)) {
            return false;
        }
    }
    return ledger_identity(survey->ledger)->incarnation[0] != '\0' ||
           (ledger_draw_digits(start, sizeof(start), err) && ledger_begin(survey->ledger, err) &&
            ledger_finish(survey->ledger,
                          ledger_learn_incarnation(survey->ledger, start, survey_wall_ms(), err),
                          err));
}

static bool begin_anew(const struct restarting *it, struct err *err)
{
    const struct move move = {
        .marks = MARKS_SETTLED, .row = ROW_DELETED, .put = put_all, .arg = it};

    survey_settle(it->survey);
    return survey_ask_log(it->survey, SIDE_OUTPUTS, OFFSET_LOG_END, err) && name_start(it, err) &&
           moved_inputs_write(it->survey, &move, err);
}

static bool restart_job(struct survey *survey, struct err *err)
{
    struct restarting it = {.survey = survey};
    bool has_records = false;
    bool ok = survey_refuse_shared(survey, err) && open_ledger(&it, err) &&
              survey_ask_topics_for(survey, ON_ANY_CLUSTER, err) && find_beginnings(&it, err) &&
              find_tables(&it, err) && survey_ask_database(survey, false, err);

    if (ok) {
        tell_ledger(&it);
        tell_inputs_and_tables(&it);
        tell_unnamed_inputs(survey);
        ok = tell_outputs(survey, &has_records, err) && tell_old_rows(survey, err) &&
             count_records(&it, has_records || survey->database.found.written.batch > 0, err) &&
             (it.is_lost || survey_tell_unsent(survey, 0, err)) &&
             (!survey->line.yes || begin_anew(&it, err));
    }
    filled_tables_deinit(&it.tables);
    return ok;
}

int cmd_restart_from_beginning(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, restart_job);
}
