#include "table/change/source_table.h"

#include "base/mem.h"
#include "base/strlist.h"

#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

/* They are stored: never change one. */
static const char *const TYPE_NAMES[] = {
    [FIELD_ANY] = "any",
    [FIELD_BOOLEAN] = "boolean",
    [FIELD_INT16] = "int16",
    [FIELD_INT32] = "int32",
    [FIELD_INT64] = "int64",
    [FIELD_FLOAT32] = "float32",
    [FIELD_FLOAT64] = "float64",
    [FIELD_TEXT] = "string",
    [FIELD_BYTES] = "bytes",
    [FIELD_LIST] = "array",
    [FIELD_MAP] = "map",
    [FIELD_STRUCT] = "struct",
    [FIELD_DECIMAL] = "decimal",
    [FIELD_VARIABLE_DECIMAL] = "variable-decimal",
    [FIELD_DATE] = "date",
    [FIELD_TIME] = "time",
    [FIELD_TIMESTAMP] = "timestamp",
    [FIELD_INSTANT] = "zoned-timestamp",
    [FIELD_DURATION] = "duration",
    [FIELD_ZONED_TIME] = "zoned-time",
    [FIELD_JSON] = "json",
    [FIELD_BITS] = "bits",
    [FIELD_POINT] = "point",
    [FIELD_GEOMETRY] = "geometry",
    [FIELD_UUID] = "uuid",
    [FIELD_XML] = "xml",
};

void source_table_deinit(struct source_table *source)
{
    for (size_t i = 0; i < source->count; i++) {
        free(source->fields[i].name);
        free(source->fields[i].labels);
    }
    free(source->fields);
    strlist_deinit(&source->key);
    free(source->connector);
    free(source->db);
    free(source->schema);
    free(source->table);
    free(source->prefix);
    free(source->old_db);
    *source = (struct source_table){0};
}

const struct source_field *source_table_field(const struct source_table *source, const char *name)
{
    for (size_t i = 0; i < source->count; i++) {
        if (strcmp(source->fields[i].name, name) == 0) {
            return &source->fields[i];
        }
    }
    return NULL;
}

size_t source_table_count_common(const struct source_table *a, const struct source_table *b)
{
    size_t common = 0;

    for (size_t i = 0; i < a->count; i++) {
        common += source_table_field(b, a->fields[i].name) != NULL ? 1 : 0;
    }
    return common;
}

bool source_names_differ(const char *a, const char *b)
{
    return a[0] != '\0' && b[0] != '\0' && strcmp(a, b) != 0;
}

void source_table_merge(struct source_table *source, struct source_table *other)
{
    bool is_renamed =
        strcmp(source->old_db, other->db) == 0 || strcmp(other->old_db, source->db) == 0;
    bool has_several = source->has_several_sources || other->has_several_sources ||
                       (source_names_differ(source->db, other->db) && !is_renamed) ||
                       source_names_differ(source->schema, other->schema) ||
                       source_names_differ(source->table, other->table);

    if (source_position_is_after(other->since, source->since)) {
        const struct source_table older = *source;

        *source = *other;
        *other = older;
    }
    if (source_position_is_after(other->snapshot, source->snapshot)) {
        source->snapshot = other->snapshot;
    }
    source->has_several_sources = has_several;
    source->mixes_tables |= other->mixes_tables;
    source->shares_keys |= other->shares_keys;
    source_table_deinit(other);
}

/* ---- writing ---- */

static void object_add_position(yyjson_mut_doc *doc, yyjson_mut_val *object, const char *name,
                                struct source_position position)
{
    if (position.time_ms != 0 || position.order != 0) {
        yyjson_mut_val *pair = yyjson_mut_obj_add_arr(doc, object, name);

        yyjson_mut_arr_add_sint(doc, pair, position.time_ms);
        yyjson_mut_arr_add_sint(doc, pair, position.order);
    }
}

static void object_add_flag(yyjson_mut_doc *doc, yyjson_mut_val *object, const char *name,
                            bool is_set)
{
    if (is_set) {
        yyjson_mut_obj_add_true(doc, object, name);
    }
}

static void source_field_write(const struct source_field *field, yyjson_mut_doc *doc,
                               yyjson_mut_val *object)
{
    yyjson_mut_obj_add_str(doc, object, "name", field->name);
    yyjson_mut_obj_add_str(doc, object, "type", TYPE_NAMES[field->kind]);
    object_add_flag(doc, object, "list", field->is_list);
    if (field->digits != 0) {
        yyjson_mut_obj_add_int(doc, object, "digits", field->digits);
    }
    if (field->precision != 0) {
        yyjson_mut_obj_add_int(doc, object, "precision", field->precision);
    }
    object_add_flag(doc, object, "required", field->is_required);
    object_add_flag(doc, object, "masked", field->is_masked);
    object_add_flag(doc, object, "default", field->has_default);
    if (field->labels != NULL) {
        yyjson_mut_obj_add_str(doc, object, "labels", field->labels);
    }
    if (field->old_kind != FIELD_ANY) {
        yyjson_mut_obj_add_str(doc, object, "old_type", TYPE_NAMES[field->old_kind]);
    }
    object_add_flag(doc, object, "joined_key", field->has_joined_key);
    object_add_flag(doc, object, "left_key", field->has_left_key);
}

char *source_table_write(const struct source_table *source)
{
    const char *const texts[][2] = {{"connector", source->connector}, {"db", source->db},
                                    {"schema", source->schema},       {"table", source->table},
                                    {"name", source->prefix},         {"old_db", source->old_db}};
    yyjson_mut_doc *doc = yyjson_mut_doc_new(NULL);
    yyjson_mut_val *root = yyjson_mut_obj(doc);
    yyjson_mut_val *list;
    char *json;

    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        yyjson_mut_obj_add_str(doc, root, texts[i][0], texts[i][1] != NULL ? texts[i][1] : "");
    }
    object_add_flag(doc, root, "has_schema", source->has_schema);
    object_add_flag(doc, root, "shows_masks", source->shows_masks);
    object_add_flag(doc, root, "several_sources", source->has_several_sources);
    object_add_flag(doc, root, "mixes_tables", source->mixes_tables);
    object_add_flag(doc, root, "shares_keys", source->shares_keys);
    object_add_flag(doc, root, "old_forms", source->keeps_old_forms);
    object_add_flag(doc, root, "no_soft_deletes", source->lacks_soft_deletes);
    object_add_position(doc, root, "since", source->since);
    object_add_position(doc, root, "snapshot", source->snapshot);
    list = yyjson_mut_obj_add_arr(doc, root, "key");
    for (size_t i = 0; i < source->key.count; i++) {
        yyjson_mut_arr_add_str(doc, list, source->key.items[i]);
    }
    list = yyjson_mut_obj_add_arr(doc, root, "fields");
    for (size_t i = 0; i < source->count; i++) {
        source_field_write(&source->fields[i], doc, yyjson_mut_arr_add_obj(doc, list));
    }
    json = yyjson_mut_val_write(root, YYJSON_WRITE_ALLOW_INVALID_UNICODE, NULL);
    yyjson_mut_doc_free(doc);
    return json;
}

/* ---- reading ---- */

static char *json_copy_text(yyjson_val *json)
{
    return mem_text(yyjson_is_str(json) ? yyjson_get_str(json) : "");
}

/* A type that a later release has written is FIELD_ANY. */
static enum field_kind json_read_kind(yyjson_val *json)
{
    for (size_t kind = 0; kind < sizeof(TYPE_NAMES) / sizeof(TYPE_NAMES[0]); kind++) {
        if (yyjson_equals_str(json, TYPE_NAMES[kind])) {
            return (enum field_kind)kind;
        }
    }
    return FIELD_ANY;
}

static struct source_position json_read_position(yyjson_val *pair)
{
    return (struct source_position){.time_ms = yyjson_get_sint(yyjson_arr_get(pair, 0)),
                                    .order = yyjson_get_sint(yyjson_arr_get(pair, 1))};
}

static struct source_field source_field_read(yyjson_val *json)
{
    return (struct source_field){
        .kind = json_read_kind(yyjson_obj_get(json, "type")),
        .name = json_copy_text(yyjson_obj_get(json, "name")),
        .is_list = yyjson_is_true(yyjson_obj_get(json, "list")),
        .digits = yyjson_get_int(yyjson_obj_get(json, "digits")),
        .precision = yyjson_get_int(yyjson_obj_get(json, "precision")),
        .is_required = yyjson_is_true(yyjson_obj_get(json, "required")),
        .is_masked = yyjson_is_true(yyjson_obj_get(json, "masked")),
        .has_default = yyjson_is_true(yyjson_obj_get(json, "default")),
        .labels = mem_text(yyjson_get_str(yyjson_obj_get(json, "labels"))),
        .old_kind = json_read_kind(yyjson_obj_get(json, "old_type")),
        .has_joined_key = yyjson_is_true(yyjson_obj_get(json, "joined_key")),
        .has_left_key = yyjson_is_true(yyjson_obj_get(json, "left_key")),
    };
}

bool source_table_read(const char *json, struct source_table *source_out)
{
    yyjson_doc *doc = yyjson_read(json, strlen(json), YYJSON_READ_ALLOW_INVALID_UNICODE);
    yyjson_val *root = yyjson_doc_get_root(doc);
    yyjson_arr_iter key = yyjson_arr_iter_with(yyjson_obj_get(root, "key"));
    yyjson_arr_iter fields = yyjson_arr_iter_with(yyjson_obj_get(root, "fields"));

    if (!yyjson_is_arr(yyjson_obj_get(root, "fields"))) {
        yyjson_doc_free(doc);
        return false;
    }
    *source_out = (struct source_table){
        .connector = json_copy_text(yyjson_obj_get(root, "connector")),
        .db = json_copy_text(yyjson_obj_get(root, "db")),
        .schema = json_copy_text(yyjson_obj_get(root, "schema")),
        .table = json_copy_text(yyjson_obj_get(root, "table")),
        .prefix = json_copy_text(yyjson_obj_get(root, "name")),
        .old_db = json_copy_text(yyjson_obj_get(root, "old_db")),
        .mixes_tables = yyjson_is_true(yyjson_obj_get(root, "mixes_tables")),
        .shares_keys = yyjson_is_true(yyjson_obj_get(root, "shares_keys")),
        .has_schema = yyjson_is_true(yyjson_obj_get(root, "has_schema")),
        .shows_masks = yyjson_is_true(yyjson_obj_get(root, "shows_masks")),
        .has_several_sources = yyjson_is_true(yyjson_obj_get(root, "several_sources")),
        .keeps_old_forms = yyjson_is_true(yyjson_obj_get(root, "old_forms")),
        .lacks_soft_deletes = yyjson_is_true(yyjson_obj_get(root, "no_soft_deletes")),
        .since = json_read_position(yyjson_obj_get(root, "since")),
        .snapshot = json_read_position(yyjson_obj_get(root, "snapshot")),
        .fields = mem_array(fields.max, sizeof(*source_out->fields)),
    };
    for (yyjson_val *name; (name = yyjson_arr_iter_next(&key)) != NULL;) {
        strlist_add(&source_out->key, json_copy_text(name));
    }
    for (yyjson_val *field; (field = yyjson_arr_iter_next(&fields)) != NULL;) {
        source_out->fields[source_out->count++] = source_field_read(field);
    }
    yyjson_doc_free(doc);
    return true;
}
