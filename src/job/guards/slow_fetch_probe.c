/* What proves that a range holds no record.
 *
 * Proof at once: a record, the partition's end, or the position (it passes transaction markers)
 * stands at or above `until`.
 *
 * Else silence alone proves nothing, as the broker may be away. But a fresh client doesn't know the
 * partition's high watermark. It learns that from the first answer to its fetch at `from`, and the
 * answer would bring at least one record batch if there was any. So the proof is a high watermark
 * at or above `until`, and still no record PROBE_MS later.
 *
 * The probe reads uncommitted records too. In a committed read librdkafka drops aborted records
 * without telling: an answer full of them would look like an empty one, and the committed records
 * after them would be given up. For the same reason the high watermark proves nothing once the
 * position has moved: it may come from an earlier answer. */
#include "job/guards/slow_fetch_probe.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/client_conf.h"
#include "kafka/client_reaper.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    PROBE_MS = 3000,
    EVENTS_MAX = 64,
    SMALL_SHARE = 100, /* it only looks whether a record comes: a 100th of the memory will do */
};

struct slow_fetch_probe {
    rd_kafka_t *client;
    char *topic; /* owned: the reader that needed the probe may be freed first */
    int32_t partition;
    int64_t until;
    int64_t answered_ms; /* since when the high watermark is at or above `until`; 0 = it isn't */
    /* librdkafka takes an event with an offset (the partition's end, an error) for a record: until
     * a record comes its position is this one, which is one too high. −1 = no such event */
    int64_t event_position;
};

struct slow_fetch_probe *slow_fetch_probe_new(const struct config *config,
                                              enum client_purpose purpose, const char *topic,
                                              int32_t partition, int64_t from, int64_t until)
{
    struct client_options options = {
        .purpose = client_conf_side(purpose) == SIDE_INPUTS ? CLIENT_INPUT_LOG : CLIENT_OUTPUT,
        .partitions = SMALL_SHARE};
    struct slow_fetch_probe *probe = mem_zero(sizeof(*probe));
    rd_kafka_topic_partition_list_t *list;
    struct err err;

    probe->topic = mem_text(topic);
    probe->partition = partition;
    probe->until = until;
    probe->event_position = -1;
    if (!client_new(config, &options, &probe->client, &err)) {
        log_warning("%s[%" PRId32 "]: %s", topic, partition, err.text);
        free(probe->topic);
        free(probe);
        return NULL;
    }
    list = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(list, topic, partition)->offset = from;
    rd_kafka_assign(probe->client, list);
    rd_kafka_topic_partition_list_destroy(list);
    return probe;
}

void slow_fetch_probe_free(struct slow_fetch_probe *probe)
{
    if (probe == NULL) {
        return;
    }
    client_reaper_add(probe->client);
    free(probe->topic);
    free(probe);
}

static enum slow_fetch_probe_answer judge(struct slow_fetch_probe *probe,
                                          const rd_kafka_message_t *message)
{
    if (message->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        return message->offset >= probe->until ? PROBE_EMPTY : PROBE_RECORDS;
    }
    if (message->offset >= probe->event_position) {
        probe->event_position = message->offset + 1;
    }
    if (message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        return message->offset >= probe->until ? PROBE_EMPTY : PROBE_UNKNOWN;
    }
    return PROBE_UNKNOWN;
}

/* Negative as long as no record was taken. */
static int64_t position_of(const struct slow_fetch_probe *probe)
{
    rd_kafka_topic_partition_list_t *list;
    int64_t position;

    list = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(list, probe->topic, probe->partition);
    rd_kafka_position(probe->client, list);
    position = list->elems[0].offset;
    rd_kafka_topic_partition_list_destroy(list);
    return position == probe->event_position ? -1 : position;
}

enum slow_fetch_probe_answer slow_fetch_probe_step(struct slow_fetch_probe *probe)
{
    int64_t low = -1;
    int64_t high = -1;
    int64_t position;

    for (int i = 0; i < EVENTS_MAX; i++) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(probe->client, 0);
        enum slow_fetch_probe_answer answer;

        if (message == NULL) {
            break;
        }
        answer = judge(probe, message);
        rd_kafka_message_destroy(message);
        if (answer != PROBE_UNKNOWN) {
            return answer;
        }
    }
    position = position_of(probe);
    if (position >= 0) {
        return position >= probe->until ? PROBE_EMPTY : PROBE_RECORDS;
    }
    rd_kafka_get_watermark_offsets(probe->client, probe->topic, probe->partition, &low, &high);
    if (high < probe->until) {
        probe->answered_ms = 0;
        return PROBE_UNKNOWN;
    }
    if (probe->answered_ms == 0) {
        probe->answered_ms = clock_monotonic_ms();
    }
    return clock_monotonic_ms() - probe->answered_ms >= PROBE_MS ? PROBE_EMPTY : PROBE_ANSWERED;
}
