#include "parts/create/create.h"

#include "config/config_tools.h"
#include "base/log.h"
#include "base/wait.h"
#include "kafka/create_topic.h"
#include "parts/held/held.h"
#include "core/topics_inputs.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MAX_MESSAGE_BYTES "max.message.bytes"

/* An output record has a header more than its input record, and an error record two. */
enum { HEADER_ROOM = 1000 };

enum {
    /* The inputs' settings may be so old: outputs that are made together need only one answer. */
    SETTINGS_OLD_MS = 60000,
    SETTINGS_WAIT_MS = 5000, /* brokers may need a second to tell those of a thousand topics */
};

bool topics_create_feeds(const struct config *config, const char *input, const char *topic)
{
    char *output = config_topic_name(config->output_topic, input);
    char *errors = config_topic_name(config->error_topic, input);
    bool does = strcmp(output, topic) == 0 || strcmp(errors, topic) == 0;

    free(output);
    free(errors);
    return does;
}

/* As many as the largest input has that goes to the topic. With SQL any input may. */
static int32_t partitions_for(const struct config *config, const struct topic_sides *metadata,
                              const char *topic)
{
    int32_t most = 0;

    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *input = config->input_topics.items[i];
        const struct topic_info *info = topic_sides_find(metadata, SIDE_INPUTS, input);

        if (info != NULL && info->partitions > most &&
            (config_is_sql(config) || topics_create_feeds(config, input, topic))) {
            most = info->partitions;
        }
    }
    return most;
}

/* The job doesn't go on without it. */
static bool is_input_missing(const struct topics *topics)
{
    const struct config_list *inputs = &topics->runtime->config->input_topics;
    bool missing = false;

    for (size_t i = 0; i < inputs->count && !missing; i++) {
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_INPUTS, inputs->items[i]);

        missing = (info == NULL || info->partitions == 0) &&
                  topics_inputs_find(topics, inputs->items[i], 0) == NULL &&
                  !topics_is_held(topics, inputs->items[i]);
    }
    return missing;
}

/* ---- like its input ---- */

/* The topic gets the records of one input alone, or of that input those that are refused. */
struct source {
    const struct topic_info *input; /* NULL = of several, or SQL decides */
    bool are_refused;
};

static struct source source_of(const struct topics *topics, const char *topic)
{
    const struct config *config = topics->runtime->config;
    struct source source = {.input = NULL};
    size_t count = 0;

    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *input = config->input_topics.items[i];

        if (topics_create_feeds(config, input, topic)) {
            char *output = config_topic_name(config->output_topic, input);

            source.input = topic_sides_find(&topics->metadata, SIDE_INPUTS, input);
            source.are_refused = strcmp(output, topic) != 0;
            free(output);
            count++;
        }
    }
    return count == 1 && (source.are_refused || !config_is_sql(config)) ? source
                                                                        : (struct source){0};
}

__attribute__((format(printf, 3, 4))) static void set(struct new_topic *topic, const char *name,
                                                      const char *format, ...)
{
    va_list args;

    assert(topic->setting_count < NEW_TOPIC_SETTINGS_MAX);
    topic->settings[topic->setting_count].name = name;
    va_start(args, format);
    vsnprintf(topic->settings[topic->setting_count].value, sizeof(topic->settings[0].value), format,
              args);
    va_end(args);
    topic->setting_count++;
}

static bool knows_settings(struct topics *topics, const struct topic_info *input)
{
    if (!input->configured || wait_now_ms() - input->configured_ms >= SETTINGS_OLD_MS) {
        topics_ask(topics);
        topic_sides_step(&topics->metadata, SETTINGS_WAIT_MS);
    }
    return input->configured && wait_now_ms() - input->configured_ms < SETTINGS_OLD_MS;
}

/* What the brokers' defaults decide for the input they decide for the new topic, too. A record that
 * is refused may have no key, so an error topic isn't compacted. */
static void take_settings(struct topics *topics, struct new_topic *topic)
{
    struct source source = source_of(topics, topic->name);
    const struct topic_info *input = source.input;

    set(topic, "message.timestamp.type", "CreateTime"); /* so that records keep theirs */
    if (input == NULL) {
        return;
    }
    if (!knows_settings(topics, input)) {
        log_warning("the settings of '%s' aren't known (ACL DescribeConfigs), so '%s' gets the "
                    "brokers' defaults",
                    input->topic, topic->name);
        return;
    }
    if (input->own_cleanup_policy && !source.are_refused) {
        set(topic, "cleanup.policy", "%s", input->cleanup_policy);
    }
    if (input->own_retention) {
        set(topic, "retention.ms", "%" PRId64, input->retention_ms);
    }
    if (input->own_max_message_bytes) {
        int64_t bytes = input->max_message_bytes + HEADER_ROOM;

        set(topic, MAX_MESSAGE_BYTES, "%" PRId64, bytes < INT32_MAX ? bytes : INT32_MAX);
    }
    if (input->compacted && !source.are_refused && topics->definition.input_count > 0 &&
        !partitioner_keeps_apart(topics->runtime->config->partitioner, input->partitions,
                                 topic->partitions)) {
        topics_warn_of_compaction(topic->name); /* at the start it is told of all outputs */
    }
}

/* A service may have a maximum that the input is at already (Amazon MSK Serverless: 8 MiB). False:
 * that can't be the reason. */
static bool take_room_away(struct new_topic *topic)
{
    for (size_t i = 0; i < topic->setting_count; i++) {
        char *value = topic->settings[i].value;

        if (strcmp(topic->settings[i].name, MAX_MESSAGE_BYTES) == 0) {
            snprintf(value, sizeof(topic->settings[i].value), "%lld",
                     strtoll(value, NULL, 10) - HEADER_ROOM);
            return true;
        }
    }
    return false;
}

bool topics_create(struct topics *topics, const char *topic, struct err *err)
{
    const struct config *config = topics->runtime->config;
    bool is_needed = topics->definition.input_count == 0 || topics->active->phase != PHASE_IDLE;
    /* Else the other topics wait for it at each try. */
    struct patience patience =
        loop_patience(&topics->runtime->loop, is_needed ? TOPIC_MISSING_MS : TOPIC_GONE_MS);
    struct new_topic wanted = {.name = topic,
                               .partitions = partitions_for(config, &topics->metadata, topic),
                               .replicas = (int32_t)config->output_replicas};

    if (!config->create_topics || wanted.partitions == 0) {
        return true;
    }
    take_settings(topics, &wanted);
    if (create_topic(topics->runtime->admin[SIDE_OUTPUTS], &wanted, &patience, err) ||
        (err->kind == ERR_DECISION && take_room_away(&wanted) &&
         create_topic(topics->runtime->admin[SIDE_OUTPUTS], &wanted, &patience, err))) {
        return true;
    }
    if (err->kind == ERR_TEMPORARY) {
        err->kind = ERR_DECISION; /* for longer than a missing topic is waited for */
    }
    return err_about(err, topic);
}

/* ---- those that aren't there ---- */

static bool create_missing(struct topics *topics, const char *topic, bool *made_out,
                           struct err *err)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_OUTPUTS, topic);

    if (info != NULL && info->partitions > 0) {
        return true;
    }
    *made_out = true;
    return topics_create(topics, topic, err);
}

bool topics_create_outputs(struct topics *topics, bool *made_out, struct err *err)
{
    const struct config *config = topics->runtime->config;
    bool ok = true;

    if (!config->create_topics || is_input_missing(topics)) {
        return true;
    }
    for (size_t i = 0; ok && i < config->input_topics.count; i++) {
        const char *input = config->input_topics.items[i];
        char *output = config_topic_name(config->output_topic, input);
        char *errors = config_topic_name(config->error_topic, input);

        if (!topics_is_held(topics, input)) {
            ok = (config_is_sql(config) || create_missing(topics, output, made_out, err)) &&
                 (config->on_bad_record != ON_BAD_RECORD_SET_ASIDE ||
                  create_missing(topics, errors, made_out, err));
        }
        free(output);
        free(errors);
    }
    for (size_t i = 0; ok && i < topics->named_count; i++) {
        ok = create_missing(topics, topics->named[i], made_out, err);
    }
    return ok;
}

/* ---- those that grow ---- */

/* How many partitions of the input the job has read so far. */
static int32_t known_partitions(const struct topics *topics, const char *input)
{
    int32_t count = 0;

    while (topics_inputs_find(topics, input, count) != NULL) {
        count++;
    }
    return count;
}

/* It had as many as the input, before that has grown. One that somebody made with another number
 * stays as it is. */
static bool is_outgrown(const struct topics *topics, const struct topic_info *input,
                        const struct topic_info *output)
{
    return input != NULL && output != NULL && output->partitions > 0 &&
           input->partitions > output->partitions &&
           known_partitions(topics, input->topic) == output->partitions &&
           source_of(topics, output->topic).input == input;
}

bool topics_create_partitions(struct topics *topics, bool ask, bool *grow_out, struct err *err)
{
    const struct config *config = topics->runtime->config;
    struct patience patience = loop_patience(&topics->runtime->loop, TOPIC_MISSING_MS);
    bool ok = true;

    *grow_out = false;
    for (size_t i = 0; ok && config->create_topics && !config_is_sql(config) &&
                       config->partitioner == PARTITIONER_SAME && i < config->input_topics.count;
         i++) {
        const char *input = config->input_topics.items[i];
        const struct topic_info *from = topic_sides_find(&topics->metadata, SIDE_INPUTS, input);
        char *name = config_topic_name(config->output_topic, input);
        const struct topic_info *to = topic_sides_find(&topics->metadata, SIDE_OUTPUTS, name);

        if (is_outgrown(topics, from, to)) {
            ok = !ask || create_topic_partitions(topics->runtime->admin[SIDE_OUTPUTS], name,
                                                 from->partitions, &patience, err);
            *grow_out = true;
        }
        free(name);
    }
    return ok;
}

/* SQL names both, and a person knows only the names in his SQL. */
static bool is_for_errors(const struct config *config, const char *topic)
{
    bool found = false;

    for (size_t i = 0; !found && i < config->input_topics.count; i++) {
        char *errors = config_topic_name(config->error_topic, config->input_topics.items[i]);

        found = strcmp(errors, topic) == 0;
        free(errors);
    }
    return found;
}

bool topics_create_refuse(const struct config *config, const struct topic_sides *metadata,
                          const char *topic, struct err *err)
{
    const struct topic_info *info = topic_sides_find(metadata, SIDE_OUTPUTS, topic);
    int32_t partitions = partitions_for(config, metadata, topic);
    char *command;

    if (info != NULL && info->is_hidden) {
        return topic_metadata_refuse_hidden(topic, err);
    }
    command =
        config_tools_partitions(config, SIDE_OUTPUTS, topic, 0, partitions > 0 ? partitions : 1);

    err_set(err, ERR_DECISION, 0,
            "the %s '%s' isn't there: create it (%s), let output.create.topics=true do it, or mend "
            "the name",
            is_for_errors(config, topic) ? "error topic" : "output topic", topic, command);
    free(command);
    return err_about(err, topic);
}

static bool check(const struct config *config, const struct topic_sides *metadata, const char *form,
                  const char *input, struct err *err)
{
    char *topic = config_topic_name(form, input);
    const struct topic_info *info = topic_sides_find(metadata, SIDE_OUTPUTS, topic);
    bool ok = (info != NULL && info->partitions > 0) ||
              topics_create_refuse(config, metadata, topic, err);

    free(topic);
    return ok;
}

bool topics_create_check(const struct config *config, const struct topic_sides *metadata,
                         const char *input, struct err *err)
{
    return (config_is_sql(config) || check(config, metadata, config->output_topic, input, err)) &&
           (config->on_bad_record != ON_BAD_RECORD_SET_ASIDE ||
            check(config, metadata, config->error_topic, input, err));
}
