/* Which member of a group has which partition, as the group's coordinator tells it. Main thread. */
#ifndef GROUP_MEMBERS_H
#define GROUP_MEMBERS_H

#include "base/err.h"
#include "base/wait.h"

#include <librdkafka/rdkafka.h>

/* *event_out: the answer; the caller destroys it. */
MUST_CHECK bool group_members_ask(rd_kafka_t *admin, const char *group,
                                  const struct patience *patience, rd_kafka_event_t **event_out,
                                  struct err *err);

/* The group isn't dealing partitions out now: it knows who has which. */
bool group_members_are_settled(const rd_kafka_event_t *event);

/* The group exists, and has no member. */
bool group_members_are_gone(const rd_kafka_event_t *event);

size_t group_members_count(const rd_kafka_event_t *event);

/* Borrowed from the event. */
const rd_kafka_MemberDescription_t *group_members_at(const rd_kafka_event_t *event, size_t index);

/* It is a process of a shared job, and no consumer of another program. */
bool group_members_is_process(const rd_kafka_MemberDescription_t *member);

/* The member that has the partition; NULL = none. Borrowed from the event. */
const rd_kafka_MemberDescription_t *group_members_owner(const rd_kafka_event_t *event,
                                                        const char *topic, int32_t partition);

#endif
