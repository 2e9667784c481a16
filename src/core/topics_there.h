/* Which topics are there, and for how long one hasn't been. Main thread. */
#ifndef TOPICS_THERE_H
#define TOPICS_THERE_H

#include "core/topics.h"

/* The input topic has partitions, as far as is known. */
bool topics_is_there(const struct topics *topics, const char *input);

/* ERR_DECISION, about the topic: it is hidden from the job's user, or brokers have answered for
 * missing_ms that it isn't there. */
MUST_CHECK bool topics_check_missing(const struct topics *topics, const char *input,
                                     int64_t missing_ms, struct err *err);

/* The topic was deleted, or has fewer partitions now: the group takes no offset for it. */
bool topics_is_gone(const struct topics *topics, const struct ledger_input *input);

/* A broker that has just started may not know all topics yet. When some of the definition in force
 * seem to be gone, this asks again until they are there, or were gone for TOPIC_GONE_MS. */
MUST_CHECK bool topics_make_sure(struct topics *topics, struct err *err);

/* The output partition is there, as far as is known. */
bool topics_has_output(const struct topics *topics, const struct output *output);

#endif
