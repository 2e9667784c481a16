/* The producer of a delivery: made, held until the ledger is on the disk, replaced. Main thread. */
#ifndef DELIVERY_PRODUCER_H
#define DELIVERY_PRODUCER_H

#include "job/core/delivery.h"

/* Gives the producer the batch under way. Idempotent: makes the producer if there is none. Then it
 * may wait for a broker, and write the ledger (R10, the stored id). */
MUST_CHECK bool delivery_producer_connect(struct delivery *delivery, struct err *err);

/* Transactional: makes a producer that fences those before it and ends what they left open, under
 * an incarnation of its own. There must be none. ERR_PRODUCER: try again with a new one. */
MUST_CHECK bool delivery_producer_fence(struct delivery *delivery, struct err *err);

/* Ends the producer. An open transaction is aborted within a bounded time when `orderly`. Accepts
 * that there is none. */
void delivery_producer_end(struct delivery *delivery, bool orderly);

/* Before a broken producer is ended: takes back what it holds, and keeps its suspects beside those
 * of earlier ones. Forgetting those would make refusals in several partitions go on without end. */
void delivery_producer_purge(struct delivery *delivery);

/* R0, the stored definition: once the disk has the plan, `unsynced` ends and what was handed over
 * goes out. Call it while records are handed over, and with `wait` before anything waits for an
 * acknowledgement.
 * ERR_LEDGER: the plan can't be written there, and nothing goes out. */
MUST_CHECK bool delivery_await_disk(struct delivery *delivery, bool wait, struct err *err);

/* Idempotent: tells the ledger if a quota has throttled the producer, at most once a minute. A
 * recovery then waits longer (R3, the settle wait). Call it while records are in flight. */
MUST_CHECK bool delivery_producer_note_quota(struct delivery *delivery, struct err *err);

/* Before acknowledgements are believed. ERR_DECISION: they came from another cluster than the
 * outputs'. */
MUST_CHECK bool delivery_producer_check_cluster(const struct delivery *delivery, struct err *err);

#endif
