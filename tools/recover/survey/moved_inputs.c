/* A record that was written after the last one that the job has read has a higher leader epoch. So
 * below the job's next offset, such records are others than the job has read. They end the log. */
#include "recover/survey/moved_inputs.h"

#include "base/advice.h"
#include "base/failpoint.h"
#include "base/mem.h"
#include "ledger/ledger_edit.h"
#include "recover/survey/shared_marks.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- what a person wants ---- */

bool moved_inputs_check_settled(const struct survey *survey, struct err *err)
{
    return !survey->in_doubt ||
           err_set(err, ERR_DECISION, 0,
                   "batch %" PRId64 " is in doubt (unfinished): start the service, let it finish "
                   "the batch, and stop the service; then try again. Finishing "
                   "delivers the batch's records, at most %" PRId64
                   ". If the service can't finish the batch: %s",
                   survey->batch.number, batch_planned(&survey->batch),
                   advice_command("mend").text);
}

static bool is_read(const void *, const struct survey_partition *partition)
{
    return partition->is_named && partition->input != NULL;
}

bool moved_inputs_keep_read(struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];

    survey_keep(survey, SIDE_INPUTS, is_read, NULL);
    for (size_t i = 0; i < inputs->count; i++) {
        if (!inputs->items[i].is_there || inputs->items[i].is_other) {
            return err_set(err, ERR_DECISION, 0, "%s isn't the topic that the job has read: %s",
                           inputs->items[i].topic,
                           advice_command("forget --input %s", inputs->items[i].topic).text);
        }
    }
    return true;
}

bool moved_inputs_choose(struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const bool has_time = survey->line.to_time_ms >= 0;

    if (has_time && !survey_ask_to_time(survey, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        struct survey_partition *partition = &inputs->items[i];

        partition->to = has_time ? partition->log[OFFSET_AT_TIME] : partition->input->next_offset;
    }
    for (size_t i = 0; i < survey->line.offset_count; i++) {
        const struct command_line_offset *wanted = &survey->line.offsets[i];
        struct survey_partition *partition =
            survey_find(survey, SIDE_INPUTS, wanted->topic, wanted->partition);

        if (partition == NULL) {
            return err_set(err, ERR_USAGE, 0, "the job doesn't read %s[%d]", wanted->topic,
                           (int)wanted->partition);
        }
        partition->to = wanted->offset;
    }
    return true;
}

/* ---- where a log was cut ---- */

struct cut_search {
    const struct survey_partition *partitions;
    bool *found_own; /* beside them: a record that the job has read */
};

static bool on_input(void *arg, struct survey_partition *partition,
                     const rd_kafka_message_t *message, struct err *)
{
    const struct cut_search *search = arg;

    if (rd_kafka_message_leader_epoch(message) <= partition->input->leader_epoch) {
        search->found_own[partition - search->partitions] = true;
    } else if (message->offset < partition->to) {
        partition->to = message->offset;
    }
    return true;
}

static bool is_cut_found(void *arg, const struct survey_partition *partition)
{
    const struct cut_search *search = arg;

    return partition->input->leader_epoch < 0 || search->found_own[partition - search->partitions];
}

bool moved_inputs_find_cut(struct survey *survey, struct err *err)
{
    struct survey_side *partitions = &survey->partitions[SIDE_INPUTS];
    struct cut_search search = {.partitions = partitions->items,
                                .found_own = mem_array(partitions->count, sizeof(bool))};
    bool ok = survey_ask_span(survey, SIDE_INPUTS, OFFSET_LOG_END, err);

    for (size_t i = 0; i < partitions->count; i++) {
        struct survey_partition *partition = &partitions->items[i];
        int64_t next = partition->input->next_offset;

        partition->from = partition->log[OFFSET_LOG_START];
        partition->to =
            partition->log[OFFSET_LOG_END] < next ? partition->log[OFFSET_LOG_END] : next;
        partition->until = partition->to;
    }
    ok = ok && survey_read_back(survey, SIDE_INPUTS, CLIENT_INPUT_LOG, on_input, is_cut_found,
                                &search, err);
    free(search.found_own);
    return ok;
}

/* ---- the batch in doubt ---- */

/* Nothing is left to deliver. */
static bool settle_batch(const struct survey *survey, const struct ledger_input *inputs,
                         struct err *err)
{
    const struct batch *batch = &survey->batch;
    int64_t *records = mem_array(batch->range_count, sizeof(*records));
    const struct ledger_settlement settlement = {
        .batch = batch->number,
        .ended_ms = batch->started_ms,
        .settled_wall_ms = survey_wall_ms(),
        .recovered = true,
        .inputs = inputs,
        .input_records = records,
        .input_count = batch->range_count,
    };
    bool ok = ledger_settle(survey->ledger, &settlement, err);

    free(records);
    return ok;
}

static bool drop_ranges(const struct survey *survey, struct err *err)
{
    const struct batch *batch = &survey->batch;
    struct ledger_input *gone = mem_array(batch->range_count, sizeof(*gone));
    size_t count = 0;
    bool ok = true;

    for (size_t i = 0; i < batch->range_count; i++) {
        const struct range *range = &batch->ranges[i];
        char *topic = batch->definition.inputs[range->input].topic;

        if (survey_find(survey, SIDE_INPUTS, topic, range->partition) != NULL) {
            gone[count++] = (struct ledger_input){.topic = topic,
                                                  .partition = range->partition,
                                                  .next_offset = range->until,
                                                  .leader_epoch = -1};
        }
    }
    if (count > 0 && count == batch->range_count) {
        ok = settle_batch(survey, gone, err);
    } else {
        /* The way back is a jump then, too, by which replay tells two topics apart. */
        for (size_t i = 0; ok && i < count; i++) {
            ok = ledger_forget_range(survey->ledger, gone[i].topic, gone[i].partition, err) &&
                 ledger_input_put(survey->ledger, &gone[i], err);
        }
    }
    free(gone);
    return ok;
}

/* Records that are read again are told from those of another topic that has the name now. */
bool moved_inputs_put(const struct survey *survey, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    bool ok = drop_ranges(survey, err);

    for (size_t i = 0; ok && i < inputs->count; i++) {
        const struct survey_partition *partition = &inputs->items[i];
        const struct ledger_input input = survey_input(partition);

        ok = partition->input != NULL && !partition->is_other &&
                     partition->to < partition->input->next_offset
                 ? ledger_input_move(survey->ledger, &input, err)
                 : ledger_input_put(survey->ledger, &input, err);
        if (ok && partition->is_other) {
            ok = ledger_input_put_began(survey->ledger, partition->topic, partition->partition,
                                        partition->to, err);
        }
        if (ok && !partition->is_there) {
            ok = ledger_input_retire(survey->ledger, partition->topic, partition->partition, err);
        }
    }
    return ok;
}

/* ---- writing ---- */

static bool move_marks(struct survey *survey, enum move_marks marks, struct err *err)
{
    if (marks == MARKS_KEPT || marks == MARKS_FREE) {
        return marks == MARKS_KEPT || shared_marks_write(survey, err);
    }
    struct mark_text mark = survey_mark(survey);

    mark.delivery = marks == MARKS_TRANSACTIONAL ? DELIVERY_TRANSACTIONAL : mark.delivery;
    return survey_write_marks(survey, &mark, err);
}

static bool move_database(const struct survey *survey, const struct move *move, struct err *err)
{
    const struct survey_side *partitions = &survey->partitions[SIDE_INPUTS];
    struct database_admin *admin = survey->database_admin;
    struct ledger_inputs inputs = {.count = partitions->count};
    bool ok;

    if (move->offsets.count > 0) {
        return database_admin_move(admin, &move->offsets, move->forgotten, err);
    }
    if (move->row == ROW_DELETED && admin != NULL) {
        return database_admin_forget_job(admin, err);
    }
    if (move->row != ROW_MOVED || survey->database.found.written.batch == 0) {
        return true;
    }
    inputs.items = mem_array(inputs.count, sizeof(*inputs.items));
    for (size_t i = 0; i < inputs.count; i++) {
        inputs.items[i] = *partitions->items[i].input;
        inputs.items[i].next_offset = partitions->items[i].to;
    }
    ok = database_admin_jump(admin, survey->ledger, &inputs, err);
    free(inputs.items);
    return ok;
}

bool moved_inputs_write(struct survey *survey, const struct move *move, struct err *err)
{
    bool ok;

    if (!move_marks(survey, move->marks, err)) {
        return false;
    }
    ok = failpoint("skip-after-marks", err) && move_database(survey, move, err);
    if (ok && move->put != NULL) {
        ok = ledger_begin(survey->ledger, err) && move->put(survey, move->arg, err) &&
             failpoint("skip-before-commit", err);
        ok = ledger_finish(survey->ledger, ok, err);
    }
    return ok ? failpoint("skip-after-commit", err)
              : err_wrap(err, "the command isn't finished, so repeat it before the job starts");
}
