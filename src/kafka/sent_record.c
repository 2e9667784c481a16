#include "kafka/sent_record.h"

#include "protocol/provenance.h"

#include <string.h>

enum {
    OWN_HEADER_BYTES = 96, /* our header's usual size */
    INPUT_COST = 288,      /* librdkafka's own, for a message read, */
    OUTPUT_COST = 176,     /* … and for one sent; or a slot in a bundle */
};

/* Its bytes count twice if the input message has them. The request has a copy of a small record,
 * and a codec makes one of any. An answer is freed only with the last of its records. Its
 * headers count once more, as librdkafka copies them into a list. */
static uint64_t cost_of(size_t key_size, size_t value_size, const rd_kafka_headers_t *headers,
                        bool keeps_input)
{
    uint64_t bytes, header_bytes = 0;
    const char *name;
    const void *value;
    size_t size;

    for (size_t i = 0;
         headers != NULL && rd_kafka_header_get_all(headers, i, &name, &value, &size) == 0; i++) {
        /* A report has ours among them: sent_record_give hands over one list. */
        header_bytes += strcmp(name, PROVENANCE_HEADER) == 0 ? 0 : strlen(name) + size;
    }
    bytes = key_size + value_size + header_bytes + OWN_HEADER_BYTES;
    return OUTPUT_COST + bytes + (keeps_input ? INPUT_COST + bytes + header_bytes : 0);
}

/* What librdkafka gives back with an acknowledgement: the cookie, with two notes in its lowest
 * bits. Most records have no headers but ours, so their size needn't be counted again. */
enum { FOREIGN_HEADERS = 1, ODD_LAP = 2 };

static void *opaque_of(const struct output_record *record)
{
    return (void *)((uintptr_t)record->cookie | (record->foreign_headers ? FOREIGN_HEADERS : 0U) |
                    (record->is_odd_lap ? ODD_LAP : 0U));
}

void *sent_record_cookie(const rd_kafka_message_t *message)
{
    return (void *)((uintptr_t)message->_private & ~(uintptr_t)(FOREIGN_HEADERS | ODD_LAP));
}

bool sent_record_is_odd_lap(const rd_kafka_message_t *message)
{
    return ((uintptr_t)message->_private & ODD_LAP) != 0;
}

uint64_t sent_record_cost_back(const rd_kafka_message_t *message, bool keeps_input)
{
    rd_kafka_headers_t *headers = NULL;

    if (((uintptr_t)message->_private & FOREIGN_HEADERS) != 0) {
        rd_kafka_message_headers(message, &headers);
    }
    return cost_of(message->key_len, message->len, headers, keeps_input);
}

void sent_record_complete(struct output_record *record)
{
    if (record->headers_complete) {
        return;
    }
    record->foreign_headers = record->headers != NULL || record->reason != NULL;
    if (record->reason != NULL) {
        if (record->headers == NULL) {
            record->headers = rd_kafka_headers_new(1);
        }
        rd_kafka_header_add(record->headers, REASON_HEADER, -1, record->reason, -1);
    }
    record->headers_complete = true;
}

uint64_t sent_record_cost(const struct output_record *record, bool keeps_input)
{
    return cost_of(record->key_size, record->value_size + record->later_size,
                   record->foreign_headers ? record->headers : NULL, keeps_input);
}

/* The record's headers and ours: a new list; NULL = none. */
static rd_kafka_headers_t *all_headers(const struct output_record *record)
{
    rd_kafka_headers_t *all = NULL;

    if (record->headers != NULL) {
        all = rd_kafka_headers_copy(record->headers);
    }
    if (record->provenance != NULL) {
        all = all == NULL ? rd_kafka_headers_new(1) : all;
        rd_kafka_header_add(all, PROVENANCE_HEADER, -1, record->provenance,
                            (ssize_t)record->provenance_size);
    }
    return all;
}

rd_kafka_error_t *sent_record_give(rd_kafka_t *producer, rd_kafka_topic_t *topic, int32_t partition,
                                   const struct output_record *record)
{
    /* A list: if the partition doesn't exist, single headers are freed twice (librdkafka #4628). */
    rd_kafka_headers_t *headers = all_headers(record);
    const rd_kafka_vu_t fields[] = {
        {.vtype = RD_KAFKA_VTYPE_RKT, .u.rkt = topic},
        {.vtype = RD_KAFKA_VTYPE_PARTITION, .u.i32 = partition},
        {.vtype = RD_KAFKA_VTYPE_VALUE,
         .u.mem = {.ptr = (void *)(uintptr_t)record->value, .size = record->value_size}},
        {.vtype = RD_KAFKA_VTYPE_KEY,
         .u.mem = {.ptr = (void *)(uintptr_t)record->key, .size = record->key_size}},
        {.vtype = RD_KAFKA_VTYPE_TIMESTAMP, .u.i64 = record->timestamp_ms},
        {.vtype = RD_KAFKA_VTYPE_OPAQUE, .u.ptr = opaque_of(record)},
        {.vtype = RD_KAFKA_VTYPE_HEADERS, .u.headers = headers}, /* last: may be left out */
    };
    size_t count = sizeof(fields) / sizeof(fields[0]);
    rd_kafka_error_t *error =
        rd_kafka_produceva(producer, fields, headers == NULL ? count - 1 : count);
    rd_kafka_headers_t *rest = error == NULL ? record->headers : headers;

    if (rest != NULL) {
        rd_kafka_headers_destroy(rest);
    }
    return error;
}
