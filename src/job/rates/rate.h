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
    /* records_max is only the default, and a rate limit replaces it. With a rate limit batches wait
     * for their ticks, so a job that gets more in one interval would lag for ever. */
    bool records_max_yields;
};

struct rate_share {
    int64_t current, latest; /* offsets; latest < current counts as nothing there */
    int64_t cap;             /* records/s, ≤ 0 = none; or RATE_UNCAPPED */
    int64_t minimum;         /* records per batch */
    int64_t take;            /* the answer before the clamp to `latest`; INT64_MAX = no limit */
    int64_t until;           /* the answer */
};

/* R: the estimator's rate, else the initial one, records/s; 0 = none is in force. */
int64_t rate_split_rate(const struct rate_split *split);

/* With interval 0: is it time for another plan, `passed_ms` after the last one? A batch takes at
 * least the minimum. So with a thousand batches a second a cap would mean nothing, and the next
 * plan waits until the caps allow that minimum. The caps are the smallest and the largest that are
 * set, in records/s; 0 = none is. */
bool rate_split_is_worth_it(int64_t passed_ms, int64_t cap_smallest, int64_t cap_largest,
                            int64_t minimum);

/* Fills take and until of every share (in the order of topic, partition) and tells which limit cut
 * the batch. True: a limit by rate, cap or minimum is in force. False: every take is INT64_MAX. */
bool rate_split(const struct rate_split *split, struct rate_share *shares, size_t count,
                enum limited_by *limited_out);

/* As Java casts: NaN is 0, what is too large or too small is the nearest number. A plain cast of a
 * double that doesn't fit is undefined in C. */
int64_t rate_truncated(double number);

#endif
