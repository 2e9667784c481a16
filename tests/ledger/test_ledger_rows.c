/* The ledger keeps a staged batch's rows for the database. */
#include "support_ledger.h"

#include "base/mem.h"
#include "ledger/ledger_database.h"
#include "ledger/ledger_verify.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static struct ledger *with_staged_batch(void)
{
    struct ledger *ledger = with_inputs(1);
    struct batch batch;

    sample_batch(&batch, 1, 1, 0, 100);
    must_stage(ledger, &batch, 0);
    batch_deinit(&batch);
    return ledger;
}

static void must_put_rows(struct ledger *ledger, struct rows *rows, int64_t count)
{
    struct rows_table *table = rows_add_table(rows, mem_text("t"));
    struct err err = {0};
    char sql[128];

    rows_add_column(table, mem_text("a"));
    for (int64_t i = 0; i < count; i++) {
        rows_open(table, &(struct rows_origin){0});
        rows_put_integer(table, i % 7);
        rows_close(table);
    }
    must(ledger_begin(ledger, &err));
    must(ledger_database_put_rows(ledger, rows, &err));
    must(ledger_commit(ledger, &err));
    snprintf(sql, sizeof(sql), "UPDATE oncesink_outbox SET stamp = '%s', row_count = %d",
             rows->stamp, (int)count);
    tell(&place, sql);
}

static void rows_come_back_whether_they_shrink_or_not(void **state)
{
    static const int64_t COUNTS[] = {0, 1, 5000};
    struct ledger *ledger = with_staged_batch();

    (void)state;
    for (size_t i = 0; i < sizeof(COUNTS) / sizeof(COUNTS[0]); i++) {
        struct rows made = {0};
        struct rows read = {0};
        struct err err = {0};

        must_put_rows(ledger, &made, COUNTS[i]);
        assert_int_equal(ask_integer(&place, "SELECT length(rows) < size FROM oncesink_rows"),
                         COUNTS[i] > 1);
        must(ledger_database_rows(ledger, &read, &err));
        assert_string_equal(read.stamp, made.stamp);
        assert_int_equal(rows_count(&read), COUNTS[i]);
        if (COUNTS[i] > 0) {
            assert_memory_equal(read.tables[0].lines.at, made.tables[0].lines.at, rows_size(&made));
        }
        rows_deinit(&made);
        rows_deinit(&read);
    }
    ledger_close(ledger);
}

static void rows_that_are_gone_or_cut_are_never_taken_for_fewer(void **state)
{
    static const char *const DAMAGES[] = {
        "DELETE FROM oncesink_rows",
        "UPDATE oncesink_rows SET stamp = 'of another batch'",
        "UPDATE oncesink_rows SET rows = substr(rows, 1, length(rows) - 1)",
        "UPDATE oncesink_rows SET size = size + 1",
        "UPDATE oncesink_rows SET size = 1 << 40",
        "UPDATE oncesink_rows SET size = -1",
    };
    struct ledger *ledger = with_staged_batch();

    (void)state;
    for (size_t i = 0; i < sizeof(DAMAGES) / sizeof(DAMAGES[0]); i++) {
        struct rows made = {0};
        struct rows read = {0};
        struct err err = {0};

        must_put_rows(ledger, &made, 5000);
        tell(&place, DAMAGES[i]);
        assert_false(ledger_database_rows(ledger, &read, &err));
        assert_non_null(strstr(err.text, "oncesink_rows"));
        rows_deinit(&made);
        rows_deinit(&read);
    }
    ledger_close(ledger);
}

static int64_t count_findings(void)
{
    struct ledger *reader = NULL;
    int64_t count = -1;
    struct err err = {0};

    must(ledger_open_to_read(place.path, &reader, &err));
    must(ledger_verify(reader, NULL, NULL, &count, &err));
    ledger_close(reader);
    return count;
}

static void verify_finds_that_the_rows_are_gone(void **state)
{
    struct ledger *ledger = with_staged_batch();
    struct rows made = {0};

    (void)state;
    must_put_rows(ledger, &made, 1);
    assert_int_equal(count_findings(), 0);
    tell(&place, "DELETE FROM oncesink_rows");
    assert_int_equal(count_findings(), 1);
    rows_deinit(&made);
    ledger_close(ledger);
}

static void rows_that_schema_18_has_in_the_outbox_stay(void **state)
{
    struct ledger *ledger = with_staged_batch();
    struct rows read = {0};
    struct err err = {0};

    (void)state;
    ledger_close(ledger);
    make_older(&place, 18);
    tell(&place, "UPDATE oncesink_outbox SET stamp = '0123456789abcdef', row_count = 1, "
                 "rows = CAST('t\ta\n0 0 0\t7\n\n' AS BLOB)");
    ledger = must_open(&place);
    must(ledger_database_rows(ledger, &read, &err));
    assert_string_equal(read.stamp, "0123456789abcdef");
    assert_int_equal(rows_count(&read), 1);
    rows_deinit(&read);
    ledger_close(ledger);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, place_setup, place_teardown)
    const struct CMUnitTest tests[] = {
        TEST(rows_come_back_whether_they_shrink_or_not),
        TEST(rows_that_are_gone_or_cut_are_never_taken_for_fewer),
        TEST(verify_finds_that_the_rows_are_gone),
        TEST(rows_that_schema_18_has_in_the_outbox_stay),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
