/* How far the job is behind, also while it makes no plan. Main thread. */
#ifndef INPUT_LAG_H
#define INPUT_LAG_H

#include "core/plan.h"

/* Call it in each turn of the loop, and while a call waits. If no plan has asked for ten seconds
 * where the inputs end, this asks, and doesn't wait for the answer. What is known then is in the
 * topics' inputs; the ledger gets it for its view `lag`. */
void input_lag_turn(struct planner *planner);

/* Forgets a question that is under way. */
void input_lag_forget(struct planner *planner);

#endif
