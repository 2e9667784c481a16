#include "kafka/create_topic.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "base/wait.h"
#include "config/config_inputs.h"
#include "kafka/client.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { ANSWER_MS = 10000, PAUSE_MS = 200 };

/* Stands for the brokers' default if they don't tell it (ACL DescribeConfigs on the cluster). */
enum { REPLICAS_USUAL = 3 };

static void ask_topic(rd_kafka_t *admin, const struct new_topic *topic, rd_kafka_queue_t *queue)
{
    char text[256] = "";
    rd_kafka_NewTopic_t *wanted =
        rd_kafka_NewTopic_new(topic->name, topic->partitions, topic->replicas, text, sizeof(text));
    rd_kafka_AdminOptions_t *options =
        client_admin_options(admin, RD_KAFKA_ADMIN_OP_CREATETOPICS, ANSWER_MS);

    for (size_t i = 0; i < topic->setting_count; i++) {
        rd_kafka_NewTopic_set_config(wanted, topic->settings[i].name, topic->settings[i].value);
    }
    rd_kafka_AdminOptions_set_validate_only(options, topic->validate_only, text, sizeof(text));
    rd_kafka_CreateTopics(admin, &wanted, 1, options, queue);
    rd_kafka_AdminOptions_destroy(options);
    rd_kafka_NewTopic_destroy(wanted);
}

static void ask_partitions(rd_kafka_t *admin, const struct new_topic *topic,
                           rd_kafka_queue_t *queue)
{
    char text[256] = "";
    rd_kafka_NewPartitions_t *wanted =
        rd_kafka_NewPartitions_new(topic->name, (size_t)topic->partitions, text, sizeof(text));
    rd_kafka_AdminOptions_t *options =
        client_admin_options(admin, RD_KAFKA_ADMIN_OP_CREATEPARTITIONS, ANSWER_MS);

    rd_kafka_CreatePartitions(admin, &wanted, 1, options, queue);
    rd_kafka_AdminOptions_destroy(options);
    rd_kafka_NewPartitions_destroy(wanted);
}

/* Too few brokers for the replication is temporary, too: one may be away. A policy for new topics
 * isn't. */
static enum err_kind create_error_kind(rd_kafka_resp_err_t code)
{
    enum err_kind kind = client_errors_kind(code);

    return (kind == ERR_TEMPORARY && code != RD_KAFKA_RESP_ERR_POLICY_VIOLATION) ||
                   code == RD_KAFKA_RESP_ERR_INVALID_REPLICATION_FACTOR
               ? ERR_TEMPORARY
               : ERR_DECISION;
}

/* "the topic 'orders_out' was made, with 3 partitions, retention.ms=1000" */
static void create_tell(const struct new_topic *topic, bool grows)
{
    char settings[256] = "";
    char replicas[40] = "";

    for (size_t i = 0; i < topic->setting_count; i++) {
        size_t used = strlen(settings);

        snprintf(settings + used, sizeof(settings) - used, ", %s=%s", topic->settings[i].name,
                 topic->settings[i].value);
    }
    if (topic->replicas > 0) {
        snprintf(replicas, sizeof(replicas), ", replication factor %" PRId32, topic->replicas);
    }
    log_notice("the topic '%s' %s %" PRId32 " partitions%s%s", topic->name,
               grows ? "has now" : "was created, with", topic->partitions, settings, replicas);
}

/* One topic was asked for, so there is one result, unless the whole question failed. */
static const rd_kafka_topic_result_t *result_of(rd_kafka_event_t *event)
{
    const rd_kafka_CreateTopics_result_t *topics = rd_kafka_event_CreateTopics_result(event);
    const rd_kafka_CreatePartitions_result_t *partitions =
        rd_kafka_event_CreatePartitions_result(event);
    const rd_kafka_topic_result_t **results = NULL;
    size_t count = 0;

    if (topics != NULL) {
        results = rd_kafka_CreateTopics_result_topics(topics, &count);
    } else if (partitions != NULL) {
        results = rd_kafka_CreatePartitions_result_topics(partitions, &count);
    }
    return count == 1 ? results[0] : NULL;
}

static bool create_judge(const struct new_topic *topic, bool grows, rd_kafka_event_t *event,
                         struct err *err)
{
    rd_kafka_resp_err_t there =
        grows ? RD_KAFKA_RESP_ERR_INVALID_PARTITIONS : RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS;
    rd_kafka_resp_err_t code = rd_kafka_event_error(event);
    const char *words = rd_kafka_event_error_string(event);
    const rd_kafka_topic_result_t *result = result_of(event);
    const char *advice = "";

    if (code == RD_KAFKA_RESP_ERR_NO_ERROR && result != NULL) {
        code = rd_kafka_topic_result_error(result);
        words = rd_kafka_topic_result_error_string(result);
    }
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR && !topic->validate_only) {
        create_tell(topic, grows);
    }
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR || code == there) {
        return true;
    }
    if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
        code == RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED) {
        advice = grows ? "; the job's user needs the ACL Alter on it"
                       : "; the job's user needs the ACL Create on it";
    }
    return err_set(err, create_error_kind(code), (int)code, "the topic '%s' can't %s: %s%s",
                   topic->name, grows ? "get more partitions" : "be created",
                   words == NULL ? rd_kafka_err2str(code) : words, advice);
}

static bool try_once(rd_kafka_t *admin, const struct new_topic *topic, bool grows,
                     const struct wait *wait, struct err *err)
{
    rd_kafka_queue_t *queue = rd_kafka_queue_new(admin);
    rd_kafka_event_t *event = NULL;
    bool ok = true;

    (grows ? ask_partitions : ask_topic)(admin, topic, queue);
    while (ok && event == NULL) {
        event = rd_kafka_queue_poll(queue, WAIT_STEP_MS);
        ok = event != NULL ? create_judge(topic, grows, event, err) : wait_check(wait, err);
    }
    if (event != NULL) {
        rd_kafka_event_destroy(event);
    }
    rd_kafka_queue_destroy(queue);
    return ok;
}

/* `awaits_brokers`: it also tries again while there are too few brokers for the replicas. */
static bool try_until_done(rd_kafka_t *admin, const struct new_topic *topic, bool grows,
                           bool awaits_brokers, const struct patience *patience, struct err *err)
{
    struct wait wait;

    wait_init(&wait, patience);
    while (!try_once(admin, topic, grows, &wait, err)) {
        if (err->kind != ERR_TEMPORARY || topic->validate_only ||
            (!awaits_brokers && err->cause == RD_KAFKA_RESP_ERR_INVALID_REPLICATION_FACTOR) ||
            !wait_pause(&wait, PAUSE_MS, err)) {
            return false;
        }
    }
    return true;
}

/* ---- replicas ---- */

/* min.insync.replicas is set only where the brokers' default would be lower. With fewer replicas
 * than its inputs, a topic must still take records while one broker is down. */
static struct new_topic create_with(const struct new_topic *topic, struct replication wanted,
                                    int32_t default_in_sync)
{
    const int32_t in_sync =
        wanted.replicas < topic->inputs.replicas && wanted.min_in_sync >= wanted.replicas
            ? wanted.replicas - 1
            : wanted.min_in_sync;
    struct new_topic with = *topic;

    with.replicas = wanted.replicas;
    if (in_sync > 1 && in_sync <= wanted.replicas && in_sync > default_in_sync) {
        assert(with.setting_count < NEW_TOPIC_SETTINGS_MAX);
        with.settings[with.setting_count].name = "min.insync.replicas";
        snprintf(with.settings[with.setting_count++].value, sizeof(with.settings[0].value),
                 "%" PRId32, in_sync);
    }
    return with;
}

/* Metadata lists only the brokers that are up, but Kafka also gives replicas to one that is down.
 * So the brokers aren't counted: the request has one replica less each time that they refuse it. */
bool create_topic(rd_kafka_t *admin, const struct new_topic *topic, const struct patience *patience,
                  struct err *err)
{
    const bool is_set = topic->replicas > 0;
    struct replication wanted = topic->inputs;
    struct replication defaults = {0};

    if (wanted.replicas > 1) {
        defaults = broker_settings_ask_replication(admin, patience);

        const int32_t least = defaults.replicas > 0 ? defaults.replicas : REPLICAS_USUAL;

        wanted.replicas = wanted.replicas > least ? wanted.replicas : least;
        wanted.replicas = is_set ? topic->replicas : wanted.replicas;
    }
    while (wanted.replicas > 1 && (is_set || wanted.replicas >= defaults.replicas)) {
        const struct new_topic with = create_with(topic, wanted, defaults.min_in_sync);

        if (try_until_done(admin, &with, false, is_set, patience, err)) {
            return true;
        }
        if (err->cause == RD_KAFKA_RESP_ERR_INVALID_REPLICATION_FACTOR && !is_set) {
            wanted.replicas--;
        } else if (err->cause != RD_KAFKA_RESP_ERR_POLICY_VIOLATION &&
                   err->cause != RD_KAFKA_RESP_ERR_INVALID_CONFIG) {
            return false;
        } else if (with.setting_count > topic->setting_count) {
            wanted.min_in_sync = 0; /* some services let nobody set it */
        } else {
            break;
        }
    }
    return try_until_done(admin, topic, false, true, patience, err);
}

void create_topic_note_input(struct replication *most, const struct topic_info *input)
{
    const int32_t in_sync =
        input->min_in_sync < input->replicas ? input->min_in_sync : input->replicas;

    most->replicas = input->replicas > most->replicas ? input->replicas : most->replicas;
    most->min_in_sync = in_sync > most->min_in_sync ? in_sync : most->min_in_sync;
}

bool create_topic_ask_inputs(rd_kafka_t *admin, const struct config *config,
                             const struct patience *patience, struct replication *most_out,
                             struct err *err)
{
    struct strlist there = {0};
    struct strlist inputs;
    struct strlist too_long;

    if (config->input_patterns.count > 0 && !topic_metadata_list(admin, patience, &there, err)) {
        return false;
    }
    config_inputs_choose(config, &there, &inputs, &too_long);
    for (size_t i = 0; i < config->input_named; i++) {
        strlist_add_once(&inputs, mem_text(config->input_topics.items[i]));
    }

    struct topic_metadata *metadata =
        topic_metadata_new(admin, (const char *const *)inputs.items, inputs.count);

    topic_metadata_note_hidden(metadata);

    const bool ok = inputs.count == 0 || topic_metadata_refresh(metadata, patience, err);

    if (ok && topic_metadata_is_replicated(metadata)) {
        topic_metadata_ask(metadata);
        (void)topic_metadata_step(metadata, TOPIC_ANSWER_MS);
    }
    *most_out = (struct replication){0};
    for (size_t i = 0; i < inputs.count; i++) {
        create_topic_note_input(most_out, topic_metadata_find(metadata, inputs.items[i]));
    }
    topic_metadata_free(metadata);
    strlist_deinit(&there);
    strlist_deinit(&inputs);
    strlist_deinit(&too_long);
    return ok;
}

bool create_topic_partitions(rd_kafka_t *admin, const char *topic, int32_t partitions,
                             const struct patience *patience, struct err *err)
{
    const struct new_topic wanted = {.name = topic, .partitions = partitions};

    return try_until_done(admin, &wanted, true, true, patience, err);
}
