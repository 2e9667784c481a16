/* A field becomes a cell in three steps. Its logical type converts it (logical_type.h). A value
 * that needs no conversion keeps its JSON text. Then, for SQLite only, the cell is checked against
 * the column's type: PostgreSQL checks for itself. */
#include "table/value/cell.h"

#include "formats/json_writer.h"
#include "protocol/rows.h"
#include "table/value/cell_warnings.h"
#include "table/def/table_form.h"
#include "table/value/logical_type_time.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <yyjson.h>

/* The placeholder as Debezium sends it for bytea (in base64), uuid[] and hstore. */
#define PLACEHOLDER_BASE64 "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="
#define PLACEHOLDER_UUID   "b68a35a7-17ad-35b3-af2a-ae46edb4545a"
#define PLACEHOLDER_HSTORE "{\"" CELL_PLACEHOLDER "\":\"" CELL_PLACEHOLDER "\"}"

#define IS_TEXT(json, literal) yyjson_equals_strn(json, literal, sizeof(literal) - 1)

/* ---- Debezium's placeholder ---- */

/* An item of an array as a number; 0 = it is none. A decimal needs its type. */
static double item_number(yyjson_val *item, const struct field_type *type)
{
    struct conversion conversion = {.kind = COLUMN_DECIMAL};
    struct buffer digits = {0};
    double number = yyjson_is_raw(item) ? strtod(yyjson_get_raw(item), NULL) : 0;

    if (!yyjson_is_raw(item) && !yyjson_is_null(item) &&
        logical_type_put(&conversion, type, item, &digits) == LOGICAL_NUMBER) {
        buffer_put(&digits, "", 1);
        number = strtod(digits.at, NULL);
    }
    buffer_deinit(&digits);
    return number;
}

/* In an array of numbers, Debezium writes the placeholder as its character codes. */
static bool is_placeholder_in_numbers(yyjson_val *list, const struct field_type *type)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(list);

    if (items.max != strlen(CELL_PLACEHOLDER)) {
        return false;
    }
    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        if (item_number(item, type) != CELL_PLACEHOLDER[items.idx - 1]) {
            return false;
        }
    }
    return true;
}

static bool is_placeholder_text(yyjson_val *json)
{
    return IS_TEXT(json, CELL_PLACEHOLDER) || IS_TEXT(json, PLACEHOLDER_BASE64) ||
           IS_TEXT(json, PLACEHOLDER_HSTORE);
}

static bool is_placeholder(yyjson_val *json, const struct field_type *item_type)
{
    yyjson_val *only = yyjson_arr_size(json) == 1 ? yyjson_arr_get_first(json) : json;

    if (yyjson_is_str(only)) {
        return is_placeholder_text(only) || (only != json && IS_TEXT(only, PLACEHOLDER_UUID));
    }
    if (yyjson_obj_size(json) == 1) {
        return IS_TEXT(yyjson_obj_get(json, CELL_PLACEHOLDER), CELL_PLACEHOLDER);
    }
    return is_placeholder_in_numbers(json, item_type);
}

bool cell_is_placeholder(struct bytes text)
{
    yyjson_doc *doc = yyjson_read(text.at, (size_t)text.size, YYJSON_READ_NUMBER_AS_RAW);
    bool is_json = doc != NULL && is_placeholder(yyjson_doc_get_root(doc), NULL);

    yyjson_doc_free(doc);
    return is_json || strcmp(text.at, CELL_PLACEHOLDER) == 0 ||
           strcmp(text.at, PLACEHOLDER_BASE64) == 0;
}

static void warn_of_placeholder(const struct table_def *def, struct column *column)
{
    warning_say(WARN_PLACEHOLDER, column->subject,
                "%s: the column %s gets Debezium's placeholder for a large value, as each record "
                "is a new row. For the value itself, set " CELL_WHOLE_ROWS " in the source",
                def->name, column->name);
}

/* ---- SQLite's types ---- */

/* strtod takes more than SQLite does: hex digits, "nan", "inf". */
bool cell_read_real(struct bytes text, double *number_out)
{
    char *end;

    if (text.size <= 0 || strspn(text.at, "0123456789+-.eE \t\r\n") != (size_t)text.size) {
        return false;
    }
    *number_out = strtod(text.at, &end);
    return end != text.at && end[strspn(end, " \t\r\n")] == '\0';
}

/* Most integers: no sign, no leading zero, and too short to overflow. strtoll took a fifteenth of
 * a row's instructions. */
static bool cell_read_digits(struct bytes text, int64_t *number_out)
{
    enum { DIGITS_MAX = 18 };
    int64_t number = 0;

    if (text.size < 1 || text.size > DIGITS_MAX || (text.at[0] == '0' && text.size > 1)) {
        return false;
    }
    for (int64_t i = 0; i < text.size; i++) {
        if (text.at[i] < '0' || text.at[i] > '9') {
            return false;
        }
        number = number * 10 + (text.at[i] - '0');
    }
    *number_out = number;
    return true;
}

bool cell_read_integer(struct bytes text, int64_t *number_out)
{
    const double exact_max = 9007199254740992.0; /* 2^53 */
    char *end;
    double real;

    if (cell_read_digits(text, number_out)) {
        return true;
    }
    errno = 0;
    *number_out = text.size > 0 ? strtoll(text.at, &end, 10) : 0;
    if (text.size > 0 && errno == 0 && end == text.at + text.size) {
        return true;
    }
    if (!cell_read_real(text, &real) || real != floor(real) || fabs(real) > exact_max) {
        return false;
    }
    *number_out = (int64_t)real;
    return true;
}

static OUT_OF_LINE const char *cell_check_strictly(struct cell *cell, const struct column *column)
{
    int64_t integer;
    double real;

    if (column->kind == COLUMN_INTEGER && cell->kind == CELL_NUMBER &&
        cell_read_digits(cell->text, &integer)) {
        return NULL;
    }
    if (column_is_named_integer(column)) {
        if (!cell_read_integer(cell->text, &integer)) {
            return "no integer";
        }
        cell_fill_integer(cell, integer);
    } else if (column->kind == COLUMN_REAL && !cell_read_real(cell->text, &real)) {
        return "no number";
    } else if (column->kind == COLUMN_BYTES) {
        cell->kind = CELL_BYTES;
    }
    return NULL;
}

/* Checks the cell against an SQLite column's type. Rows are found by their key, so a key column is
 * checked even if the table isn't STRICT. */
static const char *cell_check(struct cell *cell, const struct table_def *def,
                              const struct column *column, bool in_key)
{
    bool is_strict = !def->dialect->checks_values && (column->is_strict || in_key);

    return is_strict && cell->kind != CELL_BOOLEAN ? cell_check_strictly(cell, column) : NULL;
}

/* ---- a field ---- */

/* Points the cell's text at its buffer, and adds a zero byte. */
static void cell_take_room(struct cell *cell, enum cell_kind kind)
{
    *buffer_room(&cell->room, 1) = '\0';
    cell->kind = kind;
    cell->text = (struct bytes){.at = cell->room.at, .size = (int64_t)cell->room.size};
}

void cell_fill_integer(struct cell *cell, int64_t number)
{
    cell->room.size = 0;
    json_put_int(&cell->room, number);
    cell_take_room(cell, CELL_NUMBER);
}

const char *cell_fill_text(struct cell *cell, const struct table_def *def,
                           const struct column *column, bool in_key, struct bytes text)
{
    cell->kind = CELL_TEXT;
    cell->text = text;
    return cell_check(cell, def, column, in_key);
}

void cell_take_scalar(struct cell *cell, yyjson_val *json)
{
    if (yyjson_is_bool(json)) {
        const char *word = yyjson_is_true(json) ? "true" : "false";

        cell->kind = CELL_BOOLEAN;
        cell->text = (struct bytes){.at = word, .size = (int64_t)strlen(word)};
        return;
    }
    cell->kind = yyjson_is_raw(json) ? CELL_NUMBER : CELL_TEXT;
    cell->text = (struct bytes){
        .at = yyjson_is_raw(json) ? yyjson_get_raw(json) : yyjson_get_str(json),
        .size = (int64_t)yyjson_get_len(json),
    };
}

/* The field's logical type comes from its schema. If the schema names none, output.table.types =
 * debezium derives the type from the column. */
static const struct field_type *type_for(const struct cell_rules *rules, struct column *column,
                                         struct field field, struct field_type *room)
{
    const struct field_type *type = field.type;
    const struct field_type *item = column->is_list ? field_type_item(type) : type;
    bool is_from_mysql;

    /* MariaDB's JSON is a text column with a CHECK, so Debezium sends it as a plain string.
     * And the JDBC sinks take any string for a document. */
    if (column->kind == COLUMN_JSON && yyjson_is_str(field.json) &&
        (type == NULL || type->kind == FIELD_TEXT) &&
        (rules->def->is_jdbc ||
         (type != NULL && change_connector(rules->change) == CONNECTOR_MARIADB))) {
        *room = (struct field_type){.kind = FIELD_JSON};
        return room;
    }
    if (rules->settings->types != TABLE_TYPES_DEBEZIUM || logical_type_may_differ(type)) {
        return type;
    }
    /* decimal.handling.mode = string: the text is the number. */
    if (item != NULL && item->kind == FIELD_TEXT && column->kind == COLUMN_DECIMAL) {
        return type;
    }
    is_from_mysql =
        column->kind == COLUMN_TIME && change_connector(rules->change) != CONNECTOR_OTHER;
    if (!logical_type_by_column(column, field.json, is_from_mysql, room)) {
        return type;
    }
    logical_type_warn_of_unit(rules->def, column, room, field.json, rules->change);
    return room;
}

static OUT_OF_LINE const char *cell_convert(struct cell *cell, const struct cell_rules *rules,
                                            struct column *column, bool in_key, struct field field)
{
    static const enum cell_kind KINDS[] = {[LOGICAL_TEXT] = CELL_TEXT,
                                           [LOGICAL_NUMBER] = CELL_NUMBER,
                                           [LOGICAL_DOCUMENT] = CELL_TEXT,
                                           [LOGICAL_BYTES] = CELL_BYTES};
    struct conversion conversion = {.kind = column->kind,
                                    .keeps_times = (rules->def->form & FORM_RAW_TIMES),
                                    .shape = column->shape,
                                    .makes_numbers = !in_key && column_makes_numbers(column),
                                    .refuses_text = column_refuses_text(rules->def, column, in_key),
                                    .is_debezium = rules->change->is_debezium};
    struct field_type by_column;
    const struct field_type *type = type_for(rules, column, field, &by_column);
    bool is_json = column->kind == COLUMN_JSON || (column->is_list && yyjson_is_arr(field.json));
    enum logical_form form = LOGICAL_SAME;

    if (!in_key &&
        is_placeholder(field.json,
                       type != NULL && type->kind != FIELD_LIST ? type : field_type_item(type))) {
        if (!rules->is_log) {
            cell->kind = CELL_UNAVAILABLE;
            return NULL;
        }
        warn_of_placeholder(rules->def, column);
        type = NULL;
    }
    if (!table_form_takes_types(rules->def, column, in_key, rules->settings)) {
        type = NULL;
    }
    cell_warn_of_scale(rules->def, column, field.type);
    if (column->kind == COLUMN_BYTES && rules->change->is_debezium) {
        cell_warn_of_encoding(rules->def, column, field);
    }
    if (type == NULL || type->kind == FIELD_TEXT) {
        cell_warn_of_form(rules, column, field.json);
    }
    cell->room.size = 0;
    if (!is_json) {
        form = logical_type_put(&conversion, type, field.json, &cell->room);
    }
    if (form == LOGICAL_SAME && (is_json || yyjson_is_ctn(field.json))) {
        /* An array or object is stored as one JSON text, so its values are converted as for
         * JSON. */
        conversion.kind = is_json ? column->kind : COLUMN_JSON;
        conversion.makes_numbers &= is_json;
        if (!logical_type_put_json(&conversion, type, field.json, &cell->room)) {
            return conversion.fault;
        }
        form = LOGICAL_DOCUMENT;
    }
    if (form == LOGICAL_NONE) {
        return conversion.fault;
    }
    if (form == LOGICAL_SAME) {
        cell_take_scalar(cell, field.json);
        if (type == NULL || type->kind == FIELD_ANY) {
            cell_warn_of_guess(rules, column, in_key, cell);
        }
    } else {
        cell_take_room(cell, KINDS[form]);
    }
    if (type != NULL && type->kind == FIELD_BYTES && !type->has_unusable_scale) {
        cell_warn_of_bytes(rules->def, column, cell);
    }
    return cell_check(cell, rules->def, column, in_key);
}

/* Most fields are texts and integers that need neither a conversion nor a warning. */
static bool field_is_plain(const struct cell_rules *rules, const struct column *column,
                           struct field field)
{
    enum field_kind kind = field.type == NULL ? FIELD_TEXT : field.type->kind;

    if ((column->kind != COLUMN_TEXT && column->kind != COLUMN_INTEGER) || column->is_list ||
        rules->settings->types == TABLE_TYPES_DEBEZIUM) {
        return false;
    }
    if (kind != FIELD_TEXT && kind != FIELD_INT16 && kind != FIELD_INT32 && kind != FIELD_INT64) {
        return false;
    }
    return yyjson_is_raw(field.json) ||
           (yyjson_is_str(field.json) && !is_placeholder_text(field.json));
}

const char *cell_fill(struct cell *cell, const struct cell_rules *rules, struct column *column,
                      bool in_key, struct field field)
{
    if (rules->change->may_lack_utf8 && !rules->def->is_appended &&
        !change_json_is_utf8(field.json)) {
        return "isn't UTF-8, or has half a surrogate pair";
    }
    if (column->kind == COLUMN_TEXT && !yyjson_is_str(field.json) && field.type == NULL &&
        !in_key && !rules->change->is_debezium) {
        cell_warn_of_text(rules, column, field.json);
    }
    if (yyjson_is_bool(field.json) && cell_is_tinyint(rules, column, field)) {
        cell_fill_integer(cell, yyjson_is_true(field.json));
        return NULL;
    }
    if (!field_is_plain(rules, column, field)) {
        return cell_convert(cell, rules, column, in_key, field);
    }
    cell_take_scalar(cell, field.json);
    if (column->kind == COLUMN_INTEGER && cell->kind == CELL_TEXT) {
        cell_warn_of_guess(rules, column, in_key, cell);
    }
    return cell_check(cell, rules->def, column, in_key);
}
