/* The files of Amazon's tools are read as those tools read them. */
#include "kafka/login/aws_files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static char credentials[] = "[default]\n"
                            "aws_access_key_id=FIRST\n"
                            "AWS_Secret_Access_Key = a/b+c=\r\n"
                            "aws_session_token =\n"
                            "\n"
                            "[ copy ]\n"
                            "# aws_access_key_id = OLD\n"
                            "aws_access_key_id = SECOND # since May\n";
static char config[] = "[default]\n"
                       "region = eu-west-1\n"
                       "s3 =\n"
                       "  region = elsewhere\n"
                       "aws_access_key_id = NEVER\n"
                       "[profile copy]\n"
                       "region = us-east-1\n"
                       "region = us-east-2\n"
                       "[profile \"two words\"]\n"
                       "credential_process = /opt/login --for \"a b\"\n"
                       "[sso-session copy2]\n"
                       "region = nowhere";

static void a_value_is_that_of_its_profile(void **state)
{
    static const struct {
        const char *profile;
        const char *name;
        const char *value;
    } CASES[] = {
        {"default", "aws_access_key_id", "FIRST"},
        {"default", "aws_secret_access_key", "a/b+c="},
        {"default", "aws_session_token", NULL},
        {"default", "region", "eu-west-1"},
        {"copy", "aws_access_key_id", "SECOND"},
        {"copy", "aws_secret_access_key", NULL},
        {"copy", "region", "us-east-2"},
        {"two words", "credential_process", "/opt/login --for \"a b\""},
        {"copy2", "region", NULL},
        {"cop", "region", NULL},
    };
    const struct aws_files files = {.credentials.text = credentials, .config.text = config};

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        char *value = aws_files_value(&files, CASES[i].profile, CASES[i].name);

        assert_int_equal(value == NULL, CASES[i].value == NULL);
        if (value != NULL) {
            assert_string_equal(value, CASES[i].value);
        }
        free(value);
    }
}

static bool has_login(const struct aws_files *files, const char *profile)
{
    char *key = aws_files_value(files, profile, "aws_access_key_id");
    char *command = aws_files_value(files, profile, "credential_process");
    bool has = key != NULL || command != NULL;

    free(key);
    free(command);
    return has;
}

static void a_profile_may_be_in_either_file(void **state)
{
    const struct aws_files files = {.credentials.text = credentials, .config.text = config};

    (void)state;
    assert_true(has_login(&files, "copy"));
    assert_true(has_login(&files, "two words"));
    assert_false(has_login(&files, "nobody"));
    assert_false(has_login(&(struct aws_files){0}, "default"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_value_is_that_of_its_profile),
        cmocka_unit_test(a_profile_may_be_in_either_file),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
