/* The JSON functions that the user's SQL gets, with random texts and paths, sound and broken ones.
 * Results, types, errors and subtypes must be those of SQLite 3.40, except where these would be
 * wrong. With that version each answer is compared, and the seed of one that differs is printed.
 * With every version, a checksum of the answers must be the one that was found with 3.40. */
#include "sql/user_sql_internal.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum {
    QUESTIONS = 60000,
    QUESTIONS_SOAK = 10000000,
    QUESTIONS_OF_A_TEXT = 6,
    TEXT_SIZE = 16384,
    DEEP_MAX = 3000,
};

/* json_array() shows whether a result counts as JSON. */
static const char *const ASK[] = {
    "SELECT json(?1), json_array(json(?1))",
    "SELECT json_valid(?1), json_array(json_valid(?1))",
    "SELECT json_type(?1), json_array(json_type(?1))",
    "SELECT json_type(?1, ?2), json_array(json_type(?1, ?2))",
    "SELECT json_extract(?1, ?2), json_array(json_extract(?1, ?2))",
    "SELECT ?1 -> ?2, json_array(?1 -> ?2)",
    "SELECT ?1 ->> ?2, json_array(?1 ->> ?2)",
};
enum { ASK_COUNT = sizeof(ASK) / sizeof(ASK[0]) };

/* ---- random texts ---- */

struct text {
    char at[TEXT_SIZE];
    size_t size;
};

static unsigned seed;

static size_t draw(size_t below)
{
    return (size_t)rand_r(&seed) % below;
}

static void add(struct text *text, const char *piece)
{
    size_t size = strlen(piece);

    if (text->size + size < sizeof(text->at)) {
        memcpy(text->at + text->size, piece, size);
        text->size += size;
    }
}

#define ADD_ONE_OF(text, ...) add_one_of(text, (const char *const[]){__VA_ARGS__, NULL})

static void add_one_of(struct text *text, const char *const *pieces)
{
    size_t count = 0;

    while (pieces[count] != NULL) {
        count++;
    }
    add(text, pieces[draw(count)]);
}

static void add_blank(struct text *text)
{
    if (draw(8) == 0) {
        ADD_ONE_OF(text, " ", "\n", "\t", "\r\n", "  ", "\f", "\v", "\xc2\xa0", "/**/");
    }
}

static void add_string(struct text *text)
{
    add(text, "\"");
    for (size_t i = draw(4); i > 0; i--) {
        if (draw(3) > 0) {
            ADD_ONE_OF(text, "a", "b", "shop", " ", "0", ".", "$", "[", "{", "x y", "'");
        } else if (draw(8) > 0) {
            ADD_ONE_OF(text, "\\n", "\\\"", "\\\\", "\\/", "\\b\\f\\r\\t", "\\u0061", "\\u00e9",
                       "\\u20AC", "\\ud83d\\ude00", "ä", "€", "😀", "\x7f");
        } else {
            ADD_ONE_OF(text, "\\u0000", "\\ud83d", "\\ude00", "\\u12", "\\x41", "\\'", "\\v", "\n",
                       "\x01", "\x80", "\xc3", "\xed\xa0\x80", "\\", "\"");
        }
    }
    add(text, "\"");
}

static void add_digits(struct text *text)
{
    static const char *const DIGITS[] = {"0", "1", "2", "3", "4", "5", "6", "7", "8", "9"};

    for (size_t i = 1 + draw(draw(4) == 0 ? 25 : 4); i > 0; i--) {
        add(text, DIGITS[draw(10)]);
    }
}

static void add_number(struct text *text)
{
    if (draw(8) == 0) {
        ADD_ONE_OF(text, "0", "-0", "-0.0", "0e0", "1e999", "-1E+999", "1e-999", "01", "-", "+1",
                   "1.", ".5", "1.e5", "1e", "0x1F", "Infinity", "-Infinity", "NaN",
                   "9223372036854775807", "9223372036854775808", "-9223372036854775808",
                   "-9223372036854775809", "999999999999999999", "1000000000000000000");
        return;
    }
    if (draw(3) == 0) {
        add(text, "-");
    }
    ADD_ONE_OF(text, "", "1", "9");
    add_digits(text);
    if (draw(3) == 0) {
        add(text, ".");
        add_digits(text);
    }
    if (draw(6) == 0) {
        ADD_ONE_OF(text, "e", "E", "e+", "e-", "E-");
        ADD_ONE_OF(text, "0", "3", "17", "23", "307", "320");
    }
}

static void add_name(struct text *text)
{
    if (draw(8) == 0) {
        add_string(text);
    } else {
        ADD_ONE_OF(text, "\"a\"", "\"b\"", "\"a\"", "\"shop\"", "\"A\"", "\"a_1\"", "\"\"",
                   "\"a.b\"", "\"0\"", "\"\\u0061\"", "\"ä\"", "\"a b\"", "\"$\"", "a");
    }
}

static void add_value(struct text *text, size_t depth)
{
    size_t kind = draw(depth == 0 ? 5 : 9);
    size_t count = draw(5);

    add_blank(text);
    if (kind < 2) {
        add_string(text);
    } else if (kind < 4) {
        add_number(text);
    } else if (kind == 4) {
        ADD_ONE_OF(text, "null", "true", "false", "null", "true", "false", "nul", "True");
    } else {
        add(text, kind < 8 ? "{" : "[");
        for (size_t i = 0; i < count; i++) {
            if (kind < 8) {
                add_blank(text);
                add_name(text);
                add_blank(text);
                add(text, ":");
            }
            add_value(text, depth - 1);
            if (i + 1 < count || draw(40) == 0) {
                add(text, ",");
            }
        }
        add(text, kind < 8 ? "}" : "]");
    }
    add_blank(text);
}

/* Near the depths at which SQLite's versions stop reading, and far from them. */
static void add_deep(struct text *text)
{
    static const size_t DEPTHS[] = {899, 900, 901, 999, 1000, 1001, 1002, 1999, 2000, 2001, 2002};
    size_t depth = draw(2) == 0 ? draw(DEEP_MAX) : DEPTHS[draw(sizeof(DEPTHS) / sizeof(DEPTHS[0]))];
    static const char *const OPEN[] = {"[", "{\"a\":", "[\"\\\"\","};
    static const char *const CLOSE[] = {"]", "}", "]"};
    size_t kind = draw(3);

    for (size_t i = 0; i < depth; i++) {
        add(text, OPEN[kind]);
    }
    add_value(text, 1);
    for (size_t i = 0; i < depth; i++) {
        add(text, CLOSE[kind]);
    }
}

static void spoil(struct text *text)
{
    static const char BYTES[] = "\"\\{}[]:,.-+eE019 atfn'/\0\x01\x1f\x7f\x80\xff\xef";

    for (size_t i = 1 + draw(3); i > 0 && text->size > 0; i--) {
        size_t at = draw(text->size);

        switch (draw(3)) {
        case 0:
            text->at[at] = BYTES[draw(sizeof(BYTES))];
            break;
        case 1:
            text->size = at;
            break;
        default:
            memmove(text->at + at, text->at + at + 1, text->size - at - 1);
            text->size--;
        }
    }
}

static void make_json(struct text *text)
{
    text->size = 0;
    if (draw(200) == 0) {
        add_deep(text);
    } else {
        add_value(text, 1 + draw(4));
    }
    if (draw(4) == 0) {
        spoil(text);
    }
}

static void make_path(struct text *text)
{
    text->size = 0;
    if (draw(3) == 0) {
        ADD_ONE_OF(text, "a", "b", "shop", "A", "a_1", "_", "0", "1", "1a", "a.b", "[0]", "[1]",
                   "[#-1]", "a[0]", "ä", "a b", "\"a\"", "\\u0061", "", " ", "$a", "a$");
        return;
    }
    add(text, "$");
    for (size_t i = draw(4); i > 0; i--) {
        if (draw(4) > 0) {
            ADD_ONE_OF(text, ".a", ".b", ".shop", ".A", ".a_1");
        } else {
            ADD_ONE_OF(text, "[0]", "[1]", "[#-1]", "[#]", "[-1]", "[", "]", "[a]", ".", ".0",
                       ".\"a\"", ".\"a.b\"", ".\"\"", ".\"a", ".ä", ".a b", ".$", ".\\u0061", "a");
        }
    }
    if (draw(40) == 0) {
        spoil(text);
    }
}

/* ---- both answers ---- */

struct library {
    sqlite3 *db;
    sqlite3_stmt *ask[ASK_COUNT];
};

static void side_open(struct library *side, struct user_sql_json **fast)
{
    assert_int_equal(sqlite3_open(":memory:", &side->db), SQLITE_OK);
    assert_true(fast == NULL || user_sql_json_add(side->db, fast));
    for (size_t i = 0; i < ASK_COUNT; i++) {
        assert_int_equal(sqlite3_prepare_v2(side->db, ASK[i], -1, &side->ask[i], NULL), SQLITE_OK);
    }
}

static void side_close(struct library *side)
{
    for (size_t i = 0; i < ASK_COUNT; i++) {
        sqlite3_finalize(side->ask[i]);
    }
    assert_int_equal(sqlite3_close(side->db), SQLITE_OK);
}

/* Mostly a text. */
static void bind(struct library *sides, size_t which, int column, const struct text *text)
{
    size_t kind = draw(60);
    int number = (int)draw(3) - 1;

    for (size_t i = 0; i < 2; i++) {
        sqlite3_stmt *ask = sides[i].ask[which];

        if (kind == 0) {
            sqlite3_bind_null(ask, column);
        } else if (kind == 1) {
            sqlite3_bind_int(ask, column, number);
        } else if (kind == 2) {
            sqlite3_bind_double(ask, column, number + 0.5);
        } else if (kind == 3) {
            sqlite3_bind_blob64(ask, column, text->at, text->size, SQLITE_STATIC);
        } else {
            sqlite3_bind_text64(ask, column, text->at, text->size, SQLITE_STATIC, SQLITE_UTF8);
        }
    }
}

static bool is_same(sqlite3_stmt *a, sqlite3_stmt *b, int column)
{
    double left;
    double right;

    if (sqlite3_column_type(a, column) != sqlite3_column_type(b, column)) {
        return false;
    }
    if (sqlite3_column_type(a, column) == SQLITE_FLOAT) {
        left = sqlite3_column_double(a, column);
        right = sqlite3_column_double(b, column);
        return memcmp(&left, &right, sizeof(left)) == 0;
    }
    return sqlite3_column_bytes(a, column) == sqlite3_column_bytes(b, column) &&
           (sqlite3_column_bytes(a, column) == 0 ||
            memcmp(sqlite3_column_blob(a, column), sqlite3_column_blob(b, column),
                   (size_t)sqlite3_column_bytes(a, column)) == 0);
}

/* Here json() writes few escapes. SQLite writes them as they were. */
static bool is_respelled(size_t which, const struct text *json)
{
    return which == 0 && memchr(json->at, '\\', json->size) != NULL;
}

/* SQLite 3.40 doesn't find a name that is written with escapes, in the text or in the path. */
static bool has_escaped_name(const struct text *json, const struct text *path)
{
    const char *end = json->at + json->size;

    if (memchr(path->at, '\\', path->size) != NULL || memchr(path->at, '"', path->size) != NULL) {
        return true;
    }
    for (const char *at = json->at; at < end; at++) {
        bool escaped = false;

        if (*at == '"') {
            for (at++; at < end && *at != '"'; at++) {
                if (*at == '\\') {
                    escaped = true;
                    at++;
                }
            }
            for (at++; at < end && strchr(" \t\r\n", *at) != NULL; at++) {
            }
            if (escaped && at < end && *at == ':') {
                return true;
            }
            at--;
        }
    }
    return false;
}

/* SQLite rounds a whole number of more than 64 bits. Here its digits stay. */
static bool is_large_integer(sqlite3_stmt *own, sqlite3_stmt *fast)
{
    const char *digits = (const char *)sqlite3_column_text(fast, 0);

    return sqlite3_column_type(own, 0) == SQLITE_FLOAT &&
           sqlite3_column_type(fast, 0) == SQLITE_TEXT &&
           digits[strspn(digits, "-0123456789")] == '\0' &&
           strtod(digits, NULL) == sqlite3_column_double(own, 0) &&
           strncmp((const char *)sqlite3_column_text(fast, 1) + 1, digits, strlen(digits)) == 0;
}

/* SQLite 3.40 ends a text at U+0000. Here it goes on. */
static bool is_uncut(sqlite3_stmt *own, sqlite3_stmt *fast)
{
    return sqlite3_column_type(own, 0) == SQLITE_TEXT &&
           sqlite3_column_type(fast, 0) == SQLITE_TEXT &&
           sqlite3_column_bytes(fast, 0) > sqlite3_column_bytes(own, 0) &&
           strcmp((const char *)sqlite3_column_text(own, 0),
                  (const char *)sqlite3_column_text(fast, 0)) == 0;
}

static uint64_t checksum;

static void checksum_add(const void *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        checksum = checksum * 1000003 + ((const unsigned char *)bytes)[i] + 1;
    }
}

/* Without real numbers, whose last bit depends on SQLite's build. */
static void checksum_add_answer(sqlite3_stmt *answer)
{
    const char *words = sqlite3_errmsg(sqlite3_db_handle(answer));
    char type;

    if (sqlite3_data_count(answer) == 0) {
        checksum_add(words, strlen(words));
        return;
    }
    type = (char)sqlite3_column_type(answer, 0);
    checksum_add(&type, 1);
    for (int i = 0; type != SQLITE_FLOAT && i < 2; i++) {
        const void *bytes = sqlite3_column_blob(answer, i);

        checksum_add(bytes, (size_t)sqlite3_column_bytes(answer, i));
    }
}

static void compare(struct library *sides, const struct text *json, const struct text *path,
                    unsigned number)
{
    size_t which = draw(ASK_COUNT);
    sqlite3_stmt *own = sides[0].ask[which];
    sqlite3_stmt *fast = sides[1].ask[which];
    bool same;

    bind(sides, which, 1, json);
    if (sqlite3_bind_parameter_count(own) > 1) {
        bind(sides, which, 2, path);
    }
    same = sqlite3_step(own) == sqlite3_step(fast) &&
           sqlite3_extended_errcode(sides[0].db) == sqlite3_extended_errcode(sides[1].db) &&
           (sqlite3_data_count(own) > 0 ||
            strcmp(sqlite3_errmsg(sides[0].db), sqlite3_errmsg(sides[1].db)) == 0);
    checksum_add_answer(fast);
    same = same && ((is_same(own, fast, 0) && is_same(own, fast, 1)) ||
                    is_large_integer(own, fast) || is_uncut(own, fast));
    if (!same && sqlite3_libversion_number() < 3041000 && !has_escaped_name(json, path) &&
        !is_respelled(which, json)) {
        fail_msg("text %u, SQLite %s: %s\nX (%zu bytes): %.*s\nP: %.*s\nSQLite: %s (%s)\n"
                 "here:   %s (%s)",
                 number, sqlite3_libversion(), ASK[which], json->size, (int)json->size, json->at,
                 (int)path->size, path->at, (const char *)sqlite3_column_text(own, 1),
                 sqlite3_errmsg(sides[0].db), (const char *)sqlite3_column_text(fast, 1),
                 sqlite3_errmsg(sides[1].db));
    }
    sqlite3_reset(own);
    sqlite3_reset(fast);
}

static void random_questions_have_the_answers_of_sqlite_3_40(void **state)
{
    const unsigned questions = getenv("ONCESINK_SOAK") != NULL ? QUESTIONS_SOAK : QUESTIONS;
    static struct text json;
    static struct text path;
    struct user_sql_json *fast = NULL;
    struct library sides[2] = {0};

    (void)state;
    side_open(&sides[0], NULL);
    side_open(&sides[1], &fast);
    for (unsigned number = 1; number <= questions / QUESTIONS_OF_A_TEXT; number++) {
        seed = number;
        make_json(&json);
        for (int i = 0; i < QUESTIONS_OF_A_TEXT; i++) {
            make_path(&path);
            compare(sides, &json, &path, number);
        }
        if (number == QUESTIONS / QUESTIONS_OF_A_TEXT) {
            assert_int_equal(checksum, UINT64_C(0xac6e20e10b3bd5fb));
        }
    }
    side_close(&sides[0]);
    side_close(&sides[1]);
    user_sql_json_free(fast);
}

/* One statement over many rows, as a pipeline has it. Their shape changes now and then, with odd
 * ones between. One path changes from row to row. */
static void rows_of_one_shape_have_the_answers_of_sqlite(void **state)
{
    static const char ROWS[] =
        "WITH RECURSIVE n(i) AS (VALUES (0) UNION ALL SELECT i + 1 FROM n WHERE i < 2999), "
        "v(i, x) AS (SELECT i, CASE i % 7 WHEN 0 THEN 'text ' || i WHEN 1 THEN i / 8.0 "
        " WHEN 2 THEN 9223372036854775807 WHEN 3 THEN -9223372036854775808 WHEN 4 THEN -i "
        " WHEN 5 THEN char(i % 200 + 1) END FROM n), "
        "t(i, j) AS (SELECT i, CASE (i / 50 + (i % 19 = 0)) % 3 "
        " WHEN 0 THEN json_object('a', x, 'b', i) WHEN 1 THEN json_object('b', x, 'a', i) "
        " ELSE json_object('b', json_array(i, x)) END FROM v) "
        "SELECT j ->> 'a', j -> 'b', json_type(j, '$.a'), json_extract(j, '$.b[#-1]'), "
        " j ->> iif(i % 2, 'a', 'b') FROM t";
    struct user_sql_json *fast = NULL;
    struct library sides[2] = {0};
    sqlite3_stmt *rows[2];

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        side_open(&sides[i], i == 0 ? NULL : &fast);
        assert_int_equal(sqlite3_prepare_v2(sides[i].db, ROWS, -1, &rows[i], NULL), SQLITE_OK);
    }
    for (int row = 0; row < 3000; row++) {
        assert_int_equal(sqlite3_step(rows[0]), SQLITE_ROW);
        assert_int_equal(sqlite3_step(rows[1]), SQLITE_ROW);
        for (int column = 0; column < sqlite3_column_count(rows[0]); column++) {
            if (!is_same(rows[0], rows[1], column)) {
                fail_msg("row %d, column %d", row, column);
            }
        }
    }
    for (size_t i = 0; i < 2; i++) {
        sqlite3_finalize(rows[i]);
        side_close(&sides[i]);
    }
    user_sql_json_free(fast);
}

/* Quotes are apostrophes here. */
static void a_name_is_found_however_it_is_written(void **state)
{
    static const struct {
        const char *json, *path, *expected;
    } CASES[] = {
        {"{'gr\\u00f6\\u00dfe':5}", "größe", "5"},
        {"{'gr\\u00f6\\u00dfe':5}", "$.größe", "5"},
        {"{'größe':5}", "$.'gr\\u00f6\\u00dfe'", "5"},
        {"{'a\\/b':[1,{'\\u0063':'\\u0064'}]}", "$.a/b[1].c", "'d'"},
        {"{'a\\/b':[1,{'\\u0063':'\\u0064'}]}", "$.'a/b'[#-1]", "{'c':'d'}"},
        {"{'a\\/b':[1, 2]}", "a/b", "[1,2]"},
        {"{'na\\'me':{'x\\\\y':true}}", "$.'na\\'me'.'x\\\\y'", "true"},
        {"{'\\u0061':1,'a':2}", "a", "1"}, /* the first one counts */
        {"{'\\u0061':1}", "$.b", "nothing"},
        {"{'\\u0061':[1]}", "$.a[1]", "nothing"},
        {"{'\\u0061':[1]}", "$.a[#-2]", "nothing"},
    };
    static const char ASK_ONE[] =
        "SELECT ifnull(replace(replace(?1, char(39), char(34)) -> "
        "replace(?2, char(39), char(34)), char(34), char(39)), 'nothing')";
    struct user_sql_json *fast = NULL;
    struct library side = {0};
    sqlite3_stmt *ask;

    (void)state;
    side_open(&side, &fast);
    assert_int_equal(sqlite3_prepare_v2(side.db, ASK_ONE, -1, &ask, NULL), SQLITE_OK);
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        sqlite3_bind_text(ask, 1, CASES[i].json, -1, SQLITE_STATIC);
        sqlite3_bind_text(ask, 2, CASES[i].path, -1, SQLITE_STATIC);
        assert_int_equal(sqlite3_step(ask), SQLITE_ROW);
        assert_string_equal((const char *)sqlite3_column_text(ask, 0), CASES[i].expected);
        sqlite3_reset(ask);
    }
    sqlite3_finalize(ask);
    assert_int_equal(
        sqlite3_prepare_v2(side.db, "SELECT json_remove(json(?), '$.größe')", -1, &ask, NULL),
        SQLITE_OK);
    sqlite3_bind_text(ask, 1, "{\"gr\\u00f6\\u00dfe\":5, \"a\":1.50}", -1, SQLITE_STATIC);
    assert_int_equal(sqlite3_step(ask), SQLITE_ROW);
    assert_string_equal((const char *)sqlite3_column_text(ask, 0), "{\"a\":1.50}");
    sqlite3_finalize(ask);
    side_close(&side);
    user_sql_json_free(fast);
}

/* Also in texts that only a verbatim reader takes. */
static void a_text_with_a_zero_is_whole(void **state)
{
    static const char *const WAYS[] = {
        "'{\"a\":\"x\\u0000y\"}' ->> 'a'",
        "json_extract('{\"a\":\"x\\u0000y\"}', '$.a')",
        "'[\"x\\u0000y\"]' ->> 0",
        "'[\"x\\u0000y\"]' ->> '[0]'",
        "'{\"half\":\"\\ud83d\",\"a\":\"x\\u0000y\"}' ->> 'a'",
        "json_extract('{\"a\":\"x\\u0000y\",\"b\":\"\xff\"}', '$.a')",
    };
    struct user_sql_json *fast = NULL;
    struct library side = {0};

    (void)state;
    side_open(&side, &fast);
    for (size_t i = 0; i < sizeof(WAYS) / sizeof(WAYS[0]); i++) {
        char *text = sqlite3_mprintf("SELECT hex(%s)", WAYS[i]);
        sqlite3_stmt *ask;

        assert_int_equal(sqlite3_prepare_v2(side.db, text, -1, &ask, NULL), SQLITE_OK);
        assert_int_equal(sqlite3_step(ask), SQLITE_ROW);
        assert_string_equal((const char *)sqlite3_column_text(ask, 0), "780079");
        sqlite3_finalize(ask);
        sqlite3_free(text);
    }
    side_close(&side);
    user_sql_json_free(fast);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_is_found_however_it_is_written),
        cmocka_unit_test(a_text_with_a_zero_is_whole),
        cmocka_unit_test(rows_of_one_shape_have_the_answers_of_sqlite),
        cmocka_unit_test(random_questions_have_the_answers_of_sqlite_3_40),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
