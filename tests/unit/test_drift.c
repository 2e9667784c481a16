/* What change events tell of their source table, and the signs of drift. */
#include "event_case.h"

#include "table/target/drift.h"

#define V_INT               FIELD("v", "int32", "")
#define V_BIG               FIELD("v", "int64", "")
#define SNAPSHOT(mark, lsn) "'table':'t','snapshot':'" mark "','lsn':" #lsn

static struct event_reader reader;
static struct drift drift;

static int teardown(void **state)
{
    (void)state;
    drift_deinit(&drift);
    event_reader_deinit(&reader);
    return 0;
}

/* The event's signs, each up to its first full stop. Afterwards the job is as if restarted. */
static const char *signs_of(struct event_case event)
{
    static char text[1024];
    char *json;

    text[0] = '\0';
    drift_observe(&drift, event_read(&reader, event), NULL);
    for (size_t i = 0; i < drift.signs.count; i++) {
        snprintf(text + strlen(text), sizeof(text) - strlen(text), "%.*s.",
                 (int)strcspn(drift.signs.items[i], "."), drift.signs.items[i]);
    }
    if (drift.has_changed) {
        json = source_table_write(&drift.source);
        drift_reset(&drift, json);
        free(json);
    }
    return text;
}

#define assert_signs(expected, ...)                                                                \
    assert_string_equal(signs_of((struct event_case){__VA_ARGS__}), expected)

static void a_new_field_is_a_sign_if_older_rows_have_a_value_for_it(void **state)
{
    (void)state;
    assert_signs("", .fields = V_INT, .time_ms = 1);
    assert_signs("", .fields = V_INT "," FIELD("a", "int32", ",'default':null"), .time_ms = 2);
    assert_signs("new fields are required, or have a default: b, c.fields are gone: a.",
                 .fields = V_INT "," FIELD("b", "int32", ",'default':0") "," FIELD(
                     "c", "int32", ",'optional':false"),
                 .time_ms = 3);
}

static void another_type_is_a_sign_and_a_new_label_is_none(void **state)
{
    const char *sign = "fields have another type than before: v.";

    (void)state;
    assert_signs("", .fields = FIELD("v", "bytes", DECIMAL(6, 2)), .time_ms = 1);
    assert_signs(sign, .fields = FIELD("v", "bytes", DECIMAL(6, 1)), .time_ms = 2);
    assert_signs(sign, .fields = FIELD("v", "string", ENUM("a,b")), .time_ms = 3);
    assert_signs("", .fields = FIELD("v", "string", ENUM("a,c,b")), .time_ms = 4);
    assert_int_equal(drift.source.fields[0].old_kind, FIELD_DECIMAL);
    assert_signs(sign, .fields = FIELD("v", "string", ENUM("ab,c,b")), .time_ms = 5);
}

static void a_widening_and_a_dropped_field_are_no_signs(void **state)
{
    (void)state;
    assert_signs("", .fields = V_INT "," FIELD("a", "bytes", DECIMAL(6, 2)), .time_ms = 1);
    assert_signs("", .fields = V_BIG "," FIELD("a", "bytes", DECIMAL(9, 4)), .time_ms = 2);
    assert_int_equal(drift.source.fields[0].old_kind, FIELD_INT32);
    assert_signs("", .fields = V_BIG, .time_ms = 3);
}

static void a_key_is_the_same_in_any_order(void **state)
{
    (void)state;
    assert_signs("", .fields = V_INT, .time_ms = 1);
    assert_signs("the key has other fields than before: id, v.", .fields = V_INT,
                 .key = "{'id':1,'v':1}", .time_ms = 2);
    assert_signs("", .fields = V_INT, .key = "{'v':1,'id':1}", .time_ms = 3);
    assert_true(drift.source.fields[0].has_joined_key);
    assert_signs("the key has other fields than before: none.", .fields = V_INT, .key = "null",
                 .time_ms = 4);
}

/* Both events are of one transaction, and so have one time. */
static void repeated_events_change_nothing_and_a_later_way_back_does(void **state)
{
    const char *sign = "fields have another type than before: v.";

    (void)state;
    for (int turn = 0; turn < 2; turn++) {
        assert_signs("", .fields = V_INT, .time_ms = 5, .source = "'lsn':1", .offset = 2 * turn);
        assert_signs(turn == 0 ? sign : "", .fields = FIELD("v", "string", ""), .time_ms = 5,
                     .source = "'lsn':2", .offset = 2 * turn + 1);
    }
    assert_signs("", .fields = V_INT, .time_ms = 4, .source = "'lsn':9");
    assert_int_equal(drift.source.fields[0].kind, FIELD_TEXT);
    assert_signs(sign, .fields = V_INT, .time_ms = 6, .source = "'lsn':3");
}

static void each_full_snapshot_after_the_first_is_one_sign(void **state)
{
    const char *sign = "a full snapshot begins again.";

    (void)state;
    assert_signs("", .fields = V_INT, .time_ms = 2, .source = SNAPSHOT("true", 7));
    assert_signs("", .fields = V_INT, .time_ms = 1, .source = SNAPSHOT("first", 7));
    assert_signs("", .fields = V_INT, .time_ms = 3, .source = SNAPSHOT("last", 7));
    assert_signs("", .fields = V_INT, .time_ms = 4, .source = SNAPSHOT("incremental", 8));
    assert_signs(sign, .fields = V_INT, .time_ms = 5, .source = SNAPSHOT("last", 9));
    assert_signs(sign, .fields = V_INT, .time_ms = 6, .source = SNAPSHOT("first", 9));
    assert_signs("", .fields = V_INT, .time_ms = 7, .source = SNAPSHOT("true", 9));
    assert_signs("", .fields = V_INT, .time_ms = 3, .source = SNAPSHOT("last", 7));
}

static void events_without_a_schema_tell_the_names(void **state)
{
    (void)state;
    assert_signs("", .row = "{'id':1,'v':null}", .time_ms = 1);
    assert_false(drift.source.has_schema);
    assert_signs("fields are gone: v.", .row = "{'id':1,'w':1}", .time_ms = 2);
}

static void another_table_in_the_topic_is_noted_and_not_followed(void **state)
{
    (void)state;
    assert_signs("", .fields = V_INT, .time_ms = 1);
    assert_false(drift.source.has_several_sources);
    assert_signs("a second source table appears, or the first has another name now.",
                 .fields = V_BIG, .time_ms = 2, .source = "'table':'u'");
    assert_signs("", .fields = V_BIG, .time_ms = 3, .source = "'table':'u'");
    assert_true(drift.source.has_several_sources);
    assert_string_equal(drift.source.table, "t");
}

#define ROUTED(table, ms)                                                                          \
    .key = "{'id':1,'" CHANGE_ROUTER_FIELD "':'" table "'}", .source = "'table':'" table "'",      \
    .time_ms = (ms)
#define W_INT FIELD("w", "int32", "")

static void behind_a_router_only_a_different_table_is_a_sign(void **state)
{
    (void)state;
    assert_signs("", .fields = V_INT, ROUTED("t", 1));
    assert_signs("", .fields = V_BIG, ROUTED("shard", 2));
    assert_signs("", .fields = V_INT "," W_INT, ROUTED("shard", 3));
    assert_signs("the source tables t and u have different fields.", .fields = W_INT,
                 ROUTED("u", 4));
    assert_signs("", .fields = V_INT, ROUTED("t", 5));
    assert_signs("", .fields = W_INT, ROUTED("u", 6));
}

static void masked_and_truncated_fields_are_noted(void **state)
{
    (void)state;
    assert_signs("", .fields = V_INT
                     "," FIELD("a", "string", ",'parameters':{'masked':'true'}") "," FIELD(
                         "b", "string", ",'parameters':{'truncateLength':'3'}"));
    assert_false(drift.source.fields[0].is_masked);
    assert_true(drift.source.fields[1].is_masked);
    assert_true(drift.source.fields[2].is_masked);
}

#define IN_DB(db, ms, more)                                                                        \
    .fields = V_INT, .time_ms = (ms), .source = "'table':'t','db':'" db "','lsn':" #ms more
#define SECOND "a second source table appears, or the first has another name now."

static void a_renamed_database_is_followed_until_its_old_name_comes_back(void **state)
{
    (void)state;
    assert_signs("", IN_DB("a", 1, ""));
    assert_signs("the database a has the name b now.", IN_DB("b", 5, ""));
    assert_signs("", IN_DB("a", 2, ""));
    assert_signs("", IN_DB("b", 6, ""));
    assert_false(drift.source.has_several_sources);
    assert_signs(SECOND, IN_DB("a", 7, ""));
}

static void another_connector_or_a_snapshot_is_no_renamed_database(void **state)
{
    (void)state;
    assert_signs("", IN_DB("a", 1, ",'name':'north'"));
    assert_signs(SECOND, IN_DB("b", 2, ",'name':'south'"));
    drift_reset(&drift, NULL);
    assert_signs("", IN_DB("a", 1, ""));
    assert_signs(SECOND, IN_DB("b", 2, ",'snapshot':'true'"));
}

static struct source_table source_of(const char *text)
{
    char *json = field_case_json(text);
    struct source_table source;

    assert_true(source_table_read(json, &source));
    free(json);
    return source;
}

static void a_merge_has_the_later_fields_and_the_later_snapshot(void **state)
{
    static const char *const TEXTS[] = {
        "{'db':'a','table':'t','since':[1,9],'snapshot':[7,0],'fields':[{'name':'old'}]}",
        "{'db':'b','old_db':'a','table':'t','since':[2,0],'snapshot':[1,0],'fields':[{'name':'new'}"
        "]}"};

    (void)state;
    for (size_t first = 0; first < 2; first++) {
        struct source_table source = source_of(TEXTS[first]);
        struct source_table other = source_of(TEXTS[1 - first]);

        source_table_merge(&source, &other);
        assert_string_equal(source.fields[0].name, "new");
        assert_int_equal(source.snapshot.time_ms, 7);
        assert_false(source.has_several_sources);
        other = source_of("{'table':'u','fields':[]}");
        source_table_merge(&source, &other);
        assert_true(source.has_several_sources);
        source_table_deinit(&source);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_new_field_is_a_sign_if_older_rows_have_a_value_for_it,
                                  teardown),
        cmocka_unit_test_teardown(another_type_is_a_sign_and_a_new_label_is_none, teardown),
        cmocka_unit_test_teardown(a_widening_and_a_dropped_field_are_no_signs, teardown),
        cmocka_unit_test_teardown(a_key_is_the_same_in_any_order, teardown),
        cmocka_unit_test_teardown(repeated_events_change_nothing_and_a_later_way_back_does,
                                  teardown),
        cmocka_unit_test_teardown(each_full_snapshot_after_the_first_is_one_sign, teardown),
        cmocka_unit_test_teardown(events_without_a_schema_tell_the_names, teardown),
        cmocka_unit_test_teardown(another_table_in_the_topic_is_noted_and_not_followed, teardown),
        cmocka_unit_test_teardown(behind_a_router_only_a_different_table_is_a_sign, teardown),
        cmocka_unit_test_teardown(a_renamed_database_is_followed_until_its_old_name_comes_back,
                                  teardown),
        cmocka_unit_test_teardown(another_connector_or_a_snapshot_is_no_renamed_database, teardown),
        cmocka_unit_test_teardown(masked_and_truncated_fields_are_noted, teardown),
        cmocka_unit_test_teardown(a_merge_has_the_later_fields_and_the_later_snapshot, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
