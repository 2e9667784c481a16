/* The thread that gets tokens, with a program that leaves a mark each time, and no broker. */
#include "config_case.h"

#include "base/clock.h"
#include "kafka/client.h"

#include <sys/stat.h>

enum { PATIENCE_MS = 60000, PAUSE_US = 10000, CLIENTS = 3 };

static char marks[] = "/tmp/test_login.XXXXXX";

/* So often the program has run. */
static int64_t count_runs(void)
{
    struct stat file;

    assert_int_equal(stat(marks, &file), 0);
    return file.st_size;
}

static void await_runs(int64_t count)
{
    int64_t begun_ms = clock_monotonic_ms();

    while (count_runs() < count) {
        assert_true(clock_monotonic_ms() - begun_ms < PATIENCE_MS);
        usleep(PAUSE_US);
    }
}

static struct config *settings_with_life(int life_s)
{
    char *text = mem_print("security.protocol = SASL_PLAINTEXT\nsasl.mechanisms = OAUTHBEARER\n"
                           "sasl.oauthbearer.token.command = printf x >>%s; "
                           "echo '{\"access_token\": \"a.b.c\", \"expires_in\": %d}'\n",
                           marks, life_s);
    struct config *config = config_case_good(text);

    free(text);
    return config;
}

static void one_token_serves_all_clients_until_it_is_due(void **state)
{
    static const enum client_purpose PURPOSES[CLIENTS] = {CLIENT_ADMIN, CLIENT_INPUT,
                                                          CLIENT_PRODUCER};
    struct config *lasting = settings_with_life(3600);
    struct config *fleeting = settings_with_life(1);
    rd_kafka_t *clients[CLIENTS];
    struct err err;

    (void)state;
    for (size_t i = 0; i < CLIENTS; i++) {
        const struct client_options options = {.purpose = PURPOSES[i]};

        assert_true(client_new(lasting, &options, &clients[i], &err));
        await_runs(1);
    }
    client_renew_login(lasting);
    await_runs(2);
    assert_int_equal(count_runs(), 2); /* one for all, and one for the settings that were renewed */

    client_renew_login(fleeting);
    await_runs(5);
    assert_true(client_check_login(&err));
    for (size_t i = 0; i < CLIENTS; i++) {
        client_free(clients[i], "a client of the test");
    }
    config_free(lasting);
    config_free(fleeting);
}

static void each_client_with_tls_gets_new_keys(void **state)
{
    struct config *plain = config_case_good("");
    struct config *tls = config_case_good("security.protocol = SSL\n");
    struct config *sasl = config_case_good("security.protocol = SASL_SSL\nsasl.mechanisms = PLAIN\n"
                                           "sasl.username = u\nsasl.password = p\n");
    struct config *configs[CLIENTS] = {plain, tls, sasl};
    const struct client_options options = {.purpose = CLIENT_PRODUCER, .alone = true};
    rd_kafka_t *clients[CLIENTS];
    size_t count;
    struct err err;

    (void)state;
    for (size_t i = 0; i < CLIENTS; i++) {
        assert_true(client_new(configs[i], &options, &clients[i], &err));
        assert_true(client_renew_tls(configs[i], false, &count, &err));
        assert_int_equal(count, i);
    }
    for (size_t i = 0; i < CLIENTS; i++) {
        client_free(clients[i], "a client of the test");
        config_free(configs[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_client_with_tls_gets_new_keys),
        cmocka_unit_test(one_token_serves_all_clients_until_it_is_due),
    };
    int file = mkstemp(marks);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    close(file);
    unlink(marks);
    return failed;
}
