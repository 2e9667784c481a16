/* The producer of a delivery.
 *
 * A batch that was planned by the settlement before it may be handed over while the disk still
 * writes that plan (R0, the stored definition):
 *
 *     committed ─► the producer takes records, and holds them ─► on the disk ─► they go out, and
 *                      └ it can't be written: the process ends                the mark may begin */
#include "job/core/delivery_producer.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/core/inherited_id.h"
#include "job/guards/clusters.h"
#include "kafka/client_cluster.h"
#include "kafka/client_quota.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum { ABORT_MS = 3000, NOTE_QUOTA_MS = 60000 };

static void find_origin(void *arg, const void *cookie, struct record_origin *origin_out)
{
    const struct delivery *delivery = arg;

    delivery->supply->origin(delivery, cookie, origin_out);
}

static void release(void *arg, void *cookie)
{
    struct delivery *delivery = arg;

    if (cookie == delivery->lone) {
        delivery->lone = NULL; /* its sender goes on with it */
    } else {
        delivery->supply->release(delivery, cookie);
    }
}

static bool read_firsts(void *arg, const struct first_ack *firsts, size_t count, struct err *err)
{
    const struct delivery *delivery = arg;

    return delivery->events.read_firsts(delivery->events.arg, firsts, count, err);
}

static bool make(struct delivery *delivery, bool transactional, struct err *err)
{
    struct topics *topics = delivery->topics;
    struct producer_options options = {
        .config = delivery->runtime->config,
        .outputs = &topics->outputs,
        .brokers = topics->other_brokers != NULL ? topics->other_brokers : topics->brokers,
        .batch_bytes_max =
            topic_sides_largest_request(&topics->metadata, topics_definition_in_force(topics)),
        .codec = delivery->runtime->identity->codec,
        .transactional = transactional,
        .transactional_id = delivery->runtime->transactional_id,
        .inherited = delivery->runtime->identity->producer,
        .careful = delivery->active->producers_replaced > 1,
    };

    assert(delivery->producer == NULL);
    return producer_new(&options, &delivery->producer, err);
}

/* Makes an idempotent producer if there is none. It inherits the ledger's id. Otherwise the ledger
 * gets its new id before it sends (R10, the stored id). */
static bool make_idempotent(struct delivery *delivery, struct err *err)
{
    struct topics *topics = delivery->topics;
    struct patience patience = loop_patience(&delivery->runtime->loop, -1);
    const struct producer_id *stored = &delivery->runtime->identity->producer;
    /* While a dead producer's request may be on its way, only a recovery gives the id up. */
    bool is_safe = delivery->active->inherited_ms != 0 || inherited_id_is_safe(topics);
    struct producer_id id = PRODUCER_ID_NONE;

    if (stored->id >= 0 && !is_safe) {
        delivery_producer_end(delivery, false);
        if (!delivery_await_disk(delivery, true, err) || !inherited_id_store(topics, id, err)) {
            return false;
        }
    }
    if (delivery->producer != NULL) {
        return true;
    }
    if (!make(delivery, false, err)) {
        return false;
    }
    if (stored->id >= 0) {
        return true;
    }
    if (is_safe && (!producer_await_id(delivery->producer, &patience, &id, err) ||
                    !delivery_producer_check_cluster(delivery, err) ||
                    !delivery_await_disk(delivery, true, err))) {
        return false;
    }
    return inherited_id_store(topics, id, err);
}

/* The brokers apply max.message.bytes to a request as it is sent, and don't compress it anew. */
static bool outputs_keep_codec(const struct topics *topics)
{
    for (size_t i = 0; i < topics->outputs.count; i++) {
        const char *topic = topics->outputs.items[i].topic;

        if (i == 0 || strcmp(topic, topics->outputs.items[i - 1].topic) != 0) {
            const struct topic_info *info =
                topic_sides_find(&topics->metadata, SIDE_OUTPUTS, topic);

            if (info == NULL || !info->keeps_codec) {
                return false;
            }
        }
    }
    return true;
}

bool delivery_producer_connect(struct delivery *delivery, struct err *err)
{
    struct producer_owner owner = {
        .origin = find_origin,
        .release = release,
        .read_firsts = read_firsts,
        .make = delivery->supply->make,
        .arg = delivery,
        .keeps_input = delivery->supply->keeps_input,
    };

    if (delivery->transaction == NULL && !make_idempotent(delivery, err)) {
        return false;
    }
    producer_allow_large_requests(delivery->producer, !delivery->refuses_large_requests &&
                                                          outputs_keep_codec(delivery->topics));
    producer_begin_batch(delivery->producer, &delivery->active->delivered, &owner);
    return true;
}

bool delivery_producer_fence(struct delivery *delivery, struct err *err)
{
    struct runtime *runtime = delivery->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);

    if (delivery->incarnation_used &&
        !runtime_new_incarnation(runtime, delivery->active->producers_replaced > 1, err)) {
        return false;
    }
    delivery->incarnation_used = false;
    if (!make(delivery, true, err)) {
        return false;
    }
    delivery->transaction = transaction_new(delivery->producer, runtime->config->group_id);
    if (!transaction_init(delivery->transaction, &patience, err)) {
        delivery_producer_end(delivery, false);
        return false;
    }
    delivery->incarnation_used = true; /* before that it can't write */
    log_debug("earlier producers are fenced");
    return failpoint("transaction-after-init", err);
}

void delivery_producer_end(struct delivery *delivery, bool orderly)
{
    if (delivery->transaction != NULL && orderly) {
        transaction_abort(delivery->transaction, ABORT_MS);
    }
    transaction_free(delivery->transaction);
    delivery->transaction = NULL;
    producer_free(delivery->producer);
    delivery->producer = NULL;
}

static void keep_suspect(struct delivery *delivery, const struct suspect *added)
{
    size_t at = 0;

    while (at < delivery->suspect_count && (delivery->suspects[at].range != added->range ||
                                            delivery->suspects[at].output != added->output)) {
        at++;
    }
    if (at == delivery->suspect_count) {
        delivery->suspects[delivery->suspect_count++] = *added;
        return;
    }
    if (delivery->suspects[at].from > added->from) {
        delivery->suspects[at].from = added->from;
    }
    if (delivery->suspects[at].until < added->until) {
        delivery->suspects[at].until = added->until;
    }
}

void delivery_producer_purge(struct delivery *delivery)
{
    struct suspect *added;
    size_t count;

    producer_purge(delivery->producer);
    added = producer_copy_suspects(delivery->producer, &count);
    /* The request's size may be the only fault. Sending its records alone would take very long. */
    if (count > 0 && producer_had_large_requests(delivery->producer)) {
        delivery->refuses_large_requests = true;
        count = 0;
    }
    delivery->suspects =
        mem_grow(delivery->suspects, delivery->suspect_count + count, sizeof(*delivery->suspects));
    for (size_t i = 0; i < count; i++) {
        keep_suspect(delivery, &added[i]);
    }
    free(added);
}

bool delivery_await_disk(struct delivery *delivery, bool wait, struct err *err)
{
    bool synced = false;

    if (!delivery->unsynced) {
        return true;
    }
    if (!failpoint("settle-before-sync", err) ||
        !ledger_synced(delivery->runtime->ledger, wait, &synced, err)) {
        return false;
    }
    if (synced) {
        delivery->unsynced = false;
        if (delivery->producer != NULL) {
            producer_release(delivery->producer);
        }
    }
    return true;
}

bool delivery_producer_check_cluster(const struct delivery *delivery, struct err *err)
{
    char now[CLUSTER_ID_SIZE];

    if (delivery->producer == NULL) {
        return true;
    }
    client_cluster_ask(producer_handle(delivery->producer), now);
    return strcmp(now, delivery->topics->clusters[SIDE_OUTPUTS]) == 0 ||
           clusters_check_producer(delivery->topics, producer_handle(delivery->producer), err);
}

static bool note_quota_steps(void *arg, struct err *err)
{
    const struct runtime *runtime = arg;

    return ledger_note_throttled(runtime->ledger, clock_wall_ms(&runtime->clock), err);
}

bool delivery_producer_note_quota(struct delivery *delivery, struct err *err)
{
    int64_t exceeded_ms = client_quota_producer_exceeded_ms();

    if (delivery->transaction != NULL || exceeded_ms <= delivery->throttled_ms) {
        return true;
    }
    delivery->throttled_ms = exceeded_ms + NOTE_QUOTA_MS;
    return runtime_transaction(delivery->runtime, note_quota_steps, delivery->runtime, err);
}
