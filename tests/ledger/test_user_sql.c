/* The user's SQL over a batch: what it sees, what it leaves, and what is refused. Each case is a
 * text and what comes of it, as text. */
#include "ledger/ledger_edit.h"
#include "support_ledger.h"
#include "support_started.h"
#include "support_user_sql.h"

#include "protocol/packed_headers.h"

#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

/* Runs the text over the values, which go by turns into the two partitions, with keys k0, k1, … */
static const char *try_it(const char *sql, const char *const *values)
{
    struct user_sql_text text = {.file = "p.sql", .text = sql};
    struct sql_input inputs[8];
    char keys[8][4];
    size_t count = 0;

    for (; values[count] != NULL; count++) {
        assert_true(count < 8);
        snprintf(keys[count], sizeof(keys[count]), "k%zu", count);
        inputs[count] = (struct sql_input){
            .key = keys[count],
            .value = strcmp(values[count], "NULL") == 0 ? NULL : values[count],
            .range = count % 2 == 0 ? ORDERS_0 : ORDERS_1,
        };
    }
    return run_sql(ledger, &text, inputs, count);
}

#define VALUES(...)                                                                                \
    (const char *const[])                                                                          \
    {                                                                                              \
        __VA_ARGS__, NULL                                                                          \
    }

/* ---- what a pipeline does ---- */

static const char ORDERS[] =
    "CREATE TABLE IF NOT EXISTS revenue (shop TEXT PRIMARY KEY, cents INTEGER NOT NULL) STRICT;\n"
    "-- What isn't an order leaves the batch.\n"
    "INSERT INTO set_aside\n"
    "SELECT topic, partition, offset, reason FROM (SELECT *, CASE\n"
    "    WHEN value IS NULL                                THEN 'no value'\n"
    "    WHEN NOT json_valid(value)                        THEN 'not JSON'\n"
    "    WHEN json_type(value, '$.shop')  IS NOT 'text'    THEN 'shop: no text'\n"
    "    WHEN json_type(value, '$.cents') IS NOT 'integer' THEN 'cents: no integer' END AS reason "
    "FROM batch)\n"
    "WHERE reason IS NOT NULL;\n"
    "INSERT INTO output (key, value) SELECT key, value FROM batch;\n"
    "INSERT INTO revenue SELECT value ->> 'shop', sum(value ->> 'cents') FROM batch GROUP BY 1\n"
    "ON CONFLICT DO UPDATE SET cents = cents + excluded.cents;\n";

static void checks_outputs_and_a_table_agree(void **state)
{
    const char *const *values =
        VALUES("{\"shop\":\"a\",\"cents\":1}", "no", "NULL", "{\"shop\":\"a\",\"cents\":2}",
               "{\"shop\":7}", "{\"shop\":\"b\",\"cents\":\"x\"}");
    static const char EXPECTED[] = "out k0*={\"shop\":\"a\",\"cents\":1}*\n"
                                   "out k3*={\"shop\":\"a\",\"cents\":2}*\n"
                                   "-k2 no value\n"
                                   "-k4 shop: no text\n"
                                   "-k1 not JSON\n"
                                   "-k5 cents: no integer\n";

    (void)state;
    assert_string_equal(try_it(ORDERS, values), EXPECTED);
    assert_string_equal(try_it(ORDERS, values), EXPECTED);
    assert_int_equal(ask_integer(&place, "SELECT cents FROM revenue"), 6);
}

static void rows_name_topic_partition_headers_and_time(void **state)
{
    (void)state;
    assert_string_equal(
        try_it("INSERT INTO output (topic, partition, key, value, timestamp) "
               "SELECT 'p' || partition, 3, offset, upper(value), batch_time() + 1 FROM batch",
               VALUES("a", "b")),
        "p0 10=A\np1 0=B\n");
    assert_string_equal(try_it("INSERT INTO output (value) VALUES (NULL), (''), (7)", VALUES("a")),
                        "out NULL=NULL\nout NULL=\nout NULL=7\n");
}

/* All but `topic`, which is an input, and `offset`, which output hasn't. */
static void output_takes_what_batch_gives(void **state)
{
    static const struct user_sql_text COPY = {
        .file = "p.sql",
        .text = "INSERT INTO output (partition, key, value, headers, timestamp) "
                "SELECT partition, key, value, headers, timestamp FROM batch"};
    struct buffer block = {0};

    (void)state;
    packed_headers_add(&block, (struct bytes){.at = "h", .size = 1}, (struct bytes){.size = -1});
    {
        const struct sql_input inputs[] = {
            {.key = "plain",
             .value = "1",
             .headers = {.at = block.at, .size = (int64_t)block.size}},
            {.key = "", .value = "", .headers = {.at = "", .size = 0}},
            {.is_timeless = true},
            {.key = "\xff", .value = "\xc3", .range = ORDERS_1},
        };

        assert_string_equal(run_sql(ledger, &COPY, inputs, 4), "out plain*=1* headers*\n"
                                                               "out = headers\n"
                                                               "out NULL=NULL timeless\n"
                                                               "out \xff*=\xc3*\n");
    }
    buffer_deinit(&block);
}

static void headers_are_set_added_and_removed(void **state)
{
    static const struct {
        const char *headers, *expected; /* a, b and c */
    } CASES[] = {
        {"headers", "2 NULL NULL"},
        {"set_header(headers, 'b', 5)", "2 5 NULL"},
        {"set_header(headers, 'a', 'x', 'c', '')", "x NULL "},
        {"set_header(headers, 'a', NULL)", "NULL NULL NULL"},
        {"set_header(NULL, 'a', header(headers, 'a'), 'b', 'y')", "2 y NULL"},
        {"set_header(json_object('a', 1, 'b', 1), 'a', 'x')", "x 1 NULL"},
        {"set_header(json_object('a', 'é', 'b', json('[1.50]'), 'c', NULL), 'd', 1)",
         "é [1.50] NULL"},
        {"set_header('{}', 'd', 1)", "NULL NULL NULL"},
    };
    struct buffer block = {0};

    (void)state;
    packed_headers_add(&block, (struct bytes){.at = "a", .size = 1},
                       (struct bytes){.at = "1", .size = 1});
    packed_headers_add(&block, (struct bytes){.at = "a", .size = 1},
                       (struct bytes){.at = "2", .size = 1});
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        const struct sql_input input = {
            .key = "k", .value = "v", .headers = {.at = block.at, .size = (int64_t)block.size}};
        char sql[400];
        struct user_sql_text text = {.file = "p.sql", .text = sql};

        snprintf(sql, sizeof(sql),
                 "INSERT INTO output (value) SELECT concat FROM (SELECT ifnull(header(h, 'a'), "
                 "'NULL') || ' ' || ifnull(header(h, 'b'), 'NULL') || ' ' || ifnull(header(h, "
                 "'c'), 'NULL') AS concat FROM (SELECT %s AS h FROM batch))",
                 CASES[i].headers);
        assert_says(run_sql(ledger, &text, &input, 1), CASES[i].expected);
    }
    buffer_deinit(&block);
}

static void lists_are_taken_apart(void **state)
{
    (void)state;
    assert_string_equal(
        try_it("INSERT INTO output (key, value) "
               "SELECT i.value ->> 'id', i.value FROM batch, json_each(batch.value, '$.items') i;"
               "INSERT INTO output (key, value) "
               "SELECT t.fullkey, t.atom FROM batch, json_tree(batch.value) t WHERE atom > 1",
               VALUES("{\"items\":[{\"id\":1},{\"id\":2}]}")),
        "out 1={\"id\":1}\nout 2={\"id\":2}\nout $.items[1].id=2\n");
}

/* What `->>` gives: the table has TEXT. */
static void large_numbers_keep_their_digits(void **state)
{
    const char *const *values =
        VALUES("{\"id\":13835058055282163712}", "{\"id\":13835058055282163713}", "{\"id\":-7}");

    (void)state;
    assert_string_equal(
        try_it("CREATE TABLE seen (id TEXT PRIMARY KEY) STRICT;"
               "INSERT INTO seen SELECT value ->> 'id' FROM batch;"
               "INSERT INTO output (value) SELECT json_object('n', id) FROM seen ORDER BY id;"
               "INSERT INTO output (value) SELECT json_set(value, '$.n', value ->> 'id') FROM "
               "batch WHERE value ->> 'id' > 13835058055282163712.0",
               values),
        "out NULL={\"n\":\"-7\"}\n"
        "out NULL={\"n\":\"13835058055282163712\"}\n"
        "out NULL={\"n\":\"13835058055282163713\"}\n"
        "out NULL={\"id\":13835058055282163712,\"n\":13835058055282163712}\n"
        "out NULL={\"id\":13835058055282163713,\"n\":13835058055282163713}\n");
}

/* SQLite itself has rounded the id. */
static void an_index_that_another_version_made_is_named(void **state)
{
    static const char SQL[] = "CREATE TABLE IF NOT EXISTS t (value TEXT);"
                              "CREATE INDEX IF NOT EXISTS i ON t (value ->> 'id');"
                              "DELETE FROM t WHERE value > ''";

    (void)state;
    tell(&place, "CREATE TABLE t (value TEXT); CREATE INDEX i ON t (value ->> 'id'); "
                 "INSERT INTO t VALUES ('{\"id\":13835058055282163712}')");
    if (sqlite3_libversion_number() < 3053000) { /* later ones mend the index by themselves */
        assert_says(try_it(SQL, VALUES("a")), "an index doesn't agree with its table");
        tell(&place, "DROP INDEX i");
    }
    assert_string_equal(try_it(SQL, VALUES("a")), "");
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM t"), 0);
}

static void a_record_leaves_after_the_statement(void **state)
{
    (void)state;
    assert_string_equal(try_it("INSERT INTO output (value) SELECT count(*) FROM batch;"
                               "INSERT INTO set_aside SELECT topic, partition, offset, 'of ' || "
                               "(SELECT count(*) FROM batch) FROM batch WHERE value <> 'b';"
                               "INSERT INTO output (value) SELECT count(*) FROM batch",
                               VALUES("a", "b", "c")),
                        "out NULL=3\nout NULL=1\n-k0 of 3\n-k2 of 3\n");
}

static void views_and_triggers_are_made_anew(void **state)
{
    static const char SQL[] = "CREATE TABLE seen (value TEXT);"
                              "CREATE TEMP VIEW twice AS SELECT value || value AS v FROM batch;"
                              "CREATE TEMP TRIGGER t AFTER INSERT ON seen BEGIN "
                              "INSERT INTO output (value) VALUES (NEW.value); END;"
                              "INSERT INTO seen SELECT v FROM twice;";

    (void)state;
    assert_string_equal(try_it(SQL, VALUES("a", "b")), "out NULL=aa\nout NULL=bb\n");
    ledger_close(ledger);
    ledger = must_open(&place);
    assert_string_equal(try_it(SQL, VALUES("c")), "out NULL=cc\n");
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM seen"), 3);
    assert_int_equal(
        ask_integer(&place, "SELECT count(*) FROM sqlite_schema WHERE name IN ('twice', 't')"), 0);
}

static void a_table_grows_with_its_definition(void **state)
{
    (void)state;
    try_it("CREATE TABLE t (a INT, b TEXT, PRIMARY KEY (a)) WITHOUT ROWID;"
           "INSERT INTO t (a) VALUES (1)",
           VALUES("a"));
    assert_string_equal(try_it("create table if not exists T(a int, -- the key\n b text, c INT "
                               "DEFAULT 5, d TEXT, primary key(a)) without rowid;",
                               VALUES("a")),
                        "");
    assert_int_equal(ask_integer(&place, "SELECT c FROM t"), 5);
    assert_string_equal(try_it("CREATE TABLE t (a INT, b TEXT, c INT DEFAULT 5, d TEXT, PRIMARY "
                               "KEY (a)) WITHOUT ROWID",
                               VALUES("a")),
                        "");
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM events WHERE text LIKE "
                                         "'%the table % got the column%'"),
                     2);
}

static void a_short_view_gives_way(void **state)
{
    (void)state;
    assert_string_equal(
        try_it("CREATE TABLE events (v TEXT); INSERT INTO events VALUES ('x')", VALUES("a")), "");
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM events WHERE v = 'x'"), 1);
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM oncesink_events WHERE text LIKE "
                                         "'%gave way%'"),
                     1);
}

/* ---- what is refused ---- */

static void mistakes_are_named(void **state)
{
    static const struct {
        const char *sql, *words;
    } CASES[] = {
        {"\n\nINSERT INTO nowhere VALUES (1)", "p.sql:3: no such table: nowhere"},
        {"INSERT INTO output (value) SELECT value\nFROM batch WHERE what = 1",
         "p.sql:2: no such column: what"},
        {"INSERT INTO output (value) -- a comment\nSELECT value->>'$.a'  FROM nowhere",
         "(INSERT INTO output (value) SELECT value->>'$.a' FROM nowhere)"},
        {"SELECT 1", "a SELECT alone has no effect"},
        {"WITH a AS (SELECT 1) SELECT * FROM a", "a SELECT alone has no effect"},
        {"DROP TABLE x", "DROP isn't allowed"},
        {"ALTER TABLE x ADD COLUMN y", "ALTER isn't allowed"},
        {"COMMIT", "COMMIT isn't allowed"},
        {"PRAGMA user_version = 3", "PRAGMA isn't allowed"},
        {"ATTACH 'x' AS y", "ATTACH isn't allowed"},
        {"EXPLAIN DELETE FROM batch", "'EXPLAIN' begins no statement"},
        {"CREATE VIEW v AS SELECT 1", "write CREATE TEMP VIEW"},
        {"CREATE TEMP TABLE t (a)", "leave out TEMP"},
        {"CREATE TABLE t AS SELECT 1", "CREATE TABLE … AS isn't allowed"},
        {"CREATE VIRTUAL TABLE t USING fts5(a)", "CREATE VIRTUAL isn't allowed"},
        {"CREATE TABLE batch (a)", "'batch' is taken"},
        {"CREATE TABLE oncesink_x (a)", "'oncesink_x' is taken"},
        {"INSERT INTO output (value) SELECT uuid FROM oncesink_ledger", "the ledger's own table"},
        {"DELETE FROM oncesink_event", "the ledger's own table"},
        {"CREATE TEMP TRIGGER t AFTER INSERT ON oncesink_event BEGIN SELECT 1; END",
         "the ledger's own table"},
        {"CREATE INDEX i ON oncesink_event (text)", "the ledger's own table"},
        {"INSERT INTO output (value) SELECT load_extension('x')", "load_extension"},
        {"INSERT INTO output (value) VALUES (?)", "parameters"},
        {"CREATE TABLE c (k TEXT PRIMARY KEY, n INT);\n"
         "INSERT INTO c SELECT key, 1 FROM batch ON CONFLICT DO UPDATE SET n = n + 1",
         "write WHERE true before ON CONFLICT"},
        {"UPDATE output SET value = 1", "output takes new rows (INSERT); it can't be read"},
        {"DELETE FROM set_aside", "set_aside takes new rows (INSERT); it can't be read"},
        {"INSERT INTO output (value) SELECT value FROM output", "it can't be read"},
        {"INSERT INTO output (value) VALUES (1) RETURNING value", "it can't be read"},
        {"DELETE FROM batch", "INSERT INTO set_aside takes records out of it"},
        {"INSERT INTO output SELECT key, value FROM batch", "name the columns that you give"},
        {"INSERT INTO output (value) SELECT value FROM batch WHERE country = 'DE'",
         "a field of a JSON value is value ->> 'name'"},
        {"INSERT INTO output (value) SELECT value FROM batch WHERE key = \"k\"",
         "a string goes in single quotes"},
        {"INSERT INTO output (value) SELECT 1\nINSERT INTO output (value) SELECT 2",
         "p.sql:2: near \"INSERT\": syntax error; is there no semicolon before it?"},
        {"INSERT INTO output (value) SELECT value ->> 'a' FROM batch",
         "malformed JSON; json_valid() tells which values are JSON"},
        {"CREATE TABLE temp.t (a)", "leave out temp"},
        {"INSERT INTO output (topic, value) VALUES ('', 1)", "can't be a topic's name"},
        {"INSERT INTO output (topic, value) VALUES ('a b', 1)", "can't be a topic's name"},
        {"INSERT INTO output (topic, value) VALUES ('orders', 1)", "is in input.topics too"},
        {"INSERT INTO output (topic, value) VALUES ('__consumer_offsets', 1)",
         "is one of Kafka's own topics"},
        {"INSERT INTO output (headers, value) VALUES ('a=1', 1)",
         "headers are those that batch has, or set_header("},
        {"INSERT INTO output (headers, value) VALUES ('[\"a\"]', 1)", "headers are those that"},
        {"INSERT INTO output (headers, value) SELECT set_header(headers, 'a'), 1 FROM batch",
         "set_header takes headers"},
        {"INSERT INTO output (headers, value) VALUES (set_header('x', 'a', 1), 1)",
         "set_header takes headers"},
        {"INSERT INTO set_aside (reason) VALUES ('x')", "a row needs topic, partition and offset"},
        {"INSERT INTO output (partition, value) VALUES (-1, 1)", "'-1' is no partition"},
        {"INSERT INTO output (timestamp, value) VALUES ('now', 1)", "'now' is no timestamp"},
        {"INSERT INTO output (timestamp, value) VALUES (-2, 1)", "'-2' is no timestamp"},
        {"INSERT INTO set_aside VALUES ('orders', 0, 99, 'x')",
         "the batch has no record 'orders'[0] offset 99"},
        {"INSERT INTO set_aside SELECT topic, partition, offset, NULL FROM batch",
         "the reason of 'orders'[0] offset 10 is NULL"},
        {"CREATE TABLE u (a INT UNIQUE) STRICT; INSERT INTO u VALUES (1), (1)",
         "UNIQUE constraint failed: u.a"},
        {"CREATE TABLE r (a INT UNIQUE) STRICT; INSERT OR ROLLBACK INTO r VALUES (1), (1)",
         "UNIQUE constraint failed: r.a"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        assert_says(try_it(CASES[i].sql, VALUES("a", "b")), CASES[i].words);
    }
}

/* The journal hides a line with half a letter. */
static void a_statement_is_shown_up_to_a_whole_letter(void **state)
{
    (void)state;
    assert_says(
        try_it("INSERT INTO nowhere VALUES ('aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaüüü')", VALUES("a")),
        "('aaaaaaaaaaaaaaaaaaaaaaaaaaaaaa…)");
}

static void a_statement_that_takes_too_much_memory_is_ended(void **state)
{
    (void)state;
    assert_says(try_it("INSERT INTO output (value) SELECT hex(zeroblob(40000000))", VALUES("a")),
                "needs more memory than memory.max.bytes");
    assert_says(try_it("WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT "
                       "1000000) INSERT INTO output (value) SELECT i FROM n",
                       VALUES("a")),
                "needs more memory than memory.max.bytes");
    assert_string_equal(try_it("INSERT INTO output (value) SELECT value FROM batch", VALUES("a")),
                        "out NULL=a*\n");
}

static bool always(void *arg)
{
    (void)arg;
    return true;
}

/* It may take minutes, and the job can still be stopped. */
static void an_index_of_a_large_table_can_be_stopped(void **state)
{
    const struct ledger_options options = {.path = place.path, .job = "job", .stopped = always};
    const struct user_sql_text text = {.file = "p.sql", .text = "CREATE INDEX i ON t (n)"};
    struct user_sql *sql = NULL;
    struct err err = {0};

    (void)state;
    ledger_close(ledger);
    tell(&place,
         "CREATE TABLE t AS WITH RECURSIVE n (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM n "
         "LIMIT 20000) SELECT n FROM n");
    must(ledger_open(&options, &ledger, &err));
    assert_false(user_sql_open(ledger, &text, SQL_TIME_MS, &sql, &err));
    assert_int_equal(err.kind, ERR_STOPPED);
}

static void another_definition_is_refused(void **state)
{
    static const char *const OTHERS[] = {
        "CREATE TABLE t (a INT, b INT)",
        "CREATE TABLE t (b TEXT, a INT)",
        "CREATE TABLE t (b TEXT)",
        "CREATE TABLE t (a INT, b TEXT) STRICT",
        "CREATE TABLE t (a INT, b TEXT, CHECK (a > 0))",
    };

    (void)state;
    try_it("CREATE TABLE t (a INT, b TEXT)", VALUES("a"));
    for (size_t i = 0; i < sizeof(OTHERS) / sizeof(OTHERS[0]); i++) {
        assert_says(try_it(OTHERS[i], VALUES("a")), "t is there with another definition");
    }
    assert_says(try_it(OTHERS[0], VALUES("a")),
                "if the SQL fills it, oncesink-recover restart-from-beginning");
    assert_says(try_it(OTHERS[0], VALUES("a")), " 'DROP TABLE \"t\"'");
    try_it("CREATE INDEX i ON t (a)", VALUES("a"));
    assert_says(try_it("CREATE INDEX i ON t (b)", VALUES("a")),
                "change the text, or begin with a new one: sqlite3 ");
}

static void a_trigger_with_the_name_of_a_table_is_not_taken_for_it(void **state)
{
    (void)state;
    try_it("CREATE TABLE t (a INT)", VALUES("a"));
    tell(&place, "CREATE TRIGGER t AFTER INSERT ON t BEGIN SELECT 1; END");
    assert_string_equal(try_it("CREATE TABLE t (a INT)", VALUES("a")), "");
}

/* A deployment that added a column is rolled back, and comes again. */
static void a_table_may_have_more_columns_than_the_text(void **state)
{
    static const char OLD[] = "CREATE TABLE t (a INT); INSERT INTO t (a) SELECT value FROM batch";
    static const char NEW[] = "CREATE TABLE t (a INT, b TEXT, c INT NOT NULL DEFAULT 5);"
                              "INSERT INTO t (a, b) SELECT value, 'x' FROM batch";

    (void)state;
    assert_string_equal(try_it(NEW, VALUES("1")), "");
    assert_string_equal(try_it(OLD, VALUES("2")), "");
    assert_string_equal(try_it(NEW, VALUES("3")), "");
    assert_int_equal(ask_integer(&place, "SELECT sum(a * c) FROM t WHERE b IS NULL OR a <> 2"), 30);
    tell(&place, "CREATE TABLE u (a INT, b TEXT, \"it's\" INT NOT NULL)");
    assert_says(try_it("CREATE TABLE u (a INT)", VALUES("1")),
                "the table u has one more column, it's, which can't be empty: add it to the "
                "CREATE TABLE statement, or drop it: sqlite3 /");
}

/* As after DROP TABLE. */
static void a_new_table_says_what_it_lacks(void **state)
{
    static const char OWN[] = "CREATE TABLE t (a INT); INSERT INTO t SELECT value FROM batch";
    static const char TOLD[] = "SELECT count(*) FROM events WHERE text LIKE "
                               "'%the table t is new; 5 records that the job had read before%'";
    struct err err = {0};

    (void)state;
    assert_string_equal(try_it(OWN, VALUES("1")), "");
    assert_int_equal(ask_integer(&place, TOLD), 0);
    tell(&place,
         "INSERT INTO oncesink_input (topic, partition, first_offset, next_offset, records) "
         "VALUES ('orders', 0, 0, 5, 5); DROP TABLE t");
    assert_string_equal(try_it(OWN, VALUES("1")), "");
    assert_int_equal(ask_integer(&place, TOLD), 1);
    assert_string_equal(try_it(OWN, VALUES("1")), "");
    assert_int_equal(ask_integer(&place, TOLD), 1);
    tell(&place, "DROP TABLE t");
    must(ledger_begin(ledger, &err) && ledger_begin_anew(ledger, &err) &&
         ledger_commit(ledger, &err)); /* it will read them again */
    assert_string_equal(try_it(OWN, VALUES("1")), "");
    assert_int_equal(ask_integer(&place, TOLD), 1);
}

static void a_column_that_sqlite_wouldnt_fill_is_refused(void **state)
{
    static const char *const OTHERS[] = {
        "id SERIAL PRIMARY KEY",          "id INT AUTO_INCREMENT PRIMARY KEY",
        "id INT NOT NULL AUTO_INCREMENT", "id bigserial",
        "id INT IDENTITY(1,1)",
    };

    (void)state;
    for (size_t i = 0; i < sizeof(OTHERS) / sizeof(OTHERS[0]); i++) {
        char own[100];

        snprintf(own, sizeof(own), "CREATE TABLE t (n INT, %s)", OTHERS[i]);
        assert_says(try_it(own, VALUES("1")), "write id INTEGER PRIMARY KEY");
    }
    assert_string_equal(
        try_it("CREATE TABLE t (serial TEXT, of INT REFERENCES identity (serial))", VALUES("1")),
        "");
    tell(&place, "CREATE TABLE old (id SERIAL PRIMARY KEY)"); /* an earlier release has made it */
    assert_string_equal(try_it("CREATE TABLE old (id SERIAL PRIMARY KEY)", VALUES("1")), "");
}

static void a_unique_index_is_another_one(void **state)
{
    (void)state;
    try_it("CREATE TABLE t (a INT); CREATE INDEX i ON t (a)", VALUES("a"));
    assert_string_equal(try_it("CREATE INDEX IF NOT EXISTS i ON t (a)", VALUES("a")), "");
    assert_says(try_it("CREATE UNIQUE INDEX IF NOT EXISTS i ON t (a)", VALUES("a")),
                "it has ON t (a), the text has UNIQUE ON t (a)");
}

static void nothing_stays_of_a_mistake(void **state)
{
    (void)state;
    try_it("CREATE TABLE t (a INT); INSERT INTO nowhere VALUES (1)", VALUES("a"));
    try_it("CREATE TABLE u (a INT); INSERT INTO u VALUES (1); INSERT INTO set_aside VALUES (1, 2, "
           "3, 4)",
           VALUES("a"));
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM sqlite_schema WHERE name = 't'"), 0);
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM u"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(checks_outputs_and_a_table_agree, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(rows_name_topic_partition_headers_and_time, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(output_takes_what_batch_gives, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(an_index_that_another_version_made_is_named, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(headers_are_set_added_and_removed, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(lists_are_taken_apart, started_setup, started_teardown),
        cmocka_unit_test_setup_teardown(large_numbers_keep_their_digits, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_record_leaves_after_the_statement, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(views_and_triggers_are_made_anew, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_table_grows_with_its_definition, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_short_view_gives_way, started_setup, started_teardown),
        cmocka_unit_test_setup_teardown(mistakes_are_named, started_setup, started_teardown),
        cmocka_unit_test_setup_teardown(a_statement_is_shown_up_to_a_whole_letter, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_statement_that_takes_too_much_memory_is_ended,
                                        started_setup, started_teardown),
        cmocka_unit_test_setup_teardown(an_index_of_a_large_table_can_be_stopped, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(another_definition_is_refused, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_trigger_with_the_name_of_a_table_is_not_taken_for_it,
                                        started_setup, started_teardown),
        cmocka_unit_test_setup_teardown(a_table_may_have_more_columns_than_the_text, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_new_table_says_what_it_lacks, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_column_that_sqlite_wouldnt_fill_is_refused, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(a_unique_index_is_another_one, started_setup,
                                        started_teardown),
        cmocka_unit_test_setup_teardown(nothing_stays_of_a_mistake, started_setup,
                                        started_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
