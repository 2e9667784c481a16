/* The part of logical_type.c for points, geometries, PostgreSQL's own shapes and sparse vectors.
 * Any thread. */
#ifndef LOGICAL_TYPE_SHAPE_H
#define LOGICAL_TYPE_SHAPE_H

#include "table/value/logical_type.h"

/* As logical_type_put, for FIELD_POINT and FIELD_GEOMETRY. */
enum logical_form logical_type_put_geometry(struct conversion *conversion, struct yyjson_val *json,
                                            struct buffer *out);

/* As logical_type_put, for an object and a column that has a `shape`. */
enum logical_form logical_type_put_shape(struct conversion *conversion, struct yyjson_val *json,
                                         struct buffer *out);

#endif
