/* oncesink-routes(7), "Hashes", for a table of the ledger. */
#include "support_scene.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define SET(name, text) .settings.name = ((char[]){text})
#define HASH(list)      SET(hash, list), SET(hash_secret, "s")
#define BY_KEY          .settings.key = TABLE_KEY_KEY
#define CREATES         .settings.create_tables = true, .settings.create_columns = true

/* printf 1 | openssl dgst -sha256 -hmac s */
#define OF_1 "'0d42ca66c4d28025bd8c84c764b4bff33c8c7b66efad33b1edbee042baee2989'"
#define OF_2 "'d2cadb7f5030ef6962ff4b59d6e1555706b1d641436902b394db26ecba7ad4f0'"

static void a_text_a_number_and_each_item_get_their_hash(void **state)
{
    (void)state;
    PLAY("(a, b, c, d)", HASH("a, b, c"), .records = {"- {'a':'1','b':1,'c':null,'d':1}"},
         .rows = OF_1 "|" OF_1 "|NULL|1");
    PLAY("(a)", HASH("a"), .records = {"- {'a':[1,null,'2']}"},
         .rows = "'[" OF_1 ",null," OF_2 "]'");
    PLAY("(u)", HASH("$.u[*].e"), .records = {"- {'u':[{'E':1,'f':1}]}"},
         .rows = "'[{'E':" OF_1 ",'f':1}]'");
    PLAY("(u)", HASH("$.u.e"), .records = {"- {'u':'{\\'e\\':1}'}"}, .rows = "'{'e':" OF_1 "}'");
    PLAY("(u)", HASH("$.u.e"), .records = {"- {'u':[['e',1]]}"}, .rows = "'[['e'," OF_1 "]]'");
}

/* The first run ends for the missing table. */
static void a_repeated_run_hashes_nothing_twice(void **state)
{
    (void)state;
    PLAY(NULL, CREATES, HASH("a"), .records = {"- {'a':1}"}, .rows = OF_1);
}

static void a_hashed_field_is_a_text_without_the_schema_s_default(void **state)
{
    (void)state;
    PLAY(NULL, CREATES, HASH("d"), .records = {"- " TYPED(DAY_FIELD("d"), "{'d':1}")},
         .query = "SELECT d, type FROM t, pragma_table_info('t')", .rows = OF_1 "|'TEXT'");
}

static void an_exclusion_wins_over_a_hash(void **state)
{
    (void)state;
    PLAY("(a, u)", HASH("a, $.u.e, $.u.f"), SET(exclude, "a, $.u.e"),
         .records = {"- {'a':1,'u':{'e':1,'f':2}}"}, .rows = "NULL|'{'f':" OF_2 "}'");
}

static void a_delete_and_a_changed_key_find_a_hashed_key(void **state)
{
    (void)state;
    PLAY("(id TEXT PRIMARY KEY)", BY_KEY, HASH("id"),
         .records = {"{'id':1} {'id':1}", "{'id':2} {'id':2}", "{'id':1} -"}, .rows = OF_2);
    PLAY("(id TEXT PRIMARY KEY, a)", BY_KEY, HASH("id, a"),
         .records =
             {"{'id':1} " INSERT("{'id':1,'a':1}"),
              "{'id':1} " DELETE("{'id':1}") " __debezium.newkey={'id':2}",
              "{'id':2} " INSERT(
                  "{'id':2,'a':'__debezium_unavailable_value'}") " __debezium.oldkey={'id':1}"},
         .rows = OF_2 "|" OF_1);
}

static void a_key_without_fields_waits_for_its_own_entry(void **state)
{
    (void)state;
    PLAY("(id TEXT PRIMARY KEY, a)", HASH("id"), .records = {"1 {'a':1}"}, .rows = "",
         .refused = "output.table.hash = id, kafka_key");
    PLAY("(kafka_key, a)", HASH("a"), .records = {"1 {'a':1}"}, .rows = "",
         .refused = "output.table.hash = a, kafka_key");
    PLAY("(id TEXT PRIMARY KEY, a)", HASH("id, kafka_key"),
         .records = {"1 {'id':1}", "2 {'id':2}", "2 -"}, .rows = OF_1 "|NULL");
    PLAY("(a)", HASH("a"), .records = {"1 {'a':1}"}, .rows = OF_1);
    PLAY("(kafka_key, a)", HASH("a"), .records = {"'1' {'a':'1'}"}, .rows = "",
         .refused = "output.table.hash = a, kafka_key");
    PLAY("(kafka_key, a)", HASH("a, kafka_key"), .records = {"'1' {'a':'1'}"},
         .rows = OF_1 "|" OF_1);
}

static void a_clear_value_has_no_other_way_into_the_table(void **state)
{
    (void)state;
    PLAY("(u)", HASH("$.u.e"), .records = {"- {'u':'{\\'e\\':1'}"}, .rows = "",
         .refused = "leads into invalid JSON");
    PLAY("(e)", HASH("$.after.e"), .records = {"- " INSERT("{'e':1}")}, .rows = "",
         .refused = "output.table.hash has after.e");
    PLAY("(a_b)", HASH("a_b"), .settings.names = TABLE_NAMES_SNAKE, .records = {"- {'aB':1}"},
         .rows = "", .refused = "has a_b, but the topic");
    PLAY("(b)", HASH("b"), SET(rename, "a:b"), .records = {"- {'a':1}"}, .rows = "",
         .refused = "has b, but the topic");
    PLAY("(e, kafka_headers)", HASH("e"), .settings.headers = TABLE_HEADERS_STORE,
         .records = {"- {'e':1} E=1"}, .rows = OF_1 "|'{'E':" OF_1 "}'");
    PLAY("(u)", HASH("$.u.e # pii"), .records = {"- {'u':{'e':1}}"}, .rows = "",
         .refused = "write: $.u.e");
    PLAY("(kafka_key, a)", HASH("e"), .records = {"[{'e':1}] {'a':1}"}, .rows = "",
         .refused = "is in the keys");
    PLAY("(a, e, x)", HASH("e"), .is_one_by_one = true,
         .records = {"- {'op':'c','after':{'a':1,'e':1},'source':{'connector':'postgresql'}}",
                     "- {'op':'c','after':{'a':2,'x':2},'source':{'connector':'postgresql'}}"},
         .rows = "1|" OF_1 "|NULL", .refused = "and gained x");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_text_a_number_and_each_item_get_their_hash),
        cmocka_unit_test(a_repeated_run_hashes_nothing_twice),
        cmocka_unit_test(a_hashed_field_is_a_text_without_the_schema_s_default),
        cmocka_unit_test(an_exclusion_wins_over_a_hash),
        cmocka_unit_test(a_delete_and_a_changed_key_find_a_hashed_key),
        cmocka_unit_test(a_key_without_fields_waits_for_its_own_entry),
        cmocka_unit_test(a_clear_value_has_no_other_way_into_the_table),
    };

    return cmocka_run_group_tests(tests, started_setup, started_teardown);
}
