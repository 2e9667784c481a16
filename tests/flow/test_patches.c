/* Defects of librdkafka 2.8 that its own interface shows. Each test names its file in
 * tools/librdkafka. */
#include "support_mock.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

enum { WAIT_MS_MAX = 120000, REFUSALS = 100, REMOVALS = 100, DAY_S = 86400 };

static void conf_set(rd_kafka_conf_t *conf, const char *name, const char *value)
{
    assert_int_equal(rd_kafka_conf_set(conf, name, value, NULL, 0), RD_KAFKA_CONF_OK);
}

static rd_kafka_resp_err_t count_call(void *count)
{
    ++*(int *)count;
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

/* client-refused.patch. Only AddressSanitizer is sure to notice the first double free. */
static void a_refused_client_leaves_its_interceptors_to_the_configuration(void **state)
{
    int destroyed = 0;

    (void)state;
    for (int round = 0; round < REFUSALS; round++) {
        rd_kafka_conf_t *conf = rd_kafka_conf_new();
        char text[256];

        conf_set(conf, "security.protocol", "SSL");
        conf_set(conf, "ssl.ca.pem", "half a certificate");
        conf_set(conf, "log_level", "0");
        rd_kafka_conf_interceptor_add_on_conf_destroy(conf, "test", count_call, &destroyed);
        assert_null(rd_kafka_new(RD_KAFKA_PRODUCER, conf, text, sizeof(text)));
        rd_kafka_conf_destroy(conf);
    }
    assert_int_equal(destroyed, REFUSALS);
}

/* partition-unknown.patch */
static void a_topic_with_an_error_may_list_unknown_partitions(void **state)
{
    const struct rd_kafka_metadata *metadata;
    rd_kafka_topic_t *topic;
    struct mock *mock;

    (void)state;
    mock = mock_new(1);
    mock_topic(mock, "in", 2);
    mock_topic(mock, "first", 1);
    mock_feed(mock, "first", 0, 0, 1); /* the feeder is connected */
    rd_kafka_mock_topic_set_error(mock->cluster, "in", RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE);
    topic = rd_kafka_topic_new(mock->feeder, "in", NULL);
    assert_int_equal(rd_kafka_metadata(mock->feeder, 0, topic, &metadata, WAIT_MS_MAX), 0);
    assert_int_equal(metadata->topics[0].err, RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE);
    assert_int_equal(metadata->topics[0].partition_cnt, 2);
    rd_kafka_metadata_destroy(metadata);

    rd_kafka_mock_topic_set_error(mock->cluster, "in", RD_KAFKA_RESP_ERR_NO_ERROR);
    mock_feed(mock, "in", 1, 0, 1);
    rd_kafka_topic_destroy(topic);
    mock_free(mock);
}

/* Holds up the client's main thread whenever it removes a partition, so that other calls queue up
 * before the reply to its FETCH_STOP. */
static void delay_removals(const rd_kafka_t *client, int level, const char *facility,
                           const char *text)
{
    (void)client;
    (void)level;
    (void)text;
    if (strcmp(facility, "REMOVE") == 0) {
        usleep(1000);
    }
}

static void *assign_and_remove(void *consumer)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);

    rd_kafka_topic_partition_list_add(list, "in", 0)->offset = 0;
    for (int round = 0; round < REMOVALS; round++) {
        rd_kafka_assign(consumer, list);
        rd_kafka_assign(consumer, list);
        rd_kafka_assign(consumer, NULL);
    }
    rd_kafka_topic_partition_list_destroy(list);
    return NULL;
}

/* fetch-stopped-once.patch. Without it, an assertion of librdkafka ends the process. */
static void a_partition_may_be_removed_again_before_its_fetcher_has_stopped(void **state)
{
    rd_kafka_topic_partition_list_t *left;
    rd_kafka_conf_t *conf;
    rd_kafka_t *consumer;
    rd_kafka_topic_t *topic;
    const struct rd_kafka_metadata *metadata;
    struct mock *mock;
    pthread_t other;

    (void)state;
    mock = mock_new(1);
    mock_topic(mock, "in", 1);
    conf = rd_kafka_conf_new();
    conf_set(conf, "bootstrap.servers", rd_kafka_mock_cluster_bootstraps(mock->cluster));
    conf_set(conf, "group.id", "test");
    conf_set(conf, "debug", "cgrp");
    rd_kafka_conf_set_log_cb(conf, delay_removals);
    consumer = rd_kafka_new(RD_KAFKA_CONSUMER, conf, NULL, 0);
    assert_non_null(consumer);
    /* An unknown partition would get a new fetcher each time. */
    topic = rd_kafka_topic_new(consumer, "in", NULL);
    assert_int_equal(rd_kafka_metadata(consumer, 0, topic, &metadata, WAIT_MS_MAX), 0);
    rd_kafka_metadata_destroy(metadata);

    assert_int_equal(pthread_create(&other, NULL, assign_and_remove, consumer), 0);
    assign_and_remove(consumer);
    assert_int_equal(pthread_join(other, NULL), 0);
    assert_int_equal(rd_kafka_assignment(consumer, &left), 0);
    assert_int_equal(left->cnt, 0);
    rd_kafka_topic_partition_list_destroy(left);
    rd_kafka_topic_destroy(topic);
    rd_kafka_destroy(consumer); /* waits until each stop is answered */
    mock_free(mock);
}

/* Every host is 127.0.0.1, at the port in `port`. A call without a host frees the result. */
static int resolve_here(const char *host, const char *service, const struct addrinfo *hints,
                        struct addrinfo **result, void *port)
{
    (void)service;
    (void)hints;
    if (host == NULL) {
        freeaddrinfo(*result);
        return 0;
    }
    return getaddrinfo("127.0.0.1", port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, result);
}

/* The server's end of a connection. It has a certificate for `host`, which `conf` trusts. */
static SSL *server_new(const char *host, rd_kafka_conf_t *conf)
{
    const unsigned char secret[32] = {1};
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, secret, sizeof(secret));
    X509 *certificate = X509_new();
    X509_NAME *name = X509_get_subject_name(certificate);
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    SSL *server = SSL_new(context);
    BIO *file = BIO_new(BIO_s_mem());
    char pem[1024] = "";

    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const unsigned char *)host, -1, -1, 0);
    X509_set_issuer_name(certificate, name);
    X509_gmtime_adj(X509_getm_notBefore(certificate), -DAY_S);
    X509_gmtime_adj(X509_getm_notAfter(certificate), DAY_S);
    X509_set_pubkey(certificate, key);
    X509_sign(certificate, key, NULL);
    assert_int_equal(SSL_use_cert_and_key(server, certificate, key, NULL, 1), 1);
    PEM_write_bio_X509(file, certificate);
    BIO_read(file, pem, sizeof(pem) - 1);
    conf_set(conf, "ssl.ca.pem", pem);
    BIO_free(file);
    SSL_CTX_free(context);
    X509_free(certificate);
    EVP_PKEY_free(key);
    return server;
}

/* Whether a client of `broker` accepts a certificate for `host`. */
static bool client_accepts(const char *broker, const char *host)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof(address);
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    SSL *server = server_new(host, conf);
    rd_kafka_t *client;
    char port[8], text[256];
    bool accepted;

    assert_int_equal(bind(listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &size), 0);
    (void)snprintf(port, sizeof(port), "%d", ntohs(address.sin_port));
    conf_set(conf, "bootstrap.servers", broker);
    conf_set(conf, "security.protocol", "SSL");
    conf_set(conf, "enable.sparse.connections", "false");
    conf_set(conf, "log_level", "0");
    rd_kafka_conf_set_opaque(conf, port);
    rd_kafka_conf_set_resolve_cb(conf, resolve_here);
    client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, text, sizeof(text));
    assert_non_null(client);

    SSL_set_fd(server, accept(listener, NULL, NULL));
    accepted = SSL_accept(server) == 1;
    rd_kafka_destroy(client);
    if (accepted) {
        assert_string_equal(SSL_get_servername(server, TLSEXT_NAMETYPE_host_name), "kafka.test");
    }
    close(SSL_get_fd(server));
    close(listener);
    SSL_free(server);
    return accepted;
}

/* host-final-dot.patch */
static void a_host_name_may_end_in_a_dot(void **state)
{
    (void)state;
    (void)signal(SIGPIPE, SIG_IGN);
    assert_true(client_accepts("kafka.test", "kafka.test"));
    assert_true(client_accepts("kafka.test.", "kafka.test"));
    assert_true(client_accepts("kafka.test.", "kafka.test."));
    assert_false(client_accepts("kafka.test.", "other.test"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_refused_client_leaves_its_interceptors_to_the_configuration),
        cmocka_unit_test(a_topic_with_an_error_may_list_unknown_partitions),
        cmocka_unit_test(a_partition_may_be_removed_again_before_its_fetcher_has_stopped),
        cmocka_unit_test(a_host_name_may_end_in_a_dot),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
