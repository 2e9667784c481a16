/* The definition of the next plan. */
#include "job/core/topics.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "config/config_inputs.h"
#include "config/config_tools.h"
#include "config/config_topics.h"
#include "job/guards/create.h"
#include "job/guards/topic_pause.h"

#include <assert.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static_assert(offsetof(struct definition_input, topic) == 0, "definition_compare");
static_assert(offsetof(struct definition_output, topic) == 0, "definition_compare");

/* Inputs or outputs. */
static int definition_compare(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* True: the next plan does without this input. */
static bool definition_leaves_out(const struct topics *topics, const char *topic)
{
    const struct config *config = topics->config;
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, topic);
    bool was_read = ledger_inputs_count(&topics->inputs, topic) > 0;
    bool is_named = config_inputs_names(config, topic);
    struct err why;

    if (topics->needs_all) {
        return false;
    }
    if (topics_is_paused(topics, topic)) {
        return true;
    }
    if (info == NULL || info->partitions == 0) {
        if (!was_read) {
            return !is_named; /* a name that was never there may be a typing error */
        }
        /* It was deleted. But a hidden topic wasn't: it gets paused, and the log says why. */
        return info == NULL || !info->is_hidden;
    }
    if (is_named || was_read || config->create_topics) {
        return false;
    }
    /* A pattern has just found it. If its output is missing, it mustn't hold up the others. */
    return !create_check(config, &topics->metadata, topic, &why);
}

static bool definition_refuse_input(const struct topics *topics, const char *topic, struct err *err)
{
    err_set(err, ERR_DECISION, 0,
            "the input topic '%s' isn't there: fix the name in input.topics, or create it (%s)",
            topic,
            config_tools_partitions(topics->config, SIDE_INPUTS, topic, 0,
                                    (int32_t)ledger_inputs_count(&topics->inputs, topic))
                .text);
    return err_about(err, topic);
}

static bool definition_add_inputs(const struct topics *topics, bool all,
                                  struct definition *definition, struct err *err)
{
    const struct config *config = topics->config;
    struct err ignored;
    /* K12, the mode: not even a record that a person skips may get a dead letter. */
    const bool may_send = config_topics_check_sending(config, &ignored);

    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *topic = config->input_topics.items[i];
        const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, topic);
        struct definition_input *input;

        if (!all && definition_leaves_out(topics, topic)) {
            continue;
        }
        if (info != NULL && info->is_hidden) {
            return topic_metadata_refuse_hidden(topic, err);
        }
        if (info == NULL || info->partitions == 0) {
            return definition_refuse_input(topics, topic, err);
        }
        input = &definition->inputs[definition->input_count++];
        input->topic = mem_text(topic);
        input->error_topic =
            may_send ? config_topic_name(config->error_topic, topic) : mem_text("");
        memcpy(input->topic_id, info->topic_id, TOPIC_ID_SIZE);
    }
    return true;
}

static bool definition_add_output(const struct topics *topics, const char *topic,
                                  struct definition *definition, struct err *err)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_OUTPUTS, topic);
    struct definition_output *output;

    if (info == NULL || info->partitions == 0) {
        return create_refuse(topics->config, &topics->metadata, topic, err);
    }
    output = &definition->outputs[definition->output_count++];
    output->topic = mem_text(topic);
    output->partitions = info->partitions;
    memcpy(output->topic_id, info->topic_id, TOPIC_ID_SIZE);
    return true;
}

/* Names the other missing outputs, too, so that they can all be created before the next start. */
static bool definition_tell_others(const struct topics *topics, size_t from, struct err *err)
{
    const char *before = "; also missing: ";

    for (size_t i = from; i < topics->named_count; i++) {
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_OUTPUTS, topics->named[i]);
        size_t used = strlen(err->text);
        bool fits = used < sizeof(err->text) / 2;

        if (info != NULL && (info->partitions > 0 || info->is_hidden)) {
            continue;
        }
        snprintf(err->text + used, sizeof(err->text) - used, fits ? "%s'%s'" : "%sand others",
                 before, topics->named[i]);
        before = ", ";
        if (!fits) {
            break;
        }
    }
    return false;
}

/* A relay's outputs have names like their inputs; SQL names its own. */
static bool definition_add_outputs(const struct topics *topics, struct definition *definition,
                                   struct err *err)
{
    const struct config *config = topics->config;
    bool ok = true;

    for (size_t i = 0; ok && config_kind(config)->pairs_topics && i < definition->input_count;
         i++) {
        char *output = config_topic_name(config->output_topic, definition->inputs[i].topic);

        ok = definition_add_output(topics, output, definition, err);
        free(output);
    }
    for (size_t i = 0; ok && i < topics->named_count; i++) {
        ok = definition_add_output(topics, topics->named[i], definition, err) ||
             definition_tell_others(topics, i + 1, err);
    }
    return ok;
}

/* Sorts them, and leaves each topic once. */
static void definition_sort_outputs(struct definition *definition)
{
    struct definition_output *outputs = definition->outputs;
    size_t kept = 0;

    qsort(outputs, definition->output_count, sizeof(*outputs), definition_compare);
    for (size_t i = 0; i < definition->output_count; i++) {
        if (kept > 0 && strcmp(outputs[kept - 1].topic, outputs[i].topic) == 0) {
            free(outputs[i].topic);
        } else {
            outputs[kept++] = outputs[i];
        }
    }
    definition->output_count = kept;
}

bool topics_definition_make(const struct topics *topics, struct definition *definition_out,
                            struct err *err)
{
    const struct config *config = topics->config;
    struct definition definition = {
        .delivery = config->delivery,
        .provenance = config->provenance,
        .partitioner = config->partitioner,
        .isolation = config->isolation,
        .on_data_loss = config->on_data_loss,
        .on_bad_record = config->on_bad_record,
        .inputs = mem_array(config->input_topics.count, sizeof(struct definition_input)),
        .outputs = mem_array(config->input_topics.count + topics->named_count,
                             sizeof(struct definition_output)),
    };
    /* Inputs first: a missing output's number of partitions depends on them. */
    bool ok = definition_add_inputs(topics, false, &definition, err);

    if (ok && definition.input_count == 0) { /* none is there: which one is missing? */
        ok = definition_add_inputs(topics, true, &definition, err);
    }
    if (!ok || !definition_add_outputs(topics, &definition, err)) {
        definition_deinit(&definition);
        return false;
    }
    qsort(definition.inputs, definition.input_count, sizeof(*definition.inputs),
          definition_compare);
    definition_sort_outputs(&definition);
    for (size_t i = 0; i < definition.input_count; i++) {
        char *output = config_topic_name(config->output_topic, definition.inputs[i].topic);

        definition.inputs[i].output = config_kind(config)->pairs_topics
                                          ? (uint32_t)definition_find_output(&definition, output)
                                          : DEFINITION_SQL;
        free(output);
    }
    *definition_out = definition;
    return true;
}

/* ---- the next plan's ---- */

/* Says which inputs are left out from now on, or no longer. Of those that are paused the log has
 * told already. */
static bool definition_tell_left_out(struct topics *topics, const struct definition *made,
                                     struct err *err)
{
    const struct config *config = topics->config;
    struct strlist before = topics->left_out;
    bool ok = true;

    topics->left_out = (struct strlist){0};
    for (size_t i = 0; ok && i < config->input_topics.count; i++) {
        const char *topic = config->input_topics.items[i];
        bool is_read = definition_find_input(made, topic) >= 0;

        if (!is_read) {
            strlist_add(&topics->left_out, mem_text(topic));
        }
        if (is_read != strlist_has(&before, topic) || topic_pause_why(topics, topic) != NULL) {
            continue;
        }
        struct err why = {.text = "isn't there: the job goes on without it"};

        if (is_read) {
            snprintf(why.text, sizeof(why.text), "is read from now on");
        } else if (topics_is_there(topics, topic) &&
                   !create_check(config, &topics->metadata, topic, &why)) {
            err_wrap(&why, "isn't read");
        }
        log_warning("input '%s' %s", topic, why.text);
        ok = runtime_event(topics->runtime, EVENT_TOPIC, 0, err, "input '%s' %s", topic, why.text);
    }
    strlist_deinit(&before);
    return ok;
}

bool topics_definition_renew(struct topics *topics, struct err *err)
{
    struct definition made;

    if (!topics_definition_make(topics, &made, err)) {
        return false;
    }
    if (!definition_tell_left_out(topics, &made, err)) {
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
