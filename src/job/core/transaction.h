/* Delivery mode `transactional`: the transaction around a producer's records.
 *
 *     transaction_new → transaction_init ─► transaction_begin → producer_add… → producer_drain
 *                                                  ▲                            │
 *                                                  └──── transaction_commit ◄───┘
 *     at the end: transaction_abort → transaction_free → producer_free
 *
 * One slice of a batch is one transaction: first its records, then the offsets of all input
 * partitions with the mark, then the commit (T1, the order of a transaction).
 *
 * After an error it is unknown whether the slice was committed, unless a permission is missing.
 * Then the caller makes a new producer: its transaction_init ends what was open, and the mark, read
 * after that, tells (T3, the abort). So calls are repeated here only where librdkafka resumes them.
 *
 * Every call is bounded in time: the watchdog ends the process when librdkafka takes longer.
 * Nothing else is served meanwhile. Main thread. */
#ifndef TRANSACTION_H
#define TRANSACTION_H

#include "base/err.h"
#include "base/wait.h"
#include "job/core/producer.h"
#include "kafka/group_offsets.h"

struct transaction;

/* `producer` was made with `transactional`, is borrowed and must outlive the transaction. */
struct transaction *transaction_new(struct producer *producer, const char *group);
void transaction_free(struct transaction *transaction); /* accepts NULL; sends nothing */

/* Fences every earlier producer with this transactional.id, and ends its open transaction. Waits
 * for brokers as `patience` allows. ERR_PRODUCER: replace the producer. */
MUST_CHECK bool transaction_init(struct transaction *transaction, const struct patience *patience,
                                 struct err *err);

/* The same for the id of another process (G2, ending the last owner's transaction). Its producer
 * can't commit any more then. */
MUST_CHECK bool transaction_end_of(const struct config *config, const char *transactional_id,
                                   const struct patience *patience, struct err *err);

/* Doesn't ask a broker: the transaction begins there with its first record. */
MUST_CHECK bool transaction_begin(struct transaction *transaction, struct err *err);
bool transaction_is_open(const struct transaction *transaction);

/* Sends the items' offsets with the mark, which has each item's own text.records, then commits. No
 * record may be on its way. true: the slice is committed. ERR_PRODUCER: it is unknown whether it
 * is. ERR_DECISION: a permission is missing. ERR_STOPPED: asked to stop while the commit was under
 * way; unknown, too. */
MUST_CHECK bool transaction_commit(struct transaction *transaction,
                                   const struct group_offset *items, size_t count,
                                   const struct mark_text *mark, const struct patience *patience,
                                   struct err *err);

/* Aborts an open transaction before the process ends, within timeout_ms if possible. Else readers
 * would wait for the transaction's time-out. Only transaction_free and producer_free may follow. */
void transaction_abort(struct transaction *transaction, int timeout_ms);

/* ---- for a producer that isn't a struct producer ---- */

/* As transaction_init. */
MUST_CHECK bool transaction_fence(rd_kafka_t *handle, const struct patience *patience,
                                  struct err *err);

/* The call that has given this error can't be resumed. Any thread. */
bool transaction_is_final(const rd_kafka_error_t *error);

/* Fills `err` as the calls above do, frees `error`, and returns false. Any thread. */
bool transaction_fail(rd_kafka_error_t *error, const char *doing, struct err *err);

#endif
