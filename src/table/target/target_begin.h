/* The job doesn't begin to fill a table whose rows are known to come out wrong. Each error here is
 * about one of the target's topics (err_about). Main thread. */
#ifndef TARGET_BEGIN_H
#define TARGET_BEGIN_H

#include "table/target/target.h"

#define TARGET_IS_LATE                                                                             \
    "the job has already written records of its topic, and a new table would lack them. If the "   \
    "table was renamed or output.table has changed, take that back"

/* Makes `err` an error about the target's first topic, if it has one. Returns false. */
bool target_blame(const struct target *target, struct err *err);

/* ERR_SETTINGS: the job doesn't create the missing table, because of `why`. With `command`, users
 * create the table themselves, and the job continues. Returns false. */
bool target_refuse_creation(const struct target *target, const char *why, const char *command,
                            struct err *err);

/* `other` is a table in the missing table's schema. If it has nearly the same name, and the job
 * doesn't fill it, returns the `why` for target_refuse_creation. The caller frees it. Else NULL. */
char *target_doubt_name(const struct targets *targets, const struct target *target,
                        const char *other);

/* The end of a message, with the option that turns off foreign keys and triggers. NULL: the topic
 * has no events of PostgreSQL, or the job also copies MySQL, and so needs its cascades. */
const char *targets_advise_replica(struct targets *targets, const char *topic);

/* After a run's records were read. ERR_SETTINGS: PostgreSQL would run a trigger or a cascade for
 * change events, which the source has run already. Or the ledger wouldn't run a cascade that its
 * tables ask for. */
MUST_CHECK bool targets_check_side_effects(struct targets *targets, struct err *err);

/* Warns of the cascades that stay. Call it after a run that has succeeded, since the advice depends
 * on the source that the events have told. */
void targets_warn_of_cascades(struct targets *targets);

#endif
