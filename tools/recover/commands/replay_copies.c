/* The copies that an output has inside a gap, and that aren't sent again.
 *
 * Another member's copy may be of a former topic with the input's name, and no header tells that.
 * So the last record of each of its batches is compared with the input. If compaction may have
 * deleted it there, the batch counts unless something shows that the offsets went back. */
#include "recover/commands/replay.h"

#include "base/hash.h"
#include "base/mem.h"

#include <stdlib.h>
#include <string.h>

static uint64_t hash_record(const rd_kafka_message_t *message)
{
    return hash_join(message->key == NULL ? 0 : hash_bytes(message->key, message->key_len),
                     message->payload == NULL ? 0 : hash_bytes(message->payload, message->len));
}

void replay_copies_add(struct replay_gap *gap, const struct provenance *record,
                       const rd_kafka_message_t *foreign)
{
    struct replay_copied *copied =
        gap->copied_count == 0 ? NULL : &gap->copied[gap->copied_count - 1];

    if (copied == NULL || copied->batch != record->batch || record->offset < copied->until ||
        strcmp(copied->incarnation, record->incarnation) != 0) {
        gap->copied = mem_grow(gap->copied, gap->copied_count + 1, sizeof(*gap->copied));
        copied = &gap->copied[gap->copied_count++];
        *copied = (struct replay_copied){.batch = record->batch, .from = record->offset};
        memcpy(copied->incarnation, record->incarnation, INCARNATION_SIZE);
    }
    copied->until = record->offset + 1;
    copied->is_sure = foreign == NULL;
    if (foreign != NULL) {
        rd_kafka_timestamp_type_t type;
        int64_t time_ms = rd_kafka_message_timestamp(foreign, &type);

        copied->last_hash = hash_record(foreign);
        copied->last_time_ms = type == RD_KAFKA_TIMESTAMP_CREATE_TIME ? time_ms : -1;
    }
    if (gap->copied_until < copied->until) {
        gap->copied_until = copied->until;
    }
}

void replay_copies_drop_newer(struct replay_gap *gap, int64_t offset)
{
    while (gap->copied_count > 0 && gap->copied[gap->copied_count - 1].until > offset) {
        gap->copied_count--;
    }
}

bool replay_copies_have(struct replay_gap *gap, int64_t offset)
{
    while (gap->copied_passed < gap->copied_count &&
           gap->copied[gap->copied_passed].until <= offset) {
        gap->copied_passed++;
    }
    return gap->copied_passed < gap->copied_count && gap->copied[gap->copied_passed].from <= offset;
}

/* ---- comparing them with the inputs ---- */

static int compare_from(const void *a, const void *b)
{
    const struct replay_copied *left = a;
    const struct replay_copied *right = b;

    return (left->from > right->from) - (left->from < right->from);
}

static int compare_until(const void *a, const void *b)
{
    const struct replay_copied *left = a;
    const struct replay_copied *right = b;

    return (left->until > right->until) - (left->until < right->until);
}

static void gap_keep_sorted(struct replay_gap *gap, size_t count,
                            int (*compare)(const void *, const void *))
{
    gap->copied_count = count;
    gap->copied_passed = 0;
    if (count > 0) {
        qsort(gap->copied, count, sizeof(*gap->copied), compare);
    }
}

/* Drops the copies outside the gap. The input's reading grows to the last records of the others. */
static void gap_choose(struct replay_gap *gap, struct survey_partition *input)
{
    size_t kept = 0;

    for (size_t i = 0; gap->from < gap->until && i < gap->copied_count; i++) {
        struct replay_copied copied = gap->copied[i];

        if (copied.until <= gap->from || copied.from >= gap->until) {
            continue;
        }
        gap->copied[kept++] = copied;
        if (!copied.is_sure && copied.until <= input->log[OFFSET_LOG_END]) {
            input->from = copied.until <= input->from ? copied.until - 1 : input->from;
            input->until = copied.until > input->until ? copied.until : input->until;
        }
    }
    gap->went_back |= gap->copied_until > input->log[OFFSET_LOG_END];
    gap_keep_sorted(gap, kept, compare_until);
}

/* A copy has its original's timestamp, if that has one. */
static bool ends_with(const struct replay_copied *copied, const rd_kafka_message_t *original)
{
    int64_t time_ms = rd_kafka_message_timestamp(original, NULL);

    return copied->last_hash == hash_record(original) &&
           (time_ms <= 0 || copied->last_time_ms < 0 || copied->last_time_ms == time_ms);
}

static bool on_original(void *arg, struct survey_partition *input,
                        const rd_kafka_message_t *message, struct err *)
{
    const struct replay *replay = arg;
    const struct survey_side *sides = replay->survey->partitions;

    for (size_t i = 0; i < sides[SIDE_OUTPUTS].count; i++) {
        struct replay_gap *gap = replay_gap(replay, (size_t)(input - sides[SIDE_INPUTS].items), i);

        while (gap->copied_passed < gap->copied_count &&
               gap->copied[gap->copied_passed].until <= message->offset + 1) {
            struct replay_copied *copied = &gap->copied[gap->copied_passed++];

            if (!copied->is_sure && copied->until == message->offset + 1) {
                copied->is_sure = ends_with(copied, message);
                gap->went_back |= !copied->is_sure;
            }
        }
    }
    return true;
}

/* Keeps or drops the batches whose last record the input doesn't have. */
static void judge_unsure(struct replay *replay, size_t index)
{
    struct survey *survey = replay->survey;
    const struct survey_partition *input = &survey->partitions[SIDE_INPUTS].items[index];
    size_t output_count = survey->partitions[SIDE_OUTPUTS].count;
    bool trusts = replay->beginnings[index].after_batch == 0 &&
                  (replay_is_compacted(input) || !replay_knows_policy(input));
    bool has_unsure = false;

    for (size_t o = 0; o < output_count; o++) {
        trusts &= !replay_gap(replay, index, o)->went_back;
    }
    for (size_t o = 0; o < output_count; o++) {
        struct replay_gap *gap = replay_gap(replay, index, o);
        size_t kept = 0;

        for (size_t i = 0; i < gap->copied_count; i++) {
            has_unsure |= !gap->copied[i].is_sure;
            if (gap->copied[i].is_sure || trusts) {
                gap->copied[kept++] = gap->copied[i];
            }
        }
        gap_keep_sorted(gap, kept, compare_from);
    }
    if (has_unsure) {
        answer_add(&survey->answer,
                   "%s[%d] doesn't have all records that other processes have copied from it. %s",
                   input->topic, (int)input->partition,
                   trusts ? "If that isn't compaction's doing, and the topic was recreated, "
                            "records will be missing: the offsets of those batches aren't sent."
                          : "Perhaps it was recreated, or truncated. The offsets of those "
                            "batches are sent again, which may duplicate records.");
        (trusts ? &survey->answer.lost : &survey->answer.duplicated)->is_unknown = true;
    }
}

bool replay_copies_check(struct replay *replay, struct err *err)
{
    struct survey *survey = replay->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    size_t output_count = survey->partitions[SIDE_OUTPUTS].count;

    for (size_t i = 0; i < inputs->count; i++) {
        struct survey_partition *input = &inputs->items[i];

        input->from = input->log[OFFSET_LOG_END];
        input->until = 0;
        for (size_t o = 0; o < output_count; o++) {
            gap_choose(replay_gap(replay, i, o), input);
        }
        input->from = input->until == 0 ? 0 : input->from;
    }
    if (!survey_read(survey, SIDE_INPUTS, CLIENT_INPUT_LOG, on_original, replay, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        judge_unsure(replay, i);
    }
    return true;
}
