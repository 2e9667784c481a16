/* Which statements change events ask for. */
#include "event_case.h"

#include "table/ddl/alter.h"

#include "table/target/drift.h"

#define V(type, more) FIELD("v", type, more)
#define TIME(name)    NAMED("io.debezium.time." name, "")
#define RETYPE(type)  "ALTER TABLE t ALTER \"v\" TYPE " type ";"

static struct event_reader reader;
static struct drift drift;
static struct table_settings settings;
static struct alter alter;
static struct table_def *def;

static int teardown(void **state)
{
    (void)state;
    alter_deinit(&alter);
    drift_deinit(&drift);
    event_reader_deinit(&reader);
    table_def_free(def);
    def = NULL;
    return 0;
}

/* Begins anew, with a table of the key `id`, and a column `v` of that type. */
static void table_with(const char *type, const char *more)
{
    char *text = mem_print("{'name':'t','database':true,'primary':'t_pkey','columns':[{'name':'id',"
                           "'type':'integer'},{'name':'v','type':'%s'}],"
                           "'keys':[{'primary':true,'columns':['id']}]%s}",
                           type, more);
    char *json = field_case_json(text);

    (void)teardown(NULL);
    settings = (struct table_settings){.key = TABLE_KEY_KEY, .alter_columns = true};
    alter = (struct alter){.settings = &settings};
    def = table_def_new(json);
    free(json);
    free(text);
}

/* All statements so far. A ? stands before one that the job doesn't run. */
static const char *statements_after(struct event_case event)
{
    static char text[1024];
    struct change *change = event_read(&reader, event);
    struct row row = {0};

    drift_observe(&drift, change, NULL);
    if (alter_check_key(&alter, def, change, &drift.source)) {
        alter_add_key(&alter, def, change);
    }
    alter_check_types(&alter, def, change, &drift.source);
    if (row_make(
            &row, def,
            &(struct row_source){.settings = &settings, .table = &drift.source, .may_alter = true},
            change)) {
        (void)alter_check_values(&alter, def, change, &row);
    }
    row_deinit(&row);
    text[0] = '\0';
    for (size_t i = 0; i < alter.count; i++) {
        snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s%s;",
                 alter_should_run(&alter, &alter.items[i]) ? "" : "?", alter.items[i].statement);
    }
    return text;
}

#define assert_asks(expected, ...)                                                                 \
    assert_string_equal(statements_after((struct event_case){__VA_ARGS__}), expected)

static void a_column_is_widened_only_where_no_value_is_lost(void **state)
{
    static const char *const CASES[][3] = {
        {"smallint", V("int32", ""), RETYPE("integer")},
        {"bigint", V("int32", ""), ""},
        {"integer[]", V("array", ",'items':{'type':'int64'}"), RETYPE("bigint[]")},
        {"integer", V("array", ",'items':{'type':'int64'}"), ""},
        {"integer", V("bytes", DECIMAL(9, 0)), ""},
        {"integer", V("bytes", DECIMAL(10, 0)), RETYPE("numeric")},
        {"integer", V("double", ""), ""},
        {"integer", V("string", ""), ""},
        {"integer", V("int64", TIME("MicroTimestamp")), ""},
        {"numeric(6,2)", V("bytes", DECIMAL(6, 2)), ""},
        {"numeric(6,2)", V("bytes", DECIMAL(6, 1)), RETYPE("numeric")},
        {"numeric(6,2)", V("bytes", DECIMAL(6, 3)), RETYPE("numeric")},
        {"numeric(12,2)", V("int32", ""), ""},
        {"money", V("bytes", DECIMAL(30, 4)), ""},
        {"real", V("double", ""), RETYPE("double precision")},
        {"real", V("bytes", DECIMAL(14, 2)), ""},
        {"date", V("int64", TIME("MicroTimestamp")), RETYPE("timestamp without time zone")},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        table_with(CASES[i][0], "");
        assert_asks(CASES[i][2], .fields = CASES[i][1]);
    }
}

static void a_late_event_asks_for_no_narrower_type(void **state)
{
    (void)state;
    table_with("smallint", "");
    assert_asks("", .fields = V("int16", ""), .time_ms = 1);
    assert_asks(RETYPE("text"), .fields = V("string", ""), .time_ms = 3);
    assert_asks(RETYPE("text"), .fields = V("int64", ""), .time_ms = 2);
}

static void a_conversion_and_a_domain_are_left_to_a_person(void **state)
{
    (void)state;
    table_with("bigint", "");
    assert_asks("", .fields = V("int64", ""), .time_ms = 1);
    assert_asks("?" RETYPE("timestamp with time zone"),
                .fields = V("string", TIME("ZonedTimestamp")), .time_ms = 2);
    table_with("integer", ",'domains':{'v':true}");
    assert_asks("?" RETYPE("bigint"), .fields = V("int64", ""));
    assert_false(alter.is_due);
}

static void a_varchar_counts_characters_of_values_with_a_schema(void **state)
{
    (void)state;
    table_with("character varying(2)", "");
    assert_asks("", .fields = V("string", ""), .row = "{'v':'öö'}");
    assert_asks("", .fields = V("string", ""), .row = "{'v':'" CELL_PLACEHOLDER "'}");
    assert_asks("", .row = "{'v':'abc'}");
    assert_asks(RETYPE("text"), .fields = V("string", ""), .row = "{'v':'abc'}");
}

static void a_time_gains_the_digits_of_a_value_unless_it_is_a_key(void **state)
{
    static const char *const CASES[][4] = {
        {"timestamp(0) without time zone", V("int64", TIME("Timestamp")), "{'v':1000}", ""},
        {"timestamp(0) without time zone", V("int64", TIME("Timestamp")), "{'v':1001}",
         RETYPE("timestamp without time zone")},
        {"time(6) without time zone", V("int64", TIME("NanoTime")), "{'v':1}", ""},
        {"time(2) with time zone", V("string", TIME("ZonedTime")), "{'v':'10:00:00.120+01'}", ""},
        {"time(2) with time zone", V("string", TIME("ZonedTime")), "{'v':'10:00:00.123Z'}",
         RETYPE("time with time zone")},
        {"interval(0)[]", V("array", ",'items':{'type':'string'}"), "{'v':['PT1.0S','PT1.5S']}",
         RETYPE("interval[]")},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        table_with(CASES[i][0], "");
        assert_asks(CASES[i][3], .fields = CASES[i][1], .row = CASES[i][2]);
    }
    table_with("time(0) without time zone", "");
    def->keys[0].columns[0] = 1;
    assert_asks("", .fields = V("string", ""), .key = "{'v':'10:00:00.5'}",
                .row = "{'v':'10:00:00.5'}");
}

static void only_a_value_that_would_change_needs_a_wider_column(void **state)
{
    static const struct {
        const char *type, *kept, *changed;
        enum field_kind kind;
    } CASES[] = {
        {"numeric(10,2)", "-100.2500", "0.0149", FIELD_DECIMAL},
        {"numeric(10,2)", "1.2345E2", "1.0E-3", FIELD_FLOAT64},
        {"numeric(5,-2)", "1200", "120", FIELD_DECIMAL},
        {"numeric(10,2)[]", "[1.5,0,null]", "[1.5,1.555]", FIELD_DECIMAL},
        {"real", "0.1", "0.123456789012", FIELD_FLOAT64},
        {"real", "0.10000000149011612", "16777217", FIELD_FLOAT64},
        {"date", "2026-12-24T00:00:00.000Z", "2026-12-24T10:00:00Z", FIELD_INSTANT},
        {"date", "2026-12-24T00:00:00", "2026-12-24T00:00:00.001", FIELD_TIMESTAMP},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        table_with(CASES[i].type, "");
        assert_int_equal(column_unrounding(&def->columns[1], CASES[i].kind, CASES[i].kept),
                         FIELD_ANY);
        assert_int_not_equal(column_unrounding(&def->columns[1], CASES[i].kind, CASES[i].changed),
                             FIELD_ANY);
    }
}

static void a_column_with_a_default_loses_not_null_for_a_null(void **state)
{
    (void)state;
    table_with("integer", "");
    def->columns[1].is_required = true;
    def->columns[1].default_expr = "7";
    assert_asks("", .fields = V("int32", ""), .row = "{'v':1}");
    assert_asks("ALTER TABLE t ALTER \"v\" DROP NOT NULL;", .fields = V("int32", ""),
                .row = "{'v':null}");
}

static void an_enum_gets_the_labels_of_a_field_that_is_an_enum(void **state)
{
    (void)state;
    table_with("mood[]", ",'labels':{'v':['a']}");
    assert_asks("", .fields = V("array", ",'items':{'type':'string'}"), .row = "{'v':['b']}");
    assert_asks("ALTER TYPE mood ADD VALUE IF NOT EXISTS 'b,c';",
                .fields = V("array", ",'items':{'type':'string'" ENUM("a,b,c") "}"),
                .row = "{'v':['a','b,c']}");
}

static void with_auto_the_key_must_have_gained_the_field(void **state)
{
    const char *statement = "ALTER TABLE t DROP CONSTRAINT \"t_pkey\", ADD CONSTRAINT \"t_pkey\" "
                            "PRIMARY KEY (\"id\", \"v\");";

    (void)state;
    table_with("integer", "");
    assert_asks("", .fields = V("int32", ""), .key = "{'v':1}");
    assert_asks(statement, .fields = V("int32", ""), .key = "{'id':1,'v':1}");
    table_with("integer", "");
    settings.key = TABLE_KEY_AUTO;
    assert_asks("", .fields = V("int32", ""), .key = "{'id':1,'v':1}", .time_ms = 1);
    assert_asks("", .fields = V("int32", ""), .time_ms = 2);
    assert_asks(statement, .fields = V("int32", ""), .key = "{'id':1,'v':1}", .time_ms = 3);
}

static void stored_statements_count_only_for_their_definition(void **state)
{
    char *json;

    (void)state;
    table_with("integer", "");
    assert_asks(RETYPE("bigint"), .fields = V("int64", ""));
    json = alter_write(&alter, def);
    table_with("numeric", "");
    alter_read(&alter, def, json);
    assert_false(alter.is_due);
    table_with("integer", "");
    alter_read(&alter, def, json);
    assert_true(alter.is_due);
    free(json);
}

static bool differs_from(const char *text)
{
    char *json = field_case_json(text);
    struct table_def *old = table_def_new(json);
    bool differs = table_def_differs(def, old);

    table_def_free(old);
    free(json);
    return differs;
}

#define RESTORED(columns)                                                                          \
    "{'name': 't', 'database': true, 'id': 99, 'columns': [{'name': 'id', 'type': "                \
    "'integer'}" columns "], 'keys': []}"

static void a_restore_is_no_change_of_the_table(void **state)
{
    (void)state;
    table_with("text", "");
    assert_false(differs_from(RESTORED(", {'name': 'v', 'type': 'text'}")));
    assert_true(differs_from(RESTORED(", {'name': 'v', 'type': 'date'}")));
    assert_true(differs_from(RESTORED(", {'name': 'w', 'type': 'text'}")));
    assert_true(differs_from(RESTORED("")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_column_is_widened_only_where_no_value_is_lost, teardown),
        cmocka_unit_test_teardown(a_late_event_asks_for_no_narrower_type, teardown),
        cmocka_unit_test_teardown(a_conversion_and_a_domain_are_left_to_a_person, teardown),
        cmocka_unit_test_teardown(a_varchar_counts_characters_of_values_with_a_schema, teardown),
        cmocka_unit_test_teardown(a_time_gains_the_digits_of_a_value_unless_it_is_a_key, teardown),
        cmocka_unit_test_teardown(a_column_with_a_default_loses_not_null_for_a_null, teardown),
        cmocka_unit_test_teardown(only_a_value_that_would_change_needs_a_wider_column, teardown),
        cmocka_unit_test_teardown(an_enum_gets_the_labels_of_a_field_that_is_an_enum, teardown),
        cmocka_unit_test_teardown(with_auto_the_key_must_have_gained_the_field, teardown),
        cmocka_unit_test_teardown(stored_statements_count_only_for_their_definition, teardown),
        cmocka_unit_test_teardown(a_restore_is_no_change_of_the_table, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
