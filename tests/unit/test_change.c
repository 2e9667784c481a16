/* How a record is read as a change. */
#include "table/change/change.h"

#include "event_case.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Otherwise each record's columns are compared with the table's. */
static void a_schema_is_read_once_however_its_json_is_spelt(void **state)
{
    static const char *const SPELLINGS[] = {
        "{'schema': {'type': 'struct', 'fields': [{'field': 'a', 'type': 'int8'}]}, 'payload': {}}",
        "{'schema':{'type':'struct','fields':[{'field':'a','type':'int8'}]},'payload':{}}",
        "{'schema':{'type':'struct','fields':[{'field':'a','type':'int8'}]},'payload':{}}\n",
        "{'payload':{},'schema':{'type':'struct','fields':[{'field':'a','type':'int8'}]}}",
        "{'schema': {'type': 'struct', 'fields': [{'field': 'b', 'type': 'int8'}]}, 'payload': {}}",
    };
    enum { OTHER = sizeof(SPELLINGS) / sizeof(SPELLINGS[0]) - 1 };
    struct definition_input input = {.topic = "in"};
    struct range range = {0};
    const struct batch batch = {
        .definition = {.inputs = &input, .input_count = 1}, .ranges = &range, .range_count = 1};
    struct event_reader reader = {0};

    (void)state;
    for (size_t i = 0; i <= OTHER; i++) {
        const struct input_record record = {.key.size = -1,
                                            .value = event_bytes(mem_text(SPELLINGS[i])),
                                            .headers.size = -1,
                                            .offset = (int64_t)i};

        change_deinit(&reader.change);
        records_add(&reader.records, &record);
        change_read(&reader.change, &reader.schemas, &batch, &reader.records, i);
        assert_int_equal(reader.change.value_schema, i == OTHER ? 2 : 1);
        assert_non_null(field_type_member(reader.change.row.type, i == OTHER ? "b" : "a"));
        free((void *)(uintptr_t)record.value.at);
    }
    event_reader_deinit(&reader);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_schema_is_read_once_however_its_json_is_spelt),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
