/* Do the outputs keep our headers (C3)? Something between the job and the brokers could remove
 * them. Then a recovery would find nothing of its batch, and send it a second time. Main thread. */
#ifndef HEADER_CHECK_H
#define HEADER_CHECK_H

#include "core/recovery.h"

/* Every record of the batch under way is acknowledged. The first time that a definition is used in
 * this process, reads back one record of each output topic. ERR_DECISION: it has no header of ours;
 * settle the batch, then stop. A broker that takes more than two seconds for it is asked again with
 * the next batch.
 *
 * With output.provenance=positions there are no headers (R7). Then it looks in each batch whether
 * others stand between its records. */
MUST_CHECK bool header_check(struct recovery *recovery, struct err *err);

#endif
