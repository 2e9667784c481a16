/* One consumer, and the partitions that are read through it.
 *
 * A partition's struct stays after the partition is unassigned. If the same consumer is assigned to
 * it again, librdkafka's position is the old one for a while, and the struct knows that
 * (position_stale, source_partition.c). */
#include "core/source_consumer.h"

#include "base/log.h"
#include "base/mem.h"
#include "kafka/client_reaper.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* ── making and ending ───────────────────────────────────────────────────────────────────────── */

bool source_consumer_new(const struct config *config, enum client_purpose purpose,
                         uint32_t partitions, bool spare, struct source_consumer **consumer_out,
                         struct err *err)
{
    struct client_options options = {.purpose = purpose, .partitions = partitions, .spare = spare};
    struct source_consumer *consumer = mem_zero(sizeof(*consumer));

    if (!client_new(config, &options, &consumer->client, err)) {
        free(consumer);
        return false;
    }
    rd_kafka_poll_set_consumer(consumer->client);
    consumer->to_unassign = rd_kafka_topic_partition_list_new(0);
    consumer->to_assign = rd_kafka_topic_partition_list_new(0);
    *consumer_out = consumer;
    return true;
}

/* Frees everything but the client, which is returned: queues and topic handles have to go before
 * it. */
static rd_kafka_t *strip(struct source_consumer *consumer)
{
    rd_kafka_t *client = consumer->client;

    for (size_t i = 0; i < consumer->partition_count; i++) {
        source_partition_free(consumer->partitions[i]);
    }
    for (size_t i = 0; i < consumer->topic_count; i++) {
        rd_kafka_topic_destroy(consumer->topics[i]);
    }
    rd_kafka_topic_partition_list_destroy(consumer->to_unassign);
    rd_kafka_topic_partition_list_destroy(consumer->to_assign);
    free(consumer->partitions);
    free(consumer->topics);
    free(consumer);
    return client;
}

void source_consumer_free(struct source_consumer *consumer)
{
    if (consumer != NULL) {
        client_free(strip(consumer), "ending a consumer");
    }
}

void source_consumer_close(struct source_consumer *consumer)
{
    client_reaper_add(strip(consumer));
}

void source_consumer_expect(struct source_consumer *consumer, const char *topic)
{
    rd_kafka_topic_t *handle;

    for (size_t i = 0; i < consumer->topic_count; i++) {
        if (strcmp(rd_kafka_topic_name(consumer->topics[i]), topic) == 0) {
            return;
        }
    }
    handle = rd_kafka_topic_new(consumer->client, topic, NULL);
    if (handle != NULL) {
        consumer->topics =
            mem_grow(consumer->topics, consumer->topic_count + 1, sizeof(consumer->topics[0]));
        consumer->topics[consumer->topic_count++] = handle;
    }
}

/* ── its partitions ──────────────────────────────────────────────────────────────────────────── */

struct source_partition *source_consumer_partition(struct source_consumer *consumer,
                                                   const char *topic, int32_t partition, int fd)
{
    struct source_partition *made;
    size_t at;

    if (source_partition_find(consumer->partitions, consumer->partition_count, topic, partition,
                              &at)) {
        return consumer->partitions[at];
    }
    made = source_partition_new(consumer->client, topic, partition, fd);
    made->consumer = consumer;
    consumer->partitions = mem_grow(consumer->partitions, consumer->partition_count + 1,
                                    sizeof(consumer->partitions[0]));
    memmove(&consumer->partitions[at + 1], &consumer->partitions[at],
            (consumer->partition_count - at) * sizeof(consumer->partitions[0]));
    consumer->partitions[at] = made;
    consumer->partition_count++;
    return made;
}

void source_consumer_assign(struct source_consumer *consumer, struct source_partition *partition,
                            int64_t offset, int32_t epoch)
{
    rd_kafka_topic_partition_t *assignment;

    source_consumer_unassign(consumer, partition);
    assignment = rd_kafka_topic_partition_list_add(consumer->to_assign, partition->topic,
                                                   partition->partition);
    assignment->offset = offset;
    rd_kafka_topic_partition_set_leader_epoch(assignment, epoch);
    source_partition_assigned(partition, offset);
    partition->to_apply = true;
    consumer->assigned++;
}

void source_consumer_assign_compared(struct source_consumer *consumer,
                                     struct source_partition *partition, int64_t offset,
                                     int32_t epoch)
{
    if (offset == 0 || epoch < 0) {
        source_consumer_assign(consumer, partition, offset, epoch);
        return;
    }
    source_consumer_assign(consumer, partition, offset - 1, -1);
    source_partition_overtaken(partition, offset, offset - 1, epoch);
}

void source_consumer_unassign(struct source_consumer *consumer, struct source_partition *partition)
{
    if (!partition->assigned) {
        return;
    }
    /* One that was assigned since the last apply isn't known to the client yet. */
    if (!rd_kafka_topic_partition_list_del(consumer->to_assign, partition->topic,
                                           partition->partition)) {
        rd_kafka_topic_partition_list_add(consumer->to_unassign, partition->topic,
                                          partition->partition);
    }
    source_partition_unassigned(partition);
    partition->to_apply = false;
    consumer->assigned--;
}

static bool check(rd_kafka_error_t *error, const char *doing, struct err *err)
{
    if (error == NULL) {
        return true;
    }
    err_set(err, ERR_FAILED, (int)rd_kafka_error_code(error), "%s: %s", doing,
            rd_kafka_error_string(error));
    rd_kafka_error_destroy(error);
    return false;
}

/* Lets the client compare leader epochs with the leader's log. An assignment does that only while
 * the topic's leaders aren't known yet; a seek always does. */
static bool check_epochs(struct source_consumer *consumer, struct err *err)
{
    rd_kafka_topic_partition_list_t *known =
        rd_kafka_topic_partition_list_new(consumer->to_assign->cnt);
    bool fine = true;

    for (int i = 0; i < consumer->to_assign->cnt; i++) {
        const rd_kafka_topic_partition_t *from = &consumer->to_assign->elems[i];
        int32_t epoch = rd_kafka_topic_partition_get_leader_epoch(from);

        if (epoch >= 0) {
            rd_kafka_topic_partition_t *to =
                rd_kafka_topic_partition_list_add(known, from->topic, from->partition);

            to->offset = from->offset;
            rd_kafka_topic_partition_set_leader_epoch(to, epoch);
        }
    }
    if (known->cnt > 0) {
        fine = check(rd_kafka_seek_partitions(consumer->client, known, 0),
                     "comparing leader epochs of input partitions", err);
    }
    rd_kafka_topic_partition_list_destroy(known);
    return fine;
}

static void empty_list(rd_kafka_topic_partition_list_t *list)
{
    while (list->cnt > 0) {
        rd_kafka_topic_partition_list_del_by_idx(list, list->cnt - 1);
    }
}

static void renew_queues(struct source_consumer *consumer)
{
    for (int i = 0; i < consumer->to_assign->cnt; i++) {
        const rd_kafka_topic_partition_t *assignment = &consumer->to_assign->elems[i];
        size_t at;
        bool found = source_partition_find(consumer->partitions, consumer->partition_count,
                                           assignment->topic, assignment->partition, &at);

        assert(found);
        (void)found;
        source_partition_renew_queue(consumer->partitions[at]);
        consumer->partitions[at]->to_apply = false;
    }
}

bool source_consumer_apply(struct source_consumer *consumer, struct err *err)
{
    bool fine = true;

    if (consumer->to_unassign->cnt > 0) {
        fine = check(rd_kafka_incremental_unassign(consumer->client, consumer->to_unassign),
                     "leaving input partitions", err);
    }
    if (fine && consumer->to_assign->cnt > 0) {
        renew_queues(consumer);
        fine = check(rd_kafka_incremental_assign(consumer->client, consumer->to_assign),
                     "entering input partitions", err) &&
               check_epochs(consumer, err);
    }
    empty_list(consumer->to_unassign);
    empty_list(consumer->to_assign);
    return fine;
}

void source_consumer_poll(struct source_consumer *consumer)
{
    rd_kafka_message_t *message;

    while ((message = rd_kafka_consumer_poll(consumer->client, 0)) != NULL) {
        /* Records come in their partitions' queues: one that came here would be lost. */
        assert(message->err != RD_KAFKA_RESP_ERR_NO_ERROR);
        log_debug("consumer of the inputs: %s", rd_kafka_message_errstr(message));
        rd_kafka_message_destroy(message);
    }
}
