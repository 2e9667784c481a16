/* Fills a row's cells under output.table.rules = append (append.h). Each field goes to its column
 * if it can. If the columns then don't give the whole value back, kafka_raw gets it, too. */
#include "table/row/row_builder.h"

#include "base/hash_set.h"
#include "base/log.h"
#include "protocol/rows.h"
#include "table/value/cell_fit.h"
#include "table/def/table_form.h"
#include "table/row/exclusion.h"

#include <limits.h>
#include <yyjson.h>

/* A row of PostgreSQL must fit into a page of 8 KiB, with its header and the kafka_ columns. Large
 * values are stored apart (TOAST). */
enum { FIELDS_BYTES_MAX = 7600, CELL_OVERHEAD_BYTES = 8, CELL_BYTES_MAX = 28 };

struct appending {
    struct row_builder *builder;
    bool may_exclude; /* so kafka_raw can't have the whole value */
    size_t fields;    /* that have found a column */
    bool has_op;      /* a column has got the change event's `op` */
    bool hides_op;    /* … or the row's own field of that name */
    bool has_value;   /* one of them isn't null */
    int64_t size;     /* of their cells, in PostgreSQL's page */
    bool needs_raw;
};

/* kafka_raw is needed for a value that a query of the columns misses. The notice comes once for
 * each `subject` and reason. */
static void appending_tell_of_raw(struct appending *appending, uint64_t subject, const char *field,
                                  const char *why)
{
    static struct hash_set told; /* of the process, as the log is */
    const struct table_def *def = appending->builder->def;

    appending->needs_raw = true;
    if (def->parts[FROM_RAW] != NULL && hash_set_add(&told, subject ^ warning_subject(why))) {
        log_notice("%s: %.*s: %s. The column kafka_raw has the whole value of such a record%s",
                   def->name, err_fit(field, 100), field, why,
                   appending->may_exclude ? ", less the excluded fields" : "");
    }
}

/* SQLite shows and compares a text more easily than a blob. */
static void cell_choose_bytes(struct cell *cell, const struct column *column)
{
    if (cell->kind == CELL_TEXT && column->kind == COLUMN_ANY && !cell_fit_is_text(cell->text)) {
        cell->kind = CELL_BYTES;
    }
}

/* Avro and Protobuf let a string become bytes, and bytes a string. True: the field has done so, and
 * the cell has the same bytes, in the column's form. */
static bool cell_fill_evolved(struct cell *cell, const struct cell_rules *rules,
                              const struct column *column, struct field field)
{
    struct column for_bytes;

    if (field.type == NULL || column->is_list || !yyjson_is_str(field.json)) {
        return false;
    }
    if (column->kind == COLUMN_BYTES && field.type->kind == FIELD_TEXT) {
        cell_take_scalar(cell, field.json);
        cell->kind = CELL_BYTES;
        return true;
    }
    if ((column->kind != COLUMN_TEXT && column->kind != COLUMN_ANY) ||
        field.type->kind != FIELD_BYTES) {
        return false;
    }
    for_bytes = *column;
    for_bytes.kind = COLUMN_BYTES;
    if (cell_fill(cell, rules, &for_bytes, false, field) != NULL) {
        return false;
    }
    cell->kind = CELL_TEXT;
    cell_choose_bytes(cell, column);
    return true;
}

/* The job has made the array for other items, and PostgreSQL would refuse the row. */
static bool array_refuses(const struct column *column, const struct cell *cell,
                          const struct field_type *type)
{
    const enum field_kind kind =
        field_type_item(type) == NULL ? FIELD_ANY : field_type_item(type)->kind;
    const bool may_be_quoted = kind == FIELD_FLOAT32 || kind == FIELD_FLOAT64 ||
                               kind == FIELD_DECIMAL ||
                               kind == FIELD_VARIABLE_DECIMAL; /* as "NaN" is */

    if (!column->is_list || column->kind < COLUMN_BOOLEAN || column->kind > COLUMN_DECIMAL) {
        return false;
    }
    if (column->kind == COLUMN_BOOLEAN) {
        return strpbrk(cell->text.at, "\"{0123456789") != NULL;
    }
    return (column->kind == COLUMN_INTEGER || !may_be_quoted) &&
           strpbrk(cell->text.at, "\"{tf") != NULL;
}

static enum cell_fit appending_fill_cell(struct appending *appending, struct cell *cell,
                                         struct column *column, struct field field)
{
    static const struct field_type BYTES = {.kind = FIELD_BYTES};
    const struct cell_rules *rules = &appending->builder->rules;
    const struct field_type *given = cell_given_type(rules->given, column->name, field.type);
    const struct bytes text = change_json_text(field.json);
    yyjson_val number = {0};
    enum cell_fit fit;

    /* output.table.types says that "19.90" is a number. Only kafka_raw tells of its quotes. */
    if (given != NULL && yyjson_is_str(field.json) && rows_looks_like_number(text) &&
        (given->kind == FIELD_VARIABLE_DECIMAL || given->kind == FIELD_INT64 ||
         given->kind == FIELD_FLOAT64)) {
        yyjson_set_raw(&number, text.at, (size_t)text.size);
        field.json = &number;
        appending->needs_raw |= !appending->may_exclude;
    }
    if (cell_fit_is_for_other_type(column, field)) {
        return FIT_NONE;
    }
    if (column->kind == COLUMN_ANY && field.type == NULL && !yyjson_is_ctn(field.json) &&
        !rules->change->is_debezium) {
        cell_take_scalar(cell, field.json); /* as cell_fill does, after many questions */
    } else if (!cell_fill_evolved(cell, rules, column, field) &&
               cell_fill(cell, rules, column, false, field) != NULL) {
        return FIT_NONE;
    }
    if (cell->kind == CELL_BYTES && field.type != NULL && field.type->kind == FIELD_TEXT) {
        field.type = &BYTES; /* cell_fill_evolved's */
    }
    fit = array_refuses(column, cell, field.type)
              ? FIT_NONE
              : cell_fit(cell, rules->def->dialect, column, field);
    if (!rules->def->dialect->is_ledger) {
        const enum cell_fit unchecked = cell_fit_unchecked(column, field);

        fit = unchecked < fit ? unchecked : fit;
    }
    if (fit != FIT_NONE && !rules->def->dialect->is_ledger) {
        int64_t size = cell->text.size + CELL_OVERHEAD_BYTES;

        appending->size +=
            size < CELL_BYTES_MAX && column->kind != COLUMN_JSON ? size : CELL_BYTES_MAX;
    }
    return appending->size > FIELDS_BYTES_MAX ? FIT_NONE : fit;
}

/* A query finds such a value, so there is no warning. But a reader can't tell what the field was:
 * SQLite stores true as 1 and an array as text, and PostgreSQL has its own spelling for a type that
 * JSON lacks. */
static bool column_respells(const struct table_def *def, const struct column *column,
                            const struct cell *cell, const struct field_type *type)
{
    if (def->dialect->is_ledger && type != NULL) {
        return type->kind == FIELD_TEXT
                   ? cell->kind == CELL_TEXT && cell_fit_is_bracketed(cell->text)
                   : cell->kind == CELL_BOOLEAN && type->kind == FIELD_ANY;
    }
    if (def->dialect->is_ledger) {
        return cell->kind == CELL_BOOLEAN && type == NULL;
    }
    if (column->kind == COLUMN_JSON && type != NULL && type->kind == FIELD_BYTES) {
        return cell_has_value(cell);
    }
    if (!cell_has_value(cell) || (type != NULL && type->kind != FIELD_TEXT)) {
        return false;
    }
    return column->is_list || column->kind == COLUMN_OTHER || column->kind > COLUMN_JSON ||
           column_type_begins(column, "character(");
}

/* A delete has only its key's fields. The source's own column `source` isn't for the envelope. */
static bool column_is_of_deleted_row(const struct row_builder *builder, const struct column *column)
{
    const struct change *change = builder->change;

    return change->op == CHANGE_DELETE && strcmp(column->name, "op") != 0 &&
           (column->has_field || yyjson_obj_get(change->before.json, column->name) != NULL ||
            field_type_member(change->before.type, column->name) != NULL);
}

static bool appending_fill_field(struct appending *appending, struct cell *cell,
                                 struct column *column, struct field field)
{
    struct row_builder *builder = appending->builder;
    enum cell_fit fit = FIT_EXACT;

    appending->hides_op |=
        builder->change->event != NULL && field.json != NULL && strcmp(column->name, "op") == 0;
    if (field.json == NULL && builder->change->event != NULL &&
        !column_is_of_deleted_row(builder, column)) {
        field.json = yyjson_obj_get(builder->change->event, column->name);
        appending->has_op |= strcmp(column->name, "op") == 0;
        if (field.json != NULL &&
            !exclusion_check_member(builder->def, column->name, builder->row)) {
            return false;
        }
    }
    cell->kind = field.json == NULL || column->is_required ? CELL_DEFAULT : CELL_NULL;
    if (field.json != NULL && !yyjson_is_null(field.json)) {
        fit = appending_fill_cell(appending, cell, column, field);
        if (fit == FIT_NONE && appending->size <= FIELDS_BYTES_MAX) {
            column->misfits += column->misfits < INT_MAX ? 1 : 0;
            builder->row->has_misfit = true;
        } else if (column->misfits > 0) {
            column->misfits--;
        }
    }
    if (fit != FIT_EXACT && appending->size > FIELDS_BYTES_MAX) {
        appending_tell_of_raw(appending, builder->def->subject, "value",
                              "too many fields for one row");
    } else if (fit != FIT_EXACT) {
        appending_tell_of_raw(appending, column->subject, column->name,
                              "the column can't keep a value as it is");
    } else if (column_respells(builder->def, column, cell, field.type) && !appending->may_exclude) {
        appending->needs_raw = true; /* the column has another type */
    }
    if (fit == FIT_NONE) {
        cell->kind = column->is_required ? CELL_DEFAULT : CELL_NULL;
    }
    return cell_has_value(cell) || !column->is_required || column->default_expr != NULL ||
           row_refuse(builder->row, column->name, "NOT NULL, and no field fits it");
}

/* output.table.include leaves `op` alone: without it, a delete looks like an insert. */
static bool appending_leaves_out(const struct appending *appending, size_t index)
{
    const struct row_builder *builder = appending->builder;
    const struct column *column = &builder->def->columns[index];

    if (!row_builder_leaves_out(builder, index) || table_key_has(builder->row->key, index)) {
        return false;
    }
    return column->generation != GENERATED_NEVER || strcmp(column->name, "op") != 0;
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
    if (appending_leaves_out(appending, index)) {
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
        appending_tell_of_raw(appending, column->subject, column->name,
                              "the column of that name isn't for a field");
    }
    return true;
}

/* A field that is about to get its column doesn't count: the batch then runs again. */
static void appending_check_names(struct appending *appending)
{
    const struct row_builder *builder = appending->builder;
    const struct row *row = builder->row;
    struct table_def *def = builder->def;
    const bool may_add =
        builder->source->settings->create_columns && !(def->form & FORM_KEEPS_ENVELOPE);
    yyjson_obj_iter names = yyjson_obj_iter_with(builder->change->row.json);
    size_t count = appending->fields + row->extra_count;

    for (size_t i = 0; i < row->extra_count; i++) {
        if (!yyjson_is_null(yyjson_obj_iter_get_val(row->extras[i])) &&
            !(may_add && field_map_may_add(def, row->extras[i]))) {
            appending_tell_of_raw(appending, def->subject, change_json_name(row->extras[i]),
                                  "the field gets no column");
        }
    }
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        if (appending->may_exclude && field_map_excludes(def->map, change_json_name(name))) {
            count++;
        } else if (def->map != NULL &&
                   field_map_find(def->map, change_json_name(name), yyjson_get_len(name))
                       ->is_displaced) {
            appending->needs_raw = true; /* its column is another field's */
        } else if (yyjson_get_len(name) > def->dialect->name_max &&
                   (def->map == NULL ||
                    !mapping_lists(&def->map->scope, builder->source->settings->rename,
                                   change_json_name(name)))) {
            appending_tell_of_raw(appending, def->subject, change_json_name(name),
                                  "the name is too long for a column");
        }
    }
    if (count != names.max) {
        appending_tell_of_raw(appending, def->subject, "value", "two fields have one name");
    }
}

static void appending_check_value(struct appending *appending)
{
    const struct change *change = appending->builder->change;
    const struct bytes value = change->record->value;
    const bool has_envelope = change->row.text.at != value.at;

    if (change->event != NULL) {
        /* Only kafka_raw has `before` and `source`. With an exclusion the row goes without them. */
        if (!appending->may_exclude || !appending->has_op ||
            !(yyjson_is_obj(change->row.json) || change_part_is_null(&change->row))) {
            appending->needs_raw = true; /* a change event */
        }
        if (change->op == CHANGE_DELETE && change_part_is_null(&change->row) &&
            !change_part_is_null(&change->key) && !appending->may_exclude) {
            appending_tell_of_raw(appending, appending->builder->def->subject, "key",
                                  "it has no fields, so the row of a delete has none either");
        }
        if (appending->hides_op) {
            appending_tell_of_raw(appending, appending->builder->def->subject, "op",
                                  "the row's field hides the event's op. Give it another column "
                                  "with output.table.rename");
        }
    } else {
        /* The parser ends at a zero byte. A row without values looks like a tombstone's. */
        appending->needs_raw |=
            !yyjson_is_obj(change->row.json) ||
            memchr(value.at, '\0', (size_t)value.size) != NULL ||
            (has_envelope && (!appending->may_exclude || change->row.type == NULL)) ||
            (!appending->has_value && !appending->may_exclude);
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
            builder->row->has_misfit = false; /* the later cells are an earlier record's */
            return false;
        }
    }
    if (builder->change->record->value.size >= 0) {
        appending_check_names(&appending);
        appending_check_value(&appending);
    }
    if (appending.needs_raw && raw != NULL) { /* or it has kafka_value, or gets it now */
        struct cell *cell = &builder->row->cells[raw - def->columns];

        ok = row_builder_fill_part(builder, cell, raw, false);
        cell_choose_bytes(cell, raw);
    }
    return ok;
}
