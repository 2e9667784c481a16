/* Has another ledger gone on with the job? A start asks the group, the outputs and the database
 * (O2, the mark; O3, the look at the outputs' ends; D3, the progress check). So does each command
 * that moves offsets or writes marks, since its marks would hide the answer from the next start.
 *
 *     outdated_ask → the command chooses each input's `to` → outdated_tell
 *
 * A shared job has no ledger that leads, so nothing is outdated there. Main thread. */
#ifndef OUTDATED_H
#define OUTDATED_H

#include "protocol/evidence.h"
#include "protocol/verdicts.h"
#include "recover/survey/survey.h"

/* The start's verdict (protocol/verdicts.h): by `evidence`, and by the marks and the database as
 * far as the survey has asked for them. */
MUST_CHECK bool outdated_judge(const struct survey *survey, const struct evidence *evidence,
                               enum mark_verdict *verdict_out, struct err *err);

/* Fills survey->outdated, and nothing else of the survey, whose ledger is open. What can't be asked
 * is a warning on stderr. It fails only if the ledger does. */
MUST_CHECK bool outdated_ask(struct survey *survey, struct err *err);

/* ERR_DECISION: one of these signs was found. It also fails if the group couldn't be asked. */
MUST_CHECK bool outdated_check(const struct survey *survey, unsigned signs, struct err *err);

/* How many records come twice because the ledger is outdated, if each input goes on at its `to`, or
 * else at its next offset. */
int64_t outdated_count(const struct survey *survey);

/* Adds that to the answer's duplicates, and warns on stderr. */
void outdated_tell(struct survey *survey);

#endif
