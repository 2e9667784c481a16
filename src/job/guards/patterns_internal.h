/* What patterns.c does for patterns_look.c. Main thread. */
#ifndef PATTERNS_INTERNAL_H
#define PATTERNS_INTERNAL_H

#include "job/guards/patterns.h"

#define STATE_PATTERNS "patterns" /* in the ledger's state: see patterns_must_ask */

void patterns_list_sort(struct strlist *list);
bool patterns_list_has(const struct strlist *sorted, const char *name);

/* An `undecided` job has skipped each name like an output's so far. It stops before it reads one,
 * until a look has found none that needs a decision. */
MUST_CHECK bool patterns_must_ask(struct ledger *ledger, bool *must_out, struct err *err);

/* The topics that patterns choose now, sorted; those that are named, too, aren't among them. */
MUST_CHECK bool patterns_search(struct config *config, rd_kafka_t *admin, struct ledger *ledger,
                                const struct patience *patience, struct strlist *found_out,
                                struct err *err);

/* Takes the names, in place of what was found before. */
void patterns_replace(struct config *config, struct strlist *found);

#endif
