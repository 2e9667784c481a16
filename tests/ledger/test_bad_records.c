/* Which records are set aside when the SQL fails, and what the search for them costs. A record's
 * offset is its number. */
#include "support_ledger.h"

#include "base/mem.h"
#include "job/stage/bad_records.h"
#include "job/stage/pipeline.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

enum { FEW = 1000, MANY = 20000, ANSWER_SIZE = ERR_TEXT_MAX };

/* Every hundredth of the few. */
#define ALL_BAD "7 107 207 307 407 507 607 707 807 907 "

static const struct config CONFIG;
static struct definition_input INPUT = {
    .topic = (char *)"orders", .output = DEFINITION_SQL, .error_topic = (char *)"orders_error"};
static struct range RANGE = {.until = MANY};

/* The value of a record. `bad`: it's one of every hundredth. */
typedef void write_value(char value[64], int number, bool bad);

static size_t looks; /* of a run at the clock: each after as many steps of SQLite's machine */

static bool look(void *arg)
{
    (void)arg;
    looks++;
    return false;
}

/* As a job runs its batch. The answer is what was set aside, or why the job stops. */
static const char *run_batch(enum on_bad_record policy, const char *text, write_value *write,
                             int count)
{
    static char answer[ANSWER_SIZE];
    const struct user_sql_text source = {.file = "p.sql", .text = text};
    const struct batch batch = {
        .number = 1,
        .definition = {.on_bad_record = policy, .inputs = &INPUT, .input_count = 1},
        .ranges = &RANGE,
        .range_count = 1,
    };
    struct records records = {0};
    struct outbox outbox = {0};
    struct batch_run run = {
        .batch = &batch,
        .records = &records,
        .limit = (size_t)count,
        .default_topic = "out",
        .time_ms = 1700000000000,
        .stopped = look,
        .outbox = &outbox,
    };
    struct ledger *ledger = must_open(&place);
    struct pipeline *pipeline = NULL;
    struct err err = {0};
    size_t size = 0;
    bool ok = false;

    for (int i = 0; i < count; i++) {
        char value[64];

        write(value, i, i % 100 == 7);
        records_add(&records, &(struct input_record){
                                  .key = {.size = -1},
                                  .value = {.at = value, .size = (int64_t)strlen(value)},
                                  .headers = {.size = -1},
                                  .offset = i,
                              });
    }
    records_sort(&records, 1);
    looks = 0;
    must(pipeline_compile(&CONFIG, &source, ledger, 0, &pipeline, &err));
    do {
        must(ledger_begin(ledger, &err));
        ok = pipeline_run(&CONFIG, ledger, pipeline, &run, &err) && ledger_commit(ledger, &err);
        ledger_rollback(ledger);
    } while (!ok && err.kind == ERR_CONTENT &&
             bad_records_set_aside(&CONFIG, ledger, pipeline, &run, &err));
    snprintf(answer, sizeof(answer), "%s", ok ? "" : err.text);
    for (size_t i = 0; ok && i < run.aside_count && size < ANSWER_SIZE - 8; i++) {
        size += (size_t)sprintf(answer + size, "%zu ", run.asides[i].record);
    }
    pipeline_close(pipeline);
    batch_run_drop_asides(&run);
    outbox_deinit(&outbox);
    records_deinit(&records);
    ledger_close(ledger);
    return answer;
}

static const char *set_aside(const char *sql, write_value *write)
{
    return run_batch(ON_BAD_RECORD_SET_ASIDE, sql, write, FEW);
}

/* ---- each one is found ---- */

static void no_number(char value[64], int number, bool bad)
{
    sprintf(value, "{\"id\":%d,\"shop\":\"s%d\",\"temp\":%s}", number, number % 7,
            bad ? "NaN" : "20.5");
}

static void no_shop(char value[64], int number, bool bad)
{
    sprintf(value, "{\"id\":%d,\"shop\":%s}", number, bad ? "null" : "\"south\"");
}

static void a_record_that_fails_alone(void **state)
{
    (void)state;
    assert_string_equal(
        set_aside("INSERT INTO output (value) SELECT value ->> 'temp' FROM batch", no_number),
        ALL_BAD);
    assert_string_equal(
        set_aside("CREATE TABLE t (shop TEXT, temp REAL);"
                  "INSERT INTO output (value) SELECT value FROM batch;"
                  "INSERT INTO t SELECT value ->> 'shop', avg(value ->> 'temp') FROM batch "
                  "GROUP BY 1 ORDER BY 2;",
                  no_number),
        ALL_BAD);
}

/* The record that was read last isn't the one that the statement fails on. */
static void a_record_that_fails_after_sorting(void **state)
{
    (void)state;
    assert_string_equal(
        set_aside("CREATE TABLE t (id INTEGER, shop TEXT NOT NULL) STRICT;"
                  "INSERT INTO t SELECT value ->> 'id', value ->> 'shop' FROM batch "
                  "ORDER BY value ->> 'id' DESC",
                  no_shop),
        ALL_BAD);
    assert_string_equal(set_aside("CREATE TABLE u (shop TEXT NOT NULL, orders INTEGER) STRICT;"
                                  "INSERT INTO u SELECT value ->> 'shop', count(*) FROM batch "
                                  "GROUP BY value ->> 'shop'",
                                  no_shop),
                        ALL_BAD);
}

/* ---- records that depend on each other ---- */

static void repeated(char value[64], int number, bool bad)
{
    sprintf(value, "{\"id\":%d}", bad ? number - 3 : number);
}

static void a_record_that_repeats_an_earlier_one(void **state)
{
    (void)state;
    assert_string_equal(set_aside("CREATE TABLE t (id INTEGER PRIMARY KEY);"
                                  "INSERT INTO t SELECT value ->> 'id' FROM batch",
                                  repeated),
                        ALL_BAD);
    assert_string_equal(set_aside("CREATE TABLE u (id INTEGER PRIMARY KEY);"
                                  "INSERT OR ROLLBACK INTO u SELECT value ->> 'id' FROM batch",
                                  repeated),
                        ALL_BAD);
    /* In two batches they would go well together. */
    assert_string_equal(set_aside("CREATE TABLE now (id INTEGER PRIMARY KEY);"
                                  "DELETE FROM now;"
                                  "INSERT INTO now SELECT value ->> 'id' FROM batch",
                                  repeated),
                        ALL_BAD);
}

/* The first one is a customer, and the others are that customer's payments. */
static void payment(char value[64], int number, bool bad)
{
    sprintf(value, number == 0 ? "{\"customer\":1,\"cents\":100000}" : "{\"of\":1,\"cents\":%d}",
            bad ? -100000 : -1);
}

/* RAISE(ROLLBACK) undoes the customer, too. */
static void a_record_that_needs_an_earlier_one_stays(void **state)
{
    static const char *const CONFLICTS[] = {"ABORT", "ROLLBACK"};

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        char *sql = mem_print(
            "CREATE TABLE customer%zu (id INTEGER PRIMARY KEY, cents INTEGER);"
            "CREATE TABLE payment%zu (customer INTEGER NOT NULL, cents INTEGER);"
            "CREATE TEMP TRIGGER pay AFTER INSERT ON payment%zu BEGIN "
            "UPDATE customer%zu SET cents = cents + NEW.cents WHERE id = NEW.customer;"
            "SELECT RAISE(%s, 'no money') FROM customer%zu WHERE cents < 0; END;"
            "INSERT INTO customer%zu SELECT value ->> 'customer', value ->> 'cents' FROM batch "
            "WHERE value ->> 'customer' IS NOT NULL;"
            "INSERT INTO payment%zu SELECT (SELECT id FROM customer%zu WHERE id = value ->> 'of'), "
            "value ->> 'cents' FROM batch WHERE value ->> 'of' IS NOT NULL",
            i, i, i, i, CONFLICTS[i], i, i, i, i);

        assert_string_equal(set_aside(sql, payment), ALL_BAD);
        free(sql);
    }
}

/* The parts of a batch must not look as if they had come at the same time. */
static void a_table_may_have_a_row_for_each_batch(void **state)
{
    (void)state;
    assert_string_equal(
        set_aside("CREATE TABLE t (at TEXT, shop TEXT, temp REAL, PRIMARY KEY (at, shop));"
                  "INSERT INTO t SELECT datetime(batch_time() / 1000, 'unixepoch'), "
                  "value ->> 'shop', avg(value ->> 'temp') FROM batch GROUP BY 2",
                  no_number),
        ALL_BAD);
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM t"), 7);
    assert_string_equal(set_aside("CREATE TABLE u (day INTEGER PRIMARY KEY, temp REAL);"
                                  "INSERT INTO u SELECT batch_time() / 86400000, "
                                  "avg(value ->> 'temp') FROM batch",
                                  no_number),
                        ALL_BAD);
}

/* ---- who decides ---- */

static void without_permission_the_first_one_stops_the_job(void **state)
{
    (void)state;
    assert_non_null(strstr(
        run_batch(ON_BAD_RECORD_STOP,
                  "INSERT INTO output (value) SELECT value ->> 'temp' FROM batch", no_number, FEW),
        "the first record that causes it is 'orders'[0] offset 7: "));
}

static void all_fine(char value[64], int number, bool bad)
{
    (void)bad;
    sprintf(value, "{\"id\":%d}", number);
}

static void sql_that_always_fails_is_no_records_fault(void **state)
{
    (void)state;
    assert_non_null(strstr(set_aside("CREATE TABLE t (a INTEGER NOT NULL);"
                                     "INSERT INTO output (value) SELECT value FROM batch;"
                                     "INSERT INTO t VALUES (NULL)",
                                     all_fine),
                           "it fails without any record, too: fix the SQL"));
}

static void no_number_at_all(char value[64], int number, bool bad)
{
    (void)bad;
    no_number(value, number, true);
}

static void a_batch_may_have_nothing_but_bad_records(void **state)
{
    (void)state;
    assert_string_equal(run_batch(ON_BAD_RECORD_SET_ASIDE,
                                  "INSERT INTO output (value) SELECT value ->> 'temp' FROM batch",
                                  no_number_at_all, 3),
                        "0 1 2 ");
}

static void the_log_names_ten_of_many(void **state)
{
    FILE *log = tmpfile();
    int terminal = dup(STDERR_FILENO);
    char *line = NULL;
    size_t size = 0;
    int named = 0;
    bool counted = false;

    (void)state;
    assert_non_null(log);
    dup2(fileno(log), STDERR_FILENO);
    run_batch(ON_BAD_RECORD_SET_ASIDE,
              "INSERT INTO output (value) SELECT value ->> 'temp' FROM batch", no_number, 2 * FEW);
    dup2(terminal, STDERR_FILENO);
    close(terminal);
    assert_int_equal(fseek(log, 0, SEEK_SET), 0);
    while (getline(&line, &size, log) > 0) {
        named += strstr(line, "; set aside: 'orders'[0] offset ") != NULL;
        counted |= strstr(line, " 10 more records of this batch are set aside") != NULL;
    }
    free(line);
    fclose(log);
    assert_int_equal(named, 10);
    assert_true(counted);
}

/* ---- what it costs ---- */

/* The pipeline of oncesink-sql(7), without its checks. */
static const char SHOPS[] =
    "CREATE TABLE IF NOT EXISTS shop (name TEXT PRIMARY KEY, orders INTEGER, temp REAL);"
    "INSERT INTO output (value) SELECT value FROM batch;"
    "INSERT INTO shop SELECT value ->> 'shop', count(*), sum(value ->> 'temp') FROM batch GROUP BY "
    "1 "
    "ON CONFLICT DO UPDATE SET orders = orders + excluded.orders;";

static void all_numbers(char value[64], int number, bool bad)
{
    (void)bad;
    no_number(value, number, false);
}

static void one_bad_record_in_a_hundred_costs_a_few_runs(void **state)
{
    size_t without;

    (void)state;
    run_batch(ON_BAD_RECORD_SET_ASIDE, SHOPS, all_numbers, MANY);
    without = looks;
    assert_true(without > 5);
    run_batch(ON_BAD_RECORD_SET_ASIDE, SHOPS, no_number, MANY);
    assert_in_range(looks, 2 * without, 5 * without);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_record_that_fails_alone, place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(a_record_that_fails_after_sorting, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(a_record_that_repeats_an_earlier_one, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(a_record_that_needs_an_earlier_one_stays, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(a_table_may_have_a_row_for_each_batch, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(without_permission_the_first_one_stops_the_job, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(sql_that_always_fails_is_no_records_fault, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(a_batch_may_have_nothing_but_bad_records, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(the_log_names_ten_of_many, place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(one_bad_record_in_a_hundred_costs_a_few_runs, place_setup,
                                        place_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
