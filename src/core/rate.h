/* How a batch is shared out among its partitions. Spark's to the bit: IEEE doubles in the order
 * that rate.c gives, no contraction. Pure; any thread. */
#ifndef RATE_H
#define RATE_H

#include "protocol/batch.h"

struct rate_split {
    int64_t interval_ms; /* S: the interval, or with interval 0 the time since the last plan */
    bool backpressure;
    /* first non-empty batch of a new ledger, with rate.first.batch=unlimited */
    bool first_unlimited;
    int64_t rate;        /* the estimator's published integer; ≤ 0 = none */
    int64_t initial;     /* ≤ 0 = none */
    int64_t records_max; /* batch.max.records; 0 = none */
    /* It is only the default: a limit by rate takes its place. Batches wait for their ticks then,
     * so a job that gets more in an interval would fall behind for ever. */
    bool records_max_yields;
};

struct rate_share {
    int64_t current, latest; /* offsets; latest < current counts as nothing there */
    int64_t cap;             /* records/s, ≤ 0 = none */
    int64_t minimum;         /* records per batch */
    int64_t take;            /* the answer before the clamp to `latest`; INT64_MAX = no limit */
    int64_t until;           /* the answer */
};

/* R: the estimator's rate, else the initial one, records/s; 0 = none is in force. */
int64_t rate_split_rate(const struct rate_split *split);

/* Interval 0: `passed_ms` after the last plan there is enough for another one to take. A batch
 * takes what the caps allow for that time, and at least the minimum: were it planned sooner, a cap
 * per second would mean nothing, as each of a thousand batches a second would take the minimum. So
 * the slowest partition's cap, too, is worth the minimum and a record by then; but no more than a
 * second is waited for it when another one has enough. Caps in records/s, the smallest and the
 * largest that are set; 0 = none is. */
bool rate_split_is_worth_it(int64_t passed_ms, int64_t cap_smallest, int64_t cap_largest,
                            int64_t minimum);

/* Fills take and until of every share (in the order of topic, partition) and tells which limit cut
 * the batch. True: a limit by rate, cap or minimum is in force; else every take is INT64_MAX, which
 * a limit may be as well. */
bool rate_split(const struct rate_split *split, struct rate_share *shares, size_t count,
                enum limited_by *limited_out);

/* As Java casts: NaN is 0, what is too large or too small is the nearest number. A plain cast of a
 * double that doesn't fit is undefined in C. */
int64_t rate_truncated(double number);

#endif
