/* What the survey asks of the database of output.database. */
#include "recover/survey/survey.h"

#include "base/advice.h"
#include "job/stage/pipeline.h"
#include "ledger/ledger_database.h"
#include "ledger/ledger_edit.h"
#include "ledger/ledger_retry.h"
#include "ledger/ledger_scratch.h"
#include "recover/survey/old_rows.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* Without a ledger, a new one stands for it. */
static bool open_scratch(const struct survey *survey, struct ledger **scratch_out, struct err *err)
{
    return ledger_scratch_open(survey->ledger != NULL ? survey->view.path : "",
                               survey->config->job_name, false, scratch_out, err);
}

bool survey_ask_database(struct survey *survey, bool beside, struct err *err)
{
    struct ledger *scratch = NULL;
    bool ok;

    if (survey->config->database == NULL || survey->config->group_share) {
        return true;
    }
    if (survey->database_admin == NULL) {
        survey->database_admin = database_admin_new(survey->config, survey->patience);
    }
    ok = (survey->ledger != NULL || open_scratch(survey, &scratch, err)) &&
         database_admin_ask(survey->database_admin,
                            survey->ledger != NULL ? survey->ledger : scratch, beside,
                            &survey->database, err);
    ledger_close(scratch);
    /* No ledger can be mended by a row that says nothing of the offsets. */
    return ok && (!survey->database.found.is_shared || survey_check_database(survey, err));
}

bool survey_ask_shared(struct survey *survey, struct err *err)
{
    if (survey->database_admin == NULL) {
        survey->database_admin = database_admin_new(survey->config, survey->patience);
    }
    shared_offsets_deinit(&survey->shared.offsets);
    survey->shared = (struct database_shared){0};
    return database_admin_ask_shared(survey->database_admin, &survey->shared, err);
}

bool survey_ask_sql(struct survey *survey, struct err *err)
{
    struct ledger *scratch = NULL;
    struct pipeline *pipeline = NULL;
    const struct config *config = survey->config;
    bool ok = config->database == NULL || (open_scratch(survey, &scratch, err) &&
                                           pipeline_open(config, scratch, 0, &pipeline, err));

    survey->database.fills_only_database = pipeline != NULL && pipeline_is_for_database(pipeline);
    free(survey->read_tables);
    survey->read_tables =
        pipeline == NULL || pipeline->sql == NULL ? NULL : user_sql_read_tables(pipeline->sql);
    pipeline_close(pipeline);
    ledger_close(scratch);
    return ok;
}

bool survey_tell_unsent(struct survey *survey, int64_t after_batch, struct err *err)
{
    int64_t count = 0;
    bool ok = ledger_retry_count_unsent(survey->ledger, after_batch, &count, err);

    if (count > 0) {
        fprintf(stderr,
                "This deletes bad records that no dead-letter topic has: %" PRId64
                " of the view set_aside_records. Only those come back that the job reads again. To "
                "save them, make a backup first.\n",
                count);
    }
    return ok;
}

bool survey_tell_retried(struct survey *survey, int64_t after_batch, struct err *err)
{
    char *records = NULL;
    int64_t again = 0;
    bool ok = ledger_database_retried(survey->ledger, after_batch, &records, err) &&
              ledger_database_count_retried(survey->ledger, after_batch,
                                            survey->database.found.written.batch, &again, err);

    answer_count_add(&survey->answer.duplicated, again);
    if (records != NULL) {
        fprintf(stderr,
                "Later batches have retried records, whose rows aren't written again by this. They "
                "are in a dead-letter topic, and this retries all that waits there: %s%s\n",
                advice_command("retry").text, records);
    }
    free(records);
    return ok;
}

bool survey_check_database(const struct survey *survey, struct err *err)
{
    return survey->database_admin == NULL ||
           database_progress_check(&survey->database, survey->config, survey->ledger,
                                   database_admin_name(survey->database_admin), err);
}

/* The database was restored to before a `forget`. So all of today's topic is missing there, and the
 * old topic's rows are as they were before. */
static bool follow_forgotten_input(struct survey *survey, struct survey_partition *partition,
                                   struct err *err)
{
    if (partition->began < 0) {
        partition->began = partition->log[OFFSET_LOG_START];
    }
    partition->to = partition->began;
    survey->answer.lost.is_unknown = true;
    if (partition->partition > 0) {
        return true;
    }
    fprintf(stderr,
            "%s was recreated after the database's last batch. The job reads the new topic "
            "again, but the old one's later records are lost.\n",
            partition->topic);
    return old_rows_check(survey, partition->topic, err);
}

/* `then`: the partition as the database has it. */
static bool follow_known_input(struct survey *survey, struct survey_partition *partition,
                               const struct ledger_input *then, struct err *err)
{
    const char *id = survey_topic_id(partition);
    const bool is_deleted =
        then->topic_id[0] != '\0' && id[0] != '\0' && strcmp(then->topic_id, id) != 0;

    if (is_deleted && partition->input != NULL && !partition->is_other &&
        survey->database.verdict == ROWS_BEHIND) {
        return follow_forgotten_input(survey, partition, err);
    }
    partition->is_other = is_deleted;
    partition->to = then->next_offset;
    if (then->began_offset >= 0) {
        partition->began = then->began_offset;
    }
    return true;
}

/* The database has no row of the partition, so it begins where it did. */
static bool follow_new_input(struct survey *survey, struct survey_partition *partition,
                             struct err *err)
{
    bool is_marked =
        partition->input == NULL && partition->mark.ours && partition->mark.offset >= 0;
    struct ledger_beginning began = {0};

    if (partition->input != NULL && survey->database.verdict == ROWS_BEHIND &&
        !ledger_input_began(survey->ledger, partition->input, &began, err)) {
        return false;
    }
    if (began.after_batch > survey->database.found.written.batch) {
        return follow_forgotten_input(survey, partition, err);
    }
    if (is_marked && partition->mark.text.batch <= survey->database.found.written.batch) {
        partition->began = partition->mark.offset;
    }
    partition->to = partition->began;
    if (partition->began < 0 && (partition->input != NULL || is_marked)) {
        partition->to = partition->log[OFFSET_LOG_START];
        fprintf(stderr,
                "Nothing tells where the job began to read %s[%d]. So that no row is missing, it "
                "goes back to the first record there, at offset %" PRId64 ".\n",
                partition->topic, (int)partition->partition, partition->to);
    }
    return true;
}

bool survey_follow_database(struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct ledger_inputs then = {0};
    bool ok = survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_START, err) &&
              database_admin_read_inputs(survey->database_admin, &survey->database, &then, err);

    for (size_t i = 0; ok && i < inputs->count; i++) {
        struct survey_partition *partition = &inputs->items[i];
        int64_t at = ledger_inputs_find(&then, partition->topic, partition->partition);

        partition->began = partition->input == NULL ? -1 : partition->input->began_offset;
        ok = at >= 0 ? follow_known_input(survey, partition, &then.items[at], err)
                     : follow_new_input(survey, partition, err);
    }
    ledger_inputs_deinit(&then);
    return ok;
}
