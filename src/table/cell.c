/* A field becomes a cell in three steps. Its logical type converts it (logical_type.h). A value
 * that needs no conversion keeps its JSON text. Then, for SQLite only, the cell is checked against
 * the column's type: PostgreSQL checks for itself. */
#include "table/cell.h"

#include "base/log.h"
#include "formats/json_writer.h"
#include "protocol/rows.h"
#include "table/compat.h"
#include "table/ddl.h"
#include "table/logical_type_time.h"

#include <ctype.h>
#include <errno.h>
#include <float.h>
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
static bool read_real(struct bytes text, double *number_out)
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
    if (!read_real(text, &real) || real != floor(real) || fabs(real) > exact_max) {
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
    } else if (column->kind == COLUMN_REAL && !read_real(cell->text, &real)) {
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

/* ---- warnings about values that may be stored wrongly ---- */

static void warn_of_form(const struct cell_rules *rules, struct column *column, yyjson_val *json)
{
    const char *text = yyjson_get_str(json);
    size_t size = yyjson_get_len(json);

    if (text == NULL) {
        return;
    }
    if (column->kind == COLUMN_JSON && !compat_names_events(rules->def) && size >= 2 &&
        strchr("{[", text[0]) != NULL && text[size - 1] == text[0] + 2) {
        warning_say(WARN_JSON_IN_STRING, column->subject,
                    "%s: the column %s gets a string with JSON in it, which stays one JSON string. "
                    "To store the document, set output.table.types = debezium, or write SQL with "
                    "json(value ->> 'FIELD')",
                    rules->def->name, column->name);
    }
    if (column->kind == COLUMN_DECIMAL && rules->change->is_debezium &&
        rules->change->row.type == NULL && size % 4 == 0 && strchr(text, '.') == NULL) {
        warning_say(WARN_BASE64_DECIMAL, column->subject,
                    "%s: the column %s gets \"%.40s\" as it is, but that may be a decimal in "
                    "base64, as Debezium writes it by default. If so, set output.table.types = "
                    "debezium",
                    rules->def->name, column->name, text);
    }
}

/* With another binary.handling.mode than `bytes`, no record tells the encoding, and hex digits are
 * valid base64. Without a schema, only such digits are a sign of that. */
static void warn_of_encoding(const struct table_def *def, struct column *column, struct field field)
{
    const struct field_type *item = column->is_list ? field_type_item(field.type) : field.type;
    const char *text = yyjson_get_str(field.json);
    bool is_hex = text != NULL && text[0] != '\0' && text[strspn(text, "0123456789abcdef")] == '\0';

    if ((item != NULL ? item->kind == FIELD_TEXT : is_hex)) {
        warning_say(WARN_UNKNOWN_ENCODING, column->subject,
                    "%s: the column %s is for bytes, but Debezium sends a string in an unknown "
                    "encoding, so it may get other bytes than the source has. Leave the "
                    "connector's binary.handling.mode at its default, bytes",
                    def->name, column->name);
    }
}

static bool cell_sorts_as_text(const struct cell *cell, const struct table_def *def,
                               const struct column *column)
{
    double real;

    if (column->kind == COLUMN_TEXT) {
        return true;
    }
    if (cell->kind != CELL_TEXT) {
        return false;
    }
    if (!def->dialect->is_ledger) {
        return column->kind == COLUMN_JSON && cell->text.size > 0 && cell->text.at[0] == '"';
    }
    /* SQLite has no type for times. Only a numeric affinity makes a number of a text. */
    return column->kind == COLUMN_BYTES ||
           (column->kind == COLUMN_ANY && !column_makes_numbers(column)) ||
           !read_real(cell->text, &real);
}

void cell_note_version(const struct cell *cell, const struct table_def *def, struct column *column)
{
    if (cell_sorts_as_text(cell, def, column)) {
        warning_say(WARN_TEXT_VERSION, column->subject,
                    "%s: the versions in the column %s are compared as text, so \"9\" is newer "
                    "than \"10\". Unless all have one length and one time zone, older rows may "
                    "stay: for output.table.version, take %s, and refill the table",
                    def->name, column->name,
                    def->dialect->is_ledger ? "a field and a column of numbers"
                                            : "a column of numbers or a timestamptz");
    }
}

void cell_note_field_name(const struct table_def *def, struct column *column, struct bytes name)
{
    enum { CHARACTER_BYTES_MAX = 4 };
    uint64_t hash;

    if (column->name_size + CHARACTER_BYTES_MAX <= def->dialect->name_max) {
        return;
    }
    hash = bytes_fnv(BYTES_FNV_FIRST, name);
    if (column->field_hash == 0) {
        column->field_hash = hash;
    } else if (column->field_hash != hash && !def->is_appended) { /* kafka_raw has both */
        warning_say(WARN_TRUNCATED_NAME, column->subject,
                    "%s: the field %.*s shares the column %s with another field, as PostgreSQL "
                    "truncates names at 63 bytes. Their values get mixed or lost: give the fields "
                    "shorter names in the source",
                    def->name, err_fit(name.at, 200), name.at, column->name);
    }
}

/* PostgreSQL rounds or truncates values for such a column silently. */
static bool column_is_narrower(const struct column *column, const struct field_type *type)
{
    bool has_clock = type->kind == FIELD_TIMESTAMP || type->kind == FIELD_INSTANT;
    bool has_size = column->size != COLUMN_NO_SIZE;

    if (column->kind == COLUMN_DATE) {
        return has_clock;
    }
    if (column->kind == COLUMN_REAL) {
        return type->kind == FIELD_FLOAT64 && strncmp(column->type, "real", strlen("real")) == 0;
    }
    if (column->kind == COLUMN_DECIMAL) {
        return type->kind == FIELD_DECIMAL && has_size && type->digits > column->size;
    }
    if (column->kind == COLUMN_TIME && has_clock) {
        return true;
    }
    if (!has_clock && type->kind != FIELD_TIME) {
        return false;
    }
    if (column->kind < COLUMN_TIME || column->kind > COLUMN_INSTANT || !has_size) {
        return false;
    }
    /* Debezium sends up to 3 digits as ms, and more as µs. So only a field in µs and a column of at
     * most 3 digits surely differ. */
    return type->digits > 3 && column->size <= 3;
}

static void warn_of_cut(const struct table_def *def, struct column *column,
                        const struct field_type *type)
{
    if (type != NULL && column_is_narrower(column, type) &&
        warning_is_due(WARN_CUT_VALUES, column->subject)) {
        char *wider = def->dialect->type_for(
            &(struct ddl_column){.kind = type->kind, .is_list = column->is_list});

        warning_say(
            WARN_CUT_VALUES, column->subject,
            "%s: the column %s, a %s, keeps less than its field's type has, so values are "
            "rounded or truncated. To keep them from now on: ALTER TABLE %s ALTER %s TYPE %s",
            def->name, column->name, column->type, def->root_name, column->sql_name, wider);
        free(wider);
    }
}

/* Debezium takes the scale of a numeric(5,-2) for 2046. */
static void warn_of_scale(const struct table_def *def, struct column *column,
                          const struct field_type *type)
{
    if (field_type_item(type) != NULL) {
        type = field_type_item(type);
    }
    if (type != NULL && type->has_unusable_scale && type->kind == FIELD_BYTES) {
        warning_say(WARN_DECIMAL_AS_BYTES, column->subject,
                    "%s: the column %s gets a decimal's bytes, not its number, since the "
                    "scale is out of range. Debezium sends that for a negative scale. Set "
                    "decimal.handling.mode=string, and fill a new table with a numeric column",
                    def->name, column->name);
    }
}

/* For a cell that has a field of bytes. MySQL's uuid_to_bin(x, 1) moves the digit with a UUID's
 * version, 1, to the front, and no event tells of that. */
static void warn_of_bytes(const struct table_def *def, struct column *column,
                          const struct cell *cell)
{
    enum { UUID_DIGITS = 32, VERSION_AT = 12, VARIANT_AT = 16 };
    const char *text = cell->text.at;

    if ((column->kind == COLUMN_TEXT || column->kind == COLUMN_JSON) && !def->is_appended) {
        warning_say(WARN_BYTES_AS_TEXT, column->subject,
                    "%s: the column %s is for text, but its field has bytes, so it gets them in "
                    "base64. Give the column a type for bytes, or make it a text in the source. "
                    "Then fill the table again",
                    def->name, column->name);
    }
    if (column->kind == COLUMN_UUID && cell->text.size == UUID_DIGITS && text[0] == '1' &&
        strchr("89ab", text[VARIANT_AT]) != NULL && strchr("12345678", text[VERSION_AT]) == NULL) {
        warning_say(WARN_SWAPPED_UUID, column->subject,
                    "%s: the column %s gets 16 bytes that look like a UUID with swapped parts, as "
                    "of uuid_to_bin(..., 1). They are stored in this order, so the application "
                    "may know another UUID. If so, make the column bytea, and convert it later",
                    def->name, column->name);
    }
}

/* ---- a guessed type ---- */

/* A column of numbers takes the string, and gives back another one. */
static bool number_changes_text(const struct column *column, struct bytes text)
{
    const char *digits = text.at + (text.at[0] == '-' ? 1 : 0);
    int64_t integer;
    double real;

    if (!read_real(text, &real)) {
        return false;
    }
    if (column->kind == COLUMN_INTEGER) {
        return !column_tells_apart(column, text) && cell_read_integer(text, &integer);
    }
    return !rows_looks_like_number(text) || text.at[text.size - 1] == '.' ||
           (digits[0] == '0' && isdigit((unsigned char)digits[1]));
}

/* SQLite stores a number with a fraction as a double. */
static bool double_loses_digits(const char *number)
{
    const char *first = number + strspn(number, "-0.");
    size_t size = strcspn(first, "eE");

    while (size > 0 && (first[size - 1] == '0' || first[size - 1] == '.')) {
        size--;
    }
    size -= memchr(first, '.', size) != NULL ? 1 : 0;
    if (size > 0 && strpbrk(first, "eE") != NULL) {
        const double real = strtod(number, NULL);

        if (real == 0 || fabs(real) > DBL_MAX) {
            return true;
        }
    }
    return size > DBL_DECIMAL_DIG && strpbrk(number, ".eE") != NULL;
}

/* No catalog tells that a column's type was guessed, and the user may have run the statement. So
 * each type counts that ddl.c may guess. But 1 and 0 are usual for a boolean of the user's own. */
static bool guess_changes_value(const struct cell_rules *rules, const struct column *column,
                                bool in_key, const struct cell *cell)
{
    const struct table_def *def = rules->def;
    bool is_for_numbers;

    if (column->kind == COLUMN_ANY) {
        return column->is_strict && cell->kind == CELL_NUMBER && double_loses_digits(cell->text.at);
    }
    if (column->kind == COLUMN_BOOLEAN) { /* Debezium sends MySQL's booleans as numbers */
        return !def->dialect->is_ledger && !rules->change->is_debezium &&
               (cell->kind == CELL_TEXT || rules->settings->create_tables ||
                rules->settings->create_columns) &&
               strcmp(cell->text.at, "true") != 0 && strcmp(cell->text.at, "false") != 0;
    }
    if (cell->kind != CELL_TEXT) {
        return false;
    }
    is_for_numbers = def->dialect->is_ledger ? in_key && column->kind == COLUMN_INTEGER
                                             : strcmp(column->type, "bigint") == 0 ||
                                                   strcmp(column->type, "numeric") == 0;
    return is_for_numbers && number_changes_text(column, cell->text);
}

/* For a cell that has its field's text. alter.c tells of the values that PostgreSQL refuses. */
static void warn_of_guess(const struct cell_rules *rules, struct column *column, bool in_key,
                          const struct cell *cell)
{
    const struct table_def *def = rules->def;
    char *statement;

    if (column->kind == COLUMN_TEXT || column->is_list || def->is_appended ||
        !guess_changes_value(rules, column, in_key, cell) ||
        !warning_is_due(WARN_GUESSED_TYPE, column->subject)) {
        return;
    }
    statement = def->dialect->retype(def, column, "text");
    warning_say(WARN_GUESSED_TYPE, column->subject,
                "%s: the column %s can't keep \"%.40s\" as it is. Its type, %s, may be "
                "guessed from earlier values. %sTo keep such values from now on: %s",
                def->name, column->name, cell->text.at, column->type,
                def->dialect->is_ledger ? DIALECT_STOP_FIRST : "",
                statement != NULL ? statement
                                  : "create a table with TEXT there, and fill that one");
    free(statement);
}

/* The digits stay, but 5 and "5" become the same, and 10 sorts before 9. */
static void warn_of_text(const struct cell_rules *rules, struct column *column, yyjson_val *json)
{
    if ((yyjson_is_raw(json) || yyjson_is_bool(json)) &&
        (rules->settings->create_tables || rules->settings->create_columns) &&
        !rules->def->is_appended) {
        warning_say(WARN_NUMBER_AS_TEXT, column->subject,
                    "%s: the column %s stores a number or a boolean as text. To keep each value's "
                    "type, fill a new table with another job.name and --append",
                    rules->def->name, column->name);
    }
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
                                    .keeps_times = compat_keeps_times(rules->def),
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
    if (!compat_takes_types(rules->def, column, in_key, rules->settings)) {
        type = NULL;
    }
    warn_of_scale(rules->def, column, field.type);
    if (column->kind == COLUMN_BYTES && rules->change->is_debezium) {
        warn_of_encoding(rules->def, column, field);
    }
    if (type == NULL || type->kind == FIELD_TEXT) {
        warn_of_form(rules, column, field.json);
    } else if (!rules->def->dialect->is_ledger && type == field.type) {
        warn_of_cut(rules->def, column, column->is_list ? field_type_item(type) : type);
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
            warn_of_guess(rules, column, in_key, cell);
        }
    } else {
        cell_take_room(cell, KINDS[form]);
    }
    if (type != NULL && type->kind == FIELD_BYTES && !type->has_unusable_scale) {
        warn_of_bytes(rules->def, column, cell);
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
    if (column->kind == COLUMN_TEXT && !yyjson_is_str(field.json) && field.type == NULL &&
        !in_key && !rules->change->is_debezium) {
        warn_of_text(rules, column, field.json);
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
        warn_of_guess(rules, column, in_key, cell);
    }
    return cell_check(cell, rules->def, column, in_key);
}
