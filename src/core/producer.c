/* A producer's life, and how it gets its records. producer_reports.c notes what became of them. */
#include "core/producer_internal.h"

#include "base/clamp.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/mem.h"
#include "base/wait.h"
#include "base/watchdog.h"
#include "kafka/sent_record.h"
#include "kafka/client.h"
#include "kafka/client_conf.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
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
    /* R1: brokers forget a producer that is silent for a day (producer.id.expiration.ms). After old
     * records they may forget it at any moment (R9, the forgotten producer). */
    FORGOTTEN_MS = 12 * 3600 * 1000,
    FORGOTTEN_OLD_MS = 2000,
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
        repeats_hear(&producer->repeats, handle, level, facility, line);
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
        /* R9: brokers don't forget a producer whose transaction is open. */
        .hear = options->transactional ? NULL : producer_on_log,
        .opaque = producer,
        .transactional_id = options->transactional_id,
        .tainted = options->transactional ? &producer->tainted : NULL,
    };

    producer->fd = -1;
    producer->outputs = options->outputs;
    producer->first_alone = !options->transactional && !client_sends_in_order();
    repeats_init(&producer->repeats, options->config, options->brokers);
    send_window_init(&producer->window,
                     &(struct send_window_options){
                         .bytes_max = (uint64_t)client_conf_in_flight_bytes(options->config),
                         .turn_ms = producer_turn_ms(options->config),
                         .careful = options->careful,
                         .now_ms = wait_now_ms,
                     });
    if (!client_new(options->config, &client, &producer->handle, err)) {
        producer_free(producer);
        return err_wrap(err, "cannot create the producer");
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

void producer_learn_partitions(struct producer *producer)
{
    const struct rd_kafka_metadata *answer = NULL;

    if (producer != NULL && rd_kafka_metadata(producer->handle, 0, NULL, &answer, LEARN_MS) ==
                                RD_KAFKA_RESP_ERR_NO_ERROR) {
        rd_kafka_metadata_destroy(answer);
    }
}

/* librdkafka refuses it if the producer has failed or the partition is gone. Then the producer is
 * broken at once, so no later bundle is sent behind the hole. */
static void send_bundle(struct producer *producer, struct bundle *bundle)
{
    rd_kafka_error_t *error;

    if (producer->broken) {
        producer_note_unsent(producer, bundle, RD_KAFKA_RESP_ERR__PURGE_QUEUE);
        return;
    }
    error = bundle_give(bundle);
    if (error != NULL) {
        producer_look_for_fatal(producer); /* its error says more than this one */
        producer_break(producer, rd_kafka_error_code(error), rd_kafka_topic_name(bundle->topic),
                       bundle->partition, rd_kafka_error_string(error));
        producer_note_unsent(producer, bundle, rd_kafka_error_code(error));
        rd_kafka_error_destroy(error);
    }
}

static void send_open_bundles(struct producer *producer)
{
    for (struct bundle *bundle; (bundle = bundles_take(producer->bundles)) != NULL;) {
        send_bundle(producer, bundle);
    }
}

/* Before librdkafka's queue is purged: they would arrive behind a hole. */
static void give_up_open_bundles(struct producer *producer)
{
    for (struct bundle *bundle; (bundle = bundles_take(producer->bundles)) != NULL;) {
        producer_note_unsent(producer, bundle, RD_KAFKA_RESP_ERR__PURGE_QUEUE);
    }
}

void producer_purge_unsent(struct producer *producer)
{
    give_up_open_bundles(producer);
    rd_kafka_purge(producer->handle, RD_KAFKA_PURGE_F_QUEUE);
    producer_poll(producer, 0);
}

void producer_purge(struct producer *producer)
{
    give_up_open_bundles(producer);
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
        free(producer->topics[i]->heard_ms);
        free(producer->topics[i]);
    }
    bundles_free(producer->bundles);
    free(producer->topics);
    free(producer->topic_of);
    free(producer->suspects);
    if (producer->fd >= 0) {
        close(producer->fd);
    }
    free(producer);
}

void producer_begin_batch(struct producer *producer, struct delivered *delivered,
                          const struct producer_owner *owner)
{
    assert(producer->in_flight == 0);
    producer->delivered = delivered;
    producer->owner = *owner;
    free(producer->topic_of);
    producer->topic_of = NULL;
    producer->topic_of_count = 0;
    bundles_free(producer->bundles);
    producer->bundles = bundles_new(producer->handle, owner->make, owner->arg);
}

bool producer_makes_records(const struct producer *producer)
{
    return producer->bundles != NULL && producer->owner.make != NULL;
}

/* The handle asks for the topic's leaders at once. Records that name their topic instead would
 * leave up to a second late when the topic is new to the client (librdkafka #5032). */
static struct producer_topic *topic_new(struct producer *producer, const char *name)
{
    struct producer_topic *topic = mem_zero(sizeof(*topic));
    rd_kafka_topic_conf_t *conf = rd_kafka_default_topic_conf_dup(producer->handle);

    topic->name = mem_text(name);
    rd_kafka_topic_conf_set_opaque(conf, topic);
    topic->handle = rd_kafka_topic_new(producer->handle, name, conf);
    assert(topic->handle != NULL); /* the topic exists, so its name is valid */
    producer->topics =
        mem_grow(producer->topics, producer->topic_count + 1, sizeof(struct producer_topic *));
    producer->topics[producer->topic_count++] = topic;
    return topic;
}

static struct producer_topic *find_topic(struct producer *producer, const char *name)
{
    for (size_t i = 0; i < producer->topic_count; i++) {
        if (strcmp(producer->topics[i]->name, name) == 0) {
            return producer->topics[i];
        }
    }
    return topic_new(producer, name);
}

/* Reports name the partition: `outputs` tells which output that is. */
static void note_output(struct producer_topic *topic, int32_t partition, size_t output)
{
    if (partition >= topic->partitions) {
        topic->outputs = mem_grow(topic->outputs, (size_t)partition + 1, sizeof(*topic->outputs));
        topic->heard_ms =
            mem_grow(topic->heard_ms, (size_t)partition + 1, sizeof(*topic->heard_ms));
        for (int32_t p = topic->partitions; p <= partition; p++) {
            topic->outputs[p] = SIZE_MAX;
            topic->heard_ms[p] = NEVER_HEARD;
        }
        topic->partitions = partition + 1;
    }
    topic->outputs[partition] = output;
}

static struct producer_topic *topic_of(struct producer *producer, size_t output)
{
    const struct output *to = &producer->outputs->items[output];

    if (output >= producer->topic_of_count) {
        size_t count = producer->outputs->count;

        producer->topic_of = mem_grow(producer->topic_of, count, sizeof(struct producer_topic *));
        memset(producer->topic_of + producer->topic_of_count, 0,
               (count - producer->topic_of_count) * sizeof(struct producer_topic *));
        producer->topic_of_count = count;
    }
    if (producer->topic_of[output] == NULL) {
        producer->topic_of[output] = find_topic(producer, to->topic);
        note_output(producer->topic_of[output], to->partition, output);
    }
    return producer->topic_of[output];
}

/* R1, with a librdkafka that keeps a partition's requests in order only while its leader stays. A
 * new leader could get the second request before the first, and would accept it from a producer
 * that it doesn't know. So the first record is acknowledged before the partition gets another. */
static void note_first(struct producer *producer, int64_t *heard_ms)
{
    int64_t silence_ms_max = producer->has_sent_old ? FORGOTTEN_OLD_MS : FORGOTTEN_MS;

    if (!producer->first_alone) {
        return;
    }
    if (*heard_ms == NEVER_HEARD || CLOCK_SYSTEM.boot_ms(NULL) - *heard_ms > silence_ms_max) {
        *heard_ms = FIRST_UNDER_WAY;
    }
    producer->has_sent_old = producer->has_sent_old || repeats_has_old(&producer->repeats);
}

/* A copied record that waits for its partition holds the memory of the answer that it came in. So
 * the others may not run far ahead of it. A *lap* is as many records as fill the largest window,
 * and only two laps are on their way. False: this lap is full, and the one before still waits. */
static bool find_lap(struct producer *producer)
{
    uint64_t bytes_max = producer->window.options.bytes_max;

    if (producer->lap_bytes >= bytes_max && producer->in_lap_before == 0) {
        producer->is_odd_lap = !producer->is_odd_lap;
        producer->lap_bytes = 0;
        producer->in_lap_before = producer->in_flight;
    }
    return producer->lap_bytes < bytes_max;
}

static enum producer_answer refuse(const struct output *to, rd_kafka_resp_err_t code,
                                   const char *why, struct err *err)
{
    err_set(err, ERR_CONTENT, (int)code, "'%s'[%d] can't take it: %s", to->topic,
            (int)to->partition, why);
    return PRODUCER_REFUSED;
}

enum producer_answer producer_add(struct producer *producer, struct output_record *record,
                                  struct err *err)
{
    const struct output *to = &producer->outputs->items[record->output];
    struct producer_topic *topic;
    rd_kafka_error_t *error = NULL;
    enum producer_answer answer;
    uint64_t cost;

    if (producer->broken) {
        *err = producer->trouble;
        return PRODUCER_BROKEN;
    }
    assert(to->reached && producer->delivered != NULL);
    sent_record_complete(record);
    cost = sent_record_cost(record, producer->owner.keeps_input);
    topic = topic_of(producer, record->output);
    if (!send_window_takes(&producer->window, cost) || !find_lap(producer) ||
        topic->heard_ms[to->partition] == FIRST_UNDER_WAY) {
        return PRODUCER_FULL;
    }
#ifndef ONCESINK_RDKAFKA_TIMESTAMP_ZERO
    if (record->timestamp_ms == 0) {
        return refuse(to, RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP,
                      "this build's librdkafka can't send a timestamp of 0", err);
    }
#endif
    if (producer->in_flight == 0) {
        repeats_reset(&producer->repeats);
    }
    repeats_add(&producer->repeats, record->timestamp_ms);
    /* Look at each result: a refused record doesn't make its transaction fail. That would be
     * committed without the record. */
    record->is_odd_lap = producer->is_odd_lap;
    if (producer->bundles != NULL) {
        struct bundle *full =
            bundles_add(producer->bundles, topic->handle, to->partition, record, cost);

        if (full != NULL) {
            send_bundle(producer, full);
        }
    } else {
        error = sent_record_give(producer->handle, topic->handle, to->partition, record);
    }
    if (error == NULL) {
        note_first(producer, &topic->heard_ms[to->partition]);
        record->headers = NULL;
        producer->in_flight++;
        producer->lap_bytes += cost;
        send_window_add(&producer->window, cost);
        return PRODUCER_TAKEN;
    }
    if (rd_kafka_error_code(error) == RD_KAFKA_RESP_ERR__QUEUE_FULL) {
        answer = PRODUCER_FULL;
    } else if (client_errors_kind(rd_kafka_error_code(error)) == ERR_CONTENT) {
        answer = refuse(to, rd_kafka_error_code(error), rd_kafka_error_string(error), err);
    } else {
        producer_look_for_fatal(producer); /* its error says more than this one */
        producer_break(producer, rd_kafka_error_code(error), to->topic, to->partition,
                       rd_kafka_error_string(error));
        *err = producer->trouble;
        answer = PRODUCER_BROKEN;
    }
    rd_kafka_error_destroy(error);
    return answer;
}

void producer_hold(struct producer *producer)
{
    assert(producer->in_flight == 0);
    client_hold_sending(producer->handle, true);
    producer->holding = true;
}

void producer_release(struct producer *producer)
{
    if (producer->holding) {
        client_hold_sending(producer->handle, false);
        producer->holding = false;
    }
}

void producer_poll(struct producer *producer, int timeout_ms)
{
    uint64_t ticks;

    send_open_bundles(producer);
    /* Only a queue that was empty wakes the descriptor: clear that first, then empty the queue. */
    if (read(producer->fd, &ticks, sizeof(ticks)) < 0) {
        ticks = 0;
    }
    rd_kafka_poll(producer->handle, timeout_ms);
    send_window_look(&producer->window);
    if (producer->in_flight > 0) {
        repeats_look(&producer->repeats, producer->handle);
    }
    producer_look_for_fatal(producer);
}

void producer_flush(struct producer *producer, int timeout_ms)
{
    assert(!producer->holding);
    send_open_bundles(producer);
    rd_kafka_flush(producer->handle, timeout_ms);
    producer_poll(producer, 0);
}

/* librdkafka lingers for more records, for a minute if producer.linger.ms says so. A small window
 * is full long before a request is, so all of it would linger. */
void producer_await_room(struct producer *producer, int timeout_ms)
{
    uint64_t before = producer->in_flight;

    producer_poll(producer, send_window_is_small(&producer->window) ? 0 : timeout_ms);
    if (timeout_ms > 0 && producer->in_flight == before) {
        producer_flush(producer, timeout_ms);
    }
}

bool producer_is_slow(const struct producer *producer)
{
    return send_window_is_slow(&producer->window);
}

uint64_t producer_in_flight(const struct producer *producer)
{
    return producer == NULL ? 0 : producer->in_flight;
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
    int64_t end = wait_now_ms() + patience->timeout_ms;

    while (producer->in_flight > 0 && !producer->broken) {
        producer_flush(producer, FLUSH_STEP_MS);
        if (patience->stopped != NULL && patience->stopped(patience->arg)) {
            return err_set(err, ERR_STOPPED, 0, "asked to stop with records on their way");
        }
        if (patience->timeout_ms >= 0 && wait_now_ms() >= end && producer->in_flight > 0) {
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
