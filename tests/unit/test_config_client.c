/* Settings that go to librdkafka: names, clients, what the protocol fixes, secrets. */
#include "config_case.h"

#include "base/text.h"
#include "config/config_client.h"
#include "config/config_tools.h"

#include <fcntl.h>
#include <stdio.h>

static const struct config_kafka *find(const struct config *config, const char *name)
{
    for (size_t i = 0; i < config->kafka_count; i++) {
        if (strcmp(config->kafka[i].name, name) == 0) {
            return &config->kafka[i];
        }
    }
    return NULL;
}

static void names_go_to_the_client_that_has_them(void **state)
{
    struct config *config =
        config_case_good("consumer.client.id = c\nfetch.min.bytes = 2\nclient.id = both\n"
                         "producer.client.id = p\nkafka.security.protocol = plaintext\n"
                         "compression.type = lz4\nclient.rack = r1\n");

    (void)state;
    assert_int_equal(find(config, "bootstrap.servers")->client, CONFIG_BOTH);
    assert_int_equal(find(config, "fetch.min.bytes")->client, CONFIG_CONSUMER);
    assert_int_equal(find(config, "compression.type")->client, CONFIG_PRODUCER);
    assert_int_equal(find(config, "security.protocol")->client, CONFIG_BOTH);
    assert_int_equal(find(config, "client.rack")->client, CONFIG_CONSUMER);
    /* settings for both clients come first, so that the special one wins */
    assert_string_equal(find(config, "client.id")->value, "both");
    assert_int_equal(config->kafka[2].client, CONFIG_BOTH);
    assert_int_not_equal(config->kafka[3].client, CONFIG_BOTH);
    config_free(config);
}

static void a_setting_of_the_other_client_is_refused(void **state)
{
    (void)state;
    config_case_bad("producer.fetch.min.bytes = 2\n", "f.conf:4", "producer.fetch.min.bytes",
                    "consumers", NULL);
    config_case_bad("consumer.linger.ms = 2\n", "consumer.linger.ms", "producers", NULL);
    config_case_bad("producer.client.rack = x\n", "producer.client.rack", NULL);
}

static void our_names_take_no_client(void **state)
{
    (void)state;
    config_case_bad("consumer.session.timeout.ms = 1\n", "write it without consumer.", NULL);
    config_case_bad("producer.request.timeout.ms = 1\n", "write it without producer.", NULL);
    config_case_bad("consumer.group.id = x\n", "consumer.group.id", "group.id", NULL);
    config_case_bad("consumer.isolation.level = read_committed\n", "isolation.level", NULL);
}

static void unknown_names_get_the_nearest_one(void **state)
{
    (void)state;
    config_case_bad("batch.intervall.ms = 1\n", "f.conf:4", "'batch.intervall.ms'",
                    "'batch.interval.ms'", NULL);
    config_case_bad("shutdown.gracefull = true\n", "'shutdown.graceful'", NULL);
    config_case_bad("spark.streaming.stopGracefulyOnShutdown = true\n",
                    "'spark.streaming.stopGracefullyOnShutdown'", NULL);
    config_case_bad("sasl.pasword = geheim\n", "'sasl.password'", NULL);
    config_case_bad("consumer.fetch.min.byte = 1\n", "'consumer.fetch.min.bytes'", NULL);
    config_case_bad("fetch.max.wait.ms = 1\n", "'fetch.wait.max.ms'", NULL); /* Java's name */
    config_case_bad("JOB.NAME = a\n", "'job.name'", NULL);
    config_case_bad("sql = a.sql\n", "'pipeline.sql'", NULL);
    config_case_bad("topic = a\n", "'input.topics'", NULL);
    config_case_bad("send.buffer.bytes = 1\n", "'socket.send.buffer.bytes'", NULL);
    config_case_bad("wholly.different.thing = 1\n", "'wholly.different.thing'", "--help", NULL);
}

static void a_broker_s_address_has_its_form(void **state)
{
    static const char *const GOOD[] = {
        "a", "a:9092", "a:1, b:2 ,,c", "SASL_SSL://a.b:9093", "[::1]:9092", "[::1]", "::1"};
    static const char *const BAD[] = {"http://a:9092", "a;9092",         "a:",      "a:port",
                                      "a:1 b:1",       "a:9092,b:9092/", "a:123456"};

    (void)state;
    for (size_t i = 0; i < sizeof(GOOD) / sizeof(GOOD[0]); i++) {
        struct config *config = config_new();
        struct err err;

        assert_true(config_client_set(config, "bootstrap.servers", GOOD[i], NULL, true, "", &err));
        config_free(config);
    }
    for (size_t i = 0; i < sizeof(BAD) / sizeof(BAD[0]); i++) {
        char *line = mem_print("bootstrap.servers = %s\n", BAD[i]);

        config_case_bad(line, "f.conf:4", "isn't HOST:PORT, as in kafka-1:9092", NULL);
        free(line);
    }
}

static void numbers_for_the_library_have_units_as_ours_have(void **state)
{
    static const struct {
        const char *name, *value, *plain;
    } CASES[] = {
        {"socket.timeout.ms", "30s", "30000"},
        {"metadata.max.age.ms", "5m", "300000"},
        {"fetch.min.bytes", "1KB", "1024"},
        {"batch.num.messages", "10,000", "10000"},
        {"reconnect.backoff.ms", "0100", "100"},
        {"linger.ms", "1s", "1000"},
        {"linger.ms", "0.5", "0.5"},
        {"batch.size", "1 MiB", "1048576"},
        {"socket.timeout.ms", "\u00a020000", "20000"},
        {"compression.level", "-1", "-1"},
        {"security.protocol", "\u00a0ssl", "ssl"},
        {"socket.timeout.ms", "0x7d0", "0x7d0"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        char *line = mem_print("%s = %s\n", CASES[i].name, CASES[i].value);
        struct config *config = config_case_good(line);
        char *warnings = config_case_warnings(line);

        assert_string_equal(find(config, CASES[i].name)->value, CASES[i].plain);
        assert_string_equal(warnings, "");
        config_free(config);
        free(warnings);
        free(line);
    }
    config_case_bad("socket.connection.setup.timeout.ms = 0.5h\n", "outside allowed range", NULL);
}

/* `text` is taken as it is, and the one warning has these words; NULL ends them. */
static void warns(const char *text, const char *const words[])
{
    char *said = config_case_warnings(text);

    for (; *words != NULL; words++) {
        if (strstr(said, *words) == NULL) {
            fail_msg("'%s': no '%s' in: %s", text, *words, said);
        }
    }
    assert_ptr_equal(strchr(said, '\n'), said + strlen(said) - 1);
    assert_null(strstr(said, "geheim"));
    free(said);
}

static void what_hardly_belongs_to_a_text_is_warned_of_but_not_shown(void **state)
{
    static const char *const CASES[][3] = {
        {"sasl.password = \"geheim\"\n", "f.conf:4: sasl.password is in quotation marks"},
        {"output.bootstrap.servers = b\noutput.topic = {topic}\noutput.sasl.username = 'geheim'\n",
         "f.conf:6: output.sasl.username is in quotation marks"},
        {"group.id = \"geheim\"\n", "group.id is in quotation marks"},
        {"ledger.path = geheim.db   # on the SSD\n", "ledger.path has ' #' in it"},
        {"output.table = t\noutput.table.exclude = card, pin # private\n", "exclude has a '#'"},
        {"output.table = t\noutput.table.include = a #b\n", "include has a '#'"},
        {"output.table = t\noutput.table.rename = a:b# c\n", "rename has a '#'"},
        {"ssl.key.password = geheim\u00a0\n", "ssl.key.password has a blank at an end"},
        {"sasl.password =\n", "sasl.password is empty"},
        {"sasl.password = geheim\xdf\n", "sasl.password isn't UTF-8"},
        {"socket.timeout.ms = 30000 # s\n", "only the number before ' # s' counts"},
        {"retry.backoff.ms = 10m\n", "only the number before 'm' counts"}, /* 5 min at most */
        {"bootstrap.servers = a\n", NULL},
    };

    (void)state;
    for (size_t i = 0; CASES[i][1] != NULL; i++) {
        warns(CASES[i][0], &CASES[i][1]);
    }
}

static void an_address_has_no_letters_from_elsewhere(void **state)
{
    static const struct {
        const char *value, *words;
    } BAD[] = {{"127.0.0.1\\:1", "a backslash is in the address"},
               {"\"a\"", "a quotation mark is in the address"},
               {"\u00a0127.0.0.1:1", "a non-breaking space is in the address"}};
    struct config *config = config_new();
    struct err err;

    (void)state;
    for (size_t i = 0; i < sizeof(BAD) / sizeof(BAD[0]); i++) {
        assert_false(config_set(config, "bootstrap.servers", BAD[i].value, "--set", &err));
        assert_non_null(strstr(err.text, BAD[i].words));
    }
    /* One that leads nowhere never kept a job from the others. */
    assert_true(config_set(config, "bootstrap.servers", "\"a,b,c\"", "--set", &err));
    config_free(config);
}

static void same(char *made, const char *expected)
{
    assert_string_equal(made, expected);
    free(made);
}

static void commands_for_kafka_s_tools_are_whole(void **state)
{
    struct config *config = config_case_good("");

    (void)state;
    assert_string_equal(
        config_tools_partitions(config, SIDE_OUTPUTS, "out", 0, 3).text,
        "kafka-topics.sh --bootstrap-server localhost:9092 --create --topic out --partitions 3");
    assert_string_equal(
        config_tools_partitions(config, SIDE_OUTPUTS, "out", 2, 3).text,
        "kafka-topics.sh --bootstrap-server localhost:9092 --alter --topic out --partitions 3");
    assert_string_equal(config_tools_partitions(config, SIDE_OUTPUTS, "in", 0, 0).text,
                        "kafka-topics.sh --bootstrap-server localhost:9092 --create --topic in");
    config_free(config);
    config = config_case_good("security.protocol = SASL_SSL\nsasl.username = me\n");
    assert_string_equal(
        config_tools_grant(config, SIDE_OUTPUTS, "Read", "topic", "out").text,
        "kafka-acls.sh --bootstrap-server localhost:9092 --command-config FILE --add "
        "--allow-principal User:me --operation Read --topic out");
    config_free(config);
}

static void names_in_commands_are_quoted_where_a_shell_needs_it(void **state)
{
    struct config *config = config_case_good("sasl.username = $ConnectionString\n"
                                             "group.share = true\ndelivery.mode = transactional\n");

    (void)state;
    assert_string_equal(
        config_tools_grant(config, SIDE_OUTPUTS, "Write", "transactional-id", "Bob's jobs").text,
        "kafka-acls.sh --bootstrap-server localhost:9092 --add --allow-principal "
        "'User:$ConnectionString' --operation Write --transactional-id 'Bob'\\''s jobs' "
        "--resource-pattern-type prefixed");
    config_free(config);
    same(text_shell_word("/srv/Aufträge/a_b-1.db"), "/srv/Aufträge/a_b-1.db");
    same(text_shell_word("[::1]:9092"), "'[::1]:9092'");
    same(text_shell_word(""), "''");
}

#define OTHER_CLUSTER "output.bootstrap.servers = berlin:9092\n"

static void outputs_may_be_on_another_cluster(void **state)
{
    struct config *config = config_case_good("output.topic = {topic}\n"
                                             "security.protocol = SASL_SSL\nsasl.username = me\n"
                                             "ssl.key.password = geheim\n" OTHER_CLUSTER);

    (void)state;
    assert_true(config->two_clusters);
    assert_string_equal(config_tools_reach(config, SIDE_INPUTS).text,
                        "--bootstrap-server localhost:9092 --command-config FILE");
    assert_string_equal(config_tools_reach(config, SIDE_OUTPUTS).text,
                        "--bootstrap-server berlin:9092");
    assert_string_equal(
        config_tools_grant(config, SIDE_OUTPUTS, "Write", "topic", "in").text,
        "kafka-acls.sh --bootstrap-server berlin:9092 --add --allow-principal User:NAME "
        "--operation Write --topic in");
    config_free(config);
    config = config_case_good(OTHER_CLUSTER "output.sasl.password = geheim\n");
    assert_true(find(config, "sasl.password")->hidden);
    config_free(config);
}

static void what_can_t_go_with_another_cluster_is_refused(void **state)
{
    (void)state;
    config_case_bad("output.topic = {topic}\n", "in input.topics too", NULL);
    config_case_bad("delivery.mode = transactional\n" OTHER_CLUSTER, "f.conf:4",
                    "end at their cluster's border", "delivery.mode = idempotent", NULL);
    config_case_bad("delivery.mode = transactional\ngroup.share = true\n" OTHER_CLUSTER, "f.conf:5",
                    "group.share = true can't go", "one process", NULL);
    config_case_bad("output.metadata.broker.list = berlin:9092\n", "f.conf:4",
                    "output.bootstrap.servers", NULL);
    config_case_bad("producer.bootstrap.servers = berlin:9094\n" OTHER_CLUSTER, "f.conf:4",
                    "use output.bootstrap.servers", NULL);
    config_case_bad("producer.sasl.username = me\n" OTHER_CLUSTER, "f.conf:4",
                    "use output.sasl.username", NULL);
    config_case_bad("output.sasl.username = me\n", "f.conf:4", "output.bootstrap.servers isn't set",
                    NULL);
    config_case_bad(OTHER_CLUSTER "output.linger.ms = 5\n", "f.conf:5", "producer.linger.ms", NULL);
    config_case_bad("output.bootstrap.servers = berlin:x\n", "f.conf:4", "HOST:PORT", NULL);
    config_case_bad(OTHER_CLUSTER OTHER_CLUSTER, "f.conf:5", "set already", NULL);
    config_case_bad("output.topik = a\n", "f.conf:4", "did you mean 'output.topic'", NULL);
    config_case_bad(OTHER_CLUSTER "output.sasl.usrname = a\n", "f.conf:5",
                    "did you mean 'output.sasl.username'", NULL);
}

static void an_unknown_name_s_value_is_not_shown(void **state)
{
    struct config *config = NULL;
    char *error = config_case_try("sasl.pasword = geheim\n", &config);

    (void)state;
    assert_non_null(error);
    assert_null(strstr(error, "geheim"));
    free(error);
}

static void values_are_judged_by_the_library(void **state)
{
    (void)state;
    config_case_bad("security.protocol = tls\n", "f.conf:4", "security.protocol", "tls", NULL);
    config_case_bad("fetch.min.bytes = 0\n", "f.conf:4", "fetch.min.bytes", NULL);
    config_case_bad("producer.compression.type = rar\n", "compression", NULL);
    config_case_bad("dr_msg_cb = 1\n", "f.conf:4", "dr_msg_cb", NULL);
}

static void what_the_protocol_fixes_is_refused_with_the_reason(void **state)
{
    static const char *const BAD[] = {
        "acks = 1",
        "producer.acks = 0",
        "kafka.request.required.acks = 2",
        "enable.idempotence = false",
        "enable.gapless.guarantee = false",
        "max.in.flight = 5",
        "producer.max.in.flight.requests.per.connection = 2",
        "retries = 3",
        "message.send.max.retries = 0",
        "message.timeout.ms = 300000",
        "delivery.timeout.ms = 120000",
        "delivery.report.only.error = true",
        "queuing.strategy = lifo",
        "partitioner = random",
        "queue.buffering.max.kbytes = 1000",
        "queue.buffering.max.messages = 1000",
        "consumer.queued.max.messages.kbytes = 1000",
        "enable.auto.commit = true",
        "auto.commit.enable = true",
        "auto.commit.interval.ms = 5000",
        "enable.auto.offset.store = true",
        "offset.store.method = file",
        "enable.partition.eof = false",
        "allow.auto.create.topics = true",
        "topic.blacklist = x",
        "group.instance.id = x",
        "group.protocol = consumer",
        "partition.assignment.strategy = range",
        "api.version.request = false",
        "log.queue = true",
        "enabled_events = 1",
        "test.mock.num.brokers = 3",
    };

    (void)state;
    for (size_t i = 0; i < sizeof(BAD) / sizeof(BAD[0]); i++) {
        char *line = mem_print("%s\n", BAD[i]);
        char *name = mem_print("%.*s", (int)strcspn(BAD[i], " "), BAD[i]);

        config_case_bad(line, "f.conf:4", name, ": ", NULL);
        free(name);
        free(line);
    }
    config_case_bad("acks = 1\n", "in-sync", NULL);
    config_case_bad("partitioner = murmur2\n", "output.partitioner", NULL);
    config_case_bad("queue.buffering.max.kbytes = 1\n", "memory.max.bytes", NULL);
}

static void what_the_protocol_fixes_may_be_said_as_it_is(void **state)
{
    struct config *config =
        config_case_good("acks = all\nenable.idempotence = true\nretries = 2147483647\n"
                         "max.in.flight.requests.per.connection = 1\n"
                         "delivery.timeout.ms = 0\nenable.auto.commit = False\n");

    (void)state;
    assert_int_equal(config->kafka_count, 2);
    assert_string_equal(find(config, "max.in.flight.requests.per.connection")->value, "1");
    config_free(config);
}

static void in_transactions_up_to_five_requests_may_be_in_flight(void **state)
{
    struct config *config = config_case_good("delivery.mode = transactional\nmax.in.flight = 5\n");

    (void)state;
    assert_int_equal(find(config, "max.in.flight")->client, CONFIG_PRODUCER);
    config_free(config);
    config = config_case_good("producer.max.in.flight.requests.per.connection = 2\n"
                              "delivery.mode = transactional\n");
    config_free(config);
    config_case_bad("delivery.mode = transactional\nmax.in.flight = 6\n", "f.conf:5", "1 to 5",
                    NULL);
    config_case_bad("max.in.flight = 2\ndelivery.mode = idempotent\n", "f.conf:4", "idempotent",
                    NULL);
    config_case_bad("consumer.max.in.flight = 2\ndelivery.mode = transactional\n", "f.conf:4",
                    "producer", NULL);
}

static void secrets_are_shown_nowhere(void **state)
{
    static const char *const NAMES[] = {
        "sasl.password",         "ssl.key.password",       "ssl.key.pem",
        "ssl.keystore.password", "consumer.sasl.password", "kafka.sasl.password"};

    (void)state;
    for (size_t i = 0; i < sizeof(NAMES) / sizeof(NAMES[0]); i++) {
        char *line = mem_print("%s = geheim\n", NAMES[i]);
        char *twice = mem_print("%s%s", line, line);
        struct config *config = config_case_good(line);
        char *text = config_case_printed(config);
        char *error;

        assert_non_null(strstr(text, "[hidden]"));
        assert_null(strstr(text, "geheim"));
        config_free(config);
        error = config_case_try(twice, &config);
        assert_non_null(error);
        assert_null(strstr(error, "geheim"));
        free(error);
        free(text);
        free(twice);
        free(line);
    }
}

/* The reason is what librdkafka says about another value. */
static void a_refused_secret_is_hidden_and_the_reason_shown(void **state)
{
    struct config *config = NULL;
    char *error = config_case_try("sasl.oauthbearer.client.secret = geheim\n", &config);

    (void)state;
    if (error == NULL) { /* a library with OIDC */
        config_free(config);
        return;
    }
    assert_non_null(strstr(error, "sasl.oauthbearer.client.secret"));
    assert_non_null(strstr(error, "not supported"));
    assert_null(strstr(error, "geheim"));
    free(error);
}

static char *write_file(const char *content, size_t size)
{
    char *path = mem_print("/proc/self/fd/%d", memfd_create("secret", 0));
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    assert_int_equal(fwrite(content, 1, size, file), size);
    fclose(file);
    return path;
}

static void values_come_from_files_and_are_hidden(void **state)
{
    char *path = write_file("geheim\r\n\n", 9);
    char *line = mem_print("sasl.username = x-${file:%s}\nlog.level = ${file:%s}\n", path, path);
    struct config *config = config_new();
    struct err err = {0};
    char *text;

    (void)state;
    config_case_bad(line, "f.conf:5", "log.level = [hidden]", "error, warning", NULL);
    free(line);
    line = mem_print("sasl.username = x-${file:%s}\n", path);
    assert_true(config_read_text(config, "f", line, strlen(line), &err));
    assert_string_equal(find(config, "sasl.username")->value, "x-geheim");
    text = config_case_printed(config);
    assert_null(strstr(text, "geheim"));
    free(text);
    free(line);
    line = mem_print("security.protocol = ${file:%s}", path);
    assert_false(config_read_text(config, "f", line, strlen(line), &err));
    assert_null(strstr(err.text, "geheim"));
    config_free(config);
    free(line);
    free(path);
}

static void values_come_from_the_environment(void **state)
{
    char *path = write_file("geheim\n", 7);
    struct config *config;

    (void)state;
    setenv("ONCESINK_TEST_A", "${env:ONCESINK_TEST_B}", 1);
    setenv("ONCESINK_TEST_FILE", path, 1);
    unsetenv("ONCESINK_TEST_B");
    config = config_case_good("client.id = <${env:ONCESINK_TEST_A}-${env:ONCESINK_TEST_A}>\n"
                              "sasl.username = ${file:${env:ONCESINK_TEST_FILE}}\n");
    /* a variable's value isn't searched for references */
    assert_string_equal(find(config, "client.id")->value,
                        "<${env:ONCESINK_TEST_B}-${env:ONCESINK_TEST_B}>");
    assert_string_equal(find(config, "sasl.username")->value, "geheim");
    config_free(config);
    config_case_bad("client.id = ${env:ONCESINK_TEST_B}\n", "f.conf:4", "client.id",
                    "ONCESINK_TEST_B", NULL);
    free(path);
}

static void references_that_cannot_be_filled_in_are_refused(void **state)
{
    char *path = write_file("a\0b", 3);
    char *line = mem_print("client.id = ${file:%s}\n", path);

    (void)state;
    config_case_bad(line, "f.conf:4", "zero byte", NULL);
    config_case_bad("client.id = ${file:/nowhere/at/all}\n", "f.conf:4", "/nowhere/at/all", NULL);
    config_case_bad("client.id = ${file:/}\n", "f.conf:4", "directory", NULL);
    config_case_bad("client.id = ${file:/dev/zero}\n", "f.conf:4", "larger than 4 MiB", NULL);
    unsetenv("CREDENTIALS_DIRECTORY");
    config_case_bad("client.id = ${env:CREDENTIALS_DIRECTORY}\n", "f.conf:4", "systemd sets it",
                    NULL);
    setenv("CREDENTIALS_DIRECTORY", "/nowhere", 1);
    config_case_bad("client.id = ${file:${env:CREDENTIALS_DIRECTORY}/password}\n", "f.conf:4",
                    "/etc/credstore", NULL);
    config_case_bad("client.id = ${HOME}\n", "f.conf:4", "${env:NAME}", NULL);
    config_case_bad("client.id = ${env:HOME\n", "f.conf:4", "'}'", NULL);
    config_case_bad("client.id = ${file:${file:/x}}\n", "f.conf:4", "inside another", NULL);
    free(line);
    free(path);
}

static void hidden_values_stay_hidden_where_a_default_is_made_of_them(void **state)
{
    char *path = write_file("geheim", 6);
    char *value = mem_print("${file:%s}", path);
    struct config *config = config_new();
    struct err err = {0};
    char *text;

    (void)state;
    assert_true(config_set(config, "job.name", value, "--set", &err));
    assert_true(config_set(config, "input.topics", "a", "--set", &err));
    assert_true(config_set(config, "bootstrap.servers", "h:1", "--set", &err));
    assert_true(config_finish(config, 0, &err));
    assert_string_equal(config->group_id, "geheim");
    text = config_case_printed(config);
    assert_null(strstr(text, "geheim"));
    free(text);
    config_free(config);
    free(value);
    free(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_go_to_the_client_that_has_them),
        cmocka_unit_test(a_setting_of_the_other_client_is_refused),
        cmocka_unit_test(our_names_take_no_client),
        cmocka_unit_test(unknown_names_get_the_nearest_one),
        cmocka_unit_test(a_broker_s_address_has_its_form),
        cmocka_unit_test(numbers_for_the_library_have_units_as_ours_have),
        cmocka_unit_test(what_hardly_belongs_to_a_text_is_warned_of_but_not_shown),
        cmocka_unit_test(an_address_has_no_letters_from_elsewhere),
        cmocka_unit_test(commands_for_kafka_s_tools_are_whole),
        cmocka_unit_test(names_in_commands_are_quoted_where_a_shell_needs_it),
        cmocka_unit_test(outputs_may_be_on_another_cluster),
        cmocka_unit_test(what_can_t_go_with_another_cluster_is_refused),
        cmocka_unit_test(an_unknown_name_s_value_is_not_shown),
        cmocka_unit_test(values_are_judged_by_the_library),
        cmocka_unit_test(what_the_protocol_fixes_is_refused_with_the_reason),
        cmocka_unit_test(in_transactions_up_to_five_requests_may_be_in_flight),
        cmocka_unit_test(what_the_protocol_fixes_may_be_said_as_it_is),
        cmocka_unit_test(secrets_are_shown_nowhere),
        cmocka_unit_test(a_refused_secret_is_hidden_and_the_reason_shown),
        cmocka_unit_test(values_come_from_files_and_are_hidden),
        cmocka_unit_test(values_come_from_the_environment),
        cmocka_unit_test(references_that_cannot_be_filled_in_are_refused),
        cmocka_unit_test(hidden_values_stay_hidden_where_a_default_is_made_of_them),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
