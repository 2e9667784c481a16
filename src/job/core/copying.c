/* The records of a plain copy.
 *
 *     reader_take ─► messages of one range ─► relay_record ─► delivery.c
 *                                                └ known to be delivered: left out
 *
 * A record that its output may refuse, by the topic's settings, is the matter of
 * job/guards/aside.h. */
#include "job/core/copying.h"

#include "base/failpoint.h"
#include "base/mem.h"
#include "config/config_client.h"
#include "job/guards/aside.h"
#include "job/guards/positions.h"
#include "kafka/sent_record.h"

#include <inttypes.h>
#include <stdlib.h>

enum { MEANWHILE_MS = 20 };

/* ---- begin and end ---- */

/* The first offset of the range that isn't delivered. A record that was set aside goes to another
 * output than the records after it. So it may be missing though they have arrived. */
static int64_t find_missing(const struct delivery *delivery, size_t range)
{
    const struct batch *batch = &delivery->active->plan;
    const struct delivered *delivered = &delivery->active->delivered;
    size_t first;
    size_t reach;
    int64_t lowest;

    if (delivery->transaction != NULL) {
        return active_batch_missing_from(delivery->active, range);
    }
    relay_reach(delivery->copying.relay, range, &first, &reach);
    lowest = delivered_lowest(delivered, range, first, reach, batch->ranges[range].from);
    for (size_t i = 0; i < batch->set_aside_count; i++) {
        const struct set_aside_record *aside = &batch->set_aside[i];
        int64_t output =
            outputs_find(&delivery->topics->outputs, aside->error_topic, aside->error_partition);

        if (aside->range == range && aside->offset < lowest &&
            !delivered_has(delivered, range, (size_t)output, aside->offset, 0)) {
            lowest = aside->offset;
        }
    }
    return lowest;
}

static void copying_begin(struct delivery *delivery)
{
    const struct runtime *runtime = delivery->runtime;
    const struct topics *topics = delivery->topics;
    const struct batch *batch = &delivery->active->plan;
    struct copying *copying = &delivery->copying;
    const struct relay_job job = {
        .job = runtime->job_hash,
        .uuid = runtime->identity->uuid,
        .incarnation = runtime->incarnation,
        .clusters = {topics->clusters[SIDE_INPUTS], topics->clusters[SIDE_OUTPUTS]},
    };

    copying->relay = relay_new(batch, &topics->outputs, &job);
    copying->view.compressed = config_compresses(runtime->config, runtime->identity->codec);
    copying->view.is_lz4 = config_is_lz4(runtime->config, runtime->identity->codec);
    copying->positions = mem_array(batch->range_count, sizeof(*copying->positions));
    for (size_t i = 0; i < batch->range_count; i++) {
        int64_t lowest = find_missing(delivery, i);

        copying->positions[i] = lowest < batch->ranges[i].until ? lowest : batch->ranges[i].until;
    }
}

void copying_end(struct copying *copying)
{
    for (; copying->at < copying->count; copying->at++) {
        rd_kafka_message_destroy(copying->messages[copying->at]);
    }
    relay_free(copying->relay);
    free(copying->positions);
    free(copying->slice_from);
    *copying = (struct copying){.clock = copying->clock};
}

int64_t *copying_missing_from(struct delivery *delivery)
{
    int64_t *positions;

    copying_begin(delivery); /* a relay knows which outputs a range reaches */
    positions = delivery->copying.positions;
    delivery->copying.positions = NULL;
    copying_end(&delivery->copying);
    return positions;
}

int64_t copying_position(const struct delivery *delivery, size_t range)
{
    const struct copying *copying = &delivery->copying;
    bool is_sent = copying->range != range || copying->at == copying->count;

    /* A range may end with offsets that have no record, such as a transaction's end. */
    if (is_sent && delivery->reader->readings[range].done) {
        return delivery->active->plan.ranges[range].until;
    }
    return copying->positions[range];
}

/* ---- messages ---- */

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

/* Takes messages of the next range that has some. */
static enum supplied take_messages(struct delivery *delivery, struct err *err)
{
    const struct reader *reader = delivery->reader;
    struct copying *copying = &delivery->copying;
    int64_t most = delivery->runtime->config->fetch_max_records;
    bool moved = false;
    size_t done = 0;

    if (copying->count > 0 && delivery->sent > 0 && !failpoint("deliver-middle", err)) {
        return SUPPLIED_ERROR;
    }
    copying->at = copying->count = 0;
    if (reader->is_paused) {
        return SUPPLIED_NOT_YET;
    }
    for (size_t i = 0; i < reader->count; i++) {
        copying->range = copying->turn++ % reader->count;
        if (reader->readings[copying->range].done) {
            done++;
            continue;
        }
        if (!reader_take(delivery->reader, copying->range, copying->messages,
                         most < SOURCE_TAKE_MAX ? (size_t)most : SOURCE_TAKE_MAX, &copying->count,
                         &moved, err)) {
            return SUPPLIED_ERROR;
        }
        if (moved) {
            look_at_output(delivery, copying->range, &copying->view);
            return SUPPLIED_AGAIN;
        }
    }
    if (done < reader->count) {
        return SUPPLIED_NOT_YET;
    }
    source_fetch_slowly(reader->source);
    return SUPPLIED_ALL;
}

static void leave_behind(struct delivery *delivery)
{
    struct copying *copying = &delivery->copying;

    copying->positions[copying->range] = copying->messages[copying->at]->offset + 1;
    copying->at++;
    delivery->is_made = false;
}

/* ---- the record ---- */

/* Two jobs copy each other's records. */
static bool refuse_circle(const struct delivery *delivery, struct err *err)
{
    const struct copying *copying = &delivery->copying;
    const struct batch *batch = &delivery->active->plan;
    const struct range *range = &batch->ranges[copying->range];
    const struct output *output = &delivery->topics->outputs.items[delivery->record.output];
    const char *topic = batch->definition.inputs[range->input].topic;

    err_set(err, ERR_DECISION, 0,
            "'%s'[%d] offset %" PRId64
            " was made from a record of '%s' by another Oncesink job, which puts %s into its "
            "header. This job writes to '%s', so the two jobs copy in a circle, without end. Stop "
            "one of the jobs permanently. If you keep this job, start it again%s",
            topic, (int)range->partition, copying->messages[copying->at]->offset, output->topic,
            delivery->record.circle, output->topic,
            delivery->runtime->config->two_clusters
                ? ". To return after a failover, see oncesink-mirror(7), Failback without a prefix"
                : "");
    return err_about(err, topic);
}

/* The partition that relay.c picks, or an error topic's if the record was set aside. */
static size_t output_of(const struct delivery *delivery, const rd_kafka_message_t *message,
                        bool *is_aside_out)
{
    const struct copying *copying = &delivery->copying;
    const struct set_aside_record *aside =
        batch_find_set_aside(&delivery->active->plan, copying->range, message->offset);

    *is_aside_out = aside != NULL;
    if (aside == NULL) {
        return relay_output(copying->relay, copying->range, message);
    }
    return (size_t)outputs_find(&delivery->topics->outputs, aside->error_topic,
                                aside->error_partition);
}

/* Makes the record of the next message. Makes none if its output has it already. */
static bool make_record(struct delivery *delivery, struct err *err)
{
    struct copying *copying = &delivery->copying;
    struct active_batch *active = delivery->active;
    rd_kafka_message_t *message = copying->messages[copying->at];
    bool is_aside;
    size_t output = output_of(delivery, message, &is_aside);
    struct output *to = &delivery->topics->outputs.items[output];

    if (active->recovered &&
        delivered_has(&active->delivered, copying->range, output, message->offset, 0)) {
        return true; /* the recovery has found it */
    }
    if (to->next < to->there) {
        /* only in outputs without our headers: it was counted there (R7, records without our
         * header) */
        return positions_leave_out(delivery->topics, to, message, err) &&
               delivered_add(&active->delivered, copying->range, output, message->offset, 0);
    }
    relay_record(copying->relay, copying->range, output, message, delivery->text,
                 &delivery->record);
    delivery->record.reason = is_aside ? "refused by the output topic" : NULL;
    delivery->is_made = true;
    return delivery->record.circle[0] == '\0' || refuse_circle(delivery, err);
}

/* A quick check of the record against its output topic's settings. False: the topic may refuse it,
 * and job/guards/aside.h looks closely. */
static bool surely_fits(const struct copying *copying, struct output_record *record)
{
    const struct topic_info *topic = copying->view.topic;
    int64_t age_ms = copying->view.wall_ms - record->timestamp_ms;

    if (topic == NULL || record->reason != NULL) {
        return true;
    }
    sent_record_complete(record);
    if (topic->max_message_bytes >= 0 &&
        (int64_t)sent_record_cost(record, false) + PROVENANCE_TEXT_SIZE >
            topic->max_message_bytes) {
        return false;
    }
    if (topic->compacted && record->key == NULL) {
        return false;
    }
    if (topic->log_append_time || record->timestamp_ms < 0) {
        return true; /* the broker doesn't look at the timestamp */
    }
    return age_ms <= topic->timestamp_before_max_ms && -age_ms <= topic->timestamp_after_max_ms;
}

static enum supplied next_record(struct delivery *delivery, struct output_record **record_out,
                                 struct err *err)
{
    struct copying *copying = &delivery->copying;

    if (copying->at == copying->count) {
        return take_messages(delivery, err);
    }
    if (!delivery->is_made) {
        if (!make_record(delivery, err)) {
            return SUPPLIED_ERROR;
        }
        if (!delivery->is_made) {
            leave_behind(delivery);
            rd_kafka_message_destroy(copying->messages[copying->at - 1]);
            return SUPPLIED_AGAIN;
        }
        copying->refusal.certainty = REFUSAL_NONE;
        if (!surely_fits(copying, &delivery->record)) {
            refusal_foresee(&delivery->record, &copying->view, &copying->refusal);
        }
        delivery->record.may_be_refused = copying->refusal.certainty != REFUSAL_NONE;
    }
    if (delivery->record.may_be_refused && aside_is_sure(delivery)) {
        return aside_put_unsent(delivery, err) ? SUPPLIED_AGAIN : SUPPLIED_ERROR;
    }
    *record_out = &delivery->record;
    return SUPPLIED_RECORD;
}

static void record_sent(struct delivery *delivery, bool is_there)
{
    if (is_there && delivery->record.may_be_refused) {
        aside_note_taken(delivery);
    }
    leave_behind(delivery);
}

static bool step_reader(struct delivery *delivery, struct err *err)
{
    const struct copying *copying = &delivery->copying;
    bool is_idle = copying->at == copying->count && delivery->lone == NULL &&
                   producer_in_flight(delivery->producer) == 0;
    bool consumers_ended = false;
    bool ok = reader_step(delivery->reader, is_idle, &consumers_ended, err);

    if (consumers_ended) {
        relay_forget_topics(copying->relay);
    }
    return ok;
}

static int wait_meanwhile(struct delivery *delivery)
{
    (void)delivery;
    return MEANWHILE_MS;
}

static void find_origin(const struct delivery *delivery, const void *cookie,
                        struct record_origin *origin_out)
{
    relay_origin(delivery->copying.relay, cookie, origin_out);
}

static void release_message(struct delivery *delivery, void *cookie)
{
    (void)delivery;
    rd_kafka_message_destroy(cookie);
}

const struct supply COPYING_SUPPLY = {
    .begin = copying_begin,
    .next = next_record,
    .sent = record_sent,
    .refused = aside_put,
    .turn = step_reader,
    .meanwhile = wait_meanwhile,
    .origin = find_origin,
    .release = release_message,
    .keeps_input = true,
};
