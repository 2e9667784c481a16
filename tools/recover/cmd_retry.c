/* oncesink-recover retry CONF: records that the SQL has set aside go through it once more, for
 * example after the SQL was mended.
 *
 * Here they are only marked in the ledger. The next start puts them through the SQL before it reads
 * anything else (parts/stage/stage_retry.c).
 *
 * Older ones come back from their error topic, which is read from its beginning. Of each record the
 * ledger tells whether it went through the SQL again. So whoever calls the command again gets the
 * next ones.
 *
 * Rows that the database has refused are marked in the same way. They never come back from an error
 * topic, which has only a text for people: their records there name those that the ledger has.
 *
 * Release 0.3 advised to send the record of a refused row again. So its rows are retried only one
 * by one, by their offsets.
 *
 * A ledger that was rebuilt or restored may not know what was retried (D5, the state beside the
 * offsets). Such records are left out, unless a person says that their rows are missing. */
#include "recover/old_rows.h"
#include "recover/shared_database.h"

#include "base/advice.h"
#include "base/mem.h"
#include "config/config_inputs.h"
#include "kafka/record_headers.h"
#include "ledger/ledger_refused.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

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

enum { REASONS_SHOWN = 10, ERRORS_MAX = 10000 };

struct retrying {
    struct survey *survey;
    int64_t records; /* that the ledger has */
    int64_t rows;    /* the same, of refused rows; also those that an error topic names */
    struct ledger_left_out of_0_3;
    int64_t reasons;
    int64_t unsure_until; /* what the batches up to this one have set aside is left out; */
    int64_t unsure;       /* … so many records and rows, of the ledger and of error topics */
    bool *in_errors;      /* beside the offsets of the command line: an error topic has them */
    bool wants;           /* [txn] the ledger gets what is found there; else it is only counted */

    /* What the error topics have: */
    bool is_named;      /* the last of these has an offset */
    int64_t found;      /* at the last of these */
    int64_t wanted;     /* go through the SQL; ERRORS_MAX at most */
    bool is_full;       /* there are more */
    int64_t tried;      /* did that already, or will */
    int64_t read_again; /* the job reads them again by itself, or has */
    int64_t unnamed;    /* don't say which input record they are */
    int64_t rows_gone;  /* are rows that the ledger lacks */
    int64_t others;     /* weren't set aside by this job */
};

static struct ledger_record record_of(const struct command_line_offset *given)
{
    return (struct ledger_record){
        .topic = given->topic, .partition = given->partition, .offset = given->offset};
}

/* ---- what the ledger has ---- */

static void tell_reason(struct retrying *it, const char *reason, int64_t count)
{
    char number[NUMBER_SIZE];

    if (it->reasons++ < REASONS_SHOWN) {
        answer_add(&it->survey->answer, "%s: %s", text_number(count, number), reason);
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

static void take_count(void *arg, const char *reason, int64_t count)
{
    (void)reason;
    *(int64_t *)arg += count;
}

static int64_t count_told(const struct retrying *it)
{
    return it->records + it->rows + it->of_0_3.unfit + it->of_0_3.unnamed;
}

/* `which`: NULL = all. */
static bool count_kept(struct retrying *it, const struct ledger_record *which, struct err *err)
{
    struct ledger *ledger = it->survey->ledger;
    int64_t before = count_told(it);
    struct ledger_left_out all_of_0_3 = {0};
    int64_t all = 0;

    if (!ledger_retry_reasons(ledger, which, it->unsure_until, take_records, it, err) ||
        !ledger_refused_reasons(ledger, which, it->unsure_until, take_rows, it, &it->of_0_3, err) ||
        !ledger_retry_reasons(ledger, which, 0, take_count, &all, err) ||
        !ledger_refused_reasons(ledger, which, 0, take_count, &all, &all_of_0_3, err)) {
        return false;
    }
    it->unsure += all + all_of_0_3.unfit + all_of_0_3.unnamed - (count_told(it) - before);
    return true;
}

static bool want_kept(const struct retrying *it, const struct ledger_record *which, struct err *err)
{
    struct ledger *ledger = it->survey->ledger;

    return ledger_retry_want(ledger, which, it->unsure_until, err) &&
           ledger_refused_want(ledger, which, it->unsure_until, err);
}

static bool refuse_offset(const struct config *config, const struct command_line_offset *given,
                          struct err *err)
{
    char *errors;

    if (config->on_bad_record == ON_BAD_RECORD_KEEP) {
        return err_set(
            err, ERR_USAGE, 0,
            "the ledger's view set_aside_records has no record of '%s' there that could be retried",
            given->topic);
    }
    errors = config_topic_name(config->error_topic, given->topic);
    err_set(err, ERR_USAGE, 0,
            "the ledger has no record of '%s' there that was set aside and hasn't been put through "
            "the SQL again. If it is older than those that the ledger keeps, name its place in the "
            "dead-letter topic: %s",
            given->topic, advice_command("retry --record %s[PARTITION]:OFFSET", errors).text);
    free(errors);
    return false;
}

static bool look_in_ledger(struct retrying *it, struct err *err)
{
    const struct survey *survey = it->survey;

    if (!config_stages_batches(survey->config)) {
        return err_set(err, ERR_DECISION, 0,
                       "this job has no SQL. To send its input again from a record on: %s",
                       advice_command("rewind --to TOPIC[PARTITION]=OFFSET").text);
    }
    if (survey->line.assume != ASSUME_MISSING &&
        !ledger_retry_unsure_until(survey->ledger, &it->unsure_until, err)) {
        return false;
    }
    if (survey->line.offset_count == 0) {
        return count_kept(it, NULL, err);
    }
    for (size_t i = 0; i < survey->line.offset_count; i++) {
        const struct command_line_offset *given = &survey->line.offsets[i];
        const struct ledger_record which = record_of(given);
        int64_t before = count_told(it) + it->unsure;

        if (!count_kept(it, &which, err)) {
            return false;
        }
        it->in_errors[i] = count_told(it) + it->unsure == before;
        if (it->in_errors[i] && config_inputs_has(survey->config, given->topic)) {
            return refuse_offset(survey->config, given, err);
        }
    }
    return true;
}

/* ---- what an error topic has ---- */

static bool take_back(const struct retrying *it, const rd_kafka_message_t *message,
                      struct ledger_error_record *from, enum ledger_aside aside, struct err *err)
{
    struct ledger_record *record = &from->record;
    rd_kafka_timestamp_type_t type;
    size_t size = 0;
    bool ok;

    record->timestamp_ms = rd_kafka_message_timestamp(message, &type);
    if (aside == LEDGER_ASIDE_GONE && type == RD_KAFKA_TIMESTAMP_LOG_APPEND_TIME) {
        return err_set(
            err, ERR_DECISION, 0,
            "'%s' has message.timestamp.type=LogAppendTime, so its records have lost "
            "their own times, and the SQL would see wrong ones. Only those go through "
            "the SQL again that the ledger still has: leave --record out. Set CreateTime "
            "for records to come",
            from->error_topic);
    }
    if (!it->wants) {
        return true;
    }
    record->key = message->key;
    record->key_size = message->key == NULL ? -1 : (int64_t)message->key_len;
    record->value = message->payload;
    record->value_size = message->payload == NULL ? -1 : (int64_t)message->len;
    record->headers = record_headers_pack_input(message, &size);
    record->headers_size = record->headers == NULL ? -1 : (int64_t)size;
    ok = ledger_retry_take_back(it->survey->ledger, from, survey_wall_ms(), err);
    free((void *)(uintptr_t)record->headers);
    return ok;
}

/* The record names its offset in an input. */
static bool judge_record(struct retrying *it, const rd_kafka_message_t *message,
                         struct ledger_error_record *from, struct survey_partition *partition,
                         struct err *err)
{
    enum ledger_aside aside;

    if (!ledger_retry_find(it->survey->ledger, from, &aside, err)) {
        return false;
    }
    if (aside == LEDGER_ASIDE_TRIED) {
        it->tried++;
    } else if (aside == LEDGER_ASIDE_VOID) {
        it->read_again++;
    } else if (from->batch <= it->unsure_until) {
        it->unsure++;
    } else if (it->wanted == ERRORS_MAX) {
        it->is_full = true;
        partition->until = message->offset + 1; /* the others end at their next record */
    } else {
        it->wanted++;
        return take_back(it, message, from, aside, err);
    }
    return true;
}

/* As rows_json begins it. */
static bool is_row(const rd_kafka_message_t *message)
{
    static const char BEGINNING[] = "{\"table\":\"db.";

    return message->key == NULL && message->len > strlen(BEGINNING) &&
           memcmp(message->payload, BEGINNING, strlen(BEGINNING)) == 0;
}

static bool judge_row(struct retrying *it, const rd_kafka_message_t *message,
                      const struct provenance *provenance, struct err *err)
{
    const struct ledger_error_row from = {
        .batch = provenance->batch,
        .incarnation = provenance->incarnation,
        .position = provenance->offset,
        .value = {.at = message->payload, .size = (int64_t)message->len},
    };
    enum ledger_aside aside;
    bool is_of_0_3;

    if (!ledger_refused_find(it->survey->ledger, &from, &aside, err) ||
        !ledger_refused_is_of_0_3(it->survey->ledger, &from, &is_of_0_3, err)) {
        return false;
    }
    if (aside == LEDGER_ASIDE_TRIED) {
        it->tried++;
    } else if (aside == LEDGER_ASIDE_VOID) {
        it->read_again++;
    } else if (from.batch <= it->unsure_until) {
        it->unsure++;
    } else if (aside == LEDGER_ASIDE_GONE) {
        it->rows_gone++;
    } else if (is_of_0_3 && !it->is_named) {
        it->of_0_3.unnamed++;
    } else {
        it->rows++;
        return !it->wants || ledger_refused_want_one(it->survey->ledger, &from, err);
    }
    return true;
}

static bool on_error_record(void *arg, struct survey_partition *partition,
                            const rd_kafka_message_t *message, struct err *err)
{
    struct retrying *it = arg;
    struct provenance provenance;
    char *reason = NULL;
    bool ok = true;

    it->found++;
    if (!record_headers_input(message, &provenance, &reason) ||
        strcmp(provenance.job, it->survey->job) != 0) {
        it->others++;
    } else if (strncmp(provenance.ledger, ledger_identity(it->survey->ledger)->uuid,
                       PROVENANCE_LEDGER_SIZE - 1) != 0) {
        it->read_again++; /* a new ledger begins anew */
    } else if (provenance.topic[0] == '\0' && is_row(message)) {
        ok = judge_row(it, message, &provenance, err);
    } else if (provenance.topic[0] == '\0') {
        it->unnamed++;
    } else {
        struct ledger_error_record from = {.record = {.topic = provenance.topic,
                                                      .partition = provenance.partition,
                                                      .offset = provenance.offset},
                                           .batch = provenance.batch,
                                           .incarnation = provenance.incarnation,
                                           .reason = reason,
                                           .error_topic = partition->topic,
                                           .error_partition = partition->partition};

        ok = judge_record(it, message, &from, partition, err);
    }
    free(reason);
    return ok;
}

static bool is_asked(const void *arg, const struct survey_partition *partition)
{
    const struct survey *survey = arg;

    return strcmp(partition->topic, survey->also) == 0;
}

static bool choose_records(const struct command_line_offset *wanted,
                           struct survey_partition *partition, struct err *err)
{
    int64_t start = partition->log[OFFSET_LOG_START];
    int64_t end = partition->log[OFFSET_LOG_END];

    if (wanted->partition >= 0 && wanted->partition != partition->partition) {
        return true;
    }
    partition->from = wanted->offset < 0 ? start : wanted->offset;
    partition->until = wanted->offset < 0 ? end : wanted->offset + 1;
    return (partition->from >= start && partition->until <= end) ||
           err_set(err, ERR_USAGE, 0,
                   "%s[%d] has the offsets %" PRId64 " to %" PRId64 ", and not %" PRId64,
                   partition->topic, (int)partition->partition, start, end - 1, wanted->offset);
}

static bool read_error_topic(struct retrying *it, const struct command_line_offset *wanted,
                             struct err *err)
{
    struct survey *survey = it->survey;
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    int32_t partitions;
    bool ok;

    survey->also = wanted->topic;
    if (!survey_ask_topics(survey, err)) {
        return false;
    }
    partitions = survey_partitions(survey, SIDE_OUTPUTS, wanted->topic);
    if (partitions == 0 || partitions <= wanted->partition) {
        return err_set(
            err, ERR_USAGE, 0, "there is no %s '%s'%s",
            partitions == 0 ? "topic" : "such partition of", wanted->topic,
            partitions == 0 ? ", neither among the job's inputs nor as a dead-letter topic" : "");
    }
    survey_keep(survey, SIDE_OUTPUTS, is_asked, survey);
    ok = survey_ask_stable(survey, err);
    for (size_t i = 0; ok && i < outputs->count; i++) {
        ok = choose_records(wanted, &outputs->items[i], err);
    }
    it->found = 0;
    it->is_named = wanted->offset >= 0;
    return ok &&
           survey_read(survey, SIDE_OUTPUTS, CLIENT_OUTPUT_COMMITTED, on_error_record, it, err) &&
           (wanted->offset < 0 || it->found > 0 ||
            err_set(err, ERR_USAGE, 0, "%s[%d] has no record at offset %" PRId64, wanted->topic,
                    (int)wanted->partition, wanted->offset));
}

static bool look_in_errors(struct retrying *it, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < it->survey->line.offset_count; i++) {
        ok = !it->in_errors[i] || read_error_topic(it, &it->survey->line.offsets[i], err);
    }
    return ok;
}

/* ---- doing it ---- */

static bool put_wanted(struct retrying *it, struct err *err)
{
    const struct command_line *line = &it->survey->line;
    struct ledger *ledger = it->survey->ledger;
    bool ok = ledger_begin(ledger, err) && (line->offset_count > 0 || want_kept(it, NULL, err));

    for (size_t i = 0; ok && i < line->offset_count; i++) {
        const struct ledger_record which = record_of(&line->offsets[i]);

        ok = it->in_errors[i] || want_kept(it, &which, err);
    }
    it->wants = true;
    ok = ok && look_in_errors(it, err) &&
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
         "retried them. Look there. If a row is missing, name its record with --record, "
         "and add --assume missing"},
        {it->unnamed, "left out, as they don't say which input record they are: an earlier "
                      "version has written them. Those that the ledger still has go through "
                      "the SQL without --record"},
        {it->rows_gone, "left out, as they are refused rows that the ledger no longer has whole. "
                        "Insert them yourself: their error records have the values"},
        {it->of_0_3.unnamed,
         "left out, as release 0.3 has refused these rows, and somebody may have sent their "
         "records again. Look in the table. If a row is missing, name its record, or its place in "
         "the dead-letter topic: --record 'TOPIC[PARTITION]:OFFSET'"},
        {it->of_0_3.unfit,
         "left out, as an earlier version has refused these rows, and the job has read "
         "their records again since, or they had bytes that are no text"},
        {it->others, "left out, as this job hasn't set them aside"},
    };
    char number[NUMBER_SIZE];

    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        if (lines[i].records > 0) {
            answer_add(&it->survey->answer, "%s: %s", text_number(lines[i].records, number),
                       lines[i].what);
        }
    }
    if (it->is_full) {
        answer_add(&it->survey->answer,
                   "There are more. One call takes %s: call it again for the next ones.",
                   text_number(ERRORS_MAX, number));
    }
}

static void tell_retry(const struct retrying *it)
{
    struct survey *survey = it->survey;
    int64_t records = it->records + it->wanted;
    char number[NUMBER_SIZE];

    tell_errors(it);
    if (records > 0) {
        answer_add(&survey->answer,
                   "The next start puts %s record%s through the SQL, before it reads others.",
                   text_number(records, number), records == 1 ? "" : "s");
    }
    if (it->rows > 0) {
        answer_add(&survey->answer,
                   "The next start retries %s refused row%s, before it reads other records.",
                   text_number(it->rows, number), it->rows == 1 ? "" : "s");
    }
    survey->nothing = records + it->rows == 0;
    if (survey->nothing) {
        answer_add(&survey->answer,
                   survey->line.offset_count == 0 && count_told(it) + it->unsure == 0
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
         (survey->line.yes ? put_wanted(&it, err) : look_in_errors(&it, err));

    if (ok) {
        tell_retry(&it);
    }
    free(it.in_errors);
    return ok;
}

/* The job looks for later records only behind change events. Of others only a person can know, so
 * the answer says that before --yes. */
static bool retry_records(struct survey *survey, struct err *err)
{
    const struct config *config = survey->config;
    bool ok = config->group_share && config_stages_batches(config) ? shared_retry(survey, err)
                                                                   : retry_from_ledger(survey, err);

    if (ok && !survey->nothing && config->output_table != NULL &&
        config->table.key != TABLE_KEY_NONE) {
        answer_add(
            &survey->answer,
            "A table with a key may have had later records for these rows. For a change "
            "event the job looks in its partition first, and leaves it out if it is "
            "outdated. Any other record, or a row that is kept without its record, brings a "
            "deleted row back, unless the table marks deleted rows. Without "
            "kafka_offset and kafka_partition it may also replace a newer row, or lose "
            "against an older one of its millisecond. So it is with a row in which these "
            "columns are NULL, since they were added later. If that can happen, choose records "
            "with --record; for a copy of a database, repair is the safer command.");
        ok = old_rows_warn_of_retry(survey, err);
    }
    return ok;
}

int cmd_retry(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, retry_records);
}
