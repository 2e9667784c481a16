/* What the tests of field types share: a tree of types as one line.
 *
 *     {id:int64!,price:decimal(2,10),tags:[text!],attributes:<text>}
 *
 * `!` is required. `digits` and `precision` stand in parentheses, if they aren't zero. */
#ifndef FIELD_CASE_H
#define FIELD_CASE_H

#include "formats/field_type.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static inline void field_case_print(FILE *out, const struct field_type *type)
{
    static const char *const NAMES[] = {
        [FIELD_ANY] = "any",
        [FIELD_BOOLEAN] = "boolean",
        [FIELD_INT16] = "int16",
        [FIELD_INT32] = "int32",
        [FIELD_INT64] = "int64",
        [FIELD_FLOAT32] = "float32",
        [FIELD_FLOAT64] = "float64",
        [FIELD_TEXT] = "text",
        [FIELD_BYTES] = "bytes",
        [FIELD_LIST] = "",
        [FIELD_MAP] = "",
        [FIELD_STRUCT] = "",
        [FIELD_DECIMAL] = "decimal",
        [FIELD_VARIABLE_DECIMAL] = "variable",
        [FIELD_DATE] = "date",
        [FIELD_TIME] = "time",
        [FIELD_TIMESTAMP] = "timestamp",
        [FIELD_INSTANT] = "instant",
        [FIELD_DURATION] = "duration",
        [FIELD_ZONED_TIME] = "zoned",
        [FIELD_JSON] = "json",
        [FIELD_BITS] = "bits",
        [FIELD_POINT] = "point",
        [FIELD_GEOMETRY] = "geometry",
        [FIELD_UUID] = "uuid",
        [FIELD_XML] = "xml",
    };
    const char *brackets = type->kind == FIELD_LIST ? "[]" : "{}";

    if (type->kind == FIELD_MAP) {
        brackets = "<>";
    }
    if (type->name != NULL) {
        fprintf(out, "%s:", type->name);
    }
    fputs(NAMES[type->kind], out);
    if (type->precision != 0) {
        fprintf(out, "(%d,%d)", type->digits, type->precision);
    } else if (type->digits != 0) {
        fprintf(out, "(%d)", type->digits);
    }
    for (size_t i = 0; i < type->count; i++) {
        fputc(i == 0 ? brackets[0] : ',', out);
        field_case_print(out, &type->members[i]);
    }
    if (type->count > 0) {
        fputc(brackets[1], out);
    }
    fputs(type->is_required ? "!" : "", out);
}

static inline void assert_type(const struct field_type *type, const char *wanted)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    assert_non_null(type);
    field_case_print(out, type);
    fclose(out);
    assert_string_equal(text, wanted);
    free(text);
}

/* The same, and frees what the type owns. */
static inline void assert_made(struct field_type type, const char *wanted)
{
    assert_type(&type, wanted);
    field_type_deinit(&type);
}

/* JSON is easier to read in C with ' for ". The caller frees the result. */
static inline char *field_case_json(const char *text)
{
    char *json = strdup(text);

    for (char *at = json; (at = strchr(at, '\'')) != NULL;) {
        *at = '"';
    }
    return json;
}

static inline size_t field_case_count(const struct field_type *type)
{
    size_t count = 1;

    for (size_t i = 0; i < type->count; i++) {
        count += field_case_count(&type->members[i]);
    }
    return count;
}

#endif
