/* Brokers tell a consumer where the readable part of a log ends. What lies behind that waits for a
 * slow replica. But they tell a consumer, too, how far the leader's own log goes, so that it can
 * find out whether its history is theirs. librdkafka asks for it at each seek. When the wanted
 * offset lies behind that end, it goes there instead:
 *
 *     seek behind everything ─► the leader's own end ─► "end of partition", or a record, comes as
 *                                                       soon as the log can be read up to there */
#include "kafka/leader_ends.h"

#include "base/clock.h"
#include "base/wait.h"

enum { SEEK_MS = 5000 };

/* A partition of the list whose offset is READABLE is done. */
#define BEHIND_EVERYTHING INT64_MAX
#define READABLE          0

static void leader_ends_seek(rd_kafka_t *consumer, rd_kafka_topic_partition_list_t *list,
                             const struct listed_offset *ends)
{
    for (int i = 0; i < list->cnt; i++) {
        list->elems[i].offset = BEHIND_EVERYTHING;
        rd_kafka_topic_partition_set_leader_epoch(&list->elems[i], ends[i].leader_epoch);
    }
    /* A partition that can't seek has an error in the list. */
    rd_kafka_error_destroy(rd_kafka_seek_partitions(consumer, list, SEEK_MS));
}

static void leader_ends_note(rd_kafka_topic_partition_list_t *list,
                             const rd_kafka_message_t *message)
{
    rd_kafka_topic_partition_t *found;

    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR &&
        message->err != RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        return;
    }
    found = rd_kafka_topic_partition_list_find(list, rd_kafka_topic_name(message->rkt),
                                               message->partition);
    if (found != NULL && found->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        found->offset = READABLE;
    }
}

int64_t leader_ends_await(rd_kafka_t *consumer, const struct listed_offset *ends, size_t count,
                          const struct patience *patience)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new((int)count);
    int64_t until_ms = clock_monotonic_ms() + patience->timeout_ms;
    int at = 0;

    for (size_t i = 0; i < count; i++) {
        rd_kafka_topic_partition_list_add(list, ends[i].topic, ends[i].partition)->offset =
            ends[i].offset;
    }
    if (rd_kafka_assign(consumer, list) == RD_KAFKA_RESP_ERR_NO_ERROR) {
        leader_ends_seek(consumer, list, ends);
    }
    while (at < list->cnt && clock_monotonic_ms() < until_ms &&
           (patience->stopped == NULL || !patience->stopped(patience->arg))) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(consumer, WAIT_STEP_MS);

        if (message != NULL) {
            leader_ends_note(list, message);
            rd_kafka_message_destroy(message);
        }
        while (at < list->cnt && list->elems[at].offset == READABLE) {
            at++;
        }
    }
    rd_kafka_assign(consumer, NULL);
    at = at < list->cnt ? at : -1;
    rd_kafka_topic_partition_list_destroy(list);
    return at;
}
