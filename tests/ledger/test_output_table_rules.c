/* oncesink-tables(7), "Which row" and "Columns", and oncesink-debezium(7), for the ledger. */
#include "support_scene.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define LARGE "'__debezium_unavailable_value'"

/* ---- output.table.key ---- */

static void auto_takes_the_key_only_while_the_value_agrees(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, a)", .records = {"42 {'id':1,'a':1}", "42 {'id':2,'a':2}"},
         .rows = "", .refused = "key differs from its value's field for the column id");
    PLAY("(id INT PRIMARY KEY, a)",
         .records = {"{'id':42} {'id':1,'a':1}", "{'id':42} {'id':2,'a':2}"}, .rows = "",
         .refused = "set: output.table.key = value");
    PLAY("(id INT PRIMARY KEY, a)", .settings.key = TABLE_KEY_VALUE,
         .records = {"42 {'id':1,'a':1}", "42 {'id':2,'a':2}"}, .rows = "1|1; 2|2");
    PLAY("(id TEXT PRIMARY KEY, a)", .records = {"{'id':null} {'a':1}"}, .rows = "",
         .refused = "id: null in the record's key");
    PLAY("(id INT PRIMARY KEY, a)", .records = {"{'id':1} {'id':1.0,'a':1}"}, .rows = "1|1");
    PLAY("(id INT PRIMARY KEY, a)", .records = {"42 {'id':42,'a':1}"}, .rows = "42|1");
    PLAY("(id INT PRIMARY KEY, a)", .settings.key = TABLE_KEY_KEY, .records = {"42 {'id':1,'a':1}"},
         .rows = "42|1");
}

#define EVENTS "1 " INSERT("{'a':1}"), "1 " UPDATE("null", "{'a':2}"), "1 " DELETE("{'a':2}")

static void auto_makes_no_new_row_of_an_update_or_a_delete(void **state)
{
    (void)state;
    PLAY("(a)", .is_one_by_one = true, .records = {EVENTS}, .rows = "1",
         .refused = "would become a new row");
    PLAY("(id INT UNIQUE, a)",
         .records = {"{'id':1} " INSERT("{'a':1}"), "{'id':2} " INSERT("{'a':1}"),
                     "{'id':1} " UPDATE("null", "{'a':2}"), "{'id':2} " DELETE("{}"), "{'id':2} -"},
         .rows = "1|2");
    PLAY("(a)", .settings.key = TABLE_KEY_NONE, .records = {EVENTS}, .rows = "NULL; 1; 2");
    PLAY("(op TEXT NOT NULL)", .settings.exclude = "a", .records = {EVENTS},
         .rows = "'c'; 'd'; 'u'");
}

static void key_finds_the_unique_index_of_the_keys_fields(void **state)
{
    (void)state;
    PLAY("(n INTEGER PRIMARY KEY, mail TEXT UNIQUE, a)", .settings.key = TABLE_KEY_KEY,
         .records = {"{'mail':'x'} {'a':1}", "{'mail':'y'} {'a':2}", "{'mail':'z'} {'a':3}",
                     "{'mail':'x'} {'a':4}", "{'mail':'y'} -"},
         .rows = "1|'x'|4; 3|'z'|3");
    PLAY("(id INT UNIQUE, a)", .settings.key = TABLE_KEY_KEY, .records = {"1 {'a':1}", "1 {'a':2}"},
         .rows = "1|2");
    PLAY("(id INT, a)", .settings.key = TABLE_KEY_KEY, .records = {"1 {'a':1}"}, .rows = "",
         .refused = "no unique index of the key's fields");
}

static void a_key_with_more_fields_than_the_tables_is_refused(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, a)", .settings.key = TABLE_KEY_KEY, .is_one_by_one = true,
         .records = {"{'id':1} {'a':1}", "{'id':1,'n':2} {'a':2}"}, .rows = "1|1",
         .refused = "has the field n, which the table's key lacks");
    PLAY("(id TEXT PRIMARY KEY, a)", .settings.key = TABLE_KEY_KEY, .is_one_by_one = true,
         .records = {"{'id':'x'} {'a':1}", "{'renamed':'x'} {'a':2}"}, .rows = "'x'|1",
         .refused = "has the field renamed");
    PLAY("(kafka_key TEXT PRIMARY KEY, a)", .settings.key = TABLE_KEY_KEY,
         .records = {"{'id':1} {'a':1}"}, .rows = "'{'id':1}'|1");
    PLAY("(id INT PRIMARY KEY, a)", .records = {"{'id':1,'n':1} {'a':1}", "{'id':1,'n':2} {'a':2}"},
         .rows = "", .refused = "output.table.key.fields = orders.id");
    PLAY("(id INT PRIMARY KEY, a)", .settings.key = TABLE_KEY_KEY,
         .settings.key_fields = (char *)"orders.id",
         .records = {"{'id':1,'n':1} {'a':1}", "{'id':1,'n':2} {'a':2}"}, .rows = "1|2");
    PLAY("(k TEXT PRIMARY KEY, a)", .records = {"{'id':1,'n':1} {'a':1}"},
         .rows = "'{'id':1,'n':1}'|1");
}

static void a_copys_columns_get_nothing_but_fields_in_silence(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, a, op)", .settings.key = TABLE_KEY_KEY,
         .records = {"1 " INSERT("{'a':1}")}, .rows = "1|1|NULL");
    PLAY("(id INT PRIMARY KEY, a, ts_ms)", .settings.key = TABLE_KEY_KEY,
         .settings.version = (char *)"ts_ms", .records = {"1 {'op':'c','after':{'a':1},'ts_ms':7}"},
         .rows = "1|1|7");
    PLAY("(a, kafka_offset)", .records = {"- {'a':1,'kafka_offset':777}"}, .rows = "",
         .refused = "output.table.exclude = t.$.kafka_offset");
    PLAY("(a, kafka_offset)", .settings.exclude = "t.kafka_offset",
         .records = {"- {'a':1,'kafka_offset':777}"}, .rows = "1|10");
}

static void an_event_without_a_key_means_one_row_that_equals_its_before(void **state)
{
    (void)state;
    PLAY("(a, b)", .settings.key = TABLE_KEY_KEY,
         .records = {"- " INSERT("{'a':1,'b':null}"), "- " INSERT("{'a':1,'b':null}"),
                     "- " INSERT("{'a':1,'b':null}"), "- " DELETE("{'a':1,'b':null}"), "- -",
                     "- " UPDATE("{'a':1,'b':null}", "{'a':2,'b':'x'}")},
         .rows = "1|NULL; 2|'x'");
    PLAY("(a)", .settings.key = TABLE_KEY_KEY,
         .records = {"- " INSERT("{'a':1}"), "- " UPDATE("{'a':7}", "{'a':2}")}, .rows = "1",
         .refused = "no row that equals");
    PLAY("(a)", .settings.key = TABLE_KEY_KEY,
         .records = {"- " INSERT("{'a':1}"), "- " UPDATE("null", "{'a':2}")}, .rows = "1",
         .refused = "REPLICA IDENTITY FULL");
}

static void value_finds_the_row_by_the_values_fields(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, a)", .settings.key = TABLE_KEY_VALUE,
         .records = {"42 {'id':1,'a':1}", "42 {'id':2,'a':2}", "- {'id':1,'a':3}", "42 {'a':4}"},
         .rows = "1|3; 2|2", .refused = "-42 id: missing");
    PLAY("(id INT UNIQUE, a)", .settings.key = TABLE_KEY_VALUE,
         .records = {"- {'id':1,'a':1}", "- " UPDATE("{'id':1}", "{'id':2,'a':2}"),
                     "- {'id':3,'a':3}", "- " DELETE("{'id':3}")},
         .rows = "2|2");
    PLAY("(id INT UNIQUE, a UNIQUE)", .settings.key = TABLE_KEY_VALUE,
         .records = {"- {'id':1,'a':1}"}, .rows = "", .refused = "or one unique index");
}

static void none_lets_the_database_number_the_rows(void **state)
{
    (void)state;
    PLAY("(id INTEGER PRIMARY KEY, a)", .settings.key = TABLE_KEY_NONE,
         .records = {"7 {'id':9,'a':1}", "7 {'id':9,'a':2}"}, .rows = "1|1; 2|2");
}

static void a_key_in_quotes_keeps_them(void **state)
{
    (void)state;
    PLAY("(id TEXT PRIMARY KEY, a)", .records = {"'x' {'a':1}", "x {'a':2}"},
         .rows = "''x''|1; 'x'|2");
}

static void a_column_that_the_key_lacks_comes_from_the_value(void **state)
{
    (void)state;
    PLAY("(at INT, device INT, PRIMARY KEY (device, at))",
         .records = {"{'device':7} {'at':1}", "{'device':7} {'at':2}", "{'device':7} {'at':3}",
                     "{'device':7} " DELETE("{'at':2}")},
         .rows = "1|7; 3|7");
}

static void a_tombstone_that_tells_no_row_is_skipped_only_if_that_is_meant(void **state)
{
    (void)state;
    PLAY("(at INT, device INT, PRIMARY KEY (device, at))", .is_one_by_one = true,
         .records = {"{'device':7} {'at':1}", "{'device':7} -"}, .rows = "1|7",
         .refused = "set: output.table.deletes = ignore");
    PLAY("(at INT, device INT, PRIMARY KEY (device, at))", .settings.deletes = TABLE_DELETES_IGNORE,
         .records = {"{'device':7} {'at':1}", "{'device':7} -"}, .rows = "1|7");
    PLAY("(at INT, device INT, PRIMARY KEY (device, at))",
         .records = {"{'device':7} " INSERT("{'at':1}"), "{'device':7} " DELETE("{'at':1}"),
                     "{'device':7} -"},
         .rows = "");
    PLAY("(id INT PRIMARY KEY)", .settings.key = TABLE_KEY_VALUE, .records = {"1 {'id':1}", "1 -"},
         .rows = "1");
}

static void an_offset_alone_is_no_key_for_several_partitions(void **state)
{
    (void)state;
    PLAY("(kafka_offset INT PRIMARY KEY, a)", .before = "INSERT INTO t VALUES (0, 'first')",
         .has_partitions = true, .records = {"- {'a':2} @1"}, .rows = "0|'first'",
         .refused = "UNIQUE constraint failed: t.kafka_offset");
}

#define SOFT "(id INT PRIMARY KEY, a NOT NULL, kafka_deleted INT, kafka_offset INT)"

static void a_soft_delete_keeps_the_row_and_a_later_record_revives_it(void **state)
{
    (void)state;
    PLAY(SOFT, .records = {"1 {'a':1}", "2 {'a':2}", "1 -", "2 -", "2 {'a':3}", "9 -"},
         .rows = "1|1|1|12; 2|3|0|14");
    PLAY(SOFT, .records = {"1 {'a':1}", "- " TRUNCATE, "2 {'a':2}"}, .rows = "1|1|1|11; 2|2|0|12");
    PLAY(SOFT, .settings.upsert = TABLE_UPSERT_MERGE, .records = {"1 {'a':1}", "1 -", "1 {}"},
         .rows = "1|1|0|12");
}

/* ---- which record is the newest ---- */

#define VERSION .settings.version = (char *)"v"

static void a_version_decides_but_a_delete_always_counts(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, v INT, a)", VERSION,
         .records = {"1 {'v':10,'a':1}", "1 {'v':9,'a':2}", "2 {'v':5,'a':1}", "2 {'v':5,'a':2}",
                     "3 {'v':5,'a':1}", "3 -", "3 {'v':1,'a':2}", "4 {'a':1}"},
         .rows = "1|10|1; 2|5|2; 3|1|2",
         .refused = "-4 v: missing, and it is output.table.version");
    PLAY("(id INT PRIMARY KEY, v INT, a, b)", VERSION, .settings.upsert = TABLE_UPSERT_MERGE,
         .records = {"1 {'v':10,'a':1,'b':1}", "1 {'v':9,'a':2}", "1 {'v':11,'b':3}"},
         .rows = "1|11|1|3");
    PLAY("(id INT PRIMARY KEY)", VERSION, .rows = "", .refused = "has no column v: add it");
}

static void a_version_is_compared_as_its_column_has_it(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, v INT, a)", VERSION,
         .records = {"1 {'v':'10','a':1}", "1 {'v':'9','a':2}"}, .rows = "1|10|1");
    PLAY("(id INT PRIMARY KEY, v INT, a)", VERSION, .settings.upsert = TABLE_UPSERT_MERGE,
         .records = {"1 {'v':'10','a':1}", "1 {'v':'9'}"}, .rows = "1|10|1");
}

static void a_version_in_a_text_compares_by_its_meaning(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, v TEXT)", VERSION,
         .records = {"1 {'v':9}", "1 {'v':10}", "1 {'v':'009'}"}, .rows = "1|'10'");
    PLAY("(id INT PRIMARY KEY, v ANY) STRICT", VERSION, .records = {"1 {'v':'2'}", "1 {'v':3}"},
         .rows = "1|3");
    PLAY("(id INT PRIMARY KEY, v DATETIME)", VERSION,
         .records = {"1 {'v':'2026-01-01T10:00:00Z'}", "1 {'v':'2026-01-01T10:00:00.000000002Z'}",
                     "1 {'v':'2026-01-01T10:00:00.000000001Z'}",
                     "1 {'v':'2026-01-01T11:30:00+02:00'}"},
         .rows = "1|'2026-01-01T10:00:00.000000002Z'");
    PLAY("(id INT PRIMARY KEY, a, v TEXT AS (a))", VERSION, .records = {"1 {'a':9}", "1 {'a':10}"},
         .rows = "1|10|'10'");
    PLAY("(id INT PRIMARY KEY, v TEXT)", VERSION, .is_one_by_one = true,
         .records = {"1 {'v':'v8'}", "1 {'v':'v9'}", "1 {'v':'v7'}", "1 {'v':'v10'}"},
         .rows = "1|'v9'", .refused = "texts of different lengths have no order");
    PLAY("(id INT PRIMARY KEY, v TEXT)", VERSION, .is_one_by_one = true,
         .records = {"1 {'v':'10.4'}", "1 {'v':'10.5'}", "1 {'v':'9.75'}"}, .rows = "1|'10.5'",
         .refused = "texts of different lengths");
    PLAY("(id INT PRIMARY KEY, v)", VERSION, .records = {"1 {'v':9}", "1 {'v':10}"},
         .rows = "1|10");
    PLAY("(id INT PRIMARY KEY, v NUMERIC)", VERSION, .records = {"1 {'v':'9.5'}", "1 {'v':'10'}"},
         .rows = "1|10");
}

#define RETRIED                                                                                    \
    .is_retry = true, .records = {"1 {'a':'retried'}", "2 {'a':'retried'}", "3 -", "4 -"}
#define LEFT .query = "SELECT id, a FROM t", .rows = "1|'new'; 2|'retried'; 3|'new'"

static void a_retried_record_leaves_a_newer_row_alone(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, a, kafka_offset INT, kafka_partition INT)", .has_partitions = true,
         .before = "INSERT INTO t VALUES (1, 'new', 20, 0), (2, 'old', 5, 0), (3, 'new', 20, 0), "
                   "(4, 'old', 5, 0)",
         RETRIED, LEFT);
    PLAY("(id INT PRIMARY KEY, a, kafka_offset INT)",
         .before =
             "INSERT INTO t VALUES (1, 'new', 20), (2, 'old', 5), (3, 'new', 20), (4, 'old', 5)",
         RETRIED, LEFT);
    PLAY(
        "(id INT PRIMARY KEY, a, kafka_timestamp INT)",
        .before =
            "INSERT INTO t VALUES (1, 'new', 2e12), (2, 'old', 5), (3, 'new', 2e12), (4, 'old', 5)",
        RETRIED, LEFT);
}

/* ---- null and missing ---- */

#define NEWS "(id INT PRIMARY KEY, news DEFAULT 'yes', note)"

static void a_null_stays_null(void **state)
{
    (void)state;
    PLAY(NEWS, .records = {"1 {'news':null}", "2 " INSERT("{'news':null,'note':'x'}")},
         .rows = "1|NULL|NULL; 2|NULL|'x'");
}

static void without_a_schema_a_missing_field_clears_all_but_what_the_database_fills(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, a, own DEFAULT ('n' || abs(-1)), b DEFAULT 'f(x)')",
         .before = "INSERT INTO t VALUES (1, 0, 'old', 'old')", .records = {"1 {'a':1}"},
         .rows = "1|1|'old'|'f(x)'");
    PLAY("(id INT PRIMARY KEY, news DEFAULT 'yes', note, n DEFAULT -1, own DEFAULT (abs(-7)))",
         .records = {"1 {'news':'no','note':'x','n':1,'own':1}", "1 {}", "2 {}"},
         .rows = "1|'yes'|NULL|-1|1; 2|'yes'|NULL|-1|7");
}

static void a_column_that_the_schema_lacks_is_left_alone(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, day, own DEFAULT 7)",
         .records = {"1 {'day':'x','own':1}", "1 " TYPED(DAY_FIELD("day"), "{}"),
                     "2 " TYPED(DAY_FIELD("day"), "{'day':1}")},
         .rows = "1|NULL|1; 2|'1970-01-02'|7");
}

static void merge_leaves_missing_columns_alone(void **state)
{
    (void)state;
    PLAY(NEWS, .settings.upsert = TABLE_UPSERT_MERGE,
         .records = {"1 {'news':'no','note':'x'}", "1 {'note':null}", "2 {'note':'y'}",
                     "3 {'news':null}"},
         .rows = "1|'no'|NULL; 2|'yes'|'y'; 3|NULL|NULL");
    PLAY("(id INT PRIMARY KEY, shop NOT NULL, cents)", .settings.upsert = TABLE_UPSERT_MERGE,
         .records = {"1 {'shop':'x','cents':1}", "1 {'cents':2}"}, .rows = "1|'x'|2");
}

static void a_new_row_needs_its_fields_with_merge_too(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, shop NOT NULL, cents)", .settings.upsert = TABLE_UPSERT_MERGE,
         .records = {"1 {'shop':'x','cents':1}", "2 {'cents':2}"}, .rows = "1|'x'|1",
         .is_one_by_one = true, .refused = "NOT NULL constraint failed: t.shop");
}

static void a_needed_column_replaces_only_a_plain_null(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, a NOT NULL DEFAULT 1)",
         .records = {"1 {'a':null}", "2 " INSERT("{'a':null}")}, .rows = "1|1",
         .refused = "a: null in the source, and the column is NOT NULL");
}

/* ---- change events ---- */

#define DOCS "(id INT PRIMARY KEY, n, body TEXT NOT NULL)"

static void a_large_value_that_was_left_out_is_kept(void **state)
{
    (void)state;
    PLAY(DOCS,
         .records = {"1 " INSERT("{'n':1,'body':'long'}"),
                     "1 " UPDATE("null", "{'n':2,'body':" LARGE "}"),
                     "2 " UPDATE("null", "{'n':2,'body':" LARGE "}")},
         .rows = "1|2|'long'", .refused = "-2 body: Debezium has left out this large value");
    PLAY("(id INT PRIMARY KEY, raw BLOB, list TEXT, map TEXT)",
         .records = {"1 {'raw':'x','list':[1],'map':{}}",
                     "1 {'raw':'X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==','list':[" LARGE "],"
                     "'map':{" LARGE ":" LARGE "}}"},
         .rows = "1|'x'|'[1]'|'{}'");
    PLAY("(body)", .settings.key = TABLE_KEY_KEY, .records = {"- " INSERT("{'body':" LARGE "}")},
         .rows = "", .refused = "no old row");
    PLAY("(body)", .records = {"1 {'body':" LARGE "}"}, .rows = LARGE,
         .warnings = {"gets Debezium's placeholder"});
}

#define OLD_KEY_GOES  "{'id':1} " DELETE("{'id':1}") " __debezium.newkey={'id':2}"
#define NEW_KEY_COMES "{'id':2} " INSERT("{'n':2,'body':" LARGE "}") " __debezium.oldkey={'id':1}"

#define OF_SHARD(id) "{'id':" #id ",'__dbz__physicalTableIdentifier':'a'} "

static void a_row_whose_key_changes_keeps_its_large_values(void **state)
{
    (void)state;
    /* The router's field is in no header. */
    PLAY("(id INT, body, __dbz__physicalTableIdentifier TEXT, "
         "PRIMARY KEY (id, __dbz__physicalTableIdentifier))",
         .before = "INSERT INTO t VALUES (1, 'of a', 'a'), (1, 'of b', 'b')",
         .records = {OF_SHARD(1) DELETE("{'id':1}") " __debezium.newkey={'id':2}",
                     OF_SHARD(2) INSERT("{'body':" LARGE "}") " __debezium.oldkey={'id':1}"},
         .rows = "1|'of b'|'b'; 2|'of a'|'a'");
    PLAY(DOCS,
         .records = {"{'id':1} " INSERT("{'n':1,'body':'long'}"), OLD_KEY_GOES, "{'id':1} -",
                     NEW_KEY_COMES},
         .rows = "2|2|'long'");
    PLAY(DOCS, .has_partitions = true, .before = "INSERT INTO t VALUES (1, 1, 'long')",
         .records = {NEW_KEY_COMES " @1", OLD_KEY_GOES}, .rows = "", .refused = "no old row");
}

static void with_several_partitions_it_does_so_if_both_events_are_in_one_batch(void **state)
{
    (void)state;
    PLAY(DOCS, .has_partitions = true, .is_one_batch = true,
         .before = "INSERT INTO t VALUES (1, 1, 'long')",
         .records = {OLD_KEY_GOES, NEW_KEY_COMES " @1"}, .rows = "2|2|'long'");
}

static void a_truncate_empties_the_table_of_one_partition(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY)", .records = {"1 {}", "- " TRUNCATE, "2 {}"}, .rows = "2");
    PLAY("(a)", .settings.key = TABLE_KEY_KEY,
         .records = {"- " INSERT("{'a':1}"), "- " TRUNCATE, "- " INSERT("{'a':2}")}, .rows = "2");
    PLAY("(id INT PRIMARY KEY)", .has_partitions = true, .records = {"1 {}", "- " TRUNCATE, "2 {}"},
         .rows = "1; 2", .refused = "truncate: several partitions");
}

#define FLAT                                                                                       \
    "1 {'a':1,'__deleted':'false'}", "2 {'a':2,'__deleted':'false'}", "1 {'a':1,'__deleted':'true'}"

static void a_flattened_delete_deletes_unless_the_table_has_its_column(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, a)", .records = {FLAT, "3 {'a':3,'__deleted':false}"},
         .rows = "2|2; 3|3");
    PLAY("(id INT PRIMARY KEY, a, __deleted)", .records = {FLAT},
         .rows = "1|1|'true'; 2|2|'false'");
}

static void a_flattened_event_is_known_by_its_headers(void **state)
{
    (void)state;
    PLAY(NEWS, .records = {"1 {'news':null,'note':1} __debezium.context.connectorName=postgresql"},
         .rows = "1|NULL|1");
}

#define CONTEXT     " __debezium.context.connectorName=postgresql"
#define FLAT_INSERT "- {'a':1,'__op':'c'}" CONTEXT
#define FLAT_UPDATE "- {'a':2,'__op':'u'}" CONTEXT

static void a_flattened_change_without_a_key_is_refused_unless_the_table_is_a_log(void **state)
{
    (void)state;
    PLAY("(a)", .records = {FLAT_INSERT, FLAT_UPDATE}, .is_one_by_one = true, .rows = "1",
         .refused = "can't find its old row");
    PLAY("(a)", .settings.key = TABLE_KEY_KEY, .records = {FLAT_INSERT, FLAT_UPDATE},
         .is_one_by_one = true, .rows = "1", .refused = "can't find its old row");
    PLAY("(a)", .settings.key = TABLE_KEY_KEY, .records = {FLAT_INSERT, "- -" CONTEXT},
         .is_one_by_one = true, .rows = "1", .refused = "can't find its old row");
    PLAY("(a)", .settings.key = TABLE_KEY_KEY,
         .records = {FLAT_INSERT, "- {'a':1,'__op':'d','__deleted':'true'}" CONTEXT, "- -" CONTEXT},
         .rows = "");
    PLAY("(a, __op)", .settings.key = TABLE_KEY_KEY,
         .records = {FLAT_INSERT, FLAT_UPDATE, "- -" CONTEXT}, .rows = "1|'c'; 2|'u'");
    PLAY("(a)", .settings.key = TABLE_KEY_KEY, .has_partitions = true,
         .records = {"- {'schema':{'type':'struct','fields':[]},'payload':null}" CONTEXT},
         .rows = "", .refused = "can't find its old row");
    PLAY("(a)", .settings.key = TABLE_KEY_NONE, .records = {FLAT_INSERT, FLAT_UPDATE},
         .rows = "1; 2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(auto_takes_the_key_only_while_the_value_agrees),
        cmocka_unit_test(auto_makes_no_new_row_of_an_update_or_a_delete),
        cmocka_unit_test(key_finds_the_unique_index_of_the_keys_fields),
        cmocka_unit_test(a_key_with_more_fields_than_the_tables_is_refused),
        cmocka_unit_test(a_copys_columns_get_nothing_but_fields_in_silence),
        cmocka_unit_test(an_event_without_a_key_means_one_row_that_equals_its_before),
        cmocka_unit_test(value_finds_the_row_by_the_values_fields),
        cmocka_unit_test(none_lets_the_database_number_the_rows),
        cmocka_unit_test(a_key_in_quotes_keeps_them),
        cmocka_unit_test(a_column_that_the_key_lacks_comes_from_the_value),
        cmocka_unit_test(a_tombstone_that_tells_no_row_is_skipped_only_if_that_is_meant),
        cmocka_unit_test(an_offset_alone_is_no_key_for_several_partitions),
        cmocka_unit_test(a_soft_delete_keeps_the_row_and_a_later_record_revives_it),
        cmocka_unit_test(a_version_decides_but_a_delete_always_counts),
        cmocka_unit_test(a_version_is_compared_as_its_column_has_it),
        cmocka_unit_test(a_version_in_a_text_compares_by_its_meaning),
        cmocka_unit_test(a_retried_record_leaves_a_newer_row_alone),
        cmocka_unit_test(a_null_stays_null),
        cmocka_unit_test(without_a_schema_a_missing_field_clears_all_but_what_the_database_fills),
        cmocka_unit_test(a_column_that_the_schema_lacks_is_left_alone),
        cmocka_unit_test(merge_leaves_missing_columns_alone),
        cmocka_unit_test(a_new_row_needs_its_fields_with_merge_too),
        cmocka_unit_test(a_needed_column_replaces_only_a_plain_null),
        cmocka_unit_test(a_large_value_that_was_left_out_is_kept),
        cmocka_unit_test(a_row_whose_key_changes_keeps_its_large_values),
        cmocka_unit_test(with_several_partitions_it_does_so_if_both_events_are_in_one_batch),
        cmocka_unit_test(a_truncate_empties_the_table_of_one_partition),
        cmocka_unit_test(a_flattened_delete_deletes_unless_the_table_has_its_column),
        cmocka_unit_test(a_flattened_event_is_known_by_its_headers),
        cmocka_unit_test(a_flattened_change_without_a_key_is_refused_unless_the_table_is_a_log),
    };

    return cmocka_run_group_tests(tests, started_setup, started_teardown);
}
