#include "table/target/near_miss.h"

#include "base/strbuf.h"
#include "table/row/field_map.h"

#include <ctype.h>
#include <yyjson.h>

bool near_miss_names(const char *a, const char *b)
{
    for (;; a++, b++) {
        a += strspn(a, NEAR_MISS_SEPARATORS);
        b += strspn(b, NEAR_MISS_SEPARATORS);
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
        const struct mapping_scope scope = {
            .config = targets->config, .topic = target->topics.items[0], .route = target->route};
        char *name = mapping_column(&scope, field);
        char *quoted = strbuf_quote(name, '"');

        err_set(err, ERR_SETTINGS, 0,
                "%s has no column for the field %s, and no field fills its similar column %s: that "
                "column's values would be erased or go stale. Set %s. Or run: ALTER TABLE %s "
                "RENAME COLUMN %s TO %s;",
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

/* ---- a key column that the source has renamed ---- */

/* The only column of the key for which the source has no field; else NULL. */
static const struct column *key_column_gone(const struct table_def *def,
                                            const struct table_key *key,
                                            const struct source_table *source)
{
    const struct column *gone = NULL;
    size_t count = 0;

    for (size_t i = 0; i < key->count; i++) {
        const struct column *column = &def->columns[key->columns[i]];

        if (column->source == FROM_FIELD && row_source_field(source, def, column) == NULL) {
            gone = column;
            count++;
        }
    }
    return count == 1 ? gone : NULL;
}

bool near_miss_refuse_renamed_key(const struct topic_target *topic, const struct change *change,
                                  struct row *row)
{
    const struct table_def *def = topic->target->def;
    const struct source_table *source = &topic->drift.source;
    const struct column *gone = row->key != NULL ? key_column_gone(def, row->key, source) : NULL;
    yyjson_obj_iter names = yyjson_obj_iter_with(change->key.json);
    const char *field = NULL;
    size_t count = 0;
    char *quoted;
    char *drop;

    for (yyjson_val *name; gone != NULL && (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const char *text = change_json_name(name);
        const struct source_field *known = source_table_field(source, text);
        const struct column *column = table_def_field_column(def, text, strlen(text), 0);

        if (known != NULL && known->has_joined_key && !table_def_key_has(def, row->key, column)) {
            field = text;
            count++;
        }
    }
    if (count != 1) {
        return false;
    }
    /* A table that is created from events of both kinds has both columns. */
    quoted = strbuf_quote(field_map_column_name(def->map, field), '"');
    drop = table_def_field_column(def, field, strlen(field), 0) != NULL
               ? mem_print("ALTER TABLE %s DROP COLUMN %s; ", def->root_name, quoted)
               : mem_text("");
    (void)row_refuse_table(row,
                           "%s: the source's key has the field %.63s in place of %s. If that is "
                           "another column, see oncesink-debezium(7), A changed key. If the source "
                           "has only renamed it, %srun: %sALTER TABLE %s RENAME COLUMN %s TO %s;",
                           def->name, field, gone->name,
                           def->dialect->is_ledger ? "stop the job and " : "", drop, def->root_name,
                           gone->sql_name, quoted);
    free(drop);
    free(quoted);
    return true;
}
