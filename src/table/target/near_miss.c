#include "table/target/near_miss.h"

#include "base/strbuf.h"
#include "table/row/field_map.h"

#include <ctype.h>
#include <yyjson.h>

#define SEPARATORS "_-. "

bool near_miss_names(const char *a, const char *b)
{
    for (;; a++, b++) {
        a += strspn(a, SEPARATORS);
        b += strspn(b, SEPARATORS);
        if (tolower((unsigned char)*a) != tolower((unsigned char)*b)) {
            return false;
        }
        if (*a == '\0') {
            return true;
        }
    }
}

/* For a field without a column. */
static void near_miss_find_column(const struct targets *targets, struct target *target,
                                  const struct table_key *key, const char *field)
{
    for (size_t i = 0; i < target->def->count && target->near_miss.field == NULL; i++) {
        const struct column *column = &target->def->columns[i];

        if (column->has_field || field_map_spares(target->def, i) || column->source != FROM_FIELD ||
            column->generation != GENERATED_NEVER || column->is_near_miss ||
            (table_key_has(key, i) && !targets->hides_moves)) {
            continue;
        }
        if (near_miss_names(column->name, field_map_column_name(target->def->map, field))) {
            target->near_miss.field = mem_text(field);
            target->near_miss.column = i;
        }
    }
}

bool near_miss_find(const struct targets *targets, struct target *target, const struct row *row)
{
    const bool replaces = row->key != NULL && targets->config->table.upsert == TABLE_UPSERT_REPLACE;

    /* Without output.create.columns, target_fields.c refuses a later field. */
    if (!targets->hides_moves &&
        (!replaces || (target->has_batch && !targets->config->table.create_columns))) {
        return false;
    }
    for (size_t i = 0; i < row->extra_count; i++) {
        near_miss_find_column(targets, target, row->key, change_json_name(row->extras[i]));
    }
    return target->near_miss.field != NULL;
}

/* The setting that gives the field that column; the caller frees it. */
static char *near_miss_setting(const char *field, const char *column)
{
    char *lower = config_mapping_name(TABLE_NAMES_LOWER, field);
    char *snake = config_mapping_name(TABLE_NAMES_SNAKE, field);
    struct buffer setting = {0};

    if (strcmp(lower, column) == 0 || strcmp(snake, column) == 0) {
        strbuf_add(&setting, "output.table.names = %s, or ",
                   strcmp(lower, column) == 0 ? "lower" : "snake");
    }
    strbuf_add(&setting, "output.table.rename = %s:%s", field, column);
    free(lower);
    free(snake);
    return strbuf_take(&setting);
}

bool near_miss_judge(const struct targets *targets, struct target *target,
                     const struct table_catalog *catalog, struct err *err)
{
    const char *field = target->near_miss.field;
    struct column *column = &target->def->columns[target->near_miss.column];
    bool has_values = false;

    if (!catalog->has_values(catalog->arg, target->def, column, &has_values, err)) {
        return false;
    }
    if (has_values) {
        char *setting = near_miss_setting(field, column->name);
        const struct mapping_scope scope =
            table_def_scope(target->def, targets->config, target->topics.items[0]);
        char *name = mapping_column(&scope, field);
        char *quoted = strbuf_quote(name, '"');

        err_set(
            err, ERR_SETTINGS, 0,
            "%s has no column for the field %s, and its column %s has no field: the values there "
            "would be erased or go stale. Set %s. Or run: ALTER TABLE %s RENAME COLUMN %s TO %s;",
            target->def->name, field, column->name, setting, target->def->root_name,
            column->sql_name, quoted);
        free(quoted);
        free(name);
        free(setting);
        return false;
    }
    column->is_near_miss = true;
    target_begin_run(target);
    return true;
}
