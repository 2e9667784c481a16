/* How an event's `source` is read. */
#include "table/change/change.h"

#include "event_case.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define EVENT(members) "{'op':'c','after':{},'source':{" members "}}"

/* The result is valid until the next call. */
static const struct change_source *source_of(struct event_reader *reader, const char *value)
{
    struct definition_input input = {.topic = "in"};
    struct range range = {0};
    const struct batch batch = {.definition.inputs = &input, .ranges = &range};
    const struct input_record record = {
        .key.size = -1, .value = event_bytes(mem_text(value)), .headers.size = -1};

    change_deinit(&reader->change);
    records_add(&reader->records, &record);
    change_read(&reader->change, &reader->schemas, &batch, &reader->records,
                reader->records.count - 1);
    free((void *)(uintptr_t)record.value.at);
    return change_source(&reader->change);
}

static void times_and_positions_are_numbers(void **state)
{
    static const struct {
        const char *value;
        int64_t time_ms, lsn, last_commit_lsn;
        struct log_position position;
    } CASES[] = {
        {EVENT("'ts_ms':5,'lsn':9,'sequence':'[\\'7\\',\\'9\\']'"), 5, 9, 7, {{5, 9}, 7}},
        {EVENT("'ts_ms':5,'lsn':9,'sequence':'[null,\\'9\\']'"), 5, 9, 0, {{5, 9}, 1}},
        {EVENT("'ts_ms':5,'pos':4,'file':'a.b.000012','sequence':null"), 5, 0, 0, {{5, 4}, 12}},
        {EVENT("'ts_ms':'5','lsn':'9'"), 5, 9, 0, {{5, 9}, 0}},
        {EVENT("'pos':'4','file':'a.2'"), 0, 0, 0, {{0, 4}, 2}},
        {EVENT("'lsn':'27:0a'"), 0, 27, 0, {{0, 0}, 0}},
        {EVENT("'ts_ms':5.5,'lsn':-9,'file':'a'"), 0, 0, 0, {{5, 0}, 0}},
        {EVENT("'ts_ms':999999999999999999999"), 0, 0, 0, {{INT64_MAX, 0}, 0}},
        {EVENT("'ts_ms':[1],'lsn':{'a':1},'sequence':7,'file':7"), 0, 0, 0, {{0, 0}, 0}},
        {"{'__source_ts_ms':5,'__ts_ms':6,'ts_ms':7,'__lsn':9,'__':1}", 5, 0, 0, {{5, 9}, 0}},
        {"{'op':'c','after':{'__lsn':9},'source':7}", 0, 0, 0, {{0, 0}, 0}},
        {"no JSON", 0, 0, 0, {{0, 0}, 0}},
    };
    struct event_reader reader = {0};

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        const struct change_source *source = source_of(&reader, CASES[i].value);

        assert_int_equal(source->time_ms, CASES[i].time_ms);
        assert_int_equal(source->lsn, CASES[i].lsn);
        assert_int_equal(source->last_commit_lsn, CASES[i].last_commit_lsn);
        assert_memory_equal(&source->position, &CASES[i].position, sizeof(source->position));
    }
    event_reader_deinit(&reader);
}

static void names_come_from_an_event_or_a_flattened_one(void **state)
{
    struct event_reader reader = {0};
    const struct change_source *source = source_of(
        &reader, EVENT("'connector':'mysql','name':'n','db':'d','schema':null,'table':'t'"));

    (void)state;
    assert_string_equal(source->prefix, "n");
    assert_string_equal(source->db, "d");
    assert_null(source->schema);
    assert_string_equal(source->table, "t");
    assert_int_equal(change_connector(&reader.change), CONNECTOR_MYSQL);

    source = source_of(&reader, "{'db':'d','__source_schema':'s','__table':'u'}");
    assert_null(source->db);
    assert_string_equal(source->schema, "s");
    assert_string_equal(source->table, "u");
    assert_int_equal(change_connector_name(&reader.change).size, -1);
    event_reader_deinit(&reader);
}

static void a_snapshots_row_has_no_position(void **state)
{
    static const char *const VALUES[] = {
        [SNAPSHOT_NONE] = EVENT("'lsn':9,'snapshot':'false'"),
        [SNAPSHOT_INCREMENTAL] = EVENT("'lsn':9,'snapshot':'incremental'"),
        [SNAPSHOT_FIRST] = EVENT("'lsn':9,'snapshot':'first_in_data_collection'"),
        [SNAPSHOT_LATER] = EVENT("'lsn':9,'snapshot':'last'"),
    };
    struct event_reader reader = {0};
    struct log_position position;

    (void)state;
    for (size_t i = 0; i < sizeof(VALUES) / sizeof(VALUES[0]); i++) {
        assert_int_equal(source_of(&reader, VALUES[i])->snapshot, i);
        assert_int_equal(change_position(&reader.change, &position), i == SNAPSHOT_NONE);
    }
    event_reader_deinit(&reader);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_and_positions_are_numbers),
        cmocka_unit_test(names_come_from_an_event_or_a_flattened_one),
        cmocka_unit_test(a_snapshots_row_has_no_position),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
