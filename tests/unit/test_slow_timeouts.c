/* Readings that get nothing: what counts as waiting, when an attempt fails and when the batch does,
 * and what ends that. */
#include "job/guards/slow_fetch_rules.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

enum { TIMEOUT_MS = 10000, FAILURES_MAX = 4, COUNT = 3, LOOK_MS = 100 };

static const struct slow_fetch_limits LIMITS = {.timeout_ms = TIMEOUT_MS,
                                                .failures_max = FAILURES_MAX};
static struct source_reading readings[COUNT];
static struct slow_fetch batch;
static int64_t now_ms;

enum found { CAME, NOTHING, EXCUSED, FINISHED };

/* What judging led to. */
enum led { GO_ON, ATTEMPT_FAILED, BATCH_FAILED };

static int set_up(void **state)
{
    (void)state;
    now_ms = 5000;
    batch = (struct slow_fetch){0};
    memset(readings, 0, sizeof(readings));
    return 0;
}

static void look(size_t index, enum found found)
{
    source_reading_asked(&readings[index], found == CAME || found == FINISHED, found == NOTHING,
                         now_ms);
    readings[index].done |= found == FINISHED;
}

static size_t count_in(enum slow_fetch_state state)
{
    size_t count = 0;

    for (size_t i = 0; i < COUNT; i++) {
        count += readings[i].slow.state == state ? 1 : 0;
    }
    return count;
}

static enum led judge(void)
{
    if (slow_fetch_rules_judge(&batch, &LIMITS, readings, COUNT, now_ms)) {
        return BATCH_FAILED;
    }
    return count_in(SLOW_MOVING) > 0 ? ATTEMPT_FAILED : GO_ON;
}

/* It has a fresh consumer. */
static void restart(size_t index)
{
    assert_int_equal(readings[index].slow.state, SLOW_MOVING);
    readings[index].slow.state = SLOW_RUNNING;
    readings[index].silent_ms = 0;
}

/* Nothing comes for a reading for for_ms, with a look every LOOK_MS. Ends with what that leads
 * to. */
static enum led starve(size_t index, int64_t for_ms)
{
    int64_t end_ms = now_ms + for_ms;

    while (now_ms < end_ms) {
        enum led led;

        now_ms += LOOK_MS;
        look(index, NOTHING);
        led = judge();
        if (led != GO_ON) {
            return led;
        }
    }
    return GO_ON;
}

/* Long enough for any of the first attempts. */
enum { STARVE_MS = 4 * TIMEOUT_MS };

static void fail_once(size_t index)
{
    assert_int_equal(starve(index, STARVE_MS), ATTEMPT_FAILED);
    assert_int_equal(readings[index].slow.state, SLOW_MOVING);
    restart(index);
}

static void expire(size_t index)
{
    while (readings[index].slow.failures < FAILURES_MAX - 1) {
        fail_once(index);
    }
    assert_int_equal(starve(index, STARVE_MS), BATCH_FAILED);
    assert_int_equal(readings[index].slow.state, SLOW_RESTING);
}

static void a_reading_that_gets_nothing_fails_at_the_time_out_and_not_before(void **state)
{
    (void)state;
    look(0, NOTHING);
    assert_int_equal(starve(0, TIMEOUT_MS - LOOK_MS), GO_ON);
    assert_int_equal(starve(0, LOOK_MS), ATTEMPT_FAILED);
    assert_int_equal(readings[0].slow.failures, 1);
    assert_int_equal(readings[1].slow.state, SLOW_RUNNING);
}

static void whatever_comes_makes_the_wait_begin_anew(void **state)
{
    (void)state;
    for (int i = 0; i < 20; i++) {
        assert_int_equal(starve(0, TIMEOUT_MS - LOOK_MS), GO_ON);
        now_ms += LOOK_MS;
        look(0, CAME);
    }
    assert_int_equal(readings[0].slow.failures, 0);
}

static void time_in_which_nobody_looked_is_ours(void **state)
{
    (void)state;
    look(0, NOTHING);
    now_ms += 3600 * 1000; /* stood still for an hour */
    look(0, NOTHING);
    assert_int_equal(judge(), GO_ON);
    assert_true(readings[0].silent_ms <= 1000);
}

static void what_somebody_else_judges_is_no_waiting(void **state)
{
    (void)state;
    for (int i = 0; i < 1000; i++) {
        now_ms += LOOK_MS;
        look(0, EXCUSED);
        assert_int_equal(judge(), GO_ON);
    }
    assert_int_equal(readings[0].silent_ms, 0);
}

static void an_attempt_that_got_something_before_it_failed_counts_too(void **state)
{
    (void)state;
    for (int i = 0; i < FAILURES_MAX - 1; i++) {
        look(1, CAME);
        fail_once(1);
        assert_int_equal(readings[1].slow.failures, i + 1);
    }
    assert_int_equal(starve(1, 2 * TIMEOUT_MS), BATCH_FAILED);
}

static void the_batch_fails_with_the_last_attempt_and_begins_again_after_a_back_off(void **state)
{
    int64_t failed_ms;

    (void)state;
    fail_once(1);
    expire(0);
    failed_ms = now_ms;
    assert_int_equal(batch.rest_until_ms, now_ms + SLOW_REST_MS);
    assert_int_equal(starve(0, TIMEOUT_MS), ATTEMPT_FAILED);
    assert_true(now_ms - failed_ms >= SLOW_REST_MS);
    assert_int_equal(readings[0].slow.state, SLOW_MOVING);
    for (size_t i = 0; i < COUNT; i++) {
        assert_int_equal(readings[i].slow.failures, 0);
    }
    restart(0);
    expire(0);
    assert_int_equal(batch.rest_until_ms, now_ms + 2 * SLOW_REST_MS);
}

/* More aborted data stands before a record than a broker sends within the time-out: the record is
 * read all the same. */
static void a_batch_that_begins_again_gives_each_attempt_twice_the_time(void **state)
{
    (void)state;
    expire(0);
    assert_int_equal(starve(0, TIMEOUT_MS), ATTEMPT_FAILED);
    restart(0);
    assert_int_equal(starve(0, 2 * TIMEOUT_MS - LOOK_MS), GO_ON);
    assert_int_equal(starve(0, 2 * LOOK_MS), ATTEMPT_FAILED);
    restart(0);
    look(0, CAME);
    assert_int_equal(starve(0, TIMEOUT_MS + 2 * LOOK_MS), ATTEMPT_FAILED);
    assert_int_equal(slow_fetch_rules_attempt_ms(&LIMITS, 1000),
                     (int64_t)TIMEOUT_MS << SLOW_DOUBLINGS_MAX);
}

static void what_comes_while_it_rests_ends_the_rest(void **state)
{
    (void)state;
    expire(0);
    now_ms += LOOK_MS;
    look(0, CAME);
    assert_int_equal(judge(), GO_ON);
    assert_int_equal(readings[0].slow.state, SLOW_RUNNING);
    assert_int_equal(readings[0].slow.failures, 0);
    assert_int_equal(batch.rest_until_ms, 0);
    expire(0); /* and the next back-off is a short one */
    assert_int_equal(batch.rest_until_ms, now_ms + SLOW_REST_MS);
}

static void two_that_rest_begin_again_together(void **state)
{
    (void)state;
    fail_once(2);
    fail_once(2);
    fail_once(2);
    expire(0);
    for (int64_t end_ms = batch.rest_until_ms - LOOK_MS; now_ms < end_ms; now_ms += LOOK_MS) {
        look(0, NOTHING);
    }
    readings[2].silent_ms = TIMEOUT_MS; /* its last attempt fails just before the rest is over */
    assert_int_equal(judge(), BATCH_FAILED);
    assert_int_equal(count_in(SLOW_RESTING), 2);
    look(2, CAME); /* one alone doesn't end the rest of the other */
    assert_int_equal(judge(), GO_ON);
    assert_int_equal(readings[0].slow.state, SLOW_RESTING);
    now_ms = batch.rest_until_ms;
    assert_int_equal(judge(), ATTEMPT_FAILED);
    assert_int_equal(count_in(SLOW_MOVING), 1);
    assert_int_equal(readings[0].slow.state, SLOW_MOVING);
}

static void a_reading_that_ends_is_running_wherever_it_was(void **state)
{
    (void)state;
    look(0, FINISHED);
    expire(1);
    look(1, FINISHED);
    judge();
    assert_int_equal(batch.rest_until_ms, 0);
    starve(2, 2 * TIMEOUT_MS);
    look(2, FINISHED);
    judge();
    assert_int_equal(count_in(SLOW_RUNNING), COUNT);
}

static void back_off_grows_to_a_minute(void **state)
{
    int64_t last_ms = 0;

    (void)state;
    assert_int_equal(slow_fetch_rules_rest_ms(1), SLOW_REST_MS);
    for (int64_t rests = 1; rests < 100; rests++) {
        int64_t rest_ms = slow_fetch_rules_rest_ms(rests);

        assert_true(rest_ms >= last_ms && rest_ms <= SLOW_REST_MS_MAX);
        last_ms = rest_ms;
    }
    assert_int_equal(last_ms, SLOW_REST_MS_MAX);
}

/* Eight hours without a broker, with the default settings and readings that begin to wait one after
 * another. Counts the ledger's events: one for those that fail together, and one each time the
 * batch fails. */
static void a_night_without_a_broker_is_told_by_some_hundred_events(void **state)
{
    enum { NIGHT_MS = 8 * 3600 * 1000, EVENTS_MAX = 500 };
    int events = 0;

    (void)state;
    for (int64_t end_ms = now_ms + NIGHT_MS; now_ms < end_ms; now_ms += 1000) {
        bool is_told = false;

        for (size_t i = 0; i < COUNT; i++) {
            look(i, now_ms < 5000 + 3000 * (int64_t)i ? CAME : NOTHING);
        }
        events += judge() == BATCH_FAILED ? 1 : 0;
        for (size_t i = 0; i < COUNT; i++) {
            if (readings[i].slow.state == SLOW_MOVING) {
                is_told |= readings[i].slow.failures > 0;
                restart(i);
            }
        }
        events += is_told ? 1 : 0;
    }
    assert_in_range(events, EVENTS_MAX / 5, EVENTS_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_reading_that_gets_nothing_fails_at_the_time_out_and_not_before,
                               set_up),
        cmocka_unit_test_setup(whatever_comes_makes_the_wait_begin_anew, set_up),
        cmocka_unit_test_setup(time_in_which_nobody_looked_is_ours, set_up),
        cmocka_unit_test_setup(what_somebody_else_judges_is_no_waiting, set_up),
        cmocka_unit_test_setup(an_attempt_that_got_something_before_it_failed_counts_too, set_up),
        cmocka_unit_test_setup(
            the_batch_fails_with_the_last_attempt_and_begins_again_after_a_back_off, set_up),
        cmocka_unit_test_setup(a_batch_that_begins_again_gives_each_attempt_twice_the_time, set_up),
        cmocka_unit_test_setup(what_comes_while_it_rests_ends_the_rest, set_up),
        cmocka_unit_test_setup(two_that_rest_begin_again_together, set_up),
        cmocka_unit_test_setup(a_reading_that_ends_is_running_wherever_it_was, set_up),
        cmocka_unit_test_setup(back_off_grows_to_a_minute, set_up),
        cmocka_unit_test_setup(a_night_without_a_broker_is_told_by_some_hundred_events, set_up),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
