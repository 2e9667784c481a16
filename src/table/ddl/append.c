#include "table/ddl/append.h"

#include "config/config_table.h"
#include "table/def/table_form.h"
#include "table/value/logical_type.h"

#include <yyjson.h>

static bool column_takes_name(const struct column *column)
{
    return !column->is_list && (column->kind == COLUMN_TEXT || column->kind == COLUMN_ANY ||
                                column->kind == COLUMN_OTHER);
}

void append_define(struct table_def *def, const struct table_settings *settings)
{
    const struct column *schema = table_def_find(def, "kafka_schema");

    def->is_appended = settings->rules == TABLE_RULES_APPEND;
    if (!def->is_appended) {
        return;
    }
    table_def_take_column(def, FROM_RAW);
    table_def_take_column(def, FROM_BASE64);
    if (schema != NULL && column_takes_name(schema) && !(def->form & FORM_SCHEMA_FIELD)) {
        table_def_take_column(def, FROM_SCHEMA);
    }
}

/* SQLite can generate an INTEGER PRIMARY KEY, too. But that is also what a job without the rule
 * creates for keys such as {"id":7}. */
static bool key_is_new_for_each_record(const struct table_def *def, const struct table_key *key)
{
    for (size_t i = 0; i < key->count; i++) {
        const struct column *column = &def->columns[key->columns[i]];
        bool is_serial =
            column->generation == GENERATED_BY_DEFAULT || column->generation == GENERATED_ALWAYS ||
            (column->default_expr != NULL && strstr(column->default_expr, "nextval(") != NULL);

        if (column->source == FROM_OFFSET ||
            (is_serial && key->is_primary && !def->dialect->is_ledger)) {
            return true;
        }
    }
    return false;
}

static bool append_check_bytes(const struct table_def *def, const struct column *column,
                               struct err *err)
{
    if (column == NULL || (column->kind == COLUMN_BYTES && !column->is_list) ||
        (column->kind == COLUMN_TEXT && def->dialect->is_ledger) || column_keeps_any(column)) {
        return true;
    }
    return err_set(err, ERR_SETTINGS, 0,
                   "output.table.rules = append: the job writes raw bytes to the column %s of the "
                   "table %s, but the column's type can't hold them. Make it a %s. If the column "
                   "has your own data, rename it instead",
                   column->name, def->name, def->dialect->is_ledger ? "BLOB" : "bytea");
}

static bool append_check_columns(const struct table_def *def, const struct table_settings *settings,
                                 struct err *err)
{
    struct ddl ddl = {0};
    bool ok = def->parts[FROM_KEY] != NULL && table_def_keeps_value(def);

    if (!ok && !ddl_add_record_columns(&ddl, def, def->dialect)) {
        err_set(err, ERR_SETTINGS, 0,
                "output.table.rules = append: the job can't add its kafka_ columns, such as "
                "kafka_raw, to the table %s. The table has too many columns, or a generated column "
                "already has the name of a kafka_ column. Name another table in output.table",
                def->name);
    } else if (!ok && !settings->create_columns) {
        char *statement = ddl_statement(&ddl, def, def->name, def->dialect);

        err_set(err, ERR_SETTINGS, 0,
                "output.table.rules = append: the table %s needs the columns kafka_key and "
                "kafka_raw. Set output.create.columns = true, or %s%s",
                def->name,
                def->dialect->is_ledger ? "add them to the table's CREATE TABLE" : "run: ",
                def->dialect->is_ledger ? "" : statement);
        free(statement);
    } else {
        ok = true;
    }
    ddl_deinit(&ddl);
    return ok;
}

bool append_check_table(const struct table_def *def, const struct table_settings *settings,
                        struct err *err)
{
    if (!def->is_appended) {
        return true;
    }
    for (size_t i = 0; i < def->key_count; i++) {
        if (!key_is_new_for_each_record(def, &def->keys[i])) {
            return err_set(err, ERR_SETTINGS, 0,
                           "output.table.rules = append makes a row of each record, but the table "
                           "%s has a unique key with the column %s. Fill another table, with a "
                           "new job",
                           def->name, def->columns[def->keys[i].columns[0]].name);
        }
    }
    return append_check_bytes(def, def->parts[FROM_KEY], err) &&
           append_check_bytes(def, def->parts[FROM_RAW], err) &&
           append_check_columns(def, settings, err);
}

/* `before` may have made-up values beside the key. Its schema also describes a key without one. */
void append_read_event(struct change *change, const struct table_def *def,
                       const struct table_settings *settings)
{
    if (settings->rules != TABLE_RULES_APPEND) {
        return;
    }
    if (change->row.type != NULL && change->row.type->branch != NULL &&
        !(def != NULL && (def->form & FORM_UNTYPED_UNIONS))) {
        change->row.type = change->row.type->branch;
    }
    if (change->op != CHANGE_DELETE) {
        return;
    }
    if (change_part_is_null(&change->key)) {
        change->row = change->before;
    } else if (yyjson_is_obj(change->key.json)) {
        change->row = change->key;
        if (change->value_schema == 0 && !change->is_decoded) {
            change->row.type = NULL; /* the inserts have filled the columns without types */
        } else if (change->key.type == NULL) {
            change->row.type = change->before.type;
        }
    }
}

/* A field's own column shows its bytes, as it shows a string. Only JSON has them in base64. */
static bool row_has_base64(const struct row *row, struct table_def *def,
                           const struct change *change)
{
    const struct base64_paths paths = base64_paths_of(def, change);
    const struct column *raw = def->parts[FROM_RAW];

    return paths.is_nested || (paths.text != NULL && raw != NULL && row->fault[0] == '\0' &&
                               cell_has_value(&row->cells[raw - def->columns]));
}

bool append_add_columns(struct ddl *ddl, struct table_def *def, const struct change *change,
                        const struct row *row)
{
    bool lacks = def->parts[FROM_KEY] == NULL || !table_def_keeps_value(def);

    if (!def->is_appended) {
        return false;
    }
    if (lacks) {
        (void)ddl_add_record_columns(ddl, def, def->dialect); /* append_check_table has tried it */
    }
    if (change->schema_name != NULL && def->parts[FROM_SCHEMA] == NULL) {
        lacks |= ddl_add_part(ddl, def, def->dialect, FROM_SCHEMA);
    }
    if (def->parts[FROM_BASE64] == NULL && row_has_base64(row, def, change)) {
        lacks |= ddl_add_part(ddl, def, def->dialect, FROM_BASE64);
    }
    if (change->event != NULL && table_def_find(def, "op") == NULL &&
        table_def_column_alike(def, "op") == NULL) {
        lacks |= ddl_add_op(ddl, def, def->dialect);
    }
    return lacks;
}

bool append_check_format(const struct config *config, const struct change *change, struct err *err)
{
    enum { FRAMING_BYTES = 5 }; /* a zero, and the schema's id */
    const struct bytes value = change->record->value;

    if (config->table.rules != TABLE_RULES_APPEND || value.size < FRAMING_BYTES ||
        value.at[0] != '\0' || config_row_is_set(config, "value.format")) {
        return true;
    }
    return err_set(
        err, ERR_DECISION, 0,
        "a value of the topic '%s' begins with a zero byte, so the value may be in a schema "
        "registry's format. To store the value's fields in columns, set value.format = registry "
        "and schema.registry.url. To store the bytes as they are, set value.format = %s",
        change->topic, config_row("value.format")->fallback);
}
