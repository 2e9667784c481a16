/* Where a partition begins for which the group of a shared job has no offset (O4, the missing
 * mark). A job with a database doesn't ask this: the database tells. Main thread. */
#ifndef START_OFFSETS_H
#define START_OFFSETS_H

#include "job/core/recovery.h"

/* Sets the start offset of each item that has none. `inputs`: for each item, its index into the
 * topics' inputs. ERR_DECISION: an offset can't be determined. */
MUST_CHECK bool start_offsets_find(struct recovery *recovery, struct group_offset *items,
                                   const size_t *inputs, size_t count, struct err *err);

/* Commits first offsets that another member couldn't find again, also those of its partitions. With
 * `latest`: of each topic that has no offset. With I6, another group's offsets: of all inputs, if
 * the job's group has no offset at all. ERR_DECISION as above. */
MUST_CHECK bool start_offsets_begin_all(struct recovery *recovery, struct err *err);

#endif
