/* What becomes of a retried record, when its partition has one other event. */
#include "table/row/later_events.h"

#include "support_stderr.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define TABLE                                                                                      \
    "{\"name\":\"t\",\"database\":true,\"keys\":[{\"columns\":[\"id\"],\"primary\":true}],"        \
    "\"columns\":[{\"name\":\"id\",\"type\":\"text\"},"                                            \
    "{\"name\":\"kafka_deleted\",\"type\":\"boolean\"}]}"

enum { OFFSET = 10, TIME_MS = 1000, REFUSED = -1 };

/* The retried record has the key a, and the second key b. */
struct retry {
    enum row_op retried, other;
    const char *key; /* of the other event; NULL = a. Its second key is a */
    bool is_earlier, lacks_values, is_refused; /* the other event */
    bool is_plain;                             /* the retried record is no change event */
    bool is_replaced; /* the topic was recreated, and has another record at OFFSET */
    bool has_version, merges;
};

static struct row row_of(const struct table_def *def, enum row_op op, const char *key,
                         const char *second)
{
    static struct cell cells[2];
    static struct cell others[2];

    cells[0] = (struct cell){.kind = CELL_TEXT, .text = {.at = key, .size = 1}};
    others[0] = (struct cell){.kind = CELL_TEXT, .text = {.at = second, .size = 1}};
    return (struct row){.op = op, .key = def->keys, .cells = cells, .others = others};
}

static struct row retry_judge(const struct retry *retry, struct later_events *later,
                              struct table_def *def)
{
    char version[] = "v";
    const struct table_settings settings = {.version = retry->has_version ? version : NULL,
                                            .upsert = retry->merges ? TABLE_UPSERT_MERGE
                                                                    : TABLE_UPSERT_REPLACE};
    struct row row = row_of(def, retry->retried, "a", "b");

    later_events_judge(later, 0, SIZE_MAX, !retry->is_plain, def, &settings, &row);
    return row;
}

static void retry_read_partition(const struct retry *retry, struct later_events *later,
                                 const struct table_def *def)
{
    struct input_record record = {.offset = OFFSET,
                                  .timestamp_ms = retry->is_replaced ? TIME_MS + 1 : TIME_MS};
    struct change change = {.record = &record};
    struct row row = row_of(def, retry->retried, "a", "b");

    later_events_note(later, &change, &row);
    record = (struct input_record){.offset = retry->is_earlier ? OFFSET - 1 : OFFSET + 1,
                                   .timestamp_ms = TIME_MS};
    change.op = retry->other == ROW_TRUNCATE ? CHANGE_TRUNCATE : CHANGE_WRITE;
    row = row_of(def, retry->other, retry->key != NULL ? retry->key : "a", "a");
    row.lacks_values = retry->lacks_values;
    if (retry->is_refused) {
        row_refuse(&row, "id", "it doesn't fit");
    }
    later_events_note(later, &change, &row);
    later->is_due = false;
}

/* Returns the retried row's operation, or REFUSED. */
static int retry_run(struct retry retry)
{
    struct input_record record = {.offset = OFFSET, .timestamp_ms = TIME_MS};
    const struct records records = {.items = &record, .count = 1};
    struct table_def *def = table_def_new(TABLE);
    struct later_events later;
    struct row row;

    later_events_init(&later, &records);
    assert_int_equal(retry_judge(&retry, &later, def).op, ROW_SKIP);
    assert_true(later.is_due);
    assert_true(later_events_need_range(&later, 0));
    assert_false(later_events_need_range(&later, 1));
    retry_read_partition(&retry, &later, def);
    row = retry_judge(&retry, &later, def);
    assert_false(later.is_due);
    assert_int_equal(later_events_count_outdated(&later), row.op == ROW_SKIP);
    later_events_deinit(&later);
    table_def_free(def);
    return row.fault[0] != '\0' ? REFUSED : (int)row.op;
}

#define RETRY(op, ...) retry_run((struct retry){.retried = (op), __VA_ARGS__})

static void a_later_event_of_its_row_outdates_it(void **state)
{
    (void)state;
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_WRITE), ROW_SKIP);
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_DELETE), ROW_SKIP);
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_TRUNCATE, .key = "z"), ROW_SKIP);
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_REPLACE, .key = "z"), ROW_SKIP);
    assert_int_equal(RETRY(ROW_DELETE, .other = ROW_WRITE), ROW_SKIP);
    assert_int_equal(RETRY(ROW_DELETE, .other = ROW_WRITE, .lacks_values = true), ROW_SKIP);
}

static void other_events_leave_it_as_it_is(void **state)
{
    (void)state;
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_WRITE, .key = "z"), ROW_WRITE);
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_DELETE, .is_earlier = true), ROW_WRITE);
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_TRUNCATE, .is_earlier = true), ROW_WRITE);
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_WRITE, .is_refused = true), ROW_WRITE);
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_SKIP), ROW_WRITE);
    assert_int_equal(RETRY(ROW_DELETE, .other = ROW_DELETE), ROW_DELETE);
}

static void it_is_refused_if_only_a_part_is_outdated(void **state)
{
    (void)state;
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_WRITE, .lacks_values = true), REFUSED);
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_TRUNCATE, .is_refused = true), REFUSED);
    assert_int_equal(RETRY(ROW_REPLACE, .other = ROW_WRITE), REFUSED);
}

static void a_version_decides_only_between_writes(void **state)
{
    (void)state;
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_WRITE, .has_version = true), ROW_WRITE);
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_DELETE, .has_version = true), ROW_SKIP);
}

static void a_change_of_a_key_spares_a_second_key_that_is_newer(void **state)
{
    (void)state;
    assert_int_equal(RETRY(ROW_MOVE, .other = ROW_WRITE, .key = "z"), ROW_MOVE);
    assert_int_equal(RETRY(ROW_MOVE, .other = ROW_WRITE, .key = "b"), ROW_DELETE);
    assert_int_equal(RETRY(ROW_REPLACE, .other = ROW_WRITE, .key = "b"), ROW_WRITE);
}

static void a_later_record_outdates_a_plain_one_too(void **state)
{
    (void)state;
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_WRITE, .is_plain = true), ROW_SKIP);
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_WRITE, .is_plain = true, .merges = true),
                     REFUSED);
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_DELETE, .is_plain = true), ROW_SKIP);
}

static void a_record_that_the_topic_has_lost_stays_set_aside(void **state)
{
    (void)state;
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_SKIP, .is_replaced = true), REFUSED);
    assert_int_equal(RETRY(ROW_WRITE, .other = ROW_SKIP, .is_replaced = true, .is_plain = true),
                     REFUSED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_later_event_of_its_row_outdates_it, stderr_set_up,
                                        stderr_tear_down),
        cmocka_unit_test_setup_teardown(other_events_leave_it_as_it_is, stderr_set_up,
                                        stderr_tear_down),
        cmocka_unit_test_setup_teardown(it_is_refused_if_only_a_part_is_outdated, stderr_set_up,
                                        stderr_tear_down),
        cmocka_unit_test_setup_teardown(a_version_decides_only_between_writes, stderr_set_up,
                                        stderr_tear_down),
        cmocka_unit_test_setup_teardown(a_change_of_a_key_spares_a_second_key_that_is_newer,
                                        stderr_set_up, stderr_tear_down),
        cmocka_unit_test_setup_teardown(a_later_record_outdates_a_plain_one_too, stderr_set_up,
                                        stderr_tear_down),
        cmocka_unit_test_setup_teardown(a_record_that_the_topic_has_lost_stays_set_aside,
                                        stderr_set_up, stderr_tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
