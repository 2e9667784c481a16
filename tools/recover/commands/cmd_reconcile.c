/* oncesink-recover reconcile CONF brings a ledger up to what is proved to be delivered. It
 * is for a ledger that the service has refused (exit 77). There are four cases:
 *
 *     stale    A batch above the ledger's was delivered: the ledger is a restored backup or an old
 *              copy, or has lost its newest part. Numbers, positions and incarnations are taken
 *              over. If no mark proves that the last batch is complete, it becomes a batch in doubt
 *              (evidence.h says why).
 *     copy     A copy of this ledger has run. If all that it delivered is below the ledger's
 *              positions, its incarnations become known.
 *     moved    Transactional mode only: somebody moved the group's offsets, which decide in that
 *              mode. The marks are written again. In idempotent mode the service does that by
 *              itself.
 *     right    There is nothing to do: the service can start.
 *
 * With a SQL pipeline a ledger that is stale, or has a copy, keeps its offsets: its tables belong
 * to them, and can't be brought up to date from the outputs. Batches go on with numbers that nobody
 * has used. What was delivered meanwhile is delivered again.
 *
 * A job that fills nothing but its database goes on where that is, whichever of the two is older.
 *
 * A job that several processes share has its truth in the group: see reconcile_shared.h.
 *
 * Nothing that was delivered is taken back. What two processes have both written stays there
 * twice. */
#include "base/advice.h"
#include "recover/commands/reconcile_shared.h"
#include "recover/commands/reconstruct.h"
#include "recover/survey/outdated.h"

#include "job/core/earlier_run.h"
#include "job/core/ownership.h"

#include <inttypes.h>
#include <stdio.h>

static const struct command_line_usage USAGE = {
    .doc =
        "Compares the ledger with the group's marks and with what the outputs hold, and brings "
        "it up to what is proved to be delivered. CONF is the service's settings file, with "
        "topics and partitioner as they were for the last batches. The service must not run.\v"
        "For the refusals 'the ledger is stale', 'a copy of this ledger has run', and, in "
        "transactional mode, 'somebody moved it'. Make sure first that no other process works "
        "for this job: with the wrong ledger on another machine both would write.\n\n"
        "With a SQL pipeline the ledger keeps its offsets, since its tables belong to them: what "
        "was delivered since comes a second time. A job that fills only a database goes on where "
        "that is.\n\n"
        "If several processes share the job, its group says where it goes on. Somebody else may "
        "have set offsets there: the job goes on at these, or, with --to-last-copied, after the "
        "last record that it has copied.\n\n"
        "Without --yes nothing is changed. Exit: 0 shown, or done; 75 the service runs, records "
        "still arrive, or no broker answers; 77 it can't be proved, and why; 65, 78 ledger or "
        "settings can't be used.",
    .takes = TAKES_YES | TAKES_LAST_COPIED,
    .ledger = CHANGES_BACKUP,
};

static int64_t settled_batch(const struct reconstruct *it)
{
    return ledger_identity(it->survey->ledger)->settled;
}

static bool conclude_stale(struct reconstruct *it, struct err *err)
{
    int64_t settled = settled_batch(it);

    if (!reconstruct_conclude(it, settled, err)) {
        return false;
    }
    it->verdict = "stale";
    snprintf(it->words, sizeof(it->words),
             "the ledger is stale: it had settled batch %" PRId64 ", and batch %" PRId64
             " was delivered meanwhile; brought up to batch %" PRId64 " settled%s",
             settled, it->result.batch, it->result.settled,
             it->result.settled < it->result.batch
                 ? ", and the one after it in doubt: the next start finishes it"
                 : "");
    return true;
}

/* ---- not stale ---- */

/* A copy may only have delivered what this ledger has delivered, too. */
static bool check_copy(const struct reconstruct *it, bool copy, struct err *err)
{
    for (size_t i = 0; i < it->survey->partitions[SIDE_INPUTS].count; i++) {
        const struct evidence_input *input = &it->inputs[i];
        const struct range *range = survey_range(it->survey, input->topic, input->partition);
        const struct evidence_source *source =
            evidence_find(&it->scan.evidence, input->topic, input->partition);
        int64_t ours = range != NULL ? range->until : input->ledger;
        int64_t theirs = source == NULL ? -1 : source->unknown + 1;

        if (copy && input->mark_batch >= 0 && input->group > theirs) {
            theirs = input->group;
        }
        if (theirs > ours) {
            return err_set(err, ERR_DECISION, 0,
                           "a copy of this ledger has run, too, and is ahead: the copy has "
                           "delivered '%s'[%d] up to offset %" PRId64
                           ", but this ledger only up to offset %" PRId64
                           ". Make that copy the job's ledger, and run reconcile again. If each of "
                           "the two ledgers is ahead in some partitions, " EVIDENCE_BEGIN_ANEW,
                           input->topic, (int)input->partition, theirs, ours,
                           advice_command("restart-from-beginning").text);
        }
    }
    return true;
}

/* Up to where the ledger has settled the partition. A staged batch's next offset is further on. */
static int64_t settled_until(const struct reconstruct *it, const struct evidence_input *input)
{
    const struct range *range = survey_range(it->survey, input->topic, input->partition);

    return range != NULL && it->survey->batch.is_staged ? range->from : input->ledger;
}

/* The ledger's offset is one of a deleted topic, so the group must not get it: rebuild would take
 * it for the new topic's. But a batch in doubt needs its marks. Where a database tells the offsets,
 * the marks do no harm. */
static bool awaits_forget(const struct reconstruct *it, size_t index)
{
    return it->survey->partitions[SIDE_INPUTS].items[index].is_other && !it->survey->in_doubt &&
           !it->follows_database;
}

static bool any_awaits_forget(const struct reconstruct *it)
{
    for (size_t i = 0; i < it->survey->partitions[SIDE_INPUTS].count; i++) {
        if (awaits_forget(it, i)) {
            return true;
        }
    }
    return false;
}

static bool marks_fit(const struct reconstruct *it, int64_t batch)
{
    for (size_t i = 0; i < it->survey->partitions[SIDE_INPUTS].count; i++) {
        const struct evidence_input *input = &it->inputs[i];
        const struct range *range = survey_range(it->survey, input->topic, input->partition);
        bool within = batch == settled_batch(it) ? input->group == settled_until(it, input)
                                                 : range == NULL || (input->group >= range->from &&
                                                                     input->group <= range->until);

        if (input->ledger >= 0 && !awaits_forget(it, i) &&
            (input->mark_batch != batch || !within)) {
            return false;
        }
    }
    return true;
}

/* Without marks and headers, the outputs' last records may be those of a newer ledger. */
static bool count_unknown_records(struct reconstruct *it, struct err *err)
{
    struct survey *survey = it->survey;
    const struct runtime runtime = runtime_borrow(survey->config, survey->ledger, survey->admin);
    struct earlier_run run = {
        .runtime = &runtime, .metadata = &survey->metadata, .patience = &survey->patience};

    for (size_t i = 0; i < survey->partitions[SIDE_INPUTS].count; i++) {
        run.has_marks |= it->inputs[i].mark_batch >= 0;
    }
    if ((survey->config->provenance == PROVENANCE_HEADERS && runtime.identity->batch > 0) ||
        earlier_run_check(&run, err)) {
        return true;
    }
    if (run.is_other_ledger || run.unknown == 0) {
        return false; /* a new ledger needs restart-from-beginning */
    }
    it->must_decide = true;
    answer_count_add(&survey->answer.duplicated, run.unknown);
    reconstruct_warn(it, "warning: the outputs have records that this ledger doesn't know. If a "
                         "newer ledger has sent them, they are sent again.\n");
    return true;
}

/* Transactional mode: the ledger's positions are right. Only the outputs tell how far its batch in
 * doubt was committed. */
static bool conclude_moved(struct reconstruct *it, struct err *err)
{
    const struct survey *survey = it->survey;
    bool begun = survey->in_doubt && it->scan.evidence.batch == survey->batch.number;
    const struct evidence_source *outbox = evidence_find(&it->scan.evidence, "", 0);

    if (survey->in_doubt && survey->config->provenance != PROVENANCE_HEADERS) {
        return err_set(err, ERR_DECISION, 0,
                       "batch %" PRId64
                       " is in doubt (it may have been delivered): the group's offsets were moved, "
                       "and the output records have no headers to check. " ADVICE_RESOLVE,
                       survey->batch.number, ADVICE_RESOLVE_COMMANDS);
    }
    it->writes_marks = true;
    it->mark = survey_mark(survey);
    it->mark.delivery = DELIVERY_TRANSACTIONAL;
    if (begun) {
        it->mark.batch = survey->batch.number;
        it->mark.slices = 0; /* it may be incomplete, so the service sends the rest */
        it->mark.records = outbox != NULL ? outbox->highest + 1 : 0;
    }
    for (size_t i = 0; i < survey->partitions[SIDE_INPUTS].count; i++) {
        struct evidence_input *input = &it->inputs[i];
        const struct evidence_source *source =
            evidence_find(&it->scan.evidence, input->topic, input->partition);

        input->next = begun ? input->ledger : settled_until(it, input);
        if (begun && source != NULL && source->highest >= input->next) {
            input->next = source->highest + 1; /* records are committed in order */
        }
    }
    it->must_decide |= survey->in_doubt && it->scan.has_lost; /* some of the batch may be gone */
    if (it->must_decide) {
        answer_count_add(&it->survey->answer.duplicated, batch_planned(&survey->batch));
    }
    it->verdict = "moved";
    snprintf(it->words, sizeof(it->words),
             "the offsets of group '%s' aren't those that the job committed; its marks of batch "
             "%" PRId64 " are written again%s",
             survey->config->group_id, it->mark.batch,
             begun ? ", up to where the outputs have that batch" : "");
    return true;
}

static bool conclude_level(struct reconstruct *it, bool copy, struct err *err)
{
    const struct survey *survey = it->survey;
    enum delivery_mode delivery =
        survey->in_doubt ? survey->batch.definition.delivery : survey->config->delivery;

    if (!check_copy(it, copy, err)) {
        return false;
    }
    if (delivery == DELIVERY_TRANSACTIONAL &&
        ledger_identity(survey->ledger)->incarnation[0] != '\0' &&
        !marks_fit(it, settled_batch(it)) &&
        !(survey->in_doubt && marks_fit(it, survey->batch.number))) {
        return conclude_moved(it, err) && count_unknown_records(it, err);
    }
    if (ledger_identity(survey->ledger)->batch == 0 && !count_unknown_records(it, err)) {
        return false;
    }
    it->verdict = copy ? "copy" : "right";
    it->is_right = !copy;
    if (copy) {
        snprintf(it->words, sizeof(it->words),
                 "a copy of this ledger has run; all that it delivered this ledger had delivered "
                 "too: its starts are known from now on (what both have written is there twice)");
    } else {
        snprintf(it->words, sizeof(it->words),
                 "nothing was delivered that this ledger doesn't know: it is right, %s",
                 any_awaits_forget(it) ? "but an input needs forget" : "start the service");
    }
    return true;
}

/* ---- a SQL pipeline ---- */

static void tell_again(const struct reconstruct *it, char text[128])
{
    bool lost = it->survey->config->provenance != PROVENANCE_HEADERS || it->scan.has_lost;

    answer_count_add(&it->survey->answer.duplicated, it->scan.newer);
    it->survey->answer.duplicated.is_unknown |= lost || it->survey->database.verdict == ROWS_AHEAD;
    if (it->scan.newer > 0 || lost) {
        snprintf(text, 128,
                 ", and %s%s output records that were delivered since come a second time",
                 lost ? "at least " : "the ", TEXT_NUMBER(it->scan.newer));
    }
}

static void conclude_sql(struct reconstruct *it, bool stale)
{
    const struct survey *survey = it->survey;
    int64_t last = reconstruct_last_batch(it);
    char why[160] = "a copy of this ledger has run";
    char again[128] = "";

    if (stale) {
        snprintf(why, sizeof(why),
                 "the ledger is stale: it had settled batch %" PRId64 ", and batch %" PRId64
                 " was delivered meanwhile",
                 settled_batch(it), last);
    }
    it->result = (struct evidence_result){.batch = last, .settled = last};
    it->writes_marks = true;
    it->mark = survey_mark(survey);
    it->mark.batch = last;
    it->mark.delivery =
        survey->in_doubt ? survey->batch.definition.delivery : survey->config->delivery;
    for (size_t i = 0; i < survey->partitions[SIDE_INPUTS].count; i++) {
        it->inputs[i].next = settled_until(it, &it->inputs[i]);
    }
    tell_again(it, again);
    it->verdict = stale ? "stale" : "copy";
    it->must_decide = true;
    snprintf(
        it->words, sizeof(it->words),
        "%s. Its tables belong to its offsets, so neither is changed: the job goes on from these "
        "offsets%s%s",
        why, again,
        survey->database.verdict == ROWS_AHEAD
            ? ". The database gets the rows of those batches a second time"
            : "");
}

/* ---- the command ---- */

static bool conclude_ledger(struct reconstruct *it, struct err *err)
{
    const struct config *config = it->survey->config;
    const struct database_progress *database = &it->survey->database;
    enum mark_verdict verdict;

    if (it->scan.stranger[0] != '\0') {
        const bool has_tables = ownership_has_tables(config);

        return err_set(err, ERR_DECISION, 0, "%s, and this is ledger %.12s: %s %s",
                       it->scan.stranger, it->uuid, ownership_use_that(config, has_tables).text,
                       ownership_command(has_tables).text);
    }
    if (database->verdict == ROWS_OTHER_LEDGER) {
        return survey_check_database(it->survey, err);
    }
    if (database->fills_only_database && database->found.written.batch > 0 &&
        (database->verdict == ROWS_AHEAD || database->verdict == ROWS_BEHIND)) {
        return reconstruct_follow_database(it, err);
    }
    if (!outdated_judge(it->survey, &it->scan.evidence, &verdict, err)) {
        return false;
    }
    if (!it->survey->stages_batches && verdict == MARK_AHEAD) {
        return conclude_stale(it, err);
    }
    for (size_t i = 0; i < it->survey->partitions[SIDE_INPUTS].count; i++) {
        if (awaits_forget(it, i)) {
            reconstruct_tell_deleted(it, i);
        }
    }
    if (it->survey->stages_batches && verdict != MARK_FINE) {
        conclude_sql(it, verdict == MARK_AHEAD);
        return true;
    }
    return survey_check_database(it->survey, err) && conclude_level(it, verdict == MARK_COPY, err);
}

/* The service writes the marks of a ledger that is brought up to date; others come first. */
static bool write_ledger(struct reconstruct *it, struct err *err)
{
    const struct survey_side *inputs = &it->survey->partitions[SIDE_INPUTS];

    for (size_t i = 0; i < inputs->count; i++) {
        inputs->items[i].to = awaits_forget(it, i) ? -1 : it->inputs[i].next;
    }
    return (!it->writes_marks || survey_write_marks(it->survey, &it->mark, err)) &&
           reconstruct_apply(it, err);
}

bool run_reconcile(struct survey *survey, struct err *err)
{
    struct reconstruct it = {.survey = survey};

    return survey->config->group_share ? reconcile_shared(survey, err)
                                       : reconstruct_run(&it, conclude_ledger, write_ledger, err);
}

int cmd_reconcile(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, run_reconcile);
}
