#include "table/row/jdbc.h"

#include <yyjson.h>

void jdbc_define(struct table_def *def, const struct table_settings *settings)
{
    static const char *const NAMES[] = {[FROM_TOPIC] = "__connect_topic",
                                        [FROM_PARTITION] = "__connect_partition",
                                        [FROM_OFFSET] = "__connect_offset"};
    bool is_key = true;

    def->is_jdbc = settings->rules == TABLE_RULES_JDBC;
    if (!def->is_jdbc || row_is_for_copy(settings)) {
        return;
    }
    for (enum column_source source = FROM_OFFSET; source >= FROM_TOPIC; source--) {
        struct column *column = table_def_find(def, NAMES[source]);

        if (column == NULL || column->generation == GENERATED_STORED) {
            is_key = false;
            continue;
        }
        column->source = source;
        /* PostgreSQL's writer doesn't know these names, so they can't guard a row against a retry.
         * With the offset in the primary key, no row needs that guard. */
        is_key &= table_def_key_has(def, table_def_primary(def), column);
        if (is_key) {
            def->parts[source] = column;
        }
    }
}

bool jdbc_prefers_field(const struct table_def *def, const struct column *column)
{
    return def->parts[column->source] != column &&
           strncmp(column->name, "__connect_", strlen("__connect_")) == 0;
}

void jdbc_rewrite_delete(struct change *change, const struct table_def *def,
                         const struct table_settings *settings)
{
    if (change->op != CHANGE_DELETE || settings->deletes != TABLE_DELETES_MARK) {
        return;
    }
    if (settings->key == TABLE_KEY_NONE ||
        (settings->key == TABLE_KEY_AUTO && def != NULL && row_usual_key(def, settings) == NULL)) {
        change->row = change->before;
    }
}

/* ---- the schema decides which fields a record has ---- */

static bool part_has_struct(const struct change_part *part)
{
    return part->type != NULL && part->type->kind == FIELD_STRUCT && yyjson_is_obj(part->json);
}

/* A registry's JSON Schema may allow more fields than its type names. */
bool jdbc_drops_field(const struct change *change, const struct change_part *part, const char *name)
{
    return !change->is_decoded && part_has_struct(part) &&
           field_type_member(part->type, name) == NULL;
}

/* The usual case: a converter has written the part. */
static bool part_equals_schema(const struct change_part *part)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(part->json);
    bool is_equal = names.max == part->type->count;

    for (size_t i = 0; is_equal && i < names.max; i++) {
        is_equal = yyjson_equals_str(yyjson_obj_iter_next(&names), part->type->members[i].name);
    }
    return is_equal;
}

void jdbc_follow_schema(struct row *row, const struct table_def *def, const struct change *change,
                        const struct change_part *part)
{
    static yyjson_val null = {.tag = YYJSON_TYPE_NULL};
    size_t kept = 0;

    if (!part_has_struct(part) || part_equals_schema(part)) {
        return;
    }
    for (size_t i = 0; i < row->extra_count; i++) {
        if (!jdbc_drops_field(change, part, change_json_name(row->extras[i]))) {
            row->extras[kept++] = row->extras[i];
        }
    }
    row->extra_count = kept;
    for (size_t i = 0; !change->is_decoded && i < def->count; i++) {
        if (row->fields[i].type == NULL) {
            row->fields[i].json = NULL;
        }
    }
    for (size_t i = 0; i < part->type->count; i++) {
        const struct field_type *member = &part->type->members[i];
        struct column *column = table_def_field_column(def, member->name, strlen(member->name), i);

        if (column != NULL && row->fields[column - def->columns].json == NULL) {
            yyjson_val *value = yyjson_doc_get_root(member->default_value);

            row->fields[column - def->columns] =
                (struct field){.json = value != NULL ? value : &null, .type = member};
            column->has_field = true;
        }
    }
}
