/* oncesink-recover audit FILE: reads the outputs back, and proves by the records' headers that each
 * settled batch is there exactly once (protocol/audit.h). Works while the service runs, and changes
 * nothing.
 *
 *     settled batches loaded → outputs read to their ends → each batch judged
 *     If a record is missing: outputs read again → the first missing record named */
#include "recover/survey/survey.h"

#include "base/clock.h"
#include "base/mem.h"
#include "ledger/ledger_audit.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct command_line_usage USAGE = {
    .doc = "Reads the outputs back, and proves by the records' headers that each settled batch is "
           "there exactly once. FILE is the job's settings. The service may run.\v"
           "Names the first record that is missing, duplicated, or in the wrong place. Batches of "
           "which outputs have deleted records can't be told. A database must have the last batch "
           "that went there.\n\n"
           "Exit: 0 all is there; 2 something differs; 75 no broker answers; 77 nothing can be "
           "told; 64, 65, 78 command line, ledger or settings can't be used.",
    .takes = TAKES_BATCHES,
    .ledger = READS_LEDGER,
};

/* ---- a record that is missing: each offset of its batch has a bit, 1 = it was found ---- */

struct part {
    const struct ledger_audit_part *of;
    uint8_t *bits;
    int64_t found;
};

struct missing {
    struct ledger *ledger;
    int64_t batch;
    struct part *parts;
    size_t count;
};

static struct part *part_of(const struct missing *missing, const struct provenance *record)
{
    for (size_t i = 0; i < missing->count; i++) {
        const struct ledger_audit_part *of = missing->parts[i].of;

        if (of->partition == record->partition && record->offset >= of->from &&
            record->offset < of->until && strcmp(of->topic, record->topic) == 0) {
            return &missing->parts[i];
        }
    }
    return NULL;
}

static bool missing_note(struct missing *missing, const struct provenance *record, struct err *err)
{
    struct part *part = part_of(missing, record);
    struct audit_range range = {.batch = record->batch};
    size_t at;

    if (part == NULL || (record->batch != missing->batch && record->topic[0] != '\0' &&
                         !ledger_audit_range(missing->ledger, record, 0, &range, err))) {
        return part == NULL;
    }
    at = (size_t)(record->offset - part->of->from);
    if (range.batch == missing->batch && (part->bits[at / 8] >> at % 8 & 1) == 0) {
        part->bits[at / 8] |= (uint8_t)(1U << at % 8);
        part->found++;
    }
    return true;
}

static char *describe_missing(const struct missing *missing)
{
    for (size_t i = 0; i < missing->count; i++) {
        const struct part *part = &missing->parts[i];
        const struct ledger_audit_part *of = part->of;
        size_t at = 0;

        if (part->found >= of->records) {
            continue;
        }
        while ((part->bits[at / 8] >> at % 8 & 1) != 0) {
            at++;
        }
        if (of->topic[0] == '\0') {
            return mem_print("record %zu of batch %" PRId64 " isn't in the outputs", at,
                             missing->batch);
        }
        return of->records == of->until - of->from
                   ? mem_print(
                         "%s[%d] offset %" PRId64 " of batch %" PRId64 " isn't in the outputs",
                         of->topic, (int)of->partition, of->from + (int64_t)at, missing->batch)
                   : mem_print("%s[%d] offsets %" PRId64 " to %" PRId64 " of batch %" PRId64
                               " had %" PRId64 " records; %" PRId64 " are in the outputs",
                               of->topic, (int)of->partition, of->from, of->until - 1,
                               missing->batch, of->records, part->found);
    }
    return mem_print("batch %" PRId64 " has records in the outputs twice", missing->batch);
}

/* ---- the outputs' records, of several partitions side by side ---- */

enum { FIRST_STEP = 8000, WIDER = 8, PROBE = 1000, TELL_EVERY_MS = 5000, TELL_MASK = 1023 };

struct reading {
    struct survey *survey; /* with the outputs that have records of this ledger */
    int64_t first; /* records of earlier batches aren't needed; some are found nevertheless */

    /* Who gets the records of this ledger; the other one is NULL. */
    struct audit *audit;
    struct missing *missing;

    struct survey_partition *outputs; /* those that are being read */
    size_t count;
    int64_t highest[AUDIT_OUTPUTS_MAX]; /* of each one's probe: our highest batch; 0 = none */

    int64_t records; /* how many were looked at, also of others */
    int64_t told_ms;
};

static size_t output_number(const struct reading *reading, const struct survey_partition *output)
{
    return (size_t)(output - reading->survey->partitions[SIDE_OUTPUTS].items);
}

static void tell_progress(struct reading *reading, const struct survey_partition *output,
                          int64_t offset)
{
    const struct survey_side *outputs = &reading->survey->partitions[SIDE_OUTPUTS];
    int64_t now_ms = clock_monotonic_ms();

    if (now_ms - reading->told_ms >= TELL_EVERY_MS) {
        reading->told_ms = now_ms;
        fprintf(stderr, "%s[%d], partition %zu of %zu: at offset %s of %s\n", output->topic,
                (int)output->partition, output_number(reading, output) + 1, outputs->count,
                TEXT_NUMBER(offset), TEXT_NUMBER(output->log[OFFSET_LOG_END]));
    }
}

static bool on_record(void *arg, struct survey_partition *output, const rd_kafka_message_t *message,
                      struct err *err)
{
    struct reading *reading = arg;
    struct provenance provenance;

    if ((++reading->records & TELL_MASK) == 0) {
        tell_progress(reading, output, message->offset);
    }
    return !survey_is_ours(reading->survey, message, &provenance) ||
           (reading->audit != NULL
                ? audit_add(reading->audit, output_number(reading, output), output->topic,
                            output->partition, message->offset, &provenance, err)
                : missing_note(reading->missing, &provenance, err));
}

static bool on_probe(void *arg, struct survey_partition *output, const rd_kafka_message_t *message,
                     struct err *)
{
    struct reading *reading = arg;
    int64_t *highest = &reading->highest[output - reading->outputs];
    struct provenance provenance;

    if (survey_is_ours(reading->survey, message, &provenance) && provenance.batch > *highest) {
        *highest = provenance.batch;
    }
    return true;
}

/* Batches follow one another in an output. We look at some offsets, each eight times as far from
 * the log's end as the one before. Reading begins at the first offset found whose records are all
 * of batches before `first`. Copies that replay has sent of `first` may name the one before it.
 * Sets each output's `to`. */
static bool choose_starts(struct reading *reading, struct err *err)
{
    const int64_t needless = reading->first - 2; /* the last batch that may be left out */
    bool is_probing = true;

    for (size_t i = 0; i < reading->count; i++) {
        reading->outputs[i].to = -1;
    }
    for (int64_t step = FIRST_STEP; is_probing; step *= WIDER) {
        is_probing = false;
        for (size_t i = 0; i < reading->count; i++) {
            struct survey_partition *output = &reading->outputs[i];
            const int64_t probe = output->log[OFFSET_LOG_END] - step;

            if (output->to < 0 && (needless < 1 || probe <= output->log[OFFSET_LOG_START])) {
                output->to = output->log[OFFSET_LOG_START];
            }
            output->from = output->to < 0 ? probe : 0;
            output->until = output->to < 0 ? probe + PROBE : 0;
            reading->highest[i] = 0;
            is_probing |= output->to < 0;
        }
        if (!survey_read(reading->survey, SIDE_OUTPUTS, CLIENT_OUTPUT_COMMITTED, on_probe, reading,
                         err)) {
            return false;
        }
        for (size_t i = 0; i < reading->count; i++) {
            if (reading->highest[i] > 0 && reading->highest[i] <= needless) {
                reading->outputs[i].to = reading->outputs[i].log[OFFSET_LOG_END] - step;
            }
        }
    }
    return true;
}

static bool has_lost_next(const struct survey_partition *output)
{
    return output->from < output->until && output->from < output->log[OFFSET_LOG_START];
}

/* `err` has ended a reading, since retention has deleted an output's next records. */
static bool is_overtaken(struct reading *reading, const struct err *err)
{
    struct err trouble;
    bool is = false;

    if (err->kind == ERR_DECISION &&
        survey_ask_log(reading->survey, SIDE_OUTPUTS, OFFSET_LOG_START, &trouble)) {
        for (size_t i = 0; i < reading->count; i++) {
            is |= has_lost_next(&reading->outputs[i]);
        }
    }
    return is;
}

static void begin_output(struct reading *reading, struct survey_partition *output, int64_t from)
{
    /* Its first records, some of which may have been needed, are gone. */
    const bool is_cut = from == output->log[OFFSET_LOG_START] && from > 0;

    output->from = from;
    output->until = output->log[OFFSET_LOG_END];
    if (reading->audit != NULL) {
        audit_begin_output(reading->audit, output_number(reading, output), is_cut);
        if (output->info->compacted) {
            reading->audit->gone = INT64_MAX;
        }
    }
}

/* Retention may delete records that weren't read yet: goes on behind them. */
static bool read_side_by_side(struct reading *reading, struct err *err)
{
    struct survey_partition *outputs = reading->outputs;

    while (!choose_starts(reading, err)) {
        if (!is_overtaken(reading, err)) {
            return false;
        }
    }
    for (size_t i = 0; i < reading->count; i++) {
        begin_output(reading, &outputs[i], outputs[i].to);
    }
    while (!survey_read(reading->survey, SIDE_OUTPUTS, CLIENT_OUTPUT_COMMITTED, on_record, reading,
                        err)) {
        if (!is_overtaken(reading, err)) {
            return false;
        }
        for (size_t i = 0; i < reading->count; i++) {
            if (has_lost_next(&outputs[i])) {
                begin_output(reading, &outputs[i], outputs[i].log[OFFSET_LOG_START]);
            }
        }
    }
    return true;
}

/* Committed records only, up to where each log ends now. */
static bool read_outputs(struct reading *reading, struct err *err)
{
    const struct survey_side *outputs = &reading->survey->partitions[SIDE_OUTPUTS];
    bool ok = survey_ask_stable(reading->survey, err);

    reading->told_ms = clock_monotonic_ms();
    for (size_t i = 0; ok && i < outputs->count; i += reading->count) {
        reading->outputs = &outputs->items[i];
        reading->count =
            outputs->count - i < AUDIT_OUTPUTS_MAX ? outputs->count - i : AUDIT_OUTPUTS_MAX;
        ok = read_side_by_side(reading, err);
    }
    return ok;
}

/* Names a record that a settled batch should have in the outputs and hasn't. */
static bool find_missing(struct survey *survey, int64_t batch, char **words_out, struct err *err)
{
    struct missing missing = {.ledger = survey->ledger, .batch = batch};
    struct reading reading = {.survey = survey, .first = batch, .missing = &missing};
    struct ledger_audit_part *parts;
    bool ok;

    if (!ledger_audit_parts(survey->ledger, batch, &parts, &missing.count, err)) {
        return false;
    }
    missing.parts = mem_array(missing.count, sizeof(*missing.parts));
    for (size_t i = 0; i < missing.count; i++) {
        missing.parts[i] = (struct part){
            .of = &parts[i], .bits = mem_zero((size_t)(parts[i].until - parts[i].from) / 8 + 1)};
    }
    ok = read_outputs(&reading, err);
    if (ok) {
        *words_out = describe_missing(&missing);
    }
    for (size_t i = 0; i < missing.count; i++) {
        free(missing.parts[i].bits);
        free(parts[i].topic);
    }
    free(missing.parts);
    free(parts);
    return ok;
}

/* ---- all batches ---- */

struct result {
    int64_t there, records; /* batches that are there, and their records */
    int64_t untold, last_untold;
    int64_t different, first_different;
    char *difference;       /* owned; NULL = none */
    int64_t database_batch; /* −1 = the job has no database, or that differs */
    bool has_database;
    bool has_other_tables; /* as NOTE_OTHER_TABLES */
};

/* Partitions that don't exist, and those of another topic with the same name, have no records. */
static bool has_records(const void *, const struct survey_partition *partition)
{
    return partition->output != NULL && partition->is_there && !partition->is_other;
}

static bool find_batches(struct survey *survey, struct audit *audit, struct err *err)
{
    const struct command_line *line = &survey->line;
    struct reading reading = {.survey = survey, .audit = audit};

    if (!survey_read_ledger(survey, err) ||
        !ledger_audit_load(survey->ledger, line->from_batch, line->to_batch, audit, err)) {
        return false;
    }
    if (audit->count == 0) {
        return (line->from_batch == 1 && line->to_batch == INT64_MAX) ||
               err_set(err, ERR_USAGE, 0,
                       "the ledger has no settled batch in the range of --from-batch and "
                       "--to-batch, so there is nothing to audit. A batch is settled when all "
                       "outputs have received it. The job's last settled batch is %" PRId64,
                       ledger_identity(survey->ledger)->settled);
    }
    audit->find_range = ledger_audit_range;
    audit->arg = survey->ledger;
    reading.first = audit->first;
    if (!survey_ask_topics(survey, err)) {
        return false;
    }
    survey_keep(survey, SIDE_OUTPUTS, has_records, NULL);
    return read_outputs(&reading, err);
}

static bool judge_batches(struct survey *survey, const struct audit *audit, struct result *result,
                          struct err *err)
{
    for (size_t i = 0; i < audit->count; i++) {
        int64_t number = audit->first + (int64_t)i;

        switch (audit_judge(audit, i)) {
        case AUDIT_THERE:
            result->there++;
            result->records += audit->batches[i].records;
            break;
        case AUDIT_UNTOLD:
            result->untold++;
            result->last_untold = number;
            break;
        case AUDIT_DIFFERS:
            result->first_different = result->different++ == 0 ? number : result->first_different;
            break;
        }
    }
    if (result->different == 0) {
        return true;
    }
    if (audit->batches[result->first_different - audit->first].lacks_rows) {
        result->difference =
            mem_print("the rows of batch %" PRId64 " were given up with accept-loss",
                      result->first_different);
        return true;
    }
    if (audit->suspect[0] != '\0' &&
        audit_judge(audit, (size_t)(audit->suspect_batch - audit->first)) == AUDIT_DIFFERS) {
        result->difference = mem_text(audit->suspect);
        return true;
    }
    return find_missing(survey, result->first_different, &result->difference, err);
}

/* Each batch is there with the job's row or not at all. So the last one stands for all before it;
 * what others have done to the rows since isn't looked at. */
static bool judge_database(struct survey *survey, struct result *result, struct err *err)
{
    struct err why;

    if (!survey_ask_database(survey, true, err) || !survey_ask_sql(survey, err) ||
        !ledger_setting_is_noted(survey->ledger, NOTE_OTHER_TABLES, &result->has_other_tables,
                                 err)) {
        return false;
    }
    result->has_database = survey->database_admin != NULL;
    if (survey_check_database(survey, &why)) {
        result->database_batch = result->has_database ? survey->database.found.written.batch : -1;
    } else if (result->different++ == 0) {
        result->first_different = survey->database.found.written.batch + 1;
        result->difference = mem_text(why.text);
    }
    return true;
}

/* ---- the answer ---- */

static void print_result(const struct audit *audit, const struct result *result)
{
    if (audit->count == 0) {
        puts("the ledger has no settled batch to look for");
        return;
    }
    if (result->difference != NULL) {
        printf("%s\n", result->difference);
    }
    printf("batches %" PRId64 " to %" PRId64 ": %s there exactly once, with %s records%s\n",
           audit->first, audit->first + (int64_t)audit->count - 1,
           result->there == (int64_t)audit->count ? "all are" : TEXT_NUMBER(result->there),
           TEXT_NUMBER(result->records),
           result->has_database ? " (topics only; rows aren't read)" : "");
    if (result->different > 0) {
        printf("%s differ, the first is batch %" PRId64 "\n", TEXT_NUMBER(result->different),
               result->first_different);
    } else if (result->database_batch >= 0) {
        printf("the database has the rows up to batch %" PRId64 ", as the ledger says\n",
               result->database_batch);
    }
    if (result->has_other_tables) {
        puts("but output.table or output.database has changed on the way: the rows of some batches "
             "may be in other tables");
    }
    if (result->untold > 0) {
        printf("%s can't be told, the last is batch %" PRId64
               ": outputs don't have all their records any more, or the records have no headers\n",
               TEXT_NUMBER(result->untold), result->last_untold);
    }
    if (audit->behind > 0 && result->different == 0) {
        printf("%s records come after newer ones, as oncesink-recover replay leaves them\n",
               TEXT_NUMBER(audit->behind));
    }
}

/* What a person has skipped before, between or right after the batches. */
static void print_skipped(const struct survey *survey)
{
    const struct command_line *line = &survey->line;
    const char *comma = "";

    for (size_t i = 0; i < survey->skipped.count; i++) {
        const struct skipped_range *range = &survey->skipped.items[i];

        if (range->after_batch < line->from_batch - 1 || range->after_batch > line->to_batch) {
            continue;
        }
        if (line->json) {
            printf("%s{\"topic\":\"%s\",\"partition\":%d,\"from\":%" PRId64 ",\"until\":%" PRId64
                   ",\"after_batch\":%" PRId64 ",\"reason\":",
                   comma, range->topic, (int)range->partition, range->from, range->until,
                   range->after_batch);
            answer_print_json_text(stdout, range->reason);
            putchar('}');
            comma = ",";
        } else {
            printf("%s[%d] offsets %" PRId64 " to %" PRId64 " were skipped after batch %" PRId64
                   ": %s\n",
                   range->topic, (int)range->partition, range->from, range->until - 1,
                   range->after_batch, range->reason);
        }
    }
}

static void print_json_result(const struct survey *survey, const struct audit *audit,
                              const struct result *result)
{
    printf("{\"first_batch\":%" PRId64 ",\"batches\":%zu,\"there\":%" PRId64 ",\"records\":%" PRId64
           ",\"different\":%" PRId64 ",\"untold\":%" PRId64 ",\"behind\":%" PRId64
           ",\"difference\":",
           audit->first, audit->count, result->there, result->records, result->different,
           result->untold, audit->behind);
    answer_print_json_text(stdout, result->difference);
    if (result->database_batch >= 0) {
        printf(",\"database_batch\":%" PRId64, result->database_batch);
    }
    printf(",\"scope\":\"%s\",\"skipped\":[", survey->config->group_share ? "member" : "job");
    print_skipped(survey);
    puts("]}");
}

static bool audit_outputs(struct survey *survey, struct err *err)
{
    struct audit audit = {0};
    struct result result = {.database_batch = -1};
    bool ok = find_batches(survey, &audit, err) && judge_batches(survey, &audit, &result, err) &&
              judge_database(survey, &result, err) && survey_ask_skipped(survey, err);

    survey->answer.is_told = true;
    if (ok) {
        if (survey->line.json) {
            print_json_result(survey, &audit, &result);
        } else {
            print_result(&audit, &result);
            print_skipped(survey);
            if (survey->config->group_share) {
                puts("only this member's batches were checked: the audit can't tell whether "
                     "another member has sent the same input records");
            }
        }
        if (result.different > 0) {
            survey->answer.code = EXIT_NOT_SO;
        } else {
            survey->answer.code =
                audit.count > 0 && result.there == 0 ? err_exit_code(ERR_DECISION) : 0;
        }
    }
    free(result.difference);
    audit_deinit(&audit);
    return ok;
}

int cmd_audit(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, audit_outputs);
}
