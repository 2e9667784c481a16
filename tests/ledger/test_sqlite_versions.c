/* What must not depend on SQLite's version. `tools/test newest_sqlite` runs it with another one. */
#include "ledger/ledger_scratch.h"
#include "sql/user_sql_internal.h"
#include "support_ledger.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

struct answer {
    const char *select;
    const char *text; /* of the result, or of the error */
};

/* `version`: also with the functions that this one needs; 0 = none. */
static void assert_answer(const struct answer *answer, int version)
{
    char *select = sqlite3_mprintf("SELECT %s", answer->select);
    struct err err = {0};
    struct ledger *ledger = must_open(&place);
    struct user_sql *sql;
    sqlite3_stmt *row;
    const char *text;

    must(user_sql_new(ledger, &(struct user_sql_text){.file = "", .text = select}, &sql, &err));
    assert_true(version == 0 || user_sql_json_write_add(ledger->db, select, version));
    assert_int_equal(sqlite3_prepare_v2(ledger->db, select, -1, &row, NULL), SQLITE_OK);
    text = sqlite3_step(row) == SQLITE_ROW ? (const char *)sqlite3_column_text(row, 0)
                                           : sqlite3_errmsg(ledger->db);
    text = text == NULL ? "NULL" : text;
    if (strcmp(text, answer->text) != 0) {
        fail_msg("%s gives %s, not %s", select, text, answer->text);
    }
    sqlite3_finalize(row);
    sqlite3_free(select);
    user_sql_close(sql);
    ledger_close(ledger);
}

static void paths_texts_and_numbers_mean_the_same_with_each_version(void **state)
{
    static const struct answer ANSWERS[] = {
        {"'{\"geo\":{\"lat\":59.9}}' ->> 'geo.lat'", "59.9"},
        {"'{\"geo.lat\":59.9}' ->> 'geo.lat'", "NULL"},
        {"'{\"geo.lat\":59.9}' ->> '\"geo.lat\"'", "59.9"},
        {"'{\"a\":[{\"b\":1}]}' -> 'a[0].b'", "1"},
        {"'{\"2026\":1}' ->> '2026'", "NULL"},
        {"'{\"3ds\":1}' ->> '3ds'", "JSON path error near '[3ds]'"},
        {"'[7]' ->> '0'", "7"},
        {"'[7]' ->> -1", "NULL"},
        {"'{a:1}' ->> 'a'", "malformed JSON"},
        {"json('[1,]')", "malformed JSON"},
        {"json_type('NaN')", "malformed JSON"},
        {"json_valid(NULL)", "0"},
        {"json_valid(CAST('[]' AS BLOB))", "1"},
        {"json_valid(printf('%.2000c%.2000c', '[', ']'))", "1"},
        {"'[ [\"\\u00e4\\/\"] ]' -> 0", "[\"\\u00e4\\/\"]"},
        {"'[18446744073709551617]' ->> 0", "18446744073709551617"},
        {"19.99 * 100", "1999.0"},
        {"CAST(0.1 + 0.2 AS TEXT)", "0.3"},
        {"json_remove('{\"a\":1,\"gr\\u00f6\\u00dfe\":1}', '$.a', '$.größe')", "{}"},
    };

    (void)state;
    place_make(&place);
    for (size_t i = 0; i < sizeof(ANSWERS) / sizeof(ANSWERS[0]); i++) {
        assert_answer(&ANSWERS[i], 0);
    }
    place_remove(&place);
}

static void new_json_is_the_same_with_each_version(void **state)
{
    static const struct answer ANSWERS[] = {
        {"json_object('a', 19.99 * 1.19, 'b', json_array())", "{\"a\":23.7881,\"b\":[]}"},
        {"json_array(0.1 + 0.2, 1e20, 2.0, -1, NULL, '[]', '')",
         "[0.3,1.0e+20,2.0,-1,null,\"[]\",\"\"]"},
        {"json_quote(0.1 + 0.2)", "0.3"},
        {"json_quote(char(97, 0, 8, 9, 10, 12, 13, 31, 34, 92, 228))",
         "\"a\\u0000\\b\\t\\n\\f\\r\\u001f\\\"\\\\ä\""},
        {"json_object('a')", "json_object() requires an even number of arguments"},
        {"json_object(1, 1)", "json_object() labels must be TEXT"},
        {"json_array(x'ffff')", "JSON cannot hold BLOB values"},
        {"json_group_array(x'ffff')", "JSON cannot hold BLOB values"},
        {"json_group_array(1) WHERE false", "[]"},
        {"json_group_array(json('{}'))", "[{}]"},
        {"json_group_object(column1, column2) FROM (VALUES ('a', 0.1 + 0.2), ('b', ','), ('c', "
         "NULL))",
         "{\"a\":0.3,\"b\":\",\",\"c\":null}"},
        {"group_concat(a) FROM (SELECT json_group_array(column2) OVER (ROWS 1 PRECEDING) a FROM "
         "(VALUES ('a', 0.1 + 0.2), ('b', ','), ('c', NULL)))",
         "[0.3],[0.3,\",\"],[\",\",null]"},
        {"json_set('{}', '$.a', 0.1 + 0.2, '$.b', json('[]'), '$.c', '[]')",
         "{\"a\":0.3,\"b\":[],\"c\":\"[]\"}"},
        {"json_array(json_insert(json_insert('[]', '$[#]', 1), '$[#]', 0.1 + 0.2))", "[[1,0.3]]"},
        {"json_replace('[1]', '$[0]', 0.1 + 0.2)", "[0.3]"},
        {"json_set(NULL, '$.ä', 1)", "NULL"},
        {"json_set('{', '$.ä', 1)", "malformed JSON"},
        {"json_set('{\"\\u00e4\":[{\"a\\/b\":1}]}', '$.ä[0].a/b', 2, '$.ä[0].c', 3)",
         "{\"\\u00e4\":[{\"a\\/b\":2,\"c\":3}]}"},
    };

    (void)state;
    place_make(&place);
    for (size_t i = 0; i < sizeof(ANSWERS) / sizeof(ANSWERS[0]); i++) {
        assert_answer(&ANSWERS[i], 0);
        assert_answer(&ANSWERS[i], 3052000);
    }
    place_remove(&place);
}

/* The result or the error. The caller frees it with sqlite3_free. */
static char *answer_of(sqlite3 *db, const char *select)
{
    sqlite3_stmt *row = NULL;
    bool ok = sqlite3_prepare_v2(db, select, -1, &row, NULL) == SQLITE_OK &&
              sqlite3_step(row) == SQLITE_ROW;
    char *text =
        sqlite3_mprintf("%Q", ok ? (const char *)sqlite3_column_text(row, 0) : sqlite3_errmsg(db));

    sqlite3_finalize(row);
    return text;
}

/* Closes the ledger. With SQLite 3.40, only the first query tells the two apart. */
static bool answers_as_library(struct ledger *ledger, enum pipeline_json setting)
{
    static const char *const SELECTS[] = {
        "SELECT typeof(CAST('[18446744073709551617]' AS BLOB) ->> 0)",
        "SELECT '{\"a.b\":1}' ->> 'a.b'",
        "SELECT '{\"3ds\":1}' ->> '3ds'",
        "SELECT '[7]' ->> -1",
        "SELECT '[7]' ->> '0'",
        "SELECT json_array('{a:[1]}' -> 'a')",
        "SELECT jsonb('[7]') ->> 0",
        "SELECT json_array(jsonb('[7]'), 0.1 + 0.2)",
        "SELECT json_type('NaN')",
        "SELECT json_valid(NULL)",
        "SELECT json('{')",
    };
    const struct user_sql_text text = {.file = "", .text = "", .json = setting};
    struct err err = {0};
    struct user_sql *sql;
    sqlite3 *library;
    bool is_same = true;

    must(user_sql_new(ledger, &text, &sql, &err));
    assert_int_equal(sqlite3_open(":memory:", &library), SQLITE_OK);
    for (size_t i = 0; i < sizeof(SELECTS) / sizeof(SELECTS[0]); i++) {
        char *ours = answer_of(ledger->db, SELECTS[i]);
        char *theirs = answer_of(library, SELECTS[i]);

        is_same &= strcmp(ours, theirs) == 0;
        sqlite3_free(ours);
        sqlite3_free(theirs);
    }
    sqlite3_close(library);
    user_sql_close(sql);
    ledger_close(ledger);
    return is_same;
}

static void the_setting_or_a_ledger_of_0_5_gets_the_answers_of_the_library(void **state)
{
    const bool is_newer = sqlite3_libversion_number() >= 3041000;
    struct ledger *scratch = NULL;
    struct err err = {0};

    (void)state;
    place_make(&place);
    assert_false(answers_as_library(must_open(&place), PIPELINE_JSON_AUTO));
    assert_true(answers_as_library(must_open(&place), PIPELINE_JSON_LIBRARY));

    make_older(&place, 22);
    must(ledger_scratch_open(place.path, "job", false, &scratch, &err));
    assert_int_equal(answers_as_library(scratch, PIPELINE_JSON_AUTO), is_newer);
    assert_false(answers_as_library(must_open(&place), PIPELINE_JSON_PORTABLE));
    assert_int_equal(answers_as_library(must_open(&place), PIPELINE_JSON_AUTO), is_newer);

    tell(&place, "DELETE FROM oncesink_state WHERE kind = 'json'"); /* as if 0.6 had upgraded it */
    assert_false(answers_as_library(must_open(&place), PIPELINE_JSON_AUTO));
    place_remove(&place);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(paths_texts_and_numbers_mean_the_same_with_each_version),
        cmocka_unit_test(new_json_is_the_same_with_each_version),
        cmocka_unit_test(the_setting_or_a_ledger_of_0_5_gets_the_answers_of_the_library),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
