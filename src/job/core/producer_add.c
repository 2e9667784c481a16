/* How a record reaches librdkafka.
 *
 *     is there room for it? ─► its topic's handle ─► into a bundle, or given alone ─► in flight
 *
 * There is no room while the send window is full, or while the record would run too far ahead of
 * others. After a recovery a partition's first record travels alone (producer_first.c). */
#include "job/core/producer_internal.h"

#include "base/mem.h"
#include "kafka/client.h"
#include "kafka/sent_record.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* ---- bundles ---- */

/* librdkafka refuses it if the producer has failed or the partition is gone. Then the producer is
 * broken at once, so no later bundle is sent after the hole. */
void producer_send_bundle(struct producer *producer, struct bundle *bundle)
{
    rd_kafka_error_t *error;

    if (producer_first_withholds(producer, bundle)) {
        return;
    }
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

void producer_send_bundles(struct producer *producer)
{
    for (struct bundle *bundle; (bundle = bundles_take(producer->bundles)) != NULL;) {
        producer_send_bundle(producer, bundle);
    }
}

void producer_give_up_bundles(struct producer *producer)
{
    producer_first_give_up(producer);
    for (struct bundle *bundle; (bundle = bundles_take(producer->bundles)) != NULL;) {
        producer_note_unsent(producer, bundle, RD_KAFKA_RESP_ERR__PURGE_QUEUE);
    }
}

/* ---- records ---- */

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
        for (int32_t p = topic->partitions; p <= partition; p++) {
            topic->outputs[p] = SIZE_MAX;
        }
        topic->partitions = partition + 1;
    }
    topic->outputs[partition] = output;
}

void producer_set_sequence(struct producer *producer, size_t output)
{
    const struct output *to = &producer->outputs->items[output];

    /* R13, the duplicate answer. A reading judges the answer to a first record. */
    if (!producer->is_transactional) {
        rd_kafka_sequence_set(producer->topic_of[output]->handle, to->partition, to->sequence,
                              !to->hides_duplicates && to->first == FIRST_NONE);
    }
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
        producer_set_sequence(producer, output);
    }
    return producer->topic_of[output];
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

enum producer_answer producer_add(struct producer *producer, struct output_record *record,
                                  struct err *err)
{
    struct output *to = &producer->outputs->items[record->output];
    struct producer_topic *topic;
    rd_kafka_error_t *error = NULL;
    enum producer_answer answer;
    uint64_t cost;

    if (to->first == FIRST_ADDED) {
        producer_send_bundles(producer); /* so that the first record stays alone in its bundle */
    }
    if (producer->broken) {
        *err = producer->trouble;
        return PRODUCER_BROKEN;
    }
    assert(to->reached && producer->delivered != NULL);
    sent_record_complete(record);
    cost = sent_record_cost(record, producer->owner.keeps_input);
    topic = topic_of(producer, record->output);
    if (!send_window_takes(&producer->window, cost) || !find_lap(producer)) {
        return PRODUCER_FULL;
    }
    if (to->first == FIRST_SENT && producer->bundles == NULL) {
        return PRODUCER_FULL; /* only bundles can be withheld */
    }
    if (producer->in_flight == 0) {
        resend_guard_reset(&producer->resend_guard);
    }
    resend_guard_add(&producer->resend_guard, record->timestamp_ms);
    /* Look at each result: a refused record doesn't make its transaction fail. That would be
     * committed without the record. */
    record->is_odd_lap = producer->is_odd_lap;
    if (producer->bundles != NULL) {
        struct bundle *full =
            bundles_add(producer->bundles, topic->handle, to->partition, record, cost);

        if (full != NULL) {
            producer_send_bundle(producer, full);
        }
    } else {
        error = sent_record_give(producer->handle, topic->handle, to->partition, record);
    }
    if (error == NULL) {
        record->headers = NULL;
        producer->in_flight++;
        producer->lap_bytes += cost;
        send_window_add(&producer->window, cost);
        if (to->first == FIRST_DUE) {
            to->first = producer->bundles != NULL ? FIRST_ADDED : FIRST_SENT;
            producer->firsts_open++;
        }
        return PRODUCER_TAKEN;
    }
    if (rd_kafka_error_code(error) == RD_KAFKA_RESP_ERR__QUEUE_FULL) {
        answer = PRODUCER_FULL;
    } else if (client_errors_kind(rd_kafka_error_code(error)) == ERR_CONTENT) {
        err_set(err, ERR_CONTENT, (int)rd_kafka_error_code(error), "'%s'[%d] can't take it: %s",
                to->topic, (int)to->partition, rd_kafka_error_string(error));
        answer = PRODUCER_REFUSED;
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
