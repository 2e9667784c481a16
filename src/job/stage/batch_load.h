/* Reads a batch's input into memory, for the SQL or output.table. Main thread. */
#ifndef BATCH_LOAD_H
#define BATCH_LOAD_H

#include "job/core/reader.h"
#include "job/serde/serde.h"
#include "protocol/records.h"

/* Where records go, and what becomes of them on the way. */
struct batch_loader {
    struct records *records;
    size_t bytes_max;                /* of `records`: then they are full; 0 = never */
    struct serde *serde;             /* decodes to JSON; NULL = records stay as they are */
    const struct patience *patience; /* as for serde_read */
    bool is_short;                   /* records_add_short; only without a serde */
};

/* Reads each range of the batch under way from from[range] on, until all is read or the records are
 * full. They may have what was read of the batch before, and are sorted afterwards.
 *
 * epochs[range]: the leader epoch of the last record before from[range], −1 = unknown; then of the
 * last one that was read. until_out[range]: up to where it was read. Errors are the reader's. */
MUST_CHECK bool batch_load(const struct batch_loader *loader, struct reader *reader,
                           const int64_t *from, int64_t *until_out, int32_t *epochs,
                           struct err *err);

/* Adds a copy of the message to the records of that range. Errors are serde_read's. */
MUST_CHECK bool batch_load_message(const struct batch_loader *loader, size_t range,
                                   const rd_kafka_message_t *message, struct err *err);

/* The records have grown far beyond bytes_max, since a few bytes of Avro or Protobuf can become
 * many MiB of JSON. No further record may be translated. */
bool batch_load_is_overfull(const struct batch_loader *loader);

/* Adds the messages that were just taken from `reading`, and destroys them, also when it fails. If
 * the records get overfull, the reading ends there, and a later batch fetches the rest again. */
MUST_CHECK bool batch_load_add(const struct batch_loader *loader, size_t range,
                               struct source_reading *reading, rd_kafka_message_t **messages,
                               size_t count, struct err *err);

#endif
