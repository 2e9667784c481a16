/* The ledger keeps the rows that the database has refused, for a retry. */
#include "support_ledger.h"

#include "ledger/ledger_refused.h"
#include "ledger/ledger_retry.h"
#include "ledger/ledger_edit.h"
#include "ledger/ledger_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define INSERT_REFUSED                                                                             \
    "INSERT INTO oncesink_refused_row (stamp, position, batch, topic, value, reason, "             \
    "error_topic, error_partition, wall_ms) "
#define REST ", 'no', 'a_error', 0, 9e15 "

static struct ledger *with_three_batches(void)
{
    struct ledger *ledger = with_inputs(1);
    struct batch batch;

    for (int64_t number = 1; number <= 3; number++) {
        sample_batch(&batch, number, 1, (number - 1) * 100, 100);
        must_stage(ledger, &batch, 7);
        must_settle(ledger, &batch);
        batch_deinit(&batch);
    }
    return ledger;
}

static bool append_packed(void *text, int64_t id, struct rows *one)
{
    size_t size;
    void *packed = rows_pack(one, &size);

    (void)id;
    buffer_put(text, packed, size);
    free(packed);
    return true;
}

static void count_rows(void *count, const char *reason, int64_t rows)
{
    (void)reason;
    *(int64_t *)count += rows;
}

static void rows_of_schema_19_are_made_from_their_json_if_that_is_safe(void **state)
{
    struct buffer text = {0};
    struct err err = {0};
    struct ledger *ledger;
    int64_t unsure_until = 0;
    int64_t unfit = 0;
    int64_t fit = 0;

    (void)state;
    ledger_close(with_three_batches());
    make_older(&place, 19);
    tell(&place,
         "INSERT INTO oncesink_void_batches VALUES (1, 2);"
         "WITH given (position, batch, topic, value) AS (VALUES "
         "(0, 1, NULL, '{\"table\":\"db.s.t\",\"is\":{\"z\":\"a\\tb\\\\N\\n\\r\",\"a\":null}}'),"
         "(1, 1, 'a', '{\"table\":\"db.t\",\"input\":\"a[0]:1\",\"is\":{\"id\":\"\"}}'),"
         "(2, 3, 'a', '{\"table\":\"db.t\",\"input\":\"a[0]:2\",\"was\":{\"id\":\"7\"}}'),"
         "(3, 1, NULL, '{\"table\":\"db.t\",\"is\":{\"zero\":\"\\u0000\"}}'),"
         "(4, 1, NULL, '{\"table\":\"db.t\",\"is\":{\"no UTF-8\":\"\xef\xbf\xbd\"}}'),"
         "(5, 2, NULL, '{\"table\":\"db.t\",\"is\":{\"read again\":\"1\"}}'),"
         "(6, 4, NULL, '{\"table\":\"db.t\",\"is\":{\"given up\":\"1\"}}')) " INSERT_REFUSED
         "SELECT 's', *" REST "FROM given;"
         "UPDATE oncesink_refused_row SET partition = 0, offset = position WHERE topic = 'a'");
    ledger = must_open(&place);
    must(ledger_retry_unsure_until(ledger, &unsure_until, &err));
    assert_int_equal(unsure_until, 3); /* a person may have sent their records again */
    must(ledger_refused_reasons(ledger, &(struct ledger_record){0}, 0, count_rows, &fit, &unfit,
                                &err));
    assert_int_equal(fit, 3);
    assert_int_equal(unfit, 4);
    must(ledger_begin(ledger, &err));
    must(ledger_refused_want(ledger, &(struct ledger_record){0}, 0, &err));
    must(ledger_commit(ledger, &err));
    must(ledger_refused_load(ledger, append_packed, &text, &err));
    buffer_put(&text, "", 1);
    assert_string_equal(text.at, "s.t\tz\ta\n0 0 0\ta\\tb\\\\N\\n\\r\t\\N\n\n"
                                 "t\tid\toncesink_deletes\n0 0 0\t\t0\n\n"
                                 "t\tid\toncesink_deletes\n0 0 0\t7\t1\n\n");
    buffer_deinit(&text);
    ledger_close(ledger);
}

static void pruning_leaves_the_newest_the_wanted_and_those_of_batches_that_stay(void **state)
{
    struct ledger *ledger = with_three_batches();
    struct err err = {0};
    char left[64];

    (void)state;
    tell(&place,
         "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < "
         "10005) " INSERT_REFUSED "SELECT 's', i, iif(i = 5, 3, 1), NULL, '{}'" REST "FROM n;"
         "UPDATE oncesink_refused_row SET retry = 0 WHERE position = 2;"
         "UPDATE oncesink_refused_row SET retry = 2 WHERE position = 3;"
         "UPDATE oncesink_refused_row SET retry = 3 WHERE position = 4;");
    must(ledger_prune(ledger, 1, &err));
    ask_text(&place, "SELECT group_concat(position) FROM oncesink_refused_row WHERE position <= 6",
             left, sizeof(left));
    assert_string_equal(left, "2,4,5,6");
    ledger_close(ledger);
}

static void a_job_that_begins_anew_has_no_row_to_retry(void **state)
{
    struct ledger *ledger = with_three_batches();
    struct err err = {0};

    (void)state;
    tell(&place, INSERT_REFUSED "SELECT 's', 0, 1, NULL, '{}'" REST);
    must(ledger_begin(ledger, &err));
    must(ledger_begin_anew(ledger, &err));
    must(ledger_commit(ledger, &err));
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM set_aside_records"), 0);
    ledger_close(ledger);
}

static int count_step(void *steps)
{
    ++*(int64_t *)steps;
    return 0;
}

static void the_row_of_a_dead_letter_is_found_without_reading_its_whole_batch(void **state)
{
    struct ledger *ledger = with_three_batches();
    const struct ledger_error_row from = {.batch = 1,
                                          .incarnation = ledger_identity(ledger)->incarnation,
                                          .position = 5000,
                                          .value = {.at = "{}", .size = 2}};
    struct err err = {0};
    enum ledger_aside aside;
    int64_t steps = 0;
    char *topic;

    (void)state;
    tell(&place,
         "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < "
         "5000) " INSERT_REFUSED "SELECT 's', i, 1, 'in-' || i, '{}'" REST "FROM n;"
         "UPDATE oncesink_refused_row SET error_position = position, record_timestamp_ms = 1");
    must(ledger_begin(ledger, &err));
    sqlite3_progress_handler(ledger->db, 1, count_step, &steps);
    must(ledger_refused_topic(ledger, &from, &topic, &err));
    must(ledger_refused_want_one(ledger, &from, &err));
    must(ledger_refused_find(ledger, &from, &aside, &err));
    sqlite3_progress_handler(ledger->db, 0, NULL, NULL);
    must(ledger_commit(ledger, &err));
    assert_string_equal(topic, "in-5000");
    assert_int_equal(aside, LEDGER_ASIDE_TRIED);
    assert_true(steps < 5000);
    free(topic);
    ledger_close(ledger);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, place_setup, place_teardown)
    const struct CMUnitTest tests[] = {
        TEST(rows_of_schema_19_are_made_from_their_json_if_that_is_safe),
        TEST(pruning_leaves_the_newest_the_wanted_and_those_of_batches_that_stay),
        TEST(a_job_that_begins_anew_has_no_row_to_retry),
        TEST(the_row_of_a_dead_letter_is_found_without_reading_its_whole_batch),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
