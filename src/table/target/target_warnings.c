/* A column that matches no field stays NULL in each row, and a field that matches no column is
 * dropped. Neither is an error, so users would notice late: the log warns of both. */
#include "table/target/target.h"

#include "base/hash.h"
#include "base/log.h"
#include "base/strbuf.h"
#include "base/strlist.h"
#include "base/text.h"
#include "config/config_mapping.h"
#include "table/row/headers.h"
#include "table/target/near_miss.h"

#include <yyjson.h>

enum {
    SAMPLE_RECORDS = 1000, /* an optional field should appear within so many records */
    SHOWN_MAX = 400,       /* bytes of names in a message */
    LEFT_OUT_MAX = 200,    /* fields: beyond that, the names are probably data */
};

/* It turns off triggers, and also the cascades that a copy of MySQL needs. */
#define REPLICA_ADVICE "add options=-csession_replication_role%3Dreplica to output.database"

static void list_add(struct buffer *list, const char *name)
{
    if (list->size < SHOWN_MAX) {
        strbuf_list(list, ", ", "%.*s", err_fit(name, SHOWN_MAX), name);
    }
}

char *target_field_names(const struct change *change)
{
    yyjson_obj_iter fields = yyjson_obj_iter_with(change->row.json);
    struct buffer names = {0};

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&fields)) != NULL;) {
        list_add(&names, change_json_name(name));
    }
    return strbuf_take(&names);
}

/* ---- fields without a column ---- */

/* Fields of the first batch may be left out on purpose, so they are logged as info. A field that
 * appears later gets a warning. */
static void warnings_tell_left_out(const struct target *target, const struct ddl *ddl)
{
    char *statement = ddl_statement(ddl, target->def, target->def->name, target->def->dialect);
    struct buffer names = {0};
    char *text;

    for (size_t i = 0; i < ddl->count; i++) {
        list_add(&names, ddl->columns[i].name);
    }
    text = mem_print("%s has no column for these %sfields, which are left out: %s. To keep them "
                     "from now on, set output.create.columns = true, or: %s",
                     target->def->name, target->warnings.has_batch ? "new " : "",
                     strbuf_text(&names), statement);
    if (target->warnings.has_batch || target->def->is_jdbc) {
        warning_say(WARN_NEW_FIELD, 0, "%s", text);
    } else {
        log_info("%s", text);
    }
    free(text);
    buffer_deinit(&names);
    free(statement);
}

/* Adds the entries of output.table.rename that part a field from the column with other capitals.
 * Without an entry of its own, that column's field would count as misspelt. */
static void renames_add(struct strlist *renames, const struct column *alike, const char *field)
{
    char *own = mem_print("%s:%s", alike->name, alike->name);
    size_t number = 2;

    if (strlist_has(renames, own)) {
        number = renames->count + 1;
        free(own);
    } else {
        strlist_add(renames, own);
    }
    strlist_add(renames, mem_print("%s:%s_%zu", field, field, number));
}

static void warnings_tell_impossible(const struct table_def *def, const char *fields,
                                     const struct strlist *renames)
{
    struct buffer advice = {0};

    for (size_t i = 0; i < renames->count; i++) {
        strbuf_add(&advice, "%s%s",
                   i == 0 ? ". For columns from now on, set output.create.columns = true and "
                            "output.table.rename = "
                          : ",",
                   renames->items[i]);
    }
    warning_say(WARN_IMPOSSIBLE_COLUMN, 0,
                "%s can't have a column for these fields, which are left out: %s. %s%s", def->name,
                fields, def->dialect->column_rules, strbuf_text(&advice));
    buffer_deinit(&advice);
}

static void warnings_extras(struct target *target, const struct change *change,
                            const struct row *row)
{
    struct target_warnings *warnings = &target->warnings;
    struct ddl ddl = {0};
    struct buffer impossible = {0};
    struct strlist renames = {0};
    uint64_t hash = 0;

    for (size_t i = 0; i < row->extra_count; i++) {
        yyjson_val *name = row->extras[i];

        /* Only of a field that isn't null is the type known. */
        hash = 3 * hash + hash_bytes(change_json_name(name), yyjson_get_len(name)) +
               !yyjson_is_null(yyjson_obj_iter_get_val(name));
    }
    if (hash == warnings->left_out_hash) {
        return;
    }
    warnings->left_out_hash = hash;
    for (size_t i = 0; i < row->extra_count && warnings->left_out.count < LEFT_OUT_MAX; i++) {
        const char *name = change_json_name(row->extras[i]);

        if (strlist_has(&warnings->left_out, name)) {
            continue;
        }
        if (!field_map_may_add(target->def, row->extras[i])) {
            const struct column *alike =
                table_def_column_alike(target->def, field_map_column_name(target->def->map, name));

            if (alike != NULL && !alike->has_field) {
                continue; /* warnings_columns tells of that column, and of the capitals */
            }
            if (alike != NULL && target->def->dialect->ignores_case) {
                renames_add(&renames, alike, name);
            }
            list_add(&impossible, name[0] != '\0' ? name : "\"\"");
        } else if (!ddl_add_field(&ddl, target->def, change, row->extras[i])) {
            continue;
        }
        strlist_add(&warnings->left_out, mem_text(name));
    }
    if (impossible.size > 0) {
        warnings_tell_impossible(target->def, impossible.at, &renames);
    }
    strlist_deinit(&renames);
    buffer_deinit(&impossible);
    if (ddl_has_columns(&ddl)) {
        warnings_tell_left_out(target, &ddl);
    }
    ddl_deinit(&ddl);
}

/* A row that is deleted and inserted can't take along what no statement names. */
static void warnings_excluded(const struct table_def *def, const struct change *change,
                              const struct row *row)
{
    const bool is_anew = row->op == ROW_REPLACE ||
                         (row->op == ROW_DELETE && change->new_key.json != NULL) ||
                         (row->op == ROW_MOVE && def->parts[FROM_DELETED] != NULL);

    for (size_t i = 0; is_anew && i < def->count; i++) {
        struct column *column = &def->columns[i];

        if (field_map_spares(def, i) && column->generation == GENERATED_NEVER) {
            warning_say(
                WARN_RESET_COLUMN, column->subject,
                "%s: an update %s became a new row, with the default in the excluded column "
                "%s. Keep values of your own in another table",
                def->name, row->key == NULL ? "without a key" : "of a key", column->name);
        }
    }
}

/* ---- a row ---- */

static void warnings_false_schema(struct table_def *def, const struct table_settings *settings)
{
    const bool is_copy = settings->key == TABLE_KEY_KEY || settings->key == TABLE_KEY_VALUE;

    if (!table_def_keeps_value(def) &&
        (is_copy || table_def_column(def, "schema", strlen("schema"), 0) == NULL) &&
        !field_map_excludes(def->map, "schema")) {
        warning_say(WARN_FALSE_SCHEMA, def->subject,
                    "%s: a value with only schema and payload counts as Kafka Connect's envelope, "
                    "so its field schema is left out. A column %s keeps it",
                    def->name, is_copy ? "kafka_value" : "schema");
    }
}

void target_warnings_row(struct target *target, const struct table_settings *settings,
                         const struct change *change, const struct row *row, size_t index)
{
    warnings_excluded(target->def, change, row);
    headers_warn(target->def, settings, change->record->headers);
    if (change->has_false_schema) {
        warnings_false_schema(target->def, settings);
    }
    if (yyjson_obj_size(change->row.json) == 0) {
        return;
    }
    target->warnings.records++;
    target->warnings.last_record = index + 1;
    /* With the whole value in a column, no field is lost. */
    if (row->extra_count > 0 && !row->has_usual_fields && !table_def_keeps_value(target->def)) {
        warnings_extras(target, change, row);
    }
}

/* ---- columns without a field ---- */

static bool is_misspelt(const struct column *column, const struct change *change)
{
    yyjson_obj_iter fields = yyjson_obj_iter_with(change->row.json);

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&fields)) != NULL;) {
        if (near_miss_names(column->name, change_json_name(name))) {
            return true;
        }
    }
    return false;
}

static bool is_for_field(const struct table_def *def, size_t index)
{
    const struct column *column = &def->columns[index];

    return column->source == FROM_FIELD && column->generation == GENERATED_NEVER &&
           !table_key_has(table_def_primary(def), index) && !field_map_spares(def, index) &&
           !change_is_envelope_name(column->name, column->name_size);
}

/* Protobuf leaves out a field that isn't set. */
static bool schema_has_field(const struct field_type *type, const struct table_def *def,
                             const struct column *column)
{
    for (size_t i = 0; type != NULL && i < type->count && type->members[i].name != NULL; i++) {
        const char *name = type->members[i].name;

        if (table_def_field_column(def, name, strlen(name), i) == column) {
            return true;
        }
    }
    return false;
}

static const char *empty_advice(const struct change *change, bool has_typo)
{
    if (has_typo) {
        return "Set output.table.names or output.table.rename, or name the columns as the fields "
               "are written";
    }
    if (change->is_debezium) {
        return "If the source still has such a column, the connector excludes it, or doesn't know "
               "its type: include.unknown.datatypes=true sends such types";
    }
    return "If a column is meant for one of these fields, give it that name";
}

/* Warns of columns that no field fills. A column with a default may be meant that way. A field may
 * be optional, so the warning waits for SAMPLE_RECORDS records, unless a schema names all fields, a
 * name looks misspelt, or no column has got a field at all. If each field of a log of events gets a
 * column, an empty one is of another type of event. */
static void warnings_columns(struct target *target, const struct change *last)
{
    struct table_def *def = target->def;
    struct buffer empty = {0};
    bool is_certain = target->warnings.records >= SAMPLE_RECORDS || last->row.type != NULL;
    const bool has_other_events = def->is_appended && target->alter.settings->create_columns;
    bool has_any = false;
    bool has_typo = false;

    for (size_t i = 0; i < def->count; i++) {
        const struct column *column = &def->columns[i];
        bool is_typo;

        if (!is_for_field(def, i) || column->has_field ||
            schema_has_field(last->row.type, def, column)) {
            has_any |= is_for_field(def, i);
            continue;
        }
        if (!warning_is_due(WARN_EMPTY_COLUMNS, column->subject)) { /* under an old definition */
            continue;
        }
        is_typo = is_misspelt(column, last);
        has_typo |= is_typo;
        if (is_typo || (column->default_expr == NULL && !has_other_events)) {
            list_add(&empty, column->name);
        }
    }
    if (empty.size > 0 && (is_certain || has_typo || !has_any)) {
        char *fields = target_field_names(last);

        warning_say(has_typo ? WARN_MISSPELT_COLUMN : WARN_EMPTY_COLUMNS,
                    warning_subject(def->text),
                    "output.table: columns of %s stay empty, as no record has fields of these "
                    "names: %s. The records have: %s. %s",
                    target->name, empty.at, fields, empty_advice(last, has_typo));
        free(fields);
        target->warnings.is_empty_told = true;
        for (size_t i = 0; i < def->count; i++) {
            warning_mute(WARN_EMPTY_COLUMNS, def->columns[i].subject);
        }
    }
    buffer_deinit(&empty);
}

/* ---- cascades ---- */

/* Nothing orders the events of two topics across batches. */
static void warn_of_cascade(const struct table_def *child, const struct table_def *parent,
                            bool has_mysql)
{
    warning_say(WARN_CASCADE, child->subject,
                "a delete in %s cascades to %s (ON DELETE), and the job fills both. If it reads "
                "a parent's delete late, that hits newer rows of the child. %s; see "
                "oncesink-debezium(7), Foreign keys and triggers",
                parent->name, child->name,
                has_mysql ? "Keep the cascade all the same, unless the source is MySQL 9.6 or later"
                          : "If the child's topic has its own deletes, as from PostgreSQL but not "
                            "from MySQL or MariaDB, " REPLICA_ADVICE);
}

void targets_warn_of_cascades(struct targets *targets)
{
    for (size_t i = 0; !targets->has_mysql && i < targets->topic_count; i++) {
        targets->has_mysql = drift_is_of_mysql(&targets->topics[i]->drift);
        if (targets->has_mysql) {
            log_notice("MariaDB, and MySQL before 9.6, send no events for cascades. If a foreign "
                       "key of the source has CASCADE or SET NULL, a copy without it keeps the "
                       "old rows; see oncesink-mysql(7)");
        }
    }
    for (size_t i = 0; i < targets->count; i++) {
        struct table_def *child = targets->items[i]->def;
        const struct target *parent = targets->items[i]->cascading_parent;

        if (child != NULL && parent != NULL && parent->def != NULL) {
            warn_of_cascade(child, parent->def, targets->has_mysql);
        }
    }
}

/* ---- a run ---- */

void target_warnings_end(struct target *target, const struct batch *batch,
                         const struct records *records)
{
    struct target_warnings *warnings = &target->warnings;
    struct change last;

    if (warnings->last_record > 0 && !warnings->is_empty_told) {
        change_read(&last, target_schemas(target), batch, records, warnings->last_record - 1);
        warnings_columns(target, &last);
        change_deinit(&last);
    }
    if (warnings->last_record > 0 && warning_is_due(WARN_ONLY_KEY, target->def->subject) &&
        field_map_includes_nothing(target->def->map)) {
        warning_say(WARN_ONLY_KEY, target->def->subject,
                    "output.table.include names no column of %s, so that table gets only its key. "
                    "The list holds for all tables: add this one's fields as TABLE.FIELD, or use "
                    "output.table.exclude",
                    target->name);
    }
    warnings->has_batch |= warnings->last_record > 0;
    target_begin_run(target);
}
