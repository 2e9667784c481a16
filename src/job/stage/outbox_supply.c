/* The records of an outbox. One that is refused for its content stops the job: its tables count it
 * already. */
#include "job/stage/stage.h"

#include "kafka/record_headers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static void begin(struct delivery *delivery)
{
    const struct runtime *runtime = delivery->runtime;
    struct provenance provenance = {.batch = delivery->active->plan.number};

    memcpy(provenance.job, runtime->job_hash, PROVENANCE_JOB_SIZE);
    memcpy(provenance.ledger, runtime->identity->uuid, PROVENANCE_LEDGER_SIZE - 1);
    memcpy(provenance.incarnation, runtime->incarnation, INCARNATION_SIZE);
    provenance_prefix(&provenance, &delivery->outbox_prefix);
    delivery->outbox_at = 0;
    delivery->record = (struct output_record){0};
}

static size_t bytes_of(const struct outbox_record *record)
{
    const struct bytes parts[] = {record->key, record->value, record->headers};
    size_t bytes = 0;

    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        bytes += parts[i].size < 0 ? 0 : (size_t)parts[i].size;
    }
    return bytes;
}

/* An outbox is larger than the processor's cache. It loads a later record, and the bytes of one
 * that it has loaded by now. At the first cookie it loads all before these, too. */
static PREFETCHES void prefetch_later(void *const *cookies, size_t index, size_t count)
{
    size_t soon = index + RECORDS_AHEAD;
    size_t later = soon + RECORDS_AHEAD;

    for (size_t i = index == 0 ? 0 : later; i <= later && i < count; i++) {
        bytes_prefetch((struct bytes){.at = cookies[i], .size = sizeof(struct outbox_record)});
    }
    for (size_t i = index == 0 ? 0 : soon; i <= soon && i < count; i++) {
        const struct outbox_record *record = cookies[i];

        __builtin_prefetch(record->key.at);
        bytes_prefetch(record->value);
    }
}

/* Any thread: outbox, definition and prefix don't change while records are on their way. */
static void make_from_outbox(const void *arg, void *const *cookies, size_t index, size_t count,
                             struct output_record *record_out, char *text)
{
    const struct delivery *delivery = arg;
    const struct active_batch *active = delivery->active;
    const struct outbox_record *from = cookies[index];
    int64_t position = from - active->outbox.items;
    bool has_provenance =
        active->plan.definition.provenance == PROVENANCE_HEADERS || from->reason != NULL;

    prefetch_later(cookies, index, count);
    /* With every field named, the compiler doesn't clear the record first. */
    *record_out = (struct output_record){
        .output = from->output,
        .key = from->key.at,
        .key_size = from->key.size < 0 ? 0 : (size_t)from->key.size,
        .value = from->value.at,
        .value_size = from->value.size < 0 ? 0 : (size_t)from->value.size,
        .timestamp_ms = from->timestamp_ms,
        .headers = from->headers.size <= 0
                       ? NULL
                       : record_headers_unpack(from->headers.at, (size_t)from->headers.size, 2),
        .provenance = has_provenance ? text : NULL,
        .provenance_size = has_provenance
                               ? provenance_write_position(&delivery->outbox_prefix, position, text)
                               : 0,
        .reason = from->reason,
        .later_size = 0,
        .cookie = cookies[index],
        .circle = "",
        .may_be_refused = false,
        .headers_complete = false,
        .foreign_headers = false,
        .is_odd_lap = false,
    };
}

static enum supplied next_record(struct delivery *delivery, struct output_record **record_out,
                                 struct err *err)
{
    const struct active_batch *active = delivery->active;
    struct outbox_record *next;

    (void)err;
    if (delivery->outbox_at == active->outbox.count) {
        return SUPPLIED_ALL;
    }
    next = &active->outbox.items[delivery->outbox_at];
    if (next->is_lost || (active->recovered && delivered_has(&active->delivered, 0, next->output,
                                                             (int64_t)delivery->outbox_at, 0))) {
        delivery->outbox_at++;
        return SUPPLIED_AGAIN;
    }
    if (producer_makes_records(delivery->producer)) {
        delivery->record.output = next->output;
        delivery->record.timestamp_ms = next->timestamp_ms;
        delivery->record.later_size =
            bytes_of(next) + (next->reason == NULL ? 0 : strlen(next->reason));
        delivery->record.cookie = next;
    } else if (!delivery->is_made) {
        make_from_outbox(delivery, (void *[]){next}, 0, 1, &delivery->record, delivery->text);
        delivery->is_made = true;
    }
    *record_out = &delivery->record;
    return SUPPLIED_RECORD;
}

static void record_sent(struct delivery *delivery, bool is_there)
{
    (void)is_there;
    delivery->outbox_at++;
    delivery->is_made = false;
}

static bool refuse_record(struct delivery *delivery, rd_kafka_headers_t *headers, bool by_broker,
                          struct err *err)
{
    const struct outbox_record *record = &delivery->active->outbox.items[delivery->outbox_at];
    const struct output *output = &delivery->topics->outputs.items[record->output];
    struct err why = *err;
    char *advice = refusal_advice(delivery->runtime->config, delivery->runtime->identity->codec,
                                  output->topic, why.cause, bytes_of(record));

    (void)by_broker;
    err_set(err, ERR_DECISION, why.cause,
            "output record %zu of batch %" PRId64
            " is refused by '%s'[%d]: %s; make the topic accept the record (%s), then start again",
            delivery->outbox_at, delivery->active->plan.number, output->topic,
            (int)output->partition, why.text, advice);
    free(advice);
    if (headers != NULL) {
        rd_kafka_headers_destroy(headers);
    }
    delivery->is_made = false;
    return false;
}

static int work_meanwhile(struct delivery *delivery)
{
    return delivery->events.meanwhile(delivery->events.arg);
}

static bool do_nothing(struct delivery *delivery, struct err *err)
{
    (void)delivery;
    (void)err;
    return true;
}

static void find_origin(const struct delivery *delivery, const void *cookie,
                        struct record_origin *origin_out)
{
    const struct outbox_record *record = cookie;

    *origin_out = (struct record_origin){.offset = record - delivery->active->outbox.items};
}

/* The outbox lives until the batch is settled. */
static void release_nothing(struct delivery *delivery, void *cookie)
{
    (void)delivery;
    (void)cookie;
}

const struct supply OUTBOX_SUPPLY = {
    .begin = begin,
    .next = next_record,
    .sent = record_sent,
    .refused = refuse_record,
    .turn = do_nothing,
    .meanwhile = work_meanwhile,
    .origin = find_origin,
    .release = release_nothing,
    .make = make_from_outbox,
};
