/* Where a transactional job goes on, by its group's offsets (T4, the mark of a slice; T5, two
 * readings of the mark; T7, the first mark; O4, the missing mark). Main thread. */
#ifndef RESUME_H
#define RESUME_H

#include "job/core/recovery.h"

/* As the ledger notes them. */
#define SETTING_GROUP    "group.id"
#define SETTING_PRODUCER "transactional.id"

/* Our producer has ended all those before it. A batch under way learns what of it is committed, and
 * one in doubt goes to READ_BACK; between batches, marks that are old or missing are written.
 * ERR_DECISION: another ledger, a copy, or a person has been at work. */
MUST_CHECK bool resume_begin(struct recovery *recovery, struct err *err);

/* Our producer was fenced. ERR_DECISION: by another ledger's process, or by a copy's. */
MUST_CHECK bool resume_check_others(struct recovery *recovery, struct err *err);

/* Nothing is under way: writes the marks of the last settled batch again. */
MUST_CHECK bool resume_renew_marks(struct recovery *recovery, struct err *err);

#endif
