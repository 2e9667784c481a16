/* Taking the job over from another process (G2, ending the last owner's transaction): from a *lone*
 * one, which has no group.share, and from a member. Main thread. */
#ifndef TAKEOVER_LONE_H
#define TAKEOVER_LONE_H

#include "job/core/recovery.h"

/* `items`: what the group has for partitions that it has assigned to this process. Fences the lone
 * process, if there is one, and reads the items again: they have marks of this process then.
 * uuid_out: the other's ledger; unchanged if there was none. */
MUST_CHECK bool takeover_lone_end(struct recovery *recovery, struct group_offset *items,
                                  size_t count, char uuid_out[UUID_SIZE], struct err *err);

/* I6, another group's offsets: commits the first offsets of all inputs in one transaction, unless
 * the job's group has an offset by then. */
MUST_CHECK bool takeover_lone_commit_first(struct recovery *recovery,
                                           const struct group_offset *firsts, size_t count,
                                           struct err *err);

/* [txn] The partition goes on at `offset`: up to there it was read by `reader`, as the event says.
 * The ledger only; the caller changes or loads `inputs`. */
MUST_CHECK bool takeover_lone_follow_input(struct runtime *runtime,
                                           const struct ledger_input *input, int64_t offset,
                                           const char *reader, struct err *err);

/* `reader`, if this process has read the partition, but its ledger doesn't have that last batch. */
#define TAKEOVER_LONE_NOT_NOTED "this process, and not noted"

/* Aborts the open transaction of the member with this ledger, if there is one. Until it expires, it
 * would block read_committed consumers. */
MUST_CHECK bool takeover_lone_end_member(struct recovery *recovery, const char *uuid,
                                         struct err *err);

#endif
