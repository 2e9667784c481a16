/* A start with other settings than the last one: what that has left is finished first. Main
 * thread. */
#ifndef RECONFIGURE_H
#define RECONFIGURE_H

#include "base/err.h"

#define SETTING_START "auto.offset.reset" /* input.start is its other name */

struct job;
struct recovery;

/* The ledger is open, and so is the SQL: log and event say which settings have changed since the
 * last start. `ready`: all that the last start has left is finished. Before that, the ledger keeps
 * that start's transactional.id and input.start, and its group.id while a batch is in doubt. */
MUST_CHECK bool reconfigure_note_settings(struct job *job, bool ready, struct err *err);

/* The topics are known, and no input is new to the ledger: warns if input.start has
 * changed, and asks for other offsets than the job's. Fails only if the ledger can't be read. */
MUST_CHECK bool reconfigure_warn_of_start(const struct job *job, struct err *err);

/* The user may have relaxed on.bad.record or on.data.loss since the batch was planned. Today's
 * values apply, so that the batch can go on. */
MUST_CHECK bool reconfigure_apply_policies(struct job *job, struct err *err);

/* Phase READ_BACK, and the group has told what is committed. If today's settings would copy the
 * rest of the batch otherwise, the batch ends there (T8, the group leads). A SQL pipeline's stays
 * as it is: its SQL has run. */
MUST_CHECK bool reconfigure_end_batch(struct recovery *recovery, struct err *err);

/* ── another transactional.id (T9, the last id) ──────────────────────────────────────────────── */

/* Until what the last start has left is finished, our producer has its id. */
MUST_CHECK bool reconfigure_keep_last_id(struct recovery *recovery, struct err *err);

/* `err` says that nobody may use the last id any more: goes on with today's. Then a copy of the
 * ledger isn't told from the ledger. */
bool reconfigure_can_do_without_last_id(struct recovery *recovery, const struct err *err);

/* Nothing is under way: writes the mark with the last id, then goes on with today's. */
MUST_CHECK bool reconfigure_take_todays_id(struct recovery *recovery, struct err *err);

#endif
