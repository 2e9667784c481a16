/* When a reading gets a second reader, and when a batch fails. Pure: no clock, no client. The
 * states are drawn in slow_fetch.h. */
#ifndef SLOW_FETCH_RULES_H
#define SLOW_FETCH_RULES_H

#include "config/config.h"
#include "job/core/source_reading.h"

enum {
    SLOW_REST_MS = 1000, /* the first back-off; each further one in a row is twice as long */
    SLOW_REST_MS_MAX = 60000,
    SLOW_DOUBLINGS_MAX = 6,
};

/* The settings fetch.timeout.ms and task.max.failures. */
struct slow_fetch_limits {
    int64_t timeout_ms;
    int64_t failures_max;
};

/* Lets the readings fail that were silent for too long: they are MOVING then, and need a fresh
 * consumer. True: one of them has failed for the last time, and the batch with it. After a back-off
 * those that rest are MOVING, and all count their failures from 0. They are still asked for records
 * meanwhile, so their rest ends as soon as the broker is back. now_ms: as for
 * source_reading_asked. */
bool slow_fetch_rules_judge(struct slow_fetch *slow, const struct slow_fetch_limits *limits,
                            struct source_reading *readings, size_t count, int64_t now_ms);

/* How long a reading may be silent that has rested so often since something last came: twice as
 * long after each rest. Each fresh consumer begins at the next record needed. If more aborted data
 * stands before that record than a broker sends within the time-out, no attempt of the same length
 * would ever reach it. */
int64_t slow_fetch_rules_attempt_ms(const struct slow_fetch_limits *limits, int64_t rests);

/* How long a reading's rest lasts: its first, second, … in a row. */
int64_t slow_fetch_rules_rest_ms(int64_t rests);

/* Which readings are slower than the others: their indexes go to `slower_out` (room for all), in
 * order.
 *
 * The rule is Spark's (TaskSetManager), of how long each was waited for. Once max(floor(quantile ×
 * readings), 1) are done, another one is slow when its time exceeds max(multiplier × median of
 * those that are done, min_runtime_ms). A single reading never is. The median of an even number is
 * the mean of the middle two. */
size_t slow_fetch_rules_compare(const struct speculation_settings *settings,
                                const struct source_reading *readings, size_t count,
                                size_t *slower_out);

#endif
