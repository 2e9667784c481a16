/* Which consumer reads which partition, and from where on.
 *
 * A partition's struct stays after the partition is unassigned. If the same consumer is assigned to
 * it again, librdkafka's position is the old one for a while, and the struct knows that
 * (position_stale, source_partition.c). */
#include "job/core/source_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/search.h"
#include "kafka/client_reaper.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum { POLL_EVERY_MS = 100 };

/* ── consumers ───────────────────────────────────────────────────────────────────────────────── */

static void set_pace(const struct source *source, const struct source_consumer *consumer)
{
    static const int WAIT_MS[] = {
        [SOURCE_READING] = 10,
        [SOURCE_BETWEEN] = 100,
        [SOURCE_RESTING] = 900,
        [SOURCE_CROWDED] = 100,
    };
    /* A reading must not be given up because a leader keeps its request. */
    int64_t most = source->config->fetch_timeout_ms / 2;

    client_fetch_wait(consumer->client,
                      WAIT_MS[source->pace] < most ? WAIT_MS[source->pace] : (int)most);
}

void source_set_pace(struct source *source, enum source_pace pace)
{
    if (source->pace != pace) {
        source->pace = pace;
        for (size_t i = 0; i < source->consumer_count; i++) {
            set_pace(source, source->consumers[i]);
        }
    }
}

bool source_consumer_add(struct source *source, struct err *err)
{
    struct client_options options = {.purpose = source->purpose,
                                     .partitions = source->expected_partitions};
    struct source_consumer *consumer = mem_zero(sizeof(*consumer));

    if (!client_new(source->config, &options, &consumer->client, err)) {
        free(consumer);
        return false;
    }
    rd_kafka_poll_set_consumer(consumer->client);
    /* The kernel would kill the process before source_budget.c could name the record. */
    rd_kafka_inflated_max_set(consumer->client, (size_t)mem_limit() / 2);
    consumer->to_unassign = rd_kafka_topic_partition_list_new(0);
    consumer->to_assign = rd_kafka_topic_partition_list_new(0);
    source->consumers[source->consumer_count++] = consumer;
    set_pace(source, consumer);
    return true;
}

void source_consumer_free(struct source_consumer *consumer, bool waits)
{
    rd_kafka_t *client = consumer->client;

    for (size_t i = 0; i < consumer->topic_count; i++) {
        rd_kafka_topic_destroy(consumer->topics[i]);
    }
    rd_kafka_topic_partition_list_destroy(consumer->to_unassign);
    rd_kafka_topic_partition_list_destroy(consumer->to_assign);
    free(consumer->topics);
    free(consumer);
    if (waits) {
        client_free(client, "ending a consumer");
    } else {
        client_reaper_add(client);
    }
}

rd_kafka_topic_t *source_consumer_expect(struct source_consumer *consumer, const char *topic)
{
    rd_kafka_topic_t *handle = rd_kafka_topic_new(consumer->client, topic, NULL);

    for (size_t i = 0; i < consumer->topic_count; i++) {
        if (consumer->topics[i] == handle) { /* a topic has one handle, which counts its users */
            rd_kafka_topic_destroy(handle);
            return consumer->topics[i];
        }
    }
    if (handle != NULL) {
        consumer->topics =
            mem_grow(consumer->topics, consumer->topic_count + 1, sizeof(consumer->topics[0]));
        consumer->topics[consumer->topic_count++] = handle;
    }
    return handle;
}

bool source_poll(struct source *source, struct err *err)
{
    int64_t now_ms = clock_monotonic_ms();
    rd_kafka_message_t *message;

    if (now_ms - source->polled_ms < POLL_EVERY_MS) {
        return true;
    }
    source->polled_ms = now_ms;
    for (size_t i = 0; i < source->consumer_count; i++) {
        while ((message = rd_kafka_consumer_poll(source->consumers[i]->client, 0)) != NULL) {
            /* Records come in their partitions' queues: one that came here would be lost. */
            assert(message->err != RD_KAFKA_RESP_ERR_NO_ERROR);
            log_debug("consumer of the inputs: %s", rd_kafka_message_errstr(message));
            rd_kafka_message_destroy(message);
        }
    }
    return client_check_login(err);
}

/* ── partitions ──────────────────────────────────────────────────────────────────────────────── */

static int compare(const struct source_partition *left, const char *topic, int32_t partition)
{
    return partition_compare(left->topic, left->partition, topic, partition);
}

/* Where it is, or belongs. */
static size_t place_of(const struct source *source, const char *topic, int32_t partition)
{
    struct search search = {.until = source->partition_count};

    while (search_next(&search)) {
        search_narrow(&search, compare(source->partitions[search.at], topic, partition) < 0);
    }
    return search.at;
}

struct source_partition *source_find(const struct source *source, const char *topic,
                                     int32_t partition)
{
    size_t at = place_of(source, topic, partition);

    if (at == source->partition_count || compare(source->partitions[at], topic, partition) != 0) {
        return NULL;
    }
    return source->partitions[at];
}

struct source_partition *source_partition(struct source *source, const char *topic,
                                          int32_t partition)
{
    struct source_partition *found = source_find(source, topic, partition);

    if (found == NULL) {
        size_t at = place_of(source, topic, partition);

        found = source_partition_new(topic, partition, source->fd);
        source_partition_give(found, source->consumers[0]);
        source->partitions = mem_grow(source->partitions, source->partition_count + 1,
                                      sizeof(source->partitions[0]));
        memmove(&source->partitions[at + 1], &source->partitions[at],
                (source->partition_count++ - at) * sizeof(source->partitions[0]));
        source->partitions[at] = found;
    }
    return found;
}

/* ── assigning ───────────────────────────────────────────────────────────────────────────────── */

static void assign(struct source_partition *partition, int64_t next, int32_t epoch, bool resumes)
{
    bool compares = next > 0 && epoch >= 0;
    rd_kafka_topic_partition_t *assignment;

    source_unassign(partition);
    assignment = rd_kafka_topic_partition_list_add(partition->consumer->to_assign, partition->topic,
                                                   partition->partition);
    assignment->offset = compares && !resumes ? next - 1 : next;
    assignment->opaque = partition;
    source_partition_assigned(partition, next, epoch, compares);
    partition->is_resumed = resumes;
    partition->to_apply = true;
    partition->consumer->assigned++;
}

void source_assign(struct source_partition *partition, int64_t next, int32_t epoch)
{
    assign(partition, next, epoch, false);
}

void source_resume(struct source_partition *partition)
{
    assign(partition, partition->next, partition->epoch, true);
}

void source_unassign(struct source_partition *partition)
{
    struct source_consumer *consumer = partition->consumer;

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

static void empty_list(rd_kafka_topic_partition_list_t *list)
{
    while (list->cnt > 0) {
        rd_kafka_topic_partition_list_del_by_idx(list, list->cnt - 1);
    }
}

static bool apply(struct source_consumer *consumer, struct err *err)
{
    bool fine = true;

    if (consumer->to_unassign->cnt > 0) {
        fine = check(rd_kafka_incremental_unassign(consumer->client, consumer->to_unassign),
                     "leaving input partitions", err);
    }
    if (fine && consumer->to_assign->cnt > 0) {
        for (int i = 0; i < consumer->to_assign->cnt; i++) {
            struct source_partition *partition = consumer->to_assign->elems[i].opaque;
            rd_kafka_topic_t *topic = source_consumer_expect(consumer, partition->topic);

            if (topic != NULL) {
                rd_kafka_topic_expect_id(topic, partition->topic_id);
            }
            source_partition_open_queue(partition);
            partition->to_apply = false;
        }
        fine = check(rd_kafka_incremental_assign(consumer->client, consumer->to_assign),
                     "entering input partitions", err);
    }
    empty_list(consumer->to_unassign);
    empty_list(consumer->to_assign);
    return fine;
}

bool source_apply(struct source *source, struct err *err)
{
    for (size_t i = 0; i < source->consumer_count; i++) {
        if (!apply(source->consumers[i], err)) {
            return false;
        }
    }
    return true;
}
