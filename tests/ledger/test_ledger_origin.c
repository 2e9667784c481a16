/* Which release's results a ledger and its tables get. Each question goes to a scratch ledger and
 * to a reader before the file is upgraded, to its owner, and to a scratch ledger afterwards. */
#include "support_ledger.h"
#include "support_user_sql.h"

#include "ledger/ledger_origin.h"
#include "ledger/ledger_scratch.h"
#include "ledger/ledger_state.h"
#include "sql/filled_tables.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define TABLES                                                                                     \
    "CREATE TABLE t (id TEXT PRIMARY KEY, n INT); INSERT INTO t VALUES ('1', 1);"                  \
    "CREATE TABLE \"a \"\"b\" (v); CREATE VIRTUAL TABLE words USING fts5(v);"
#define ANSWERS                                                                                    \
    "INSERT INTO oncesink_schema VALUES ('postgresql', 'public.orders', 'id TEXT', 1), "           \
    "('http://registry', 't', '{}', 1);"

static void leave_ledger(int schema, const char *sql)
{
    ledger_close(must_open(&place));
    make_older(&place, schema);
    tell(&place, sql);
}

static struct ledger *must_copy(void)
{
    struct ledger *scratch = NULL;
    struct err err = {0};

    must(ledger_scratch_open(place.path, "job", false, &scratch, &err));
    return scratch;
}

/* Closes the ledger. */
static void assert_answers(struct ledger *ledger, const char *expected)
{
    static const char *const ORIGINS[] = {
        [ORIGIN_TODAY] = "today", [ORIGIN_0_3] = "0.3", [ORIGIN_0_2] = "0.2"};
    static const char *const NAMES[] = {"T", "a \"b", "Words", "u", "public.orders"};
    enum ledger_origin origin;
    enum ledger_origin of_table;
    struct err err = {0};
    char text[200];
    int size;

    must(ledger_origin(ledger, &origin, &err));
    size = snprintf(text, sizeof(text), "%s from %d:", ORIGINS[origin],
                    (int)ledger_identity(ledger)->upgraded_from);
    for (size_t i = 0; i < 2 * sizeof(NAMES) / sizeof(NAMES[0]); i++) {
        must(ledger_origin_of_table(ledger, NAMES[i / 2], i % 2 == 1, &of_table, &err));
        if (of_table != ORIGIN_TODAY) {
            assert_int_equal(of_table, origin);
            size += snprintf(text + size, sizeof(text) - (size_t)size, " %s%s",
                             i % 2 == 1 ? "db." : "", NAMES[i / 2]);
        }
    }
    assert_string_equal(text, expected);
    ledger_close(ledger);
}

/* `expected`: the origin, upgraded_from, and the tables that have that origin. */
static void assert_origins(const char *expected)
{
    struct ledger *reader = NULL;
    struct err err = {0};

    assert_answers(must_copy(), expected);
    must(ledger_open_to_read(place.path, &reader, &err));
    assert_answers(reader, expected);
    assert_answers(must_open(&place), expected);
    assert_answers(must_copy(), expected);
}

static void a_new_ledger_and_its_tables_are_todays(void **state)
{
    (void)state;
    assert_answers(must_copy(), "today from 0:");
    ledger_close(must_open(&place));
    tell(&place, TABLES ANSWERS);
    assert_origins("today from 0:");
}

static void the_first_release_counts_as_0_2(void **state)
{
    (void)state;
    leave_ledger(3, "CREATE TABLE t (v)");
    assert_origins("0.2 from 3: T");
}

static void a_table_that_is_made_later_is_todays(void **state)
{
    (void)state;
    leave_ledger(12, TABLES);
    assert_origins("0.2 from 12: T a \"b Words");
    tell(&place, "CREATE TABLE u (v);" ANSWERS);
    assert_origins("0.2 from 12: T a \"b Words");
}

static void release_0_3_has_tables_in_the_database_too(void **state)
{
    (void)state;
    leave_ledger(19, TABLES ANSWERS);
    assert_origins("0.3 from 0: T a \"b Words db.public.orders");
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM oncesink_schema"), 2);
}

static void the_release_that_worked_with_the_ledger_last_counts(void **state)
{
    (void)state;
    leave_ledger(19, TABLES "UPDATE oncesink_ledger SET upgraded_from = 12");
    assert_origins("0.3 from 12: T a \"b Words");
}

static void a_table_that_a_person_makes_again_is_todays(void **state)
{
    (void)state;
    leave_ledger(12, TABLES);
    ledger_close(must_open(&place));
    tell(&place, "DROP TABLE t; CREATE TABLE t (id TEXT PRIMARY KEY, n INT)");
    assert_origins("0.2 from 12: a \"b Words");
}

static void a_table_keeps_its_origin_while_it_keeps_its_rows(void **state)
{
    (void)state;
    leave_ledger(12, TABLES);
    ledger_close(must_open(&place));
    tell(&place, "ALTER TABLE t ADD COLUMN more; ALTER TABLE t DROP COLUMN n;"
                 "ALTER TABLE t RENAME COLUMN more TO m; ALTER TABLE t RENAME TO u; VACUUM");
    assert_origins("0.2 from 12: a \"b Words u");
}

static void a_table_that_is_filled_anew_is_todays(void **state)
{
    static const struct user_sql_text TEXT = {
        .file = "p.sql", .text = "INSERT INTO t (id) SELECT v FROM \"a \"\"b\""};
    struct filled_tables tables = {0};
    struct ledger *ledger;
    struct ledger *scratch;
    struct err err = {0};

    (void)state;
    leave_ledger(19, TABLES ANSWERS);
    ledger = must_open(&place);
    scratch = must_copy();
    tables = find_filled(ledger, scratch, &TEXT);
    must(ledger_begin(ledger, &err));
    must(filled_tables_empty(ledger, &tables, &err));
    must(ledger_origin_forget(ledger, "WORDS", false, &err));
    must(ledger_origin_forget(ledger, "public.orders", true, &err));
    must(ledger_origin_forget(ledger, "a \"b", true, &err));
    must(ledger_commit(ledger, &err));
    filled_tables_deinit(&tables);
    ledger_close(scratch);
    ledger_close(ledger);
    assert_origins("0.3 from 0: a \"b");
}

/* Closes the ledger. */
static void assert_state(struct ledger *ledger, const char *kind, const char *name,
                         const char *expected)
{
    struct err err = {0};
    char *value = NULL;

    must(ledger_state_find(ledger, kind, name, &value, &err));
    assert_string_equal(value == NULL ? "none" : value, expected);
    free(value);
    ledger_close(ledger);
}

static void what_0_5_has_learned_outlasts_a_cleared_cache(void **state)
{
    static const char *const ROWS[][3] = {{"source", "t", "1"},
                                          {"deletes", "t", "2"},
                                          {"alter", "t", "3"},
                                          {"http://registry", "t", "none"},
                                          {STATE_UPGRADED_FROM, "", "22"}};
    enum { ROW_COUNT = sizeof(ROWS) / sizeof(ROWS[0]) };

    (void)state;
    assert_state(must_open(&place), STATE_UPGRADED_FROM, "", "none");
    leave_ledger(22, ANSWERS "INSERT INTO oncesink_schema VALUES ('source', 't', '1', 1), "
                             "('deletes', 't', '2', 1), ('alter', 't', '3', 1)");
    for (size_t i = 0; i < ROW_COUNT; i++) {
        assert_state(must_copy(), ROWS[i][0], ROWS[i][1], ROWS[i][2]);
    }
    ledger_close(must_open(&place));
    tell(&place, "DELETE FROM oncesink_schema");
    for (size_t i = 0; i < ROW_COUNT; i++) {
        assert_state(must_copy(), ROWS[i][0], ROWS[i][1], ROWS[i][2]);
        assert_state(must_open(&place), ROWS[i][0], ROWS[i][1], ROWS[i][2]);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, place_setup, place_teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_new_ledger_and_its_tables_are_todays),
        TEST(the_first_release_counts_as_0_2),
        TEST(a_table_that_is_made_later_is_todays),
        TEST(release_0_3_has_tables_in_the_database_too),
        TEST(the_release_that_worked_with_the_ledger_last_counts),
        TEST(a_table_that_a_person_makes_again_is_todays),
        TEST(a_table_keeps_its_origin_while_it_keeps_its_rows),
        TEST(a_table_that_is_filled_anew_is_todays),
        TEST(what_0_5_has_learned_outlasts_a_cleared_cache),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
