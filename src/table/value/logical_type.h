/* Converts a field by its logical type, such as Connect's Decimal or Debezium's MicroTimestamp, to
 * the form that its column needs.
 *
 *     field            column                   gets
 *     a decimal        any                      its digits: "B88=" is 19.99
 *     a time           of numbers               its number, as it is
 *                      any other                a text: 20811 is 2026-12-24
 *     Json             json, hstore             the document
 *     Bits             bit, text, of numbers    1000000011, or 515
 *     Point, Geometry  point, geometry, bytea   (1.5,-2.0), or its WKB
 *     an object        box, circle, sparsevec … its text: <(1,2),3>
 *     a map            hstore                   its pairs
 *     bytes            bytea, BLOB              the bytes
 *                      uuid                     the UUID, if they are 16
 *                      of an unknown type       from Debezium: the text in these bytes
 *
 * All other values stay as the JSON has them. Any thread. */
#ifndef LOGICAL_TYPE_H
#define LOGICAL_TYPE_H

#include "base/buffer.h"
#include "table/def/table_def.h"

enum logical_form {
    LOGICAL_SAME, /* nothing was appended: use the JSON value as it is */
    LOGICAL_TEXT,
    LOGICAL_NUMBER,
    LOGICAL_DOCUMENT, /* JSON */
    LOGICAL_BYTES,
    LOGICAL_NONE, /* the value doesn't match its type; `fault` says why */
};

struct conversion {
    enum column_kind kind; /* of the column, or of its items */
    bool keeps_times;      /* the table has FORM_RAW_TIMES */
    enum column_shape shape;
    bool makes_numbers; /* the column reads a text of digits as a decimal number */
    bool refuses_text;  /* the column takes only numbers */
    bool is_debezium;
    const char *fault;
};

/* SQLite's column has no affinity: a number stays a number, and a text a text. */
static inline bool column_keeps_any(const struct column *column)
{
    return column->kind == COLUMN_ANY && (column->is_strict || column->type[0] == '\0');
}

/* Appends one converted value to `out`. `json` isn't null. `type` may be NULL. */
enum logical_form logical_type_put(struct conversion *conversion, const struct field_type *type,
                                   struct yyjson_val *json, struct buffer *out);

/* Appends the value as JSON, and converts each value inside it. False: see `fault`. */
bool logical_type_put_json(struct conversion *conversion, const struct field_type *type,
                           struct yyjson_val *json, struct buffer *out);

/* For a json[] or jsonb[], after logical_type_put_json. In JSON, the document `null` looks like
 * SQL's NULL. So if the list has that document, `out` gets PostgreSQL's own form: {"null",NULL}. */
void logical_type_keep_null_documents(const struct field_type *type, struct yyjson_val *list,
                                      struct buffer *out);

/* True: the type, or one nested in it, is a logical type that may need conversion. Accepts NULL. */
bool logical_type_may_differ(const struct field_type *type);

/* For output.table.types = debezium: the logical type that Debezium by default sends for a source
 * column like this one, or for its items. False: that type needs no conversion. */
bool logical_type_by_column(const struct column *column, struct yyjson_val *json,
                            bool is_from_mysql, struct field_type *type_out);

/* ---- logical_type_shape.c: points, geometries, PostgreSQL's own shapes and sparse vectors ---- */

/* As logical_type_put, for FIELD_POINT and FIELD_GEOMETRY. */
enum logical_form logical_type_put_geometry(struct conversion *conversion, struct yyjson_val *json,
                                            struct buffer *out);

/* As logical_type_put, for an object and a column that has a `shape`. */
enum logical_form logical_type_put_shape(struct conversion *conversion, struct yyjson_val *json,
                                         struct buffer *out);

#endif
