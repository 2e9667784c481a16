/* A batch's input: exactly the records of its ranges, each once and in order.
 *
 *     reader_open → (reader_begin → (reader_take … → reader_step)… → reader_end)… → reader_close
 *
 * Input that was lost or truncated is dealt with here, and slow brokers by job/guards/slow_fetch.h:
 * whoever takes the records only sees records. Main thread. */
#ifndef READER_H
#define READER_H

#include "job/core/source.h"
#include "job/core/topics.h"
#include "job/runtime/runtime.h"

struct reader {
    struct runtime *runtime;
    struct topics *topics;
    const struct active_batch *active;
    struct source *source;
    struct config config; /* the settings, with the isolation level of what is read */
    struct memory_factor memory;

    struct source_reading *readings; /* beside the batch's ranges; NULL = no batch is read */
    size_t count;
    size_t turn;         /* the one that a staged batch asks next; it lasts from batch to batch */
    int64_t gap_offsets; /* passed since the last reader_begin (gaps.h) */
    struct slow_fetch slow;
    /* Take nothing until what was taken is acknowledged: then old consumers can end. */
    bool is_paused;
    size_t silent_count; /* readings that rest because their broker gives nothing */
};

/* Makes the consumer, for the definition that is in force: that of the batch in doubt, or today's.
 * Doesn't wait for a broker. */
MUST_CHECK bool reader_open(struct reader *reader, struct err *err);
void reader_close(struct reader *reader); /* every message taken must be gone */

/* The batch in doubt is settled: reads by today's definition from now on. */
MUST_CHECK bool reader_reopen(struct reader *reader, struct err *err);

/* The batch under way is to be read: of each of its ranges what lies at or above from[range].
 * epochs[range]: the leader epoch of the last record before that; NULL = unknown. */
MUST_CHECK bool reader_begin(struct reader *reader, const int64_t *from, const int32_t *epochs,
                             struct err *err);
void reader_end(struct reader *reader);

/* Takes what is there for readings[range], which isn't done, at most `max` messages, without
 * waiting. *moved_out is set when the reading has gone on, with records or without. ERR_DECISION:
 * the input was lost to retention or truncated, and the batch's policy is to stop. */
MUST_CHECK bool reader_take(struct reader *reader, size_t range, rd_kafka_message_t **messages,
                            size_t max, size_t *count_out, bool *moved_out, struct err *err);

/* To be called after each round of reader_take, for readings that were waited for too long. `idle`:
 * no message taken from the reader is in use any more. *consumers_ended_out: what was kept of their
 * handles must be forgotten. Errors: as for reader_take, and the ledger's. */
MUST_CHECK bool reader_step(struct reader *reader, bool idle, bool *consumers_ended_out,
                            struct err *err);

/* Waits as loop_wait, and for records. Call reader_take for each range that isn't done before the
 * next wait. */
void reader_wait(const struct reader *reader, int most_ms);

#endif
