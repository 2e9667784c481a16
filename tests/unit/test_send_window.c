/* The window of records on their way, over a line that is simulated: one request after the other,
 * each with all records that wait, and as long under way as its bytes need. */
#include "job/core/send_window.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum {
    RECORD = 1000,
    MEMORY = 16 << 20,
    TURN_MS = 5000,
    ROUND_TRIP_MS = 5,
    REQUEST_MAX = 1000, /* records */
    QUEUE_MAX = MEMORY / RECORD + 1,
};

static int64_t clock_ms;

static int64_t now(void)
{
    return clock_ms;
}

struct line {
    double bytes_ms;   /* so much it carries */
    double free_bytes; /* a broker with a quota takes these at once */
    int64_t added_ms[QUEUE_MAX];
    size_t first, count; /* records that aren't acknowledged */
    size_t request;      /* so many of them are in the request under way */
    int64_t done_ms;     /* when its answer comes */
};

static struct line line;

static struct send_window begin(double bytes_ms, bool careful)
{
    struct send_window window;

    clock_ms = 1000;
    line = (struct line){.bytes_ms = bytes_ms};
    send_window_init(
        &window, &(struct send_window_options){
                     .bytes_max = MEMORY, .turn_ms = TURN_MS, .careful = careful, .now_ms = now});
    return window;
}

static void send_request(void)
{
    double bytes;
    double free_bytes;

    line.request = line.count < REQUEST_MAX ? line.count : REQUEST_MAX;
    bytes = (double)(line.request * RECORD);
    free_bytes = bytes < line.free_bytes ? bytes : line.free_bytes;
    line.free_bytes -= free_bytes;
    line.done_ms = clock_ms + ROUND_TRIP_MS + (int64_t)((bytes - free_bytes) / line.bytes_ms);
}

static void hand_over(struct send_window *window)
{
    line.added_ms[(line.first + line.count++) % QUEUE_MAX] = clock_ms;
    send_window_add(window, RECORD);
    if (line.request == 0) {
        send_request();
    }
}

/* Returns how long the first record on its way waited. */
static int64_t await_answer(struct send_window *window)
{
    int64_t added_ms = line.added_ms[line.first];

    clock_ms = line.done_ms;
    for (; line.request > 0; line.request--) {
        line.first = (line.first + 1) % QUEUE_MAX;
        line.count--;
        send_window_remove(window, RECORD);
    }
    send_window_look(window);
    if (line.count > 0) {
        send_request();
    }
    return clock_ms - added_ms;
}

/* Sends for so long whatever the window takes. Returns how long a record waited at most. */
static int64_t send(struct send_window *window, int64_t ms)
{
    int64_t until_ms = clock_ms + ms;
    int64_t longest_ms = 0;

    while (clock_ms < until_ms) {
        int64_t waited_ms;

        while (send_window_takes(window, RECORD)) {
            hand_over(window);
        }
        waited_ms = await_answer(window);
        longest_ms = waited_ms > longest_ms ? waited_ms : longest_ms;
    }
    return longest_ms;
}

static void a_fast_line_soon_has_all_the_memory(void **state)
{
    struct send_window window = begin(100000, false);

    (void)state;
    send(&window, 500);
    assert_int_equal(window.bytes, MEMORY);
    send(&window, 60000);
    assert_int_equal(window.bytes, MEMORY);
    assert_false(send_window_is_slow(&window));
}

/* A request waits a moment for more records, and then has all of them. */
static void a_window_whose_records_are_all_acknowledged_at_once_grows(void **state)
{
    struct send_window window = begin(100000, false);

    (void)state;
    for (int i = 0; i < 20; i++) {
        uint64_t sent = 0;

        for (; send_window_takes(&window, RECORD); sent++) {
            send_window_add(&window, RECORD);
        }
        clock_ms += ROUND_TRIP_MS;
        for (; sent > 0; sent--) {
            send_window_remove(&window, RECORD);
        }
        send_window_look(&window);
    }
    assert_int_equal(window.bytes, MEMORY);
}

static void a_very_slow_line_is_known_within_ten_seconds(void **state)
{
    (void)state;
    for (int bytes_ms = 5; bytes_ms < 30; bytes_ms += 5) {
        struct send_window window = begin(bytes_ms, false);
        int64_t began_ms = clock_ms;

        do {
            while (send_window_takes(&window, RECORD)) {
                hand_over(&window);
            }
            if (line.done_ms < began_ms + 10000) {
                await_answer(&window);
            }
        } while (line.done_ms < began_ms + 10000);
        clock_ms = began_ms + 10000;
        assert_true(send_window_is_slow(&window));
    }
}

static void a_pause_is_no_slowness(void **state)
{
    struct send_window window = begin(100000, false);

    (void)state;
    send(&window, 500);
    while (window.used > 0) {
        await_answer(&window);
    }
    clock_ms += 60000;
    assert_false(send_window_is_slow(&window));
    hand_over(&window);
    assert_false(send_window_is_slow(&window));
}

static void no_record_waits_much_longer_than_a_turn_however_slow_the_line_is(void **state)
{
    (void)state;
    for (int bytes_ms = 30; bytes_ms < 10000; bytes_ms = bytes_ms * 17 / 10) {
        struct send_window window = begin(bytes_ms, false);

        /* It may come into a request with records that were added later. */
        assert_in_range(send(&window, 30000), 0, TURN_MS * 3 / 2);
        assert_int_equal(send_window_is_slow(&window), bytes_ms * TURN_MS / 2 < MEMORY);
        /* … and the line never stands still */
        assert_true((double)window.bytes > bytes_ms * ROUND_TRIP_MS);
    }
}

static void a_line_that_became_slow_gets_less_once_the_window_was_empty(void **state)
{
    struct send_window window = begin(2000, false);

    (void)state;
    send(&window, 60000);
    line.bytes_ms = 200;
    send(&window, TURN_MS);
    while (line.count > 0) {
        await_answer(&window); /* as at the end of a slice */
    }
    assert_in_range(send(&window, 60000), TURN_MS / 4, TURN_MS + ROUND_TRIP_MS);
}

/* The quota's first ten seconds' worth passes at once. */
static void a_careful_window_does_not_outgrow_a_quota(void **state)
{
    (void)state;
    for (int careful = 0; careful < 2; careful++) {
        struct send_window window = begin(80, careful != 0);

        line.free_bytes = 800000;
        assert_in_range(send(&window, 60000), careful ? 0 : TURN_MS, careful ? TURN_MS : 15000);
    }
}

static void a_window_that_is_not_used_does_not_grow(void **state)
{
    struct send_window window = begin(100000, false);
    uint64_t first = window.bytes;

    (void)state;
    for (int i = 0; i < 1000; i++) {
        send_window_add(&window, RECORD);
        clock_ms += ROUND_TRIP_MS;
        send_window_remove(&window, RECORD);
        send_window_look(&window);
    }
    assert_int_equal(window.bytes, first);
}

static void a_broker_that_was_away_once_is_no_slow_line(void **state)
{
    struct send_window window = begin(100000, false);

    (void)state;
    for (int i = 0; i < 10; i++) {
        send(&window, 1000);
        line.done_ms += 60000;
        send(&window, 1000);
        assert_false(send_window_is_slow(&window));
    }
    assert_int_equal(window.bytes, MEMORY);
}

static void a_record_larger_than_the_window_goes_alone(void **state)
{
    struct send_window window = begin(100, false);

    (void)state;
    assert_true(send_window_takes(&window, MEMORY + 1));
    send_window_add(&window, MEMORY + 1);
    assert_false(send_window_takes(&window, 1));
    clock_ms += 1;
    send_window_remove(&window, MEMORY + 1);
    assert_true(send_window_takes(&window, MEMORY + 1));
}

static void a_window_is_small_until_it_has_a_quarter_of_the_memory(void **state)
{
    struct send_window window = begin(1e6, false);
    unsigned turns = 0;

    (void)state;
    for (; send_window_is_small(&window) && turns < 10; turns++) {
        uint64_t bytes = window.bytes;

        send_window_add(&window, bytes);
        clock_ms += 1;
        send_window_remove(&window, bytes);
        send_window_look(&window);
    }
    assert_int_equal(turns, 5);
    assert_int_equal(window.bytes, MEMORY / 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fast_line_soon_has_all_the_memory),
        cmocka_unit_test(a_window_whose_records_are_all_acknowledged_at_once_grows),
        cmocka_unit_test(a_very_slow_line_is_known_within_ten_seconds),
        cmocka_unit_test(a_pause_is_no_slowness),
        cmocka_unit_test(no_record_waits_much_longer_than_a_turn_however_slow_the_line_is),
        cmocka_unit_test(a_line_that_became_slow_gets_less_once_the_window_was_empty),
        cmocka_unit_test(a_careful_window_does_not_outgrow_a_quota),
        cmocka_unit_test(a_window_that_is_not_used_does_not_grow),
        cmocka_unit_test(a_broker_that_was_away_once_is_no_slow_line),
        cmocka_unit_test(a_record_larger_than_the_window_goes_alone),
        cmocka_unit_test(a_window_is_small_until_it_has_a_quarter_of_the_memory),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
