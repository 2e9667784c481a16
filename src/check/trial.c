/* The sample is one batch, unless it has empty lines, is larger than batch.max.bytes, or is too
 * much for a run. The time of a batch is the latest timestamp so far, so that the same sample
 * always gives the same answer. */
#include "check/trial.h"

#include "base/buffer.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "ledger/ledger_scratch.h"
#include "job/database/database_columns.h"
#include "job/failover/ledger_topic.h"
#include "job/stage/bad_records.h"
#include "job/stage/pipeline.h"
#include "job/stage/table_check.h"
#include "job/serde/serde.h"
#include "sql/record_json.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    REGISTRY_MS = 5000, /* somebody waits for the answer */
    LINE_MIB_MAX = 256,
    SHRINK_FACTOR = 4,
};

static const struct patience PATIENCE = {.timeout_ms = REGISTRY_MS};

struct trial {
    const struct config *config;
    struct ledger *ledger;
    struct pipeline *pipeline;
    struct serde *serde;
    struct record_json *json;
    FILE *in;
    FILE *out;

    struct buffer line;
    int64_t line_number;
    int64_t timestamp_ms; /* of the last record */
    bool is_warned;       /* of unknown fields */
    int64_t read, sent, set_aside, rows_changed;

    struct batch batch; /* its ranges stay from batch to batch */
    struct records records;
    int64_t *lines; /* of the records */
    struct outbox outbox;
    struct batch_run run;
    char *default_topic;
};

/* ---- opening ---- */

static int compare_inputs(const void *a, const void *b)
{
    return strcmp(((const struct definition_input *)a)->topic,
                  ((const struct definition_input *)b)->topic);
}

static void define(const struct config *config, struct definition *definition_out)
{
    size_t count = config->input_topics.count;
    struct definition_input *inputs = mem_array(count, sizeof(*inputs));

    for (size_t i = 0; i < count; i++) {
        inputs[i] = (struct definition_input){
            .topic = mem_text(config->input_topics.items[i]),
            .output = DEFINITION_SQL,
            .error_topic = config_topic_name(config->error_topic, config->input_topics.items[i]),
        };
    }
    qsort(inputs, count, sizeof(*inputs), compare_inputs);
    *definition_out = (struct definition){
        .on_bad_record = config->on_bad_record, .inputs = inputs, .input_count = count};
}

static bool trial_open(struct trial *trial, const char *path, bool whole, struct err *err)
{
    const struct config *config = trial->config;

    return ledger_scratch_open(path, config->job_name, whole, &trial->ledger, err) &&
           pipeline_open(config, trial->ledger, 0, &trial->pipeline, err) &&
           (!whole || database_columns_learn(config, trial->pipeline, err)) &&
           serde_open(config, trial->ledger, NULL, whole ? &PATIENCE : NULL, &trial->serde, err);
}

static void trial_close(struct trial *trial)
{
    batch_run_drop_asides(&trial->run);
    outbox_deinit(&trial->outbox);
    records_deinit(&trial->records);
    batch_deinit(&trial->batch);
    serde_close(trial->serde);
    record_json_close(trial->json);
    pipeline_close(trial->pipeline);
    ledger_close(trial->ledger);
    free(trial->default_topic);
    free(trial->lines);
    buffer_deinit(&trial->line);
}

bool trial_check(const struct config *config, const char *path, FILE *out, bool *sends_rows_out,
                 struct err *err)
{
    struct trial trial = {.config = config};
    bool ok;

    *sends_rows_out = false;
    if (!config_stages_batches(config)) {
        return true;
    }
    ok =
        trial_open(&trial, path, false, err) && ledger_scratch_print_events(trial.ledger, out, err);
    *sends_rows_out = ok && pipeline_sends(trial.pipeline);
    trial_close(&trial);
    return ok;
}

/* ---- the sample ---- */

static bool refuse_line(const struct trial *trial, struct err *err, const char *why)
{
    char words[ERR_TEXT_MAX];

    snprintf(words, sizeof(words), "%s", why); /* `why` may be err's own text */
    return err_set(err, ERR_FAILED, 0, "standard input, line %" PRId64 ": %s", trial->line_number,
                   words);
}

/* The partition's range, which is added if it isn't there. */
static size_t range_of(struct trial *trial, uint32_t input, int32_t partition)
{
    struct batch *batch = &trial->batch;
    size_t at = 0;

    while (at < batch->range_count &&
           (batch->ranges[at].input < input ||
            (batch->ranges[at].input == input && batch->ranges[at].partition < partition))) {
        at++;
    }
    if (at < batch->range_count && batch->ranges[at].input == input &&
        batch->ranges[at].partition == partition) {
        return at;
    }
    batch->ranges = mem_grow(batch->ranges, batch->range_count + 1, sizeof(*batch->ranges));
    memmove(&batch->ranges[at + 1], &batch->ranges[at],
            (batch->range_count - at) * sizeof(*batch->ranges));
    batch->ranges[at] = (struct range){.input = input, .partition = partition};
    batch->range_count++;
    for (size_t i = 0; i < trial->records.count; i++) {
        trial->records.items[i].range += trial->records.items[i].range >= at;
    }
    return at;
}

/* Once: mostly all lines have the same fields. */
static void warn_of_fields(struct trial *trial, const struct record_line *line)
{
    if (line->unknown[0] != '\0' && !trial->is_warned) {
        trial->is_warned = true;
        log_warning("standard input, line %" PRId64
                    ": these unknown fields are ignored: %s. The known fields of a record are "
                    "topic, partition, offset, ts (the timestamp in ms), headers, key and payload",
                    trial->line_number, line->unknown);
    }
}

/* What the line leaves out: the first input topic, partition 0, the next offset, the time of the
 * record before. */
static bool add_record(struct trial *trial, const struct record_line *line, struct err *err)
{
    const char *topic = line->topic != NULL ? line->topic : trial->config->input_topics.items[0];
    int64_t partition = line->partition < 0 ? 0 : line->partition;
    int input = definition_find_input(&trial->batch.definition, topic);
    struct input_record record = {
        .key = line->key, .value = line->value, .headers = line->headers, .offset = line->offset};
    struct range *range;

    if (input < 0) {
        return refuse_line(trial, err, "its `topic` isn't in input.topics");
    }
    if (partition >= PARTITIONS_MAX) {
        return refuse_line(trial, err, "its `partition` is too large");
    }
    record.range = (uint32_t)range_of(trial, (uint32_t)input, (int32_t)partition);
    range = &trial->batch.ranges[record.range];
    if (line->offset < 0) {
        record.offset = range->until;
    }
    if (record.offset < range->until) {
        return refuse_line(trial, err, "offsets must ascend in each partition");
    }
    range->until = record.offset + 1;
    if (line->timestamp_ms >= 0) {
        trial->timestamp_ms = line->timestamp_ms;
    }
    record.timestamp_ms = line->is_timeless ? -1 : trial->timestamp_ms;
    if (trial->run.time_ms < record.timestamp_ms) {
        trial->run.time_ms = record.timestamp_ms;
    }
    records_add(&trial->records, &record);
    trial->lines = mem_grow(trial->lines, trial->records.count, sizeof(*trial->lines));
    trial->lines[trial->records.count - 1] = trial->line_number;
    if (line->is_json) {
        serde_give_types(trial->serde, &trial->records, trial->records.count - 1);
        return true;
    }
    return serde_read(trial->serde, &trial->records, trial->records.count - 1, topic, &PATIENCE,
                      err);
}

/* The lines as records_sort puts the records. */
static void sort_lines(struct trial *trial)
{
    const struct records *records = &trial->records;
    size_t *next = mem_array(trial->batch.range_count + 1, sizeof(*next)); /* of each range */
    int64_t *sorted = mem_array(records->count, sizeof(*sorted));

    for (size_t i = 0; i < records->count; i++) {
        next[records->items[i].range + 1]++;
    }
    for (size_t range = 0; range < trial->batch.range_count; range++) {
        next[range + 1] += next[range];
    }
    for (size_t i = 0; i < records->count; i++) {
        sorted[next[records->items[i].range]++] = trial->lines[i];
    }
    free(next);
    free(trial->lines);
    trial->lines = sorted;
}

/* As getline, but it ends behind LINE_MIB_MAX. Returns the size; 0 = the sample has ended. */
static size_t read_line(struct trial *trial)
{
    struct buffer *line = &trial->line;
    int byte = 0;

    buffer_reset(line);
    while (byte != '\n' && line->size <= (size_t)LINE_MIB_MAX << 20 &&
           (byte = getc_unlocked(trial->in)) != EOF) {
        *buffer_room(line, 1) = (char)byte;
        line->size++;
    }
    *buffer_room(line, 1) = '\0';
    return line->size;
}

/* Reads until an empty line, until the batch is full, or the sample ends. */
static bool read_batch(struct trial *trial, struct err *err)
{
    size_t size_max = (size_t)trial->config->batch_max_bytes;

    records_deinit(&trial->records);
    while (trial->records.count == 0 || records_size(&trial->records) < size_max) {
        struct record_line line;
        const char *text;
        const char *fault;
        size_t size;
        size_t at;

        errno = 0;
        size = read_line(trial);
        if (size == 0) {
            break;
        }
        trial->line_number++;
        if (size > (size_t)LINE_MIB_MAX << 20) {
            err_set(err, ERR_FAILED, 0, "has more than %d MiB", LINE_MIB_MAX);
            return refuse_line(trial, err, err->text);
        }
        fault = text_fault(trial->line.at, size, &at);
        if (fault != NULL) {
            return refuse_line(trial, err, fault);
        }
        text = trial->line.at + text_mark(trial->line.at, size);
        if (text[strspn(text, " \t\r\n")] == '\0') {
            if (trial->records.count > 0) {
                break;
            }
            continue;
        }
        if (!record_json_read(trial->json, text, &line, err)) {
            return refuse_line(trial, err, err->text);
        }
        warn_of_fields(trial, &line);
        if (!add_record(trial, &line, err)) {
            return false;
        }
    }
    sort_lines(trial);
    records_sort(&trial->records, trial->batch.range_count);
    return ferror(trial->in) == 0 ||
           err_set(err, ERR_FAILED, errno, "cannot read standard input: %s", strerror(errno));
}

/* ---- running ---- */

static bool run_once(struct trial *trial, struct err *err)
{
    if (!ledger_begin(trial->ledger, err)) {
        return false;
    }
    if (!pipeline_run(trial->config, trial->ledger, trial->pipeline, &trial->run, err) ||
        !batch_run_is_done(&trial->run, err) || serde_needs_schemas(trial->serde)) {
        ledger_rollback(trial->ledger);
        return false;
    }
    return ledger_commit(trial->ledger, err);
}

/* As they are sent: which of them PostgreSQL takes, and which row of a key is the last, isn't
 * tried. */
static void print_database_rows(struct trial *trial)
{
    const struct rows *rows = &trial->outbox.rows;

    for (size_t i = 0; i < rows->table_count; i++) {
        struct bytes *lines = rows_lines(&rows->tables[i]);

        for (size_t row = 0; row < rows->tables[i].count; row++) {
            char *json = rows_json(&rows->tables[i], lines[row], NULL);

            fprintf(trial->out, "%s\n", json);
            free(json);
        }
        free(lines);
    }
    trial->rows_changed += (int64_t)rows_count(rows);
}

/* The run was rolled back. True: its cause is gone, so run it again. */
static bool trial_mend(struct trial *trial, struct err *err)
{
    if (serde_needs_schemas(trial->serde)) {
        return serde_learn(trial->serde, &PATIENCE, err);
    }
    if (err->kind == ERR_CONTENT &&
        bad_records_set_aside(trial->config, trial->ledger, trial->pipeline, &trial->run, err)) {
        return true;
    }
    if (batch_run_is_too_large(&trial->run, err)) {
        log_notice("%s; trying a smaller batch", err->text);
        pipeline_forget_records(trial->pipeline, &trial->run, &trial->records);
        trial->run.limit = trial->records.count =
            (trial->records.count + SHRINK_FACTOR - 1) / SHRINK_FACTOR;
        return true;
    }
    if (err->kind != ERR_NONE || trial->run.outcome != RUN_NEEDS_DDL) {
        return false;
    }
    if (!table_check_new_keys(NULL, output_table_targets(trial->pipeline->table), err)) {
        log_warning("unless the topic is compacted, the job will stop: %s", err->text);
    }
    return trial->config->database != NULL ? database_columns_assume_created(trial->pipeline, err)
                                           : output_table_run_ddl(trial->pipeline->table, 0, err);
}

static bool run_batch(struct trial *trial, struct err *err)
{
    trial->run.limit = trial->records.count;
    trial->run.lines = trial->lines;
    trial->run.memory_max = pipeline_memory_max(
        trial->config->memory_max_bytes + ledger_scratch_memory(), &trial->records);
    trial->run.outbox_max = trial->run.memory_max;
    serde_join(trial->serde, &trial->run);
    while (!run_once(trial, err)) {
        if (!trial_mend(trial, err)) {
            return false;
        }
    }
    output_table_committed(trial->pipeline->table);
    warnings_committed();
    for (size_t i = 0; i < trial->outbox.count; i++) {
        const struct outbox_record *record = &trial->outbox.items[i];

        *(record->reason == NULL ? &trial->sent : &trial->set_aside) += 1;
        record_json_write(trial->outbox.topics[record->topic], record, trial->out);
    }
    print_database_rows(trial);
    trial->read += (int64_t)trial->records.count;
    trial->rows_changed += trial->run.rows_changed;
    return true;
}

/* Runs all records that were read. What run_batch leaves of them comes in further batches. */
static bool run_batches(struct trial *trial, struct err *err)
{
    struct records *records = &trial->records;

    for (size_t left = records->count; left > 0;) {
        if (!run_batch(trial, err)) {
            return false;
        }
        pipeline_forget_records(trial->pipeline, &trial->run, records);
        left -= records->count;
        memmove(records->items, records->items + records->count, left * sizeof(*records->items));
        memmove(trial->lines, trial->lines + records->count, left * sizeof(*trial->lines));
        records->count = 2 * records->count < left ? 2 * records->count : left;
    }
    return true;
}

/* For people: SQL that passes nothing on looks as if it hadn't run. */
static void sum_up(const struct trial *trial)
{
    bool is_nothing = trial->sent + trial->set_aside + trial->rows_changed == 0;
    char *text =
        mem_print("records read: %" PRId64 ", sent: %" PRId64 ", set aside: %" PRId64
                  "; rows written in tables: %" PRId64 "%s\n",
                  trial->read, trial->sent, trial->set_aside, trial->rows_changed,
                  is_nothing ? "\nIf that should be more, look at the names of fields: one "
                               "that a record doesn't have is NULL"
                             : "");

    log_write(text, strlen(text));
    free(text);
}

static bool run_all(struct trial *trial, struct err *err)
{
    for (bool has_records = true; has_records;) {
        if (!read_batch(trial, err)) {
            return false;
        }
        has_records = trial->records.count > 0;
        if (!run_batches(trial, err)) {
            return false;
        }
    }
    return trial->batch.range_count > 0 || err_set(err, ERR_FAILED, 0,
                                                   "standard input has no records: the command "
                                                   "kcat -C -J prints records in the right format");
}

bool trial_run(const struct config *config, FILE *in, FILE *out, struct err *err)
{
    struct trial trial = {.config = config, .in = in, .out = out};
    struct ledger_view view;
    bool ok;

    if (config->input_patterns.count > 0) {
        return err_set(
            err, ERR_SETTINGS, 0,
            "--try needs the names of topics, not the regular expression '%s': add --set "
            "input.topics=NAME",
            config->input_patterns.items[0]);
    }
    define(config, &trial.batch.definition);
    trial.default_topic = pipeline_default_topic(config);
    trial.run = (struct batch_run){
        .batch = &trial.batch,
        .records = &trial.records,
        .default_topic = trial.default_topic,
        .two_clusters = config->two_clusters,
        .outbox = &trial.outbox,
    };
    ledger_view_try(config, &view);
    ok = trial_open(&trial, view.path, true, err);
    ledger_view_close(&view); /* the tables are in memory now */
    ok = ok && record_json_open(trial.ledger, &trial.json, err) &&
         ledger_scratch_mark(trial.ledger, err) && run_all(&trial, err) &&
         ledger_scratch_print_rows(trial.ledger, out, err);
    if (ok && (fflush(out) != 0 || ferror(out) != 0)) {
        ok = err_set(err, ERR_FAILED, errno, "cannot write the answer: %s", strerror(errno));
    }
    if (ok) {
        sum_up(&trial);
    }
    trial_close(&trial);
    return ok;
}
