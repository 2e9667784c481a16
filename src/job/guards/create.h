/* Output and error topics that aren't there: with output.create.topics they are made, else a person
 * is told the command that makes them. Main thread. */
#ifndef CREATE_H
#define CREATE_H

#include "job/core/topics.h"

/* Makes the topic, with as many partitions and replicas as any input that goes to it. If only one
 * goes there, it also gets what was set for that one: cleanup.policy, retention.ms,
 * max.message.bytes. Does nothing without the setting, or while no such input is there.
 * ERR_DECISION: it can't be made. */
MUST_CHECK bool create_output(struct topics *topics, const char *topic, struct err *err);

/* The same for each output of the next definition that isn't there, and with
 * on.bad.record=set-aside for each error topic. Waits until brokers know them. Does nothing while
 * an input is missing that the job can't do without: it counts for the number of partitions. */
MUST_CHECK bool create_missing(struct topics *topics, struct err *err);

/* Inputs have got partitions that the job hasn't read yet: their outputs get as many, so that each
 * record keeps its partition. For outputs of one input alone, with output.partitioner=same. Warns
 * of one that can't grow, or may not without output.create.topics. */
void create_partitions(struct topics *topics);

/* ERR_DECISION: the output that the input's records go to isn't there, or with
 * on.bad.record=set-aside its error topic. */
MUST_CHECK bool create_check(const struct config *config, const struct topic_sides *metadata,
                             const char *input, struct err *err);

/* Do the input's records go to the topic, or those of them that are refused? */
bool create_feeds(const struct config *config, const char *input, const char *topic);

/* ERR_DECISION: the output or error topic isn't there. Returns false. */
bool create_refuse(const struct config *config, const struct topic_sides *metadata,
                   const char *topic, struct err *err);

#endif
