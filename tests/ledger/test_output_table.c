/* What output.table does to a table of the ledger. */
#include "support_ledger.h"
#include "support_started.h"
#include "support_user_sql.h"

#include "base/count.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define ORDER(k, v)  {.key = (k), .value = (v), .range = ORDERS_0}
#define REFUND(k, v) {.key = (k), .value = (v), .range = REFUNDS_0}

static const char *fill_table(const char *own, const char *table, const struct sql_input *inputs,
                              size_t count)
{
    return run_table_job(ledger, &(struct table_job){.own = own, .table = table}, inputs, count);
}

/* What the query gives, in one text. */
static void assert_rows(const char *query, const char *expected)
{
    char sql[512];
    char found[1024] = "";

    snprintf(sql, sizeof(sql), "SELECT ifnull(group_concat(row, '; '), '') FROM (%s)", query);
    ask_text(&place, sql, found, sizeof(found));
    assert_string_equal(found, expected);
}

/* ---- without a primary key ---- */

static void a_new_table_takes_any_record(void **state)
{
    static const struct sql_input INPUTS[] = {ORDER("a", "no JSON"),
                                              ORDER(NULL, NULL),
                                              {.key = "b", .value = "{}", .range = ORDERS_1},
                                              REFUND("c", "")};

    (void)state;
    assert_string_equal(fill_table("", "seen", INPUTS, 2), "");
    assert_string_equal(fill_table("", "seen", INPUTS + 2, 2), "");
    assert_rows("SELECT format('%s/%d/%d %d %s=%s', kafka_topic, kafka_partition, kafka_offset, "
                "kafka_timestamp - 1700000000000, quote(kafka_key), quote(kafka_value)) AS row "
                "FROM seen",
                "orders/0/10 0 'a'='no JSON'; orders/0/11 1 NULL=NULL; orders/1/0 0 'b'='{}'; "
                "refunds/0/0 1 'c'=''");
}

static void without_a_primary_key_each_record_is_a_row(void **state)
{
    static const struct sql_input INPUTS[] = {ORDER("k", "{\"a\":1,\"b\":\"x\"}"),
                                              ORDER("k", "{\"a\":1,\"b\":null}"), ORDER("k", NULL),
                                              ORDER("k", "[1]")};

    (void)state;
    assert_string_equal(
        fill_table("CREATE TABLE log (a, b, kafka_key, op)", "log", INPUTS, COUNT(INPUTS)),
        "-k value: no JSON object\n");
    assert_rows("SELECT format('%s %s %s', quote(a), quote(b), kafka_key) AS row FROM log",
                "1 'x' k; 1 NULL k; NULL NULL k");
}

static void a_record_without_a_value_has_no_field(void **state)
{
    static const struct sql_input INPUTS[] = {ORDER("k", NULL)};

    (void)state;
    assert_string_equal(fill_table("CREATE TABLE log (a NOT NULL, op)", "log", INPUTS, 1),
                        "-k value: missing\n");
}

static void with_the_offset_in_its_key_too(void **state)
{
    static const struct sql_input INPUTS[] = {ORDER("k", "{\"a\":1}"), ORDER("k", NULL)};

    (void)state;
    assert_string_equal(fill_table("CREATE TABLE log (a, kafka_partition, kafka_offset, "
                                   "PRIMARY KEY (kafka_partition, kafka_offset))",
                                   "log", INPUTS, COUNT(INPUTS)),
                        "");
    assert_rows("SELECT kafka_offset || quote(a) AS row FROM log", "101; 11NULL");
}

/* ---- with one ---- */

static void the_last_record_of_a_key_counts(void **state)
{
    static const char OWN[] = "CREATE TABLE t (id TEXT PRIMARY KEY, a, b) WITHOUT ROWID";
    static const struct sql_input FIRST[] = {
        ORDER("stays", "{\"a\":1}"),           ORDER("changes", "{\"a\":1,\"b\":1}"),
        ORDER("changes", "{\"a\":2,\"b\":2}"), ORDER("goes", "{\"a\":1}"),
        ORDER("never", "{\"a\":1}"),           ORDER("never", NULL),
        ORDER("again", "{\"a\":1}"),           ORDER("again", NULL),
        ORDER("again", "{\"a\":3}"),           ORDER("returns", "{\"a\":1}"),
    };
    static const struct sql_input SECOND[] = {ORDER("goes", NULL), ORDER("changes", "{\"a\":4}"),
                                              ORDER("returns", NULL),
                                              ORDER("returns", "{\"b\":5}")};

    (void)state;
    assert_string_equal(fill_table(OWN, "t", FIRST, COUNT(FIRST)), "");
    assert_rows("SELECT format('%s %s %s', id, quote(a), quote(b)) AS row FROM t",
                "again 3 NULL; changes 2 2; goes 1 NULL; returns 1 NULL; stays 1 NULL");
    assert_string_equal(fill_table(OWN, "t", SECOND, COUNT(SECOND)), "");
    assert_rows("SELECT format('%s %s %s', id, quote(a), quote(b)) AS row FROM t",
                "again 3 NULL; changes 4 NULL; returns NULL 5; stays 1 NULL");
}

/* As when a row gets another key: its old one is deleted, and its new one comes. */
static void a_unique_value_may_move_to_another_key(void **state)
{
    static const char OWN[] = "CREATE TABLE t (id INTEGER PRIMARY KEY, mail TEXT UNIQUE)";
    static const struct sql_input FIRST[] = {ORDER("2", "{\"mail\":\"a@b\"}")};
    static const struct sql_input SECOND[] = {ORDER("2", NULL), ORDER("1", "{\"mail\":\"a@b\"}")};

    (void)state;
    assert_string_equal(fill_table(OWN, "t", FIRST, 1), "");
    assert_string_equal(fill_table(OWN, "t", SECOND, 2), "");
    assert_rows("SELECT id || mail AS row FROM t", "1a@b");
}

static void several_columns_are_json_fields_of_the_key(void **state)
{
    static const char OWN[] = "CREATE TABLE t (shop TEXT, day INT, cents INT, PRIMARY KEY (day, "
                              "shop)) STRICT";
    static const struct sql_input INPUTS[] = {
        ORDER("{\"shop\":\"a\",\"day\":1}", "{\"cents\":1}"),
        ORDER("{\"shop\":\"a\",\"day\":2}", "{\"cents\":2}"),
        ORDER("{\"day\":1, \"shop\":\"a\"}", "{\"cents\":3}"),
        ORDER("{\"shop\":\"b\",\"day\":1}", "{\"cents\":4}"),
        ORDER("{\"shop\":\"b\",\"day\":1}", NULL),
        ORDER("{\"shop\":\"b\"}", "{\"cents\":5}"),
        ORDER("b", "{}"),
    };

    (void)state;
    assert_string_equal(fill_table(OWN, "t", INPUTS, COUNT(INPUTS)),
                        "-{\"shop\":\"b\"} day: missing\n-b key: not JSON\n");
    assert_rows("SELECT format('%s%d=%d', shop, day, cents) AS row FROM t ORDER BY 1",
                "a1=3; a2=2");
}

static void a_table_may_mirror_a_compacted_topic(void **state)
{
    static const char OWN[] = "CREATE TABLE t (kafka_key TEXT PRIMARY KEY, kafka_value BLOB NOT "
                              "NULL) STRICT";
    static const struct sql_input INPUTS[] = {ORDER("a", "1"), ORDER("b", "2"), ORDER("a", "x"),
                                              ORDER("b", NULL)};

    (void)state;
    assert_string_equal(fill_table(OWN, "t", INPUTS, COUNT(INPUTS)), "");
    assert_rows("SELECT kafka_key || quote(kafka_value) AS row FROM t", "aX'78'");
}

/* ---- what fits ---- */

static void what_doesnt_fit_is_set_aside_at_once(void **state)
{
    static const struct {
        const char *column, *key, *value, *reason; /* NULL = it fits */
    } CASES[] = {
        {"a ANY", NULL, "{}", "-NULL key: missing\n"},
        {"a ANY", "x", "{}", "-x key: no integer\n"},
        {"a ANY", "1.5", "{}", "-1.5 key: no integer\n"},
        {"a ANY", "1", "{", "-1 value: not JSON\n"},
        {"a ANY", "1", "7", "-1 value: no JSON object\n"},
        {"a TEXT NOT NULL", "1", "{\"A\":1}", "-1 a: missing\n"},
        {"a TEXT NOT NULL", "1", "{\"a\":null}", "-1 a: missing\n"},
        {"a TEXT NOT NULL DEFAULT 'x'", "1", "{\"a\":null}", NULL},
        {"a TEXT", "1", "{\"a\":7}", NULL},
        {"a TEXT", "1", "{\"a\":[7]}", NULL},
        {"a INT", "1", "{\"a\":7.5}", "-1 a: no integer\n"},
        {"a INTEGER", "1", "{\"a\":\"7x\"}", "-1 a: no integer\n"},
        {"a INTEGER", "1", "{\"a\":9223372036854775808}", "-1 a: no integer\n"},
        {"a INTEGER", "1", "{\"a\":{}}", "-1 a: no integer\n"},
        {"a INTEGER", "1", "{\"a\":7.0}", NULL},
        {"a INTEGER", "1", "{\"a\":\"7\"}", NULL},
        {"a INTEGER", "1", "{\"a\":true}", NULL},
        {"a REAL", "1", "{\"a\":\"x\"}", "-1 a: no number\n"},
        {"a REAL", "1", "{\"a\":\"7.5\"}", NULL},
        {"a REAL", "1", "{\"a\":9007199254740993}", NULL},
        {"a BLOB", "1", "{\"a\":\"x\"}", NULL},
        {"a ANY", "1", "{\"a\":\"x\"}", NULL},
        {"kafka_value INT", "1", "x", "-1 value: no integer\n"},
        {"\"it's a.b\" TEXT NOT NULL", "1", "{\"it's a.b\":1}", NULL},
        {"\"it's a.b\" TEXT NOT NULL", "1", "{}", "-1 it's a.b: missing\n"},
        {"\"na\"\"me\" TEXT NOT NULL", "1", "{\"na\\\"me\":1}", NULL},
        {"größe TEXT NOT NULL", "1", "{\"gr\\u00f6\\u00dfe\":5}", NULL},
        {"\"order\" TEXT, b TEXT AS (\"order\" || 1)", "1", "{\"order\":1}", NULL},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(CASES); i++) {
        const struct sql_input input = ORDER(CASES[i].key, CASES[i].value);
        char own[160];

        snprintf(own, sizeof(own), "CREATE TABLE t (id INTEGER PRIMARY KEY, %s) STRICT;",
                 CASES[i].column);
        assert_string_equal(fill_table(own, "t", &input, 1),
                            CASES[i].reason == NULL ? "" : CASES[i].reason);
        assert_int_equal(ask_integer(&place, "SELECT count(*) FROM t"), CASES[i].reason == NULL);
        tell(&place, "DROP TABLE t");
    }
}

static void a_missing_field_gets_the_default(void **state)
{
    static const struct sql_input INPUTS[] = {ORDER("1", "{}"), ORDER("2", "{\"a\":3,\"b\":4}")};

    (void)state;
    assert_string_equal(
        fill_table("CREATE TABLE t (id INT PRIMARY KEY, a DEFAULT (1 + 1), b NOT NULL DEFAULT 'x')",
                   "t", INPUTS, COUNT(INPUTS)),
        "");
    assert_rows("SELECT format('%d %s %s', id, quote(a), quote(b)) AS row FROM t",
                "1 2 'x'; 2 3 4");
}

/* ---- several topics, triggers, mistakes ---- */

static void each_topic_may_have_a_table(void **state)
{
    static const struct sql_input INPUTS[] = {ORDER("1", "{\"a\":1}"), REFUND("1", "{\"a\":2}"),
                                              ORDER("2", "x"), REFUND("2", "x")};

    (void)state;
    assert_string_equal(fill_table("CREATE TABLE refunds (id INT PRIMARY KEY, a)", "{topic}",
                                   INPUTS, COUNT(INPUTS)),
                        "-2 value: not JSON\n");
    assert_rows("SELECT id || a AS row FROM refunds", "12");
    assert_rows("SELECT kafka_key || kafka_value AS row FROM orders", "1{\"a\":1}; 2x");
}

static void triggers_go_along(void **state)
{
    static const struct sql_input INPUTS[] = {ORDER("1", "{\"a\":1}")};

    (void)state;
    assert_string_equal(fill_table("CREATE TABLE t (id INT PRIMARY KEY, a);\n"
                                   "CREATE TEMP TRIGGER out AFTER INSERT ON t BEGIN\n"
                                   "INSERT INTO output (key, value) VALUES (NEW.id, NEW.a); END",
                                   "t", INPUTS, 1),
                        "out 1=1\n");
}

static void mistakes_are_named(void **state)
{
    static const struct sql_input INPUTS[] = {ORDER("1", "{\"a\":-1}")};

    (void)state;
    assert_says(fill_table("CREATE TABLE t (a);\nINSERT INTO t VALUES (1)", "t", INPUTS, 1),
                "p.sql:2: with output.table the file has CREATE statements only");
    assert_says(fill_table("CREATE TABLE t (a,)", "t", INPUTS, 1),
                "p.sql:1: near \")\": syntax error");
    assert_says(fill_table("CREATE TABLE t (a CHECK (a > 0))", "t", INPUTS, 1),
                "output.table: CHECK constraint failed: a > 0");
    assert_says(fill_table("CREATE TABLE t (b)", "t", INPUTS, 1),
                "p.sql:1: t is there with another definition");
    assert_says(fill_table("", "oncesink_event", INPUTS, 1), "'oncesink_event' is taken");
    assert_says(fill_table("", "batch", INPUTS, 1), "'batch' is taken");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_new_table_takes_any_record, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(without_a_primary_key_each_record_is_a_row, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_record_without_a_value_has_no_field, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(with_the_offset_in_its_key_too, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(the_last_record_of_a_key_counts, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_unique_value_may_move_to_another_key, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(several_columns_are_json_fields_of_the_key, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_table_may_mirror_a_compacted_topic, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(what_doesnt_fit_is_set_aside_at_once, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_missing_field_gets_the_default, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(each_topic_may_have_a_table, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(triggers_go_along, started_setup, started_teardown),
        cmocka_unit_test_setup_teardown(mistakes_are_named, started_setup, started_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
