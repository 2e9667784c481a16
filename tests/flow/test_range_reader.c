/* Outputs read back on the mock cluster. */
#include "support_mock.h"

#include "base/clock.h"
#include "base/wait.h"
#include "job/core/range_reader.h"

#include <stdlib.h>
#include <string.h>

enum { SPANS = 3 };

struct seen {
    int64_t next[SPANS];
    int count;
    int refuse_at; /* 0 = never */
};

static bool on_found(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct seen *seen = arg;

    if (++seen->count == seen->refuse_at) {
        return err_set(err, ERR_DECISION, 0, "seen enough");
    }
    assert_int_equal(message->offset, seen->next[span]);
    seen->next[span]++;
    return true;
}

static struct range_reader *new_readback(struct mock *mock)
{
    struct range_reader *range_reader = NULL;
    struct err err;

    assert_true(range_reader_new(&mock->config, CLIENT_OUTPUT, &range_reader, &err));
    return range_reader;
}

static void spans_are_read_to_their_ends_and_further_when_those_move(void **state)
{
    struct mock *mock = *state;
    struct range_reader *range_reader = new_readback(mock);
    struct patience patience = mock_patience(120000);
    struct range_span spans[SPANS] = {
        {.topic = "b", .partition = 0, .from = 5, .until = 50},
        {.topic = "a", .partition = 1, .from = 0, .until = 100},
        {.topic = "a", .partition = 0, .from = 20, .until = 20},
    };
    struct seen seen = {.next = {5, 0, 20}};
    struct err err = {.kind = ERR_NONE};

    mock_topic(mock, "a", 2);
    mock_topic(mock, "b", 1);
    mock_feed(mock, "a", 0, 0, 60);
    mock_feed(mock, "a", 1, 0, 150);
    mock_feed(mock, "b", 0, 0, 80);
    assert_true(range_reader_read(range_reader, spans, SPANS, on_found, &seen, &patience, &err));
    assert_int_equal(seen.count, 45 + 100);
    for (size_t i = 0; i < SPANS; i++) {
        assert_int_equal(spans[i].from, spans[i].until);
        assert_int_equal(seen.next[i], spans[i].until);
    }
    assert_true(range_reader_read(range_reader, spans, SPANS, on_found, &seen, &patience, &err));
    assert_int_equal(seen.count, 45 + 100);
    spans[0].until = 80;
    spans[1].until = 101;
    spans[2].until = 60;
    assert_true(range_reader_read(range_reader, spans, SPANS, on_found, &seen, &patience, &err));
    assert_int_equal(seen.count, 75 + 101 + 40);
    range_reader_free(range_reader);
    range_reader_free(NULL);
}

static void whoever_looks_can_end_the_reading(void **state)
{
    struct mock *mock = *state;
    struct range_reader *range_reader = new_readback(mock);
    struct patience patience = mock_patience(120000);
    struct range_span span = {.topic = "ended", .partition = 0, .from = 0, .until = 100};
    struct seen seen = {.refuse_at = 8};
    struct err err = {.kind = ERR_NONE};

    mock_topic(mock, "ended", 1);
    mock_feed(mock, "ended", 0, 0, 100);
    assert_false(range_reader_read(range_reader, &span, 1, on_found, &seen, &patience, &err));
    assert_int_equal(err.kind, ERR_DECISION);
    assert_string_equal(err.text, "seen enough");
    assert_int_equal(span.from, 7);
    range_reader_free(range_reader);
}

struct look {
    struct range_span *spans;
    int64_t first[SPANS]; /* offset of the first record; −1 = none */
    int count;
};

static bool on_first(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct look *look = arg;

    (void)err;
    assert_int_equal(look->first[span], -1);
    look->first[span] = message->offset;
    look->spans[span].until = message->offset + 1;
    look->count++;
    return true;
}

static void the_first_record_of_a_span_can_be_enough(void **state)
{
    struct mock *mock = *state;
    struct range_reader *range_reader = new_readback(mock);
    struct patience patience = mock_patience(120000);
    struct err err = {.kind = ERR_NONE};

    mock_topic(mock, "first", SPANS);
    for (int32_t p = 0; p < SPANS; p++) {
        mock_feed(mock, "first", p, 0, 1000);
    }
    for (int turn = 0; turn < 50; turn++) { /* forward, back, and where it stands */
        struct range_span spans[SPANS];
        struct look look = {.spans = spans, .first = {-1, -1, -1}};
        int64_t from[SPANS];

        for (int32_t p = 0; p < SPANS; p++) {
            from[p] = turn % 5 == 0 ? 7 : (turn * 617 + p * 331) % 1000;
            spans[p] = (struct range_span){
                .topic = "first", .partition = p, .from = from[p], .until = 1000};
        }
        assert_true(
            range_reader_read(range_reader, spans, SPANS, on_first, &look, &patience, &err));
        assert_int_equal(look.count, SPANS);
        for (size_t p = 0; p < SPANS; p++) {
            assert_int_equal(look.first[p], from[p]);
        }
    }
    range_reader_free(range_reader);
}

static void an_end_that_isnt_there_is_refused_with_its_place(void **state)
{
    struct mock *mock = *state;
    struct range_reader *range_reader = new_readback(mock);
    struct patience patience = mock_patience(120000);
    struct range_span span = {.topic = "short", .partition = 0, .from = 50, .until = 60};
    struct seen seen = {.next = {50}};
    struct err err = {.kind = ERR_NONE};

    mock_topic(mock, "short", 1);
    mock_feed(mock, "short", 0, 0, 10);
    assert_false(range_reader_read(range_reader, &span, 1, on_found, &seen, &patience, &err));
    assert_int_equal(err.kind, ERR_DECISION);
    assert_non_null(strstr(err.text, "short[0]"));
    assert_non_null(strstr(err.text, "offset 50"));
    assert_non_null(strstr(err.text, "begins at 0"));
    range_reader_free(range_reader);
}

static void without_a_broker_it_waits_and_stops_when_asked(void **state)
{
    struct mock *mock = *state;
    struct range_reader *range_reader;
    struct patience patience;
    struct range_span span = {.topic = "away", .partition = 0, .from = 0, .until = 10};
    struct seen seen = {.count = 0};
    struct err err = {.kind = ERR_NONE};
    int64_t begun_ms;

    mock_topic(mock, "away", 1);
    mock_feed(mock, "away", 0, 0, 10);
    mock_away(mock, 1);
    range_reader = new_readback(mock);
    patience = mock_stop_after(300);
    begun_ms = clock_monotonic_ms();
    assert_false(range_reader_read(range_reader, &span, 1, on_found, &seen, &patience, &err));
    assert_int_equal(err.kind, ERR_STOPPED);
    assert_true(clock_monotonic_ms() - begun_ms < 5000);
    mock_back(mock, 1);
    patience = mock_patience(120000);
    assert_true(range_reader_read(range_reader, &span, 1, on_found, &seen, &patience, &err));
    assert_int_equal(seen.count, 10);
    range_reader_free(range_reader);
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
        cmocka_unit_test(spans_are_read_to_their_ends_and_further_when_those_move),
        cmocka_unit_test(whoever_looks_can_end_the_reading),
        cmocka_unit_test(the_first_record_of_a_span_can_be_enough),
        cmocka_unit_test(an_end_that_isnt_there_is_refused_with_its_place),
        cmocka_unit_test(without_a_broker_it_waits_and_stops_when_asked),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
