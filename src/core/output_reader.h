/* The outputs, read back: from an offset to an end, every record there is, read_uncommitted, from
 * the leader (R4, reading back).
 *
 * A reader of its own consumer; made for a recovery, a tail look or a gap, and freed after it. The
 * position ends a read, never a count. Main thread. */
#ifndef OUTPUT_READER_H
#define OUTPUT_READER_H

#include "base/err.h"
#include "base/wait.h"
#include "config/config.h"
#include "kafka/client.h"

#include <librdkafka/rdkafka.h>

struct output_span {
    const char *topic; /* borrowed during the call */
    int32_t partition;
    int64_t from;  /* moves on: first offset not read yet, up to `until` */
    int64_t until; /* the end to read to */
};

struct output_reader;

/* `purpose`: CLIENT_OUTPUT; CLIENT_INPUT or CLIENT_INPUT_LOG, to read inputs in the same way; or
 * CLIENT_OUTPUT_COMMITTED: records of aborted and open transactions aren't found, and spans end at
 * or below the last stable offset. */
MUST_CHECK bool output_reader_new(const struct config *config, enum client_purpose purpose,
                                  struct output_reader **readback_out, struct err *err);
/* The topic will be read: learn of its leaders now (source_expect). */
void output_reader_expect(struct output_reader *output_reader, const char *topic);

void output_reader_free(struct output_reader *output_reader); /* accepts NULL */

/* For each record found: index of its span, the record (borrowed during the call). false with `err`
 * filled ends the reading. It may set its span's `until` after the record: then the span ends
 * there. */
typedef bool (*output_reader_found)(void *arg, size_t span, const rd_kafka_message_t *message,
                                    struct err *err);

/* Reads every span up to its `until`; may be called again with the spans' `until` moved on, and
 * goes on without assigning anew where the position fits. Long readings log their progress every
 * few seconds. A span that can't be read (from below the log's start, above its end, topic gone)
 * ends it with ERR_DECISION naming topic, partition, offset and log start. Waits for brokers as
 * `patience` allows, anew after each record. */
MUST_CHECK bool output_reader_read(struct output_reader *output_reader, struct output_span *spans,
                                   size_t count, output_reader_found found, void *arg,
                                   const struct patience *patience, struct err *err);

#endif
