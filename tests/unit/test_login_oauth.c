/* What providers answer and programs print, read as a token. */
#include "kafka/login/login_oauth.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { NOW_S = 1700000000 };

/* {"alg":"none"}.{"sub":"orders","exp":1700000090}.signature */
#define JWT "eyJhbGciOiJub25lIn0.eyJzdWIiOiJvcmRlcnMiLCJleHAiOjE3MDAwMDAwOTB9.c2ln"

static void assert_token(const char *text, const char *token, int64_t life_ms)
{
    struct login_token read = {.text = NULL};
    struct err err;

    if (!login_oauth_read(text, INT64_C(1000) * NOW_S, &read, &err)) {
        fail_msg("%s: %s", text, err.text);
    }
    assert_string_equal(read.text, token);
    assert_int_equal(read.life_ms, life_ms);
    free(read.text);
}

static void assert_none(const char *text, int64_t now_s, const char *words)
{
    struct login_token read = {.text = NULL};
    struct err err;

    assert_false(login_oauth_read(text, 1000 * now_s, &read, &err));
    assert_null(read.text);
    assert_int_equal(err.kind, ERR_SETTINGS);
    assert_non_null(strstr(err.text, words));
    assert_null(strstr(err.text, "eyJ")); /* no part of a token */
}

static void an_answer_says_how_long_its_token_lives(void **state)
{
    (void)state;
    assert_token("{\"access_token\": \"" JWT "\", \"expires_in\": 3600}", JWT, 3600000);
    assert_token("{\"expires_in\": \"1.5\", \"access_token\": \"opaque\"}", "opaque", 1500);
    assert_token("{\"access_token\": \"opaque\", \"expires_in\": 1e300}", "opaque",
                 INT64_C(30) * 24 * 3600 * 1000);
}

static void a_jwt_alone_says_when_it_ends(void **state)
{
    (void)state;
    assert_token(JWT, JWT, 90000);
    assert_token("{\"access_token\": \"" JWT "\"}", JWT, 90000);
}

static void a_token_that_says_nothing_is_soon_replaced(void **state)
{
    (void)state;
    assert_token("ya29.opaque-token", "ya29.opaque-token", 300000);
    assert_token("a.!.b", "a.!.b", 300000);
    assert_token("a.e30.b", "a.e30.b", 300000); /* {} */
    assert_token("\n {\"access_token\": \"a\"}", "a", 300000);
    assert_token("a..b", "a..b", 300000);
}

static void what_is_no_token_is_refused(void **state)
{
    static const char *const TEXTS[] = {"",
                                        "Please log in first",
                                        "{\"access_token\": \"" JWT,
                                        "{\"token\": \"" JWT "\"}",
                                        "{\"access_token\": 3}",
                                        "{\"access_token\": \"\"}",
                                        "{\"access_token\": \"" JWT "\\n\"}"};

    (void)state;
    for (size_t i = 0; i < sizeof(TEXTS) / sizeof(TEXTS[0]); i++) {
        assert_none(TEXTS[i], NOW_S, "the response contains no token");
    }
}

static void one_that_has_expired_is_refused(void **state)
{
    (void)state;
    assert_none(JWT, NOW_S + 100, "expired already, 10 s ago");
    assert_none("{\"access_token\": \"" JWT "\", \"expires_in\": 0}", NOW_S, "expired already");
}

static void a_token_is_no_larger_than_brokers_take(void **state)
{
    static char huge[512 * 1024 + 2];

    (void)state;
    memset(huge, 'a', sizeof(huge) - 1);
    assert_none(huge, NOW_S, "larger than 512 KiB");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_answer_says_how_long_its_token_lives),
        cmocka_unit_test(a_jwt_alone_says_when_it_ends),
        cmocka_unit_test(a_token_that_says_nothing_is_soon_replaced),
        cmocka_unit_test(what_is_no_token_is_refused),
        cmocka_unit_test(one_that_has_expired_is_refused),
        cmocka_unit_test(a_token_is_no_larger_than_brokers_take),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
