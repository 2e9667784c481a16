/* Whether the job's user may do what the job will do, asked before the first output. Main
 * thread. */
#ifndef TOPICS_ACLS_H
#define TOPICS_ACLS_H

#include "core/topics.h"

/* ERR_DECISION: names every right on a topic that is missing. What the brokers haven't told yet, or
 * don't tell, is no reason to stop: a request that isn't allowed will. Judged once, at the first
 * call that finds the answer. */
MUST_CHECK bool topics_acls_check(struct topics *topics, struct err *err);

/* The same, asked anew: a transaction that failed doesn't say why. Waits a moment for the
 * answer. */
MUST_CHECK bool topics_acls_check_again(struct topics *topics, struct err *err);

/* Asks for all permissions, unless a question is on its way, and waits a moment for the answer. */
void topics_acls_ask(struct topics *topics);

/* As topics_acls_check, of one input of the definition in force and of its output. */
MUST_CHECK bool topics_acls_check_input(const struct topics *topics, size_t input, struct err *err);

#endif
