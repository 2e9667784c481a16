/* The types of a JSON Schema, also as Connect's JsonSchemaConverter writes it. */
#include "field_case.h"

#include "formats/json_schema.h"

/* `referred` has the name other.json. */
static struct field_type type_with(const char *referred, const char *text)
{
    char *texts[] = {field_case_json(referred), field_case_json(text)};
    const struct schema_file files[] = {{"other.json", texts[0], strlen(texts[0])},
                                        {"", texts[1], strlen(texts[1])}};
    struct json_schema *schema = json_schema_new(files, 2);
    struct field_type type = {0};

    json_schema_fields(schema, &type);
    json_schema_free(schema);
    free(texts[0]);
    free(texts[1]);
    return type;
}

static struct field_type type_of(const char *text)
{
    return type_with("{}", text);
}

static void only_a_schema_of_connect_shows_masks(void **state)
{
    struct field_type own = type_of("{'type':'object','properties':{'a':{'type':'string'}}}");
    struct field_type connect = type_of("{'type':'object','properties':{'a':{'connect.index':0}}}");

    (void)state;
    assert_false(own.shows_masks);
    assert_true(connect.shows_masks);
    field_type_deinit(&own);
    field_type_deinit(&connect);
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

/* "" if the value fits; else the error. */
static void assert_check(const char *text, const char *value, const char *wanted)
{
    char *texts[] = {field_case_json(text), field_case_json(value), field_case_json(wanted)};
    const struct schema_file file = {"", texts[0], strlen(texts[0])};
    struct json_schema *schema = json_schema_new(&file, 1);
    struct err err = {0};

    if (json_schema_check(schema, texts[1], strlen(texts[1]), &err)) {
        err.text[0] = '\0';
    }
    if (wanted[0] == '\0' ? err.text[0] != '\0'
                          : strncmp(err.text, texts[2], strlen(wanted)) != 0) {
        fail_msg("%s against %s: '%s'", value, text, err.text);
    }
    json_schema_free(schema);
    for (size_t i = 0; i < 3; i++) {
        free(texts[i]);
    }
}

static void a_value_is_checked_by_each_keyword(void **state)
{
    static const struct {
        const char *schema, *good, *bad, *error;
    } CASES[] = {
        {"{'type':'integer'}", "1.0", "1.5", "has the type number, but the schema has 'type'"},
        {"{'type':['null','number']}", "1e999", "'1'", "has the type string"},
        {"{'type':'boolean'}", "false", "0", "has the type integer"},
        {"{'properties':{'a':{'items':{'type':'object'}}}}", "{'b':1,'a':[{}]}", "{'a':[{},[]]}",
         "a[1]: has the type array"},
        {"{'properties':{'a':{}},'additionalProperties':false}", "{'a':1}", "{'a':1,'b':1}",
         "b: the schema has no such field"},
        {"{'required':['a','b']}", "{'b':1,'a':null}", "{'a':1}", "b: is missing"},
        {"{'enum':[[1,{'a':2}]]}", "[1.0,{'a':2}]", "[1,{'b':2}]", "is another value"},
        {"{'const':'a'}", "'a'", "'b'", "is another value"},
        {"{'minimum':1}", "1", "0.5", "is too small"},
        {"{'exclusiveMinimum':1}", "2", "1", "is too small"},
        {"{'maximum':1,'exclusiveMaximum':true}", "0", "1", "is too large"},
        {"{'maxLength':1}", "'é'", "'ab'", "is too large"},
        {"{'minItems':1}", "[0]", "[]", "is too small"},
        {"{'items':[{}],'additionalItems':false}", "[1]", "[1,2]", "[1]: the schema takes no"},
        {"{'prefixItems':[{}],'items':{'type':'null'}}", "[1,null]", "[1,2]", "[1]: has the type"},
        {"{'oneOf':[{'type':'null'},{'required':['a'],'type':'object'}]}", "null", "{}",
         "a: is missing"},
        {"{'oneOf':[{'minimum':1},{'maximum':2}]}", "3", "2", "fits several"},
        {"{'anyOf':[{'const':1},{'const':2}]}", "2", "3", "fits no part"},
        {"{'allOf':[{},{'not':{'const':1}}]}", "2", "1", "is a forbidden value"},
        {"{'if':{'minimum':5},'then':{'const':7}}", "1", "6", "is another value"},
        {"{'items':{'$ref':'#','maxItems':0},'type':'array'}", "[[[]]]", "[[1]]",
         "[0][0]: has the type"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        assert_check(CASES[i].schema, CASES[i].good, "");
        assert_check(CASES[i].schema, CASES[i].bad, CASES[i].error);
    }
}

static void a_value_that_cannot_be_checked_is_refused(void **state)
{
    (void)state;
    assert_check("{'not':{'contains':{}}}", "[1]", "the schema has a 'contains' that");
    assert_check("{'anyOf':[{'contains':{}},{'type':'array'}]}", "[1]", "");
    assert_check("{'additionalProperties':false,'patternProperties':{'a':{}}}", "{'a':1}",
                 "the schema has a 'patternProperties' that");
    assert_check("{'$ref':'other.json'}", "1", "the schema has a '$ref' that");
    assert_check("{'pattern':'a(?=b)'}", "'ab'", "the schema has a 'pattern' that");
}

static void patterns_multiples_and_unique_items_are_checked(void **state)
{
    static const char MAIL[] = "{'pattern':'^(?:[a-c\\\\-\\\\.\\\\d\\\\s]+)@.\\\\.de$'}";

    (void)state;
    assert_check(MAIL, "'a-b. 7@ü.de'", "");
    assert_check(MAIL, "'a,b@x.de'", "doesn");
    assert_check("{'oneOf':[{'pattern':'a'},{'pattern':'b'}]}", "'b'", "");
    assert_check("{'multipleOf':0.01}", "19.99", "");
    assert_check("{'multipleOf':0.01}", "19.991", "is not a multiple");
    assert_check("{'multipleOf':2}", "9007199254740993", "is not a multiple");
    assert_check("{'uniqueItems':true}", "[1,'1',[1]]", "");
    assert_check("{'uniqueItems':true}", "[1,2,1.0]", "has an item twice");
}

static void a_check_has_limits(void **state)
{
    char deep[2 * 1001 + 1] = "";

    (void)state;
    memset(deep, '[', 1001);
    memset(deep + 1001, ']', 1001);
    assert_check("{}", deep, "is too deep");
    assert_check("{'anyOf':[{'$ref':'#'},{'$ref':'#'}]}", "1", "the schema is too deep");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_schema_of_connect_shows_masks),
        cmocka_unit_test(a_format_tells_what_a_text_means),
        cmocka_unit_test(a_field_is_required_if_it_is_listed_and_never_null),
        cmocka_unit_test(what_tells_no_single_type_has_none),
        cmocka_unit_test(the_fields_of_connect_have_their_meaning_and_order),
        cmocka_unit_test(references_are_followed_in_the_file_that_has_them),
        cmocka_unit_test(a_value_is_checked_by_each_keyword),
        cmocka_unit_test(a_value_that_cannot_be_checked_is_refused),
        cmocka_unit_test(patterns_multiples_and_unique_items_are_checked),
        cmocka_unit_test(a_check_has_limits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
