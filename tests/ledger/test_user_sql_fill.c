/* The SQL that is made for output.table, and what it does to the table. */
#include "support_ledger.h"
#include "support_user_sql.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct ledger *ledger;

static int setup(void **state)
{
    (void)state;
    place_make(&place);
    ledger = must_open(&place);
    must_start(ledger, "0000000a");
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    ledger_close(ledger);
    place_remove(&place);
    return 0;
}

#define ORDER(k, v)                                                                                \
    {                                                                                              \
        .key = (k), .value = (v), .range = ORDERS_0                                                \
    }
#define REFUND(k, v)                                                                               \
    {                                                                                              \
        .key = (k), .value = (v), .range = REFUNDS_0                                               \
    }
#define COUNT(list) (sizeof(list) / sizeof((list)[0]))

/* The text that is made for the user's definitions; a complaint instead holds until the next
 * call. */
static char *made(struct ledger *of, const char *own, const struct user_sql_target *targets,
                  size_t count)
{
    static struct err err;
    struct user_sql_text text = {.file = "p.sql", .text = own};
    char *whole = NULL;

    return user_sql_fill(of, &text, targets, count, &whole, &err) ? whole : strdup(err.text);
}

/* Runs what is made for the table over the records. */
static const char *fill_table(const char *own, const char *table, const struct sql_input *inputs,
                              size_t count)
{
    const struct user_sql_target target = {.table = table};
    char *whole = made(ledger, own, &target, 1);
    struct user_sql_text text = {.file = "p.sql", .text = whole, .made_from = strlen(own)};
    const char *answer = run_sql(ledger, &text, inputs, count);

    free(whole);
    return answer;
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

/* ---- the text ---- */

static void the_text_is_for_people(void **state)
{
    static const char OWN[] = "CREATE TABLE orders (id INTEGER PRIMARY KEY, shop TEXT NOT NULL, "
                              "price REAL) STRICT;\n";
    static const char MADE[] =
        "\n-- What doesn't fit the table leaves the batch.\n"
        "INSERT INTO set_aside\n"
        "SELECT topic, partition, offset, reason FROM (SELECT topic, partition, offset, CASE\n"
        "    WHEN key_field(key, 'id') IS NULL THEN 'key: missing'\n"
        "    WHEN CAST(key_field(key, 'id') AS INTEGER) <> key_field(key, 'id') "
        "THEN 'key: no integer'\n"
        "    WHEN value IS NULL THEN NULL\n"
        "    WHEN value BETWEEN char(0) AND char(1) THEN 'value: begins with a schema "
        "registry''s id: value.format = registry reads it'\n"
        "    WHEN NOT json_valid(value) THEN 'value: not JSON'\n"
        "    WHEN json_type(value) <> 'object' THEN 'value: no JSON object'\n"
        "    WHEN field(value, 'shop') IS NULL THEN 'shop: missing'\n"
        "    WHEN typeof(value ->> 'price') = 'text' AND CAST(value ->> 'price' AS REAL) <> "
        "value ->> 'price' THEN 'price: no number'\n"
        "    END AS reason FROM batch_changes)\n"
        "WHERE reason IS NOT NULL;\n\n"
        "-- A record without a value deletes its row.\n"
        "DELETE FROM orders WHERE id IN\n"
        "    (SELECT CAST(key_field(key, 'id') AS INTEGER) FROM batch_changes "
        "WHERE value IS NULL);\n\n"
        "-- The others write their rows, the newest last, unless a later record deletes the row.\n"
        "INSERT INTO orders (id, shop, price)\n"
        "SELECT CAST(key_field(key, 'id') AS INTEGER), field(value, 'shop'), value ->> 'price'\n"
        "FROM batch_changes\n"
        "LEFT JOIN (SELECT CAST(key_field(key, 'id') AS INTEGER) AS deleted, max(rowid) AS until\n"
        "           FROM batch_changes WHERE value IS NULL GROUP BY 1) "
        "ON deleted = CAST(key_field(key, 'id') AS INTEGER)\n"
        "WHERE value IS NOT NULL AND is_last AND batch_changes.rowid > ifnull(until, -1)\n"
        "ON CONFLICT (id) DO UPDATE SET shop = excluded.shop, price = excluded.price;\n";
    const struct user_sql_target target = {.table = "orders"};
    char *text = made(NULL, OWN, &target, 1);

    (void)state;
    assert_int_equal(strncmp(text, OWN, strlen(OWN)), 0);
    assert_string_equal(text + strlen(OWN), MADE);
    free(text);
}

static void the_text_has_the_definition_that_the_file_has(void **state)
{
    const struct user_sql_target target = {.table = "Shops"};
    char *text;

    (void)state;
    tell(&place, "CREATE TABLE shops (name TEXT PRIMARY KEY, city)");
    text = made(ledger, "", &target, 1);
    assert_says(text, "CREATE TABLE shops (name TEXT PRIMARY KEY, city);\n");
    assert_says(text, "value ->> 'city'");
    free(text);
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
        fill_table("CREATE TABLE log (a, b, kafka_key)", "log", INPUTS, COUNT(INPUTS)),
        "-k value: no JSON object\n");
    assert_rows("SELECT format('%s %s %s', quote(a), quote(b), kafka_key) AS row FROM log",
                "1 'x' k; 1 NULL k; NULL NULL k");
}

static void a_record_without_a_value_has_no_field(void **state)
{
    static const struct sql_input INPUTS[] = {ORDER("k", NULL)};

    (void)state;
    assert_string_equal(fill_table("CREATE TABLE log (a NOT NULL)", "log", INPUTS, 1),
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
        ORDER("b", NULL),
    };

    (void)state;
    assert_string_equal(fill_table(OWN, "t", INPUTS, COUNT(INPUTS)),
                        "-{\"shop\":\"b\"} day: missing\n-b key: not JSON\n");
    assert_rows("SELECT format('%s%d=%d', shop, day, cents) AS row FROM t ORDER BY 1",
                "a1=3; a2=2");
}

static void no_function(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    (void)context;
    (void)argc;
    (void)argv;
}

/* How SQLite looks for the rows that the text deletes. */
static void explain_delete(const char *own, const char *whole, char *plan, size_t size)
{
    const char *at = strstr(whole, "DELETE");
    char sql[1024];
    sqlite3_stmt *row = NULL;
    sqlite3 *db;

    assert_non_null(at);
    snprintf(sql, sizeof(sql), "EXPLAIN QUERY PLAN %.*s", (int)strcspn(at, ";"), at);
    assert_int_equal(sqlite3_open(":memory:", &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, own, NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(
        sqlite3_exec(db, "CREATE TABLE batch_changes (key, value, kafka_key)", NULL, NULL, NULL),
        SQLITE_OK);
    for (size_t i = 0; i < 2; i++) { /* they are the program's */
        assert_int_equal(sqlite3_create_function(db, i == 0 ? "field" : "key_field", 2, SQLITE_UTF8,
                                                 NULL, no_function, NULL, NULL),
                         SQLITE_OK);
    }
    assert_int_equal(sqlite3_prepare_v2(db, sql, -1, &row, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(row), SQLITE_ROW);
    snprintf(plan, size, "%s", (const char *)sqlite3_column_text(row, 3));
    sqlite3_finalize(row);
    assert_int_equal(sqlite3_close(db), SQLITE_OK);
}

/* A DELETE that goes through the whole table would do so with each batch. */
static void rows_are_found_by_the_primary_key(void **state)
{
    static const struct {
        const char *key, *used;
    } CASES[] = {
        {"a", "(a=?)"},
        {"b", "(b=?)"},
        {"c", "(c=?)"},
        {"a, b", "(a=? AND b=?)"},
        {"b, a", "(b=? AND a=?)"},
        {"b, c", "(b=? AND c=?)"},
        {"c, b", "(c=? AND b=?)"},
        {"b, kafka_key, a", "(b=? AND kafka_key=? AND a=?)"},
    };
    const struct user_sql_target target = {.table = "t"};

    (void)state;
    for (size_t i = 0; i < COUNT(CASES); i++) {
        char own[200];
        char plan[256];
        char *whole;

        snprintf(own, sizeof(own),
                 "CREATE TABLE t (c, b INT, a TEXT, kafka_key TEXT, d, PRIMARY KEY (%s))",
                 CASES[i].key);
        whole = made(NULL, own, &target, 1);
        explain_delete(own, whole, plan, sizeof(plan));
        assert_says(plan, CASES[i].used);
        free(whole);
    }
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
    static const struct user_sql_target TARGETS[] = {{"orders", "orders", NULL},
                                                     {"refunds", "refunds", NULL}};
    static const struct sql_input INPUTS[] = {ORDER("1", "{\"a\":1}"), REFUND("1", "{\"a\":2}"),
                                              ORDER("2", "x"), REFUND("2", "x")};
    char *whole = made(ledger, "CREATE TABLE refunds (id INT PRIMARY KEY, a)", TARGETS, 2);
    struct user_sql_text text = {.file = "p.sql", .text = whole};

    (void)state;
    assert_string_equal(run_sql(ledger, &text, INPUTS, COUNT(INPUTS)), "-2 value: not JSON\n");
    assert_rows("SELECT id || a AS row FROM refunds", "12");
    assert_rows("SELECT kafka_key || kafka_value AS row FROM orders", "1{\"a\":1}; 2x");
    free(whole);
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
    static const struct user_sql_target TARGET = {.table = "t"};
    char *text;

    (void)state;
    text = made(ledger, "CREATE TABLE t (a);\nINSERT INTO t VALUES (1)", &TARGET, 1);
    assert_says(text, "p.sql:2: with output.table the file has CREATE statements only");
    free(text);
    text = made(ledger, "CREATE TABLE t (a,)", &TARGET, 1);
    assert_says(text, "output.table: the definition of t: near \")\": syntax error");
    free(text);
    assert_says(fill_table("CREATE TABLE t (a CHECK (a > 0))", "t", INPUTS, 1),
                "output.table:13: CHECK constraint failed: a > 0 (");
    assert_says(fill_table("CREATE TABLE t (b)", "t", INPUTS, 1),
                "p.sql:1: t is there with another definition");
    assert_says(fill_table("", "oncesink_event", INPUTS, 1), "'oncesink_event' is taken");
    assert_says(fill_table("", "batch", INPUTS, 1), "'batch' is taken");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_text_is_for_people, setup, teardown),
        cmocka_unit_test_setup_teardown(the_text_has_the_definition_that_the_file_has, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_new_table_takes_any_record, setup, teardown),
        cmocka_unit_test_setup_teardown(without_a_primary_key_each_record_is_a_row, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_record_without_a_value_has_no_field, setup, teardown),
        cmocka_unit_test_setup_teardown(with_the_offset_in_its_key_too, setup, teardown),
        cmocka_unit_test_setup_teardown(the_last_record_of_a_key_counts, setup, teardown),
        cmocka_unit_test_setup_teardown(a_unique_value_may_move_to_another_key, setup, teardown),
        cmocka_unit_test_setup_teardown(several_columns_are_json_fields_of_the_key, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(rows_are_found_by_the_primary_key, setup, teardown),
        cmocka_unit_test_setup_teardown(a_table_may_mirror_a_compacted_topic, setup, teardown),
        cmocka_unit_test_setup_teardown(what_doesnt_fit_is_set_aside_at_once, setup, teardown),
        cmocka_unit_test_setup_teardown(a_missing_field_gets_the_default, setup, teardown),
        cmocka_unit_test_setup_teardown(each_topic_may_have_a_table, setup, teardown),
        cmocka_unit_test_setup_teardown(triggers_go_along, setup, teardown),
        cmocka_unit_test_setup_teardown(mistakes_are_named, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
