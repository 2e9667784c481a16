/* Reads ranges of offsets beside the job's batches: from an offset to an end, every record there
 * is. The outputs are read back so, from their leaders (R4, reading back). A retry and a check read
 * inputs with it.
 *
 * A reader has its own consumer, and is freed after its task. The position ends a read, never a
 * count. Main thread. */
#ifndef RANGE_READER_H
#define RANGE_READER_H

#include "base/err.h"
#include "base/wait.h"
#include "config/config.h"
#include "kafka/client.h"

#include <librdkafka/rdkafka.h>

struct range_span {
    const char *topic; /* borrowed during the call */
    int32_t partition;
    int64_t from;  /* moves on: first offset not read yet, up to `until` */
    int64_t until; /* the end to read to */
};

struct range_reader;

/* `purpose`: CLIENT_OUTPUT; CLIENT_INPUT or CLIENT_INPUT_LOG, to read inputs in the same way; or
 * CLIENT_OUTPUT_COMMITTED: records of aborted and open transactions aren't found, and spans end at
 * or below the last stable offset. */
MUST_CHECK bool range_reader_new(const struct config *config, enum client_purpose purpose,
                                 struct range_reader **reader_out, struct err *err);
/* The topic will be read: learn of its leaders now (source_expect). */
void range_reader_expect(struct range_reader *range_reader, const char *topic);

void range_reader_free(struct range_reader *range_reader); /* accepts NULL */

/* For each record found: index of its span, the record (borrowed during the call). false with `err`
 * filled ends the reading, and the span's `from` stays before that record. It may set its span's
 * `until` after the record: then the span ends there. */
typedef bool (*range_reader_found)(void *arg, size_t span, const rd_kafka_message_t *message,
                                   struct err *err);

/* Reads every span up to its `until`; may be called again with the spans' `until` moved on, and
 * goes on without assigning anew where the position fits. Long readings log their progress every
 * few seconds. A span that can't be read (from below the log's start, above its end, topic gone)
 * ends it with ERR_DECISION naming topic, partition, offset and log start; outside the log, its
 * cause is OFFSET_OUT_OF_RANGE. Waits for brokers as `patience` allows, anew after each record. */
MUST_CHECK bool range_reader_read(struct range_reader *range_reader, struct range_span *spans,
                                  size_t count, range_reader_found found, void *arg,
                                  const struct patience *patience, struct err *err);

#endif
