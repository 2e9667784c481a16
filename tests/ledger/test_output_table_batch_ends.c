/* A table of the ledger doesn't depend on where batches end. Random records go through batches of
 * one record, and through larger ones. The seeds are fixed, so each run is the same. */
#include "support_ledger.h"
#include "support_user_sql.h"

#include "base/count.h"
#include "base/strbuf.h"
#include "draw.h"
#include "protocol/packed_headers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define ONE_OF(random, list) ((list)[draw_below(random, COUNT(list))])

enum { SEEDS = 3, RECORDS = 40, KEY_SIZE = 16, VALUE_SIZE = 160, OUTCOME_SIZE = 16384 };

#define LOG "CREATE TABLE log (what TEXT);\n"
#define NOTE(op, what)                                                                             \
    "CREATE TEMP TRIGGER IF NOT EXISTS on_" op " AFTER " op                                        \
    " ON t BEGIN INSERT INTO log VALUES ('" op "' || " what                                        \
    " || ':' || (SELECT total(a) FROM t)); END;\n"

/* Each has the columns id, a and b. */
static const char *const TABLES[] = {
    LOG "CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER UNIQUE, b TEXT) STRICT",
    LOG "CREATE TABLE t (id INTEGER, a INTEGER, b TEXT, PRIMARY KEY (id, a)) STRICT",
    LOG "CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER NOT NULL CHECK (a < 5), b DEFAULT 'd')",
    LOG "CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER, b TEXT, kafka_deleted INTEGER);\n" NOTE(
        "UPDATE", "new.id || new.kafka_deleted"),
    LOG "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b, kafka_partition, kafka_timestamp)",
    LOG "CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER, b TEXT);\n" NOTE("INSERT", "new.id")
        NOTE("UPDATE", "old.id || new.id") NOTE("DELETE", "old.id"),
    LOG "CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER, b TEXT);\n"
        "CREATE TEMP TRIGGER IF NOT EXISTS cascades AFTER DELETE ON t BEGIN DELETE FROM t WHERE a "
        "= old.id; END",
    LOG "CREATE TABLE t (id INTEGER, a INTEGER, b TEXT)", /* the last one has no key */
};

struct story {
    struct table_job job;
    struct sql_input inputs[RECORDS];
    char keys[RECORDS][KEY_SIZE], values[RECORDS][VALUE_SIZE];
};

static void draw_row(uint64_t *random, uint32_t id, char *row, size_t size)
{
    static const char *const A[] = {"",         ",\"a\":null", ",\"a\":1", ",\"a\":2",
                                    ",\"a\":3", ",\"a\":4",    ",\"a\":5", ",\"a\":\"text\""};
    static const char *const B[] = {"", ",\"b\":null", ",\"b\":\"x\"", ",\"b\":\"y\"",
                                    ",\"b\":\"__debezium_unavailable_value\""};
    const char *a = ONE_OF(random, A);

    snprintf(row, size, "{\"id\":%u%s%s}", id, a, ONE_OF(random, B));
}

/* A change of the key is known to depend on batches if there are several partitions. */
static void draw_record(uint64_t *random, struct story *story, size_t at, bool has_key)
{
    struct sql_input *input = &story->inputs[at];
    uint32_t id = 1 + draw_below(random, 4);
    uint32_t kind = draw_below(random, 40);
    char *value = story->values[at];
    char row[64];

    draw_row(random, id, row, sizeof(row));
    snprintf(story->keys[at], KEY_SIZE, "{\"id\":%u}", id);
    *input = (struct sql_input){.key = has_key ? story->keys[at] : NULL, .value = value};
    if (!story->job.is_one_partition && draw_below(random, 2) == 0) {
        input->range = ORDERS_1;
    }
    if (kind == 0) {
        snprintf(value, VALUE_SIZE, "{\"op\":\"t\",\"after\":null}");
    } else if (kind < 4) {
        input->value = NULL;
        if (story->job.own == TABLES[1]) { /* a tombstone needs the whole key */
            snprintf(story->keys[at], KEY_SIZE, "{\"id\":%u,\"a\":1}", id % 10);
        }
    } else if (kind < 10) {
        snprintf(value, VALUE_SIZE, "{\"op\":\"d\",\"before\":{\"id\":%u,\"a\":1}}", id);
    } else if (kind < 20) {
        snprintf(value, VALUE_SIZE, "%s", row);
    } else {
        snprintf(value, VALUE_SIZE, "{\"op\":\"%c\",\"before\":{\"id\":%u,\"a\":2},\"after\":%s}",
                 kind < 30 ? 'c' : 'u', id, row);
    }
    if (kind >= 7 && kind < 10 && story->job.is_one_partition) {
        struct buffer block = {0};

        packed_headers_add(&block, (struct bytes){.at = "__debezium.newkey", .size = 17},
                           (struct bytes){.at = "{\"id\":1}", .size = 8});
        input->headers = (struct bytes){.at = block.at, .size = (int64_t)block.size};
    }
}

/* If a constraint fails the run, its first half is tried. Returns
 * how many records are done. */
static size_t run_batch(struct ledger *ledger, struct story *story, size_t from, size_t count,
                        struct buffer *refused)
{
    const char *answer;

    for (size_t i = 0; i < count; i++) {
        story->inputs[from + i].after_ms = (int64_t)from;
    }
    answer = run_table_job(ledger, &story->job, story->inputs + from, count);
    if (count > 1 && answer[0] != '\0' && answer[0] != '-') {
        return run_batch(ledger, story, from, count / 2, refused);
    }
    strbuf_add(refused, "%s%s", answer, answer[0] == '\0' || answer[0] == '-' ? "" : "\n");
    return count;
}

static int line_compare(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* The table, the log and the refusals after batches of up to `size_max` records. */
static void run_story(struct ledger *ledger, struct story *story, uint64_t *random,
                      uint32_t size_max, struct buffer *outcome)
{
    static char text[OUTCOME_SIZE];
    struct buffer refused = {0};
    char *lines[RECORDS + 1];
    size_t count = 0;

    for (size_t from = 0; from < RECORDS;) {
        size_t size = 1 + draw_below(random, size_max);

        from +=
            run_batch(ledger, story, from, size < RECORDS - from ? size : RECORDS - from, &refused);
    }
    for (char *rest = refused.at, *line; (line = strsep(&rest, "\n")) != NULL;) {
        assert_true(count < COUNT(lines));
        lines[count++] = line;
    }
    if (count >= RECORDS) {
        fail_msg("%s takes nothing: %s", story->job.own, lines[0]);
    }
    qsort(lines, count, sizeof(*lines), line_compare); /* they come by partition */
    for (size_t i = 0; i < count; i++) {
        strbuf_add(outcome, "%s\n", lines[i]);
    }
    ask_text(&place,
             "SELECT json_group_array(json_array(id, a, b)) || (SELECT json_group_array(what) "
             "FROM log) FROM (SELECT * FROM t ORDER BY id, a, b)",
             text, sizeof(text));
    strbuf_add(outcome, "%s", text);
    tell(&place, "DELETE FROM t; DELETE FROM log");
    buffer_deinit(&refused);
}

static void assert_same(struct ledger *ledger, size_t table, uint64_t seed)
{
    static struct story story;
    uint64_t random = seed * COUNT(TABLES) + table;
    bool has_key = table + 1 < COUNT(TABLES);
    struct buffer expected = {0};

    story.job = (struct table_job){
        .own = TABLES[table],
        .is_one_partition = (seed + table) % 2 == 0,
        .settings = {.key = TABLE_KEY_KEY,
                     .upsert = seed % 3 == 1 ? TABLE_UPSERT_MERGE : TABLE_UPSERT_REPLACE,
                     .version = seed % 3 == 2 && has_key && table != 1 ? (char *)"a" : NULL}};
    for (size_t i = 0; i < RECORDS; i++) {
        draw_record(&random, &story, i, has_key);
    }
    run_story(ledger, &story, &random, 1, &expected);
    for (uint32_t size_max = 6; size_max < RECORDS; size_max *= 6) {
        struct buffer found = {0};

        run_story(ledger, &story, &random, size_max, &found);
        if (strcmp(found.at, expected.at) != 0) {
            fail_msg("seed %d: %s\n%s\ninstead of\n%s", (int)seed, TABLES[table], found.at,
                     expected.at);
        }
        buffer_deinit(&found);
    }
    for (size_t i = 0; i < RECORDS; i++) {
        free((char *)story.inputs[i].headers.at);
    }
    buffer_deinit(&expected);
}

static void a_table_does_not_depend_on_where_batches_end(void **state)
{
    for (size_t table = 0; table < COUNT(TABLES); table++) {
        struct ledger *ledger;

        place_setup(state);
        ledger = must_open(&place);
        must_start(ledger, "0000000a");
        for (uint64_t seed = 0; seed < SEEDS; seed++) {
            assert_same(ledger, table, seed);
        }
        ledger_close(ledger);
        place_teardown(state);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_table_does_not_depend_on_where_batches_end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
