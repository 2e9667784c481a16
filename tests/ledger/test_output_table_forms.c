/* oncesink-debezium(7), "Change events". */
#include "support_ledger.h"
#include "support_scene.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MONGO      "{'before':null,'after':'{}','updateDescription':null,'op':'c'}"
#define CLOUD      "{'specversion':'1.0','iodebeziumop':'c','data':{'after':{'a':1}}}"
#define EXTENDED   "{'after':{'a':1},'source':{'connector':'mysql'},'op':'c','region':'north'}"
#define CANAL      "{'data':[{'a':'1'}],'isDdl':false,'pkNames':['id'],'type':'DELETE'}"
#define MAXWELL    "{'database':'d','table':'t','type':'delete','ts':1,'data':{'a':1}}"
#define GOLDENGATE "{'op_type':'D','op_ts':'2026','before':{'a':1}}"

#define TABLE "(id INTEGER PRIMARY KEY, a DEFAULT 0)"

static void a_copy_refuses_debeziums_other_forms(void **state)
{
    const struct table_settings copy = {.key = TABLE_KEY_KEY, .create_columns = true};

    (void)state;
    PLAY(TABLE, .settings = copy, .records = {"1 " MONGO}, .rows = "", .refused = "from MongoDB");
    PLAY(TABLE, .settings = copy, .records = {"1 " CLOUD}, .rows = "", .refused = "CloudEvents");
    PLAY(TABLE, .settings = copy, .records = {"1 " EXTENDED}, .rows = "",
         .refused = "more members");
}

static void a_copy_of_the_envelopes_is_refused(void **state)
{
    (void)state;
    PLAY("(id INTEGER PRIMARY KEY, after, op)", .settings.key = TABLE_KEY_KEY,
         .records = {"1 " MONGO}, .rows = "", .refused = "from MongoDB");
}

static void the_forms_of_other_tools_are_refused_by_name(void **state)
{
    (void)state;
    PLAY(TABLE, .records = {"1 " CANAL}, .rows = "", .refused = "Canal");
    PLAY(TABLE, .records = {"1 " MAXWELL}, .rows = "", .refused = "Maxwell");
    PLAY(TABLE, .records = {"1 " GOLDENGATE}, .rows = "", .refused = "GoldenGate");
    PLAY(TABLE, .records = {"1 {'data':{},'metadata':{'record-type':'data'}}"}, .rows = "",
         .refused = "DMS");
    PLAY(TABLE, .records = {"1 {'operationType':'delete','documentKey':{}}"}, .rows = "",
         .refused = "change streams");
    PLAY(TABLE, .records = {"1 {'eventName':'REMOVE','dynamodb':{}}"}, .rows = "",
         .refused = "DynamoDB");
    PLAY(TABLE, .records = {"1 {'data':{},'beforeData':null,'headers':{}}"}, .rows = "",
         .refused = "Qlik");
    PLAY(TABLE, .records = {"1 {'action':'I','schema':'s','table':'t','columns':[]}"}, .rows = "",
         .refused = "wal2json");
    PLAY("(data)", .settings.key = TABLE_KEY_KEY, .records = {"- " MAXWELL}, .rows = "",
         .refused = "Maxwell");
    PLAY("(id TEXT PRIMARY KEY, after)", .records = {"[1] {'after':null}"}, .rows = "",
         .refused = "CockroachDB");
}

static void a_log_of_events_and_an_ordinary_row_go_on(void **state)
{
    (void)state;
    PLAY("(data, type)", .settings.exclude = "database, table, ts", .records = {"1 " MAXWELL},
         .rows = "'{'a':1}'|'delete'");
    PLAY("(id INTEGER PRIMARY KEY, after, op, data)", .settings.key = TABLE_KEY_KEY,
         .records = {"1 {'after':null,'op':'x','data':2}"}, .rows = "1|NULL|'x'|2");
}

/* The first record's names are kept for row_match_usual. */
static void a_record_that_only_resembles_the_first_one_is_looked_at_anew(void **state)
{
    (void)state;
    PLAY("(a, b)",
         .records = {"1 {'a':1,'b':2}", "2 {'b':3,'a':4}", "3 {'a':5,'b':6}", "4 {'a':7}"},
         .rows = "1|2; 4|3; 5|6; 7|NULL");
    PLAY("(a, ab)", .records = {"1 {'ab':1}", "2 {'a':2}"}, .rows = "NULL|1; 2|NULL");
    PLAY("(a, b)", .records = {"1 {'a':1,'a':1,'b':3}", "2 {'a':4,'a':5,'b':6}"}, .rows = "1|3",
         .refused = "a: the field comes twice");
    PLAY(TABLE, .settings = {.key = TABLE_KEY_KEY, .exclude = "after, source, op, region"},
         .records = {"1 {'after':1,'source':2,'op':3,'region':4}", "2 " EXTENDED}, .rows = "1|0",
         .refused = "more members");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_refuses_debeziums_other_forms),
        cmocka_unit_test(a_copy_of_the_envelopes_is_refused),
        cmocka_unit_test(the_forms_of_other_tools_are_refused_by_name),
        cmocka_unit_test(a_log_of_events_and_an_ordinary_row_go_on),
        cmocka_unit_test(a_record_that_only_resembles_the_first_one_is_looked_at_anew),
    };

    return cmocka_run_group_tests(tests, started_setup, started_teardown);
}
