/* A part of a schema may only lead to another one: by `$ref`, or by a choice between null and one
 * type. The part at the end of that way has the type.
 *
 * Connect's JsonSchemaConverter writes a field's name as `title`, its base type as `connect.type`,
 * and its place in the struct as `connect.index`. */
#include "formats/json_schema.h"

#include "base/mem.h"
#include "formats/field_build.h"
#include "formats/json_schema_files.h"

#include <string.h>
#include <yyjson.h>

enum {
    JSON_HOPS_MAX = 32,  /* from part to part, for one type: references may run in a circle */
    JSON_DEPTH_MAX = 64, /* at which an anchor is looked for */
};

struct json_property {
    yyjson_val *name;
    int64_t index; /* Connect's; else INT64_MAX */
    size_t place;  /* in the text */
};

static const struct {
    const char *type, *format; /* NULL = any format */
    enum field_kind kind;
    int digits;
} SCALARS[] = {
    {"string", "date", FIELD_DATE, 0},         {"string", "time", FIELD_ZONED_TIME, 6},
    {"string", "date-time", FIELD_INSTANT, 6}, {"string", "uuid", FIELD_UUID, 0},
    {"string", NULL, FIELD_TEXT, 0},           {"integer", NULL, FIELD_INT64, 0},
    {"number", NULL, FIELD_FLOAT64, 0},        {"boolean", NULL, FIELD_BOOLEAN, 0},
};

static field_describe json_describe;

/* ---- from part to part ---- */

/* The part that calls itself "#name". Since the draft 2019-09 it does so with `$anchor`. */
static yyjson_val *json_find_anchor(yyjson_val *part, const char *fragment, int depth)
{
    yyjson_obj_iter keys = yyjson_obj_iter_with(part);
    yyjson_arr_iter items = yyjson_arr_iter_with(part);
    yyjson_val *found = NULL;

    if (depth == JSON_DEPTH_MAX) {
        return NULL;
    }
    if (yyjson_equals_str(yyjson_obj_get(part, "$id"), fragment) ||
        yyjson_equals_str(yyjson_obj_get(part, "$anchor"), fragment + 1)) {
        return part;
    }
    for (yyjson_val *key; found == NULL && (key = yyjson_obj_iter_next(&keys)) != NULL;) {
        found = json_find_anchor(yyjson_obj_iter_get_val(key), fragment, depth + 1);
    }
    for (yyjson_val *item; found == NULL && (item = yyjson_arr_iter_next(&items)) != NULL;) {
        found = json_find_anchor(item, fragment, depth + 1);
    }
    return found;
}

/* By the name that the registry gives it, or by its `$id`. */
static const struct json_file *json_find_file(const struct json_file *from, const char *name,
                                              size_t size)
{
    for (const struct json_file *file = from->all; file < from->all + from->count; file++) {
        yyjson_val *id = yyjson_obj_get(yyjson_doc_get_root(file->doc), "$id");

        if ((strlen(file->name) == size && memcmp(file->name, name, size) == 0) ||
            yyjson_equals_strn(id, name, size)) {
            return file;
        }
    }
    return NULL;
}

yyjson_val *json_follow(const char *reference, const struct json_file **file)
{
    const char *fragment = reference + strcspn(reference, "#");
    yyjson_val *root;

    if (fragment > reference) {
        *file = json_find_file(*file, reference, (size_t)(fragment - reference));
    }
    if (*file == NULL) {
        return NULL;
    }
    root = yyjson_doc_get_root((*file)->doc);
    if (fragment[0] == '\0' || fragment[1] == '\0') {
        return root;
    }
    return fragment[1] == '/' ? yyjson_ptr_get(root, fragment + 1)
                              : json_find_anchor(root, fragment, 0);
}

yyjson_val *json_only_choice(yyjson_val *choices, bool *has_null)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(choices);
    yyjson_val *only = NULL;

    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        if (yyjson_equals_str(item, "null") ||
            yyjson_equals_str(yyjson_obj_get(item, "type"), "null")) {
            *has_null = true;
        } else if (only == NULL) {
            only = item;
        } else {
            return NULL;
        }
    }
    return only;
}

/* The part that has the type; NULL = no single one has. */
static yyjson_val *json_resolve(yyjson_val *part, const struct json_file **file, bool *has_null)
{
    static const char *const LISTS[] = {"oneOf", "anyOf", "allOf"};

    for (int hops = 0; part != NULL && hops < JSON_HOPS_MAX; hops++) {
        const char *reference = yyjson_get_str(yyjson_obj_get(part, "$ref"));
        yyjson_val *choices = NULL;

        if (reference != NULL) {
            part = json_follow(reference, file);
            continue;
        }
        if (yyjson_obj_get(part, "type") != NULL || yyjson_obj_get(part, "properties") != NULL) {
            return part;
        }
        for (size_t i = 0; choices == NULL && i < sizeof(LISTS) / sizeof(LISTS[0]); i++) {
            choices = yyjson_obj_get(part, LISTS[i]);
        }
        part = json_only_choice(choices, has_null);
    }
    return NULL;
}

/* ---- types ---- */

static int json_compare_properties(const void *a, const void *b)
{
    const struct json_property *first = a;
    const struct json_property *second = b;

    if (first->index != second->index) {
        return first->index < second->index ? -1 : 1;
    }
    return (first->place > second->place) - (first->place < second->place);
}

static bool json_is_required(yyjson_val *object, yyjson_val *name)
{
    yyjson_arr_iter names = yyjson_arr_iter_with(yyjson_obj_get(object, "required"));

    for (yyjson_val *item; (item = yyjson_arr_iter_next(&names)) != NULL;) {
        if (yyjson_equals(item, name)) {
            return true;
        }
    }
    return false;
}

static void json_describe_struct(struct field_build *build, yyjson_val *object,
                                 const struct json_file *file)
{
    yyjson_val *all = yyjson_obj_get(object, "properties");
    yyjson_obj_iter names = yyjson_obj_iter_with(all);
    size_t count = yyjson_obj_size(all);
    struct json_property *properties;

    if (!field_build_open(build, FIELD_STRUCT, object, count)) {
        return;
    }
    properties = mem_array(count, sizeof(*properties));
    for (size_t i = 0; i < count; i++) {
        yyjson_val *name = yyjson_obj_iter_next(&names);
        yyjson_val *index = yyjson_obj_get(yyjson_obj_iter_get_val(name), "connect.index");

        properties[i] = (struct json_property){
            .name = name,
            .index = yyjson_is_int(index) ? yyjson_get_sint(index) : INT64_MAX,
            .place = i,
        };
    }
    qsort(properties, count, sizeof(*properties), json_compare_properties);
    for (size_t i = 0; i < count; i++) {
        yyjson_val *name = properties[i].name;
        const struct field_source source = {
            .describe = json_describe, .part = yyjson_obj_iter_get_val(name), .file = file};

        /* Connect lists no field as required. Those that may be missing have a choice of null. */
        field_build_add(build, yyjson_get_str(name), source)->is_required =
            properties[i].index != INT64_MAX || json_is_required(object, name);
    }
    free(properties);
}

static void json_describe_scalar(struct field_type *type, yyjson_val *part, yyjson_val *base)
{
    enum field_kind exact = field_kind_named(yyjson_get_str(yyjson_obj_get(part, "connect.type")));
    yyjson_val *format = yyjson_obj_get(part, "format");

    if (exact != FIELD_ANY && exact != FIELD_LIST && exact != FIELD_MAP && exact != FIELD_STRUCT) {
        type->kind = exact;
        return;
    }
    for (size_t i = 0; i < sizeof(SCALARS) / sizeof(SCALARS[0]); i++) {
        if (yyjson_equals_str(base, SCALARS[i].type) &&
            (SCALARS[i].format == NULL || yyjson_equals_str(format, SCALARS[i].format))) {
            type->kind = SCALARS[i].kind;
            type->digits = SCALARS[i].digits;
            type->is_unchecked = SCALARS[i].format != NULL || type->kind == FIELD_FLOAT64;
            return;
        }
    }
}

static void json_describe(struct field_build *build, struct field_type *type,
                          const struct field_source *source)
{
    const struct json_file *file = source->file;
    bool has_null = false;
    /* yyjson only reads through the pointer. */
    yyjson_val *part = json_resolve((yyjson_val *)(uintptr_t)source->part, &file, &has_null);
    yyjson_val *base = yyjson_obj_get(part, "type");
    struct field_source item = {.describe = json_describe, .file = file};
    bool is_object = base == NULL;

    if (yyjson_is_arr(base)) {
        base = json_only_choice(base, &has_null);
    }
    is_object |= yyjson_equals_str(base, "object");
    type->is_required &= !has_null;
    if (is_object && yyjson_obj_size(yyjson_obj_get(part, "properties")) > 0) {
        yyjson_obj_iter names = yyjson_obj_iter_with(yyjson_obj_get(part, "properties"));
        yyjson_val *first = yyjson_obj_iter_get_val(yyjson_obj_iter_next(&names));

        /* Connect's converter has written it, and so the parameters, too. */
        type->shows_masks = yyjson_obj_get(first, "connect.index") != NULL;
        json_describe_struct(build, part, file);
    } else if (is_object) {
        item.part = yyjson_obj_get(part, "additionalProperties");
        if (yyjson_is_obj(yyjson_obj_get(part, "additionalProperties")) &&
            field_build_open(build, FIELD_MAP, part, 1)) {
            field_build_add(build, NULL, item)->is_required = true;
        }
    } else if (yyjson_equals_str(base, "array")) {
        /* Beside `prefixItems`, `items` tells only of the rest. */
        if (yyjson_obj_get(part, "prefixItems") == NULL) {
            item.part = yyjson_obj_get(part, "items");
        }
        if (field_build_open(build, FIELD_LIST, part, 1)) {
            field_build_add(build, NULL, item)->is_required = true;
        }
    } else {
        json_describe_scalar(type, part, base);
    }
    if (type->kind != FIELD_ANY) {
        field_type_set_logical(type, yyjson_get_str(yyjson_obj_get(part, "title")),
                               yyjson_obj_get(part, "connect.parameters"));
    }
}

struct json_schema *json_schema_new(const struct schema_file *files, size_t count)
{
    struct json_schema *schema = mem_zero(sizeof(*schema));

    schema->files = mem_array(count, sizeof(*schema->files));
    schema->count = count;
    for (size_t i = 0; i < count; i++) {
        schema->files[i] = (struct json_file){
            .name = mem_text(files[i].name == NULL ? "" : files[i].name),
            .doc = yyjson_read(files[i].at, files[i].size, YYJSON_READ_BIGNUM_AS_RAW),
            .all = schema->files,
            .count = count,
        };
    }
    return schema;
}

void json_schema_free(struct json_schema *schema)
{
    if (schema == NULL) {
        return;
    }
    for (size_t i = 0; i < schema->count; i++) {
        yyjson_doc_free(schema->files[i].doc);
        free(schema->files[i].name);
    }
    json_patterns_free(schema->patterns);
    free(schema->files);
    free(schema);
}

const char *json_schema_name(const struct json_schema *schema)
{
    const struct json_file *file = &schema->files[schema->count - 1];
    yyjson_val *root = yyjson_doc_get_root(file->doc);
    const char *title = yyjson_get_str(yyjson_obj_get(root, "title"));
    const char *reference = yyjson_get_str(yyjson_obj_get(root, "$ref"));

    if (title != NULL) {
        return title;
    }
    if (reference == NULL) {
        return yyjson_get_str(yyjson_obj_get(root, "$id"));
    }
    title = yyjson_get_str(yyjson_obj_get(json_follow(reference, &file), "title"));
    return title != NULL ? title : reference;
}

void json_schema_fields(const struct json_schema *schema, struct field_type *type)
{
    const struct json_file *last = &schema->files[schema->count - 1];

    type->is_required = true;
    field_build(type, (struct field_source){.describe = json_describe,
                                            .part = yyjson_doc_get_root(last->doc),
                                            .file = last});
}
