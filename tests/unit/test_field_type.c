/* The types of a schema that Connect's JsonConverter puts into each record. */
#include "field_case.h"

#include "base/mem.h"

#include <yyjson.h>

static struct field_type type_of(const char *text)
{
    char *json = field_case_json(text);
    yyjson_doc *doc = yyjson_read(json, strlen(json), 0);
    struct field_type type = {0};

    assert_non_null(doc);
    field_type_read_connect(&type, yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
    free(json);
    return type;
}

static void assert_named(const char *base, const char *name, const char *parameters,
                         const char *wanted)
{
    char *schema = mem_print("{'type':'%s','name':'%s','parameters':{%s}}", base, name, parameters);

    assert_made(type_of(schema), wanted);
    free(schema);
}

static void a_struct_has_its_fields_in_order(void **state)
{
    struct field_type type = type_of(
        "{'type':'struct','optional':false,'fields':["
        "{'field':'id','type':'int64','optional':false},"
        "{'field':'tiny','type':'int8','optional':true},"
        "{'field':'f','type':'float'},{'field':'d','type':'double'},"
        "{'field':'b','type':'bytes'},{'field':'odd','type':'new'},{'type':'int32'},"
        "{'field':'days','type':'array','items':{'type':'int32','name':'io.debezium.time.Date'}},"
        "{'field':'m','type':'map','keys':{'type':'string'},'values':{'type':'boolean'}}]}");

    (void)state;
    assert_type(field_type_item(field_type_member(&type, "days")), "date");
    assert_null(field_type_item(&type));
    assert_null(field_type_member(field_type_member(&type, "nobody"), "id"));
    assert_made(
        type,
        "{id:int64!,tiny:int16,f:float32,d:float64,b:bytes,odd:any,days:[date],m:<boolean>}!");
}

static void a_map_whose_keys_are_no_texts_is_a_list_of_pairs(void **state)
{
    (void)state;
    assert_made(type_of("{'type':'map','keys':{'type':'int32'},'values':{'type':'string'}}"),
                "[{key:int32,value:text}]");
}

static void a_name_gives_the_meaning_and_the_unit(void **state)
{
    (void)state;
    assert_named("int64", "org.apache.kafka.connect.data.Timestamp", "", "timestamp(3)");
    assert_named("int64", "io.debezium.time.MicroTimestamp", "", "timestamp(6)");
    assert_named("int64", "io.debezium.time.NanoTime", "", "time(9)");
    assert_named("string", "io.debezium.time.ZonedTimestamp", "", "instant(6)");
    assert_named("string", "io.debezium.data.Json", "", "json");
    assert_named("int32", "io.debezium.time.Year", "", "int32");
    assert_named("bytes", "io.debezium.data.Bits", "'length':'10'", "bits(10)");
    assert_named("bytes", "io.debezium.data.Bits", "'length':'2147483647'", "bits");
    assert_named("bytes", "io.debezium.data.Bits", "'length':'-1'", "bits");
}

static void a_decimal_needs_its_scale(void **state)
{
    const char *name = "org.apache.kafka.connect.data.Decimal";

    (void)state;
    assert_named("bytes", name, "'scale':'2','connect.decimal.precision':'10'", "decimal(2,10)");
    assert_named("bytes", name, "'scale':'-3','connect.decimal.precision':'-1'", "decimal(-3)");
    assert_named("bytes", name, "", "bytes");
    assert_named("bytes", name, "'scale':'2x'", "bytes");
    assert_named("bytes", name, "'scale':'1001'", "bytes");
}

static void what_lies_too_deep_has_no_type(void **state)
{
    char *schema = mem_text("{'type':'int32','optional':false}");

    (void)state;
    for (int i = 0; i < FIELD_DEPTH_MAX; i++) {
        char *outer = mem_print("{'type':'array','items':%s}", schema);

        free(schema);
        schema = outer;
    }
    assert_made(type_of(schema), "[[[[[[[[[[[[[[[[any]]]]]]]]]]]]]]]]");
    free(schema);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_struct_has_its_fields_in_order),
        cmocka_unit_test(a_map_whose_keys_are_no_texts_is_a_list_of_pairs),
        cmocka_unit_test(a_name_gives_the_meaning_and_the_unit),
        cmocka_unit_test(a_decimal_needs_its_scale),
        cmocka_unit_test(what_lies_too_deep_has_no_type),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
