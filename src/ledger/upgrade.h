/* Turns what earlier releases have stored into what today's code reads. Only upgrade.c knows which
 * release did what. Main thread. */
#ifndef UPGRADE_H
#define UPGRADE_H

#include "base/strlist.h"
#include "ledger/ledger.h"

/* upgrade_ledger runs right before this step of the schema. */
enum { UPGRADE_STEP = 30 };

/* [txn] `schema`: the one that the ledger had before this transaction. */
MUST_CHECK bool upgrade_ledger(struct ledger *ledger, int64_t schema, struct err *err);

/* The forms for ledger_form_import; the caller frees them. `item`: the first one of `offsets` in
 * the job's row of oncesink_job, whichever release has written it. `tables`: those that the row's
 * inputs fill. ERR_DECISION: the row doesn't tell; the text says what that means. */
MUST_CHECK bool upgrade_job_row(const char *item, const struct strlist *tables, char **forms_out,
                                struct err *err);

#endif
