#include "table/field_map.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define TOPIC "Shop.sales.OrderLines"
#define CONFIG(list, text)                                                                         \
    (&(struct config){.output_table = (char[]){"copy_{table}"},                                    \
                      .table = {.names = TABLE_NAMES_SNAKE, .list = (char[]){text}}})

static void assert_name(char *name, const char *expected)
{
    assert_string_equal(name, expected);
    free(name);
}

static void names_change_only_ascii_letters(void **state)
{
    (void)state;
    assert_name(mapping_name(TABLE_NAMES_EXACT, "firstName"), "firstName");
    assert_name(mapping_name(TABLE_NAMES_LOWER, "ÄrgerID"), "Ärgerid");
    assert_name(mapping_name(TABLE_NAMES_SNAKE, "HTTPServer2UserID"), "http_server2_user_id");
    assert_name(mapping_name(TABLE_NAMES_SNAKE, "First_Name"), "first_name");
}

static void only_the_placeholders_of_a_table_change(void **state)
{
    (void)state;
    assert_name(mapping_table(TABLE_NAMES_EXACT, "{topic}", TOPIC), TOPIC);
    assert_name(mapping_table(TABLE_NAMES_LOWER, "My.{topic}", TOPIC), "My.shop_sales_orderlines");
    assert_name(mapping_table(TABLE_NAMES_SNAKE, "{schema}.{table}", TOPIC), "sales.order_lines");
}

static void an_entry_may_name_the_topic_its_end_or_the_table(void **state)
{
    (void)state;
    assert_true(mapping_excludes(CONFIG(exclude, TOPIC ".a"), TOPIC, "a"));
    assert_true(mapping_excludes(CONFIG(exclude, "b , OrderLines.a"), TOPIC, "a"));
    assert_true(mapping_excludes(CONFIG(exclude, "copy_order_lines.a"), TOPIC, "a"));
    assert_true(mapping_excludes(CONFIG(exclude, "a.b"), TOPIC, "a.b"));
    assert_false(mapping_excludes(CONFIG(exclude, "Lines.a, sales.a, ab"), TOPIC, "a"));
    assert_name(mapping_column(CONFIG(rename, "a:x, OrderLines.a : Y, other.a:z"), TOPIC, "a"),
                "Y");
}

static void an_entry_with_other_capitals_or_the_columns_spelling_is_misspelt(void **state)
{
    (void)state;
    assert_name(mapping_misspelt(CONFIG(exclude, "orderlines.a"), TOPIC, "a"), "orderlines.a");
    assert_name(mapping_misspelt(CONFIG(exclude, "card_no"), TOPIC, "cardNo"), "card_no");
    assert_name(mapping_misspelt(CONFIG(rename, "A:b"), TOPIC, "a"), "A");
    assert_null(mapping_misspelt(CONFIG(include, "A, a"), TOPIC, "a"));
}

static void a_map_stays_right_and_bounded_if_names_are_data(void **state)
{
    struct field_map *map = field_map_new(CONFIG(exclude, "card"), &DIALECT_POSTGRES, TOPIC);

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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_change_only_ascii_letters),
        cmocka_unit_test(only_the_placeholders_of_a_table_change),
        cmocka_unit_test(an_entry_may_name_the_topic_its_end_or_the_table),
        cmocka_unit_test(an_entry_with_other_capitals_or_the_columns_spelling_is_misspelt),
        cmocka_unit_test(a_map_stays_right_and_bounded_if_names_are_data),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
