/* Writes the columns that ddl.c has collected: as SQL, or as a table's definition for --try. */
#include "table/ddl/ddl.h"

#include "base/strbuf.h"

#include <yyjson.h>

/* Unless SQLite's table is STRICT, ANY turns "007" into 7. TEXT keeps the strings of a mixed field,
 * and a column without a type keeps each value as it is. */
static char *ddl_column_type(struct ddl_column column, const struct table_def *def,
                             const struct dialect *dialect)
{
    if (dialect->is_ledger && def != NULL && !def->columns[0].is_strict) {
        const bool is_decimal =
            column.kind == FIELD_DECIMAL || column.kind == FIELD_VARIABLE_DECIMAL;

        if (column.is_guessed ? def->is_appended : is_decimal && !column.is_list) {
            return mem_text("");
        }
        column.is_mixed = false;
    }
    /* cppcheck-suppress returnDanglingLifetime ; the text is on the heap */
    return dialect->type_for(&column);
}

/* False: a column of the key has DEFAULT NULL, so the key is a unique index. */
static bool ddl_key_is_primary(const struct ddl *ddl)
{
    for (size_t i = 0; i < ddl->count; i++) {
        if (ddl->columns[i].is_key && ddl->columns[i].default_expr != NULL) {
            return false;
        }
    }
    return true;
}

char *ddl_statement(const struct ddl *ddl, const struct table_def *def, const char *name,
                    const struct dialect *dialect)
{
    bool pads_times = dialect->is_ledger && ddl->is_of_mysql && !ddl->is_appended;
    struct buffer list = {0};
    struct buffer key = {0};
    char *statement;

    for (size_t i = 0; i < ddl->count; i++) {
        const struct ddl_column *column = &ddl->columns[i];
        char *quoted = strbuf_quote(column->name, '"');
        char *type = ddl_column_type(*column, def, dialect);
        bool is_known = column->kind != FIELD_ANY;

        if (is_known && def == NULL) {
            strbuf_list(&list, ", ", "%s %s", quoted, type);
        } else if (is_known) {
            strbuf_list(&list, "; ", "ALTER TABLE %s %s %s %s", def->root_name, dialect->add_column,
                        quoted, type);
        }
        if (column->default_expr != NULL || column->older_value != NULL) {
            strbuf_add(&list, " DEFAULT %s",
                       column->default_expr != NULL ? column->default_expr : column->older_value);
        }
        if (is_known && column->is_key) {
            strbuf_list(&key, ", ", "%s", quoted);
        }
        free(quoted);
        free(type);
    }
    if (def == NULL && key.size > 0) {
        strbuf_list(&list, ", ", "%s (%s)", ddl_key_is_primary(ddl) ? "PRIMARY KEY" : "UNIQUE",
                    key.at);
    }
    buffer_deinit(&key);
    if (def != NULL) {
        return strbuf_take(&list);
    }
    statement =
        mem_print("CREATE TABLE IF NOT EXISTS %s (%s%s)%s", name,
                  pads_times ? DDL_PADS_TIMES " " : "", strbuf_text(&list), dialect->table_suffix);
    buffer_deinit(&list);
    return statement;
}

char *ddl_assume_done(const struct ddl *ddl, const struct table_def *def, const char *name)
{
    struct table_def *empty =
        table_def_new("{\"name\":\"\",\"database\":true,\"utc\":true,\"columns\":[],\"keys\":[]}");
    yyjson_mut_doc *doc = yyjson_doc_mut_copy((def != NULL ? def : empty)->doc, NULL);
    yyjson_mut_val *root = yyjson_mut_doc_get_root(doc);
    yyjson_mut_val *key_columns = yyjson_mut_arr(doc);
    char *json;

    yyjson_mut_obj_put(root, yyjson_mut_str(doc, "name"), yyjson_mut_str(doc, name));
    for (size_t i = 0; i < ddl->count; i++) {
        const struct ddl_column *column = &ddl->columns[i];
        yyjson_mut_val *added;
        char *type;

        if (column->kind == FIELD_ANY) {
            continue;
        }
        added = yyjson_mut_arr_add_obj(doc, yyjson_mut_obj_get(root, "columns"));
        type = DIALECT_POSTGRES.type_for(column);
        yyjson_mut_obj_add_str(doc, added, "name", column->name);
        yyjson_mut_obj_add_strcpy(doc, added, "type", type);
        free(type);
        if (column->is_key) {
            yyjson_mut_arr_add_str(doc, key_columns, column->name);
        }
    }
    if (yyjson_mut_arr_size(key_columns) > 0) {
        yyjson_mut_val *key = yyjson_mut_arr_add_obj(doc, yyjson_mut_obj_get(root, "keys"));

        yyjson_mut_obj_add_val(doc, key, "columns", key_columns);
        yyjson_mut_obj_add_bool(doc, key, "primary", ddl_key_is_primary(ddl));
    }
    json = yyjson_mut_write(doc, YYJSON_WRITE_ALLOW_INVALID_UNICODE, NULL);
    yyjson_mut_doc_free(doc);
    table_def_free(empty);
    return json;
}
