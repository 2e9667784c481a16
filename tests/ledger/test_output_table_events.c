/* Change events that have only a stand-in for the truth, and those that come in another order than
 * they happened. */
#include "support_scene.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define LARGE "'__debezium_unavailable_value'"
#define DOCS  "(id INT PRIMARY KEY, n, body TEXT)"

/* An event of PostgreSQL's connector, with its position in the log. */
#define AT(lsn, op, old, row)                                                                      \
    "{'op':'" op "','before':" old ",'after':" row                                                 \
    ",'source':{'connector':'postgresql','ts_ms':5,'lsn':" #lsn "}}"

/* ---- repeated events ---- */

#define CHANGED(lsn) "1 " AT(lsn, "u", "null", "{'n':2,'body':" LARGE "}")
#define DELETED(lsn) "1 " AT(lsn, "d", "{}", "null")
#define FIRST_ROW    .before = "INSERT INTO t VALUES (1, 1, 'long')"

static void a_repeated_update_of_a_deleted_row_is_left_out(void **state)
{
    (void)state;
    PLAY(DOCS, FIRST_ROW, .records = {CHANGED(20), DELETED(30), CHANGED(20), DELETED(30)},
         .rows = "");
    PLAY(DOCS, FIRST_ROW, .records = {CHANGED(20), DELETED(30), CHANGED(40)}, .rows = "",
         .refused = "no old row");
    PLAY(DOCS, .is_one_batch = true, .records = {CHANGED(20), DELETED(30), "1 -"}, .rows = "");
    PLAY(DOCS, .is_one_batch = true, .records = {CHANGED(20), "1 " TYPED("", "null")}, .rows = "");
    PLAY(DOCS, .is_one_batch = true,
         .records = {CHANGED(20), "1 {'n':3,'body':'b','payload':null}"}, .rows = "1|3|'b'",
         .refused = "no old row");
    PLAY(DOCS, .records = {"1 -", CHANGED(20), "2 -"}, .rows = "", .refused = "no old row");
}

/* `commit`: the end of the transaction before the event's own. */
#define IN(ms, commit, lsn, op, old, row)                                                          \
    "{'op':'" op "','before':" old ",'after':" row ",'source':{'connector':'postgresql',"          \
    "'ts_ms':" #ms ",'sequence':'[\\'" #commit "\\',\\'" #lsn "\\']','lsn':" #lsn "}}"
#define CHANGED_IN(ms, commit, lsn) "1 " IN(ms, commit, lsn, "u", "null", "{'body':" LARGE "}")
#define OTHER_DELETED               "2 " IN(5, 10, 30, "d", "{}", "null")

static void an_update_of_a_later_transaction_is_no_repeat(void **state)
{
    (void)state;
    PLAY(DOCS, .records = {OTHER_DELETED, CHANGED_IN(5, 35, 20)}, .rows = "",
         .refused = "no old row");
    PLAY(DOCS, .records = {OTHER_DELETED, CHANGED_IN(4, 35, 20)}, .rows = "",
         .refused = "no old row");
    /* The source was restored, and its log begins again. */
    PLAY(DOCS, .records = {OTHER_DELETED, CHANGED_IN(6, 2, 3)}, .rows = "",
         .refused = "no old row");
    PLAY(DOCS, .records = {OTHER_DELETED, CHANGED_IN(5, 10, 20), CHANGED_IN(5, 4, 8)}, .rows = "");
}

#define ADDED(lsn) "- " IN(5, 10, lsn, "c", "null", "{'n':" #lsn "}")
#define RUN(id)    " __debezium.context.runId=" id
#define IN_FILE(file, pos, snapshot)                                                               \
    "- {'op':'c','after':{'n':" #pos "},'source':{'ts_ms':5,'file':'bin." file "','pos':" #pos     \
    ",'snapshot':'" snapshot "'}}"
#define KEYLESS "(n)", .settings.key = TABLE_KEY_KEY, .has_partitions = true
#define REPEATS .warnings = {"seems to repeat events"}

static void repeated_events_without_a_key_are_warned_of(void **state)
{
    (void)state;
    PLAY(KEYLESS, .records = {ADDED(20), ADDED(30), ADDED(20), ADDED(30)}, .rows = "20; 20; 30; 30",
         REPEATS);
    PLAY(KEYLESS, .records = {ADDED(20) RUN("a"), ADDED(20) RUN("b")}, .rows = "20; 20", REPEATS);
    PLAY(KEYLESS, .records = {ADDED(20) RUN("b") " @1", ADDED(15) RUN("a"), ADDED(20) RUN("a")},
         .rows = "15; 20; 20", REPEATS);
    PLAY(KEYLESS, .records = {IN_FILE("01", 9, "false"), IN_FILE("01", 4, "false")}, .rows = "4; 9",
         REPEATS);
}

static void events_without_a_key_that_come_once_get_no_warning(void **state)
{
    (void)state;
    /* The rows of one COPY share a position. */
    PLAY(KEYLESS, .records = {ADDED(20) RUN("a"), ADDED(20) RUN("a"), ADDED(30) RUN("b")},
         .rows = "20; 20; 30");
    PLAY(KEYLESS, .records = {ADDED(30) RUN("b") " @1", ADDED(15) RUN("a"), ADDED(20) RUN("a")},
         .rows = "15; 20; 30");
    PLAY(KEYLESS, .records = {ADDED(30), "- " IN(4, 35, 20, "c", "null", "{'n':20}")},
         .rows = "20; 30");
    PLAY(KEYLESS,
         .records = {IN_FILE("01", 9, "false"), IN_FILE("02", 4, "false"),
                     IN_FILE("01", 2, "incremental")},
         .rows = "2; 4; 9");
    PLAY(KEYLESS,
         .records = {ADDED(20) RUN("a") " __debezium.context.connectorLogicalName=north",
                     ADDED(20) RUN("b") " __debezium.context.connectorLogicalName=south"},
         .rows = "20; 20");
}

#define GOES(old, new) "{'id':" #old "} " DELETE("{}") " __debezium.newkey={'id':" #new "}"
#define COMES(old, new)                                                                            \
    "{'id':" #new "} " INSERT("{'body':" LARGE "}") " __debezium.oldkey={'id':" #old "}"
#define COMES_AT(lsn)                                                                              \
    "{'id':2} " AT(lsn, "c", "null", "{'n':1,'body':" LARGE "}") " __debezium.oldkey={'id':1}"

static void a_repeated_change_of_a_key_is_refused(void **state)
{
    (void)state;
    PLAY(DOCS, FIRST_ROW,
         .records = {GOES(1, 2), COMES_AT(20), "{'id':2} " AT(30, "d", "{}", "null"), GOES(1, 2),
                     COMES_AT(20)},
         .rows = "", .refused = "has repeated a change of a primary key");
}

/* ---- stand-ins ---- */

#define TEN          "1,2,3,4,5,6,7,8,9,10"
#define SIXTY        TEN "," TEN "," TEN "," TEN "," TEN "," TEN
#define HALF         SIXTY "," SIXTY "," SIXTY "," SIXTY "," SIXTY
#define LONG_LIST    "[" HALF "," HALF "]"
#define ERASES       .query = "SELECT length(v) FROM t", .rows = "1261", .refused = "would erase"
#define V_LIST(item) "'fields':[{'field':'v','type':'array','items':" item "}]"
#define LIST_IN(image, item)  "{'type':'struct','field':'" image "'," V_LIST(item) "}"
#define LIST_OF(item)         LIST_IN("after", item)
#define WITH_LIST(op, old, v) "1 " TYPED(LIST_OF("{'type':'float'}"), AT(1, op, old, "{'v':" v "}"))
#define LISTS                 "(id INT PRIMARY KEY, v)"

static void a_null_that_may_stand_for_a_large_value_is_refused(void **state)
{
    (void)state;
    PLAY(LISTS, .records = {WITH_LIST("c", "null", LONG_LIST), WITH_LIST("u", "null", "null")},
         ERASES);
    PLAY(LISTS, .records = {WITH_LIST("c", "null", LONG_LIST), WITH_LIST("u", "{'v':[1]}", "null")},
         .rows = "1|NULL");
    /* The update has changed a column of the index that REPLICA IDENTITY names. */
    PLAY(LISTS,
         .records = {WITH_LIST("c", "null", LONG_LIST), WITH_LIST("u", "{'u':1,'v':null}", "null")},
         ERASES);
    PLAY(LISTS, .records = {WITH_LIST("c", "null", "[" HALF "]"), WITH_LIST("u", "null", "null")},
         .rows = "1|NULL");
    /* An unchanged integer[] would be a placeholder. */
    PLAY(LISTS,
         .records = {WITH_LIST("c", "null", LONG_LIST),
                     "1 " TYPED(LIST_OF("{'type':'int32'}"), AT(1, "u", "null", "{'v':null}"))},
         .rows = "1|NULL");
    /* The insert of this change of a key is in another partition, so the row isn't moved. */
    PLAY(LISTS, .has_partitions = true,
         .records = {WITH_LIST("c", "null", LONG_LIST),
                     "1 " TYPED(
                         LIST_IN("before", "{'type':'float'}"),
                         AT(2, "d", "{'id':1,'v':null}", "null")) " __debezium.newkey={'id':2}"},
         ERASES);
}

/* The placeholder's character codes, each as a decimal in base64. */
#define LARGE_DECIMALS                                                                             \
    "['JRw=','JRw=','JxA=','J3Q=','Jkg=','J3Q=','L6g=','KQQ=','LbQ=','KpQ=','JRw=','LbQ=','Kvg='," \
    "'JeQ=','Lhg=','JeQ=','KQQ=','KjA=','JeQ=','Jkg=','KjA=','J3Q=','JRw=','Lhg=','JeQ=','KjA=','" \
    "LbQ=','J3Q=']"

static void an_array_of_decimals_has_a_placeholder_too(void **state)
{
    (void)state;
    PLAY(LISTS, .before = "INSERT INTO t VALUES (1, 'kept')",
         .records = {"1 " TYPED(LIST_OF(CENTS_FIELD("")),
                                UPDATE("null", "{'v':" LARGE_DECIMALS "}"))},
         .rows = "1|'kept'");
}

#define WIDE "(id INT, day INT, PRIMARY KEY (id, day))", .before = "INSERT INTO t VALUES (1, 7)"

static void a_key_column_whose_old_value_is_unknown_is_refused(void **state)
{
    (void)state;
    /* Another old value shows that this zero is true. */
    PLAY("(id INT, day INT, n, PRIMARY KEY (id, day))", .before = "INSERT INTO t VALUES (1, 0, 5)",
         .records = {"{'id':1} " AT(1, "d", "{'id':1,'day':0,'n':5}", "null")}, .rows = "");
    PLAY(WIDE, .records = {"{'id':1} " AT(1, "d", "{'id':1,'day':0}", "null")}, .rows = "1|7",
         .refused = "day: a column of the table's key that the record's key lacks");
    PLAY(WIDE, .settings.key = TABLE_KEY_VALUE,
         .records = {"{'id':1} " AT(1, "u", "null", "{'id':1,'day':8}")}, .rows = "1|7",
         .refused = "REPLICA IDENTITY FULL");
    PLAY(WIDE, .records = {"{'id':1} " AT(1, "d", "{'id':1,'day':7}", "null")}, .rows = "");
}

static void an_update_after_the_key_has_lost_a_column_is_refused(void **state)
{
    (void)state;
    PLAY(WIDE, .settings.key = TABLE_KEY_KEY,
         .records = {"{'id':1,'day':7} " AT(1, "c", "null", "{'id':1,'day':7}"),
                     "{'id':1} " AT(2, "u", "null", "{'id':1,'day':8}")},
         .rows = "1|7", .refused = "day: a column of the table's key that the record's key lacks");
    /* With REPLICA IDENTITY FULL this zero is true. */
    PLAY(WIDE, .settings.key = TABLE_KEY_KEY,
         .records = {"{'id':2,'day':0} " AT(1, "c", "null", "{'id':2,'day':0}"),
                     "{'id':2} " AT(2, "u", "{'id':2,'day':0}", "{'id':2,'day':8}")},
         .rows = "1|7; 2|8");
}

#define DELETE_OF(id, n) "{'id':" #id "} " AT(1, "d", "{'id':" #id ",'n':" #n "}", "null")

static void a_delete_whose_key_may_be_made_up_is_warned_of(void **state)
{
    (void)state;
    PLAY(DOCS, FIRST_ROW, .records = {DELETE_OF(0, 1), DELETE_OF(0, 2)}, .rows = "1|1|'long'",
         .warnings = {"REPLICA IDENTITY USING INDEX"});
    PLAY("(id TEXT PRIMARY KEY, n)",
         .records = {"{'id':{'scale':0,'value':'AA=='}} " AT(1, "d", "{'n':1}", "null")},
         .rows = "", .warnings = {"REPLICA IDENTITY USING INDEX"});
    PLAY(DOCS, FIRST_ROW, .records = {DELETE_OF(0, 0), DELETE_OF(0, null), DELETE_OF(1, 1)},
         .rows = "");
}

#define OF(table, op, row)                                                                         \
    "{'op':'" op "','after':" row ",'source':{'connector':'postgresql','table':'" table "'}}"

static void a_truncate_of_one_of_several_source_tables_is_refused(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY)",
         .records = {"1 " OF("north", "c", "{}"), "2 " OF("south", "c", "{}"),
                     "- " OF("north", "t", "null")},
         .rows = "1; 2", .refused = "several source tables");
    PLAY("(id INT PRIMARY KEY)",
         .records = {"1 " OF("north", "c", "{}"), "- " OF("south", "t", "null")}, .rows = "1",
         .refused = "several source tables");
    PLAY("(id INT PRIMARY KEY)",
         .records = {"1 " OF("north", "c", "{}"), "- " OF("north", "t", "null")}, .rows = "");
}

#define FROM(db, ms, op, old, row)                                                                 \
    "{'op':'" op "','before':" old ",'after':" row ",'source':{'connector':'postgresql','db':'" db \
    "','table':'t','ts_ms':" #ms ",'lsn':1}}"

static void a_later_delete_of_another_source_makes_no_update_a_repeat(void **state)
{
    (void)state;
    PLAY(DOCS,
         .records = {"2 " FROM("north", 8, "c", "null", "{'n':1,'body':'a'}"),
                     "2 " FROM("north", 9, "d", "{}", "null"),
                     "1 " FROM("south", 5, "u", "null", "{'n':2,'body':" LARGE "}")},
         .rows = "", .refused = "no old row");
}

static void a_part_of_the_sources_name_that_comes_later_is_no_second_source(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY)",
         .records = {"1 " OF("t", "c", "{}"), "- " FROM("north", 9, "t", "null", "null")},
         .rows = "");
}

/* ---- changes of a key ---- */

static void only_the_insert_with_its_new_key_lets_a_delete_move_its_row(void **state)
{
    (void)state;
    PLAY(DOCS, FIRST_ROW, .has_partitions = true, .is_one_batch = true,
         .records = {GOES(1, 2), "{'id':1} " INSERT("{'body':'new'}"), GOES(1, 3),
                     COMES(1, 3) " @1"},
         .rows = "3|NULL|'new'");
}

#define OF_SHARD(id) "{'id':" #id ",'__dbz__physicalTableIdentifier':'a'} "

static void the_halves_of_a_routed_table_find_each_other(void **state)
{
    (void)state;
    PLAY("(id INT, body, __dbz__physicalTableIdentifier TEXT, PRIMARY KEY (id, "
         "__dbz__physicalTableIdentifier))",
         .before = "INSERT INTO t VALUES (1, 'long', 'a')", .has_partitions = true,
         .is_one_batch = true,
         .records = {OF_SHARD(1) DELETE("{}") " __debezium.newkey={'id':2}",
                     OF_SHARD(2) INSERT("{'body':" LARGE "}") " __debezium.oldkey={'id':1} @1"},
         .rows = "2|'long'|'a'");
}

static void with_soft_deletes_a_changed_key_keeps_its_own_large_value(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, body, kafka_deleted)",
         .before = "INSERT INTO t VALUES (1, 'one', 0), (2, 'two', 0), (3, 'dead', 1)",
         .records = {GOES(1, 4), COMES(1, 4), GOES(2, 3), "{'id':2} - __debezium.newkey={'id':3}",
                     COMES(2, 3)},
         .rows = "1|'one'|1; 2|'two'|1; 3|'two'|0; 4|'one'|0");
}

#define WITH_DEAD_ROW .before = "INSERT INTO t VALUES (1, 'one', 0), (2, 'dead', 1)"

static void a_changed_key_whose_row_was_not_moved_gets_no_dead_rows_value(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, body UNIQUE, kafka_deleted)", WITH_DEAD_ROW,
         .records = {GOES(1, 2), COMES(1, 2)}, .rows = "1|'one'|1; 2|'dead'|1",
         .refused = "no old row");
    PLAY("(id INT PRIMARY KEY, body, kafka_deleted)", WITH_DEAD_ROW, .has_partitions = true,
         .is_one_by_one = true, .records = {GOES(1, 2), COMES(1, 2) " @1"},
         .rows = "1|'one'|1; 2|'dead'|1", .refused = "no old row");
    PLAY("(id INT PRIMARY KEY, body, kafka_deleted)", WITH_DEAD_ROW, .has_partitions = true,
         .is_one_batch = true, .records = {GOES(1, 2), COMES(1, 2) " @1"},
         .rows = "1|'one'|1; 2|'one'|0");
}

/* ---- retries ---- */

#define VERSION .settings.version = (char *)"v"

static void a_retried_delete_that_cannot_spare_newer_rows_is_refused(void **state)
{
    (void)state;
    PLAY(DOCS, FIRST_ROW, .is_retry = true, .records = {"- " TRUNCATE}, .rows = "1|1|'long'",
         .refused = "truncate: it isn't retried");
    PLAY("(id INT PRIMARY KEY, kafka_offset INT)", .before = "INSERT INTO t VALUES (1, 5), (2, 20)",
         .is_retry = true, .records = {"- " TRUNCATE}, .rows = "2|20");
    PLAY("(id INT PRIMARY KEY, v INT)", VERSION, .before = "INSERT INTO t VALUES (1, 2)",
         .is_retry = true, .records = {"1 -"}, .rows = "1|2",
         .refused = "delete: it isn't retried");
}

static void a_retried_version_revives_no_row_that_was_deleted_later(void **state)
{
    (void)state;
    PLAY("(id INT PRIMARY KEY, v INT, kafka_deleted INT, kafka_offset INT)", VERSION,
         .before = "INSERT INTO t VALUES (1, 1, 1, 20), (2, 1, 1, 5), (3, 1, 0, 20), (4, 2, 0, 20)",
         .is_retry = true, .records = {"1 {'v':2}", "2 {'v':2}", "3 {'v':2}", "4 {'v':2}"},
         .rows = "1|1|1|20; 2|2|0|11; 3|2|0|12; 4|2|0|20");
}

#define TIMED "(id INT PRIMARY KEY, body, kafka_deleted INT, kafka_timestamp INT)"

/* `rows`: the table's, with the milliseconds by which they are newer than the records. */
static void retry_in_one_millisecond(const char *rows, struct scene scene)
{
    char *before = mem_print("INSERT INTO t VALUES %s; UPDATE t SET kafka_timestamp = "
                             "kafka_timestamp + %lld",
                             rows, (long long)SQL_TIME_MS);

    scene.table = TIMED;
    scene.before = before;
    scene.query = "SELECT id, body, kafka_deleted FROM t";
    scene.is_retry = scene.is_one_batch = scene.is_one_millisecond = true;
    scene_play(&scene, __FILE__, __LINE__);
    free(before);
}

static void a_retry_replaces_a_row_of_its_millisecond_only_if_it_has_written_it(void **state)
{
    (void)state;
    retry_in_one_millisecond(
        "(1, 'v3', 0, 0), (2, 'v0', 0, -1)",
        (struct scene){.records = {"1 {'body':'v1'}", "2 {'body':'v1'}", "3 {'body':'v1'}",
                                   "1 {'body':'v2'}", "2 {'body':'v2'}", "3 -", "1 -"},
                       .rows = "1|'v3'|0; 2|'v2'|0; 3|'v1'|1"});
}

static void a_retried_change_of_a_key_leaves_the_new_row_alive(void **state)
{
    (void)state;
    retry_in_one_millisecond(
        "(1, 'one', 0, -1)",
        (struct scene){.records = {GOES(1, 2), COMES(1, 2)}, .rows = "1|'one'|1; 2|'one'|0"});
}

static void a_retried_change_of_a_key_spares_a_row_that_was_deleted_later(void **state)
{
    (void)state;
    retry_in_one_millisecond(
        "(1, 'one', 0, -1), (2, 'later', 1, 1), (3, 'three', 0, -1), (4, 'later', 1, 0)",
        (struct scene){.records = {GOES(1, 2), COMES(1, 2), GOES(3, 4), COMES(3, 4)},
                       .rows = "1|'one'|1; 2|'later'|1; 3|'three'|1; 4|'later'|1"});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_repeated_update_of_a_deleted_row_is_left_out),
        cmocka_unit_test(an_update_of_a_later_transaction_is_no_repeat),
        cmocka_unit_test(repeated_events_without_a_key_are_warned_of),
        cmocka_unit_test(events_without_a_key_that_come_once_get_no_warning),
        cmocka_unit_test(a_repeated_change_of_a_key_is_refused),
        cmocka_unit_test(a_null_that_may_stand_for_a_large_value_is_refused),
        cmocka_unit_test(an_array_of_decimals_has_a_placeholder_too),
        cmocka_unit_test(a_key_column_whose_old_value_is_unknown_is_refused),
        cmocka_unit_test(an_update_after_the_key_has_lost_a_column_is_refused),
        cmocka_unit_test(a_delete_whose_key_may_be_made_up_is_warned_of),
        cmocka_unit_test(a_truncate_of_one_of_several_source_tables_is_refused),
        cmocka_unit_test(a_later_delete_of_another_source_makes_no_update_a_repeat),
        cmocka_unit_test(a_part_of_the_sources_name_that_comes_later_is_no_second_source),
        cmocka_unit_test(only_the_insert_with_its_new_key_lets_a_delete_move_its_row),
        cmocka_unit_test(the_halves_of_a_routed_table_find_each_other),
        cmocka_unit_test(with_soft_deletes_a_changed_key_keeps_its_own_large_value),
        cmocka_unit_test(a_changed_key_whose_row_was_not_moved_gets_no_dead_rows_value),
        cmocka_unit_test(a_retried_delete_that_cannot_spare_newer_rows_is_refused),
        cmocka_unit_test(a_retried_version_revives_no_row_that_was_deleted_later),
        cmocka_unit_test(a_retry_replaces_a_row_of_its_millisecond_only_if_it_has_written_it),
        cmocka_unit_test(a_retried_change_of_a_key_leaves_the_new_row_alive),
        cmocka_unit_test(a_retried_change_of_a_key_spares_a_row_that_was_deleted_later),
    };

    return cmocka_run_group_tests(tests, started_setup, started_teardown);
}
