/* Texts of errors that are too long lose their end, and no half letter stays. */
#include "base/err.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static void a_text_is_cut_between_letters(void **state)
{
    static const struct {
        const char *text;
        size_t room;
        int size;
    } CASES[] = {
        {"", 0, 0},
        {"", 5, 0},
        {"abc", 5, 3},
        {"abc", 2, 2},
        {"aü", 3, 3},
        {"aü", 2, 1},
        {"€", 3, 3},
        {"€", 2, 0},
        {"€", 1, 0},
        {"a€b", 3, 1},
        {"a€b", 4, 4},
        {"a🦉", 5, 5},
        {"a🦉", 4, 1},
        {"a🦉", 2, 1},
        {"üü", 3, 2},
        {"üü", 4, 4},
        {"\xfc", 1, 0},                 /* not UTF-8: half a letter */
        {"\x80\x80\x80\x80\x80", 5, 5}, /* no letter begins there */
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        assert_int_equal(err_fit(CASES[i].text, CASES[i].room), CASES[i].size);
    }
}

static void an_errors_text_ends_with_a_whole_letter(void **state)
{
    char words[ERR_TEXT_MAX + 1];
    struct err err;

    (void)state;
    for (size_t i = 0; i + 1 < sizeof(words); i += 2) {
        snprintf(&words[i], 3, "ü");
    }
    err_set(&err, ERR_FAILED, 0, "%s", words);
    assert_int_equal(strlen(err.text), ERR_TEXT_MAX - 2);
    err_wrap(&err, "ab");
    assert_int_equal(strlen(err.text), ERR_TEXT_MAX - 2);
    err_wrap(&err, "a");
    assert_int_equal(strlen(err.text), ERR_TEXT_MAX - 1);
}

static void a_text_that_is_cut_has_no_half_command(void **state)
{
    static const char COMMAND[] = "oncesink-recover rewind '/a. b/c.conf' --to-batch 1244";
    struct err err;

    (void)state;
    for (int before = ERR_TEXT_MAX - 100; before < ERR_TEXT_MAX; before++) {
        err_set(&err, ERR_FAILED, 0, "%s; and more", COMMAND);
        err_wrap(&err, "%*s", before, "");
        assert_true(strstr(err.text, COMMAND) != NULL || strstr(err.text, "rewind") == NULL);
    }
    err_set(&err, ERR_FAILED, 0, "run %s. These are: %*s", COMMAND, ERR_TEXT_MAX, "");
    assert_non_null(strstr(err.text, COMMAND));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_text_is_cut_between_letters),
        cmocka_unit_test(a_text_that_is_cut_has_no_half_command),
        cmocka_unit_test(an_errors_text_ends_with_a_whole_letter),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
