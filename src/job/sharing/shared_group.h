/* Several processes share the job: what its group says. Main thread. */
#ifndef SHARED_GROUP_H
#define SHARED_GROUP_H

#include "job/core/recovery.h"
#include "kafka/group_offsets.h"
#include "protocol/takeover.h"

/* What the group has for all inputs of the job, in the order of the topics' inputs. The caller
 * frees it; NULL: it can't be read. */
struct group_offset *shared_group_offsets(const struct recovery *recovery, struct err *err);

/* O5, the mark before the mode: while one of the job's partitions has a mark of idempotent mode, a
 * ledger leads. Its process must run first, and a member's mark on another partition would shut it
 * out. So nothing may be taken over before this has returned true. After that it doesn't ask
 * again. */
MUST_CHECK bool shared_check_modes(struct recovery *recovery, struct err *err);

/* Says why a partition can't be taken over (MOVED, IDEMPOTENT), and the way out. Always false. */
MUST_CHECK bool shared_refuse(const struct recovery *recovery, enum takeover why,
                              const struct group_offset *item, struct err *err);

enum { STRANGERS_SIZE = 256 };

struct group_survey {
    /* The group is stable. False: it is rebalancing, so ask again later; nothing else is set. */
    bool settled;
    /* So many of the job's input partitions belong to nobody (G9, looking for orphans). */
    size_t orphans;
    bool up_to_us; /* … and for one of them at least, no other member is the last owner */
    /* … and so many to members that are no processes of this job. */
    size_t taken;
    char strangers[STRANGERS_SIZE]; /* who these members are; "" = there are none */
};

/* Asks who is in the group. No answer counts as not settled. The topics' metadata must be fresh:
 * the partitions of a deleted topic belong to nobody, too. */
MUST_CHECK bool shared_group_survey(const struct recovery *recovery,
                                    struct group_survey *survey_out, struct err *err);

#endif
