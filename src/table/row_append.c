/* Fills a row's cells under output.table.rules = append (append.h). Each field goes to its column
 * if it can. If the columns then don't give the whole value back, kafka_raw gets it, too. */
#include "table/row_builder.h"

#include "base/log.h"
#include "table/cell_fit.h"
#include "table/compat.h"
#include "table/ddl.h"

#include <yyjson.h>

/* A row of PostgreSQL must fit into a page of 8 KiB, with its header and the kafka_ columns. Large
 * values are stored apart (TOAST). */
enum { FIELDS_BYTES_MAX = 7600, CELL_OVERHEAD_BYTES = 8, CELL_BYTES_MAX = 28 };

struct appending {
    struct row_builder *builder;
    bool may_exclude;          /* so kafka_raw must stay empty */
    size_t fields;             /* that have found a column */
    bool has_value;            /* one of them isn't null */
    int64_t size;              /* of their cells, in PostgreSQL's page */
    const char *subject, *why; /* the reason for kafka_raw; NULL = there is none */
};

/* A query of the columns misses such a value, so the log tells of it, once for each `warned`. */
static void appending_need_raw(struct appending *appending, const char *subject, const char *why,
                               uint64_t *warned)
{
    const struct table_def *def = appending->builder->def;

    appending->subject = subject;
    appending->why = why;
    if (warned != NULL && !appending->may_exclude && def->parts[FROM_RAW] != NULL &&
        warn_once(warned, WARN_OF_RAW)) {
        log_warning("%s: %.*s: %s. The column kafka_raw has the whole value of such a record",
                    def->name, err_fit(subject, 100), subject, why);
    }
}

/* SQLite shows and compares a text more easily than a blob. */
static void cell_choose_bytes(struct cell *cell, const struct column *column)
{
    if (cell->kind == CELL_TEXT && column->kind == COLUMN_ANY && !cell_fit_is_text(cell->text)) {
        cell->kind = CELL_BYTES;
    }
}

static enum cell_fit appending_fill_cell(struct appending *appending, struct cell *cell,
                                         struct column *column, struct field field)
{
    const struct cell_rules *rules = &appending->builder->rules;
    enum cell_fit fit;

    if (column->kind == COLUMN_ANY && field.type == NULL && !yyjson_is_ctn(field.json) &&
        !rules->change->is_debezium) {
        cell_take_scalar(cell, field.json); /* as cell_fill does, after many questions */
    } else if (cell_fill(cell, rules, column, false, field) != NULL) {
        return FIT_NONE;
    }
    fit = cell_fit(cell, rules->def->dialect, column, field);
    if (fit != FIT_NONE && !rules->def->dialect->is_ledger) {
        int64_t size = cell->text.size + CELL_OVERHEAD_BYTES;

        appending->size +=
            size < CELL_BYTES_MAX && column->kind != COLUMN_JSON ? size : CELL_BYTES_MAX;
    }
    return appending->size > FIELDS_BYTES_MAX ? FIT_NONE : fit;
}

/* A query finds such a value, so there is no warning. But a reader can't tell what the field was:
 * SQLite stores true as 1, and PostgreSQL has its own spelling for a type that JSON lacks. */
static bool column_respells(const struct column *column, const struct dialect *dialect,
                            const struct cell *cell, const struct field_type *type)
{
    if (dialect->is_ledger) {
        return cell->kind == CELL_BOOLEAN && type == NULL;
    }
    if (!cell_has_value(cell) || (type != NULL && type->kind != FIELD_TEXT)) {
        return false;
    }
    return column->is_list || column->kind == COLUMN_OTHER || column->kind > COLUMN_JSON ||
           column_type_begins(column, "character(");
}

static bool appending_fill_field(struct appending *appending, struct cell *cell,
                                 struct column *column, struct field field)
{
    struct row_builder *builder = appending->builder;
    enum cell_fit fit = FIT_EXACT;

    if (field.json == NULL && builder->change->event != NULL) {
        field.json = yyjson_obj_get(builder->change->event, column->name);
    }
    cell->kind = field.json == NULL || column->is_required ? CELL_DEFAULT : CELL_NULL;
    if (field.json != NULL && !yyjson_is_null(field.json)) {
        fit = appending_fill_cell(appending, cell, column, field);
    }
    if (fit != FIT_EXACT && appending->size > FIELDS_BYTES_MAX) {
        appending_need_raw(appending, "value", "too many fields for one row",
                           &builder->def->warned);
    } else if (fit != FIT_EXACT) {
        appending_need_raw(appending, column->name, "the column can't keep a value as it is",
                           &column->warned);
    } else if (column_respells(column, builder->def->dialect, cell, field.type) &&
               !appending->may_exclude) {
        appending_need_raw(appending, column->name, "the column has another type", NULL);
    }
    if (fit == FIT_NONE) {
        cell->kind = column->is_required ? CELL_DEFAULT : CELL_NULL;
    }
    return cell_has_value(cell) || !column->is_required || column->default_expr != NULL ||
           row_builder_refuse(builder, column->name, "NOT NULL, and no field fits it");
}

static bool appending_fill_column(struct appending *appending, size_t index)
{
    struct row_builder *builder = appending->builder;
    struct column *column = &builder->def->columns[index];
    struct cell *cell = &builder->row->cells[index];
    const struct field field = builder->row->fields[index];
    const bool has_value = field.json != NULL && !yyjson_is_null(field.json);

    appending->fields += field.json != NULL ? 1 : 0;
    appending->has_value |= has_value;
    if (row_builder_leaves_out(builder, index) && !table_key_has(builder->row->key, index)) {
        cell->kind = CELL_ABSENT;
    } else if (column->source == FROM_FIELD) {
        return appending_fill_field(appending, cell, column, field);
    } else if (column->source == FROM_RAW) {
        cell->kind = CELL_NULL;
    } else if (!row_builder_fill_part(builder, cell, column, false)) {
        return false;
    }
    cell_choose_bytes(cell, column);
    if (has_value) {
        appending_need_raw(appending, column->name, "the column of that name isn't for a field",
                           &column->warned);
    }
    return true;
}

/* A field that is about to get its column doesn't count: the batch then runs again. */
static void appending_check_names(struct appending *appending)
{
    const struct row_builder *builder = appending->builder;
    const struct row *row = builder->row;
    struct table_def *def = builder->def;
    const bool may_add = builder->source->settings->create_columns && compat_opens_envelopes(def);
    yyjson_obj_iter names = yyjson_obj_iter_with(builder->change->row.json);
    size_t count = appending->fields + row->extra_count;

    for (size_t i = 0; i < row->extra_count; i++) {
        if (!yyjson_is_null(yyjson_obj_iter_get_val(row->extras[i])) &&
            !(may_add && ddl_may_add(def, row->extras[i]))) {
            appending_need_raw(appending, change_json_name(row->extras[i]),
                               "the field gets no column", &def->warned);
        }
    }
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        if (appending->may_exclude && field_map_excludes(def->map, change_json_name(name))) {
            count++;
        } else if (def->map != NULL &&
                   field_map_find(def->map, change_json_name(name), yyjson_get_len(name))
                       ->is_displaced) {
            appending_need_raw(appending, change_json_name(name), "its column is another field's",
                               NULL);
        } else if (yyjson_get_len(name) > def->dialect->name_max &&
                   (def->map == NULL ||
                    !mapping_lists(&def->map->scope, builder->source->settings->rename,
                                   change_json_name(name)))) {
            appending_need_raw(appending, change_json_name(name),
                               "the name is too long for a column", &def->warned);
        }
    }
    if (count != names.max) {
        appending_need_raw(appending, "value", "two fields have one name", &def->warned);
    }
}

static void appending_check_value(struct appending *appending)
{
    const struct change *change = appending->builder->change;
    const struct bytes value = change->record->value;
    const bool has_envelope = change->row.text.at != value.at;

    if (change->event != NULL) {
        appending_need_raw(appending, "value", "a change event", NULL);
    } else if (!yyjson_is_obj(change->row.json) ||
               memchr(value.at, '\0', (size_t)value.size) != NULL) { /* the parser ends there */
        appending_need_raw(appending, "value", "no JSON object", NULL);
    } else if (has_envelope && (!appending->may_exclude || change->row.type == NULL)) {
        appending_need_raw(appending, "value", "an envelope", NULL);
    } else if (!appending->has_value && !appending->may_exclude) {
        appending_need_raw(appending, "value", "its row looks like a tombstone's", NULL);
    }
}

bool row_builder_fill_appended(struct row_builder *builder)
{
    const struct table_def *def = builder->def;
    const struct column *raw = def->parts[FROM_RAW];
    struct appending appending = {.builder = builder,
                                  .may_exclude = def->map != NULL && def->map->may_exclude};
    bool ok = true;

    for (size_t i = 0; i < def->count; i++) {
        if (!appending_fill_column(&appending, i)) {
            return false;
        }
    }
    if (builder->change->record->value.size >= 0) {
        appending_check_names(&appending);
        appending_check_value(&appending);
    }
    if (appending.why != NULL && appending.may_exclude) {
        char *why = mem_print("%s, and kafka_raw would get the excluded fields", appending.why);

        ok = row_builder_refuse(builder, appending.subject, why);
        free(why);
    } else if (appending.why != NULL && raw != NULL) { /* or it has kafka_value, or gets it now */
        struct cell *cell = &builder->row->cells[raw - def->columns];

        ok = row_builder_fill_part(builder, cell, raw, false);
        cell_choose_bytes(cell, raw);
    }
    return ok;
}
