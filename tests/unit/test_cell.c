/* When a column of PostgreSQL keeps less than its field has. */
#include "table/value/cell.h"

#include "support_stderr.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <yyjson.h>

static bool warns_of_cut(struct field_type type, const char *column_type)
{
    char *json = mem_print("{\"name\":\"t\",\"database\":true,\"keys\":[],"
                           "\"columns\":[{\"name\":\"v\",\"type\":\"%s\"}]}",
                           column_type);
    struct table_def *def = table_def_new(json);
    yyjson_doc *doc = change_json_read((struct bytes){.at = "1", .size = 1});
    const struct input_record record = {.headers.size = -1};
    const struct cell_rules rules = {.def = def,
                                     .settings = &(struct table_settings){0},
                                     .change = &(struct change){.record = &record}};
    struct cell cell = {0};
    bool has_warned;

    assert_null(cell_fill(&cell, &rules, &def->columns[0], false,
                          (struct field){.json = yyjson_doc_get_root(doc), .type = &type}));
    has_warned = !warning_is_due(WARN_CUT_VALUES, def->columns[0].subject);
    warnings_reset();
    buffer_deinit(&cell.room);
    yyjson_doc_free(doc);
    table_def_free(def);
    free(json);
    return has_warned;
}

static void only_microseconds_in_a_column_of_up_to_three_digits_are_surely_cut(void **state)
{
    const struct field_type millis = {.kind = FIELD_TIMESTAMP, .digits = 3};
    const struct field_type micros = {.kind = FIELD_TIMESTAMP, .digits = 6};

    (void)state;
    assert_true(warns_of_cut(micros, "timestamp(0) without time zone"));
    assert_true(warns_of_cut(micros, "timestamp(3) without time zone"));
    assert_false(warns_of_cut(micros, "timestamp(4) without time zone"));
    assert_false(warns_of_cut(micros, "timestamp without time zone"));
    assert_false(warns_of_cut(millis, "timestamp(0) without time zone"));
    assert_false(warns_of_cut(millis, "timestamp(3) without time zone"));
}

static void a_date_cuts_a_timestamp_and_a_real_cuts_a_double(void **state)
{
    (void)state;
    assert_true(warns_of_cut((struct field_type){.kind = FIELD_TIMESTAMP, .digits = 3}, "date"));
    assert_true(warns_of_cut((struct field_type){.kind = FIELD_FLOAT64}, "real"));
    assert_false(warns_of_cut((struct field_type){.kind = FIELD_FLOAT64}, "double precision"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            only_microseconds_in_a_column_of_up_to_three_digits_are_surely_cut, stderr_set_up,
            stderr_tear_down),
        cmocka_unit_test_setup_teardown(a_date_cuts_a_timestamp_and_a_real_cuts_a_double,
                                        stderr_set_up, stderr_tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
