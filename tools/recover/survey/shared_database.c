#include "recover/survey/shared_database.h"

#include "base/advice.h"
#include "recover/survey/old_rows.h"

#include <inttypes.h>
#include <string.h>

enum { REASONS_SHOWN = 10 };

/* ---- retry ---- */

struct wanting {
    struct survey *survey;
    int64_t records;
    int64_t reasons;
};

static void wanting_take(void *arg, const char *reason, int64_t count)
{
    struct wanting *wanting = arg;

    wanting->records += count;
    if (wanting->reasons++ < REASONS_SHOWN) {
        answer_add(&wanting->survey->answer, "%s: %s", TEXT_NUMBER(count), reason);
    }
}

static bool wanting_choose(struct wanting *wanting, bool want, struct err *err)
{
    const struct survey *survey = wanting->survey;

    if (survey->line.offset_count == 0) {
        return database_admin_choose(survey->database_admin, NULL, want, wanting_take, wanting,
                                     err);
    }
    for (size_t i = 0; i < survey->line.offset_count; i++) {
        const struct command_line_offset *given = &survey->line.offsets[i];
        const struct ledger_record which = command_line_record(given);
        int64_t before = wanting->records;

        if (!database_admin_choose(survey->database_admin, &which, want, wanting_take, wanting,
                                   err)) {
            return false;
        }
        if (!want && wanting->records == before) {
            return err_set(
                err, ERR_USAGE, 0,
                "oncesink_set_aside has no entry of '%s' at that position in the state 'kept'. "
                "Name a record by its input topic, partition and offset, as that table has them",
                given->topic);
        }
    }
    return true;
}

bool shared_retry(struct survey *survey, struct err *err)
{
    struct wanting wanting = {.survey = survey};

    if (survey->config->database == NULL) {
        return err_set(
            err, ERR_DECISION, 0,
            "retry doesn't work if several processes share a job that has no output.database: "
            "after a crash, the job could not determine whether the retry was committed. Let a "
            "separate job read the dead-letter topic. Or, if only this job reads the input topic, "
            "send the dead letters to the input topic again");
    }
    if (!survey_ask_shared(survey, err) ||
        (survey->shared.has_tables && !wanting_choose(&wanting, false, err))) {
        return false;
    }
    if (survey->line.yes && wanting.records > 0) { /* each given offset is known to have some now */
        answer_reset(&survey->answer);
        wanting = (struct wanting){.survey = survey};
        if (!wanting_choose(&wanting, true, err)) {
            return false;
        }
    }
    survey->answer.nothing = wanting.records == 0;
    survey->answer.next = "the job's processes do the rest, now or when they start";
    if (survey->answer.nothing) {
        answer_add(&survey->answer, "oncesink_set_aside has no entry that could be retried.");
    } else {
        answer_add(&survey->answer,
                   "The job retries %s of the entries of oncesink_set_aside, before it reads other "
                   "records. What fails again stays there.",
                   TEXT_NUMBER(wanting.records));
    }
    return true;
}

/* ---- forget ---- */

void shared_add_offset(struct shared_offsets *offsets, const struct survey_partition *partition,
                       int64_t offset)
{
    struct shared_offset row = {.topic = (char *)(uintptr_t)partition->topic,
                                .partition = partition->partition,
                                .next_offset = offset,
                                .first_unsent = -1};

    memcpy(row.topic_id, survey_topic_id(partition), strlen(survey_topic_id(partition)));
    (void)shared_offsets_put(offsets, &row);
}

/* Where brokers tell no topic id, the person's word counts. */
static bool rows_are_old(const struct survey *survey, const char *topic_id)
{
    const struct shared_offsets *rows = &survey->shared.offsets;
    bool are_old = false;

    for (size_t i = 0; i < rows->count; i++) {
        if (strcmp(rows->items[i].topic, survey->line.input) == 0) {
            are_old |= topic_id[0] == '\0' || strcmp(rows->items[i].topic_id, topic_id) != 0;
        }
    }
    return are_old;
}

bool shared_forget(struct survey *survey, struct shared_offsets *offsets, struct err *err)
{
    const struct survey_side *partitions = &survey->partitions[SIDE_INPUTS];
    const char *topic = survey->line.input;

    if (!survey_ask_shared(survey, err) || !survey_ask_topics_for(survey, ON_ANY_CLUSTER, err)) {
        return false;
    }
    survey_keep(survey, SIDE_INPUTS, survey_is_read, NULL);
    survey_keep(survey, SIDE_INPUTS, survey_is_of_topic, topic);
    if (!shared_offsets_have_topic(&survey->shared.offsets, topic)) {
        return err_set(err, ERR_USAGE, 0, "the job has never read a topic '%s'", topic);
    }
    if (partitions->count == 0) {
        return err_set(err, ERR_DECISION, 0,
                       "the topic '%s' isn't in input.topics, or doesn't exist on the brokers. Add "
                       "the topic to input.topics, or create the topic; then try again",
                       topic);
    }
    if (!rows_are_old(survey, survey_topic_id(&partitions->items[0]))) {
        return true;
    }
    if (!old_rows_check(survey, topic, err) ||
        !survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_START, err)) {
        return false;
    }
    for (size_t i = 0; i < partitions->count; i++) {
        shared_add_offset(offsets, &partitions->items[i],
                          partitions->items[i].log[OFFSET_LOG_START]);
    }
    return true;
}

/* ---- accept-loss ---- */

int64_t shared_next_offset(const struct survey *survey, const struct survey_partition *partition)
{
    const struct shared_offset *row =
        shared_offsets_find(&survey->shared.offsets, partition->topic, partition->partition);

    return row == NULL || shared_offset_is_of_other_topic(row, survey_topic_id(partition))
               ? -1
               : row->next_offset;
}

/* ---- reconcile ---- */

/* A member would stop at the partition (G6, the offset without a mark; M8, the first rows). */
static bool needs_person(const struct survey *survey, const struct survey_partition *partition)
{
    if (partition->mark.offset < 0) {
        return false;
    }
    if (!partition->mark.ours) {
        return true;
    }
    return !shared_offsets_have_topic(&survey->shared.offsets, partition->topic);
}

/* Where the database goes on if it stays as it is. */
static int64_t database_offset(const struct survey *survey,
                               const struct survey_partition *partition)
{
    const struct shared_offsets *rows = &survey->shared.offsets;
    const struct shared_offset *row =
        shared_offsets_find(rows, partition->topic, partition->partition);

    if (row != NULL) {
        return row->next_offset;
    }
    return shared_offsets_have_topic(rows, partition->topic) ? partition->log[OFFSET_LOG_START]
                                                             : partition->began;
}

static void reconcile_tell(struct survey *survey, const struct survey_partition *partition,
                           int64_t was, int64_t next)
{
    const char *effect = "";

    answer_count_add(&survey->answer.duplicated, was - next);
    answer_count_add(&survey->answer.lost, next - was);
    if (next < was) {
        effect = " The records between are written again.";
    } else if (next > was) {
        effect = " The records between are never written.";
    }
    answer_add(&survey->answer,
               "%s[%" PRId32 "]: the group's offset is %" PRId64 ", and the database's is %" PRId64
               ". The job goes on at %" PRId64 ".%s",
               partition->topic, partition->partition, partition->mark.offset, was, next, effect);
}

/* Sets the partition's `to`, and adds its row to `moved` if that changes. */
static void reconcile_partition(struct survey *survey, struct survey_partition *partition,
                                struct shared_offsets *moved)
{
    const struct shared_offset *old =
        shared_offsets_find(&survey->shared.offsets, partition->topic, partition->partition);
    int64_t was = database_offset(survey, partition);
    const struct shared_offset row = {
        .next_offset = survey->line.to_last_copied ? was : partition->mark.offset,
        .first_unsent = old == NULL ? -1 : old->first_unsent};

    reconcile_tell(survey, partition, was, row.next_offset);
    if (old == NULL || row.next_offset != was) {
        shared_add_offset(moved, partition, row.next_offset);
    }
    partition->to = shared_offset_claim(&row, -1);
}

static bool reconcile_check(const struct survey *survey, struct err *err)
{
    const struct survey_side *partitions = &survey->partitions[SIDE_INPUTS];
    const struct database_shared *state = &survey->shared;

    if (!state->job.is_shared && state->job.written.batch > 0) {
        return err_set(err, ERR_DECISION, 0, DATABASE_NOT_SHARED,
                       database_admin_name(survey->database_admin));
    }
    for (size_t i = 0; i < partitions->count; i++) {
        const struct survey_partition *partition = &partitions->items[i];
        const struct shared_offset *row =
            shared_offsets_find(&state->offsets, partition->topic, partition->partition);

        if (row != NULL && shared_offset_is_of_other_topic(row, survey_topic_id(partition))) {
            return err_set(
                err, ERR_DECISION, 0,
                "input '%s' was deleted and recreated. To read it from its beginning: %s",
                partition->topic, advice_command("forget --input %s", partition->topic).text);
        }
    }
    return true;
}

/* I6, another group's offsets: the command writes the job's first rows, and not all of them with
 * the offsets of the job's own group. */
static bool reconcile_begins_at_group(const struct survey *survey)
{
    const struct survey_side *partitions = &survey->partitions[SIDE_INPUTS];
    size_t offsets = 0;

    for (size_t i = 0; i < partitions->count; i++) {
        offsets += partitions->items[i].mark.offset >= 0;
    }
    return survey->config->start_group != NULL && survey->shared.offsets.count == 0 &&
           offsets > 0 && (survey->line.to_last_copied || offsets < partitions->count);
}

/* The database comes first. If we are killed before the marks are written, the same command does
 * the rest. */
bool shared_reconcile(struct survey *survey, size_t *count_out, struct err *err)
{
    const struct survey_side *partitions = &survey->partitions[SIDE_INPUTS];
    struct shared_offsets moved = {0};
    bool is_first;
    bool ok;

    if (!survey_ask_shared(survey, err) || !reconcile_check(survey, err) ||
        !survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_START, err) ||
        !survey_ask_first(survey, reconcile_begins_at_group(survey), err)) {
        return false;
    }
    for (size_t i = 0; i < partitions->count; i++) {
        if (needs_person(survey, &partitions->items[i])) {
            reconcile_partition(survey, &partitions->items[i], &moved);
            survey->answer.must_decide = true;
            ++*count_out;
        }
    }
    /* These are the job's first rows: a partition without one would begin at its oldest record. */
    is_first = reconcile_begins_at_group(survey);
    for (size_t i = 0; is_first && i < partitions->count; i++) {
        if (partitions->items[i].mark.offset < 0) {
            shared_add_offset(&moved, &partitions->items[i], partitions->items[i].began);
        }
    }
    ok = !survey->line.yes || moved.count == 0 ||
         database_admin_move(survey->database_admin, &moved, NULL, err);
    shared_offsets_deinit(&moved);
    return ok;
}
