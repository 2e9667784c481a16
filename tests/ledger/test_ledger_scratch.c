/* SQL is tried on a copy of the user's tables, and the ledger stays as it is. */
#include "support_ledger.h"

#include "ledger/ledger_scratch.h"
#include "sql/user_sql.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static int setup(void **state)
{
    (void)state;
    place_make(&place);
    ledger_close(must_open(&place));
    return 0;
}

static struct ledger *must_copy(const char *path, bool whole)
{
    struct ledger *scratch = NULL;
    struct err err = {0};

    must(ledger_scratch_open(path, "job", whole, &scratch, &err));
    return scratch;
}

/* Runs the SQL in the copy, as that of an empty batch. */
static void run(struct ledger *scratch, const char *sql)
{
    static const struct batch NOTHING = {.number = 1};
    struct user_sql_text text = {.file = "p.sql", .text = sql};
    struct records records = {0};
    struct outbox outbox = {0};
    struct batch_run all = {.batch = &NOTHING, .records = &records, .outbox = &outbox};
    struct user_sql *user_sql = NULL;
    struct err err = {0};

    must(user_sql_open(scratch, &text, 0, &user_sql, &err));
    must(ledger_scratch_mark(scratch, &err));
    must(ledger_begin(scratch, &err));
    must(user_sql_run(user_sql, &all, &err));
    must(ledger_commit(scratch, &err));
    user_sql_close(user_sql);
    outbox_deinit(&outbox);
}

static void assert_prints(struct ledger *scratch,
                          bool (*print)(struct ledger *, FILE *, struct err *),
                          const char *expected)
{
    struct err err = {0};
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    assert_non_null(out);
    must(print(scratch, out, &err));
    fclose(out);
    assert_string_equal(text, expected);
    free(text);
}

static void changed_rows_are_told_and_the_ledger_stays(void **state)
{
    struct ledger *owner = must_open(&place);
    struct ledger *scratch;

    (void)state;
    tell(&place, "CREATE TABLE k (name TEXT PRIMARY KEY, n INT, twice INT AS (2 * n));"
                 "INSERT INTO k VALUES ('same', 1), ('more', 1), ('gone', 1), (NULL, 1);"
                 "CREATE TABLE free (v); INSERT INTO free VALUES (7), (7);"
                 "CREATE TABLE \"a \"\"b\" (x INT, y BLOB, PRIMARY KEY (x, y)) WITHOUT ROWID;"
                 "INSERT INTO \"a \"\"b\" VALUES (10, x'00'), (9, x'00');"
                 "CREATE VIRTUAL TABLE words USING fts5(v); INSERT INTO words VALUES ('a b');"
                 "CREATE TABLE log (v); CREATE TRIGGER noted AFTER INSERT ON free "
                 "BEGIN INSERT INTO log VALUES (NEW.v); END;"
                 "DROP VIEW lag; CREATE TABLE lag (v); INSERT INTO lag VALUES (1.5);");
    scratch = must_copy(place.path, true);
    run(scratch, "UPDATE k SET n = n + 1 WHERE name = 'more'; DELETE FROM k WHERE name = 'gone';"
                 "INSERT INTO free SELECT v FROM lag; UPDATE \"a \"\"b\" SET x = x + 10;"
                 "INSERT INTO log SELECT count(*) FROM words WHERE words MATCH 'b'");
    assert_prints(scratch, ledger_scratch_print_rows,
                  "{\"table\":\"a \\\"b\",\"was\":{\"x\":9,\"y\":\"X'00'\"}}\n"
                  "{\"table\":\"a \\\"b\",\"was\":{\"x\":10,\"y\":\"X'00'\"}}\n"
                  "{\"table\":\"a \\\"b\",\"is\":{\"x\":19,\"y\":\"X'00'\"}}\n"
                  "{\"table\":\"a \\\"b\",\"is\":{\"x\":20,\"y\":\"X'00'\"}}\n"
                  "{\"table\":\"free\",\"is\":{\"v\":1.5}}\n"
                  "{\"table\":\"k\",\"was\":{\"name\":\"gone\",\"n\":1}}\n"
                  "{\"table\":\"k\",\"was\":{\"name\":\"more\",\"n\":1},"
                  "\"is\":{\"name\":\"more\",\"n\":2}}\n"
                  "{\"table\":\"log\",\"is\":{\"v\":1.5}}\n"
                  "{\"table\":\"log\",\"is\":{\"v\":1}}\n");
    ledger_close(scratch);
    assert_int_equal(ask_integer(&place, "SELECT sum(n) FROM k"), 4);
    ledger_close(owner);
}

static void a_column_that_rows_forbid_is_found_without_them(void **state)
{
    static const struct user_sql_text WITHOUT_DEFAULT = {
        .file = "p.sql", .text = "CREATE TABLE t (a INT, b INT NOT NULL)"};
    static const struct user_sql_text WITH_DEFAULT = {
        .file = "p.sql", .text = "CREATE TABLE t (a INT, b INT NOT NULL DEFAULT 0)"};
    struct ledger *scratch;
    struct user_sql *user_sql = NULL;
    struct err err = {0};

    (void)state;
    tell(&place, "CREATE TABLE t (a INT); INSERT INTO t VALUES (1), (2)");
    scratch = must_copy(place.path, false);
    assert_false(user_sql_open(scratch, &WITHOUT_DEFAULT, 0, &user_sql, &err));
    assert_non_null(strstr(err.text, "the table t can't get this column"));
    must(user_sql_open(scratch, &WITH_DEFAULT, 0, &user_sql, &err));
    assert_prints(scratch, ledger_scratch_print_events,
                  "# p.sql: the table t got the column b INT NOT NULL DEFAULT 0; older "
                  "rows have only its default\n");
    user_sql_close(user_sql);
    ledger_close(scratch);
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM pragma_table_info('t')"), 1);
}

static void a_ledger_may_be_older_or_missing(void **state)
{
    struct place odd;

    (void)state;
    tell(&place, "CREATE TABLE t (a INT); INSERT INTO t VALUES (1)");
    make_older(&place, 4);
    tell(&place, "CREATE TABLE t (a INT); INSERT INTO t VALUES (1)");
    snprintf(odd.path, sizeof(odd.path), "%.60s/a b%%20?#.db", place.directory);
    assert_int_equal(rename(place.path, odd.path), 0);
    for (int i = 0; i < 2; i++) {
        struct ledger *scratch = must_copy(i == 0 ? odd.path : place.path, true);

        run(scratch,
            "CREATE TABLE IF NOT EXISTS t (a INT); INSERT INTO t SELECT 1 + count(*) FROM t");
        assert_prints(scratch, ledger_scratch_print_rows,
                      i == 0 ? "{\"table\":\"t\",\"is\":{\"a\":2}}\n"
                             : "{\"table\":\"t\",\"is\":{\"a\":1}}\n");
        ledger_close(scratch);
    }
}

static void what_is_no_ledger_of_the_job_is_refused(void **state)
{
    struct place other;
    struct ledger *scratch = NULL;
    struct err err = {0};

    (void)state;
    assert_false(ledger_scratch_open(place.path, "another", true, &scratch, &err));
    assert_int_equal(err.kind, ERR_SETTINGS);
    snprintf(other.path, sizeof(other.path), "%.60s/other.db", place.directory);
    tell(&other, "CREATE TABLE t (a)");
    assert_false(ledger_scratch_open(other.path, "job", true, &scratch, &err));
    assert_int_equal(err.kind, ERR_LEDGER);
    assert_non_null(strstr(err.text, "not a ledger"));
    assert_false(ledger_scratch_open(place.directory, "job", true, &scratch, &err));
    assert_int_equal(err.kind, ERR_LEDGER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(changed_rows_are_told_and_the_ledger_stays, setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(a_column_that_rows_forbid_is_found_without_them, setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(a_ledger_may_be_older_or_missing, setup, place_teardown),
        cmocka_unit_test_setup_teardown(what_is_no_ledger_of_the_job_is_refused, setup,
                                        place_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
