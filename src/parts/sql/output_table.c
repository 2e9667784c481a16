#include "parts/sql/output_table.h"

#include "base/log.h"
#include "base/mem.h"
#include "parts/database/database_columns.h"
#include "parts/sql/bad_records.h"

#include <stdlib.h>
#include <string.h>

/* Stand for those of a table of the database that wasn't asked yet. No batch is staged with
 * them. */
#define UNKNOWN_COLUMNS "kafka_key TEXT, kafka_value TEXT"

/* In the database, a dot in the setting itself stands behind a schema. One in a topic's name
 * doesn't. */
static char *target_name_in_database(const char *pattern, const char *topic)
{
    const char *dot = strchr(pattern, '.');
    char *before = mem_print("%.*s", dot == NULL ? 0 : (int)(dot - pattern), pattern);
    char *schema = config_topic_name(before, topic);
    char *table = config_topic_name(dot == NULL ? pattern : dot + 1, topic);
    char *name = user_sql_database_name(dot == NULL ? NULL : schema, table);

    free(before);
    free(schema);
    free(table);
    return name;
}

/* The table of that input topic. */
static bool target_init(struct user_sql_target *target, const struct config *config,
                        struct ledger *ledger, const char *topic, struct err *err)
{
    char *columns = NULL;
    bool ok;

    if (config->database == NULL) {
        target->table = config_topic_name(config->output_table, topic);
        return true;
    }
    target->table = target_name_in_database(config->output_table, topic);
    ok = database_columns_load(ledger, target->table, &columns, err);
    target->columns = columns != NULL ? columns : mem_text(UNKNOWN_COLUMNS);
    return ok;
}

static void target_deinit(struct user_sql_target *target)
{
    free((char *)(uintptr_t)target->table);
    free((char *)(uintptr_t)target->columns);
}

struct targets {
    struct user_sql_target *items;
    size_t count;
};

/* One table for all input topics, or one for each. */
static bool targets_init(struct targets *targets, const struct config *config,
                         struct ledger *ledger, struct err *err)
{
    const struct config_list *inputs = &config->input_topics;
    bool ok = true;

    targets->count = strstr(config->output_table, "{topic}") == NULL ? 1 : inputs->count;
    targets->items = mem_array(targets->count, sizeof(*targets->items));
    for (size_t i = 0; ok && i < targets->count; i++) {
        /* A pattern may have found no topic yet. */
        ok = target_init(&targets->items[i], config, ledger,
                         i < inputs->count ? inputs->items[i] : "", err);
        targets->items[i].topic = targets->count > 1 ? inputs->items[i] : NULL;
    }
    return ok;
}

static void targets_deinit(struct targets *targets)
{
    for (size_t i = 0; i < targets->count; i++) {
        target_deinit(&targets->items[i]);
    }
    free(targets->items);
}

bool output_table_follows(const struct config *config)
{
    return config->output_table != NULL && config->database != NULL;
}

bool output_table_follow(const struct config *config, struct ledger *ledger, struct user_sql *sql,
                         struct err *err)
{
    struct targets targets = {0};
    bool ok = !output_table_follows(config) || targets_init(&targets, config, ledger, err);

    for (size_t i = 0; ok && i < targets.count; i++) {
        user_sql_follow(sql, &targets.items[i]);
    }
    targets_deinit(&targets);
    return ok;
}

bool output_table_add(const struct config *config, struct ledger *ledger, struct user_sql_text *sql,
                      char **text, struct err *err)
{
    struct targets targets;
    char *whole;
    bool ok;

    if (config->output_table == NULL || output_table_follows(config)) {
        return true;
    }
    ok = targets_init(&targets, config, ledger, err) &&
         user_sql_fill(ledger, sql, targets.items, targets.count, &whole, err);
    targets_deinit(&targets);
    if (!ok) {
        return false;
    }
    *sql = (struct user_sql_text){.file = sql->file == NULL ? "output.table" : sql->file,
                                  .text = whole,
                                  .made_from = strlen(sql->text),
                                  .settings = sql->settings};
    free(*text);
    *text = whole;
    return true;
}

/* The records of a table without {topic} are all; else those of one topic, which follow each
 * other. */
static size_t table_end(const struct config *config, const struct user_sql_run *run, size_t from)
{
    const struct range *ranges = run->batch->ranges;
    const struct input_record *records = run->records->items;
    size_t until = from + 1;

    if (strstr(config->output_table, "{topic}") == NULL) {
        return run->limit;
    }
    while (until < run->limit &&
           ranges[records[until].range].input == ranges[records[from].range].input) {
        until++;
    }
    return until;
}

/* Warns once. Who makes a new table has to see it at the start; later batches aren't worth the
 * time. */
static bool warn_of_empty_columns(const struct config *config, struct ledger *ledger,
                                  const struct user_sql_run *run, struct err *err)
{
    enum { LOOKS_MAX = 100 };
    static unsigned looks;
    char *complaint = NULL;
    bool ok = true;

    looks += looks < LOOKS_MAX;
    for (size_t at = 0, end; ok && looks < LOOKS_MAX && at < run->limit; at = end) {
        const struct range *range = &run->batch->ranges[run->records->items[at].range];
        struct user_sql_target target = {0};

        end = table_end(config, run, at);
        ok = target_init(&target, config, ledger, run->batch->definition.inputs[range->input].topic,
                         err) &&
             user_sql_find_empty(ledger, run, at, end, &target, &complaint, err);
        if (complaint != NULL) {
            log_warning("output.table: %s", complaint);
            looks = LOOKS_MAX;
        }
        free(complaint);
        target_deinit(&target);
    }
    return ok;
}

/* What a person needs to see of the record to understand the reason; the caller frees it. */
static char *show_cause(const struct input_record *record, const char *reason)
{
    enum { KEY_SHOWN = 200 };
    char *fields;
    char *cause;

    if (strncmp(reason, "key: ", 5) == 0 && record->key.size >= 0) {
        return mem_print("; the key is %.*s", (int)err_fit(record->key.at, KEY_SHOWN),
                         record->key.at);
    }
    if (strstr(reason, ": missing") == NULL || record->value.size < 0) {
        return mem_text("");
    }
    fields = user_sql_field_names(record);
    cause = mem_print("; the record has %s", fields[0] == '\0' ? "no fields" : fields);
    free(fields);
    return cause;
}

/* The job may go on without the record. */
static bool check_aside(const struct config *config, struct ledger *ledger,
                        const struct user_sql_run *run, const struct user_sql_aside *aside,
                        struct err *err)
{
    const struct input_record *input = &run->records->items[aside->record];
    const struct range *range = &run->batch->ranges[input->range];
    const struct ledger_record record = {.topic = run->batch->definition.inputs[range->input].topic,
                                         .partition = range->partition,
                                         .offset = input->offset};
    bool skipped;

    if (!ledger_is_skipped(ledger, &record, &skipped, err)) {
        return false;
    }
    if (!skipped) {
        char *name = bad_records_name(run, aside->record);
        char *cause = show_cause(input, aside->reason);
        char *advice = bad_records_advice(config, run, aside->record);

        err_set(err, ERR_DECISION, 0, "%s doesn't fit the table (%s%s): change the table, %s", name,
                aside->reason, cause, advice);
        free(name);
        free(cause);
        free(advice);
    }
    return skipped;
}

bool output_table_check(const struct config *config, struct ledger *ledger,
                        const struct user_sql_run *run, struct err *err)
{
    bool ok = true;

    if (config->output_table == NULL) {
        return true;
    }
    if (run->batch->definition.on_bad_record != ON_BAD_RECORD_STOP) {
        return warn_of_empty_columns(config, ledger, run, err);
    }
    for (size_t i = 0; ok && i < run->aside_count; i++) {
        ok = check_aside(config, ledger, run, &run->asides[i], err);
    }
    return ok && warn_of_empty_columns(config, ledger, run, err);
}
