/* What the log says of batches: the first one of a process, and what recovery has finished, get a
 * line each; the others share one a minute, and so does the progress of a long one. With
 * log.level=debug each batch has its line. Main thread. */
#ifndef BATCH_LOG_H
#define BATCH_LOG_H

#include "ledger/ledger.h"
#include "protocol/active_batch.h"

struct batch_log {
    int64_t said_ms; /* job clock: of the last line; 0 = no batch was settled yet */
    int64_t first;   /* batch; those from here on have no line yet, 0 = all have one */
    int64_t last;
    int64_t records;
    int64_t longest_ms;
};

/* The batch was settled. */
void batch_log_settled(struct batch_log *log, const struct active_batch *active,
                       const struct ledger_settlement *row, int64_t now_ms);

/* Now and then: says what is due. `acknowledged`: records of the batch under way. */
void batch_log_turn(struct batch_log *log, const struct active_batch *active, int64_t acknowledged,
                    int64_t now_ms);

/* At the end: says what has no line yet. */
void batch_log_end(struct batch_log *log, int64_t now_ms);

/* Measures how long fetch.max.records records take. The usual advice for consumer groups is that
 * one poll's records should be done within session.timeout.ms. */
struct session_pace {
    int64_t records; /* of the last batches that took a while */
    int64_t ms;      /* and their processing */
    bool told;
};

/* A batch was settled. True once in the struct's life: `most` records take session_ms or longer at
 * the rate of the last batches, *rate_out records/s. Batches of less than a second say nothing of
 * the rate: the job isn't busy. */
bool session_pace_add(struct session_pace *pace, int64_t records, int64_t processing_ms,
                      int64_t most, int64_t session_ms, double *rate_out);

#endif
