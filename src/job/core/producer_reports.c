/* What librdkafka reports of the records that were sent.
 *
 * librdkafka never gives up a record by itself (no message time-out, endless retries). Its report
 * about a record is one of these, and all but the first break the producer:
 *
 *     success with an offset    delivered; but one below our last record means that the output has
 *                               lost records (R8, an output that lost records). A first record
 *                               must be read first (R12, the first record)
 *     duplicate                 unknown: the broker has a request with the same sequence numbers,
 *                               but maybe other records (R13, the duplicate answer)
 *     success without offset    unknown: librdkafka took a later record's success for this one's
 *                               (R1, one request at a time)
 *     refused for content       the broker refuses the whole request: its records become suspects
 *     purged, never sent        known: it isn't there, unless a request is in doubt
 *                               (R9, the forgotten producer)
 *     anything else             unknown: fatal error, purged, …
 *     any, after an unknown     unknown: there may be a hole before it
 *
 * What arrived of the unknown ones is found by reading the outputs back (R4, reading back). A
 * broken producer takes no further record. A bundle's report (kafka/bundles.h) is that of each of
 * its records. */
#include "job/core/producer_internal.h"

#include "base/mem.h"
#include "kafka/sent_record.h"
#include "kafka/client.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

enum { FATAL_POLL_MS = 10, FATAL_ROUNDS_MAX = 20, SUSPECTS_MAX = 100000 };

/* What has become of a record. */
struct producer_report {
    struct producer_topic *topic;
    int32_t partition;
    rd_kafka_resp_err_t code;
    int64_t offset;       /* −1 = none */
    bool has_not_arrived; /* it has failed, and no copy of it can be there */
};

/* A person has to change something: a new producer would be refused, too. */
static bool is_forbidden(rd_kafka_resp_err_t code)
{
    return code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
           code == RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED ||
           code == RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION || /* one of Kafka's own topics */
           code == RD_KAFKA_RESP_ERR_UNSUPPORTED_COMPRESSION_TYPE ||
           code == RD_KAFKA_RESP_ERR_UNSUPPORTED_FOR_MESSAGE_FORMAT;
}

/* librdkafka purges its queue because of a record that has failed, and may report that record only
 * afterwards. */
static bool is_only_purged(const struct producer *producer)
{
    return producer->broken && producer->trouble.cause == RD_KAFKA_RESP_ERR__PURGE_QUEUE;
}

void producer_break(struct producer *producer, rd_kafka_resp_err_t code, const char *topic,
                    int32_t partition, const char *why)
{
    enum err_kind kind;
    char fatal_text[512];
    rd_kafka_resp_err_t fatal;

    if (producer->broken && !is_only_purged(producer)) {
        return;
    }
    /* Without permission to get a producer id the records fail as purged: look for the true
     * error. */
    fatal = rd_kafka_fatal_error(producer->handle, fatal_text, sizeof(fatal_text));
    if (is_forbidden(fatal)) {
        code = fatal;
        why = fatal_text;
    } else if (fatal == RESEND_GUARD_ENDED && code < 0) { /* a broker's own code would say more */
        code = producer->resend_guard.doubt;
        topic = NULL;
        why = resend_guard_reason(fatal_text);
    }
    producer->broken = true;
    producer->by_content = client_errors_kind(code) == ERR_CONTENT;
    kind = is_forbidden(code) ? ERR_DECISION : ERR_PRODUCER;
    if (topic == NULL) {
        err_set(&producer->trouble, kind, (int)code, "delivery: %s%s", why,
                client_errors_advice(code));
    } else {
        err_set(&producer->trouble, kind, (int)code, "delivery to '%s'[%d]: %s%s", topic,
                (int)partition, why, client_errors_advice(code));
        err_about(&producer->trouble, topic);
    }
}

static void suspect_add(struct producer *producer, const struct record_origin *origin,
                        size_t output)
{
    for (size_t i = 0; i < producer->suspect_count; i++) {
        struct suspect *suspect = &producer->suspects[i];

        if (suspect->range == origin->range && suspect->output == output) {
            suspect->from = suspect->from < origin->offset ? suspect->from : origin->offset;
            suspect->until = suspect->until > origin->offset ? suspect->until : origin->offset;
            return;
        }
    }
    if (producer->suspect_count == SUSPECTS_MAX) {
        return; /* the others will be refused again, and become suspects then */
    }
    producer->suspects =
        mem_grow(producer->suspects, producer->suspect_count + 1, sizeof(*producer->suspects));
    producer->suspects[producer->suspect_count++] = (struct suspect){
        .range = origin->range, .output = output, .from = origin->offset, .until = origin->offset};
}

/* Only records of a transaction have a time-out. */
static const char *words_of(rd_kafka_resp_err_t code)
{
    return code == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT
               ? "the broker didn't take a record within transaction.timeout.ms"
               : rd_kafka_err2str(code);
}

/* After a failed request, a record's first copy may be there though its second was refused or never
 * sent. librdkafka's status doesn't always say so (kafka/resend_guard.c). */
static bool has_not_arrived(const struct producer *producer, const rd_kafka_message_t *message)
{
    return producer->resend_guard.doubt == RD_KAFKA_RESP_ERR_NO_ERROR &&
           rd_kafka_message_status(message) == RD_KAFKA_MSG_STATUS_NOT_PERSISTED &&
           (message->err == RD_KAFKA_RESP_ERR__PURGE_QUEUE ||
            client_errors_kind(message->err) == ERR_CONTENT);
}

/* Without the broker's own words (rd_kafka_message_produce_errstr): librdkafka 2.8 frees them
 * before its report comes. */
static void note_failure(struct producer *producer, const struct producer_report *report,
                         size_t output, const struct record_origin *origin)
{
    struct output *to = &producer->outputs->items[output];

    if (client_errors_kind(report->code) == ERR_CONTENT) {
        suspect_add(producer, origin, output);
    } else if (report->code >= RD_KAFKA_RESP_ERR_UNKNOWN) { /* a broker's code */
        to->is_refused = true;
    }
    /* No request was sent twice, so this may be how the broker answers each write. If a clone of
     * the ledger has written instead, the reading stops the job. */
    if (report->code == RD_KAFKA_RESP_ERR_DUPLICATE_SEQUENCE_NUMBER && report->offset >= 0 &&
        producer->resend_guard.doubt == RD_KAFKA_RESP_ERR_NO_ERROR) {
        to->hides_duplicates = true;
    }
    if (!report->has_not_arrived) {
        producer->unknown++;
    }
    producer_break(producer, report->code, report->topic->name, report->partition,
                   words_of(report->code));
}

void producer_count_delivered(struct producer *producer, size_t output, int64_t offset,
                              const struct record_origin *origin)
{
    struct output *to = &producer->outputs->items[output];

    if (outputs_delivered(to, offset)) {
        to->sequence = outputs_sequence_after(to->sequence);
        to->vain_refusals = 0;
        delivered_add(producer->delivered, origin->range, output, origin->offset, origin->index);
        return;
    }
    /* R8, an output that lost records: the outputs know it now, and the job stores it and stops. */
    producer->unknown++;
    producer->broken = true;
    err_set(&producer->trouble, ERR_DECISION, 0,
            "output '%s'[%d] has lost records: the partition's offsets have gone back, and the "
            "broker stored the job's latest record at offset %" PRId64
            ". The topic was truncated or recreated. For the fix, see oncesink-troubleshooting(7)",
            to->topic, (int)to->partition, offset);
}

/* The usual outcome is the last: delivered. The first three leave the producer broken. */
static void producer_note_report(struct producer *producer, const struct producer_report *report,
                                 void *cookie)
{
    struct producer_topic *topic = report->topic;
    size_t output = topic->outputs[report->partition];
    struct record_origin origin;

    producer->owner.origin(producer->owner.arg, cookie, &origin);
    if (report->code != RD_KAFKA_RESP_ERR_NO_ERROR) {
        note_failure(producer, report, output, &origin);
    } else if (report->offset < 0) {
        producer->unknown++;
        producer_break(producer, RD_KAFKA_RESP_ERR_NO_ERROR, topic->name, report->partition,
                       "acknowledged without an offset (a duplicate, or implied): read back");
    } else if (producer->unknown > 0) { /* there may be a hole before it */
        producer->unknown++;
    } else if (producer->outputs->items[output].first != FIRST_NONE) {
        producer_first_note(producer, &(struct first_ack){output, report->offset, origin});
    } else {
        producer_count_delivered(producer, output, report->offset, &origin);
    }
    producer->owner.release(producer->owner.arg, cookie);
}

static void producer_count_back(struct producer *producer, uint64_t count, uint64_t cost,
                                bool is_odd_lap)
{
    assert(producer->in_flight >= count);
    producer->in_flight -= count;
    producer->in_lap_before -= is_odd_lap != producer->is_odd_lap ? count : 0;
    send_window_remove(&producer->window, cost);
}

/* `report` says what has become of the bundle's first record, and so of all. */
static void note_bundle(struct producer *producer, struct producer_report *report,
                        struct bundle *bundle)
{
    producer_count_back(producer, (uint64_t)bundle->count, bundle->cost, bundle->is_odd_lap);
    for (int32_t i = 0; i < bundle->count; i++) {
        producer_note_report(producer, report, bundle_cookie(bundle, i));
        report->offset += report->offset >= 0 ? 1 : 0;
    }
    bundle_free(bundle);
}

void producer_note_unsent(struct producer *producer, struct bundle *bundle,
                          rd_kafka_resp_err_t code)
{
    struct producer_report report = {
        .topic = rd_kafka_topic_opaque(bundle->topic),
        .partition = bundle->partition,
        .code = code,
        .offset = -1,
        .has_not_arrived = true,
    };

    note_bundle(producer, &report, bundle);
}

void producer_on_delivered(rd_kafka_t *handle, const rd_kafka_message_t *message, void *opaque)
{
    struct producer *producer = opaque;
    struct producer_report report = {
        .topic = rd_kafka_topic_opaque(message->rkt),
        .partition = message->partition,
        .code = message->err,
        .offset = message->offset,
        .has_not_arrived =
            message->err != RD_KAFKA_RESP_ERR_NO_ERROR && has_not_arrived(producer, message),
    };

    (void)handle;
    assert(message->partition >= 0 && message->partition < report.topic->partitions);
    if (producer->bundles != NULL) {
        note_bundle(producer, &report, message->_private);
        return;
    }
    producer_count_back(producer, 1, sent_record_cost_back(message, producer->owner.keeps_input),
                        sent_record_is_odd_lap(message));
    producer_note_report(producer, &report, sent_record_cookie(message));
}

void producer_look_for_fatal(struct producer *producer)
{
    char why[256];
    rd_kafka_resp_err_t code = rd_kafka_fatal_error(producer->handle, why, sizeof(why));

    for (unsigned round = 0; code != 0 && (!producer->broken || is_only_purged(producer)) &&
                             producer->in_flight > 0 && round < FATAL_ROUNDS_MAX;
         round++) {
        rd_kafka_poll(producer->handle, FATAL_POLL_MS);
    }
    if (code != 0 && !producer->broken) {
        producer->unknown++;
        producer_break(producer, code, NULL, -1, why);
    }
}

bool producer_is_broken_by_content(const struct producer *producer)
{
    return producer->broken && producer->by_content;
}

bool producer_is_drained(const struct producer *producer)
{
    return producer_in_flight(producer) == 0 && producer->unknown == 0;
}

struct suspect *producer_copy_suspects(const struct producer *producer, size_t *count_out)
{
    struct suspect *copy = mem_array(producer->suspect_count, sizeof(*copy));

    if (producer->suspect_count > 0) {
        memcpy(copy, producer->suspects, producer->suspect_count * sizeof(*copy));
    }
    *count_out = producer->suspect_count;
    return copy;
}
