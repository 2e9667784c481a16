/* What an engineer writes in an afternoon and tunes for an hour: a correct loop without a ledger.
 *
 *     [HEADER=1] plain_loop BOOTSTRAP INPUT OUTPUT PARTITIONS txn|idem BATCH
 *
 *     consume ─► produce (no copy: the message lives until its delivery report)
 *     ─► flush every BATCH (txn: begin before a batch; behind its flush send_offsets, commit)
 *
 * It copies INPUT from offset 0 to its end, partition to the same partition. Its queues are larger
 * than those of the floor (raw_loop.c), and its librdkafka has none of our patches. HEADER=1 gives
 * each record a header with our name and length. */
#include <librdkafka/rdkafka.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TAKE_MAX = 10000, CALL_MS = 30000 };

struct setting {
    const char *name, *value;
};

static const struct setting PRODUCER[] = {
    {"enable.idempotence", "true"},
    {"max.in.flight.requests.per.connection", "1"},
    {"socket.nagle.disable", "true"},
    {"retry.backoff.ms", "20"},
    {"linger.ms", "5"},
    {"compression.type", "lz4"},
    {"batch.num.messages", "100000"},
    {"queue.buffering.max.messages", "1000000"},
    {NULL, NULL},
};

static const struct setting CONSUMER[] = {
    {"enable.auto.commit", "false"},
    {"enable.partition.eof", "true"},
    {"check.crcs", "true"},
    {"fetch.wait.max.ms", "50"},
    {"fetch.message.max.bytes", "1048576"},
    {"queued.min.messages", "1000000"},
    {"queued.max.messages.kbytes", "8192"},
    {"fetch.queue.backoff.ms", "1"},
    {"socket.nagle.disable", "true"},
    {NULL, NULL},
};

struct copy {
    rd_kafka_t *producer;
    rd_kafka_topic_t *output;
    rd_kafka_topic_partition_list_t *next;     /* of the input: up to where it was copied */
    rd_kafka_consumer_group_metadata_t *group; /* NULL = without transactions */
    long batch, batches, in_batch;
    int ends; /* partitions that are read to their end */
    bool header;
};

[[noreturn]] static void die(const char *what, const char *why)
{
    fprintf(stderr, "%s: %s\n", what, why);
    exit(1);
}

static void check(const char *what, rd_kafka_error_t *error)
{
    if (error != NULL) {
        die(what, rd_kafka_error_string(error));
    }
}

static void set(rd_kafka_conf_t *conf, const char *name, const char *value)
{
    char why[512];

    if (rd_kafka_conf_set(conf, name, value, why, sizeof(why)) != RD_KAFKA_CONF_OK) {
        die(name, why);
    }
}

static rd_kafka_t *make(rd_kafka_type_t type, rd_kafka_conf_t *conf, const char *bootstrap,
                        const struct setting *settings)
{
    char why[512];
    rd_kafka_t *client;

    set(conf, "bootstrap.servers", bootstrap);
    for (; settings->name != NULL; settings++) {
        set(conf, settings->name, settings->value);
    }
    client = rd_kafka_new(type, conf, why, sizeof(why));
    if (client == NULL) {
        die("client", why);
    }
    return client;
}

static void delivered(rd_kafka_t *producer, const rd_kafka_message_t *message, void *opaque)
{
    (void)producer;
    (void)opaque;
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        die("a record wasn't delivered", rd_kafka_err2str(message->err));
    }
    rd_kafka_message_destroy(message->_private);
}

static rd_kafka_headers_t *header_of(const struct copy *copy, const rd_kafka_message_t *message)
{
    rd_kafka_headers_t *headers = rd_kafka_headers_new(1);
    char text[128];
    int length =
        snprintf(text, sizeof(text),
                 "1/cbf43926/0123456789ab/00ff00ff/%ld/bench-in/%" PRId32 "/%07" PRId64 "/0",
                 copy->batches, message->partition, message->offset);

    rd_kafka_header_add(headers, "oncesink", 8, text, length);
    return headers;
}

#ifdef __clang__
#pragma clang diagnostic ignored "-Wgnu-statement-expression" /* librdkafka's macros */
#endif

#define FIELDS                                                                                     \
    RD_KAFKA_V_RKT(copy->output), RD_KAFKA_V_PARTITION(message->partition),                        \
        RD_KAFKA_V_MSGFLAGS(0), RD_KAFKA_V_VALUE(message->payload, message->len),                  \
        RD_KAFKA_V_KEY(message->key, message->key_len),                                            \
        RD_KAFKA_V_TIMESTAMP(rd_kafka_message_timestamp(message, NULL)),                           \
        RD_KAFKA_V_OPAQUE(message)

static void produce(struct copy *copy, rd_kafka_message_t *message)
{
    rd_kafka_headers_t *headers = copy->header ? header_of(copy, message) : NULL;

    while (headers != NULL ? rd_kafka_producev(copy->producer, FIELDS, RD_KAFKA_V_HEADERS(headers),
                                               RD_KAFKA_V_END)
                           : rd_kafka_producev(copy->producer, FIELDS, RD_KAFKA_V_END)) {
        rd_kafka_poll(copy->producer, 1);
    }
}

static void end_batch(struct copy *copy)
{
    rd_kafka_flush(copy->producer, -1);
    if (copy->group != NULL) {
        check("sending offsets", rd_kafka_send_offsets_to_transaction(copy->producer, copy->next,
                                                                      copy->group, CALL_MS));
        check("committing", rd_kafka_commit_transaction(copy->producer, CALL_MS));
    }
    copy->batches++;
    copy->in_batch = 0;
}

static void take(struct copy *copy, rd_kafka_message_t *message)
{
    if (message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        copy->ends++;
        rd_kafka_message_destroy(message);
        return;
    }
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        die("consuming", rd_kafka_message_errstr(message));
    }
    if (copy->in_batch == 0 && copy->group != NULL) {
        check("beginning", rd_kafka_begin_transaction(copy->producer));
    }
    copy->next->elems[message->partition].offset = message->offset + 1;
    produce(copy, message);
    if (++copy->in_batch == copy->batch) {
        end_batch(copy);
    }
}

int main(int argc, char **argv)
{
    static rd_kafka_message_t *messages[TAKE_MAX];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    struct copy copy = {.header = getenv("HEADER") != NULL};
    rd_kafka_t *consumer;
    rd_kafka_queue_t *queue;

#ifdef ONCESINK_RDKAFKA_TIMESTAMP_ZERO
    die("built with our librdkafka", "run `tools/setup bench`, and build again");
#endif
    if (argc != 7) {
        die("usage", "plain_loop BOOTSTRAP INPUT OUTPUT PARTITIONS txn|idem BATCH");
    }
    copy.batch = atol(argv[6]);
    rd_kafka_conf_set_dr_msg_cb(conf, delivered);
    if (strcmp(argv[5], "txn") == 0) {
        set(conf, "transactional.id", argv[3]);
        copy.group = rd_kafka_consumer_group_metadata_new(argv[3]);
    }
    copy.producer = make(RD_KAFKA_PRODUCER, conf, argv[1], PRODUCER);
    copy.output = rd_kafka_topic_new(copy.producer, argv[3], NULL);
    if (copy.group != NULL) {
        check("init", rd_kafka_init_transactions(copy.producer, CALL_MS));
    }

    conf = rd_kafka_conf_new();
    set(conf, "group.id", argv[3]);
    consumer = make(RD_KAFKA_CONSUMER, conf, argv[1], CONSUMER);
    rd_kafka_poll_set_consumer(consumer);
    copy.next = rd_kafka_topic_partition_list_new(atoi(argv[4]));
    for (int32_t p = 0; p < atoi(argv[4]); p++) {
        rd_kafka_topic_partition_list_add(copy.next, argv[2], p)->offset = 0;
    }
    rd_kafka_assign(consumer, copy.next);
    queue = rd_kafka_queue_get_consumer(consumer);

    while (copy.ends < copy.next->cnt) {
        ssize_t count = rd_kafka_consume_batch_queue(queue, 100, messages, TAKE_MAX);

        for (ssize_t i = 0; i < count; i++) {
            take(&copy, messages[i]);
        }
        rd_kafka_poll(copy.producer, 0);
    }
    if (copy.in_batch > 0) {
        end_batch(&copy);
    }
    /* All is acknowledged. Closing the clients can take the library a second, which would count. */
    _Exit(0);
}
