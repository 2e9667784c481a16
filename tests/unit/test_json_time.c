/* Times as text: the calendar, fractions, zones, and what is no time. */
#include "formats/json_time.h"
#include "formats/json_writer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void a_time_is_written_and_read_again(void **state)
{
    static const struct {
        int64_t seconds;
        uint32_t nanos;
        const char *text;
    } CASES[] = {
        {0, 0, "\"1970-01-01T00:00:00Z\""},
        {-1, 0, "\"1969-12-31T23:59:59Z\""},
        {-1, 999000000, "\"1969-12-31T23:59:59.999Z\""},
        {1772359200, 250000000, "\"2026-03-01T10:00:00.250Z\""},
        {1709164800, 1000, "\"2024-02-29T00:00:00.000001Z\""},
        {951782400, 1, "\"2000-02-29T00:00:00.000000001Z\""},
        {-2203891200, 0, "\"1900-03-01T00:00:00Z\""}, /* 1900 had no leap day */
        {-62135596800, 0, "\"0001-01-01T00:00:00Z\""},
        {-62167219200, 0, "\"0000-01-01T00:00:00Z\""},
        {253402300799, 0, "\"9999-12-31T23:59:59Z\""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct buffer json = {0};
        int64_t seconds;
        uint32_t nanos;

        json_put_time(&json, CASES[i].seconds, CASES[i].nanos);
        buffer_put(&json, "", 1);
        assert_string_equal(json.at, CASES[i].text);
        assert_true(json_read_time(json.at + 1, json.size - 3, &seconds, &nanos));
        assert_int_equal(seconds, CASES[i].seconds);
        assert_int_equal(nanos, CASES[i].nanos);
        buffer_deinit(&json);
    }
}

static void every_day_of_five_centuries_comes_back(void **state)
{
    struct buffer json = {0};

    (void)state;
    for (int64_t day = -100000; day < 100000; day++) {
        int64_t seconds;
        uint32_t nanos;

        buffer_reset(&json);
        json_put_time(&json, day * 86400, 0);
        assert_true(json_read_time(json.at + 1, json.size - 2, &seconds, &nanos));
        assert_int_equal(seconds, day * 86400);
    }
    buffer_deinit(&json);
}

static void years_beyond_9999_have_more_digits(void **state)
{
    struct buffer json = {0};

    (void)state;
    json_put_time(&json, 253402300800, 0);
    json_put_time(&json, INT64_MAX, 0);
    json_put_time(&json, INT64_MIN, 0);
    buffer_put(&json, "", 1);
    assert_string_equal(json.at, "\"10000-01-01T00:00:00Z\"\"292277026596-12-04T15:30:07Z\""
                                 "\"-292277022657-01-27T08:29:52Z\"");
    buffer_deinit(&json);
}

static void what_people_write_is_read(void **state)
{
    static const struct {
        const char *text;
        int64_t seconds; /* -1 = no time */
    } CASES[] = {
        {"1970-01-02", 86400},
        {"1970-01-01 00:01", 60},
        {"1970-01-01t00:00:05z", 5},
        {"1970-01-01T02:30:00+02:30", 0},
        {"1970-01-01T00:00:00-0130", 5400},
        {"1970-01-01T00:00:00-01", 3600},
        {"1970-01-01T00:00:01.5", 1},
        {"", -1},
        {"1970-13-01", -1},
        {"1970-02-29", -1},
        {"1900-02-29", -1},
        {"1970-01-01T", -1},
        {"1970-01-01T24:00:00Z", -1},
        {"1970-01-01T00:00:00.Z", -1},
        {"1970-01-01T00:00:00Zz", -1},
        {"1970-01-01T00:00:00+1", -1},
        {"70-01-01", -1},
        {"1700000000", -1},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        int64_t seconds = 0;
        uint32_t nanos;
        bool ok = json_read_time(CASES[i].text, strlen(CASES[i].text), &seconds, &nanos);

        assert_int_equal(ok, CASES[i].seconds != -1);
        assert_int_equal(ok ? seconds : -1, CASES[i].seconds);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_time_is_written_and_read_again),
        cmocka_unit_test(every_day_of_five_centuries_comes_back),
        cmocka_unit_test(years_beyond_9999_have_more_digits),
        cmocka_unit_test(what_people_write_is_read),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
