#include "job/core/topics_marks.h"

#include "base/advice.h"
#include "base/clamp.h"
#include "base/mem.h"
#include "base/search.h"
#include "job/core/keeper.h"
#include "job/core/topics_inputs.h"

#include <string.h>

enum { NAMED_MAX = 8192 }; /* outputs in all marks: brokers refuse a commit above 1 MiB */

/* ---- the known outputs ---- */

/* Where the first output with that name is, or belongs. */
static size_t marked_place(const struct topics *topics, uint64_t output)
{
    struct search search = {.until = topics->marked_count};

    while (search_next(&search)) {
        search_narrow(&search,
                      mark_output_name(topics->marked[search.at]) < mark_output_name(output));
    }
    return search.at;
}

/* How many outputs from `at` on have that name: more than one if marks disagree. */
static size_t marked_count_at(const struct topics *topics, size_t at, uint64_t output)
{
    size_t end = at;

    while (end < topics->marked_count &&
           mark_output_name(topics->marked[end]) == mark_output_name(output)) {
        end++;
    }
    return end - at;
}

/* `is_second`: also if its name is known, with another id. */
static void marked_add(struct topics *topics, uint64_t output, bool is_second)
{
    const size_t at = marked_place(topics, output);
    const size_t count = marked_count_at(topics, at, output);

    for (size_t i = at; i < at + count; i++) {
        if (!is_second || topics->marked[i] == output) {
            return;
        }
    }
    topics->marked = mem_grow(topics->marked, topics->marked_count + 1, sizeof(output));
    memmove(&topics->marked[at + 1], &topics->marked[at],
            (topics->marked_count++ - at) * sizeof(output));
    topics->marked[at] = output;
}

bool topics_marks_load(struct topics *topics, struct err *err)
{
    struct ledger_outputs rows;

    if (topics->keeper->shares_inputs) {
        return true;
    }
    if (!ledger_outputs_load(topics->runtime->ledger, &rows, err)) {
        return false;
    }
    for (size_t i = 0; i < rows.count; i++) {
        if (rows.items[i].next_offset > 0 && rows.items[i].topic_id[0] != '\0') {
            marked_add(topics, mark_output(rows.items[i].topic, rows.items[i].topic_id), false);
        }
    }
    ledger_outputs_deinit(&rows);
    return true;
}

void topics_marks_take(struct topics *topics, const struct mark_topics *mark)
{
    for (size_t i = 0; i < mark->output_count; i++) {
        marked_add(topics, mark->outputs[i], true);
    }
}

/* `info`: NULL = brokers weren't asked about the topic. */
static bool output_check(const struct topics *topics, const struct topic_info *info,
                         struct err *err)
{
    if (info == NULL) {
        return true;
    }

    const uint64_t name = mark_output(info->topic, "");
    const size_t at = marked_place(topics, name);
    const size_t count = marked_count_at(topics, at, name);

    return count == 0 ||
           mark_judge_output(&topics->marked[at], count, info->topic, info->topic_id) !=
               MARK_TOPIC_OTHER ||
           err_set(err, ERR_DECISION, 0,
                   "output '%s' has lost records: it was deleted and recreated. Stop "
                   "all processes of the job. To send the records again, see "
                   "oncesink-availability(7), 'Sending records again'. To go on without them: %s",
                   info->topic, advice_command("accept-loss").text);
}

bool topics_marks_check_outputs(const struct topics *topics, struct err *err)
{
    for (size_t i = 0; topics->keeper->shares_inputs && i < topics->definition.output_count; i++) {
        const char *topic = topics->definition.outputs[i].topic;

        if (!output_check(topics, topic_sides_find(&topics->metadata, SIDE_OUTPUTS, topic), err)) {
            return false;
        }
    }
    return true;
}

bool topics_marks_ask_output(const struct topics *topics, const char *topic,
                             struct topic_metadata **metadata_out, struct err *err)
{
    const struct patience patience = loop_patience(&topics->runtime->loop, -1);
    struct topic_metadata *metadata =
        topic_metadata_new(topics->runtime->admin[SIDE_OUTPUTS], &topic, 1);

    *metadata_out = metadata;
    topic_metadata_note_hidden(metadata);
    if (!topic_metadata_refresh(metadata, &patience, err)) {
        return false;
    }
    if (topic_metadata_find(metadata, topic)->partitions > 0) {
        topic_metadata_ask_ids(metadata); /* and whether it may be read */
        topic_metadata_step(metadata, TOPIC_ANSWER_MS);
    }
    return true;
}

bool topics_marks_check_group(struct topics *topics, const struct group_offset *marks, size_t count,
                              const char *default_topic, struct err *err)
{
    struct topic_metadata *metadata = NULL;
    bool ok;

    for (size_t i = 0; i < count; i++) {
        const struct mark_topics *mark = &marks[i].text.topics;
        const char *id = topics_inputs_id(
            topics, topics_inputs_find(topics, marks[i].topic, marks[i].partition));

        /* A database has offsets of its own. */
        if (topics->config->database == NULL && mark_judge_input(mark, id) == MARK_TOPIC_OTHER) {
            return topics_inputs_refuse_other(marks[i].topic, id, mark->input_id, "group", err);
        }
        topics_marks_take(topics, mark);
    }
    ok = topics_marks_check_outputs(topics, err) &&
         (default_topic == NULL || topics->marked_count == 0 ||
          (topics_marks_ask_output(topics, default_topic, &metadata, err) &&
           output_check(topics, topic_metadata_find(metadata, default_topic), err)));
    topic_metadata_free(metadata);
    return ok;
}

/* ---- new marks ---- */

void topics_marks_learn(struct topics *topics)
{
    const struct definition *definition = topics_definition_in_force(topics);
    const char *added = "";

    for (size_t i = 0; i < topics->outputs.count; i++) {
        const struct output *output = &topics->outputs.items[i];

        if (output->next > 0 && output->topic_id[0] != '\0' && strcmp(output->topic, added) != 0 &&
            definition_find_output(definition, output->topic) >= 0) {
            marked_add(topics, mark_output(output->topic, output->topic_id), false);
            added = output->topic;
        }
    }
}

/* A copy's mark names its input's output. SQL may send anywhere: if one mark can't name all its
 * outputs, each partition names others. */
static void mark_name_outputs(const struct topics *topics, size_t place, struct group_offset *item)
{
    const size_t room =
        (size_t)clamp((int64_t)(NAMED_MAX / topics->inputs.count), 1, MARK_OUTPUTS_MAX);
    const struct definition *definition = topics_definition_in_force(topics);
    const int input = definition_find_input(definition, item->topic);
    struct mark_topics *mark = &item->text.topics;
    size_t first = 0;
    size_t count = topics->marked_count;

    if (input >= 0 && definition->inputs[input].output != DEFINITION_SQL) {
        const uint64_t name =
            mark_output(definition->outputs[definition->inputs[input].output].topic, "");

        first = marked_place(topics, name);
        count = marked_count_at(topics, first, name);
    }
    mark->has_all_outputs = count <= room;
    for (size_t i = 0; i < count && i < room; i++) {
        const size_t turn = mark->has_all_outputs ? 0 : place * room;

        mark->outputs[mark->output_count++] = topics->marked[first + (turn + i) % count];
    }
}

void topics_marks_sign(struct topics *topics, struct group_offset *items, size_t count)
{
    /* A member's ledger may have an id whose loss a person has accepted elsewhere. */
    if (!topics->keeper->shares_inputs) {
        topics_marks_learn(topics);
    }
    for (size_t i = 0; i < count; i++) {
        const struct ledger_input *input =
            topics_inputs_find(topics, items[i].topic, items[i].partition);

        items[i].text.topics = (struct mark_topics){0};
        memcpy(items[i].text.topics.input_id, topics_inputs_id(topics, input), TOPIC_ID_SIZE);
        mark_name_outputs(topics, (size_t)(input - topics->inputs.items), &items[i]);
    }
}
