/* The output partitions. */
#include "job/core/topics_outputs.h"

#include "base/advice.h"
#include "base/log.h"
#include "job/core/keeper.h"
#include "job/guards/lost.h"

#include <inttypes.h>
#include <string.h>

bool topics_outputs_keep_apart(const struct topic_sides *metadata,
                               const struct definition *definition, const char *output)
{
    int found = definition_find_output(definition, output);
    const struct topic_info *info = NULL;
    size_t count = 0;

    for (size_t i = 0; found >= 0 && i < definition->input_count; i++) {
        if (definition->inputs[i].output == (uint32_t)found) {
            info = topic_sides_find(metadata, SIDE_INPUTS, definition->inputs[i].topic);
            count++;
        }
    }
    return count == 1 && info != NULL && info->partitions > 0 &&
           partitioner_keeps_apart(definition->partitioner, info->partitions,
                                   definition->outputs[found].partitions);
}

/* A partition with nothing of ours belongs to the topic that is there now. The ledger, or the plan
 * of a batch in doubt, may still name one that was deleted since. */
static void outputs_learn_ids(struct topics *topics, const struct definition *definition)
{
    for (size_t i = 0; i < topics->outputs.count; i++) {
        struct output *output = &topics->outputs.items[i];
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output->topic);
        int named = definition_find_output(definition, output->topic);

        if (info != NULL && output->next <= 0) {
            memcpy(output->topic_id, info->topic_id, TOPIC_ID_SIZE);
        } else if (named >= 0 && output->topic_id[0] == '\0') {
            memcpy(output->topic_id, definition->outputs[named].topic_id, TOPIC_ID_SIZE);
        }
    }
}

bool topics_outputs_arrange(struct topics *topics, const struct definition *definition,
                            struct err *err)
{
    struct ledger_outputs rows;
    bool ok;

    outputs_arrange(&topics->outputs, definition);
    if (!ledger_outputs_load(topics->runtime->ledger, &rows, err)) {
        return false;
    }
    for (size_t i = 0; i < rows.count; i++) {
        int64_t place =
            outputs_find(&topics->outputs, rows.items[i].topic, rows.items[i].partition);
        struct output *output;

        if (place < 0 || topics->outputs.items[place].stored >= 0) {
            continue;
        }
        output = &topics->outputs.items[place];
        output->stored = output->place = output->next = rows.items[i].next_offset;
        output->refreshed_wall_ms = rows.items[i].refreshed_wall_ms;
        output->sequence = rows.items[i].sequence;
        memcpy(output->topic_id, rows.items[i].topic_id, TOPIC_ID_SIZE);
    }
    ok = lost_check_partitions(topics, definition, &rows, err);
    ledger_outputs_deinit(&rows);
    outputs_learn_ids(topics, definition);
    topics_outputs_warn_of_leaders(topics);
    return ok;
}

bool topics_outputs_add(struct topics *topics, const char *topic, int32_t partition,
                        size_t *index_out, struct err *err)
{
    const size_t known = topics->outputs.count;
    struct ledger_outputs rows;
    int64_t row;

    *index_out = outputs_add(&topics->outputs, topic, partition);
    if (*index_out < known) {
        return true;
    }
    if (!ledger_outputs_load(topics->runtime->ledger, &rows, err)) {
        return false;
    }
    row = ledger_outputs_find(&rows, topic, partition);
    topics->outputs.items[*index_out].sequence = row >= 0 ? rows.items[row].sequence : 0;
    ledger_outputs_deinit(&rows);
    return true;
}

/* Its records went to a topic that was deleted since. The ids of error topics aren't watched. */
static bool output_is_recreated(const struct topics *topics, const struct output *output,
                                const struct topic_info *info)
{
    return info != NULL && output->next > 0 && info->topic_id[0] != '\0' &&
           output->topic_id[0] != '\0' && strcmp(info->topic_id, output->topic_id) != 0 &&
           definition_find_output(&topics->definition, output->topic) >= 0;
}

bool topics_outputs_store_one(const struct topics *topics, const struct output *output,
                              struct err *err)
{
    const struct topic_info *info =
        topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output->topic);
    struct ledger_output row = {
        .topic = output->topic,
        .partition = output->partition,
        .next_offset = output->place,
        .sequence = output->sequence,
        .refreshed_wall_ms = clock_wall_ms(&topics->runtime->clock),
    };

    /* After a kill, only the old id tells the next start of the loss. */
    if (output_is_recreated(topics, output, info)) {
        memcpy(row.topic_id, output->topic_id, TOPIC_ID_SIZE);
    } else if (info != NULL) {
        memcpy(row.topic_id, info->topic_id, TOPIC_ID_SIZE);
    }
    return ledger_output_put(topics->runtime->ledger, &row, err);
}

bool topics_outputs_store(const struct topics *topics, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < topics->outputs.count; i++) {
        const struct output *output = &topics->outputs.items[i];

        /* While the place stays behind `next`, the sequence number still moves. */
        ok = (output->place == output->stored && output->place == output->next) ||
             topics_outputs_store_one(topics, output, err);
    }
    return ok;
}

void topics_outputs_stored(struct topics *topics)
{
    int64_t wall_ms = clock_wall_ms(&topics->runtime->clock);

    for (size_t i = 0; i < topics->outputs.count; i++) {
        struct output *output = &topics->outputs.items[i];

        if (output->place != output->stored) {
            output->stored = output->place;
            output->refreshed_wall_ms = wall_ms;
        }
    }
}

bool topics_outputs_store_committed(const struct topics *topics, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < topics->outputs.count; i++) {
        const struct output *output = &topics->outputs.items[i];
        const struct ledger_output row = {
            .topic = output->topic,
            .partition = output->partition,
            .next_offset = output->committed,
            .committed_offset = output->committed,
        };

        ok = output->committed == 0 ||
             ledger_output_put_committed(topics->runtime->ledger, &row, err);
    }
    return ok;
}

/* ---- has an output lost records? ---- */

bool topics_outputs_take_end(const struct topics *topics, struct output *output, int64_t end,
                             struct err *err)
{
    if (end < output->next) {
        return lost_refuse(topics, output, end, err);
    }
    outputs_looked_through(output, end, clock_wall_ms(&topics->runtime->clock));
    return true;
}

bool topics_outputs_check_losses(const struct topics *topics, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; i < topics->outputs.count; i++) {
        const struct output *output = &topics->outputs.items[i];

        ok = (output->lost_at < 0 || lost_refuse(topics, output, output->lost_at, err)) && ok;
    }
    return ok;
}

bool topics_outputs_check_ids(struct topics *topics, struct err *err)
{
    const struct topic_info *info = NULL;

    for (size_t i = 0; i < topics->outputs.count; i++) {
        struct output *output = &topics->outputs.items[i];

        if (i == 0 || strcmp(output->topic, topics->outputs.items[i - 1].topic) != 0) {
            info = definition_find_output(&topics->definition, output->topic) < 0
                       ? NULL /* an error topic */
                       : topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output->topic);
        }
        if (info != NULL && output->next <= 0 && topics->active->phase == PHASE_IDLE) {
            memcpy(output->topic_id, info->topic_id, TOPIC_ID_SIZE); /* it has lost nothing */
        }
        if (output_is_recreated(topics, output, info)) {
            return lost_refuse(topics, output, 0, err);
        }
    }
    return true;
}

bool topics_outputs_needs_check(const struct topics *topics, const struct output *output)
{
    return !output->markers_checked && topics_has_output(topics, output);
}

bool topics_outputs_are_checked(const struct topics *topics)
{
    bool are_checked = topics->markers_checked;

    for (size_t i = 0; are_checked && i < topics->outputs.count; i++) {
        are_checked = !topics_outputs_needs_check(topics, &topics->outputs.items[i]);
    }
    return are_checked;
}

void topics_outputs_warn_of_leaders(struct topics *topics)
{
    if (topics->keeper->marks_later) {
        return; /* it has no transactions */
    }
    for (size_t i = 0; i < topics->outputs.count; i++) {
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_OUTPUTS, topics->outputs.items[i].topic);

        if (info != NULL && info->leaderless_since_ms > topics->leaderless_told_ms) {
            topics->leaderless_told_ms = info->leaderless_since_ms;
            log_warning("output '%s'[%" PRId32 "] has no leader. If a transaction ends meanwhile, "
                        "Kafka 4.3 and 4.4 may lose or duplicate its records (KAFKA-20734). When "
                        "the job has gone on, check the outputs: %s",
                        info->topic, info->leaderless, advice_command("audit").text);
        }
    }
}
