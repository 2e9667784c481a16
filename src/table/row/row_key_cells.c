/* Fills the cells of the key that row_key.c has chosen, from the record's key or from its value. */
#include "table/row/row_builder.h"

#include "base/strbuf.h"
#include "protocol/rows.h"
#include "table/def/table_form.h"

#include <math.h>
#include <yyjson.h>

/* ---- a record's key that may not be its row's ---- */

/* Such as 1 and 1.0. Two integers are compared by their digits, which a double may lose. */
static bool key_is_same_number(const char *key_text, yyjson_val *value)
{
    const char *number = yyjson_get_raw(value);

    return number != NULL && (strpbrk(number, ".eE") != NULL || strpbrk(key_text, ".eE") != NULL) &&
           rows_looks_like_number(
               (struct bytes){.at = key_text, .size = (int64_t)strlen(key_text)}) &&
           !islessgreater(strtod(key_text, NULL), strtod(number, NULL));
}

/* With `auto`: false if the record's key and value disagree about a key column. `field`: the key's
 * field for that column; NULL = the column gets the whole key. In a change event the two agree, but
 * a transform that flattens it may end that. */
static bool check_key_agrees(struct row_builder *builder, const struct column *column,
                             yyjson_val *field)
{
    const struct table_def *def = builder->def;
    const struct change *change = builder->change;
    yyjson_val *value = builder->row->fields[column - def->columns].json;
    const char *value_text = change_json_text(value).at;
    const char *key_text = change->key.text.at;

    if (builder->source->settings->key != TABLE_KEY_AUTO || change->event != NULL ||
        change->row.json == NULL || (field == NULL && (def->form & FORM_WHOLE_KEY))) {
        return true;
    }
    if (field != NULL || change->key.text.size < 0) {
        key_text = change_json_text(field != NULL ? field : change->key.json).at;
    }
    if (key_text != NULL && value_text != NULL && strcmp(key_text, value_text) != 0 &&
        !key_is_same_number(key_text, value)) {
        return row_refuse_table(builder->row,
                                "%s: a record's key differs from its value's field for the column "
                                "%s. If the record's key identifies the row, set output.table.key "
                                "= key. If that field does, set: output.table.key = value",
                                def->name, column->name);
    }
    /* A serial column is mostly meant to number the rows, not to take the record's key. */
    if (change->key.json == NULL && !change->is_debezium && !def->dialect->is_ledger &&
        (value == NULL || yyjson_is_null(value)) &&
        (column->generation == GENERATED_BY_DEFAULT ||
         (column->default_expr != NULL && strstr(column->default_expr, "nextval(") != NULL))) {
        return row_refuse_table(builder->row,
                                "%s: the serial column %s would get the record's key, so records "
                                "with equal keys would replace each other. If they shall, set "
                                "output.table.key = key. For a row for each record, set: "
                                "output.table.key = none",
                                def->name, column->name);
    }
    return true;
}

/* ---- the key's cells ---- */

/* Fills the only key column with the record's whole key. A key that isn't an object may have a
 * logical type too. */
static const char *fill_whole_key(struct row_builder *builder, struct cell *cell,
                                  struct column *column)
{
    const struct change_part *key = &builder->change->key;
    const struct bytes record_key = builder->change->record->key;
    yyjson_val scalar = {0};

    if (builder->def->form & FORM_WHOLE_KEY) {
        return cell_fill_text(cell, builder->def, column, true, record_key);
    }
    if (key->text.size < 0) {
        return cell_fill(cell, &builder->rules, column, true,
                         (struct field){.json = key->json, .type = key->type});
    }
    if (key->json != NULL || key->type == NULL || key->type->kind < FIELD_BYTES) {
        return cell_fill_text(cell, builder->def, column, true, key->text);
    }
    if (key->is_string) {
        yyjson_set_strn(&scalar, key->text.at, (size_t)key->text.size);
    } else if (rows_looks_like_number(key->text)) {
        yyjson_set_raw(&scalar, key->text.at, (size_t)key->text.size);
    } else {
        return cell_fill_text(cell, builder->def, column, true, key->text);
    }
    return cell_fill(cell, &builder->rules, column, true,
                     (struct field){.json = &scalar, .type = key->type});
}

static bool refuse_missing(struct row_builder *builder, const struct change_part *key,
                           const struct column *column)
{
    if (builder->change->op == CHANGE_TOMBSTONE) {
        return false;
    }
    /* The value may have the field, once it is decoded. But kafka_value takes any bytes. */
    if (change_part_is_null(key) && builder->def->parts[FROM_VALUE] == NULL &&
        row_refuse_schema_id(builder->row, &builder->change->row, "value")) {
        return false;
    }
    if (builder->finding == FIND_BY_KEY && !yyjson_is_obj(key->json)) {
        return row_builder_refuse_part(builder, key, "key");
    }
    return row_refuse(builder->row, column->name, "missing");
}

/* The event is right, so it isn't set aside. */
static bool refuse_null_in_primary(struct row_builder *builder, const struct column *column)
{
    const struct table_def *def = builder->def;
    const struct table_key *key = builder->row->key;
    struct buffer columns = {0};
    struct buffer line = {0};

    if (def->postgres.primary_name != NULL) {
        strbuf_add(&line, ". Run: ALTER TABLE %s DROP CONSTRAINT %s", def->postgres.primary_table,
                   def->postgres.primary_name);
        for (size_t i = 0; i < key->count; i++) {
            strbuf_list(&columns, ", ", "%s", def->columns[key->columns[i]].sql_name);
            strbuf_add(&line, ", ALTER %s DROP NOT NULL", def->columns[key->columns[i]].sql_name);
        }
        strbuf_add(&line, ", ADD UNIQUE (%s)", columns.at);
    }
    row_refuse_table(builder->row,
                     "%s: the source's key allows NULL in %s. So the table needs a unique index in "
                     "place of its primary key%s",
                     def->name, column->name, strbuf_text(&line));
    buffer_deinit(&columns);
    buffer_deinit(&line);
    return false;
}

static bool fill_key_column(struct row_builder *builder, struct cell *cell, struct column *column,
                            const struct change_part *key, const struct change_part *value)
{
    const struct table_def *def = builder->def;
    bool is_only =
        builder->row->key->count == 1 && !change_part_is_null(key) &&
        (field_map_key(def) == NULL || !yyjson_is_obj(key->json) || (def->form & FORM_WHOLE_KEY));
    struct field field = {0};
    const char *fault;

    if (!(is_only && (def->form & FORM_WHOLE_KEY))) {
        field = row_part_field(def, key, column);
    }
    if (field.json == NULL && !(def->form & FORM_WHOLE_KEY) &&
        row_part_name(def, key, column) != NULL) {
        if (builder->row->key->is_primary && change_writes_row(builder->change) &&
            row_builder_key_has_null(builder)) {
            return refuse_null_in_primary(builder, column);
        }
        if (is_only) {
            return row_refuse(builder->row, column->name,
                              "null in the record's key, so it identifies no row");
        }
    }
    if ((field.json != NULL || is_only) && !check_key_agrees(builder, column, field.json)) {
        return false;
    }
    if (field.json == NULL && !is_only) {
        field = row_part_field(def, value, column);
    }
    if (is_only && yyjson_is_str(field.json) && (def->form & FORM_PARSED_KEY) &&
        column->kind == COLUMN_JSON && !column->is_list) {
        fault = cell_fill_text(cell, def, column, true, change_json_text(field.json));
    } else if (field.json != NULL) {
        fault = cell_fill(cell, &builder->rules, column, true, field);
    } else if (is_only) {
        fault = fill_whole_key(builder, cell, column);
    } else {
        return refuse_missing(builder, key, column);
    }
    if (fault != NULL) {
        return row_refuse(builder->row, is_only ? "key" : column->name, "%s", fault);
    }
    /* In a column of SQLite without a type, 7 and {"id":7} must be the same key. */
    if (builder->row->key->count == 1 && def->dialect->is_ledger &&
        column->kind != COLUMN_INTEGER && cell->kind != CELL_BYTES) {
        cell->kind = CELL_TEXT;
    }
    return true;
}

bool row_builder_fill_key(struct row_builder *builder, struct cell *cells,
                          const struct change_part *key, const struct change_part *value)
{
    static const struct change_part NO_KEY = {.text.size = -1};
    const struct table_key *table_key = builder->row->key;
    bool ok = true;

    for (size_t i = 0; ok && i < table_key->count; i++) {
        struct column *column = &builder->def->columns[table_key->columns[i]];
        struct cell *cell = &cells[table_key->columns[i]];

        if (column->source != FROM_FIELD) {
            ok = row_builder_fill_part(builder, cell, column, true);
        } else {
            ok = fill_key_column(builder, cell, column,
                                 builder->finding == FIND_BY_KEY ? key : &NO_KEY, value);
        }
    }
    return ok;
}
