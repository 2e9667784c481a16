/* Input records that wait for the end of somebody's transaction. Main thread. */
#ifndef OPEN_TRANSACTIONS_H
#define OPEN_TRANSACTIONS_H

#include "core/plan.h"

/* Nothing is under way: warns, once for each such wait, when records have waited for a minute. */
void open_transactions_look(struct planner *planner);

/* How many input partitions have records that wait so. */
size_t open_transactions_count(const struct planner *planner);

/* How to find a transaction that is open at the offset, and how to end it; the caller frees the
 * text. */
char *open_transactions_advice(const struct config *config, enum side side, const char *topic,
                               int32_t partition, int64_t offset);

#endif
