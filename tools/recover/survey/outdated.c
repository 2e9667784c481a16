/* outdated_ask has a survey of its own, so that the command's partitions stay as they are:
 *
 *     marks → database → outputs, unless the marks are exact → how far is each input delivered?
 *
 * It doesn't wait for late requests (R3, the settle wait): the command doesn't rely on the answer
 * for more than its count. */
#include "recover/survey/outdated.h"

#include "base/advice.h"
#include "base/mem.h"
#include "job/core/earlier_run.h"
#include "job/core/ownership.h"
#include "recover/survey/evidence_scan.h"

#include <stdio.h>
#include <string.h>

enum { OPTIONAL_PATIENCE_MS = 10000 }; /* for what the command can do without */

/* ---- the verdict ---- */

/* All records that were found of the batch in doubt are within its planned ranges. */
static bool evidence_fits_plan(const struct survey *survey, const struct evidence *evidence)
{
    for (size_t i = 0; i < evidence->source_count; i++) {
        const struct evidence_source *source = &evidence->sources[i];
        const struct range *range = survey_range(survey, source->topic, source->partition);

        if (source->highest >= 0 &&
            (range == NULL || source->lowest < range->from || source->highest >= range->until)) {
            return false;
        }
    }
    return true;
}

bool outdated_judge(const struct survey *survey, const struct evidence *evidence,
                    enum mark_verdict *verdict_out, struct err *err)
{
    const struct runtime runtime = runtime_borrow(survey->config, survey->ledger, survey->admin);
    const struct verdict_self self = runtime_self(&runtime);
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct mark_found found = {0};
    bool known = true;
    bool ok = true;

    for (size_t i = 0; ok && i < inputs->count; i++) {
        ok = ownership_add_mark(&runtime, &inputs->items[i].mark, &found, err);
    }
    for (size_t i = 0; ok && known && i < evidence->start_count; i++) {
        ok = ledger_knows_incarnation(survey->ledger, evidence->starts[i].incarnation, &known, err);
    }
    *verdict_out = verdict_on_batch(&self, evidence->batch, known);
    /* Another process may have planned another batch with the number of the one in doubt. */
    if (survey->database.verdict == ROWS_AHEAD ||
        (survey->in_doubt && !survey->batch.is_staged && evidence->batch == self.in_doubt &&
         !evidence_fits_plan(survey, evidence))) {
        *verdict_out = MARK_AHEAD;
    }
    *verdict_out = found.verdict > *verdict_out ? found.verdict : *verdict_out;
    return ok;
}

/* ---- asking ---- */

struct inquiry {
    struct survey survey;
    struct outdated *found;
    struct evidence_scan scan;
    bool has_marks; /* each input that the ledger knows has one of this ledger */
    bool has_proof; /* marks, outputs or database would show a newer ledger */
};

static void inquiry_add_sign(struct inquiry *inquiry, unsigned sign, const char *what)
{
    if (inquiry->found->signs == 0) {
        err_set(&inquiry->found->why, ERR_DECISION, 0,
                "the ledger is stale, or isn't the job's: %s that this ledger hasn't written. Fix "
                "that first: %s",
                what,
                advice_command(inquiry->found->is_of_other_ledger ? "mend" : "reconcile").text);
    }
    inquiry->found->signs |= sign;
}

static void inquiry_warn(const char *what, const struct err *why)
{
    fprintf(stderr, "warning: %s can't be asked whether the ledger is stale: %s\n", what,
            why->text);
}

/* The input is delivered up to `next`, at least. */
static void inquiry_add_ahead(struct inquiry *inquiry, const char *topic, int32_t partition,
                              int64_t next)
{
    struct ledger_inputs *ahead = &inquiry->found->ahead;
    int64_t at = ledger_inputs_find(ahead, topic, partition);

    if (at >= 0 && ahead->items[at].next_offset < next) {
        ahead->items[at].next_offset = next;
    }
}

static bool inquiry_ask_group(struct inquiry *inquiry, struct err *err)
{
    struct survey *survey = &inquiry->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const char *uuid = ledger_identity(survey->ledger)->uuid;
    struct outdated *outdated = inquiry->found;
    enum mark_verdict verdict;

    if (!outdated_judge(survey, &(struct evidence){0}, &verdict, err)) {
        return false;
    }
    inquiry->has_marks = true;
    for (size_t i = 0; i < inputs->count; i++) {
        const struct group_offset *mark = &inputs->items[i].mark;
        const bool is_ours = mark->ours && strcmp(mark->text.uuid, uuid) == 0;

        inquiry->has_marks &= is_ours || inputs->items[i].input == NULL;
        inquiry->has_proof |= is_ours;
        if (is_ours || (mark->ours && !verdict_mark_says_nothing(&mark->text))) {
            inquiry_add_ahead(inquiry, mark->topic, mark->partition, mark->offset);
        }
        if (mark->ours && mark->text.hold != MARK_ALONE) {
            outdated->signs = OUTDATED_BY_GROUP;
            err_set(&outdated->why, ERR_DECISION, 0,
                    "several processes have shared this job: set group.share = true here, too. To "
                    "return to a single process, see oncesink-availability(7)");
        }
    }
    outdated->is_of_other_ledger = verdict == MARK_OTHER_LEDGER;
    if (verdict != MARK_FINE) {
        inquiry_add_sign(inquiry, OUTDATED_BY_GROUP, "the job's group has offsets");
    }
    return true;
}

static void inquiry_ask_database(struct inquiry *inquiry)
{
    struct survey *survey = &inquiry->survey;
    struct ledger_inputs then = {0};
    struct err why;

    if (!survey_ask_database(survey, false, &why)) {
        inquiry_warn("the database", &why);
        return;
    }
    inquiry->has_proof |= survey->database.found.written.batch > 0;
    if (survey->database.verdict != ROWS_AHEAD && survey->database.verdict != ROWS_OTHER_LEDGER) {
        return;
    }
    inquiry->found->is_of_other_ledger |= survey->database.verdict == ROWS_OTHER_LEDGER;
    inquiry_add_sign(inquiry, OUTDATED_BY_DATABASE, "the database has a batch");
    inquiry->found->is_uncounted |=
        !database_admin_read_inputs(survey->database_admin, &survey->database, &then, &why);
    for (size_t i = 0; i < then.count; i++) {
        inquiry_add_ahead(inquiry, then.items[i].topic, then.items[i].partition,
                          then.items[i].next_offset);
    }
    ledger_inputs_deinit(&then);
}

/* The outputs would have each record of a later batch, with its header. */
static bool inquiry_has_seen_all(const struct inquiry *inquiry)
{
    const struct survey_side *outputs = &inquiry->survey.partitions[SIDE_OUTPUTS];
    bool has = inquiry->survey.config->provenance == PROVENANCE_HEADERS;

    for (size_t i = 0; i < outputs->count; i++) {
        has &= !inquiry->scan.evidence.outputs[i].lost || outputs->items[i].is_error;
    }
    return has;
}

static bool inquiry_ask_outputs(struct inquiry *inquiry, struct err *err)
{
    struct survey *survey = &inquiry->survey;
    const struct evidence *evidence = &inquiry->scan.evidence;
    struct definition definition = {0};
    const struct runtime runtime = runtime_borrow(survey->config, survey->ledger, survey->admin);
    struct earlier_run run = {.runtime = &runtime,
                              .metadata = &survey->metadata,
                              .patience = &survey->patience,
                              .has_marks = inquiry->has_proof};
    enum mark_verdict verdict;
    struct err why;
    bool is_read;

    /* A new ledger has no places. So all is read only if there are duplicates to count. */
    if (runtime.identity->batch == 0 && inquiry->found->signs == 0 &&
        earlier_run_check(&run, &why)) {
        return true;
    }
    if (run.is_other_ledger) {
        inquiry->found->is_of_other_ledger = inquiry->found->is_uncounted = true;
        inquiry_add_sign(inquiry, OUTDATED_BY_OUTPUTS, "the outputs have records");
        inquiry->found->why = run.is_unproved ? why : inquiry->found->why;
        return true;
    }
    inquiry->scan =
        (struct evidence_scan){.survey = survey,
                               .definition = &definition,
                               .committed = survey->config->delivery == DELIVERY_TRANSACTIONAL,
                               .reads_once = true};
    is_read = survey_define(survey, &definition, &why) && evidence_scan_read(&inquiry->scan, &why);
    inquiry->scan.definition = NULL;
    definition_deinit(&definition);
    if (!is_read) {
        if (!inquiry->has_proof) {
            inquiry_warn("the outputs", &why);
        }
        return true;
    }
    if (!outdated_judge(survey, evidence, &verdict, err)) {
        return false;
    }
    if (verdict != MARK_FINE) {
        inquiry_add_sign(inquiry, OUTDATED_BY_OUTPUTS, "the outputs have records");
        inquiry->found->is_uncounted |=
            !inquiry_has_seen_all(inquiry) && (survey->stages_batches || !inquiry->has_marks);
    }
    inquiry->has_proof |= inquiry_has_seen_all(inquiry);
    inquiry->found->newer = inquiry->scan.newer;
    for (size_t i = 0; i < evidence->source_count; i++) {
        const struct evidence_source *source = &evidence->sources[i];

        inquiry_add_ahead(inquiry, source->topic, source->partition, source->peak + 1);
        inquiry_add_ahead(inquiry, source->topic, source->partition, source->highest + 1);
    }
    return true;
}

static bool inquiry_run(struct inquiry *inquiry, struct err *err)
{
    struct survey *survey = &inquiry->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct outdated *found = inquiry->found;
    bool is_exact;

    if (!survey_open_ledger(survey, err)) {
        return false;
    }
    found->is_group_unasked = !survey_ask_topics_for(survey, ON_ANY_CLUSTER, &found->why);
    survey_keep(survey, SIDE_INPUTS, survey_is_read, NULL);
    if (found->is_group_unasked || !survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, &found->why)) {
        found->is_group_unasked = found->is_uncounted = true;
        return true;
    }
    found->ahead.items = mem_array(inputs->count, sizeof(*found->ahead.items));
    for (size_t i = 0; i < inputs->count; i++) {
        found->ahead.items[found->ahead.count++] = (struct ledger_input){
            .topic = mem_text(inputs->items[i].topic), .partition = inputs->items[i].partition};
    }
    if (!inquiry_ask_group(inquiry, err)) {
        return false;
    }
    survey->patience.timeout_ms = OPTIONAL_PATIENCE_MS;
    inquiry_ask_database(inquiry);
    /* A transaction's mark never lags. */
    is_exact =
        inquiry->has_marks && ledger_identity(survey->ledger)->batch_by_mark && found->signs == 0;
    found->is_uncounted |= found->is_of_other_ledger;
    if (!is_exact && !found->is_of_other_ledger && !inquiry_ask_outputs(inquiry, err)) {
        return false;
    }
    found->is_uncounted |= !inquiry->has_proof && ledger_identity(survey->ledger)->batch > 0 &&
                           (survey->outputs.count > 0 || survey->config->database != NULL);
    return true;
}

bool outdated_ask(struct survey *survey, struct err *err)
{
    struct inquiry inquiry = {.found = &survey->outdated,
                              .survey = {.config = survey->config,
                                         .patience = survey->patience,
                                         .view = survey->view,
                                         .ledger = survey->ledger,
                                         .stages_batches = survey->stages_batches}};
    bool ok;

    ledger_inputs_deinit(&survey->outdated.ahead);
    survey->outdated = (struct outdated){0};
    if (survey->config->group_share) {
        return true;
    }
    memcpy(inquiry.survey.admin, survey->admin, sizeof(survey->admin));
    memcpy(inquiry.survey.job, survey->job, sizeof(survey->job));
    ok = inquiry_run(&inquiry, err);
    evidence_scan_deinit(&inquiry.scan);
    inquiry.survey.ledger = NULL; /* it is the command's */
    survey_forget(&inquiry.survey);
    return ok;
}

/* ---- what follows ---- */

bool outdated_check(const struct survey *survey, unsigned signs, struct err *err)
{
    if ((survey->outdated.signs & signs) == 0 && !survey->outdated.is_group_unasked) {
        return true;
    }
    *err = survey->outdated.why;
    return false;
}

int64_t outdated_count(const struct survey *survey)
{
    const struct outdated *outdated = &survey->outdated;
    /* The ledger's own tables are as old as its offsets, so they get no duplicates. */
    bool counts_inputs = !survey->stages_batches || (outdated->signs & OUTDATED_BY_DATABASE) != 0;
    int64_t count = survey->stages_batches ? outdated->newer : 0;

    for (size_t i = 0; counts_inputs && i < outdated->ahead.count; i++) {
        const struct ledger_input *ahead = &outdated->ahead.items[i];
        const struct survey_partition *moved =
            survey_find(survey, SIDE_INPUTS, ahead->topic, ahead->partition);
        int64_t at = ledger_inputs_find(&survey->inputs, ahead->topic, ahead->partition);
        int64_t next = at < 0 ? 0 : survey_settled_until(survey, &survey->inputs.items[at]);

        /* A command that goes back in the same topic counts that part itself. */
        if (moved != NULL && moved->to >= 0 && (moved->is_other || moved->to > next)) {
            next = moved->to;
        }
        count += ahead->next_offset > next ? ahead->next_offset - next : 0;
    }
    return outdated->signs == 0 ? 0 : count;
}

void outdated_tell(struct survey *survey)
{
    const struct outdated *outdated = &survey->outdated;

    answer_count_add(&survey->answer.duplicated, outdated_count(survey));
    survey->answer.duplicated.is_unknown |= outdated->is_uncounted;
    if (outdated->signs != 0) {
        fprintf(stderr, "warning: %s\n", outdated->why.text);
    } else if (outdated->is_group_unasked) {
        inquiry_warn("the group", &outdated->why);
    } else if (outdated->is_uncounted) {
        fprintf(stderr,
                "warning: cannot determine whether this is the job's newest ledger: group '%s' has "
                "no offsets from this job. If the ledger is a backup, all that was delivered since "
                "is duplicated.\n",
                survey->config->group_id);
    }
}
