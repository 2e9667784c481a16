/* Several processes share the job: taking partitions over that the group has given to this one (G2
 * to G5). Main thread. */
#ifndef TAKEOVER_MEMBER_H
#define TAKEOVER_MEMBER_H

#include "core/recovery.h"

/* Says goodbye to these partitions of ours: their marks say that nothing of them is open (G8). No
 * transaction may be open. If that can't be written, the next owner takes some time longer.
 * *rejoined_out: the group was joined anew (G5), and nothing is ours now. */
MUST_CHECK bool takeover_member_release(struct recovery *recovery,
                                        const struct membership_partition *partitions, size_t count,
                                        bool *rejoined_out, struct err *err);

/* As members_take_over, but between batches, and with the producer that there is.
 * *needs_producer_out: nothing was taken, because only a new producer ends the last owner (G2). */
MUST_CHECK bool takeover_member_take_assigned(struct recovery *recovery, bool *needs_producer_out,
                                              struct err *err);

#endif
