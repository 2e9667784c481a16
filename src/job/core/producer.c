/* A producer's life, and the waits for its acknowledgements. producer_add.c hands records to
 * librdkafka, and producer_reports.c notes what became of them. */
#include "job/core/producer_internal.h"

#include "base/clamp.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/mem.h"
#include "base/wait.h"
#include "base/watchdog.h"
#include "kafka/client.h"
#include "kafka/client_conf.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    DESTROY_MS = 30000,
    LEARN_MS = 500,
    PURGE_POLL_MS = 100,
    PURGE_ROUNDS_MAX = 100,
    FLUSH_STEP_MS = 50,
    TURN_MS_MAX = 5000, /* readers wait so long for the records of a slow batch */
    TURN_MS_MIN = 250,
    TURNS_A_TIMEOUT = 4,
    PARTITION_WINDOW_BYTES = 6 << 20, /* some full requests, with what is kept beside them */
    /* Before compression. Consumers inflate a record batch whole, so it should stay small. */
    LARGE_REQUEST_BYTES = 4 << 20,
};

int64_t producer_turn_ms(const struct config *config)
{
    int64_t timeout_ms = config->request_timeout_ms < config->transaction_timeout_ms
                             ? config->request_timeout_ms
                             : config->transaction_timeout_ms;

    return clamp(timeout_ms / TURNS_A_TIMEOUT, TURN_MS_MIN, TURN_MS_MAX);
}

/* On any thread of librdkafka. */
static void producer_on_log(const rd_kafka_t *handle, int level, const char *facility,
                            const char *line)
{
    struct producer *producer = handle != NULL ? rd_kafka_opaque(handle) : NULL;

    if (producer != NULL) {
        resend_guard_hear(&producer->resend_guard, handle, level, facility, line);
    } else {
        client_log(handle, level, facility, line);
    }
}

bool producer_new(const struct producer_options *options, struct producer **producer_out,
                  struct err *err)
{
    struct producer *producer = mem_zero(sizeof(*producer));
    struct client_options client = {
        .purpose = options->transactional ? CLIENT_TRANSACTIONAL_PRODUCER : CLIENT_PRODUCER,
        .batch_bytes_max = options->batch_bytes_max,
        .codec = options->codec,
        .delivered = producer_on_delivered,
        /* R9, the forgotten producer: brokers don't forget a producer whose transaction is open. */
        .hear = options->transactional ? NULL : producer_on_log,
        .opaque = producer,
        .transactional_id = options->transactional_id,
        .tainted = options->transactional ? &producer->tainted : NULL,
    };

    producer->fd = -1;
    producer->outputs = options->outputs;
    producer->is_transactional = options->transactional;
    producer->has_users_batch_size =
        client_conf_value(options->config, client.purpose, "batch.size") != NULL;
    for (size_t i = 0; i < options->outputs->count; i++) {
        struct output *output = &options->outputs->items[i];

        /* The last producer may have sent a first record in vain. Transactions need none. */
        output->first =
            output->first == FIRST_NONE || options->transactional ? FIRST_NONE : FIRST_DUE;
    }
    resend_guard_init(&producer->resend_guard, options->config, options->brokers);
    producer->window_unit_bytes = client_conf_in_flight_bytes(options->config);
    send_window_init(&producer->window, &(struct send_window_options){
                                            .bytes_max = (uint64_t)producer->window_unit_bytes,
                                            .turn_ms = producer_turn_ms(options->config),
                                            .careful = options->careful,
                                            .now_ms = clock_monotonic_ms,
                                        });
    if (!client_new(options->config, &client, &producer->handle, err)) {
        producer_free(producer);
        return err_wrap(err, "cannot create the producer");
    }
    if (!options->transactional && options->inherited.id >= 0) {
        rd_kafka_producer_id_set(producer->handle, options->inherited.id, options->inherited.epoch);
    }
    producer->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (producer->fd < 0) {
        producer_free(producer);
        return err_set(err, ERR_FAILED, 0, "cannot create an eventfd");
    }
    producer->queue = rd_kafka_queue_get_main(producer->handle);
    rd_kafka_queue_io_event_enable(producer->queue, producer->fd, &(uint64_t){1}, sizeof(uint64_t));
    *producer_out = producer;
    return true;
}

bool producer_await_id(struct producer *producer, const struct patience *patience,
                       struct producer_id *id_out, struct err *err)
{
    struct wait wait;

    wait_init(&wait, patience);
    while ((id_out->id = rd_kafka_producer_id(producer->handle, WAIT_STEP_MS, &id_out->epoch)) <
           0) {
        wait_tell_brokers("the outputs' brokers haven't given a producer id yet");
        producer_poll(producer, 0);
        if (!producer_check(producer, err) || !wait_check(&wait, err)) {
            return false;
        }
    }
    wait_over();
    return true;
}

void producer_learn_partitions(struct producer *producer)
{
    if (producer != NULL) {
        client_refresh_metadata(producer->handle, LEARN_MS);
    }
}

void producer_purge_unsent(struct producer *producer)
{
    producer_give_up_bundles(producer);
    rd_kafka_purge(producer->handle, RD_KAFKA_PURGE_F_QUEUE);
    producer_poll(producer, 0);
}

void producer_purge(struct producer *producer)
{
    producer_give_up_bundles(producer);
    rd_kafka_purge(producer->handle, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
    for (unsigned round = 0; producer->in_flight > 0 && round < PURGE_ROUNDS_MAX; round++) {
        rd_kafka_poll(producer->handle, PURGE_POLL_MS);
        rd_kafka_purge(producer->handle, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
    }
}

void producer_free(struct producer *producer)
{
    if (producer == NULL) {
        return;
    }
    if (producer->handle != NULL) {
        watchdog_arm("ending the producer", DESTROY_MS);
        if (producer->in_flight > 0) {
            producer_purge(producer);
        }
        if (producer->queue != NULL) {
            rd_kafka_queue_io_event_enable(producer->queue, -1, NULL, 0);
            rd_kafka_queue_destroy(producer->queue);
        }
        for (size_t i = 0; i < producer->topic_count; i++) {
            rd_kafka_topic_destroy(producer->topics[i]->handle);
        }
        client_forget(producer->handle);
        rd_kafka_destroy(producer->handle);
        watchdog_disarm();
    }
    for (size_t i = 0; i < producer->topic_count; i++) {
        free(producer->topics[i]->name);
        free(producer->topics[i]->outputs);
        free(producer->topics[i]);
    }
    bundles_free(producer->bundles);
    free(producer->topics);
    free(producer->topic_of);
    free(producer->suspects);
    free(producer->firsts);
    free(producer->withheld);
    if (producer->fd >= 0) {
        close(producer->fd);
    }
    free(producer);
}

void producer_hold(struct producer *producer)
{
    assert(producer->in_flight == 0);
    rd_kafka_produce_hold(producer->handle, true);
    producer->holding = true;
}

void producer_release(struct producer *producer)
{
    if (producer->holding) {
        rd_kafka_produce_hold(producer->handle, false);
        producer->holding = false;
    }
}

void producer_poll(struct producer *producer, int timeout_ms)
{
    uint64_t ticks;

    producer_send_bundles(producer);
    /* Only a queue that was empty wakes the descriptor: clear that first, then empty the queue. */
    if (read(producer->fd, &ticks, sizeof(ticks)) < 0) {
        ticks = 0;
    }
    rd_kafka_poll(producer->handle, timeout_ms);
    send_window_look(&producer->window);
    if (producer->in_flight > 0) {
        resend_guard_look(&producer->resend_guard, producer->handle);
    }
    producer_look_for_fatal(producer);
}

void producer_flush(struct producer *producer, int timeout_ms)
{
    assert(!producer->holding);
    producer_send_bundles(producer);
    rd_kafka_flush(producer->handle, timeout_ms);
    producer_poll(producer, 0);
    producer_prove(producer, 0);
}

/* librdkafka lingers for more records, for a minute if producer.linger.ms says so. A small window
 * is full long before a request is, so all of it would linger. */
void producer_await_room(struct producer *producer, int timeout_ms)
{
    uint64_t before = producer->in_flight;

    if (producer->firsts_open > 0) {
        producer_flush(producer, timeout_ms); /* most of the window may wait for them */
        return;
    }
    producer_poll(producer, send_window_is_small(&producer->window) ? 0 : timeout_ms);
    if (timeout_ms > 0 && producer->in_flight == before) {
        producer_flush(producer, timeout_ms);
    }
}

void producer_follow_factor(struct producer *producer, struct memory_factor *factor)
{
    /* A partition has one request in flight, and the next ones wait. More would only wait, too. */
    const int64_t useful_bytes = (int64_t)producer->outputs->count * PARTITION_WINDOW_BYTES;
    const int64_t unit_bytes = producer->window_unit_bytes;
    const int times = memory_factor_for(factor, MEMORY_FOR_SEND_WINDOW);
    const bool is_large = producer->allows_large_requests && times > 1;

    factor->output_round_trip_us = rd_kafka_round_trip(producer->handle);
    send_window_set_max(&producer->window,
                        (uint64_t)clamp(useful_bytes, unit_bytes, unit_bytes * times));
    rd_kafka_uncompressed_size_set(producer->handle, is_large ? LARGE_REQUEST_BYTES : 0);
    producer->had_large_requests |= is_large;
}

void producer_allow_large_requests(struct producer *producer, bool is_allowed)
{
    producer->allows_large_requests = is_allowed && !producer->has_users_batch_size;
}

bool producer_had_large_requests(const struct producer *producer)
{
    return producer->had_large_requests;
}

bool producer_is_slow(const struct producer *producer)
{
    return send_window_is_slow(&producer->window);
}

uint64_t producer_in_flight(const struct producer *producer)
{
    return producer == NULL ? 0 : producer->in_flight + producer->first_count;
}

bool producer_check(const struct producer *producer, struct err *err)
{
    if (producer->broken) {
        *err = producer->trouble;
        return false;
    }
    return true;
}

bool producer_drain(struct producer *producer, const struct patience *patience, struct err *err)
{
    int64_t end = clock_monotonic_ms() + patience->timeout_ms;

    while (producer_in_flight(producer) > 0 && !producer->broken) {
        producer_flush(producer, FLUSH_STEP_MS);
        if (patience->stopped != NULL && patience->stopped(patience->arg)) {
            return err_set(err, ERR_STOPPED, 0, "asked to stop with records on their way");
        }
        if (patience->timeout_ms >= 0 && clock_monotonic_ms() >= end && producer->in_flight > 0) {
            return err_set(err, ERR_TEMPORARY, 0, "no acknowledgement within %lld ms",
                           (long long)patience->timeout_ms);
        }
    }
    return producer_check(producer, err);
}

int producer_fd(const struct producer *producer)
{
    return producer->fd;
}

bool producer_is_tainted(const struct producer *producer)
{
    return atomic_load(&producer->tainted) && !failpoint_without("taint");
}

bool producer_is_fenced(const struct producer *producer)
{
    char why[256];
    rd_kafka_resp_err_t code = rd_kafka_fatal_error(producer->handle, why, sizeof(why));

    return code == RD_KAFKA_RESP_ERR__FENCED || code == RD_KAFKA_RESP_ERR_PRODUCER_FENCED ||
           code == RD_KAFKA_RESP_ERR_INVALID_PRODUCER_EPOCH;
}

rd_kafka_t *producer_handle(const struct producer *producer)
{
    return producer->handle;
}
