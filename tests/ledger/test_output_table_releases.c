/* A table keeps the results of the release that has filled it: each bit of table_form.h. */
#include "support_scene.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define OLDER .schema = 12 /* 0.2 */
#define OLD   .schema = 19 /* 0.3 */

/* A table of 0.3 with which 0.4 has gone on. */
#define THROUGH_0_4                                                                                \
    .schema = 22, .noted =                                                                         \
                      "UPDATE oncesink_ledger SET origin = 19; CREATE TRIGGER oncesink_origin_t "  \
                      "AFTER UPDATE OF oncesink_origin ON t BEGIN SELECT 1; END"

#define BY_TEXT     "(id TEXT PRIMARY KEY, a)"
#define WRAPPED_KEY "{'schema':{},'payload':{'id':1}}"

#define KEYS                                                                                       \
    .records = {"{'id':1} {'a':1}", WRAPPED_KEY " {'a':2}", "{'id':2} {'a':3}", "{'id':2} -"}

static void a_table_of_0_2_keeps_whole_keys_even_if_it_is_empty(void **state)
{
    (void)state;
    PLAY(BY_TEXT, OLDER, KEYS, .rows = "'{'id':1}'|1; '" WRAPPED_KEY "'|2");
    PLAY(BY_TEXT, OLD, KEYS, .rows = "'1'|2");
    PLAY(BY_TEXT, KEYS, .rows = "'1'|2");
}

#define DIGITS                                                                                     \
    "(a TEXT, b TEXT, paid TEXT, price TEXT, PRIMARY KEY (a, b))",                                 \
        .records = {"{'a':true,'b':1.50} {'paid':true,'price':1.50}", "{'a':false,'b':2.0} {}",    \
                    "{'a':false,'b':2.0} -"}

static void a_table_of_0_2_keeps_sqlites_texts_of_numbers(void **state)
{
    (void)state;
    PLAY(DIGITS, OLDER, .rows = "'1'|'1.5'|'1'|'1.5'");
    PLAY(DIGITS, OLD, .rows = "'true'|'1.50'|'true'|'1.50'");
}

#define GONE .records = {"1 " DELETE("{'id':1}")}

static void a_table_of_0_2_takes_an_event_for_a_row(void **state)
{
    (void)state;
    PLAY("(id TEXT PRIMARY KEY, op TEXT)", OLDER, GONE, .settings.exclude = "before",
         .rows = "'1'|'d'");
    PLAY("(kafka_key TEXT PRIMARY KEY, kafka_value TEXT)", OLDER, GONE,
         .rows = "'1'|'" DELETE("{'id':1}") "'");
    PLAY("(id TEXT PRIMARY KEY, op TEXT)", OLD, .before = "INSERT INTO t VALUES (1, 'c')", GONE,
         .rows = "");
    PLAY(BY_TEXT, OLDER, .records = {"1 {'a':1,'__deleted':'true'}"}, .rows = "'1'|1");
}

static void what_only_looks_like_an_envelope_is_a_row_with_every_ledger(void **state)
{
    static const int SCHEMAS[] = {12, 19, 0};

    (void)state;
    for (size_t i = 0; i < sizeof(SCHEMAS) / sizeof(SCHEMAS[0]); i++) {
        PLAY("(op TEXT NOT NULL, before)", .schema = SCHEMAS[i], GONE, .query = "SELECT op FROM t",
             .rows = "'d'");
        PLAY("(schema TEXT, payload TEXT)", .schema = SCHEMAS[i],
             .records = {"- {'schema':'v1','payload':'hello'}"}, .rows = "'v1'|'hello'");
    }
}

#define TYPES                                                                                      \
    "(day TEXT, price TEXT, named DATE)",                                                          \
        .records = {"- " TYPED(DAY_FIELD("day") "," CENTS_FIELD("price") "," DAY_FIELD("named"),   \
                               "{'day':1,'price':'B88=','named':1}")}

static void a_table_of_0_3_keeps_the_form_of_its_values(void **state)
{
    (void)state;
    PLAY(TYPES, OLD, .rows = "'1'|'B88='|1");
    PLAY(TYPES, OLD, .settings.types = TABLE_TYPES_DEBEZIUM, .rows = "'1'|'19.99'|'1970-01-02'");
    PLAY(TYPES, THROUGH_0_4, .rows = "'1'|'19.99'|'1970-01-02'");
    PLAY(TYPES, .rows = "'1970-01-02'|'19.99'|'1970-01-02'");
}

#define MARKED                                                                                     \
    "(id INTEGER PRIMARY KEY, kafka_deleted INTEGER)", .before = "INSERT INTO t VALUES (1, 0)",    \
        .records = {"1 -", "2 {'kafka_deleted':7}"}

static void kafka_deleted_is_a_plain_column_until_0_4_has_used_the_table(void **state)
{
    (void)state;
    PLAY(MARKED, OLDER, .rows = "2|7");
    PLAY(MARKED, OLD, .rows = "2|7");
    PLAY(MARKED, THROUGH_0_4, .settings.exclude = "kafka_deleted", .rows = "1|1; 2|0");
}

#define PRICE_KEY TYPED(CENTS_FIELD("id"), "{'id':'B88='}")

static void a_table_of_0_3_finds_its_rows_by_the_keys_old_form(void **state)
{
    (void)state;
    PLAY(BY_TEXT, OLD, .before = "INSERT INTO t VALUES ('B88=', 1)",
         .records = {PRICE_KEY " {'a':2}"}, .rows = "'B88='|2");
    PLAY(BY_TEXT, .records = {PRICE_KEY " {'a':2}"}, .rows = "'19.99'|2");
}

static void a_table_of_0_2_takes_no_types(void **state)
{
    (void)state;
    PLAY("(day DATE)", OLDER, .settings.types = TABLE_TYPES_DEBEZIUM, .records = {"- {'day':1}"},
         .rows = "1");
    PLAY("(day DATE)", OLD, .settings.types = TABLE_TYPES_DEBEZIUM, .records = {"- {'day':1}"},
         .rows = "'1970-01-02'");
}

static void a_table_that_is_made_later_gets_todays_rules(void **state)
{
    (void)state;
    PLAY(NULL, OLDER, .settings.create_tables = true,
         .records = {"{'id':'x'} " INSERT("{'id':'x'}")}, .rows = "'x'");
}

static void the_corrections_hold_for_a_table_of_0_2_too(void **state)
{
    (void)state;
    PLAY("(n TEXT, a, body TEXT)", OLDER,
         .records = {"- {'n':18446744073709551615,'\\u0061':5,'body':'a\\u0000b'}"},
         .query = "SELECT n, a, hex(body) FROM t", .rows = "'18446744073709551615'|5|'610062'");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_table_of_0_2_keeps_whole_keys_even_if_it_is_empty),
        cmocka_unit_test(a_table_of_0_2_keeps_sqlites_texts_of_numbers),
        cmocka_unit_test(a_table_of_0_2_takes_an_event_for_a_row),
        cmocka_unit_test(what_only_looks_like_an_envelope_is_a_row_with_every_ledger),
        cmocka_unit_test(a_table_of_0_3_keeps_the_form_of_its_values),
        cmocka_unit_test(kafka_deleted_is_a_plain_column_until_0_4_has_used_the_table),
        cmocka_unit_test(a_table_of_0_3_finds_its_rows_by_the_keys_old_form),
        cmocka_unit_test(a_table_of_0_2_takes_no_types),
        cmocka_unit_test(a_table_that_is_made_later_gets_todays_rules),
        cmocka_unit_test(the_corrections_hold_for_a_table_of_0_2_too),
    };

    return cmocka_run_group_tests(tests, started_setup, started_teardown);
}
