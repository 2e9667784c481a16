/* oncesink_state has these rows of the kind `definition`:
 *
 *     name                value
 *     (empty)             "DIGEST SINCE" of the current definition
 *     DIGEST              the text of a definition that is or was current
 *     job.revision=HASH   empty: some definition has had this revision
 *
 * Later releases compare these digests, so a line's form and its hash never change. */
#include "job/failover/job_definition.h"

#include "base/clock.h"
#include "base/count.h"
#include "base/hmac.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "config/config_format.h"
#include "config/config_inputs.h"
#include "config/config_list.h"
#include "config/config_table.h"
#include "config/config_value.h"
#include "job/serde/schema_load.h"
#include "job/stage/pipeline.h"
#include "ledger/ledger_state.h"
#include "protocol/provenance.h"
#include "sql/user_sql_text.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define STATE_DEFINITION "definition"
#define STATE_FIRST      "first"
#define SETTING_SQL_SUM  "CRC-32 of the SQL" /* reconfigure_note_settings stores it */

enum { LINE_SIZE = 64 };

/* With all that begin with output.table. */
static const char *const DEFINING_SETTINGS[] = {
    "error.topic",  "input.topics",        "input.topics.exclude", "isolation.level",
    "job.revision", "key.format",          "output.database",      "output.key.format",
    "output.topic", "output.value.format", "output.partitioner",   "pipeline.json",
    "pipeline.sql", "value.format",
};

struct definition_line {
    char text[LINE_SIZE];
};

/* ---- its text ---- */

static uint64_t definition_hash(const char *text)
{
    return bytes_fnv(BYTES_FNV_FIRST, (struct bytes){text, (int64_t)strlen(text)}) | 1;
}

static struct definition_line definition_name(uint64_t digest)
{
    struct definition_line name;

    snprintf(name.text, sizeof(name.text), "%016" PRIx64, digest);
    return name;
}

static bool definition_has_row(const struct config_row *row)
{
    bool has = strncmp(row->name, "output.table", strlen("output.table")) == 0;

    for (size_t i = 0; i < COUNT(DEFINING_SETTINGS); i++) {
        has |= strcmp(row->name, DEFINING_SETTINGS[i]) == 0;
    }
    return has;
}

/* Takes the value; NULL = the setting isn't set. */
static void definition_add_line(struct strlist *lines, const struct config_row *row, char *value)
{
    if (value != NULL && strcmp(value, config_row_default(row)) != 0) {
        strlist_add(lines, mem_print("%s=%016" PRIx64, row->name, definition_hash(value)));
    }
    free(value);
}

static int definition_compare_lines(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Sorts the lines, and takes them. */
static char *definition_join(struct strlist *lines)
{
    struct buffer text = {0};

    if (lines->count > 0) {
        qsort((void *)lines->items, lines->count, sizeof(*lines->items), definition_compare_lines);
    }
    for (size_t i = 0; i < lines->count; i++) {
        strbuf_add(&text, "%s\n", lines->items[i]);
    }
    strlist_deinit(lines);
    return strbuf_take(&text);
}

/* The setting's line in a text; "" = the setting has its default. */
static struct definition_line definition_find_line(const char *text, const char *name)
{
    struct definition_line line = {""};
    const size_t size = strlen(name);

    for (const char *at = text; *at != '\0'; at += strspn(at, "\n")) {
        const size_t line_size = strcspn(at, "\n");

        if (strncmp(at, name, size) == 0 && at[size] == '=') {
            snprintf(line.text, sizeof(line.text), "%.*s", (int)line_size, at);
        }
        at += line_size;
    }
    return line;
}

static bool definition_agree(const char *one, const char *other, const char *name)
{
    return strcmp(definition_find_line(one, name).text, definition_find_line(other, name).text) ==
           0;
}

/* ---- this process's ---- */

/* Comments, blanks and the case of words don't count. */
static char *definition_normal_sql(const char *sql)
{
    struct buffer normal = {0};
    struct sql_piece statement;

    while (statement = sql_statement(&sql), statement.at < statement.end) {
        char *tokens = sql_normal(statement);

        strbuf_add(&normal, "%s;", tokens);
        free(tokens);
    }
    return strbuf_take(&normal);
}

/* Replaces *value with what counts of it: not a file's path, a list's order, or a connection. */
static bool definition_reduce(const struct config_row *row, const char *sql, char **value,
                              bool *has_file, struct err *err)
{
    struct config_format format;
    struct strlist topics = {0};
    char *reduced = NULL;

    if (strcmp(row->name, "pipeline.sql") == 0) {
        reduced = definition_normal_sql(sql);
    } else if (strcmp(row->name, "output.table.hash.secret") == 0) {
        reduced = mem_text(hmac_of(*value, "", 0).hex);
    } else if (row->is_secret) {
        reduced = mem_text("set");
    } else if (row->type == CONFIG_TYPE_TOPICS && config_list_read(*value, &topics, err)) {
        reduced = definition_join(&topics);
    } else if (row->type == CONFIG_TYPE_FORMAT && config_format_read(*value, &format) &&
               format.file != NULL) {
        uint64_t hash = BYTES_FNV_FIRST;
        struct schema *schema = schema_load(&format, &hash, err);

        if (schema == NULL) {
            return err_wrap(err, "%s", row->name);
        }
        schema_free(schema);
        *has_file = true;
        reduced =
            mem_print("%016" PRIx64 "#%s", hash, format.message != NULL ? format.message : "");
    }
    if (reduced != NULL) {
        free(*value);
        *value = reduced;
    }
    return true;
}

bool job_definition_read(const struct config *config, struct job_definition *definition,
                         struct err *err)
{
    struct user_sql_text source;
    char *sql = pipeline_text(config, &source, err);
    struct strlist lines = {0};
    struct strlist by_settings = {0};
    bool has_file = false;
    bool ok = sql != NULL;

    for (size_t i = 0; ok && i < CONFIG_ROW_COUNT; i++) {
        const struct config_row *row = &CONFIG_ROWS[i];
        char *value = definition_has_row(row) ? config_value_text(config, row) : NULL;
        char sum[PROVENANCE_JOB_SIZE];

        if (value == NULL) {
            continue;
        }
        ok = definition_reduce(row, sql, &value, &has_file, err);
        definition_add_line(&lines, row, value);
        if (strcmp(row->name, "pipeline.sql") == 0) {
            provenance_job(sql, sum);
            definition_add_line(&by_settings, row, mem_text(sum));
        } else {
            definition_add_line(&by_settings, row, config_row_shown(config, row));
        }
    }
    free(sql);
    *definition = (struct job_definition){.text = definition_join(&lines),
                                          .by_settings = definition_join(&by_settings),
                                          .has_schema_file = has_file};
    definition->digest = ok ? definition_hash(definition->text) : 0;
    return ok;
}

void job_definition_deinit(struct job_definition *definition)
{
    free(definition->text);
    free(definition->by_settings);
    free(definition->first);
    *definition = (struct job_definition){0};
}

bool job_definition_check_files(const struct job_definition *definition,
                                const struct config *config, struct err *err)
{
    struct job_definition now;
    const bool is_same = job_definition_read(config, &now, err) && now.digest == definition->digest;

    job_definition_deinit(&now);
    return is_same ||
           err_set(err, ERR_RESTART, 0,
                   "the SQL or a schema file has changed since this process began. The process "
                   "exits, so that it doesn't use the new files with the old settings. Start the "
                   "process again, unless systemd or Kubernetes does that for you");
}

/* ---- the ledger's ---- */

static bool definition_is_stored(struct ledger *ledger, const char *name, bool *is_out,
                                 struct err *err)
{
    char *value = NULL;
    const bool ok = ledger_state_find(ledger, STATE_DEFINITION, name, &value, err);

    *is_out = value != NULL;
    free(value);
    return ok;
}

/* Its digest is 0 if the ledger has stored none. It has no text yet. */
static bool definition_find_current(struct ledger *ledger, struct job_definition *current,
                                    struct err *err)
{
    char *value = NULL;
    const bool ok = ledger_state_find(ledger, STATE_DEFINITION, "", &value, err);

    *current = (struct job_definition){0};
    if (value != NULL) {
        char *rest;

        current->digest = strtoull(value, &rest, 16);
        current->since = strtoll(rest, NULL, 10);
    }
    free(value);
    return ok;
}

bool job_definition_find_digest(struct ledger *ledger, uint64_t *digest_out, struct err *err)
{
    struct job_definition current;
    const bool ok = definition_find_current(ledger, &current, err);

    *digest_out = current.digest;
    return ok;
}

/* *text_out stays NULL if no job has started with the ledger. */
static bool definition_load_settings(struct ledger *ledger, char **text_out, struct err *err)
{
    struct strlist lines = {0};
    bool ok = ledger_state_find(ledger, STATE_DEFINITION, STATE_FIRST, text_out, err);

    for (size_t i = 0; ok && *text_out == NULL && i < CONFIG_ROW_COUNT; i++) {
        const struct config_row *row = &CONFIG_ROWS[i];
        char *value = NULL;

        ok = !definition_has_row(row) || ledger_last_setting(ledger, row->name, &value, err);
        if (value != NULL && value[0] != '\0' && strcmp(row->name, "pipeline.sql") == 0) {
            free(value);
            value = NULL;
            ok = ledger_last_setting(ledger, SETTING_SQL_SUM, &value, err);
        }
        definition_add_line(&lines, row, value);
    }
    if (lines.count > 0) {
        *text_out = definition_join(&lines);
    }
    return ok;
}

/* ---- the verdict ---- */

/* `ours` and `current`: texts of the same form. */
static bool definition_refuse_replaced(const char *ours, const char *current, struct err *err)
{
    struct buffer names = {0};

    for (size_t i = 0; i < CONFIG_ROW_COUNT; i++) {
        if (!definition_agree(ours, current, CONFIG_ROWS[i].name)) {
            strbuf_list(&names, ", ", "%s", CONFIG_ROWS[i].name);
        }
    }
    err_set(
        err, ERR_SETTINGS, JOB_DEFINITION_REPLACED,
        "this process can't be a standby, and won't run the job: the job last ran with a different "
        "%s. Copy the settings and files of the machine that ran the job last, and restart this "
        "process. To roll the job back to this machine's settings, set: job.revision = after-%.8s",
        strbuf_text(&names), definition_name(definition_hash(current)).text);
    buffer_deinit(&names);
    return false;
}

/* A job that has no input yet may have a typing error in input.topics. */
static bool definition_check_inputs(const struct config *config, struct ledger *ledger,
                                    const char *ours, const char *current, struct err *err)
{
    const struct definition_line revision = definition_find_line(ours, "job.revision");
    struct ledger_inputs inputs = {0};
    bool is_old_revision = true;
    bool has_common;

    if ((revision.text[0] != '\0' &&
         !definition_is_stored(ledger, revision.text, &is_old_revision, err)) ||
        !ledger_inputs_load(ledger, &inputs, err)) {
        return false;
    }
    has_common = inputs.count == 0 || definition_agree(ours, current, "input.topics");
    for (size_t i = 0; i < inputs.count; i++) {
        has_common |= config_inputs_has(config, inputs.items[i].topic);
    }
    if (!has_common && is_old_revision) {
        err_set(err, ERR_SETTINGS, 0,
                "the job '%s' in ledger.topic '%s' reads '%s', and has no input in common with "
                "input.topics. If these settings are for a different job, give that job its own "
                "job.name, ledger.topic and ledger.path. To replace all inputs of the existing "
                "job, set: job.revision = after-%.8s",
                config->job_name, config->ledger_topic, inputs.items[0].topic,
                definition_name(definition_hash(current)).text);
    }
    ledger_inputs_deinit(&inputs);
    return has_common || !is_old_revision;
}

/* The definition differs from the current one. */
static bool definition_judge_other(const struct job_definition *definition,
                                   const struct config *config, struct ledger *ledger,
                                   const struct job_definition *current, bool has_waited,
                                   struct err *err)
{
    const char *ours = current->digest != 0 ? definition->text : definition->by_settings;
    bool was_current;
    bool was_first;

    if (!definition_is_stored(ledger, definition_name(definition->digest).text, &was_current,
                              err) ||
        !definition_is_stored(ledger,
                              definition_name(definition_hash(definition->by_settings)).text,
                              &was_first, err)) {
        return false;
    }
    if (was_current || was_first) {
        return definition_refuse_replaced(ours, current->text, err);
    }
    if (!definition_check_inputs(config, ledger, ours, current->text, err)) {
        return false;
    }
    return !has_waited || current->digest == 0 || definition->since > current->since ||
           definition_refuse_replaced(ours, current->text, err);
}

bool job_definition_judge(struct job_definition *definition, const struct config *config,
                          const char *path, bool has_waited, struct err *err)
{
    struct job_definition current = {0};
    struct ledger *ledger = NULL;
    bool ok = ledger_open_to_read(path, &ledger, err) &&
              definition_find_current(ledger, &current, err) &&
              (current.digest != 0
                   ? ledger_state_find(ledger, STATE_DEFINITION,
                                       definition_name(current.digest).text, &current.text, err)
                   : definition_load_settings(ledger, &current.text, err));

    if (ok && current.text != NULL && current.digest != definition->digest &&
        strcmp(current.text, definition->by_settings) != 0) {
        ok = definition_judge_other(definition, config, ledger, &current, has_waited, err);
    }
    free(definition->first);
    definition->first = current.digest == 0 ? mem_text(current.text) : NULL;
    job_definition_deinit(&current);
    ledger_close(ledger);
    return ok;
}

/* ---- a new one ---- */

static bool definition_put(struct ledger *ledger, const char *text, struct err *err)
{
    const struct definition_line revision = definition_find_line(text, "job.revision");
    const int64_t wall_ms = CLOCK_SYSTEM.wall_ms(NULL);

    return ledger_state_put(ledger, STATE_DEFINITION, definition_name(definition_hash(text)).text,
                            text, wall_ms, err) &&
           (revision.text[0] == '\0' ||
            ledger_state_put(ledger, STATE_DEFINITION, revision.text, "", wall_ms, err));
}

bool job_definition_keep_first(const struct job_definition *definition, struct ledger *ledger,
                               struct err *err)
{
    return definition->first == NULL ||
           (ledger_begin(ledger, err) &&
            ledger_finish(ledger,
                          ledger_state_put(ledger, STATE_DEFINITION, STATE_FIRST, definition->first,
                                           CLOCK_SYSTEM.wall_ms(NULL), err),
                          err));
}

bool job_definition_store(const struct job_definition *definition, struct ledger *ledger,
                          struct err *err)
{
    const char *first = definition->first;
    const bool is_unchanged = first != NULL && strcmp(first, definition->by_settings) == 0;
    char current[LINE_SIZE];
    uint64_t digest;

    if (!job_definition_find_digest(ledger, &digest, err)) {
        return false;
    }
    snprintf(current, sizeof(current), "%016" PRIx64 " %" PRId64, definition->digest,
             is_unchanged && !definition->has_schema_file ? 0 : definition->since);
    if (!ledger_begin(ledger, err)) {
        return false;
    }
    if ((first != NULL && !is_unchanged && !definition_put(ledger, first, err)) ||
        !definition_put(ledger, definition->text, err) ||
        !ledger_state_put(ledger, STATE_DEFINITION, "", current, CLOCK_SYSTEM.wall_ms(NULL), err)) {
        ledger_rollback(ledger);
        return false;
    }
    if (!ledger_commit(ledger, err)) {
        return false;
    }
    if (digest != 0 || (first != NULL && !is_unchanged)) {
        log_notice(
            "the job's definition is replaced: the job now runs with changed SQL or settings. A "
            "standby process that still has the former SQL or settings won't take the job over. "
            "Copy the changes to each standby's machine, and restart the standby");
    }
    return true;
}
