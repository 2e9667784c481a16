/* The survey's topics, their partitions, and the clusters that have them. */
#include "recover/survey/survey.h"

#include "base/mem.h"
#include "config/config_inputs.h"
#include "config/config_list.h"
#include "config/config_tools.h"
#include "job/core/keeper_ledger.h"
#include "job/core/topics.h"
#include "job/guards/clusters.h"
#include "job/guards/patterns.h"
#include "kafka/client_cluster.h"
#include "kafka/route.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { ANSWER_MS = 10000 };

/* ---- topics ---- */

void survey_forget_topics(struct survey *survey)
{
    topic_sides_close(&survey->metadata);
    for (enum side side = 0; side < SIDES; side++) {
        strlist_deinit(&survey->names[side]);
        free(survey->partitions[side].items);
        survey->partitions[side] = (struct survey_side){0};
    }
    strlist_deinit(&survey->errors);
}

/* Takes the name. */
static void add_topic(struct survey *survey, enum side side, char *topic)
{
    if (strlist_has(&survey->names[side], topic)) {
        free(topic);
        return;
    }
    strlist_add(&survey->names[side], topic);
    topic_sides_add(&survey->metadata, side, mem_text(topic));
}

/* Takes the name; the outputs of the settings are added already. With on.bad.record=stop nobody
 * uses it: it may be too long for a topic, or be an output's name. `ask`: brokers are asked. */
static void add_error_topic(struct survey *survey, char *topic, bool ask)
{
    if (config_topic_is_valid(topic) && !strlist_has(&survey->names[SIDE_OUTPUTS], topic)) {
        strlist_add(&survey->errors, mem_text(topic));
        if (ask) {
            add_topic(survey, SIDE_OUTPUTS, mem_text(topic));
        }
    }
    free(topic);
}

static void add_topics(struct survey *survey, bool errors)
{
    const struct config *config = survey->config;
    const struct definition *definition = &survey->batch.definition;

    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *topic = config->input_topics.items[i];

        add_topic(survey, SIDE_INPUTS, mem_text(topic));
        /* A job that fills only tables may have no right to ask for that topic. */
        if ((config->output_table == NULL || config->pipeline_sql != NULL) &&
            config->on_bad_record != ON_BAD_RECORD_KEEP) {
            add_topic(survey, SIDE_OUTPUTS, config_topic_name(config->output_topic, topic));
        }
    }
    for (size_t i = 0; i < config->input_topics.count; i++) {
        add_error_topic(
            survey, config_topic_name(config->error_topic, config->input_topics.items[i]), errors);
    }
    for (size_t i = 0; i < definition->input_count; i++) {
        add_topic(survey, SIDE_INPUTS, mem_text(definition->inputs[i].topic));
        add_error_topic(survey, mem_text(definition->inputs[i].error_topic), errors);
    }
    for (size_t i = 0; i < definition->output_count; i++) {
        add_topic(survey, SIDE_OUTPUTS, mem_text(definition->outputs[i].topic));
    }
    for (size_t i = 0; i < survey->marked.count; i++) {
        add_topic(survey, SIDE_OUTPUTS, mem_text(survey->marked.items[i]));
    }
    for (size_t i = 0; i < survey->outputs.count; i++) {
        add_topic(survey, SIDE_OUTPUTS, mem_text(survey->outputs.items[i].topic));
    }
}

static bool ask_topics(struct survey *survey, struct topics_wanted wanted, bool errors,
                       struct err *err)
{
    struct topic_sides *topics = &survey->metadata;

    if (!patterns_find(survey->config, survey->admin[SIDE_INPUTS], survey->ledger,
                       &survey->patience, err)) {
        return false;
    }
    survey_forget_topics(survey);
    add_topics(survey, errors);
    if (wanted.output != NULL) {
        add_topic(survey, SIDE_OUTPUTS, mem_text(wanted.output));
    }
    topic_sides_open(topics, survey->admin);
    if (!topic_sides_refresh(topics, &survey->patience, err)) {
        return false;
    }
    topic_sides_ask(topics);
    topic_sides_step(topics, ANSWER_MS);
    return clusters_check_own(survey->config, survey->admin, &survey->patience, err) &&
           (survey->ledger == NULL || wanted.on_any_cluster ||
            clusters_check_ledger(survey->config, survey->admin, survey->ledger, err));
}

/* ---- partitions ---- */

static int compare_partitions(const void *a, const void *b)
{
    const struct survey_partition *one = a;
    const struct survey_partition *other = b;

    return partition_compare(one->topic, one->partition, other->topic, other->partition);
}

static void add_partition(struct survey *survey, enum side side, const char *topic,
                          int32_t partition)
{
    struct survey_side *partitions = &survey->partitions[side];
    const struct topic_info *info = topic_sides_find(&survey->metadata, side, topic);
    struct survey_partition added = {
        .topic = topic,
        .partition = partition,
        .info = info,
        .is_there = info != NULL && partition < info->partitions,
        .is_named = side == SIDE_INPUTS && config_inputs_has(survey->config, topic),
        .is_error = side == SIDE_OUTPUTS && strlist_has(&survey->errors, topic),
        .to = -1,
    };
    const char *known = "";
    int64_t at;

    if (side == SIDE_INPUTS && (at = ledger_inputs_find(&survey->inputs, topic, partition)) >= 0) {
        added.input = &survey->inputs.items[at];
        known = added.input->topic_id;
    }
    if (side == SIDE_OUTPUTS &&
        (at = ledger_outputs_find(&survey->outputs, topic, partition)) >= 0) {
        added.output = &survey->outputs.items[at];
        known = added.output->topic_id;
    }
    added.is_other = info != NULL && info->topic_id[0] != '\0' && known[0] != '\0' &&
                     strcmp(info->topic_id, known) != 0;
    partitions->items =
        mem_grow(partitions->items, partitions->count + 1, sizeof(*partitions->items));
    partitions->items[partitions->count++] = added;
}

static void make_partitions(struct survey *survey)
{
    for (enum side side = 0; side < SIDES; side++) {
        for (size_t i = 0; i < survey->names[side].count; i++) {
            const char *topic = survey->names[side].items[i];

            for (int32_t p = 0; p < survey_partitions(survey, side, topic); p++) {
                add_partition(survey, side, topic, p);
            }
        }
    }
    for (size_t i = 0; i < survey->inputs.count; i++) {
        const struct ledger_input *row = &survey->inputs.items[i];

        if (row->partition >= survey_partitions(survey, SIDE_INPUTS, row->topic)) {
            add_partition(survey, SIDE_INPUTS, row->topic, row->partition);
        }
    }
    for (size_t i = 0; i < survey->outputs.count; i++) {
        const struct ledger_output *row = &survey->outputs.items[i];

        if (row->partition >= survey_partitions(survey, SIDE_OUTPUTS, row->topic)) {
            add_partition(survey, SIDE_OUTPUTS, row->topic, row->partition);
        }
    }
    for (enum side side = 0; side < SIDES; side++) {
        if (survey->partitions[side].count > 0) {
            qsort(survey->partitions[side].items, survey->partitions[side].count,
                  sizeof(struct survey_partition), compare_partitions);
        }
    }
}

/* The job's user may lack the rights for an error topic. Then no record of the job is in it. */
bool survey_ask_topics_for(struct survey *survey, struct topics_wanted wanted, struct err *err)
{
    if (!ask_topics(survey, wanted, true, err) &&
        (err->kind != ERR_DECISION || !ask_topics(survey, wanted, false, err))) {
        return false;
    }
    make_partitions(survey);
    return true;
}

bool survey_ask_topics(struct survey *survey, struct err *err)
{
    return survey_ask_topics_for(survey, (struct topics_wanted){0}, err);
}

void survey_keep(struct survey *survey, enum side side,
                 bool (*is_wanted)(const void *arg, const struct survey_partition *partition),
                 const void *arg)
{
    struct survey_side *partitions = &survey->partitions[side];
    size_t count = 0;

    for (size_t i = 0; i < partitions->count; i++) {
        if (is_wanted(arg, &partitions->items[i])) {
            partitions->items[count++] = partitions->items[i];
        }
    }
    partitions->count = count;
}

bool survey_is_read(const void *, const struct survey_partition *partition)
{
    return partition->is_named && partition->is_there;
}

bool survey_is_of_topic(const void *topic, const struct survey_partition *partition)
{
    return strcmp(partition->topic, topic) == 0;
}

bool survey_has_to(const void *, const struct survey_partition *partition)
{
    return partition->to >= 0;
}

struct survey_partition *survey_find(const struct survey *survey, enum side side, const char *topic,
                                     int32_t partition)
{
    const struct survey_partition wanted = {.topic = topic, .partition = partition};
    const struct survey_side *partitions = &survey->partitions[side];

    return partitions->count == 0 ? NULL
                                  : bsearch(&wanted, partitions->items, partitions->count,
                                            sizeof(wanted), compare_partitions);
}

int32_t survey_partitions(const struct survey *survey, enum side side, const char *topic)
{
    const struct topic_info *info = topic_sides_find(&survey->metadata, side, topic);

    return info == NULL ? 0 : info->partitions;
}

const char *survey_topic_id(const struct survey_partition *partition)
{
    return partition->info == NULL ? "" : partition->info->topic_id;
}

struct ledger_input survey_input(const struct survey_partition *partition)
{
    struct ledger_input input = {.topic = (char *)(uintptr_t)partition->topic,
                                 .partition = partition->partition,
                                 .next_offset = partition->to,
                                 .leader_epoch = -1};

    memcpy(input.topic_id, survey_topic_id(partition), strlen(survey_topic_id(partition)) + 1);
    return input;
}

struct ledger_output survey_output(const struct survey_partition *partition, int64_t next)
{
    struct ledger_output output = {.topic = (char *)(uintptr_t)partition->topic,
                                   .partition = partition->partition,
                                   .next_offset = next,
                                   .refreshed_wall_ms = survey_wall_ms()};

    memcpy(output.topic_id, survey_topic_id(partition), strlen(survey_topic_id(partition)) + 1);
    return output;
}

/* A SQL pipeline's rows name its outputs: the ledger knows those of its batches. */
bool survey_define(const struct survey *survey, struct definition *definition_out, struct err *err)
{
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    char **named = mem_array(outputs->count, sizeof(*named));
    struct topics topics = {.config = survey->config, .metadata = survey->metadata, .named = named};
    bool ok;

    for (size_t i = 0; survey->stages_batches && i < outputs->count; i++) {
        const struct survey_partition *partition = &outputs->items[i];

        if (partition->is_there && partition->partition == 0 && !partition->is_error) {
            named[topics.named_count++] = (char *)(uintptr_t)partition->topic;
        }
    }
    ok = topics_definition_make(&topics, definition_out, err);
    free(named);
    return ok;
}

bool survey_reaches(const struct definition *definition, const char *topic, int32_t partition,
                    const char *output, int32_t output_partition)
{
    int input = definition_find_input(definition, topic);
    const struct definition_output *to =
        input < 0 ? NULL : &definition->outputs[definition->inputs[input].output];

    return to != NULL && strcmp(to->topic, output) == 0 &&
           (definition->partitioner == PARTITIONER_KEY ||
            route_partition(PARTITIONER_SAME, partition, NULL, 0, to->partitions) ==
                output_partition);
}

bool survey_check_partitions(const struct survey *survey, const char *topic, struct err *err)
{
    const struct topic_info *info = topic_sides_find(&survey->metadata, SIDE_INPUTS, topic);
    int32_t partitions = survey_partitions(survey, SIDE_INPUTS, topic);
    int32_t before = (int32_t)ledger_inputs_count(&survey->inputs, topic);
    int64_t last = ledger_inputs_find(&survey->inputs, topic, before - 1);

    if (partitions >= before || last < 0) {
        return true;
    }
    /* With the same id, a broker doesn't know of added partitions yet. */
    if (partitions > 0 && (info->topic_id[0] == '\0' ||
                           strcmp(info->topic_id, survey->inputs.items[last].topic_id) != 0)) {
        return true;
    }
    return err_set(
        err, ERR_DECISION, 0,
        "'%s' has %" PRId32 " partitions, and had %" PRId32 ". Create them, then try again: %s",
        topic, partitions, before,
        config_tools_partitions(survey->config, SIDE_INPUTS, topic, partitions, before).text);
}

struct tool_advice survey_advise_output(const struct survey *survey, const char *topic,
                                        int32_t partition)
{
    const struct definition *definition = &survey->batch.definition;
    int64_t of = definition_find_output(definition, topic);
    int32_t needed = partition + 1;

    if (of >= 0 && definition->outputs[of].partitions >= needed) {
        needed = definition->outputs[of].partitions;
    } else {
        while (ledger_outputs_find(&survey->outputs, topic, needed) >= 0) {
            needed++;
        }
    }
    return config_tools_partitions(survey->config, SIDE_OUTPUTS, topic,
                                   survey_partitions(survey, SIDE_OUTPUTS, topic), needed);
}

/* ---- clusters ---- */

bool survey_has_moved(const struct survey *survey, enum side side, bool *moved_out, struct err *err)
{
    char before[CLUSTER_ID_SIZE];
    char now[CLUSTER_ID_SIZE];

    client_cluster_ask(survey->admin[side], now);
    if (!ledger_cluster_load(survey->ledger, side, before, err)) {
        return false;
    }
    *moved_out = before[0] != '\0' && now[0] != '\0' && strcmp(before, now) != 0;
    return true;
}

bool survey_take_cluster(const struct survey *survey, enum side side, struct err *err)
{
    char id[CLUSTER_ID_SIZE];

    client_cluster_ask(survey->admin[side], id);
    return id[0] == '\0' || ledger_cluster_put(survey->ledger, side, id, err);
}

void survey_settle(struct survey *survey)
{
    int64_t wait_ms = recovery_settle_ms(
        survey->config, topic_metadata_is_replicated(survey->metadata.known[SIDE_OUTPUTS]),
        survey->ledger, CLOCK_SYSTEM.wall_ms(NULL));
    struct timespec nap = {.tv_sec = wait_ms / 1000, .tv_nsec = wait_ms % 1000 * 1000000};

    if (!survey->has_waited) {
        nanosleep(&nap, NULL);
    }
    survey->has_waited = survey->ledger != NULL;
}
