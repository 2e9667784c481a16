/* The types of the JSON that avro_decode gives.
 *
 * Connect's converters keep a field's logical type in `connect.name`, `connect.parameters` and
 * `connect.type`. These go before `logicalType`, which can't tell as much: Connect's Timestamp has
 * no zone, but is written as timestamp-millis, and a Decimal without a precision gets one of 64. */
#include "base/mem.h"
#include "formats/avro_schema.h"
#include "formats/field_build.h"

#include <assert.h>

static const enum field_kind KINDS[] = {
    [AVRO_NULL] = FIELD_ANY,
    [AVRO_BOOLEAN] = FIELD_BOOLEAN,
    [AVRO_INT] = FIELD_INT32,
    [AVRO_LONG] = FIELD_INT64,
    [AVRO_FLOAT] = FIELD_FLOAT32,
    [AVRO_DOUBLE] = FIELD_FLOAT64,
    [AVRO_BYTES] = FIELD_BYTES,
    [AVRO_STRING] = FIELD_TEXT,
    [AVRO_FIXED] = FIELD_BYTES,
    [AVRO_ENUM] = FIELD_TEXT,
    [AVRO_ARRAY] = FIELD_LIST,
    [AVRO_MAP] = FIELD_MAP,
    [AVRO_UNION] = FIELD_ANY,
    [AVRO_RECORD] = FIELD_STRUCT,
    [AVRO_DECIMAL] = FIELD_DECIMAL,
    [AVRO_DATE] = FIELD_DATE,
    [AVRO_TIME] = FIELD_TIME,
    [AVRO_TIMESTAMP] = FIELD_INSTANT,
    [AVRO_LOCAL_TIMESTAMP] = FIELD_TIMESTAMP,
    [AVRO_UUID] = FIELD_UUID,
};

void avro_note_logical_type(struct avro_type *type, yyjson_val *object)
{
    const char *name = yyjson_get_str(yyjson_obj_get(object, "connect.name"));
    const char *base = yyjson_get_str(yyjson_obj_get(object, "connect.type"));

    if (type->kind == AVRO_INT && field_kind_named(base) == FIELD_INT16) {
        type->logical_type.kind = FIELD_INT16;
    }
    if (type->kind == AVRO_STRING &&
        yyjson_equals_str(yyjson_obj_get(object, "logicalType"), "uuid")) {
        type->logical_type.kind = FIELD_UUID;
    }
    /* With connect.meta.data=false there are no parameters. A record still has Connect's name as
     * its own. */
    type->logical_type.shows_masks = name != NULL;
    field_type_set_logical(&type->logical_type, name != NULL ? name : type->name,
                           yyjson_obj_get(object, "connect.parameters"));
}

/* The only branch that isn't null; NULL = there are several, or none. */
static const struct avro_type *avro_only_branch(const struct avro_type *choice, bool *has_null)
{
    const struct avro_type *only = NULL;

    for (uint32_t i = 0; i < choice->count; i++) {
        if (choice->parts[i].type->kind == AVRO_NULL) {
            *has_null = true;
        } else if (only == NULL) {
            only = choice->parts[i].type;
        } else {
            return NULL;
        }
    }
    return only;
}

static void avro_describe(struct field_build *build, struct field_type *type,
                          const struct field_source *source)
{
    const struct avro_type *from = source->part;
    bool has_null = false;

    while (from != NULL && from->kind == AVRO_UNION) {
        from = avro_only_branch(from, &has_null);
    }
    if (from == NULL) {
        type->avro_union = source->part;
        return;
    }
    if (from->kind == AVRO_RECORD || from->kind == AVRO_ARRAY || from->kind == AVRO_MAP) {
        if (!field_build_open(build, KINDS[from->kind], from, from->count)) {
            return;
        }
        for (const struct avro_part *part = from->parts; part < from->parts + from->count; part++) {
            const struct field_source member = {.describe = avro_describe, .part = part->type};
            char *name =
                part->name == NULL ? NULL : mem_print("%.*s", (int)part->name_size, part->name);
            struct field_type *added = field_build_add(build, name, member);

            added->has_default = part->has_default;
            if (part->has_default && part->preset->plain != NULL) {
                added->default_value = field_default_copy(yyjson_doc_get_root(part->preset->plain));
            }
            free(name);
        }
    }
    type->is_required = !has_null;
    type->was_number = KINDS[from->kind] >= FIELD_DATE && KINDS[from->kind] <= FIELD_INSTANT;
    type->is_masked = from->logical_type.is_masked;
    type->shows_masks = from->logical_type.shows_masks;
    type->has_unusable_scale = from->logical_type.has_unusable_scale;
    type->is_structured = from->logical_type.is_structured;
    type->is_unknown = from->logical_type.is_unknown;
    type->labels = mem_text(from->logical_type.labels);
    if (from->logical_type.kind != FIELD_ANY) {
        type->kind = from->logical_type.kind;
        type->digits = from->logical_type.digits;
        type->precision = from->logical_type.precision;
    } else {
        type->kind = KINDS[from->kind];
        type->digits = (int)from->digits;
        type->precision = from->kind == AVRO_DECIMAL ? (int)from->precision : 0;
    }
}

void avro_fields(const struct avro *avro, struct field_type *type)
{
    field_build(type, (struct field_source){.describe = avro_describe, .part = avro->root});
}

bool avro_is_bytes(const struct avro *avro)
{
    const struct avro_type *root = avro->root;

    return root->kind == AVRO_BYTES || (root->kind == AVRO_DECIMAL && !root->is_fixed);
}

static bool is_text(const struct avro_type *type)
{
    return KINDS[type->kind] == FIELD_TEXT || KINDS[type->kind] == FIELD_BYTES;
}

bool avro_has_text(const struct avro *avro)
{
    const struct avro_type *root = avro->root;

    for (uint32_t i = 0; i < root->count && root->kind == AVRO_UNION; i++) {
        if (is_text(root->parts[i].type)) {
            return true;
        }
    }
    return is_text(root);
}

/* ---- branches ---- */

size_t avro_branch_count(const struct avro *avro)
{
    return avro->root->kind == AVRO_UNION ? avro->root->count : 1;
}

static const struct avro_type *avro_branch(const struct avro *avro, size_t branch)
{
    assert(branch < avro_branch_count(avro));
    return avro->root->kind == AVRO_UNION ? avro->root->parts[branch].type : avro->root;
}

const char *avro_branch_name(const struct avro *avro, size_t branch)
{
    return avro_type_name(avro_branch(avro, branch));
}

void avro_branch_fields(const struct avro *avro, size_t branch, struct field_type *type)
{
    field_build(
        type, (struct field_source){.describe = avro_describe, .part = avro_branch(avro, branch)});
}

bool avro_union_fields(const struct avro_type *choice, size_t branch, struct field_type *type)
{
    if (branch >= choice->count) {
        return false;
    }
    field_build(
        type, (struct field_source){.describe = avro_describe, .part = choice->parts[branch].type});
    return true;
}

static bool avro_have_same_fields(const struct avro_type *a, const struct avro_type *b)
{
    bool have = a->count == b->count;

    for (uint32_t i = 0; have && i < a->count; i++) {
        have = a->by_name[i]->json_size == b->by_name[i]->json_size &&
               memcmp(a->by_name[i]->json, b->by_name[i]->json, a->by_name[i]->json_size) == 0;
    }
    return have;
}

/* Each value of `b` may have the JSON of a value of `a`. */
static bool avro_may_look_like(const struct avro_type *a, const struct avro_type *b)
{
    if (b->kind == AVRO_RECORD) {
        return a->kind == AVRO_MAP || (a->kind == AVRO_RECORD && avro_have_same_fields(a, b));
    }
    return is_text(b) ? is_text(a) : a->kind == AVRO_STRING && b->kind >= AVRO_DATE;
}

bool avro_branch_has_twin(const struct avro_type *choice, const struct avro_type *branch)
{
    for (uint32_t i = 0; i < choice->count; i++) {
        if (choice->parts[i].type != branch && avro_may_look_like(choice->parts[i].type, branch)) {
            return true;
        }
    }
    return false;
}
