/* Until the job's topics are there. Main thread. */
#ifndef TOPICS_WAIT_H
#define TOPICS_WAIT_H

#include "core/topics.h"

/* Counts partitions. At the start it waits for a topic that isn't there, TOPIC_MISSING_MS at most,
 * and whenever outputs are made as long for each of them: ERR_DECISION. A running job waits for
 * TOPIC_GONE_MS, and not at all for a topic that stood still before.
 * The job goes on at once without an input that it has read and that is gone, as long as another
 * one is there. Error topics are waited for at the start only, and with on.bad.record=set-aside. */
MUST_CHECK bool topics_wait(struct topics *topics, struct err *err);

#endif
