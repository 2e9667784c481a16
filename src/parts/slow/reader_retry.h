/* The read tasks of the batch under way, one for each part that the reader reads: time-outs,
 * attempts, and what happens when the batch has failed (retry_policy.h has the rules).
 *
 * Each failed attempt and each failing of the batch is logged and becomes an event of the ledger,
 * one for all tasks that share it. reader.c begins and ends them; whoever takes records calls the
 * rest. Main thread. */
#ifndef READER_RETRY_H
#define READER_RETRY_H

#include "core/reader.h"

/* Every part is running now. */
void reader_retry_begin(struct reader *reader);
void reader_retry_end(struct reader *reader);

/* The source was asked for this part, and gave this. */
void reader_retry_asked(struct reader *reader, size_t part, const struct source_taken *taken);

/* Time-outs and retries; call it often. `idle`: no message taken from the reader is in use any
 * more. *consumers_ended_out: consumers that were replaced have ended, and what was kept of their
 * handles must be forgotten. Errors: the ledger's. */
MUST_CHECK bool reader_retry_step(struct reader *reader, bool idle, bool *consumers_ended_out,
                                  struct err *err);

/* True while too many replaced consumers are still open: stop taking messages until those already
 * taken are acknowledged; then the old consumers can be closed. */
bool reader_retry_must_pause(const struct reader *reader);

/* How many input partitions rest because their broker gives nothing. */
size_t reader_retry_silent(const struct reader *reader);

#endif
