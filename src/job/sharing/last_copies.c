/* Each round reads one record of each input that is still open: the original of its highest copy.
 * Mostly there is one round. But after `forget`, one output may end with a copy of the old topic,
 * and another with a lower one of the new topic. */
#include "job/sharing/last_copies.h"

#include "base/advice.h"
#include "base/hash.h"
#include "base/mem.h"
#include "job/core/range_reader.h"
#include "kafka/list_offsets.h"

#include <inttypes.h>
#include <stdlib.h>

struct noted_copy {
    size_t output;
    int64_t at;     /* its offset in the output */
    int64_t offset; /* its original's in the input */
    uint64_t content;
    int64_t timestamp_ms; /* −1 = the output's broker has set its own */
};

void last_copies_init(struct last_copies *copies, size_t inputs)
{
    *copies =
        (struct last_copies){.inputs = mem_array(inputs, sizeof(*copies->inputs)), .count = inputs};
    for (size_t i = 0; i < inputs; i++) {
        copies->inputs[i].next = -1;
    }
}

void last_copies_deinit(struct last_copies *copies)
{
    for (size_t i = 0; i < copies->count; i++) {
        free(copies->inputs[i].topic);
        free(copies->inputs[i].copies);
    }
    free(copies->inputs);
    *copies = (struct last_copies){0};
}

static uint64_t content_hash(const rd_kafka_message_t *message)
{
    return hash_join(hash_bytes(message->key, message->key_len),
                     hash_bytes(message->payload, message->len));
}

void last_copies_note(struct copied_input *input, size_t output, const rd_kafka_message_t *message,
                      const struct provenance *provenance)
{
    rd_kafka_timestamp_type_t type;
    int64_t timestamp_ms = rd_kafka_message_timestamp(message, &type);
    size_t i = 0;

    if (input->topic == NULL) {
        input->topic = mem_text(provenance->topic);
        input->partition = provenance->partition;
    }
    while (i < input->count && input->copies[i].output != output) {
        i++;
    }
    if (i == input->count) {
        input->copies = mem_grow(input->copies, ++input->count, sizeof(*input->copies));
    } else if (input->copies[i].at > message->offset) {
        return;
    }
    input->copies[i] = (struct noted_copy){
        .output = output,
        .at = message->offset,
        .offset = provenance->offset,
        .content = content_hash(message),
        .timestamp_ms = type == RD_KAFKA_TIMESTAMP_CREATE_TIME ? timestamp_ms : -1,
    };
}

/* ---- the proof ---- */

/* Each array has an item for each input that has copies. */
struct proving {
    struct copied_input **inputs;
    struct listed_offset *starts, *ends;
    struct range_span *spans;
    size_t count;
    size_t round; /* an index into each input's copies */
};

static int copies_highest_first(const void *a, const void *b)
{
    const struct noted_copy *one = a;
    const struct noted_copy *other = b;

    return (one->offset < other->offset) - (one->offset > other->offset);
}

/* Chooses the records to read. False: no input is open. */
static bool proving_plan_round(struct proving *proving)
{
    bool any = false;

    for (size_t i = 0; i < proving->count; i++) {
        struct copied_input *input = proving->inputs[i];
        struct range_span *span = &proving->spans[i];

        *span = (struct range_span){.topic = input->topic, .partition = input->partition};
        if (proving->round >= input->count ||
            (proving->round > 0 && input->proof != COPIES_OTHER)) {
            continue;
        }
        any = true;
        input->next = input->copies[proving->round].offset + 1;
        if (input->next <= proving->starts[i].offset) {
            input->proof = COPIES_EXPIRED;
        } else if (input->next > proving->ends[i].offset) {
            input->proof = COPIES_OTHER;
        } else {
            input->proof = COPIES_UNPROVED;
            span->from = input->next - 1;
            span->until = input->next;
        }
    }
    return any;
}

static bool proving_on_original(void *arg, size_t span, const rd_kafka_message_t *message,
                                struct err *err)
{
    const struct proving *proving = arg;
    struct copied_input *input = proving->inputs[span];
    const struct noted_copy *copy = &input->copies[proving->round];
    int64_t timestamp_ms = rd_kafka_message_timestamp(message, NULL);
    /* librdkafka may have given the time of sending to a record that had none. */
    bool is_same_time =
        timestamp_ms <= 0 || copy->timestamp_ms < 0 || timestamp_ms == copy->timestamp_ms;

    (void)err;
    input->proof =
        is_same_time && content_hash(message) == copy->content ? COPIES_SAME : COPIES_OTHER;
    return true;
}

bool last_copies_prove(struct last_copies *copies, const struct config *config, rd_kafka_t *admin,
                       const struct patience *patience, struct err *err)
{
    struct proving proving = {.inputs = mem_array(copies->count, sizeof(struct copied_input *)),
                              .starts = mem_array(copies->count, sizeof(*proving.starts)),
                              .ends = mem_array(copies->count, sizeof(*proving.ends)),
                              .spans = mem_array(copies->count, sizeof(*proving.spans))};
    struct range_reader *reader = NULL;
    bool ok;

    for (size_t i = 0; i < copies->count; i++) {
        struct copied_input *input = &copies->inputs[i];

        if (input->count > 0) {
            qsort(input->copies, input->count, sizeof(*input->copies), copies_highest_first);
            proving.starts[proving.count] = proving.ends[proving.count] =
                (struct listed_offset){.topic = input->topic, .partition = input->partition};
            proving.inputs[proving.count++] = input;
        }
    }
    ok = proving.count == 0 ||
         (list_offsets_get(admin, OFFSET_LOG_START, proving.starts, proving.count, patience, err) &&
          list_offsets_get(admin, OFFSET_LOG_END, proving.ends, proving.count, patience, err) &&
          range_reader_new(config, CLIENT_INPUT_LOG, &reader, err));
    for (; ok && proving_plan_round(&proving); proving.round++) {
        ok = range_reader_read(reader, proving.spans, proving.count, proving_on_original, &proving,
                               patience, err);
    }
    range_reader_free(reader);
    free(proving.inputs);
    free(proving.starts);
    free(proving.ends);
    free(proving.spans);
    return ok;
}

/* The proof has passed each copy above input->next, because it was another record's. */
bool last_copies_have_other_before(const struct copied_input *input, int64_t next)
{
    for (size_t i = 0; i < input->count; i++) {
        if (input->copies[i].offset + 1 == next) {
            return next > input->next || input->proof == COPIES_OTHER;
        }
    }
    return false;
}

bool last_copies_refuse(const struct copied_input *input, struct err *err)
{
    return err_set(
        err, ERR_DECISION, 0,
        "input '%s' is another topic than the one that was read: the topic was deleted and "
        "recreated. Partition %" PRId32
        " no longer has the record that the job copied from offset %" PRId64
        ". To read the topic from its beginning, stop all processes of the job, then run: %s",
        input->topic, input->partition, input->next - 1,
        advice_command("forget --input %s", input->topic).text);
}
