#include "recover/commands/resolve_outputs.h"

#include "base/advice.h"
#include "base/mem.h"
#include "job/core/checkpoint.h"
#include "job/core/topics_outputs.h"
#include "protocol/verdicts.h"

#include <inttypes.h>
#include <stdlib.h>

size_t resolve_count_sources(const struct resolving *it)
{
    return it->survey->batch.is_staged ? 1 : it->survey->batch.range_count;
}

int64_t resolve_count_planned(const struct resolving *it)
{
    return it->survey->batch.is_staged ? (int64_t)it->outbox.count
                                       : batch_planned(&it->survey->batch);
}

/* ---- the outputs, as ledger and brokers know them ---- */

static bool refuse_outbox(const struct resolving *it, struct err *err)
{
    return err_set(err, ERR_LEDGER, 0,
                   "the ledger's copy of the output records of batch %" PRId64 " is damaged",
                   it->survey->batch.number);
}

bool resolve_load_outbox(struct resolving *it, struct err *err)
{
    void *blob = NULL;
    size_t size = 0;
    bool ok;

    if (!ledger_outbox_load(it->survey->ledger, &blob, &size, err)) {
        return false;
    }
    ok = outbox_unpack(blob, size, &it->survey->batch, &it->outbox);
    free(blob);
    return ok || refuse_outbox(it, err);
}

/* Does recovery stop there? */
static bool judge_output(const struct survey *survey, struct resolve_output *found,
                         const struct output *output, struct err *err)
{
    const struct survey_partition *partition = found->partition;
    const struct output_found seen = {
        .in_doubt = true,
        .exists = partition != NULL && partition->is_there,
        .other_id = partition != NULL && partition->is_other,
        .place = output->place,
        .next = output->place,
        .log_start = partition == NULL ? 0 : partition->log[OFFSET_LOG_START],
        .log_end = partition == NULL ? 0 : partition->log[OFFSET_LOG_END],
    };
    enum output_verdict verdict = verdict_on_output(&seen);

    found->cut = verdict == OUTPUT_LOG_START;
    if (verdict == OUTPUT_LOST) {
        return err_set(err, ERR_DECISION, 0,
                       "output '%s'[%d] has lost records that Kafka had acknowledged: first %s%s",
                       output->topic, (int)output->partition, advice_command("accept-loss").text,
                       survey->stages_batches ? "" : ", or replay");
    }
    if (verdict == OUTPUT_MISSING) {
        return err_set(err, ERR_DECISION, 0,
                       "output '%s'[%d] doesn't exist, and batch %" PRId64
                       " can't be finished without it. Create it, then try again: %s",
                       output->topic, (int)output->partition, survey->batch.number,
                       survey_advise_output(survey, output->topic, output->partition).text);
    }
    return true;
}

static bool is_reached(const void *arg, const struct survey_partition *partition)
{
    const struct outputs *outputs = arg;
    int64_t at = outputs_find(outputs, partition->topic, partition->partition);

    return at >= 0 && outputs->items[at].reached;
}

bool resolve_is_counted(const struct resolving *it, size_t index)
{
    const struct definition *definition = &it->survey->batch.definition;

    return definition->provenance == PROVENANCE_POSITIONS && it->outputs.items[index].reached &&
           definition_find_output(definition, it->outputs.items[index].topic) >= 0;
}

static int64_t first_to_read(const struct resolving *it, size_t index)
{
    int64_t start = it->found[index].partition->log[OFFSET_LOG_START];
    int64_t place = it->outputs.items[index].place;

    return place > start ? place : start;
}

static bool find_outputs(struct resolving *it, struct err *err)
{
    struct survey *survey = it->survey;

    outputs_arrange(&it->outputs, &survey->batch.definition);
    outputs_begin(&it->outputs, &survey->batch);
    it->found = mem_array(it->outputs.count, sizeof(*it->found));
    if (!outbox_find_outputs(&it->outbox, &it->outputs)) {
        return refuse_outbox(it, err);
    }
    /* R3, the settle wait: now all that the dead process had sent has arrived */
    survey_settle(survey);
    survey_keep(survey, SIDE_OUTPUTS, is_reached, &it->outputs);
    if (!survey_ask_span(survey, SIDE_OUTPUTS, OFFSET_LOG_END, err)) {
        return false;
    }
    for (size_t i = 0; i < it->outputs.count; i++) {
        struct output *output = &it->outputs.items[i];
        struct survey_partition *partition =
            survey_find(survey, SIDE_OUTPUTS, output->topic, output->partition);

        it->found[i].partition = partition;
        if (partition != NULL && partition->output != NULL) {
            output->place = partition->output->next_offset;
        }
        if (output->reached && !judge_output(survey, &it->found[i], output, err)) {
            return false;
        }
        it->found[i].is_compacted = partition != NULL && partition->info != NULL &&
                                    partition->info->compacted && !resolve_is_counted(it, i);
        if (partition != NULL && (it->found[i].cut || it->found[i].is_compacted)) {
            partition->from = first_to_read(it, i);
            partition->until = partition->log[OFFSET_LOG_END];
        }
    }
    return true;
}

/* ---- the records that are left where recovery stops ---- */

static bool on_left(void *arg, struct survey_partition *partition,
                    const rd_kafka_message_t *message, struct err *err)
{
    struct resolving *it = arg;
    const struct batch *batch = &it->survey->batch;
    size_t output = (size_t)outputs_find(&it->outputs, partition->topic, partition->partition);
    struct resolve_output *found = &it->found[output];
    struct provenance record;
    bool known = false;
    int64_t range;

    found->records++;
    found->ends_with_record = message->offset == partition->until - 1;
    if (!survey_is_ours(it->survey, message, &record)) {
        found->has_others = true;
        return true;
    }
    if (!ledger_knows_incarnation(it->survey->ledger, record.incarnation, &known, err)) {
        return false;
    }
    if (!known || record.batch > batch->number) {
        return err_set(
            err, ERR_DECISION, 0,
            "the output '%s'[%d] has a record at offset %" PRId64 " from batch %" PRId64
            ", but this ledger doesn't know that the record was sent. So this ledger is outdated, "
            "or another process has run the job with another ledger. First run: %s",
            partition->topic, (int)partition->partition, message->offset, record.batch,
            advice_command("reconcile").text);
    }
    range = batch->is_staged ? 0 : batch_find_range(batch, record.topic, record.partition);
    if (range >= 0 && record.batch == batch->number) {
        delivered_add(&it->seen, (size_t)range, output, record.offset, record.index);
    }
    return true;
}

/* ---- what follows from them ---- */

bool resolve_source_reaches(const struct resolving *it, size_t source, size_t output)
{
    const struct batch *batch = &it->survey->batch;
    const struct output *to = &it->outputs.items[output];

    return batch->is_staged
               ? to->reached
               : survey_reaches(&batch->definition,
                                batch->definition.inputs[batch->ranges[source].input].topic,
                                batch->ranges[source].partition, to->topic, to->partition);
}

struct delivered_entry resolve_conclude_source(const struct resolving *it, size_t source,
                                               size_t output, enum assumption assume)
{
    const struct batch *batch = &it->survey->batch;
    struct delivered_entry entry = *delivered_at(&it->delivered, source, output);
    const struct delivered_entry *seen = delivered_at(&it->seen, source, output);

    if (seen->offset > entry.offset) {
        entry.offset = seen->offset;
        entry.records += seen->records;
    }
    if ((seen->offset < 0 || it->found[output].is_compacted) && assume == ASSUME_DELIVERED) {
        entry.offset =
            (batch->is_staged ? (int64_t)it->outbox.count : batch->ranges[source].until) - 1;
    }
    entry.index = INT32_MAX;
    return entry;
}

/* How many records of the source the next start still sends to the output, if it is decided so;
 * with output.partitioner=key at most. */
static int64_t count_left(const struct resolving *it, size_t source, size_t output,
                          enum assumption assume)
{
    const struct batch *batch = &it->survey->batch;
    int64_t last = resolve_conclude_source(it, source, output, assume).offset;
    int64_t count = 0;

    if (!batch->is_staged) {
        const struct range *range = &batch->ranges[source];

        return range->until - (last >= range->from ? last + 1 : range->from);
    }
    for (size_t i = (size_t)(last + 1); i < it->outbox.count; i++) {
        count += it->outbox.items[i].output == output ? 1 : 0;
    }
    return count;
}

int64_t resolve_count_left(const struct resolving *it, size_t output, enum assumption assume)
{
    int64_t left = 0;

    for (size_t s = 0; s < resolve_count_sources(it); s++) {
        left += resolve_source_reaches(it, s, output) ? count_left(it, s, output, assume) : 0;
    }
    return left;
}

int64_t resolve_count_lacking(const struct resolving *it, size_t output)
{
    const struct resolve_output *found = &it->found[output];

    return found->partition->log[OFFSET_LOG_END] - it->outputs.items[output].place - found->records;
}

/* The partition has one source, and ends with its record: compaction keeps a log's last one. */
static bool is_last_record_proof(const struct resolving *it, const struct resolve_output *found)
{
    const struct survey *survey = it->survey;

    return !found->has_others && found->ends_with_record &&
           (survey->batch.is_staged ||
            topics_outputs_keep_apart(&survey->metadata, &survey->batch.definition,
                                      found->partition->topic));
}

bool resolve_read_outputs(struct resolving *it, struct err *err)
{
    if (!find_outputs(it, err)) {
        return false;
    }
    delivered_init(&it->delivered, resolve_count_sources(it), it->outputs.count);
    delivered_init(&it->seen, resolve_count_sources(it), it->outputs.count);
    checkpoint_load(&it->survey->batch, &it->outputs, &it->delivered);
    if (!survey_read(it->survey, SIDE_OUTPUTS, CLIENT_OUTPUT, on_left, it, err)) {
        return false;
    }
    for (size_t i = 0; i < it->outputs.count; i++) {
        struct resolve_output *found = &it->found[i];

        if (found->is_compacted) {
            int64_t offsets = found->partition->log[OFFSET_LOG_END] - first_to_read(it, i);

            found->is_compacted = found->records < offsets && !is_last_record_proof(it, found);
            found->cut |= found->is_compacted;
        }
        for (size_t s = 0; found->cut && s < resolve_count_sources(it); s++) {
            if (resolve_source_reaches(it, s, i)) {
                bool told =
                    count_left(it, s, i, ASSUME_MISSING) == count_left(it, s, i, ASSUME_DELIVERED);

                *(told ? &found->told : &found->untold) += 1;
            }
        }
    }
    return true;
}
