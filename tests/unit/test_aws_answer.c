/* Credentials are taken from what services and programs answer, and a refusal keeps its reason. */
#include "kafka/login/aws_answer.h"

#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define ROLE                                                                                       \
    "<AssumeRoleWithWebIdentityResponse xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\">\n"    \
    "  <AssumeRoleWithWebIdentityResult>\n    <Credentials>\n"                                     \
    "      <SessionToken>A/session+token==</SessionToken>\n"                                       \
    "      <SecretAccessKey>a/secret</SecretAccessKey>\n"                                          \
    "      <Expiration>2026-01-01T00:00:00Z</Expiration>\n"                                        \
    "      <AccessKeyId>ASIAMADEUP</AccessKeyId>\n    </Credentials>\n"

enum { NEW_YEAR_S = 1767225600 };

static void credentials_are_read_in_each_form(void **state)
{
    static const struct {
        bool (*read)(const char *, struct aws_credentials *, struct err *);
        const char *text;
        const char *session;
        int64_t expires_ms;
    } CASES[] = {
        {aws_answer_xml, ROLE, "A/session+token==", INT64_C(1000) * NEW_YEAR_S},
        /* an instance */
        {aws_answer_json,
         "{\"Code\": \"Success\", \"AccessKeyId\": \"ASIAMADEUP\", \"SecretAccessKey\": "
         "\"a/secret\", \"Token\": \"t\", \"Expiration\": \"2026-01-01T00:00:00Z\"}",
         "t", INT64_C(1000) * NEW_YEAR_S},
        /* a program */
        {aws_answer_json,
         "{\"Version\": 1, \"AccessKeyId\": \"ASIAMADEUP\", \"SecretAccessKey\": \"a/secret\", "
         "\"SessionToken\": \"t\", \"Expiration\": \"2026-01-01T01:00:00+01:00\"}",
         "t", INT64_C(1000) * NEW_YEAR_S},
        {aws_answer_json, "{\"AccessKeyId\":\"ASIAMADEUP\",\"SecretAccessKey\":\"a/secret\"}",
         "none", INT64_MAX},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct aws_credentials credentials;
        struct err err;

        if (!CASES[i].read(CASES[i].text, &credentials, &err)) {
            fail_msg("%zu: %s", i, err.text);
        }
        assert_string_equal(credentials.key_id, "ASIAMADEUP");
        assert_string_equal(credentials.secret, "a/secret");
        assert_string_equal(credentials.session != NULL ? credentials.session : "none",
                            CASES[i].session);
        assert_int_equal(credentials.expires_ms, CASES[i].expires_ms);
        aws_credentials_deinit(&credentials);
    }
}

static void what_lacks_a_part_is_refused_without_its_secrets(void **state)
{
    static const struct {
        const char *text;
        const char *words;
    } CASES[] = {
        {"", "isn't a JSON object"},
        {"[\"s3cret\"]", "isn't a JSON object"},
        {"{\"SecretAccessKey\": \"s3cret\"}", "no AccessKeyId"},
        {"{\"AccessKeyId\": \"A\", \"Token\": \"s3cret\"}", "no SecretAccessKey"},
        {"{\"AccessKeyId\": \"A\", \"SecretAccessKey\": 7}", "no SecretAccessKey"},
        {"{\"AccessKeyId\": \"A\", \"SecretAccessKey\": \"s3cret\", \"Expiration\": \"soon\"}",
         "'soon' isn't a time"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct aws_credentials credentials;
        struct err err;

        assert_false(aws_answer_json(CASES[i].text, &credentials, &err));
        assert_int_equal(err.kind, ERR_SETTINGS);
        assert_non_null(strstr(err.text, CASES[i].words));
        assert_null(strstr(err.text, "s3cret"));
        assert_false(aws_answer_xml(CASES[i].text, &credentials, &err));
    }
}

static void a_part_is_neither_empty_nor_huge(void **state)
{
    char *huge = mem_print("<AccessKeyId>A</AccessKeyId><SecretAccessKey>s</SecretAccessKey>"
                           "<SessionToken>%0*d</SessionToken>",
                           64 * 1024 + 1, 0);
    struct aws_credentials credentials;
    struct err err;

    (void)state;
    assert_false(aws_answer_xml(huge, &credentials, &err));
    assert_non_null(strstr(err.text, "SessionToken is larger than 64 KiB"));
    assert_false(aws_answer_xml("<AccessKeyId></AccessKeyId><SecretAccessKey>s</SecretAccessKey>",
                                &credentials, &err));
    assert_non_null(strstr(err.text, "no AccessKeyId"));
    free(huge);
}

static void a_refusal_keeps_its_reason(void **state)
{
    static const struct {
        const char *text;
        const char *reason;
    } CASES[] = {
        {"<ErrorResponse><Error><Type>Sender</Type><Code>AccessDenied</Code>\n"
         "<Message>Not authorized to perform\nsts:AssumeRole</Message></Error></ErrorResponse>",
         "AccessDenied: Not authorized to perform sts:AssumeRole"},
        {"{\"code\": \"InvalidParameter\", \"message\": \"no role\"}", "InvalidParameter: no role"},
        {"{\"message\": \"no role\"}", "no role"},
        {"bad gateway", "bad gateway"},
        {"", ""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        char reason[AWS_REASON_SIZE];

        aws_answer_reason(CASES[i].text, reason);
        assert_string_equal(reason, CASES[i].reason);
    }
}

static void only_an_address_that_nobody_else_can_read_is_private(void **state)
{
    static const struct {
        const char *uri;
        bool is_private;
    } CASES[] = {
        {"https://vault.example/x", true},
        {"http://127.0.0.1:8080/x", true},
        {"http://LOCALHOST/x", true},
        {"http://[::1]:80/x", true},
        {"http://169.254.170.23/v1/credentials", true},
        {"http://vault.example/x", false},
        {"http://127.example/x", false},
        {"http://localhost.example/x", false},
        {"http://127.0.0.1:80@vault.example/", false},
        {"http://169.254.170.234/", false},
        {"http://", false},
        {"file:///x", false},
        {"", false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        assert_int_equal(aws_answer_is_private(CASES[i].uri), CASES[i].is_private);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(credentials_are_read_in_each_form),
        cmocka_unit_test(what_lacks_a_part_is_refused_without_its_secrets),
        cmocka_unit_test(a_part_is_neither_empty_nor_huge),
        cmocka_unit_test(a_refusal_keeps_its_reason),
        cmocka_unit_test(only_an_address_that_nobody_else_can_read_is_private),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
