/* Secrets that come from files are read again: after a refusal, and at SIGHUP. */
#include "config_case.h"

#include "config/config_client.h"
#include "config/config_renew.h"

#include <stdio.h>
#include <sys/stat.h>

#define SECRET   "${file:${env:SECRET_FILE}}\n"
#define TABLE    "output.table = t\n"
#define DATABASE TABLE "output.database = postgresql://app@db/shop\n"
#define REGISTRY TABLE "value.format = registry\nschema.registry.url = http://registry\n"

static char folder[] = "/tmp/oncesink-renew-XXXXXX";
static char path[sizeof(folder) + sizeof("/secret")];

static void write_secret(const char *text)
{
    FILE *file = fopen(path, "we");

    assert_non_null(file);
    fputs(text, file);
    assert_int_equal(fclose(file), 0);
}

static void take_settings(struct config *config, const char *text)
{
    struct config *fresh = config_case_good(text);
    bool login;

    config_renew(config, fresh, &login);
    config_free(fresh);
}

static void a_refusal_renews_the_secrets_of_that_login_alone(void **state)
{
    struct config *config;

    (void)state;
    write_secret("a:1\n");
    config = config_case_good(REGISTRY "output.database = postgresql://app@db/shop\n"
                                       "output.database.password = " SECRET
                                       "basic.auth.user.info = " SECRET "sasl.password = " SECRET);
    assert_false(config_renew_secrets(config, CONFIG_TO_DATABASE));
    write_secret("a:2\n");
    assert_true(config_renew_secrets(config, CONFIG_TO_DATABASE));
    assert_false(config_renew_secrets(config, CONFIG_TO_DATABASE));
    assert_string_equal(config->database_password, "a:2");
    assert_string_equal(config->registry.user_info, "a:1");
    assert_true(config_renew_secrets(config, CONFIG_TO_REGISTRY));
    assert_string_equal(config->registry.user_info, "a:2");
    assert_string_equal(config_client_value(config, "sasl.password"), "a:1");
    assert_true(config_renew_secrets(config, CONFIG_TO_KAFKA));
    assert_false(config_renew_secrets(config, CONFIG_TO_KAFKA));
    assert_string_equal(config_client_value(config, "sasl.password"), "a:2");
    config_free(config);
}

static void a_bad_file_leaves_the_old_value(void **state)
{
    static const char *const BAD[] = {"", "jdbc:postgresql://db/shop", "postgresql://a\nb"};
    struct config *config;

    (void)state;
    write_secret("postgresql://app:1@db/shop");
    config = config_case_good(TABLE "output.database = " SECRET);
    for (size_t i = 0; i < sizeof(BAD) / sizeof(BAD[0]); i++) {
        write_secret(BAD[i]);
        assert_false(config_renew_secrets(config, CONFIG_TO_DATABASE));
    }
    assert_int_equal(unlink(path), 0);
    assert_false(config_renew_secrets(config, CONFIG_TO_DATABASE));
    assert_int_equal(mkfifo(path, 0600), 0); /* whoever opens it waits for a writer */
    assert_false(config_renew_secrets(config, CONFIG_TO_DATABASE));
    assert_int_equal(unlink(path), 0);
    assert_string_equal(config->database, "postgresql://app:1@db/shop");
    write_secret("postgresql://app:2@db/shop");
    assert_true(config_renew_secrets(config, CONFIG_TO_DATABASE));
    assert_string_equal(config->database, "postgresql://app:2@db/shop");
    config_free(config);
}

static void sighup_renews_the_logins_and_where_they_come_from(void **state)
{
    struct config *config = config_case_good(DATABASE "sasl.password = 1\n");

    (void)state;
    write_secret("1");
    take_settings(config, TABLE "output.database = postgresql://app@other/shop\n"
                                "output.database.password = " SECRET "sasl.password = " SECRET);
    assert_string_equal(config->database, "postgresql://app@other/shop");
    assert_string_equal(config->database_password, "1");
    write_secret("2");
    assert_true(config_renew_secrets(config, CONFIG_TO_DATABASE));
    assert_true(config_renew_secrets(config, CONFIG_TO_KAFKA));
    config_free(config);

    config = config_case_good(REGISTRY);
    take_settings(config, REGISTRY "basic.auth.user.info = a:b\n");
    assert_string_equal(config->registry.user_info, "a:b");
    config_free(config);
}

static void sighup_neither_adds_a_database_nor_takes_it_away(void **state)
{
    struct config *with = config_case_good(DATABASE);
    struct config *without = config_case_good(TABLE);

    (void)state;
    take_settings(with, TABLE);
    take_settings(without, DATABASE);
    assert_non_null(with->database);
    assert_null(without->database);
    config_free(with);
    config_free(without);
}

static void sighup_takes_keys_and_certificates_together_or_not_at_all(void **state)
{
    struct config *config = config_case_good("ssl.key.location = a.key\n");

    (void)state;
    take_settings(config, "ssl.key.location = b.key\nssl.key.password = p\n");
    assert_string_equal(config_client_value(config, "ssl.key.location"), "a.key");
    take_settings(config, "ssl.key.location = b.key\n");
    assert_string_equal(config_client_value(config, "ssl.key.location"), "b.key");
    config_free(config);
}

static int make_folder(void **state)
{
    (void)state;
    if (mkdtemp(folder) == NULL) {
        return -1;
    }
    snprintf(path, sizeof(path), "%s/secret", folder);
    return setenv("SECRET_FILE", path, 1);
}

static int remove_folder(void **state)
{
    (void)state;
    unlink(path);
    return rmdir(folder);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_refusal_renews_the_secrets_of_that_login_alone),
        cmocka_unit_test(a_bad_file_leaves_the_old_value),
        cmocka_unit_test(sighup_renews_the_logins_and_where_they_come_from),
        cmocka_unit_test(sighup_neither_adds_a_database_nor_takes_it_away),
        cmocka_unit_test(sighup_takes_keys_and_certificates_together_or_not_at_all),
    };

    return cmocka_run_group_tests(tests, make_folder, remove_folder);
}
