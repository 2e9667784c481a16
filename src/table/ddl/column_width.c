#include "table/ddl/column_width.h"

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

enum field_kind column_unrounded(const struct column *column)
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
