/* A batch in doubt of which nothing has arrived can be given up (I7, the jump). That is the way out
 * when the job can't finish it. Main thread.
 *
 *     unsent_batch_prove → the command shows its preview → unsent_batch_give_up */
#ifndef UNSENT_BATCH_H
#define UNSENT_BATCH_H

#include "recover/survey/survey.h"

/* The survey has asked for the database and the topics, and has kept all of them. Afterwards its
 * inputs are where the batch began. ERR_DECISION: a part of the batch has had its effect, or may
 * have had it. */
MUST_CHECK bool unsent_batch_prove(struct survey *survey, struct err *err);

/* Fences a transactional batch's producer first. The survey has no batch in doubt afterwards. */
MUST_CHECK bool unsent_batch_give_up(struct survey *survey, struct err *err);

#endif
