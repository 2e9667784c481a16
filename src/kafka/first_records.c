/* A partition is assigned at its offset, and unassigned with its first message: a record, the
 * partition's end, or an error. librdkafka then drops what else it has fetched of the partition. */
#include "kafka/first_records.h"

#include "base/log.h"
#include "base/mem.h"
#include "kafka/client_reaper.h"
#include "kafka/record_headers.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum { WAIT_MESSAGES_MAX = 10000 };

struct first_records {
    rd_kafka_t *client;
    struct first_record *items;
    size_t count;
    size_t unanswered;
    bool has_passed;                  /* an older record, in the last first_records_wait */
    bool is_reset[FIRST_RECORDS_MAX]; /* the item is read from its log's start */
};

bool first_records_new(const struct config *config, enum client_purpose purpose,
                       struct first_records **records_out, struct err *err)
{
    /* The more partitions share the memory, the smaller are the fetches and the queue. */
    const struct client_options options = {.purpose = purpose, .partitions = UINT32_MAX};
    rd_kafka_t *client = NULL;

    if (!client_new(config, &options, &client, err)) {
        return false;
    }
    rd_kafka_poll_set_consumer(client);
    *records_out = mem_zero(sizeof(**records_out));
    (*records_out)->client = client;
    return true;
}

void first_records_free(struct first_records *records)
{
    if (records != NULL) {
        first_records_end(records);
        client_reaper_add(records->client);
        free(records);
    }
}

/* `change` assigns or unassigns. If that fails, the item stays unanswered. */
static void change_assignment(rd_kafka_t *client, const struct first_record *item, int64_t offset,
                              typeof(&rd_kafka_incremental_assign) change)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);

    rd_kafka_topic_partition_list_add(list, item->topic, item->partition)->offset = offset;
    rd_kafka_error_destroy(change(client, list));
    rd_kafka_topic_partition_list_destroy(list);
}

void first_records_ask(struct first_records *records, struct first_record *items, size_t count)
{
    assert(records->count == 0);
    assert(count <= FIRST_RECORDS_MAX);
    records->items = items;
    records->count = records->unanswered = count;
    for (size_t i = 0; i < count; i++) {
        /* A new handle asks for the topic's leaders at once, and not up to a second later. */
        rd_kafka_topic_t *topic = rd_kafka_topic_new(records->client, items[i].topic, NULL);

        items[i].answer = FIRST_RECORD_UNANSWERED;
        records->is_reset[i] = false;
        change_assignment(records->client, &items[i], items[i].offset, rd_kafka_incremental_assign);
        if (topic != NULL) {
            rd_kafka_topic_destroy(topic);
        }
    }
}

static void first_records_take(struct first_records *records, size_t at,
                               const rd_kafka_message_t *message)
{
    struct first_record *item = &records->items[at];

    if (message->err == RD_KAFKA_RESP_ERR_NO_ERROR && item->since_ms > 0 &&
        rd_kafka_message_timestamp(message, NULL) < item->since_ms) {
        records->has_passed = true;
        return;
    }
    change_assignment(records->client, item, item->offset, rd_kafka_incremental_unassign);
    if (message->err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET && !records->is_reset[at]) {
        records->is_reset[at] = true;
        change_assignment(records->client, item, RD_KAFKA_OFFSET_BEGINNING,
                          rd_kafka_incremental_assign);
        return;
    }
    if (message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        item->answer = FIRST_RECORD_NONE;
        item->found_offset = message->offset;
    } else if (message->err == RD_KAFKA_RESP_ERR_NO_ERROR && message->offset >= item->offset) {
        struct provenance provenance = {0};

        (void)record_headers_provenance(message, &provenance);
        memcpy(item->job, provenance.job, sizeof(item->job));
        item->answer = FIRST_RECORD_FOUND;
        item->found_offset = message->offset;
        item->timestamp_ms = rd_kafka_message_timestamp(message, NULL);
    } else {
        item->answer = FIRST_RECORD_FAILED; /* also if the offset lies beyond the log's end */
    }
    records->unanswered--;
}

size_t first_records_wait(struct first_records *records, int timeout_ms)
{
    records->has_passed = false;
    for (int taken = 0; taken < WAIT_MESSAGES_MAX; taken++) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(records->client, timeout_ms);

        if (message == NULL) {
            break;
        }
        for (size_t i = 0; message->rkt != NULL && i < records->count; i++) {
            const struct first_record *item = &records->items[i];

            if (item->answer == FIRST_RECORD_UNANSWERED && item->partition == message->partition &&
                strcmp(item->topic, rd_kafka_topic_name(message->rkt)) == 0) {
                first_records_take(records, i, message);
            }
        }
        rd_kafka_message_destroy(message);
        timeout_ms = 0;
    }
    return records->unanswered;
}

void first_records_end(struct first_records *records)
{
    for (size_t i = 0; i < records->count; i++) {
        const struct first_record *item = &records->items[i];

        if (item->answer == FIRST_RECORD_UNANSWERED) {
            change_assignment(records->client, item, item->offset, rd_kafka_incremental_unassign);
        }
    }
    records->items = NULL;
    records->count = records->unanswered = 0;
}

/* At most FIRST_RECORDS_MAX items. */
static bool first_records_pass_some(struct first_records *records, struct listed_offset *items,
                                    size_t count, const struct patience *patience, struct err *err)
{
    struct first_record found[FIRST_RECORDS_MAX] = {0};
    struct wait wait;
    bool ok = true;

    for (size_t i = 0; i < count; i++) {
        found[i] = (struct first_record){.topic = items[i].topic,
                                         .partition = items[i].partition,
                                         .offset = items[i].offset,
                                         .since_ms = items[i].time_ms};
    }
    wait_init(&wait, patience);
    first_records_ask(records, found, count);
    while (ok && first_records_wait(records, WAIT_STEP_MS) > 0) {
        if (records->has_passed) {
            wait_init(&wait, patience);
        }
        ok = wait_check(&wait, err);
    }
    first_records_end(records);
    for (size_t i = 0; ok && i < count; i++) {
        if (found[i].answer == FIRST_RECORD_FAILED) {
            return err_set(err, ERR_TEMPORARY, 0, "'%s'[%d] is missing, or may not be read",
                           items[i].topic, (int)items[i].partition);
        }
        items[i].offset = found[i].found_offset;
        items[i].is_end = found[i].answer == FIRST_RECORD_NONE;
    }
    return ok;
}

/* Moves each item's offset on to a record of its time, or to the end for that consumer. */
static bool first_records_pass(const struct config *config, enum client_purpose purpose,
                               struct listed_offset *items, size_t count,
                               const struct patience *patience, struct err *err)
{
    struct first_records *records = NULL;
    bool ok = count == 0 || first_records_new(config, purpose, &records, err);

    for (size_t at = 0; ok && at < count; at += FIRST_RECORDS_MAX) {
        size_t some = count - at < FIRST_RECORDS_MAX ? count - at : FIRST_RECORDS_MAX;

        ok = first_records_pass_some(records, items + at, some, patience, err) ||
             err_wrap(err, "cannot find the first records of that time");
    }
    first_records_free(records);
    return ok;
}

/* The same for committed records. No record before an item's offset is of its time. */
static bool first_records_pass_committed(const struct time_search *search,
                                         struct listed_offset *items, size_t count,
                                         const struct patience *patience, struct err *err)
{
    struct listed_offset *ends = mem_array(count, sizeof(*ends));
    struct listed_offset *stable = mem_array(count, sizeof(*stable));
    int64_t *from = mem_array(count, sizeof(*from));
    bool is_any_held = false;
    bool ok;

    for (size_t i = 0; i < count; i++) {
        ends[i] = stable[i] = items[i];
    }
    ok = list_offsets_get(search->admin, OFFSET_LOG_END, ends, count, patience, err) &&
         list_offsets_get(search->admin, OFFSET_LAST_STABLE, stable, count, patience, err);
    for (size_t i = 0; ok && i < count; i++) {
        /* Beyond the last stable offset, a consumer would wait for the transaction. */
        from[i] = items[i].offset;
        items[i].offset = from[i] < stable[i].offset ? from[i] : stable[i].offset;
    }
    ok = ok && first_records_pass(search->config, CLIENT_INPUT, items, count, patience, err);
    for (size_t i = 0; ok && i < count; i++) {
        items[i].is_held = items[i].is_end && items[i].offset < ends[i].offset;
        is_any_held |= items[i].is_held;
        if (!search->ends_at_open && items[i].offset < from[i]) {
            items[i].offset = from[i];
        }
    }
    free(ends);
    free(stable);
    free(from);
    return ok &&
           (!is_any_held || search->ends_at_open ||
            first_records_pass(search->config, CLIENT_INPUT_LOG, items, count, patience, err));
}

bool first_records_find_time(const struct time_search *search, struct listed_offset *items,
                             size_t count, const struct patience *patience, struct err *err)
{
    int64_t *from = mem_array(count, sizeof(*from));
    bool is_told = false;
    bool ok;

    for (size_t i = 0; i < count; i++) {
        from[i] = items[i].offset;
    }
    ok = list_offsets_get(search->admin, OFFSET_AT_TIME, items, count, patience, err);
    for (size_t i = 0; ok && i < count; i++) {
        const struct topic_info *info =
            topic_sides_find(search->topics, SIDE_INPUTS, items[i].topic);
        bool is_doubtful =
            items[i].is_end && info != NULL && info->compacted && from[i] < items[i].offset;

        if (is_doubtful && !is_told) {
            log_notice("'%s' is compacted, so the brokers' search for an offset by timestamp may "
                       "miss records. The job reads the topic's records to find the offset itself",
                       items[i].topic);
            is_told = true;
        }
        items[i].offset = is_doubtful ? from[i] : items[i].offset;
    }
    free(from);
    if (search->config->isolation == ISOLATION_READ_COMMITTED) {
        return ok && first_records_pass_committed(search, items, count, patience, err);
    }
    return ok && first_records_pass(search->config, CLIENT_INPUT_LOG, items, count, patience, err);
}
