#include "job/core/inherited_id.h"

#include "job/core/topics_outputs.h"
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
    struct output *items = topics->outputs.items;
    const size_t *order = topics->outputs.order;
    const size_t count = topics->outputs.count;
    bool is_safe = true;

    for (size_t from = 0, until = 0; from < count; from = until) {
        const char *topic = items[order[from]].topic;
        const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_OUTPUTS, topic);
        bool hides_duplicates = info != NULL && info->log_append_time;

        for (; until < count && strcmp(items[order[until]].topic, topic) == 0; until++) {
            hides_duplicates |= items[order[until]].hides_duplicates;
            is_safe &= !items[order[until]].drops_ids;
        }
        for (size_t i = from; i < until; i++) {
            items[order[i]].hides_duplicates = hides_duplicates;
            items[order[i]].is_judged = true;
        }
        is_safe = is_safe && (!hides_duplicates || output_has_one_source(topics, topic));
    }
    return is_safe;
}

bool inherited_id_check_record(struct topics *topics, const struct output_record *record,
                               struct err *err)
{
    struct output *output = &topics->outputs.items[record->output];

    if (record->timestamp_ms < 0 && !output->hides_duplicates) {
        output->hides_duplicates = true; /* a duplicate's answer would have no timestamp either */
        output->is_judged = false;
    }
    if (output->is_judged || inherited_id_is_safe(topics) ||
        topics->runtime->identity->producer.id < 0) {
        return true;
    }
    return err_set(err, ERR_PRODUCER, RD_KAFKA_RESP_ERR_DUPLICATE_SEQUENCE_NUMBER,
                   "output '%s' doesn't tell a duplicate from a new record", output->topic);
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

bool inherited_id_before_omission(struct topics *topics, struct err *err)
{
    for (size_t i = 0; i < topics->outputs.count; i++) {
        if (topics->outputs.items[i].hides_duplicates) {
            return inherited_id_store(topics, PRODUCER_ID_NONE, err);
        }
    }
    return true;
}
