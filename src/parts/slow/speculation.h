/* Which read tasks of a batch are slow, and get a second consumer. A read task is one partition's
 * range in one batch. Pure: no clock, no client.
 *
 *     speculation_clock_reset → speculation_clock_asked… → speculation_slow
 *
 * The rule is Spark's (TaskSetManager). Once max(floor(quantile × tasks), 1) tasks are finished, a
 * running one is slow when its run time exceeds max(multiplier × median of the finished ones,
 * min_runtime_ms). A single task is never slow. The median of an even number is the mean of the
 * middle two.
 *
 * A task's run time is how long the job waited for its records, not the time since the batch began.
 * One thread sends the records of all tasks: a task whose records are there, while the output is
 * full or another task's records are sent, isn't slow, and a second consumer would only bring the
 * same records again. */
#ifndef SPECULATION_H
#define SPECULATION_H

#include "config/config.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct speculation_task {
    bool finished;
    bool hedged; /* it has had a second consumer in this batch: isn't slow again */
    int64_t run_ms;
};

/* Writes the indices of the tasks that are slow now into `slow` (room for `count`), ascending;
 * returns how many. */
size_t speculation_slow(const struct speculation_settings *settings,
                        const struct speculation_task *tasks, size_t count, size_t *slow);

/* Measures a task's run time. */
struct speculation_clock {
    int64_t run_ms;
    int64_t asked_ms; /* when the task was last asked for records */
    bool waiting;     /* and had none */
};

/* The batch begins: the task counts as asked now. */
void speculation_clock_reset(struct speculation_clock *clock, int64_t now_ms);

/* The task was asked for records, and had some or none. The time since the last asking counts if
 * that found none. When this one finds records, they may have come long before while nobody asked:
 * then at most SPECULATION_LOOK_MS count. */
enum { SPECULATION_LOOK_MS = 100 };
void speculation_clock_asked(struct speculation_clock *clock, bool had_some, int64_t now_ms);

#endif
