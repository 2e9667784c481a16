/* Fuzzes the way from a record to its row (output.table). An input has a head, and then batches.
 * An empty line ends each of them.
 *
 *     output.table.key=key             a setting; with output.database the rows are PostgreSQL's
 *     CREATE TABLE a (…)               the tables, if they exist: in the ledger,
 *     {"name":"a","database":true,…}   or in PostgreSQL (table/def/table_def.h), one for each topic
 *
 *     0  KEY  VALUE  HEADER  VALUE …   a record, with tabs between; \N is null. 0 and 1 are the
 *                                      partitions of the topic a, and 2 is the topic b
 *
 * No server is asked: PostgreSQL's DDL is taken as done, as in --try. Whatever the records are,
 *
 *   - a batch ends after some DDL, or the job stops for a reason that a person can mend;
 *   - with output.table.rules = append, each record has a row or is set aside;
 *   - a line for COPY has one value for each column, and comes back from the ledger's blob;
 *   - these lines are the same if they are made ahead, and each schema is held only once. */
#include "base/count.h"
#include "job/database/database_columns.h"
#include "job/stage/bad_records.h"
#include "ledger/ledger_internal.h"
#include "ledger/ledger_scratch.h"
#include "protocol/packed_headers.h"
#include "table/value/nul.h"

#include <assert.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed);
/* A build that only replays lacks it. */
__attribute__((weak)) size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t size_max);

enum { TOPICS = 2, RANGES = 3, BATCH_RECORDS_MAX = 32, RUNS_MAX = 4 * BATCH_RECORDS_MAX };

static const int64_t NOW_MS = INT64_C(1800000000000);

struct fuzzed_job {
    struct config *config;
    const char *sql;
    const char *defs[TOPICS];
    size_t def_count;
    bool is_ahead;
    struct ledger *ledger;
    struct pipeline *pipeline;
    struct batch *batch;
    struct buffer result; /* the lines for PostgreSQL, and why records were set aside */
};

static void must(bool ok, const struct err *err)
{
    if (!ok) {
        fprintf(stderr, "kind %d: %s\n", (int)err->kind, err->text);
        abort();
    }
}

/* ---- the input ---- */

/* With its empty line; 0 = there is none. */
static size_t head_size(const uint8_t *data, size_t size)
{
    const uint8_t *end = memmem(data, size, "\n\n", 2);

    return end == NULL ? 0 : (size_t)(end - data) + 2;
}

/* The job borrows `head`. False: its settings don't go together. */
static bool job_read_head(struct fuzzed_job *job, char *head)
{
    static const char COMMON[] = "job.name=j\nbootstrap.servers=h:1\ninput.topics=a,b\n"
                                 "output.table={topic}\noutput.create.tables=true\n"
                                 "on.bad.record=set-aside\n";
    struct err err = {0};

    must(config_read_text(job->config, "f", COMMON, strlen(COMMON), &err), &err);
    for (char *line; (line = strsep(&head, "\n")) != NULL;) {
        if (line[0] == 'C') {
            job->sql = line;
        } else if (line[0] == '{' && job->def_count < TOPICS) {
            job->defs[job->def_count++] = line;
        } else if (strchr(line, '=') != NULL) {
            const char *name = strsep(&line, "=");

            must(config_set(job->config, name, line, "--set", &err), &err);
        }
    }
    return config_finish(job->config, NOW_MS, &err);
}

static struct bytes take_until(struct bytes *rest, char separator)
{
    const char *end = memchr(rest->at, separator, (size_t)rest->size);
    const struct bytes piece = {.at = rest->at, .size = end != NULL ? end - rest->at : rest->size};

    rest->at += piece.size + (end != NULL);
    rest->size -= piece.size + (end != NULL);
    return piece;
}

static struct bytes take_nullable(struct bytes *line)
{
    const struct bytes piece = take_until(line, '\t');

    return piece.size == 2 && memcmp(piece.at, "\\N", 2) == 0 ? (struct bytes){.size = -1} : piece;
}

static void job_read_batch(struct fuzzed_job *job, struct bytes *rest, struct records *records)
{
    struct bytes line;

    while (records->count < BATCH_RECORDS_MAX && (line = take_until(rest, '\n')).size > 0) {
        struct input_record record = {.timestamp_ms = NOW_MS - rest->size};
        struct buffer headers = {0};

        record.range = (uint8_t)take_until(&line, '\t').at[0] % (unsigned)RANGES;
        record.offset = job->batch->ranges[record.range].until++;
        record.key = take_nullable(&line);
        record.value = take_nullable(&line);
        while (line.size > 0) {
            const struct bytes name = take_until(&line, '\t');

            packed_headers_add(&headers, name, take_nullable(&line));
        }
        record.headers.at = headers.at;
        record.headers.size = headers.size > 0 ? (int64_t)headers.size : -1;
        if (job->is_ahead && !output_table_stores_schemas(job->pipeline->table)) {
            records_add_short(records, &record);
        } else {
            records_add(records, &record);
        }
        buffer_deinit(&headers);
    }
    records_sort(records, RANGES);
}

/* ---- what must hold ---- */

static void check_lines(const struct rows_table *table)
{
    size_t tabs = 0;
    size_t lines = 0;

    for (size_t i = 0; i < table->lines.size; i++) {
        const char byte = table->lines.at[i];

        assert(byte != '\0' && byte != '\r');
        tabs += byte == '\t';
        lines += byte == '\n';
        assert(byte != '\n' || tabs == lines * table->column_count);
    }
    assert(lines == table->count);
}

static void job_check_rows(struct fuzzed_job *job, const struct rows *rows)
{
    const struct targets *targets = output_table_targets(job->pipeline->table);
    struct rows back = {0};
    size_t size;
    size_t size_again;
    void *blob = rows_pack(rows, &size);
    const bool is_read = rows_unpack(blob, size, &back);
    void *again = rows_pack(&back, &size_again);

    assert(is_read && rows_count(&back) == rows_count(rows));
    assert(size == size_again && memcmp(blob, again, size) == 0);
    for (size_t i = 0; i < back.table_count; i++) {
        for (size_t t = 0; job->config->table.nul == TABLE_NUL_REPLACE && t < targets->count; t++) {
            if (strcmp(targets->items[t]->name, back.tables[i].name) == 0) {
                nul_replace(&back.tables[i], targets->items[t]->def);
            }
        }
        check_lines(&back.tables[i]);
    }
    buffer_put(&job->result, blob, size);
    rows_deinit(&back);
    free(again);
    free(blob);
}

static void job_check_run(struct fuzzed_job *job, const struct batch_run *run)
{
    const size_t rows = rows_count(&run->outbox->rows) + (size_t)run->rows_changed;

    assert(job->config->table.rules != TABLE_RULES_APPEND || rows + run->aside_count == run->limit);
    job_check_rows(job, &run->outbox->rows);
    for (size_t i = 0; i < run->aside_count; i++) {
        assert(run->asides[i].reason[0] != '\0');
        buffer_put(&job->result, run->asides[i].reason, strlen(run->asides[i].reason));
    }
}

/* ---- the job ---- */

/* As trial_mend. True: run the batch again. */
static bool job_mend(struct fuzzed_job *job, struct batch_run *run, struct err *err)
{
    if (err->kind == ERR_CONTENT &&
        bad_records_set_aside(job->config, job->ledger, job->pipeline, run, err)) {
        return true;
    }
    if (err->kind != ERR_NONE || run->outcome != RUN_NEEDS_DDL) {
        return false;
    }
    return job->config->database != NULL ? database_columns_assume_created(job->pipeline, err)
                                         : output_table_run_ddl(job->pipeline->table, NOW_MS, err);
}

static bool job_run_batch(struct fuzzed_job *job, struct records *records, struct err *err)
{
    static const int64_t LINES[BATCH_RECORDS_MAX];
    struct outbox outbox = {0};
    struct batch_run run = {.batch = job->batch,
                            .records = records,
                            .lines = LINES,
                            .limit = records->count,
                            .time_ms = NOW_MS};
    int runs = 0;
    bool ok;

    job->batch->number++;
    if (job->is_ahead) {
        output_table_begin(job->pipeline->table, &run);
        output_table_finish(job->pipeline->table);
        batch_run_drop_asides(&run);
    }
    run.outbox = &outbox;
    do {
        runs++;
        assert(runs < RUNS_MAX);
        must(ledger_begin(job->ledger, err), err);
        ok = pipeline_run(job->config, job->ledger, job->pipeline, &run, err) &&
             batch_run_is_done(&run, err);
        ok = ledger_finish(job->ledger, ok, err);
    } while (!ok && job_mend(job, &run, err));
    if (ok) {
        output_table_committed(job->pipeline->table);
        warnings_reset();
        job_check_run(job, &run);
    }
    batch_run_drop_asides(&run);
    outbox_deinit(&outbox);
    return ok;
}

/* They are for people, and SQLite would compile them again after each DDL. */
static const char DROP_VIEWS_SQL[] =
    "SELECT group_concat('DROP VIEW ' || name, ';') FROM sqlite_schema "
    "WHERE type = 'view' AND name <> 'oncesink_table_forms'";

/* A new ledger would take longer than all the rest. So each kind of job has one that is emptied. */
static struct ledger *empty_ledger(bool is_for_database)
{
    static struct ledger *blank, *for_database, *for_tables;
    struct err err = {0};
    sqlite3_backup *backup;

    if (blank == NULL) {
        must(ledger_scratch_open("", "j", true, &blank, &err) &&
                 ledger_exec_made(blank, ledger_rows(blank, &err, DROP_VIEWS_SQL), "drop views",
                                  &err) &&
                 ledger_scratch_open("", "j", true, &for_database, &err) &&
                 ledger_scratch_open("", "j", true, &for_tables, &err),
             &err);
    }
    if (is_for_database) {
        must(ledger_run(for_database, &err, "DELETE FROM oncesink_schema") &&
                 ledger_run(for_database, &err, "DELETE FROM oncesink_state") &&
                 ledger_run(for_database, &err, "DELETE FROM oncesink_event"),
             &err);
        return for_database;
    }
    backup = sqlite3_backup_init(for_tables->db, "main", blank->db, "main");
    must((backup != NULL && sqlite3_backup_step(backup, -1) == SQLITE_DONE) ||
             ledger_error(for_tables, &err, "cannot be emptied"),
         &err);
    sqlite3_backup_finish(backup);
    return for_tables;
}

/* The caller frees the result. */
static struct buffer job_run(struct fuzzed_job job, struct bytes rest)
{
    const struct user_sql_text source = {.file = "f", .text = job.sql, .only_creates = true};
    struct definition_input inputs[TOPICS] = {
        {.topic = (char *)"a", .output = DEFINITION_SQL, .error_topic = (char *)"dead"},
        {.topic = (char *)"b", .output = DEFINITION_SQL, .error_topic = (char *)"dead"},
    };
    struct range ranges[RANGES] = {{.partition = 0}, {.partition = 1}, {.input = 1}};
    struct batch batch = {.ranges = ranges, .range_count = RANGES};
    struct err err = {0};
    bool ok;

    batch.definition = (struct definition){
        .on_bad_record = job.config->on_bad_record, .inputs = inputs, .input_count = TOPICS};
    job.batch = &batch;
    job.ledger = empty_ledger(job.config->database != NULL);
    ok = pipeline_compile(job.config, &source, job.ledger, NOW_MS, &job.pipeline, &err);
    for (size_t i = 0; ok && job.config->database != NULL && i < job.def_count; i++) {
        struct targets *targets = output_table_targets(job.pipeline->table);
        struct target *target = targets_find(targets, inputs[i].topic);

        ok = output_table_define(job.pipeline->table, target, job.defs[i], &err) &&
             target_check(targets, target, &err);
    }
    while (ok && rest.size > 0) {
        struct records records = {0};

        job_read_batch(&job, &rest, &records);
        ok = records.count == 0 || job_run_batch(&job, &records, &err);
        records_deinit(&records);
    }
    must(ok || err.kind == ERR_DECISION || err.kind == ERR_SETTINGS, &err);
    if (!ok) {
        fprintf(stderr, "the job stops: %s\n", err.text);
    }
    pipeline_close(job.pipeline);
    buffer_put(&job.result, "", 1);
    return job.result;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const size_t begin = head_size(data, size);
    const struct bytes batches = {.at = (const char *)data + begin,
                                  .size = (int64_t)(size - begin)};
    struct fuzzed_job job = {.config = config_new(), .sql = ""};
    char *head = mem_print("%.*s", (int)begin, begin > 0 ? (const char *)data : "");

    if (job_read_head(&job, head)) {
        struct buffer result = job_run(job, batches);

        if (job.config->database != NULL) {
            job.is_ahead = true;

            struct buffer ahead = job_run(job, batches);

            if (strcmp(result.at, ahead.at) != 0) {
                fprintf(stderr, "in turn:\n%s\nahead:\n%s\n", result.at, ahead.at);
                abort();
            }
            buffer_deinit(&ahead);
        }
        buffer_deinit(&result);
    }
    config_free(job.config);
    free(head);
    return 0;
}

/* ---- mutations ---- */

static const char *const SETTINGS[] = {
    "output.database=postgresql:///d\n",
    "output.table=a\n",
    "output.table.rules=append\n",
    "output.table.rules=jdbc\n",
    "output.table.key=key\n",
    "output.table.key=value\n",
    "output.table.key=none\n",
    "output.table.key.fields=id,v\n",
    "output.table.upsert=merge\n",
    "output.table.upsert=ignore\n",
    "output.table.deletes=mark\n",
    "output.table.deletes=ignore\n",
    "output.table.nul=replace\n",
    "output.table.names=snake\n",
    "output.table.names=lower\n",
    "output.table.rename=v:w\n",
    "output.table.exclude=v\n",
    "output.table.include=v\n",
    "output.table.types=debezium\n",
    "output.table.version=v\n",
    "output.create.tables=false\n",
    "output.create.columns=true\n",
    "output.alter.columns=true\n",
    "on.bad.record=stop\n",
};

/* clang-format off */
static const char *const VALUES[] = {
    "null", "true", "0", "-1", "-0.0", "0.5", "1e18", "1e308", "-1e999", "1e-999", "2147483647",
    "-2147483648", "9223372036854775807", "-9223372036854775808", "18446744073709551616",
    "[]", "{}", "[[1],null]", "{\"id\":1}", "{\"scale\":2147483647,\"value\":\"gA==\"}",
    "\"\"", "\"v\\u0000\"", "\"\\t\\r\\n\\\\\\\"'\"", "\"\\ud800\"", "\"\xff\"", "\"NaN\"",
    "\"-2147483648\"", "\"99999999999999999999\"", "\"/w==\"", "\"+999999999-12-31T24:00:60Z\"",
    "\"c\"", "\"u\"", "\"d\"", "\"t\"", "\"ID\"", "\"kafka_key\"", "\"kafka_value\"",
    "\"kafka_deleted\"", "\"oncesink_deletes\"", "\"__debezium_unavailable_value\"",
    "\"a_name_that_is_longer_than_the_63_bytes_which_PostgreSQL_keeps\\u00e4_of_it\"",
};
/* clang-format on */

/* The first name or value of JSON that begins after `at`, roughly. */
static struct bytes token_after(const char *at, const char *end)
{
    const char *begin;
    bool is_quoted = false;
    int depth = 0;

    while (at < end && strchr("{[:,\t", *at++) == NULL) {
    }
    for (begin = at; at < end && *at != '\t' && *at != '\n'; at++) {
        is_quoted ^= *at == '"';
        if (!is_quoted && depth == 0 && strchr("}]:,", *at) != NULL) {
            break;
        }
        depth += is_quoted ? 0 : (*at == '{' || *at == '[') - (*at == '}' || *at == ']');
    }
    return (struct bytes){.at = begin, .size = at - begin};
}

/* Random bytes mostly give what is no JSON, so most mutations replace a whole name or value. The
 * head only gains settings: a damaged definition is none that a catalog gives. */
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed)
{
    const size_t head = head_size(data, size);
    const char *text = (const char *)data;
    const int choice = rand_r(&seed) % 10;
    const size_t which = (size_t)rand_r(&seed);
    struct buffer out = {0};
    struct bytes old;

    if (head == 0 || head == size) {
        return size;
    }
    if (choice < 3) {
        return head + LLVMFuzzerMutate(data + head, size - head, size_max - head);
    }
    old = choice == 3
              ? (struct bytes){.at = text + head - 1}
              : token_after(text + head + (size_t)rand_r(&seed) % (size - head), text + size);
    buffer_put(&out, text, (size_t)(old.at - text));
    if (choice < 8) {
        const char *word =
            choice == 3 ? SETTINGS[which % COUNT(SETTINGS)] : VALUES[which % COUNT(VALUES)];

        buffer_put(&out, word, strlen(word));
    } else {
        const struct bytes other = token_after(text + head + which % (size - head), text + size);

        buffer_put(&out, other.at, (size_t)other.size);
    }
    buffer_put(&out, old.at + old.size, (size_t)(text + size - old.at - old.size));
    if (out.size <= size_max) {
        size = out.size;
        memcpy(data, out.at, size);
    }
    buffer_deinit(&out);
    return size;
}
