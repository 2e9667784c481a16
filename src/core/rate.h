/* The arithmetic of the limits: the rate that back-pressure estimates, and how a batch is shared
 * out among its partitions. Spark's to the bit: IEEE doubles in the order that rate.c gives, no
 * contraction. Pure; any thread. */
#ifndef RATE_H
#define RATE_H

#include "protocol/batch.h"

/* ---- what each partition gives ---- */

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

/* ---- back-pressure: what the job can process, from what the last batches took ---- */

struct rate_estimate_settings {
    int64_t interval_ms;
    double proportional, integral, derived; /* P, I, D */
    double rate_min;                        /* records/s */
};

struct rate_estimate {
    bool first;        /* no batch counted yet */
    int64_t time_ms;   /* latestTime: end of the last batch that counted; −1 = none */
    double rate;       /* latestRate, records/s; −1 = none */
    double error;      /* latestError, records/s */
    int64_t published; /* records/s, what a plan uses; 0 = none yet */
};

/* A settled batch. */
struct rate_estimate_batch {
    int64_t time_ms; /* when it ended */
    int64_t records; /* Σ(until − from) */
    int64_t processing_ms;
    int64_t scheduling_ms;
};

/* P, I and D ≥ 0, rate_min > 0, interval > 0, all of them finite. */
bool rate_estimate_is_allowed(const struct rate_estimate_settings *settings);

/* Cold: knows nothing. */
void rate_estimate_init(struct rate_estimate *estimate);

/* Takes a batch into account; `settings` are allowed ones (asserted). True when it gave a new rate:
 * estimate->rate, and estimate->published, its whole records. The first batch that counts gives
 * none; one that doesn't count (nothing in it, no time passed) changes nothing. */
bool rate_estimate_add(struct rate_estimate *estimate,
                       const struct rate_estimate_settings *settings,
                       const struct rate_estimate_batch *batch);

/* The state that an earlier process left (this one began at `began_ms`) is older than `age_max_ms`
 * when a batch is planned at `now_ms`: not to be trusted any more. What this process has seen
 * itself never is: a batch may be longer than that age, and so may the interval, and a pause
 * doesn't change what the job can process. */
bool rate_estimate_is_stale(const struct rate_estimate *estimate, int64_t began_ms, int64_t now_ms,
                            int64_t age_max_ms);

/* It can go on from here: what rate_estimate_init or finite numbers give. Settings at the end of
 * what a double holds can make it false. */
bool rate_estimate_is_sound(const struct rate_estimate *estimate);

#endif
