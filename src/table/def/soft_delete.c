#include "table/def/soft_delete.h"

#include "table/change/change.h"

#include <strings.h>

#define USUAL_NAME "kafka_deleted"

const char *soft_delete_name(const struct table_settings *settings)
{
    return settings->deleted_column != NULL ? settings->deleted_column : USUAL_NAME;
}

struct column *soft_delete_column(const struct table_def *def,
                                  const struct table_settings *settings)
{
    const char *name = soft_delete_name(settings);

    if (def->parts[FROM_DELETED] != NULL && strcasecmp(name, USUAL_NAME) == 0) {
        return def->parts[FROM_DELETED];
    }
    return table_def_find(def, name);
}

bool soft_delete_is_ordinary_field(const struct table_settings *settings)
{
    return settings->rules == TABLE_RULES_JDBC && settings->deletes != TABLE_DELETES_MARK;
}

bool soft_delete_is_text(const struct column *column)
{
    if (column->kind == COLUMN_ANY) {
        return strcmp(column->name, CHANGE_DELETED_FIELD) == 0;
    }
    return column->kind == COLUMN_TEXT && strcasecmp(column->name, USUAL_NAME) != 0;
}

/* Why the column can't become FROM_DELETED; NULL = it can. */
static const char *soft_delete_fault(const struct table_def *def, const struct column *column)
{
    enum column_kind kind = column->kind;

    if (column->source != FROM_FIELD || column->generation != GENERATED_NEVER) {
        return "the job or the database fills it with something else";
    }
    if (strcasecmp(column->name, USUAL_NAME) == 0) {
        return "the table's form deleted-field makes it an ordinary column";
    }
    if (table_def_key_has(def, table_def_primary(def), column)) {
        return "it is in the primary key";
    }
    if (column->is_list || (kind != COLUMN_BOOLEAN && kind != COLUMN_INTEGER &&
                            kind != COLUMN_TEXT && kind != COLUMN_ANY)) {
        return "it is no boolean, integer or text";
    }
    return NULL;
}

void soft_delete_define(struct table_def *def, const struct table_settings *settings)
{
    struct column *column = soft_delete_column(def, settings);

    if (settings->deletes == TABLE_DELETES_MARK && def->parts[FROM_DELETED] == NULL &&
        column != NULL && soft_delete_fault(def, column) == NULL) {
        column->source = FROM_DELETED;
        def->parts[FROM_DELETED] = column;
    }
}

bool soft_delete_check(const struct table_def *def, const struct table_settings *settings,
                       struct err *err)
{
    const struct column *named = soft_delete_column(def, settings);
    const char *setting = NULL;

    if (def->parts[FROM_DELETED] == NULL) {
        if (settings->deletes != TABLE_DELETES_MARK || named == NULL) {
            return true;
        }
        return err_set(err, ERR_SETTINGS, 0,
                       "output.table.deletes = mark can't use the column %s of the table %s, since "
                       "%s. Name another one in output.table.deleted.column",
                       named->name, def->name, soft_delete_fault(def, named));
    }
    if (settings->deletes == TABLE_DELETES_IGNORE) {
        setting = "deletes = ignore";
    } else if (settings->upsert == TABLE_UPSERT_IGNORE) {
        setting = "upsert = ignore";
    } else if (named != def->parts[FROM_DELETED]) {
        setting = "deleted.column";
    }
    return setting == NULL ||
           err_set(err, ERR_SETTINGS, 0,
                   "output.table.%s can't go with the table %s, whose column " USUAL_NAME " asks "
                   "for soft deletes. Leave the setting out, or rename that column",
                   setting, def->name);
}
