#include "job/guards/create.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "base/wait.h"
#include "config/config_inputs.h"
#include "config/config_tools.h"
#include "job/core/topics.h"
#include "job/guards/lost.h"
#include "kafka/create_topic.h"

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
    MADE_PAUSE_MS = 50,      /* between two looks whether the new topics are there */
};

/* Whose records a topic gets. */
struct origin {
    const struct topic_info *input;      /* of this one alone; NULL = of several, or SQL decides */
    int32_t partitions;                  /* of the largest input */
    struct replication replication;      /* the most that an input has */
    const struct topic_info *replicated; /* an input with several replicas; NULL = none has */
    bool is_for_errors;                  /* those that are refused */
};

bool create_feeds(const struct config *config, const char *input, const char *topic)
{
    return config_inputs_leads_to(config->output_topic, input, topic) ||
           config_inputs_leads_to(config->error_topic, input, topic);
}

static struct origin create_origin(const struct config *config, const struct topic_sides *metadata,
                                   const char *topic)
{
    struct origin origin = {0};
    size_t count = 0;

    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *input = config->input_topics.items[i];
        const struct topic_info *info = topic_sides_find(metadata, SIDE_INPUTS, input);
        bool feeds = create_feeds(config, input, topic);

        if (feeds) {
            origin.input = info;
            origin.is_for_errors |= config_inputs_leads_to(config->error_topic, input, topic);
            count++;
        }
        if ((feeds || !config_kind(config)->pairs_topics) && info != NULL) {
            origin.partitions =
                info->partitions > origin.partitions ? info->partitions : origin.partitions;
            origin.replicated = info->replicas > 1 ? info : origin.replicated;
            create_topic_note_input(&origin.replication, info);
        }
    }
    if (count != 1 || (!config_kind(config)->pairs_topics && !origin.is_for_errors)) {
        origin.input = NULL;
    }
    return origin;
}

/* ---- like its input ---- */

__attribute__((format(printf, 3, 4))) static void create_set(struct new_topic *topic,
                                                             const char *name, const char *format,
                                                             ...)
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

static bool create_knows_settings(struct topics *topics, const struct topic_info *input)
{
    if (!input->configured || clock_monotonic_ms() - input->configured_ms >= SETTINGS_OLD_MS) {
        topics_ask(topics);
        topic_sides_step(&topics->metadata, SETTINGS_WAIT_MS);
    }
    return input->configured && clock_monotonic_ms() - input->configured_ms < SETTINGS_OLD_MS;
}

/* Only settings that were set on the input itself are copied. The others come from the brokers'
 * defaults. A dead-letter topic is never compacted, since a refused record may have no key. */
static void create_take_settings(struct topics *topics, const struct origin *origin,
                                 struct new_topic *topic)
{
    const struct topic_info *input = origin->input;

    create_set(topic, "message.timestamp.type", "CreateTime"); /* so that records keep theirs */
    if (input == NULL) {
        return;
    }
    if (!create_knows_settings(topics, input)) {
        log_warning("the settings of '%s' can't be read (that needs the ACL DescribeConfigs), so "
                    "'%s' gets the brokers' defaults",
                    input->topic, topic->name);
        return;
    }
    if (input->own_cleanup_policy && !origin->is_for_errors) {
        create_set(topic, "cleanup.policy", "%s", input->cleanup_policy);
    }
    if (input->own_retention) {
        create_set(topic, "retention.ms", "%" PRId64, input->retention_ms);
    }
    if (input->own_max_message_bytes) {
        int64_t bytes = input->max_message_bytes + HEADER_ROOM;

        create_set(topic, MAX_MESSAGE_BYTES, "%" PRId64, bytes < INT32_MAX ? bytes : INT32_MAX);
    }
    if (input->compacted && !origin->is_for_errors && topics->definition.input_count > 0 &&
        !partitioner_keeps_apart(topics->config->partitioner, input->partitions,
                                 topic->partitions)) {
        lost_warn_of_compaction(topic->name); /* at the start it is told of all outputs */
    }
}

/* Takes HEADER_ROOM off max.message.bytes again: the input may be at a service's maximum already
 * (Amazon MSK Serverless: 8 MiB). False: the topic has no such setting. */
static bool create_take_room(struct new_topic *topic)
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

bool create_output(struct topics *topics, const char *topic, struct err *err)
{
    const struct config *config = topics->config;
    struct origin origin = create_origin(config, &topics->metadata, topic);
    rd_kafka_t *admin = topics->runtime->admin[SIDE_OUTPUTS];
    bool is_needed = topics->definition.input_count == 0 || topics->active->phase != PHASE_IDLE;
    /* If the job can go on without the topic, wait only shortly: the others wait, too. */
    struct patience patience =
        loop_patience(&topics->runtime->loop, is_needed ? TOPIC_MISSING_MS : TOPIC_GONE_MS);
    struct new_topic wanted = {.name = topic,
                               .partitions = origin.partitions,
                               .replicas = (int32_t)config->output_replicas};

    if (!config->create_topics || wanted.partitions == 0) {
        return true;
    }
    if (origin.replicated != NULL && create_knows_settings(topics, origin.replicated)) {
        origin = create_origin(config, &topics->metadata, topic); /* with min.insync.replicas */
    }
    wanted.inputs = origin.replication;
    create_take_settings(topics, &origin, &wanted);
    if (create_topic(admin, &wanted, &patience, err)) {
        return true;
    }
    if (err->kind == ERR_DECISION && create_take_room(&wanted) &&
        create_topic(admin, &wanted, &patience, err)) {
        return true;
    }
    if (err->kind == ERR_TEMPORARY) { /* for longer than a missing topic is waited for */
        err->kind = ERR_DECISION;
        err->cause = RD_KAFKA_RESP_ERR__TIMED_OUT;
    }
    return err->kind == ERR_DECISION && err_about(err, topic); /* a stop is about no topic */
}

/* ---- those that aren't there, or are too small ---- */

/* Brokers may need a moment until all of them know what was made. */
static bool create_await(struct topics *topics, const char *topic, int32_t partitions,
                         struct err *err)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_OUTPUTS, topic);
    struct patience patience = loop_patience(&topics->runtime->loop, -1);
    int64_t end_ms = clock_monotonic_ms() + TOPIC_MISSING_MS;
    struct wait wait;

    wait_init(&wait, &patience);
    while (info != NULL && info->partitions < partitions) {
        if (clock_monotonic_ms() >= end_ms) {
            return create_refuse(topics->config, &topics->metadata, topic, err);
        }
        loop_sleep(&topics->runtime->loop, MADE_PAUSE_MS);
        if (!wait_check(&wait, err) || !topic_sides_refresh(&topics->metadata, &patience, err)) {
            return false;
        }
    }
    return true;
}

static bool create_is_there(const struct topic_sides *metadata, const char *output)
{
    const struct topic_info *info = topic_sides_find(metadata, SIDE_OUTPUTS, output);

    return info != NULL && info->partitions > 0;
}

/* Takes the name. */
static void create_add(const struct topics *topics, char *output, struct strlist *missing)
{
    if (create_is_there(&topics->metadata, output) || strlist_has(missing, output)) {
        free(output);
    } else {
        strlist_add(missing, output);
    }
}

/* Outputs that aren't there, of inputs that are. None, while an input is missing that the job
 * doesn't go on without. */
static struct strlist create_list(const struct topics *topics)
{
    const struct strlist *inputs = &topics->config->input_topics;
    struct strlist missing = {0};
    bool is_any_there = false;

    for (size_t i = 0; i < inputs->count; i++) {
        const char *input = inputs->items[i];
        struct strlist outputs;

        if (topics_is_there(topics, input) && !topics_is_paused(topics, input)) {
            outputs = topics_outputs_of(topics->config, input);
            for (size_t o = 0; o < outputs.count; o++) {
                create_add(topics, outputs.items[o], &missing);
            }
            free(outputs.items);
            is_any_there = true;
        } else if (ledger_inputs_count(&topics->inputs, input) == 0 &&
                   !topics_is_paused(topics, input)) {
            strlist_deinit(&missing);
            return (struct strlist){0};
        }
    }
    for (size_t i = 0; is_any_there && i < topics->named_count; i++) {
        create_add(topics, mem_text(topics->named[i]), &missing);
    }
    return missing;
}

bool create_missing(struct topics *topics, struct err *err)
{
    struct strlist missing = create_list(topics);
    bool ok = true;

    for (size_t i = 0; ok && i < missing.count; i++) {
        ok = create_output(topics, missing.items[i], err);
    }
    for (size_t i = 0; ok && i < missing.count; i++) { /* a thousand appear one after the other */
        ok = create_await(topics, missing.items[i], 1, err);
    }
    if (missing.count > 0) {
        topics_ask(topics); /* for their ids */
    }
    strlist_deinit(&missing);
    return ok;
}

/* The output had as many partitions as its input, before that has grown. One that somebody made
 * with another number stays as it is. */
static bool create_is_outgrown(const struct topics *topics, const struct topic_info *input,
                               const struct topic_info *output)
{
    return input != NULL && output != NULL && output->partitions > 0 &&
           input->partitions > output->partitions &&
           (int32_t)ledger_inputs_count(&topics->inputs, input->topic) == output->partitions &&
           create_origin(topics->config, &topics->metadata, output->topic).input == input;
}

static bool create_may_grow(const struct config *config, const struct topic_info *input,
                            const struct topic_info *output, struct err *err)
{
    if (config->create_topics) {
        return true;
    }
    return err_set(err, ERR_DECISION, 0,
                   "input '%s' has %" PRId32 " partitions now, and its output '%s' only %" PRId32
                   ". Add the missing partitions (%s), or set output.create.topics=true",
                   input->topic, input->partitions, output->topic, output->partitions,
                   config_tools_partitions(config, SIDE_OUTPUTS, output->topic, output->partitions,
                                           input->partitions)
                       .text);
}

void create_partitions(struct topics *topics)
{
    const struct config *config = topics->config;
    struct patience patience = loop_patience(&topics->runtime->loop, TOPIC_MISSING_MS);
    struct err err;

    if (topics->active->phase != PHASE_IDLE || !config_kind(config)->pairs_topics ||
        config->partitioner != PARTITIONER_SAME) {
        return;
    }
    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *input = config->input_topics.items[i];
        const struct topic_info *from = topic_sides_find(&topics->metadata, SIDE_INPUTS, input);
        char *name = config_topic_name(config->output_topic, input);
        const struct topic_info *to = topic_sides_find(&topics->metadata, SIDE_OUTPUTS, name);
        bool ok = true;

        if (create_is_outgrown(topics, from, to)) {
            ok = create_may_grow(config, from, to, &err) &&
                 create_topic_partitions(topics->runtime->admin[SIDE_OUTPUTS], name,
                                         from->partitions, &patience, &err) &&
                 create_await(topics, name, from->partitions, &err);
        }
        if (!ok) {
            log_warning("%s; until the output topic has more partitions, the job writes the "
                        "records of the new input partitions to the existing output partitions",
                        err.text);
        }
        free(name);
    }
}

/* ---- a person makes them ---- */

bool create_refuse(const struct config *config, const struct topic_sides *metadata,
                   const char *topic, struct err *err)
{
    const struct topic_info *info = topic_sides_find(metadata, SIDE_OUTPUTS, topic);
    struct origin origin = create_origin(config, metadata, topic);
    bool can_keep = origin.is_for_errors && config->output_table != NULL &&
                    config->on_bad_record != ON_BAD_RECORD_KEEP;

    if (info != NULL && info->is_hidden) {
        topic_metadata_refuse_hidden(topic, err);
        return can_keep &&
               err_wrap(err, "without on.bad.record=keep, the job needs a dead-letter topic");
    }
    err_set(err, ERR_DECISION, 0,
            "the %s '%s' isn't there: create it (%s), let output.create.topics=true do it, or fix "
            "the name%s",
            origin.is_for_errors ? "dead-letter topic" : "output topic", topic,
            config_tools_partitions(config, SIDE_OUTPUTS, topic, 0,
                                    origin.partitions > 0 ? origin.partitions : 1)
                .text,
            can_keep ? ". With on.bad.record=keep the job needs none" : "");
    return err_about(err, topic);
}

bool create_check(const struct config *config, const struct topic_sides *metadata,
                  const char *input, struct err *err)
{
    struct strlist outputs = topics_outputs_of(config, input);
    bool ok = true;

    for (size_t i = 0; ok && i < outputs.count; i++) {
        ok = create_is_there(metadata, outputs.items[i]) ||
             create_refuse(config, metadata, outputs.items[i], err);
    }
    strlist_deinit(&outputs);
    return ok;
}
