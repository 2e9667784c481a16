/* Walks the table of warnings. tests/cli/messages.py finds each one's message in the source and in
 * the manual, and tests/broker/tables/test_warnings.py lets real jobs say them. */
#include "support_ledger.h"

#include "base/mem.h"
#include "job/status/metrics.h"
#include "ledger/ledger_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { HOUR_MS = 3600 * 1000 };

static const struct metrics RUNNING = {
    .job = "j", .version = "", .kafka_library = "", .ledger_library = "", .up = true};

static int setup(void **state)
{
    (void)state;
    place_make(&place);
    warnings_reset();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    place_remove(&place);
    return 0;
}

static void store(struct ledger *ledger, int64_t batch, bool commits)
{
    struct err err = {0};

    must(ledger_begin(ledger, &err));
    must(ledger_warnings(ledger, batch, 0, &err));
    if (commits) {
        must(ledger_commit(ledger, &err));
        warnings_committed();
    } else {
        ledger_rollback(ledger);
    }
}

static bool has_words(char *text, char *words)
{
    const bool has = strstr(text, words) != NULL;

    free(text);
    free(words);
    return has;
}

static char *status_json(void)
{
    struct err err = {0};
    char *json;

    must(ledger_status_read(place.path, &json, &err));
    return json;
}

static void each_warning_reaches_the_metric_and_the_status(void **state)
{
    struct ledger *ledger = must_open(&place);
    struct metrics metrics = RUNNING;
    struct err err = {0};

    (void)state;
    for (enum warning warning = 0; warning < WARNING_COUNT; warning++) {
        const char *name = WARNING_NAMES[warning];

        assert_int_equal(warning_named(name), warning);
        warning_say(warning, 1, "number %d", (int)warning);
        assert_true(warning_is_due(warning, 2));
        assert_false(warning_is_due(warning, 1));
        store(ledger, 1, false);
        store(ledger, 1, true);
        must(ledger_figures(ledger, &metrics.figures, &err));
        assert_true(has_words(
            metrics_text(&metrics),
            mem_print("\noncesink_copy_warnings_total{job_name=\"j\",kind=\"%s\"} 1\n", name)));
        assert_true(
            has_words(status_json(), mem_print("{\"kind\":\"%s\",\"count\":1,\"time\":\"1970-01-"
                                               "01T00:00:00.000Z\",\"text\":\"number %d\"}",
                                               name, (int)warning)));
    }
    ledger_close(ledger);
}

/* The rows of that time may still be wrong, but no alert can end. */
static void a_kind_of_an_earlier_release_is_in_the_status_and_in_no_metric(void **state)
{
    struct ledger *ledger = must_open(&place);
    struct metrics metrics = RUNNING;
    struct err err = {0};

    (void)state;
    must(ledger_event(ledger, EVENT_TOPIC, 1, 0, &err, "new-field: a field is dropped"));
    assert_int_equal(
        sqlite3_exec(ledger->db,
                     "UPDATE oncesink_event SET warning = 'new-field' WHERE kind = 'topic'", NULL,
                     NULL, NULL),
        SQLITE_OK);
    must(ledger_figures(ledger, &metrics.figures, &err));
    for (enum warning warning = 0; warning < WARNING_COUNT; warning++) {
        assert_int_equal(metrics.figures.warnings[warning], 0);
    }
    assert_false(has_words(metrics_text(&metrics), mem_text("new-field")));
    assert_true(has_words(status_json(),
                          mem_text("{\"kind\":\"new-field\",\"count\":1,\"time\":\"1970-01-01T00:"
                                   "00:00.000Z\",\"text\":\"a field is dropped\"}")));
    ledger_close(ledger);
}

static void a_batch_that_runs_again_counts_its_warning_once(void **state)
{
    struct ledger *ledger = must_open(&place);

    (void)state;
    for (int64_t run = 0; run < 3; run++) {
        warnings_reset();
        warning_say(WARN_PLACEHOLDER, 1, "a warning");
        store(ledger, 1 + run / 2, true);
    }
    assert_int_equal(ask_integer(&place, "SELECT count(warning) FROM oncesink_event"), 2);
    ledger_close(ledger);
}

static void a_commit_keeps_the_warnings_that_it_has_not_stored(void **state)
{
    const struct pending_warning *pending;

    (void)state;
    warning_say(WARN_PLACEHOLDER, 1, "stored");
    assert_int_equal(warnings_pending(&pending), 1);
    warning_say(WARN_PLACEHOLDER, 2, "later");
    warnings_committed();
    assert_int_equal(warnings_pending(&pending), 1);
    assert_string_equal(pending[0].text, "later");
}

static void a_warning_of_an_event_comes_again_after_an_hour(void **state)
{
    (void)state;
    warnings_renew(5);
    warning_say(WARN_REPEATED_EVENTS, 1, "a repeat");
    warning_say(WARN_PLACEHOLDER, 1, "a placeholder");
    warnings_renew(HOUR_MS + 4);
    assert_false(warning_is_due(WARN_REPEATED_EVENTS, 1));
    warnings_renew(HOUR_MS + 5);
    assert_true(warning_is_due(WARN_REPEATED_EVENTS, 1));
    assert_false(warning_is_due(WARN_PLACEHOLDER, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_warning_reaches_the_metric_and_the_status, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            a_kind_of_an_earlier_release_is_in_the_status_and_in_no_metric, setup, teardown),
        cmocka_unit_test_setup_teardown(a_batch_that_runs_again_counts_its_warning_once, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_commit_keeps_the_warnings_that_it_has_not_stored, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_warning_of_an_event_comes_again_after_an_hour, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
