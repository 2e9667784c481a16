/* oncesink-recover translate CONF --group GROUP: consumers that have read an input go on in its
 * copy, and neither miss a record nor read one again. Each copied record's header names its input
 * record, so the group's offsets are found in the output (translate_search.c). With --yes they are
 * committed for the same group on the outputs' cluster.
 *
 *     settings judged → the group's offsets, on both clusters → topics judged → search → commit
 *
 * The ledger is only read, so the service may run. */
#include "recover/commands/translate.h"

#include "base/advice.h"
#include "base/mem.h"
#include "config/config_inputs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct command_line_usage USAGE = {
    .doc = "Finds where a consumer group goes on in a mirror's outputs, so that it neither "
           "misses a record nor reads one again. Prints for each partition the group's offset and "
           "that in the output. With --yes these are committed for the same group on the "
           "outputs' cluster. FILE is the job's settings. The service may run; stop the group's "
           "consumers.\v"
           "Each output partition must have the records of one input partition, and these must "
           "have headers.\n\n"
           "Without --yes nothing is changed. Exit: 0 shown, or done; 64 the job mirrors nothing "
           "that the group reads; 75 a record isn't mirrored yet, consumers are in the group, or "
           "no broker answers; 77 no offset in the output fits, and why; 65, 78 ledger or settings "
           "can't be used.",
    .takes = TAKES_YES | TAKES_GROUP,
    .ledger = READS_LEDGER,
};

/* ---- may it be done? ---- */

static bool judge_settings(const struct survey *survey, struct err *err)
{
    const struct config *config = survey->config;

    if (strcmp(config->group_id, survey->line.group) == 0) {
        return err_set(err, ERR_USAGE, 0, "'%s' is the job's own group", survey->line.group);
    }
    if (survey->stages_batches) {
        return err_set(err, ERR_DECISION, 0,
                       "the outputs hold the results of a SQL pipeline, not copies: no output "
                       "offset corresponds to an input offset");
    }
    if (config->group_share) {
        return err_set(
            err, ERR_DECISION, 0,
            "translate doesn't work here: several processes share this job (group.share), and each "
            "ledger knows only the records that its own process has copied");
    }
    if (config->provenance != PROVENANCE_HEADERS) {
        return err_set(
            err, ERR_DECISION, 0,
            "translate needs the headers that link each output record to its input record, but the "
            "job writes no such headers. Set output.provenance to headers, and restart the job. "
            "Try again when retention has deleted all output records that lack the headers");
    }
    if (config->partitioner != PARTITIONER_SAME) {
        return err_set(err, ERR_DECISION, 0,
                       "translate doesn't work with output.partitioner=key: an output partition "
                       "has records of several input partitions, so no output offset corresponds "
                       "to the group's input offset. Let a new job copy the topic to a new output "
                       "topic, with output.partitioner=same");
    }
    return true;
}

/* Another input that goes to the same output; NULL = none. */
static const char *find_companion(const struct survey *survey, const char *topic,
                                  const char *output)
{
    for (size_t i = 0; i < survey->config->input_topics.count; i++) {
        const char *other = survey->config->input_topics.items[i];

        if (strcmp(other, topic) != 0 &&
            config_inputs_leads_to(survey->config->output_topic, other, output)) {
            return other;
        }
    }
    return NULL;
}

static bool judge_topic(const struct survey *survey, const char *topic, const char *output,
                        struct err *err)
{
    int32_t partitions = survey_partitions(survey, SIDE_INPUTS, topic);
    int32_t copied = survey_partitions(survey, SIDE_OUTPUTS, output);
    const struct survey_partition *first = survey_find(survey, SIDE_INPUTS, topic, 0);
    const char *companion = find_companion(survey, topic, output);

    if (first != NULL && first->is_other) {
        return err_set(err, ERR_DECISION, 0, "%s isn't the topic that the job has read: %s", topic,
                       advice_command("forget --input %s", topic).text);
    }
    if (companion != NULL) {
        return err_set(err, ERR_DECISION, 0,
                       "the output topic %s has the records of %s and of %s, so no output offset "
                       "corresponds to the group's input offset. Let a new job copy each input "
                       "topic to its own output topic, with {topic} in output.topic",
                       output, topic, companion);
    }
    return partitions == copied ||
           err_set(err, ERR_DECISION, 0,
                   "%s has %d partitions and its output %s has %d. Both must have the same number",
                   topic, (int)partitions, output, (int)copied);
}

/* ---- the group ---- */

/* A consumer of the copy would go on where it is, and commit that. One of the input only reads
 * further. */
static bool judge_members(struct survey *survey, struct err *err)
{
    size_t here = 0;
    size_t there = 0;

    if (!survey_ask_members(survey, SIDE_OUTPUTS, survey->line.group, &there, err)) {
        return false;
    }
    if (there > 0) {
        return err_set(err, ERR_TEMPORARY, 0,
                       "group '%s' has consumers on the outputs' cluster: stop them, and try again",
                       survey->line.group);
    }
    if (!survey_ask_members(survey, SIDE_INPUTS, survey->line.group, &here, err)) {
        return false;
    }
    answer_add(&survey->answer, "%s",
               here == 0 ? ""
                         : "The group still reads the inputs. What it reads from now on comes "
                           "again in the outputs.");
    return true;
}

static int64_t committed(const rd_kafka_topic_partition_list_t *list,
                         const struct survey_partition *partition)
{
    const rd_kafka_topic_partition_t *found = rd_kafka_topic_partition_list_find(
        (rd_kafka_topic_partition_list_t *)(uintptr_t)list, partition->topic, partition->partition);

    return found == NULL ? -1 : found->offset;
}

/* ---- what it reads ---- */

static bool add_topic(struct translating *it, const char *topic, struct err *err)
{
    struct survey *survey = it->survey;
    char *output;
    bool ok;

    if (!config_inputs_has(survey->config, topic)) {
        if (survey->config->two_clusters ||
            topic_sides_find(&survey->metadata, SIDE_OUTPUTS, topic) == NULL) {
            answer_add(&survey->answer, "%s isn't copied by this job", topic);
        }
        return true;
    }
    output = config_topic_name(survey->config->output_topic, topic);
    ok = judge_topic(survey, topic, output, err);
    for (int32_t p = 0; ok && p < survey_partitions(survey, SIDE_INPUTS, topic); p++) {
        struct survey_partition *input = survey_find(survey, SIDE_INPUTS, topic, p);
        struct survey_partition *copy = survey_find(survey, SIDE_OUTPUTS, output, p);

        if (committed(it->read, input) < 0) {
            answer_add(&survey->answer, "%s[%d]: the group has no offset, and gets none", topic,
                       (int)p);
            continue;
        }
        input->own = copy->own = &it->pairs[it->count];
        it->pairs[it->count++].offset = committed(it->read, input);
    }
    free(output);
    return ok;
}

static bool is_chosen(const void *, const struct survey_partition *partition)
{
    return partition->own != NULL;
}

/* The group's topics, each once. */
static bool choose_pairs(struct translating *it, struct err *err)
{
    struct survey *survey = it->survey;
    const char *last = "";
    bool ok = true;

    it->pairs = mem_array(survey->partitions[SIDE_INPUTS].count, sizeof(*it->pairs));
    rd_kafka_topic_partition_list_sort(it->read, NULL, NULL);
    for (int i = 0; ok && i < it->read->cnt; i++) {
        const rd_kafka_topic_partition_t *each = &it->read->elems[i];

        if (each->offset >= 0 && strcmp(each->topic, last) != 0) {
            last = each->topic;
            ok = add_topic(it, last, err);
        }
    }
    for (enum side side = 0; side < SIDES; side++) {
        struct survey_side *partitions = &survey->partitions[side];

        survey_keep(survey, side, is_chosen, NULL);
        for (size_t i = 0; i < partitions->count; i++) {
            struct translate_partition *pair = partitions->items[i].own;

            *(side == SIDE_INPUTS ? &pair->input : &pair->copy) = &partitions->items[i];
        }
    }
    return ok && (it->count > 0 ||
                  err_set(err, ERR_USAGE, 0, "group '%s' has read nothing that this job mirrors",
                          survey->line.group));
}

/* ---- the answer ---- */

/* Says why the group can't go on in this copy; false if it can. */
static bool describe_hitch(const struct translating *it, const struct translate_partition *pair,
                           char text[ERR_TEXT_MAX])
{
    int64_t there = committed(it->moved, pair->copy);
    int size = snprintf(text, ERR_TEXT_MAX, "%s[%d] %" PRId64 ": ", pair->input->topic,
                        (int)pair->input->partition, pair->offset);
    char *to = text + size;
    size_t room = ERR_TEXT_MAX - (size_t)size;

    switch (pair->verdict) {
    case TRANSLATE_FOUND:
        if (there > pair->to) {
            snprintf(to, room,
                     "the group has gone on in %s, and is at %" PRId64 " there. To let it go back "
                     "to %" PRId64 ", delete its offsets there",
                     pair->copy->topic, there, pair->to);
        }
        return there > pair->to;
    case TRANSLATE_NOT_COPIED:
        snprintf(to, room, "isn't copied yet, only up to %" PRId64, pair->problem_offset);
        break;
    case TRANSLATE_MISSING_IN_COPY:
        snprintf(to, room,
                 "the group hasn't read record %" PRId64 ", and %s doesn't have it (any more)",
                 pair->problem_offset, pair->copy->topic);
        break;
    case TRANSLATE_BEYOND:
        snprintf(to, room, "the topic ends at %" PRId64, pair->problem_offset);
        break;
    case TRANSLATE_LOST:
        snprintf(to, room, "%s has lost records. Start the job: it says what to do",
                 pair->copy->topic);
        break;
    case TRANSLATE_DISORDERED:
        snprintf(to, room, "in %s records that the group has read stand behind others",
                 pair->copy->topic);
        break;
    }
    return true;
}

/* A person has given these records up, so they are no reason to refuse. */
static void describe_skipped(struct survey *survey, const struct translate_partition *pair)
{
    for (size_t i = 0; i < survey->skipped.count; i++) {
        const struct skipped_range *range = &survey->skipped.items[i];

        if (range->until > pair->offset && range->partition == pair->input->partition &&
            strcmp(range->topic, pair->input->topic) == 0) {
            answer_add(&survey->answer,
                       "The group won't get %s[%d] offsets %" PRId64 " to %" PRId64
                       ", which were skipped: %s",
                       range->topic, (int)range->partition, range->from, range->until - 1,
                       range->reason);
        }
    }
}

/* *same_out: the group has these offsets there already. */
static bool describe_pairs(const struct translating *it, bool *same_out, struct err *err)
{
    char first[ERR_TEXT_MAX];
    char text[ERR_TEXT_MAX];
    size_t hitches = 0;
    bool later = true; /* time will mend them */

    *same_out = true;
    for (size_t i = 0; i < it->count; i++) {
        const struct translate_partition *pair = &it->pairs[i];

        if (!describe_hitch(it, pair, text)) {
            answer_add(&it->survey->answer, "%s[%d] %" PRId64 " → %s[%d] %" PRId64,
                       pair->input->topic, (int)pair->input->partition, pair->offset,
                       pair->copy->topic, (int)pair->copy->partition, pair->to);
            describe_skipped(it->survey, pair);
            *same_out &= committed(it->moved, pair->copy) == pair->to;
            continue;
        }
        answer_add(&it->survey->answer, "%s", text);
        later &= pair->verdict == TRANSLATE_NOT_COPIED;
        if (hitches++ == 0) {
            memcpy(first, text, sizeof(first));
        }
    }
    return hitches == 0 || err_set(err, later ? ERR_TEMPORARY : ERR_DECISION, 0,
                                   "for %zu of %zu partitions, the group's offset can't be "
                                   "translated to the output. %s",
                                   hitches, it->count, first);
}

static bool commit_offsets(const struct translating *it, struct err *err)
{
    const struct survey *survey = it->survey;
    struct group_offset *items = mem_array(it->count, sizeof(*items));
    bool ok;

    for (size_t i = 0; i < it->count; i++) {
        const struct translate_partition *pair = &it->pairs[i];

        items[i] = (struct group_offset){
            .topic = pair->copy->topic, .partition = pair->copy->partition, .offset = pair->to};
    }
    ok = group_offsets_commit(survey->admin[SIDE_OUTPUTS], survey->line.group, items, it->count,
                              NULL, &survey->patience, err);
    free(items);
    return ok;
}

/* ---- all of it ---- */

static bool translate_offsets(struct translating *it, struct err *err)
{
    struct survey *survey = it->survey;
    const char *group = survey->line.group;
    bool same = false;

    if (!judge_settings(survey, err) || !survey_read_ledger(survey, err) ||
        !survey_ask_skipped(survey, err) || !survey_ask_topics(survey, err) ||
        !judge_members(survey, err) ||
        !group_offsets_read_all(survey->admin[SIDE_INPUTS], group, &survey->patience, &it->read,
                                err) ||
        !group_offsets_read_all(survey->admin[SIDE_OUTPUTS], group, &survey->patience, &it->moved,
                                err) ||
        !choose_pairs(it, err) || !translate_search(it, err)) {
        return false;
    }
    if (!describe_pairs(it, &same, err)) {
        if (!survey->line.json) {
            fputs(survey->answer.text, stdout);
        }
        return false;
    }
    if (survey->line.yes && !same && !commit_offsets(it, err)) {
        return false;
    }
    survey->answer.next = "start the group's consumers with the outputs";
    survey->answer.nothing = same;
    return true;
}

static bool run_translate(struct survey *survey, struct err *err)
{
    struct translating it = {.survey = survey};
    bool ok = translate_offsets(&it, err);

    free(it.pairs);
    if (it.read != NULL) {
        rd_kafka_topic_partition_list_destroy(it.read);
    }
    if (it.moved != NULL) {
        rd_kafka_topic_partition_list_destroy(it.moved);
    }
    return ok;
}

int cmd_translate(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, run_translate);
}
