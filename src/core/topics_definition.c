/* The definition of the next plan. */
#include "core/topics_definition.h"

#include "base/mem.h"
#include "config/config_inputs.h"
#include "config/config_list.h"
#include "config/config_tools.h"
#include "parts/create/create.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

static int compare_inputs(const void *a, const void *b)
{
    return strcmp(((const struct definition_input *)a)->topic,
                  ((const struct definition_input *)b)->topic);
}

static int compare_outputs(const void *a, const void *b)
{
    return strcmp(((const struct definition_output *)a)->topic,
                  ((const struct definition_output *)b)->topic);
}

/* How many partitions the job has read of the topic. */
static int32_t known_partitions(const struct ledger_inputs *known, const char *topic)
{
    return known == NULL ? 0 : (int32_t)ledger_inputs_count(known, topic);
}

static bool there(const struct config *config, const struct topic_sides *metadata,
                  const struct ledger_inputs *known, const char *topic,
                  const struct topic_info **fact_out, struct err *err)
{
    const struct topic_info *info = topic_sides_find(metadata, SIDE_INPUTS, topic);

    if (info != NULL && info->is_hidden) {
        return topic_metadata_refuse_hidden(topic, err);
    }
    if (info == NULL || info->partitions <= 0) {
        char *command =
            config_tools_partitions(config, SIDE_INPUTS, topic, 0, known_partitions(known, topic));

        err_set(
            err, ERR_DECISION, 0,
            "the input topic '%s' isn't there: mend the name in input.topics, or create it (%s)",
            topic, command);
        free(command);
        return err_about(err, topic);
    }
    *fact_out = info;
    return true;
}

static bool make_output(const struct config *config, const struct topic_sides *metadata,
                        const char *topic, struct definition *definition, struct err *err)
{
    const struct topic_info *info = topic_sides_find(metadata, SIDE_OUTPUTS, topic);
    struct definition_output *output;

    if (info == NULL || info->partitions <= 0) {
        return topics_create_refuse(config, metadata, topic, err);
    }
    output = &definition->outputs[definition->output_count++];
    output->topic = mem_text(topic);
    output->partitions = info->partitions;
    memcpy(output->topic_id, info->topic_id, TOPIC_ID_SIZE);
    return true;
}

/* Sorts them, and leaves each topic once. */
static void arrange_outputs(struct definition *definition)
{
    struct definition_output *outputs = definition->outputs;
    size_t kept = 0;

    qsort(outputs, definition->output_count, sizeof(*outputs), compare_outputs);
    for (size_t i = 0; i < definition->output_count; i++) {
        if (kept > 0 && strcmp(outputs[kept - 1].topic, outputs[i].topic) == 0) {
            free(outputs[i].topic);
        } else {
            outputs[kept++] = outputs[i];
        }
    }
    definition->output_count = kept;
}

/* Nobody has asked for a topic by name that only a pattern chooses. So it holds up no other. One
 * that was read and is hidden now is no deleted one: it stands still, and a person is told why. */
static bool is_left_out(const struct config *config, const struct topic_sides *metadata,
                        const char *topic, const struct ledger_inputs *known,
                        const struct config_list *held, bool needs_all)
{
    const struct topic_info *info = topic_sides_find(metadata, SIDE_INPUTS, topic);
    bool was_read = known_partitions(known, topic) > 0;
    bool is_named = config_inputs_names(config, topic);
    struct err why;

    if (config_list_has(held, topic)) {
        return true;
    }
    if (info == NULL || info->partitions <= 0) {
        bool is_hidden = info != NULL && info->is_hidden;

        return known != NULL && (was_read ? !is_hidden : !is_named);
    }
    return !needs_all && !is_named && !was_read && !config->create_topics &&
           !topics_create_check(config, metadata, topic, &why);
}

static bool make_topics(const struct config *config, const struct topic_sides *metadata,
                        const struct ledger_inputs *known, const struct config_list *held,
                        bool needs_all, bool may_lack, struct definition *definition,
                        struct err *err)
{
    bool ok = true;

    /* Inputs first: a missing output's number of partitions depends on them. */
    for (size_t i = 0; ok && i < config->input_topics.count; i++) {
        if (may_lack &&
            is_left_out(config, metadata, config->input_topics.items[i], known, held, needs_all)) {
            continue;
        }
        struct definition_input *input = &definition->inputs[definition->input_count++];
        const struct topic_info *info = NULL;

        input->topic = mem_text(config->input_topics.items[i]);
        input->error_topic = config_topic_name(config->error_topic, input->topic);
        ok = there(config, metadata, known, input->topic, &info, err);
        if (ok) {
            assert(info != NULL);
            memcpy(input->topic_id, info->topic_id, TOPIC_ID_SIZE);
        }
    }
    for (size_t i = 0; ok && !config_is_sql(config) && i < definition->input_count; i++) {
        char *output = config_topic_name(config->output_topic, definition->inputs[i].topic);

        ok = make_output(config, metadata, output, definition, err);
        free(output);
    }
    return ok;
}

/* So that a person can make them together, and not one a start. */
static bool tell_others(const struct topic_sides *metadata, char *const *named, size_t count,
                        struct err *err)
{
    const char *before = "; also missing: ";

    for (size_t i = 0; i < count; i++) {
        const struct topic_info *info = topic_sides_find(metadata, SIDE_OUTPUTS, named[i]);
        size_t used = strlen(err->text);
        bool fits = used < sizeof(err->text) / 2;

        if (info != NULL && (info->partitions > 0 || info->is_hidden)) {
            continue;
        }
        snprintf(err->text + used, sizeof(err->text) - used, fits ? "%s'%s'" : "%sand others",
                 before, named[i]);
        before = ", ";
        if (!fits) {
            break;
        }
    }
    return false;
}

bool topics_definition_make(const struct config *config, const struct topic_sides *metadata,
                            char *const *named, size_t named_count,
                            const struct ledger_inputs *known, const struct config_list *held,
                            bool needs_all, struct definition *definition_out, struct err *err)
{
    struct definition definition = {
        .delivery = config->delivery,
        .provenance = config->provenance,
        .partitioner = config->partitioner,
        .isolation = config->isolation,
        .on_data_loss = config->on_data_loss,
        .on_bad_record = config->on_bad_record,
        .inputs = mem_array(config->input_topics.count, sizeof(struct definition_input)),
        .outputs =
            mem_array(config->input_topics.count + named_count, sizeof(struct definition_output)),
    };

    bool ok = make_topics(config, metadata, known, held, needs_all, true, &definition, err);

    if (ok && definition.input_count == 0) { /* none is there: which one is missing? */
        ok = make_topics(config, metadata, known, held, needs_all, false, &definition, err);
    }

    for (size_t i = 0; ok && i < named_count; i++) {
        ok = make_output(config, metadata, named[i], &definition, err) ||
             tell_others(metadata, &named[i + 1], named_count - i - 1, err);
    }
    if (!ok) {
        definition_deinit(&definition);
        return false;
    }
    qsort(definition.inputs, definition.input_count, sizeof(*definition.inputs), compare_inputs);
    arrange_outputs(&definition);
    for (size_t i = 0; i < definition.input_count; i++) {
        char *output = config_topic_name(config->output_topic, definition.inputs[i].topic);

        definition.inputs[i].output = config_is_sql(config)
                                          ? DEFINITION_SQL
                                          : (uint32_t)definition_find_output(&definition, output);
        free(output);
    }
    *definition_out = definition;
    return true;
}
