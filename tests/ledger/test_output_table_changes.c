/* What output.table makes of records: in which order rows change, and which row a record has. */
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

/* Each record is a millisecond younger than the one before it in the list. */
#define IN(r, k, v) {.key = (k), .value = (v), .range = (r)}

static void assert_fills(const char *own, const struct sql_input *inputs, size_t count,
                         const char *answer)
{
    assert_string_equal(run_table_job(ledger, &(struct table_job){.own = own}, inputs, count),
                        answer);
}

static void assert_rows(const char *query, const char *expected)
{
    char sql[512];
    char found[1024] = "";

    snprintf(sql, sizeof(sql), "SELECT ifnull(group_concat(row, '; '), '') FROM (%s)", query);
    ask_text(&place, sql, found, sizeof(found));
    assert_string_equal(found, expected);
}

/* ---- the order ---- */

/* In each step of the source, each mail is one user's. */
static void rows_change_in_the_records_order(void **state)
{
    static const char *const USERS[] = {
        "CREATE TABLE t (id INTEGER PRIMARY KEY, mail TEXT UNIQUE) STRICT",
        "CREATE TABLE t (id INTEGER PRIMARY KEY, mail TEXT);\n"
        "CREATE UNIQUE INDEX IF NOT EXISTS i ON t (mail)",
    };
    static const struct sql_input FIRST[] = {IN(ORDERS_0, "1", "{\"mail\":\"a\"}"),
                                             IN(ORDERS_0, "2", "{\"mail\":\"b\"}"),
                                             IN(ORDERS_0, "3", "{\"mail\":\"c\"}")};
    static const struct sql_input SECOND[] = {
        IN(ORDERS_0, "2", "{\"mail\":\"x\"}"), IN(ORDERS_0, "1", "{\"mail\":\"b\"}"),
        IN(ORDERS_0, "2", "{\"mail\":\"a\"}"), IN(ORDERS_0, "3", NULL),
        IN(ORDERS_0, "4", "{\"mail\":\"c\"}"), IN(ORDERS_0, "4", NULL),
        IN(ORDERS_0, "5", "{\"mail\":\"c\"}")};

    (void)state;
    for (size_t i = 0; i < COUNT(USERS); i++) {
        assert_fills(USERS[i], FIRST, COUNT(FIRST), "");
        assert_fills(USERS[i], SECOND, COUNT(SECOND), "");
        assert_rows("SELECT id || mail AS row FROM t", "1b; 2a; 5c");
        tell(&place, "DROP TABLE t");
    }
}

/* The topic has got more partitions, or two topics fill the table. */
static void the_newest_record_of_a_key_wins_in_whichever_partition_it_is(void **state)
{
    static const struct sql_input INPUTS[] = {
        IN(ORDERS_1, "a", "{\"n\":1}"), IN(REFUNDS_0, "b", "{\"n\":1}"),
        IN(ORDERS_1, "gone", "{}"),     IN(ORDERS_1, "back", NULL),
        IN(ORDERS_0, "a", "{\"n\":2}"), IN(ORDERS_0, "b", "{\"n\":2}"),
        IN(ORDERS_0, "gone", NULL),     IN(ORDERS_0, "back", "{\"n\":2}"),
    };

    (void)state;
    assert_fills("CREATE TABLE t (id TEXT PRIMARY KEY, n INT)", INPUTS, COUNT(INPUTS), "");
    assert_rows("SELECT id || n AS row FROM t ORDER BY id", "a2; b2; back2");
}

/* A record without a timestamp is as old as those before it. */
static void within_a_partition_only_the_offset_counts(void **state)
{
    static const struct sql_input INPUTS[] = {
        IN(ORDERS_0, "a", "{\"n\":1}"),
        {.key = "a", .value = "{\"n\":2}", .range = ORDERS_0, .is_timeless = true},
        IN(ORDERS_1, "b", "{\"n\":1}"),
        {.key = "b", .value = "{\"n\":2}", .range = ORDERS_1, .is_timeless = true}};

    (void)state;
    assert_fills("CREATE TABLE t (id TEXT PRIMARY KEY, n INT)", INPUTS, COUNT(INPUTS), "");
    assert_rows("SELECT id || n AS row FROM t ORDER BY id", "a2; b2");
}

/* A backlog: the new partition's record was read first. */
static void an_older_batch_of_another_partition_changes_no_newer_row(void **state)
{
    static const char OWN[] = "CREATE TABLE t (id TEXT PRIMARY KEY, n INT, kafka_partition INT, "
                              "kafka_timestamp INT)";
    static const struct sql_input INPUTS[] = {IN(ORDERS_0, "a", "{\"n\":1}"),
                                              IN(ORDERS_0, "b", "{\"n\":1}"),
                                              IN(ORDERS_1, "a", "{\"n\":2}")};

    (void)state;
    assert_fills(OWN, INPUTS, 3, "");
    assert_fills(OWN, INPUTS, 2, "");
    assert_rows("SELECT id || n AS row FROM t ORDER BY id", "a2; b1");
    tell(&place, "UPDATE t SET kafka_partition = 0");
    assert_fills(OWN, INPUTS, 2, "");
    assert_rows("SELECT id || n AS row FROM t ORDER BY id", "a1; b1");
}

/* ---- the row of a record ---- */

static void change_records_become_rows(void **state)
{
    static const struct {
        const char *key, *value, *row; /* "" = none */
    } CASES[] = {
        {"1", "{\"name\":\"tea\"}", "1 'tea'"},
        {"{\"id\":1}", "{\"name\":\"tea\"}", "1 'tea'"},
        {"{\"schema\":{},\"payload\":{\"id\":1}}", "{\"schema\":{},\"payload\":{\"name\":\"tea\"}}",
         "1 'tea'"},
        {"{\"schema\":{},\"payload\":1}", "{\"schema\":null,\"payload\":null}", ""},
        {"1", "{\"before\":null,\"after\":{\"name\":\"tea\"},\"source\":{},\"op\":\"c\"}",
         "1 'tea'"},
        {"1", "{\"op\":\"r\",\"ts_ms\":5,\"after\":{\"name\":\"tea\"}}", "1 'tea'"},
        {"1", "{\"op\":\"u\",\"after\":\"{\\\"name\\\":\\\"tea\\\"}\"}", "1 'tea'"}, /* MongoDB's */
        {"1", "{\"before\":{\"name\":\"tea\"},\"after\":null,\"op\":\"d\"}", ""},
        {"1", "{\"schema\":{},\"payload\":{\"after\":{\"name\":\"tea\"},\"op\":\"u\"}}", "1 'tea'"},
        {"1", "{\"payload\":{\"name\":\"tea\"},\"name\":\"other\"}", "1 'other'"},
        {"1", "{\"after\":{\"name\":\"tea\"},\"op\":\"c\",\"name\":\"other\"}", "1 'other'"},
    };
    const struct table_job job = {.own =
                                      "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT) STRICT",
                                  .settings.exclude = "payload, after, op"};

    (void)state;
    for (size_t i = 0; i < COUNT(CASES); i++) {
        const struct sql_input input = IN(ORDERS_0, CASES[i].key, CASES[i].value);

        assert_string_equal(run_table_job(ledger, &job, &input, 1), "");
        assert_rows("SELECT format('%d %s', id, quote(name)) AS row FROM t", CASES[i].row);
        tell(&place, "DELETE FROM t");
    }
}

/* As a program of an earlier release reads them. */
static void columns_may_be_those_of_the_envelope(void **state)
{
    static const char CHANGE[] = "{\"before\":null,\"after\":{\"a\":1},\"op\":\"c\",\"ts_ms\":5}";
    static const struct sql_input INPUTS[] = {IN(ORDERS_0, "1", CHANGE)};

    (void)state;
    assert_fills("CREATE TABLE t (op TEXT NOT NULL, ts_ms INT, after TEXT, kafka_value TEXT)",
                 INPUTS, 1, "");
    assert_rows("SELECT op || ts_ms || after AS row FROM t", "c5{\"a\":1}");
    assert_int_equal(ask_integer(&place, "SELECT length(kafka_value) FROM t"), strlen(CHANGE));
}

static void a_row_may_have_fields_named_like_the_envelopes(void **state)
{
    static const struct sql_input INPUTS[] = {
        IN(ORDERS_0, "1", "{\"after\":{\"source\":null,\"op\":3},\"source\":{},\"op\":\"c\"}"),
        IN(ORDERS_0, "2", "{\"after\":{\"source\":\"web\"},\"source\":{},\"op\":\"c\"}")};

    (void)state;
    assert_fills("CREATE TABLE t (id INT PRIMARY KEY, source TEXT, op)", INPUTS, 2, "");
    assert_rows("SELECT format('%d %s %s', id, quote(source), op) AS row FROM t",
                "1 NULL 3; 2 'web' c");
}

static void text_columns_have_what_the_json_has(void **state)
{
    static const struct sql_input INPUTS[] = {
        IN(ORDERS_0, "1", "{\"a\":13835058055282163713}"),
        IN(ORDERS_0, "1", "{\"a\":1.50}"),
        IN(ORDERS_0, "1", "{\"a\":true}"),
        IN(ORDERS_0, "1", "{\"a\":[1,\"x\"]}"),
        IN(ORDERS_0, "1", "{\"a\":\"x\"}"),
        IN(ORDERS_0, "1", "{\"a\":null}"),
    };

    (void)state;
    assert_fills("CREATE TABLE t (a TEXT)", INPUTS, COUNT(INPUTS), "");
    assert_rows("SELECT quote(a) AS row FROM t",
                "'13835058055282163713'; '1.50'; 'true'; '[1,\"x\"]'; 'x'; NULL");
}

/* Without a field of the column's name the key is whole. */
static void a_text_key_may_be_an_object(void **state)
{
    static const char OWN[] = "CREATE TABLE t (id TEXT PRIMARY KEY, n INT)";
    static const struct sql_input INPUTS[] = {IN(ORDERS_0, "{\"id\":7}", "{\"n\":1}"),
                                              IN(ORDERS_0, "{\"other\":7}", "{\"n\":2}"),
                                              IN(ORDERS_0, "{\"id\":7}", "{\"n\":3}")};

    (void)state;
    assert_fills(OWN, INPUTS, COUNT(INPUTS), "");
    assert_rows("SELECT id || n AS row FROM t ORDER BY n", "{\"other\":7}2; 73");
}

/* Else a row would come a second time, and its deletion would miss the old one. */
static void a_table_of_an_earlier_release_keeps_its_whole_keys(void **state)
{
    static const struct sql_input INPUTS[] = {IN(ORDERS_0, "{\"id\":7}", "{\"n\":3}"),
                                              IN(ORDERS_0, "{\"id\":8}", NULL)};

    (void)state;
    tell(&place, "CREATE TABLE t (id TEXT PRIMARY KEY, n INT);"
                 "INSERT INTO t VALUES ('{\"id\":7}', 1), ('{\"id\":8}', 1)");
    assert_fills("", INPUTS, COUNT(INPUTS), "");
    assert_rows("SELECT id || n AS row FROM t", "{\"id\":7}3");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(rows_change_in_the_records_order, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(
            the_newest_record_of_a_key_wins_in_whichever_partition_it_is, started_setup,
            started_teardown),
        cmocka_unit_test_setup_teardown(within_a_partition_only_the_offset_counts, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(an_older_batch_of_another_partition_changes_no_newer_row,
                                        started_setup, started_teardown),
        cmocka_unit_test_setup_teardown(change_records_become_rows, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(columns_may_be_those_of_the_envelope, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_row_may_have_fields_named_like_the_envelopes,
                                        started_setup, started_teardown),
        cmocka_unit_test_setup_teardown(text_columns_have_what_the_json_has, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_text_key_may_be_an_object, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_table_of_an_earlier_release_keeps_its_whole_keys,
                                        started_setup, started_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
