/* What follows a run of output.table. Main thread. */
#ifndef TABLE_CHECK_H
#define TABLE_CHECK_H

#include "config/config.h"
#include "job/tables/output_table.h"

/* [txn] The run has gone well: warns of what looks wrong, and stores what it has learned.
 * ERR_DECISION: it has set aside a record that doesn't fit the table, on.bad.record is stop, and no
 * person has given that record up. Accepts NULL as table. */
MUST_CHECK bool table_check_run(struct ledger *ledger, struct output_table *table,
                                struct batch_run *run, struct err *err);

/* After RUN_NEEDS_DDL: sets each target's `is_compacted`. ERR_DECISION: a new table would get a
 * primary key that the settings don't ask for. `metadata` NULL: no topic counts as compacted. */
struct topic_sides;
MUST_CHECK bool table_check_new_keys(const struct topic_sides *metadata,
                                     const struct targets *targets, struct err *err);

#endif
