#include "kafka/create_topic.h"

#include "base/log.h"
#include "base/wait.h"
#include "kafka/client.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { ANSWER_MS = 10000, PAUSE_MS = 200 };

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

    for (size_t i = 0; i < topic->setting_count; i++) {
        size_t used = strlen(settings);

        snprintf(settings + used, sizeof(settings) - used, ", %s=%s", topic->settings[i].name,
                 topic->settings[i].value);
    }
    log_notice("the topic '%s' %s %" PRId32 " partitions%s", topic->name,
               grows ? "has now" : "was created, with", topic->partitions, settings);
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

static bool try_until_done(rd_kafka_t *admin, const struct new_topic *topic, bool grows,
                           const struct patience *patience, struct err *err)
{
    struct wait wait;

    wait_init(&wait, patience);
    while (!try_once(admin, topic, grows, &wait, err)) {
        if (err->kind != ERR_TEMPORARY || topic->validate_only ||
            !wait_pause(&wait, PAUSE_MS, err)) {
            return false;
        }
    }
    return true;
}

bool create_topic(rd_kafka_t *admin, const struct new_topic *topic, const struct patience *patience,
                  struct err *err)
{
    return try_until_done(admin, topic, false, patience, err);
}

bool create_topic_partitions(rd_kafka_t *admin, const char *topic, int32_t partitions,
                             const struct patience *patience, struct err *err)
{
    const struct new_topic wanted = {.name = topic, .partitions = partitions};

    return try_until_done(admin, &wanted, true, patience, err);
}
