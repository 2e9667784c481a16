/* The address of a source that is MySQL. */
#include "config/config_address.h"

#include "base/count.h"
#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void an_address_is_split_and_decoded(void **state)
{
    static const char *const MODES[] = {"verified", "required", "disabled"};
    static const char *const CASES[][2] = {
        {"mysql://u@db/shop", "u - db 3306 shop verified -"},
        {"mysql://u%40x:a:%2f%2541@db:1/my%20shop", "u@x a:/%41 db 1 my shop verified -"},
        {"mysql://u@[::1]/s?ssl-mode=DISABLED", "u - ::1 3306 s disabled -"},
        {"mysql://u@[::1]:65535/s?ssl-mode=required", "u - ::1 65535 s required -"},
        {"mysql://u@db/s?ssl-ca=/a%26b&ssl-mode=VERIFY_IDENTITY", "u - db 3306 s verified /a&b"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(CASES); i++) {
        struct mysql_address address;
        char *parts;

        assert_null(config_address_read_mysql(CASES[i][0], &address));
        parts = mem_print("%s %s %s %u %s %s %s", address.user,
                          address.password != NULL ? address.password : "-", address.host,
                          address.port, address.database, MODES[address.tls],
                          address.ca_file != NULL ? address.ca_file : "-");
        assert_string_equal(parts, CASES[i][1]);
        free(parts);
        free(address.text);
    }
}

static void a_wrong_address_is_refused_with_its_reason(void **state)
{
    static const char *const CASES[][2] = {
        {"jdbc:mysql://u@db/s", "or mysql://"},
        {"mariadb://u@db/s", "or mysql://"},
        {"mysql://", "must be as"},
        {"mysql://db/s", "must be as"},
        {"mysql://@db/s", "must be as"},
        {"mysql://u@/s", "must be as"},
        {"mysql://u@db", "must be as"},
        {"mysql://u@db/", "must be as"},
        {"mysql://u@db?ssl-ca=/ca", "must be as"},
        {"mysql://u@db:/s", "must be as"},
        {"mysql://u@db:0/s", "must be as"},
        {"mysql://u@db:65537/s", "must be as"},
        {"mysql://u@one,two/s", "must be as"},
        {"mysql://u@[::1/s", "must be as"},
        {"mysql://u@[::1]1/s", "must be as"},
        {"mysql://u:a@b@db/s", "has an @"},
        {"mysql://u:a/b@db/s", "has an @"},
        {"mysql://u:a%4@db/s", "%25"},
        {"mysql://u@db/s%00", "%25"},
        {"mysql://u@db/s?useSSL=false", "takes only"},
        {"mysql://u@db/s?ssl-mode", "takes only"},
        {"mysql://u@db/s?ssl-ca=", "takes only"},
        {"mysql://u@db/s?ssl-mode=REQUIRED&ssl-mode=DISABLED", "each once"},
        {"mysql://u@db/s?ssl-mode=PREFERRED", "VERIFY_IDENTITY"},
        {"mysql://u@db/s?ssl-mode=VERIFY_CA&ssl-ca=ca", "VERIFY_IDENTITY"},
        {"mysql://u@db/s?ssl-mode=REQUIRED&ssl-ca=ca", "checks no certificate"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(CASES); i++) {
        const char *fault = config_address_source_fault(CASES[i][0]);

        if (fault == NULL || strstr(fault, CASES[i][1]) == NULL) {
            fail_msg("%s: %s", CASES[i][0], fault != NULL ? fault : "accepted");
        }
    }
}

static void only_the_source_may_be_mysql(void **state)
{
    (void)state;
    assert_null(config_address_source_fault("postgres://db/s"));
    assert_null(config_address_source_fault("mysql://u@db/s"));
    assert_non_null(config_address_database_fault("mysql://u@db/s"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_address_is_split_and_decoded),
        cmocka_unit_test(a_wrong_address_is_refused_with_its_reason),
        cmocka_unit_test(only_the_source_may_be_mysql),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
