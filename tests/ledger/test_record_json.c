/* Lines of JSON as `kcat -J` writes them become records, and records such lines. */
#include "support_ledger.h"

#include "ledger/ledger_scratch.h"
#include "sql/record_json.h"
#include "protocol/packed_headers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct ledger *ledger;
static struct record_json *json;

static int setup(void **state)
{
    struct err err = {0};

    (void)state;
    must(ledger_scratch_open("/nowhere/job.db", "job", true, &ledger, &err));
    must(record_json_open(ledger, &json, &err));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    record_json_close(json);
    ledger_close(ledger);
    return 0;
}

static void assert_bytes(struct bytes bytes, const char *value)
{
    assert_int_equal(bytes.size, value == NULL ? -1 : (int64_t)strlen(value));
    if (value != NULL) {
        assert_memory_equal(bytes.at, value, strlen(value));
    }
}

static void a_line_of_kcat_is_read(void **state)
{
    static const char LINE[] =
        "{\"topic\":\"orders\",\"partition\":2,\"offset\":7,\"tstype\":\"create\","
        "\"ts\":1700000000000,\"broker\":1,\"headers\":[\"a\",\"x\",\"a\",null],\"key\":null,"
        "\"payload\":\"say \\\"\\u00e9\\\"\\n\"}\n";
    struct record_line line;
    struct bytes name;
    struct bytes value;
    struct err err = {0};

    (void)state;
    must(record_json_read(json, LINE, &line, &err));
    assert_string_equal(line.topic, "orders");
    assert_int_equal(line.partition, 2);
    assert_int_equal(line.offset, 7);
    assert_int_equal(line.timestamp_ms, INT64_C(1700000000000));
    assert_bytes(line.key, NULL);
    assert_bytes(line.value, "say \"é\"\n");
    assert_true(packed_headers_take(&line.headers, &name, &value));
    assert_bytes(name, "a");
    assert_bytes(value, "x");
    assert_true(packed_headers_take(&line.headers, &name, &value));
    assert_bytes(name, "a");
    assert_bytes(value, NULL);
    assert_int_equal(line.headers.size, 0);
}

static void a_line_by_hand_may_leave_out_most(void **state)
{
    struct record_line line;
    struct err err = {0};

    (void)state;
    must(record_json_read(json, "{\"payload\": {\"a\": [1, \"b\"]}, \"key\": 7}", &line, &err));
    assert_null(line.topic);
    assert_int_equal(line.partition, -1);
    assert_int_equal(line.offset, -1);
    assert_int_equal(line.timestamp_ms, -1);
    assert_bytes(line.key, "7");
    assert_bytes(line.value, "{\"a\":[1,\"b\"]}");
    assert_bytes(line.headers, NULL);
    must(record_json_read(json, "{\"payload\":\"\",\"key\":\"null\"}", &line, &err));
    assert_bytes(line.key, "null");
    assert_bytes(line.value, "");
}

static char *written(const struct outbox_record *record)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    assert_non_null(out);
    record_json_write("out", record, out);
    fclose(out);
    return text;
}

/* Any bytes may stand in a record: Avro begins with a zero byte. */
static void every_byte_comes_back(void **state)
{
    enum { BYTES = 3 * 256 };
    char bytes[BYTES];
    struct outbox_record record = {.key = {.at = "", .size = 0},
                                   .value = {.at = bytes, .size = BYTES},
                                   .headers.size = -1,
                                   .partition = OUTBOX_BY_KEY};
    struct record_line line;
    struct err err = {0};
    char *text;

    (void)state;
    for (size_t i = 0; i < BYTES; i++) {
        bytes[i] = (char)(i < 256 ? i : i < 512 ? i / 2 : i % 3 == 0 ? '\\' : '\0');
    }
    text = written(&record);
    must(record_json_read(json, text, &line, &err));
    assert_int_equal(line.key.size, 0);
    assert_int_equal(line.value.size, BYTES);
    assert_memory_equal(line.value.at, bytes, BYTES);
    free(text);
}

static void an_output_shows_what_was_given(void **state)
{
    struct outbox_record record = {.key.size = -1,
                                   .value = {.at = "v", .size = 1},
                                   .headers.size = -1,
                                   .partition = 3,
                                   .timestamp_ms = 5};
    struct buffer block = {0};
    char *text = written(&record);

    (void)state;
    assert_string_equal(
        text, "{\"topic\":\"out\",\"partition\":3,\"ts\":5,\"key\":null,\"payload\":\"v\"}\n");
    free(text);
    packed_headers_add(&block, (struct bytes){.at = "a", .size = 1}, (struct bytes){.size = -1});
    packed_headers_add(&block, (struct bytes){.at = "oncesink", .size = 8},
                       (struct bytes){.at = "1/x", .size = 3});
    packed_headers_add(&block, (struct bytes){.at = "oncesink.input", .size = 14},
                       (struct bytes){.at = "a[0]:1", .size = 6});
    record.headers = (struct bytes){.at = block.at, .size = (int64_t)block.size};
    record.reason = "no \"value\"";
    text = written(&record);
    assert_string_equal(text, "{\"topic\":\"out\",\"ts\":5,\"headers\":[\"a\",null,"
                              "\"oncesink.error\",\"no \\\"value\\\"\"],"
                              "\"key\":null,\"payload\":\"v\"}\n");
    free(text);
    buffer_deinit(&block);
}

static void what_is_no_record_is_refused(void **state)
{
    static const struct {
        const char *line, *words;
    } CASES[] = {
        {"", "isn't an object of JSON"},
        {"nonsense", "isn't an object of JSON"},
        {"{payload:1,}", "isn't an object of JSON"},
        {"[1]", "isn't an object of JSON"},
        {"{\"payload\":\"a\"", "isn't an object of JSON"},
        {"{\"value\":\"a\"}", "has no `payload`"},
        {"{\"payload\":\"a\",\"ts\":\"now\"}", "`ts` is no whole number"},
        {"{\"payload\":\"a\",\"offset\":1.5}", "`offset` is no whole number"},
        {"{\"payload\":\"a\",\"headers\":{\"a\":[\"b\"]}}", "`headers` is no list"},
        {"{\"payload\":\"a\",\"headers\":[\"a\"]}", "a header without a value"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct record_line line;
        struct err err = {0};

        assert_false(record_json_read(json, CASES[i].line, &line, &err));
        if (strstr(err.text, CASES[i].words) == NULL) {
            fail_msg("no '%s' in: %s", CASES[i].words, err.text);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_line_of_kcat_is_read, setup, teardown),
        cmocka_unit_test_setup_teardown(a_line_by_hand_may_leave_out_most, setup, teardown),
        cmocka_unit_test_setup_teardown(every_byte_comes_back, setup, teardown),
        cmocka_unit_test_setup_teardown(an_output_shows_what_was_given, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_no_record_is_refused, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
