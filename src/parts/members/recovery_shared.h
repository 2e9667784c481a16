/* Several processes share the job: taking partitions over that the group has given to this one (G2
 * to G5). Main thread. */
#ifndef RECOVERY_SHARED_H
#define RECOVERY_SHARED_H

#include "core/recovery.h"

/* Takes over what is SHARD_GIVEN. Our producer must be there, so that nothing of an earlier one of
 * ours is open. Partitions that the group won't let us have stay SHARD_GIVEN, and a change of the
 * group tells more.
 *
 * A batch under way goes on from the group's offsets (G7), and loses the ranges that aren't ours
 * any more: they are empty then. In doubt before, it is READ afterwards.
 *
 * ERR_DECISION: a person has moved an offset, or the job ran in another way. */
MUST_CHECK bool shared_take_over(struct recovery *recovery, struct err *err);

/* Says goodbye to these partitions of ours: their marks say that nothing of them is open (G8). No
 * transaction may be open. If that can't be written, the next owner takes some time longer.
 * *rejoined_out: the group was joined anew (G5), and nothing is ours now. */
MUST_CHECK bool shared_release(struct recovery *recovery,
                               const struct membership_partition *partitions, size_t count,
                               bool *rejoined_out, struct err *err);

#endif
