/* Output partitions that have lost records. */
#include "core/topics_outputs.h"

#include "base/log.h"
#include "parts/clusters/clusters.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- what an output may lose ---- */

void topics_outputs_warn_of_compaction(const char *output)
{
    log_warning(
        "output '%s' is compacted, and has records of several input partitions: it may lose "
        "some of a batch in doubt, and a recovery would then stop",
        output);
}

bool topics_outputs_keep_apart(const struct topics *topics, const struct definition *definition,
                               const char *output)
{
    int found = definition_find_output(definition, output);
    const struct topic_info *info = NULL;
    size_t count = 0;

    for (size_t i = 0; found >= 0 && i < definition->input_count; i++) {
        if (definition->inputs[i].output == (uint32_t)found) {
            info = topic_sides_find(&topics->metadata, SIDE_INPUTS, definition->inputs[i].topic);
            count++;
        }
    }
    return count == 1 && info != NULL && info->partitions > 0 &&
           partitioner_keeps_apart(definition->partitioner, info->partitions,
                                   definition->outputs[found].partitions);
}

/* R8: what an output may lose while a batch is in doubt. Relayed records keep their timestamps, so
 * that an output with a shorter retention than its input may delete them minutes after they
 * came. */
void topics_outputs_warn(const struct topics *topics)
{
    const struct definition *definition = &topics->definition;

    for (size_t i = 0; !definition_is_sql(definition) && i < definition->input_count; i++) {
        const struct definition_input *input = &definition->inputs[i];
        const struct topic_info *from =
            topic_sides_find(&topics->metadata, SIDE_INPUTS, input->topic);
        const struct topic_info *to = topic_sides_find(&topics->metadata, SIDE_OUTPUTS,
                                                       definition->outputs[input->output].topic);

        if (to == NULL || !to->configured) {
            continue;
        }
        if (to->compacted && !topics_outputs_keep_apart(topics, definition, to->topic)) {
            topics_outputs_warn_of_compaction(to->topic);
        }
        if (from != NULL && from->configured && to->retention_ms >= 0 &&
            (from->retention_ms < 0 || from->retention_ms > to->retention_ms)) {
            log_warning("output '%s' keeps records for %" PRId64 " ms, less than its input '%s' "
                        "(%" PRId64 " ms, -1 = for ever): old records may be deleted there while "
                        "a batch is in doubt, and a recovery would then stop",
                        to->topic, to->retention_ms, from->topic, from->retention_ms);
        }
    }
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
        memcpy(output->topic_id, rows.items[i].topic_id, TOPIC_ID_SIZE);
    }
    ledger_outputs_deinit(&rows);
    outputs_learn_ids(topics, definition);
    return true;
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
        .refreshed_wall_ms = clock_wall_ms(&topics->runtime->clock),
    };

    if (info != NULL) {
        memcpy(row.topic_id, info->topic_id, TOPIC_ID_SIZE);
    }
    return ledger_output_put(topics->runtime->ledger, &row, err);
}

bool topics_outputs_store(const struct topics *topics, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < topics->outputs.count; i++) {
        const struct output *output = &topics->outputs.items[i];

        ok = output->place == output->stored || topics_outputs_store_one(topics, output, err);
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

/* ---- what an output has lost ---- */

static bool outputs_refuse(const struct topics *topics, const struct ledger_loss *loss,
                           struct err *err)
{
    const struct config *config = topics->runtime->config;
    const char *path = config_path(config);
    bool is_sql = config_is_sql(config);
    char goes_on[64] = "was emptied";

    if (loss->found_offset > 0) {
        snprintf(goes_on, sizeof(goes_on), "now goes on at %" PRId64, loss->found_offset);
    }
    return err_set(
        err, ERR_DECISION, 0,
        "output '%s'[%d] has lost records: it had them up to offset %" PRId64
        ", and %s (cut by an unclean leader election, or deleted and created again). To go on "
        "without them: oncesink-recover accept-loss %s%s%s",
        loss->topic, (int)loss->partition, loss->known_offset - 1, goes_on, path,
        is_sql ? "" : "; to send them again: oncesink-recover replay ", is_sql ? "" : path);
}

bool topics_outputs_refuse_loss(const struct topics *topics, const struct output *output,
                                int64_t found_offset, struct err *err)
{
    const struct runtime *runtime = topics->runtime;
    struct ledger_loss loss = {
        .partition = output->partition,
        .known_offset = output->next,
        .found_offset = found_offset,
    };

    snprintf(loss.topic, sizeof(loss.topic), "%s", output->topic);
    return clusters_check_again(topics, SIDE_OUTPUTS, err) &&
           ledger_loss_put(runtime->ledger, &loss, clock_wall_ms(&runtime->clock), err) &&
           outputs_refuse(topics, &loss, err);
}

bool topics_outputs_take_end(const struct topics *topics, struct output *output, int64_t end,
                             struct err *err)
{
    if (end < output->next) {
        return topics_outputs_refuse_loss(topics, output, end, err);
    }
    outputs_looked_through(output, end, clock_wall_ms(&topics->runtime->clock));
    return true;
}

bool topics_outputs_check_losses(const struct topics *topics, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; i < topics->outputs.count; i++) {
        const struct output *output = &topics->outputs.items[i];

        ok = (output->lost_at < 0 ||
              topics_outputs_refuse_loss(topics, output, output->lost_at, err)) &&
             ok;
    }
    return ok;
}

bool topics_outputs_check_ids(const struct topics *topics, struct err *err)
{
    const struct topic_info *info = NULL;

    for (size_t i = 0; i < topics->outputs.count; i++) {
        const struct output *output = &topics->outputs.items[i];

        if (i == 0 || strcmp(output->topic, topics->outputs.items[i - 1].topic) != 0) {
            info = definition_find_output(&topics->definition, output->topic) < 0
                       ? NULL /* an error topic */
                       : topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output->topic);
        }
        if (info != NULL && output->next > 0 && info->topic_id[0] != '\0' &&
            output->topic_id[0] != '\0' && strcmp(info->topic_id, output->topic_id) != 0) {
            return topics_outputs_refuse_loss(topics, output, 0, err);
        }
    }
    return true;
}

bool topics_outputs_check_decided(const struct topics *topics, struct err *err)
{
    struct ledger_loss *losses;
    size_t count;
    bool ok;

    if (!ledger_losses_load(topics->runtime->ledger, &losses, &count, err)) {
        return false;
    }
    ok = count == 0 || outputs_refuse(topics, &losses[0], err);
    free(losses);
    return ok;
}
