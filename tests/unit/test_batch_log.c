/* What the log says of batches, on a clock of the test's. Lines go to stderr: a pipe here. */
#include "job/status/batch_log.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "support_batch.h"
#include "support_stderr.h"

enum { START_MS = 5000, MINUTE_MS = 60000 };

/* What was logged since the last call: `words` in one line, or nothing if that is "". */
static void assert_logged(const char *words)
{
    const char *text = stderr_read();

    if (words[0] == '\0') {
        assert_string_equal(text, "");
    } else {
        assert_non_null(strstr(text, words));
        assert_ptr_equal(strchr(text, '\n'), text + strlen(text) - 1);
    }
}

static void settle(struct batch_log *log, int64_t number, int64_t took_ms, int64_t now_ms)
{
    const struct ledger_settlement row = {.records = 100, .processing_ms = took_ms};
    struct active_batch active = {.phase = PHASE_IDLE};

    sample_batch(&active.plan, number, 1, 0, 100);
    batch_log_settled(log, &active, &row, now_ms);
    batch_log_turn(log, &active, 0, now_ms);
    batch_deinit(&active.plan);
}

static void the_first_batch_has_a_line_and_the_others_share_one_a_minute(void **state)
{
    struct batch_log log = {0};

    (void)state;
    settle(&log, 7, 10, START_MS);
    assert_logged("batch 7 settled: 100 records of 100 offsets in 10 ms");
    settle(&log, 8, 30, START_MS + 1000);
    settle(&log, 9, 20, START_MS + MINUTE_MS - 1);
    assert_logged("");
    settle(&log, 10, 20, START_MS + MINUTE_MS);
    assert_logged(
        "3 batches settled in the last 60 s, up to batch 10: 300 records, the longest took "
        "30 ms\n");
    settle(&log, 11, 5, START_MS + MINUTE_MS + 1000);
    assert_logged("");
    batch_log_end(&log, START_MS + MINUTE_MS + 2000);
    assert_logged("1 batches settled in the last 2 s, up to batch 11: 100 records");
}

static void a_long_batch_tells_each_minute_how_far_it_is(void **state)
{
    struct batch_log log = {0};
    struct active_batch active = {.phase = PHASE_DELIVERING};

    (void)state;
    sample_batch(&active.plan, 7, 1, 0, 100);
    active.plan.started_ms = START_MS;
    batch_log_turn(&log, &active, 20, START_MS + MINUTE_MS - 1);
    assert_logged("");
    batch_log_turn(&log, &active, 30, START_MS + MINUTE_MS);
    assert_logged("batch 7 is under way: 30 records acknowledged of 100 offsets\n");
    batch_log_turn(&log, &active, 40, START_MS + 2 * MINUTE_MS - 1);
    assert_logged("");
    batch_log_turn(&log, &active, 50, START_MS + 2 * MINUTE_MS);
    assert_logged("50 records acknowledged");
    batch_deinit(&active.plan);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            the_first_batch_has_a_line_and_the_others_share_one_a_minute, stderr_set_up,
            stderr_tear_down),
        cmocka_unit_test_setup_teardown(a_long_batch_tells_each_minute_how_far_it_is, stderr_set_up,
                                        stderr_tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
