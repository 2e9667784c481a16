/* What holds for the types of any schema. */
#ifndef FIELD_CHECK_H
#define FIELD_CHECK_H

#include "formats/field_type.h"

#include <assert.h>

/* Returns how many types the tree has. */
static inline size_t field_check_tree(const struct field_type *type, int depth)
{
    size_t count = 1;

    assert(depth <= FIELD_DEPTH_MAX);
    assert(type->kind != FIELD_ANY || type->count == 0);
    assert((type->kind != FIELD_LIST && type->kind != FIELD_MAP) || type->count == 1);
    assert(type->kind == FIELD_BITS || type->digits <= FIELD_SIZE_MAX);
    assert(type->precision >= 0 && type->precision <= FIELD_SIZE_MAX);
    for (size_t i = 0; i < type->count; i++) {
        assert(type->kind != FIELD_STRUCT || type->members[i].name != NULL);
        count += field_check_tree(&type->members[i], depth + 1);
    }
    return count;
}

/* Checks a tree of field_build.h, and frees it. */
static inline void field_check(struct field_type *type)
{
    size_t count = field_check_tree(type, 0);

    assert(count <= FIELD_COUNT_MAX);
    field_type_deinit(type);
}

#endif
