/* A record that its output refuses for what it is.
 *
 * The order matters: the decision is durable, and the error partition's place with it, before the
 * record goes there and before any later record of its source goes anywhere (C1, the refused
 * record).
 *
 * A topic's settings may change at any time. Before a record is set aside unsent, they are asked
 * for again if they are older than SETTINGS_AGE_MS; without an answer the record is a suspect. A
 * topic that takes less than before refuses a request, and then its new settings count. */
#include "job/guards/aside.h"

#include "base/advice.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/wait.h"
#include "job/core/delivery_producer.h"
#include "job/core/keeper.h"
#include "job/core/topics_outputs.h"
#include "job/guards/create.h"
#include "job/guards/topic_pause.h"
#include "kafka/list_offsets.h"
#include "kafka/record_headers.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    TOPIC_LOOK_MS = 100,
    SETTINGS_AGE_MS = 1000, /* records are set aside by settings that are no older */
};

/* A record that is to be set aside. */
struct refused {
    struct delivery *delivery;
    size_t range;
    rd_kafka_message_t *message;
    const struct err *reason;
    size_t output; /* the error partition's place */
};

/* How many partitions the error topic has. Waits for it to be there, as long as for any topic. */
static bool count_partitions(const struct delivery *delivery, const char *topic, int32_t *count_out,
                             struct err *err)
{
    struct topic_metadata *metadata =
        topic_metadata_new(delivery->runtime->admin[SIDE_OUTPUTS], &topic, 1);
    struct patience patience = loop_patience(&delivery->runtime->loop, -1);
    bool is_short =
        topic_pause_may_add(delivery->topics) && !delivery->runtime->config->create_topics;
    int wait_ms = is_short ? TOPIC_GONE_MS : TOPIC_MISSING_MS;
    int64_t end = clock_monotonic_ms() + wait_ms;
    const struct topic_info *info = topic_metadata_find(metadata, topic);
    bool ok = topic_metadata_refresh(metadata, &patience, err);
    struct err missing;

    create_refuse(delivery->runtime->config, &delivery->topics->metadata, topic, &missing);
    if (ok && info->partitions == 0 && !delivery->runtime->config->create_topics) {
        log_warning("%s; waiting for it for %d s", missing.text, wait_ms / 1000);
    }
    while (ok && info->partitions == 0) {
        if (clock_monotonic_ms() > end) {
            *err = missing;
            ok = false;
        } else {
            wait_tell("%s", missing.text);
            ok = create_output(delivery->topics, topic, err);
            loop_wait(&delivery->runtime->loop, TOPIC_LOOK_MS);
            ok = ok && loop_turn(&delivery->runtime->loop, err) &&
                 topic_metadata_refresh(metadata, &patience, err);
        }
    }
    *count_out = info->partitions;
    topic_metadata_free(metadata);
    return ok;
}

/* The error topic's partition: the input's, modulo its count. Brokers are asked only for what isn't
 * known: with policy stop the start doesn't look for the topic. */
static bool error_place(struct delivery *delivery, const char *topic, int32_t input_partition,
                        size_t *output_out, struct err *err)
{
    const struct topic_info *info =
        topic_sides_find(&delivery->topics->metadata, SIDE_OUTPUTS, topic);
    struct listed_offset last = {.topic = topic};
    int32_t partitions = info == NULL ? 0 : info->partitions;
    struct output *output;

    if (partitions == 0 && !count_partitions(delivery, topic, &partitions, err)) {
        return false;
    }
    last.partition = input_partition % partitions;
    if (!topics_outputs_add(delivery->topics, topic, last.partition, output_out, err)) {
        return false;
    }
    output = &delivery->topics->outputs.items[*output_out];
    if (output->reached) {
        return true; /* the batch has its place already */
    }
    return runtime_list_offsets(delivery->runtime, SIDE_OUTPUTS, OFFSET_LOG_END, &last, 1, err) &&
           topics_outputs_take_end(delivery->topics, output, last.offset, err);
}

static bool set_aside_steps(void *arg, struct err *err)
{
    const struct refused *refused = arg;
    const struct delivery *delivery = refused->delivery;
    struct ledger *ledger = delivery->runtime->ledger;
    int64_t number = delivery->active->plan.number;
    int64_t wall_ms = clock_wall_ms(&delivery->runtime->clock);
    const struct output *output = &delivery->topics->outputs.items[refused->output];
    const rd_kafka_message_t *message = refused->message;
    rd_kafka_timestamp_type_t type;
    size_t headers_size = 0;
    void *headers = record_headers_pack(message, &headers_size);
    struct ledger_record record = {
        .topic = rd_kafka_topic_name(message->rkt),
        .partition = message->partition,
        .offset = message->offset,
        .timestamp_ms = rd_kafka_message_timestamp(message, &type),
        .key = message->key,
        .key_size = message->key == NULL ? -1 : (int64_t)message->key_len,
        .value = message->payload,
        .value_size = message->payload == NULL ? -1 : (int64_t)message->len,
        .headers = headers,
        .headers_size = headers == NULL ? -1 : (int64_t)headers_size,
    };
    bool ok = output->reached || topics_outputs_store_one(delivery->topics, output, err);

    ok = ok && ledger_set_aside(ledger, number, &record, refused->reason->text, output->topic,
                                output->partition, wall_ms, err);
    ok = ok && ledger_event(ledger, EVENT_BAD_RECORD, number, wall_ms, err,
                            "'%s'[%d] offset %" PRId64 " put aside for '%s'[%d]: %s", record.topic,
                            (int)record.partition, record.offset, output->topic,
                            (int)output->partition, refused->reason->text);
    ok = ok && failpoint("set-aside-before-commit", err);
    free(headers);
    return ok;
}

/* The ledger has the error partition's place. */
static void note_reached(struct delivery *delivery, struct output *output)
{
    output->stored = output->reached ? output->stored : output->place;
    output->reached = true;
    delivered_widen(&delivery->active->delivered, delivery->topics->outputs.count);
}

/* The ledger has it: the batch learns of it. */
static void note(const struct refused *refused)
{
    struct delivery *delivery = refused->delivery;
    struct output *output = &delivery->topics->outputs.items[refused->output];

    note_reached(delivery, output);
    batch_add_set_aside(&delivery->active->plan, refused->range, refused->message->offset,
                        output->topic, output->partition);
    active_batch_progressed(delivery->active);
}

static size_t bytes_of(const rd_kafka_message_t *message)
{
    size_t headers = 0;

    free(record_headers_pack(message, &headers));
    return message->key_len + message->len + headers;
}

/* on.bad.record=stop: the job goes on only if a person has given the record up. */
static bool check_given_up(const struct refused *refused, const struct definition_input *input,
                           struct err *err)
{
    const struct runtime *runtime = refused->delivery->runtime;
    const struct definition *definition = &refused->delivery->active->plan.definition;
    const struct ledger_record record = {.topic = input->topic,
                                         .partition = refused->message->partition,
                                         .offset = refused->message->offset};
    struct range *range = &refused->delivery->active->plan.ranges[refused->range];
    bool skipped;
    char *advice;

    if (!ledger_is_skipped(runtime->ledger, &record, &skipped, err)) {
        return false;
    }
    if (skipped) {
        return true;
    }
    /* G13, up to the bad record. The new producer sends what is left of the shorter range. */
    if (refused->delivery->topics->keeper->shares_inputs && record.offset > range->from) {
        range->until = record.offset;
        return err_set(err, ERR_PRODUCER, 0,
                       "the batch ends before '%s'[%d] offset %" PRId64 ", which is refused",
                       record.topic, (int)record.partition, record.offset);
    }
    advice = refusal_advice(runtime->config, runtime->identity->codec,
                            definition->outputs[input->output].topic, refused->reason->cause,
                            bytes_of(refused->message));
    err_set(
        err, ERR_DECISION, 0,
        "record '%s'[%d] offset %" PRId64
        " is refused: %s. Either make the output topic accept the record (%s), or set "
        "on.bad.record=set-aside, which keeps refused records in the ledger and sends them to the "
        "dead-letter topic '%s'. Then start the job again. To set only this record aside: %s",
        record.topic, (int)record.partition, record.offset, refused->reason->text, advice,
        input->error_topic,
        advice_command("skip --record %s[%d]:%" PRId64 " --reason refused", record.topic,
                       (int)record.partition, record.offset)
            .text);
    free(advice);
    return err_about(err, input->topic);
}

static bool put_aside(struct refused *refused, const struct definition_input *input,
                      struct err *err)
{
    struct delivery *delivery = refused->delivery;
    const rd_kafka_message_t *message = refused->message;
    const struct output *output;

    if (!error_place(delivery, input->error_topic, message->partition, &refused->output, err) ||
        !runtime_transaction(delivery->runtime, set_aside_steps, refused, err) ||
        !failpoint("set-aside-after-commit", err)) {
        return false;
    }
    output = &delivery->topics->outputs.items[refused->output];
    log_warning("record '%s'[%d] offset %" PRId64 " is refused and put aside for '%s'[%d]: %s",
                input->topic, (int)message->partition, message->offset, output->topic,
                (int)output->partition, refused->reason->text);
    note(refused);
    if (producer_check(delivery->producer, err)) {
        return true;
    }
    /* The refusal has ended a transaction, or records may still arrive: the job recovers. */
    if (delivery->transaction != NULL || !producer_is_drained(delivery->producer)) {
        return false;
    }
    log_debug("replacing the producer, every answer of which is known");
    delivery_producer_end(delivery, false);
    return delivery_producer_connect(delivery, err);
}

static bool put_refused(struct delivery *delivery, size_t range, rd_kafka_message_t *message,
                        const struct err *refusal, struct err *err)
{
    const struct batch *batch = &delivery->active->plan;
    const struct definition_input *input = &batch->definition.inputs[batch->ranges[range].input];
    struct refused refused = {
        .delivery = delivery, .range = range, .message = message, .reason = refusal};

    if (batch_find_set_aside(batch, range, message->offset) != NULL) {
        char *advice = refusal_advice(delivery->runtime->config, delivery->runtime->identity->codec,
                                      input->error_topic, refusal->cause, bytes_of(message));

        err_set(err, ERR_DECISION, 0,
                "record '%s'[%d] offset %" PRId64
                " was set aside as a bad record, but the dead-letter topic '%s' refuses it too: "
                "%s. Make the dead-letter topic accept the record (%s), then start the job again",
                input->topic, (int)message->partition, message->offset, input->error_topic,
                refusal->text, advice);
        free(advice);
        return err_about(err, input->topic);
    }
    if (batch->definition.on_bad_record != ON_BAD_RECORD_SET_ASIDE &&
        !check_given_up(&refused, input, err)) {
        return false;
    }
    return put_aside(&refused, input, err);
}

/* ---- the next record of a plain copy ---- */

bool aside_put(struct delivery *delivery, rd_kafka_headers_t *headers, bool by_broker,
               struct err *err)
{
    struct copying *copying = &delivery->copying;
    rd_kafka_message_t *message = copying->messages[copying->at];
    const struct err refusal = *err;

    if (by_broker && err->cause == RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP) {
        refusal_clock_note(&copying->clock, &copying->refusal, true, clock_monotonic_ms());
    }
    if (by_broker) {
        topics_ask_and_wait(delivery->topics); /* the settings may be new: for the next record */
    }
    delivery->is_made = false; /* it is made anew, for its error topic */
    if (headers != NULL) {
        rd_kafka_message_set_headers(message, headers);
    }
    return put_refused(delivery, copying->range, message, &refusal, err);
}

static bool settings_are_fresh(const struct topic_info *info)
{
    return info != NULL && info->configured &&
           clock_monotonic_ms() - info->configured_ms < SETTINGS_AGE_MS;
}

bool aside_is_sure(struct delivery *delivery)
{
    struct copying *copying = &delivery->copying;

    if (copying->view.topic != NULL && !settings_are_fresh(copying->view.topic)) {
        topics_ask_and_wait(delivery->topics);
    }
    if (!settings_are_fresh(copying->view.topic)) {
        return false;
    }
    copying->view.wall_ms = clock_wall_ms(&delivery->runtime->clock);
    refusal_foresee(&delivery->record, &copying->view, &copying->refusal);
    return delivery->active->plan.definition.on_bad_record == ON_BAD_RECORD_SET_ASIDE &&
           refusal_is_sure(&copying->refusal, &copying->clock, clock_monotonic_ms());
}

bool aside_put_unsent(struct delivery *delivery, struct err *err)
{
    const struct output *output = &delivery->topics->outputs.items[delivery->record.output];
    rd_kafka_headers_t *headers = delivery->record.headers;

    if (!delivery_await_disk(delivery, true, err)) {
        return false;
    }
    err_set(err, ERR_CONTENT, 0, "'%s'[%d] can't take it: %s", output->topic,
            (int)output->partition, delivery->copying.refusal.why);
    delivery->record.headers = NULL;
    return aside_put(delivery, headers, false, err);
}

void aside_note_taken(struct delivery *delivery)
{
    refusal_clock_note(&delivery->copying.clock, &delivery->copying.refusal, false,
                       clock_monotonic_ms());
}

/* ---- rows of a staged batch ---- */

static bool store_error_place(void *arg, struct err *err)
{
    const struct refused *refused = arg;
    const struct topics *topics = refused->delivery->topics;

    return topics_outputs_store_one(topics, &topics->outputs.items[refused->output], err);
}

bool aside_reach(struct delivery *delivery, const char *error_topic, int32_t input_partition,
                 size_t *output_out, struct err *err)
{
    struct refused refused = {.delivery = delivery};
    struct output *output;

    if (!error_place(delivery, error_topic, input_partition, &refused.output, err)) {
        return false;
    }
    output = &delivery->topics->outputs.items[refused.output];
    if (!output->reached && output->place != output->stored &&
        !runtime_transaction(delivery->runtime, store_error_place, &refused, err)) {
        return false;
    }
    note_reached(delivery, output);
    *output_out = refused.output;
    return true;
}
