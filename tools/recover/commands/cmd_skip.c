/* oncesink-recover skip CONF --record TOPIC[PARTITION]:OFFSET --reason TEXT: a person gives up a
 * record on which the job stops. A row that the SQL has made for the database comes from no certain
 * record, so --row names it by its position in the staged batch.
 *
 * Only the decision is stored. The next start meets the record again, and then does with it what
 * on.bad.record=set-aside does with all such records (C1, the refused record). So nothing must be
 * known here of what was delivered, and a record that can be processed by then is.
 *
 * jump.c has --to, --to-time and --to-end. */
#include "recover/commands/jump.h"
#include "config/config_inputs.h"
#include "recover/survey/moved_inputs.h"
#include "recover/survey/shared_marks.h"

#include "base/advice.h"
#include "ledger/ledger_refused.h"
#include "ledger/ledger_edit.h"

#include <inttypes.h>
#include <string.h>

static const struct command_line_usage USAGE = {
    .doc = "Gives up one record on which the job stops: an output refuses it, the SQL fails on it, "
           "it doesn't fit the table, or the database refuses its row. The next start sends it to "
           "its dead-letter topic instead. FILE is the job's settings. The service must not run, "
           "unless several processes share it and fill a database.\n\n"
           "With --to, --to-time or --to-end, the job jumps over a backlog instead. It never reads "
           "those records, and keeps its tables. A shared job can't do that.\v"
           "Without --yes nothing is changed. Exit: 0 shown, or done; 64 the job isn't at this "
           "record, or has no such input or offset; 75 the service runs, no broker answers, or a "
           "transaction is open; 77 the job can't jump now, and why; 65, 78 ledger or settings "
           "can't be used.",
    .takes = TAKES_YES | TAKES_RECORD | TAKES_JUMP,
};

static bool refuse_topic(const struct survey *survey, struct err *err)
{
    const struct config *config = survey->config;
    const struct command_line_offset *record = &survey->line.record;
    bool is_error = false;

    for (size_t i = 0; config_stages_batches(config) && !is_error && i < config->input_topics.count;
         i++) {
        is_error = config_inputs_leads_to(config->error_topic, config->input_topics.items[i],
                                          record->topic);
    }
    if (!is_error || survey->ledger == NULL) {
        return err_set(err, ERR_USAGE, 0, "the job has never read %s[%d]", record->topic,
                       (int)record->partition);
    }
    return err_set(
        err, ERR_USAGE, 0,
        "the records in '%s' were set aside already. To put this record through the SQL again: %s",
        record->topic,
        advice_command("retry --record %s[%d]:%" PRId64, record->topic, (int)record->partition,
                       record->offset)
            .text);
}

static bool put_record(struct survey *survey, const void *arg, struct err *err)
{
    const struct ledger_record *record = arg;

    return ledger_skip_put(survey->ledger, record, survey->line.reason, survey_wall_ms(), err) &&
           ledger_event(survey->ledger, EVENT_OPERATOR, 0, survey_wall_ms(), err,
                        "%s[%d] offset %" PRId64 " is given up: %s", record->topic,
                        (int)record->partition, record->offset, survey->line.reason);
}

static bool put_row(struct survey *survey, const void *, struct err *err)
{
    const struct command_line *line = &survey->line;

    return ledger_refused_skip(survey->ledger, line->row_position, err) &&
           ledger_event(survey->ledger, EVENT_OPERATOR, line->row_batch, survey_wall_ms(), err,
                        "row %" PRId64 " of batch %" PRId64 " is given up: %s", line->row_position,
                        line->row_batch, line->reason);
}

static bool skip_row(struct survey *survey, struct err *err)
{
    const struct command_line *line = &survey->line;
    int64_t batch;
    int64_t rows;

    if (!ledger_refused_staged(survey->ledger, &batch, &rows, err)) {
        return false;
    }
    if (batch != line->row_batch || line->row_position >= rows) {
        return err_set(
            err, ERR_USAGE, 0,
            "the job has no row %" PRId64 " of batch %" PRId64
            " that it still must write to PostgreSQL, so --row is wrong or outdated. If a refused "
            "row stops the job, copy the skip command from the job's error message",
            line->row_position, line->row_batch);
    }
    answer_add(&survey->answer,
               "Row %" PRId64 " of batch %" PRId64 " is set aside if the database still "
               "refuses it. All other rows are written as before.",
               line->row_position, batch);
    return !line->yes || moved_inputs_write(survey, &(struct move){.put = put_row}, err);
}

/* The inputs have moved when a batch is staged. But the database may still refuse the row that
 * output.table has made of the record. */
static bool check_not_processed(const struct survey *survey, const struct ledger_record *given,
                                int64_t next_offset, struct err *err)
{
    bool is_staged = false;

    if (given->offset >= next_offset) {
        return true;
    }
    if (survey->ledger != NULL &&
        !ledger_refused_is_staged(survey->ledger, given, &is_staged, err)) {
        return false;
    }
    if (is_staged && survey->config->output_table != NULL) {
        return true;
    }
    return err_set(err, ERR_USAGE, 0,
                   "%s[%d] offset %" PRId64 " was processed; the job continues at offset %" PRId64
                   "%s",
                   given->topic, (int)given->partition, given->offset, next_offset,
                   is_staged ? ". If the database refuses a row of the SQL, the job's message has "
                               "the command, with --row"
                             : "");
}

/* Without a ledger, the decision goes to a shared job's database, also while the job runs. */
static bool skip_record(struct survey *survey, const struct ledger_record *record, struct err *err)
{
    const struct command_line *line = &survey->line;
    const struct shared_offset *row =
        shared_offsets_find(&survey->shared.offsets, record->topic, record->partition);
    int64_t at = ledger_inputs_find(&survey->inputs, record->topic, record->partition);

    if (at < 0 && row == NULL) {
        return refuse_topic(survey, err);
    }
    if (!check_not_processed(survey, record,
                             row != NULL ? row->next_offset : survey->inputs.items[at].next_offset,
                             err)) {
        return false;
    }
    answer_add(&survey->answer,
               "%s[%d] offset %" PRId64 " is set aside if it still can't be processed. "
               "All other records are processed as before.",
               record->topic, (int)record->partition, record->offset);
    return !line->yes ||
           (row != NULL ? database_admin_skip(survey->database_admin, record, line->reason, err)
                        : moved_inputs_write(
                              survey, &(struct move){.put = put_record, .arg = record}, err));
}

/* ---- a shared job without a ledger (G13, up to the bad record) ---- */

static bool is_skipped(const void *arg, const struct survey_partition *partition)
{
    const struct ledger_record *record = arg;

    return survey_is_read(NULL, partition) && partition->partition == record->partition &&
           strcmp(partition->topic, record->topic) == 0;
}

static bool on_next_record(void *arg, struct survey_partition *partition,
                           const rd_kafka_message_t *message, struct err *)
{
    *(int64_t *)arg = message->offset;
    partition->until = message->offset + 1;
    return true;
}

/* Only the record that the job reads next can be passed without others. */
static bool check_is_next(struct survey *survey, struct survey_partition *input,
                          const struct ledger_record *record, struct err *err)
{
    int64_t next = -1;

    if (!input->mark.ours || input->mark.text.hold == MARK_ALONE) {
        return err_set(
            err, ERR_DECISION, 0,
            "the record can't be skipped: consumer group '%s' has no offset for %s[%d] that this "
            "job has committed with group.share = true. To find the cause, run: %s",
            survey->config->group_id, record->topic, (int)record->partition,
            advice_command("mend").text);
    }
    if (input->is_other) {
        return err_set(err, ERR_DECISION, 0, "%s isn't the topic that the job has read: %s",
                       record->topic, advice_command("forget --input %s", record->topic).text);
    }
    if (!check_not_processed(survey, record, input->mark.offset, err) ||
        !survey_ask_span(survey, SIDE_INPUTS, OFFSET_LAST_STABLE, err)) {
        return false;
    }
    input->from = input->mark.offset;
    input->until = input->from < input->log[OFFSET_LOG_START] ? 0 : input->log[OFFSET_LAST_STABLE];
    return survey_read(survey, SIDE_INPUTS, CLIENT_INPUT, on_next_record, &next, err) &&
           (next == record->offset ||
            err_set(err, ERR_USAGE, 0,
                    "%s[%d] offset %" PRId64
                    " isn't the job's next record: the job continues at offset %" PRId64
                    ". Without a ledger, only the next record can be skipped. Start the job, and "
                    "run the command that it prints when it stops",
                    record->topic, (int)record->partition, record->offset, input->mark.offset));
}

static bool skip_in_group(struct survey *survey, const struct ledger_record *record,
                          struct err *err)
{
    struct survey_partition *input;

    if (!survey_ask_topics(survey, err)) {
        return false;
    }
    survey_keep(survey, SIDE_INPUTS, is_skipped, record);
    input = survey_find(survey, SIDE_INPUTS, record->topic, record->partition);
    if (input == NULL) {
        return err_set(err, ERR_USAGE, 0, "the job doesn't read %s[%d]", record->topic,
                       (int)record->partition);
    }
    if (!(survey->line.yes ? shared_marks_ask_at_rest(survey, err)
                           : survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err)) ||
        !check_is_next(survey, input, record, err)) {
        return false;
    }
    input->to = record->offset + 1;
    answer_add(&survey->answer,
               "%s[%d] offset %" PRId64 " is given up: group '%s' goes on after it. Without a "
               "ledger it gets no dead letter, and the reason isn't kept. For dead letters, set "
               "on.bad.record = set-aside instead.",
               record->topic, (int)record->partition, record->offset, survey->config->group_id);
    answer_count_add(&survey->answer.lost, 1);
    return !survey->line.yes ||
           moved_inputs_write(survey, &(struct move){.marks = MARKS_FREE}, err);
}

static bool run_skip(struct survey *survey, struct err *err)
{
    const struct ledger_record record = command_line_record(&survey->line.record);

    if (survey->line.record.topic[0] == '\0' && survey->line.row_batch == 0) {
        return jump_run(survey, err);
    }
    if (config_shares_database(survey->config)) {
        return survey->line.row_batch > 0
                   ? err_set(err, ERR_USAGE, 0,
                             "several processes share this job, so --row doesn't apply. If the job "
                             "stops at a row, its error message has the command, with --record")
                   : survey_ask_shared(survey, err) && skip_record(survey, &record, err);
    }
    if (survey->line.row_batch > 0) {
        return survey_open_ledger(survey, err) && skip_row(survey, err);
    }
    return survey_open_ledger_if_any(survey, err) &&
           (survey->ledger == NULL ? skip_in_group(survey, &record, err)
                                   : skip_record(survey, &record, err));
}

int cmd_skip(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, run_skip);
}
