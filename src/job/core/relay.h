/* The built-in pipeline: each input record becomes one output record with the same key, value,
 * headers and timestamp.
 *
 * Our header `oncesink` is put last; another Oncesink job's is taken away. With
 * output.provenance=none our header is left out and another job's stays, but for records that go to
 * an error topic: these always get ours. Main thread. */
#ifndef RELAY_H
#define RELAY_H

#include "config/config.h"
#include "kafka/record.h"
#include "protocol/batch.h"
#include "protocol/outputs.h"
#include "protocol/provenance.h"

#include <librdkafka/rdkafka.h>

struct relay;

/* What the headers say of all the job's records. */
struct relay_job {
    const char *job;  /* provenance_job's */
    const char *uuid; /* the ledger's */
    const char *incarnation;
    const char *clusters[SIDES]; /* ids; the same for one cluster */
};

/* A relay serves one batch. `batch` and `outputs` are borrowed. `outputs` must have every output
 * partition that the batch can reach, a topic's partitions side by side. */
struct relay *relay_new(const struct batch *batch, const struct outputs *outputs,
                        const struct relay_job *job);
void relay_free(struct relay *relay); /* accepts NULL */

/* The outputs that records of a range can go to: outputs[first … first + count). */
void relay_reach(const struct relay *relay, size_t range, size_t *first_out, size_t *count_out);

/* The output that the record goes to. */
size_t relay_output(const struct relay *relay, size_t range, const rd_kafka_message_t *message);

/* Makes the output record. `output`: relay_output's, or a partition of an error topic. The record
 * borrows its bytes from the message, which is its cookie too; the message loses its headers to it.
 * `text` has PROVENANCE_TEXT_SIZE bytes and holds our header until the producer takes the
 * record. */
void relay_record(struct relay *relay, size_t range, size_t output, rd_kafka_message_t *message,
                  char *text, struct output_record *record_out);

/* The range and offset of a message that was given to the producer. */
void relay_origin(struct relay *relay, const rd_kafka_message_t *message,
                  struct record_origin *origin_out);

/* To be called when a consumer was closed: the relay knows topics by the handles that their
 * messages have, and another consumer may get the same handle for another topic. */
void relay_forget_topics(struct relay *relay);

#endif
