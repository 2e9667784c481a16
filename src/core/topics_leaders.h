/* Inputs with a partition that no broker leads. Whoever asks where the inputs end gets no answer
 * before it has a leader again, for none of them. So its topic stands still after a while (C5).
 * Main thread. */
#ifndef TOPICS_LEADERS_H
#define TOPICS_LEADERS_H

#include "core/topics.h"

/* ERR_DECISION, about the topic: it has had no leader in some partition for too long, and the
 * others can go on without it. */
MUST_CHECK bool topics_leaders_check(const struct topics *topics, const char *input,
                                     struct err *err);

/* Brokers have told who leads: holds the inputs that lack a leader, and tries those again that have
 * one now. */
void topics_leaders_look(struct topics *topics);

#endif
