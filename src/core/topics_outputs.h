/* Output partitions that have lost records which Kafka had acknowledged: the log was cut by an
 * unclean leader election, or the topic was deleted and created again (R8). Main thread.
 *
 * Such a loss is stored in the ledger before the job stops. No later start goes on before a person
 * has decided: oncesink-recover accept-loss, or replay. */
#ifndef TOPICS_LOSSES_H
#define TOPICS_LOSSES_H

#include "core/topics.h"

/* Stores the loss and returns false with ERR_DECISION, which names the partition and the two
 * commands. `found_offset`: where our next record came to stand, or where the log ends. */
bool topics_losses_stop(const struct topics *topics, const struct output *output,
                        int64_t found_offset, struct err *err);

/* Nothing of ours is on its way to the output, and its log ends there: the next record stands
 * behind it. As topics_losses_stop when that is below our last one. */
MUST_CHECK bool topics_losses_take_end(const struct topics *topics, struct output *output,
                                       int64_t end, struct err *err);

/* A delivery was told of losses: the same for each of them. True if there were none. */
MUST_CHECK bool topics_losses_met(const struct topics *topics, struct err *err);

/* Before a plan: as topics_losses_stop when an output topic was deleted and created again. */
MUST_CHECK bool topics_losses_check_ids(const struct topics *topics, struct err *err);

/* ERR_DECISION, with the same words, while a loss waits for its decision. */
MUST_CHECK bool topics_losses_check(const struct topics *topics, struct err *err);

#endif
