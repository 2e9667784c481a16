/* A shared job's offsets are in its group, so a person's decisions go there, and need no ledger.
 * They are the marks that members write themselves. Main thread. */
#ifndef SHARED_MARKS_H
#define SHARED_MARKS_H

#include "recover/survey/survey.h"

/* ERR_TEMPORARY: processes are still in the group when the survey's patience ends. */
MUST_CHECK bool shared_marks_await_rest(const struct survey *survey, struct err *err);

/* Waits for that, ends the transactions that processes have left open, and fills the inputs' marks.
 * They can't change afterwards. */
MUST_CHECK bool shared_marks_ask_at_rest(struct survey *survey, struct err *err);

/* Commits `to` of each input that has one. The mark says that nobody holds the partition (G8,
 * saying goodbye). */
MUST_CHECK bool shared_marks_write(struct survey *survey, struct err *err);

/* Takes those of the survey's outputs out of the input's mark that were deleted and recreated.
 * Sets `to` if there is one, else to −1. `tells`: the answer gets the loss. */
void shared_marks_drop_outputs(struct survey *survey, struct survey_partition *input, bool tells);

/* Does that for all marks, and with --yes writes them, so members go on. Asks for the topics
 * again. */
MUST_CHECK bool shared_marks_accept_outputs(struct survey *survey, struct err *err);

#endif
