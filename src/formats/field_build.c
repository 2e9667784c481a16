/* A queue has a step for each type of the tree. A type gets all its members in its own step, before
 * the step of any member. So a type doesn't move once its step has begun. */
#include "formats/field_build.h"

#include "base/mem.h"

#include <assert.h>

struct field_step {
    struct field_source source;
    size_t parent; /* its step */
    size_t member; /* which of the parent's */
    int depth;
    struct field_type *type; /* NULL until the step begins */
    const void *whole;       /* of field_build_open */
};

struct field_build {
    struct field_step *steps;
    size_t count;
    size_t room;
    size_t now; /* the step whose type is being described */
};

void field_build(struct field_type *type, struct field_source root)
{
    struct field_build build = {.steps = mem_zero(sizeof(*build.steps)), .count = 1, .room = 1};

    build.steps[0] = (struct field_step){.source = root, .type = type};
    for (; build.now < build.count; build.now++) {
        struct field_step *step = &build.steps[build.now];
        const struct field_source source = step->source; /* the steps move as they grow */

        if (build.now > 0) {
            step->type = &build.steps[step->parent].type->members[step->member];
        }
        if (step->depth < FIELD_DEPTH_MAX) {
            source.describe(&build, step->type, &source);
        }
    }
    /* Of a value that the tree doesn't describe, nobody knows whether it can be null. */
    for (size_t i = 0; i < build.count; i++) {
        build.steps[i].type->is_required &= build.steps[i].type->kind != FIELD_ANY;
    }
    free(build.steps);
}

bool field_build_open(struct field_build *build, enum field_kind kind, const void *whole,
                      size_t count)
{
    if (count > FIELD_COUNT_MAX - build->count) {
        return false;
    }
    for (size_t outer = build->now; outer > 0;) {
        outer = build->steps[outer].parent;
        if (build->steps[outer].whole == whole) {
            return false;
        }
    }
    if (build->count + count > build->room) {
        build->room = 2 * (build->count + count);
        build->steps = mem_grow(build->steps, build->room, sizeof(*build->steps));
    }
    build->steps[build->now].whole = whole;
    build->steps[build->now].type->kind = kind;
    return true;
}

struct field_type *field_build_add(struct field_build *build, const char *name,
                                   struct field_source source)
{
    const struct field_step *step = &build->steps[build->now];

    assert(build->count < build->room);
    build->steps[build->count++] = (struct field_step){
        .source = source,
        .parent = build->now,
        .member = step->type->count,
        .depth = step->depth + 1,
    };
    return field_type_add(step->type, name);
}
