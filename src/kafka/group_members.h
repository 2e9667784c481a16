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

enum group_use { GROUP_USE_UNKNOWN, GROUP_USE_EMPTY, GROUP_USE_MEMBERS };

/* Whether another program's group has members, with either of Kafka's group protocols. A group that
 * doesn't exist is unknown. `has_offset`: it does exist, which may be worth a second request. */
MUST_CHECK bool group_members_ask_use(rd_kafka_t *admin, const char *group, bool has_offset,
                                      const struct patience *patience, enum group_use *use_out,
                                      struct err *err);

size_t group_members_count(const rd_kafka_event_t *event);

/* Borrowed from the event. */
const rd_kafka_MemberDescription_t *group_members_at(const rd_kafka_event_t *event, size_t index);

/* It is a process of a shared job, and no consumer of another program. */
bool group_members_is_process(const rd_kafka_MemberDescription_t *member);

/* The member that has the partition; NULL = none. Borrowed from the event. */
const rd_kafka_MemberDescription_t *group_members_owner(const rd_kafka_event_t *event,
                                                        const char *topic, int32_t partition);

#endif
