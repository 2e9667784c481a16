/* A batch's input: exactly the records of its ranges.
 *
 * What can go wrong: retention has passed the next offset, or the log was truncated by an unclean
 * leader election. Both are judged here, by where the log begins and ends. */
#include "core/reader.h"

#include "base/log.h"
#include "base/mem.h"
#include "core/source_partition.h"
#include "core/topics_inputs.h"
#include "kafka/list_offsets.h"

#include <inttypes.h>
#include <stdlib.h>

bool reader_open(struct reader *reader, struct err *err)
{
    const struct definition *definition = topics_definition_in_force(reader->topics);

    reader->config = *reader->runtime->config;
    reader->config.isolation = definition->isolation;
    if (!source_new(&reader->config, CLIENT_INPUT, (uint32_t)reader->topics->inputs.count,
                    &reader->source, err)) {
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

    reader->slow = (struct slow){0};
    reader->readings = mem_array(batch->range_count, sizeof(*reader->readings));
    reader->count = batch->range_count;
    for (size_t i = 0; i < batch->range_count; i++) {
        struct range *range = &reader->readings[i].range;

        *range = batch->ranges[i];
        if (from[i] > range->from) {
            range->from = from[i];
            range->leader_epoch = epochs != NULL ? epochs[i] : -1;
        }
    }
    return source_begin(reader->source, &batch->definition, reader->readings, reader->count, err);
}

void reader_end(struct reader *reader)
{
    if (reader->slow.is_needed) {
        slow_end(reader);
    }
    free(reader->readings);
    reader->readings = NULL;
    reader->count = reader->silent_count = 0;
    reader->is_paused = false;
}

bool reader_step(struct reader *reader, bool idle, bool *consumers_ended_out, struct err *err)
{
    *consumers_ended_out = false;
    return (!reader->slow.is_needed && !source_has_replaced(reader->source)) ||
           slow_step(reader, idle, consumers_ended_out, err);
}

/* ---- a range that can't be read on ---- */

static bool note_lost(struct reader *reader, const struct source_partition *input, int64_t from,
                      int64_t until, struct err *err)
{
    struct runtime *runtime = reader->runtime;
    bool always = reader->active->plan.definition.on_data_loss == ON_DATA_LOSS_CONTINUE;

    if (reader->active->plan.is_staged) {
        return true; /* it was read before; the outbox tells whether it needs that */
    }
    log_warning("input '%s'[%d]: offsets %" PRId64 " to %" PRId64
                " are lost to retention; going on behind them (%s)",
                input->topic, (int)input->partition, from, until - 1,
                always ? "on.data.loss=continue" : "oncesink-recover accept-loss");
    return runtime_event(runtime, EVENT_GAP, reader->active->plan.number, err,
                         "input '%s'[%d]: offsets %" PRId64 " to %" PRId64 " lost to retention",
                         input->topic, (int)input->partition, from, until - 1);
}

/* Asks where the log begins and ends, and does what follows from that. */
static bool judge_trouble(struct reader *reader, struct source_reading *reading,
                          enum source_trouble trouble, struct err *err)
{
    const struct range *range = &reading->range;
    const char *topic = reading->partition->topic;
    struct listed_offset first = {.topic = topic, .partition = range->partition};
    struct listed_offset last = first;
    const struct ledger_input *input = topics_inputs_find(reader->topics, topic, range->partition);
    struct input_found found = {
        .position = reading->next,
        .diverged = trouble == SOURCE_TRUNCATED,
        .policy = reader->active->plan.is_staged ? ON_DATA_LOSS_CONTINUE
                                                 : reader->active->plan.definition.on_data_loss,
        .lost_until = input != NULL ? input->lost_until : 0,
    };
    int64_t goal;

    if (!runtime_list_offsets(reader->runtime, SIDE_INPUTS, OFFSET_LOG_START, &first, 1, err) ||
        !runtime_list_offsets(reader->runtime, SIDE_INPUTS, OFFSET_LOG_END, &last, 1, err)) {
        return false;
    }
    found.log_start = first.offset;
    found.log_end = last.offset;
    switch (verdict_on_input(&found)) {
    case INPUT_FINE: /* it was so a moment ago: read on from the same place */
        return source_skip(reader->source, reading, found.position, err);
    case INPUT_SKIP:
        goal = found.log_start < range->until ? found.log_start : range->until;
        return note_lost(reader, reading->partition, found.position, goal, err) &&
               source_skip(reader->source, reading, found.log_start, err);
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

bool reader_take(struct reader *reader, size_t range, rd_kafka_message_t **messages, size_t max,
                 size_t *count_out, bool *moved_out, struct err *err)
{
    struct source_reading *reading = &reader->readings[range];
    struct source_taken taken;

    if (!source_take(reader->source, reading, messages, max, &taken, err)) {
        return false;
    }
    *count_out = taken.count;
    *moved_out |= taken.count > 0 || reading->done || taken.trouble != SOURCE_FINE;
    reader->slow.is_needed |= reading->is_slow;
    if (taken.trouble != SOURCE_FINE) {
        return judge_trouble(reader, reading, taken.trouble, err);
    }
    return taken.empty_from < 0 || slow_note_empty(reader, reading, taken.empty_from, err);
}
