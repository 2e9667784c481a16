#include "table/ddl/ddl.h"

#include "base/count.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "table/def/soft_delete.h"
#include "table/row/jdbc.h"
#include "table/value/cell_fit.h"
#include "table/value/coerce.h"
#include "table/value/logical_type.h"

#include <assert.h>
#include <yyjson.h>

void ddl_deinit(struct ddl *ddl)
{
    for (size_t i = 0; i < ddl->count; i++) {
        free(ddl->columns[i].name);
        free(ddl->columns[i].type);
        free(ddl->columns[i].older_value);
    }
    free(ddl->columns);
    *ddl = (struct ddl){0};
}

/* ---- fields ---- */

/* `def`: NULL = the table is missing. */
static void ddl_set_table(struct ddl *ddl, const struct table_def *def)
{
    ddl->taken = def == NULL ? 0 : def->count + def->postgres.dropped_count;
    ddl->is_for_columns = def != NULL;
}

/* Finds the column of that name, or adds it. NULL: the name is invalid, or there are too many
 * columns. */
static struct ddl_column *ddl_find(struct ddl *ddl, const char *text, const struct dialect *dialect)
{
    char *name;

    if (!dialect_allows_name(dialect, text)) {
        return NULL;
    }
    name = mem_text(text);
    name[dialect_name_size(dialect, text, strlen(text))] = '\0';
    for (size_t i = 0; i < ddl->count; i++) {
        const size_t at = (ddl->next_column + i) % ddl->count;

        if (dialect_is_same_name(dialect, ddl->columns[at].name, name)) {
            free(name);
            ddl->next_column = at + 1;
            return &ddl->columns[at];
        }
    }
    if (ddl->taken + ddl->count >= dialect->columns_max) {
        free(name);
        return NULL;
    }
    ddl->columns = mem_grow(ddl->columns, ddl->count + 1, sizeof(*ddl->columns));
    ddl->columns[ddl->count] = (struct ddl_column){.name = name};
    return &ddl->columns[ddl->count++];
}

/* Without a schema, Debezium's times look like numbers, and its decimals like texts. An event that
 * names no connector is another producer's. */
static bool change_hides_types(const struct change *change, const struct change_part *part)
{
    return change->has_lost_types ||
           (change->is_debezium && part->type == NULL && change->row.type == NULL &&
            (change->event == NULL || change_connector_name(change).size > 0));
}

/* No type of Debezium's hides behind a boolean, or behind a string that isn't base64. */
static bool value_shows_type(const struct ddl_column *column, yyjson_val *json)
{
    const struct bytes text = {.at = yyjson_get_str(json), .size = (int64_t)yyjson_get_len(json)};

    return yyjson_is_bool(json) ||
           (text.at != NULL && (column->kind == FIELD_TEXT || !coerce_is_base64(text)));
}

static const struct field_type *ddl_find_member(struct ddl *ddl, const struct field_type *type,
                                                const char *name)
{
    const struct field_type *member =
        type != NULL && ddl->next_member < type->count ? &type->members[ddl->next_member] : NULL;

    if (member == NULL || member->name == NULL || strcmp(member->name, name) != 0) {
        member = field_type_member(type, name);
    }
    if (member != NULL && type != NULL) {
        ddl->next_member = (size_t)(member - type->members) + 1;
    }
    return member;
}

static struct ddl_column *ddl_add(struct ddl *ddl, const struct dialect *dialect,
                                  struct field_map *map, const struct change *change,
                                  const struct change_part *part, yyjson_val *name)
{
    const char *text = field_map_new_column(map, name, ddl->is_appended);
    struct ddl_column *column = ddl_find(ddl, text, dialect);

    if (column != NULL) {
        struct field field = {.json = yyjson_obj_iter_get_val(name),
                              .type = ddl_find_member(ddl, part->type, change_json_name(name))};
        const struct field_type *given = cell_given_type(field_map_types(map), text, field.type);

        if (given != NULL && (given->kind == FIELD_JSON || !yyjson_is_arr(field.json))) {
            field.type = given;
        } else if (!ddl->is_appended && ddl->untyped == NULL && change_hides_types(change, part) &&
                   !(ddl->is_for_columns && value_shows_type(column, field.json))) {
            ddl->untyped = column->name;
        }
        ddl->is_of_mysql |= change_connector(change) != CONNECTOR_OTHER;
        ddl_column_learn(ddl, column, change, field);
    }
    return column;
}

bool ddl_add_field(struct ddl *ddl, const struct table_def *def, const struct change *change,
                   yyjson_val *name)
{
    struct ddl_column *column;

    if (change->row.type == NULL && yyjson_is_null(yyjson_obj_iter_get_val(name))) {
        return false;
    }
    if (!field_map_may_add(def, name)) {
        return false;
    }
    ddl_set_table(ddl, def);
    ddl->is_appended = def->is_appended;
    column = ddl_add(ddl, def->dialect, def->map, change, &change->row, name);
    return column != NULL && column->kind != FIELD_ANY;
}

/* The field's default as SQL; NULL = it is of no use. Debezium makes up times and UUIDs. */
static char *default_literal(const struct field_type *type, yyjson_val *value)
{
    const char *text = yyjson_get_str(value);
    struct buffer digits = {0};

    if (type->kind == FIELD_BOOLEAN && yyjson_is_bool(value)) {
        return mem_text(yyjson_is_true(value) ? "true" : "false");
    }
    if (type->kind == FIELD_TEXT || type->kind == FIELD_JSON) {
        bool is_plain = text != NULL && strcspn(text, "\\") == yyjson_get_len(value) &&
                        text_valid(text, strlen(text)) == strlen(text);

        return is_plain ? strbuf_quote(text, '\'') : NULL;
    }
    if ((type->kind < FIELD_INT16 || type->kind > FIELD_FLOAT64) && type->kind != FIELD_DECIMAL &&
        type->kind != FIELD_VARIABLE_DECIMAL) {
        return NULL;
    }
    if (yyjson_is_raw(value)) {
        return mem_text(yyjson_get_raw(value));
    }
    if (logical_type_put(&(struct conversion){.kind = COLUMN_DECIMAL}, type, value, &digits) !=
        LOGICAL_NUMBER) {
        buffer_deinit(&digits);
        return NULL;
    }
    buffer_put(&digits, "", 1);
    return digits.at;
}

/* Debezium sends such a default for any expression that it can't compute, as for a bigserial. */
static bool literal_may_be_made_up(const char *literal)
{
    return literal[strspn(literal, "0.")] == '\0' || strcmp(literal, "''") == 0 ||
           strcmp(literal, "'{}'") == 0;
}

void ddl_fill_older_rows(struct ddl *ddl, const struct table_def *def, const struct change *change,
                         yyjson_val *name)
{
    const struct field_type *type = field_type_member(change->row.type, change_json_name(name));
    const char *text = field_map_new_column(def->map, name, ddl->is_appended);
    struct ddl_column *column = ddl_find(ddl, text, def->dialect);
    char *literal;

    /* An optional column may have got its default after the older rows got NULL. */
    if (column == NULL || column->older_value != NULL || ddl->is_appended || type == NULL ||
        type->kind != column->kind || type->is_masked ||
        (change->is_debezium && !type->is_required)) {
        return;
    }
    literal = default_literal(type, yyjson_doc_get_root(type->default_value));
    if (literal != NULL && change->is_debezium && literal_may_be_made_up(literal)) {
        char *own = default_literal(type, yyjson_obj_iter_get_val(name));

        column->older_value = own != NULL && strcmp(own, literal) == 0 ? mem_text(literal) : NULL;
        free(own);
        free(literal);
    } else {
        column->older_value = literal;
    }
}

/* The default is for the rows that are there. A JDBC sink writes texts to __deleted. */
bool ddl_add_deleted(struct ddl *ddl, const struct table_def *def, const struct dialect *dialect,
                     const struct table_settings *settings)
{
    const char *name = soft_delete_name(settings);
    bool is_text = strcmp(name, CHANGE_DELETED_FIELD) == 0;
    struct ddl_column *column;

    ddl_set_table(ddl, def);
    column = ddl_find(ddl, name, dialect);
    if (column != NULL && !column->is_key) {
        *column = (struct ddl_column){.name = column->name,
                                      .kind = is_text ? FIELD_TEXT : FIELD_BOOLEAN,
                                      .default_expr = is_text ? "'false'" : "false"};
    }
    return column != NULL;
}

/* The timestamp stays a number: a producer may send one that no timestamptz takes. In SQLite, bytes
 * get ANY as a guess does, so that UTF-8 can be a text. */
bool ddl_add_part(struct ddl *ddl, const struct table_def *def, const struct dialect *dialect,
                  enum column_source source)
{
    static const enum field_kind KINDS[COLUMN_SOURCES] = {
        [FROM_TOPIC] = FIELD_TEXT,      [FROM_PARTITION] = FIELD_INT32, [FROM_OFFSET] = FIELD_INT64,
        [FROM_TIMESTAMP] = FIELD_INT64, [FROM_KEY] = FIELD_BYTES,       [FROM_RAW] = FIELD_BYTES,
        [FROM_SCHEMA] = FIELD_TEXT,     [FROM_BASE64] = FIELD_TEXT,     [FROM_HEADERS] = FIELD_JSON,
    };
    const char *name = column_source_name(source);
    struct ddl_column *column;

    assert(KINDS[source] != FIELD_ANY);
    ddl_set_table(ddl, def);
    if (def != NULL && table_def_find(def, name) != NULL) { /* generated */
        return false;
    }
    column = ddl_find(ddl, name, dialect);
    if (column != NULL) {
        *column = (struct ddl_column){.name = column->name,
                                      .kind = KINDS[source],
                                      .is_part = true,
                                      .is_guessed = KINDS[source] == FIELD_BYTES};
    }
    return column != NULL;
}

bool ddl_add_record_columns(struct ddl *ddl, const struct table_def *def,
                            const struct dialect *dialect)
{
    static const enum column_source SOURCES[] = {FROM_TOPIC,     FROM_PARTITION, FROM_OFFSET,
                                                 FROM_TIMESTAMP, FROM_KEY,       FROM_RAW};
    bool ok = true;

    ddl->is_appended = true;
    for (size_t i = 0; ok && i < COUNT(SOURCES); i++) {
        ok = (def != NULL && def->parts[SOURCES[i]] != NULL) ||
             ddl_add_part(ddl, def, dialect, SOURCES[i]);
    }
    return ok;
}

bool ddl_add_op(struct ddl *ddl, const struct table_def *def, const struct dialect *dialect)
{
    struct ddl_column *column;

    ddl_set_table(ddl, def);
    column = ddl_find(ddl, "op", dialect);
    if (column != NULL && column->kind == FIELD_ANY) {
        column->counts[DDL_TEXT]++;
        ddl_column_guess_for_most(column);
    }
    return column != NULL;
}

/* Finds the value for a field of output.table.key.fields. False: the record has none. */
static bool key_field_find(const struct field_map *map, const struct change *change,
                           const char *name, struct field *field_out)
{
    static const struct field_type TEXT = {.kind = FIELD_TEXT};
    const struct change_part *key = &change->key;
    bool uses_key = map->config->table.key == TABLE_KEY_KEY && !change_part_is_null(key);
    const struct change_part *part =
        uses_key && yyjson_obj_get(key->json, name) != NULL ? key : &change->row;
    yyjson_val *json = yyjson_obj_get(part->json, name);

    if (json != NULL && !yyjson_is_null(json)) {
        *field_out = (struct field){.json = json, .type = field_type_member(part->type, name)};
        return true;
    }
    if (!uses_key || yyjson_is_obj(key->json) || map->key_fields.count > 1) {
        return false;
    }
    *field_out = (struct field){
        .type = key->type != NULL && key->type->kind != FIELD_ANY ? key->type : &TEXT};
    return true;
}

/* These columns come first, so that the primary key has the setting's order. */
static const char *ddl_add_key_fields(struct ddl *ddl, const struct dialect *dialect,
                                      struct field_map *map, const struct change *change)
{
    const struct strlist *names = &map->key_fields;
    struct field field;

    for (size_t i = 0; i < names->count; i++) {
        if (!key_field_find(map, change, names->items[i], &field)) {
            return names->items[i];
        }
    }
    for (size_t i = 0; i < names->count; i++) {
        const char *name = field_map_column_name(map, names->items[i]);
        struct ddl_column *column = ddl_find(ddl, name, dialect);

        if (column != NULL && key_field_find(map, change, names->items[i], &field)) {
            ddl_column_learn(ddl, column, change, field);
            column->is_key = ddl->has_record = true;
        }
    }
    return NULL;
}

/* Debezium's key may be a unique index that allows NULL. Its column then gets DEFAULT NULL, and so
 * the table gets no primary key (ddl_statement.c). */
static void ddl_note_null_keys(struct ddl *ddl, const struct dialect *dialect,
                               struct field_map *map, const struct change *change)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(change->key.json);

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        if (yyjson_is_null(yyjson_obj_iter_get_val(name)) &&
            (map == NULL || map->key_fields.count == 0)) {
            struct ddl_column *column = ddl_add(ddl, dialect, map, change, &change->key, name);

            if (column != NULL && column->kind != FIELD_ANY) {
                column->default_expr = "NULL";
            }
        }
    }
}

const char *ddl_add_change(struct ddl *ddl, const struct dialect *dialect, struct field_map *map,
                           const struct table_settings *settings, const struct change *change)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(change->row.json);
    bool has_key = settings->key == TABLE_KEY_AUTO || settings->key == TABLE_KEY_KEY;
    struct ddl_column *column;
    const char *missing =
        names.max > 0 && map != NULL ? ddl_add_key_fields(ddl, dialect, map, change) : NULL;

    if (settings->rules == TABLE_RULES_APPEND && ddl->count == 0) {
        (void)ddl_add_record_columns(ddl, NULL, dialect);
    }
    if (ddl->is_appended && change->schema_name != NULL) {
        (void)ddl_add_part(ddl, NULL, dialect, FROM_SCHEMA);
    }
    if (ddl->is_appended && change->event != NULL) {
        (void)ddl_add_op(ddl, NULL, dialect);
    }
    if (names.max == 0 || missing != NULL) {
        return missing;
    }
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        if ((!yyjson_equals_str(name, CHANGE_DELETED_FIELD) ||
             soft_delete_is_ordinary_field(settings)) &&
            !field_map_excludes(map, change_json_name(name)) &&
            !(settings->rules == TABLE_RULES_JDBC &&
              jdbc_drops_field(change, &change->row, change_json_name(name)))) {
            (void)ddl_add(ddl, dialect, map, change, &change->row, name);
        }
    }
    if (settings->deletes == TABLE_DELETES_MARK && ddl_has_columns(ddl)) {
        (void)ddl_add_deleted(ddl, NULL, dialect, settings); /* target_check notices a failure */
    }
    if (settings->headers == TABLE_HEADERS_STORE && ddl_has_columns(ddl)) {
        (void)ddl_add_part(ddl, NULL, dialect, FROM_HEADERS);
    }
    if (has_key && change->is_debezium) {
        ddl_note_null_keys(ddl, dialect, map, change);
    }
    /* The first record's key becomes the primary key. */
    if (ddl->has_record || !has_key) {
        return NULL;
    }
    ddl->has_record = true;
    names = yyjson_obj_iter_with(change->key.json);
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        column = ddl_add(ddl, dialect, map, change, &change->key, name);
        if (column != NULL) {
            column->is_key = true;
        }
    }
    if (settings->key == TABLE_KEY_KEY && names.max == 0 && !change_part_is_null(&change->key) &&
        (column = ddl_find(ddl, "kafka_key", dialect)) != NULL) {
        *column = (struct ddl_column){.name = column->name, .kind = FIELD_TEXT, .is_key = true};
    }
    return NULL;
}

/* It is a text, unless one of the first keys isn't. */
static void ddl_add_record_key(struct ddl *ddl, const struct dialect *dialect, struct bytes key)
{
    const char *name = column_source_name(FROM_KEY);
    struct ddl_column *column = ddl_find(ddl, name, dialect);

    if (!cell_fit_is_text(key)) {
        (void)ddl_add_part(ddl, NULL, dialect, FROM_KEY);
    } else if (column != NULL && !column->is_part) {
        *column = (struct ddl_column){.name = column->name, .kind = FIELD_TEXT, .is_part = true};
    }
}

void ddl_add_origin(struct ddl *ddl, const struct dialect *dialect, const struct field_map *map,
                    const struct table_settings *settings, const struct change *change,
                    bool is_shared)
{
    const bool is_copy = change->is_debezium || settings->types == TABLE_TYPES_DEBEZIUM;
    bool has_key = false;

    if (settings->rules == TABLE_RULES_APPEND || settings->rules == TABLE_RULES_JDBC ||
        yyjson_obj_size(change->row.json) == 0 || !ddl_has_columns(ddl)) {
        return;
    }
    for (size_t i = 0; i < ddl->count; i++) {
        has_key |= ddl->columns[i].is_key && ddl->columns[i].kind != FIELD_ANY;
    }
    if (!has_key) {
        /* The key may repeat an excluded field. */
        if (!is_copy && change->record->key.size > 0 && !change_part_is_null(&change->key) &&
            (map == NULL || !map->may_exclude)) {
            ddl_add_record_key(ddl, dialect, change->record->key);
        }
        return;
    }
    if (is_copy) {
        /* Two source tables may have equal keys. */
        if (is_shared && yyjson_obj_get(change->key.json, CHANGE_ROUTER_FIELD) == NULL &&
            (map == NULL || map->key_fields.count == 0) &&
            ddl_add_part(ddl, NULL, dialect, FROM_TOPIC)) {
            ddl_find(ddl, "kafka_topic", dialect)->is_key = true;
        }
        return;
    }
    ddl->has_guessed_key = settings->key == TABLE_KEY_AUTO && settings->version == NULL &&
                           settings->upsert == TABLE_UPSERT_REPLACE &&
                           settings->deletes != TABLE_DELETES_MARK;
    for (enum column_source source = is_shared ? FROM_TOPIC : FROM_PARTITION;
         source <= FROM_TIMESTAMP; source++) {
        (void)ddl_add_part(ddl, NULL, dialect, source);
    }
}

bool ddl_has_columns(const struct ddl *ddl)
{
    for (size_t i = 0; i < ddl->count; i++) {
        if (ddl->columns[i].kind != FIELD_ANY) {
            return true;
        }
    }
    return false;
}
