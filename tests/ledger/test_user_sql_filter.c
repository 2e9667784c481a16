/* Statements that send records on as they are: which records pass, and what they say when they
 * fail. */
#include "sql/user_sql_internal.h"
#include "support_ledger.h"
#include "support_user_sql.h"

#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define FILTER "INSERT INTO output (key, value) SELECT key, value FROM batch"

static struct definition_input INPUT = {
    .topic = (char *)"in", .output = DEFINITION_SQL, .error_topic = (char *)"in_error"};
static struct range RANGES[] = {{.partition = 3, .until = 100}, {.partition = 5, .until = 100}};
static const struct batch BATCH = {
    .definition = {.inputs = &INPUT, .input_count = 1}, .ranges = RANGES, .range_count = 2};

enum { KINDS = 4, RECORDS = KINDS * KINDS * 2 };

static struct ledger *ledger;
static struct records records;
static struct batch_run usual; /* each run begins so */
static const char *meanwhile;  /* SQL that runs between opening and running; may be NULL */
static size_t passed_count;    /* of the last run: its output records, */
static struct err complaint;   /* … or why it failed */

/* Each kind of key with each kind of value, with and without headers. */
static int setup(void **state)
{
    static const struct bytes BYTES[KINDS] = {
        {"{\"a\":1}", 7}, {NULL, -1}, {"", 0}, {"a\0\xff", 3}};

    place_setup(state);
    ledger = must_open(&place);
    must_start(ledger, "0000000a");
    for (int i = 0; i < RECORDS; i++) {
        records_add(&records, &(struct input_record){.key = BYTES[i % KINDS],
                                                     .value = BYTES[i / KINDS % KINDS],
                                                     .headers = BYTES[i / KINDS / KINDS],
                                                     .offset = i,
                                                     .timestamp_ms = i - 1,
                                                     .range = i % 3 == 0});
    }
    records_sort(&records, BATCH.range_count);
    usual = (struct batch_run){.batch = &BATCH,
                               .records = &records,
                               .limit = RECORDS,
                               .default_topic = "out",
                               .time_ms = SQL_TIME_MS};
    meanwhile = NULL;
    return 0;
}

static int teardown(void **state)
{
    records_deinit(&records);
    ledger_close(ledger);
    return place_teardown(state);
}

/* Fills passed_count and complaint. */
static void run_text(const char *text)
{
    struct user_sql *sql = NULL;
    struct outbox outbox = {0};
    struct batch_run run = usual;
    struct err err;

    must(user_sql_open(ledger, &(struct user_sql_text){.file = "p.sql", .text = text}, SQL_TIME_MS,
                       &sql, &err));
    run.outbox = &outbox;
    must(ledger_begin(ledger, &err));
    if (meanwhile != NULL) {
        must(ledger_exec(ledger, meanwhile, &err));
    }
    complaint = (struct err){0};
    if (!user_sql_run(sql, &run, &complaint)) {
        assert_says(complaint.text, " (INSERT");
    }
    ledger_rollback(ledger);
    passed_count = outbox.count;
    batch_run_drop_asides(&run);
    outbox_deinit(&outbox);
    user_sql_close(sql);
}

static void each_choice_of_columns_is_passed(void **state)
{
    static const char *const COLUMNS[] = {"value", "timestamp", "key", "headers", "partition"};

    (void)state;
    for (unsigned choice = 1; choice < 1U << 5; choice++) {
        char list[64] = "";
        char *text;

        for (unsigned i = 0; i < 5; i++) {
            if ((choice & 1U << i) != 0) {
                snprintf(list + strlen(list), sizeof(list) - strlen(list), ",%s", COLUMNS[i]);
            }
        }
        text = mem_print("INSERT INTO output (%s) SELECT %s FROM batch", list + 1, list + 1);
        run_text(text);
        assert_int_equal(passed_count, RECORDS);
        free(text);
    }
}

static void any_condition_chooses_some_records(void **state)
{
    static const char *const TEXTS[] = {
        FILTER " WHERE offset % 2 = 0 OR key IS NULL;",
        FILTER " WHERE json_valid(value) AND value ->> 'a' = 1 -- to the end",
        FILTER " WHERE(key <> ')')AND batch.partition = 3",
        FILTER " WHERE offset IN (SELECT max(offset) FROM batch GROUP BY key ORDER BY 1 LIMIT 3)",
        FILTER " WHERE EXISTS (SELECT 1 FROM batch b WHERE b.offset > batch.offset + 9)",
        "INSERT INTO output(key)SELECT key FROM batch WHERE offset",
        "insert/**/into OUTPUT(Key,VALUE)\n-- a; b\nselect KEY , value from Batch where rowid > 4",
        "INSERT INTO set_aside SELECT topic, partition, offset, 'odd' FROM batch WHERE offset % "
        "2;" FILTER,
    };

    (void)state;
    for (size_t i = 0; i < sizeof(TEXTS) / sizeof(TEXTS[0]); i++) {
        run_text(TEXTS[i]);
        assert_string_equal(complaint.text, "");
        assert_in_range(passed_count, 1, RECORDS - 1);
    }
    usual.first = 5; /* as in the search for a bad record */
    usual.limit = 9;
    run_text(FILTER);
    assert_int_equal(passed_count, 4);
}

static void rows_of_several_statements_add_up(void **state)
{
    (void)state;
    run_text(FILTER " WHERE offset < 7; INSERT INTO output (topic) VALUES ('changes');" FILTER);
    assert_int_equal(passed_count, 7 + 1 + RECORDS);
}

/* Tells what a writer of Avro or Protobuf would get. */
static bool refuse_row(void *arg, const char *topic, const struct input_record *input,
                       const struct raw_bytes *raw, struct outbox_record *record, char **made,
                       struct err *err)
{
    (void)arg;
    (void)made;
    return err_set(err, ERR_CONTENT, 0, "%s: offset %d, key of %d bytes, parts %u", topic,
                   (int)input->offset, (int)raw->key.size, record->same);
}

static void a_filter_that_fails_says_why(void **state)
{
    (void)state;
    run_text(FILTER " WHERE value ->> 'a' = 1");
    assert_says(complaint.text, "malformed JSON");
    records.items[2].timestamp_ms = -2;
    run_text("INSERT INTO output (timestamp) SELECT timestamp FROM batch");
    assert_says(complaint.text, "'-2' is no timestamp");
    usual.outbox_max = 1;
    run_text(FILTER);
    assert_says(complaint.text, "needs more memory");
    usual.outbox_max = 0;
    usual.write_row = refuse_row;
    run_text(FILTER " WHERE offset = 4");
    assert_says(complaint.text, "out: offset 4, key of 7 bytes, parts 1");
    usual.default_topic = NULL;
    run_text(FILTER);
    assert_says(complaint.text, "each row must name its topic");
}

/* SQLite compiles the statement again then. */
static void a_filter_outlives_a_change_of_the_schema(void **state)
{
    static const char TEXT[] =
        "CREATE TABLE t (a, b);" FILTER " WHERE offset NOT IN (SELECT\nb\nFROM t)";

    (void)state;
    meanwhile = "ALTER TABLE t DROP COLUMN a";
    run_text(TEXT);
    assert_int_equal(passed_count, RECORDS);
    meanwhile = "ALTER TABLE t DROP COLUMN b";
    run_text(TEXT);
    assert_says(complaint.text, "no such column: b");
}

static void a_table_that_hides_ours_is_used_as_written(void **state)
{
    (void)state;
    tell(&place, "CREATE TABLE Batch (key, value); INSERT INTO batch VALUES ('k', 'v')");
    run_text(FILTER);
    assert_int_equal(passed_count, 1);
    tell(&place, "ALTER TABLE batch RENAME TO Output");
    run_text(FILTER);
    assert_int_equal(passed_count, 0);
}

/* ---- the cost of compiling ---- */

static int count_steps(unsigned event, void *steps, void *statement, void *time)
{
    (void)event;
    (void)time;
    *(int64_t *)steps += sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 1);
    return 0;
}

/* The steps of SQLite's machine while a text of so many tables and filters is opened. Its tables
 * are there already: to make one, SQLite itself reads all of its schema. */
static int64_t steps_of_opening(int count)
{
    sqlite3_str *text = sqlite3_str_new(NULL);
    struct user_sql_text source = {.file = "p.sql"};
    int64_t steps = 0;

    for (int i = 0; i < count; i++) {
        sqlite3_str_appendf(text, "CREATE TABLE t%d (a); " FILTER " WHERE offset = %d;", i, i);
    }
    source.text = sqlite3_str_value(text);
    for (int round = 0; round < 2; round++) {
        struct user_sql *sql = NULL;
        struct err err = {0};

        steps = 0;
        sqlite3_trace_v2(ledger->db, SQLITE_TRACE_PROFILE, count_steps, &steps);
        must(user_sql_open(ledger, &source, 0, &sql, &err));
        sqlite3_trace_v2(ledger->db, 0, NULL, NULL);
        user_sql_close(sql);
    }
    sqlite3_free(sqlite3_str_finish(text));
    return steps;
}

static void ten_times_the_statements_take_no_more_than_ten_times_the_steps(void **state)
{
    int64_t few = steps_of_opening(30);

    (void)state;
    assert_in_range(steps_of_opening(300), few, 10 * few);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_choice_of_columns_is_passed),
        TEST(any_condition_chooses_some_records),
        TEST(rows_of_several_statements_add_up),
        TEST(a_filter_that_fails_says_why),
        TEST(a_filter_outlives_a_change_of_the_schema),
        TEST(a_table_that_hides_ours_is_used_as_written),
        TEST(ten_times_the_statements_take_no_more_than_ten_times_the_steps),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
