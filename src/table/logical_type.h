/* The value that a typed field means, as a column of some kind takes it.
 *
 *     field            column                   gets
 *     a decimal        any                      its digits: "B88=" is 19.99
 *     a time           of numbers               its number, as it is
 *                      any other                a text: 20811 is 2026-12-24
 *     Json             json, hstore             the document
 *     Bits             bit, text, of numbers    1000000011, or 515
 *     Point, Geometry  point, geometry, bytea   (1.5,-2.0), or its WKB
 *     a map            hstore                   its pairs
 *     bytes            bytea, BLOB              the bytes
 *
 * All else stays as the JSON has it. Any thread. */
#ifndef LOGICAL_TYPE_H
#define LOGICAL_TYPE_H

#include "base/buffer.h"
#include "table/table_def.h"

enum logical_form {
    LOGICAL_SAME, /* nothing was written: the JSON says it already */
    LOGICAL_TEXT,
    LOGICAL_NUMBER,
    LOGICAL_DOCUMENT, /* JSON */
    LOGICAL_BYTES,
    LOGICAL_NONE, /* the value isn't what its type says; `fault` tells why */
};

struct conversion {
    enum column_kind kind; /* of the column, or of its items */
    bool keeps_times;      /* they stay numbers, unless the column is one for times */
    const char *fault;
};

/* Appends the meaning of one value to `out`. `json` isn't null. `type` may be NULL. */
enum logical_form logical_type_put(struct conversion *conversion, const struct field_type *type,
                                   struct yyjson_val *json, struct buffer *out);

/* Appends the value as JSON, with the meaning of all that is inside. False: see `fault`. */
bool logical_type_put_json(struct conversion *conversion, const struct field_type *type,
                           struct yyjson_val *json, struct buffer *out);

/* The type, or one inside it, may give a value another form. Accepts NULL. */
bool logical_type_may_differ(const struct field_type *type);

/* For output.table.types = debezium: the type that Debezium's defaults give such a column of the
 * source, or its items. False: that type needs no conversion. */
bool logical_type_by_column(const struct column *column, struct yyjson_val *json,
                            bool is_from_mysql, struct field_type *type_out);

#endif
