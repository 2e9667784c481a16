/* Reads a record's headers: all of them as one block of bytes, and the provenance in ours. Any
 * thread. */
#ifndef RECORD_HEADERS_H
#define RECORD_HEADERS_H

#include "protocol/provenance.h"

#include <librdkafka/rdkafka.h>
#include <stddef.h>

/* Packs the headers (protocol/packed_headers.h). The block is the caller's to free; NULL = no
 * headers. */
void *record_headers_pack(const rd_kafka_message_t *message, size_t *size_out);

/* The same for a record of an error topic, without the headers that the job has added. */
void *record_headers_pack_input(const rd_kafka_message_t *message, size_t *size_out);

/* The headers of such a block, of the caller's to destroy; NULL = none. One that says which record
 * an Oncesink job made, ours or another's, is left out. `room`: how many will be added. */
rd_kafka_headers_t *record_headers_unpack(const void *block, size_t size, size_t room);

/* Where an output record comes from, by its last header `oncesink`. false when it has no such
 * header, or one with another text. */
bool record_headers_provenance(const rd_kafka_message_t *message,
                               struct provenance *provenance_out);

/* The same for a record of an error topic: false for others. The topic is empty if the record
 * doesn't say which input record it is. *reason_out: why it was set aside, the caller's to free. */
bool record_headers_input(const rd_kafka_message_t *message, struct provenance *provenance_out,
                          char **reason_out);

#endif
