/* Whether the job's user may do what the job will do, asked before the first output. Main
 * thread. */
#ifndef ACLS_H
#define ACLS_H

#include "job/core/topics.h"

/* ERR_DECISION: names every right on a topic that is lacking. What the brokers haven't told yet, or
 * don't tell, is no reason to stop: a request that isn't allowed will. Sets topics->access_judged
 * once all is known and fine: then it needn't be called again. */
MUST_CHECK bool acls_check(struct topics *topics, struct err *err);

/* The same, asked anew: a transaction that failed doesn't say why. Waits a moment for the
 * answer. */
MUST_CHECK bool acls_check_again(struct topics *topics, struct err *err);

/* Asks for all permissions, unless a question is on its way, and waits a moment for the answer. */
void acls_ask(struct topics *topics);

/* As acls_check, of one input of the definition in force and of its output. */
MUST_CHECK bool acls_check_input(const struct topics *topics, size_t input, struct err *err);

#endif
