/* Programs of the settings are run, bounded, and what they say is kept. */
#include "base/command.h"

#include "base/clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { GENEROUS_MS = 60000 };

static void what_a_program_prints_comes_without_its_line_end(void **state)
{
    struct err err;
    char *printed;

    (void)state;
    assert_true(command_run("echo warned >&2; echo ' a token '", GENEROUS_MS, &printed, &err));
    assert_string_equal(printed, "a token");
    free(printed);
}

static void a_program_that_fails_is_told_with_its_last_words(void **state)
{
    static const struct {
        const char *command;
        enum err_kind kind;
        const char *words;
    } CASES[] = {
        {"echo first >&2; echo 'no network' >&2; echo >&2; exit 3", ERR_TEMPORARY,
         "exit code 3: no network"},
        {"exit 1", ERR_TEMPORARY, "no reason"},
        {"kill -9 $$", ERR_TEMPORARY, "exit code 137"},
        {"/nowhere/program", ERR_SETTINGS, "/nowhere/program: not found"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct err err;
        char *printed;

        assert_false(command_run(CASES[i].command, GENEROUS_MS, &printed, &err));
        assert_int_equal(err.kind, CASES[i].kind);
        assert_non_null(strstr(err.text, CASES[i].words));
    }
}

/* What it has started holds its output open. */
static void a_program_that_hangs_is_ended_with_what_it_has_started(void **state)
{
    int64_t begun_ms = clock_monotonic_ms();
    struct err err;
    char *printed;

    (void)state;
    assert_false(command_run("sleep 100 & sleep 100", 100, &printed, &err));
    assert_int_equal(err.kind, ERR_TEMPORARY);
    assert_true(clock_monotonic_ms() - begun_ms < GENEROUS_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_a_program_prints_comes_without_its_line_end),
        cmocka_unit_test(a_program_that_fails_is_told_with_its_last_words),
        cmocka_unit_test(a_program_that_hangs_is_ended_with_what_it_has_started),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
