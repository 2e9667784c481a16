/* The rows that output.table makes for a database. */
#include "support_ledger.h"
#include "support_started.h"
#include "support_user_sql.h"

#include "base/count.h"
#include "base/strbuf.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

/* A catalog's answer about a table whose columns, with blanks between them, are of the type text.
 * Those that begin with a * are its primary key, and a : begins another type. It holds until the
 * next call but one. */
static const char *def_of(const char *name, const char *columns)
{
    static char texts[2][1024];
    static unsigned turn;
    struct buffer list = {0};
    struct buffer key = {0};
    char *all = strdup(columns);
    char *text = texts[turn++ % 2];

    for (char *rest = all, *column; (column = strsep(&rest, " ")) != NULL;) {
        const char *own = strsep(&column, ":");

        if (own[0] == '*') {
            strbuf_list(&key, ",", "\"%s\"", ++own);
        }
        strbuf_list(&list, ",", "{\"name\":\"%s\",\"type\":\"%s\"}", own,
                    column == NULL ? "text" : column);
    }
    snprintf(text, sizeof(texts[0]),
             "{\"name\":\"%s\",\"database\":true,\"columns\":[%s],\"keys\":[%s%s%s]}", name,
             list.at, key.size == 0 ? "" : "{\"primary\":true,\"columns\":[", strbuf_text(&key),
             key.size == 0 ? "" : "]}");
    buffer_deinit(&list);
    buffer_deinit(&key);
    free(all);
    return text;
}

/* Rows that are made before their batch's turn must be the same. */
static const char *follow_without(char *exclude, const char *columns,
                                  const struct sql_input *inputs, size_t count)
{
    struct table_job job = {
        .defs = {def_of("t", columns)}, .settings.exclude = exclude, .is_ahead = true};
    char *ahead = mem_text(run_table_job(ledger, &job, inputs, count));
    const char *answer;

    job.is_ahead = false;
    answer = run_table_job(ledger, &job, inputs, count);
    assert_string_equal(ahead, answer);
    free(ahead);
    return answer;
}

static const char *follow(const char *columns, const struct sql_input *inputs, size_t count)
{
    return follow_without(NULL, columns, inputs, count);
}

/* ---- beside a table of the ledger ---- */

struct table {
    const char *columns;
    const char *row;         /* arguments for json_object */
    const char *in_database; /* for def_of */
    char *exclude;
};

/* What the record leaves in an empty table of the ledger, in the words of run_table_job. */
static void fill_ledger(const struct table *table, const struct sql_input *input, char *answer,
                        size_t size)
{
    char sql[512];

    snprintf(sql, sizeof(sql), "CREATE TABLE t (%s)", table->columns);
    snprintf(answer, size, "%s",
             run_table_job(ledger,
                           &(struct table_job){.own = sql, .settings.exclude = table->exclude},
                           input, 1));
    if (answer[0] == '\0') {
        snprintf(sql, sizeof(sql),
                 "SELECT ifnull((SELECT json_object('table', 'db.t', 'is', json_object(%s)) || "
                 "char(10) FROM t), 'deleted')",
                 table->row);
        ask_text(&place, sql, answer, size);
    }
    tell(&place, "DELETE FROM t");
}

static void each_record_gives_the_row_or_the_reason_that_it_gives_in_the_ledger(void **state)
{
    static const struct table TABLES[] = {
        {"a TEXT, op TEXT, kafka_key TEXT", "'a', a, 'op', op, 'kafka_key', kafka_key",
         "a op kafka_key", "cut"},
        {"kafka_topic TEXT, kafka_value TEXT",
         "'kafka_topic', kafka_topic, 'kafka_value', kafka_value", "kafka_topic kafka_value", NULL},
        {"id TEXT, a TEXT, PRIMARY KEY (id)", "'id', id, 'a', a", "*id a", "cut, op"},
        {"id TEXT, n TEXT, a TEXT, PRIMARY KEY (n, id)", "'id', id, 'n', n, 'a', a", "*id *n a",
         "cut, op"},
        {"kafka_key TEXT, a TEXT, PRIMARY KEY (kafka_key)", "'kafka_key', kafka_key, 'a', a",
         "*kafka_key a", "cut, op"},
        {"kafka_partition TEXT, id TEXT, PRIMARY KEY (kafka_partition, id)",
         "'kafka_partition', kafka_partition, 'id', id", "*kafka_partition *id", "cut, op, a"},
    };
    static const char *const KEYS[] = {NULL,
                                       "7",
                                       "{\"id\":7,\"n\":\"x\"}",
                                       "{\"id\":null}",
                                       " {\"id\":[1]",
                                       "{\"schema\":{},\"payload\":{\"id\":1.50,\"n\":true}}"};
    static const char *const VALUES[] = {
        NULL,
        "",
        "[1]",
        "{\"a\":",
        "{}",
        "{\"a\":null,\"op\":\"own\"}",
        "{\"a\":\"tab\\t \\\\ \\u00f6\",\"a\":2}",
        "{\"a\":12345678901234567890.10}",
        "{\"a\":{\"b\": [false]}}",
        "{\"a\":\"ok\",\"cut\":\"\\ud83d\"}",
        "{\"a\":\"raw\ttab\"}",
        "{\"schema\":null,\"payload\":{\"a\":1}}",
        "{\"op\":\"u\",\"before\":{\"a\":1},\"after\":{\"a\":2}}",
        "{\"op\":\"u\",\"after\":{\"op\":null}}",
        "{\"op\":\"d\",\"before\":{\"a\":1}}",
    };

    (void)state;
    for (size_t t = 0; t < COUNT(TABLES); t++) {
        for (size_t i = 0; i < COUNT(KEYS) * COUNT(VALUES); i++) {
            struct sql_input input = {.key = KEYS[i % COUNT(KEYS)],
                                      .value = VALUES[i / COUNT(KEYS)]};
            char wanted[512];
            const char *found;

            fill_ledger(&TABLES[t], &input, wanted, sizeof(wanted));
            found = follow_without(TABLES[t].exclude, TABLES[t].in_database, &input, 1);
            if (strcmp(found[0] == '\0' || strstr(found, "\"was\":") != NULL ? "deleted" : found,
                       wanted) != 0) {
                fail_msg("(%s), %s = %s: %s instead of %s", TABLES[t].columns, input.key,
                         input.value, found, wanted);
            }
        }
        tell(&place, "DROP TABLE t");
    }
}

/* JavaScript cuts an emoji in half, and old programs write Latin-1. */
static void one_odd_string_costs_no_other_field(void **state)
{
    static const struct sql_input INPUTS[] = {
        {.value = "{\"a\":\"\\ud83d\\ude00 \\\\ud83d\",\"b\":\"gr\xfcn \\uDE00\"}"},
        {.value = "{\"op\":\"c\",\"after\":{\"a\":1,\"b\":\"\\ud83d\"}}"},
    };
    char answer[512];

    (void)state;
    assert_string_equal(follow_without("b", "a", INPUTS, COUNT(INPUTS)),
                        "{\"table\":\"db.t\",\"is\":{\"a\":\"😀 \\\\ud83d\"}}\n"
                        "{\"table\":\"db.t\",\"is\":{\"a\":\"1\"}}\n");
    fill_ledger(&(struct table){"b TEXT", "'b', hex(b)", "b", "a"}, INPUTS, answer, sizeof(answer));
    assert_says(answer, "b: isn't UTF-8");
}

/* ---- what only a database has ---- */

static void json_stays_json_and_bytes_stay_bytes(void **state)
{
    static const struct sql_input INPUTS[] = {{.key = "k", .value = "{\"a\":\"x\",\"A\":null}"}};

    (void)state;
    assert_string_equal(follow("a:jsonb A:jsonb kafka_key:bytea", INPUTS, 1),
                        "{\"table\":\"db.t\",\"is\":{\"a\":\"\\\"x\\\"\",\"A\":null,"
                        "\"kafka_key\":\"\\\\x6b\"}}\n");
}

static void with_the_offset_in_its_primary_key_no_row_deletes(void **state)
{
    (void)state;
    assert_string_equal(follow("*kafka_offset *a", &(struct sql_input){0}, 1),
                        "{\"table\":\"db.t\",\"is\":{\"kafka_offset\":\"10\",\"a\":null}}\n");
}

static void each_topic_has_its_table_and_the_rows_are_in_the_order_of_time(void **state)
{
    const struct table_job job = {
        .table = "{topic}",
        .settings.key = TABLE_KEY_NONE,
        .defs = {def_of("orders", "kafka_key"), def_of("refunds", "kafka_key")}};
    static const struct sql_input INPUTS[] = {{.key = "1", .range = ORDERS_1},
                                              {.key = "2", .range = REFUNDS_0},
                                              {.key = "3", .range = ORDERS_0},
                                              {.key = "4", .range = ORDERS_1}};

    (void)state;
    assert_string_equal(run_table_job(ledger, &job, INPUTS, COUNT(INPUTS)),
                        "{\"table\":\"db.orders\",\"is\":{\"kafka_key\":\"1\"}}\n"
                        "{\"table\":\"db.orders\",\"is\":{\"kafka_key\":\"3\"}}\n"
                        "{\"table\":\"db.orders\",\"is\":{\"kafka_key\":\"4\"}}\n"
                        "{\"table\":\"db.refunds\",\"is\":{\"kafka_key\":\"2\"}}\n");
}

static void a_record_that_is_set_aside_makes_no_other_one_newer(void **state)
{
    static const struct sql_input INPUTS[] = {
        {.key = "bad", .value = "{", .range = ORDERS_0, .after_ms = 900},
        {.value = "{\"a\":\"old\"}", .range = ORDERS_0},
        {.value = "{\"a\":\"new\"}", .range = ORDERS_1},
    };

    (void)state;
    assert_string_equal(follow("a", INPUTS, COUNT(INPUTS)),
                        "{\"table\":\"db.t\",\"is\":{\"a\":\"old\"}}\n"
                        "{\"table\":\"db.t\",\"is\":{\"a\":\"new\"}}\n"
                        "-bad value: not JSON\n");
}

#define TYPED_KEY                                                                                  \
    "{\"schema\":{\"type\":\"struct\",\"fields\":[{\"field\":\"id\",\"type\":\"int32\","           \
    "\"name\":\"io.debezium.time.Date\"}]},\"payload\":{\"id\":1}}"

/* Release 0.3 wrote the number. A column of text has taken it, and one of dates has refused it. */
static void a_table_of_0_3_keeps_the_form_of_a_key_only_in_a_column_of_text(void **state)
{
    static const struct sql_input INPUT = {.key = TYPED_KEY, .value = "{}"};

    (void)state;
    assert_says(follow("*id", &INPUT, 1), "{\"id\":\"1970-01-02\"}");
    ledger_close(ledger);
    make_older(&place, 19);
    ledger = must_open(&place);
    assert_says(follow("*id", &INPUT, 1), "{\"id\":\"1\"}");
    assert_says(follow("*id:date", &INPUT, 1), "{\"id\":\"1970-01-02\"}");
}

static void rows_that_were_made_ahead_are_made_again_for_a_changed_table(void **state)
{
    static const struct sql_input INPUT = {.value = "{\"a\":\"1\",\"b\":\"2\"}"};
    const struct table_job job = {
        .defs = {def_of("t", "a")}, .is_ahead = true, .later_def = def_of("t", "a b")};

    (void)state;
    assert_says(run_table_job(ledger, &job, &INPUT, 1), "{\"a\":\"1\",\"b\":\"2\"}");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, started_setup, started_teardown)
    const struct CMUnitTest tests[] = {
        TEST(each_record_gives_the_row_or_the_reason_that_it_gives_in_the_ledger),
        TEST(one_odd_string_costs_no_other_field),
        TEST(json_stays_json_and_bytes_stay_bytes),
        TEST(with_the_offset_in_its_primary_key_no_row_deletes),
        TEST(each_topic_has_its_table_and_the_rows_are_in_the_order_of_time),
        TEST(a_record_that_is_set_aside_makes_no_other_one_newer),
        TEST(a_table_of_0_3_keeps_the_form_of_a_key_only_in_a_column_of_text),
        TEST(rows_that_were_made_ahead_are_made_again_for_a_changed_table),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
