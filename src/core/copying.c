/* One record of a batch on its way.
 *
 * Nothing waits for a single record but these, which travel alone: the first record of an output
 * partition after a recovery (R5), and suspects, which a broker may refuse for their content (rule
 * C1). Each is handed over, sent and acknowledged before anything else is.
 *
 * The output topic's settings tell what to do with a record:
 *
 *     it fits           sent with others. If the request is refused, all its records are suspects.
 *     it may not fit    a suspect. If the broker refuses it: set aside, or the job stops.
 *     it doesn't fit    set aside without being sent. With on.bad.record=stop: a suspect.
 *
 * So only a broker's own refusal stops the job.
 *
 * A topic's settings may change at any time. Before a record is set aside unsent, they are asked
 * for again if they are older than SETTINGS_AGE_MS; without an answer the record is a suspect. A
 * topic that takes less than before refuses a request, and then its new settings count. */
#include "core/copying.h"

#include "base/failpoint.h"
#include "base/wait.h"
#include "parts/aside/aside.h"
#include "core/delivery_producer.h"
#include "parts/positions/positions.h"

#include <inttypes.h>

static rd_kafka_message_t *message_of(const struct taken *taken)
{
    return taken->messages[taken->at];
}

static void take_next(struct delivery *delivery)
{
    struct taken *taken = &delivery->taken;

    delivery->positions[taken->range] = taken->offset + 1;
    taken->at++;
    taken->is_made = false;
}

static void drop(rd_kafka_headers_t *headers)
{
    if (headers != NULL) {
        rd_kafka_headers_destroy(headers);
    }
}

/* ---- making the record ---- */

/* Its error topic's partition, when the record was set aside; else where the relay sends it. */
static size_t choose_output(const struct delivery *delivery, bool *set_aside_out)
{
    const struct taken *taken = &delivery->taken;
    const struct set_aside_record *mark =
        batch_find_set_aside(&delivery->active->plan, taken->range, taken->offset);

    *set_aside_out = mark != NULL;
    return mark != NULL ? (size_t)outputs_find(&delivery->topics->outputs, mark->error_topic,
                                               mark->error_partition)
                        : relay_output(delivery->relay, taken->range, message_of(taken));
}

static bool is_delivered(const struct delivery *delivery, size_t output)
{
    const struct taken *taken = &delivery->taken;

    return delivery->active->recovered &&
           delivered_has(&delivery->active->delivered, taken->range, output, taken->offset, 0);
}

/* Makes the record of the message taken last, and looks whether its output will take it. Makes none
 * if the output has it already. */
static bool make_record(struct delivery *delivery, struct err *err)
{
    struct taken *taken = &delivery->taken;
    bool set_aside;
    size_t output = choose_output(delivery, &set_aside);
    struct output *place = &delivery->topics->outputs.items[output];

    if (is_delivered(delivery, output)) {
        return true;
    }
    if (place->next < place->there) {
        return positions_leave_out(delivery->topics, place, message_of(taken), err) &&
               delivered_add(&delivery->active->delivered, taken->range, output, taken->offset, 0);
    }
    relay_record(delivery->relay, taken->range, output, message_of(taken), taken->text,
                 &taken->record);
    taken->record.reason = set_aside ? "refused by the output topic" : NULL;
    taken->is_made = true;
    taken->refusal.certainty = REFUSAL_NONE;
    if (!set_aside) {
        refusal_foresee(&taken->record, &taken->view, &taken->refusal);
    }
    return true;
}

static bool refuse_circle(const struct delivery *delivery, struct err *err)
{
    const struct taken *taken = &delivery->taken;
    const struct batch *batch = &delivery->active->plan;
    const struct range *range = &batch->ranges[taken->range];
    const struct output *output = &delivery->topics->outputs.items[taken->record.output];
    const char *topic = batch->definition.inputs[range->input].topic;

    err_set(err, ERR_DECISION, 0,
            "'%s'[%d] offset %" PRId64 " was made from a record of '%s' by another Oncesink "
            "job (its records have %s in the header), and this job writes to '%s': the two "
            "copy in a circle, without end. Stop one of them for good, then start the other",
            topic, (int)range->partition, taken->offset, output->topic, taken->record.circle,
            output->topic);
    return err_about(err, topic);
}

/* ---- a record that is refused ---- */

/* Sets the record aside; `err` says why it was refused. It stays taken, and is sent to its error
 * topic next. `headers`: its own, or NULL; takes them over. */
static bool set_aside(struct delivery *delivery, rd_kafka_headers_t *headers, struct err *err)
{
    struct taken *taken = &delivery->taken;
    struct err refusal = *err;

    taken->is_made = false;
    if (headers != NULL) {
        rd_kafka_message_set_headers(message_of(taken), headers);
    }
    return dead_letter_refused(delivery, taken->range, message_of(taken), &refusal, err);
}

/* The record can't be sent: `err` says why. */
static bool set_aside_unsent(struct delivery *delivery, struct err *err)
{
    struct taken *taken = &delivery->taken;
    rd_kafka_headers_t *headers = taken->record.headers;

    taken->record.headers = NULL;
    return set_aside(delivery, headers, err);
}

/* The settings speak against the record. What do they say now? */
static bool is_refused_unsent(struct delivery *delivery)
{
    struct taken *taken = &delivery->taken;

    if (taken->refusal.certainty == REFUSAL_NONE ||
        !topics_settings_are_fresh(delivery->topics, taken->view.topic)) {
        return false;
    }
    taken->view.wall_ms = clock_wall_ms(&delivery->runtime->clock);
    refusal_foresee(&taken->record, &taken->view, &taken->refusal);
    return delivery->active->plan.definition.on_bad_record == ON_BAD_RECORD_SET_ASIDE &&
           refusal_is_sure(&taken->refusal, &delivery->clock, wait_now_ms());
}

static bool refuse_unsent(struct delivery *delivery, struct err *err)
{
    const struct taken *taken = &delivery->taken;
    const struct output *output = &delivery->topics->outputs.items[taken->record.output];

    if (!delivery_producer_sync(delivery, true, err)) {
        return false;
    }
    err_set(err, ERR_CONTENT, 0, "'%s'[%d] can't take it: %s", output->topic,
            (int)output->partition, taken->refusal.why);
    return set_aside_unsent(delivery, err);
}

/* ---- a record that travels alone ---- */

static bool is_suspect(const struct delivery *delivery)
{
    const struct taken *taken = &delivery->taken;

    if (taken->refusal.certainty != REFUSAL_NONE) {
        return true;
    }
    for (size_t i = 0; i < delivery->suspect_count; i++) {
        const struct suspect *suspect = &delivery->suspects[i];

        if (suspect->range == taken->range && suspect->output == taken->record.output) {
            return taken->offset >= suspect->from && taken->offset <= suspect->until;
        }
    }
    return false;
}

/* Before it is handed over. *headers_out: a copy of a suspect's headers, since the producer gets
 * those; NULL = none. */
static bool prepare_lone(struct delivery *delivery, rd_kafka_headers_t **headers_out,
                         struct err *err)
{
    const struct output_record *record = &delivery->taken.record;
    struct patience patience = loop_patience(&delivery->runtime->loop, -1);

    if (!delivery_producer_sync(delivery, true, err)) {
        return false;
    }
    if (!is_suspect(delivery)) {
        return true;
    }
    if (!producer_drain(delivery->producer, &patience, err)) {
        return false;
    }
    *headers_out = record->headers == NULL ? NULL : rd_kafka_headers_copy(record->headers);
    return true;
}

/* The record was handed over: nothing else goes out until it is acknowledged. The refusal of a
 * suspect is its own, as nothing else was on its way. Takes `headers` over. */
static bool await_lone(struct delivery *delivery, rd_kafka_headers_t *headers, struct err *err)
{
    struct taken *taken = &delivery->taken;
    struct output *place = &delivery->topics->outputs.items[taken->record.output];
    rd_kafka_message_t *message = message_of(taken);
    struct patience patience = loop_patience(&delivery->runtime->loop, -1);
    bool suspect = is_suspect(delivery);
    bool acknowledged;

    delivery->lone_message = message;
    taken->is_made = false;
    delivery->sent++;
    acknowledged = producer_drain(delivery->producer, &patience, err);
    if (!acknowledged && suspect && delivery->lone_message == NULL && err->kind == ERR_PRODUCER &&
        producer_is_broken_by_content(delivery->producer) &&
        producer_is_drained(delivery->producer)) {
        if (err->cause == RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP) {
            refusal_clock_note(&delivery->clock, &taken->refusal, true, wait_now_ms());
        }
        topics_ask_and_wait(delivery->topics); /* the settings may be new: for the next record */
        return set_aside(delivery, headers, err);
    }
    drop(headers);
    if (delivery->lone_message == NULL) {
        rd_kafka_message_destroy(message);
    }
    delivery->lone_message = NULL; /* still on its way: freed when it comes back */
    take_next(delivery);
    if (!acknowledged) {
        return false;
    }
    refusal_clock_note(&delivery->clock, &taken->refusal, false, wait_now_ms());
    place->alone = false;
    return place->place == place->next || delivery->events.gap_seen(delivery->events.arg, err);
}

/* ---- one record ---- */

bool delivery_record(struct delivery *delivery, bool *moved_out, struct err *err)
{
    struct taken *taken = &delivery->taken;
    rd_kafka_headers_t *headers = NULL;
    enum producer_answer answer;
    bool alone;

    taken->offset = message_of(taken)->offset;
    if (!taken->is_made && !make_record(delivery, err)) {
        return false;
    }
    if (!taken->is_made) {
        rd_kafka_message_destroy(message_of(taken));
        take_next(delivery);
        *moved_out = true;
        return true;
    }
    if (taken->record.circle[0] != '\0') {
        return refuse_circle(delivery, err);
    }
    if (is_refused_unsent(delivery)) {
        *moved_out = true;
        return refuse_unsent(delivery, err);
    }
    alone = delivery->topics->outputs.items[taken->record.output].alone || is_suspect(delivery);
    if (alone && !prepare_lone(delivery, &headers, err)) {
        return false;
    }
    failpoint_delay_record();
    answer = producer_add(delivery->producer, &taken->record, err);
    *moved_out |= answer == PRODUCER_TAKEN || answer == PRODUCER_REFUSED;
    if (answer == PRODUCER_TAKEN && alone) {
        return await_lone(delivery, headers, err);
    }
    drop(headers);
    if (answer == PRODUCER_TAKEN) {
        delivery->sent++;
        take_next(delivery);
    } else if (answer == PRODUCER_REFUSED) {
        return set_aside_unsent(delivery, err);
    }
    return answer != PRODUCER_BROKEN;
}
