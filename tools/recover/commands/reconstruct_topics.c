/* Are today's topics those that the lost ledger had? The new ledger gives each offset today's topic
 * id, so a wrong "yes" skips an input's records for good, or hides that an output has lost its own.
 *
 * The marks tell by their ids. Where they don't, and no copied record proves it, a person decides
 * (I4, this topic's offset; R8, an output that lost records). */
#include "recover/commands/reconstruct.h"

#include "base/advice.h"
#include "base/strbuf.h"
#include "recover/survey/losses.h"

#include <inttypes.h>

static void rewind_add(struct buffer *targets, const struct evidence_input *input, int64_t to)
{
    strbuf_add(targets, " --to '%s[%d]=%" PRId64 "'", input->topic, (int)input->partition, to);
}

/* ---- inputs ---- */

void reconstruct_tell_deleted(const struct reconstruct *it, size_t index)
{
    const struct evidence_input *input = &it->inputs[index];

    reconstruct_warn(it,
                     "%s[%d] was deleted and recreated. To read the new topic, run this "
                     "afterwards: %s\n",
                     input->topic, (int)input->partition,
                     advice_command("forget --input %s", input->topic).text);
}

/* Sets `is_other`. True: nothing proves whose offset it is. */
static bool input_judge(struct reconstruct *it, size_t index)
{
    struct survey_partition *partition = &it->survey->partitions[SIDE_INPUTS].items[index];
    const struct evidence_input *input = &it->inputs[index];
    const struct copied_input *copy = &it->scan.last.inputs[index];
    const int64_t reached = input->until > input->next ? input->until : input->next;
    const enum mark_topic marked = survey_judge_input(partition);
    const bool is_known = marked == MARK_TOPIC_SAME ||
                          (partition->input != NULL && !partition->is_other &&
                           partition->input->topic_id[0] != '\0' &&
                           partition->input->next_offset > partition->input->began_offset);

    partition->is_other =
        marked == MARK_TOPIC_OTHER || last_copies_have_other_before(copy, reached) ||
        (input->mark_batch < 0 &&
         (copy->proof == COPIES_OTHER || (partition->is_other && copy->proof != COPIES_SAME)));
    if (partition->is_other && is_known && marked != MARK_TOPIC_OTHER) {
        it->survey->answer.duplicated.is_unknown = true;
        reconstruct_warn(it,
                         "%s[%d] was truncated, at an unknown offset. The job treats it as "
                         "recreated. To read this partition from its beginning, which duplicates "
                         "its records, run this afterwards: %s\n",
                         input->topic, (int)input->partition,
                         advice_command("forget --input %s", input->topic).text);
    } else if (partition->is_other) {
        reconstruct_tell_deleted(it, index);
    }
    return !partition->is_other && !is_known && copy->proof != COPIES_SAME &&
           reached > partition->log[OFFSET_LOG_START];
}

bool reconstruct_prove_inputs(struct reconstruct *it, struct err *err)
{
    struct survey *survey = it->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct buffer targets = {0};

    if (!last_copies_prove(&it->scan.last, survey->config, survey->admin[SIDE_INPUTS],
                           &survey->patience, err) ||
        !survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_START, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        const int64_t start = inputs->items[i].log[OFFSET_LOG_START];

        if (input_judge(it, i)) {
            rewind_add(&targets, &it->inputs[i], start);
            answer_count_add(&survey->answer.lost, it->inputs[i].next - start);
        }
    }
    if (targets.size > 0) {
        it->must_decide = true;
        reconstruct_warn(it,
                         "The group's offsets don't include the input's topic id. If the topic was "
                         "deleted and recreated, the job skips its first records. Only in that "
                         "case, run this afterwards: %s%s\n",
                         survey->stages_batches ? advice_command("restart-from-beginning").text
                                                : advice_command("rewind").text,
                         survey->stages_batches ? "" : targets.at);
    }
    buffer_deinit(&targets);
    return true;
}

/* ---- outputs ---- */

/* What the ledger and the logs show of an output topic. */
struct output_signs {
    bool is_other;    /* than the ledger knows */
    bool had_records; /* by the ledger */
    bool has_copies;  /* a record of the job is there, */
    bool has_settled; /* … of a settled batch */
    bool may_hide;    /* deleted records, or those without headers, may have been such */
};

static struct output_signs output_find_signs(const struct reconstruct *it,
                                             const struct topic_info *topic)
{
    const struct survey_side *outputs = &it->survey->partitions[SIDE_OUTPUTS];
    const enum offset_kind end = it->scan.committed ? OFFSET_LAST_STABLE : OFFSET_LOG_END;
    struct output_signs signs = {0};

    for (size_t i = 0; i < outputs->count; i++) {
        const struct survey_partition *output = &outputs->items[i];

        if (output->info == topic) {
            signs.is_other |= output->is_other;
            signs.had_records |= losses_had_records(output);
            signs.has_copies |= it->scan.evidence.outputs[i].first >= 0;
            signs.has_settled |= reconstruct_last_settled(it, i) >= 0;
            signs.may_hide |= output->log[it->lacks_headers ? end : OFFSET_LOG_START] > 0;
        }
    }
    return signs;
}

/* A mark with today's id, or else a settled batch there, shows that a person has decided. */
bool reconstruct_leaves_loss(const struct reconstruct *it, const struct survey_partition *output)
{
    const enum mark_topic marked = survey_judge_output(it->survey, output->info);
    const struct output_signs signs = output_find_signs(it, output->info);

    return signs.is_other && signs.had_records && !output->is_error &&
           (marked == MARK_TOPIC_OTHER ||
            (marked == MARK_TOPIC_UNTOLD && !signs.has_settled && !signs.may_hide));
}

static bool marks_name_all_outputs(const struct reconstruct *it)
{
    const struct survey_side *inputs = &it->survey->partitions[SIDE_INPUTS];
    bool do_all = it->mark.batch >= 0;

    for (size_t i = 0; i < inputs->count; i++) {
        do_all &= !inputs->items[i].mark.ours || inputs->items[i].mark.text.topics.has_all_outputs;
    }
    return do_all;
}

/* True: the output may have lost records, and the job won't meet that by itself. */
static bool output_hides_loss(const struct reconstruct *it, const struct survey_partition *output,
                              const struct output_signs *signs)
{
    const enum mark_topic marked = survey_judge_output(it->survey, output->info);

    if (marked == MARK_TOPIC_SAME || output->is_error || reconstruct_leaves_loss(it, output)) {
        return false;
    }
    if (marked == MARK_TOPIC_OTHER) {
        return true;
    }
    if (signs->had_records) {
        return signs->is_other && !signs->has_settled;
    }
    return !signs->has_copies && !signs->may_hide && !marks_name_all_outputs(it);
}

/* `is_all`: also what the ledger has delivered itself is lost. */
static void output_tell_loss(struct reconstruct *it, size_t output, bool is_all)
{
    struct survey *survey = it->survey;
    const struct definition *definition = &it->definition;
    struct buffer targets = {0};

    for (size_t i = 0; i < survey->partitions[SIDE_INPUTS].count; i++) {
        const struct evidence_input *input = &it->inputs[i];
        const int at = definition_find_input(definition, input->topic);
        const int64_t from = input->ledger > 0 && !is_all ? input->ledger : 0;

        if (at >= 0 && (survey->stages_batches || definition->inputs[at].output == output) &&
            input->next > from) {
            rewind_add(&targets, input, from);
            answer_count_add(&survey->answer.lost, input->next - from);
        }
    }
    if (targets.size > 0) {
        it->must_decide = true;
        answer_add(&survey->answer,
                   "If output '%s' was deleted and recreated, its records are "
                   "lost.",
                   definition->outputs[output].topic);
        reconstruct_warn(
            it,
            "output '%s' isn't proved to be the topic that the job has written to. The job "
            "continues without resending its records. To send them again, which duplicates those "
            "that the output has, run this afterwards: %s%s\n",
            definition->outputs[output].topic,
            advice_command(survey->stages_batches ? "restart-from-beginning" : "rewind").text,
            survey->stages_batches ? "" : targets.at);
    }
    buffer_deinit(&targets);
}

void reconstruct_tell_outputs(struct reconstruct *it)
{
    const struct definition *definition = &it->definition;

    for (size_t o = 0; it->result.batch > 0 && o < definition->output_count; o++) {
        const struct survey_partition *output =
            survey_find(it->survey, SIDE_OUTPUTS, definition->outputs[o].topic, 0);

        if (output != NULL && !it->follows_database) {
            const struct output_signs signs = output_find_signs(it, output->info);

            if (output_hides_loss(it, output, &signs)) {
                output_tell_loss(it, o, signs.had_records);
            }
        }
    }
}
