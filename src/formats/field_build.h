/* Makes a tree of types from a schema whose parts refer to each other. Such a schema can have
 * itself inside, or double its size with each level. So the tree is built level by level, and ends
 * where it would grow too large: the fields near the top, which become columns, keep their types.
 *
 * Only the readers of schemas include this. Any thread. */
#ifndef FIELD_BUILD_H
#define FIELD_BUILD_H

#include "formats/field_type.h"

struct field_build;
struct field_source;

/* Fills `type`. For what is inside, it calls field_build_open, and then field_build_add. */
typedef void field_describe(struct field_build *build, struct field_type *type,
                            const struct field_source *source);

/* A part of a schema, and who can read it. */
struct field_source {
    field_describe *describe;
    const void *part;
    const void *file; /* that has the part, for readers that need it */
};

/* Fills a zero type. It borrows nothing from the schema. */
void field_build(struct field_type *type, struct field_source root);

/* The type that is being described shall be a list, a map or a struct with `count` members. They
 * come from the schema's part `whole`. False: the type stays FIELD_ANY, because it lies inside that
 * same part, or because the tree is full. */
bool field_build_open(struct field_build *build, enum field_kind kind, const void *whole,
                      size_t count);

/* Adds a member as field_type_add does. It will be described later. */
struct field_type *field_build_add(struct field_build *build, const char *name,
                                   struct field_source source);

#endif
