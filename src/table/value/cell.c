/* A field becomes a cell in three steps. Its logical type converts it (logical_type.h). A value
 * that needs no conversion keeps its JSON text. Then, for SQLite only, the cell is checked against
 * the column's type: PostgreSQL checks for itself. */
#include "table/value/cell.h"

#include "formats/json_writer.h"
#include "protocol/rows.h"
#include "table/value/cell_doubt.h"
#include "table/value/cell_fit.h"
#include "table/def/table_form.h"
#include "table/value/logical_type_time.h"

#include <errno.h>
#include <math.h>
#include <strings.h>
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

bool cell_json_is_placeholder(yyjson_val *json, const struct field_type *item_type)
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
    bool is_json = doc != NULL && cell_json_is_placeholder(yyjson_doc_get_root(doc), NULL);

    yyjson_doc_free(doc);
    return is_json || strcmp(text.at, CELL_PLACEHOLDER) == 0 ||
           strcmp(text.at, PLACEHOLDER_BASE64) == 0;
}

void cell_warn_of_placeholder(const struct table_def *def, const struct column *column)
{
    warning_say(WARN_PLACEHOLDER, column->subject,
                "%s: the column %s gets Debezium's placeholder for a large value in a new row. For "
                "the value itself, set " CELL_WHOLE_ROWS " in the source",
                def->name, column->name);
}

/* For a cell that has a field of bytes. MySQL's uuid_to_bin(x, 1) moves the digit with a UUID's
 * version, 1, to the front, and no event tells of that. */
static void cell_warn_of_uuid(const struct table_def *def, const struct column *column,
                              const struct cell *cell)
{
    enum { UUID_DIGITS = 32, VERSION_AT = 12, VARIANT_AT = 16 };
    const char *text = cell->text.at;

    if (column->kind == COLUMN_UUID && cell->text.size == UUID_DIGITS && text[0] == '1' &&
        strchr("89ab", text[VARIANT_AT]) != NULL && strchr("12345678", text[VERSION_AT]) == NULL) {
        warning_say(WARN_SWAPPED_UUID, column->subject,
                    "%s: the column %s gets 16 bytes that look like a UUID with swapped parts, as "
                    "of uuid_to_bin(..., 1). They are stored in this order, so the application "
                    "may know another UUID. If so, make the column bytea, and convert it later",
                    def->name, column->name);
    }
}

/* ---- SQLite's types ---- */

/* In a table that isn't STRICT, a type that SQLite doesn't know has NUMERIC affinity. Keys aren't
 * asked: they keep the form that the table's rows have. */
static bool column_makes_numbers(const struct column *column)
{
    return column->kind == COLUMN_REAL ||
           (column->kind == COLUMN_ANY && !column->is_strict && column->type[0] != '\0');
}

/* Of SQLite's many names for integers, only these two are checked. */
static bool column_is_named_integer(const struct column *column)
{
    return column->kind == COLUMN_INTEGER &&
           (strcasecmp(column->type, "INTEGER") == 0 || strcasecmp(column->type, "INT") == 0);
}

static bool column_refuses_text(const struct table_def *def, const struct column *column,
                                bool in_key)
{
    if (def->dialect->checks_values) {
        return column->kind >= COLUMN_INTEGER && column->kind <= COLUMN_DECIMAL;
    }
    return (column->is_strict || in_key) &&
           (column->kind == COLUMN_REAL || column_is_named_integer(column));
}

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
    cell->text = change_json_text(json);
}

/* The field's logical type comes from its schema. If the schema names none, output.table.types =
 * debezium derives the type from the column. */
static const struct field_type *type_for(const struct cell_rules *rules,
                                         const struct column *column, struct field field,
                                         struct field_type *room)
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
    return room;
}

/* The cell has its field's text. Applies what only an entry of output.table.types can say. */
static void cell_follow_given(struct cell *cell, const struct column *column, enum field_kind kind)
{
    const char *offset =
        column->kind == COLUMN_TIMESTAMP ? logical_type_find_offset(cell->text) : NULL;

    if (kind == FIELD_TEXT && column->kind == COLUMN_BYTES) {
        cell->kind = CELL_BYTES;
    } else if (kind == FIELD_VARIABLE_DECIMAL && column_keeps_any(column) &&
               rows_looks_like_number(cell->text)) {
        cell->kind = CELL_NUMBER;
    } else if (offset != NULL && kind == FIELD_TIMESTAMP) {
        buffer_put(&cell->room, cell->text.at, (size_t)(offset - cell->text.at));
        cell_take_room(cell, CELL_TEXT);
    } else if (offset != NULL && logical_type_put_utc(cell->text, &cell->room)) {
        cell_take_room(cell, CELL_TEXT);
    }
}

/* SQLite would round the number to a double. A column that takes any value gets its text. */
static const char *cell_keep_digits(const struct cell_reading *reading)
{
    const struct table_settings *settings = reading->rules->settings;
    const enum field_kind kind =
        reading->field.type == NULL ? FIELD_ANY : reading->field.type->kind;
    const bool is_decimal = kind == FIELD_DECIMAL || kind == FIELD_VARIABLE_DECIMAL;
    const bool is_guessed = kind == FIELD_ANY && !reading->rules->def->is_appended &&
                            (settings->create_tables || settings->create_columns);

    if (!(is_decimal || is_guessed) || cell_fit_is_exact_in_sqlite(reading->cell->text)) {
        return NULL;
    }
    if (column_keeps_any(reading->column)) {
        reading->cell->kind = CELL_TEXT;
    } else if (reading->is_derived) {
        return "SQLite would round this decimal. Set the connector's decimal.handling.mode=string, "
               "and fill a table with TEXT there";
    }
    return NULL;
}

/* Converts the field by its type. */
static const char *cell_put(const struct cell_reading *reading)
{
    static const enum cell_kind KINDS[] = {[LOGICAL_TEXT] = CELL_TEXT,
                                           [LOGICAL_NUMBER] = CELL_NUMBER,
                                           [LOGICAL_DOCUMENT] = CELL_TEXT,
                                           [LOGICAL_BYTES] = CELL_BYTES};
    const struct cell_rules *rules = reading->rules;
    const struct column *column = reading->column;
    const struct field field = reading->field;
    const bool in_key = reading->in_key;
    struct cell *cell = reading->cell;
    struct conversion conversion = {.kind = column->kind,
                                    .keeps_times = (rules->def->form & FORM_RAW_TIMES),
                                    .shape = column->shape,
                                    .makes_numbers = !in_key && column_makes_numbers(column),
                                    .refuses_text = column_refuses_text(rules->def, column, in_key),
                                    .is_debezium = rules->change->is_debezium};
    bool is_json = column->kind == COLUMN_JSON || (column->is_list && yyjson_is_arr(field.json));
    enum logical_form form = LOGICAL_SAME;

    cell->room.size = 0;
    if (!is_json) {
        form = logical_type_put(&conversion, field.type, field.json, &cell->room);
    }
    if (form == LOGICAL_SAME && (is_json || yyjson_is_ctn(field.json))) {
        /* An array or object is stored as one JSON text, so its values are converted as for
         * JSON. */
        conversion.kind = is_json ? column->kind : COLUMN_JSON;
        conversion.makes_numbers &= is_json;
        if (!logical_type_put_json(&conversion, field.type, field.json, &cell->room)) {
            return conversion.fault;
        }
        if (column->is_list && column->kind == COLUMN_JSON) {
            logical_type_keep_null_documents(field.type, field.json, &cell->room);
        }
        form = LOGICAL_DOCUMENT;
    }
    if (form == LOGICAL_NONE) {
        return conversion.fault;
    }
    if (form != LOGICAL_SAME) {
        cell_take_room(cell, KINDS[form]);
        return NULL;
    }
    cell_take_scalar(cell, field.json);
    if (reading->is_given && cell->kind == CELL_TEXT) {
        cell_follow_given(cell, column, field.type->kind);
    }
    return field.type == NULL || field.type->kind == FIELD_ANY ? cell_doubt_guess(reading) : NULL;
}

static OUT_OF_LINE const char *cell_convert(struct cell_reading reading)
{
    const struct cell_rules *rules = reading.rules;
    const struct column *column = reading.column;
    const struct field field = reading.field;
    struct cell *cell = reading.cell;
    struct field_type by_column;
    const struct field_type *type =
        reading.is_given ? field.type : type_for(rules, column, field, &by_column);
    bool may_doubt = true;
    const char *fault;

    if (!reading.in_key &&
        cell_json_is_placeholder(
            field.json, type != NULL && type->kind != FIELD_LIST ? type : field_type_item(type))) {
        if (!rules->is_log) {
            cell->kind = CELL_UNAVAILABLE;
            return NULL;
        }
        cell_warn_of_placeholder(rules->def, column);
        type = NULL;
        may_doubt = false;
    }
    if (type != NULL &&
        !table_form_takes_types(rules->def, column, reading.in_key, rules->settings)) {
        type = NULL;
        may_doubt = false;
    }
    reading.field.type = type;
    reading.is_given &= type != NULL;
    reading.is_derived = type == &by_column;
    fault = may_doubt ? cell_doubt_field(&reading, field.type) : NULL;
    fault = fault != NULL ? fault : cell_put(&reading);
    if (fault == NULL && rules->def->dialect->is_ledger && cell->kind == CELL_NUMBER &&
        !reading.in_key) {
        fault = cell_keep_digits(&reading);
    }
    if (fault == NULL && type != NULL && type->kind == FIELD_BYTES) {
        cell_warn_of_uuid(rules->def, column, cell);
    }
    return fault != NULL ? fault : cell_check(cell, rules->def, column, reading.in_key);
}

/* For a field whose type an entry of output.table.types names. */
static OUT_OF_LINE const char *cell_convert_given(struct cell_reading reading,
                                                  const struct field_type *given)
{
    const struct bytes text = change_json_text(reading.field.json);
    yyjson_val number = {0};

    /* A key in a text column keeps the spelling that stored rows have. */
    if (reading.in_key && given->kind >= FIELD_DATE &&
        (reading.column->kind == COLUMN_TEXT || reading.column->kind == COLUMN_ANY)) {
        return cell_convert(reading);
    }
    if (given->kind >= FIELD_TIMESTAMP && given->kind <= FIELD_DURATION &&
        yyjson_is_str(reading.field.json) && rows_looks_like_number(text)) {
        yyjson_set_raw(&number, text.at, (size_t)text.size);
        reading.field.json = &number;
    }
    reading.field.type = given;
    reading.is_given = true;
    return cell_convert(reading);
}

/* Debezium sends MySQL's boolean now as one, now as a number. PostgreSQL gets 1 or 0, which also
 * fit if the column becomes a smallint while the row is staged. */
static bool cell_is_tinyint(const struct cell_rules *rules, const struct column *column,
                            struct field field)
{
    return field.type != NULL && !rules->def->dialect->is_ledger && !rules->def->is_appended &&
           !column->is_list && (column->kind == COLUMN_BOOLEAN || column->kind == COLUMN_INTEGER) &&
           change_connector(rules->change) != CONNECTOR_OTHER;
}

/* Most fields are texts and integers that need no conversion. */
static bool field_is_plain(const struct cell_rules *rules, const struct column *column,
                           struct field field)
{
    enum field_kind kind = field.type == NULL ? FIELD_TEXT : field.type->kind;

    if ((column->kind != COLUMN_TEXT && column->kind != COLUMN_INTEGER) || column->is_list ||
        rules->settings->types == TABLE_TYPES_DEBEZIUM ||
        (field.type != NULL && field.type->is_unknown)) {
        return false;
    }
    if (kind != FIELD_TEXT && kind != FIELD_INT16 && kind != FIELD_INT32 && kind != FIELD_INT64) {
        return false;
    }
    return yyjson_is_raw(field.json) ||
           (yyjson_is_str(field.json) && !is_placeholder_text(field.json));
}

const char *cell_fill(struct cell *cell, const struct cell_rules *rules,
                      const struct column *column, bool in_key, struct field field)
{
    const struct field_type *given = cell_given_type(rules->given, column->name, field.type);
    const struct cell_reading reading = {
        .cell = cell, .rules = rules, .column = column, .in_key = in_key, .field = field};
    const char *fault = NULL;

    cell->is_table_fault = false;
    if (rules->change->may_lack_utf8 && !rules->def->is_appended &&
        !change_json_is_utf8(field.json)) {
        return "isn't UTF-8, or has half a surrogate pair";
    }
    if (given != NULL) {
        return cell_convert_given(reading, given);
    }
    if (yyjson_is_bool(field.json) && cell_is_tinyint(rules, column, field)) {
        cell_fill_integer(cell, yyjson_is_true(field.json));
        return NULL;
    }
    if (!field_is_plain(rules, column, field)) {
        return cell_convert(reading);
    }
    cell_take_scalar(cell, field.json);
    if (column->kind == COLUMN_INTEGER && cell->kind == CELL_TEXT) {
        fault = cell_doubt_guess(&reading);
    }
    return fault != NULL ? fault : cell_check(cell, rules->def, column, in_key);
}
