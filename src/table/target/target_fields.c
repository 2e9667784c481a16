/* Each field has a column, or the settings name it as left out.
 *
 *     each row ─► target_fields_note      after the last one ─► target_refuse_fields
 *
 * The refusal waits for the end of the run. So one line of settings covers all fields of the batch,
 * and a table that is narrow on purpose stops only once. */
#include "table/target/target.h"

#include "base/strbuf.h"
#include "base/text.h"
#include "table/def/soft_delete.h"
#include "table/def/table_form.h"
#include "table/target/near_miss.h"

#include <yyjson.h>

enum {
    FIELDS_MAX = 200, /* of a table in one run: beyond that, the names are probably data */
    NAME_BYTES_MAX = 300,
    SHOWN_BYTES_MAX = 300, /* of the names that a message begins with */
    STATEMENT_BYTES_MAX = 600,
    OLD_BYTES_MAX = 500,   /* of a setting that a message repeats */
    LINE_BYTES_MAX = 1100, /* of new entries: further ones are left to the next refusal */
};

void unplaced_fields_deinit(struct unplaced_fields *fields)
{
    strlist_deinit(&fields->names);
    strlist_deinit(&fields->excludes);
    strlist_deinit(&fields->renames);
    ddl_deinit(&fields->ddl);
    *fields = (struct unplaced_fields){0};
}

/* ---- a row ---- */

/* True: a column of that name gets this member of the envelope, as in row_builder_fill_field. */
static bool table_takes_member(const struct table_def *def, const struct table_settings *settings,
                               struct change *change, const char *name)
{
    return !row_is_for_copy(settings) && table_def_find(def, name) != NULL &&
           yyjson_obj_get(change->row.json, name) == NULL &&
           change_envelope_member(change, name) != NULL;
}

/* An entry for that setting; the caller frees it. In `exclude`, TABLE.FIELD would also drop FIELD
 * inside a field that is named like the table. So it gets TABLE.$.FIELD, if a path can name it. */
static char *entry_of_field(const struct targets *targets, const struct target *target,
                            const struct change *change, const char *setting, const char *field)
{
    const bool is_path = strcmp(setting, "exclude") == 0 && strpbrk(field, "[]\".") == NULL;
    char *table = mapping_scope_table(&(struct mapping_scope){
        .config = targets->config, .topic = change->topic, .route = target->route});
    char *entry = mem_print("%s.%s%s", table, is_path ? "$." : "", field);

    free(table);
    return entry;
}

/* The line that adds the field to the setting `name`, which has `list` so far. */
static struct mapping_advice advice_of_field(const struct targets *targets,
                                             const struct target *target,
                                             const struct change *change, const char *name,
                                             const char *list, const char *field)
{
    char *entry = entry_of_field(targets, target, change, name, field);
    const struct mapping_advice line = mapping_advice(name, list, ROW_FAULT_SIZE / 4, "%s", entry);

    free(entry);
    return line;
}

/* False: no entry of a list can name this field. */
static bool name_fits_entry(yyjson_val *name)
{
    const char *text = change_json_name(name);
    const size_t size = yyjson_get_len(name);
    const char *begin = text;
    const char *end = text + size;

    text_trim(&begin, &end);
    for (size_t i = 0; i < size; i++) {
        if ((unsigned char)text[i] < ' ' || strchr(",*\\", text[i]) != NULL) {
            return false;
        }
    }
    return size > 0 && size <= NAME_BYTES_MAX && (size_t)(end - begin) == size &&
           text_valid(text, size) == size && strstr(text, "${") == NULL &&
           strstr(text, "$.") == NULL;
}

/* A column that has nearly the field's name, and no field of its own; NULL = there is none.
 * output.table.include spares each column that it doesn't lead to, also the one that is meant. */
static const struct column *column_meant_for(const struct table_def *def, const char *field)
{
    for (size_t i = 0; i < def->count; i++) {
        const struct column *column = &def->columns[i];
        const bool is_excluded =
            field_map_spares(def, i) && def->map->config->table.include == NULL;

        if (!column->has_field && column->source == FROM_FIELD && !is_excluded &&
            column->generation != GENERATED_STORED &&
            near_miss_names(column->name, field_map_column_name(def->map, field))) {
            return column;
        }
    }
    return NULL;
}

/* True: the table loses nothing without a column for this field. */
static bool field_needs_no_column(const struct table_def *def,
                                  const struct table_settings *settings,
                                  const struct change *change, yyjson_val *name)
{
    const char *field = change_json_name(name);

    if (strncmp(field, "__", 2) == 0) { /* Debezium's transforms add these */
        return strcmp(field, CHANGE_DELETED_FIELD) != 0 || !soft_delete_is_ordinary_field(settings);
    }
    return def->parts[FROM_KEY] != NULL &&
           yyjson_equals(yyjson_obj_iter_get_val(name), yyjson_obj_get(change->key.json, field));
}

static void target_note_field(const struct targets *targets, struct target *target,
                              const struct change *change, yyjson_val *name)
{
    struct unplaced_fields *fields = &target->unplaced;
    const char *field = change_json_name(name);
    const struct column *meant = column_meant_for(target->def, field);
    const char *column = field_map_column_name(target->def->map, field);
    const struct column *alike = table_def_column_alike(target->def, column);
    const bool has_twin = alike != NULL;
    char *entry = entry_of_field(targets, target, change, "rename", field);

    strlist_add(&fields->names, mem_text(field));
    if (meant != NULL) {
        strlist_add(&fields->renames, mem_print("%s:%s", entry, meant->name));
    } else if (has_twin && target->def->dialect->ignores_case) {
        /* Without an entry of its own, the other field would count as misspelt. */
        char *twin = entry_of_field(targets, target, change, "rename", alike->name);

        strlist_add_once(&fields->renames, mem_print("%s:%s", twin, alike->name));
        strlist_add(&fields->renames,
                    mem_print("%s:%s_%zu", entry, field, fields->names.count + 1));
        free(twin);
    } else {
        strlist_add(&fields->excludes, entry_of_field(targets, target, change, "exclude", field));
        fields->has_impossible |= !field_map_may_add(target->def, name);
        fields->has_twin |= has_twin;
    }
    free(entry);
}

/* With output.table.include, a table whose fields were forgotten would get only its key. */
static bool target_check_included(const struct targets *targets, const struct target *target,
                                  const struct change *change, struct row *row)
{
    const struct table_def *def = target->def;

    for (size_t i = 0; i < def->count; i++) {
        if (def->columns[i].source == FROM_FIELD && !field_map_spares(def, i)) {
            const struct column *column = &def->columns[i];
            yyjson_val *name = row_part_name(def, &change->key, column);
            struct mapping_advice line;

            name = name != NULL ? name : row_part_name(def, &change->row, column);
            line =
                advice_of_field(targets, target, change, "include", targets->config->table.include,
                                name != NULL ? change_json_name(name) : column->name);
            return row_refuse_table(
                row,
                "output.table.include names no column of %s, so that table would get "
                "only its key. Add its fields as TABLE.FIELD. If the key is enough, %s",
                def->name, line.text);
        }
    }
    return true;
}

/* The value has only `schema` and `payload`, and its `schema` is a name such as "orders.v1". */
static bool target_check_schema_field(const struct targets *targets, const struct target *target,
                                      struct change *change, struct row *row)
{
    const struct table_def *def = target->def;
    const struct table_settings *settings = &targets->config->table;

    if (table_takes_member(def, settings, change, "schema") ||
        field_map_excludes(def->map, "schema")) {
        return true;
    }
    return row_refuse_table(
        row,
        "%s has no column for the field schema: if a value has only the fields schema and payload, "
        "the job stores just the payload. To keep the whole value, add a column kafka_value. To "
        "leave the field out, %s",
        def->name,
        advice_of_field(targets, target, change, "exclude", settings->exclude, "schema").text);
}

bool target_fields_note(const struct targets *targets, struct target *target, struct change *change,
                        struct row *row)
{
    const struct table_settings *settings = &targets->config->table;
    const struct table_def *def = target->def;
    const bool may_create = settings->create_columns && !(def->form & FORM_KEEPS_ENVELOPE);
    struct unplaced_fields *fields = &target->unplaced;

    if (row->op == ROW_SKIP || change->row.json == NULL || table_def_keeps_value(def)) {
        return true;
    }
    if ((field_map_includes_nothing(def->map) &&
         !target_check_included(targets, target, change, row)) ||
        (change->has_false_schema && !target_check_schema_field(targets, target, change, row))) {
        return false;
    }
    if (row->extra_count == 0 || table_takes_member(def, settings, change, "after") ||
        table_takes_member(def, settings, change, "payload")) {
        return true;
    }
    for (size_t i = 0; i < row->extra_count; i++) {
        yyjson_val *name = row->extras[i];
        const bool is_null = yyjson_is_null(yyjson_obj_iter_get_val(name));

        if (field_needs_no_column(def, settings, change, name) ||
            (may_create && field_map_may_add(def, name)) || (is_null && !name_fits_entry(name))) {
            continue;
        }
        if (!name_fits_entry(name)) {
            char *shown = change_json_write(name, NULL); /* with escapes */

            row_refuse(row, "value",
                       "the field %.*s has no column, and a name that no setting can have. A "
                       "column kafka_value keeps all fields",
                       (int)text_valid(shown, strnlen(shown, NAME_BYTES_MAX)), shown);
            free(shown);
            return false;
        }
        /* A null loses nothing. But the line names its field, since a value may follow. */
        if (!is_null && fields->topic == NULL) {
            fields->topic = change->topic;
        }
        if (fields->names.count < FIELDS_MAX &&
            !strlist_has(&fields->names, change_json_name(name))) {
            target_note_field(targets, target, change, name);
        }
        if (fields->topic != NULL) {
            (void)ddl_add_field(&fields->ddl, def, change, name);
        }
    }
    return true;
}

/* ---- the refusal ---- */

/* Adds "output.table.NAME = ...", with the entries that the setting has and those that the batch
 * needs. The entries of `first` come before those of other tables, so they always find room. */
static void advice_add_line(struct buffer *advice, const struct targets *targets,
                            const struct target *first, bool is_rename)
{
    const struct table_settings *settings = &targets->config->table;
    const char *old = is_rename ? settings->rename : settings->exclude;
    struct buffer line = {0};

    for (size_t t = first->index; t < targets->count; t++) {
        const struct unplaced_fields *fields = &targets->items[t]->unplaced;
        const struct strlist *entries = is_rename ? &fields->renames : &fields->excludes;

        for (size_t i = 0; fields->topic != NULL && i < entries->count; i++) {
            if (line.size < LINE_BYTES_MAX) {
                strbuf_list(&line, ", ", "%s", entries->items[i]);
            }
        }
    }
    strbuf_add(advice, "%s",
               mapping_advice(is_rename ? "rename" : "exclude", old, OLD_BYTES_MAX, "%s",
                              strbuf_text(&line))
                   .text);
    buffer_deinit(&line);
}

static void advice_add_columns(struct buffer *advice, const struct target *target)
{
    const struct table_def *def = target->def;
    const struct unplaced_fields *fields = &target->unplaced;
    char *statement = NULL;

    if (fields->has_impossible) {
        strbuf_add(advice,
                   "Some of these fields can't get a column: the name is taken, or the table is "
                   "full. output.table.rename gives a field another name. %s",
                   def->dialect->column_rules);
        return;
    }
    strbuf_add(advice, "To keep them, %s",
               def->form & FORM_KEEPS_ENVELOPE ? "" : "set output.create.columns = true, or ");
    /* A table of pipeline.sql gets its columns there. */
    if (ddl_has_columns(&fields->ddl) && (!def->dialect->is_ledger || def->may_replace_columns)) {
        statement = ddl_statement(&fields->ddl, def, def->name, def->dialect);
    }
    if (statement == NULL || strlen(statement) > STATEMENT_BYTES_MAX) {
        strbuf_add(advice, "add their columns to the table's definition");
    } else {
        strbuf_add(advice, "%srun: %s", def->dialect->is_ledger ? "stop the job and " : "",
                   statement);
    }
    free(statement);
}

bool target_refuse_fields(const struct targets *targets, const struct target *target,
                          struct err *err)
{
    const struct table_def *def = target->def;
    const struct unplaced_fields *fields = &target->unplaced;
    struct buffer names = {0};
    struct buffer advice = {0};
    size_t shown = 0;

    while (shown < fields->names.count && names.size < SHOWN_BYTES_MAX) {
        strbuf_list(&names, ", ", "%s", fields->names.items[shown++]);
    }
    if (fields->renames.count > 0) {
        strbuf_add(&advice,
                   "It has columns of nearly these names. If output.table.names doesn't help, ");
        advice_add_line(&advice, targets, target, true);
    } else {
        advice_add_columns(&advice, target);
        /* field_map.c may refuse an exclusion beside these columns. */
        if (!fields->has_twin && table_def_find(def, "before") == NULL &&
            table_def_find(def, "after") == NULL) {
            strbuf_add(&advice, "%s To leave them out, ",
                       advice.at[advice.size - 1] == ';' ? "" : ".");
            advice_add_line(&advice, targets, target, false);
        }
    }
    err_set(err, ERR_DECISION, 0, "%s has no column for these fields: %s%s. %s", def->name,
            strbuf_text(&names), shown < fields->names.count ? ", and more" : "",
            strbuf_text(&advice));
    buffer_deinit(&names);
    buffer_deinit(&advice);
    return err_about(err, fields->topic);
}

const struct target *targets_find_unplaced(const struct targets *targets)
{
    for (size_t i = 0; i < targets->count; i++) {
        if (targets->items[i]->unplaced.topic != NULL) {
            return targets->items[i];
        }
    }
    return NULL;
}
