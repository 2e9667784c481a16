/* Are the concluded offsets those of today's input topics (I4, this topic's offset)? The new ledger
 * gives each offset today's topic id, so a wrong "yes" skips records for good.
 *
 * Kafka deletes a topic's marks with the topic, so a mark is mostly of today's. But a job may have
 * committed one just afterwards, before it noticed the new topic. A job writes the marks of all
 * partitions at once, so what one partition proves holds for its topic's other marks. */
#include "recover/commands/reconstruct.h"

#include "base/advice.h"
#include "base/strbuf.h"

#include <inttypes.h>
#include <string.h>

/* ---- a partition ---- */

static struct survey_partition *input_at(const struct reconstruct *it, size_t index)
{
    return &it->survey->partitions[SIDE_INPUTS].items[index];
}

/* The ledger has today's id. So if the topic lacks a copied record, its log was truncated. */
static bool input_is_same_topic(const struct survey_partition *partition)
{
    const char *id = survey_topic_id(partition);

    return partition->input != NULL && id[0] != '\0' && strcmp(id, partition->input->topic_id) == 0;
}

/* After `forget` or `rewind`, the last copies may be of other records, too. But then the job isn't
 * just after one of them, and the log reaches its mark. */
static bool input_has_old_offset(const struct reconstruct *it, size_t index)
{
    const struct survey_partition *partition = input_at(it, index);
    const struct evidence_input *input = &it->inputs[index];
    const struct copied_input *copy = &it->scan.last.inputs[index];
    const int64_t reached = input->until > input->next ? input->until : input->next;

    if (last_copies_have_other_before(copy, reached)) {
        return true;
    }
    if (input->mark_batch < 0) {
        return copy->proof == COPIES_OTHER || (partition->is_other && copy->proof != COPIES_SAME);
    }
    return input->group > partition->log[OFFSET_LOG_END] &&
           (partition->is_other || last_copies_have_other(copy));
}

/* The mark would skip records, if it were of a deleted topic. */
static bool input_mark_skips(const struct reconstruct *it, size_t index)
{
    return it->inputs[index].mark_batch >= 0 &&
           it->inputs[index].group > input_at(it, index)->log[OFFSET_LOG_START];
}

/* Something hints at that, though a `forget` would explain it as well. */
static bool input_mark_is_suspect(const struct reconstruct *it, size_t index)
{
    const struct survey_partition *partition = input_at(it, index);

    return input_mark_skips(it, index) &&
           (partition->is_other || it->inputs[index].group > partition->log[OFFSET_LOG_END]);
}

/* ---- warnings ---- */

void reconstruct_tell_deleted(const struct reconstruct *it, size_t index)
{
    const struct survey_partition *partition = input_at(it, index);

    reconstruct_warn(it,
                     "%s[%d] was deleted and created again. To read the new topic, run this "
                     "afterwards: %s\n",
                     partition->topic, (int)partition->partition,
                     advice_command("forget --input %s", partition->topic).text);
}

void reconstruct_tell_unproved(const struct reconstruct *it, const char *what, const char *command)
{
    reconstruct_warn(it,
                     "Nothing proves that the group's offsets are of today's %s. That is harmless, "
                     "unless it was recreated after the job began, and neither forget nor "
                     "restart-from-beginning has followed. Then the job skips the records below "
                     "them. Only in that case, run this afterwards: %s\n",
                     what, command);
}

static void input_tell(struct reconstruct *it, size_t index)
{
    const struct survey_partition *partition = input_at(it, index);
    const struct evidence_input *input = &it->inputs[index];
    const struct copied_input *copy = &it->scan.last.inputs[index];

    if (partition->is_other && input_is_same_topic(partition)) {
        it->survey->answer.duplicated.is_unknown = true;
        reconstruct_warn(it,
                         "%s[%d] was truncated after this ledger was saved, and nothing tells "
                         "where. The job takes it for a recreated one. To read this partition from "
                         "its beginning, which duplicates its records, run this afterwards: %s\n",
                         input->topic, (int)input->partition,
                         advice_command("forget --input %s", input->topic).text);
    } else if (partition->is_other) {
        reconstruct_tell_deleted(it, index);
    } else if (input->mark_batch < 0 && input->ledger < 0 && copy->proof == COPIES_UNPROVED) {
        it->must_decide = it->survey->answer.lost.is_unknown = true;
        reconstruct_warn(it,
                         "%s[%d] no longer has the last record that was copied, at offset %" PRId64
                         ". That is harmless after compaction. But if the topic was deleted and "
                         "created again, the job skips the records below that offset: use "
                         "restart-from-beginning then.\n",
                         input->topic, (int)input->partition, copy->next - 1);
    }
}

/* ---- a topic: the inputs from `first` to before `until` ---- */

static void topic_tell_unproved(const struct reconstruct *it, size_t first, size_t until)
{
    const char *topic = it->inputs[first].topic;
    struct buffer command = {0};

    strbuf_add(&command, "%s", advice_command("rewind").text);
    for (size_t i = first; i < until; i++) {
        if (input_mark_skips(it, i)) {
            strbuf_add(&command, " --to '%s[%d]=%" PRId64 "'", topic, (int)it->inputs[i].partition,
                       input_at(it, i)->log[OFFSET_LOG_START]);
        }
    }
    reconstruct_tell_unproved(it, topic, command.at);
    buffer_deinit(&command);
}

static void topic_judge(struct reconstruct *it, size_t first, size_t until)
{
    bool are_new = false; /* the marks are proved to be of today's topic, */
    bool are_old = false; /* … or of another log */
    bool are_suspect = false;
    bool skips = false;

    for (size_t i = first; i < until; i++) {
        are_new |=
            it->scan.last.inputs[i].proof == COPIES_SAME || input_is_same_topic(input_at(it, i));
        are_old |= it->inputs[i].mark_batch >= 0 && input_has_old_offset(it, i);
        are_suspect |= input_mark_is_suspect(it, i);
        skips |= input_mark_skips(it, i);
    }
    for (size_t i = first; i < until; i++) {
        input_at(it, i)->is_other =
            input_has_old_offset(it, i) || (it->inputs[i].mark_batch >= 0 && are_old && !are_new);
        input_tell(it, i);
    }
    if (skips && !are_old && !are_new) {
        it->survey->answer.lost.is_unknown |= are_suspect;
        topic_tell_unproved(it, first, until);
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
