/* Settings of a log-in by token: what is needed for it, and whose they are. */
#include "config_case.h"

#include "config/config_client.h"
#include "config/config_login.h"

#define TOKEN    "security.protocol = SASL_SSL\nsasl.mechanisms = OAUTHBEARER\n"
#define ENDPOINT "sasl.oauthbearer.token.endpoint.url = https://login.example.com/token\n"
#define CLIENT   "sasl.oauthbearer.client.id = orders\nsasl.oauthbearer.client.secret = s3cret\n"

static void a_provider_needs_an_address_and_a_client(void **state)
{
    (void)state;
    config_free(config_case_good(TOKEN ENDPOINT CLIENT));
    config_case_bad(TOKEN, "f.conf:5: sasl.mechanisms", "where does the token come from",
                    "sasl.oauthbearer.token.endpoint.url", "sasl.oauthbearer.token.command", NULL);
    config_case_bad(TOKEN ENDPOINT, "f.conf:6", "sasl.oauthbearer.client.id, which isn't set",
                    NULL);
    config_case_bad(TOKEN ENDPOINT "sasl.oauthbearer.client.id = orders\n",
                    "sasl.oauthbearer.client.secret, which isn't set", NULL);
    config_case_bad(TOKEN CLIENT "sasl.oauthbearer.token.endpoint.url = login.example.com\n",
                    "https://", NULL);
    config_case_bad(TOKEN ENDPOINT CLIENT "sasl.oauthbearer.method = azure\n", "must be oidc",
                    NULL);
    config_case_bad(TOKEN ENDPOINT CLIENT "sasl.oauthbearer.grant.type = password\n",
                    "must be client_credentials", "sasl.oauthbearer.token.command", NULL);
}

static void a_program_needs_nothing_else(void **state)
{
    (void)state;
    config_free(
        config_case_good(TOKEN "sasl.oauthbearer.token.command = /bin/token --for kafka\n"));
}

static void what_librdkafka_does_itself_is_left_to_it(void **state)
{
    struct config *config = config_case_good(TOKEN "enable.sasl.oauthbearer.unsecure.jwt = true\n"
                                                   "sasl.oauthbearer.config = principal=admin\n");

    (void)state;
    assert_false(config_login_by_token(config, SIDE_INPUTS));
    config_free(config);
    config = config_case_good("sasl.mechanisms = OAUTHBEARER\n"); /* without SASL it is nothing */
    assert_false(config_login_by_token(config, SIDE_INPUTS));
    config_free(config);
}

static void extensions_are_names_and_values(void **state)
{
    (void)state;
    config_free(config_case_good(
        TOKEN ENDPOINT CLIENT
        "sasl.oauthbearer.extensions = logicalCluster=lkc-1,identityPoolId=pool-1\n"));
    config_case_bad(TOKEN ENDPOINT CLIENT "sasl.oauthbearer.extensions = lkc-1\n", "f.conf:9",
                    "NAME=VALUE", NULL);
    config_case_bad(TOKEN ENDPOINT CLIENT "sasl.oauthbearer.extensions = auth=x\n", "NAME=VALUE",
                    NULL);
}

static void java_s_names_are_taken(void **state)
{
    struct config *config =
        config_case_good(TOKEN ENDPOINT "sasl.oauthbearer.client.credentials.client.id = orders\n"
                                        "sasl.oauthbearer.client.credentials.client.secret = x\n");
    char *printed = config_case_printed(config);

    (void)state;
    assert_string_equal(config_client_value(config, "sasl.oauthbearer.client.id"), "orders");
    assert_non_null(strstr(printed, "client.credentials.client.secret = [hidden]"));
    free(printed);
    config_free(config);
    config_case_bad(TOKEN ENDPOINT CLIENT "sasl.oauthbearer.client.credentials.client.id = x\n",
                    "is set already", NULL);
}

static void each_cluster_has_its_own(void **state)
{
    struct config *config = config_case_good(
        "output.bootstrap.servers = berlin:9092\noutput.security.protocol = SASL_SSL\n"
        "output.sasl.mechanisms = OAUTHBEARER\noutput.sasl.oauthbearer.token.command = token\n"
        "output.https.ca.location = /etc/ca.crt\n");

    (void)state;
    assert_false(config_login_by_token(config, SIDE_INPUTS));
    assert_true(config_login_by_token(config, SIDE_OUTPUTS));
    config_free(config);
    config_case_bad("output.bootstrap.servers = b:1\noutput.security.protocol = SASL_SSL\n"
                    "output.sasl.mechanisms = OAUTHBEARER\n" ENDPOINT CLIENT,
                    "f.conf:6: output.sasl.mechanisms", NULL);
    config_case_bad("producer." CLIENT, "share one login token", NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_provider_needs_an_address_and_a_client),
        cmocka_unit_test(a_program_needs_nothing_else),
        cmocka_unit_test(what_librdkafka_does_itself_is_left_to_it),
        cmocka_unit_test(extensions_are_names_and_values),
        cmocka_unit_test(java_s_names_are_taken),
        cmocka_unit_test(each_cluster_has_its_own),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
