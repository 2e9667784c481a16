/* An entry TABLE.FIELD of output.table.exclude misses the rows of that table which come in another
 * topic: those of a partition, or after the table was renamed. No event tells of either. So names,
 * fields and snapshots must tell such a *relative* from a table that only has the same field.
 * Main thread. */
#ifndef RELATIVES_H
#define RELATIVES_H

#include "table/target/target.h"

/* After drift_observe, if the topic's description is new to this process, or has changed.
 * `is_first`: the topic had none before this change. `sees_all`: the job reads all of its topics.
 * False: a relative has an excluded field, and row->fault says so. */
bool relatives_check(const struct targets *targets, const struct topic_target *topic,
                     const struct change *change, bool is_first, bool sees_all, struct row *row);

#endif
