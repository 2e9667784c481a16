/* A dead letter's header names its input record. The ledger tells whether that one was retried. */
#include "recover/commands/retry_errors.h"

#include "kafka/record_headers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

int64_t retry_old_until(const struct retrying *it, const char *topic)
{
    int64_t at = topic == NULL ? -1 : ledger_inputs_find(&it->survey->inputs, topic, 0);

    return at < 0 ? 0 : it->old_until[at];
}

static bool take_back(const struct retrying *it, const rd_kafka_message_t *message,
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
            "'%s' has message.timestamp.type=LogAppendTime, so its records have lost their own "
            "times, and the SQL would see wrong ones. Only records that the ledger still has can "
            "be retried: leave --record out. Set CreateTime for future records",
            from->error_topic);
    }
    if (!it->wants) {
        return true;
    }
    record->key = message->key;
    record->key_size = message->key == NULL ? -1 : (int64_t)message->key_len;
    record->value = message->payload;
    record->value_size = message->payload == NULL ? -1 : (int64_t)message->len;
    record->headers = record_headers_pack_input(message, &size);
    record->headers_size = record->headers == NULL ? -1 : (int64_t)size;
    ok = ledger_retry_take_back(it->survey->ledger, from, survey_wall_ms(), err);
    free((void *)(uintptr_t)record->headers);
    return ok;
}

/* The record names its offset in an input. */
static bool judge_record(struct retrying *it, const rd_kafka_message_t *message,
                         struct ledger_error_record *from, struct survey_partition *partition,
                         struct err *err)
{
    enum ledger_aside aside;

    if (!ledger_retry_find(it->survey->ledger, from, &aside, err)) {
        return false;
    }
    if (aside == LEDGER_ASIDE_TRIED) {
        it->tried++;
    } else if (aside == LEDGER_ASIDE_VOID) {
        it->read_again++;
    } else if (from->batch <= retry_old_until(it, from->record.topic)) {
        it->old++;
    } else if (from->batch <= it->unsure_until) {
        it->unsure++;
    } else if (it->wanted == RETRY_ERRORS_MAX) {
        it->is_full = true;
        partition->until = message->offset + 1; /* the others end at their next record */
    } else {
        it->wanted++;
        return take_back(it, message, from, aside, err);
    }
    return true;
}

/* As rows_json begins it. */
static bool is_row(const rd_kafka_message_t *message)
{
    static const char BEGINNING[] = "{\"table\":\"db.";

    return message->key == NULL && message->len > strlen(BEGINNING) &&
           memcmp(message->payload, BEGINNING, strlen(BEGINNING)) == 0;
}

static bool judge_row(struct retrying *it, const rd_kafka_message_t *message,
                      const struct provenance *provenance, struct err *err)
{
    const struct ledger_error_row from = {
        .batch = provenance->batch,
        .incarnation = provenance->incarnation,
        .position = provenance->offset,
        .value = {.at = message->payload, .size = (int64_t)message->len},
    };
    enum ledger_aside aside;
    char *topic = NULL;
    int64_t old;

    if (!ledger_refused_find(it->survey->ledger, &from, &aside, err) ||
        !ledger_refused_topic(it->survey->ledger, &from, &topic, err)) {
        return false;
    }
    old = retry_old_until(it, topic);
    free(topic);
    if (aside == LEDGER_ASIDE_TRIED) {
        it->tried++;
    } else if (aside == LEDGER_ASIDE_VOID) {
        it->read_again++;
    } else if (from.batch <= old) {
        it->old++;
    } else if (from.batch <= it->unsure_until) {
        it->unsure++;
    } else if (aside == LEDGER_ASIDE_GONE) {
        it->rows_gone++;
    } else {
        it->rows++;
        return !it->wants || ledger_refused_want_one(it->survey->ledger, &from, err);
    }
    return true;
}

static bool on_error_record(void *arg, struct survey_partition *partition,
                            const rd_kafka_message_t *message, struct err *err)
{
    struct retrying *it = arg;
    struct provenance provenance;
    char *reason = NULL;
    bool ok = true;

    it->found++;
    if (!record_headers_input(message, &provenance, &reason) ||
        strcmp(provenance.job, it->survey->job) != 0) {
        it->others++;
    } else if (strncmp(provenance.ledger, ledger_identity(it->survey->ledger)->uuid,
                       PROVENANCE_LEDGER_SIZE - 1) != 0) {
        it->read_again++; /* a new ledger begins anew */
    } else if (provenance.topic[0] == '\0' && is_row(message)) {
        ok = judge_row(it, message, &provenance, err);
    } else if (provenance.topic[0] == '\0') {
        it->unnamed++;
    } else {
        struct ledger_error_record from = {.record = {.topic = provenance.topic,
                                                      .partition = provenance.partition,
                                                      .offset = provenance.offset},
                                           .batch = provenance.batch,
                                           .incarnation = provenance.incarnation,
                                           .reason = reason,
                                           .error_topic = partition->topic,
                                           .error_partition = partition->partition};

        ok = judge_record(it, message, &from, partition, err);
    }
    free(reason);
    return ok;
}

static bool choose_records(const struct command_line_offset *wanted,
                           struct survey_partition *partition, struct err *err)
{
    int64_t start = partition->log[OFFSET_LOG_START];
    int64_t end = partition->log[OFFSET_LOG_END];

    if (wanted->partition >= 0 && wanted->partition != partition->partition) {
        return true;
    }
    partition->from = wanted->offset < 0 ? start : wanted->offset;
    partition->until = wanted->offset < 0 ? end : wanted->offset + 1;
    return (partition->from >= start && partition->until <= end) ||
           err_set(err, ERR_USAGE, 0,
                   "%s[%d] has the offsets %" PRId64 " to %" PRId64 ", and not %" PRId64,
                   partition->topic, (int)partition->partition, start, end - 1, wanted->offset);
}

static bool read_error_topic(struct retrying *it, const struct command_line_offset *wanted,
                             struct err *err)
{
    struct survey *survey = it->survey;
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    int32_t partitions;
    bool ok;

    if (!survey_ask_topics_for(survey, (struct topics_wanted){.output = wanted->topic}, err)) {
        return false;
    }
    partitions = survey_partitions(survey, SIDE_OUTPUTS, wanted->topic);
    if (partitions == 0 || partitions <= wanted->partition) {
        return err_set(
            err, ERR_USAGE, 0, "there is no %s '%s'%s",
            partitions == 0 ? "topic" : "such partition of", wanted->topic,
            partitions == 0 ? ", neither among the job's inputs nor as a dead-letter topic" : "");
    }
    survey_keep(survey, SIDE_OUTPUTS, survey_is_of_topic, wanted->topic);
    ok = survey_ask_stable(survey, err);
    for (size_t i = 0; ok && i < outputs->count; i++) {
        ok = choose_records(wanted, &outputs->items[i], err);
    }
    it->found = 0;
    return ok &&
           survey_read(survey, SIDE_OUTPUTS, CLIENT_OUTPUT_COMMITTED, on_error_record, it, err) &&
           (wanted->offset < 0 || it->found > 0 ||
            err_set(err, ERR_USAGE, 0, "%s[%d] has no record at offset %" PRId64, wanted->topic,
                    (int)wanted->partition, wanted->offset));
}

bool retry_look_in_errors(struct retrying *it, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < it->survey->line.offset_count; i++) {
        ok = !it->in_errors[i] || read_error_topic(it, &it->survey->line.offsets[i], err);
    }
    return ok;
}
