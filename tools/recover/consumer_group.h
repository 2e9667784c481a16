/* The committed offsets of a consumer group, as an admin reads and writes them. It needn't be the
 * job's group. */
#ifndef CONSUMER_GROUP_H
#define CONSUMER_GROUP_H

#include "base/err.h"
#include "base/wait.h"

#include <librdkafka/rdkafka.h>

/* All partitions of which the group has an offset. The caller destroys the list. */
MUST_CHECK bool consumer_group_read(rd_kafka_t *admin, const char *group,
                                    const struct patience *patience,
                                    rd_kafka_topic_partition_list_t **list_out, struct err *err);

/* Commits the list's offsets and metadata. Waits for members that have just died. ERR_TEMPORARY:
 * somebody is in the group. */
MUST_CHECK bool consumer_group_commit(rd_kafka_t *admin, const char *group,
                                      const struct patience *patience,
                                      const rd_kafka_topic_partition_list_t *list, struct err *err);

#endif
