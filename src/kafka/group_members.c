/* Who has which partition. */
#include "kafka/group_members.h"

#include "base/wait.h"
#include "kafka/client.h"

#include <string.h>

bool group_members_ask(rd_kafka_t *admin, const char *group, const struct patience *patience,
                       rd_kafka_event_t **event_out, struct err *err)
{
    rd_kafka_queue_t *queue = rd_kafka_queue_new(admin);
    rd_kafka_AdminOptions_t *options = client_admin_options(
        admin, RD_KAFKA_ADMIN_OP_DESCRIBECONSUMERGROUPS, CLIENT_GROUP_ANSWER_MS);
    rd_kafka_event_t *event;
    struct wait wait;
    bool ok;

    wait_init(&wait, patience);
    rd_kafka_DescribeConsumerGroups(admin, &group, 1, options, queue);
    rd_kafka_AdminOptions_destroy(options);
    ok = client_group_answer(admin, queue, &wait, &event, err);
    rd_kafka_queue_destroy(queue);
    if (!ok) {
        return err_wrap(err, "asking who is in group '%s'", group);
    }
    if (rd_kafka_event_error(event) != RD_KAFKA_RESP_ERR_NO_ERROR) {
        err_set(err, client_errors_kind(rd_kafka_event_error(event)),
                (int)rd_kafka_event_error(event), "cannot ask who is in group '%s': %s", group,
                rd_kafka_event_error_string(event));
        rd_kafka_event_destroy(event);
        return false;
    }
    *event_out = event;
    return true;
}

static const rd_kafka_ConsumerGroupDescription_t *description_of(const rd_kafka_event_t *event)
{
    size_t groups;

    return rd_kafka_DescribeConsumerGroups_result_groups(
        rd_kafka_event_DescribeConsumerGroups_result((rd_kafka_event_t *)(uintptr_t)event),
        &groups)[0];
}

bool group_members_are_settled(const rd_kafka_event_t *event)
{
    return rd_kafka_ConsumerGroupDescription_state(description_of(event)) ==
           RD_KAFKA_CONSUMER_GROUP_STATE_STABLE;
}

/* Leaves *use as it is if no broker lists the group. */
static bool group_members_list_use(rd_kafka_t *admin, const char *group,
                                   const struct patience *patience, enum group_use *use,
                                   struct err *err)
{
    rd_kafka_queue_t *queue = rd_kafka_queue_new(admin);
    rd_kafka_AdminOptions_t *options =
        client_admin_options(admin, RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPS, CLIENT_GROUP_ANSWER_MS);
    const rd_kafka_ConsumerGroupListing_t **groups = NULL;
    rd_kafka_event_t *event;
    size_t count = 0;
    struct wait wait;
    bool ok;

    wait_init(&wait, patience);
    rd_kafka_ListConsumerGroups(admin, options, queue);
    rd_kafka_AdminOptions_destroy(options);
    ok = client_group_answer(admin, queue, &wait, &event, err);
    rd_kafka_queue_destroy(queue);
    if (!ok) {
        return err_wrap(err, "asking for the state of group '%s'", group);
    }
    if (rd_kafka_event_error(event) == RD_KAFKA_RESP_ERR_NO_ERROR) {
        groups = rd_kafka_ListConsumerGroups_result_valid(
            rd_kafka_event_ListConsumerGroups_result(event), &count);
    }
    for (size_t i = 0; i < count; i++) {
        rd_kafka_consumer_group_state_t state = rd_kafka_ConsumerGroupListing_state(groups[i]);

        if (strcmp(rd_kafka_ConsumerGroupListing_group_id(groups[i]), group) == 0 &&
            state != RD_KAFKA_CONSUMER_GROUP_STATE_DEAD) {
            *use =
                state == RD_KAFKA_CONSUMER_GROUP_STATE_EMPTY ? GROUP_USE_EMPTY : GROUP_USE_MEMBERS;
        }
    }
    rd_kafka_event_destroy(event);
    return true;
}

bool group_members_ask_use(rd_kafka_t *admin, const char *group, bool has_offset,
                           const struct patience *patience, enum group_use *use_out,
                           struct err *err)
{
    rd_kafka_consumer_group_state_t state;
    rd_kafka_event_t *event = NULL;

    if (!group_members_ask(admin, group, patience, &event, err)) {
        return false;
    }
    state = rd_kafka_ConsumerGroupDescription_state(description_of(event));
    *use_out = state == RD_KAFKA_CONSUMER_GROUP_STATE_EMPTY ? GROUP_USE_EMPTY : GROUP_USE_UNKNOWN;
    if (group_members_count(event) > 0) {
        *use_out = GROUP_USE_MEMBERS;
    }
    rd_kafka_event_destroy(event);
    /* DescribeGroups calls a group of Kafka 4's consumer protocol dead. ListGroups knows it. */
    return !has_offset || state != RD_KAFKA_CONSUMER_GROUP_STATE_DEAD ||
           group_members_list_use(admin, group, patience, use_out, err);
}

size_t group_members_count(const rd_kafka_event_t *event)
{
    return rd_kafka_ConsumerGroupDescription_member_count(description_of(event));
}

const rd_kafka_MemberDescription_t *group_members_at(const rd_kafka_event_t *event, size_t index)
{
    return rd_kafka_ConsumerGroupDescription_member(description_of(event), index);
}

/* Such a process names itself by the uuid of its ledger. */
bool group_members_is_process(const rd_kafka_MemberDescription_t *member)
{
    const char *instance = rd_kafka_MemberDescription_group_instance_id(member);

    return instance != NULL && strlen(instance) == UUID_SIZE - 1 &&
           strspn(instance, "0123456789abcdef") == UUID_SIZE - 1;
}

const rd_kafka_MemberDescription_t *group_members_owner(const rd_kafka_event_t *event,
                                                        const char *topic, int32_t partition)
{
    const rd_kafka_ConsumerGroupDescription_t *group = description_of(event);

    for (size_t i = 0; i < rd_kafka_ConsumerGroupDescription_member_count(group); i++) {
        const rd_kafka_MemberDescription_t *member =
            rd_kafka_ConsumerGroupDescription_member(group, i);
        const rd_kafka_topic_partition_list_t *list =
            rd_kafka_MemberAssignment_partitions(rd_kafka_MemberDescription_assignment(member));

        for (int p = 0; list != NULL && p < list->cnt; p++) {
            if (list->elems[p].partition == partition && strcmp(list->elems[p].topic, topic) == 0) {
                return member;
            }
        }
    }
    return NULL;
}
