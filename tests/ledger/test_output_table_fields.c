/* oncesink-tables(7), "Fields without a column". */
#include "support_ledger.h"
#include "support_scene.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define WIDE "- {'a':1,'b':2,'n':null}", "- {'a':3,'c':'x'}"

static void one_refusal_has_the_line_for_all_fields_of_the_batch(void **state)
{
    (void)state;
    PLAY("(a)", .is_one_batch = true, .records = {WIDE}, .rows = "",
         .refused =
             "ADD COLUMN 'c' TEXT. To leave them out, set: output.table.exclude = t.$.b, t.$.n, "
             "t.$.c");
    PLAY("(a)", .is_one_batch = true, .settings.exclude = "b", .records = {WIDE}, .rows = "",
         .refused = "output.table.exclude = b, t.$.n, t.$.c");
    PLAY("(a)", .is_one_batch = true, .settings.exclude = "t.b, t.$.n, t.$.c", .records = {WIDE},
         .rows = "1; 3");
}

/* The first record's names are kept for row_match_usual. */
static void a_later_field_is_refused_and_the_earlier_batches_stay(void **state)
{
    (void)state;
    PLAY("(a)", .is_one_by_one = true, .records = {"- {'a':1}", "- {'a':2,'late':'x'}"},
         .rows = "1", .refused = "no column for these fields: late.");
    PLAY("(a)", .is_one_by_one = true, .records = {"- {'a':1,'b':null}", "- {'a':2,'b':2}"},
         .rows = "1", .refused = "no column for these fields: b.");
}

static void a_field_that_is_not_lost_needs_no_column(void **state)
{
    (void)state;
    PLAY("(a)", .records = {"- {'a':1,'b':null,'__op':'c'}"}, .rows = "1");
    PLAY("(a, kafka_value)", .records = {WIDE}, .query = "SELECT a FROM t", .rows = "1; 3");
    PLAY("(a, b AS (a + 1))", .records = {"- {'a':1,'b':2}"}, .rows = "1|2");
    PLAY("(op, after)", .records = {"- " INSERT("{'a':1}")}, .rows = "'c'|'{'a':1}'");
    PLAY("(kafka_key TEXT PRIMARY KEY, a)", .records = {"{'id':1} {'id':1,'a':2}"},
         .rows = "'{'id':1}'|2");
    PLAY("(id INT PRIMARY KEY, a)", .before = "INSERT INTO t VALUES (1, 1)",
         .records = {"{'id':1} " DELETE("{'id':1,'a':1,'b':2}")}, .rows = "");
}

static void a_column_of_nearly_the_name_gets_a_rename_that_works(void **state)
{
    (void)state;
    PLAY("(a, shop_id)", .records = {"- {'a':1,'shopId':2}"}, .rows = "",
         .refused = "set: output.table.rename = t.shopId:shop_id");
    PLAY("(a, shop_id)", .settings.rename = "t.shopId:shop_id", .records = {"- {'a':1,'shopId':2}"},
         .rows = "1|2");
    PLAY("(a, shop_id)", .settings.include = "a, shopId", .records = {"- {'a':1,'shopId':2}"},
         .rows = "", .refused = "set: output.table.rename = t.shopId:shop_id");
    PLAY("(a, shop_id)", .settings = {.include = "a, shopId", .rename = "t.shopId:shop_id"},
         .records = {"- {'a':1,'shopId':2}"}, .rows = "1|2");
}

static void a_long_list_is_added_to_and_never_cut_off(void **state)
{
    char list[1200] = {0};

    (void)state;
    memset(list, 'y', sizeof(list) - 1);
    PLAY("(a)", .settings.exclude = list, .records = {"- {'a':1,'b':2}"}, .rows = "",
         .refused = "add to output.table.exclude: t.$.b");
    PLAY("(x)", .settings.exclude = list, .records = {"- {'schema':'v1','payload':{'x':1}}"},
         .rows = "", .refused = "add to output.table.exclude: t.$.schema");
    PLAY("(id INT PRIMARY KEY, a)", .settings.include = list, .records = {"1 {'a':1}"}, .rows = "",
         .refused = "add to output.table.include: t.id");
    snprintf(list + sizeof(list) - sizeof(", pin"), sizeof(", pin"), ", pin");
    PLAY("(a, code)", .settings.exclude = list, .is_one_by_one = true, .rows = "1|NULL",
         .records = {"- {'op':'c','after':{'a':1,'pin':2},'source':{'connector':'postgresql'}}",
                     "- {'op':'c','after':{'a':3,'code':4},'source':{'connector':'postgresql'}}"},
         .refused = "add to output.table.exclude: orders.$.code");
}

static void a_name_that_no_setting_can_have_makes_a_bad_record(void **state)
{
    (void)state;
    PLAY("(a)", .records = {"- {'a':1}", "- {'a':2,'x,y':3}"}, .rows = "1",
         .refused = "a name that no setting can have");
    PLAY("(a)", .records = {"- {'a':2,'count(*)':3}"}, .rows = "",
         .refused = "'count(*)' has no column, and a name that no setting can have");
    PLAY("(a)", .records = {"- {'a':2,'$.b':3}"}, .rows = "",
         .refused = "a name that no setting can have");
}

static void the_name_of_a_schema_is_a_field(void **state)
{
    (void)state;
#define NAMED .records = {"- {'schema':'v1','payload':{'x':1}}"}
    PLAY("(x)", NAMED, .rows = "", .refused = "output.table.exclude = t.$.schema");
    PLAY("(x, schema)", NAMED, .rows = "1|'v1'");
    PLAY("(x)", .settings.exclude = "t.schema", NAMED, .rows = "1");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_refusal_has_the_line_for_all_fields_of_the_batch),
        cmocka_unit_test(a_later_field_is_refused_and_the_earlier_batches_stay),
        cmocka_unit_test(a_field_that_is_not_lost_needs_no_column),
        cmocka_unit_test(a_column_of_nearly_the_name_gets_a_rename_that_works),
        cmocka_unit_test(a_long_list_is_added_to_and_never_cut_off),
        cmocka_unit_test(a_name_that_no_setting_can_have_makes_a_bad_record),
        cmocka_unit_test(the_name_of_a_schema_is_a_field),
    };

    return cmocka_run_group_tests(tests, started_setup, started_teardown);
}
