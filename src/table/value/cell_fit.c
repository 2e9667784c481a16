#include "table/value/cell_fit.h"

#include "base/text.h"
#include "formats/json_writer.h"
#include "table/value/logical_type.h"

#include <float.h>
#include <fnmatch.h>
#include <math.h>
#include <yyjson.h>

enum {
    NUMERIC_DIGITS_MAX = 1000, /* and as large an exponent: each release of PostgreSQL takes that */
    JSON_DEPTH_MAX = 100,      /* PostgreSQL's own limit depends on max_stack_depth */
};

static enum cell_fit fit_exact_if(bool is_exact)
{
    return is_exact ? FIT_EXACT : FIT_LOOSE;
}

/* ---- texts ---- */

bool cell_fit_is_text(struct bytes bytes)
{
    const size_t size = (size_t)bytes.size;
    size_t ascii = 0;

    while (ascii < size && (signed char)bytes.at[ascii] > 0) {
        ascii++;
    }
    return ascii == size || (memchr(bytes.at, '\0', size) == NULL &&
                             text_valid(bytes.at + ascii, size - ascii) == size - ascii);
}

bool cell_fit_is_bracketed(struct bytes text)
{
    return text.size >= 2 && ((text.at[0] == '{' && text.at[text.size - 1] == '}') ||
                              (text.at[0] == '[' && text.at[text.size - 1] == ']'));
}

bool cell_fit_is_too_long(const struct column *column, struct bytes text)
{
    int64_t count = 0;

    if (column->size <= 0 || text.size <= column->size) {
        return false;
    }
    for (int64_t i = 0; i < text.size; i++) {
        count += text_letter_size((unsigned char)text.at[i]) > 0 ? 1 : 0;
    }
    return count > column->size;
}

/* ---- numbers, as JSON writes them ---- */

/* The digits without the point, and without zeros at both ends. False: no double needs so many. */
static bool number_significand(const char *number, uint64_t *digits_out)
{
    const char *first = number + strspn(number, "-0.");
    size_t size = strcspn(first, "eE");

    while (size > 0 && (first[size - 1] == '0' || first[size - 1] == '.')) {
        size--;
    }
    if (size > DBL_DECIMAL_DIG + 1) {
        return false;
    }
    *digits_out = 0;
    for (size_t i = 0; i < size; i++) {
        if (first[i] != '.') {
            *digits_out = 10 * *digits_out + (uint64_t)(first[i] - '0');
        }
    }
    return true;
}

/* A double gives back the shortest number that has its bits. */
static enum cell_fit fit_double(struct bytes number)
{
    struct buffer shortest = {0};
    uint64_t ours;
    uint64_t theirs;
    double real;
    bool is_exact;

    if (number.size <= DBL_DIG && strpbrk(number.at, "eE") == NULL) {
        return FIT_EXACT;
    }
    real = strtod(number.at, NULL);
    if (!isnormal(real)) {
        return number_significand(number.at, &ours) && ours == 0 ? FIT_EXACT : FIT_NONE;
    }
    json_put_double(&shortest, real);
    buffer_put(&shortest, "", 1);
    is_exact = number_significand(number.at, &ours) && number_significand(shortest.at, &theirs) &&
               ours == theirs;
    buffer_deinit(&shortest);
    return fit_exact_if(is_exact);
}

static enum cell_fit fit_sqlite_number(struct bytes number)
{
    int64_t integer;

    if (number.size <= DBL_DIG || strpbrk(number.at, ".eE") != NULL) {
        return fit_double(number);
    }
    return fit_exact_if(cell_read_integer(number, &integer));
}

bool cell_fit_is_exact_in_sqlite(struct bytes number)
{
    return fit_sqlite_number(number) == FIT_EXACT;
}

static bool number_fits_numeric(const char *number)
{
    size_t size = strcspn(number, "eE");
    long exponent = number[size] == '\0' ? 0 : strtol(number + size + 1, NULL, 10);

    return size <= NUMERIC_DIGITS_MAX && exponent >= -NUMERIC_DIGITS_MAX &&
           exponent <= NUMERIC_DIGITS_MAX;
}

static enum cell_fit fit_numeric(const struct column *column, const char *number)
{
    const char *precision = strchr(column->type, '(');
    const char *point = strchr(number, '.');

    if (!number_fits_numeric(number)) {
        return FIT_NONE;
    }
    if (column->size == COLUMN_NO_SIZE) {
        return FIT_EXACT;
    }
    if (precision != NULL && round(fabs(strtod(number, NULL)) * pow(10, column->size)) >=
                                 pow(10, strtod(precision + 1, NULL))) {
        return FIT_NONE;
    }
    return fit_exact_if(strpbrk(number, "eE") == NULL &&
                        (point == NULL ? 0 : (int)strlen(point + 1)) <= column->size);
}

/* coerce.c drops a fraction of zeros. */
static bool number_fits_integer(const struct column *column, struct bytes number)
{
    const char *rest = number.at + strcspn(number.at, ".eE");
    int64_t integer;

    if (rest[strspn(rest, ".0")] != '\0' || !cell_read_integer(number, &integer)) {
        return false;
    }
    if (column_type_begins(column, "smallint")) {
        return integer >= INT16_MIN && integer <= INT16_MAX;
    }
    return column_type_begins(column, "bigint") || (integer >= INT32_MIN && integer <= INT32_MAX);
}

static bool list_fits_integers(const struct column *column, yyjson_val *list)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(list);
    bool fits = true;

    for (yyjson_val *item; fits && (item = yyjson_arr_iter_next(&items)) != NULL;) {
        fits = !yyjson_is_raw(item) || number_fits_integer(column, change_json_text(item));
    }
    return fits;
}

static enum cell_fit fit_real(const struct column *column, const struct cell *cell,
                              enum field_kind kind)
{
    const bool is_single = column_type_begins(column, "real");
    enum cell_fit fit;
    double real;

    if (kind == FIELD_FLOAT32 || (kind == FIELD_FLOAT64 && !is_single)) {
        return FIT_EXACT; /* also "NaN" */
    }
    fit = cell->kind == CELL_NUMBER ? fit_double(cell->text) : FIT_NONE;
    if (fit == FIT_NONE || !is_single) {
        return fit;
    }
    real = fabs(strtod(cell->text.at, NULL));
    if (real > FLT_MAX || (real > 0 && real < FLT_MIN)) {
        return FIT_NONE;
    }
    return fit_exact_if(cell->text.size <= FLT_DIG);
}

/* ---- jsonb ---- */

/* Of two members with one name, jsonb keeps only the last. */
static bool object_repeats_name(yyjson_val *object)
{
    yyjson_obj_iter members = yyjson_obj_iter_with(object);
    const char **names;
    bool repeats = false;

    if (members.max < 2) {
        return false;
    }
    names = mem_array(members.max, sizeof(*names));
    for (size_t i = 0; i < members.max; i++) {
        names[i] = change_json_name(yyjson_obj_iter_next(&members));
    }
    qsort(names, members.max, sizeof(*names), text_compare);
    for (size_t i = 1; !repeats && i < members.max; i++) {
        repeats = strcmp(names[i - 1], names[i]) == 0;
    }
    free(names);
    return repeats;
}

static bool json_fits_postgres(yyjson_val *json, int depth)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(json);
    yyjson_obj_iter members = yyjson_obj_iter_with(json);
    const char *number = yyjson_get_raw(json);
    bool fits = depth <= JSON_DEPTH_MAX;

    if (yyjson_is_str(json)) {
        return cell_fit_is_text(change_json_text(json));
    }
    if (number != NULL) {
        return number_fits_numeric(number);
    }
    for (yyjson_val *item; fits && (item = yyjson_arr_iter_next(&items)) != NULL;) {
        fits = json_fits_postgres(item, depth + 1);
    }
    for (yyjson_val *name; fits && (name = yyjson_obj_iter_next(&members)) != NULL;) {
        fits = json_fits_postgres(name, depth) &&
               json_fits_postgres(yyjson_obj_iter_get_val(name), depth + 1);
    }
    return fits && !object_repeats_name(json);
}

/* ---- a column for another type of the schema ---- */

/* PostgreSQL also takes "now", and reads 01/02/2026 by its settings. */
static bool text_suits(const struct column *column, const char *text)
{
    enum { UUID_LETTERS = 36, YEAR_SIZE = 4 };

    if (column->kind == COLUMN_UUID) {
        return strlen(text) == UUID_LETTERS && text[8] == '-' && text[13] == '-' &&
               text[18] == '-' && text[23] == '-' &&
               strspn(text, "0123456789abcdefABCDEF-") == UUID_LETTERS;
    }
    return column->kind == COLUMN_TIME
               ? fnmatch("[0-2][0-9]:[0-5][0-9]*", text, 0) == 0
               : strspn(text, "0123456789") == YEAR_SIZE && text[YEAR_SIZE] == '-';
}

bool cell_fit_is_for_other_type(const struct column *column, struct field field)
{
    static const enum field_kind KINDS[COLUMN_UUID + 1] = {[COLUMN_DATE] = FIELD_DATE,
                                                           [COLUMN_TIME] = FIELD_TIME,
                                                           [COLUMN_TIMESTAMP] = FIELD_TIMESTAMP,
                                                           [COLUMN_INSTANT] = FIELD_INSTANT,
                                                           [COLUMN_UUID] = FIELD_UUID};
    const struct field_type *type = column->is_list ? field_type_item(field.type) : field.type;
    const enum field_kind kind = type == NULL ? FIELD_ANY : type->kind;

    if (column->kind >= COLUMN_INTEGER && column->kind <= COLUMN_DECIMAL) {
        return kind >= FIELD_DATE && kind <= FIELD_DURATION; /* the number has no unit */
    }
    if (column->kind == COLUMN_BYTES && (kind == FIELD_ANY || kind == FIELD_TEXT)) {
        return type != NULL && (column->is_list || !yyjson_is_str(field.json));
    }
    if (column->kind == COLUMN_BYTES) {
        return kind != FIELD_BYTES && kind != FIELD_POINT && kind != FIELD_GEOMETRY;
    }
    if (kind == FIELD_ANY || KINDS[column->kind] == FIELD_ANY || kind == KINDS[column->kind] ||
        (column->kind == COLUMN_TIME && kind == FIELD_ZONED_TIME)) {
        return false;
    }
    return kind != FIELD_TEXT || !yyjson_is_str(field.json) ||
           !text_suits(column, yyjson_get_str(field.json));
}

/* ---- values that their schema hasn't checked ---- */

/* RFC 3339, without a leap second, and with at most microseconds. */
static bool text_is_zoned_time(const char *text)
{
    enum { FRACTION_SIZE_MAX = 7 };
    const char *zone;
    size_t fraction;

    if (fnmatch("[0-2][0-9]:[0-5][0-9]:[0-5][0-9]?*", text, 0) != 0) {
        return false;
    }
    zone = text + strlen("13:45:00");
    fraction = strspn(zone, ".0123456789");
    if (fraction > FRACTION_SIZE_MAX &&
        strspn(zone + FRACTION_SIZE_MAX, "0") < fraction - FRACTION_SIZE_MAX) {
        return false;
    }
    return zone[fraction] != '\0' && strchr("Zz+-", zone[fraction]) != NULL;
}

static bool text_is_instant(const char *text)
{
    return fnmatch("[0-9][0-9][0-9][0-9]-[01][0-9]-[0-3][0-9][Tt ]*", text, 0) == 0 &&
           text_is_zoned_time(text + strlen("2026-12-24T"));
}

enum cell_fit cell_fit_unchecked(const struct column *column, struct field field)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(column->is_list ? field.json : NULL);
    const char *text = yyjson_get_str(field.json);
    enum cell_fit fit = FIT_EXACT;

    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        const enum cell_fit its = cell_fit_unchecked(
            column, (struct field){.json = item, .type = field_type_item(field.type)});

        fit = its < fit ? its : fit;
    }
    if (field.type == NULL || !field.type->is_unchecked) {
        return fit;
    }
    if (column->kind == COLUMN_REAL && yyjson_is_raw(field.json)) {
        return fit_double(change_json_text(field.json));
    }
    if (text == NULL || (column->kind != COLUMN_DATE && column->kind != COLUMN_TIME &&
                         column->kind != COLUMN_INSTANT)) {
        return fit;
    }
    if (!text_suits(column, text)) {
        return FIT_NONE;
    }
    if (column->kind == COLUMN_TIME) {
        return fit_exact_if(text_is_zoned_time(text));
    }
    return fit_exact_if(column->kind == COLUMN_DATE ? strlen(text) == strlen("2026-12-24")
                                                    : text_is_instant(text));
}

/* ---- the two databases; `kind` is from the field's schema ---- */

static enum cell_fit fit_postgres(const struct cell *cell, const struct column *column,
                                  yyjson_val *json, enum field_kind kind)
{
    const bool is_number = cell->kind == CELL_NUMBER;
    bool fits = true;

    if (column->is_list || column->kind == COLUMN_JSON) {
        fits = (!column->is_list || yyjson_is_arr(json)) && json_fits_postgres(json, 0) &&
               (column->kind != COLUMN_INTEGER || list_fits_integers(column, json));
    } else if (column->kind == COLUMN_TEXT) {
        if (cell_fit_is_too_long(column, cell->text)) {
            return FIT_NONE;
        }
        return fit_exact_if(yyjson_is_str(json));
    } else if (column->kind == COLUMN_DECIMAL) {
        return is_number ? fit_numeric(column, cell->text.at) : FIT_NONE;
    } else if (column->kind == COLUMN_REAL) {
        return fit_real(column, cell, kind);
    } else if (column->kind == COLUMN_INTEGER) {
        fits = is_number && number_fits_integer(column, cell->text);
    } else if (column->kind == COLUMN_BOOLEAN) {
        fits = cell->kind == CELL_BOOLEAN;
    }
    return fits ? FIT_EXACT : FIT_NONE;
}

/* SQLite has objects and arrays as texts, so a string must not look like one. */
static enum cell_fit fit_sqlite(const struct cell *cell, const struct column *column,
                                yyjson_val *json, enum field_kind kind)
{
    const bool keeps_texts = column->kind == COLUMN_TEXT || column_keeps_any(column);
    struct bytes number = cell->text;

    if (column->kind == COLUMN_TEXT && kind >= FIELD_TEXT) {
        return FIT_EXACT; /* the schema tells what the text is */
    }
    if (keeps_texts && (kind == FIELD_DECIMAL || kind == FIELD_VARIABLE_DECIMAL)) {
        return FIT_EXACT; /* a number only if cell_fit_is_exact_in_sqlite */
    }
    if (yyjson_is_str(json)) {
        return fit_exact_if(
            !cell_fit_is_bracketed(cell->text) && cell->kind == CELL_TEXT &&
            (keeps_texts ||
             cell->text.at[strspn(cell->text.at, "0123456789+-.eE \t\r\n")] != '\0'));
    }
    if (cell->kind == CELL_TEXT) {
        return FIT_EXACT;
    }
    if (column->kind == COLUMN_TEXT || cell->kind == CELL_BOOLEAN) {
        return fit_exact_if(column->kind != COLUMN_TEXT);
    }
    if (yyjson_is_raw(json)) { /* cell_fill may have rounded it */
        number = change_json_text(json);
    }
    return column->kind == COLUMN_REAL ? fit_double(number) : fit_sqlite_number(number);
}

enum cell_fit cell_fit(const struct cell *cell, const struct dialect *dialect,
                       const struct column *column, struct field field)
{
    const enum field_kind kind = field.type == NULL ? FIELD_ANY : field.type->kind;

    if (cell->kind == CELL_BYTES) {
        return fit_exact_if(kind >= FIELD_BYTES);
    }
    if ((column->kind == COLUMN_BYTES && !column->is_list) ||
        (cell->kind == CELL_TEXT && !cell_fit_is_text(cell->text))) {
        return FIT_NONE;
    }
    return dialect->is_ledger ? fit_sqlite(cell, column, field.json, kind)
                              : fit_postgres(cell, column, field.json, kind);
}
