/* What one topic suffers, others often suffer too: somebody deleted a dozen, or took the rights to
 * them away. Main thread. */
#ifndef TOPICS_STUCK_H
#define TOPICS_STUCK_H

#include "core/topics.h"

/* As topics_hold. If the topic is missing or forbidden, asks brokers about all, and also holds
 * those inputs of the definition in force that can't be read or copied either: else the job would
 * meet them one after the other, and begin anew each time. */
bool topics_hold_stuck(struct topics *topics, const struct err *why);

#endif
