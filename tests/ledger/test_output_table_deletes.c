/* oncesink-tables(7), "Deletes", "Soft deletes" and "Duplicates", for a table of the ledger. */
#include "support_scene.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define PLAIN         "(id INT PRIMARY KEY, a)"
#define IGNORE        .settings.deletes = TABLE_DELETES_IGNORE
#define MARK          .settings.deletes = TABLE_DELETES_MARK
#define MARK_IN(name) MARK, .settings.deleted_column = (char *)(name)
#define FIRST         .settings.upsert = TABLE_UPSERT_IGNORE

/* The key 1 becomes 2. */
#define LARGE    "'__debezium_unavailable_value'"
#define GOES     "{'id':1} " DELETE("{}") " __debezium.newkey={'id':2}"
#define COMES(a) "{'id':2} " INSERT("{'a':" a "}") " __debezium.oldkey={'id':1}"

static void ignored_deletes_and_truncates_leave_all_rows(void **state)
{
    (void)state;
    PLAY(PLAIN, IGNORE, .records = {"1 {'a':1}", "1 -", "- -", "1 {'a':2,'__deleted':'true'}"},
         .rows = "1|1");
    PLAY(PLAIN, IGNORE, .settings.key = TABLE_KEY_KEY, .has_partitions = true,
         .records = {"1 {'a':1}", "1 " DELETE("{}"), "{'x':1} -", "- " TRUNCATE}, .rows = "1|1");
    PLAY("(a)", IGNORE, .settings.key = TABLE_KEY_KEY,
         .records = {"- " INSERT("{'a':1}"), "- " UPDATE("{'a':1}", "{'a':2}"),
                     "- " DELETE("{'a':2}")},
         .rows = "2");
    PLAY("(a)", IGNORE, .settings.key = TABLE_KEY_NONE,
         .records = {"1 {'a':1}", "1 -", GOES, "- " TRUNCATE}, .rows = "1");
}

static void a_new_key_never_takes_the_values_of_a_row_whose_delete_was_ignored(void **state)
{
    (void)state;
    PLAY(PLAIN, IGNORE, .records = {"1 {'a':1}", "2 {'a':2}", "2 -", GOES, GOES, COMES(LARGE)},
         .rows = "2|1");
    PLAY(PLAIN, IGNORE, .has_partitions = true, .is_one_by_one = true,
         .records = {"1 {'a':1}", "2 {'a':2}", "2 -", GOES, COMES(LARGE)}, .rows = "2|2",
         .refused = "left out this large value");
}

static void a_delete_sets_the_named_column(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, a, x INT)", MARK_IN("x"),
         .records = {"1 {'a':1}", "2 {'a':2}", "- " TRUNCATE, "2 {'a':3}"}, .rows = "1|1|1; 2|3|0");
    PLAY("(id INT PRIMARY KEY, a, __deleted TEXT)", MARK_IN("__deleted"),
         .records = {"1 {'a':1,'__deleted':'false'}", "2 {'a':2}",
                     "2 {'a':null,'__deleted':'true'}", GOES, COMES(LARGE)},
         .rows = "1|1|'true'; 2|1|'false'");
    PLAY("(a, x TEXT)", MARK_IN("x"), .settings.key = TABLE_KEY_KEY,
         .records = {"- " INSERT("{'a':1}"), "- " INSERT("{'a':1}"), "- " DELETE("{'a':1}"),
                     "- " DELETE("{'a':1}")},
         .rows = "1|'true'; 1|'true'");
    PLAY("(a, __deleted)", MARK_IN("__deleted"), .settings.key = TABLE_KEY_NONE,
         .records = {"1 {'a':1}", "1 {'a':2,'__deleted':'true'}"}, .rows = "1|'false'; 2|'true'");
}

static void a_missing_column_is_added_before_the_first_delete(void **state)
{
    (void)state;
    PLAY(PLAIN, MARK, .settings.create_columns = true,
         .before = "INSERT INTO t VALUES (1, 1), (2, 2)", .records = {"1 -"},
         .rows = "1|1|1; 2|2|0");
    PLAY(NULL, MARK, .settings.create_tables = true, .records = {"{'id':1} {'id':1}", "{'id':1} -"},
         .query = "SELECT id, kafka_deleted FROM t", .rows = "1|1");
}

static void the_first_record_of_a_key_stays_until_it_is_deleted(void **state)
{
    (void)state;
    PLAY(PLAIN, FIRST,
         .records = {"1 {'a':1}", "1 {'a':2}", "1 {}", "2 {'a':3}", "2 -", "2 {'a':4}"},
         .rows = "1|1; 2|4");
    PLAY("(id INT PRIMARY KEY, a, b)", FIRST,
         .records = {"1 {'a':1,'b':1}", "1 " UPDATE("null", "{'a':2,'b':" LARGE "}")},
         .rows = "1|1|1");
    PLAY(PLAIN, FIRST, .records = {"1 {'a':1}", GOES, COMES("2")}, .rows = "2|2");
    PLAY("(a)", FIRST, .records = {"1 {'a':1}", "1 {'a':2}"}, .rows = "",
         .refused = "would leave no duplicate out");
}

static void a_table_that_does_not_suit_the_settings_stops_the_job(void **state)
{
    (void)state;
    PLAY(PLAIN, MARK, .records = {"1 -"}, .rows = "", .refused = "has no column kafka_deleted");
    PLAY(PLAIN, MARK_IN("A"), .settings.create_columns = true, .records = {"1 -"}, .rows = "",
         .refused = "other capitals");
    PLAY(PLAIN, MARK_IN("id"), .records = {"1 -"}, .rows = "", .refused = "in the primary key");
    PLAY("(a, x REAL)", MARK_IN("x"), .records = {"1 -"}, .rows = "", .refused = "no boolean");
    PLAY("(a, kafka_offset)", MARK_IN("kafka_offset"), .records = {"1 -"}, .rows = "",
         .refused = "something else");
    PLAY("(a, kafka_deleted)", MARK_IN("a"), .records = {"1 -"}, .rows = "",
         .refused = "asks for soft deletes");
    PLAY("(a, kafka_deleted)", IGNORE, .records = {"1 -"}, .rows = "",
         .refused = "asks for soft deletes");
    PLAY("(a, kafka_deleted)", FIRST, .records = {"1 -"}, .rows = "",
         .refused = "asks for soft deletes");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ignored_deletes_and_truncates_leave_all_rows),
        cmocka_unit_test(a_new_key_never_takes_the_values_of_a_row_whose_delete_was_ignored),
        cmocka_unit_test(a_delete_sets_the_named_column),
        cmocka_unit_test(a_missing_column_is_added_before_the_first_delete),
        cmocka_unit_test(the_first_record_of_a_key_stays_until_it_is_deleted),
        cmocka_unit_test(a_table_that_does_not_suit_the_settings_stops_the_job),
    };

    return cmocka_run_group_tests(tests, started_setup, started_teardown);
}
