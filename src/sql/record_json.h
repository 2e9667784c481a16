/* Records as lines of JSON, in the form of `kcat -J`. Main thread. */
#ifndef RECORD_JSON_H
#define RECORD_JSON_H

#include "ledger/ledger.h"
#include "protocol/outbox.h"

#include <stdio.h>

struct record_json;

/* `ledger`: any that is open; it must be closed later. */
MUST_CHECK bool record_json_open(struct ledger *ledger, struct record_json **json_out,
                                 struct err *err);
void record_json_close(struct record_json *json); /* accepts NULL */

/* What a line says. What it leaves out is NULL or −1. */
struct record_line {
    const char *topic;
    int64_t partition;
    int64_t offset;
    int64_t timestamp_ms;
    bool is_timeless; /* it has a time, which says that the record has none */
    struct bytes key, value, headers;
    bool is_json;        /* the value is an object or a list as it is, and no text with bytes */
    const char *unknown; /* names of other fields that it has, with commas; "" = none */
};

/* Reads a line; it must have a payload. A key or payload that is no text in JSON, but an object or
 * a number, is taken as that JSON. A line with nothing but `schema` and `payload` is a value of
 * Kafka Connect, and is taken whole. The bytes are valid until the next call. ERR_FAILED: the text
 * says what is wrong with the line. */
MUST_CHECK bool record_json_read(struct record_json *json, const char *line,
                                 struct record_line *line_out, struct err *err);

/* Prints an output record as a line. The partition is left out if it is still to be chosen. */
void record_json_write(const char *topic, const struct outbox_record *record, FILE *out);

#endif
