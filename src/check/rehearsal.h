/* The rows that the job would have left in one table, and how the table differs from them.
 *
 *     rehearsal_add… → rehearsal_look_up → rehearsal_discard… → rehearsal_report
 *      the sample                           the later records
 *
 * The old sink may be running. Whatever it has written by the time of the lookup is among the later
 * records, so the rows that these change don't count. Main thread. */
#ifndef REHEARSAL_H
#define REHEARSAL_H

#include "check/check_internal.h"
#include "job/database/database_admin.h"
#include "table/row/row.h"

struct rehearsal;

/* Borrows its arguments, and later the changes' topics. */
struct rehearsal *rehearsal_new(const struct table_def *def, const struct table_settings *settings);
void rehearsal_free(struct rehearsal *rehearsal);

/* For output_table_preview: `arg` is the rehearsal. */
void rehearsal_add(void *arg, const struct change *change, const struct row *row);
void rehearsal_discard(void *arg, const struct change *change, const struct row *row);

/* As rehearsal_discard, for a record that a stopped sink hasn't read, unless it was killed. The
 * rows that such records change count if they are all equal. */
void rehearsal_doubt(void *arg, const struct change *change, const struct row *row);

/* Errors are those of postgres.h. */
MUST_CHECK bool rehearsal_look_up(struct rehearsal *rehearsal, struct database_admin *admin,
                                  struct err *err);

/* False: no later record can change a row that still counts. */
bool rehearsal_needs_later(const struct rehearsal *rehearsal);

/* Prints the table's line, the findings as faults, and what wasn't compared. Returns how many rows
 * are there and equal. A deleted row isn't among them: any wrong table lacks it, too. */
size_t rehearsal_report(struct rehearsal *rehearsal, struct check *check);

#endif
