#include "core/inherited_id.h"

#include "core/topics_outputs.h"
#include "protocol/job_kind.h"

#include <string.h>

/* One refusal may be chance: a new leader drops the late request that has caused it. */
enum { VAIN_REFUSALS_MAX = 2 };

/* Each partition gets the records of one input partition, and none of them can be left out. */
static bool output_has_one_source(const struct topics *topics, const char *output)
{
    const struct definition *definition = topics_definition_in_force(topics);

    if (job_kind_of(definition)->stages_batches ||
        !topics_outputs_keep_apart(&topics->metadata, definition, output)) {
        return false;
    }
    for (size_t i = 0; i < definition->input_count; i++) {
        const struct definition_input *input = &definition->inputs[i];

        if (strcmp(definition->outputs[input->output].topic, output) == 0) {
            const struct topic_info *info =
                topic_sides_find(&topics->metadata, SIDE_INPUTS, input->topic);

            return info->configured && !info->compacted;
        }
    }
    return false;
}

bool inherited_id_is_safe(struct topics *topics)
{
    struct outputs *outputs = &topics->outputs;
    bool is_safe = true;

    for (size_t from = 0, until = 0; from < outputs->count; from = until) {
        const char *topic = outputs->items[from].topic;
        const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_OUTPUTS, topic);
        bool has_append_time = info != NULL && info->log_append_time;

        while (until < outputs->count && strcmp(outputs->items[until].topic, topic) == 0) {
            is_safe &= !outputs->items[until].drops_ids;
            has_append_time |= outputs->items[until++].has_append_time;
        }
        for (size_t i = from; has_append_time && i < until; i++) {
            outputs->items[i].has_append_time = true;
        }
        is_safe = is_safe && (!has_append_time || output_has_one_source(topics, topic));
    }
    return is_safe;
}

struct storing_id {
    struct ledger *ledger;
    struct producer_id id;
};

static bool store_id_steps(void *arg, struct err *err)
{
    const struct storing_id *storing = arg;

    return ledger_producer_id_put(storing->ledger, storing->id, err);
}

bool inherited_id_store(struct topics *topics, struct producer_id id, struct err *err)
{
    struct runtime *runtime = topics->runtime;

    for (size_t i = 0; i < topics->outputs.count; i++) {
        topics->outputs.items[i].sequence = 0;
        topics->outputs.items[i].vain_refusals = 0;
    }
    return runtime->identity->producer.id == id.id ||
           runtime_transaction(runtime, store_id_steps, &(struct storing_id){runtime->ledger, id},
                               err);
}

bool inherited_id_note_found(const struct topics *topics, struct output *output,
                             const rd_kafka_message_t *message)
{
    int64_t id;
    int32_t sequence = rd_kafka_message_sequence(message, &id);

    if (id < 0 || id != topics->runtime->identity->producer.id) {
        return false;
    }
    output->sequence = outputs_sequence_after(sequence); /* not the highest one: numbers wrap */
    output->is_refused = false;
    output->vain_refusals = 0;
    return true;
}

const char *inherited_id_judge(struct topics *topics, bool has_other_id)
{
    bool is_refused = false;

    for (size_t i = 0; i < topics->outputs.count; i++) {
        struct output *output = &topics->outputs.items[i];

        output->vain_refusals += output->is_refused ? 1 : 0;
        output->is_refused = false;
        is_refused |= output->vain_refusals >= VAIN_REFUSALS_MAX;
    }
    if (!inherited_id_is_safe(topics)) {
        return "an output doesn't tell a duplicate from a new record";
    }
    if (topics->runtime->identity->producer.id < 0) {
        return "the ledger has no producer id";
    }
    if (has_other_id) {
        return "records of the batch have another producer id, or none";
    }
    return is_refused ? "the brokers refuse the producer id" : NULL;
}
