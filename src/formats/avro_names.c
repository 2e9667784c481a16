/* The names of types, and of their fields and symbols. A record or an enum may have very many, so
 * they are sorted. */
#include "formats/avro_schema.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/search.h"

static const char *const KIND_NAMES[] = {
    [AVRO_NULL] = "null",
    [AVRO_BOOLEAN] = "boolean",
    [AVRO_INT] = "int",
    [AVRO_LONG] = "long",
    [AVRO_FLOAT] = "float",
    [AVRO_DOUBLE] = "double",
    [AVRO_BYTES] = "bytes",
    [AVRO_STRING] = "string",
    [AVRO_ARRAY] = "array",
    [AVRO_MAP] = "map",
    [AVRO_UNION] = "union",
    [AVRO_DECIMAL] = "decimal",
    [AVRO_DATE] = "date",
    [AVRO_TIME] = "time",
    [AVRO_TIMESTAMP] = "timestamp",
    [AVRO_LOCAL_TIMESTAMP] = "local-timestamp",
};

const char *avro_type_name(const struct avro_type *type)
{
    return type->name != NULL ? type->name : KIND_NAMES[type->kind];
}

struct avro_choice avro_choice_of(const struct avro_type *choice, const struct avro_part *branch,
                                  uint64_t value)
{
    const char *name = avro_type_name(branch->type);

    return (struct avro_choice){
        .value = value,
        .type = hash_join(hash_bytes(name, strlen(name)), branch->type->digits),
        .field = choice->choice_field,
    };
}

static int compare_name(const char *name, size_t size, const struct avro_part *part)
{
    if (size != part->name_size) {
        return size < part->name_size ? -1 : 1;
    }
    return memcmp(name, part->name, size);
}

static int compare_parts(const void *a, const void *b)
{
    const struct avro_part *part = *(const struct avro_part *const *)a;

    return compare_name(part->name, part->name_size, *(const struct avro_part *const *)b);
}

const struct avro_part *avro_part_named(const struct avro_type *type, yyjson_val *name)
{
    const char *text = yyjson_get_str(name);
    struct search search = {.until = text == NULL ? 0 : type->count};

    while (search_next(&search)) {
        int order = compare_name(text, yyjson_get_len(name), type->by_name[search.at]);

        if (order == 0) {
            return type->by_name[search.at];
        }
        search_narrow(&search, order > 0);
    }
    return NULL;
}

bool avro_sort_parts(struct avro_type *type, struct err *err)
{
    type->by_name = mem_array(type->count, sizeof(*type->by_name));
    for (uint32_t i = 0; i < type->count; i++) {
        type->by_name[i] = &type->parts[i];
    }
    qsort(type->by_name, type->count, sizeof(*type->by_name), compare_parts);
    for (uint32_t i = 1; i < type->count && type->kind == AVRO_RECORD; i++) {
        if (compare_parts(&type->by_name[i - 1], &type->by_name[i]) == 0) {
            return err_set(err, ERR_SETTINGS, 0, "two fields have the name %.*s",
                           (int)type->by_name[i]->name_size, type->by_name[i]->name);
        }
    }
    return true;
}
