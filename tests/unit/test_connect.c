/* The names of the JDBC sinks' settings. tests/cli/connect.bats has whole translations. */
#include "config/connect/connect.h"

#include "base/count.h"
#include "config/config_table.h"
#include "config/connect/connect_names.h"

#include <fnmatch.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const char OF_LIBRDKAFKA[] =
    "@(bootstrap.servers|security.protocol|sasl.@(mechanism|username|password))";

static void a_sink_s_name_gives_ours(void **state)
{
    (void)state;
    assert_string_equal(connect_our_name("pk.fields"), "output.table.key.fields");
    assert_string_equal(connect_our_name("key.converter.schema.registry.url"),
                        "schema.registry.url");
    assert_string_equal(connect_our_name("tasks.max"), "");
    assert_null(connect_our_name("pk"));
}

static void each_of_our_names_is_a_setting(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT(CONNECT_NAMES); i++) {
        const char *ours = CONNECT_NAMES[i].ours;
        const char *alias;

        if (ours != NULL && fnmatch(OF_LIBRDKAFKA, ours, FNM_EXTMATCH) != 0) {
            assert_non_null(config_row_find(ours, &alias));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_sink_s_name_gives_ours),
        cmocka_unit_test(each_of_our_names_is_a_setting),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
