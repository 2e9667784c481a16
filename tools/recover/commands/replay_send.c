/* Sends the missing records again, from the inputs.
 *
 *     source → relay → producer, in transactions of limited size
 *
 * Kafka takes a transaction as a whole. So if we are killed, the outputs tell the next call how far
 * this one came. The producer has a transactional.id of its own, and its start ends what is left
 * open. */
#include "recover/commands/replay.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/wait.h"
#include "job/core/relay.h"
#include "job/core/source.h"
#include "job/core/transaction.h"
#include "kafka/client_cluster.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    TAKE_MAX = 1000,
    TRANSACTION_RECORDS_MAX = 10000,
    TRANSACTION_MS_MAX = 5000,
    TELL_EVERY_MS = 5000,
};

struct replay_sender {
    struct replay *replay;
    struct batch
        batch;      /* its ranges are the gaps' offsets; its number that of the last settled one */
    size_t *inputs; /* the survey's input of each range */
    int64_t *next_aside; /* of each range: ledger_next_set_aside; −1 = not asked yet */
    struct outputs outputs;
    struct delivered delivered;
    struct producer *producer;
    struct transaction *transaction;
    struct relay *relay;
    struct source *source;
    struct source_reading *readings; /* of the batch's ranges */
    int64_t sent, committed, looked;
    int64_t begun_ms, told_ms;
};

bool replay_sender_open(struct replay *replay, struct replay_sender **sender_out, struct err *err)
{
    struct replay_sender *sender = mem_zero(sizeof(*sender));
    struct config *config = replay->survey->config;
    const struct producer_options options = {
        .config = config,
        .outputs = &sender->outputs,
        .batch_bytes_max =
            topic_sides_largest_request(&replay->survey->metadata, &replay->definition),
        .codec = ledger_identity(replay->survey->ledger)->codec,
        .transactional = true};
    char *id = mem_print("%s.replay", config->transactional_id);

    free(config->transactional_id);
    config->transactional_id = id;
    sender->replay = replay;
    *sender_out = sender; /* the caller closes it, also half-built */
    if (!producer_new(&options, &sender->producer, err)) {
        return false;
    }
    sender->transaction = transaction_new(sender->producer, config->group_id);
    return transaction_init(sender->transaction, &replay->survey->patience, err);
}

void replay_sender_close(struct replay_sender *sender)
{
    if (sender == NULL) {
        return;
    }
    transaction_free(sender->transaction);
    producer_free(sender->producer);
    source_free(sender->source);
    free(sender->readings);
    relay_free(sender->relay);
    delivered_deinit(&sender->delivered);
    outputs_deinit(&sender->outputs);
    free(sender->inputs);
    free(sender->next_aside);
    batch_deinit(&sender->batch);
    free(sender);
}

/* ---- what to read ---- */

static void origin_of(void *arg, const void *cookie, struct record_origin *origin_out)
{
    struct replay_sender *sender = arg;

    relay_origin(sender->relay, cookie, origin_out);
}

static void release(void *, void *cookie)
{
    rd_kafka_message_destroy(cookie);
}

static void prepare(struct replay_sender *sender)
{
    const struct replay *replay = sender->replay;
    const struct survey_side *inputs = &replay->survey->partitions[SIDE_INPUTS];
    const struct ledger_identity *identity = ledger_identity(replay->survey->ledger);
    const struct producer_owner owner = {.origin = origin_of, .release = release, .arg = sender};
    char clusters[SIDES][CLUSTER_ID_SIZE];

    sender->batch.number = identity->settled;
    definition_copy(&replay->definition, &sender->batch.definition);
    sender->batch.ranges = mem_array(inputs->count, sizeof(*sender->batch.ranges));
    sender->inputs = mem_array(inputs->count, sizeof(*sender->inputs));
    sender->next_aside = mem_array(inputs->count, sizeof(*sender->next_aside));
    for (size_t i = 0; i < inputs->count; i++) {
        struct range range;

        if (replay_missing(replay, i, &range)) {
            range.input =
                (uint32_t)definition_find_input(&replay->definition, inputs->items[i].topic);
            range.partition = inputs->items[i].partition;
            range.end = range.until;
            range.leader_epoch = range.end_epoch = -1;
            sender->inputs[sender->batch.range_count] = i;
            sender->next_aside[sender->batch.range_count] = -1;
            sender->batch.ranges[sender->batch.range_count++] = range;
        }
    }
    outputs_arrange(&sender->outputs, &replay->definition);
    outputs_begin(&sender->outputs, &sender->batch);
    delivered_init(&sender->delivered, sender->batch.range_count, sender->outputs.count);
    for (enum side side = 0; side < SIDES; side++) {
        client_cluster_ask(replay->survey->admin[side], clusters[side]);
    }
    sender->relay = relay_new(&sender->batch, &sender->outputs,
                              &(struct relay_job){.job = replay->survey->job,
                                                  .uuid = identity->uuid,
                                                  .incarnation = identity->incarnation,
                                                  .clusters = {clusters[0], clusters[1]}});
    producer_begin_batch(sender->producer, &sender->delivered, &owner);
}

/* ---- sending ---- */

/* The record belongs to a gap of that output, and the job hasn't jumped over it. */
static bool is_missing(const struct replay_sender *sender, size_t range, size_t output,
                       int64_t offset)
{
    const struct survey *survey = sender->replay->survey;
    const struct output *to = &sender->outputs.items[output];
    const struct survey_partition *lost =
        survey_find(survey, SIDE_OUTPUTS, to->topic, to->partition);
    const struct survey_partition *input =
        &survey->partitions[SIDE_INPUTS].items[sender->inputs[range]];
    struct replay_gap *gap;

    if (lost == NULL) {
        return false;
    }
    gap = replay_gap(sender->replay, sender->inputs[range],
                     (size_t)(lost - survey->partitions[SIDE_OUTPUTS].items));
    if (offset < gap->from || offset >= gap->until || replay_copies_have(gap, offset) ||
        ledger_skipped_pass(&survey->skipped, input->topic, input->partition, offset) != offset) {
        return false;
    }
    if (replay_is_compacted(lost)) {
        gap->copied_count = 0;
    }
    return true;
}

/* Takes the message. */
static bool send_one(struct replay_sender *sender, size_t range, rd_kafka_message_t *message,
                     struct err *err)
{
    size_t output = relay_output(sender->relay, range, message);
    struct output_record record;
    enum producer_answer answer;
    char text[PROVENANCE_TEXT_SIZE];
    int64_t *aside = &sender->next_aside[range];
    bool ok;

    sender->looked++;
    if (!is_missing(sender, range, output, message->offset)) {
        rd_kafka_message_destroy(message);
        return true;
    }
    ok = message->offset <= *aside ||
         ledger_next_set_aside(sender->replay->survey->ledger, rd_kafka_topic_name(message->rkt),
                               message->partition, message->offset, aside, err);
    if (!ok || message->offset == *aside) {
        rd_kafka_message_destroy(message);
        return ok;
    }
    relay_record(sender->relay, range, output, message, text, &record);
    while ((answer = producer_add(sender->producer, &record, err)) == PRODUCER_FULL) {
        producer_await_room(sender->producer, WAIT_STEP_MS);
    }
    if (answer == PRODUCER_TAKEN) {
        sender->sent++;
        return true;
    }
    if (record.headers != NULL) {
        rd_kafka_headers_destroy(record.headers);
    }
    rd_kafka_message_destroy(message);
    return false;
}

static bool commit(struct replay_sender *sender, struct err *err)
{
    const struct patience *patience = &sender->replay->survey->patience;
    const struct mark_text none = {.batch = 0};

    sender->committed = sender->sent;
    return producer_drain(sender->producer, patience, err) &&
           transaction_commit(sender->transaction, NULL, 0, &none, patience, err);
}

/* Ends the transaction when it is long enough. */
static bool commit_now_and_then(struct replay_sender *sender, struct err *err)
{
    int64_t now_ms = clock_monotonic_ms();

    if (now_ms - sender->told_ms >= TELL_EVERY_MS) {
        sender->told_ms = now_ms;
        fprintf(stderr,
                "%" PRId64 " of %" PRId64 " input records looked through, %" PRId64 " sent\n",
                sender->looked, sender->replay->left, sender->sent);
    }
    if (sender->sent == sender->committed ||
        (sender->sent - sender->committed < TRANSACTION_RECORDS_MAX &&
         now_ms - sender->begun_ms < TRANSACTION_MS_MAX)) {
        return true;
    }
    sender->begun_ms = now_ms;
    return commit(sender, err) && transaction_begin(sender->transaction, err);
}

/* Sends what has come of the range. */
static bool send_some(struct replay_sender *sender, size_t range, bool *moved_out, struct err *err)
{
    struct source_reading *reading = &sender->readings[range];
    rd_kafka_message_t *messages[TAKE_MAX];
    struct source_taken taken;
    bool ok = source_take(sender->source, reading, messages, TAKE_MAX, &taken, err);

    if (!ok) {
        return false;
    }
    for (size_t i = 0; i < taken.count; i++) {
        if (ok) {
            ok = send_one(sender, range, messages[i], err);
        } else {
            rd_kafka_message_destroy(messages[i]);
        }
    }
    if (ok && taken.trouble != SOURCE_FINE) {
        return err_set(err, ERR_DECISION, 0, "an input can't be read from offset %" PRId64 ": %s",
                       reading->next, taken.text);
    }
    *moved_out |= taken.count > 0 || reading->done;
    return ok && commit_now_and_then(sender, err);
}

static bool send_all(struct replay_sender *sender, struct err *err)
{
    size_t count = sender->batch.range_count;
    size_t done = 0;

    while (done < count) {
        struct pollfd fd = {.fd = source_fd(sender->source), .events = POLLIN};
        bool moved = false;

        done = 0;
        for (size_t i = 0; i < count; i++) {
            if (!sender->readings[i].done && !send_some(sender, i, &moved, err)) {
                return false;
            }
            done += sender->readings[i].done ? 1 : 0;
        }
        producer_poll(sender->producer, 0);
        if (!moved) {
            poll(&fd, 1, WAIT_STEP_MS);
        }
    }
    return true;
}

bool replay_send(struct replay_sender *sender, int64_t *sent_out, struct err *err)
{
    const struct config *config = sender->replay->survey->config;

    prepare(sender);
    if (sender->batch.range_count == 0) {
        *sent_out = 0;
        return true;
    }
    sender->begun_ms = sender->told_ms = clock_monotonic_ms();
    sender->readings = mem_array(sender->batch.range_count, sizeof(*sender->readings));
    for (size_t i = 0; i < sender->batch.range_count; i++) {
        sender->readings[i].range = sender->batch.ranges[i];
    }
    if (!source_new(config, CLIENT_INPUT, (uint32_t)sender->batch.range_count, &sender->source,
                    err) ||
        !source_begin(sender->source, &sender->batch.definition, sender->readings,
                      sender->batch.range_count, err) ||
        !transaction_begin(sender->transaction, err) || !send_all(sender, err) ||
        !commit(sender, err)) {
        return false;
    }
    *sent_out = sender->sent;
    return true;
}
