/* Several processes share the job: what its group says. Main thread. */
#ifndef SHARED_GROUP_H
#define SHARED_GROUP_H

#include "core/recovery.h"
#include "kafka/group_offsets.h"
#include "protocol/takeover.h"

/* What the group has for all inputs of the job, in the order of the topics' inputs. The caller
 * frees it; NULL: it can't be read. */
struct group_offset *shared_group_offsets(const struct recovery *recovery, struct err *err);

/* O5: while one of the job's partitions has a mark of idempotent mode, a ledger decides. Its
 * process must run first, and a member's mark on another partition would shut it out. So nothing
 * may be taken over before this has returned true. It asks once. */
MUST_CHECK bool shared_check_modes(struct recovery *recovery, struct err *err);

/* Says why a partition can't be taken over (MOVED, IDEMPOTENT), and the way out. Always false. */
MUST_CHECK bool shared_refuse(const struct recovery *recovery, enum takeover why,
                              const struct group_offset *item, struct err *err);

enum { STRANGERS_SIZE = 256 };

struct shared_look {
    /* The group knows who has which partition. False: it is dealing them out, so ask again later;
     * nothing else is set. */
    bool settled;
    /* So many of the job's input partitions belong to nobody (G9). */
    size_t orphans;
    bool up_to_us; /* … and no other member looks for at least one of them */
    /* … and so many to members that are no processes of this job. */
    size_t taken;
    char strangers[STRANGERS_SIZE]; /* who these members are; "" = there are none */
};

/* Asks who is in the group. No answer counts as not settled. The topics must have been counted a
 * moment ago: one that was deleted since belongs to nobody, too. */
MUST_CHECK bool shared_look(const struct recovery *recovery, struct shared_look *look_out,
                            struct err *err);

#endif
