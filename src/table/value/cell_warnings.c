#include "table/value/cell_warnings.h"

#include "protocol/rows.h"
#include "table/value/logical_type.h"

#include <ctype.h>
#include <float.h>
#include <math.h>
#include <yyjson.h>

void cell_warn_of_form(const struct cell_rules *rules, struct column *column, yyjson_val *json)
{
    const char *text = yyjson_get_str(json);
    size_t size = yyjson_get_len(json);

    if (text == NULL) {
        return;
    }
    if (column->kind == COLUMN_JSON && !rules->def->is_appended && size >= 2 &&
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
void cell_warn_of_encoding(const struct table_def *def, struct column *column, struct field field)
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
           !cell_read_real(cell->text, &real);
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

/* Debezium takes the scale of a numeric(5,-2) for 2046. */
void cell_warn_of_scale(const struct table_def *def, struct column *column,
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
void cell_warn_of_bytes(const struct table_def *def, struct column *column, const struct cell *cell)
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

    if (!cell_read_real(text, &real)) {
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

/* For a cell that has its field's text. alter_check.c tells of the values that PostgreSQL refuses.
 */
void cell_warn_of_guess(const struct cell_rules *rules, struct column *column, bool in_key,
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
void cell_warn_of_text(const struct cell_rules *rules, struct column *column, yyjson_val *json)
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
