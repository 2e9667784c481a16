#include "table/def/table_def.h"

#include "base/count.h"
#include "base/hash.h"
#include "base/strbuf.h"

#include <ctype.h>
#include <strings.h>
#include <yyjson.h>

/* ---- reading ---- */

static bool member_is_true(yyjson_val *object, const char *name)
{
    return yyjson_is_true(yyjson_obj_get(object, name));
}

static const char *member_text(yyjson_val *object, const char *name)
{
    return yyjson_get_str(yyjson_obj_get(object, name));
}

/* The index of the member's text among `words`; 0 if it is none of them. */
static int member_word(yyjson_val *object, const char *name, const char *const *words, int count)
{
    for (int i = 1; i < count; i++) {
        if (yyjson_equals_str(yyjson_obj_get(object, name), words[i])) {
            return i;
        }
    }
    return 0;
}

const char *column_source_name(enum column_source source)
{
    static const char *const NAMES[COLUMN_SOURCES] = {
        [FROM_TOPIC] = "kafka_topic",     [FROM_PARTITION] = "kafka_partition",
        [FROM_OFFSET] = "kafka_offset",   [FROM_TIMESTAMP] = "kafka_timestamp",
        [FROM_KEY] = "kafka_key",         [FROM_VALUE] = "kafka_value",
        [FROM_DELETED] = "kafka_deleted", [FROM_RAW] = "kafka_raw",
        [FROM_SCHEMA] = "kafka_schema",   [FROM_BASE64] = "kafka_base64",
        [FROM_HEADERS] = "kafka_headers",
    };

    return NAMES[source];
}

enum column_source column_source_of(const char *name)
{
    for (enum column_source source = FROM_TOPIC; source < COLUMN_SOURCES; source++) {
        if (strcasecmp(column_source_name(source), name) == 0) {
            return source;
        }
    }
    return FROM_FIELD;
}

static bool column_read(struct column *column, yyjson_val *json, const struct dialect *dialect)
{
    static const char *const GENERATIONS[] = {[GENERATED_BY_DEFAULT] = "by default",
                                              [GENERATED_ALWAYS] = "always",
                                              [GENERATED_STORED] = "generated"};
    const char *name = member_text(json, "name");
    const char *type = member_text(json, "type");

    if (name == NULL || type == NULL) {
        return false;
    }
    *column = (struct column){
        .name = name,
        .name_size = strlen(name),
        .sql_name = strbuf_quote(name, '"'),
        .type = type,
        .cast = member_text(json, "cast") != NULL ? member_text(json, "cast") : type,
        .equals = member_text(json, "equals") != NULL ? member_text(json, "equals") : "=",
        .default_expr = member_text(json, "default"),
        .source = column_source_of(name),
        .generation =
            (enum column_generation)member_word(json, "made", GENERATIONS, (int)COUNT(GENERATIONS)),
        .is_required = member_is_true(json, "required"),
        .is_checked = member_is_true(json, "checked"),
        .is_strict = member_is_true(json, "strict"),
        .is_literal = member_is_true(json, "literal"),
    };
    if (column->source >= FROM_RAW) {
        column->source = FROM_FIELD;
    }
    dialect->read_type(column);
    return true;
}

/* For def->name_bits. They save 12% of the instructions that make a row of a change event with a
 * schema, if 20 of its 40 fields have no column; 1% if 3 of 7 have none. */
static uint64_t name_bit(const char *name, size_t size)
{
    return UINT64_C(1) << (size == 0 ? 0 : 7 * size + (uint8_t)name[0]) % 64;
}

static bool key_read(struct table_key *key, yyjson_val *json, const struct table_def *def)
{
    yyjson_arr_iter names = yyjson_arr_iter_with(yyjson_obj_get(json, "columns"));

    key->columns = mem_array(names.max, sizeof(*key->columns));
    key->is_primary = member_is_true(json, "primary");
    key->is_deferrable = member_is_true(json, "deferrable");
    for (yyjson_val *name; (name = yyjson_arr_iter_next(&names)) != NULL;) {
        const struct column *column =
            yyjson_is_str(name)
                ? table_def_column(def, yyjson_get_str(name), yyjson_get_len(name), 0)
                : NULL;

        if (column == NULL) {
            return false;
        }
        key->columns[key->count++] = (size_t)(column - def->columns);
    }
    return key->count > 0;
}

static bool table_def_read(struct table_def *def, yyjson_val *root)
{
    static const char *const ORDERS[] = {[ORDER_KEPT] = "kept", [ORDER_SINGLE] = "single"};
    yyjson_arr_iter columns = yyjson_arr_iter_with(yyjson_obj_get(root, "columns"));
    yyjson_arr_iter keys = yyjson_arr_iter_with(yyjson_obj_get(root, "keys"));
    const char *root_name = member_text(root, "root");
    const char *primary_name = member_text(root, "primary");
    const char *primary_table = member_text(root, "primary_table");

    def->name = member_text(root, "name");
    def->root_name = root_name != NULL ? root_name : def->name;
    def->dialect = member_is_true(root, "database") ? &DIALECT_POSTGRES : &DIALECT_SQLITE;
    def->postgres.order = (enum table_order)member_word(root, "order", ORDERS, (int)COUNT(ORDERS));
    def->postgres.is_ordered_by_keys = member_is_true(root, "key_order");
    def->postgres.takes_copy = member_is_true(root, "copy");
    def->postgres.has_row_checks = member_is_true(root, "judges");
    def->postgres.has_children = member_is_true(root, "heirs");
    def->postgres.shows_xmin = member_is_true(root, "xmin");
    def->postgres.is_utc = member_is_true(root, "utc");
    def->postgres.id = yyjson_get_sint(yyjson_obj_get(root, "id"));
    def->postgres.primary_name = primary_name != NULL ? strbuf_quote(primary_name, '"') : NULL;
    def->postgres.primary_table = primary_table != NULL ? primary_table : def->name;
    def->postgres.parents = yyjson_obj_get(root, "parents");
    def->postgres.cascades = yyjson_obj_get(root, "cascades");
    def->postgres.bases = yyjson_obj_get(root, "bases");
    def->subject =
        def->name == NULL ? 0 : hash_join(warning_subject(def->name), (uint64_t)def->postgres.id);
    def->columns = mem_array(columns.max, sizeof(*def->columns));
    def->keys = mem_array(keys.max, sizeof(*def->keys));
    for (yyjson_val *json; (json = yyjson_arr_iter_next(&columns)) != NULL;) {
        struct column *column = &def->columns[def->count++];

        if (!column_read(column, json, def->dialect)) {
            return false;
        }
        column->subject = hash_join(hash_join(def->subject, warning_subject(column->name)),
                                    warning_subject(column->type));
        def->name_bits |= name_bit(column->name, column->name_size);
        column->is_domain = member_is_true(yyjson_obj_get(root, "domains"), column->name);
        column->is_partition_key =
            member_is_true(yyjson_obj_get(root, "partitioned_by"), column->name);
        column->labels = yyjson_obj_get(yyjson_obj_get(root, "labels"), column->name);
        if (column->source != FROM_FIELD && column->generation != GENERATED_STORED) {
            def->parts[column->source] = column;
        }
    }
    for (yyjson_val *json; (json = yyjson_arr_iter_next(&keys)) != NULL;) {
        if (!key_read(&def->keys[def->key_count++], json, def)) {
            return false;
        }
    }
    def->postgres.dropped_count = yyjson_get_uint(yyjson_obj_get(root, "dropped"));
    def->postgres.is_foreign = member_is_true(root, "foreign");
    def->postgres.unlogged = member_text(root, "unlogged");
    def->postgres.limited = member_text(root, "limited");
    return def->name != NULL;
}

struct table_def *table_def_new(const char *json)
{
    struct table_def *def = mem_zero(sizeof(*def));

    def->text = mem_text(json);
    def->doc = yyjson_read(json, strlen(json), YYJSON_READ_ALLOW_INVALID_UNICODE);
    if (!table_def_read(def, yyjson_doc_get_root(def->doc))) {
        table_def_free(def);
        return NULL;
    }
    return def;
}

void table_def_forget_usual(struct table_def *def)
{
    while (def->cache.usual_count > 0) {
        free(def->cache.usual_fields[--def->cache.usual_count].name);
    }
    free(def->cache.usual_fields);
    def->cache.usual_fields = NULL;
}

void table_def_free(struct table_def *def)
{
    if (def == NULL) {
        return;
    }
    for (size_t i = 0; i < def->count; i++) {
        free(def->columns[i].sql_name);
    }
    for (size_t i = 0; i < def->key_count; i++) {
        free(def->keys[i].columns);
    }
    for (size_t i = 0; i < def->cache.base64_count; i++) {
        free(def->cache.base64[i].text);
    }
    free(def->cache.base64);
    table_def_forget_usual(def);
    free(def->columns);
    free(def->keys);
    free(def->postgres.primary_name);
    free(def->cache.source_key.columns);
    yyjson_doc_free(def->doc);
    free(def->text);
    free(def);
}

void table_def_take_column(struct table_def *def, enum column_source source)
{
    for (size_t i = 0; i < def->count; i++) {
        struct column *column = &def->columns[i];

        if (column_source_of(column->name) == source && column->generation == GENERATED_NEVER) {
            column->source = source;
            def->parts[source] = column;
        }
    }
}

/* ---- questions ---- */

void table_def_inherit(struct table_def *def, const struct table_def *old)
{
    if (def == NULL || old == NULL) {
        return;
    }
    def->cache.has_used_source_key = old->cache.has_used_source_key;
    def->cache.has_delete_events = old->cache.has_delete_events;
    for (size_t i = 0; i < def->count; i++) {
        struct column *column = &def->columns[i];
        const struct column *before = table_def_column(old, column->name, column->name_size, i);

        if (before != NULL && strcmp(before->type, column->type) == 0) {
            column->is_near_miss = before->is_near_miss;
            column->has_field = before->has_field;
            column->misfits = before->misfits;
            column->field_hash = before->field_hash;
        }
    }
}

bool table_def_differs(const struct table_def *def, const struct table_def *old)
{
    bool differs = def->count != old->count;

    if (def->postgres.id == old->postgres.id) {
        return strcmp(def->text, old->text) != 0;
    }
    for (size_t i = 0; !differs && i < def->count; i++) {
        differs = strcmp(def->columns[i].name, old->columns[i].name) != 0 ||
                  strcmp(def->columns[i].type, old->columns[i].type) != 0;
    }
    return differs;
}

struct column *table_def_column(const struct table_def *def, const char *name, size_t size,
                                size_t near)
{
    size = dialect_name_size(def->dialect, name, size);
    if ((def->name_bits & name_bit(name, size)) == 0) {
        return NULL;
    }
    for (size_t left = def->count, at = near; left > 0; left--, at++) {
        if (at >= def->count) {
            at = 0;
        }
        if (def->columns[at].name_size == size && memcmp(def->columns[at].name, name, size) == 0) {
            return &def->columns[at];
        }
    }
    return NULL;
}

const struct column *table_def_column_alike(const struct table_def *def, const char *name)
{
    for (size_t i = 0; i < def->count; i++) {
        if (strcasecmp(def->columns[i].name, name) == 0 &&
            strcmp(def->columns[i].name, name) != 0) {
            return &def->columns[i];
        }
    }
    return NULL;
}

const struct table_key *table_def_primary(const struct table_def *def)
{
    return def->key_count > 0 && def->keys[0].is_primary ? &def->keys[0] : NULL;
}

bool table_key_has(const struct table_key *key, size_t column)
{
    for (size_t i = 0; key != NULL && i < key->count; i++) {
        if (key->columns[i] == column) {
            return true;
        }
    }
    return false;
}

bool table_def_is_in_key(const struct table_def *def, const struct column *column)
{
    for (size_t i = 0; i < def->key_count; i++) {
        if (table_def_key_has(def, &def->keys[i], column)) {
            return true;
        }
    }
    return false;
}

bool table_def_has_partition_key(const struct table_def *def)
{
    for (size_t i = 0; i < def->count; i++) {
        if (def->columns[i].is_partition_key) {
            return true;
        }
    }
    return false;
}

static bool ids_have(yyjson_val *list, int64_t wanted)
{
    yyjson_arr_iter ids = yyjson_arr_iter_with(list);

    for (yyjson_val *id; (id = yyjson_arr_iter_next(&ids)) != NULL;) {
        if (yyjson_get_sint(id) == wanted) {
            return true;
        }
    }
    return false;
}

bool table_def_refers_to(const struct table_def *def, const struct table_def *parent)
{
    return def->postgres.id != parent->postgres.id &&
           ids_have(def->postgres.parents, parent->postgres.id);
}

bool table_def_cascades_from(const struct table_def *def, const struct table_def *parent)
{
    return ids_have(def->postgres.cascades, parent->postgres.id);
}

bool table_def_is_part_of(const struct table_def *def, const struct table_def *base)
{
    return def->postgres.id != base->postgres.id &&
           ids_have(def->postgres.bases, base->postgres.id);
}

/* The text matches `form`, in which 9 is a digit, x a lower-case hex digit, and - itself. */
static bool text_has_form(struct bytes text, const char *form)
{
    if ((size_t)text.size != strlen(form)) {
        return false;
    }
    for (int64_t i = 0; i < text.size; i++) {
        char letter = text.at[i];
        bool is_digit = isdigit((unsigned char)letter) != 0;
        bool is_hex = is_digit || (letter >= 'a' && letter <= 'f');

        if (!(form[i] == '9' && is_digit) && !(form[i] == 'x' && is_hex) &&
            !(form[i] == '-' && letter == '-')) {
            return false;
        }
    }
    return true;
}

static bool text_is_plain_integer(struct bytes text)
{
    int64_t first = text.size > 1 && text.at[0] == '-' ? 1 : 0;

    for (int64_t i = first; i < text.size; i++) {
        if (!isdigit((unsigned char)text.at[i])) {
            return false;
        }
    }
    return text.size == 1 || (text.size > 1 && text.at[first] != '0');
}

bool column_tells_apart(const struct column *column, struct bytes text)
{
    if (column->is_list || text.size < 0) {
        return false;
    }
    if (column->kind == COLUMN_INTEGER || (column->kind == COLUMN_DECIMAL && column->size >= 0)) {
        return text_is_plain_integer(text);
    }
    if (column->kind == COLUMN_UUID) {
        return text_has_form(text, "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx");
    }
    if (column->kind == COLUMN_DATE) {
        return text_has_form(text, "9999-99-99");
    }
    /* varchar(n) silently drops trailing blanks that don't fit. */
    return column->is_literal && (text.size == 0 || text.at[text.size - 1] != ' ');
}

bool column_type_begins(const struct column *column, const char *beginning)
{
    return strncmp(column->type, beginning, strlen(beginning)) == 0;
}
