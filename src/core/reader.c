/* A batch's input: exactly the records of its ranges.
 *
 * What can go wrong: a broker is silent (reader_retry.c), retention has passed the next offset, the
 * log was truncated by an unclean leader election. The last two are judged here, by where the log
 * begins and ends. */
#include "core/reader.h"

#include "base/log.h"
#include "base/mem.h"
#include "kafka/list_offsets.h"
#include "parts/slow/reader_retry.h"
#include "core/topics_inputs.h"

#include <inttypes.h>
#include <stdlib.h>

bool reader_open(struct reader *reader, struct err *err)
{
    const struct definition *definition = topics_definition_in_force(reader->topics);

    reader->config = *reader->runtime->config;
    reader->config.isolation = definition->isolation;
    if (!source_new(&reader->config, (uint32_t)reader->topics->inputs.count, &reader->source,
                    err)) {
        return false;
    }
    for (size_t i = 0; i < definition->input_count; i++) {
        source_expect(reader->source, definition->inputs[i].topic);
    }
    return true;
}

void reader_close(struct reader *reader)
{
    source_free(reader->source);
    reader->source = NULL;
}

bool reader_begin(struct reader *reader, const int64_t *from, const int32_t *epochs,
                  struct err *err)
{
    const struct batch *batch = &reader->active->plan;
    size_t count = 0;

    reader->parts = mem_array(batch->range_count, sizeof(*reader->parts));
    reader->range_of = mem_array(batch->range_count, sizeof(*reader->range_of));
    reader->done = mem_array(batch->range_count, sizeof(*reader->done));
    reader->epochs = mem_array(batch->range_count, sizeof(*reader->epochs));
    for (size_t i = 0; i < batch->range_count; i++) {
        struct range part = batch->ranges[i];

        if (from[i] > part.from) {
            part.from = from[i];
            part.leader_epoch = epochs != NULL ? epochs[i] : -1;
        }
        reader->epochs[i] = part.leader_epoch;
        if (part.from < part.until) {
            reader->parts[count] = part;
            reader->range_of[count++] = i;
        }
    }
    reader->part_count = count;
    reader_retry_begin(reader);
    return source_begin(reader->source, &batch->definition, reader->parts, count, err);
}

void reader_end(struct reader *reader)
{
    reader_retry_end(reader);
    free(reader->parts);
    free(reader->range_of);
    free(reader->done);
    free(reader->epochs);
    reader->parts = NULL;
    reader->range_of = NULL;
    reader->done = NULL;
    reader->epochs = NULL;
    reader->part_count = 0;
}

bool reader_range_is_done(const struct reader *reader, size_t range)
{
    for (size_t part = 0; part < reader->part_count; part++) {
        if (reader->range_of[part] == range) {
            return reader->done[part];
        }
    }
    return true;
}

/* ---- a part that can't be read on ---- */

static const char *topic_of(const struct reader *reader, size_t part)
{
    return reader->active->plan.definition.inputs[reader->parts[part].input].topic;
}

static bool note_lost(struct reader *reader, size_t part, int64_t from, int64_t until,
                      struct err *err)
{
    struct runtime *runtime = reader->runtime;
    const char *topic = topic_of(reader, part);
    int partition = (int)reader->parts[part].partition;
    bool always = reader->active->plan.definition.on_data_loss == ON_DATA_LOSS_CONTINUE;

    if (reader->active->plan.is_staged) {
        return true; /* it was read before; the outbox tells whether it needs that */
    }
    log_warning("input '%s'[%d]: offsets %" PRId64 " to %" PRId64
                " are lost to retention; going on behind them (%s)",
                topic, partition, from, until - 1,
                always ? "on.data.loss=continue" : "oncesink-recover accept-loss");
    return ledger_event(runtime->ledger, EVENT_GAP, reader->active->plan.number,
                        clock_wall_ms(&runtime->clock), err,
                        "input '%s'[%d]: offsets %" PRId64 " to %" PRId64 " lost to retention",
                        topic, partition, from, until - 1);
}

/* Asks where the log begins and ends, and does what follows from that. */
static bool judge_trouble(struct reader *reader, size_t part, const struct source_taken *taken,
                          struct err *err)
{
    const struct range *range = &reader->parts[part];
    const char *topic = topic_of(reader, part);
    struct listed_offset first = {.topic = topic, .partition = range->partition};
    struct listed_offset last = first;
    const struct ledger_input *input = topics_inputs_find(reader->topics, topic, range->partition);
    struct patience patience = loop_patience(&reader->runtime->loop, -1);
    struct input_found found = {
        .position = taken->position,
        .diverged = taken->trouble == SOURCE_TRUNCATED,
        .policy = reader->active->plan.is_staged ? ON_DATA_LOSS_CONTINUE
                                                 : reader->active->plan.definition.on_data_loss,
        .lost_until = input != NULL ? input->lost_until : 0,
    };
    int64_t goal;

    if (!list_offsets_get(reader->runtime->admin[SIDE_INPUTS], OFFSET_LOG_START, &first, 1,
                          &patience, err) ||
        !list_offsets_get(reader->runtime->admin[SIDE_INPUTS], OFFSET_LOG_END, &last, 1, &patience,
                          err)) {
        return false;
    }
    found.log_start = first.offset;
    found.log_end = last.offset;
    switch (verdict_on_input(&found)) {
    case INPUT_FINE: /* it was so a moment ago: read on from the same place */
        return source_skip(reader->source, part, found.position, err);
    case INPUT_SKIP:
        goal = found.log_start < range->until ? found.log_start : range->until;
        return note_lost(reader, part, found.position, goal, err) &&
               source_skip(reader->source, part, found.log_start, err);
    case INPUT_LOST:
        err_set(err, ERR_DECISION, 0,
                "input '%s'[%d]: offset %" PRId64 " is needed next, but the log begins at %" PRId64
                ": lost to retention. To go on without the lost records: oncesink-recover "
                "accept-loss %s; on.data.loss=continue always goes on",
                topic, (int)range->partition, found.position, found.log_start,
                config_path(reader->runtime->config));
        return err_about(err, topic);
    case INPUT_TRUNCATED:
        return topics_inputs_refuse_cut(reader->topics, topic, range->partition, found.position,
                                        found.log_end, err);
    }
    return false;
}

/* ---- taking ---- */

static bool note_compacted(struct reader *reader, size_t part, int64_t from, struct err *err)
{
    struct runtime *runtime = reader->runtime;

    return ledger_event(
        runtime->ledger, EVENT_GAP, reader->active->plan.number, clock_wall_ms(&runtime->clock),
        err, "input '%s'[%d]: nothing readable between %" PRId64 " and %" PRId64 " (compacted)",
        topic_of(reader, part), (int)reader->parts[part].partition, from,
        reader->parts[part].until);
}

bool reader_take(struct reader *reader, size_t part, rd_kafka_message_t **messages, size_t max,
                 size_t *count_out, bool *moved_out, struct err *err)
{
    struct source_taken taken;

    if (!source_take(reader->source, part, messages, max, &taken, err)) {
        return false;
    }
    reader_retry_asked(reader, part, &taken);
    *count_out = taken.count;
    if (taken.count > 0 || taken.done) {
        reader->epochs[reader->range_of[part]] = source_leader_epoch(reader->source, part);
        *moved_out = true;
    }
    if (taken.trouble != SOURCE_FINE) {
        *moved_out = true;
        return judge_trouble(reader, part, &taken, err);
    }
    reader->done[part] = taken.done;
    return !taken.done || !taken.stalled || note_compacted(reader, part, taken.position, err);
}
