/* The table oncesink_state: what the job has learned about a topic or a table, and can't learn
 * again. schema/README.md lists the kinds. A scratch ledger answers as its file would. Main thread.
 */
#ifndef LEDGER_STATE_H
#define LEDGER_STATE_H

#include "ledger/ledger.h"

/* This kind has the job's rule for partitioned copies (table/def/table_form.h). */
#define STATE_PARTITIONED_KEY "partitioned_key"

/* This kind has a row if pipeline.json = auto means library. */
#define STATE_JSON "json"

/* This kind has a row for each topic that has been ledger.topic. No pattern may read one. */
#define STATE_LEDGER_TOPIC "ledger_topic"

/* This kind has a row for each table of the ledger that the job has created for a route, with the
 * route's value. */
#define STATE_ROUTE "route"

/* This kind counts the records that routes have given to each table; "" counts the skipped ones. */
#define STATE_ROUTED "routed"

/* Calls `each` for the rows of a kind, by name. */
MUST_CHECK bool ledger_state_each(struct ledger *ledger, const char *kind,
                                  void (*each)(void *arg, const char *name, const char *value),
                                  void *arg, struct err *err);

/* The caller frees the value. NULL = there is none. */
MUST_CHECK bool ledger_state_find(struct ledger *ledger, const char *kind, const char *name,
                                  char **value_out, struct err *err);

/* [txn] Stores the value, in place of an earlier one. */
MUST_CHECK bool ledger_state_put(struct ledger *ledger, const char *kind, const char *name,
                                 const char *value, int64_t wall_ms, struct err *err);

/* [txn] The same for what a batch has told while it is staged. Until the batch is settled, the kind
 * "before KIND" keeps the earlier value for ledger_give_up_batch; "" = there was none. */
MUST_CHECK bool ledger_state_stage(struct ledger *ledger, const char *kind, const char *name,
                                   const char *value, int64_t wall_ms, struct err *err);

/* [txn] Resets the counts by route to those of the last settled batch. A member gives a batch up
 * without ledger_give_up_batch (G10, the batch in memory). */
MUST_CHECK bool ledger_state_reset_routed(struct ledger *ledger, struct err *err);

#endif
