#include "table/append.h"

#include "config/config_table.h"
#include "table/ddl.h"

void append_define(struct table_def *def, const struct table_settings *settings)
{
    def->is_appended = settings->rules == TABLE_RULES_APPEND;
    for (size_t i = 0; def->is_appended && i < def->count; i++) {
        struct column *column = &def->columns[i];

        if (column_source_of(column->name) == FROM_RAW && column->generation == GENERATED_NEVER) {
            column->source = FROM_RAW;
            def->parts[FROM_RAW] = column;
        }
        /* These warnings tell of lost values. WARN_OF_RAW takes their place. */
        column->warned |= 1ULL << WARN_OF_GUESS | 1ULL << WARN_OF_NAME;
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
        (column->kind == COLUMN_TEXT && def->dialect->is_ledger) ||
        (column->kind == COLUMN_ANY && (column->is_strict || column->type[0] == '\0'))) {
        return true;
    }
    return err_set(err, ERR_SETTINGS, 0,
                   "output.table.rules = append: the column %s of the table %s must take any "
                   "bytes. Make it a %s, or rename it",
                   column->name, def->name, def->dialect->is_ledger ? "BLOB" : "bytea");
}

static bool append_check_columns(const struct table_def *def, const struct table_settings *settings,
                                 struct err *err)
{
    struct ddl ddl = {0};
    bool ok = def->parts[FROM_KEY] != NULL && table_def_keeps_value(def);

    if (!ok && !ddl_add_record_columns(&ddl, def, def->dialect)) {
        err_set(err, ERR_SETTINGS, 0,
                "output.table.rules = append: the table %s has no room for the kafka_ columns. "
                "Fill another table",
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

bool append_check_format(const struct config *config, const struct change *change, struct err *err)
{
    enum { FRAMING_BYTES = 5 }; /* a zero, and the schema's id */
    const struct bytes value = change->record->value;

    if (config->table.rules != TABLE_RULES_APPEND || value.size < FRAMING_BYTES ||
        value.at[0] != '\0' || config_row_is_set(config, "value.format")) {
        return true;
    }
    return err_set(err, ERR_DECISION, 0,
                   "a value of the topic '%s' begins like a schema registry's id. To get its "
                   "fields, set value.format = registry and schema.registry.url. To store its "
                   "bytes, set value.format = %s",
                   change->topic, config_row("value.format")->fallback);
}
