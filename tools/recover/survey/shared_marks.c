#include "recover/survey/shared_marks.h"

#include "base/wait.h"
#include "job/core/transaction.h"
#include "job/runtime/runtime.h"

#include <stdlib.h>
#include <string.h>

enum { MEMBERS_PAUSE_MS = 500 };

/* A process that has stopped or died stays in the group until its session ends. */
bool shared_marks_await_rest(const struct survey *survey, struct err *err)
{
    const char *group = survey->config->group_id;
    struct err trouble;
    struct wait wait;
    size_t count;

    wait_init(&wait, &survey->patience);
    while (survey_ask_members(survey, SIDE_INPUTS, group, &count, err)) {
        if (count == 0) {
            return true;
        }
        err_set(&trouble, ERR_TEMPORARY, 0,
                "%zu processes are in group '%s': stop them all, then try again", count, group);
        if (!wait_pause(&wait, MEMBERS_PAUSE_MS, &trouble)) {
            *err = trouble;
            return false;
        }
    }
    return false;
}

static bool end_transaction(const struct survey *survey, const char *uuid, struct err *err)
{
    const struct runtime runtime = {.config = survey->config};
    char *id = runtime_member_id(&runtime, uuid);
    bool ok = transaction_end_of(survey->config, id, &survey->patience, err);

    free(id);
    return ok;
}

static bool is_held_mark(const struct group_offset *mark)
{
    return mark->ours && mark->text.hold == MARK_HELD;
}

/* What a killed process has left open would have to be waited for, for transaction.timeout.ms. If
 * somebody has written over all its marks, and its ledger is elsewhere, it still is. */
static bool end_transactions(const struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const char *ours = survey->ledger == NULL ? "" : ledger_identity(survey->ledger)->uuid;
    bool ok = survey->ledger == NULL || end_transaction(survey, ours, err);

    for (size_t i = 0; ok && i < inputs->count; i++) {
        const struct group_offset *mark = &inputs->items[i].mark;
        bool is_new = is_held_mark(mark) && strcmp(mark->text.uuid, ours) != 0;

        for (size_t j = 0; is_new && j < i; j++) {
            is_new = !is_held_mark(&inputs->items[j].mark) ||
                     strcmp(inputs->items[j].mark.text.uuid, mark->text.uuid) != 0;
        }
        ok = !is_new || end_transaction(survey, mark->text.uuid, err);
    }
    return ok;
}

bool shared_marks_ask_at_rest(struct survey *survey, struct err *err)
{
    return shared_marks_await_rest(survey, err) &&
           survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err) && end_transactions(survey, err) &&
           survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err);
}

bool shared_marks_write(struct survey *survey, struct err *err)
{
    struct mark_text mark = {.delivery = DELIVERY_TRANSACTIONAL, .hold = MARK_FREE};

    memset(mark.uuid, '0', UUID_SIZE - 1);
    memset(mark.incarnation, '0', INCARNATION_SIZE - 1);
    if (survey->ledger != NULL && ledger_identity(survey->ledger)->incarnation[0] != '\0') {
        const struct ledger_identity *identity = ledger_identity(survey->ledger);

        memcpy(mark.uuid, identity->uuid, UUID_SIZE);
        memcpy(mark.incarnation, identity->incarnation, INCARNATION_SIZE);
        mark.batch = identity->settled;
    }
    return survey_write_marks(survey, &mark, err);
}

/* ---- R8, an output that lost records ---- */

void shared_marks_drop_outputs(struct survey *survey, struct survey_partition *input, bool tells)
{
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    struct mark_topics *mark = &input->mark.text.topics;

    input->to = -1;
    input->begins_anew = survey_judge_input(input) != MARK_TOPIC_OTHER;
    for (size_t o = 0; o < outputs->count; o++) {
        const struct topic_info *info = outputs->items[o].info;

        for (size_t i = mark->output_count;
             info != NULL && !outputs->items[o].is_error && i-- > 0;) {
            if (mark_judge_output(&mark->outputs[i], 1, info->topic, info->topic_id) !=
                MARK_TOPIC_OTHER) {
                continue;
            }
            mark->outputs[i] = mark->outputs[--mark->output_count];
            input->to = input->mark.offset;
            if (tells && input->to > 0) {
                answer_add(&survey->answer,
                           "%s was recreated. What the job had sent to it for %s[%d] below "
                           "offset %s is lost.",
                           info->topic, input->topic, (int)input->partition,
                           TEXT_NUMBER(input->to));
            }
        }
    }
}

bool shared_marks_accept_outputs(struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct answer *answer = &survey->answer;
    bool has_loss = false;

    if (!survey_ask_marked(survey, ON_ANY_CLUSTER, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        shared_marks_drop_outputs(survey, &inputs->items[i], true);
        has_loss |= inputs->items[i].to >= 0;
        answer_count_add(&answer->lost, inputs->items[i].to);
    }
    if (has_loss) {
        answer_add(answer, "The job goes on without the records of the deleted output.");
        answer->lost.is_unknown = true; /* SQL's rows, or those of an input that is gone, too */
    }
    if (!has_loss || !survey->line.yes) {
        return true;
    }
    if (!shared_marks_ask_at_rest(survey, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        shared_marks_drop_outputs(survey, &inputs->items[i], false);
    }
    return shared_marks_write(survey, err);
}
