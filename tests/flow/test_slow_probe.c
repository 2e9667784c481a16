/* The probe for compacted tails: what it concludes, and that it concludes nothing while the broker
 * is away. */
#include "support_mock.h"

#include "base/clock.h"
#include "job/core/source.h"
#include "job/guards/slow_fetch_probe.h"
#include "job/guards/slow_fetch_second.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

enum {
    STALL_MS = 5000, /* as in slow_fetch_look.c */
    AWAY_MS = STALL_MS + 4000,
    AGAIN_MS = 3000, /* before the broker is back: a probe is under way then */
    SLOW_MS = 50,
    WAIT_MS_MAX = 120000,
};

static enum slow_fetch_probe_answer answer_of(struct mock *mock, int64_t from, int64_t until)
{
    struct slow_fetch_probe *probe =
        slow_fetch_probe_new(&mock->config, CLIENT_INPUT, "probed", 0, from, until);
    enum slow_fetch_probe_answer answer = PROBE_UNKNOWN;
    int64_t begun_ms = clock_monotonic_ms();

    assert_non_null(probe);
    /* The client may know the high watermark a moment before it hands out the records. */
    while (answer == PROBE_UNKNOWN || answer == PROBE_ANSWERED) {
        answer = slow_fetch_probe_step(probe);
        assert_true(clock_monotonic_ms() - begun_ms < WAIT_MS_MAX);
        poll(NULL, 0, 10);
    }
    slow_fetch_probe_free(probe);
    return answer;
}

static void records_are_found_and_an_end_is_believed(void **state)
{
    struct mock *mock = *state;

    mock_topic(mock, "probed", 1);
    mock_feed(mock, "probed", 0, 0, 100);
    assert_int_equal(answer_of(mock, 0, 50), PROBE_RECORDS);
    assert_int_equal(answer_of(mock, 99, 100), PROBE_RECORDS);
    assert_int_equal(answer_of(mock, 50, 50), PROBE_EMPTY);   /* the next record is at `until` */
    assert_int_equal(answer_of(mock, 100, 100), PROBE_EMPTY); /* the end is at `until` */
}

static void while_the_broker_is_away_it_doesnt_know(void **state)
{
    struct mock *mock = *state;
    struct slow_fetch_probe *probe;
    int64_t begun_ms;

    mock_away(mock, 1);
    probe = slow_fetch_probe_new(&mock->config, CLIENT_INPUT, "probed", 0, 0, 50);
    for (begun_ms = clock_monotonic_ms(); clock_monotonic_ms() - begun_ms < 4000;
         poll(NULL, 0, 50)) {
        assert_int_equal(slow_fetch_probe_step(probe), PROBE_UNKNOWN);
    }
    mock_back(mock, 1);
    while (slow_fetch_probe_step(probe) == PROBE_UNKNOWN) {
        assert_true(clock_monotonic_ms() - begun_ms < WAIT_MS_MAX);
        poll(NULL, 0, 10);
    }
    slow_fetch_probe_free(probe);
    slow_fetch_probe_free(NULL);
}

/* The client knows that the log goes on, and nothing comes for longer than STALL_MS, as the
 * broker is away: the range must not count as stalled. Meanwhile a fresh consumer takes the
 * partition over, and the reader that the probe was begun for is freed. */
static void a_range_is_not_called_empty_while_its_broker_is_away(void **state)
{
    struct mock *mock = *state;
    struct definition_input input = {.topic = "away"};
    struct definition definition = {.inputs = &input, .input_count = 1};
    struct source_reading reading = {
        .range = {.partition = 0, .from = 0, .until = 400, .leader_epoch = -1}};
    rd_kafka_message_t *messages[10];
    struct source_taken taken;
    struct source *source = NULL;
    struct err err = {.kind = ERR_NONE};
    int64_t begun_ms = clock_monotonic_ms();
    int64_t back_ms = -1;
    int64_t next = 0;
    bool again = false;

    mock_topic(mock, "away", 1);
    for (int i = 0; i < 40; i++) {
        mock_feed(mock, "away", 0, i * 10, 10); /* the mock answers a fetch with one of these */
    }
    rd_kafka_mock_broker_set_rtt(mock->cluster, 1, SLOW_MS); /* so that it goes away in mid-range */
    assert_true(source_new(&mock->config, CLIENT_INPUT, 1, &source, &err));
    assert_true(source_begin(source, &definition, &reading, 1, &err));
    while (!reading.done) {
        assert_true(source_take(source, &reading, messages, 10, &taken, &err));
        for (size_t i = 0; i < taken.count; i++) {
            assert_int_equal(messages[i]->offset, next++);
            rd_kafka_message_destroy(messages[i]);
        }
        if (next > 0 && back_ms < 0) {
            mock_away(mock, 1);
            back_ms = clock_monotonic_ms() + AWAY_MS;
        }
        if (!again && back_ms > 0 && clock_monotonic_ms() >= back_ms - AGAIN_MS) {
            assert_true(slow_fetch_second_begin(source, &(size_t){0}, 1, true, &err));
            slow_fetch_second_close(source);
            again = true;
        }
        if (back_ms > 0 && clock_monotonic_ms() >= back_ms) {
            mock_back(mock, 1);
            rd_kafka_mock_broker_set_rtt(mock->cluster, 1, 0);
            back_ms = INT64_MAX;
        }
        assert_int_equal(taken.empty_from, -1);
        assert_int_equal(taken.trouble, SOURCE_FINE);
        assert_true(clock_monotonic_ms() - begun_ms < WAIT_MS_MAX);
        if (taken.count == 0) {
            poll(NULL, 0, 10);
        }
    }
    assert_int_equal(next, 400);
    rd_kafka_mock_broker_set_rtt(mock->cluster, 1, 0);
    assert_true(again);
    assert_int_equal(back_ms, INT64_MAX); /* else it was all there before the broker went */
    source_free(source);
}

static int set_up(void **state)
{
    *state = mock_new(1);
    return 0;
}

static int tear_down(void **state)
{
    mock_free(*state);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_are_found_and_an_end_is_believed),
        cmocka_unit_test(while_the_broker_is_away_it_doesnt_know),
        cmocka_unit_test(a_range_is_not_called_empty_while_its_broker_is_away),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
