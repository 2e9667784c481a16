/* Records that an output has lost, or may lose. */
#include "job/guards/lost.h"

#include "base/advice.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/core/topics_outputs.h"
#include "job/guards/clusters.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- what an output may lose ---- */

void lost_warn_of_compaction(const char *output)
{
    log_warning("output '%s' is compacted, and has records of several input partitions: compaction "
                "may remove records that the job must read back after a crash, and the job would "
                "then stop. Set the output's retention.ms to -1, and then turn its compaction off",
                output);
}

/* R8, an output that lost records: what an output may lose while a batch is in doubt. Relayed
 * records keep their timestamps, so that an output with a shorter retention than its input may
 * delete them minutes after they came. */
void lost_warn(const struct topics *topics)
{
    const struct definition *definition = &topics->definition;

    for (size_t i = 0; job_kind_of(definition)->pairs_topics && i < definition->input_count; i++) {
        const struct definition_input *input = &definition->inputs[i];
        const struct topic_info *from =
            topic_sides_find(&topics->metadata, SIDE_INPUTS, input->topic);
        const struct topic_info *to = topic_sides_find(&topics->metadata, SIDE_OUTPUTS,
                                                       definition->outputs[input->output].topic);

        if (to == NULL || !to->configured) {
            continue;
        }
        if (to->compacted && !topics_outputs_keep_apart(&topics->metadata, definition, to->topic)) {
            lost_warn_of_compaction(to->topic);
        }
        if (from != NULL && from->configured && to->retention_ms >= 0 &&
            (from->retention_ms < 0 || from->retention_ms > to->retention_ms)) {
            log_warning("output '%s' keeps records for %" PRId64
                        " ms, less than its input '%s' (%" PRId64
                        " ms, -1 = for ever): records with old timestamps may be deleted there "
                        "before the job reads them back after a crash, and the job would then "
                        "stop. Raise the output's retention.ms",
                        to->topic, to->retention_ms, from->topic, from->retention_ms);
        }
    }
}

/* ---- what an output has lost ---- */

static bool lost_tell(const struct topics *topics, const struct ledger_loss *loss, struct err *err)
{
    const struct config *config = topics->runtime->config;
    bool can_replay = !config_kind(config)->keeps_state && config->provenance == PROVENANCE_HEADERS;
    const char *cause = "truncated by an unclean leader election, or deleted and recreated";
    char now[64] = "was emptied";

    if (loss->is_aborted) {
        cause =
            "brokers have skipped their commit marker, KAFKA-20734, or a person has aborted them";
        snprintf(now, sizeof(now), "the last of them are aborted");
    } else if (loss->found_offset > 0) {
        snprintf(now, sizeof(now), "now goes on at %" PRId64, loss->found_offset);
    }
    return err_set(
        err, ERR_DECISION, 0,
        "output '%s'[%d] has lost records. The partition had records up to offset %" PRId64
        ", and %s (cause: %s). %s%s%sTo continue without the lost records: %s",
        loss->topic, (int)loss->partition, loss->known_offset - 1, now, cause,
        can_replay ? "To send again what the inputs still have: " : "",
        can_replay ? advice_command("replay --accept-loss").text : "", can_replay ? ". " : "",
        advice_command("accept-loss").text);
}

static bool lost_store(const struct topics *topics, const char *topic, struct ledger_loss *loss,
                       struct err *err)
{
    const struct runtime *runtime = topics->runtime;

    snprintf(loss->topic, sizeof(loss->topic), "%s", topic);
    return clusters_check_again(topics, SIDE_OUTPUTS, err) &&
           ledger_loss_put(runtime->ledger, loss, clock_wall_ms(&runtime->clock), err);
}

bool lost_refuse(const struct topics *topics, const struct output *output, int64_t found_offset,
                 struct err *err)
{
    struct ledger_loss loss = {
        .partition = output->partition,
        .known_offset = output->next,
        .found_offset = found_offset,
    };

    return lost_store(topics, output->topic, &loss, err) && lost_tell(topics, &loss, err);
}

bool lost_refuse_aborted(const struct topics *topics, const struct ledger_output *output,
                         struct err *err)
{
    struct ledger_loss loss = {
        .partition = output->partition,
        .known_offset = output->committed_offset,
        .found_offset = output->committed_offset - 1,
        .is_aborted = true,
    };

    return lost_store(topics, output->topic, &loss, err) && lost_tell(topics, &loss, err);
}

/* ---- partitions that are gone ---- */

static bool has_gone_on_with(const struct ledger_outputs *rows, const struct topic_info *topic)
{
    for (size_t i = 0; i < rows->count; i++) {
        if (rows->items[i].next_offset > 0 &&
            strcmp(rows->items[i].topic_id, topic->topic_id) == 0) {
            return true;
        }
    }
    return false;
}

bool lost_check_partitions(const struct topics *topics, const struct definition *definition,
                           const struct ledger_outputs *rows, struct err *err)
{
    for (size_t i = 0; i < rows->count; i++) {
        const struct ledger_output *row = &rows->items[i];
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_OUTPUTS, row->topic);
        const struct output gone = {
            .topic = row->topic, .partition = row->partition, .next = row->next_offset};

        if (info == NULL || row->partition < info->partitions || row->next_offset == 0 ||
            definition_find_output(definition, row->topic) < 0) {
            continue;
        }
        /* Only the id proves it: a broker may not know of added partitions yet. */
        if (info->topic_id[0] != '\0' && row->topic_id[0] != '\0' &&
            !has_gone_on_with(rows, info)) {
            return lost_refuse(topics, &gone, 0, err);
        }
    }
    return true;
}

/* ---- commits that only the mark knows ---- */

/* The plan has the id of the topic that the batch went to. The ledger's row has today's id once a
 * person has decided, or an earlier start has gone on with today's topic. */
static bool is_created_again(const struct topics *topics, const struct definition *plan,
                             const struct ledger_outputs *rows, const struct output *output)
{
    const struct topic_info *info =
        topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output->topic);
    int planned = definition_find_output(plan, output->topic);
    int64_t row = ledger_outputs_find(rows, output->topic, output->partition);

    if (!output->reached || output->next != 0 || info == NULL || planned < 0 || row < 0) {
        return false;
    }
    return info->topic_id[0] != '\0' && plan->outputs[planned].topic_id[0] != '\0' &&
           strcmp(info->topic_id, plan->outputs[planned].topic_id) != 0 &&
           strcmp(info->topic_id, rows->items[row].topic_id) != 0;
}

struct lost_outputs {
    const struct topics *topics;
    const struct output **items;
    size_t count;
};

static bool store_new_ids(void *arg, struct err *err)
{
    const struct lost_outputs *outputs = arg;
    bool ok = true;

    for (size_t i = 0; ok && i < outputs->count; i++) {
        ok = topics_outputs_store_one(outputs->topics, outputs->items[i], err);
    }
    return ok;
}

/* The marks prove that the batch has committed a record to the topic. */
static bool has_committed_to(const struct active_batch *active, const char *topic)
{
    const struct batch *batch = &active->plan;
    const struct definition *plan = &batch->definition;
    uint32_t output = (uint32_t)definition_find_output(plan, topic);
    int64_t records = 0;

    if (batch->is_staged) {
        const struct outbox *outbox = &active->outbox;
        int64_t until = delivered_committed_until(&active->delivered, 0, 0);

        for (int64_t i = 0; records == 0 && i < until; i++) {
            records += strcmp(outbox->topics[outbox->items[i].topic], topic) == 0;
        }
        return records > 0;
    }
    for (size_t r = 0; r < batch->range_count; r++) {
        if (plan->inputs[batch->ranges[r].input].output == output) {
            records += active_batch_records(active, r);
        }
    }
    /* A mark counts dead letters, too. */
    for (size_t i = 0; i < batch->set_aside_count; i++) {
        const struct set_aside_record *aside = &batch->set_aside[i];

        records -= plan->inputs[batch->ranges[aside->range].input].output == output &&
                   aside->offset < active_batch_missing_from(active, aside->range);
    }
    return records > 0;
}

static bool are_logs_empty(const struct listed_offset *ends, size_t count, const char *topic)
{
    for (size_t i = 0; i < count; i++) {
        if (ends[i].offset != 0 && strcmp(ends[i].topic, topic) == 0) {
            return false;
        }
    }
    return true;
}

/* A stored decision may have given the new id only to the rows that had records. Its replay may
 * have sent the batch's records to those partitions. */
static bool is_partly_decided(const struct topics *topics, const struct ledger_outputs *rows,
                              const char *topic)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_OUTPUTS, topic);

    for (size_t i = 0; info != NULL && i < rows->count; i++) {
        if (strcmp(rows->items[i].topic_id, info->topic_id) == 0) {
            return true;
        }
    }
    return false;
}

/* A plan may be older than the topic that its batch went to. So only empty logs prove a loss. */
static bool refuse_if_empty(const struct lost_outputs *outputs, const struct ledger_outputs *rows,
                            struct err *err)
{
    const struct active_batch *active = outputs->topics->active;
    struct listed_offset *ends = mem_array(outputs->count, sizeof(*ends));
    bool is_lost = false;
    bool ok = true;

    for (size_t i = 0; i < outputs->count; i++) {
        ends[i].topic = outputs->items[i]->topic;
        ends[i].partition = outputs->items[i]->partition;
    }
    if (!runtime_list_offsets(outputs->topics->runtime, SIDE_OUTPUTS, OFFSET_LOG_END, ends,
                              outputs->count, err)) {
        free(ends);
        return false;
    }
    for (size_t i = 0; i < outputs->count; i++) {
        struct output output = *outputs->items[i];
        bool is_first = i == 0 || strcmp(output.topic, outputs->items[i - 1]->topic) != 0;

        if (is_first) {
            is_lost = are_logs_empty(ends, outputs->count, output.topic) &&
                      has_committed_to(active, output.topic) &&
                      !is_partly_decided(outputs->topics, rows, output.topic);
        }
        if (is_lost) {
            output.next = 1; /* at least: nothing tells how many records it had */
            ok = lost_refuse(outputs->topics, &output, 0, err);
        } else if (is_first) {
            log_warning("output '%s' was recreated, and may have lost records of batch %" PRId64
                        ". When the job has continued, check the output: %s",
                        output.topic, active->plan.number, advice_command("audit").text);
        }
    }
    free(ends);
    return ok;
}

bool lost_check_in_doubt(const struct topics *topics, bool has_committed, struct err *err)
{
    const struct definition *plan = &topics->active->plan.definition;
    struct lost_outputs found = {.topics = topics};
    struct ledger_outputs rows;
    bool ok = true;

    if (!ledger_outputs_load(topics->runtime->ledger, &rows, err)) {
        return false;
    }
    found.items = mem_array(topics->outputs.count, sizeof(const struct output *));
    for (size_t i = 0; i < topics->outputs.count; i++) {
        if (is_created_again(topics, plan, &rows, &topics->outputs.items[i])) {
            found.items[found.count++] = &topics->outputs.items[i];
        }
    }
    if (found.count > 0) {
        ok = (!has_committed || refuse_if_empty(&found, &rows, err)) &&
             runtime_transaction(topics->runtime, store_new_ids, &found, err);
    }
    free(found.items);
    ledger_outputs_deinit(&rows);
    return ok;
}

/* ---- the decision ---- */

bool lost_check_decided(const struct topics *topics, struct err *err)
{
    struct ledger_loss *losses;
    size_t count;
    bool ok;

    if (!ledger_losses_load(topics->runtime->ledger, &losses, &count, err)) {
        return false;
    }
    ok = count == 0 || lost_tell(topics, &losses[0], err);
    free(losses);
    return ok;
}
