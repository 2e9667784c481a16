#include "support_ledger.h"
#include "support_user_sql.h"

#include "job/stage/pipeline.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { ANSWER_SIZE = 8192 };

static struct definition_input INPUTS[] = {
    {.topic = (char *)"orders", .output = DEFINITION_SQL, .error_topic = (char *)"orders_error"},
    {.topic = (char *)"refunds", .output = DEFINITION_SQL, .error_topic = (char *)"refunds_error"},
};
static struct range RANGES[] = {
    [ORDERS_0] = {.input = 0, .partition = 0, .from = 10, .until = 100},
    [ORDERS_1] = {.input = 0, .partition = 1, .from = 0, .until = 100},
    [REFUNDS_0] = {.input = 1, .partition = 0, .from = 0, .until = 100},
};
static const struct batch BATCH = {
    .number = 1,
    .definition = {.inputs = INPUTS, .input_count = 2},
    .ranges = RANGES,
    .range_count = 3,
};

static struct bytes text(const char *value)
{
    return (struct bytes){.at = value, .size = value == NULL ? -1 : (int64_t)strlen(value)};
}

/* With the inputs from `first` on. */
static void fill(struct records *records, const struct sql_input *inputs, size_t first,
                 size_t limit)
{
    int64_t offsets[3] = {RANGES[0].from, RANGES[1].from, RANGES[2].from};

    for (size_t i = 0; i < limit; i++) {
        struct input_record record = {
            .key = text(inputs[i].key),
            .value = text(inputs[i].value),
            .headers = inputs[i].headers.at == NULL ? text(NULL) : inputs[i].headers,
            .range = inputs[i].range,
            .offset = offsets[inputs[i].range]++,
            .timestamp_ms =
                inputs[i].is_timeless ? -1 : SQL_TIME_MS + inputs[i].after_ms + (int64_t)i,
        };

        if (i >= first) {
            records_add(records, &record);
        }
    }
    records_sort(records, BATCH.range_count);
}

static void say(char *answer, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void say(char *answer, const char *format, ...)
{
    size_t size = strlen(answer);
    va_list args;

    va_start(args, format);
    vsnprintf(answer + size, ANSWER_SIZE - size, format, args);
    va_end(args);
}

static const char *shown(const struct bytes *bytes)
{
    assert_true(bytes->size >= 0 || bytes->at == NULL); /* whoever sends it looks at that */
    return bytes->size < 0 ? "NULL" : bytes->at;
}

static void tell_run(const struct batch_run *run, char *answer)
{
    for (size_t i = 0; i < run->outbox->count; i++) {
        const struct outbox_record *record = &run->outbox->items[i];

        say(answer, "%s %s%s=%s%s%s%s%s\n", run->outbox->topics[record->topic], shown(&record->key),
            (record->same & OUTBOX_KEY) != 0 ? "*" : "", shown(&record->value),
            (record->same & OUTBOX_VALUE) != 0 ? "*" : "",
            record->headers.size >= 0 ? " headers" : "",
            (record->same & OUTBOX_HEADERS) != 0 ? "*" : "",
            record->timestamp_ms == -1 ? " timeless" : "");
    }
    for (size_t t = 0; t < run->outbox->rows.table_count; t++) {
        const struct rows_table *table = &run->outbox->rows.tables[t];
        struct bytes *lines = rows_lines(table);

        for (size_t i = 0; i < table->count; i++) {
            char *row = rows_json(table, lines[i], NULL);

            say(answer, "%s\n", row);
            free(row);
        }
        free(lines);
    }
    for (size_t i = 0; i < run->aside_count; i++) {
        say(answer, "-%s %s\n", shown(&run->records->items[run->asides[i].record].key),
            run->asides[i].reason);
    }
}

struct filled_tables find_filled(struct ledger *ledger, struct ledger *scratch,
                                 const struct user_sql_text *source)
{
    struct filled_tables tables;
    struct user_sql *sql = NULL;
    struct err err = {0};

    must(filled_tables_drop_changed(scratch, source->text, &err));
    must(user_sql_open(scratch, source, 0, &sql, &err));
    must(filled_tables_find(ledger, scratch, sql, &tables, &err));
    user_sql_close(sql);
    return tables;
}

/* Runs the batch as the job does, and tells what it left. */
static bool run_batch(struct ledger *ledger, struct pipeline *pipeline, struct batch_run *run,
                      char *answer)
{
    const struct targets *targets = output_table_targets(pipeline->table);
    struct err err = {0};
    bool ok;

    do {
        must(ledger_begin(ledger, &err));
        ok = pipeline_process(pipeline, run, &err) && batch_run_is_done(run, &err) &&
             (targets == NULL ||
              output_table_store(pipeline->table, run->batch->number, run->time_ms, &err)) &&
             ledger_warnings(ledger, run->batch->number, run->time_ms, &err);
        ok = ledger_finish(ledger, ok, &err);
    } while (!ok && run->outcome == RUN_NEEDS_DDL &&
             output_table_run_ddl(pipeline->table, 0, &err));
    if (!ok) {
        say(answer, "%s", err.text);
        return false;
    }
    warnings_committed();
    tell_run(run, answer);
    for (size_t i = 0; targets != NULL && i < targets->count; i++) {
        target_end_run(targets->items[i]);
    }
    return true;
}

static void define_table(struct output_table *table, size_t index, const char *def)
{
    struct target *target = output_table_targets(table)->items[index];
    struct err err;

    must(output_table_store_defs(table, &target, &def, 1, 0, &err));
    must(output_table_define(table, target, def, &err));
}

static void run_ahead(struct output_table *table, struct batch_run run, const char *later_def)
{
    run.outbox = NULL;
    output_table_begin(table, &run);
    output_table_finish(table);
    batch_run_drop_asides(&run);
    if (later_def != NULL) {
        define_table(table, 0, later_def);
    }
}

static const char *run_all(struct ledger *ledger, const struct config *config,
                           const struct user_sql_text *source, const struct table_job *job,
                           const struct sql_input *inputs, size_t count, int64_t time_ms)
{
    static char answer[ANSWER_SIZE];
    static const int32_t PARTITIONS[] = {2, 1}, ONE_PARTITION[] = {1, 1};
    size_t step = job->is_one_by_one ? 1 : count;
    size_t first = 0;
    struct batch batch = BATCH;
    struct pipeline *pipeline = NULL;
    struct err err = {0};
    bool ok;

    answer[0] = '\0';
    batch.definition.input_count = job->is_one_partition ? 1 : 2;
    while (batch.ranges[batch.range_count - 1].input >= batch.definition.input_count) {
        batch.range_count--;
    }
    if (!pipeline_compile(config, source, ledger, SQL_TIME_MS, &pipeline, &err)) {
        say(answer, "%s", err.text);
        return answer;
    }
    for (size_t i = 0; i < 2 && job->defs[i] != NULL; i++) {
        define_table(pipeline->table, i, job->defs[i]);
    }
    do {
        struct records records = {0};
        struct outbox outbox = {0};
        struct batch_run run = {
            .batch = &batch,
            .records = &records,
            .limit = step,
            .default_topic = "out",
            .time_ms = time_ms,
            .memory_max = 32 * 1024 * 1024,
            .outbox_max = 32 * 1024 * 1024,
            .sort_bytes = job->sort_bytes,
            .outbox = &outbox,
            .is_retry = job->is_retry,
            .partitions = job->is_one_partition ? ONE_PARTITION : PARTITIONS,
        };

        fill(&records, inputs, first, first + step);
        if (job->is_ahead) {
            run_ahead(pipeline->table, run, job->later_def);
        }
        ok = run_batch(ledger, pipeline, &run, answer);
        batch_run_drop_asides(&run);
        outbox_deinit(&outbox);
        records_deinit(&records);
        first += step;
    } while (ok && first < count);
    pipeline_close(pipeline);
    return answer;
}

const char *run_sql(struct ledger *ledger, const struct user_sql_text *source,
                    const struct sql_input *inputs, size_t count)
{
    return run_sql_at(ledger, source, inputs, count, SQL_TIME_MS);
}

const char *run_sql_at(struct ledger *ledger, const struct user_sql_text *source,
                       const struct sql_input *inputs, size_t count, int64_t time_ms)
{
    return run_all(ledger, &(struct config){0}, source, &(struct table_job){0}, inputs, count,
                   time_ms);
}

static struct user_sql_text table_job_source(const struct table_job *job, struct config *config)
{
    static char *TOPICS[] = {(char *)"orders", (char *)"refunds"};

    *config = (struct config){
        .input_topics = {.items = TOPICS, .count = job->is_one_partition ? 1 : 2},
        .output_table = (char *)(job->table != NULL ? job->table : "t"),
        .table = job->settings,
        .database = job->defs[0] != NULL ? (char *)"postgresql://" : NULL,
    };
    return (struct user_sql_text){
        .file = "p.sql", .text = job->own != NULL ? job->own : "", .only_creates = true};
}

const char *run_table_job(struct ledger *ledger, const struct table_job *job,
                          const struct sql_input *inputs, size_t count)
{
    struct config config;
    struct user_sql_text source = table_job_source(job, &config);

    warnings_reset();
    return run_all(ledger, &config, &source, job, inputs, count, SQL_TIME_MS);
}

void assert_says(const char *answer, const char *words)
{
    if (strstr(answer, words) == NULL) {
        fail_msg("no '%s' in: %s", words, answer);
    }
}
