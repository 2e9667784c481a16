/* oncesink-recover forget CONF --input TOPIC: an input topic was deleted and recreated, and the
 * job shall read the new one from its beginning.
 *
 * The topic's offsets in the ledger begin anew, and partitions that it lacks are retired. All
 * others stay. If a batch in doubt had records of the old topic, they are taken out of its plan:
 * what it hadn't delivered of them is gone with the topic. If it had no others, it is settled. But
 * a staged batch is finished by the service first.
 *
 * A shared job's database is reset in the same way, and needs no ledger for that. Its members write
 * the group's offsets themselves. Other shared jobs need none either: their marks tell. */
#include "recover/commands/reconcile_shared.h"
#include "recover/survey/moved_inputs.h"
#include "recover/survey/old_rows.h"
#include "recover/survey/outdated.h"
#include "recover/survey/shared_database.h"

#include "config/config_inputs.h"
#include "ledger/ledger_retry.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

static const struct command_line_usage USAGE = {
    .doc =
        "Lets the job read an input topic from its beginning, after the topic was deleted and "
        "recreated. The job's other topics go on where they are. CONF is the service's "
        "settings file. The service must not run.\v"
        "Without --yes nothing is changed. Exit: 0 shown, or done; 64 the job has never read the "
        "topic; 75 the service runs, or no broker answers; 77 the topic must be fixed first; 65, "
        "78 ledger or settings can't be used.",
    .takes = TAKES_YES | TAKES_INPUT,
};

/* The ledger may have some partitions of the new topic already. */
static bool is_old(const void *arg, const struct survey_partition *partition)
{
    const struct survey *survey = arg;
    const char *id = survey_topic_id(partition);

    return partition->input != NULL && strcmp(partition->topic, survey->line.input) == 0 &&
           (id[0] == '\0' || strcmp(id, partition->input->topic_id) != 0);
}

/* Keeps the partitions that are forgotten: none if it is still the topic that the job has read. */
static bool find_old(struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const char *topic = survey->line.input;
    int32_t partitions = survey_partitions(survey, SIDE_INPUTS, topic);
    int32_t known = (int32_t)ledger_inputs_count(&survey->inputs, topic);

    survey_keep(survey, SIDE_INPUTS, is_old, survey);
    if (known == 0 && !survey->config->group_share) {
        return err_set(err, ERR_USAGE, 0, "the job has never read a topic '%s'", topic);
    }
    if (partitions == 0 && !config_inputs_has(survey->config, topic)) {
        return err_set(err, ERR_DECISION, 0,
                       "input.topics doesn't have '%s', so the job doesn't read that topic. Add it "
                       "to input.topics first, then try again",
                       topic);
    }
    if (!survey_check_partitions(survey, topic, err)) {
        return false;
    }
    if (survey->batch.is_staged && survey->partitions[SIDE_INPUTS].count > 0) {
        return err_set(err, ERR_DECISION, 0,
                       "batch %" PRId64 " is in doubt (unfinished): start the service first, which "
                       "finishes the batch and stops again; then try again",
                       survey->batch.number);
    }
    if (!survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_START, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        inputs->items[i].to = inputs->items[i].log[OFFSET_LOG_START];
        inputs->items[i].is_other = true; /* the person says so, if the brokers don't */
        inputs->items[i].begins_anew = true;
    }
    return true;
}

/* A lone job's marks are replaced, or a rebuilt ledger would forget the topic once more. Not if the
 * ledger is stale: they show the job that it is. */
static enum move_marks marks_after(const struct survey *survey)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const bool is_newest = survey->outdated.signs == 0;
    bool has_mark = false;

    for (size_t i = 0; i < inputs->count; i++) {
        has_mark |= inputs->items[i].mark.ours;
    }
    if (ledger_identity(survey->ledger)->batch_by_mark ||
        (is_newest && survey->config->delivery == DELIVERY_TRANSACTIONAL)) {
        return MARKS_TRANSACTIONAL;
    }
    return is_newest && has_mark ? MARKS_SETTLED : MARKS_KEPT;
}

/* A retry that still waits would write its rows with the old offsets. */
static bool put_forgotten(struct survey *survey, const void *, struct err *err)
{
    const bool has_old_offsets = !survey->config->group_share &&
                                 survey->partitions[SIDE_INPUTS].items[0].is_there &&
                                 old_rows_compare_offsets(survey, survey->line.input);
    int64_t count = 0;
    bool ok =
        moved_inputs_put(survey, err) &&
        (!has_old_offsets || ledger_retry_cancel(survey->ledger, survey->line.input, &count, err));

    if (count > 0) {
        answer_add(&survey->answer,
                   "Dead letters of the old topic that waited for a retry: %" PRId64
                   ". They stay set aside, since they could replace rows of the new one.",
                   count);
    }
    return ok && survey_take_cluster(survey, SIDE_INPUTS, err) && survey_note_answer(survey, err);
}

/* *is_old_out: the ledger has read the old topic. */
static bool look_in_ledger(struct survey *survey, bool *is_old_out, struct err *err)
{
    if (!survey_open_ledger(survey, err) || !survey_ask_topics_for(survey, ON_ANY_CLUSTER, err) ||
        !find_old(survey, err)) {
        return false;
    }
    *is_old_out = survey->partitions[SIDE_INPUTS].count > 0;
    return true;
}

/* A ledger that knows only vanished partitions of the old topic has read the new one already. */
static bool check_ledger(struct survey *survey, struct err *err)
{
    if (!outdated_ask(survey, err) || (!survey->outdated.is_group_unasked &&
                                       !survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err))) {
        return false;
    }
    outdated_tell(survey);
    return !survey->partitions[SIDE_INPUTS].items[0].is_there ||
           old_rows_check(survey, survey->line.input, err);
}

static bool tell_forgotten(struct survey *survey, struct err *err)
{
    const char *topic = survey->line.input;
    int32_t partitions = survey_partitions(survey, SIDE_INPUTS, topic);
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    bool has_moved = false;

    if (!survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_START, err)) {
        return false;
    }
    answer_add(&survey->answer,
               "%s was recreated: the job reads it from its beginning, and goes on with its "
               "other topics.%s The old topic's unread records are lost.",
               topic,
               survey->stages_batches
                   ? " The tables keep what the old topic's records have changed."
                   : "");
    survey->answer.lost.is_unknown = true;
    for (size_t i = 0; i < inputs->count; i++) {
        const int64_t start = inputs->items[i].log[OFFSET_LOG_START];

        if (start > 0 && strcmp(inputs->items[i].topic, topic) == 0) {
            answer_add(&survey->answer,
                       "%s[%d] has already lost its records before offset %" PRId64 ".", topic,
                       (int)inputs->items[i].partition, start);
            answer_count_add(&survey->answer.lost, start);
        }
    }
    if (partitions < (int32_t)ledger_inputs_count(&survey->inputs, topic)) {
        answer_add(&survey->answer,
                   "It has only %d partitions now, and the job forgets the others.",
                   (int)partitions);
    }
    if (survey->ledger != NULL && !survey_has_moved(survey, SIDE_INPUTS, &has_moved, err)) {
        return false;
    }
    if (has_moved) {
        answer_add(&survey->answer,
                   "It is on another cluster now. Copies of records that the job has read are "
                   "duplicated, unless you skip them before its start: oncesink-recover(8), "
                   "'A move to another cluster'.");
        survey->answer.duplicated.is_unknown = true;
    }
    return true;
}

static bool forget_topic(struct survey *survey, struct move *move, struct err *err)
{
    const bool is_shared = survey->config->group_share;
    const bool has_database = config_shares_database(survey->config);
    bool in_group = false;
    bool in_ledger = false;

    if ((has_database && !shared_forget(survey, &move->offsets, err)) ||
        ((!is_shared || access(survey->view.path, F_OK) == 0) &&
         !look_in_ledger(survey, &in_ledger, err))) {
        return false;
    }
    if (is_shared && !has_database &&
        (!reconcile_shared_forget(survey, in_ledger, &in_group, err) ||
         (in_ledger && !look_in_ledger(survey, &in_ledger, err)))) {
        return false;
    }
    if (in_ledger && !is_shared && !check_ledger(survey, err)) {
        return false;
    }
    survey->answer.must_decide = true;
    survey->answer.nothing = move->offsets.count == 0 && !in_ledger && !in_group;
    if (survey->answer.nothing) {
        answer_add(&survey->answer, "%s is still the topic that the job has read.",
                   survey->line.input);
        return true;
    }
    move->marks = is_shared ? MARKS_KEPT : marks_after(survey);
    move->put = in_ledger ? put_forgotten : NULL;
    return tell_forgotten(survey, err) &&
           (!survey->line.yes || moved_inputs_write(survey, move, err));
}

bool run_forget(struct survey *survey, struct err *err)
{
    struct move move = {.forgotten = survey->line.input};
    bool ok = forget_topic(survey, &move, err);

    shared_offsets_deinit(&move.offsets);
    return ok;
}

int cmd_forget(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, run_forget);
}
