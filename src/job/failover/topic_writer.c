/* Writes to ledger.topic. Each sync is one transaction (K2, the sync):
 *
 *     the pages whose hash differs from the image's → tombstones → the head → all acknowledged
 *     → commit → the image gets the hashes
 *
 * After a failure nobody knows whether it was committed. The image then has the old hashes, so the
 * next try sends the same pages again.
 *
 * Some syncs can't be made smaller, such as the first one. If a sync runs out of time, the next
 * producer asks for a longer transaction.timeout.ms (K14, the batch's pages).
 *
 * writer_send runs on the ledger's thread that syncs. That thread makes no client: it fails, and
 * the main thread makes a new producer (ledger_topic.c). */
#include "job/failover/ledger_topic_internal.h"

#include "base/clock.h"
#include "base/mem.h"
#include "config/config_tools.h"
#include "job/core/transaction.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    REQUEST_BYTES = 900000, /* below the brokers' default limit */
    QUEUED_BYTES_MAX = 4 * 1024 * 1024,
    PAGE_KEY_SIZE = 12,
    LONG_TIMEOUT_MS = 900000, /* the default of the brokers' transaction.max.timeout.ms */
};

struct sent_page {
    uint32_t page;
    uint64_t hash; /* 0 = a tombstone */
};

/* ---- the producer ---- */

static void writer_note_report(rd_kafka_t *producer, const rd_kafka_message_t *message, void *arg)
{
    struct page_writer *writer = arg;

    (void)producer;
    /* Without an offset, the broker may have skipped it (R1, one request at a time). */
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR || message->offset < 0) {
        if (writer->refusal == RD_KAFKA_RESP_ERR_NO_ERROR) {
            writer->refusal = message->err != RD_KAFKA_RESP_ERR_NO_ERROR
                                  ? message->err
                                  : RD_KAFKA_RESP_ERR__INCONSISTENT;
        }
        return;
    }
    writer->went_back |= message->offset <= writer->last_offset;
    writer->last_offset = message->offset;
    writer->acknowledged_ms = clock_monotonic_ms();
}

void writer_close(struct page_writer *writer)
{
    if (writer->producer != NULL) {
        rd_kafka_topic_destroy(writer->topic);
        client_free(writer->producer, "ending the producer of ledger.topic");
        writer->producer = NULL;
    }
}

static bool writer_open(struct ledger_topic *it, int64_t timeout_ms, struct err *err)
{
    struct page_writer *writer = &it->writer;
    const int64_t most = topic_known(it)->max_message_bytes;
    const struct client_options options = {
        .purpose = CLIENT_TRANSACTIONAL_PRODUCER,
        .transactional_id = it->name,
        .transaction_timeout_ms = timeout_ms,
        .batch_bytes_max = most > 0 && most < REQUEST_BYTES ? (size_t)most : REQUEST_BYTES,
        .codec = "lz4",
        .delivered = writer_note_report,
        .opaque = writer,
        .tainted = &writer->is_tainted,
    };

    writer_close(writer);
    writer->timeout_ms = timeout_ms;
    atomic_store(&writer->is_tainted, false);
    atomic_store(&writer->is_interrupted, false);
    if (!client_new(it->config, &options, &writer->producer, err)) {
        return false;
    }
    writer->topic = rd_kafka_topic_new(writer->producer, it->name, NULL);
    return transaction_fence(writer->producer, &it->patience, err);
}

bool writer_fence(struct ledger_topic *it, struct err *err)
{
    const int64_t timeout_ms = it->config->transaction_timeout_ms;
    const bool is_long = it->writer.timeouts > 0 && timeout_ms < LONG_TIMEOUT_MS;

    if (writer_open(it, is_long ? LONG_TIMEOUT_MS : timeout_ms, err) ||
        (is_long && err->cause == RD_KAFKA_RESP_ERR_INVALID_TRANSACTION_TIMEOUT &&
         writer_open(it, timeout_ms, err))) {
        return true;
    }
    if (err->cause != RD_KAFKA_RESP_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED) {
        return err_wrap(err, "ledger.topic '%s'", it->name);
    }
    return err_set(
        err, ERR_DECISION, err->cause,
        "the job's user may not use the name of ledger.topic as a transactional id. To allow that: "
        "%s",
        config_tools_grant(it->config, SIDE_INPUTS, "Write", "transactional-id", it->name).text);
}

/* ---- a transaction ---- */

/* Between two steps of a wait. */
static bool writer_may_go_on(struct ledger_topic *it, const struct patience *patience,
                             struct err *err)
{
    struct page_writer *writer = &it->writer;
    const int64_t timeout_ms = writer->timeout_ms;
    const int64_t now_ms = clock_monotonic_ms();
    const enum err_kind kind = client_errors_kind(writer->refusal);

    if (writer->went_back) {
        return topic_refuse_lost(it, "has lost its end, or was recreated", err);
    }
    /* Before the refusals, because librdkafka gives its records up at the same time. */
    if (now_ms - writer->begun_ms >= timeout_ms) {
        /* The first one only leads to a longer timeout. The second one ends the job, so brokers
         * that are away must not be its cause. */
        writer->timeouts += writer->timeouts == 0
                                ? writer->acknowledged_ms > 0
                                : now_ms - writer->acknowledged_ms < timeout_ms / 4;
        return err_set(err, ERR_PRODUCER, 0, "no commit within %" PRId64 " ms", timeout_ms);
    }
    if (writer->refusal != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return err_set(err,
                       kind == ERR_DECISION || kind == ERR_CONTENT ? ERR_DECISION : ERR_PRODUCER,
                       (int)writer->refusal,
                       "a record with a part of the ledger was refused: %s. Check the "
                       "max.message.bytes and the ACLs of the topic that ledger.topic names",
                       rd_kafka_err2str(writer->refusal));
    }
    if (patience != NULL && patience->stopped != NULL && patience->stopped(patience->arg)) {
        return err_set(err, ERR_STOPPED, 0, "asked to stop while a commit was under way");
    }
    return !atomic_load(&writer->is_interrupted) ||
           err_set(err, ERR_PRODUCER, 0, "a commit was given up");
}

static bool writer_begin(struct page_writer *writer, struct err *err)
{
    rd_kafka_error_t *error = rd_kafka_begin_transaction(writer->producer);

    writer->begun_ms = clock_monotonic_ms();
    writer->acknowledged_ms = 0;
    writer->refusal = RD_KAFKA_RESP_ERR_NO_ERROR;
    return error == NULL || transaction_fail(error, "beginning a transaction", err);
}

/* `value` NULL: a tombstone. */
static bool writer_put(struct ledger_topic *it, const char *key, void *value, size_t size,
                       struct err *err)
{
    struct page_writer *writer = &it->writer;
    rd_kafka_resp_err_t code;

    while ((size_t)rd_kafka_outq_len(writer->producer) * size > QUEUED_BYTES_MAX) {
        rd_kafka_poll(writer->producer, WAIT_STEP_MS);
        if (!writer_may_go_on(it, NULL, err)) {
            return false;
        }
    }
    if (rd_kafka_produce(writer->topic, 0, RD_KAFKA_MSG_F_COPY, value, size, key, strlen(key),
                         NULL) == 0) {
        return true;
    }
    code = rd_kafka_last_error();
    if (code == RD_KAFKA_RESP_ERR__FATAL) {
        code = rd_kafka_fatal_error(writer->producer, NULL, 0);
    }
    return err_set(err, ERR_PRODUCER, (int)code, "sending a page: %s", rd_kafka_err2str(code));
}

/* The offsets are looked at first. So a topic that was recreated gets no head. */
static bool writer_commit(struct ledger_topic *it, const struct patience *patience, struct err *err)
{
    struct page_writer *writer = &it->writer;
    rd_kafka_error_t *error;
    bool is_flushed = false;

    while (!is_flushed) {
        is_flushed = rd_kafka_flush(writer->producer, WAIT_STEP_MS) == RD_KAFKA_RESP_ERR_NO_ERROR;
        if (!writer_may_go_on(it, patience, err)) {
            return false;
        }
    }
    while ((error = rd_kafka_commit_transaction(writer->producer, WAIT_STEP_MS)) != NULL) {
        if (transaction_is_final(error)) {
            return transaction_fail(error, "committing a transaction", err);
        }
        rd_kafka_error_destroy(error);
        if (!writer_may_go_on(it, patience, err)) {
            return false;
        }
    }
    atomic_store(&writer->committed_until, writer->last_offset + 1);
    return true;
}

bool writer_claim(struct ledger_topic *it, const char *key, char id[UUID_SIZE], struct err *err)
{
    it->writer.last_offset = -1;
    it->writer.went_back = false;
    return (writer_begin(&it->writer, err) && writer_put(it, key, id, UUID_SIZE - 1, err) &&
            writer_commit(it, &it->patience, err)) ||
           err_wrap(err, "ledger.topic '%s'", it->name);
}

/* ---- a sync ---- */

struct page_sync {
    struct ledger_head head; /* with the sum of what was sent so far */
    struct sent_page *pages;
    size_t count;
    char *bytes; /* of one page */
};

static bool sync_put_page(struct ledger_topic *it, struct page_sync *sync, struct sent_page page,
                          struct err *err)
{
    const uint64_t old = ledger_image_get(&it->image, page.page);
    const size_t size = page.hash == 0 ? 0 : sync->head.page_size;
    char key[PAGE_KEY_SIZE];

    if (page.hash == old) {
        return true;
    }
    sync->head.sum += page.hash - old;
    sync->pages[sync->count++] = page;
    atomic_fetch_add(&it->writer.sent_bytes, (int64_t)size);
    snprintf(key, sizeof(key), "%" PRIu32, page.page);
    return writer_put(it, key, size == 0 ? NULL : sync->bytes, size, err);
}

static bool sync_put_all(struct ledger_topic *it, struct page_sync *sync,
                         const struct ledger_changes *changes, struct err *err)
{
    const struct bytes value = {sync->bytes, sync->head.page_size};
    char head[LEDGER_HEAD_TEXT_SIZE];
    struct sent_page page;

    for (size_t i = 0; i < changes->count; i++) {
        if (!ledger_changes_read(changes, i, &page.page, sync->bytes, err)) {
            return false;
        }
        page.hash = ledger_image_hash(&it->image, page.page, value);
        if (!sync_put_page(it, sync, page, err)) {
            return false;
        }
    }
    for (page = (struct sent_page){.page = sync->head.pages + 1}; page.page <= it->image.pages;
         page.page++) {
        if (!sync_put_page(it, sync, page, err)) {
            return false;
        }
    }
    ledger_head_format(&sync->head, head);
    return writer_put(it, LEDGER_KEY_HEAD, head, strlen(head), err);
}

bool writer_send(void *arg, const struct ledger_changes *changes, struct err *err)
{
    struct ledger_topic *it = arg;
    struct page_sync sync = {.head = changes->head};
    const uint32_t removed =
        it->image.pages > sync.head.pages ? it->image.pages - sync.head.pages : 0;
    bool ok;

    if (atomic_load(&it->writer.is_tainted)) {
        return err_set(err, ERR_PRODUCER, 0,
                       "a request of the last transaction had no clean answer");
    }
    sync.head.sum = it->image.sum;
    sync.head.digest = it->digest;
    snprintf(sync.head.job, sizeof(sync.head.job), "%s", it->config->job_name);
    sync.pages = mem_array(changes->count + removed, sizeof(*sync.pages));
    sync.bytes = mem_zero(sync.head.page_size);
    ok = writer_begin(&it->writer, err) && sync_put_all(it, &sync, changes, err) &&
         writer_commit(it, NULL, err);
    if (ok) {
        for (size_t i = 0; i < sync.count; i++) {
            ledger_image_put(&it->image, sync.pages[i].page, sync.pages[i].hash);
        }
        it->image.head = sync.head;
        it->image.pages = sync.head.pages;
        it->writer.failures = it->writer.timeouts = 0;
    }
    free(sync.pages);
    free(sync.bytes);
    return ok;
}
