/* librdkafka's log lines come on its own threads, its error events when a client is polled. Both
 * become our log lines, and the latest trouble is kept for status lines. */
#include "kafka/client_events.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/threads.h"
#include "kafka/client_cluster.h"
#include "kafka/login/login.h"
#include "kafka/resend_guard.h"

#include <stdlib.h>
#include <string.h>

/* The brokers may all have new addresses. librdkafka 2.8 has forgotten an address of
 * bootstrap.servers if a broker has had it, and has moved. Those that it still knows aren't added
 * again. */
static void client_recall_bootstrap(rd_kafka_t *client)
{
    const rd_kafka_conf_t *conf = rd_kafka_conf(client);
    size_t size = 0;
    char *servers;

    if (rd_kafka_conf_get(conf, "bootstrap.servers", NULL, &size) != RD_KAFKA_CONF_OK) {
        return;
    }
    servers = mem_zero(size + 1);
    if (rd_kafka_conf_get(conf, "bootstrap.servers", servers, &size) == RD_KAFKA_CONF_OK) {
        (void)rd_kafka_brokers_add(client, servers);
    }
    free(servers);
}

/* Trouble with a broker. librdkafka tries again by itself. */
static void on_error(rd_kafka_t *client, int code_number, const char *reason, void *opaque)
{
    rd_kafka_resp_err_t code = (rd_kafka_resp_err_t)code_number;
    enum side side = client_side_of(client);
    char text[CLIENT_CLUSTER_TEXT_SIZE] = "";
    bool news;
    bool login;

    (void)opaque;
    if (code == RD_KAFKA_RESP_ERR__CRIT_SYS_RESOURCE) {
        return; /* on_refused_thread has told it */
    }
    /* The trouble with each broker was told before. If there was none, all connections were quiet
     * and have been closed (connections.max.idle.ms). */
    if (code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) {
        client_recall_bootstrap(client);
        return;
    }
    client_cluster_trouble(side, code, reason, text, &news, &login);
    if (login) {
        login_refused(side);
    }
    if (code == RD_KAFKA_RESP_ERR__FATAL) {
        code = rd_kafka_fatal_error(client, text, sizeof(text));
        /* A refused record has a line of its own, and so has a producer that we have ended. */
        log_line(code == RD_KAFKA_RESP_ERR__GAPLESS_GUARANTEE || code == RESEND_GUARD_ENDED
                     ? LOG_DEBUG
                     : LOG_WARNING,
                 "%s: fatal for this Kafka client: %s: %s", rd_kafka_name(client),
                 rd_kafka_err2name(code), text);
    } else if (news) {
        log_warning(
            "%s: %s; trying again%s", rd_kafka_name(client), text,
            login ? ", with any changes in the files of secrets (SIGHUP reads the settings again)"
                  : "");
    }
}

/* Keeps the reason when OpenSSL refuses a broker's certificate, and leaves the verdict to OpenSSL.
 * On a broker's thread. */
static int on_certificate(rd_kafka_t *client, const char *broker, int32_t broker_id,
                          int *x509_error, int depth, const char *certificate, size_t size,
                          char *text, size_t text_size, void *opaque)
{
    (void)client;
    (void)broker_id;
    (void)depth;
    (void)certificate;
    (void)size;
    (void)text;
    (void)text_size;
    (void)opaque;
    if (*x509_error == 0) {
        return 1;
    }
    client_cluster_untrusted(broker, *x509_error);
    return 0;
}

/* Is the line for debugging only? It repeats an error event, or tells of something we wanted. */
static bool is_chatter(const char *facility, const char *line)
{
    static const char *const FACILITIES[] = {"FAIL",     "ERROR",      "FATAL",
                                             "CONFWARN", "SSL",        "SSLCERTVRFY",
                                             "ADDPARTS", "ADDOFFSETS", "PARTDEL"};

    for (size_t i = 0; i < sizeof(FACILITIES) / sizeof(FACILITIES[0]); i++) {
        if (strcmp(facility, FACILITIES[i]) == 0) {
            return true;
        }
    }
    /* At a start Kafka may still be aborting the transaction of a process that was killed. */
    if (strcmp(facility, "GETPID") == 0 && strstr(line, "another concurrent operation") != NULL) {
        return true;
    }
    /* An error event tells of it too, and so does the call that fails. */
    return strcmp(facility, "TXNERR") == 0 &&
           (strstr(line, "Fatal transaction error") != NULL ||
            strstr(line, "must be aborted (UNSUPPORTED_") != NULL);
}

static atomic_uint refused_threads;

/* A thread for a broker could not be made, on whatever thread. librdkafka tries again with the next
 * list of brokers that it gets, but not while the client is made (client_new). */
static void on_refused_thread(const rd_kafka_t *client)
{
    char text[CLIENT_CLUSTER_TEXT_SIZE];
    bool news;
    bool login;

    atomic_fetch_add(&refused_threads, 1);
    client_cluster_trouble(client_side_of(client), RD_KAFKA_RESP_ERR__CRIT_SYS_RESOURCE,
                           THREADS_ADVICE, text, &news, &login);
    if (news) {
        log_warning("%s: no thread for a broker: %s; trying again. If this lasts, raise TasksMax "
                    "or ulimit -u",
                    rd_kafka_name(client), text);
    }
}

void client_log(const rd_kafka_t *client, int level, const char *facility, const char *line)
{
    enum log_level ours = LOG_DEBUG;

    if (strcmp(facility, "THREAD") == 0) {
        on_refused_thread(client);
        return;
    }
    /* Never LOG_ERROR: whether an error matters is for the caller of librdkafka to judge. */
    if (!is_chatter(facility, line) && level <= LOG_WARNING) {
        ours = LOG_WARNING;
    }
    log_line(ours, "%s: %s: %s", client != NULL ? rd_kafka_name(client) : "librdkafka", facility,
             line);
}

/* Requests of a transaction: Produce, InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn, EndTxn,
 * TxnOffsetCommit. And what a member commits: OffsetCommit. */
static bool writes(int16_t api)
{
    return api == 0 || api == 8 || api == 22 || api == 24 || api == 25 || api == 26 || api == 28;
}

/* Notes a request that writes and got no answer (T2, the unclean answer; G5, joining anew). An
 * error code of the broker is an answer. On a broker's thread, at times twice for one response. */
static rd_kafka_resp_err_t on_response(rd_kafka_t *client, int fd, const char *broker,
                                       int32_t broker_id, int16_t api, int16_t version,
                                       int32_t correlation, size_t size, int64_t round_trip,
                                       rd_kafka_resp_err_t code, void *opaque)
{
    atomic_bool *tainted = opaque;

    (void)client;
    (void)fd;
    (void)broker;
    (void)broker_id;
    (void)version;
    (void)correlation;
    (void)size;
    (void)round_trip;
    if (writes(api) &&
        (code == RD_KAFKA_RESP_ERR__TRANSPORT || code == RD_KAFKA_RESP_ERR__TIMED_OUT ||
         code == RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE)) {
        atomic_store(tainted, true);
    }
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

static rd_kafka_resp_err_t on_new(rd_kafka_t *client, const rd_kafka_conf_t *conf, void *opaque,
                                  char *text, size_t size)
{
    (void)conf;
    (void)text;
    (void)size;
    return rd_kafka_interceptor_add_on_response_received(client, "oncesink", on_response, opaque);
}

static rd_kafka_resp_err_t on_request(rd_kafka_t *client, int fd, const char *broker,
                                      int32_t broker_id, int16_t api, int16_t version,
                                      int32_t correlation, size_t size, void *joining)
{
    enum { JOIN_GROUP = 11, HEARTBEAT = 12 };

    (void)client;
    (void)fd;
    (void)broker;
    (void)broker_id;
    (void)version;
    (void)correlation;
    (void)size;
    if (api == JOIN_GROUP || api == HEARTBEAT) {
        atomic_store((atomic_bool *)joining, api == JOIN_GROUP);
    }
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

static rd_kafka_resp_err_t on_new_member(rd_kafka_t *client, const rd_kafka_conf_t *conf,
                                         void *joining, char *text, size_t size)
{
    (void)conf;
    (void)text;
    (void)size;
    return rd_kafka_interceptor_add_on_request_sent(client, "oncesink", on_request, joining);
}

void client_events_listen(rd_kafka_conf_t *conf, const struct client_options *options)
{
    rd_kafka_conf_set_log_cb(conf, options->hear != NULL ? options->hear : client_log);
    rd_kafka_conf_set_error_cb(conf, on_error);
    rd_kafka_conf_set_ssl_cert_verify_cb(conf, on_certificate);
    if (options->tainted != NULL) {
        rd_kafka_conf_interceptor_add_on_new(conf, "oncesink", on_new, options->tainted);
    }
    if (options->joining != NULL) {
        rd_kafka_conf_interceptor_add_on_new(conf, "oncesink member", on_new_member,
                                             options->joining);
    }
}

unsigned client_events_refused_threads(void)
{
    return atomic_load(&refused_threads);
}
