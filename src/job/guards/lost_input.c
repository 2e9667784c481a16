/* Records that an input has lost: retention has passed the next offset, or the log was
 * truncated. */
#include "job/guards/lost.h"

#include "base/advice.h"
#include "base/log.h"
#include "job/core/source_partition.h"
#include "job/core/topics_inputs.h"

#include <inttypes.h>

/* Names all of the loss, also what lies beyond the batch. */
static bool lost_note_input(struct reader *reader, const struct source_partition *input,
                            int64_t until, struct err *err)
{
    struct runtime *runtime = reader->runtime;
    bool always = reader->active->plan.definition.on_data_loss == ON_DATA_LOSS_CONTINUE;
    int64_t from = input->next > input->lost_until ? input->next : input->lost_until;

    if (from >= until) {
        return true; /* it was named before the partition was assigned again */
    }
    log_warning("input '%s'[%d]: offsets %" PRId64 " to %" PRId64
                " are lost to retention; going on after them (%s)",
                input->topic, (int)input->partition, from, until - 1,
                always ? "on.data.loss=continue" : "oncesink-recover accept-loss");
    return runtime_event(runtime, EVENT_GAP, reader->active->plan.number, err,
                         "input '%s'[%d]: offsets %" PRId64 " to %" PRId64 " lost to retention",
                         input->topic, (int)input->partition, from, until - 1);
}

/* If the brokers still tell the plan's id, it was the reader's metadata that were stale. */
static bool lost_judge_other_topic(struct reader *reader, struct source_reading *reading,
                                   struct err *err)
{
    const struct source_partition *input = reading->partition;
    const struct topic_info *info;

    (void)topics_inputs_await_ids(reader->topics, TOPIC_ANSWER_MS);
    info = topic_sides_find(&reader->topics->metadata, SIDE_INPUTS, input->topic);
    if (!topics_inputs_check_ids(reader->topics, err)) {
        return false;
    }
    if (info != NULL && info->topic_id[0] != '\0' && strcmp(info->topic_id, input->topic_id) != 0) {
        topics_inputs_refuse_other(input->topic, info->topic_id, input->topic_id, "batch", err);
        return err_about(err, input->topic);
    }
    return source_skip(reader->source, reading, reading->next, err);
}

bool lost_judge_input(struct reader *reader, struct source_reading *reading,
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
    enum input_verdict verdict;

    if (trouble == SOURCE_OTHER_TOPIC) {
        return lost_judge_other_topic(reader, reading, err);
    }
    if (!runtime_list_offsets(reader->runtime, SIDE_INPUTS, OFFSET_LOG_START, &first, 1, err) ||
        !runtime_list_offsets(reader->runtime, SIDE_INPUTS, OFFSET_LOG_END, &last, 1, err)) {
        return false;
    }
    found.log_start = first.offset;
    found.log_end = last.offset;
    verdict = verdict_on_input(&found);
    if (verdict != INPUT_FINE && reader->active->inherited_ms != 0 &&
        !reader->active->plan.is_staged) {
        /* R14, the new id: the job waits for that request, and comes here again. */
        return err_set(err, ERR_PRODUCER, RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE,
                       "input '%s'[%d] has lost records that the job needs. An earlier produce "
                       "request may still arrive late, and deliver these records to the output. So "
                       "the job waits, and then checks again",
                       topic, (int)range->partition);
    }
    switch (verdict) {
    case INPUT_FINE: /* it was so a moment ago: read on from the same place */
        return source_skip(reader->source, reading, found.position, err);
    case INPUT_SKIP:
        if (reader->active->plan.is_staged) {
            /* It was read before; the outbox tells whether it needs that. */
            return source_skip(reader->source, reading, found.log_start, err);
        }
        return lost_note_input(reader, reading->partition, found.log_start, err) &&
               source_accept_loss(reader->source, reading, found.log_start, err);
    case INPUT_LOST:
        err_set(err, ERR_DECISION, 0,
                "input '%s'[%d]: offset %" PRId64 " is needed next, but the log begins at %" PRId64
                ": lost to retention. To go on without the lost records: %s; on.data.loss=continue "
                "always goes on",
                topic, (int)range->partition, found.position, found.log_start,
                advice_command("accept-loss").text);
        return err_about(err, topic);
    case INPUT_TRUNCATED:
        return topics_inputs_refuse_cut(reader->topics, topic, range->partition, found.position,
                                        found.log_end, err);
    }
    return false;
}
