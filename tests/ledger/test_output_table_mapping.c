/* oncesink-tables(7), "Names, keys and fields", for a table of the ledger. */
#include "support_scene.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define SET(name, text) .settings.name = ((char[]){text})
#define SNAKE           .settings.names = TABLE_NAMES_SNAKE
#define BY_KEY          .settings.key = TABLE_KEY_KEY
#define BY_VALUE        .settings.key = TABLE_KEY_VALUE
#define CREATES         .settings.create_tables = true, .settings.create_columns = true
#define COLUMNS         .query = "SELECT name, type, pk FROM pragma_table_info('t')"

static void keys_values_and_old_rows_find_their_columns(void **state)
{
    (void)state;
    PLAY("(user_id INT PRIMARY KEY, first_name, town)", SNAKE, BY_KEY, SET(rename, "City:town"),
         .records = {"{'userId':1} {'firstName':'a','City':'x'}",
                     "{'userId':2} {'firstName':'b','City':'y'}", "{'userId':1} -"},
         .rows = "2|'b'|'y'");
    PLAY("(a_b, c)", SNAKE, BY_KEY, SET(exclude, "c"), .before = "INSERT INTO t VALUES (1, 'own')",
         .records = {"- " UPDATE("{'aB':1,'c':1}", "{'aB':2,'c':1}")}, .rows = "1|'own'",
         .refused = "DROP COLUMN 'c';");
    PLAY(
        "(a_b)", SNAKE, BY_KEY, SET(exclude, "c"),
        .records = {"- " INSERT("{'aB':1,'c':1}"), "- " UPDATE("{'aB':1,'c':1}", "{'aB':2,'c':1}")},
        .rows = "2");
    PLAY("(a, b)", SET(rename, "a:b, b:a"), .records = {"- {'a':1,'b':2}"}, .rows = "2|1");
    PLAY("(id INT PRIMARY KEY, kafka_deleted)", SET(rename, "__deleted:kafka_deleted"),
         .records = {"1 {'__deleted':'false'}", "1 {'__deleted':'true'}"}, .rows = "1|1");
    PLAY("(due_day TEXT)", SNAKE, .records = {"- " TYPED(DAY_FIELD("dueDay"), "{'dueDay':1}")},
         .rows = "'1970-01-02'");
}

static void a_change_of_a_key_moves_the_row(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, own, kafka_deleted)", BY_KEY, SET(exclude, "own"),
         .before = "INSERT INTO t VALUES (1, 'x', 0)",
         .records = {"{'id':1} " DELETE("{'id':1}") " __debezium.newkey={'id':2}",
                     "{'id':2} " INSERT("{'id':2,'own':'y'}") " __debezium.oldkey={'id':1}"},
         .rows = "1|'x'|1; 2|'x'|0");
    PLAY("(n INT PRIMARY KEY, a)", BY_KEY, SET(rename, "id:n"),
         .records =
             {"{'id':1} " INSERT("{'id':1,'a':'x'}"),
              "{'id':1} " DELETE("{'id':1}") " __debezium.newkey={'id':2}",
              "{'id':2} " INSERT(
                  "{'id':2,'a':'__debezium_unavailable_value'}") " __debezium.oldkey={'id':1}"},
         .rows = "2|'x'");
    PLAY("(id INT PRIMARY KEY, c)", BY_KEY, SET(exclude, "c"),
         .before = "INSERT INTO t VALUES (1, 'ours')",
         .records = {"{'id':1} " DELETE("{'id':1}") " __debezium.newkey={'id':2}",
                     "{'id':2} " INSERT("{'id':2,'c':'x'}") " __debezium.oldkey={'id':1}"},
         .rows = "2|'ours'");
}

static void nothing_touches_the_column_of_an_excluded_field(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, a, c DEFAULT 7)", SET(exclude, "t.c"),
         .before = "INSERT INTO t VALUES (1, 0, 5)",
         .records = {"2 {'a':2,'c':2}", "1 {'a':1,'c':1}", "1 {'a':3}"}, .rows = "1|3|5; 2|2|7");
    PLAY("(id INT PRIMARY KEY, a, c, source)", SET(include, "a"),
         .before = "INSERT INTO t VALUES (1, 0, 5, 6)",
         .records = {"{'id':1} {'a':1,'source':1}", "{'id':2} {'a':2,'c':2}"},
         .rows = "1|1|5|6; 2|2|NULL|NULL");
    PLAY("(id INT PRIMARY KEY, a, source)", BY_KEY, SET(include, "a"),
         .before = "INSERT INTO t VALUES (1, 0, 'ours')", .records = {"{'id':1} {'a':1}"},
         .rows = "1|1|'ours'");
}

static void new_columns_follow_the_mapping(void **state)
{
    (void)state;
    PLAY(NULL, CREATES, SNAKE, SET(exclude, "c, d"),
         .records = {"{'Id':1} {'aB':1,'c':1,'d':1}", "{'Id':2} {'x\\');Y':'z','d':1}"},
         .query = "SELECT name, pk FROM pragma_table_info('t') ORDER BY 1",
         .rows = "'a_b'|0; 'id'|1; 'kafka_offset'|0; 'kafka_partition'|0; 'kafka_timestamp'|0; "
                 "'x');y'|0");
    PLAY(NULL, CREATES, BY_KEY, SET(include, "a"), .records = {"{'id':1} {'id':1,'a':2,'c':3}"},
         .rows = "2|1|0|10|1700000000000");
}

static void the_lists_remove_nothing_that_the_table_needs(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, v)", SET(exclude, "id"), .rows = "", .refused = "needs id as a key");
    PLAY(NULL, CREATES, COLUMNS, SET(exclude, "v"), SET(version, "v"), .rows = "",
         .refused = "needs v as");
    PLAY("(a)", SET(exclude, "__deleted"), .rows = "", .refused = "needs __deleted as");
    PLAY("(id INT PRIMARY KEY, a, v)", SET(include, "a"), SET(version, "v"),
         .records = {"1 {'a':1,'v':1}", "2 {'a':2,'v':1}", "1 {'__deleted':'true'}"},
         .rows = "2|2|1");
}

static void an_excluded_field_has_no_other_way_into_the_table(void **state)
{
    (void)state;
    PLAY("(kafka_value)", SET(exclude, "c"), .rows = "", .refused = "gets all fields");
    PLAY("(a, after)", SET(include, "a"), .records = {"- " INSERT("{'a':1,'c':2}")}, .rows = "",
         .refused = "gets all fields");
    PLAY("(after)", SET(exclude, "c"), .records = {"- {'after':{'c':2}}"}, .rows = "",
         .refused = "gets all fields");
    PLAY("(payload)", SET(exclude, "c"), .records = {"- {'schema':null,'payload':{'c':1}}"},
         .rows = "", .refused = "would get the excluded fields");
    PLAY("(k TEXT PRIMARY KEY, a)", SET(exclude, "c"), .records = {"{'c':1} {'a':1}"}, .rows = "",
         .refused = "is in the keys");
    PLAY("(kafka_key, a)", SET(exclude, "c"), .records = {"{'c':1} {'a':1}"}, .rows = "",
         .refused = "is in the keys");
    PLAY(NULL, CREATES, COLUMNS, SET(exclude, "c"), .records = {"{'c':1} {'a':1}"}, .rows = "",
         .refused = "is in the keys");
}

static void a_key_that_is_no_object_hides_no_excluded_field(void **state)
{
#define HIDES(key)                                                                                 \
    PLAY("(kafka_key, a)", SET(exclude, "c, $.u.e"), .records = {key " {'a':1}"}, .rows = "",      \
         .refused = "is in the keys")
    (void)state;
    HIDES("'{\\'c\\':1}'");
    HIDES("'{\\'u\\':{\\'e\\':1}}'");
    HIDES("[{'c':1}]");
    HIDES("'{\\u0022c\\u0022:1}'");
#undef HIDES
    PLAY("(kafka_key, a)", SET(exclude, "c"), .records = {"'{\\'c\\':1' {'a':1}"}, .rows = "",
         .refused = "invalid JSON");
    PLAY("(kafka_key, a)", SET(exclude, "c"), .records = {"[{'d':1}] {'a':1}", "{c} {'a':2}"},
         .query = "SELECT a FROM t", .rows = "1; 2");
}

#define LOGGED(row) "{'op':'c','after':" row ",'source':{'connector':'postgresql'}}"

static void a_path_excludes_a_nested_field(void **state)
{
    (void)state;
    PLAY("(u, e)", SET(exclude, "$.u.e"), .records = {"- {'u':{'e':1,'f':1.50,'E':2},'e':3}"},
         .query = "SELECT u = json_object('f', json('1.50')), e FROM t", .rows = "1|3");
    PLAY("(u)", SET(exclude, "$.u[*].e"), .records = {"- {'u':[{'e':1},2,[{'e':3}]]}"},
         .rows = "'[{},2,[{}]]'");
    PLAY("(u)", SET(exclude, "t.$.u.e"), .records = {"- {'u':'{\\'e\\':1}'}"}, .rows = "'{}'");
    PLAY("(id INT PRIMARY KEY, u)", SET(exclude, "t.u.e"),
         .records = {"{'id':1} " INSERT("{'id':1,'u':{'e':1}}")}, .rows = "1|'{}'");
    PLAY("(a, b)", SET(exclude, "$.a"), .records = {"- {'a':1,'b':2}"}, .rows = "NULL|2");
    PLAY("(u)", SET(exclude, "u.e"), .records = {"- {'u':{'e':1}}", "- {'u':'{\\'e\\':1'}"},
         .rows = "'{}'", .refused = "leads into invalid JSON");
    PLAY("(kafka_key, a)", SET(exclude, "u.e"), .records = {"{'u':{'e':1}} {'a':1}"}, .rows = "",
         .refused = "is in the keys");
}

static void a_path_leads_into_a_map_of_pairs(void **state)
{
    (void)state;
    PLAY("(m)", SET(exclude, "m.e, m.7"), .records = {"- {'m':[['e',1],[7,2],[8,3],['e']]}"},
         .rows = "'[[8,3],['e']]'");
    PLAY("(m)", SET(exclude, "m.e"), .records = {"- {'m':'[[\\'e\\',1]]'}"}, .rows = "'[]'");
    PLAY("(m)", SET(exclude, "m.1.e"), .records = {"- {'m':[[1,{'e':1}],[2,{'e':2}]]}"},
         .rows = "'[[1,{}],[2,{'e':2}]]'");
    PLAY("(m)", SET(exclude, "m.e, m.u.e"),
         .records = {"- {'m':[{'key':'e','value':1},{'key':'u','value':{'e':1}}]}"},
         .rows = "'[{'key':'u','value':{}}]'");
    PLAY("(m)", SET(exclude, "m[*].value"), .records = {"- {'m':[{'key':'e','value':1}]}"},
         .rows = "'[{'key':'e'}]'");
    PLAY("(m)", SET(exclude, "m[*].value.e, m.u.f"),
         .records = {"- {'m':[{'key':'u','value':{'e':1,'f':2}}]}"},
         .rows = "'[{'key':'u','value':{}}]'");
    PLAY("(m)", SET(exclude, "m.e"), .records = {"- {'m':'[\\t[\\'e\\',1]]'}"}, .rows = "'[]'");
}

static void a_text_that_hides_the_excluded_field_is_refused(void **state)
{
#define HIDES(text)                                                                                \
    PLAY("(u)", SET(exclude, "u.e"), .records = {"- {'u':'" text "'}"}, .rows = "",                \
         .refused = "leads into")
    (void)state;
    HIDES("\\f{\\'e\\':1}");
    HIDES("\\u00a0{e:1}");
    HIDES("data:{\\'E\\':1}");
    HIDES("eyJlIjoxfQ==");       /* {"e":1} */
    HIDES("eyJl\\nIjoiPz8_In0"); /* {"e":"???"} */
#undef HIDES
    PLAY("(u)", SET(exclude, "u.e"),
         .records = {"- {'u':'none'}", "- {'u':'data:{\\'be\\':1}'}", "- {'u':'eyJmIjoxfQ=='}"},
         .query = "SELECT count(*) FROM t", .rows = "3");
    PLAY("(u)", SET(exclude, "u.pin"), .records = {"- {'u':'[INFO]/{id}'}", "- {'u':'[[Main]]:'}"},
         .query = "SELECT count(*) FROM t", .rows = "2");
    PLAY("(kafka_key, a)", SET(exclude, "c"), .records = {"\f{'c':1} {'a':1}"}, .rows = "",
         .refused = "invalid JSON");
}

static void a_path_into_bytes_stops_until_they_are_excluded(void **state)
{
#define BYTES .records = {"- " TYPED("{'field':'b','type':'bytes'}", "{'a':1,'b':'H4sI'}")}
    (void)state;
    PLAY("(a, b)", SET(exclude, "$.b.e"), BYTES, .rows = "", .refused = "= $.b.e, orders.$.b");
    PLAY("(a, b)", SET(exclude, "$.b.e, orders.$.b"), BYTES, .rows = "1|NULL");
    PLAY("(a)", SET(exclude, "$.b.e"), SET(include, "a"), BYTES, .rows = "1");
    /* This b may be a table. */
    PLAY("(a, b)", SET(exclude, "b.e"), BYTES, .query = "SELECT a FROM t", .rows = "1");
#undef BYTES
}

static void an_entry_with_a_table_s_name_is_also_a_path(void **state)
{
    (void)state;
    PLAY("(t, e)", SET(exclude, "t.e"), .records = {"- {'t':{'e':1},'e':2}"}, .rows = "'{}'|NULL");
    PLAY("(t, e)", SET(exclude, "$.t.e"), .records = {"- {'t':{'e':1},'e':2}"}, .rows = "'{}'|2");
}

static void plain_fields_named_before_and_after_go_with_an_exclusion(void **state)
{
    (void)state;
    PLAY("(before, after, u)", SET(exclude, "u.e"),
         .records = {"- {'before':'61','after':'0d','u':{'e':1}}"}, .rows = "'61'|'0d'|'{}'");
}

static void a_renamed_field_lets_no_event_s_row_into_the_column_of_its_name(void **state)
{
#define BESIDE_OWN                                                                                 \
    SET(exclude, "c"), SET(rename, "after:own"), .records = {"- " INSERT("{'after':1,'c':2}")},    \
        .rows = "", .refused = "gets all fields"
    (void)state;
    PLAY("(own, after)", BESIDE_OWN);
    PLAY("(own, after, kafka_key, kafka_raw)", BESIDE_OWN, .settings.rules = TABLE_RULES_APPEND,
         .settings.key = TABLE_KEY_NONE);
#undef BESIDE_OWN
}

static void a_delete_goes_on_beside_a_source_s_own_column_after(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, after)", SET(exclude, "c"),
         .records = {"{'id':1} " INSERT("{'id':1,'after':'x'}"),
                     "{'id':2} " INSERT("{'id':2,'after':'y'}"), "{'id':1} " DELETE("{'id':1}")},
         .rows = "2|'y'");
}

static void an_entry_in_another_tool_s_spelling_stops_and_names_the_right_one(void **state)
{
#define MISSES(entry, record, right)                                                               \
    PLAY("(u, e)", SET(exclude, entry), .records = {"- " record}, .rows = "",                      \
         .refused = "write: " right)
    (void)state;
    MISSES("u[].e", "{'u':[{'e':1}]}", "u[*].e");
    MISSES("t.u[0].e", "{'u':[{'e':1}]}", "u[*].e");
    MISSES("$.after.e", INSERT("{'e':1}"), "e");
    MISSES("payload.after.u.e", INSERT("{'u':{'e':1}}"), "u.e");
    MISSES("payload.e", "{'schema':null,'payload':{'e':1}}", "e");
    MISSES("'t.e'", "{'e':1}", "t.e");
    MISSES("\"e\"", "{'e':1}", "e");
    MISSES("e  # GDPR", "{'e':1}", "e");
    MISSES(".u.e", "{'u':{'e':1}}", "u.e");
    MISSES("e u", "{'e':1,'u':2}", "e, u");
    MISSES("e; u", "{'e':1,'u':2}", "e, u");
    MISSES("$.u.e; $.e", "{'e':1,'u':{'e':2}}", "u.e, $.e");
    MISSES("[\"e\", \"x\"]", "{'e':1}", "e");
    MISSES("[x, e]", "{'e':1}", "e");
    MISSES("e -- GDPR", "{'e':1}", "e");
#undef MISSES
    PLAY("(e)", SET(exclude, "e#, e[0]"), .records = {"- {'e':1,'e#':2,'e[0]':3}"}, .rows = "1");
    PLAY("(e)", SET(exclude, "e mail"), .records = {"- {'e':1}"}, .rows = "1");
    PLAY("(e)", SET(exclude, "payload.e, after.e"), .records = {"- {'e':1}"}, .rows = "1");
    PLAY("(e)", SET(exclude, "payload.e"), .records = {"- " INSERT("{'e':1}")}, .rows = "1");
}

#define MIGRATES(old, now) .is_one_by_one = true, .records = {"- " LOGGED(old), "- " LOGGED(now)}

static void a_renamed_parent_of_an_excluded_field_stops(void **state)
{
#define PARENT MIGRATES("{'a':1,'d':{'c':1,'p':1}}", "{'a':2,'x':{'c':1,'p':1}}")
    (void)state;
    PLAY("(a, d, x)", SET(exclude, "d.c, d.p"), PARENT, .rows = "1|'{}'|NULL",
         .refused = "d.c, d.p, orders.$.x.c");
    PLAY("(a, d, x)", SET(exclude, "d.c, d.p, orders.$.x.c"), PARENT, .rows = "1|'{}'|NULL",
         .refused = "orders.$.x.c, orders.$.x.p");
    PLAY("(a, d, x)", SET(exclude, "d.c, d.p, orders.$.x.c, orders.$.x.p"), PARENT,
         .rows = "1|'{}'|NULL; 2|NULL|'{}'");
#undef PARENT
}

static void a_renamed_excluded_field_stops_though_its_name_is_used_again(void **state)
{
#define REUSED MIGRATES("{'a':1,'e':1,'n':1}", "{'a':2,'x':2,'n':2,'e':2}")
    (void)state;
    PLAY("(a, n, x)", SET(exclude, "e"), REUSED, .rows = "1|1|NULL", .refused = "and gained x");
    PLAY("(a, n)", SET(exclude, "e, x"), REUSED, .rows = "1|1; 2|2");
    PLAY("(a, x)", SET(exclude, "e"), MIGRATES("{'a':1,'e':1}", "{'a':2,'x':2,'e':2}"),
         .rows = "1|NULL", .refused = "and gained x");
    PLAY("(a, n)", SET(exclude, "e"), MIGRATES("{'e':1,'a':1,'n':1}", "{'n':2,'a':2}"),
         .rows = "1|1", .refused = "and gained n");
    PLAY("(a, x)", SET(exclude, "e"), MIGRATES("{'a':1,'e':1}", "{'a':2,'e':2,'x':2}"),
         .rows = "1|NULL; 2|2");
    PLAY("(a, n)", SET(exclude, "e"), MIGRATES("{'e':1,'a':1,'n':1}", "{'a':2,'n':2,'e':2}"),
         .rows = "1|1; 2|2");
    PLAY("(a, x)", SET(exclude, "e"), MIGRATES("{'a':1,'e':1}", "{'x':2,'e':2}"),
         .rows = "NULL|2; 1|NULL");
#undef REUSED
}

static void an_excluded_field_that_swaps_names_stops(void **state)
{
#define SWAPPED MIGRATES("{'a':1,'e':1,'n':1}", "{'a':2,'n':2,'e':2}")
    (void)state;
    PLAY("(a, n)", SET(exclude, "e"), SWAPPED, .rows = "1|1", .refused = "swapped their names");
    PLAY("(a, n)", SET(exclude, "e, n"), SWAPPED, .rows = "1|NULL; 2|NULL");
    PLAY("(a, n)", SET(exclude, "e"), SET(rename, "n:n"), SWAPPED, .rows = "1|1; 2|2");
    PLAY("(a, x, n)", SET(exclude, "e"),
         MIGRATES("{'a':1,'x':1,'e':1,'n':1}", "{'a':2,'n':2,'e':2}"), .rows = "1|1|1",
         .refused = "swapped their names");
    PLAY("(a, x, n)", SET(exclude, "e"), .is_one_by_one = true,
         .records =
             {"- {'op':'c','after':{'a':1,'e':1,'n':1},'source':{'connector':'mysql'}}",
              "- {'op':'c','after':{'a':2,'x':2,'n':2,'e':2},'source':{'connector':'mysql'}}"},
         .rows = "1|NULL|1", .refused = "swapped their names");
#undef SWAPPED
}

static void the_place_of_a_renamed_excluded_field_tells_its_new_name(void **state)
{
#define TWO(end) MIGRATES("{'a':1,'e':1" end "}", "{'b':2,'x':2" end "}")
    (void)state;
    PLAY("(a, b, x, n)", SET(exclude, "e"), TWO(",'n':0"), .query = "SELECT x FROM t",
         .rows = "NULL", .refused = "and gained x");
    PLAY("(a, b, x, n)", SET(exclude, "e, b"), TWO(",'n':0"), .query = "SELECT x FROM t",
         .rows = "NULL", .refused = "and gained x");
    PLAY("(a, b, n)", SET(exclude, "e, x"), TWO(",'n':0"), .query = "SELECT b FROM t",
         .rows = "NULL; 2");
    /* At the table's end, a may be dropped, and x new. */
    PLAY("(a, b)", SET(exclude, "e, x"), TWO(""), .rows = "1|NULL", .refused = "and gained b");
#undef TWO
}

static void an_excluded_field_that_may_be_renamed_stops(void **state)
{
#define RENAMED .records = {"- " LOGGED("{'a':1,'pin':2}"), "- " LOGGED("{'a':3,'code':4}")}
    (void)state;
    PLAY("(a, code)", SET(exclude, "pin"), RENAMED, .is_one_by_one = true, .rows = "1|NULL",
         .refused = "lost the excluded field pin, and gained code");
    PLAY("(a, code)", SET(exclude, "pin, code"), RENAMED, .rows = "1|NULL; 3|NULL");
    PLAY("(a, code)", SET(exclude, "pin"), SET(rename, "code:code"), RENAMED,
         .rows = "1|NULL; 3|4");
    PLAY("(a, __pin)", SET(exclude, "pin"), MIGRATES("{'a':1,'pin':2}", "{'a':3,'__pin':4}"),
         .rows = "1|NULL", .refused = "and gained __pin");
#undef RENAMED
}

static void an_entry_without_a_field_goes_on_and_a_misspelt_one_stops(void **state)
{
    (void)state;
    PLAY("(a)", SET(exclude, "x, other.a"), .records = {"- {'a':1}", "- {'a':2}"}, .rows = "1; 2");
    PLAY(NULL, CREATES, COLUMNS, SET(exclude, "card"), .records = {"- {'Card':1}"}, .rows = "",
         .refused = "has the field Card");
    PLAY("(Card)", SET(exclude, "card"), .records = {"- {'Card':1,'card':2}"}, .rows = "1");
}

static void two_fields_of_one_record_cannot_share_a_column(void **state)
{
    (void)state;
    PLAY("(a_b)", SNAKE, .records = {"- {'aB':1,'a_b':2}"}, .rows = "",
         .refused = "would both fill the column a_b");
    PLAY("(a_b)", SNAKE, SET(exclude, "aB"), .records = {"- {'aB':1,'a_b':2}"}, .rows = "2");
    PLAY("(b)", SET(rename, "a:b"), .records = {"- {'b':2}"}, .rows = "",
         .refused = "output.table.rename = a:b, b:b");
    PLAY("(b)", SET(rename, "a:b, b:b"), .is_one_batch = true,
         .records = {"- {'a':1}", "- {'b':2}"}, .rows = "1; 2");
    PLAY("(a_b)", SNAKE, .is_one_batch = true, .records = {"- {'aB':1}", "- {'a_b':2}"}, .rows = "",
         .refused = "output.table.rename = aB:a_b, a_b:a_b");
    PLAY("(b, kafka_key, kafka_raw)", SET(rename, "a:b"), .settings.rules = TABLE_RULES_APPEND,
         .settings.key = TABLE_KEY_NONE, .records = {"- {'a':1}", "- {'b':2}"},
         .rows = "1|NULL|NULL; 2|NULL|'{'b':2}'");
}

static void key_fields_are_the_key_of_a_created_table(void **state)
{
    (void)state;
    PLAY(NULL, CREATES, COLUMNS, SNAKE, BY_VALUE, SET(key_fields, "B, a"),
         .records = {"- {'a':1}", "- {'a':1,'B':'x'}"},
         .rows = "'b'|'TEXT'|1; 'a'|'INTEGER'|2; "
                 "'kafka_partition'|'INTEGER'|0; 'kafka_offset'|'INTEGER'|0; "
                 "'kafka_timestamp'|'INTEGER'|0",
         .refused = "missing");
    PLAY(NULL, CREATES, BY_KEY, SET(key_fields, "id"), .records = {"x {'a':1}", "y {'a':2}", "x -"},
         .query = "SELECT id, a FROM t", .rows = "'y'|2");
    PLAY(NULL, CREATES, BY_KEY, SET(key_fields, "id"),
         .records = {"{'id':1,'n':1} {'a':1}", "{'id':1,'n':2} {'a':2}", "{'n':3} {'a':3}"},
         .query = "SELECT id, a FROM t", .rows = "1|2", .refused = "id: missing");
    PLAY(NULL, CREATES, COLUMNS, BY_VALUE, SET(key_fields, "other.id"), .rows = "",
         .refused = "names no field for the topic");
}

#define REST_CHANGES "{'id':1,'n':1} " DELETE("{'id':1,'n':1}") " __debezium.newkey={'id':1,'n':2}"

static void a_part_of_a_changed_key_is_refused_with_several_partitions(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, n)", BY_KEY, SET(key_fields, "id"),
         .records = {REST_CHANGES, "{'id':1,'n':2} " INSERT("{'id':1,'n':2}")}, .rows = "1|2");
    PLAY("(id INT PRIMARY KEY, n)", BY_KEY, SET(key_fields, "id"), .has_partitions = true,
         .is_one_by_one = true,
         .records = {"{'id':1,'n':2} " INSERT("{'id':1,'n':2}") " @1", REST_CHANGES}, .rows = "1|2",
         .refused = "a changed key may lose its row");
}

static void an_existing_table_must_have_that_key(void **state)
{
    (void)state;
    PLAY("(a PRIMARY KEY, b)", BY_VALUE, SET(key_fields, "b"), .rows = "",
         .refused = "no primary key or unique index ('b')");
    PLAY("(n INTEGER PRIMARY KEY, b INT UNIQUE, a)", BY_VALUE, SET(key_fields, "b"),
         .records = {"- {'b':5,'a':1}", "- {'b':5,'a':2}"}, .rows = "1|5|2");
}

static void an_excluded_field_gives_no_sign_of_drift(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY)", SET(exclude, "c"),
         .records = {"{'id':1} " LOGGED("{'id':1,'c':1}"), "{'id':2} " LOGGED("{'id':2}")},
         .rows = "1; 2");
}

static void a_key_merges_rows_or_replaces_a_field_only_if_that_is_asked_for(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, n)", BY_VALUE,
         .records = {"{'id':1,'n':2} " INSERT("{'id':1,'n':2}")}, .rows = "1|2");
    PLAY("(id INT PRIMARY KEY, n)", BY_KEY, SET(key_fields, "id"),
         .records = {"{'id':1,'n':2} {'id':1,'n':2}"}, .rows = "1|2");
    PLAY("(id TEXT PRIMARY KEY)", BY_KEY, .records = {"{'id':'a'} {'id':7} __debezium.x=y"},
         .rows = "'a'");
    PLAY("(id TEXT PRIMARY KEY)", BY_KEY, .records = {"a {'id':7}"}, .rows = "'a'");
    PLAY("(id TEXT PRIMARY KEY)", .records = {"{'n':1} {'id':7}"}, .rows = "",
         .refused = "key differs from its value's field");
}

static void a_created_table_keeps_the_records_keys(void **state)
{
    (void)state;
    PLAY(NULL, CREATES, .is_one_batch = true, .records = {"- {'a':1}", "x {'a':2}", "y {'a':3}"},
         .rows = "1|NULL; 2|'x'; 3|'y'");
    PLAY(NULL, CREATES, .settings.key = TABLE_KEY_NONE, .records = {"{'b':1} {'a':1}"},
         .rows = "1|'{'b':1}'");
    /* This key repeats the excluded field. */
    PLAY(NULL, CREATES, SET(exclude, "mail"), .records = {"x {'a':1,'mail':'x'}"}, .rows = "1");
}

static void a_table_that_include_leaves_with_its_key_is_refused(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, a)", SET(include, "users.a"), .records = {"1 {'a':1}"}, .rows = "",
         .refused = "output.table.include = users.a, t.id");
    PLAY("(id INT PRIMARY KEY, a)", SET(include, "t.id"), .records = {"1 {'id':1,'a':1}"},
         .rows = "1|NULL");
}

static void fields_that_differ_in_case_get_a_rename_that_works(void **state)
{
    (void)state;
    PLAY(NULL, CREATES, .records = {"- {'b':1,'B':2}"}, .rows = "",
         .refused = "output.table.rename = t.b:b, t.B:B_2");
    PLAY("(b)", CREATES, SET(rename, "t.b:b, t.B:B_2"), .records = {"- {'b':1,'B':2}", "- {'b':3}"},
         .rows = "1|2; 3|NULL");
}

static void no_field_is_dropped_and_no_value_is_changed(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY)", .records = {"1 {'__deleted':true}"}, .rows = "",
         .refused = "no column for the field __deleted");
    PLAY("(id INT PRIMARY KEY)", .settings.create_columns = true,
         .records = {"1 {'__deleted':true}"}, .rows = "1|1");
    PLAY("(a ANY, b ANY, c ANY) STRICT", CREATES, .records = {"- {'a':1e400,'b':1e-400,'c':0e5}"},
         .rows = "'1e400'|'1e-400'|0.0");
    PLAY("(a TEXT, b TEXT)", CREATES, .records = {"- {'a':5,'b':true}"}, .query = "SELECT a FROM t",
         .rows = "'5'");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_values_and_old_rows_find_their_columns),
        cmocka_unit_test(a_change_of_a_key_moves_the_row),
        cmocka_unit_test(nothing_touches_the_column_of_an_excluded_field),
        cmocka_unit_test(new_columns_follow_the_mapping),
        cmocka_unit_test(the_lists_remove_nothing_that_the_table_needs),
        cmocka_unit_test(an_excluded_field_has_no_other_way_into_the_table),
        cmocka_unit_test(a_path_excludes_a_nested_field),
        cmocka_unit_test(a_path_leads_into_a_map_of_pairs),
        cmocka_unit_test(a_text_that_hides_the_excluded_field_is_refused),
        cmocka_unit_test(a_path_into_bytes_stops_until_they_are_excluded),
        cmocka_unit_test(an_excluded_field_that_swaps_names_stops),
        cmocka_unit_test(an_entry_with_a_table_s_name_is_also_a_path),
        cmocka_unit_test(plain_fields_named_before_and_after_go_with_an_exclusion),
        cmocka_unit_test(a_renamed_field_lets_no_event_s_row_into_the_column_of_its_name),
        cmocka_unit_test(a_delete_goes_on_beside_a_source_s_own_column_after),
        cmocka_unit_test(an_entry_in_another_tool_s_spelling_stops_and_names_the_right_one),
        cmocka_unit_test(a_renamed_parent_of_an_excluded_field_stops),
        cmocka_unit_test(a_renamed_excluded_field_stops_though_its_name_is_used_again),
        cmocka_unit_test(an_excluded_field_that_may_be_renamed_stops),
        cmocka_unit_test(the_place_of_a_renamed_excluded_field_tells_its_new_name),
        cmocka_unit_test(a_key_that_is_no_object_hides_no_excluded_field),
        cmocka_unit_test(an_entry_without_a_field_goes_on_and_a_misspelt_one_stops),
        cmocka_unit_test(two_fields_of_one_record_cannot_share_a_column),
        cmocka_unit_test(key_fields_are_the_key_of_a_created_table),
        cmocka_unit_test(a_part_of_a_changed_key_is_refused_with_several_partitions),
        cmocka_unit_test(an_existing_table_must_have_that_key),
        cmocka_unit_test(an_excluded_field_gives_no_sign_of_drift),
        cmocka_unit_test(a_key_merges_rows_or_replaces_a_field_only_if_that_is_asked_for),
        cmocka_unit_test(a_created_table_keeps_the_records_keys),
        cmocka_unit_test(a_table_that_include_leaves_with_its_key_is_refused),
        cmocka_unit_test(no_field_is_dropped_and_no_value_is_changed),
        cmocka_unit_test(fields_that_differ_in_case_get_a_rename_that_works),
    };

    return cmocka_run_group_tests(tests, started_setup, started_teardown);
}
