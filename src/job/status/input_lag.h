/* How far the job is behind, also while it makes no plan, and which records it can't read yet. Main
 * thread. */
#ifndef INPUT_LAG_H
#define INPUT_LAG_H

#include "job/core/plan.h"

/* Where an input's log ended, for all readers, at the last look for open transactions that nothing
 * waited for. */
struct written {
    int64_t until;
    bool told; /* the log says that records wait */
};

struct input_lag {
    /* A question for the ends of all logs, while no plan asks. */
    struct list_offsets *question; /* NULL = none is under way */
    struct listed_offset *items;
    size_t count;
    struct strlist names; /* the items' topics */
    int64_t asked_ms;     /* job clock, as all here: the last question */
    int64_t noted_ms;     /* when the ledger last got the ends */

    struct written *written; /* beside the topics' inputs */
    size_t written_count;
    int64_t looked_ms; /* when open transactions were last looked for */
};

/* Call it in each turn of the loop, and while a call waits. If no plan has asked for ten seconds
 * where the inputs end, this asks, and doesn't wait for the answer. What is known then is in the
 * topics' inputs; the ledger gets it for its view `lag`. */
void input_lag_turn(struct input_lag *lag, struct planner *planner);

/* Nothing is under way: warns, once for each such wait, when records have waited for the end of
 * somebody's transaction for a minute. */
void input_lag_warn(struct input_lag *lag, const struct planner *planner);

/* How many input partitions have records that wait so. */
size_t input_lag_waiting(const struct input_lag *lag, const struct topics *topics);

void input_lag_deinit(struct input_lag *lag); /* also while a question is under way */

#endif
