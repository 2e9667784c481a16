/* Whether an output will refuse a record, as far as its topic's settings tell before the record is
 * sent. No I/O; main thread. */
#ifndef REFUSAL_H
#define REFUSAL_H

#include "base/clock.h"
#include "config/config.h"
#include "kafka/record.h"
#include "kafka/topic_metadata.h"

enum refusal_certainty {
    REFUSAL_NONE,     /* no setting speaks against the record */
    REFUSAL_OPEN,     /* it may be too large: that depends on how far it can be compressed */
    REFUSAL_BY_CLOCK, /* sure, if this machine's clock is as right as the broker's */
    REFUSAL_SURE,
};

/* What the judgement needs besides the record. */
struct refusal_view {
    const struct topic_info *topic; /* the output's; NULL = nothing is known */
    bool compressed;                /* the producer compresses, */
    bool is_lz4;                    /* … with lz4 at its usual level */
    int64_t wall_ms;
};

struct refusal {
    enum refusal_certainty certainty;
    int64_t beyond_ms; /* REFUSAL_BY_CLOCK: how far the timestamp is beyond what is allowed */
    char why[160];     /* "it has no key, …"; only when a setting speaks against the record */
};

/* `record`: as the pipeline made it; the producer hasn't had it yet. When in doubt, the record is
 * taken for one that the broker accepts. */
void refusal_foresee(const struct output_record *record, const struct refusal_view *view,
                     struct refusal *refusal_out);

/* This machine's clock may be wrong. So the broker judges the first timestamp that is out of range
 * by our clock. If the broker refuses the record, the two clocks agree, and for a minute ours is
 * believed. If it takes a record that is more than a minute out of range, ours is wrong, and is
 * never believed again. */
struct refusal_clock {
    int64_t agreed_ms; /* when the broker last agreed (clock_monotonic_ms); 0 = it hasn't */
    bool wrong;
};

/* The broker has judged a record of which our clock had said this. */
void refusal_clock_note(struct refusal_clock *clock, const struct refusal *refusal, bool refused,
                        int64_t now_ms);

/* The record needn't be sent: the broker would refuse it. */
bool refusal_is_sure(const struct refusal *refusal, const struct refusal_clock *clock,
                     int64_t now_ms);

/* What a person can change so that the topic takes the record: for a message. `codec`: the
 * ledger's. `cause`: librdkafka's code of the broker's refusal. `bytes`: of the record. The text is
 * the caller's to free. */
char *refusal_advice(const struct config *config, const char *codec, const char *topic, int cause,
                     size_t bytes);

#endif
