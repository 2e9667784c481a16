/* On which clusters the job's topics are. A topic's name and offsets mean nothing on another one.
 * Main thread. */
#ifndef CLUSTERS_H
#define CLUSTERS_H

#include "job/core/topics.h"

/* ERR_DECISION: a side's address leads to another cluster than before, or both addresses lead to
 * one, and the job would read there what it writes. What brokers haven't told yet is no reason to
 * stop. The ledger learns ids that it doesn't know. */
MUST_CHECK bool clusters_check(struct topics *topics, struct err *err);

/* Something looks as if a topic of that side were made anew, or had lost records. ERR_DECISION: it
 * is on another cluster. Asks the brokers again, and waits a moment for the answer. */
MUST_CHECK bool clusters_check_again(const struct topics *topics, enum side side, struct err *err);

/* Records that another cluster has acknowledged aren't delivered: ERR_DECISION. `producer` has sent
 * them. Asks nobody: a client learns of its cluster before it can send there. */
MUST_CHECK bool clusters_check_producer(const struct topics *topics, rd_kafka_t *producer,
                                        struct err *err);

/* `consumer.bootstrap.servers` and `producer.bootstrap.servers` may name other listeners, but no
 * other cluster: ERR_SETTINGS. Asks there if they are set, and waits for the answer. `admins` have
 * asked for topics. */
MUST_CHECK bool clusters_check_own(const struct config *config, rd_kafka_t *const admins[SIDES],
                                   const struct patience *patience, struct err *err);

/* As clusters_check for tools, without a running job: `admins` have asked for topics. */
MUST_CHECK bool clusters_check_ledger(const struct config *config, rd_kafka_t *const admins[SIDES],
                                      struct ledger *ledger, struct err *err);

#endif
