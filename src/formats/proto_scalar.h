/* What a value of JSON is in a field without parts: as generous as SQL needs it, and no more. */
#ifndef PROTO_SCALAR_H
#define PROTO_SCALAR_H

#include "formats/proto_types.h"

#include <yyjson.h>

/* The value's bits in a field that is a number, a bool or an enum. Returns NULL, or what such a
 * field wants instead. */
const char *proto_scalar(const struct proto_field *field, yyjson_val *value, uint64_t *bits_out);

#endif
