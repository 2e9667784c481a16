/* Sends an outbox.
 *
 * Its records go out in order. Only the first one of each output partition after a recovery (R5)
 * and the suspects of a refused request (C1) travel alone. One that is refused for its content
 * stops the job: its tables count it already.
 *
 * In transactional mode a large or slow batch is several transactions. The mark of each says up to
 * which position the outbox is committed (S2). */
#include "parts/sql/outbox_supply.h"

#include "base/failpoint.h"
#include "kafka/record_headers.h"
#include "core/delivery_producer.h"
#include "core/delivery_slices.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { SLICE_RECORDS = 1000 };

struct sending {
    struct delivery *delivery;
    struct provenance_prefix prefix;
};

static void sending_init(struct sending *sending, struct delivery *delivery)
{
    const struct runtime *runtime = delivery->runtime;
    struct provenance provenance = {.batch = delivery->active->plan.number};

    memcpy(provenance.job, runtime->job_hash, PROVENANCE_JOB_SIZE);
    memcpy(provenance.ledger, runtime->identity->uuid, PROVENANCE_LEDGER_SIZE - 1);
    memcpy(provenance.incarnation, runtime->incarnation, INCARNATION_SIZE);
    sending->delivery = delivery;
    provenance_prefix(&provenance, &sending->prefix);
}

/* ---- one record ---- */

static void make(const struct sending *sending, struct outbox_record *from, size_t position,
                 char *text, struct output_record *record_out)
{
    const struct definition *definition = &sending->delivery->active->plan.definition;
    bool ours = definition->provenance == PROVENANCE_HEADERS || from->reason != NULL;

    *record_out = (struct output_record){
        .output = from->output,
        .key = from->key.at,
        .key_size = from->key.size < 0 ? 0 : (size_t)from->key.size,
        .value = from->value.at,
        .value_size = from->value.size < 0 ? 0 : (size_t)from->value.size,
        .timestamp_ms = from->timestamp_ms,
        .reason = from->reason,
        .cookie = from,
    };
    if (from->headers.size > 0) {
        record_out->headers =
            record_headers_unpack(from->headers.at, (size_t)from->headers.size, 2);
    }
    if (ours) {
        record_out->provenance = text;
        record_out->provenance_size =
            provenance_write_position(&sending->prefix, (int64_t)position, text);
    }
}

static bool is_suspect(const struct delivery *delivery, size_t output, size_t position)
{
    for (size_t i = 0; i < delivery->suspect_count; i++) {
        const struct suspect *suspect = &delivery->suspects[i];

        if (suspect->output == output && (int64_t)position >= suspect->from &&
            (int64_t)position <= suspect->until) {
            return true;
        }
    }
    return false;
}

static size_t bytes_of(const struct outbox_record *record)
{
    const struct bytes parts[] = {record->key, record->value, record->headers};
    size_t bytes = 0;

    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        bytes += parts[i].size < 0 ? 0 : (size_t)parts[i].size;
    }
    return bytes;
}

static bool refuse(const struct delivery *delivery, size_t position, struct err *err)
{
    const struct outbox_record *record = &delivery->active->outbox.items[position];
    const struct output *output = &delivery->topics->outputs.items[record->output];
    struct err why = *err;
    char *advice =
        refusal_advice(delivery->runtime->config, output->topic, why.cause, bytes_of(record));

    err_set(err, ERR_DECISION, why.cause,
            "output record %zu of batch %" PRId64 " is refused by '%s'[%d]: %s; let the topic take "
            "it (%s), then start again",
            position, delivery->active->plan.number, output->topic, (int)output->partition,
            why.text, advice);
    free(advice);
    return false;
}

/* Nothing else goes out until the record is acknowledged. */
static bool await_lone(struct delivery *delivery, size_t position, struct err *err)
{
    struct output *output =
        &delivery->topics->outputs.items[delivery->active->outbox.items[position].output];
    struct patience patience = loop_patience(&delivery->runtime->loop, -1);

    if (!producer_drain(delivery->producer, &patience, err)) {
        return err->kind == ERR_PRODUCER && producer_is_broken_by_content(delivery->producer) &&
                       producer_is_drained(delivery->producer) &&
                       is_suspect(delivery, delivery->active->outbox.items[position].output,
                                  position)
                   ? refuse(delivery, position, err)
                   : false;
    }
    output->alone = false;
    return output->place == output->next || delivery->events.gap_seen(delivery->events.arg, err);
}

/* Transactional: commits what was sent, if that is as much as a transaction may have. */
static bool end_full_slice(struct delivery *delivery, struct err *err)
{
    return !delivery_slice_full(delivery) ||
           (delivery_producer_sync(delivery, true, err) &&
            delivery_slice_end(delivery, false, err) && delivery_slice_open(delivery, err));
}

static bool wait_for_room(struct delivery *delivery, struct err *err)
{
    uint64_t before = producer_in_flight(delivery->producer);
    int wait_ms;

    if (!delivery_producer_sync(delivery, true, err)) {
        return false;
    }
    wait_ms = delivery->events.meanwhile(delivery->events.arg);
    producer_poll(delivery->producer, wait_ms);
    if (wait_ms > 0 && producer_in_flight(delivery->producer) == before) {
        producer_flush(delivery->producer, wait_ms); /* producer.linger.ms may be a minute */
    }
    return producer_check(delivery->producer, err) && loop_turn(&delivery->runtime->loop, err) &&
           end_full_slice(delivery, err);
}

static bool send_record(const struct sending *sending, size_t position, struct err *err)
{
    struct delivery *delivery = sending->delivery;
    struct outbox_record *from = &delivery->active->outbox.items[position];
    struct patience patience = loop_patience(&delivery->runtime->loop, -1);
    bool suspect = is_suspect(delivery, from->output, position);
    bool alone = suspect || delivery->topics->outputs.items[from->output].alone;
    char text[PROVENANCE_TEXT_SIZE];
    struct output_record record;
    enum producer_answer answer;

    if (alone && !delivery_producer_sync(delivery, true, err)) {
        return false;
    }
    if (suspect && !producer_drain(delivery->producer, &patience, err)) {
        return false;
    }
    make(sending, from, position, text, &record);
    failpoint_delay_record();
    while ((answer = producer_add(delivery->producer, &record, err)) == PRODUCER_FULL) {
        if (!wait_for_room(delivery, err)) {
            break;
        }
    }
    if (answer != PRODUCER_TAKEN) {
        if (record.headers != NULL) {
            rd_kafka_headers_destroy(record.headers);
        }
        return answer == PRODUCER_REFUSED ? refuse(delivery, position, err) : false;
    }
    delivery->sent++;
    return !alone || await_lone(delivery, position, err);
}

/* ---- all of them ---- */

static bool send_all(const struct sending *sending, struct err *err)
{
    struct delivery *delivery = sending->delivery;
    const struct active_batch *active = delivery->active;
    const unsigned slice = failpoint_slice(SLICE_RECORDS);

    for (size_t i = 0; i < active->outbox.count; i++) {
        const struct outbox_record *record = &active->outbox.items[i];

        if (record->is_lost ||
            (active->recovered &&
             delivered_has(&active->delivered, 0, record->output, (int64_t)i, 0))) {
            continue;
        }
        if (delivery->sent == 1 && failpoint("deliver-first")) {
            return err_set(err, ERR_FAILED, 0, "failpoint");
        }
        if (!send_record(sending, i, err)) {
            return false;
        }
        if ((i + 1) % slice == 0) {
            (void)delivery->events.meanwhile(delivery->events.arg);
            producer_poll(delivery->producer, 0);
            if (!producer_check(delivery->producer, err) ||
                !delivery_producer_sync(delivery, false, err) ||
                !loop_turn(&delivery->runtime->loop, err) || !end_full_slice(delivery, err)) {
                return false;
            }
            if (failpoint("deliver-middle")) {
                return err_set(err, ERR_FAILED, 0, "failpoint");
            }
        }
    }
    return delivery_producer_sync(delivery, true, err) &&
           (!failpoint("deliver-sent") || err_set(err, ERR_FAILED, 0, "failpoint"));
}

/* Each has an answer, which may be a failure. */
static bool await_all(struct delivery *delivery, struct err *err)
{
    while (producer_in_flight(delivery->producer) > 0) {
        int wait_ms = delivery->events.meanwhile(delivery->events.arg);

        if (wait_ms > 0) {
            producer_flush(delivery->producer, wait_ms);
        } else {
            producer_poll(delivery->producer, 0);
        }
        if (!loop_turn(&delivery->runtime->loop, err)) {
            return false;
        }
    }
    return producer_check(delivery->producer, err);
}

bool outbox_deliver(struct delivery *delivery, struct err *err)
{
    struct sending sending;

    sending_init(&sending, delivery);
    if (active_batch_is_transactional(delivery->active)) {
        return delivery->active->complete ||
               (delivery_slice_open(delivery, err) && send_all(&sending, err) &&
                await_all(delivery, err) && delivery_slice_end(delivery, true, err));
    }
    return send_all(&sending, err) && await_all(delivery, err) &&
           (!failpoint("deliver-last-acked") || err_set(err, ERR_FAILED, 0, "failpoint"));
}
