/* The transaction around a producer's records.
 *
 * When init or commit times out, librdkafka resumes it at the next call. So both are called with
 * short time-outs until their deadline. Sending offsets isn't resumed, and is called once.
 *
 * An error that is fatal, demands an abort, or isn't retriable always has the same consequence: the
 * producer is replaced (T3, the abort). */
#include "job/core/transaction.h"

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "base/watchdog.h"
#include "kafka/client.h"

#include <assert.h>
#include <stdlib.h>

enum {
    INIT_STEP_MS = 100,    /* time-out of one call */
    ASK_BROKERS_MS = 2000, /* so often while these calls fail */
    COMMIT_STEP_MS = 1000,
    OFFSETS_MS = 20000, /* sending offsets, which may include finding the group's coordinator */
    COMMIT_MS = 45000,  /* all calls together */
    HANG_MS = 30000,    /* a call that exceeds its time-out by so much hangs */
    RETRY_PAUSE_MS = 50,
};

struct transaction {
    struct producer *producer;
    rd_kafka_t *handle; /* the producer's */
    rd_kafka_consumer_group_metadata_t *group;
    char *group_name;
    bool open;
};

struct transaction *transaction_new(struct producer *producer, const char *group)
{
    struct transaction *transaction = mem_zero(sizeof(*transaction));

    transaction->producer = producer;
    transaction->handle = producer_handle(producer);
    transaction->group = rd_kafka_consumer_group_metadata_new(group);
    transaction->group_name = mem_text(group);
    return transaction;
}

void transaction_free(struct transaction *transaction)
{
    if (transaction == NULL) {
        return;
    }
    rd_kafka_consumer_group_metadata_destroy(transaction->group);
    free(transaction->group_name);
    free(transaction);
}

bool transaction_is_open(const struct transaction *transaction)
{
    return transaction->open;
}

/* What the caller can do about an error that isn't retriable: a person has to change something, or
 * another producer helps. */
static enum err_kind kind_of(rd_kafka_resp_err_t code)
{
    switch ((int)code) {
    /* maybe by a late request of our own (T6, fenced by ourselves) */
    case RD_KAFKA_RESP_ERR_PRODUCER_FENCED:
    case RD_KAFKA_RESP_ERR__FENCED:
        return ERR_PRODUCER;
    case RD_KAFKA_RESP_ERR_UNSUPPORTED_COMPRESSION_TYPE:
        return ERR_DECISION;
    case RD_KAFKA_RESP_ERR_INVALID_TRANSACTION_TIMEOUT:
        return ERR_SETTINGS;
    default:
        return client_errors_kind(code) == ERR_DECISION ? ERR_DECISION : ERR_PRODUCER;
    }
}

static const char *words_of(rd_kafka_resp_err_t code)
{
    switch ((int)code) {
    case RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID:
    case RD_KAFKA_RESP_ERR_ILLEGAL_GENERATION:
        return ": consumers have joined the job's group: give them, or the job (group.id), another "
               "group";
    case RD_KAFKA_RESP_ERR_INVALID_TRANSACTION_TIMEOUT:
        return ": transaction.timeout.ms is larger than the brokers' transaction.max.timeout.ms";
    default:
        return client_errors_advice(code);
    }
}

bool transaction_fail(rd_kafka_error_t *error, const char *doing, struct err *err)
{
    rd_kafka_resp_err_t code = rd_kafka_error_code(error);
    const char *words = words_of(code);

    /* If we have advice, drop librdkafka's own text: its list of partitions is full of "(null)". */
    err_set(err, kind_of(code), (int)code, "%s: %s%s", doing,
            *words != '\0' ? rd_kafka_err2str(code) : rd_kafka_error_string(error), words);
    rd_kafka_error_destroy(error);
    return false;
}

bool transaction_is_final(const rd_kafka_error_t *error)
{
    return rd_kafka_error_is_fatal(error) || rd_kafka_error_txn_requires_abort(error) ||
           !rd_kafka_error_is_retriable(error);
}

/* The coordinator first aborts the transaction that a dead producer has left open, and answers that
 * it is busy meanwhile. librdkafka would ask again only after 500 ms, and readers of the outputs
 * would wait for so long. A new call asks at once, so the calls are short.
 *
 * A new producer asks one broker for the others. If that one dies before it answers, librdkafka
 * waits for it to come back, and knows no coordinator meanwhile (#4970). So we ask, too. */
bool transaction_fence(rd_kafka_t *handle, const struct patience *patience, struct err *err)
{
    struct err trouble = {.kind = ERR_NONE};
    int64_t asked_ms = clock_monotonic_ms();
    rd_kafka_error_t *error;
    struct wait wait;

    wait_init(&wait, patience);
    for (;;) {
        if (clock_monotonic_ms() - asked_ms >= ASK_BROKERS_MS) {
            client_refresh_metadata(handle, INIT_STEP_MS);
            asked_ms = clock_monotonic_ms();
        }
        watchdog_arm("fencing earlier producers (init_transactions)", INIT_STEP_MS + HANG_MS);
        error = rd_kafka_init_transactions(handle, INIT_STEP_MS);
        watchdog_disarm();
        if (error == NULL) {
            wait_succeeded(&wait, "fencing earlier producers");
            client_note_answer(handle);
            return true;
        }
        if (transaction_is_final(error)) {
            return transaction_fail(error, "fencing earlier producers (init_transactions)", err);
        }
        err_set(&trouble, ERR_TEMPORARY, (int)rd_kafka_error_code(error),
                "fencing earlier producers: %s", rd_kafka_error_string(error));
        rd_kafka_error_destroy(error);
        rd_kafka_poll(handle, 0); /* error events tell of a log-in that fails */
        if (!client_check_login(err)) {
            return false;
        }
        if (!wait_pause(&wait, RETRY_PAUSE_MS, &trouble)) {
            *err = trouble;
            return false;
        }
    }
}

bool transaction_init(struct transaction *transaction, const struct patience *patience,
                      struct err *err)
{
    return transaction_fence(transaction->handle, patience, err);
}

bool transaction_end_of(const struct config *config, const char *transactional_id,
                        const struct patience *patience, struct err *err)
{
    struct client_options options = {
        .purpose = CLIENT_TRANSACTIONAL_PRODUCER,
        .transactional_id = transactional_id,
    };
    rd_kafka_t *handle;
    bool ok;

    if (!client_new(config, &options, &handle, err)) {
        return false;
    }
    ok = transaction_fence(handle, patience, err);
    client_free(handle, "ending the producer that has ended another's transaction");
    return ok;
}

bool transaction_begin(struct transaction *transaction, struct err *err)
{
    rd_kafka_error_t *error;

    assert(!transaction->open);
    error = rd_kafka_begin_transaction(transaction->handle);
    if (error != NULL) {
        return transaction_fail(error, "beginning a transaction", err);
    }
    transaction->open = true;
    return true;
}

static bool send_part(struct transaction *transaction, const struct group_offset *items,
                      size_t count, const struct mark_text *mark, struct err *err)
{
    rd_kafka_topic_partition_list_t *list = group_offsets_list(items, count, mark);
    rd_kafka_error_t *error;

    watchdog_arm("sending offsets to the transaction", OFFSETS_MS + HANG_MS);
    error = rd_kafka_send_offsets_to_transaction(transaction->handle, list, transaction->group,
                                                 OFFSETS_MS);
    watchdog_disarm();
    rd_kafka_topic_partition_list_destroy(list);
    if (error != NULL) {
        transaction_fail(error, "sending offsets to the transaction", err);
        return err_wrap(err, "group '%s'", transaction->group_name);
    }
    return true;
}

/* Many offsets take several requests. The transaction commits them all together. */
static bool send_offsets(struct transaction *transaction, const struct group_offset *items,
                         size_t count, const struct mark_text *mark, struct err *err)
{
    struct mark_text own = *mark;
    bool ok = true;
    size_t from = 0;

    own.delivery = DELIVERY_TRANSACTIONAL;
    while (ok && from < count) {
        size_t part = group_offsets_part(count, from);

        ok = send_part(transaction, &items[from], part, &own, err);
        from += part;
    }
    return ok;
}

static bool commit(struct transaction *transaction, const struct patience *patience,
                   struct err *err)
{
    int64_t end = clock_monotonic_ms() + COMMIT_MS;
    rd_kafka_error_t *error;

    for (;;) {
        watchdog_arm("committing a transaction", COMMIT_STEP_MS + HANG_MS);
        error = rd_kafka_commit_transaction(transaction->handle, COMMIT_STEP_MS);
        watchdog_disarm();
        if (error == NULL) {
            transaction->open = false;
            return true;
        }
        if (transaction_is_final(error) || clock_monotonic_ms() >= end) {
            return transaction_fail(error, "committing a transaction", err);
        }
        rd_kafka_error_destroy(error);
        if (patience->stopped != NULL && patience->stopped(patience->arg)) {
            return err_set(err, ERR_STOPPED, 0, "asked to stop while a commit was under way");
        }
    }
}

bool transaction_commit(struct transaction *transaction, const struct group_offset *items,
                        size_t count, const struct mark_text *mark, const struct patience *patience,
                        struct err *err)
{
    assert(transaction->open && producer_in_flight(transaction->producer) == 0);
    if (!failpoint("transaction-before-offsets", err) ||
        !send_offsets(transaction, items, count, mark, err) ||
        !failpoint("transaction-before-commit", err)) {
        return false;
    }
    return commit(transaction, patience, err) && failpoint("transaction-after-commit", err);
}

void transaction_abort(struct transaction *transaction, int timeout_ms)
{
    rd_kafka_error_t *error;

    if (!transaction->open) {
        return;
    }
    watchdog_arm("aborting a transaction", timeout_ms + HANG_MS);
    error = rd_kafka_abort_transaction(transaction->handle, timeout_ms);
    watchdog_disarm();
    transaction->open = false;
    if (error != NULL) {
        log_notice("the open transaction could not be aborted in time (%s); the job aborts it at "
                   "the next start",
                   rd_kafka_error_string(error));
        rd_kafka_error_destroy(error);
    }
}
