/* oncesink-recover rebuild CONF makes a lost ledger anew, from the group's marks and the
 * headers of the outputs' records. No file may be at its path, but for an unused ledger, which a
 * refused start has left. That one goes into a folder beside it.
 *
 * The new ledger is the same one for everybody: it has the uuid that is in the marks. (Headers only
 * have the first 12 digits. If no mark is left, the other digits are random, which nobody can
 * notice.) It knows the incarnations that were found, numbers go on above all that was found, and
 * positions are those that are proved (evidence.h).
 *
 * How far the outputs are read: with a mark, back to the first batch that the mark accounts for;
 * without one, back to the beginnings of their logs.
 *
 * A SQL pipeline's tables can't be made anew, so such a ledger isn't, either. The exceptions
 * are a job that fills only a database (reconstruct_database.c), and transactional SQL without
 * tables: its marks are exact.
 *
 * What can't come back: past batches, totals, events, and the ledger's copies of records that were
 * set aside. The error topics still have those records. */
#include "recover/commands/reconstruct.h"
#include "recover/survey/outdated.h"

#include "base/advice.h"
#include "job/core/earlier_run.h"
#include "job/core/transaction.h"
#include "protocol/verdicts.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static const struct command_line_usage USAGE = {
    .doc =
        "Recreates a lost ledger, in the place that the settings name, from the group's marks and "
        "from what the outputs hold. CONF is the service's settings file, with topics and "
        "partitioner as they were for the last batches. A file that is there is never written "
        "over.\v"
        "If there is a backup, however old, put it in place and use reconcile: it keeps the "
        "history too. With a SQL pipeline that is the only way, as its tables can't be recreated, "
        "unless it fills only a database, or is transactional and has no tables. Make sure that no "
        "other process works for this "
        "job.\n\n"
        "Without --yes nothing is created. Exit: 0 shown, or done; 64 there is a file in its "
        "place; "
        "75 records still arrive, or no broker answers; 77 it can't be proved, and why; 78 the "
        "settings can't be used.",
    .takes = TAKES_YES,
};

/* Judges input partitions of which neither a mark nor a record tells. If there is a mark at all,
 * they were added after it, and the service reads them from their beginning. */
static bool judge_silent(const struct reconstruct *it, struct err *err)
{
    const struct config *config = it->survey->config;
    const bool lost = it->scan.has_lost;

    for (size_t i = 0; i < it->survey->partitions[SIDE_INPUTS].count && it->mark.batch < 0; i++) {
        const struct evidence_input *input = &it->inputs[i];

        if (input->next >= 0 || input->until >= 0 ||
            (!lost && config->start == CONFIG_START_EARLIEST && config->start_group == NULL)) {
            continue;
        }
        return err_set(err, ERR_DECISION, 0,
                       "the job's position in the input '%s'[%d] can't be proved: the consumer "
                       "group has no offsets from this job, the output topics show no record from "
                       "that partition, and %s. To continue, " EVIDENCE_BEGIN_ANEW,
                       input->topic, (int)input->partition,
                       lost ? "the outputs' logs don't reach back to their beginnings"
                            : "auto.offset.reset isn't earliest",
                       advice_command("restart-from-beginning").text);
    }
    return true;
}

/* ---- transactional SQL without tables ---- */

static bool refuse_marks(const char *why, const struct evidence_input *input, struct err *err)
{
    return err_set(
        err, ERR_DECISION, 0,
        "%s at '%s'[%d]. The output records of SQL don't show which input records they came from, "
        "so the job's position can't be proved. If you have a backup of the ledger, copy the "
        "backup to the ledger's path, then run %s. The job then delivers everything since the "
        "backup again. If you have no backup, " EVIDENCE_BEGIN_ANEW,
        why, input->topic, (int)input->partition, advice_command("reconcile").text,
        advice_command("restart-from-beginning").text);
}

/* A partition without a mark, of a topic that has some, was added later. */
static bool follow_mark(struct reconstruct *it, size_t index, struct err *err)
{
    const struct survey_partition *partition = &it->survey->partitions[SIDE_INPUTS].items[index];
    const struct group_offset *first =
        &survey_find(it->survey, SIDE_INPUTS, partition->topic, 0)->mark;
    const struct mark_text *text = &partition->mark.text;
    struct evidence_input *input = &it->inputs[index];

    if (input->mark_batch < 0) {
        return (input->group < 0 && first->ours) ||
               refuse_marks("the group has no offset from this job", input, err);
    }
    if (text->delivery != DELIVERY_TRANSACTIONAL) {
        return refuse_marks("the group's offset wasn't committed in a transaction", input, err);
    }
    if (input->group > partition->log[OFFSET_LOG_END] &&
        survey_judge_input(partition) != MARK_TOPIC_OTHER) {
        return refuse_marks(
            "the input was recreated or truncated: it ends before the group's offset", input, err);
    }
    if (verdict_mark_is_of_lone_part(text)) {
        return refuse_marks("only a part of the last batch is committed", input, err);
    }
    input->next = input->group;
    return true;
}

/* T5, two readings of the mark: a commit that the lost process has left in flight may move it. */
static bool fence_lost_process(struct reconstruct *it, struct err *err)
{
    struct survey *survey = it->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];

    if (!transaction_end_of(survey->config, survey->config->transactional_id, &survey->patience,
                            err) ||
        !survey_ask_marks(survey, OFFSETS_STABLE, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        const struct group_offset *mark = &inputs->items[i].mark;

        if (mark->offset != it->inputs[i].group ||
            (mark->ours && mark->text.batch > it->mark.batch)) {
            return err_set(
                err, ERR_TEMPORARY, 0,
                "a transaction of the job was committed while this command ran, so the job may "
                "still be running. Stop all processes of the job, then try again");
        }
    }
    return true;
}

static bool conclude_by_marks(struct reconstruct *it, struct err *err)
{
    struct survey *survey = it->survey;
    bool ok = survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_END, err);

    for (size_t i = 0; ok && i < survey->partitions[SIDE_INPUTS].count; i++) {
        ok = follow_mark(it, i, err);
    }
    if (ok && it->scan.evidence.batch > it->mark.batch) {
        ok = refuse_marks("the outputs have a later batch than the group's offsets", &it->inputs[0],
                          err);
    }
    if (!ok || (survey->line.yes && !fence_lost_process(it, err)) ||
        !reconstruct_prove_inputs(it, err)) {
        return false;
    }
    it->result = (struct evidence_result){.batch = it->mark.batch, .settled = it->mark.batch};
    it->unsure_until = it->mark.batch; /* the lost ledger may have retried any dead letter */
    it->verdict = "lost";
    snprintf(it->words, sizeof(it->words),
             "a lost ledger is recreated from the marks: batch %" PRId64 " settled",
             it->mark.batch);
    return true;
}

/* ---- the command ---- */

static bool conclude_lost(struct reconstruct *it, struct err *err)
{
    const struct config *config = it->survey->config;
    const struct runtime runtime = runtime_borrow(config, NULL, it->survey->admin);
    struct earlier_run run = {
        .runtime = &runtime, .metadata = &it->survey->metadata, .patience = &it->survey->patience};

    if (it->survey->database.fills_only_database) {
        return reconstruct_follow_database(it, err);
    }
    if (it->mark.batch < 0 && it->scan.stranger[0] != '\0') {
        return err_set(
            err, ERR_DECISION, 0,
            "%s, but other output records were written by ledger %.12s. The consumer group has no "
            "offsets from this job, so it can't be proved which ledger the job used last. To "
            "continue, see oncesink-recover(8), 'When nothing can be proved'",
            it->scan.stranger, it->scan.uuid);
    }
    if (reconstruct_last_batch(it) == 0 && config->provenance != PROVENANCE_HEADERS &&
        (!outdated_check(it->survey, OUTDATED_BY_OUTPUTS, err) ||
         (it->mark.batch < 0 && !earlier_run_check(&run, err)))) {
        return false;
    }
    if (it->scan.evidence.batch <= 0 && it->mark.batch <= 0 &&
        (!it->survey->stages_batches || config->provenance == PROVENANCE_HEADERS)) {
        it->survey->answer.nothing = true;
        return err_set(err, ERR_DECISION, 0,
                       "group '%s' has no offsets from this job, and the outputs hold no record of "
                       "job '%s': there is nothing to recreate a ledger from; start the service, "
                       "which creates a new ledger",
                       config->group_id, config->job_name);
    }
    if (it->survey->stages_batches && it->survey->partitions[SIDE_INPUTS].count == 0) {
        return err_set(
            err, ERR_DECISION, 0,
            "no input topic exists, so the consumer group's offsets can't show where the job must "
            "continue. Check input.topics and bootstrap.servers, then try again");
    }
    if (it->survey->stages_batches) {
        return conclude_by_marks(it, err);
    }
    if (!reconstruct_conclude(it, 0, err) || !judge_silent(it, err)) {
        return false;
    }
    it->verdict = "lost";
    snprintf(it->words, sizeof(it->words),
             "a lost ledger is recreated from %s: batch %" PRId64 " settled%s",
             it->mark.batch < 0 ? "the outputs, without a mark" : "the marks and the outputs",
             it->result.settled,
             it->result.settled < it->result.batch
                 ? ", and the one after it in doubt: the next start finishes it"
                 : "");
    return true;
}

/* Takes the uuid from the marks; if there is none, the digits that the headers have, and random
 * ones. */
static bool choose_uuid(struct reconstruct *it, struct err *err)
{
    if (it->uuid[0] != '\0') {
        return true;
    }
    if (!ledger_draw_digits(it->uuid, UUID_SIZE, err)) {
        return false;
    }
    memcpy(it->uuid, it->scan.uuid, strlen(it->scan.uuid));
    return true;
}

static bool make_ledger(struct reconstruct *it, struct err *err)
{
    const struct config *config = it->survey->config;
    struct ledger_options options = ledger_file_options(config);

    options.uuid = it->uuid;
    return choose_uuid(it, err) &&
           (it->replaces_file ? ledger_file_move_away(options.path, err)
                              : reconstruct_check_lost(it->survey, err)) &&
           survey_open_file(it->survey, options, err) && reconstruct_apply(it, err) &&
           (!it->writes_marks || survey_write_marks(it->survey, &it->mark, err));
}

/* The lost ledger kept the offsets of a topic that the settings no longer name. */
static void warn_of_unnamed_inputs(const struct reconstruct *it)
{
    const struct survey *survey = it->survey;
    rd_kafka_topic_partition_list_t *list = NULL;
    struct err ignored;

    if (!group_offsets_read_all(survey->admin[SIDE_INPUTS], survey->config->group_id,
                                &survey->patience, &list, &ignored)) {
        return;
    }
    for (int i = 0; i < list->cnt; i++) {
        const rd_kafka_topic_partition_t *item = &list->elems[i];

        if (item->partition == 0 && item->offset >= 0 &&
            survey_find(survey, SIDE_INPUTS, item->topic, 0) == NULL) {
            reconstruct_warn(it,
                             "warning: the group has offsets of '%s', which input.topics doesn't "
                             "have now. The new ledger won't know that topic: if you add it again "
                             "later, records are duplicated or lost. To prevent that, name it for "
                             "this command, with --set input.topics.\n",
                             item->topic);
        }
    }
    rd_kafka_topic_partition_list_destroy(list);
}

static bool conclude_and_warn(struct reconstruct *it, struct err *err)
{
    if (!conclude_lost(it, err)) {
        return false;
    }
    warn_of_unnamed_inputs(it);
    return true;
}

bool run_rebuild(struct survey *survey, bool replaces_file, struct err *err)
{
    struct reconstruct it = {.survey = survey, .is_lost = true, .replaces_file = replaces_file};

    return reconstruct_run(&it, conclude_and_warn, make_ledger, err);
}

static bool rebuild_ledger(struct survey *survey, struct err *err)
{
    const bool yes = survey->line.yes;
    bool replaces_file = false;
    struct err ignored;

    if (!reconstruct_check_lost(survey, err)) {
        survey->line.yes = false; /* the file is only read */
        (void)(survey_open_ledger(survey, &ignored) &&
               reconstruct_is_left_over(survey, &replaces_file, &ignored));
        survey_close_ledger(survey);
        survey->line.yes = yes;
        if (!replaces_file) {
            return false;
        }
    }
    return run_rebuild(survey, replaces_file, err);
}

int cmd_rebuild(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, rebuild_ledger);
}
