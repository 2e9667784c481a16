/* The output partitions: the place of each in the ledger (R6, the place), and whether one has lost
 * records (R8, an output that lost records). Main thread. */
#ifndef TOPICS_OUTPUTS_H
#define TOPICS_OUTPUTS_H

#include "job/core/topics.h"

/* The table of outputs for a definition, with what the ledger knows of each.
 * ERR_DECISION (lost_check_partitions): a partition is gone with its records. */
MUST_CHECK bool topics_outputs_arrange(struct topics *topics, const struct definition *definition,
                                       struct err *err);

/* Adds an error topic's partition in mid-batch, with its stored sequence number. Accepts one that
 * is there. Pointers to outputs become invalid. */
MUST_CHECK bool topics_outputs_add(struct topics *topics, const char *topic, int32_t partition,
                                   size_t *index_out, struct err *err);

/* [txn] The ledger learns the place of one output, or of each whose place has moved (R6, the
 * place). All of the job's records below them must be accounted for in the same transaction or
 * before it: settled, or in the progress of the batch under way. */
MUST_CHECK bool topics_outputs_store_one(const struct topics *topics, const struct output *output,
                                         struct err *err);
MUST_CHECK bool topics_outputs_store(const struct topics *topics, struct err *err);

/* The transaction with all places was committed. */
void topics_outputs_stored(struct topics *topics);

/* [txn] A transaction of the batch under way is committed: the ledger learns its last record in
 * each output (T10, the skipped marker). The next transaction must not begin before that. */
MUST_CHECK bool topics_outputs_store_committed(const struct topics *topics, struct err *err);

/* Each partition of the output has the records of one input partition at most. */
bool topics_outputs_keep_apart(const struct topic_sides *metadata,
                               const struct definition *definition, const char *output);

/* Moves the output's place to its end offset, `end`. Nothing of ours may be on its way to it.
 * ERR_DECISION (lost_refuse): the log ends before our last record. */
MUST_CHECK bool topics_outputs_take_end(const struct topics *topics, struct output *output,
                                        int64_t end, struct err *err);

/* The same error for each output whose acknowledgements have shown a loss. */
MUST_CHECK bool topics_outputs_check_losses(const struct topics *topics, struct err *err);

/* The same error if an output topic was deleted and recreated. Call it before a plan, and after
 * a settlement, which may be the last of a run. */
MUST_CHECK bool topics_outputs_check_ids(struct topics *topics, struct err *err);

/* T10, the skipped marker: markers_check has something to do for this output; or for none. */
bool topics_outputs_needs_check(const struct topics *topics, const struct output *output);
bool topics_outputs_are_checked(const struct topics *topics);

/* Transactional mode: warns when the metadata newly show outputs without a leader, and names at
 * least one. Some brokers then leave out the marker that ends a transaction (protocol/README.md,
 * What they rely on). Asks nobody. */
void topics_outputs_warn_of_leaders(struct topics *topics);

#endif
