/* What the log says about a table while its rows are written. */
#include "table/target/target.h"

#include "base/log.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "table/row/headers.h"

#include <yyjson.h>

enum {
    SAMPLE_RECORDS = 1000, /* an optional field should appear within so many records */
    SHOWN_MAX = 400,       /* bytes of names in a message */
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

void target_warnings_row(struct target *target, const struct table_settings *settings,
                         const struct change *change, const struct row *row, size_t index)
{
    warnings_excluded(target->def, change, row);
    if (!target->warnings.is_headers_told) {
        target->warnings.is_headers_told =
            headers_tell_left_out(target->def, settings, change->record->headers);
    }
    if (yyjson_obj_size(change->row.json) == 0) {
        return;
    }
    target->warnings.records++;
    target->warnings.last_record = index + 1;
}

/* ---- columns without a field ---- */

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

/* Names the columns that no field fills. A column with a default may be meant that way. A field may
 * be optional, so the notice waits for SAMPLE_RECORDS records, unless a schema names all fields, or
 * no column has got a field at all. If each field of a log of events gets a column, an empty one is
 * of another type of event. */
static void warnings_columns(struct target *target, const struct change *last)
{
    struct table_def *def = target->def;
    struct buffer empty = {0};
    bool is_certain = target->warnings.records >= SAMPLE_RECORDS || last->row.type != NULL;
    const bool has_other_events = def->is_appended && target->alter.settings->create_columns;
    bool has_any = false;

    for (size_t i = 0; i < def->count; i++) {
        const struct column *column = &def->columns[i];

        if (!is_for_field(def, i) || column->has_field ||
            schema_has_field(last->row.type, def, column)) {
            has_any |= is_for_field(def, i);
        } else if (column->default_expr == NULL && !has_other_events) {
            list_add(&empty, column->name);
        }
    }
    if (empty.size > 0 && (is_certain || !has_any)) {
        char *fields = target_field_names(last);

        log_notice("output.table: columns of %s stay empty, as no record has fields of these "
                   "names: %s. The records have: %s%s",
                   target->name, empty.at, fields,
                   last->is_debezium ? ". If the source still has such a column, the connector "
                                       "excludes it, or doesn't know its type: "
                                       "include.unknown.datatypes=true sends such types"
                                     : "");
        free(fields);
        target->warnings.is_empty_told = true;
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
    warnings->has_batch |= warnings->last_record > 0;
    target_begin_run(target);
}
