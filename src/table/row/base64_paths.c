/* In JSON, bytes are a string in base64. Avro and Protobuf let a string become bytes, and the
 * reverse, so the JSON in a row of output.table.rules = append may have two readings. The column
 * kafka_base64 tells which holds: it lists where the record's schema has bytes. Main thread. */
#include "table/row/row.h"

#include "base/strbuf.h"
#include "formats/avro.h"

enum {
    UNIONS_DEPTH_MAX = 3, /* a union may have itself inside */
    BRANCHES_MAX = 500,   /* of one field, with those of the unions inside */
};

struct paths_walk {
    struct buffer list;
    bool is_nested;
    size_t branches; /* that were looked into */
};

/* `depth` is 0 for the value, and 1 for its fields. A union's branch has no name in JSON. */
static void paths_walk_add(struct paths_walk *walk, const struct field_type *type, const char *path,
                           int depth, int unions_depth)
{
    struct field_type branch = {0};

    if (type->kind == FIELD_BYTES) {
        strbuf_list(&walk->list, ", ", "%s", path);
        walk->is_nested |= depth > 1;
    }
    for (size_t i = 0; i < type->count; i++) {
        const char *name = type->members[i].name != NULL ? type->members[i].name : "*";
        char *inner =
            type->kind == FIELD_LIST ? mem_print("%s[*]", path) : mem_print("%s.%s", path, name);

        walk->branches = depth == 0 ? 0 : walk->branches;
        paths_walk_add(walk, &type->members[i], inner, depth + 1, unions_depth);
        free(inner);
    }
    if (type->avro_union == NULL || unions_depth == UNIONS_DEPTH_MAX) {
        return;
    }
    for (size_t i = 0;
         walk->branches < BRANCHES_MAX && avro_union_fields(type->avro_union, i, &branch); i++) {
        walk->branches++;
        paths_walk_add(walk, &branch, path, depth + 1, unions_depth + 1);
        field_type_deinit(&branch);
    }
}

struct base64_paths base64_paths_of(struct table_def *def, const struct change *change)
{
    const struct field_type *type = change->row.type;
    struct table_cache *cache = &def->cache;
    struct paths_walk walk = {0};

    if (!change->is_decoded || type == NULL) { /* Connect's schema is in kafka_raw */
        return (struct base64_paths){0};
    }
    type = type->branch != NULL ? type->branch : type;
    for (size_t i = 0; i < cache->base64_count; i++) {
        if (cache->base64[i].type == type) {
            return cache->base64[i];
        }
    }
    paths_walk_add(&walk, type, "$", 0, 0);
    cache->base64 = mem_grow(cache->base64, cache->base64_count + 1, sizeof(*cache->base64));
    cache->base64[cache->base64_count] =
        (struct base64_paths){.type = type,
                              .text = walk.list.size > 0 ? strbuf_take(&walk.list) : NULL,
                              .is_nested = walk.is_nested};
    return cache->base64[cache->base64_count++];
}
