/* C5: the batch goes on without the topics that stand still. Main thread. */
#ifndef HELD_RANGES_H
#define HELD_RANGES_H

#include "core/delivery.h"

/* Phase READ: ranges of such a topic end where they are delivered to, in memory and in the ledger.
 * The next batch that has the topic begins there. When no range has anything left or delivered, the
 * ledger forgets the batch. ERR_DECISION: later records of the range are delivered already, so that
 * it can't end there. */
MUST_CHECK bool held_ranges_leave_out(struct delivery *delivery, struct err *err);

#endif
