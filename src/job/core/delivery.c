/* Sends a batch's records until each is acknowledged or committed.
 *
 *     supply->next ─► producer_add ⇒ … acknowledgement ─► delivered, outputs
 *          ▲              │ refused for what it is: supply->refused
 *          └── 1,000 of them, then a turn of the loop ──┘
 *
 * Nothing waits for a single record, except for *suspects*, which a broker may refuse for their
 * content (C1, the refused record). Each is handed over, sent and acknowledged before anything else
 * is.
 *
 * In transactional mode what is committed is there, slice by slice (delivery_slices.c).
 *
 * What can go wrong: the outcome of a record is unknown (ERR_PRODUCER: the caller recovers), the
 * input can't be read on, the ledger can't be written, a stop is forced. */
#include "job/core/delivery.h"

#include "base/failpoint.h"
#include "job/core/checkpoint.h"
#include "job/core/copying.h"
#include "job/core/delivery_producer.h"
#include "job/core/delivery_slices.h"
#include "job/core/inherited_id.h"
#include "job/guards/positions.h"
#include "job/stage/stage.h"

#include <stdlib.h>

enum {
    CHECKPOINT_MS = 5000, /* R6, the place: how often a long batch saves its progress */
    IDLE_STEP_MS = 100,   /* longest wait before the loop turns */
    PROVE_MS = 100,       /* R12, the first record: how long a busy delivery puts its reading off */
    TURN_RECORDS = 1000,  /* so many are sent before the loop turns */
};

/* ---- begin and end ---- */

static bool has_nothing_to_send(const struct delivery *delivery)
{
    const struct active_batch *active = delivery->active;

    return active->plan.is_staged && active->outbox.count == 0 && delivery->transaction == NULL;
}

/* Records wait until the plan is on the disk (R0, the stored definition). In a transactional copy
 * only the commit waits (T8, the group leads). */
static bool records_wait_for_disk(const struct delivery *delivery)
{
    return delivery->unsynced &&
           (delivery->transaction == NULL || delivery->active->plan.is_staged);
}

/* Lets held records go out if the plan is on the disk by now. `wait`: waits for that. */
static bool release_records(struct delivery *delivery, bool wait, struct err *err)
{
    return !records_wait_for_disk(delivery) || delivery_await_disk(delivery, wait, err);
}

struct patience delivery_patience(const struct delivery *delivery)
{
    struct patience patience = loop_patience(&delivery->runtime->loop, -1);

    patience.meanwhile = delivery->events.meanwhile;
    patience.meanwhile_arg = delivery->events.arg;
    return patience;
}

bool delivery_begin(struct delivery *delivery, struct err *err)
{
    bool is_staged = delivery->active->plan.is_staged;

    delivery->supply = is_staged ? &OUTBOX_SUPPLY : &COPYING_SUPPLY;
    delivery->supply->begin(delivery);
    delivery->checkpoint_ms = clock_now_ms(&delivery->runtime->clock);
    delivery->interrupted = false;
    if (has_nothing_to_send(delivery)) {
        return true;
    }
    /* The reader first: it fetches while a new producer waits for its id. */
    if ((!is_staged && !reader_begin(delivery->reader, delivery->copying.positions, NULL, err)) ||
        !delivery_producer_connect(delivery, err)) {
        return false;
    }
    if (records_wait_for_disk(delivery)) {
        producer_hold(delivery->producer);
    }
    return true;
}

static void drop_headers(rd_kafka_headers_t *headers)
{
    if (headers != NULL) {
        rd_kafka_headers_destroy(headers);
    }
}

void delivery_end(struct delivery *delivery)
{
    drop_headers(delivery->is_made ? delivery->record.headers : NULL);
    delivery->is_made = false;
    copying_end(&delivery->copying);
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
}

/* ---- one record ---- */

static bool is_suspect(const struct delivery *delivery, const struct output_record *record)
{
    struct record_origin origin;

    if (record->may_be_refused || delivery->suspect_count == 0) {
        return record->may_be_refused;
    }
    delivery->supply->origin(delivery, record->cookie, &origin);
    for (size_t i = 0; i < delivery->suspect_count; i++) {
        const struct suspect *suspect = &delivery->suspects[i];

        if (suspect->range == origin.range && suspect->output == record->output) {
            return origin.offset >= suspect->from && origin.offset <= suspect->until;
        }
    }
    return false;
}

/* Hands a suspect over, and waits until it is acknowledged. If it is refused, that is its own
 * refusal, as nothing else is on its way. */
static enum producer_answer send_alone(struct delivery *delivery, struct output_record *record,
                                       struct err *err)
{
    struct patience patience = loop_patience(&delivery->runtime->loop, -1);
    rd_kafka_headers_t *headers = NULL; /* a copy, since the producer gets the record's own */
    enum producer_answer answer;
    bool is_there;
    bool is_back;

    if (!release_records(delivery, true, err) ||
        !producer_drain(delivery->producer, &patience, err)) {
        return PRODUCER_BROKEN;
    }
    if (record->headers != NULL) {
        headers = rd_kafka_headers_copy(record->headers);
    }
    answer = producer_add(delivery->producer, record, err);
    if (answer != PRODUCER_TAKEN) {
        drop_headers(headers);
        return answer;
    }
    delivery->sent++;
    delivery->lone = record->cookie; /* its acknowledgement doesn't release it */
    is_there = producer_drain(delivery->producer, &patience, err);
    is_back = delivery->lone == NULL;
    /* The broker has refused this very record, and nothing else is in doubt. */
    if (!is_there && is_back && err->kind == ERR_PRODUCER &&
        producer_is_broken_by_content(delivery->producer) &&
        producer_is_drained(delivery->producer)) {
        return delivery->supply->refused(delivery, headers, true, err) ? PRODUCER_TAKEN
                                                                       : PRODUCER_BROKEN;
    }
    drop_headers(headers);
    delivery->lone = NULL;                      /* still on its way: released when it comes back */
    delivery->supply->sent(delivery, is_there); /* looks at what the cookie holds */
    if (is_back) {
        delivery->supply->release(delivery, record->cookie);
    }
    return is_there && delivery_producer_note_quota(delivery, err) ? PRODUCER_TAKEN
                                                                   : PRODUCER_BROKEN;
}

/* *no_room_out: the producer can't take it now. */
static bool send_record(struct delivery *delivery, struct output_record *record, bool *no_room_out,
                        struct err *err)
{
    bool alone = is_suspect(delivery, record);
    enum producer_answer answer;
    rd_kafka_headers_t *headers;

    if (delivery->transaction == NULL &&
        !inherited_id_check_record(delivery->topics, record, err)) {
        return false;
    }
    failpoint_delay_record();
    answer =
        alone ? send_alone(delivery, record, err) : producer_add(delivery->producer, record, err);
    *no_room_out = answer == PRODUCER_FULL;
    switch (answer) {
    case PRODUCER_TAKEN:
        if (!alone) {
            delivery->sent++;
            delivery->supply->sent(delivery, false);
        }
        return true;
    case PRODUCER_FULL:
        return true;
    case PRODUCER_REFUSED:
        headers = record->headers;
        record->headers = NULL;
        return delivery->supply->refused(delivery, headers, false, err);
    case PRODUCER_BROKEN:
        break;
    }
    return false;
}

static bool wait_for_room(struct delivery *delivery, struct err *err)
{
    if (!release_records(delivery, true, err)) {
        return false;
    }
    producer_poll(delivery->producer, 0); /* brokers get all there is before other work is done */
    producer_await_room(delivery->producer, delivery->supply->meanwhile(delivery));
    return true;
}

/* ---- the whole batch ---- */

struct progress_of_turn {
    bool moved; /* something was sent or left out */
    bool all;   /* nothing is left to be handed over */
};

static bool send_some(struct delivery *delivery, struct progress_of_turn *turn, struct err *err)
{
    const unsigned most = failpoint_turn(TURN_RECORDS);

    for (unsigned i = 0; i < most; i++) {
        struct output_record *record = NULL;
        enum supplied answer;
        bool no_room = false;

        if (delivery->suspect_count > 0 && delivery_slice_full(delivery)) {
            return true; /* each suspect takes a round trip */
        }
        if (delivery->sent == 1 && !failpoint("deliver-first", err)) {
            return false;
        }
        answer = delivery->supply->next(delivery, &record, err);
        if (answer == SUPPLIED_ERROR) {
            return false;
        }
        if (answer == SUPPLIED_NOT_YET || answer == SUPPLIED_ALL) {
            turn->all = answer == SUPPLIED_ALL;
            return true;
        }
        if (answer == SUPPLIED_RECORD && !send_record(delivery, record, &no_room, err)) {
            return false;
        }
        turn->moved = true;
        if (!no_room && delivery->sent > 0 && delivery->sent % most == 0 &&
            !failpoint("deliver-middle", err)) {
            return false;
        }
        if (no_room) {
            return wait_for_room(delivery, err);
        }
    }
    return true;
}

static bool take_turn(struct delivery *delivery, struct progress_of_turn *turn, struct err *err)
{
    producer_follow_factor(delivery->producer, &delivery->reader->memory);
    if (!send_some(delivery, turn, err)) {
        return false;
    }
    producer_poll(delivery->producer, 0);
    if (!producer_check(delivery->producer, err)) {
        return false;
    }
    if (turn->all && delivery->supply->meanwhile(delivery) == 0 && !delivery_slice_full(delivery)) {
        turn->all = false; /* neither disk nor brokers are waited for while there is other work */
        turn->moved = true;
    }
    return delivery->supply->turn(delivery, err);
}

static bool save_progress(struct delivery *delivery, struct err *err)
{
    if (!delivery_producer_note_quota(delivery, err)) {
        return false;
    }
    /* Only an idempotent copy has checkpoints (R6, the place). */
    if (delivery->transaction != NULL || delivery->active->plan.is_staged) {
        return true;
    }
    if (clock_now_ms(&delivery->runtime->clock) - delivery->checkpoint_ms < CHECKPOINT_MS) {
        return true;
    }
    return checkpoint_save(delivery, err);
}

/* Idempotent mode: until each record is acknowledged. A broken producer isn't waited for: it would
 * never send again what a broker has put off. */
static bool await_all(struct delivery *delivery, struct err *err)
{
    if (!failpoint("deliver-sent", err)) {
        return false;
    }
    while (producer_in_flight(delivery->producer) > 0 && producer_check(delivery->producer, err)) {
        int wait_ms = delivery->supply->meanwhile(delivery);

        if (wait_ms > 0) {
            producer_flush(delivery->producer, wait_ms);
        } else {
            producer_poll(delivery->producer, 0);
        }
        if (!delivery->supply->turn(delivery, err) || !loop_turn(&delivery->runtime->loop, err) ||
            !save_progress(delivery, err)) {
            return false;
        }
        delivery->events.all_sent(delivery->events.arg);
    }
    return producer_check(delivery->producer, err);
}

static bool send_all(struct delivery *delivery, struct err *err)
{
    struct progress_of_turn turn = {0};

    while (!turn.all) {
        bool slice_full;

        turn.moved = false;
        if (!delivery_slice_open(delivery, err) || !take_turn(delivery, &turn, err)) {
            return false;
        }
        slice_full = delivery_slice_full(delivery); /* asked once: time passes */
        if (!release_records(delivery, turn.all || !turn.moved || slice_full, err) ||
            !loop_turn(&delivery->runtime->loop, err) || !save_progress(delivery, err)) {
            return false;
        }
        producer_prove(delivery->producer, turn.moved ? PROVE_MS : 0);
        if (turn.all) {
            delivery->events.all_sent(delivery->events.arg);
        } else if (!slice_full && !turn.moved) {
            reader_wait(delivery->reader, IDLE_STEP_MS);
        }
        if ((turn.all || slice_full) && !delivery_slice_end(delivery, turn.all, err)) {
            return false;
        }
        if (slice_full && delivery->interrupted && !turn.all) {
            delivery_cut(delivery);
            return true;
        }
    }
    return delivery->transaction != NULL || await_all(delivery, err);
}

bool delivery_run(struct delivery *delivery, struct err *err)
{
    bool has_positions = delivery->active->plan.definition.provenance == PROVENANCE_POSITIONS;

    if (has_nothing_to_send(delivery)) {
        /* Such batches may follow each other without any wait. Turn the loop, which writes the
         * mark. */
        if (!loop_turn(&delivery->runtime->loop, err)) {
            return false;
        }
    } else if (!delivery->active->complete) {
        if (!send_all(delivery, err) ||
            (has_positions && !positions_check_rest(delivery->topics, err))) {
            return false;
        }
    }
    if (delivery->transaction == NULL && !failpoint("deliver-last-acked", err)) {
        return false;
    }
    delivery->acknowledged_ms = clock_now_ms(&delivery->runtime->clock);
    return true;
}
