/* In transactional mode the marks decide. If there is none, the service asks the outputs' headers.
 * If they don't tell either, a person decides, and we write the marks that the service would have
 * found: those of the last settled batch (missing: the batch is delivered again), or those of the
 * complete batch (delivered). */
#include "recover/commands/resolve_group.h"

#include "base/advice.h"
#include "recover/survey/evidence_scan.h"
#include "recover/survey/outdated.h"

#include <inttypes.h>
#include <stdio.h>

enum { BELOW_PLACE = 1000 }; /* the service reads as far back (O4, the missing mark) */

static bool is_known(const void *, const struct survey_partition *partition)
{
    return partition->input != NULL && partition->is_there;
}

/* Looks for records of this ledger, from a little below the places on. If there are any, headers
 * survive in these outputs. Then they tell whether the batch is there, and the service finds that
 * out by itself. */
static bool do_outputs_tell(struct survey *survey, bool *told_out, struct err *err)
{
    struct evidence_scan scan = {.survey = survey,
                                 .definition = &survey->batch.definition,
                                 .committed = true,
                                 .below = BELOW_PLACE};
    bool ok = evidence_scan_read(&scan, err);

    *told_out = ok && scan.evidence.records > 0;
    evidence_scan_deinit(&scan);
    return ok;
}

static bool write_marks(struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const struct batch *batch = &survey->batch;
    bool delivered = survey->line.assume == ASSUME_DELIVERED;
    struct mark_text mark = survey_mark(survey);

    if (survey->line.assume == ASSUME_NOTHING) {
        return err_set(err, ERR_USAGE, 0, "batch %" PRId64 " needs --assume delivered|missing",
                       batch->number);
    }
    mark.delivery = DELIVERY_TRANSACTIONAL;
    mark.batch = delivered ? batch->number : mark.batch;
    for (size_t i = 0; i < inputs->count; i++) {
        struct survey_partition *partition = &inputs->items[i];
        const struct range *range = survey_range(survey, partition->topic, partition->partition);

        if (range == NULL) {
            partition->to = partition->input->next_offset;
        } else {
            partition->to = delivered ? range->until : range->from;
        }
    }
    return survey_write_marks(survey, &mark, err) && survey_note_answer(survey, err);
}

bool resolve_group(struct survey *survey, int64_t records, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const int64_t batch = survey->batch.number;
    enum assumption assume = survey->line.assume;
    char sent[96] = "none of it";
    bool marked = false;
    bool told = false;

    survey_keep(survey, SIDE_INPUTS, is_known, NULL);
    if (!survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        marked |= inputs->items[i].mark.offset >= 0;
    }
    if (!marked && !do_outputs_tell(survey, &told, err)) {
        return false;
    }
    survey->answer.nothing = marked || told;
    if (survey->answer.nothing) {
        answer_add(&survey->answer,
                   "%s what of batch %" PRId64 " was delivered. If the service refuses this, see "
                   "%s",
                   told ? "The outputs tell" : "The group's offsets tell", batch,
                   advice_command("reconcile").text);
        return true;
    }
    if (!outdated_ask(survey, err)) {
        return false;
    }
    outdated_tell(survey);
    survey->answer.must_decide = true;
    if (assume != ASSUME_NOTHING) {
        answer_count_add(
            assume == ASSUME_MISSING ? &survey->answer.duplicated : &survey->answer.lost, records);
    }
    if (assume != ASSUME_DELIVERED) {
        snprintf(sent, sizeof(sent), "all %s records of it", TEXT_NUMBER(records));
    }
    answer_add(&survey->answer,
               "Nothing tells what of batch %" PRId64 " was delivered: group '%s' has no offsets, "
               "and the outputs no record. The next start sends %s%s.",
               batch, survey->config->group_id, sent,
               assume == ASSUME_NOTHING ? " with --assume missing, and none with --assume delivered"
                                        : "");
    return !survey->line.yes || write_marks(survey, err);
}
