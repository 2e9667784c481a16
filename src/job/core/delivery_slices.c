/* The slices of a transactional batch.
 *
 * A large or slow batch must neither hold readers up for long nor outlive the transaction's
 * time-out, so it is cut into transactions. A slice's mark says of each range up to where it is
 * committed, and how many records that were. */
#include "job/core/delivery_slices.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/core/copying.h"
#include "job/core/delivery_producer.h"
#include "job/core/keeper.h"
#include "job/core/topics_marks.h"
#include "job/core/topics_outputs.h"
#include "job/guards/topic_pause.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { SLICE_RECORDS_MAX = 500000, DRAIN_STEP_MS = 8000, LEADERS_ANSWER_MS = 500 };

bool delivery_slice_open(struct delivery *delivery, struct err *err)
{
    struct copying *copying = &delivery->copying;

    if (delivery->transaction == NULL || transaction_is_open(delivery->transaction)) {
        return true;
    }
    if (producer_is_tainted(delivery->producer)) {
        return err_set(err, ERR_PRODUCER, 0,
                       "a request of the last Kafka transaction got no response (a timeout or a "
                       "lost connection). A broker could still process that request during the "
                       "next transaction, so the job needs a new producer");
    }
    delivery->slice_sent = delivery->sent;
    delivery->slice_ms = clock_now_ms(&delivery->runtime->clock);
    if (copying->positions != NULL) {
        size_t count = delivery->active->plan.range_count;

        copying->slice_from = mem_grow(copying->slice_from, count, sizeof(*copying->slice_from));
        memcpy(copying->slice_from, copying->positions, count * sizeof(*copying->slice_from));
    }
    outputs_begin_transaction(&delivery->topics->outputs);
    return transaction_begin(delivery->transaction, err);
}

bool delivery_slice_full(const struct delivery *delivery)
{
    uint64_t sent = delivery->sent - delivery->slice_sent;

    if (delivery->transaction == NULL) {
        return false;
    }
    /* G10, the batch in memory: a part of a member's outbox has no input offsets, from which others
     * could go on. */
    if (delivery->active->plan.is_staged && delivery->topics->keeper->shares_inputs) {
        return false;
    }
    /* Between two slices nothing is sent for several round trips. */
    if (delivery->interrupted ||
        sent >= (uint64_t)SLICE_RECORDS_MAX * (uint64_t)memory_factor_for(&delivery->reader->memory,
                                                                          MEMORY_FOR_SEND_WINDOW)) {
        return true;
    }
    return sent > 0 && clock_now_ms(&delivery->runtime->clock) - delivery->slice_ms >=
                           producer_turn_ms(delivery->runtime->config);
}

/* Up to where the range has gone into this transaction and those before it. */
static int64_t position_of(const struct delivery *delivery, size_t range)
{
    return delivery->active->plan.is_staged
               ? delivery->active->plan.ranges[range].until /* its SQL has read all of it */
               : copying_position(delivery, range);
}

void delivery_cut(struct delivery *delivery)
{
    struct batch *batch = &delivery->active->plan;

    for (size_t r = 0; r < batch->range_count; r++) {
        int64_t until = position_of(delivery, r);

        if (until < batch->ranges[r].until) {
            batch->ranges[r].until = until;
            delivery->reader->readings[r].epoch = -1; /* records after it were read too */
        }
    }
}

/* How many of the range's records the batch has delivered; of a staged batch, how much of the
 * outbox. */
static int64_t records_of(const struct delivery *delivery, int64_t range)
{
    const struct active_batch *active = delivery->active;

    if (active->plan.is_staged) {
        return delivered_committed_until(&active->delivered, 0, 0);
    }
    return range >= 0 ? active_batch_records(active, (size_t)range) : 0;
}

/* The offsets of our input partitions of the definition (T1, the order of a transaction). `gone`:
 * also of those that brokers said aren't there. */
static size_t add_offsets(const struct delivery *delivery, bool gone, struct group_offset *offsets)
{
    const struct topics *topics = delivery->topics;
    const struct batch *batch = &delivery->active->plan;
    size_t count = 0;

    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];
        int64_t range = batch_find_range(batch, input->topic, input->partition);

        if (!topics_reads_input(topics, &batch->definition, input) ||
            (!gone && !topics_has_input(topics, input))) {
            continue;
        }
        offsets[count++] = (struct group_offset){
            .topic = input->topic,
            .partition = input->partition,
            .offset = range >= 0 ? position_of(delivery, (size_t)range) : input->next_offset,
            .text.records = records_of(delivery, range),
        };
    }
    return count;
}

/* The group refuses offsets of a deleted topic, so these are left out. If that leaves none, they
 * are sent all the same, and the commit fails. Without offsets it would succeed but leave no mark,
 * and after a kill a SQL pipeline's records would be sent again. */
static struct group_offset *offsets_of(const struct delivery *delivery, size_t *count_out)
{
    struct group_offset *offsets = mem_array(delivery->topics->inputs.count, sizeof(*offsets));

    *count_out = add_offsets(delivery, false, offsets);
    if (*count_out == 0) {
        *count_out = add_offsets(delivery, true, offsets);
    }
    return offsets;
}

/* ERR_DECISION: the transaction has records of a topic that is hidden from the job's user by now.
 * Without their offset they would be sent again after a kill. */
static bool check_hidden(const struct delivery *delivery, struct err *err)
{
    const struct batch *batch = &delivery->active->plan;
    const struct copying *copying = &delivery->copying;

    for (size_t r = 0; copying->slice_from != NULL && r < batch->range_count; r++) {
        const char *topic = batch->definition.inputs[batch->ranges[r].input].topic;
        const struct topic_info *info =
            topic_sides_find(&delivery->topics->metadata, SIDE_INPUTS, topic);

        if (copying->positions[r] > copying->slice_from[r] && info != NULL && info->is_hidden) {
            return topic_metadata_refuse_hidden(topic, err);
        }
    }
    return true;
}

/* The commit was the first to meet a forbidden input, and `err` doesn't name it. If it is hidden,
 * `err` is about it afterwards, so that the others can go on (C5, the paused topic). */
static void name_hidden(struct delivery *delivery, struct err *err)
{
    struct topics *topics = delivery->topics;
    const struct definition *definition = &delivery->active->plan.definition;
    struct patience patience = loop_patience(&delivery->runtime->loop, -1);
    struct err trouble;

    if (!topic_pause_may_add(topics) ||
        !topic_sides_refresh(&topics->metadata, &patience, &trouble)) {
        return;
    }
    for (size_t i = 0; i < definition->input_count; i++) {
        const char *topic = definition->inputs[i].topic;
        const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, topic);

        if (info != NULL && info->is_hidden && !topics_is_paused(topics, topic)) {
            (void)topic_metadata_refuse_hidden(topic, err);
            return;
        }
    }
}

static bool commit(struct delivery *delivery, bool last, struct err *err)
{
    const struct runtime *runtime = delivery->runtime;
    const struct active_batch *active = delivery->active;
    struct patience patience = loop_patience(&delivery->runtime->loop, -1);
    struct mark_text text = {
        .batch = active->plan.number,
        .slice = active->slices + 1,
        .slices = last ? active->slices + 1 : 0,
        .hold = delivery->topics->keeper->shares_inputs ? MARK_HELD : MARK_ALONE,
    };
    struct group_offset *offsets;
    size_t count;
    bool ok;

    /* A record whose offset is left out would be sent again after a kill. */
    if (!topics_make_sure(delivery->topics, err) || !check_hidden(delivery, err)) {
        return false;
    }
    offsets = offsets_of(delivery, &count);
    topics_marks_learn(delivery->topics);
    topics_marks_sign(delivery->topics, offsets, count);
    memcpy(text.uuid, runtime->identity->uuid, UUID_SIZE);
    memcpy(text.incarnation, runtime->incarnation, INCARNATION_SIZE);
    ok = transaction_commit(delivery->transaction, offsets, count, &text, &patience, err);
    free(offsets);
    if (!ok && err->cause == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED) {
        name_hidden(delivery, err);
    }
    return ok;
}

/* Waits for all acknowledgements. The loop doesn't turn meanwhile, so nobody else would notice an
 * output without a leader. */
static bool drain(struct delivery *delivery, struct err *err)
{
    struct patience step = loop_patience(&delivery->runtime->loop, DRAIN_STEP_MS);
    struct patience answer = loop_patience(&delivery->runtime->loop, LEADERS_ANSWER_MS);
    struct err ignored;

    while (!producer_drain(delivery->producer, &step, err)) {
        if (err->kind != ERR_TEMPORARY) {
            return false;
        }
        if (topic_sides_refresh(&delivery->topics->metadata, &answer, &ignored)) {
            topics_outputs_warn_of_leaders(delivery->topics);
        }
    }
    return true;
}

static bool store_committed(void *arg, struct err *err)
{
    return topics_outputs_store_committed(arg, err);
}

bool delivery_slice_end(struct delivery *delivery, bool last, struct err *err)
{
    struct active_batch *active = delivery->active;

    if (delivery->transaction == NULL) {
        return true;
    }
    if (!drain(delivery, err) || !failpoint("deliver-last-acked", err) ||
        !delivery_await_disk(delivery, true, err) || !commit(delivery, last, err)) {
        return false;
    }
    active->slices++;
    group_mark_committed(delivery->mark);
    log_debug("batch %" PRId64 ": slice %" PRId64 " committed%s", active->plan.number,
              active->slices, last ? ", the last one" : "");
    outputs_commit_transaction(&delivery->topics->outputs);
    /* The settlement stores the last one. */
    return last || runtime_transaction(delivery->runtime, store_committed, delivery->topics, err);
}
