/* A batch's rows for the database: their lines, their blob, and D3, the progress check. */
#include "protocol/rows.h"

#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static const char ODD[] = "a\tb\n\\N\r";

/* A table without rows, which no blob has, and one with two. */
static void make_rows(struct rows *rows)
{
    struct rows_table *table;

    rows_add_column(rows_add_table(rows, mem_text("empty")), mem_text("a"));
    table = rows_add_table(rows, mem_text("s.t"));
    rows_add_column(table, mem_text("a"));
    rows_add_column(table, mem_text("b"));
    rows_open(table, &(struct rows_origin){.input = 1, .partition = 2, .offset = INT64_MAX});
    rows_put_text(table, (struct bytes){.at = ODD, .size = sizeof(ODD) - 1});
    rows_put_null(table);
    rows_close(table);
    rows_open(table, &(struct rows_origin){0});
    rows_put_integer(table, INT64_MIN);
    rows_put_real(table, 0.1);
    rows_close(table);
}

static void assert_json(const struct rows_table *table, struct bytes line, const char *expected)
{
    char *json = rows_json(table, line, NULL);

    assert_string_equal(json, expected);
    free(json);
}

static void rows_come_back_from_their_blob(void **state)
{
    struct rows made = {0};
    struct rows read = {0};
    struct bytes *lines;
    size_t size;
    void *blob;

    (void)state;
    make_rows(&made);
    blob = rows_pack(&made, &size);
    assert_true(rows_unpack(blob, size, &read));
    assert_int_equal(read.table_count, 1);
    assert_int_equal(rows_count(&read), 2);
    lines = rows_lines(&read.tables[0]);
    assert_int_equal(rows_origin(lines[0]).input, 1);
    assert_int_equal(rows_origin(lines[0]).partition, 2);
    assert_int_equal(rows_origin(lines[0]).offset, INT64_MAX);
    assert_json(&read.tables[0], lines[0],
                "{\"table\":\"db.s.t\",\"is\":{\"a\":\"a\\tb\\n\\\\N\\r\",\"b\":null}}");
    assert_json(&read.tables[0], lines[1],
                "{\"table\":\"db.s.t\",\"is\":{\"a\":\"-9223372036854775808\",\"b\":\"0.1\"}}");
    free(lines);
    free(blob);
    rows_deinit(&made);
    rows_deinit(&read);
}

static void assert_escaped_as_byte_by_byte(size_t size)
{
    for (unsigned both = 0; both < 256 * size; both++) {
        char *text = mem_zero(size);
        struct buffer whole = {0};
        struct buffer single = {0};

        memset(text, 'a', size);
        text[both / 256] = (char)(both % 256);
        rows_escape(&whole, text, size);
        for (size_t i = 0; i < size; i++) {
            rows_escape(&single, text + i, 1);
        }
        assert_int_equal(whole.size, single.size);
        assert_memory_equal(whole.at, single.at, whole.size);
        buffer_deinit(&whole);
        buffer_deinit(&single);
        free(text);
    }
}

/* Texts are looked at four or eight bytes at a time. */
static void each_byte_is_escaped_alike_wherever_it_stands(void **state)
{
    (void)state;
    for (size_t size = 1; size <= 20; size++) {
        assert_escaped_as_byte_by_byte(size);
    }
}

static void a_blob_that_is_cut_never_gives_a_part_of_a_table(void **state)
{
    struct rows made = {0};
    size_t size;
    void *blob;

    (void)state;
    make_rows(&made);
    blob = rows_pack(&made, &size);
    for (size_t cut = 0; cut < size; cut++) {
        struct rows read = {0};

        assert_true(!rows_unpack(blob, cut, &read) || read.table_count == 0);
        rows_deinit(&read);
    }
    free(blob);
    rows_deinit(&made);
}

static void the_stamp_tells_what_the_database_has(void **state)
{
    static const struct rows_written WRITTEN = {"ours", 5, "five"};
    static const struct {
        struct rows_written found;
        const char *staged;
        enum rows_verdict verdict;
    } CASES[] = {
        {{"ours", 5, "five"}, "", ROWS_LEVEL},
        {{"ours", 5, "five"}, "six", ROWS_LEVEL},
        {{"ours", 6, "six"}, "six", ROWS_THERE},
        {{"ours", 6, "of a copy"}, "six", ROWS_AHEAD},
        {{"ours", 5, "of a copy"}, "", ROWS_AHEAD},
        {{"ours", 6, "six"}, "", ROWS_AHEAD},
        {{"ours", 4, "four"}, "six", ROWS_BEHIND},
        {{"", 0, ""}, "", ROWS_BEHIND},
        {{"theirs", 5, "other"}, "", ROWS_OTHER_LEDGER},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        assert_int_equal(rows_judge(&CASES[i].found, &WRITTEN, CASES[i].staged), CASES[i].verdict);
    }
    assert_int_equal(
        rows_judge(&(struct rows_written){0}, &(struct rows_written){.ledger = "new"}, ""),
        ROWS_LEVEL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_come_back_from_their_blob),
        cmocka_unit_test(each_byte_is_escaped_alike_wherever_it_stands),
        cmocka_unit_test(a_blob_that_is_cut_never_gives_a_part_of_a_table),
        cmocka_unit_test(the_stamp_tells_what_the_database_has),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
