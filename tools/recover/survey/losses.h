/* Output partitions that have lost records which Kafka had acknowledged: the log was cut by an
 * unclean leader election, or the topic was deleted and recreated (R8, an output that lost
 * records). What accept-loss and replay share. */
#ifndef LOSSES_H
#define LOSSES_H

#include "recover/survey/survey.h"

struct losses {
    bool moved; /* the outputs are on another cluster now, which has nothing of them */
    /* beside the survey's outputs. found_offset: nothing of ours from there on was known to the job
     */
    struct ledger_loss *items;
};

/* Opens the ledger, and keeps the outputs that have lost records: what the job has stored, and what
 * it would meet at the next start. Sets their `to`. Adds a sentence for each to the answer;
 * `what_next` is what becomes of the records. ERR_DECISION: such an output isn't there now. */
MUST_CHECK bool losses_find(struct survey *survey, struct losses *losses, const char *what_next,
                            struct err *err);

/* [txn] The job goes on from what is there now: each place is `to`. The answer becomes events. */
MUST_CHECK bool losses_accept(const struct survey *survey, const struct losses *losses,
                              struct err *err);

/* False: by its place the partition had no record. It may count as lost because its topic does. */
static inline bool losses_had_records(const struct survey_partition *partition)
{
    return partition->output != NULL && partition->output->next_offset > 0;
}

#endif
