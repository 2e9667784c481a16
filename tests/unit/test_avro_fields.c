/* The types of Avro's schemas, also as Connect's converters write them. */
#include "field_case.h"

#include "base/mem.h"
#include "formats/avro.h"

#include <yyjson.h>

/* `referred`: a schema that the other one refers to; NULL = none. */
static struct field_type type_with(const char *referred, const char *text)
{
    char *texts[] = {field_case_json(referred == NULL ? "'null'" : referred),
                     field_case_json(text)};
    const struct schema_file files[] = {{"other", texts[0], strlen(texts[0])},
                                        {"", texts[1], strlen(texts[1])}};
    struct field_type type = {0};
    struct err err;
    struct avro *avro = avro_new(files, 2, &err);

    if (avro == NULL) {
        fail_msg("%s", err.text);
    }
    avro_fields(avro, &type);
    avro_free(avro);
    free(texts[0]);
    free(texts[1]);
    return type;
}

static struct field_type type_of(const char *text)
{
    return type_with(NULL, text);
}

static void plain_types_are_what_their_json_is(void **state)
{
    (void)state;
    assert_made(type_of("'string'"), "text!");
    assert_made(type_of("'null'"), "any");
    assert_made(type_of("{'type':'enum','name':'E','symbols':['A']}"), "text!");
    assert_made(type_of("{'type':'fixed','name':'F','size':4}"), "bytes!");
    assert_made(type_of("{'type':'map','values':{'type':'array','items':'float'}}"),
                "<[float32!]!>!");
}

static void only_a_union_of_null_and_one_type_has_a_type(void **state)
{
    (void)state;
    assert_made(type_of("['null','long']"), "int64");
    assert_made(type_of("['long','null']"), "int64");
    assert_made(type_of("['long']"), "int64!");
    assert_made(type_of("['null','long','string']"), "any");
    assert_made(type_of("[]"), "any");
}

static void logical_types_have_their_units(void **state)
{
    (void)state;
    assert_made(type_of("{'type':'int','logicalType':'date'}"), "date!");
    assert_made(type_of("{'type':'long','logicalType':'time-micros'}"), "time(6)!");
    assert_made(type_of("{'type':'long','logicalType':'timestamp-millis','precision':5}"),
                "instant(3)!");
    assert_made(type_of("{'type':'long','logicalType':'local-timestamp-nanos'}"), "timestamp(9)!");
    assert_made(type_of("{'type':'string','logicalType':'uuid'}"), "uuid!");
    assert_made(type_of("{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}"), "uuid!");
    assert_made(type_of("{'type':'bytes','logicalType':'decimal','precision':9,'scale':2}"),
                "decimal(2,9)!");
    /* The decoder doesn't take this one for a time, either. */
    assert_made(type_of("{'type':'int','logicalType':'timestamp-millis'}"), "int32!");
}

#define DECIMAL                                                                                    \
    "{'type':'bytes','logicalType':'decimal','connect.name':'org.apache.kafka.connect.data."       \
    "Decimal',"

static void the_names_of_connect_go_before_logical_types(void **state)
{
    (void)state;
    assert_made(type_of("{'type':'long','logicalType':'timestamp-millis',"
                        "'connect.name':'org.apache.kafka.connect.data.Timestamp'}"),
                "timestamp(3)!");
    assert_made(type_of("{'type':'long','logicalType':'timestamp-millis','connect.name':'own'}"),
                "instant(3)!");
    assert_made(type_of("{'type':'int','connect.type':'int16'}"), "int16!");
    assert_made(type_of("{'type':'bytes','connect.name':'io.debezium.data.Bits',"
                        "'connect.parameters':{'length':'10'}}"),
                "bits(10)!");
    /* The converter has made up the 64. */
    assert_made(type_of(DECIMAL "'precision':64,'scale':2,'connect.parameters':{'scale':'2'}}"),
                "decimal(2)!");
    /* Avro has no such scale, so the JSON has base64. */
    assert_made(type_of(DECIMAL
                        "'precision':5,'scale':-2,"
                        "'connect.parameters':{'scale':'-2','connect.decimal.precision':'5'}}"),
                "decimal(-2,5)!");
}

#define ROW "{at:timestamp(6),n:variable{scale:int32!,value:bytes!},p:point{x:float64!}}"

static void a_named_type_has_its_meaning_wherever_it_is_used(void **state)
{
    (void)state;
    assert_made(
        type_with("{'type':'record','name':'VariableScaleDecimal','namespace':'io.debezium.data',"
                  "'fields':[{'name':'scale','type':'int'},{'name':'value','type':'bytes'}]}",
                  "{'type':'record','name':'Envelope','namespace':'shop.public.t','fields':["
                  "{'name':'before','type':['null',{'type':'record','name':'Value','fields':["
                  " {'name':'at','type':['null',{'type':'long',"
                  "  'connect.name':'io.debezium.time.MicroTimestamp'}]},"
                  " {'name':'n','type':['null','io.debezium.data.VariableScaleDecimal']},"
                  " {'name':'p','type':['null',{'type':'record','name':'P',"
                  "  'connect.name':'io.debezium.data.geometry.Point',"
                  "  'fields':[{'name':'x','type':'double'}]}]}]}]},"
                  "{'name':'after','type':['null','Value']},{'name':'op','type':'string'}]}"),
        "{before:" ROW ",after:" ROW ",op:text!}!");
}

static void a_record_inside_itself_has_no_type(void **state)
{
    (void)state;
    assert_made(type_of("{'type':'record','name':'N','fields':[{'name':'next','type':['null','N']},"
                        "{'name':'all','type':{'type':'array','items':'N'}},"
                        "{'name':'v','type':'int'}]}"),
                "{next:any,all:[any]!,v:int32!}!");
}

/* Each of 30 levels has the next one four times. */
static void a_schema_that_multiplies_keeps_the_fields_at_its_top(void **state)
{
    char *schema = mem_text("{'type':'record','name':'R0','fields':[]}");
    struct field_type type;

    (void)state;
    for (int i = 0; i < 30; i++) {
        char *outer = mem_print("{'type':'record','name':'R%d','fields':[{'name':'a','type':%s},"
                                "{'name':'b','type':'R%d'},{'name':'c','type':'R%d'},"
                                "{'name':'d','type':'R%d'},{'name':'last','type':'int'}]}",
                                i + 1, schema, i, i, i);

        free(schema);
        schema = outer;
    }
    type = type_of(schema);
    assert_in_range(field_case_count(&type), FIELD_COUNT_MAX / 2, FIELD_COUNT_MAX);
    assert_type(field_type_member(field_type_member(&type, "d"), "last"), "last:int32!");
    field_type_deinit(&type);
    free(schema);
}

static void what_lies_too_deep_has_no_type(void **state)
{
    char *schema = mem_text("'int'");

    (void)state;
    for (int i = 0; i < FIELD_DEPTH_MAX; i++) {
        char *outer = mem_print("['null',{'type':'array','items':%s}]", schema);

        free(schema);
        schema = outer;
    }
    assert_made(type_of(schema), "[[[[[[[[[[[[[[[[any]]]]]]]]]]]]]]]]");
    free(schema);
}

static void masks_defaults_and_labels_come_through(void **state)
{
    struct field_type type = type_of(
        "{'type':'record','name':'R','fields':["
        "{'name':'a','type':['null',{'type':'string','connect.parameters':{'masked':'true'}}],"
        "'default':null},"
        "{'name':'b','type':{'type':'string','connect.name':'io.debezium.data.Enum',"
        "'connect.parameters':{'allowed':'x,y'}},'default':'x'},"
        "{'name':'c','type':{'type':'bytes','logicalType':'decimal','precision':9},"
        "'default':'1234'}]}");

    (void)state;
    assert_true(type.members[0].is_masked);
    assert_false(type.members[0].has_default);
    assert_false(type.members[1].is_masked);
    assert_true(type.members[1].has_default);
    assert_string_equal(yyjson_get_str(yyjson_doc_get_root(type.members[1].default_value)), "x");
    assert_string_equal(type.members[1].labels, "x,y");
    assert_true(type.members[2].has_default);
    assert_null(type.members[2].default_value); /* it would be read as base64 */
    assert_false(type.shows_masks);
    field_type_deinit(&type);
    type = type_of("{'type':'record','name':'R','connect.name':'R','fields':[]}");
    assert_true(type.shows_masks);
    field_type_deinit(&type);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(masks_defaults_and_labels_come_through),
        cmocka_unit_test(plain_types_are_what_their_json_is),
        cmocka_unit_test(only_a_union_of_null_and_one_type_has_a_type),
        cmocka_unit_test(logical_types_have_their_units),
        cmocka_unit_test(the_names_of_connect_go_before_logical_types),
        cmocka_unit_test(a_named_type_has_its_meaning_wherever_it_is_used),
        cmocka_unit_test(a_record_inside_itself_has_no_type),
        cmocka_unit_test(a_schema_that_multiplies_keeps_the_fields_at_its_top),
        cmocka_unit_test(what_lies_too_deep_has_no_type),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
