/* Output and error topics that aren't there: with output.create.topics they are made, else a person
 * is told the command that makes them. Main thread. */
#ifndef TOPICS_CREATE_H
#define TOPICS_CREATE_H

#include "core/topics.h"

/* Makes the topic, with as many partitions as the largest input that goes to it. If only one goes
 * there, it also gets what was set for that one: cleanup.policy, retention.ms, max.message.bytes.
 * Does nothing without the setting, or while no such input is there. ERR_DECISION: it can't be
 * made. */
MUST_CHECK bool topics_create(struct topics *topics, const char *topic, struct err *err);

/* When all inputs are there: the same for each output of the next definition that isn't, and with
 * on.bad.record=set-aside for each error topic. *made_out: there was one, and brokers may need a
 * moment until they know it. Else it is left as it is. */
MUST_CHECK bool topics_create_outputs(struct topics *topics, bool *made_out, struct err *err);

/* Inputs have got partitions that the job hasn't read yet: their outputs get as many, so that each
 * record keeps its partition. For outputs of one input alone, with output.partitioner=same.
 * *grow_out: brokers don't tell the new number yet. Then call it again, without `ask`.
 * ERR_DECISION: one can't grow. */
MUST_CHECK bool topics_create_partitions(struct topics *topics, bool ask, bool *grow_out,
                                         struct err *err);

/* ERR_DECISION: the output that the input's records go to isn't there, or with
 * on.bad.record=set-aside its error topic. */
MUST_CHECK bool topics_create_check(const struct config *config, const struct topic_sides *metadata,
                                    const char *input, struct err *err);

/* Do the input's records go to the topic, or those of them that are refused? */
bool topics_create_feeds(const struct config *config, const char *input, const char *topic);

/* ERR_DECISION: the output or error topic isn't there. Returns false. */
bool topics_create_refuse(const struct config *config, const struct topic_sides *metadata,
                          const char *topic, struct err *err);

#endif
