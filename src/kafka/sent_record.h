/* What librdkafka gets of an output record, and what it gives back. A record is handed over alone
 * only if librdkafka takes no bundles (bundles.h). Main thread. */
#ifndef SENT_RECORD_H
#define SENT_RECORD_H

#include "kafka/record.h"

#include <librdkafka/rdkafka.h>

/* Puts the header `oncesink.error` after those that the record has. Does nothing the second time:
 * the record was added before and found no room. */
void sent_record_complete(struct output_record *record);

/* Hands a complete record over, with our header `oncesink` as the last one. On success (NULL)
 * librdkafka has the record's headers, too. Else the caller destroys the error and keeps the
 * record. */
rd_kafka_error_t *sent_record_give(rd_kafka_t *producer, rd_kafka_topic_t *topic, int32_t partition,
                                   const struct output_record *record);

/* The memory in bytes that a complete record takes until it is acknowledged; and the same of the
 * message in its delivery report. `keeps_input`: that of the input message, too. */
uint64_t sent_record_cost(const struct output_record *record, bool keeps_input);
uint64_t sent_record_cost_back(const rd_kafka_message_t *message, bool keeps_input);

/* These two of the record, from its delivery report. */
void *sent_record_cookie(const rd_kafka_message_t *message);
bool sent_record_is_odd_lap(const rd_kafka_message_t *message);

#endif
