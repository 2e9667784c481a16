/* oncesink-types(7) and oncesink-tables(7), "Creating tables and columns", for the ledger. */
#include "support_ledger.h"
#include "support_scene.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define NAMED(name, type, as) "{'field':'" name "','type':'" type "','name':'io.debezium." as "'}"
#define ORIGIN                                                                                     \
    "; 'kafka_partition'|'INTEGER'|0; 'kafka_offset'|'INTEGER'|0; 'kafka_timestamp'|'INTEGER'|0"
#define CREATED "SELECT name, type, pk FROM pragma_table_info('t')"

/* ---- types ---- */

#define FIELDS_A CENTS_FIELD("price") "," DAY_FIELD("day")
#define FIELDS_B DAY_FIELD("days") "," FIELD("raw", "bytes")
#define FIELDS_C NAMED("bits", "bytes", "data.Bits") "," NAMED("odd", "int32", "Unknown")
#define ROW      "{'price':'B88=','day':20811,'days':20811,'raw':'AAH/','bits':'AwI=','odd':5}"
#define LIST     "{'field':'a','type':'array','items':{'type':'struct','fields':[" FIELDS_A "]}}"

static void a_typed_field_arrives_as_what_it_means(void **state)
{
    (void)state;
    PLAY("(price TEXT, day TEXT, days INTEGER, raw BLOB, bits INTEGER, odd ANY) STRICT",
         .records = {"- " TYPED(FIELDS_A "," FIELDS_B "," FIELDS_C, ROW)},
         .rows = "'19.99'|'2026-12-24'|20811|x0001ff|515|5");
}

#define BITS TYPED(NAMED("a", "bytes", "data.Bits"), "{'a':'AwI='}")

static void bits_are_never_read_as_decimal_digits(void **state)
{
    (void)state;
    PLAY("(a REAL) STRICT", .records = {"- " BITS}, .query = "SELECT a = 515 FROM t", .rows = "1");
    PLAY("(a BIT(10))", .records = {"- " BITS}, .rows = "515");
    PLAY("(a ANY) STRICT", .records = {"- " BITS}, .rows = "'1000000011'");
    PLAY("(a)", .records = {"- " BITS}, .rows = "'1000000011'");
}

static void values_inside_others_are_converted_too(void **state)
{
    (void)state;
    PLAY("(a TEXT)", .records = {"- " TYPED(LIST, "{'a':[{'price':'B88=','day':20811},null]}")},
         .rows = "'[{'price':19.99,'day':'2026-12-24'},null]'");
}

#define DAY_KEY(days) TYPED(DAY_FIELD("day"), "{'day':" #days "}")

static void a_typed_key_finds_its_row(void **state)
{
    (void)state;
    PLAY("(day TEXT PRIMARY KEY, a)",
         .records = {DAY_KEY(1) " {'a':1}", DAY_KEY(2) " {'a':2}", DAY_KEY(1) " -"},
         .rows = "'1970-01-03'|2");
    PLAY("(day TEXT PRIMARY KEY, a)",
         .records =
             {"{'schema':{'type':'int32','name':'io.debezium.time.Date'},'payload':2} {'a':2}"},
         .rows = "'1970-01-03'|2");
}

static void a_value_that_is_not_of_its_type_is_a_bad_record(void **state)
{
    (void)state;
    PLAY("(price)", .records = {"- " TYPED(CENTS_FIELD("price"), "{'price':'19.99'}")}, .rows = "",
         .refused = "price: its type is a decimal, and it isn't base64");
}

#define SOURCES                                                                                    \
    "(price DECIMAL(10,2), day DATE, at TIMESTAMP, ms TIMESTAMP(3), clock TIME, raw BLOB)"
#define BARE                                                                                       \
    "- " INSERT("{'price':'1234','day':20811,'at':1798119900123456,'ms':1798119900123,"            \
                "'clock':49500123456,'raw':'AAH/'}")

static void without_a_schema_the_columns_tell_debeziums_types(void **state)
{
    (void)state;
    PLAY(SOURCES, .settings.types = TABLE_TYPES_DEBEZIUM, .records = {BARE},
         .rows = "-26588.24|'2026-12-24'|'2026-12-24T13:45:00.123456'|'2026-12-24T13:45:00.123'|"
                 "'13:45:00.123456'|x0001ff");
    PLAY(SOURCES, .records = {BARE}, .rows = "", .refused = "set: output.table.types = debezium");
    PLAY("(price DECIMAL(30,2))", .settings.types = TABLE_TYPES_DEBEZIUM,
         .records = {"- {'price':'AQIDBAUGBwgJ'}"}, .rows = "", .refused = "would round");
}

static void an_entry_gives_a_field_its_type(void **state)
{
    (void)state;
    PLAY(NULL, .settings.create_tables = true,
         .settings.type_list = "at:timestamp, t.at:unix-seconds, total:decimal, other.n:date",
         .records = {"- {'at':1780315200.5,'total':'12.50','n':1}", "- {'at':'0','total':9,'n':2}"},
         .rows = "'1970-01-01T00:00:00.000000Z'|9|2; '2026-06-01T12:00:00.500000Z'|12.5|1");
    PLAY("(at TEXT PRIMARY KEY, n)", .settings.type_list = "at:unix-seconds",
         .records = {"{'at':60} {'n':1}"}, .rows = "'60'|1");
}

#define ODD "- " TYPED("{'field':'a','type':'int64','name':'io.debezium.time.PicoTime'}", "{'a':5}")

static void an_unknown_type_of_debezium_needs_an_entry(void **state)
{
    (void)state;
    PLAY("(a INTEGER)", .records = {ODD}, .rows = "", .refused = "doesn't know this type");
    PLAY("(a INTEGER)", .settings.type_list = "a:long", .records = {ODD}, .rows = "5");
}

static void a_number_that_no_double_has_stays_a_text(void **state)
{
    (void)state;
    PLAY(NULL, .settings.create_tables = true,
         .records = {"- " TYPED(CENTS_FIELD("a"), "{'a':'B88='}"),
                     "- " TYPED(CENTS_FIELD("a"), "{'a':'IAAAAAAAAQ=='}")},
         .rows = "19.99; '90071992547409.93'");
    PLAY(NULL, .settings.create_tables = true,
         .records = {"- {'a':0.30000000000000004}", "- {'a':90071992547409.93}"},
         .query = "SELECT typeof(a) FROM t", .rows = "'real'; 'text'");
}

static void sql_gets_typed_keys_and_values(void **state)
{
    static const struct sql_input INPUTS[] = {
        {.key = "{\"schema\":{\"type\":\"struct\",\"fields\":[{\"field\":\"d\",\"type\":\"int32\","
                "\"name\":\"io.debezium.time.Date\"}]},\"payload\":{\"d\":1}}",
         .value = "{\"schema\":{\"type\":\"struct\",\"fields\":[{\"field\":\"after\",\"type\":"
                  "\"struct\","
                  "\"fields\":[{\"field\":\"d\",\"type\":\"int32\",\"name\":\"io.debezium.time."
                  "Date\"}]}]},"
                  "\"payload\":{\"op\":\"c\",\"after\":{\"d\":20811}}}"},
        {.key = "plain", .value = "{\"d\":20811}"},
        {.key = "gone"},
    };
    static const struct user_sql_text TEXT = {
        .file = "p.sql",
        .text = "INSERT INTO output (key, value) SELECT typed_key, "
                "typed_value || ' ' || (value ->> 'd') FROM batch_changes"};

    (void)state;
    assert_string_equal(run_sql(ledger, &TEXT, INPUTS, 3),
                        "out {\"d\":\"1970-01-02\"}={\"d\":\"2026-12-24\"} 20811\n"
                        "out plain*={\"d\":20811} 20811\nout gone*=NULL\n");
}

/* ---- new tables ---- */

#define TABLES  .settings.create_tables = true
#define COLUMNS .settings.create_columns = true

#define ORDER                                                                                      \
    "{'id':7} " TYPED(FIELD("id", "int32") "," CENTS_FIELD("price") "," FIELD(                     \
                          "ok", "boolean") "," FIELD("kg", "double") "," FIELD("raw", "bytes"),    \
                      "{'id':7,'price':'B88=','ok':true,'kg':1.5,'raw':null}")

static void a_created_column_has_the_first_type_and_takes_all_its_values(void **state)
{
    (void)state;
    PLAY(NULL, .settings.create_tables = true,
         .records = {"- " TYPED(FIELD("a", "string"), "{'a':'abcd'}"),
                     "- " TYPED(FIELD("a", "bytes"), "{'a':'AAAA'}")},
         .is_one_by_one = true, .rows = "'abcd'",
         .refused = "the field has bytes, and the column is for text");
    PLAY(NULL, .settings.create_tables = true,
         .records = {"- " TYPED(FIELD("a", "double"), "{'a':1.5}"),
                     "- " TYPED(FIELD("a", "double"), "{'a':'NaN'}")},
         .rows = "1.5; 'NaN'");
}

static void a_table_is_created_by_the_schema_with_the_keys_fields_as_its_key(void **state)
{
    (void)state;
    PLAY(NULL, TABLES, .records = {ORDER}, .query = CREATED,
         .rows = "'id'|'INTEGER'|1; 'price'|'ANY'|0; 'ok'|'INTEGER'|0; 'kg'|'ANY'|0; "
                 "'raw'|'BLOB'|0" ORIGIN);
    PLAY(NULL, TABLES, .records = {"{'id':1} -", ORDER, ORDER},
         .query = "SELECT id, price, ok, kg, raw FROM t", .rows = "7|19.99|1|1.5|NULL");
    PLAY(NULL, TABLES, .settings.key = TABLE_KEY_NONE, .records = {ORDER, ORDER},
         .query = "SELECT id FROM t", .rows = "7; 7");
}

static void without_a_schema_it_is_created_by_the_first_batch(void **state)
{
    (void)state;
    PLAY(NULL, TABLES, .is_one_batch = true,
         .records = {"{'id':1} {'n':1,'never':null,'late':null}", "{'id':2} {'n':1.5,'late':'x'}"},
         .query = CREATED, .rows = "'n'|'ANY'|0; 'late'|'TEXT'|0; 'id'|'INTEGER'|1" ORIGIN);
    PLAY(NULL, TABLES, .settings.key = TABLE_KEY_KEY, .records = {"k {'n':1}", "k {'n':2}"},
         .query = "SELECT n, kafka_key, kafka_offset FROM t", .rows = "2|'k'|11");
    PLAY(NULL, TABLES, .records = {"- " INSERT("{'day':20811}"), "- " INSERT("{'day':20812}")},
         .rows = "20811; 20812");
    PLAY(NULL, TABLES,
         .records = {"- {'op':'c','before':null,'after':{'day':1},'source':{'connector':'mysql'}}"},
         .rows = "no such table: t", .refused = "day: Debezium's records have no schema");
    PLAY(NULL, TABLES, .records = {"k [1]"}, .rows = "no such table: t",
         .refused = "of which a table could be created");
}

/* ---- new columns ---- */

#define GROWING                                                                                    \
    "1 {'a':1}", "2 {'a':'x','b':null}", "3 {'a':1,'b':'new'}",                                    \
        "4 " TYPED(DAY_FIELD("day"), "{'day':1}")

static void a_new_field_becomes_a_column_and_no_column_changes(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, a INT)", COLUMNS, .records = {GROWING},
         .rows = "1|1|NULL|NULL; 2|'x'|NULL|NULL; 3|1|'new'|NULL; 4|NULL|NULL|'1970-01-02'");
    PLAY("(id INT PRIMARY KEY, a INT)", COLUMNS, .records = {GROWING}, .query = CREATED,
         .rows = "'id'|'INT'|1; 'a'|'INT'|0; 'b'|'TEXT'|0; 'day'|'TEXT'|0");
}

static void a_new_column_repeats_no_warning(void **state)
{
    (void)state;
    PLAY("(a)", COLUMNS,
         .records = {"- {'a':'__debezium_unavailable_value'}",
                     "- {'a':'__debezium_unavailable_value','b':'x'}"},
         .query = "SELECT b FROM t", .rows = "NULL; 'x'",
         .warnings = {"gets Debezium's placeholder"});
}

static void a_table_of_the_users_text_gets_columns_and_goes_on_after_a_restart(void **state)
{
    const struct table_job job = {.own = "CREATE TABLE own (a) ", .table = "own", COLUMNS};
    const struct sql_input input = {.value = "{\"a\":1,\"b\":2}"};

    (void)state;
    assert_string_equal(run_table_job(ledger, &job, &input, 1), "");
    assert_string_equal(run_table_job(ledger, &job, &input, 1), "");
    assert_int_equal(ask_integer(&place, "SELECT sum(b) FROM own"), 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_typed_field_arrives_as_what_it_means),
        cmocka_unit_test(bits_are_never_read_as_decimal_digits),
        cmocka_unit_test(values_inside_others_are_converted_too),
        cmocka_unit_test(a_typed_key_finds_its_row),
        cmocka_unit_test(a_value_that_is_not_of_its_type_is_a_bad_record),
        cmocka_unit_test(without_a_schema_the_columns_tell_debeziums_types),
        cmocka_unit_test(an_entry_gives_a_field_its_type),
        cmocka_unit_test(an_unknown_type_of_debezium_needs_an_entry),
        cmocka_unit_test(a_number_that_no_double_has_stays_a_text),
        cmocka_unit_test(sql_gets_typed_keys_and_values),
        cmocka_unit_test(a_created_column_has_the_first_type_and_takes_all_its_values),
        cmocka_unit_test(a_table_is_created_by_the_schema_with_the_keys_fields_as_its_key),
        cmocka_unit_test(without_a_schema_it_is_created_by_the_first_batch),
        cmocka_unit_test(a_new_field_becomes_a_column_and_no_column_changes),
        cmocka_unit_test(a_new_column_repeats_no_warning),
        cmocka_unit_test(a_table_of_the_users_text_gets_columns_and_goes_on_after_a_restart),
    };

    return cmocka_run_group_tests(tests, started_setup, started_teardown);
}
