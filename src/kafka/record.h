/* A record as a pipeline makes it and the producer sends it, and the input record that it was made
 * of. Plain data. */
#ifndef RECORD_H
#define RECORD_H

#include <librdkafka/rdkafka.h>
#include <stddef.h>
#include <stdint.h>

struct record_origin {
    size_t range;   /* index into the batch's ranges */
    int64_t offset; /* of the input record */
    int32_t index;  /* counts the output records of one input record, from 0 */
};

struct output_record {
    size_t output;   /* index into the outputs */
    const void *key; /* NULL = null key; must live until the cookie is released */
    size_t key_size;
    const void *value; /* the same */
    size_t value_size;
    int64_t timestamp_ms;
    /* the input record's; NULL = none. The producer owns them once it has taken the record. */
    rd_kafka_headers_t *headers;
    const char *provenance; /* value of our header `oncesink`, which comes last; NULL = none */
    size_t provenance_size;
    /* why the record goes to an error topic: value of the header `oncesink.error`; NULL = it
     * doesn't */
    const char *reason;
    size_t later_size; /* of all these bytes, if they are made later (producer_owner.make) */
    void *cookie;      /* names the record in acknowledgements; an address that 4 divides */
    /* Another job made the input record of one that we have sent: the two copy in a circle. The
     * other job's hash; "" = no */
    char circle[9];
    bool may_be_refused; /* its output may refuse it: it travels alone (C1, the refused record) */

    /* The producer's notes; false at first. */
    bool headers_complete; /* `headers` has `oncesink.error` */
    bool foreign_headers;  /* there are others than `oncesink`, which `headers` never has */
    bool is_odd_lap;
};

/* Makes the record of cookies[index]; all `count` are made in their order. Any thread, and the
 * same record each time. `text`: PROVENANCE_TEXT_SIZE bytes for its provenance. */
typedef void record_maker(const void *arg, void *const *cookies, size_t index, size_t count,
                          struct output_record *record_out, char *text);

#endif
