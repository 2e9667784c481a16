/* The group's mark at start: read and judged (O2, the mark; O4, the missing mark). Main thread. */
#ifndef OWNERSHIP_H
#define OWNERSHIP_H

#include "base/advice.h"
#include "job/core/recovery.h"

/* ERR_DECISION: another ledger, a stale one, a copy. recovery->topics knows the inputs. */
MUST_CHECK bool ownership_check(struct recovery *recovery, struct err *err);

/* After the look at the outputs: logs OWNERSHIP_NEW_JOB, if that is so. */
MUST_CHECK bool ownership_tell_new(struct recovery *recovery, struct err *err);

#define OWNERSHIP_NEW_JOB "nothing shows an earlier run of this job: it begins as a new one"

/* The job's tables are in its ledger, and are lost with it. */
bool ownership_has_tables(const struct config *config);

/* The advice when the job's true ledger is another one. It ends with a command, to which the caller
 * appends ownership_command. */
struct advice ownership_use_that(const struct config *config, bool has_tables);
struct advice ownership_command(bool has_tables);

/* verdict_add_mark for one offset of the group, which may have no mark. `runtime`, here and below,
 * may be that of runtime_borrow. */
MUST_CHECK bool ownership_add_mark(const struct runtime *runtime, const struct group_offset *item,
                                   struct mark_found *found, struct err *err);

/* ERR_DECISION in words, for each verdict but MARK_FINE. Returns false. */
bool ownership_refuse(const struct runtime *runtime, enum mark_verdict verdict,
                      const struct mark_text *mark, struct err *err);

/* The same for a record that is FOUND_OTHER_LEDGER, FOUND_AHEAD or FOUND_COPY. */
bool ownership_refuse_record(const struct runtime *runtime, enum found found,
                             const struct provenance *provenance, const struct range_span *span,
                             int64_t offset, struct err *err);

/* Offsets that no mark accompanies will be written again: a warning and an event. */
MUST_CHECK bool ownership_note_foreign(struct recovery *recovery, struct err *err);

#endif
