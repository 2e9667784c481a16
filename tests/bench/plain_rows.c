/* What an engineer writes to get a topic into PostgreSQL exactly once, without a ledger:
 *
 *     plain_rows BOOTSTRAP INPUT PARTITIONS DATABASE TABLE append|upsert BATCH
 *
 *     BEGIN ─► consume, parse, COPY … ─► (upsert: INSERT … ON CONFLICT) ─► the offsets ─► COMMIT
 *
 * It reads INPUT from offset 0 to its end. The table has the columns id (the record's key), shop,
 * cents and note (fields of its value). It prints the ms from its first record to its last
 * commit. */
#include <libpq-fe.h>
#include <librdkafka/rdkafka.h>
#include <yyjson.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { TAKE_MAX = 10000, PARTITIONS_MAX = 64, CHUNK_BYTES = 64 << 10, RECORD_MAX = 4 << 10 };

static struct {
    PGconn *database;
    const char *table;
    bool upserts;
    long batch, in_batch;
    int partitions, ends;
    int64_t next[PARTITIONS_MAX];
    int64_t first_ms;
    char chunk[CHUNK_BYTES + 4 * RECORD_MAX];
    size_t size;
} sink;

[[noreturn]] static void die(const char *what, const char *why)
{
    fprintf(stderr, "%s: %s\n", what, why);
    exit(1);
}

static int64_t now_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void expect(PGresult *result, ExecStatusType status)
{
    if (PQresultStatus(result) != status) {
        die("PostgreSQL", PQerrorMessage(sink.database));
    }
    PQclear(result);
}

static void put_value(const char *text, size_t size, char end)
{
    for (size_t i = 0; i < size; i++) {
        char letter = text[i];

        if (letter == '\\' || letter == '\t' || letter == '\n' || letter == '\r') {
            sink.chunk[sink.size++] = '\\';
        }
        sink.chunk[sink.size++] = letter;
    }
    sink.chunk[sink.size++] = end;
}

static void put_row(const rd_kafka_message_t *message)
{
    static char room[16 * RECORD_MAX];
    yyjson_alc pool;
    yyjson_val *root;
    yyjson_val *field;

    yyjson_alc_pool_init(&pool, room, sizeof(room));
    root = yyjson_doc_get_root(
        yyjson_read_opts(message->payload, message->len, YYJSON_READ_NUMBER_AS_RAW, &pool, NULL));
    if (root == NULL || message->len + message->key_len > RECORD_MAX) {
        die("a record", "no JSON, or too large");
    }
    put_value(message->key, message->key_len, '\t');
    field = yyjson_obj_get(root, "shop");
    put_value(yyjson_get_str(field), yyjson_get_len(field), '\t');
    field = yyjson_obj_get(root, "cents");
    put_value(yyjson_get_raw(field), yyjson_get_len(field), '\t');
    field = yyjson_obj_get(root, "note");
    put_value(yyjson_get_str(field), yyjson_get_len(field), '\n');
}

static void send_chunk(void)
{
    if (PQputCopyData(sink.database, sink.chunk, (int)sink.size) != 1) {
        die("COPY", PQerrorMessage(sink.database));
    }
    sink.size = 0;
}

static void end_batch(void)
{
    char sql[1024];

    send_chunk();
    PQputCopyEnd(sink.database, NULL);
    expect(PQgetResult(sink.database), PGRES_COMMAND_OK);
    if (sink.upserts) {
        snprintf(sql, sizeof(sql),
                 "INSERT INTO %s SELECT DISTINCT ON (id) id, shop, cents, note FROM stage "
                 "ORDER BY id, ctid DESC ON CONFLICT (id) DO UPDATE SET shop = excluded.shop, "
                 "cents = excluded.cents, note = excluded.note",
                 sink.table);
        expect(PQexec(sink.database, sql), PGRES_COMMAND_OK);
    }
    for (int p = 0; p < sink.partitions; p++) {
        snprintf(sql, sizeof(sql),
                 "INSERT INTO offsets VALUES (%d, %" PRId64 ") "
                 "ON CONFLICT (partition) DO UPDATE SET next = excluded.next",
                 p, sink.next[p]);
        expect(PQexec(sink.database, sql), PGRES_COMMAND_OK);
    }
    expect(PQexec(sink.database, "COMMIT"), PGRES_COMMAND_OK);
    sink.in_batch = 0;
}

static void take(const rd_kafka_message_t *message)
{
    char sql[256];

    if (message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        sink.ends++;
        return;
    }
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        die("consuming", rd_kafka_message_errstr(message));
    }
    if (sink.in_batch == 0) {
        sink.first_ms = sink.first_ms > 0 ? sink.first_ms : now_ms();
        snprintf(sql, sizeof(sql), "BEGIN; COPY %s FROM STDIN",
                 sink.upserts ? "stage" : sink.table);
        expect(PQexec(sink.database, sql), PGRES_COPY_IN);
    }
    put_row(message);
    sink.next[message->partition] = message->offset + 1;
    if (++sink.in_batch == sink.batch) {
        end_batch();
    } else if (sink.size >= CHUNK_BYTES) {
        send_chunk();
    }
}

static rd_kafka_queue_t *consume(const char *bootstrap, const char *input)
{
    const char *const settings[][2] = {
        {"bootstrap.servers", bootstrap},
        {"group.id", sink.table},
        {"enable.auto.commit", "false"},
        {"enable.partition.eof", "true"},
        {"check.crcs", "true"},
        {"fetch.wait.max.ms", "50"},
        {"queued.min.messages", "1000000"},
        {"fetch.queue.backoff.ms", "1"},
        {"queued.max.messages.kbytes", "8192"},
    };
    rd_kafka_topic_partition_list_t *all = rd_kafka_topic_partition_list_new(sink.partitions);
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    rd_kafka_t *consumer;
    char why[512];

    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        if (rd_kafka_conf_set(conf, settings[i][0], settings[i][1], why, sizeof(why)) !=
            RD_KAFKA_CONF_OK) {
            die(settings[i][0], why);
        }
    }
    consumer = rd_kafka_new(RD_KAFKA_CONSUMER, conf, why, sizeof(why));
    if (consumer == NULL) {
        die("consumer", why);
    }
    rd_kafka_poll_set_consumer(consumer);
    for (int32_t p = 0; p < sink.partitions; p++) {
        rd_kafka_topic_partition_list_add(all, input, p)->offset = 0;
    }
    rd_kafka_assign(consumer, all);
    return rd_kafka_queue_get_consumer(consumer);
}

int main(int argc, char **argv)
{
    static rd_kafka_message_t *messages[TAKE_MAX];
    rd_kafka_queue_t *queue;

#ifdef ONCESINK_RDKAFKA_TIMESTAMP_ZERO
    die("built with our librdkafka", "run `tools/setup bench`, and build again");
#endif
    if (argc != 8 || strtol(argv[3], NULL, 10) > PARTITIONS_MAX) {
        die("usage", "plain_rows BOOTSTRAP INPUT PARTITIONS DATABASE TABLE append|upsert BATCH");
    }
    sink.partitions = (int)strtol(argv[3], NULL, 10);
    sink.database = PQconnectdb(argv[4]);
    sink.table = argv[5];
    sink.upserts = strcmp(argv[6], "upsert") == 0;
    sink.batch = strtol(argv[7], NULL, 10);
    expect(PQexec(sink.database,
                  "SET work_mem = '32MB'; SET jit = off; SET client_min_messages = warning; "
                  "CREATE TABLE IF NOT EXISTS offsets (partition int PRIMARY KEY, next bigint); "
                  "CREATE TEMP TABLE stage (id text, shop text, cents int, note text) "
                  "ON COMMIT DELETE ROWS"),
           PGRES_COMMAND_OK);
    queue = consume(argv[1], argv[2]);
    while (sink.ends < sink.partitions) {
        ssize_t count = rd_kafka_consume_batch_queue(queue, 10, messages, TAKE_MAX);

        for (ssize_t i = 0; i < count; i++) {
            take(messages[i]);
            rd_kafka_message_destroy(messages[i]);
        }
    }
    if (sink.in_batch > 0) {
        end_batch();
    }
    printf("%" PRId64 "\n", now_ms() - sink.first_ms);
    fflush(stdout);
    _Exit(0);
}
