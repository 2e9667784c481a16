/* Which form the upgrade gives each table. Each question goes to a scratch ledger and to a reader
 * before the file is upgraded, to its owner, and to a scratch ledger afterwards. */
#include "support_fault_vfs.h"
#include "support_ledger.h"
#include "support_user_sql.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "ledger/ledger_form.h"
#include "ledger/ledger_scratch.h"
#include "ledger/ledger_state.h"
#include "ledger/upgrade.h"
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

/* What releases 0.4 to 0.8 have noted of these tables. A person has renamed the first one since. */
#define ORIGIN_TRIGGER(name, table)                                                                \
    "CREATE TRIGGER oncesink_origin_" name " AFTER UPDATE OF oncesink_origin ON " table            \
    " BEGIN SELECT 'This table is from an earlier release'; END;"
#define NOTED(origin)                                                                              \
    TABLES ANSWERS ORIGIN_TRIGGER(                                                                 \
        "u", "t") "CREATE TABLE u (v);"                                                            \
                  "INSERT INTO oncesink_old_table VALUES (0, 'words'), (1, 'public.orders');"      \
                  "UPDATE oncesink_ledger SET origin = " origin ";"
#define WITHOUT_0_4 "INSERT INTO oncesink_old_table VALUES (1, 'without 0.4');"

enum {
    NOT_0_4 = FORM_RAW_VALUES | FORM_PARSED_KEY | FORM_DELETED_FIELD,
    OF_0_2 = FORM_KEEPS_ENVELOPE | FORM_WHOLE_KEY | FORM_SHORT_NUMBERS | FORM_UNTYPED |
        FORM_RAW_TIMES | FORM_OWN_IDENTITY,
    OF_0_3 = FORM_RAW_KEYS | FORM_RAW_TIMES | FORM_OWN_IDENTITY,
};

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

/* The tables of `expected` have that form, and the others none. Closes the ledger. */
static void assert_answers(struct ledger *ledger, unsigned form, const char *expected)
{
    static const char *const NAMES[] = {"T", "a \"b",         "Words",
                                        "u", "public.orders", "PUBLIC.orders"};
    struct buffer text = {0};
    struct err err = {0};

    for (size_t i = 0; i < 2 * sizeof(NAMES) / sizeof(NAMES[0]); i++) {
        unsigned found;

        must(ledger_form_find(ledger, NAMES[i / 2], i % 2 == 1, &found, &err));
        if (found != 0) {
            assert_int_equal(found, form);
            strbuf_list(&text, " ", "%s%s", i % 2 == 1 ? "db." : "", NAMES[i / 2]);
        }
    }
    assert_string_equal(strbuf_text(&text), expected);
    buffer_deinit(&text);
    ledger_close(ledger);
}

static void assert_forms(unsigned form, const char *expected)
{
    struct ledger *reader = NULL;
    struct err err = {0};

    assert_answers(must_copy(), form, expected);
    must(ledger_open_to_read(place.path, &reader, &err));
    assert_answers(reader, form, expected);
    assert_answers(must_open(&place), form, expected);
    assert_answers(must_copy(), form, expected);
    assert_int_equal(
        ask_integer(&place, "SELECT count(*) FROM sqlite_schema WHERE name GLOB '*_origin_*'"), 0);
}

static void the_tables_of_a_new_ledger_have_no_form(void **state)
{
    (void)state;
    assert_answers(must_copy(), 0, "");
    ledger_close(must_open(&place));
    tell(&place, TABLES ANSWERS);
    assert_forms(0, "");
}

static void nor_have_those_that_0_4_or_a_later_release_has_begun(void **state)
{
    (void)state;
    leave_ledger(22, TABLES ANSWERS);
    assert_forms(0, "");
}

static void the_first_release_counts_as_0_2(void **state)
{
    (void)state;
    leave_ledger(3, "CREATE TABLE t (v)");
    assert_forms(OF_0_2 | NOT_0_4, "T");
}

static void a_table_that_is_made_later_has_no_form(void **state)
{
    (void)state;
    leave_ledger(12, TABLES);
    assert_forms(OF_0_2 | NOT_0_4, "T a \"b Words");
    tell(&place, "CREATE TABLE u (v);" ANSWERS);
    assert_forms(OF_0_2 | NOT_0_4, "T a \"b Words");
}

static void release_0_3_has_tables_in_the_database_too(void **state)
{
    (void)state;
    leave_ledger(19, TABLES ANSWERS);
    assert_forms(OF_0_3 | NOT_0_4, "T a \"b Words db.public.orders");
}

static void the_release_that_worked_with_the_ledger_last_counts(void **state)
{
    (void)state;
    leave_ledger(19, TABLES "UPDATE oncesink_ledger SET upgraded_from = 12");
    assert_forms(OF_0_3 | NOT_0_4 | FORM_MIXED_KEYS, "T a \"b Words");
}

static void what_later_releases_have_noted_becomes_a_form(void **state)
{
    static const struct {
        int schema;
        unsigned form;
        const char *sql;
    } CASES[] = {
        {22, OF_0_3, NOTED("19")},
        {22, OF_0_2, NOTED("12, upgraded_from = 12")},
        {28, OF_0_3 | NOT_0_4, NOTED("19") WITHOUT_0_4},
        {28, OF_0_2 | NOT_0_4, NOTED("3, upgraded_from = 3") WITHOUT_0_4},
        {28, OF_0_3 | FORM_MIXED_KEYS, NOTED("19, upgraded_from = 12")},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        place_remove(&place);
        place_make(&place);
        leave_ledger(CASES[i].schema, CASES[i].sql);
        assert_forms(CASES[i].form, "T Words db.public.orders");
    }
}

static void a_broken_view_of_the_user_does_not_stop_the_upgrade(void **state)
{
    (void)state;
    leave_ledger(28, NOTED("19") "CREATE VIEW broken AS SELECT * FROM gone");
    assert_answers(must_open(&place), OF_0_3, "T Words db.public.orders");
}

/* From the Nth call on, none reaches the disk: for the files that is a kill. */
static void a_kill_during_the_upgrade_leaves_each_table_its_form(void **state)
{
    static const struct {
        int schema;
        const char *sql, *tables;
    } CASES[] = {
        {19, TABLES ANSWERS, "T a \"b Words db.public.orders"},
        {28, NOTED("19") WITHOUT_0_4, "T Words db.public.orders"},
    };
    const struct ledger_options options = {.path = place.path, .job = "job"};
    char command[256];

    (void)state;
    fault_vfs_install();
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        unsigned before = 0; /* kills that left the old schema */
        bool is_hit = true;

        place_remove(&place);
        place_make(&place);
        leave_ledger(CASES[i].schema, CASES[i].sql);
        snprintf(command, sizeof(command), "cd %s && cp job.db old.db", place.directory);
        assert_int_equal(system(command), 0); /* NOLINT(*-env33-c,*-command-processor) */
        snprintf(command, sizeof(command), "cd %s && rm job.db* && cp old.db job.db",
                 place.directory);
        for (unsigned nth = 1; is_hit; nth++) {
            struct ledger *ledger = NULL;
            struct err err = {0};

            assert_int_equal(system(command), 0); /* NOLINT(*-env33-c,*-command-processor) */
            fault_vfs_arm(&(struct fault_plan){.calls = FAULT_WRITE | FAULT_SYNC | FAULT_TRUNCATE,
                                               .kind = FAULT_TORN,
                                               .nth = nth,
                                               .lasting = true});
            if (ledger_open(&options, &ledger, &err)) {
                ledger_close(ledger);
            }
            is_hit = fault_vfs_disarm();
            before += ask_integer(&place, "PRAGMA user_version") == CASES[i].schema;
            assert_answers(must_open(&place), OF_0_3 | NOT_0_4, CASES[i].tables);
            assert_int_equal(ask_integer(&place, "SELECT n FROM t WHERE id = '1'"), 1);
        }
        assert_true(before > 10);
    }
    fault_vfs_remove();
}

static void a_table_that_a_person_makes_again_has_no_form(void **state)
{
    (void)state;
    leave_ledger(12, TABLES);
    ledger_close(must_open(&place));
    tell(&place, "DROP TABLE t; CREATE TABLE t (id TEXT PRIMARY KEY, n INT)");
    assert_forms(OF_0_2 | NOT_0_4, "a \"b Words");
}

static void a_table_keeps_its_form_while_it_keeps_its_rows(void **state)
{
    (void)state;
    leave_ledger(12, TABLES);
    ledger_close(must_open(&place));
    tell(&place, "ALTER TABLE t ADD COLUMN more; ALTER TABLE t DROP COLUMN n;"
                 "ALTER TABLE t RENAME COLUMN more TO m; ALTER TABLE t RENAME TO u; VACUUM");
    assert_forms(OF_0_2 | NOT_0_4, "a \"b Words u");
}

static void an_unknown_form_is_never_taken_for_none(void **state)
{
    struct ledger *ledger = must_open(&place);
    struct err err = {0};
    unsigned form;

    (void)state;
    tell(&place, "INSERT INTO oncesink_state VALUES ('database_form', 't', 'raw-keys raw', 0)");
    assert_false(ledger_form_find(ledger, "t", true, &form, &err));
    assert_true(ledger_is_damaged(&err));
    ledger_close(ledger);
}

static void the_jobs_row_of_each_release_gives_a_rebuilt_ledger_its_forms(void **state)
{
    static const struct {
        const char *item;
        unsigned form;
    } CASES[] = {
        {"{}", OF_0_3 | NOT_0_4},
        {"{\"began\":0,\"old_tables\":[\"public.orders\"]}", OF_0_3},
        {"{\"began\":0,\"old_tables\":[\"without 0.4\",\"public.orders\"]}", OF_0_3 | NOT_0_4},
        {"{\"began\":0,\"old_tables\":[]}", 0},
        {"{\"began\":0,\"forms\":{\"public.orders\":\"raw-keys\"}}", FORM_RAW_KEYS},
        {"{\"began\":0,\"forms\":{}}", 0},
    };
    struct strlist tables = {0};
    struct err err = {0};
    char *forms;

    (void)state;
    strlist_add(&tables, mem_text("public.orders"));
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct ledger *ledger = must_copy();

        must(upgrade_job_row(CASES[i].item, &tables, &forms, &err));
        must(ledger_begin(ledger, &err));
        must(ledger_form_import(ledger, forms, &err));
        must(ledger_commit(ledger, &err));
        assert_answers(ledger, CASES[i].form, CASES[i].form != 0 ? "db.public.orders" : "");
        free(forms);
    }
    assert_false(upgrade_job_row("{\"began\":0}", &tables, &forms, &err));
    strlist_deinit(&tables);
}

static void a_table_that_is_filled_anew_loses_its_form(void **state)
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
    must(ledger_form_forget(ledger, "WORDS", false, &err));
    must(ledger_form_forget(ledger, "public.orders", true, &err));
    must(ledger_form_forget(ledger, "a \"b", true, &err));
    must(ledger_commit(ledger, &err));
    filled_tables_deinit(&tables);
    ledger_close(scratch);
    ledger_close(ledger);
    assert_forms(OF_0_3 | NOT_0_4, "a \"b");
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
                                          {STATE_PARTITIONED_KEY, "", "primary"},
                                          {"patterns", "", "undecided"}};
    enum { ROW_COUNT = sizeof(ROWS) / sizeof(ROWS[0]) };

    (void)state;
    assert_state(must_open(&place), STATE_PARTITIONED_KEY, "", "none");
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
        TEST(the_tables_of_a_new_ledger_have_no_form),
        TEST(nor_have_those_that_0_4_or_a_later_release_has_begun),
        TEST(the_first_release_counts_as_0_2),
        TEST(a_table_that_is_made_later_has_no_form),
        TEST(release_0_3_has_tables_in_the_database_too),
        TEST(the_release_that_worked_with_the_ledger_last_counts),
        TEST(what_later_releases_have_noted_becomes_a_form),
        TEST(a_broken_view_of_the_user_does_not_stop_the_upgrade),
        TEST(a_kill_during_the_upgrade_leaves_each_table_its_form),
        TEST(a_table_that_a_person_makes_again_has_no_form),
        TEST(a_table_keeps_its_form_while_it_keeps_its_rows),
        TEST(an_unknown_form_is_never_taken_for_none),
        TEST(the_jobs_row_of_each_release_gives_a_rebuilt_ledger_its_forms),
        TEST(a_table_that_is_filled_anew_loses_its_form),
        TEST(what_0_5_has_learned_outlasts_a_cleared_cache),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
