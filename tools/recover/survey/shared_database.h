/* The commands for a shared job that fills a database. The database has the job's offsets and what
 * it has set aside, so they need no ledger, and work on any machine. */
#ifndef SHARED_DATABASE_H
#define SHARED_DATABASE_H

#include "recover/survey/survey.h"

/* Works while the job runs: its members look every five seconds. ERR_DECISION: the shared job has
 * no database. */
MUST_CHECK bool shared_retry(struct survey *survey, struct err *err);

/* If the database has offsets of a deleted topic with the name of --input, this adds the new
 * topic's first ones to `offsets`. */
MUST_CHECK bool shared_forget(struct survey *survey, struct shared_offsets *offsets,
                              struct err *err);

/* After survey_ask_shared: where the database goes on; −1 = it has no offset in today's topic. */
int64_t shared_next_offset(const struct survey *survey, const struct survey_partition *partition);

/* Adds the row with which the partition goes on at `offset`. */
void shared_add_offset(struct shared_offsets *offsets, const struct survey_partition *partition,
                       int64_t offset);

/* The inputs that are read have their marks. Says where those go on on which group and database
 * disagree, and counts them. With --yes it moves the database's offsets. The caller writes the
 * marks: each input's `to`. */
MUST_CHECK bool shared_reconcile(struct survey *survey, size_t *count_out, struct err *err);

#endif
