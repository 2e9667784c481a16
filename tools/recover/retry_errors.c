/* The topic's records are read from its beginning, up to what is committed. Of each one the ledger
 * tells whether it went through the SQL again. So whoever calls the command again gets the next
 * ones. */
#include "recover/retry_errors.h"

#include "base/mem.h"
#include "kafka/record_headers.h"
#include "ledger/ledger_retry.h"
#include "core/output_reader.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct reading {
    struct cluster *cluster;
    struct ledger *ledger;
    struct output_span *spans;
    bool wants;
    struct retry_errors *errors;
    int64_t found;
};

static bool take_back(const struct reading *reading, const rd_kafka_message_t *message,
                      struct ledger_error_record *from, enum ledger_aside aside, struct err *err)
{
    struct ledger_record *record = &from->record;
    rd_kafka_timestamp_type_t type;
    size_t size = 0;
    bool ok;

    record->timestamp_ms = rd_kafka_message_timestamp(message, &type);
    if (aside == LEDGER_ASIDE_GONE && type == RD_KAFKA_TIMESTAMP_LOG_APPEND_TIME) {
        return err_set(
            err, ERR_DECISION, 0,
            "'%s' has message.timestamp.type=LogAppendTime, so its records have lost "
            "their own times, and the SQL would see wrong ones. Only those go through "
            "the SQL again that the ledger still has: leave --record out. Set CreateTime "
            "for records to come",
            from->error_topic);
    }
    if (!reading->wants) {
        return true;
    }
    record->key = message->key;
    record->key_size = message->key == NULL ? -1 : (int64_t)message->key_len;
    record->value = message->payload;
    record->value_size = message->payload == NULL ? -1 : (int64_t)message->len;
    record->headers = record_headers_pack_input(message, &size);
    record->headers_size = record->headers == NULL ? -1 : (int64_t)size;
    ok = ledger_retry_take_back(reading->ledger, from, cluster_wall_ms(), err);
    free((void *)(uintptr_t)record->headers);
    return ok;
}

/* The record has a place in an input. */
static bool judge(struct reading *reading, const rd_kafka_message_t *message,
                  struct ledger_error_record *from, struct output_span *span, struct err *err)
{
    struct retry_errors *errors = reading->errors;
    enum ledger_aside aside;

    if (!ledger_retry_find(reading->ledger, from, &aside, err)) {
        return false;
    }
    if (aside == LEDGER_ASIDE_TRIED) {
        errors->tried++;
    } else if (aside == LEDGER_ASIDE_VOID) {
        errors->read_again++;
    } else if (errors->wanted == RETRY_ERRORS_MAX) {
        errors->is_full = true;
        span->until = message->offset + 1; /* the others end at their next record */
    } else {
        errors->wanted++;
        return take_back(reading, message, from, aside, err);
    }
    return true;
}

static bool on_found(void *arg, size_t index, const rd_kafka_message_t *message, struct err *err)
{
    struct reading *reading = arg;
    struct output_span *span = &reading->spans[index];
    struct retry_errors *errors = reading->errors;
    const struct ledger_identity *identity = ledger_identity(reading->ledger);
    struct provenance provenance;
    char *reason = NULL;
    bool ok = true;

    reading->found++;
    if (!record_headers_input(message, &provenance, &reason) ||
        strcmp(provenance.job, reading->cluster->job) != 0) {
        errors->others++;
    } else if (strncmp(provenance.ledger, identity->uuid, PROVENANCE_LEDGER_SIZE - 1) != 0) {
        errors->read_again++; /* a new ledger begins anew */
    } else if (provenance.topic[0] == '\0') {
        errors->unnamed++;
    } else {
        struct ledger_error_record from = {.record = {.topic = provenance.topic,
                                                      .partition = provenance.partition,
                                                      .offset = provenance.offset},
                                           .batch = provenance.batch,
                                           .incarnation = provenance.incarnation,
                                           .reason = reason,
                                           .error_topic = span->topic,
                                           .error_partition = span->partition};

        ok = judge(reading, message, &from, span, err);
    }
    free(reason);
    return ok;
}

static bool find_span(struct cluster *cluster, const struct command_line_place *place,
                      struct output_span *span, struct err *err)
{
    int64_t start;
    int64_t end;

    if (!cluster_stable_log(cluster, span->topic, span->partition, &start, &end, err)) {
        return false;
    }
    span->from = place->offset < 0 ? start : place->offset;
    span->until = place->offset < 0 ? end : place->offset + 1;
    return (span->from >= start && span->until <= end) ||
           err_set(err, ERR_USAGE, 0,
                   "%s[%d] has the offsets %" PRId64 " to %" PRId64 ", and not %" PRId64,
                   span->topic, (int)span->partition, start, end - 1, place->offset);
}

static bool find_topic(struct cluster *cluster, struct ledger *ledger,
                       const struct command_line_place *place, int32_t *partitions_out,
                       struct err *err)
{
    struct definition_output output = {.topic = (char *)(uintptr_t)place->topic};
    const struct definition also = {.outputs = &output, .output_count = 1};
    int32_t partitions;

    if (!cluster_ask_topics(cluster, ledger, &also, err)) {
        return false;
    }
    partitions = cluster_partitions(cluster, SIDE_OUTPUTS, place->topic);
    *partitions_out = partitions;
    return partitions > place->partition ||
           err_set(err, ERR_USAGE, 0, "there is no %s '%s'%s",
                   partitions == 0 ? "topic" : "such partition of", place->topic,
                   partitions == 0 ? ", neither among the job's inputs nor as an error topic" : "");
}

bool retry_errors_read(struct cluster *cluster, struct ledger *ledger,
                       const struct command_line_place *place, bool wants,
                       struct retry_errors *errors, struct err *err)
{
    struct reading reading = {
        .cluster = cluster, .ledger = ledger, .wants = wants, .errors = errors};
    struct output_reader *reader = NULL;
    int32_t partitions;
    size_t count;
    bool ok = true;

    if (!find_topic(cluster, ledger, place, &partitions, err)) {
        return false;
    }
    count = place->partition < 0 ? (size_t)partitions : 1;
    reading.spans = mem_array(count, sizeof(*reading.spans));
    for (size_t i = 0; ok && i < count; i++) {
        reading.spans[i].topic = place->topic;
        reading.spans[i].partition = place->partition < 0 ? (int32_t)i : place->partition;
        ok = find_span(cluster, place, &reading.spans[i], err);
    }
    ok = ok && output_reader_new(cluster->config, CLIENT_OUTPUT_COMMITTED, &reader, err) &&
         output_reader_read(reader, reading.spans, count, on_found, &reading, &cluster->patience,
                            err);
    output_reader_free(reader);
    free(reading.spans);
    return ok && (place->offset < 0 || reading.found > 0 ||
                  err_set(err, ERR_USAGE, 0, "%s[%d] has no record at offset %" PRId64,
                          place->topic, (int)place->partition, place->offset));
}
