#include "job/guards/slow_fetch_rules.h"

#include "base/mem.h"

#include <assert.h>
#include <stdlib.h>

/* ── time-outs ───────────────────────────────────────────────────────────────────────────────── */

int64_t slow_fetch_rules_rest_ms(int64_t rests)
{
    int64_t rest_ms = SLOW_REST_MS;

    assert(rests > 0);
    for (int64_t i = 1; i < rests && rest_ms < SLOW_REST_MS_MAX; i++) {
        rest_ms *= 2;
    }
    return rest_ms < SLOW_REST_MS_MAX ? rest_ms : SLOW_REST_MS_MAX;
}

int64_t slow_fetch_rules_attempt_ms(const struct slow_fetch_limits *limits, int64_t rests)
{
    assert(rests >= 0);
    return limits->timeout_ms << (rests < SLOW_DOUBLINGS_MAX ? rests : SLOW_DOUBLINGS_MAX);
}

/* Whatever has come makes a reading RUNNING. How many still rest? */
static size_t note_arrivals(struct source_reading *readings, size_t count)
{
    size_t resting = 0;

    for (size_t i = 0; i < count; i++) {
        struct slow_fetch_reading *slow = &readings[i].slow;

        if (slow->arrivals != readings[i].arrivals) {
            slow->arrivals = readings[i].arrivals;
            slow->state = SLOW_RUNNING;
            slow->rests = 0;
        }
        resting += slow->state == SLOW_RESTING ? 1 : 0;
    }
    return resting;
}

/* The batch begins again. */
static void end_rest(struct slow_fetch *slow, struct source_reading *readings, size_t count)
{
    slow->rest_until_ms = 0;
    for (size_t i = 0; i < count; i++) {
        readings[i].slow.failures = 0;
        if (readings[i].slow.state == SLOW_RESTING) {
            readings[i].slow.state = SLOW_MOVING;
        }
    }
}

bool slow_fetch_rules_judge(struct slow_fetch *slow, const struct slow_fetch_limits *limits,
                            struct source_reading *readings, size_t count, int64_t now_ms)
{
    size_t resting = note_arrivals(readings, count);
    bool failed = false;

    assert(limits->timeout_ms > 0 && limits->failures_max > 0);
    if (slow->rest_until_ms > 0 && (resting == 0 || now_ms >= slow->rest_until_ms)) {
        end_rest(slow, readings, count);
    }
    for (size_t i = 0; i < count; i++) {
        struct slow_fetch_reading *reading = &readings[i].slow;

        if (readings[i].done || reading->state != SLOW_RUNNING ||
            readings[i].silent_ms < slow_fetch_rules_attempt_ms(limits, reading->rests)) {
            continue;
        }
        reading->state = SLOW_MOVING;
        if (++reading->failures >= limits->failures_max) {
            reading->state = SLOW_RESTING;
            reading->rests++;
            failed = true;
            slow->rest_until_ms = slow->rest_until_ms > 0
                                      ? slow->rest_until_ms
                                      : now_ms + slow_fetch_rules_rest_ms(reading->rests);
        }
    }
    return failed;
}

/* ── speculation ─────────────────────────────────────────────────────────────────────────────── */

static int compare_ms(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left;
    int64_t b = *(const int64_t *)right;

    return a < b ? -1 : a > b;
}

/* Sorts the values. */
static double median(int64_t *values, size_t count)
{
    size_t middle = count / 2;

    assert(count > 0);
    qsort(values, count, sizeof(values[0]), compare_ms);
    if (count % 2 == 1) {
        return (double)values[middle];
    }
    return ((double)values[middle - 1] + (double)values[middle]) / 2;
}

/* The time above which a reading is slow; negative: too few are done. */
static double slow_above(const struct speculation_settings *settings,
                         const struct source_reading *readings, size_t count)
{
    int64_t *done_ms = mem_array(count, sizeof(*done_ms));
    size_t all = 0;
    size_t done = 0;
    size_t enough;
    double above = -1;

    for (size_t i = 0; i < count; i++) {
        if (readings[i].range.from < readings[i].range.until) {
            all++;
            if (readings[i].done) {
                done_ms[done++] = readings[i].waited_ms;
            }
        }
    }
    enough = (size_t)(settings->quantile * (double)all);
    if (done >= (enough > 0 ? enough : 1)) {
        double least = (double)settings->min_runtime_ms;

        above = settings->multiplier * median(done_ms, done);
        above = above > least ? above : least;
    }
    free(done_ms);
    return above;
}

size_t slow_fetch_rules_compare(const struct speculation_settings *settings,
                                const struct source_reading *readings, size_t count,
                                size_t *slower_out)
{
    double above = slow_above(settings, readings, count);
    size_t slower = 0;

    for (size_t i = 0; above >= 0 && i < count; i++) {
        if (!readings[i].done && !readings[i].slow.was_slower &&
            (double)readings[i].waited_ms > above) {
            slower_out[slower++] = i;
        }
    }
    return slower;
}
