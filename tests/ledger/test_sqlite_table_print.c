/* The SQL that --check prints for output.table. */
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

static void the_text_is_for_people(void **state)
{
    static const char OWN[] = "CREATE TABLE t (id INTEGER PRIMARY KEY, shop TEXT NOT NULL) STRICT";
    char *text = print_table_job(ledger, &(struct table_job){.own = OWN});

    (void)state;
    assert_int_equal(strncmp(text, OWN, strlen(OWN)), 0);
    assert_says(text, "    WHEN field(typed_value, 'shop') IS NULL THEN 'shop: missing'\n");
    assert_says(text, "ON CONFLICT (id) DO UPDATE SET shop = excluded.shop;\n");
    free(text);
}

static void the_text_has_the_definition_that_the_file_has(void **state)
{
    char *text;

    (void)state;
    tell(&place, "CREATE TABLE shops (name TEXT PRIMARY KEY, city)");
    text = print_table_job(ledger, &(struct table_job){.table = "Shops"});
    assert_says(text, "CREATE TABLE shops (name TEXT PRIMARY KEY, city);\n");
    assert_says(text, "typed_value ->> 'city'");
    free(text);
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
    assert_int_equal(sqlite3_exec(db,
                                  "CREATE TABLE batch_changes (typed_key, typed_value, kafka_key)",
                                  NULL, NULL, NULL),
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

    (void)state;
    for (size_t i = 0; i < COUNT(CASES); i++) {
        char own[200];
        char plan[256];
        char *whole;

        snprintf(own, sizeof(own),
                 "CREATE TABLE t (c, b INT, a TEXT, kafka_key TEXT, d, PRIMARY KEY (%s))",
                 CASES[i].key);
        whole = print_table_job(ledger, &(struct table_job){.own = own});
        tell(&place, "DROP TABLE t");
        explain_delete(own, whole, plan, sizeof(plan));
        assert_says(plan, CASES[i].used);
        free(whole);
    }
}

/* What was set aside, and then the table's rows. Empties the table. */
static void take_result(const char *answer, const char *row, char *result, size_t size)
{
    char query[512];
    size_t used = (size_t)snprintf(result, size, "%s", answer);

    snprintf(query, sizeof(query),
             "SELECT ifnull(group_concat(row, '; '), '') FROM (SELECT %s AS row FROM t ORDER BY 1)",
             row);
    ask_text(&place, query, result + used, size - used);
    tell(&place, "DELETE FROM t");
}

#define TYPED(field, payload)                                                                      \
    "{\"schema\":{\"type\":\"struct\",\"fields\":[{\"field\":\"a\"," field "}]},"                  \
    "\"payload\":{\"a\":" payload "}}"

/* Each batch has three records, so that they replace and delete each other's rows. */
static void it_fills_a_table_as_the_job_does(void **state)
{
    static const struct {
        const char *columns, *row;
    } TABLES[] = {
        {"(a TEXT, op TEXT, kafka_key TEXT)", "quote(a) || quote(op) || quote(kafka_key)"},
        {"(id TEXT PRIMARY KEY, a TEXT NOT NULL)", "quote(id) || quote(a)"},
        {"(id INTEGER PRIMARY KEY, a TEXT, b REAL DEFAULT 1) STRICT", "id || quote(a) || quote(b)"},
        {"(id TEXT PRIMARY KEY, b INT, kafka_partition INT, kafka_timestamp INT) STRICT",
         "id || quote(b) || kafka_partition || kafka_timestamp"},
        {"(kafka_key TEXT PRIMARY KEY, \"a b\", kafka_value)",
         "kafka_key || quote(\"a b\") || kafka_value"},
    };
    static const char *const KEYS[] = {"7", "{\"id\":7}", "x", "{\"schema\":{},\"payload\":8}"};
    static const char *const VALUES[] = {
        NULL,
        "[1]",
        "{\"a\":",
        "{\"a\":null,\"op\":\"own\",\"a b\":1}",
        "{\"a\":12345678901234567890.10,\"b\":2}",
        "{\"a\":{\"b\": [false]},\"b\":\"x\"}",
        "{\"op\":\"u\",\"before\":{\"a\":1},\"after\":{\"a\":true,\"b\":2.5}}",
        "{\"op\":\"d\",\"before\":{\"a\":1}}",
        TYPED("\"type\":\"int32\",\"name\":\"io.debezium.time.Date\"", "20811"),
        TYPED("\"type\":\"bytes\",\"name\":\"org.apache.kafka.connect.data.Decimal\","
              "\"parameters\":{\"scale\":\"2\"}",
              "\"1234\""),
    };
    unsigned seed = 48;

    (void)state;
    for (size_t t = 0; t < COUNT(TABLES); t++) {
        char own[200];
        struct table_job job = {.own = own};
        char *text;

        snprintf(own, sizeof(own), "CREATE TABLE t %s", TABLES[t].columns);
        text = print_table_job(ledger, &job);
        for (int round = 0; round < 100; round++) {
            struct sql_input inputs[3] = {0};
            char wanted[2048];
            char found[2048];

            for (size_t i = 0; i < COUNT(inputs); i++) {
                inputs[i].key = KEYS[(size_t)rand_r(&seed) % COUNT(KEYS)];
                inputs[i].value = VALUES[(size_t)rand_r(&seed) % COUNT(VALUES)];
            }
            take_result(run_table_job(ledger, &job, inputs, COUNT(inputs)), TABLES[t].row, wanted,
                        sizeof(wanted));
            take_result(run_sql(ledger, &(struct user_sql_text){.file = "p.sql", .text = text},
                                inputs, COUNT(inputs)),
                        TABLES[t].row, found, sizeof(found));
            assert_string_equal(found, wanted);
        }
        free(text);
        tell(&place, "DROP TABLE t");
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, started_setup, started_teardown)
    const struct CMUnitTest tests[] = {
        TEST(the_text_is_for_people),
        TEST(the_text_has_the_definition_that_the_file_has),
        TEST(rows_are_found_by_the_primary_key),
        TEST(it_fills_a_table_as_the_job_does),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
