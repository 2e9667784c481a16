/* Reads a JSON text that looks like an earlier one, without parsing it.
 *
 * One program writes a topic's records, so they mostly differ only in their *scalars*: strings,
 * numbers, true, false and null. All between the scalars is a text's *shape*:
 *
 *     {"shop": "Oslo", "cents": [1250, null]}        the sample, which yyjson has parsed
 *     {"shop": ······, "cents": [····, ····]}        its shape
 *
 * A text with the same shape and valid scalars is valid, and has the same tree. So it is enough to
 * put its scalars into the sample's tree. One thread at a time. */
#ifndef JSON_SHAPE_H
#define JSON_SHAPE_H

#include <stddef.h>

enum {
    JSON_SHAPE_BYTES_MAX = 4096,
    JSON_SHAPE_VALUES_MAX = 256, /* as yyjson counts them: names, too */
};

struct json_shape;
struct yyjson_val;

/* NULL: the sample isn't JSON, has a backslash, or is beyond one of the limits. */
struct json_shape *json_shape_new(const char *sample, size_t size);
void json_shape_free(struct json_shape *shape); /* accepts NULL */

/* The tree that yyjson would make with YYJSON_READ_NUMBER_AS_RAW. It holds until the next call.
 * A path leads to the same address in each tree of a shape.
 * NULL: the text has another shape, could be no sample, or has a scalar that isn't ASCII. */
struct yyjson_val *json_shape_read(struct json_shape *shape, const char *text, size_t size);

#endif
