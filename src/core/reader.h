/* A batch's input: exactly the records of its ranges, each once and in order.
 *
 *     reader_open → (reader_begin → reader_take … → reader_end)… → reader_close
 *
 * Silent brokers and retries (reader_retry.c), and input that was lost or truncated, are dealt with
 * here: whoever takes the records only sees records. Main thread. */
#ifndef READER_H
#define READER_H

#include "runtime/runtime.h"
#include "parts/slow/retry_policy.h"
#include "core/source.h"
#include "core/topics.h"

struct reader {
    struct runtime *runtime;
    struct topics *topics;
    const struct active_batch *active;
    struct source *source;
    struct config config; /* the settings, with the isolation level of what is read */

    /* The batch under way. A part of it is a range, or the end of one, that is still to be read. */
    struct range *parts;
    size_t *range_of; /* parts[i] belongs to the batch's ranges[range_of[i]] */
    bool *done;       /* beside `parts` */
    size_t part_count;
    int32_t *epochs; /* per range of the batch: leader epoch of the last record read, −1 = none */

    /* reader_retry.c */
    struct retry_policy tasks; /* beside `parts` */
    struct read_task *task_room;
    size_t *task_some; /* room for the indexes of some of them */
    int64_t tasks_looked_ms;
    int64_t topics_looked_ms; /* while a range gives nothing: is its topic still there? */
};

/* Makes the consumer, for the definition that is in force: that of the batch in doubt, or today's.
 * Doesn't wait for a broker. */
MUST_CHECK bool reader_open(struct reader *reader, struct err *err);
void reader_close(struct reader *reader); /* every message taken must be gone */

/* The batch under way is to be read: of each of its ranges what lies at or above from[range].
 * epochs[range]: the leader epoch of the last record before that; NULL = unknown. */
MUST_CHECK bool reader_begin(struct reader *reader, const int64_t *from, const int32_t *epochs,
                             struct err *err);
void reader_end(struct reader *reader);

/* Takes what is there for parts[part], at most `max` messages, without waiting. *moved_out is set
 * when the part has gone on, with records or without. ERR_DECISION: the input was lost to retention
 * or truncated, and the batch's policy is to stop. */
MUST_CHECK bool reader_take(struct reader *reader, size_t part, rd_kafka_message_t **messages,
                            size_t max, size_t *count_out, bool *moved_out, struct err *err);

/* Everything of that range of the batch has been taken. */
bool reader_range_is_done(const struct reader *reader, size_t range);

#endif
