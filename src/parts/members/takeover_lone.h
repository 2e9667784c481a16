/* Taking the job over (G2): from a process that doesn't share it, which is an old version or one
 * without group.share; and from one that does. Main thread. */
#ifndef TAKEOVER_LONE_H
#define TAKEOVER_LONE_H

#include "core/recovery.h"

/* `items`: what the group has for partitions that it has given to this process. Ends the other
 * process, if there is one, and reads the items again: they have marks of this process then.
 * uuid_out: the other's ledger; unchanged if there was none. */
MUST_CHECK bool takeover_lone_end(struct recovery *recovery, struct group_offset *items,
                                  size_t count, char uuid_out[UUID_SIZE], struct err *err);

/* [txn] The partition goes on at `offset`: up to there it was read by `reader`, as the event says.
 * The ledger only; the caller changes or loads `inputs`. */
MUST_CHECK bool takeover_lone_follow_input(struct runtime *runtime,
                                           const struct ledger_input *input, int64_t offset,
                                           const char *reader, struct err *err);

/* The last reader of a partition, where the ledger hasn't heard of its last batch. */
#define TAKEOVER_LONE_NOT_NOTED "this process, and not noted"

/* Ends what the member with this ledger may have open: it would hold up whoever reads after it
 * until it expires. */
MUST_CHECK bool takeover_lone_end_member(struct recovery *recovery, const char *uuid,
                                         struct err *err);

#endif
