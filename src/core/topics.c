/* The job's topics and partitions. */
#include "core/topics.h"

#include "parts/create/create.h"
#include "core/topics_definition.h"
#include "parts/held/held.h"
#include "core/topics_there.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "config/config_list.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    /* How often partitions are counted. Counting thousands takes longer, and they are read less
     * often. */
    COUNT_AGE_MS_MIN = 5000,
    COUNT_AGE_MS_MAX = 30000,
    COUNT_AGE_MS_EACH = 3, /* partition */
};

const struct definition *topics_definition_in_force(const struct topics *topics)
{
    return topics->active->phase == PHASE_IDLE ? &topics->definition
                                               : &topics->active->plan.definition;
}

bool topics_is_transactional(const struct topics *topics)
{
    return topics_definition_in_force(topics)->delivery == DELIVERY_TRANSACTIONAL;
}

bool topics_reads_input(const struct topics *topics, const struct definition *definition,
                        const struct ledger_input *input)
{
    return definition_find_input(definition, input->topic) >= 0 &&
           shards_state(&topics->shards, input->topic, input->partition) == SHARD_OURS;
}

int64_t topics_next_input(const struct topics *topics, int64_t input)
{
    const struct ledger_input *items = topics->inputs.items;
    const char *known = input >= 0 ? items[input].topic : NULL; /* the definition has it */

    for (size_t i = (size_t)(input + 1); i < topics->inputs.count; i++) {
        if (known != NULL && strcmp(items[i].topic, known) == 0
                ? shards_state(&topics->shards, known, items[i].partition) == SHARD_OURS
                : topics_reads_input(topics, &topics->definition, &items[i])) {
            return (int64_t)i;
        }
    }
    return -1;
}

bool topics_are_counted(const struct topics *topics)
{
    int64_t most_ms = (int64_t)topics->inputs.count * COUNT_AGE_MS_EACH;

    most_ms = most_ms < COUNT_AGE_MS_MIN ? COUNT_AGE_MS_MIN : most_ms;
    most_ms = most_ms > COUNT_AGE_MS_MAX ? COUNT_AGE_MS_MAX : most_ms;
    return topics->counted_ms > 0 &&
           clock_now_ms(&topics->runtime->clock) - topics->counted_ms < most_ms;
}

void topics_recheck_soon(struct topics *topics)
{
    topics->counted_ms = 0;
}

void topics_open(struct topics *topics)
{
    const struct config *config = topics->runtime->config;
    const struct batch *batch = &topics->active->plan;
    const struct definition *old = &batch->definition;
    struct topic_sides *sides = &topics->metadata;

    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *input = config->input_topics.items[i];

        topic_sides_add(sides, SIDE_INPUTS, mem_text(input));
        if (!config_is_sql(config)) {
            topic_sides_add(sides, SIDE_OUTPUTS, config_topic_name(config->output_topic, input));
        }
        if (config->on_bad_record == ON_BAD_RECORD_SET_ASIDE) {
            topic_sides_add(sides, SIDE_OUTPUTS, config_topic_name(config->error_topic, input));
        }
    }
    for (size_t i = 0; i < topics->named_count; i++) {
        topic_sides_add(sides, SIDE_OUTPUTS, mem_text(topics->named[i]));
    }
    for (size_t i = 0; i < old->input_count; i++) {
        topic_sides_add(sides, SIDE_INPUTS, mem_text(old->inputs[i].topic));
    }
    for (size_t i = 0; i < old->output_count; i++) {
        topic_sides_add(sides, SIDE_OUTPUTS, mem_text(old->outputs[i].topic));
    }
    for (size_t i = 0; i < batch->set_aside_count; i++) {
        topic_sides_add(sides, SIDE_OUTPUTS, mem_text(batch->set_aside[i].error_topic));
    }
    topic_sides_open(sides, topics->runtime->admin);
    topic_sides_note_hidden(sides);
}

void topics_ask_anew(struct topics *topics)
{
    topic_sides_close(&topics->metadata);
    topics_open(topics);
    topics_ask(topics);
    topics->access_judged = false;
    topics_recheck_soon(topics);
}

void topics_name_outputs(struct topics *topics, const struct config_list *names)
{
    topics->named =
        mem_grow(topics->named, topics->named_count + names->count, sizeof(*topics->named));
    for (size_t i = 0; i < names->count; i++) {
        topics->named[topics->named_count++] = mem_text(names->items[i]);
    }
    topics_ask_anew(topics);
}

int64_t topics_settled_until(const struct topics *topics, const struct ledger_input *input)
{
    const struct active_batch *active = topics->active;
    int64_t range = active->phase != PHASE_IDLE && active->plan.is_staged
                        ? batch_find_range(&active->plan, input->topic, input->partition)
                        : -1;

    return range >= 0 ? active->plan.ranges[range].from : input->next_offset;
}

void topics_ask(struct topics *topics)
{
    topics->asked_ms = clock_now_ms(&topics->runtime->clock);
    topic_sides_ask(&topics->metadata);
}

static bool is_fresh(const struct topic_info *info)
{
    return info->configured && wait_now_ms() - info->configured_ms < SETTINGS_AGE_MS;
}

void topics_ask_and_wait(struct topics *topics)
{
    topics_ask(topics);
    topic_sides_step(&topics->metadata, METADATA_WAIT_MS);
}

bool topics_settings_are_fresh(struct topics *topics, const struct topic_info *info)
{
    if (info != NULL && !is_fresh(info)) {
        topics_ask_and_wait(topics);
    }
    return info != NULL && is_fresh(info);
}

void topics_settled(struct topics *topics, const struct batch *batch,
                    const struct ledger_input *inputs)
{
    for (size_t i = 0; i < topics->inputs.count; i++) {
        struct ledger_input *input = &topics->inputs.items[i];
        int64_t range = batch_find_range(batch, input->topic, input->partition);

        if (range >= 0 && inputs[range].topic != NULL) {
            input->next_offset = inputs[range].next_offset;
            input->leader_epoch = inputs[range].leader_epoch;
        }
    }
    topics_held_settled(topics, batch);
}

bool topics_draft_definition(const struct topics *topics, struct definition *definition_out,
                             struct err *err)
{
    const struct ledger_inputs *known = topics->needs_all ? NULL : &topics->inputs;
    struct config_list held = topics_held_list(topics);
    bool ok = topics_definition_make(topics->runtime->config, &topics->metadata, topics->named,
                                     topics->named_count, known, &held, topics->needs_all,
                                     definition_out, err);

    config_list_deinit(&held);
    return ok;
}

void topics_warn_of_compaction(const char *output)
{
    log_warning(
        "output '%s' is compacted, and has records of several input partitions: it may lose "
        "some of a batch in doubt, and a recovery would then stop",
        output);
}

bool topics_fills_alone(const struct topics *topics, const struct definition *definition,
                        const char *output)
{
    int found = definition_find_output(definition, output);
    const struct definition_input *only = NULL;
    const struct topic_info *info;

    for (size_t i = 0; found >= 0 && i < definition->input_count; i++) {
        if (definition->inputs[i].output == (uint32_t)found) {
            if (only != NULL) {
                return false;
            }
            only = &definition->inputs[i];
        }
    }
    info = only == NULL ? NULL : topic_sides_find(&topics->metadata, SIDE_INPUTS, only->topic);
    return info != NULL && info->partitions > 0 &&
           partitioner_keeps_apart(definition->partitioner, info->partitions,
                                   definition->outputs[found].partitions);
}

/* R8: what an output may lose while a batch is in doubt. Relayed records keep their timestamps, so
 * that an output with a shorter retention than its input may delete them minutes after they
 * came. */
void topics_warn_of_outputs(const struct topics *topics)
{
    for (size_t i = 0; i < topics->definition.input_count; i++) {
        const struct definition_input *input = &topics->definition.inputs[i];
        const struct topic_info *from =
            topic_sides_find(&topics->metadata, SIDE_INPUTS, input->topic);
        const struct topic_info *to =
            input->output == DEFINITION_SQL
                ? NULL
                : topic_sides_find(&topics->metadata, SIDE_OUTPUTS,
                                   topics->definition.outputs[input->output].topic);

        if (to == NULL || !to->configured) {
            continue;
        }
        if (to->compacted && !topics_fills_alone(topics, &topics->definition, to->topic)) {
            topics_warn_of_compaction(to->topic);
        }
        if (from != NULL && from->configured && to->retention_ms >= 0 &&
            (from->retention_ms < 0 || from->retention_ms > to->retention_ms)) {
            log_warning("output '%s' keeps records for %" PRId64 " ms, less than its input '%s' "
                        "(%" PRId64 " ms, -1 = for ever): old records may be deleted there while "
                        "a batch is in doubt, and a recovery would then stop",
                        to->topic, to->retention_ms, from->topic, from->retention_ms);
        }
    }
}

/* A partition with nothing of ours belongs to the topic that is there now. The ledger, or the plan
 * of a batch in doubt, may still name one that was deleted since. */
static void name_outputs(struct topics *topics, const struct definition *definition)
{
    for (size_t i = 0; i < topics->outputs.count; i++) {
        struct output *output = &topics->outputs.items[i];
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output->topic);
        int named = definition_find_output(definition, output->topic);

        if (info != NULL && output->next <= 0) {
            memcpy(output->topic_id, info->topic_id, TOPIC_ID_SIZE);
        } else if (named >= 0 && output->topic_id[0] == '\0') {
            memcpy(output->topic_id, definition->outputs[named].topic_id, TOPIC_ID_SIZE);
        }
    }
}

bool topics_arrange_outputs(struct topics *topics, const struct definition *definition,
                            struct err *err)
{
    struct ledger_outputs rows;

    outputs_arrange(&topics->outputs, definition);
    if (!ledger_outputs_load(topics->runtime->ledger, &rows, err)) {
        return false;
    }
    for (size_t i = 0; i < rows.count; i++) {
        int64_t place =
            outputs_find(&topics->outputs, rows.items[i].topic, rows.items[i].partition);
        struct output *output;

        if (place < 0 || topics->outputs.items[place].stored >= 0) {
            continue;
        }
        output = &topics->outputs.items[place];
        output->stored = output->place = output->next = rows.items[i].next_offset;
        output->refreshed_wall_ms = rows.items[i].refreshed_wall_ms;
        memcpy(output->topic_id, rows.items[i].topic_id, TOPIC_ID_SIZE);
    }
    ledger_outputs_deinit(&rows);
    name_outputs(topics, definition);
    return true;
}

/* ---- places in the ledger ---- */

bool topics_store_place(const struct topics *topics, const struct output *output, struct err *err)
{
    const struct topic_info *info =
        topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output->topic);
    struct ledger_output row = {
        .topic = output->topic,
        .partition = output->partition,
        .next_offset = output->place,
        .refreshed_wall_ms = clock_wall_ms(&topics->runtime->clock),
    };

    if (info != NULL) {
        memcpy(row.topic_id, info->topic_id, TOPIC_ID_SIZE);
    }
    return ledger_output_put(topics->runtime->ledger, &row, err);
}

bool topics_store_places(const struct topics *topics, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < topics->outputs.count; i++) {
        const struct output *output = &topics->outputs.items[i];

        ok = output->place == output->stored || topics_store_place(topics, output, err);
    }
    return ok;
}

void topics_places_stored(struct topics *topics)
{
    int64_t wall_ms = clock_wall_ms(&topics->runtime->clock);

    for (size_t i = 0; i < topics->outputs.count; i++) {
        struct output *output = &topics->outputs.items[i];

        if (output->place != output->stored) {
            output->stored = output->place;
            output->refreshed_wall_ms = wall_ms;
        }
    }
}

/* ---- the definition ---- */

bool topics_forget_missing(struct topics *topics, const char *topic)
{
    struct config_list *missing = &topics->missing;

    for (size_t i = 0; i < missing->count; i++) {
        if (strcmp(missing->items[i], topic) == 0) {
            free(missing->items[i]);
            missing->items[i] = missing->items[--missing->count];
            return true;
        }
    }
    return false;
}

/* One of the inputs is left out from now on, or no longer. */
static bool tell_of_missing(struct topics *topics, const struct definition *made, struct err *err)
{
    const struct config *config = topics->runtime->config;
    bool ok = true;

    for (size_t i = 0; ok && i < config->input_topics.count; i++) {
        const char *topic = config->input_topics.items[i];
        bool is_read = definition_find_input(made, topic) >= 0;
        bool was_missing = topics_forget_missing(topics, topic);

        if (!is_read) {
            config_list_add(&topics->missing, mem_text(topic));
        }
        if (is_read == was_missing && topics_held_why(topics, topic) == NULL) {
            struct err why = {.text = "isn't there: the job goes on without it"};

            if (is_read) {
                snprintf(why.text, sizeof(why.text), "is read from now on");
            } else if (topics_is_there(topics, topic) &&
                       !topics_create_check(config, &topics->metadata, topic, &why)) {
                err_wrap(&why, "isn't read");
            }
            log_warning("input '%s' %s", topic, why.text);
            ok = ledger_event(topics->runtime->ledger, EVENT_TOPIC, 0,
                              clock_wall_ms(&topics->runtime->clock), err, "input '%s' %s", topic,
                              why.text);
        }
    }
    return ok;
}

bool topics_make_definition(struct topics *topics, struct err *err)
{
    struct definition made;

    if (!topics_draft_definition(topics, &made, err)) {
        return false;
    }
    if (!tell_of_missing(topics, &made, err)) {
        definition_deinit(&made);
        return false;
    }
    if (topics->definition.id != 0 && definition_same(&topics->definition, &made)) {
        made.id = topics->definition.id;
    }
    definition_deinit(&topics->definition);
    topics->definition = made;
    return true;
}

void topics_close(struct topics *topics)
{
    topic_sides_close(&topics->metadata);
    broker_settings_free(topics->brokers);
    definition_deinit(&topics->definition);
    for (size_t i = 0; i < topics->named_count; i++) {
        free(topics->named[i]);
    }
    free(topics->named);
    config_list_deinit(&topics->missing);
    topics_held_close(topics);
    ledger_inputs_deinit(&topics->inputs);
    outputs_deinit(&topics->outputs);
    shards_deinit(&topics->shards);
}
