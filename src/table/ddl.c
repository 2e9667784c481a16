#include "table/ddl.h"

#include "base/text.h"
#include "table/cell.h"
#include "table/strbuf.h"

#include <strings.h>
#include <yyjson.h>

/* A decimal has no precision, so that it takes what the source's column takes later. SQLite has no
 * decimals: a text keeps all digits, and sum() reads it. Its REAL takes no NaN. */
static const struct {
    const char *postgres, *sqlite;
} TYPES[] = {
    [FIELD_ANY] = {"jsonb", "ANY"},
    [FIELD_BOOLEAN] = {"boolean", "INTEGER"},
    [FIELD_INT16] = {"smallint", "INTEGER"},
    [FIELD_INT32] = {"integer", "INTEGER"},
    [FIELD_INT64] = {"bigint", "INTEGER"},
    [FIELD_FLOAT32] = {"real", "ANY"},
    [FIELD_FLOAT64] = {"double precision", "ANY"},
    [FIELD_TEXT] = {"text", "TEXT"},
    [FIELD_BYTES] = {"bytea", "BLOB"},
    [FIELD_LIST] = {"jsonb", "TEXT"},
    [FIELD_MAP] = {"jsonb", "TEXT"},
    [FIELD_STRUCT] = {"jsonb", "TEXT"},
    [FIELD_DECIMAL] = {"numeric", "TEXT"},
    [FIELD_VARIABLE_DECIMAL] = {"numeric", "TEXT"},
    [FIELD_DATE] = {"date", "TEXT"},
    [FIELD_TIME] = {"time without time zone", "TEXT"},
    [FIELD_TIMESTAMP] = {"timestamp without time zone", "TEXT"},
    [FIELD_INSTANT] = {"timestamp with time zone", "TEXT"},
    [FIELD_DURATION] = {"interval", "TEXT"},
    [FIELD_ZONED_TIME] = {"time with time zone", "TEXT"},
    [FIELD_JSON] = {"jsonb", "TEXT"},
    [FIELD_BITS] = {"bit varying", "TEXT"},
    [FIELD_POINT] = {"point", "TEXT"},
    [FIELD_GEOMETRY] = {"bytea", "BLOB"},
    [FIELD_UUID] = {"uuid", "TEXT"},
    [FIELD_XML] = {"text", "TEXT"},
};

void lack_deinit(struct lack *lack)
{
    for (size_t i = 0; i < lack->count; i++) {
        free(lack->columns[i].name);
    }
    free(lack->columns);
    *lack = (struct lack){0};
}

/* ---- types ---- */

static enum field_kind kind_of_value(yyjson_val *json)
{
    struct bytes digits = {.at = yyjson_get_raw(json), .size = (int64_t)yyjson_get_len(json)};
    int64_t number;

    if (digits.at != NULL) {
        bool is_whole = strpbrk(digits.at, ".eE") == NULL && cell_read_integer(digits, &number);

        return is_whole ? FIELD_INT64 : FIELD_DECIMAL;
    }
    if (yyjson_is_bool(json)) {
        return FIELD_BOOLEAN;
    }
    if (yyjson_is_str(json)) {
        return FIELD_TEXT;
    }
    return yyjson_is_ctn(json) ? FIELD_STRUCT : FIELD_ANY;
}

/* A kind whose column takes the values of both. */
static enum field_kind kind_of_both(enum field_kind a, enum field_kind b)
{
    if (a == b || b == FIELD_ANY) {
        return a;
    }
    if (a == FIELD_ANY) {
        return b;
    }
    if (a == FIELD_STRUCT || b == FIELD_STRUCT) {
        return FIELD_STRUCT;
    }
    if ((a == FIELD_INT64 && b == FIELD_DECIMAL) || (a == FIELD_DECIMAL && b == FIELD_INT64)) {
        return FIELD_DECIMAL;
    }
    return FIELD_TEXT;
}

const char *lack_type_in_database(enum field_kind kind)
{
    return TYPES[kind].postgres;
}

/* A column of the kind `wide` takes all that one of the kind `narrow` does. */
static bool kind_widens(enum field_kind narrow, enum field_kind wide)
{
    bool is_decimal = wide == FIELD_DECIMAL || wide == FIELD_VARIABLE_DECIMAL;

    if (narrow >= FIELD_INT16 && narrow <= FIELD_INT64) {
        return is_decimal || (wide > narrow && wide <= FIELD_INT64);
    }
    return (narrow == FIELD_FLOAT32 && wide == FIELD_FLOAT64) ||
           (narrow == FIELD_DATE && wide == FIELD_TIMESTAMP);
}

/* Learns a new column's type from one more field. A schema counts before a guess. Of two schemas
 * the first counts, as it would in a batch of its own, unless the later type is wider. */
static void column_learn(struct lacking_column *column, const struct change *change,
                         struct field field)
{
    const struct field_type *item =
        field.type != NULL && field.type->kind == FIELD_LIST ? field_type_item(field.type) : NULL;
    bool is_list = item != NULL && item->kind != FIELD_ANY &&
                   (item->kind < FIELD_LIST || item->kind > FIELD_STRUCT);
    enum field_kind kind;

    if (field.type == NULL || field.type->kind == FIELD_ANY) {
        if (column->kind == FIELD_ANY || column->is_guessed) {
            column->kind = kind_of_both(column->kind, kind_of_value(field.json));
            column->is_guessed = true;
        }
        return;
    }
    kind = is_list ? item->kind : field.type->kind;
    /* MySQL's times may be negative, or longer than a day. */
    if (kind == FIELD_TIME && change_connector(change) != CONNECTOR_OTHER) {
        kind = FIELD_DURATION;
    }
    if (column->kind == FIELD_ANY || column->is_guessed ||
        (is_list == column->is_list && kind_widens(column->kind, kind))) {
        column->is_guessed = false;
        column->is_list = is_list;
        column->kind = kind;
    }
}

static char *column_type(const struct lacking_column *column, bool in_database)
{
    if (in_database) {
        return mem_print("%s%s", TYPES[column->kind].postgres, column->is_list ? "[]" : "");
    }
    /* A guessed type may be wrong for later values. ANY takes all, and keeps numbers as numbers. */
    if (column->is_guessed && !column->is_key && column->kind != FIELD_TEXT) {
        return mem_text("ANY");
    }
    return mem_text(column->is_list ? "TEXT" : TYPES[column->kind].sqlite);
}

/* ---- fields ---- */

/* For SQLite `Name` and `name` are one column. */
static bool is_same_column(const char *column, const char *name, bool in_database)
{
    return in_database ? strcmp(column, name) == 0 : strcasecmp(column, name) == 0;
}

/* NULL: no column can have that name. */
static struct lacking_column *lack_find(struct lack *lack, const char *text, size_t size,
                                        bool in_database)
{
    char *name;

    if (size == 0 || strlen(text) != size || text_valid(text, size) != size) {
        return NULL;
    }
    name = mem_print("%.*s", (int)(in_database ? table_def_name_size(text, size) : size), text);
    for (size_t i = 0; i < lack->count; i++) {
        if (is_same_column(lack->columns[i].name, name, in_database)) {
            free(name);
            return &lack->columns[i];
        }
    }
    if (lack->count == LACK_COLUMNS_MAX) {
        free(name);
        return NULL;
    }
    lack->columns = mem_grow(lack->columns, lack->count + 1, sizeof(*lack->columns));
    lack->columns[lack->count] = (struct lacking_column){.name = name};
    return &lack->columns[lack->count++];
}

static struct lacking_column *lack_add(struct lack *lack, bool in_database,
                                       const struct change *change, const struct change_part *part,
                                       yyjson_val *name)
{
    const char *text = change_json_name(name);
    struct lacking_column *column = lack_find(lack, text, yyjson_get_len(name), in_database);

    if (column != NULL) {
        lack->has_lost_types |=
            change->has_lost_types || (change->is_debezium && change->row.type == NULL);
        column_learn(column, change,
                     (struct field){.json = yyjson_obj_iter_get_val(name),
                                    .type = field_type_member(part->type, text)});
    }
    return column;
}

bool lack_add_field(struct lack *lack, const struct table_def *def, const struct change *change,
                    yyjson_val *name)
{
    const struct lacking_column *column;

    if (change->row.type == NULL && yyjson_is_null(yyjson_obj_iter_get_val(name))) {
        return false;
    }
    for (size_t i = 0; !def->in_database && i < def->count; i++) {
        if (is_same_column(def->columns[i].name, change_json_name(name), false)) {
            return false;
        }
    }
    lack->is_for_columns = true;
    column = lack_add(lack, def->in_database, change, &change->row, name);
    return column != NULL && column->kind != FIELD_ANY;
}

void lack_add_change(struct lack *lack, bool in_database, const struct table_settings *settings,
                     const struct change *change)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(change->row.json);
    bool has_key = settings->key == TABLE_KEY_AUTO || settings->key == TABLE_KEY_KEY;
    struct lacking_column *column;

    if (names.max == 0) {
        return;
    }
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        if (!yyjson_equals_str(name, CHANGE_DELETED_FIELD)) {
            (void)lack_add(lack, in_database, change, &change->row, name);
        }
    }
    /* The first record tells the key. */
    if (lack->has_record || !has_key) {
        return;
    }
    lack->has_record = true;
    names = yyjson_obj_iter_with(change->key.json);
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        column = lack_add(lack, in_database, change, &change->key, name);
        if (column != NULL) {
            column->is_key = true;
        }
    }
    if (settings->key == TABLE_KEY_KEY && names.max == 0 && !change_part_is_null(&change->key) &&
        (column = lack_find(lack, "kafka_key", strlen("kafka_key"), in_database)) != NULL) {
        *column = (struct lacking_column){.name = column->name, .kind = FIELD_TEXT, .is_key = true};
    }
}

bool lack_has_columns(const struct lack *lack)
{
    for (size_t i = 0; i < lack->count; i++) {
        if (lack->columns[i].kind != FIELD_ANY) {
            return true;
        }
    }
    return false;
}

/* ---- statements ---- */

char *lack_statement(const struct lack *lack, const struct table_def *def, const char *name,
                     bool in_database)
{
    struct buffer list = {0};
    struct buffer key = {0};
    char *statement;

    for (size_t i = 0; i < lack->count; i++) {
        const struct lacking_column *column = &lack->columns[i];
        char *quoted = script_quote(column->name, '"');
        char *type = column_type(column, in_database);
        bool is_known = column->kind != FIELD_ANY;

        if (is_known && def == NULL) {
            script_list(&list, ", ", "%s %s", quoted, type);
        } else if (is_known) {
            /* Another job may add the same column. */
            script_list(&list, "; ", "ALTER TABLE %s ADD COLUMN %s%s %s", name,
                        in_database ? "IF NOT EXISTS " : "", quoted, type);
        }
        if (is_known && column->is_key) {
            script_list(&key, ", ", "%s", quoted);
        }
        free(quoted);
        free(type);
    }
    if (def != NULL) {
        buffer_deinit(&key);
        return script_take(&list);
    }
    if (key.size > 0) {
        script_list(&list, ", ", "PRIMARY KEY (%s)", key.at);
    }
    statement = mem_print("CREATE TABLE IF NOT EXISTS %s (%s)%s", name, script_text(&list),
                          in_database ? "" : " STRICT");
    buffer_deinit(&list);
    buffer_deinit(&key);
    return statement;
}

char *lack_imagine(const struct lack *lack, const struct table_def *def, const char *name)
{
    struct table_def *empty =
        table_def_new("{\"name\":\"\",\"database\":true,\"utc\":true,\"columns\":[],\"keys\":[]}");
    yyjson_mut_doc *doc = yyjson_doc_mut_copy((def != NULL ? def : empty)->doc, NULL);
    yyjson_mut_val *root = yyjson_mut_doc_get_root(doc);
    yyjson_mut_val *key_columns = yyjson_mut_arr(doc);
    char *json;

    yyjson_mut_obj_put(root, yyjson_mut_str(doc, "name"), yyjson_mut_str(doc, name));
    for (size_t i = 0; i < lack->count; i++) {
        const struct lacking_column *column = &lack->columns[i];
        yyjson_mut_val *added;
        char *type;

        if (column->kind == FIELD_ANY) {
            continue;
        }
        added = yyjson_mut_arr_add_obj(doc, yyjson_mut_obj_get(root, "columns"));
        type = column_type(column, true);
        yyjson_mut_obj_add_str(doc, added, "name", column->name);
        yyjson_mut_obj_add_strcpy(doc, added, "type", type);
        free(type);
        if (column->is_key) {
            yyjson_mut_arr_add_str(doc, key_columns, column->name);
        }
    }
    if (yyjson_mut_arr_size(key_columns) > 0) {
        yyjson_mut_val *key = yyjson_mut_arr_add_obj(doc, yyjson_mut_obj_get(root, "keys"));

        yyjson_mut_obj_add_val(doc, key, "columns", key_columns);
        yyjson_mut_obj_add_true(doc, key, "primary");
    }
    json = yyjson_mut_write(doc, YYJSON_WRITE_ALLOW_INVALID_UNICODE, NULL);
    yyjson_mut_doc_free(doc);
    table_def_free(empty);
    return json;
}
