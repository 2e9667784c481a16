#include "job/guards/positions.h"

#include "base/advice.h"
#include "config/config_tools.h"
#include "job/core/topics_outputs.h"

#include <inttypes.h>
#include <zlib.h>

bool positions_apply(const struct topics *topics, const char *output)
{
    const struct definition *definition = topics_definition_in_force(topics);

    return definition->provenance == PROVENANCE_POSITIONS &&
           definition_find_output(definition, output) >= 0;
}

/* ---- the conditions that the settings don't tell ---- */

static bool refuse_partitions(const struct topics *topics, const struct definition_output *output,
                              const struct topic_info *input, struct err *err)
{
    err_set(err, ERR_DECISION, 0,
            "output.provenance=positions: output '%s' has fewer partitions than its input '%s', so "
            "some output partitions would get the records of several input partitions. Add "
            "partitions: %s",
            output->topic, input->topic,
            config_tools_partitions(topics->runtime->config, SIDE_OUTPUTS, output->topic,
                                    output->partitions, input->partitions)
                .text);
    return err_about(err, input->topic);
}

bool positions_check_topics(const struct topics *topics, struct err *err)
{
    const struct definition *definition = &topics->definition;

    for (size_t i = 0;
         definition->provenance == PROVENANCE_POSITIONS && i < definition->input_count; i++) {
        const struct definition_output *output = &definition->outputs[definition->inputs[i].output];
        const struct topic_info *input =
            topic_sides_find(&topics->metadata, SIDE_INPUTS, definition->inputs[i].topic);

        if (input == NULL) {
            continue;
        }
        if (!topics_outputs_keep_apart(&topics->metadata, definition, output->topic)) {
            return refuse_partitions(topics, output, input, err);
        }
        if (input->configured && input->compacted) {
            err_set(err, ERR_DECISION, 0,
                    "output.provenance=positions can't be used with the input '%s', which is "
                    "compacted: after a crash the job counts input records, and compaction may "
                    "have removed some. Set output.provenance = headers",
                    input->topic);
            return err_about(err, input->topic);
        }
    }
    return true;
}

bool positions_check_end(const struct topics *topics, const struct output *output, int64_t end,
                         struct err *err)
{
    bool is_exact;

    if (output->place < 0 || end <= output->place || !positions_apply(topics, output->topic)) {
        return true;
    }
    if (!ledger_places_are_exact(topics->runtime->ledger, &is_exact, err)) {
        return false;
    }
    return !is_exact ||
           err_set(
               err, ERR_DECISION, 0,
               "output '%s'[%" PRId32
               "] has records that the ledger doesn't know, starting at offset %" PRId64
               ". If this ledger is an old copy, start the job with the newest ledger. Otherwise "
               "another producer writes to the partition, which output.provenance=positions "
               "doesn't allow. To allow other producers, set output.provenance = headers, or set "
               "both output.provenance = none and delivery.mode = transactional",
               output->topic, output->partition, output->place);
}

/* ---- the batch in doubt ---- */

static uLong sum_part(uLong sum, const void *bytes, size_t size)
{
    int64_t length = bytes == NULL ? -1 : (int64_t)size;

    sum = crc32_z(sum, (const Bytef *)&length, sizeof(length));
    return bytes == NULL ? sum : crc32_z(sum, bytes, size);
}

static uint32_t sum_of(const rd_kafka_message_t *message)
{
    return (uint32_t)sum_part(sum_part(0, message->key, message->key_len), message->payload,
                              message->len);
}

void positions_note_last(struct output *output, const rd_kafka_message_t *message)
{
    output->there_sum = sum_of(message);
}

static int64_t left_in(const struct output *output)
{
    return output->next < output->there ? output->there - output->next : 0;
}

int64_t positions_left(const struct topics *topics)
{
    int64_t left = 0;

    for (size_t i = 0; i < topics->outputs.count; i++) {
        left += left_in(&topics->outputs.items[i]);
    }
    return left;
}

bool positions_has_more(const struct topics *topics, const struct range *range)
{
    const struct definition *definition = &topics->active->plan.definition;
    const struct definition_output *output =
        &definition->outputs[definition->inputs[range->input].output];
    int64_t place =
        outputs_find(&topics->outputs, output->topic, range->partition % output->partitions);

    return place >= 0 && left_in(&topics->outputs.items[place]) > 0;
}

static bool refuse_count(const struct topics *topics, const struct output *output, struct err *err)
{
    return err_set(
        err, ERR_DECISION, 0,
        "output '%s'[%" PRId32 "] has records below offset %" PRId64
        " that don't match the interrupted batch %" PRId64
        ". If this ledger is an old copy, start the job with the newest ledger. Otherwise a "
        "produce request came late, or another producer writes to the partition "
        "(output.provenance=positions doesn't allow that). Stop any other producer. Then choose "
        "'delivered' (may lose records) or 'missing' (may duplicate records) in: %s",
        output->topic, output->partition, output->there, topics->active->plan.number,
        advice_command("resolve --output %s[%" PRId32 "] --assume delivered|missing", output->topic,
                       output->partition)
            .text);
}

bool positions_leave_out(const struct topics *topics, struct output *output,
                         const rd_kafka_message_t *message, struct err *err)
{
    bool is_last = output->next + 1 == output->there;

    if ((is_last && sum_of(message) != output->there_sum) ||
        !outputs_delivered(output, output->next)) {
        return refuse_count(topics, output, err);
    }
    return true;
}

bool positions_check_rest(const struct topics *topics, struct err *err)
{
    for (size_t i = 0; i < topics->outputs.count; i++) {
        if (left_in(&topics->outputs.items[i]) > 0) {
            return refuse_count(topics, &topics->outputs.items[i], err);
        }
    }
    return true;
}

bool positions_check_gaps(struct topics *topics, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; i < topics->outputs.count; i++) {
        struct output *output = &topics->outputs.items[i];

        if (output->has_gap && positions_apply(topics, output->topic)) {
            output->place = output->next; /* what stands between is no part of a later batch */
            ok = err_set(err, ERR_DECISION, 0,
                         "output '%s'[%" PRId32 "] has received all records of batch %" PRId64
                         ", but also unexpected records. Either a delayed produce request has "
                         "duplicated a part of the batch, or another producer writes to the "
                         "partition, which output.provenance=positions doesn't allow. Stop any "
                         "other producer, then start the job again",
                         output->topic, output->partition, topics->active->plan.number);
        }
    }
    return ok;
}
