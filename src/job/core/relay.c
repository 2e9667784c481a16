/* The built-in pipeline: one output record for each input record.
 *
 * What all records of a range have in common is made once: its outputs with the batch, and the
 * beginning of the header when the first record comes. Records of a range come together, so only
 * one beginning is kept.
 *
 * An acknowledged message finds its range by its topic and partition. Comparing the topic's name
 * each time would cost too much, so the relay remembers the handle that a topic's messages have.
 * Each consumer has handles of its own. */
#include "job/core/relay.h"

#include "base/mem.h"
#include "kafka/route.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct relay_range {
    size_t first, count; /* outputs that its records can go to */
};

struct relay_topic {
    const char *name;
    const rd_kafka_topic_t *handle; /* of the message seen last; NULL = none */
    size_t *ranges;                 /* partition → range */
    int32_t partitions;             /* room in `ranges` */
};

struct relay {
    const struct batch *batch;
    const struct outputs *outputs;
    struct relay_range *ranges;
    struct relay_topic *topics;      /* beside the definition's inputs */
    bool is_near;                    /* inputs and outputs are on one cluster, */
    char home[PROVENANCE_JOB_SIZE];  /* … and the outputs on this one */
    size_t last_topic;               /* most messages are of the same topic as the one before */
    struct provenance provenance;    /* of the record seen last, */
    size_t provenance_range;         /* … its range (SIZE_MAX = none came), */
    struct provenance_prefix prefix; /* … and how its text begins */
};

static size_t first_output(const struct outputs *outputs, const char *topic)
{
    int64_t first = outputs_find(outputs, topic, 0);

    assert(first >= 0);
    return (size_t)first;
}

static void range_init(struct relay *relay, const struct outputs *outputs, size_t index)
{
    const struct range *range = &relay->batch->ranges[index];
    const struct definition *definition = &relay->batch->definition;
    const struct definition_input *input = &definition->inputs[range->input];
    const struct definition_output *output = &definition->outputs[input->output];
    struct relay_range *made = &relay->ranges[index];
    size_t first = first_output(outputs, output->topic);

    if (definition->partitioner == PARTITIONER_SAME) {
        made->first = first + (size_t)(range->partition % output->partitions);
        made->count = 1;
    } else {
        made->first = first;
        made->count = (size_t)output->partitions;
    }
}

static void topic_note(struct relay_topic *topic, int32_t partition, size_t range)
{
    if (partition >= topic->partitions) {
        topic->ranges = mem_grow(topic->ranges, (size_t)partition + 1, sizeof(*topic->ranges));
        for (int32_t p = topic->partitions; p <= partition; p++) {
            topic->ranges[p] = SIZE_MAX;
        }
        topic->partitions = partition + 1;
    }
    topic->ranges[partition] = range;
}

struct relay *relay_new(const struct batch *batch, const struct outputs *outputs,
                        const struct relay_job *job)
{
    struct relay *relay = mem_zero(sizeof(*relay));
    struct provenance *provenance = &relay->provenance;

    provenance->batch = batch->number;
    memcpy(provenance->job, job->job, PROVENANCE_JOB_SIZE);
    memcpy(provenance->ledger, job->uuid, PROVENANCE_LEDGER_SIZE - 1);
    memcpy(provenance->incarnation, job->incarnation, INCARNATION_SIZE);
    relay->provenance_range = SIZE_MAX;
    relay->is_near = strcmp(job->clusters[SIDE_INPUTS], job->clusters[SIDE_OUTPUTS]) == 0;
    if (!relay->is_near) {
        provenance_job(job->clusters[SIDE_INPUTS], provenance->cluster);
    }
    provenance_job(job->clusters[SIDE_OUTPUTS], relay->home);
    relay->batch = batch;
    relay->outputs = outputs;
    relay->ranges = mem_array(batch->range_count, sizeof(*relay->ranges));
    relay->topics = mem_array(batch->definition.input_count, sizeof(*relay->topics));
    for (size_t i = 0; i < batch->definition.input_count; i++) {
        relay->topics[i].name = batch->definition.inputs[i].topic;
    }
    for (size_t i = 0; i < batch->range_count; i++) {
        range_init(relay, outputs, i);
        topic_note(&relay->topics[batch->ranges[i].input], batch->ranges[i].partition, i);
    }
    return relay;
}

void relay_free(struct relay *relay)
{
    if (relay == NULL) {
        return;
    }
    for (size_t i = 0; i < relay->batch->definition.input_count; i++) {
        free(relay->topics[i].ranges);
    }
    free(relay->topics);
    free(relay->ranges);
    free(relay);
}

void relay_reach(const struct relay *relay, size_t range, size_t *first_out, size_t *count_out)
{
    *first_out = relay->ranges[range].first;
    *count_out = relay->ranges[range].count;
}

size_t relay_output(const struct relay *relay, size_t range, const rd_kafka_message_t *message)
{
    const struct relay_range *known = &relay->ranges[range];

    if (known->count == 1) {
        return known->first;
    }
    return known->first + (size_t)route_partition(relay->batch->definition.partitioner,
                                                  message->partition, message->key,
                                                  message->key_len, (int32_t)known->count);
}

/* Did the other job read this record from our outputs' cluster? Its header names that cluster only
 * if the job copies between two. Otherwise it is our inputs' cluster. */
static bool is_from_home(const struct relay *relay, const struct provenance *provenance)
{
    return provenance->cluster[0] == '\0' ? relay->is_near
                                          : strcmp(provenance->cluster, relay->home) == 0;
}

/* True: another job has copied this record from our own output, and the two jobs feed each
 * other. */
static bool is_circle(const struct relay *relay, size_t range, const struct provenance *provenance)
{
    const struct definition *definition = &relay->batch->definition;
    uint32_t output = definition->inputs[relay->batch->ranges[range].input].output;
    const char *topic = definition->outputs[output].topic;
    int64_t index;

    if (strcmp(provenance->topic, topic) != 0 || !is_from_home(relay, provenance)) {
        return false;
    }
    if (!relay->is_near) {
        return true; /* a mirror that is turned round would duplicate all that it has copied */
    }
    index = outputs_find(relay->outputs, topic, provenance->partition);
    if (index < 0 || !relay->outputs->items[index].looked) {
        return false;
    }
    /* Records from before this start may be copied back on purpose, such as dead letters. */
    return provenance->offset >= relay->outputs->items[index].began;
}

/* Takes the headers out of the message. If it gets our header, another Oncesink job's is dropped.
 * A header with the same name but another kind of text is the user's and stays. */
static rd_kafka_headers_t *take_headers(const struct relay *relay, size_t range,
                                        rd_kafka_message_t *message, bool gets_header,
                                        char circle_out[PROVENANCE_JOB_SIZE])
{
    rd_kafka_headers_t *headers = NULL;
    rd_kafka_headers_t *kept;
    const char *name;
    const void *value;
    size_t size;
    struct provenance provenance;

    if (rd_kafka_message_detach_headers(message, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR ||
        headers == NULL) {
        return NULL;
    }
    if (!gets_header || rd_kafka_header_get_last(headers, PROVENANCE_HEADER, &value, &size) !=
                            RD_KAFKA_RESP_ERR_NO_ERROR) {
        return headers;
    }
    kept = rd_kafka_headers_new(rd_kafka_header_cnt(headers) + 2);
    for (size_t i = 0;
         rd_kafka_header_get_all(headers, i, &name, &value, &size) == RD_KAFKA_RESP_ERR_NO_ERROR;
         i++) {
        if (strcmp(name, PROVENANCE_HEADER) != 0 || value == NULL ||
            !provenance_read(value, size, &provenance)) {
            rd_kafka_header_add(kept, name, -1, value, value == NULL ? 0 : (ssize_t)size);
        } else if (is_circle(relay, range, &provenance)) {
            memcpy(circle_out, provenance.job, PROVENANCE_JOB_SIZE);
        }
    }
    rd_kafka_headers_destroy(headers);
    return kept;
}

static const struct provenance_prefix *prefix_of(struct relay *relay, size_t range)
{
    const struct range *from = &relay->batch->ranges[range];

    if (relay->provenance_range != range) {
        snprintf(relay->provenance.topic, sizeof(relay->provenance.topic), "%s",
                 relay->batch->definition.inputs[from->input].topic);
        relay->provenance.partition = from->partition;
        provenance_prefix(&relay->provenance, &relay->prefix);
        relay->provenance_range = range;
    }
    return &relay->prefix;
}

void relay_record(struct relay *relay, size_t range, size_t output, rd_kafka_message_t *message,
                  char *text, struct output_record *record_out)
{
    const struct relay_range *from = &relay->ranges[range];
    bool gets_header = relay->batch->definition.provenance == PROVENANCE_HEADERS ||
                       output < from->first ||
                       output >= from->first + from->count; /* an error topic's */
    rd_kafka_timestamp_type_t type;

    *record_out = (struct output_record){
        .output = output,
        .key = message->key,
        .key_size = message->key_len,
        .value = message->payload,
        .value_size = message->len,
        .timestamp_ms = rd_kafka_message_timestamp(message, &type),
        .cookie = message,
    };
    record_out->headers = take_headers(relay, range, message, gets_header, record_out->circle);
    if (gets_header) {
        record_out->provenance = text;
        record_out->provenance_size =
            provenance_write(prefix_of(relay, range), message->offset, 0, text);
    }
}

static const struct relay_topic *topic_of(struct relay *relay, const rd_kafka_message_t *message)
{
    struct relay_topic *topic = &relay->topics[relay->last_topic];

    if (topic->handle == message->rkt) {
        return topic;
    }
    for (size_t i = 0; i < relay->batch->definition.input_count; i++) {
        topic = &relay->topics[i];
        if (topic->handle == message->rkt ||
            strcmp(topic->name, rd_kafka_topic_name(message->rkt)) == 0) {
            topic->handle = message->rkt;
            relay->last_topic = i;
            return topic;
        }
    }
    assert(false && "a message of a topic that isn't read");
    return NULL;
}

void relay_origin(struct relay *relay, const rd_kafka_message_t *message,
                  struct record_origin *origin_out)
{
    const struct relay_topic *topic = topic_of(relay, message);

    assert(message->partition < topic->partitions);
    assert(topic->ranges[message->partition] != SIZE_MAX);
    *origin_out = (struct record_origin){
        .range = topic->ranges[message->partition], .offset = message->offset, .index = 0};
}

void relay_forget_topics(struct relay *relay)
{
    for (size_t i = 0; i < relay->batch->definition.input_count; i++) {
        relay->topics[i].handle = NULL;
    }
}
