#include "table/row/exclusion_names.h"
#include "table/row/field_map.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define TOPIC "Shop.sales.OrderLines"
#define CONFIG(list, text)                                                                         \
    (&(struct config){.output_table = (char[]){"copy_{table}"},                                    \
                      .table = {.names = TABLE_NAMES_SNAKE, .list = (char[]){text}}})

#define SCOPE(list, text) (&(struct mapping_scope){CONFIG(list, text), TOPIC, NULL, NULL})
#define PART(list, text)                                                                           \
    (&(struct mapping_scope){CONFIG(list, text), TOPIC, "copy_all_lines", NULL})

static void assert_name(char *name, const char *expected)
{
    assert_string_equal(name, expected);
    free(name);
}

static void names_change_only_ascii_letters(void **state)
{
    (void)state;
    assert_name(config_mapping_name(TABLE_NAMES_EXACT, "firstName"), "firstName");
    assert_name(config_mapping_name(TABLE_NAMES_LOWER, "ÄrgerID"), "Ärgerid");
    assert_name(config_mapping_name(TABLE_NAMES_SNAKE, "HTTPServer2UserID"),
                "http_server2_user_id");
    assert_name(config_mapping_name(TABLE_NAMES_SNAKE, "First_Name"), "first_name");
}

static void only_the_placeholders_of_a_table_change(void **state)
{
    (void)state;
    assert_name(mapping_table(TABLE_NAMES_EXACT, "{topic}", TOPIC), TOPIC);
    assert_name(mapping_table(TABLE_NAMES_LOWER, "My.{topic}", TOPIC), "My.shop_sales_orderlines");
    assert_name(mapping_table(TABLE_NAMES_SNAKE, "{schema}.{table}", TOPIC), "sales.order_lines");
}

#define ROUTED(spelling, regex, pattern)                                                           \
    mapping_topic_table(                                                                           \
        &(struct config){.output_table = (char[]){pattern},                                        \
                         .table = {.names = TABLE_NAMES_##spelling, .match = (char[]){regex}}},    \
        TOPIC)

static void groups_name_the_table_of_a_topic_that_matches_as_a_whole(void **state)
{
    (void)state;
    assert_name(ROUTED(EXACT, "(\\w+)\\.(.*)", "{1}.{2}"), "Shop.sales_OrderLines");
    assert_name(ROUTED(SNAKE, "Shop.*\\.(.*)", "My_{1}_{schema}"), "My_order_lines_sales");
    assert_name(ROUTED(EXACT, "Shop|(x)?Shop.*(Lines)", "{1}.{2}"), "Lines");
    assert_name(ROUTED(EXACT, "(Shop)", "a_{1}"), TOPIC);
    assert_name(ROUTED(EXACT, "(Lines)", "{1}.a"), TOPIC);
    assert_name(ROUTED(LOWER, "other", "copy.all"), "copy.shop_sales_orderlines");
    assert_name(ROUTED(EXACT, "(x*).*", "copy.{1}"), "copy." TOPIC);
}

static void an_entry_may_name_the_topic_its_end_or_the_table(void **state)
{
    (void)state;
    assert_true(mapping_excludes(SCOPE(exclude, TOPIC ".a"), "a"));
    assert_true(mapping_excludes(SCOPE(exclude, "b , OrderLines.a"), "a"));
    assert_true(mapping_excludes(SCOPE(exclude, "copy_order_lines.a"), "a"));
    assert_true(mapping_excludes(SCOPE(exclude, "a.b"), "a.b"));
    assert_false(mapping_excludes(SCOPE(exclude, "Lines.a, sales.a, ab"), "a"));
    assert_name(mapping_column(SCOPE(rename, "a:x, OrderLines.a : Y, other.a:z"), "a"), "Y");
}

static void an_entry_with_other_capitals_or_the_columns_spelling_is_misspelt(void **state)
{
    (void)state;
    assert_name(mapping_misspelt(SCOPE(exclude, "orderlines.a"), "a"), "orderlines.a");
    assert_name(mapping_misspelt(SCOPE(exclude, "card_no"), "cardNo"), "card_no");
    assert_name(mapping_misspelt(SCOPE(rename, "A:b"), "a"), "A");
    assert_null(mapping_misspelt(SCOPE(include, "A, a"), "a"));
}

static void a_map_stays_right_and_bounded_if_names_are_data(void **state)
{
    struct field_map *map = field_map_new(CONFIG(exclude, "card"), &DIALECT_POSTGRES, TOPIC, NULL);

    (void)state;
    for (int i = 0; i < 5000; i++) {
        char *name = mem_print("%d", i);

        assert_string_equal(field_map_column_name(map, name), name);
        free(name);
    }
    assert_true(field_map_excludes(map, "card"));
    assert_string_equal(field_map_column_name(map, "aB"), "a_b");
    assert_true(field_map_has(map, "0"));
    assert_false(field_map_has(map, "4999"));
    field_map_free(map);
}

static void a_path_into_a_field_payload_costs_no_check_of_each_record(void **state)
{
    struct field_map *map =
        field_map_new(CONFIG(exclude, "$.payload.card"), &DIALECT_POSTGRES, TOPIC, NULL);

    (void)state;
    assert_false(exclusion_may_misspell(map, "payload"));
    assert_true(exclusion_may_misspell(map, "card"));
    field_map_free(map);
}

static void only_the_exclusions_of_a_root_hold_for_its_partitions(void **state)
{
    struct strlist roots = mapping_key_fields(PART(key_fields, "a, AllLines.b"));
    struct strlist own = mapping_key_fields(PART(key_fields, "AllLines.b, OrderLines.c"));

    (void)state;
    assert_true(mapping_excludes(PART(exclude, "AllLines.a"), "a"));
    assert_true(mapping_excludes(PART(exclude, "sales.AllLines.a"), "a"));
    assert_true(mapping_excludes(PART(exclude, "public.copy_all_lines.a"), "a"));
    assert_false(mapping_excludes(PART(exclude, "other.AllLines.a, Lines.a"), "a"));
    assert_true(mapping_excludes(PART(include, "AllLines.a"), "a"));
    assert_name(mapping_column(PART(rename, "a:x, AllLines.a:y"), "a"), "x");
    assert_name(mapping_column(PART(rename, "sales.AllLines.a:y, OrderLines.a:z"), "a"), "z");
    assert_null(mapping_misspelt(PART(exclude, "AllLines.A"), "a"));
    assert_int_equal(roots.count + own.count, 2);
    assert_true(strlist_has(&roots, "a"));
    assert_true(strlist_has(&own, "c"));
    strlist_deinit(&roots);
    strlist_deinit(&own);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_change_only_ascii_letters),
        cmocka_unit_test(only_the_placeholders_of_a_table_change),
        cmocka_unit_test(groups_name_the_table_of_a_topic_that_matches_as_a_whole),
        cmocka_unit_test(an_entry_may_name_the_topic_its_end_or_the_table),
        cmocka_unit_test(an_entry_with_other_capitals_or_the_columns_spelling_is_misspelt),
        cmocka_unit_test(a_map_stays_right_and_bounded_if_names_are_data),
        cmocka_unit_test(a_path_into_a_field_payload_costs_no_check_of_each_record),
        cmocka_unit_test(only_the_exclusions_of_a_root_hold_for_its_partitions),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
