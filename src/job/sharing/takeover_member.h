/* Taking over the partitions that the group has assigned to this member, and releasing them. The
 * rules are in protocol/README.md, "Shared jobs". Main thread. */
#ifndef TAKEOVER_MEMBER_H
#define TAKEOVER_MEMBER_H

#include "job/core/recovery.h"

/* Releases these partitions of ours: their marks say that nothing of them is open (G8, saying
 * goodbye). No transaction may be open. If the marks can't be written, the next owner needs longer.
 * *rejoined_out: the member has rejoined the group (G5, joining anew), and nothing is ours now. */
MUST_CHECK bool takeover_member_release(struct recovery *recovery,
                                        const struct membership_partition *partitions, size_t count,
                                        bool *rejoined_out, struct err *err);

/* As members_take_over, but between batches, and with the current producer. *needs_producer_out:
 * nothing was taken over, because only a new producer fences the last owner (G2, ending the last
 * owner's transaction). */
MUST_CHECK bool takeover_member_take_assigned(struct recovery *recovery, bool *needs_producer_out,
                                              struct err *err);

#endif
