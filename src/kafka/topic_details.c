/* Topic ids, permissions and settings: asked for in the background, and given up after
 * TOPIC_ANSWER_MS, as brokers may forbid the questions or never answer. */
#include "kafka/topic_metadata_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/client.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void topic_metadata_forget_questions(struct topic_metadata *metadata)
{
    if (metadata->queue != NULL) {
        rd_kafka_queue_destroy(metadata->queue);
        metadata->queue = NULL;
    }
    metadata->questions = 0;
}

static void ask_ids(struct topic_metadata *metadata)
{
    rd_kafka_AdminOptions_t *options =
        client_admin_options(metadata->admin, RD_KAFKA_ADMIN_OP_DESCRIBETOPICS, TOPIC_ANSWER_MS);
    const char **names = mem_array(metadata->count, sizeof(names[0]));
    rd_kafka_TopicCollection_t *topics;
    rd_kafka_error_t *error = rd_kafka_AdminOptions_set_include_authorized_operations(options, 1);

    rd_kafka_error_destroy(error); /* NULL: the option fits this question */
    for (size_t i = 0; i < metadata->count; i++) {
        names[i] = metadata->topics[i].topic;
    }
    topics = rd_kafka_TopicCollection_of_topic_names(names, metadata->count);
    rd_kafka_DescribeTopics(metadata->admin, topics, options, metadata->queue);
    rd_kafka_TopicCollection_destroy(topics);
    rd_kafka_AdminOptions_destroy(options);
    free(names);
}

/* Those of take_config. All settings of a topic would be three times as many bytes. */
static void resource_name_configs(rd_kafka_ConfigResource_t *resource)
{
    static const char *const NAMES[] = {"max.message.bytes",
                                        "compression.type",
                                        "min.insync.replicas",
                                        "retention.ms",
                                        "cleanup.policy",
                                        "delete.retention.ms",
                                        "message.timestamp.type",
                                        "message.timestamp.before.max.ms",
                                        "message.timestamp.after.max.ms"};

    for (size_t i = 0; i < sizeof(NAMES) / sizeof(NAMES[0]); i++) {
        rd_kafka_ConfigResource_set_config(resource, NAMES[i], ""); /* only the name is sent */
    }
}

static void ask_configs(struct topic_metadata *metadata)
{
    rd_kafka_AdminOptions_t *options =
        client_admin_options(metadata->admin, RD_KAFKA_ADMIN_OP_DESCRIBECONFIGS, TOPIC_ANSWER_MS);
    rd_kafka_ConfigResource_t **resources = mem_array(metadata->count, sizeof(resources[0]));

    for (size_t i = 0; i < metadata->count; i++) {
        resources[i] =
            rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, metadata->topics[i].topic);
        resource_name_configs(resources[i]);
    }
    rd_kafka_DescribeConfigs(metadata->admin, resources, metadata->count, options, metadata->queue);
    rd_kafka_ConfigResource_destroy_array(resources, metadata->count);
    rd_kafka_AdminOptions_destroy(options);
    free(resources);
}

static bool details_begin(struct topic_metadata *metadata, size_t questions)
{
    topic_metadata_forget_questions(metadata);
    if (metadata->count == 0) {
        return false;
    }
    metadata->queue = rd_kafka_queue_new(metadata->admin);
    metadata->asked_ms = clock_monotonic_ms();
    metadata->questions = questions;
    return true;
}

void topic_metadata_ask(struct topic_metadata *metadata)
{
    if (details_begin(metadata, 2)) {
        ask_ids(metadata);
        ask_configs(metadata);
    }
}

void topic_metadata_ask_ids(struct topic_metadata *metadata)
{
    if (details_begin(metadata, 1)) {
        ask_ids(metadata);
    }
}

static void warn_of_request(struct topic_metadata *metadata, const char *why)
{
    if (!metadata->warned_of_request) {
        metadata->warned_of_request = true;
        log_warning("the topics' ids or settings can't be read: %s; until a later request is "
                    "answered, the job may miss a recreated topic, compaction or short retention",
                    why);
    }
}

static void warn_of_topic(struct topic_metadata *metadata, const char *what,
                          const struct topic_info *info, const char *why)
{
    if (!metadata->warned_of_topic) {
        metadata->warned_of_topic = true;
        log_warning(
            "the %s of topic '%s' can't be read: %s; a recreated topic, compaction and short "
            "retention go unnoticed. Check the ACLs Describe and DescribeConfigs on the topic",
            what, info->topic, why);
    }
}

/* Brokers without topic ids answer an id of zeros: it is unknown, and will be learnt after their
 * upgrade. */
static void take_id(struct topic_info *info, const rd_kafka_TopicDescription_t *description)
{
    const rd_kafka_Uuid_t *id = rd_kafka_TopicDescription_topic_id(description);

    if (id != NULL && (rd_kafka_Uuid_most_significant_bits(id) != 0 ||
                       rd_kafka_Uuid_least_significant_bits(id) != 0)) {
        snprintf(info->topic_id, sizeof(info->topic_id), "%s", rd_kafka_Uuid_base64str(id));
    }
}

/* Some authorizers allow the question but list no operation: then the permissions are unknown. */
static void take_rights(struct topic_info *info, const rd_kafka_TopicDescription_t *description)
{
    size_t count = 0;
    const rd_kafka_AclOperation_t *allowed =
        rd_kafka_TopicDescription_authorized_operations(description, &count);

    info->rights_known = allowed != NULL && count > 0;
    info->may_read = info->may_write = false;
    for (size_t i = 0; info->rights_known && i < count; i++) {
        bool all = allowed[i] == RD_KAFKA_ACL_OPERATION_ALL;

        info->may_read |= all || allowed[i] == RD_KAFKA_ACL_OPERATION_READ;
        info->may_write |= all || allowed[i] == RD_KAFKA_ACL_OPERATION_WRITE;
    }
}

static void take_ids(struct topic_metadata *metadata,
                     const rd_kafka_DescribeTopics_result_t *result)
{
    size_t count = 0;
    const rd_kafka_TopicDescription_t **topics =
        rd_kafka_DescribeTopics_result_topics(result, &count);

    for (size_t i = 0; i < count; i++) {
        const rd_kafka_error_t *error = rd_kafka_TopicDescription_error(topics[i]);
        struct topic_info *info =
            topic_metadata_info(metadata, rd_kafka_TopicDescription_name(topics[i]));

        if (info == NULL) {
            continue;
        }
        if (error == NULL || rd_kafka_error_code(error) == RD_KAFKA_RESP_ERR_NO_ERROR) {
            take_id(info, topics[i]);
            take_rights(info, topics[i]);
        } else if (rd_kafka_error_code(error) != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART) {
            warn_of_topic(metadata, "id", info, rd_kafka_error_string(error));
        }
    }
}

static void take_config(struct topic_info *info, const rd_kafka_ConfigEntry_t *entry)
{
    const char *name = rd_kafka_ConfigEntry_name(entry);
    const char *value = rd_kafka_ConfigEntry_value(entry);
    bool is_own = rd_kafka_ConfigEntry_source(entry) == RD_KAFKA_CONFIG_SOURCE_DYNAMIC_TOPIC_CONFIG;

    if (value == NULL) {
        return;
    }
    if (strcmp(name, "max.message.bytes") == 0) {
        info->max_message_bytes = strtoll(value, NULL, 10);
        info->own_max_message_bytes = is_own;
    } else if (strcmp(name, "compression.type") == 0) {
        info->keeps_codec = strcmp(value, "producer") == 0;
    } else if (strcmp(name, "min.insync.replicas") == 0) {
        info->min_in_sync = (int32_t)strtol(value, NULL, 10);
    } else if (strcmp(name, "retention.ms") == 0) {
        info->retention_ms = strtoll(value, NULL, 10);
        info->own_retention = is_own;
    } else if (strcmp(name, "cleanup.policy") == 0) {
        info->compacted = strstr(value, "compact") != NULL;
        snprintf(info->cleanup_policy, sizeof(info->cleanup_policy), "%s", value);
        info->own_cleanup_policy = is_own;
    } else if (strcmp(name, "delete.retention.ms") == 0) {
        info->delete_retention_ms = strtoll(value, NULL, 10);
    } else if (strcmp(name, "message.timestamp.type") == 0) {
        info->log_append_time = strcmp(value, "LogAppendTime") == 0;
    } else if (strcmp(name, "message.timestamp.before.max.ms") == 0) {
        info->timestamp_before_max_ms = strtoll(value, NULL, 10);
    } else if (strcmp(name, "message.timestamp.after.max.ms") == 0) {
        info->timestamp_after_max_ms = strtoll(value, NULL, 10);
    }
}

static void take_configs(struct topic_metadata *metadata,
                         const rd_kafka_DescribeConfigs_result_t *result)
{
    size_t count = 0;
    const rd_kafka_ConfigResource_t **resources =
        rd_kafka_DescribeConfigs_result_resources(result, &count);

    for (size_t i = 0; i < count; i++) {
        rd_kafka_resp_err_t code = rd_kafka_ConfigResource_error(resources[i]);
        struct topic_info *info =
            topic_metadata_info(metadata, rd_kafka_ConfigResource_name(resources[i]));
        size_t entry_count = 0;
        const rd_kafka_ConfigEntry_t **entries =
            rd_kafka_ConfigResource_configs(resources[i], &entry_count);

        if (info == NULL) {
            continue;
        }
        if (code == RD_KAFKA_RESP_ERR_NO_ERROR) {
            for (size_t j = 0; j < entry_count; j++) {
                take_config(info, entries[j]);
            }
            info->configured = true;
            info->configured_ms = clock_monotonic_ms();
        } else if (code != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART) {
            warn_of_topic(metadata, "settings (ACL DescribeConfigs)", info, rd_kafka_err2str(code));
        }
    }
}

static void details_take_event(struct topic_metadata *metadata, rd_kafka_event_t *event)
{
    const rd_kafka_DescribeTopics_result_t *ids = rd_kafka_event_DescribeTopics_result(event);
    const rd_kafka_DescribeConfigs_result_t *configs = rd_kafka_event_DescribeConfigs_result(event);

    if (metadata->questions > 0) {
        metadata->questions--;
    }
    if (rd_kafka_event_error(event) != RD_KAFKA_RESP_ERR_NO_ERROR) {
        warn_of_request(metadata, rd_kafka_event_error_string(event));
    } else if (ids != NULL) {
        take_ids(metadata, ids);
    } else if (configs != NULL) {
        take_configs(metadata, configs);
    }
}

bool topic_metadata_step(struct topic_metadata *metadata, int timeout_ms)
{
    int64_t until_ms = clock_monotonic_ms() + timeout_ms;

    while (metadata->questions > 0) {
        int64_t left_ms = until_ms - clock_monotonic_ms();
        rd_kafka_event_t *event =
            rd_kafka_queue_poll(metadata->queue, left_ms > 0 ? (int)left_ms : 0);

        if (event != NULL) {
            details_take_event(metadata, event);
            rd_kafka_event_destroy(event);
        } else if (clock_monotonic_ms() - metadata->asked_ms >= TOPIC_ANSWER_MS) {
            warn_of_request(metadata, "no answer in time");
            topic_metadata_forget_questions(metadata);
        } else {
            return false;
        }
    }
    topic_metadata_forget_questions(metadata);
    return true;
}
