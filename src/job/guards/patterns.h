/* Topics that the regular expressions of input.topics find. The rest of the program knows a list of
 * topics, config->input_topics, and no patterns. Between batches this list may change. Main
 * thread. */
#ifndef PATTERNS_H
#define PATTERNS_H

#include "job/core/topics.h"

/* Asks for all topics of the inputs' cluster, and puts those that the patterns choose into
 * config->input_topics, after the named ones. The job's own outputs are left out (I5, the job's own
 * topics). A warning names each other topic that is. `ledger`: NULL = there is none. Does nothing
 * without a pattern. ERR_DECISION: they are too many; the job has skipped some of them so far,
 * and a person must decide; or as config_inputs_check_output. */
MUST_CHECK bool patterns_find(struct config *config, rd_kafka_t *admin, struct ledger *ledger,
                              const struct patience *patience, struct err *err);

/* It is time to look: at the start, and then now and then between two batches. With --until-end
 * the first look is the only one. */
bool patterns_are_due(const struct topics *topics);

/* The same for a job, if that is due. Tells of topics that are new or gone. Waits as long as there
 * is no input at all; with --until-end for TOPIC_MISSING_MS at most: ERR_DECISION. */
MUST_CHECK bool patterns_look(struct topics *topics, struct err *err);

/* A job without inputs has looked for topics before, in vain: one that is found from now on is read
 * from its beginning. */
MUST_CHECK bool patterns_have_looked(const struct topics *topics, bool *have_out, struct err *err);

#endif
