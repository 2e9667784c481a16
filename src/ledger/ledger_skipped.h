/* Input offsets that a person has made the job jump over (I7, the jump). Main thread. */
#ifndef LEDGER_SKIPPED_H
#define LEDGER_SKIPPED_H

#include "ledger/ledger.h"

struct skipped_range {
    char *topic; /* owned by the list, as is the reason */
    int32_t partition;
    int64_t from, until;
    int64_t after_batch;
    char *reason;
};

struct ledger_skipped {
    struct skipped_range *items; /* by topic, partition and offset */
    size_t count;
};

/* [txn] The job goes on at input->next_offset, which is above its next offset. */
MUST_CHECK bool ledger_skipped_put(struct ledger *ledger, const struct ledger_input *input,
                                   const char *reason, int64_t wall_ms, struct err *err);

/* The job has read records of the partition. An offset that has only jumped doesn't count. */
MUST_CHECK bool ledger_skipped_has_read(struct ledger *ledger, const struct ledger_input *input,
                                        bool *has_out, struct err *err);

/* [txn] The partition's skipped ranges were those of a deleted topic. Their jumps stay. */
MUST_CHECK bool ledger_skipped_forget(struct ledger *ledger, const struct ledger_input *input,
                                      struct err *err);

/* Fills a zero list, which the caller frees, also after an error. It leaves out the offsets to
 * which the job has gone back since, and those of a topic that was recreated. */
MUST_CHECK bool ledger_skipped_load(struct ledger *ledger, struct ledger_skipped *skipped,
                                    struct err *err);
void ledger_skipped_deinit(struct ledger_skipped *skipped);

/* Calls `each` for the partition's records from that offset on which the job has set aside, or
 * which a person has given up. Of `from`, topic, partition and offset count. */
MUST_CHECK bool ledger_skipped_each_aside(struct ledger *ledger, const struct ledger_record *from,
                                          void (*each)(void *arg, int64_t offset), void *arg,
                                          struct err *err);

/* The first offset from `offset` on that isn't skipped. */
int64_t ledger_skipped_pass(const struct ledger_skipped *skipped, const char *topic,
                            int32_t partition, int64_t offset);

#endif
