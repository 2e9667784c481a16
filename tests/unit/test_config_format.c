/* Formats of keys and values, and the schema registry. */
#include "config_case.h"

#include "config/config_format.h"

#define SQL "pipeline.sql = p.sql\n"
#define URL "schema.registry.url = http://localhost:8081\n"

static void a_format_names_a_file_and_a_message(void **state)
{
    struct config_format format;

    (void)state;
    assert_true(config_format_read("avro:/etc/o#1.avsc", &format));
    assert_int_equal(format.kind, FORMAT_AVRO);
    assert_string_equal(format.file, "/etc/o#1.avsc");
    assert_int_equal(format.file_size, strlen("/etc/o#1.avsc"));
    assert_null(format.message);
    assert_true(config_format_read("protobuf:o.proto#shop.Order", &format));
    assert_int_equal(format.kind, FORMAT_PROTOBUF);
    assert_int_equal(format.file_size, strlen("o.proto"));
    assert_string_equal(format.message, "shop.Order");
    assert_true(config_format_read("protobuf:o.proto", &format));
    assert_null(format.message);
    assert_false(config_format_read("avro:", &format));
    assert_false(config_format_read("protobuf:#shop.Order", &format));
    assert_false(config_format_read("protobuf:o.proto#", &format));
    assert_false(config_format_read("avro", &format));
    config_case_bad(SQL "value.format = avro\n", "f.conf:5", "must be plain, registry, avro:FILE",
                    NULL);
}

static void a_registry_must_have_an_address(void **state)
{
    (void)state;
    config_case_bad(SQL "value.format = registry\n", "schema.registry.url isn't set", NULL);
    config_case_bad(SQL "output.key.format = registry\n", "schema.registry.url isn't set", NULL);
    config_case_bad(SQL "value.format = registry\nschema.registry.url = localhost:8081\n",
                    "f.conf:6", "must begin with https:// or http://", NULL);
    config_case_bad(SQL "value.format = registry\nschema.registry.url = https://me:word@there\n",
                    "schema.registry.basic.auth.user.info", NULL);
    config_free(config_case_good(SQL URL "value.format = registry\n"));
    config_free(config_case_good(SQL
                                 "value.format = registry\n"
                                 "schema.registry.url = https://one:8081, https://two:8081/\n"));
}

static void without_sql_only_the_input_may_have_a_format(void **state)
{
    char *said;

    (void)state;
    config_case_bad(URL "output.value.format = registry\n", "f.conf:5", "there is no pipeline.sql",
                    NULL);
    said = config_case_warnings(URL "value.format = registry\n");
    assert_non_null(strstr(said, "value.format has no effect without SQL"));
    free(said);
    said = config_case_warnings(SQL URL);
    assert_non_null(strstr(said, "set value.format = registry. Otherwise"));
    free(said);
}

static void settings_of_connect_mean_the_same(void **state)
{
    struct config *config =
        config_case_good(SQL "value.converter = io.confluent.connect.avro.AvroConverter\n"
                             "value.converter.schema.registry.url = http://localhost:8081\n"
                             "value.converter.basic.auth.credentials.source = USER_INFO\n"
                             "value.converter.basic.auth.user.info = me:pass-word\n"
                             "key.converter = org.apache.kafka.connect.storage.StringConverter\n"
                             "key.converter.schema.registry.url = http://localhost:8081\n"
                             "key.converter.basic.auth.user.info = me:pass-word\n");
    struct config_format format;
    char *printed = config_case_printed(config);

    (void)state;
    assert_true(config_format_read(config->value_format, &format));
    assert_int_equal(format.kind, FORMAT_REGISTRY);
    assert_true(config_format_read(config->key_format, &format));
    assert_int_equal(format.kind, FORMAT_PLAIN);
    assert_string_equal(config->registry.url, "http://localhost:8081");
    assert_string_equal(config->registry.user_info, "me:pass-word");
    assert_null(strstr(printed, "pass-word"));
    free(printed);
    config_free(config);
    config_case_bad("value.converter.schema.registry.url = http://one\n"
                    "key.converter.schema.registry.url = http://two\n",
                    "is set already", NULL);
    config_case_bad("basic.auth.credentials.source = URL\n", "is always USER_INFO", NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_format_names_a_file_and_a_message),
        cmocka_unit_test(a_registry_must_have_an_address),
        cmocka_unit_test(without_sql_only_the_input_may_have_a_format),
        cmocka_unit_test(settings_of_connect_mean_the_same),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
