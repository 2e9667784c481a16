/* Where a partition begins for which the group of a shared job has no offset (O4, the missing
 * mark). A job with a database doesn't ask this: the database tells. Main thread. */
#ifndef START_OFFSETS_H
#define START_OFFSETS_H

#include "core/recovery.h"

/* Gives each of the items that has no offset its beginning. `inputs`: beside them, indexes into the
 * topics' inputs. ERR_DECISION: it can't be told. */
MUST_CHECK bool start_offsets_find(struct recovery *recovery, struct group_offset *items,
                                   const size_t *inputs, size_t count, struct err *err);

#endif
