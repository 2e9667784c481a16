#include "job/stage/pipeline.h"

#include "base/clamp.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "config/config_inputs.h"
#include "config/config_topics.h"
#include "formats/framing.h"
#include "ledger/ledger_scratch.h"
#include "sql/user_sql_text.h"
#include "job/stage/bad_records.h"
#include "job/stage/table_check.h"
#include "protocol/packed_headers.h"
#include "protocol/provenance.h"
#include "table/row/exclusion.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    SQL_MIB_MAX = 16,
    RECORD_COPIES_MAX = 4, /* such as a field of it, an expression's result, the row, its index */
};

/* ---- the text ---- */

static char *read_file(const char *path, struct err *err)
{
    FILE *file = fopen(path, "re");
    char *text = NULL;
    size_t size = 0;

    if (file == NULL) {
        const char *advice = "";

        if (errno == EACCES) {
            advice = "; a service reads as the user oncesink, and can't see home folders: "
                     "put the file into /etc/oncesink, and let that user read it";
        } else if (path[0] != '/') {
            advice = "; give its whole path: a relative path starts at the working directory, not "
                     "at the settings file";
        }
        err_set(err, ERR_SETTINGS, errno, "pipeline.sql: %s can't be read: %s%s", path,
                strerror(errno), advice);
        return NULL;
    }
    if (!text_read(file, path, SQL_MIB_MAX, &text, &size, err)) {
        err_wrap(err, "pipeline.sql");
    }
    fclose(file);
    return text;
}

static bool runs_over_batches(const char *text)
{
    struct sql_piece statement;

    while (statement = sql_statement(&text), statement.at < statement.end) {
        const char *at = statement.at;

        if (!sql_is(sql_token(&at), "CREATE")) {
            return true;
        }
    }
    return false;
}

/* Settings read a secret with ${file:…}, but SQL doesn't. A hash would get that text as its secret,
 * which anybody can guess. */
static bool pipeline_check_secrets(const struct user_sql_text *source, struct err *err)
{
    const char *at = source->text;
    const char *reference = NULL;
    bool hashes = false;

    for (struct sql_piece token; token = sql_token(&at), token.at < token.end;) {
        const size_t size = (size_t)(token.end - token.at);

        hashes |= sql_is(token, "sha256");
        if (memmem(token.at, size, "${file:", 7) != NULL ||
            memmem(token.at, size, "${env:", 6) != NULL) {
            reference = token.at;
        }
    }
    return !hashes || reference == NULL ||
           err_set(
               err, ERR_SETTINGS, 0,
               "%s:%d: SQL doesn't fill in ${file:…} or ${env:…}, so sha256() would get that text "
               "as its secret. Write hmac(VALUE) instead, and set: output.table.hash.secret = "
               "${file:PATH}. If you mean the literal text, write '$' || '{…'",
               source->file, sql_line_of(source->text, reference));
}

char *pipeline_text(const struct config *config, struct user_sql_text *source_out, struct err *err)
{
    char *text = config->pipeline_sql == NULL ? mem_text("") : read_file(config->pipeline_sql, err);

    *source_out = (struct user_sql_text){
        .file = config->pipeline_sql != NULL ? config->pipeline_sql : "output.table",
        .text = text,
        .only_creates = config->output_table != NULL,
        .is_shared = config->group_share,
        .json = config->pipeline_json,
        .hash_secret = config->table.hash_secret,
    };
    return text;
}

static bool pipeline_check_settings(const struct config *config, const char *file,
                                    const struct pipeline *pipeline, struct err *err)
{
    const struct rows *shape = pipeline_shape(pipeline);

    if (shape->table_count > 0 && config->database == NULL) {
        return err_set(err, ERR_SETTINGS, 0, "%s inserts into db.%s: set output.database", file,
                       shape->tables[0].name);
    }
    if (shape->table_count == 0 && config->database != NULL && config->output_table == NULL) {
        return err_set(
            err, ERR_SETTINGS, 0,
            "%s: output.database is set, but no SQL statement inserts into that database. Write "
            "INSERT INTO db.TABLE (COLUMN, …), or remove the setting output.database",
            file);
    }
    if (config->on_bad_record == ON_BAD_RECORD_KEEP && !pipeline_can_keep(config, pipeline)) {
        return err_set(err, ERR_SETTINGS, 0,
                       "%s: on.bad.record = keep is for jobs that fill only tables, and this SQL "
                       "%s. Set on.bad.record = set-aside instead",
                       file, pipeline_sends(pipeline) ? "inserts into output" : "fills none");
    }
    return !pipeline_sends(pipeline) || config_topics_check_sending(config, err);
}

bool pipeline_compile(const struct config *config, const struct user_sql_text *source,
                      struct ledger *ledger, int64_t wall_ms, struct pipeline **pipeline_out,
                      struct err *err)
{
    struct pipeline *pipeline = mem_zero(sizeof(*pipeline));
    bool ok;

    if (config->output_table == NULL) {
        ok = pipeline_check_secrets(source, err) &&
             user_sql_open(ledger, source, wall_ms, &pipeline->sql, err);
    } else {
        ok = (config->database != NULL || user_sql_new(ledger, source, &pipeline->sql, err)) &&
             output_table_open(config, ledger, pipeline->sql, wall_ms, &pipeline->table, err);
    }
    if (!ok) {
        pipeline_close(pipeline);
        return false;
    }
    *pipeline_out = pipeline;
    return true;
}

bool pipeline_open(const struct config *config, struct ledger *ledger, int64_t wall_ms,
                   struct pipeline **pipeline_out, struct err *err)
{
    struct user_sql_text source;
    char *text = pipeline_text(config, &source, err);
    bool ok = text != NULL;

    if (ok && config->output_table == NULL && !runs_over_batches(text)) {
        ok = err_set(err, ERR_SETTINGS, 0,
                     "%s: the SQL has no statement other than CREATE, so the job would read the "
                     "input records and write them nowhere. To send records to a topic, add an "
                     "INSERT INTO output statement",
                     source.file);
    }
    ok = ok && pipeline_compile(config, &source, ledger, wall_ms, pipeline_out, err);
    if (ok && !pipeline_check_settings(config, source.file, *pipeline_out, err)) {
        pipeline_close(*pipeline_out);
        *pipeline_out = NULL;
        ok = false;
    }
    free(text);
    return ok;
}

void pipeline_close(struct pipeline *pipeline)
{
    if (pipeline == NULL) {
        return;
    }
    output_table_close(pipeline->table);
    user_sql_close(pipeline->sql);
    free(pipeline);
}

/* ---- what it writes to ---- */

bool pipeline_is_for_database(const struct pipeline *pipeline)
{
    return pipeline->sql == NULL || user_sql_fills_only_database(pipeline->sql);
}

/* SQL that needs a table of the lost ledger doesn't compile in a new one. */
bool pipeline_needs_only_marks(const struct config *config)
{
    struct ledger *scratch = NULL;
    struct pipeline *pipeline = NULL;
    struct err ignored;
    bool needs = config->delivery == DELIVERY_TRANSACTIONAL && config->database == NULL &&
                 config->output_table == NULL && config->pipeline_sql != NULL &&
                 ledger_scratch_open("", config->job_name, false, &scratch, &ignored) &&
                 pipeline_open(config, scratch, 0, &pipeline, &ignored) &&
                 !user_sql_has_tables(pipeline->sql);

    pipeline_close(pipeline);
    ledger_close(scratch);
    return needs;
}

bool pipeline_sends(const struct pipeline *pipeline)
{
    return pipeline->sql != NULL && user_sql_sends(pipeline->sql);
}

/* A member's ledger may be lost at any time. */
bool pipeline_can_keep(const struct config *config, const struct pipeline *pipeline)
{
    return !pipeline_sends(pipeline) && (!config->group_share || config->database != NULL);
}

const char *pipeline_advise_policy(bool can_keep)
{
    return can_keep ? "on.bad.record=keep (or set-aside, with a dead-letter topic)"
                    : "on.bad.record=set-aside";
}

const struct rows *pipeline_shape(const struct pipeline *pipeline)
{
    static const struct rows NONE = {0};

    return pipeline->sql != NULL ? user_sql_shape(pipeline->sql) : &NONE;
}

/* ---- a batch ---- */

char *pipeline_default_topic(const struct config *config)
{
    const char *only = config_inputs_only(config);

    if (only == NULL && strstr(config->output_topic, "{topic}") != NULL) {
        return NULL;
    }
    return config_topic_name(config->output_topic, only == NULL ? "" : only);
}

struct bytes pipeline_name_input(struct bytes headers, const char *topic, int32_t partition,
                                 int64_t offset)
{
    struct provenance origin = {.partition = partition, .offset = offset};
    char text[PROVENANCE_TEXT_SIZE];
    struct buffer block = {0};

    memcpy(origin.topic, topic, strlen(topic));
    buffer_put(&block, headers.at, headers.size < 0 ? 0 : (size_t)headers.size);
    packed_headers_add(
        &block, (struct bytes){.at = INPUT_HEADER, .size = sizeof(INPUT_HEADER) - 1},
        (struct bytes){.at = text, .size = (int64_t)provenance_write_input(&origin, text)});
    return (struct bytes){.at = block.at, .size = (int64_t)block.size};
}

bool pipeline_keep_record(const struct pipeline *pipeline, const struct batch *batch,
                          struct records *records, size_t index, struct input_record *kept_out)
{
    const struct input_record *record = records_make_whole(records, index);
    const struct raw_bytes raw = records_raw(records, record);
    const char *name = batch->definition.inputs[batch->ranges[record->range].input].topic;
    const struct topic_target *topic =
        pipeline->table == NULL ? NULL
                                : targets_find_topic(output_table_targets(pipeline->table), name);
    struct change change;

    if (topic == NULL || topic->map == NULL || !topic->map->may_exclude) {
        *kept_out = *record;
        kept_out->key = raw.key;
        kept_out->value = raw.value;
        return true;
    }
    change_read(&change, target_schemas(topic->target), batch, records, index);
    *kept_out = exclusion_withhold(topic->map, &change, records);
    change_deinit(&change);
    return false;
}

/* A sample's record shows what the pipeline saw, also with on.bad.record = keep. */
void pipeline_add_dead_letters(const struct pipeline *pipeline, const struct batch_run *run)
{
    const struct batch *batch = run->batch;

    for (size_t i = 0; i < run->aside_count; i++) {
        struct input_record kept;
        const size_t index = run->asides[i].record;
        const bool is_same = pipeline_keep_record(pipeline, batch, run->records, index, &kept);
        const struct input_record *input =
            is_same && batch_run_is_sample(run) ? &run->records->items[index] : &kept;
        const struct range *range = &batch->ranges[input->range];
        const struct definition_input *from = &batch->definition.inputs[range->input];
        struct outbox_record record = {
            .key = input->key,
            .value = input->value,
            .headers =
                pipeline_name_input(input->headers, from->topic, range->partition, input->offset),
            .timestamp_ms = input->timestamp_ms,
            .offset = input->offset,
            .range = input->range,
            .topic =
                outbox_topic(run->outbox, definition_error_topic(&batch->definition, range->input)),
            .partition = range->partition,
            .same = is_same ? OUTBOX_KEY | OUTBOX_VALUE : 0U,
            .reason = run->asides[i].reason,
        };

        outbox_add(run->outbox, &record);
        free((void *)(uintptr_t)record.headers.at);
    }
}

/* Checks in the SQL set such records aside as "not JSON", which doesn't tell the cause. */
static void warn_of_framing(const struct batch_run *run)
{
    static bool is_said;

    for (size_t i = run->forced; !is_said && i < run->aside_count; i++) {
        const struct input_record *input = &run->records->items[run->asides[i].record];

        if (input->raw == 0 && input->value.size > 0 &&
            framing_is_likely(input->value.at, (size_t)input->value.size)) {
            char *name = bad_records_name(run, run->asides[i].record);

            log_warning("the SQL sets %s aside as a bad record. The record's value begins with a "
                        "schema registry's id. To decode such values, set value.format = registry",
                        name);
            free(name);
            is_said = true;
        }
    }
}

int64_t pipeline_memory_max(int64_t usual_bytes, const struct records *records)
{
    int64_t largest = 0;

    for (size_t i = 0; i < records->count; i++) {
        const struct input_record *record = &records->items[i];

        largest =
            clamp(record->key.size + record->value.size + record->headers.size, largest, INT64_MAX);
    }
    return usual_bytes + RECORD_COPIES_MAX * largest;
}

void pipeline_forget_records(struct pipeline *pipeline, struct batch_run *run,
                             struct records *records)
{
    output_table_drop(pipeline->table);
    batch_run_drop_asides(run);
    free(records->texts);
    records->texts = NULL;
    for (size_t i = 0; i < records->count; i++) {
        records->items[i].fate = RECORD_IN_BATCH;
    }
}

bool pipeline_process(struct pipeline *pipeline, struct batch_run *run, struct err *err)
{
    run->excess = EXCESS_NONE;
    return pipeline->table != NULL ? output_table_run(pipeline->table, run, err)
                                   : user_sql_run(pipeline->sql, run, err);
}

bool pipeline_run(const struct config *config, struct ledger *ledger, struct pipeline *pipeline,
                  struct batch_run *run, struct err *err)
{
    run->can_keep = pipeline_can_keep(config, pipeline);
    if (!bad_records_leave_unreadable(config, ledger, run, err) ||
        !pipeline_process(pipeline, run, err)) {
        return false;
    }
    if (run->outcome != RUN_DONE) {
        return true;
    }
    if (!table_check_run(ledger, pipeline->table, run, err) ||
        !ledger_warnings(ledger, run->batch->number, run->time_ms, err)) {
        return false;
    }
    warn_of_framing(run);
    if (batch_run_is_sample(run) ||
        (run->aside_count > 0 && definition_error_topic(&run->batch->definition, 0)[0] != '\0')) {
        pipeline_add_dead_letters(pipeline, run);
    }
    return true;
}
