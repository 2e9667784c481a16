/* The types of a JSON Schema, also as Connect's JsonSchemaConverter writes it. */
#include "field_case.h"

#include "formats/json_schema.h"

/* `referred` has the name other.json. */
static struct field_type type_with(const char *referred, const char *text)
{
    char *texts[] = {field_case_json(referred), field_case_json(text)};
    const struct schema_file files[] = {{"other.json", texts[0], strlen(texts[0])},
                                        {"", texts[1], strlen(texts[1])}};
    struct field_type type = {0};

    json_schema_fields(files, 2, &type);
    free(texts[0]);
    free(texts[1]);
    return type;
}

static struct field_type type_of(const char *text)
{
    return type_with("{}", text);
}

static void a_format_tells_what_a_text_means(void **state)
{
    (void)state;
    assert_made(type_of("{'type':'string','format':'date'}"), "date!");
    assert_made(type_of("{'type':'string','format':'time'}"), "zoned(6)!");
    assert_made(type_of("{'type':'string','format':'date-time'}"), "instant(6)!");
    assert_made(type_of("{'type':'string','format':'uuid'}"), "uuid!");
    assert_made(type_of("{'type':'string','format':'email'}"), "text!");
    assert_made(type_of("{'type':'integer','format':'date'}"), "int64!");
}

static void a_field_is_required_if_it_is_listed_and_never_null(void **state)
{
    (void)state;
    assert_made(type_of("{'required':['a','c','d'],'properties':{'a':{'type':'number'},"
                        "'b':{'type':'boolean'},'c':{'type':['string','null']},"
                        "'d':{'anyOf':[{'type':'integer'},{'type':'null'}]}}}"),
                "{a:float64!,b:boolean,c:text,d:int64}!");
}

static void what_tells_no_single_type_has_none(void **state)
{
    static const char *const SCHEMAS[] = {
        "no JSON",
        "true",
        "{}",
        "{'type':'object'}",
        "{'type':['string','integer']}",
        "{'oneOf':[{'type':'string'},{'type':'integer'}]}",
        "{'$ref':'#'}",
        "{'$ref':'#/no/where'}",
        "{'$ref':'missing.json'}",
        "{'$ref':'#nobody'}",
        "{'title':'io.debezium.time.Date'}",
    };

    (void)state;
    for (size_t i = 0; i < sizeof(SCHEMAS) / sizeof(SCHEMAS[0]); i++) {
        assert_made(type_of(SCHEMAS[i]), "any");
    }
    assert_made(type_of("{'type':'array','prefixItems':[{}],'items':{'type':'string'}}"), "[any]!");
}

static void the_fields_of_connect_have_their_meaning_and_order(void **state)
{
    (void)state;
    assert_made(
        type_of(
            "{'type':'object','title':'shop.public.t.Value','properties':{"
            "'at':{'connect.index':2,'oneOf':[{'type':'null'},{'type':'integer',"
            " 'title':'io.debezium.time.MicroTimestamp','connect.type':'int64'}]},"
            "'price':{'type':'number','title':'org.apache.kafka.connect.data.Decimal',"
            " 'connect.index':1,'connect.type':'bytes','connect.parameters':{'scale':'2'}},"
            "'raw':{'type':'string','connect.index':4,'connect.type':'bytes'},"
            "'m':{'type':'object','connect.index':3,'connect.type':'map',"
            " 'additionalProperties':{'type':'number','connect.type':'float32'}},"
            "'pairs':{'type':'array','connect.index':5,'connect.type':'map',"
            " 'items':{'type':'object','properties':{'key':{'type':'integer','connect.index':0}}}},"
            "'id':{'type':'integer','connect.index':0,'connect.type':'int16'}}}"),
        "{id:int16!,price:decimal(2)!,at:timestamp(6),m:<float32!>!,raw:bytes!,pairs:[{key:int64!}!"
        "]!}!");
}

static void references_are_followed_in_the_file_that_has_them(void **state)
{
    (void)state;
    assert_made(
        type_with("{'$id':'urn:other','properties':{'x':{'$ref':'#/$defs/t'}},"
                  "'$defs':{'t':{'type':'boolean'}}}",
                  "{'$defs':{'t':{'type':'string'},'u':{'$id':'#id1','type':'integer'},"
                  " 'v':{'oneOf':[{'$anchor':'v','type':'number'}]}},"
                  "'properties':{'a':{'$ref':'#/$defs/t'},'b':{'$ref':'other.json'},"
                  " 'c':{'$ref':'urn:other#/$defs/t'},'d':{'$ref':'#id1'},'e':{'$ref':'#v'},"
                  " 'f':{'type':'array','items':{'$ref':'#'}}}}"),
        "{a:text,b:{x:boolean},c:boolean,d:int64,e:float64,f:[any]}!");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_format_tells_what_a_text_means),
        cmocka_unit_test(a_field_is_required_if_it_is_listed_and_never_null),
        cmocka_unit_test(what_tells_no_single_type_has_none),
        cmocka_unit_test(the_fields_of_connect_have_their_meaning_and_order),
        cmocka_unit_test(references_are_followed_in_the_file_that_has_them),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
