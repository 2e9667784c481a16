/* Prints SQL that fills a table of the ledger as output.table does with its default settings. The
 * job never runs it: `--check` prints it as a starting point for people who need more than
 * output.table. tests/ledger/test_sqlite_table_print.c compares its results with those of
 * table/. */
#include "sql/sqlite_table_internal.h"

#include "base/strbuf.h"
#include "table/compat.h"
#include "table/version_guard.h"

#include <strings.h>

/* The lists that the statements are built from. Each column adds to those that concern it. */
struct printing {
    const struct table_def *def;
    const struct table_key *key;
    const char *key_json, *value_json; /* the columns of batch_changes with key and value */
    struct buffer names, values, key_names, key_values, updates, key_checks, value_checks;
    bool has_fields, needs_value;
};

/* The SQL expression for the column's value; the caller frees it. */
static char *printing_source(const struct printing *printing, const struct column *column,
                             bool in_key)
{
    static const char *const PARTS[] = {[FROM_TOPIC] = "topic",   [FROM_PARTITION] = "partition",
                                        [FROM_OFFSET] = "offset", [FROM_TIMESTAMP] = "timestamp",
                                        [FROM_KEY] = "kafka_key", [FROM_VALUE] = "kafka_value",
                                        [FROM_DELETED] = "0"};
    const char *of = in_key ? printing->key_json : printing->value_json;
    char *name = strbuf_quote(column->name, '\'');
    char *plain = sqlite_table_quote(column->name);
    char *source;

    if (column->source != FROM_FIELD) {
        source = mem_text(PARTS[column->source]);
    } else if (in_key && printing->key->count == 1) {
        source = compat_keeps_whole_key(printing->def) ? mem_text("kafka_key")
                                                       : mem_print("key_field(%s, %s)", of, name);
    } else if (column->kind == COLUMN_TEXT && compat_keeps_digits(printing->def)) {
        source = mem_print("field(%s, %s)", of, name);
    } else if (plain[0] != '"') {
        source = mem_print("%s ->> %s", of, name);
    } else {
        source = mem_print("%s ->> ('$.' || json_quote(%s))", of, name);
    }
    if (!in_key && column->source == FROM_FIELD &&
        change_is_envelope_name(column->name, column->name_size)) {
        char *from_row = source;

        source = mem_print("iif(json_type(%s, '$.%s') IS NULL, kafka_value ->> %s, %s)", of,
                           column->name, name, from_row);
        free(from_row);
    }
    free(plain);
    free(name);
    return source;
}

static bool is_strict_integer(const struct column *column, bool in_key)
{
    return (column->is_strict || in_key) &&
           (strcasecmp(column->type, "INTEGER") == 0 || strcasecmp(column->type, "INT") == 0);
}

static void printing_add_checks(struct printing *printing, const struct column *column, bool in_key,
                                const char *source)
{
    struct buffer *checks = in_key ? &printing->key_checks : &printing->value_checks;
    const char *subject = column->name;
    char *label;

    if (column->source != FROM_FIELD && column->source != FROM_KEY &&
        column->source != FROM_VALUE) {
        return;
    }
    if (column->source != FROM_FIELD) {
        subject += strlen("kafka_");
    } else if (in_key && printing->key->count == 1) {
        subject = "key";
    }
    label = strbuf_quote(subject, '\'');
    label[strlen(label) - 1] = '\0';
    if (in_key || (column->is_required && column->default_expr == NULL)) {
        strbuf_add(checks, "    WHEN %s IS NULL THEN %s: missing'\n", source, label);
        printing->needs_value |= !in_key && column->source == FROM_FIELD;
    }
    if (is_strict_integer(column, in_key)) {
        strbuf_add(checks, "    WHEN CAST(%s AS INTEGER) <> %s THEN %s: no integer'\n", source,
                   source, label);
    } else if ((column->is_strict || in_key) && column->kind == COLUMN_REAL) {
        strbuf_add(checks,
                   "    WHEN typeof(%s) = 'text' AND CAST(%s AS REAL) <> %s THEN %s: no number'\n",
                   source, source, source, label);
    }
    free(label);
}

static void printing_add_column(struct printing *printing, const struct column *column, bool in_key)
{
    char *name = sqlite_table_quote(column->name);
    char *source = printing_source(printing, column, in_key);
    char *value;

    if (in_key && is_strict_integer(column, in_key)) {
        value = mem_print("CAST(%s AS INTEGER)", source);
    } else if ((column->is_strict || in_key) && column->kind == COLUMN_BYTES) {
        value = mem_print("CAST(%s AS BLOB)", source);
    } else if (column->default_expr != NULL && !in_key) {
        value = mem_print("ifnull(%s, %s)", source, column->default_expr);
    } else {
        value = mem_text(source);
    }
    printing_add_checks(printing, column, in_key, source);
    strbuf_list(&printing->names, ", ", "%s", name);
    strbuf_list(&printing->values, ", ", "%s", value);
    if (in_key) {
        strbuf_list(&printing->key_names, ", ", "%s", name);
        strbuf_list(&printing->key_values, ", ", "%s", value);
    } else {
        strbuf_list(&printing->updates, ", ", "%s = excluded.%s", name, name);
        printing->has_fields |= column->source == FROM_FIELD;
    }
    free(value);
    free(source);
    free(name);
}

static void print_set_aside(struct buffer *sql, const struct printing *printing,
                            const char *records)
{
    const char *value = printing->value_json;
    bool needs_value = printing->key == NULL && printing->needs_value;

    if (printing->key == NULL && !printing->has_fields && printing->value_checks.size == 0) {
        return; /* any record fits */
    }
    strbuf_add(
        sql,
        "-- What doesn't fit the table leaves the batch.\nINSERT INTO set_aside\n"
        "SELECT topic, partition, offset, reason FROM (SELECT topic, partition, offset, CASE\n"
        "%s    WHEN %s IS NULL THEN %s\n",
        strbuf_text(&printing->key_checks), value, needs_value ? "'value: missing'" : "NULL");
    if (printing->has_fields) {
        strbuf_add(sql,
                   "    WHEN NOT json_valid(%s) THEN 'value: not JSON'\n"
                   "    WHEN json_type(%s) <> 'object' THEN 'value: no JSON object'\n",
                   value, value);
    }
    strbuf_add(sql,
               "%s    END AS reason FROM batch_changes WHERE %s)\nWHERE reason IS NOT NULL;\n\n",
               strbuf_text(&printing->value_checks), records);
}

/* The "1, " before a list of key columns lets SQLite use the index: it decides by the list's first
 * column, and a constant always fits. */
static void print_changes(struct buffer *sql, const struct printing *printing, const char *records)
{
    const char *value = printing->value_json;
    const char *keys = printing->key_values.at;
    bool is_list = printing->key->count > 1;
    char *row = mem_print(is_list ? "json_array(%s)" : "%s", keys);
    struct version_guard guard = {0};
    char *condition;

    memcpy(guard.parts, printing->def->parts, sizeof(guard.parts));
    condition = version_guard_for_write(&guard, "excluded");
    strbuf_add(sql,
               "-- A tombstone deletes its row.\nDELETE FROM %s WHERE (%s%s) IN\n"
               "    (SELECT %s%s FROM batch_changes WHERE %s AND %s IS NULL);\n\n",
               printing->def->name, is_list ? "1, " : "", printing->key_names.at,
               is_list ? "1, " : "", keys, records, value);
    strbuf_add(sql,
               "-- The others write their rows, the newest last, unless a later record deletes the "
               "row.\nINSERT INTO %s AS t (%s)\nSELECT %s\nFROM batch_changes\n"
               "LEFT JOIN (SELECT %s AS deleted, max(rowid) AS until FROM batch_changes\n"
               "           WHERE %s AND %s IS NULL GROUP BY 1) ON deleted = %s\n"
               "WHERE %s AND %s IS NOT NULL AND batch_changes.rowid > ifnull(until, -1)\n"
               "ON CONFLICT (%s) DO ",
               printing->def->name, printing->names.at, printing->values.at, row, records, value,
               row, records, value, printing->key_names.at);
    if (printing->updates.size == 0) {
        strbuf_add(sql, "NOTHING;\n");
    } else {
        strbuf_add(sql, "UPDATE SET %s%s%s;\n", printing->updates.at,
                   condition == NULL ? "" : "\nWHERE ", condition == NULL ? "" : condition);
    }
    free(condition);
    free(row);
}

/* `records`: an SQL condition that selects this table's records. */
static void print_table(struct buffer *sql, const struct table_def *def, const char *records)
{
    const struct table_settings defaults = {0};
    bool is_typed = def->compat.release == RELEASE_TODAY;
    struct printing printing = {.def = def,
                                .key = row_usual_key(def, &defaults),
                                .key_json = is_typed ? "typed_key" : "key",
                                .value_json = is_typed ? "typed_value" : "value"};
    struct buffer *lists[] = {&printing.names,       &printing.values,  &printing.key_names,
                              &printing.key_values,  &printing.updates, &printing.key_checks,
                              &printing.value_checks};

    if (!compat_opens_envelopes(def)) {
        printing.key_json = "kafka_key";
        printing.value_json = "kafka_value";
    }
    for (size_t i = 0; i < def->count; i++) {
        if (def->columns[i].generation != GENERATED_STORED) {
            printing_add_column(&printing, &def->columns[i], table_key_has(printing.key, i));
        }
    }
    print_set_aside(sql, &printing, records);
    if (printing.key != NULL) {
        print_changes(sql, &printing, records);
    } else {
        strbuf_add(sql, "INSERT INTO %s (%s)\nSELECT %s FROM batch_changes WHERE %s;\n", def->name,
                   printing.names.at, printing.values.at, records);
    }
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        buffer_deinit(lists[i]);
    }
}

/* True: the last statement has no semicolon. */
static bool text_is_open(const char *text)
{
    bool is_open = false;

    for (struct sql_piece token; token = sql_token(&text), token.at < token.end;) {
        is_open = !sql_is(token, ";");
    }
    return is_open;
}

static bool print_target(struct buffer *sql, const struct sqlite_tables *tables,
                         const struct target *target, struct err *err)
{
    struct user_sql *from = tables->sql;
    char *records = tables->targets->count == 1
                        ? mem_text("true")
                        : mem_print("topic = '%s'", target->topics.items[0]);
    char *type = NULL;
    char *definition = NULL;
    bool ok = sqlite_table_is_in_text(from, target->name) ||
              user_sql_find(from->ledger, target->name, &type, &definition, err);

    strbuf_add(sql, "\n");
    if (definition != NULL) {
        strbuf_add(sql, "%s;\n\n", definition);
    }
    print_table(sql, target->def, records);
    free(definition);
    free(type);
    free(records);
    return ok;
}

bool sqlite_tables_print(struct sqlite_tables *tables, char **text_out, struct err *err)
{
    const struct user_sql *sql = tables->sql;
    const struct targets *targets = tables->targets;
    struct buffer text = {0};
    bool ok = true;

    strbuf_add(&text, "%s%s", sql->text, text_is_open(sql->text) ? "\n;\n" : "");
    strbuf_add(&text, "\n-- As output.table with its default settings. This SQL doesn't know "
                      "Debezium's truncates\n-- and unchanged large values, and a null in a change "
                      "event becomes the column's default.\n");
    for (size_t i = 0; ok && i < targets->count; i++) {
        ok = targets->items[i]->def == NULL || print_target(&text, tables, targets->items[i], err);
    }
    *text_out = strbuf_take(&text);
    return ok;
}
