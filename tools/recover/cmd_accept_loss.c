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
 * check). */
#include "recover/losses.h"
#include "recover/moved_inputs.h"

#include "ledger/ledger_database.h"
#include "ledger/ledger_edit.h"

#include <inttypes.h>
#include <stdlib.h>

static const struct command_line_usage USAGE = {
    .doc =
        "Lets the job go on after Kafka has deleted input records before the job read them. Or "
        "after an output has lost records that Kafka had acknowledged: its log was truncated by an "
        "unclean leader election, or its topic was deleted and created again; replay sends those "
        "again. Or after a database has lost batches. The next loss stops the job again. CONF is "
        "the service's settings file. The "
        "service must not run.\v"
        "Without --yes nothing is changed. Exit: 0 shown, or done; 75 the service runs, or no "
        "broker answers; 77 an output isn't there; 65, 78 ledger or settings can't be used.",
    .takes = TAKES_YES,
};

/* ---- outputs ---- */

/* The ledger's offsets don't show what only the group's mark knows. */
static bool find_outputs(struct survey *survey, struct losses *losses, struct err *err)
{
    if (!losses_find(survey, losses, "The job goes on without these records.", err)) {
        return false;
    }
    if (survey->partitions[SIDE_OUTPUTS].count > 0 && survey->in_doubt &&
        survey->batch.definition.delivery == DELIVERY_TRANSACTIONAL) {
        answer_add(&survey->answer,
                   "If batch %" PRId64 " has committed records there, they aren't sent again "
                   "either.",
                   survey->batch.number);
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
 * what a staged batch has read of the old one. */
static bool is_needed(const void *arg, const struct survey_partition *partition)
{
    return partition->input != NULL && partition->is_there &&
           (staged_range(arg, partition) != NULL || (partition->is_named && !partition->is_other));
}

static bool is_lost(const void *arg, const struct survey_partition *partition)
{
    (void)arg;
    return partition->until > partition->from && partition->until > partition->input->lost_until;
}

/* Keeps the inputs that have lost records [from, until). */
static bool find_inputs(struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    char from[NUMBER_SIZE];
    char until[NUMBER_SIZE];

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
        if (range != NULL && partition->until < range->until &&
            (partition->is_other || partition->to < range->until)) {
            partition->until = range->until; /* others are there now */
        }
    }
    survey_keep(survey, SIDE_INPUTS, is_lost, NULL);
    for (size_t i = 0; i < inputs->count; i++) {
        const struct survey_partition *partition = &inputs->items[i];

        answer_add(&survey->answer,
                   "%s[%d] has lost its records from offset %s to %s. The job goes on without "
                   "those that it still needs.",
                   partition->topic, (int)partition->partition, text_number(partition->from, from),
                   text_number(partition->until - 1, until));
    }
    return true;
}

/* ---- the database ---- */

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
    }
    return true;
}

/* ---- the command ---- */

static bool put_losses(const struct survey *survey, const struct losses *of_outputs,
                       struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    bool ok = ledger_begin(survey->ledger, err) && losses_accept(survey, of_outputs, err) &&
              (survey->database.verdict != ROWS_BEHIND ||
               ledger_database_accept_loss(survey->ledger, &survey->database.found.written, err));

    for (size_t i = 0; ok && i < inputs->count; i++) {
        const struct survey_partition *partition = &inputs->items[i];

        ok = ledger_input_loss_accept(survey->ledger, partition->topic, partition->partition,
                                      partition->until, err);
    }
    return ledger_finish(survey->ledger, ok, err);
}

bool run_accept_loss(struct survey *survey, struct err *err)
{
    struct losses losses = {0};
    bool ok = find_outputs(survey, &losses, err) && find_inputs(survey, err) &&
              find_batches(survey, err) && (!survey->line.yes || put_losses(survey, &losses, err));

    free(losses.items);
    if (ok) {
        survey->nothing = survey->answer.text == NULL;
        survey->must_decide = true;
    }
    return ok;
}

int cmd_accept_loss(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, run_accept_loss);
}
