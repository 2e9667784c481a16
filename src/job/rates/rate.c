/* The arithmetic of the limits.
 *
 * They are applied in this order:
 *
 *     rate (estimator, else initial) shared out by lag ─► cap ─► × interval ─► minimum
 *     ─► what is there ─► records_max (as a default only if none of the others is in force)
 *
 * The numbers are Spark's to the bit: doubles, each operation in the order written, truncated once.
 * A sum of limits that isn't above zero means no limit at all: that covers "no limit is set" as
 * well as the NaN of a rate shared out over no lag.
 *
 * RATE_UNCAPPED isn't Spark's. With a rate such a partition gets its share, and by its lag also
 * what the caps cut off the others' shares. Without a rate it gives what is there, and all such
 * partitions together at most records_max. */
#include "job/rates/rate.h"

#include <assert.h>
#include <stdckdint.h>

enum { SLOWEST_WAIT_MS = 1000 };

int64_t rate_truncated(double number)
{
    if (number != number) {
        return 0;
    }
    if (number >= 0x1p63) {
        return INT64_MAX;
    }
    return number < -0x1p63 ? INT64_MIN : (int64_t)number;
}

static int64_t add_saturated(int64_t a, int64_t b)
{
    int64_t sum;

    return ckd_add(&sum, a, b) ? INT64_MAX : sum;
}

static int64_t share_lag(const struct rate_share *share)
{
    return share->latest > share->current ? share->latest - share->current : 0;
}

/* What the rates in force come to, before any partition is looked at. */
struct rate {
    int64_t records_per_s; /* ≤ 0 = none */
    enum limited_by source;
    int64_t lag;          /* of all partitions */
    int64_t uncapped_lag; /* of those with RATE_UNCAPPED */
    double excess;        /* records/s that the caps cut off the shares */
};

static double share_of_rate(const struct rate *rate, const struct rate_share *share)
{
    return (double)share_lag(share) / (double)rate->lag * (double)rate->records_per_s;
}

static struct rate rate_in_force(const struct rate_split *split, const struct rate_share *shares,
                                 size_t count)
{
    struct rate rate = {.source = LIMITED_CAP};

    if (split->backpressure && split->rate > 0) {
        rate = (struct rate){.records_per_s = split->rate, .source = LIMITED_ESTIMATOR};
    } else if (split->backpressure && split->initial > 0) {
        rate = (struct rate){.records_per_s = split->initial, .source = LIMITED_INITIAL};
    }
    for (size_t i = 0; i < count; i++) {
        rate.lag = add_saturated(rate.lag, share_lag(&shares[i]));
    }
    for (size_t i = 0; i < count; i++) {
        double excess = share_of_rate(&rate, &shares[i]) - (double)shares[i].cap;

        if (shares[i].cap == RATE_UNCAPPED) {
            rate.uncapped_lag = add_saturated(rate.uncapped_lag, share_lag(&shares[i]));
        } else if (shares[i].cap > 0 && excess > 0) {
            rate.excess += excess;
        }
    }
    return rate;
}

/* Records per second of one partition, and which limit gave it. */
static double share_limit(const struct rate *rate, const struct rate_share *share,
                          enum limited_by *source_out)
{
    double cap = share->cap == RATE_UNCAPPED ? 0 : (double)share->cap;
    double part;

    *source_out = LIMITED_CAP;
    if (rate->records_per_s <= 0) {
        return cap;
    }
    part = share_of_rate(rate, share);
    if (share->cap == RATE_UNCAPPED && rate->uncapped_lag > 0) {
        part += (double)share_lag(share) / (double)rate->uncapped_lag * rate->excess;
    }
    if (share->cap > 0 && cap < part) { /* false for a NaN, which stays one */
        return cap;
    }
    *source_out = rate->source;
    return part;
}

static bool shares_are_limited(const struct rate_split *split, const struct rate *rate,
                               const struct rate_share *shares, size_t count)
{
    enum limited_by source;
    double sum = 0;

    if (split->first_unlimited && split->backpressure && rate->records_per_s <= 0) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        sum += share_limit(rate, &shares[i], &source);
    }
    return sum > 0; /* false for a NaN */
}

/* Fills take and until; returns which limit it was, LIMITED_NONE when all that is there is
 * taken. */
static enum limited_by share_take(const struct rate_split *split, const struct rate *rate,
                                  struct rate_share *share)
{
    enum limited_by source;
    double limit = share_limit(rate, share, &source);

    share->take = rate_truncated((double)split->interval_ms / 1000.0 * limit);
    if (share->take < share->minimum) {
        share->take = share->minimum;
        source = LIMITED_MINIMUM;
    }
    if (share->take >= share_lag(share)) {
        share->until = share->current + share_lag(share);
        return LIMITED_NONE;
    }
    share->until = share->current + share->take;
    return source;
}

static int64_t share_wanted(const struct rate_share *share)
{
    return share->until - share->current;
}

/* Adds `records` to the takes, by how much more each partition would have given. Returns how many
 * are left, as the parts are rounded down. */
static int64_t shares_add_parts(int64_t records, struct rate_share *shares, size_t count)
{
    int64_t wanted_all = 0;
    int64_t left = records;

    for (size_t i = 0; i < count; i++) {
        wanted_all = add_saturated(wanted_all, share_wanted(&shares[i]) - shares[i].take);
    }
    for (size_t i = 0; i < count; i++) {
        int64_t wanted = share_wanted(&shares[i]) - shares[i].take;
        int64_t part = rate_truncated((double)wanted / (double)wanted_all * (double)records);

        /* Rounding may not make the parts more than the whole. */
        part = part < wanted ? part : wanted;
        part = part < left ? part : left;
        shares[i].take += part;
        left -= part;
    }
    return left;
}

/* Adds one record to each take that can have more, from `first` on and round. Returns how many
 * are left. */
static int64_t shares_add_one(int64_t records, size_t first, struct rate_share *shares,
                              size_t count)
{
    for (size_t i = 0; i < count && records > 0; i++) {
        struct rate_share *share = &shares[(first + i) % count];

        if (share->take < share_wanted(share)) {
            share->take++;
            records--;
        }
    }
    return records;
}

/* Shares `records_max` out by what each partition would have given. If that leaves one without any,
 * it would wait for the others' whole backlog. Then each partition gets one record first. */
static bool shares_cut_to_records(int64_t records_max, struct rate_share *shares, size_t count)
{
    int64_t wanted_all = 0;
    uint64_t turn = 0; /* grows with each batch, so partitions take turns where records are few */
    bool starves = false;
    int64_t left;

    for (size_t i = 0; i < count; i++) {
        wanted_all = add_saturated(wanted_all, share_wanted(&shares[i]));
        turn += (uint64_t)shares[i].current;
    }
    if (records_max <= 0 || wanted_all <= records_max) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        shares[i].take = 0;
    }
    (void)shares_add_one(shares_add_parts(records_max, shares, count), 0, shares, count);
    for (size_t i = 0; i < count; i++) {
        starves |= shares[i].take == 0 && share_wanted(&shares[i]) > 0;
    }
    if (starves) {
        for (size_t i = 0; i < count; i++) {
            shares[i].take = 0;
        }
        left = shares_add_one(records_max, turn % count, shares, count);
        (void)shares_add_one(shares_add_parts(left, shares, count), 0, shares, count);
    }
    for (size_t i = 0; i < count; i++) {
        shares[i].until = shares[i].current + shares[i].take;
    }
    return true;
}

int64_t rate_split_rate(const struct rate_split *split)
{
    return rate_in_force(split, NULL, 0).records_per_s;
}

bool rate_split_is_worth_it(int64_t passed_ms, int64_t cap_smallest, int64_t cap_largest,
                            int64_t minimum)
{
    double passed_s = (double)passed_ms / 1000.0;
    double least = minimum > 0 ? (double)minimum : 1;

    if (cap_largest <= 0) {
        return true; /* there is no cap */
    }
    if (passed_s * (double)cap_largest < least) {
        return false; /* not even the fastest partition has earned its minimum */
    }
    /* The slowest one should have, too. But it holds the others up for a second at most. */
    return passed_s * (double)cap_smallest >= least || passed_ms >= SLOWEST_WAIT_MS;
}

/* Some limit is in force: does it apply to this partition? */
static bool share_is_limited(const struct rate *rate, const struct rate_share *share)
{
    return rate->records_per_s > 0 || share->cap != RATE_UNCAPPED;
}

bool rate_split(const struct rate_split *split, struct rate_share *shares, size_t count,
                enum limited_by *limited_out)
{
    struct rate rate = rate_in_force(split, shares, count);
    bool limited = shares_are_limited(split, &rate, shares, count);
    enum limited_by limited_by = LIMITED_NONE;
    int64_t held_back_most = 0;
    bool is_cut;

    /* First the partitions without a rate limit: only they have the default of records_max. */
    for (size_t i = 0; i < count; i++) {
        struct rate_share *share = &shares[i];

        assert(share->current >= 0);
        assert(share->minimum >= 0);
        share->take = INT64_MAX;
        share->until = share->current;
        if (!limited || !share_is_limited(&rate, share)) {
            share->until += share_lag(share);
        }
    }
    is_cut = split->records_max_yields && shares_cut_to_records(split->records_max, shares, count);
    for (size_t i = 0; limited && i < count; i++) {
        struct rate_share *share = &shares[i];
        enum limited_by source;
        int64_t held_back;

        if (!share_is_limited(&rate, share)) {
            continue;
        }
        source = share_take(split, &rate, share);
        held_back = share->current + share_lag(share) - share->until;
        if (held_back > held_back_most) { /* the limit that holds back most is reported */
            held_back_most = held_back;
            limited_by = source;
        }
    }
    if (!split->records_max_yields) {
        is_cut = shares_cut_to_records(split->records_max, shares, count);
    }
    *limited_out = is_cut ? LIMITED_RECORDS : limited_by;
    return limited;
}
