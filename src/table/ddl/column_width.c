/* Which wider type a column can get without losing a value. alter.h has the list. Any thread. */
#include "table/ddl/alter.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SECOND_DIGITS_MAX = 6 }; /* PostgreSQL keeps no more */

static bool kind_is_integer(enum field_kind kind)
{
    return kind >= FIELD_INT16 && kind <= FIELD_INT64;
}

/* The digits of its largest value. */
static int integer_digits(enum field_kind kind)
{
    static const int DIGITS[] = {[FIELD_INT16] = 5, [FIELD_INT32] = 10, [FIELD_INT64] = 19};

    return DIGITS[kind];
}

static enum field_kind integer_widened(const struct column *column, const struct field_type *type,
                                       bool was_integer)
{
    enum field_kind has = FIELD_INT64;

    if (column_type_begins(column, "smallint")) {
        has = FIELD_INT16;
    } else if (column_type_begins(column, "integer") && !column->is_strict) {
        has = FIELD_INT32;
    }
    if (kind_is_integer(type->kind)) {
        return type->kind > has ? type->kind : FIELD_ANY;
    }
    if (type->kind == FIELD_DECIMAL && type->digits == 0 && type->precision > 0 &&
        type->precision < integer_digits(has)) {
        return FIELD_ANY;
    }
    if (type->kind == FIELD_DECIMAL || type->kind == FIELD_VARIABLE_DECIMAL) {
        return FIELD_DECIMAL;
    }
    return type->kind == FIELD_TEXT && type->labels == NULL && was_integer ? FIELD_TEXT : FIELD_ANY;
}

static bool numeric_is_narrower(const struct column *column, const struct field_type *type)
{
    int whole_digits = (int)strtol(column->type + strlen("numeric("), NULL, 10) - column->size;

    if (kind_is_integer(type->kind)) {
        return integer_digits(type->kind) > whole_digits;
    }
    if (type->kind == FIELD_DECIMAL) {
        return type->digits > column->size ||
               (type->precision > 0 && type->precision - type->digits > whole_digits);
    }
    return type->kind == FIELD_VARIABLE_DECIMAL;
}

enum field_kind column_widened(const struct column *column, const struct field_type *type,
                               enum field_kind old_kind)
{
    if (column->kind == COLUMN_INTEGER) {
        return integer_widened(column, type, kind_is_integer(old_kind));
    }
    if (column_type_begins(column, "numeric(") && numeric_is_narrower(column, type)) {
        return FIELD_DECIMAL;
    }
    if (column_type_begins(column, "real") && type->kind == FIELD_FLOAT64) {
        return FIELD_FLOAT64;
    }
    if (column->kind == COLUMN_DATE &&
        (type->kind == FIELD_TIMESTAMP || type->kind == FIELD_INSTANT)) {
        return type->kind;
    }
    return FIELD_ANY;
}

/* For a column that rounds seconds: the kind whose column keeps all digits. Else FIELD_ANY. */
static enum field_kind column_unrounded(const struct column *column)
{
    if (column->size < 0 || column->size >= SECOND_DIGITS_MAX) {
        return FIELD_ANY;
    }
    if (column->kind == COLUMN_TIME) {
        return strstr(column->type, "with time zone") != NULL ? FIELD_ZONED_TIME : FIELD_TIME;
    }
    if (column->kind == COLUMN_TIMESTAMP) {
        return FIELD_TIMESTAMP;
    }
    if (column->kind == COLUMN_INSTANT) {
        return FIELD_INSTANT;
    }
    return column->kind == COLUMN_INTERVAL ? FIELD_DURATION : FIELD_ANY;
}

/* ---- values that PostgreSQL would change, without an error ---- */

/* Some number in the text has a digit other than 0 beyond so many decimal places. */
static bool text_exceeds_places(const char *text, int places, bool has_exponents)
{
    while (*(text += strcspn(text, "0123456789")) != '\0') {
        const char *point = text + strspn(text, "0123456789");
        const char *end = *point == '.' ? point + 1 + strspn(point + 1, "0123456789") : point;
        const char *last = end;
        char *next = (char *)end;
        long exponent = has_exponents && (*end | 0x20) == 'e' ? strtol(end + 1, &next, 10) : 0;

        while (last > text && (last[-1] == '0' || last[-1] == '.')) {
            last--;
        }
        if (last > text && last - point - (last > point ? 1 : 0) - places > exponent) {
            return true;
        }
        text = next;
    }
    return false;
}

/* A real gives the number back: exactly, or as its digits. */
static bool real_keeps(double number)
{
    const double real = (float)number;
    char digits[32];

    for (int count = FLT_DIG; islessgreater(real, number) && count <= FLT_DECIMAL_DIG; count++) {
        snprintf(digits, sizeof(digits), "%.*g", count, real);
        if (!islessgreater(strtof(digits, NULL), (float)real)) {
            return !islessgreater(strtod(digits, NULL), number);
        }
    }
    return !islessgreater(real, number);
}

static bool text_exceeds_real(const char *text)
{
    char *end;

    for (; *(text += strcspn(text, "0123456789")) != '\0'; text = end) {
        if (!real_keeps(strtod(text, &end))) {
            return true;
        }
    }
    return false;
}

/* Some timestamp in the text isn't at midnight. Its hour stands before its first colon. */
static bool text_has_clock(const char *text)
{
    for (const char *at = text; (at = strchr(at, ':')) != NULL;) {
        if (at - text < 2 || at[-2] != '0' || at[-1] != '0') {
            return true;
        }
        at += strspn(at, "0:.");
        if (*at >= '1' && *at <= '9') {
            return true;
        }
    }
    return false;
}

enum field_kind column_unrounding(const struct column *column, enum field_kind kind,
                                  const char *text)
{
    const bool is_timestamp = kind == FIELD_TIMESTAMP || kind == FIELD_INSTANT;

    if (column->kind == COLUMN_DECIMAL && column_type_begins(column, "numeric(")) {
        return text_exceeds_places(text, column->size, true) ? FIELD_DECIMAL : FIELD_ANY;
    }
    if (column->kind == COLUMN_REAL && kind == FIELD_FLOAT64) {
        return column_type_begins(column, "real") && text_exceeds_real(text) ? kind : FIELD_ANY;
    }
    if (is_timestamp &&
        (column->kind == COLUMN_TIME || (column->kind == COLUMN_DATE && text_has_clock(text)))) {
        return kind;
    }
    kind = column_unrounded(column);
    return kind != FIELD_ANY && text_exceeds_places(text, column->size, false) ? kind : FIELD_ANY;
}
