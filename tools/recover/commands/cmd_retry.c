/* oncesink-recover retry CONF: records that the SQL has set aside go through it once more, for
 * example after the SQL was mended.
 *
 * Here they are only marked in the ledger. The next start puts them through the SQL before it reads
 * anything else (job/stage/stage_retry.c).
 *
 * Older ones come back from their error topic, which is read from its beginning. Of each record the
 * ledger tells whether it went through the SQL again. So whoever calls the command again gets the
 * next ones.
 *
 * Rows that the database has refused are marked in the same way. They never come back from an error
 * topic, which has only a text for people: their records there name those that the ledger has.
 *
 * A ledger that was rebuilt or restored may not know what was retried (D5, the state beside the
 * offsets). Such records are left out, unless a person says that their rows are missing. So are the
 * records of a deleted topic, if their offsets could replace rows of the new one (old_rows.h). */
#include "recover/commands/retry_errors.h"
#include "recover/survey/old_rows.h"
#include "recover/survey/shared_database.h"

#include "base/advice.h"
#include "base/mem.h"
#include "config/config_inputs.h"

#include <inttypes.h>
#include <stdlib.h>

static const struct command_line_usage USAGE = {
    .doc = "Puts records that were set aside through today's SQL, each once: all that the ledger "
           "has, or those of --record, which also takes older ones from a dead-letter topic. What "
           "fails "
           "again is set aside again. The same goes for rows that the database has refused. FILE "
           "is the job's settings. The service must not run, unless several processes share it and "
           "fill a database.\v"
           "Without --yes nothing is changed. Exit: 0 shown, or done; 64 there is no such record; "
           "75 the service runs, or no broker answers; 77 the job has no SQL, or the dead-letter "
           "topic "
           "doesn't keep times; 65, 78 ledger or settings can't be used.",
    .takes = TAKES_YES | TAKES_RECORDS,
};

enum { REASONS_SHOWN = 10 };

/* ---- what the ledger has ---- */

static void tell_reason(struct retrying *it, const char *reason, int64_t count)
{
    if (it->reasons++ < REASONS_SHOWN) {
        answer_add(&it->survey->answer, "%s: %s", TEXT_NUMBER(count), reason);
    }
}

static void take_records(void *arg, const char *reason, int64_t records)
{
    ((struct retrying *)arg)->records += records;
    tell_reason(arg, reason, records);
}

static void take_rows(void *arg, const char *reason, int64_t rows)
{
    ((struct retrying *)arg)->rows += rows;
    tell_reason(arg, reason, rows);
}

static void take_count(void *arg, const char *, int64_t count)
{
    *(int64_t *)arg += count;
}

static int64_t count_told(const struct retrying *it)
{
    return it->records + it->rows + it->unfit;
}

static int64_t count_found(const struct retrying *it)
{
    return count_told(it) + it->unsure + it->old;
}

static int64_t left_out_until(const struct retrying *it, const struct ledger_record *which)
{
    int64_t old = retry_old_until(it, which->topic);

    return old > it->unsure_until ? old : it->unsure_until;
}

static bool count_after(const struct retrying *it, const struct ledger_record *which, int64_t batch,
                        int64_t *count_out, struct err *err)
{
    struct ledger *ledger = it->survey->ledger;

    *count_out = 0;
    return ledger_retry_reasons(ledger, which, batch, take_count, count_out, err) &&
           ledger_refused_reasons(ledger, which, batch, take_count, count_out, count_out, err);
}

static bool count_kept(struct retrying *it, const struct ledger_record *which, struct err *err)
{
    struct ledger *ledger = it->survey->ledger;
    const int64_t until = left_out_until(it, which);
    const int64_t before = count_told(it);
    int64_t all;
    int64_t of_today;

    if (!ledger_retry_reasons(ledger, which, until, take_records, it, err) ||
        !ledger_refused_reasons(ledger, which, until, take_rows, it, &it->unfit, err) ||
        !count_after(it, which, 0, &all, err) ||
        !count_after(it, which, retry_old_until(it, which->topic), &of_today, err)) {
        return false;
    }
    it->old += all - of_today;
    it->unsure += of_today - (count_told(it) - before);
    return true;
}

static bool want_kept(struct retrying *it, const struct ledger_record *which, struct err *err)
{
    struct ledger *ledger = it->survey->ledger;

    return ledger_retry_want(ledger, which, left_out_until(it, which), err) &&
           ledger_refused_want(ledger, which, left_out_until(it, which), err);
}

/* Calls `take` for all records: at once, or by topics if some of these have old ones. */
static bool take_all(struct retrying *it,
                     bool (*take)(struct retrying *it, const struct ledger_record *which,
                                  struct err *err),
                     struct err *err)
{
    const struct ledger_inputs *inputs = &it->survey->inputs;
    struct ledger_record which = {.partition = -1, .offset = -1};
    bool has_old = false;
    bool ok = true;

    for (size_t i = 0; i < inputs->count; i++) {
        has_old |= retry_old_until(it, inputs->items[i].topic) > 0;
    }
    if (!has_old) {
        return take(it, &which, err);
    }
    for (size_t i = 0; ok && i < inputs->count; i++) {
        which.topic = inputs->items[i].topic;
        ok = inputs->items[i].partition > 0 || take(it, &which, err);
    }
    return ok;
}

static bool refuse_offset(const struct config *config, const struct command_line_offset *given,
                          struct err *err)
{
    char *errors;

    if (config->on_bad_record == ON_BAD_RECORD_KEEP) {
        return err_set(
            err, ERR_USAGE, 0,
            "the job has set aside no record of '%s' that matches --record and can be retried. To "
            "list the records that are set aside, query the view set_aside_records in the ledger",
            given->topic);
    }
    errors = config_topic_name(config->error_topic, given->topic);
    err_set(err, ERR_USAGE, 0,
            "no record of '%s' at that position is set aside and awaits a retry. If the record is "
            "too old for the ledger to keep, give its partition and "
            "offset in the dead-letter topic: %s",
            given->topic, advice_command("retry --record %s[PARTITION]:OFFSET", errors).text);
    free(errors);
    return false;
}

static bool find_old_topics(struct retrying *it, struct err *err)
{
    struct survey *survey = it->survey;

    it->old_until = mem_array(survey->inputs.count, sizeof(*it->old_until));
    for (size_t i = 0; i < survey->inputs.count; i++) {
        const struct ledger_input *input = &survey->inputs.items[i];
        int64_t until = 0;

        if (input->partition == 0 &&
            !ledger_retry_old_until(survey->ledger, input->topic, &until, err)) {
            return false;
        }
        if (until == 0 || !old_rows_compare_offsets(survey, input->topic)) {
            continue;
        }
        if (survey->line.assume != ASSUME_MISSING) {
            it->old_until[i] = until;
            continue;
        }
        fprintf(stderr,
                "warning: '%s' was recreated, and its table compares kafka_offset. A record of "
                "the old topic may replace a row of the new one.\n",
                input->topic);
        survey->answer.lost.is_unknown = true;
    }
    return true;
}

static bool look_in_ledger(struct retrying *it, struct err *err)
{
    const struct survey *survey = it->survey;

    if (!config_stages_batches(survey->config)) {
        return err_set(
            err, ERR_DECISION, 0,
            "this job has no SQL. To send its input again, starting at a given record: %s",
            advice_command("rewind --to TOPIC[PARTITION]=OFFSET").text);
    }
    if (!find_old_topics(it, err) ||
        (survey->line.assume != ASSUME_MISSING &&
         !ledger_retry_unsure_until(survey->ledger, &it->unsure_until, err))) {
        return false;
    }
    if (survey->line.offset_count == 0) {
        return take_all(it, count_kept, err);
    }
    for (size_t i = 0; i < survey->line.offset_count; i++) {
        const struct command_line_offset *given = &survey->line.offsets[i];
        const struct ledger_record which = command_line_record(given);
        int64_t before = count_found(it);

        if (!count_kept(it, &which, err)) {
            return false;
        }
        it->in_errors[i] = count_found(it) == before;
        if (it->in_errors[i] && config_inputs_has(survey->config, given->topic)) {
            return refuse_offset(survey->config, given, err);
        }
    }
    return true;
}

/* ---- doing it ---- */

static bool put_wanted(struct retrying *it, struct err *err)
{
    const struct command_line *line = &it->survey->line;
    struct ledger *ledger = it->survey->ledger;
    bool ok = ledger_begin(ledger, err) && (line->offset_count > 0 || take_all(it, want_kept, err));

    for (size_t i = 0; ok && i < line->offset_count; i++) {
        const struct ledger_record which = command_line_record(&line->offsets[i]);

        ok = it->in_errors[i] || want_kept(it, &which, err);
    }
    it->wants = true;
    ok = ok && retry_look_in_errors(it, err) &&
         (it->records + it->wanted == 0 ||
          ledger_event(ledger, EVENT_OPERATOR, 0, survey_wall_ms(), err,
                       "%" PRId64 " records that were set aside shall go through the SQL again",
                       it->records + it->wanted)) &&
         (it->rows == 0 ||
          ledger_event(ledger, EVENT_OPERATOR, 0, survey_wall_ms(), err,
                       "%" PRId64 " rows that were refused shall be retried", it->rows));
    return ledger_finish(ledger, ok, err);
}

/* ---- telling ---- */

static void tell_errors(const struct retrying *it)
{
    const struct {
        int64_t records;
        const char *what;
    } lines[] = {
        {it->wanted, "from the dead-letter topic"},
        {it->tried, "left out, as they went through the SQL again, or the next start does it"},
        {it->read_again, "left out, as the job has started over since, or gone on with an older "
                         "ledger: it reads them again by itself"},
        {it->unsure,
         "left out, as the database may have their rows: a ledger that is lost may have "
         "retried them, or a person may have sent their records again. Look there. If a row is "
         "missing, name its record with --record, "
         "and add --assume missing"},
        {it->old, "left out, as their topic was recreated since. The table compares "
                  "kafka_offset, so they could replace rows of the new topic. Insert them "
                  "yourself. If no such row can have a record's key, name the record with "
                  "--record, and add --assume missing"},
        {it->unnamed, "left out, as they don't say which input record they are: an earlier "
                      "version has written them. Those that the ledger still has go through "
                      "the SQL without --record"},
        {it->rows_gone, "left out, as they are refused rows that the ledger no longer has whole. "
                        "Insert them yourself: their error records have the values"},
        {it->unfit, "left out, as an earlier version has refused these rows, and the job has read "
                    "their records again since, or they had bytes that are no text"},
        {it->others, "left out, as this job hasn't set them aside"},
    };

    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        if (lines[i].records > 0) {
            answer_add(&it->survey->answer, "%s: %s", TEXT_NUMBER(lines[i].records), lines[i].what);
        }
    }
    if (it->is_full) {
        answer_add(&it->survey->answer,
                   "There are more. One call takes %s: call it again for the next ones.",
                   TEXT_NUMBER(RETRY_ERRORS_MAX));
    }
}

static void tell_retry(const struct retrying *it)
{
    struct survey *survey = it->survey;
    int64_t records = it->records + it->wanted;

    tell_errors(it);
    if (records > 0) {
        answer_add(&survey->answer,
                   "The next start puts %s record%s through the SQL, before it reads others.",
                   TEXT_NUMBER(records), records == 1 ? "" : "s");
    }
    if (it->rows > 0) {
        answer_add(&survey->answer,
                   "The next start retries %s refused row%s, before it reads other records.",
                   TEXT_NUMBER(it->rows), it->rows == 1 ? "" : "s");
    }
    survey->answer.nothing = records + it->rows == 0;
    if (survey->answer.nothing) {
        answer_add(&survey->answer, survey->line.offset_count == 0 && count_found(it) == 0
                                        ? "The ledger has no record that was set aside."
                                        : "No record is left that could go through the SQL again.");
    }
}

static bool retry_from_ledger(struct survey *survey, struct err *err)
{
    struct retrying it = {.survey = survey};
    bool ok;

    it.in_errors = mem_array(survey->line.offset_count, sizeof(bool));
    ok = survey_open_ledger(survey, err) && look_in_ledger(&it, err) &&
         (survey->line.yes ? put_wanted(&it, err) : retry_look_in_errors(&it, err));

    if (ok) {
        tell_retry(&it);
    }
    free(it.in_errors);
    free(it.old_until);
    return ok;
}

/* The job can't look for the later records of a row without its record. Only a person can know
 * them, so the answer says that before --yes. */
static bool retry_records(struct survey *survey, struct err *err)
{
    const struct config *config = survey->config;
    bool ok = config->group_share && config_stages_batches(config) ? shared_retry(survey, err)
                                                                   : retry_from_ledger(survey, err);

    if (ok && !survey->answer.nothing && config->output_table != NULL &&
        config->table.key != TABLE_KEY_NONE) {
        answer_add(
            &survey->answer,
            "A table with a key may have had later records for these rows. The job looks in "
            "a record's partition first, and leaves it out if it is outdated. But a row that is "
            "kept without its record brings a deleted row back, unless the table marks deleted "
            "rows. Without "
            "kafka_offset and kafka_partition it may also replace a newer row, or lose "
            "against an older one of its millisecond. So it is with a row in which these "
            "columns are NULL, since they were added later. If that can happen, choose records "
            "with --record; for a copy of a database, repair is the safer command.");
    }
    return ok;
}

int cmd_retry(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, retry_records);
}
