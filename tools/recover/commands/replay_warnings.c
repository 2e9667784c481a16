/* What replay can't make right, or can't know: it says so, and goes on. */
#include "recover/commands/replay.h"

#include "kafka/record_headers.h"
#include "kafka/route.h"
#include "ledger/ledger_retry.h"

#include <string.h>

static bool begins_topic(const struct survey_side *side, size_t index)
{
    return index == 0 || strcmp(side->items[index].topic, side->items[index - 1].topic) != 0;
}

/* Offsets that the job may have copied, before and after those that are looked through.
 * `has_followed`: other ledgers have worked for the job. */
static void warn_of_offsets(const struct replay *replay, size_t index, bool has_followed)
{
    struct survey *survey = replay->survey;
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    const struct survey_partition *input = &survey->partitions[SIDE_INPUTS].items[index];
    const struct ledger_beginning *began = &replay->beginnings[index];
    int64_t until = replay_settled_until(replay, index);
    bool has_none_left = false;

    for (size_t o = 0; o < outputs->count; o++) {
        has_none_left |=
            replay_reaches(replay, index, o) && replay_gap(replay, index, o)->last < began->offset;
    }
    if (began->after_batch != 0) {
        answer_add(&survey->answer,
                   "%s[%d] went back to a lower offset, as a topic that is recreated does. "
                   "What was copied before that isn't sent again. If it is still the same topic, "
                   "rewind --to sends that, with duplicates of what the outputs have.",
                   input->topic, (int)input->partition);
        survey->answer.lost.is_unknown = true;
    } else if (has_none_left && began->offset > input->log[OFFSET_LOG_START]) {
        answer_add(&survey->answer,
                   "%s[%d] begins at offset %s in this ledger. If the job has copied earlier "
                   "records, with another ledger, before this one was restored or after a rewind, "
                   "this call doesn't send them.",
                   input->topic, (int)input->partition, TEXT_NUMBER(began->offset));
    }
    /* The ledger may be younger than the job, whose earlier records the input may lack, too. */
    if (began->after_batch == 0 && has_none_left && has_followed) {
        answer_count_add(&survey->answer.lost, began->offset);
    }
    if (survey->config->group_share && input->mark.offset > until) {
        answer_add(&survey->answer,
                   "%s[%d] offsets %s to %s may still be missing: the group has passed them, but "
                   "this ledger hasn't. Repeat it with each ledger.",
                   input->topic, (int)input->partition, TEXT_NUMBER(until),
                   TEXT_NUMBER(input->mark.offset - 1));
        answer_count_add(&survey->answer.lost, input->mark.offset - until);
    }
}

/* A ledger that was a backup has missed the `forget`, and has no jump back that would tell. */
static bool warn_of_old_topic(const struct replay *replay, size_t index, struct err *err)
{
    struct survey *survey = replay->survey;
    const char *topic = survey->partitions[SIDE_INPUTS].items[index].topic;
    int64_t old_until = 0;

    if (!ledger_retry_old_until(survey->ledger, topic, &old_until, err)) {
        return false;
    }
    if (old_until > 0 && replay->beginnings[index].after_batch == 0) {
        answer_add(&survey->answer,
                   "%s was recreated. What was copied of the old topic isn't sent again, and "
                   "some records of the new one may be left out.",
                   topic);
        survey->answer.lost.is_unknown = true;
    }
    return true;
}

/* Records are sent by today's settings. The ledger knows the former ones. */
static bool warn_of_settings(const struct replay *replay, const char *input,
                             const struct survey_partition *output, struct err *err)
{
    struct survey *survey = replay->survey;
    const struct definition *today = &replay->definition;
    int at = definition_find_input(today, input);
    const struct definition_output *to = at < 0 ? NULL : &today->outputs[today->inputs[at].output];
    bool is = false;

    if (to == NULL || strcmp(to->topic, output->topic) != 0) {
        if (!ledger_was_copied_to(survey->ledger, input, output->topic, &is, err)) {
            return false;
        }
        if (is) {
            answer_add(&survey->answer,
                       "'%s' was once copied to '%s', but isn't now (input.topics, output.topic): "
                       "its records aren't sent again.",
                       input, output->topic);
            survey->answer.lost.is_unknown = true;
        }
        return true;
    }
    if (!ledger_was_copied_otherwise(survey->ledger, input, to, today->partitioner, &is, err)) {
        return false;
    }
    if (is) {
        answer_add(&survey->answer,
                   "'%s' was once copied with another output.topic, output.partitioner or number "
                   "of partitions. If the loss reaches back to that time, records may stay "
                   "missing, or be duplicated.",
                   input);
        survey->answer.lost.is_unknown = survey->answer.duplicated.is_unknown = true;
    }
    return true;
}

/* Input partitions are read side by side, not batch by batch. */
static void warn_of_order(const struct replay *replay)
{
    struct survey *survey = replay->survey;
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    bool is_told = false;

    for (size_t o = 0; o < outputs->count; o++) {
        size_t sources = 0;

        for (size_t i = 0; i < survey->partitions[SIDE_INPUTS].count; i++) {
            sources += replay_reaches(replay, i, o) ? 1 : 0;
        }
        is_told &= !begins_topic(outputs, o);
        if (sources > 1 && replay_is_compacted(&outputs->items[o]) && !is_told) {
            is_told = true;
            answer_add(&survey->answer,
                       "'%s' is compacted. If a key is in several input partitions, an older "
                       "value of it may win: only each partition's own order is kept.",
                       outputs->items[o].topic);
        }
    }
}

bool replay_may_duplicate(const struct replay *replay, const struct survey_partition *output,
                          const rd_kafka_message_t *message)
{
    const struct definition *today = &replay->definition;
    int at = definition_find_output(today, output->topic);
    struct provenance record;

    if (at < 0) {
        return false; /* nothing is sent there */
    }
    if (!record_headers_provenance(message, &record)) {
        return true;
    }
    return strcmp(record.job, replay->survey->job) == 0 &&
           definition_find_input(today, record.topic) >= 0 &&
           output->partition != route_partition(today->partitioner, record.partition, message->key,
                                                message->key_len, today->outputs[at].partitions);
}

/* A restored ledger doesn't know with which settings the new topic was filled. */
static void warn_of_duplicates(const struct replay *replay)
{
    const struct survey_side *outputs = &replay->survey->partitions[SIDE_OUTPUTS];
    bool is_told = false;

    for (size_t o = 0; replay->left > 0 && o < outputs->count; o++) {
        is_told &= !begins_topic(outputs, o);
        if (replay->may_duplicate[o] && !is_told) {
            is_told = true;
            answer_add(
                &replay->survey->answer,
                "'%s' has records without the job's header, or in other partitions than today's "
                "settings give. If the job has copied them, this call may duplicate them, "
                "and leave out others.",
                outputs->items[o].topic);
            replay->survey->answer.lost.is_unknown = true;
            replay->survey->answer.duplicated.is_unknown = true;
        }
    }
}

/* The input's lowest offset in the topic that begins with this output; INT64_MAX = none. */
static int64_t oldest_copy(const struct replay *replay, size_t input, size_t output)
{
    const struct survey_side *outputs = &replay->survey->partitions[SIDE_OUTPUTS];
    int64_t oldest = INT64_MAX;

    do {
        int64_t first = replay_gap(replay, input, output)->first;

        oldest = first < oldest ? first : oldest;
    } while (++output < outputs->count && !begins_topic(outputs, output));
    return oldest;
}

/* That topic was emptied. It has copies of an input again, but not of its first offset. */
static bool lacks_oldest(const struct replay *replay, size_t output)
{
    const struct survey *survey = replay->survey;
    const struct ledger_loss *loss = &replay->losses.items[output];

    if (loss->found_offset > 0 || loss->is_aborted) {
        return false;
    }
    for (size_t i = 0; i < survey->partitions[SIDE_INPUTS].count; i++) {
        const struct survey_partition *input = &survey->partitions[SIDE_INPUTS].items[i];
        int64_t from = ledger_skipped_pass(&survey->skipped, input->topic, input->partition,
                                           replay->beginnings[i].offset);
        int64_t oldest = oldest_copy(replay, i, output);

        if (from < oldest && oldest < INT64_MAX) {
            return true;
        }
    }
    return false;
}

/* The ledger has records in both the old topic and the new one: the job has missed the loss. */
static bool has_both_topics(const struct survey_partition *output)
{
    return output->is_other && losses_had_records(output) &&
           strcmp(output->output->topic_id, survey_topic_id(output)) == 0;
}

/* A gap begins after the newest copy. That misses records if the job has seen the loss late.
 * Nothing tells its copies from those of an interrupted call. */
static void warn_of_newer_copies(const struct replay *replay)
{
    const struct survey_side *outputs = &replay->survey->partitions[SIDE_OUTPUTS];
    bool is_told = false;

    for (size_t o = 0; o < outputs->count; o++) {
        is_told &= !begins_topic(outputs, o);
        if (!is_told && (has_both_topics(&outputs->items[o]) ||
                         (begins_topic(outputs, o) && lacks_oldest(replay, o)))) {
            is_told = true;
            answer_add(&replay->survey->answer,
                       "'%s' has copies from after its loss, and older records aren't sent. If "
                       "audit names some afterwards, rewind --to sends them, with duplicates.",
                       outputs->items[o].topic);
            replay->survey->answer.lost.is_unknown = true;
        }
    }
}

bool replay_warn(const struct replay *replay, struct err *err)
{
    const struct survey_side *inputs = &replay->survey->partitions[SIDE_INPUTS];
    const struct survey_side *outputs = &replay->survey->partitions[SIDE_OUTPUTS];
    int64_t followed_ms = 0;

    if (!ledger_followed_when(replay->survey->ledger, &followed_ms, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        for (size_t o = 0; begins_topic(inputs, i) && o < outputs->count; o++) {
            if (begins_topic(outputs, o) &&
                !warn_of_settings(replay, inputs->items[i].topic, &outputs->items[o], err)) {
                return false;
            }
        }
        if (begins_topic(inputs, i) && !warn_of_old_topic(replay, i, err)) {
            return false;
        }
        warn_of_offsets(replay, i, followed_ms > 0 || replay->survey->config->group_share);
    }
    warn_of_duplicates(replay);
    warn_of_newer_copies(replay);
    warn_of_order(replay);
    return true;
}
