/* Sends a batch's records until each is acknowledged or committed.
 *
 *     reader_take → taken → relay_record → producer_add ⇒ … acknowledgement → delivered, outputs
 *
 * `taken` holds the messages taken from one range; ranges take turns.
 *
 * What can go wrong: the outcome of a record is unknown (ERR_PRODUCER: the caller recovers), a
 * record is refused (dead_letter.c), a range can't be read on (reader.c), the ledger can't be
 * written, a stop is forced. */
#include "core/delivery.h"

#include "base/failpoint.h"
#include "base/mem.h"
#include "config/config_client.h"
#include "core/checkpoint.h"
#include "core/delivery_producer.h"
#include "core/copying.h"
#include "core/delivery_slices.h"
#include "parts/sql/outbox_supply.h"
#include "parts/positions/positions.h"
#include "parts/slow/reader_retry.h"

#include <stdlib.h>

enum {
    CHECKPOINT_MS = 5000, /* R8: how often a long batch saves its progress */
    FLUSH_MS = 20,
    FULL_WAIT_MS = 20,
    IDLE_SLICE_MS = 100,  /* longest wait before the loop turns */
    SLICE_RECORDS = 1000, /* so many are sent before the loop turns */
};

/* ---- begin and end ---- */

/* Below this offset the range is delivered. A record that was set aside goes to another output than
 * those behind it, and may be missing there while they have arrived. */
static int64_t lowest_missing(const struct delivery *delivery, size_t range)
{
    const struct batch *batch = &delivery->active->plan;
    const struct delivered *delivered = &delivery->active->delivered;
    size_t first;
    size_t reach;
    int64_t lowest;

    if (active_batch_is_transactional(delivery->active)) {
        return active_batch_missing_from(delivery->active, range);
    }
    relay_reach(delivery->relay, range, &first, &reach);
    lowest = delivered_lowest(delivered, range, first, reach, batch->ranges[range].from);
    for (size_t i = 0; i < batch->set_aside_count; i++) {
        const struct set_aside_record *mark = &batch->set_aside[i];
        int64_t place =
            outputs_find(&delivery->topics->outputs, mark->error_topic, mark->error_partition);

        if (mark->range == range && mark->offset < lowest &&
            !delivered_has(delivered, range, (size_t)place, mark->offset, 0)) {
            lowest = mark->offset;
        }
    }
    return lowest;
}

/* Sends the records as they are read. */
static void begin_relay(struct delivery *delivery)
{
    const struct runtime *runtime = delivery->runtime;
    const struct topics *topics = delivery->topics;
    const struct batch *batch = &delivery->active->plan;
    const struct relay_job job = {
        .job = runtime->job_hash,
        .uuid = runtime->identity->uuid,
        .incarnation = runtime->incarnation,
        .clusters = {topics->clusters[SIDE_INPUTS], topics->clusters[SIDE_OUTPUTS]},
    };

    delivery->relay = relay_new(batch, &topics->outputs, &job);
    delivery->taken.view.compressed = config_compresses(runtime->config);
    delivery->positions = mem_array(batch->range_count, sizeof(*delivery->positions));
    for (size_t i = 0; i < batch->range_count; i++) {
        int64_t lowest = lowest_missing(delivery, i);

        delivery->positions[i] = lowest < batch->ranges[i].until ? lowest : batch->ranges[i].until;
    }
    if (delivery->taken.messages == NULL) {
        delivery->taken.messages = mem_array((size_t)runtime->config->fetch_max_records,
                                             sizeof(*delivery->taken.messages));
    }
}

int64_t *delivery_missing_from(struct delivery *delivery)
{
    int64_t *positions;

    begin_relay(delivery); /* a relay knows which outputs a range reaches */
    positions = delivery->positions;
    delivery->positions = NULL;
    relay_free(delivery->relay);
    delivery->relay = NULL;
    return positions;
}

static bool has_nothing_to_send(const struct delivery *delivery)
{
    const struct active_batch *active = delivery->active;

    return active->plan.is_staged && active->outbox.count == 0 &&
           !active_batch_is_transactional(active);
}

bool delivery_begin(struct delivery *delivery, struct err *err)
{
    bool is_staged = delivery->active->plan.is_staged;

    if (!is_staged) {
        begin_relay(delivery);
    }
    delivery->checkpoint_ms = clock_now_ms(&delivery->runtime->clock);
    delivery->interrupted = false;
    if (has_nothing_to_send(delivery)) {
        return true;
    }
    if (!delivery_producer_connect(delivery, err)) {
        return false;
    }
    if (delivery->unsynced) {
        producer_hold(delivery->producer);
    }
    return is_staged || reader_begin(delivery->reader, delivery->positions, NULL, err);
}

void delivery_end(struct delivery *delivery)
{
    struct taken *taken = &delivery->taken;

    if (taken->is_made && taken->record.headers != NULL) {
        rd_kafka_headers_destroy(taken->record.headers);
    }
    for (; taken->at < taken->count; taken->at++) {
        rd_kafka_message_destroy(taken->messages[taken->at]);
    }
    *taken = (struct taken){.messages = taken->messages};
    relay_free(delivery->relay);
    delivery->relay = NULL;
    free(delivery->positions);
    delivery->positions = NULL;
    free(delivery->slice_from);
    delivery->slice_from = NULL;
    delivery->sent = 0;
    reader_end(delivery->reader);
}

void delivery_settled(struct delivery *delivery)
{
    free(delivery->suspects);
    delivery->suspects = NULL;
    delivery->suspect_count = 0;
}

void delivery_close(struct delivery *delivery)
{
    delivery_end(delivery);
    delivery_settled(delivery);
    free(delivery->taken.messages);
    delivery->taken.messages = NULL;
}

/* ---- sending what was taken ---- */

/* The producer is full: room comes with acknowledgements. When none comes, what lingers is sent,
 * since producer.linger.ms may be a minute. */
static bool wait_for_room(struct delivery *delivery, struct err *err)
{
    uint64_t before = producer_in_flight(delivery->producer);

    if (!delivery_producer_sync(delivery, true, err)) {
        return false;
    }
    producer_poll(delivery->producer, FULL_WAIT_MS);
    if (producer_in_flight(delivery->producer) == before) {
        producer_flush(delivery->producer, FULL_WAIT_MS);
    }
    return true;
}

/* Sends from `taken`, at most SLICE_RECORDS. */
static bool send_taken(struct delivery *delivery, bool *moved_out, struct err *err)
{
    const unsigned most = failpoint_slice(SLICE_RECORDS);
    struct taken *taken = &delivery->taken;

    for (unsigned sent = 0; taken->at < taken->count && sent < most; sent++) {
        bool moved = false;

        if (delivery->suspect_count > 0 && delivery_slice_full(delivery)) {
            return true; /* each suspect takes a round trip */
        }
        if (delivery->sent == 1 && failpoint("deliver-first")) {
            return err_set(err, ERR_FAILED, 0, "failpoint");
        }
        if (!delivery_record(delivery, &moved, err)) {
            return false;
        }
        *moved_out |= moved;
        if (!moved) {
            return wait_for_room(delivery, err);
        }
    }
    if (delivery->sent > 0 && failpoint("deliver-middle")) {
        return err_set(err, ERR_FAILED, 0, "failpoint");
    }
    return true;
}

static bool is_taken_sent(const struct delivery *delivery)
{
    return delivery->taken.at == delivery->taken.count;
}

/* What is known of the topic that the range's records go to. */
static void look_at_output(const struct delivery *delivery, size_t range, struct refusal_view *view)
{
    const struct batch *batch = &delivery->active->plan;
    uint32_t output = batch->definition.inputs[batch->ranges[range].input].output;

    view->topic = failpoint_without("settings")
                      ? NULL
                      : topic_sides_find(&delivery->topics->metadata, SIDE_OUTPUTS,
                                         batch->definition.outputs[output].topic);
    view->wall_ms = clock_wall_ms(&delivery->runtime->clock);
}

/* Takes the next messages of that part. */
static bool take(struct delivery *delivery, size_t part, bool *moved_out, struct err *err)
{
    struct taken *taken = &delivery->taken;

    taken->range = delivery->reader->range_of[part];
    taken->at = taken->count = 0;
    taken->is_made = false;
    look_at_output(delivery, taken->range, &taken->view);
    return reader_take(delivery->reader, part, taken->messages,
                       (size_t)delivery->runtime->config->fetch_max_records, &taken->count,
                       moved_out, err);
}

/* Lets the reader retry, and forgets what belongs to consumers that have ended. */
static bool step_reader(struct delivery *delivery, struct err *err)
{
    bool idle = is_taken_sent(delivery) && delivery->lone_message == NULL &&
                producer_in_flight(delivery->producer) == 0;
    bool consumers_ended = false;
    bool ok = reader_retry_step(delivery->reader, idle, &consumers_ended, err);

    if (consumers_ended) {
        relay_forget_topics(delivery->relay);
    }
    return ok;
}

/* ---- the whole batch ---- */

/* Each part of the batch has its turn. *read_out: everything was taken and handed over. */
static bool pass(struct delivery *delivery, bool *moved_out, bool *read_out, struct err *err)
{
    const struct reader *reader = delivery->reader;
    bool pause = reader_retry_must_pause(reader);
    size_t done = 0;

    for (size_t part = 0; part < reader->part_count; part++) {
        if (is_taken_sent(delivery)) {
            if (reader->done[part]) {
                done++;
                continue;
            }
            if (pause) {
                continue;
            }
            if (!take(delivery, part, moved_out, err)) {
                return false;
            }
        }
        if (!send_taken(delivery, moved_out, err) ||
            !delivery_producer_sync(delivery, false, err)) {
            return false;
        }
        if (!is_taken_sent(delivery) || delivery_slice_full(delivery)) {
            break;
        }
    }
    producer_poll(delivery->producer, 0);
    *read_out = done == reader->part_count && is_taken_sent(delivery);
    if (*read_out) {
        source_fetch_slowly(reader->source);
    }
    return producer_check(delivery->producer, err) && step_reader(delivery, err);
}

static void wait_for_records(struct delivery *delivery)
{
    loop_wait(&delivery->runtime->loop, source_wait_ms(delivery->reader->source, IDLE_SLICE_MS));
}

/* Idempotent mode: what is acknowledged is there. */
static bool run_idempotent(struct delivery *delivery, struct err *err)
{
    struct runtime *runtime = delivery->runtime;

    for (;;) {
        bool moved = false;
        bool read = false;

        if (!pass(delivery, &moved, &read, err) ||
            !delivery_producer_sync(delivery, read || !moved, err)) {
            return false;
        }
        if (read && failpoint("deliver-sent")) {
            return err_set(err, ERR_FAILED, 0, "failpoint");
        }
        if (!loop_turn(&runtime->loop, err)) {
            return false;
        }
        if (clock_now_ms(&runtime->clock) - delivery->checkpoint_ms >= CHECKPOINT_MS &&
            !checkpoint_save(delivery, err)) {
            return false;
        }
        if (read) {
            if (producer_in_flight(delivery->producer) == 0) {
                break; /* each has an answer, which may be a failure */
            }
            delivery->events.all_sent(delivery->events.arg);
            producer_flush(delivery->producer, FLUSH_MS);
        } else if (!moved) {
            wait_for_records(delivery);
        }
    }
    return producer_check(delivery->producer, err) &&
           (!failpoint("deliver-last-acked") || err_set(err, ERR_FAILED, 0, "failpoint"));
}

/* Transactional mode: what is committed is there, slice by slice. */
static bool run_transactional(struct delivery *delivery, struct err *err)
{
    bool read = false;

    while (!read) {
        bool moved = false;
        bool full;

        if (!delivery_slice_open(delivery, err) || !pass(delivery, &moved, &read, err)) {
            return false;
        }
        full = delivery_slice_full(delivery); /* asked once: time passes */
        if (!delivery_producer_sync(delivery, read || !moved || full, err) ||
            !loop_turn(&delivery->runtime->loop, err)) {
            return false;
        }
        if (read) {
            delivery->events.all_sent(delivery->events.arg);
        }
        if (read || full) {
            if (!delivery_slice_end(delivery, read, err)) {
                return false;
            }
            if (delivery->interrupted && !read) {
                delivery_cut(delivery);
                return true;
            }
        } else if (!moved) {
            wait_for_records(delivery);
        }
    }
    return true;
}

static bool run(struct delivery *delivery, struct err *err)
{
    if (has_nothing_to_send(delivery)) {
        return true;
    }
    if (delivery->active->plan.is_staged) {
        return outbox_deliver(delivery, err);
    }
    return active_batch_is_transactional(delivery->active) ? run_transactional(delivery, err)
                                                           : run_idempotent(delivery, err);
}

bool delivery_run(struct delivery *delivery, struct err *err)
{
    if (!run(delivery, err) || !positions_check_rest(delivery->topics, err)) {
        return false;
    }
    delivery->acknowledged_ms = clock_now_ms(&delivery->runtime->clock);
    return true;
}
