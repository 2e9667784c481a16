/* Are the concluded offsets those of today's input topics (I4, this topic's offset)? The new ledger
 * gives each offset today's topic id, so a wrong "yes" skips records for good.
 *
 * Kafka deletes a topic's marks with the topic, so a mark is mostly of today's. But a job may have
 * committed one just afterwards, before it noticed the new topic. A job writes the marks of all
 * partitions at once, so what one partition proves holds for its topic's other marks. */
#include "recover/reconstruct.h"

#include "base/advice.h"
#include "base/strbuf.h"

#include <inttypes.h>
#include <string.h>

static struct survey_partition *input_at(const struct reconstruct *it, size_t index)
{
    return &it->survey->partitions[SIDE_INPUTS].items[index];
}

static bool input_is_marked(const struct reconstruct *it, size_t index)
{
    return it->inputs[index].mark_batch >= 0;
}

/* After `forget` or `rewind`, the last copies may be of other records, too. But then the job isn't
 * just after one of them, and the log reaches its offset. */
static bool input_has_old_mark(const struct reconstruct *it, size_t index)
{
    const struct survey_partition *partition = input_at(it, index);
    const struct evidence_input *input = &it->inputs[index];
    const struct copied_input *copy = &it->scan.last.inputs[index];
    const int64_t reached = input->until > input->next ? input->until : input->next;

    if (!input_is_marked(it, index) || copy->proof == COPIES_SAME) {
        return false;
    }
    if (input->group > partition->log[OFFSET_LOG_END]) {
        return partition->is_other || copy->proof == COPIES_OTHER;
    }
    return copy->proof == COPIES_OTHER && last_copies_end_at(copy, reached);
}

/* For a mark that nothing proves old or new: the topic may have been recreated, and the mark would
 * skip records then. */
static bool input_mark_is_suspect(const struct reconstruct *it, size_t index)
{
    const struct survey_partition *partition = input_at(it, index);
    const struct copied_input *copy = &it->scan.last.inputs[index];
    const int64_t offset = it->inputs[index].group;

    return offset > partition->log[OFFSET_LOG_START] &&
           (partition->is_other || offset > partition->log[OFFSET_LOG_END] ||
            (copy->proof == COPIES_OTHER && offset > copy->next));
}

static void input_judge_unmarked(struct reconstruct *it, size_t index)
{
    struct survey_partition *partition = input_at(it, index);
    const struct copied_input *copy = &it->scan.last.inputs[index];

    partition->is_other =
        copy->proof == COPIES_OTHER || (partition->is_other && copy->proof != COPIES_SAME);
    if (!partition->is_other && it->inputs[index].ledger < 0 && copy->proof == COPIES_UNPROVED) {
        it->must_decide = it->survey->answer.lost.is_unknown = true;
        reconstruct_warn(it,
                         "%s[%d] no longer has the last record that was copied, at offset %" PRId64
                         ". That is harmless after compaction. But if the topic was deleted and "
                         "created again, the job skips the records below that offset: use "
                         "restart-from-beginning then.\n",
                         partition->topic, (int)partition->partition, copy->next - 1);
    }
}

static void topic_tell_suspect(struct reconstruct *it, size_t first, size_t until)
{
    const char *topic = input_at(it, first)->topic;
    struct buffer targets = {0};

    for (size_t i = first; i < until; i++) {
        const int64_t start = input_at(it, i)->log[OFFSET_LOG_START];

        if (it->inputs[i].group > start) {
            strbuf_add(&targets, " --to '%s[%d]=%" PRId64 "'", topic, (int)it->inputs[i].partition,
                       start);
        }
    }
    it->must_decide = it->survey->answer.lost.is_unknown = true;
    reconstruct_warn(it,
                     "Nothing proves that the group's offsets are of today's %s. If it was "
                     "recreated, and the job has read none of it since, the job skips the records "
                     "below them. Only then, run this afterwards: %s%s\n",
                     topic, advice_command("rewind").text, targets.at);
    buffer_deinit(&targets);
}

/* The inputs from `first` to before `until` are the partitions of one topic. */
static void topic_judge(struct reconstruct *it, size_t first, size_t until)
{
    bool has_same_copy = false;
    bool has_old_mark = false;
    bool is_suspect = false;

    for (size_t i = first; i < until; i++) {
        has_same_copy |= it->scan.last.inputs[i].proof == COPIES_SAME;
        has_old_mark |= input_has_old_mark(it, i);
        is_suspect |= input_is_marked(it, i) && input_mark_is_suspect(it, i);
    }
    for (size_t i = first; i < until; i++) {
        struct survey_partition *partition = input_at(it, i);

        if (input_is_marked(it, i)) {
            partition->is_other = has_same_copy ? input_has_old_mark(it, i) : has_old_mark;
        } else {
            input_judge_unmarked(it, i);
        }
        if (partition->is_other) {
            reconstruct_warn(it,
                             "%s[%d] was deleted and created again. To read the new topic, run "
                             "this afterwards: %s\n",
                             partition->topic, (int)partition->partition,
                             advice_command("forget --input %s", partition->topic).text);
        }
    }
    if (is_suspect && !has_old_mark && !has_same_copy) {
        topic_tell_suspect(it, first, until);
    }
}

bool reconstruct_prove_inputs(struct reconstruct *it, struct err *err)
{
    struct survey *survey = it->survey;
    const size_t count = it->scan.last.count;
    size_t first = 0;

    if (!last_copies_prove(&it->scan.last, survey->config, survey->admin[SIDE_INPUTS],
                           &survey->patience, err) ||
        !survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_END, err)) {
        return false;
    }
    for (size_t i = 1; i <= count; i++) {
        if (i == count || strcmp(it->inputs[i].topic, it->inputs[first].topic) != 0) {
            topic_judge(it, first, i);
            first = i;
        }
    }
    return true;
}
