/* The recipe windows.sql of oncesink-sql(7) with clocks and pauses that --try can't show: there
 * the time of a batch is that of its records. */
#include "support_ledger.h"
#include "support_user_sql.h"

#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE };

static struct ledger *ledger;
static char *recipe;

static int setup(void **state)
{
    char path[PATH_MAX];
    FILE *file;
    size_t room = 0;

    (void)state;
    snprintf(path, sizeof(path), "%.*s/../../src/man/examples/windows.sql",
             (int)(strrchr(__FILE__, '/') - __FILE__), __FILE__);
    file = fopen(path, "r");
    assert_non_null(file);
    assert_true(getdelim(&recipe, &room, '\0', file) > 0);
    fclose(file);
    place_make(&place);
    ledger = must_open(&place);
    must_start(ledger, "0000000a");
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    ledger_close(ledger);
    place_remove(&place);
    free(recipe);
    recipe = NULL;
    return 0;
}

/* Runs it over a sale of each partition; both times are ms behind the same moment. -1 = none. */
static const char *sell(int64_t now_ms, int64_t first_ms, int64_t second_ms)
{
    const struct user_sql_text text = {.file = "windows.sql", .text = recipe};
    struct sql_input inputs[2];
    size_t count = 0;

    if (first_ms != -1) {
        inputs[count++] = (struct sql_input){
            .value = "{\"shop\":\"a\",\"cents\":1}", .range = ORDERS_0, .after_ms = first_ms};
    }
    if (second_ms != -1) {
        inputs[count++] = (struct sql_input){
            .value = "{\"shop\":\"a\",\"cents\":10}", .range = ORDERS_1, .after_ms = second_ms};
    }
    return run_sql_at(ledger, &text, inputs, count, SQL_TIME_MS + now_ms);
}

static void a_clock_that_is_fast_closes_nothing(void **state)
{
    (void)state;
    assert_string_equal(sell(0, 50 * MINUTE, -1), "");
    assert_string_equal(sell(SECOND, SECOND, -1), "");
    assert_string_equal(sell(2 * SECOND, SECOND, -1), "");
    assert_says(sell(2 * MINUTE, 2 * MINUTE, -1), "\"cents\":2}\n");
}

/* They are hours old, and further apart than the recipe waits. */
static void partitions_of_a_backlog_needn_t_be_at_the_same_time(void **state)
{
    (void)state;
    assert_string_equal(sell(0, -9 * HOUR, -5 * HOUR), "");
    assert_says(sell(SECOND, -8 * HOUR, -4 * HOUR), "\"cents\":1}\n");
    assert_says(sell(2 * SECOND, -5 * HOUR, -3 * HOUR), "\"cents\":1}\n");
    assert_says(sell(3 * SECOND, -4 * HOUR, -2 * HOUR), "\"cents\":11}\n");
}

static void a_quiet_partition_holds_nothing_up(void **state)
{
    (void)state;
    assert_string_equal(sell(0, 0, 0), "");
    assert_string_equal(sell(MINUTE, MINUTE, -1), "");
    assert_says(sell(2 * MINUTE, 2 * MINUTE, -1), "\"cents\":11}\n");
    assert_string_equal(sell(2 * MINUTE + SECOND, -1, 2 * MINUTE), ""); /* isn't late */
}

/* With pipeline.idle.ms the SQL runs once more, and `batch` is empty. */
static void the_last_minute_of_a_quiet_topic_is_closed(void **state)
{
    (void)state;
    assert_string_equal(sell(0, -10 * MINUTE, -1), "");
    assert_says(sell(SECOND, -1, -1), "\"cents\":1}\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_clock_that_is_fast_closes_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(partitions_of_a_backlog_needn_t_be_at_the_same_time, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_quiet_partition_holds_nothing_up, setup, teardown),
        cmocka_unit_test_setup_teardown(the_last_minute_of_a_quiet_topic_is_closed, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
