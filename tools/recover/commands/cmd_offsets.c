/* oncesink-recover offsets: prints how far the job has filled its database, for the connector that
 * goes on from there. It changes nothing.
 *
 *     no process runs → the job's row is locked → its offsets → the topics' ids → the answer
 *
 * The database commits rows and offsets together (D1, one transaction). So a batch in doubt
 * counts exactly if the database has it. */
#include "recover/survey/survey.h"

#include "base/advice.h"
#include "ledger/ledger_retry.h"

#include <inttypes.h>

static bool offsets_refuse_topic(const char *topic, struct err *err)
{
    return err_set(err, ERR_DECISION, 0,
                   "input '%s' was deleted and recreated, so the job's offsets don't apply to the "
                   "new topic. Run this command, then run the job once more: %s",
                   topic, advice_command("forget --input %s", topic).text);
}

/* This and the next set `to` of each input that the job has begun, and count the dead letters. */
static bool offsets_find_alone(struct survey *survey, int64_t *waiting_out, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];

    if (!survey_open_ledger(survey, err) || !survey_ask_topics(survey, err)) {
        return false;
    }
    survey_keep(survey, SIDE_INPUTS, survey_is_read, NULL);
    for (size_t i = 0; i < inputs->count; i++) {
        if (inputs->items[i].is_other) {
            return offsets_refuse_topic(inputs->items[i].topic, err);
        }
    }
    if (!database_admin_await_commits(survey->database_admin, err) ||
        !survey_ask_database(survey, false, err) || !survey_ask_sql(survey, err) ||
        !survey_check_database(survey, err) || !survey_follow_database(survey, err) ||
        !survey_ask_skipped(survey, err)) {
        return false;
    }
    /* Only the ledger knows of a jump before the first batch. */
    for (size_t i = 0; i < inputs->count; i++) {
        struct survey_partition *input = &inputs->items[i];

        if (input->is_other) {
            return err_set(err, ERR_DECISION, 0,
                           "the input topic '%s' was recreated, and the offsets in the database "
                           "still belong to the old topic. Start the job, let the job write a "
                           "batch from the new topic, and stop the job; then try again",
                           input->topic);
        }
        input->to =
            ledger_skipped_pass(&survey->skipped, input->topic, input->partition, input->to);
    }
    return ledger_retry_count_waiting(survey->ledger, waiting_out, err);
}

static bool offsets_find_shared(struct survey *survey, int64_t *waiting_out, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const struct database_shared *state = &survey->shared;
    size_t members;

    /* Reading the marks waits for the group's coordinator, and shows a missing permission. */
    if (!survey_ask_topics(survey, err) || !survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err) ||
        !survey_ask_members(survey, SIDE_INPUTS, survey->config->group_id, &members, err)) {
        return false;
    }
    if (members > 0) {
        return err_set(
            err, ERR_TEMPORARY, 0,
            "group '%s' has members: stop all processes of the job, wait %d seconds, then try "
            "again. A stopped process stays a member until session.timeout.ms has passed",
            survey->config->group_id, (int)(survey->config->session_timeout_ms / 1000) + 1);
    }
    if (!database_admin_await_commits(survey->database_admin, err) ||
        !survey_ask_shared(survey, err)) {
        return false;
    }
    if (!state->job.is_shared && state->job.written.batch > 0) {
        return err_set(err, ERR_DECISION, 0,
                       "these settings have group.share = true, but the job's last run had "
                       "group.share = false: try again with --set group.share=false");
    }
    survey_keep(survey, SIDE_INPUTS, survey_is_read, NULL);
    for (size_t i = 0; i < inputs->count; i++) {
        struct survey_partition *input = &inputs->items[i];
        const struct shared_offset *row =
            shared_offsets_find(&state->offsets, input->topic, input->partition);

        if (row != NULL && shared_offset_is_of_other_topic(row, survey_topic_id(input))) {
            return offsets_refuse_topic(input->topic, err);
        }
        input->to = row == NULL ? -1 : row->next_offset;
    }
    *waiting_out = state->entries.waiting;
    return true;
}

/* A connector that has gone on in the same tables must not be set back (I8, the second writer). */
static bool offsets_compare_with_group(struct survey *survey, struct err *err)
{
    const struct config *config = survey->config;
    rd_kafka_topic_partition_list_t *list;

    if (config->start_group == NULL) {
        return true;
    }
    if (!group_offsets_read_all(survey->admin[SIDE_INPUTS], config->start_group, &survey->patience,
                                &list, err)) {
        return !config->start_takeover; /* without the setting, only a warning is lost */
    }
    for (int i = 0; i < list->cnt; i++) {
        const rd_kafka_topic_partition_t *theirs = &list->elems[i];
        struct survey_partition *input =
            survey_find(survey, SIDE_INPUTS, theirs->topic, theirs->partition);

        if (input == NULL || input->to < 0 || theirs->offset <= input->to) {
            continue;
        }
        fprintf(stderr,
                "Group '%s' is at offset %" PRId64 " of %s[%d], and the job at %" PRId64 ". %s.\n",
                config->start_group, theirs->offset, input->topic, (int)input->partition, input->to,
                config->start_takeover ? "The group keeps its offset"
                                       : "The group will read the records between again");
        if (config->start_takeover) {
            input->to = theirs->offset;
        }
    }
    rd_kafka_topic_partition_list_destroy(list);
    return true;
}

static bool run_offsets(struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    int64_t waiting = 0;
    bool ok;

    if (survey->config->database == NULL) {
        return err_set(err, ERR_USAGE, 0, "this command is for a job with output.database");
    }
    survey->database_admin = database_admin_new(survey->config, survey->patience);
    ok = survey->config->group_share ? offsets_find_shared(survey, &waiting, err)
                                     : offsets_find_alone(survey, &waiting, err);
    if (!ok || !offsets_compare_with_group(survey, err)) {
        return false;
    }
    survey_keep(survey, SIDE_INPUTS, survey_has_to, NULL);
    if (inputs->count == 0) {
        return err_set(err, ERR_DECISION, 0,
                       "the job has no offsets to hand over to Kafka Connect. Check that job.name "
                       "and output.database are right. If the job has never run, resume the sink "
                       "connector without changing the connector's offsets");
    }
    if (waiting > 0) {
        fprintf(stderr,
                "Dead letters that wait for a retry: %" PRId64
                ". The connector reads none that is before these offsets.\n",
                waiting);
    }
    printf("{\"offsets\":[");
    for (size_t i = 0; i < inputs->count; i++) {
        const struct survey_partition *input = &inputs->items[i];

        printf("%s\n{\"partition\":{\"kafka_topic\":\"%s\",\"kafka_partition\":%d},"
               "\"offset\":{\"kafka_offset\":%" PRId64 "}}",
               i == 0 ? "" : ",", input->topic, (int)input->partition, input->to);
    }
    printf("\n]}\n");
    survey->answer.is_told = true;
    return true;
}

int cmd_offsets(int argc, char **argv)
{
    static const struct command_line_usage USAGE = {
        .doc = "Prints the offsets that output.database has committed, so that a connector can go "
               "on there. Changes nothing.\vFILE is the job's settings. The job must be stopped.",
        .takes = TAKES_CONNECT,
        .ledger = READS_LEDGER,
    };

    return survey_run(argc, argv, &USAGE, run_offsets);
}
