/* The output partitions: the place of each in the ledger (R6), and records that one has lost (R8).
 * Main thread.
 *
 * Kafka had acknowledged these records, and then the log was cut by an unclean leader election, or
 * the topic was deleted and created again. Such a loss is stored in the ledger before the job
 * stops. No later start goes on before a person has decided: oncesink-recover accept-loss, or
 * replay. */
#ifndef TOPICS_OUTPUTS_H
#define TOPICS_OUTPUTS_H

#include "core/topics.h"

/* The table of outputs for a definition, with what the ledger knows of each. */
MUST_CHECK bool topics_outputs_arrange(struct topics *topics, const struct definition *definition,
                                       struct err *err);

/* [txn] The ledger learns the place of one output, or of each whose place has moved (R6). All of
 * the job's records below them must be accounted for in the same transaction or before it: settled,
 * or in the progress of the batch under way. */
MUST_CHECK bool topics_outputs_store_one(const struct topics *topics, const struct output *output,
                                         struct err *err);
MUST_CHECK bool topics_outputs_store(const struct topics *topics, struct err *err);

/* The transaction with all places was committed. */
void topics_outputs_stored(struct topics *topics);

/* Each partition of the output has the records of one input partition at most. */
bool topics_outputs_keep_apart(const struct topics *topics, const struct definition *definition,
                               const char *output);

/* Warns of outputs that may lose records of a batch in doubt (R8): compacted, or with a shorter
 * retention than their input. */
void topics_outputs_warn(const struct topics *topics);
void topics_outputs_warn_of_compaction(const char *output);

/* ── records that an output has lost ─────────────────────────────────────────────────────────── */

/* Stores the loss and returns false with ERR_DECISION, which names the partition and the two
 * commands. `found_offset`: where our next record came to stand, or where the log ends. */
bool topics_outputs_refuse_loss(const struct topics *topics, const struct output *output,
                                int64_t found_offset, struct err *err);

/* Nothing of ours is on its way to the output, and its log ends there: the next record stands
 * behind it. As topics_outputs_refuse_loss when that is below our last one. */
MUST_CHECK bool topics_outputs_take_end(const struct topics *topics, struct output *output,
                                        int64_t end, struct err *err);

/* A delivery was told of losses: the same for each of them. True if there were none. */
MUST_CHECK bool topics_outputs_check_losses(const struct topics *topics, struct err *err);

/* Before a plan: the same when an output topic was deleted and created again. */
MUST_CHECK bool topics_outputs_check_ids(const struct topics *topics, struct err *err);

/* At the start: ERR_DECISION, with the same words, while a loss waits for its decision. */
MUST_CHECK bool topics_outputs_check_decided(const struct topics *topics, struct err *err);

#endif
