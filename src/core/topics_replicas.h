/* Outputs that take no records because too few of their replicas are in sync. Main thread. */
#ifndef TOPICS_REPLICAS_H
#define TOPICS_REPLICAS_H

#include "core/topics.h"

/* Asks for the replicas, and waits for a moment. `text` names the first output with too few, and is
 * empty when there is none, or when that can't be known. */
void topics_replicas_describe(struct topics *topics, char *text, size_t size);

#endif
