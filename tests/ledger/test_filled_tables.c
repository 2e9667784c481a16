/* Which tables the user's SQL fills, and what emptying them leaves. */
#include "support_ledger.h"
#include "support_user_sql.h"

#include "sql/filled_tables.h"
#include "ledger/ledger_scratch.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct filled_tables find(struct ledger *ledger, const char *sql)
{
    const struct user_sql_text text = {.file = "p.sql", .text = sql};
    struct filled_tables tables = {0};
    struct ledger *scratch = NULL;
    struct err err = {0};

    must(ledger_scratch_open(place.path, "job", false, &scratch, &err));
    tables = find_filled(ledger, scratch, &text);
    ledger_close(scratch);
    return tables;
}

static void empty(struct ledger *ledger, const struct filled_tables *tables)
{
    struct err err = {0};

    must(ledger_begin(ledger, &err));
    must(filled_tables_empty(ledger, tables, &err));
    must(ledger_commit(ledger, &err));
}

static void what_the_sql_only_reads_stays(void **state)
{
    struct ledger *ledger = must_open(&place);
    struct filled_tables tables;

    (void)state;
    tell(&place, "CREATE TABLE product (id INT, name TEXT); INSERT INTO product VALUES (1, 'a');"
                 "CREATE TABLE \"per day\" (n INTEGER PRIMARY KEY AUTOINCREMENT, v);"
                 "INSERT INTO \"per day\" (v) VALUES (1), (2), (3);"
                 "CREATE TABLE own (v); INSERT INTO own VALUES (1);");
    tables = find(ledger, "CREATE TABLE IF NOT EXISTS product (id INT, name TEXT);"
                          "CREATE TABLE later (v);"
                          "INSERT INTO later SELECT name FROM product;"
                          "INSERT INTO \"PER day\" (v) SELECT value FROM batch;"
                          "DELETE FROM \"per day\" WHERE v = 7");
    assert_int_equal(tables.count, 1);
    assert_string_equal(tables.items[0].name, "per day");
    assert_int_equal(tables.items[0].rows, 3);
    assert_false(tables.items[0].has_changed);
    empty(ledger, &tables);
    filled_tables_deinit(&tables);
    tell(&place, "INSERT INTO \"per day\" (v) VALUES (4)");
    assert_int_equal(ask_integer(&place, "SELECT sum(n) FROM \"per day\""), 1);
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM product, own"), 1);
    ledger_close(ledger);
}

static void a_table_with_another_definition_is_made_anew(void **state)
{
    struct ledger *ledger = must_open(&place);
    struct filled_tables tables;

    (void)state;
    tell(&place, "CREATE TABLE t (a INT, b INT); INSERT INTO t VALUES (1, 2);"
                 "CREATE TABLE log (v); INSERT INTO log VALUES (1);");
    tables = find(ledger, "CREATE TABLE t (b TEXT); CREATE TABLE log ( v ); -- the same\n"
                          "CREATE TEMP TRIGGER noted AFTER INSERT ON t "
                          "BEGIN INSERT INTO log VALUES (NEW.b); END;"
                          "INSERT INTO t SELECT value FROM batch");
    assert_int_equal(tables.count, 2);
    assert_true(tables.items[0].has_changed != tables.items[1].has_changed);
    empty(ledger, &tables);
    filled_tables_deinit(&tables);
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM pragma_table_info('t')"), 0);
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM log"), 0);
    ledger_close(ledger);
}

static void a_table_that_couldnt_be_made_today_is_emptied(void **state)
{
    struct ledger *ledger = must_open(&place);
    struct filled_tables tables;

    (void)state;
    tell(&place, "CREATE TABLE batch_changes (id SERIAL); INSERT INTO batch_changes VALUES (1)");
    tables = find(ledger, "CREATE TABLE IF NOT EXISTS batch_changes (id serial);"
                          "INSERT INTO batch_changes SELECT key FROM batch");
    empty(ledger, &tables);
    filled_tables_deinit(&tables);
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM batch_changes"), 0);
    ledger_close(ledger);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_the_sql_only_reads_stays, place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(a_table_with_another_definition_is_made_anew, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(a_table_that_couldnt_be_made_today_is_emptied, place_setup,
                                        place_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
