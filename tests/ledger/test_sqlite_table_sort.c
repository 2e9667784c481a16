/* Rows in key order leave the same tables as in the records' order. Each scene (support_scene.h) is
 * played in key order, too. */
#include "support_ledger.h"
#include "support_scene.h"

#include "base/count.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

enum { RECORDS = 40, SEEDS = 10, ROWS_SIZE = 4096 };

static void fill(const char *table, int64_t sort_bytes, const struct sql_input *inputs,
                 size_t count)
{
    char *own = mem_print("CREATE TABLE t %s", table);
    const struct table_job job = {
        .own = own, .settings.key = TABLE_KEY_KEY, .sort_bytes = sort_bytes};

    tell(&place, "DROP TABLE IF EXISTS t");
    assert_null(strstr(run_table_job(ledger, &job, inputs, count), "p.sql"));
    free(own);
}

static void assert_order(const char *table, int64_t sort_bytes, const char *expected)
{
    static const struct sql_input INPUTS[] = {{.key = "3", .value = "{\"a\":3}"},
                                              {.key = "2", .value = "{\"a\":2}"},
                                              {.key = "1", .value = "{\"a\":1}"}};
    char rows[ROWS_SIZE];

    fill(table, sort_bytes, INPUTS, COUNT(INPUTS));
    ask_text(&place, "SELECT group_concat(a) FROM (SELECT a FROM t ORDER BY rowid)", rows,
             sizeof(rows));
    assert_string_equal(rows, expected);
}

static void as_many_rows_are_sorted_as_the_memory_holds(void **state)
{
    (void)state;
    assert_order("(id TEXT PRIMARY KEY, a)", 1000, "1,2,3");
    assert_order("(a, id INT UNIQUE); CREATE INDEX i ON t (a)", 1000, "1,2,3");
    assert_order("(id TEXT PRIMARY KEY, a)", 50, "2,3,1");
    assert_order("(id TEXT PRIMARY KEY, a)", 1, "3,2,1");
    assert_order("(id TEXT PRIMARY KEY, a)", 0, "3,2,1");
}

static void rows_that_may_depend_on_each_other_keep_their_order(void **state)
{
    static const char *const TABLES[] = {
        "(id TEXT PRIMARY KEY, a UNIQUE)",
        "(id TEXT PRIMARY KEY, a); CREATE UNIQUE INDEX i ON t (a + 1) WHERE a > 0",
        "(id TEXT PRIMARY KEY, a, b DEFAULT (abs(1)))",
        "(id TEXT COLLATE NOCASE, a, PRIMARY KEY (id))",
        "(id TEXT, a); CREATE UNIQUE INDEX i ON t (id COLLATE RTRIM)",
        "(id NUMERIC PRIMARY KEY, a)",
        "(id TEXT PRIMARY KEY, a); CREATE TEMP TRIGGER g AFTER INSERT ON T BEGIN SELECT 1; END",
    };

    (void)state;
    PLAY("(n INTEGER PRIMARY KEY, id TEXT UNIQUE, a)", .settings.key = TABLE_KEY_KEY,
         .records = {"{'id':'b'} {'a':1}", "{'id':'a'} {'a':2}"}, .rows = "1|'b'|1; 2|'a'|2");
    for (size_t i = 0; i < COUNT(TABLES); i++) {
        assert_order(TABLES[i], 1000, "3,2,1");
    }
}

static void assert_same_rows(const char *table, unsigned seed)
{
    static const char *const IDS[] = {"7",  "7.0", "7.00",  "\"7\"", "\"07\"", "\"7e0\"",
                                      "70", "-7",  "\"x\"", "\"X\"", "\"x \"", "\"\""};
    struct sql_input inputs[RECORDS];
    char rows[2][ROWS_SIZE];

    for (int i = 0; i < RECORDS; i++) {
        const char *id = IDS[(size_t)rand_r(&seed) % COUNT(IDS)];

        inputs[i] =
            (struct sql_input){.key = mem_print("{\"id\":%s,\"part\":%d}", id, rand_r(&seed) % 2)};
        inputs[i].value = rand_r(&seed) % 5 == 0 ? NULL : mem_print("{\"a\":%d}", i);
    }
    for (int is_sorted = 0; is_sorted < 2; is_sorted++) {
        fill(table, is_sorted ? 500 : 0, inputs, RECORDS);
        ask_text(&place,
                 "SELECT group_concat(a || ':' || quote(id)) FROM (SELECT * FROM t ORDER BY a)",
                 rows[is_sorted], ROWS_SIZE);
    }
    assert_says(rows[0], ":");
    assert_string_equal(rows[0], rows[1]);
    for (int i = 0; i < RECORDS; i++) {
        free((char *)inputs[i].key);
        free((char *)inputs[i].value);
    }
}

static void a_key_in_several_spellings_gets_its_last_record(void **state)
{
    static const char *const TYPES[] = {
        "TEXT", "INT", "REAL", "NUMERIC", "UUID", "", "TEXT COLLATE NOCASE"};

    (void)state;
    for (size_t i = 0; i < COUNT(TYPES); i++) {
        char *table = mem_print("(id %s, a, part INT, PRIMARY KEY (id, part))", TYPES[i]);

        for (unsigned seed = 1; seed <= SEEDS; seed++) {
            assert_same_rows(table, seed);
        }
        free(table);
    }
}

static void a_value_that_is_too_long_to_wait_stays_whole_and_in_its_place(void **state)
{
    char *value = mem_print("{\"a\":\"%65536s\"}", "");
    const struct sql_input inputs[] = {{.key = "k", .value = "{\"a\":1}"},
                                       {.key = "k", .value = value}};

    (void)state;
    fill("(id TEXT PRIMARY KEY, a)", 1000000, inputs, COUNT(inputs));
    assert_int_equal(ask_integer(&place, "SELECT length(a) FROM t"), 65536);
    free(value);
}

static void each_of_two_tables_gets_its_rows(void **state)
{
    const struct table_job job = {.own = "CREATE TABLE orders (id TEXT PRIMARY KEY, a);"
                                         "CREATE TABLE refunds (a, b, id TEXT PRIMARY KEY)",
                                  .table = "{topic}",
                                  .sort_bytes = 1000};
    const struct sql_input inputs[] = {
        {.key = "y", .value = "{\"a\":1,\"b\":0}", .range = REFUNDS_0},
        {.key = "y", .value = "{\"a\":2}"},
        {.key = "x", .value = "{\"a\":3,\"b\":0}", .range = REFUNDS_0},
        {.key = "x", .value = "{\"a\":4}"}};
    char rows[ROWS_SIZE];

    (void)state;
    assert_string_equal(run_table_job(ledger, &job, inputs, COUNT(inputs)), "");
    ask_text(&place,
             "SELECT group_concat(id || a) FROM (SELECT id, a FROM orders UNION ALL SELECT id, a "
             "FROM refunds)",
             rows, sizeof(rows));
    assert_string_equal(rows, "x4,y2,x3,y1");
}

enum { MANY_RECORDS = 2100 }; /* enough to wait without a sort, in a job with two topics */

/* Returns what the job has left, and then the table's rows. The caller frees the text. */
static char *fill_many(const char *table, struct table_job job, int bad_record)
{
    struct sql_input *inputs = mem_array(MANY_RECORDS, sizeof(*inputs));
    char *own = mem_print("CREATE TABLE t %s", table);
    char *rows = mem_zero((size_t)MANY_RECORDS * 32);
    unsigned seed = 1;
    char *text;

    for (int i = 0; i < MANY_RECORDS; i++) {
        const int kind = i == bad_record ? 2 : rand_r(&seed) % 40;

        inputs[i].key = mem_print("{\"id\":%d}", i);
        if (kind > 0) {
            inputs[i].value = mem_print(kind == 1 ? "{\"a\":%d}" : "{\"a\":%d,\"b\":\"b%d\"}",
                                        i == bad_record ? -1 : rand_r(&seed) % 9, i);
        }
    }
    job.own = own;
    tell(&place, "DROP TABLE IF EXISTS t");
    text = mem_text(run_table_job(ledger, &job, inputs, MANY_RECORDS));
    ask_text(&place,
             "SELECT ifnull(group_concat(quote(id) || quote(a) || quote(b)), '') "
             "FROM (SELECT * FROM t ORDER BY rowid)",
             rows, (size_t)MANY_RECORDS * 32);
    for (int i = 0; i < MANY_RECORDS; i++) {
        free((char *)inputs[i].key);
        free((char *)inputs[i].value);
    }
    free(inputs);
    free(own);
    own = mem_print("%s%s", text, rows);
    free(text);
    free(rows);
    return own;
}

/* A default with a function keeps a table's rows from waiting. */
static void rows_in_one_statement_leave_what_single_rows_leave(void **state)
{
    static const char *const CASES[] = {
        "id INT, a, b",
        "id TEXT, a, b, kafka_offset INTEGER",
        "id INT, a, b DEFAULT 'none'",
        "id INT, c AS (a + 1), a, b",
        "id INT, a, b NOT NULL ON CONFLICT IGNORE",
    };

    (void)state;
    for (size_t i = 0; i < 4 * COUNT(CASES); i++) {
        const struct table_job job = {.settings.key = TABLE_KEY_NONE,
                                      .sort_bytes = i % 2 == 0 ? 0 : 20000};
        const int bad_record = i % 4 < 2 ? -1 : 1003;
        char *table = mem_print("(%s, CHECK (a >= 0))", CASES[i / 4]);
        char *single = mem_print("(%s, z DEFAULT (abs(1)), CHECK (a >= 0))", CASES[i / 4]);
        char *rows[] = {fill_many(table, job, bad_record), fill_many(single, job, bad_record)};

        assert_string_equal(rows[0], rows[1]);
        assert_says(rows[0], bad_record < 0 ? "'b" : "CHECK constraint failed");
        free(rows[0]);
        free(rows[1]);
        free(single);
        free(table);
    }
}

/* Each has its own connection: a TEMP trigger outlives its table, and would end all sorting. */
#define TEST(name) cmocka_unit_test_setup_teardown(name, started_setup, started_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(as_many_rows_are_sorted_as_the_memory_holds),
        TEST(rows_that_may_depend_on_each_other_keep_their_order),
        TEST(a_key_in_several_spellings_gets_its_last_record),
        TEST(a_value_that_is_too_long_to_wait_stays_whole_and_in_its_place),
        TEST(each_of_two_tables_gets_its_rows),
        TEST(rows_in_one_statement_leave_what_single_rows_leave),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
