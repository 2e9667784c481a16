/* The commands for a shared job that fills a database. The database has the job's offsets and what
 * it has set aside, so they need no ledger, and work on any machine. */
#ifndef SHARED_DATABASE_H
#define SHARED_DATABASE_H

#include "recover/survey/survey.h"

/* Both work while the job runs: its members look every five seconds. ERR_DECISION for a retry of a
 * shared job without a database. */
MUST_CHECK bool shared_retry(struct survey *survey, struct err *err);
MUST_CHECK bool shared_skip(struct survey *survey, struct err *err);

/* *is_old_out: the database has offsets of a deleted topic with the name of --input. With --yes
 * they are replaced by the new topic's first ones. */
MUST_CHECK bool shared_forget(struct survey *survey, bool *is_old_out, struct err *err);

/* After survey_ask_shared: where the database goes on; −1 = it has no offset in today's topic. */
int64_t shared_next_offset(const struct survey *survey, const struct survey_partition *partition);

/* The database goes on at `to` of each input that has one. `forgotten`: as in
 * database_admin_move. */
MUST_CHECK bool shared_move(struct survey *survey, const char *forgotten, struct err *err);

/* The inputs that are read have their marks. Says where those go on on which group and database
 * disagree, and counts them. With --yes it moves the database's offsets. The caller writes the
 * marks: each input's `to`. */
MUST_CHECK bool shared_reconcile(struct survey *survey, size_t *count_out, struct err *err);

#endif
