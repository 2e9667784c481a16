#include "table/row/field_map.h"

#include "base/strbuf.h"
#include "table/def/soft_delete.h"
#include "table/row/exclusion.h"
#include "table/row/exclusion_names.h"

#include <strings.h>
#include <yyjson.h>

enum { FIELDS_MAX = 4096 }; /* beyond that, the names are probably data */

/* ---- memory ---- */

static void field_map_read_paths(struct field_map *map)
{
    struct strlist hashed = mapping_fields(&map->scope, map->config->table.hash);

    strlist_deinit(&map->paths);
    map->paths = mapping_paths(&map->scope, map->config->table.exclude);
    map->cut_count = map->paths.count;
    map->hashes_key = strlist_has(&hashed, "kafka_key");
    for (size_t i = 0; i < hashed.count; i++) {
        strlist_add(&map->paths, mem_text(hashed.items[i]));
    }
    strlist_deinit(&hashed);
    map->path_initials = 0;
    for (size_t i = 0; i < map->paths.count; i++) {
        if (strchr(map->paths.items[i], '.') != NULL) {
            map->path_initials |= field_map_initial(map->paths.items[i]);
        }
    }
}

struct field_map *field_map_new(const struct config *config, const struct dialect *dialect,
                                const char *topic, const char *route)
{
    const struct table_settings *settings = &config->table;
    struct field_map *map;

    if (!mapping_is_set(&config->table)) {
        return NULL;
    }
    map = mem_zero(sizeof(*map));
    *map = (struct field_map){.config = config,
                              .dialect = dialect,
                              .scope = {.config = config, .topic = topic, .route = route},
                              .may_exclude = settings->exclude != NULL ||
                                             settings->include != NULL || settings->hash != NULL};
    map->key_fields = mapping_key_fields(&map->scope);
    field_map_read_paths(map);
    mapping_types(&map->scope, &map->types);
    return map;
}

static void mapped_fields_free(struct mapped_field **first)
{
    while (*first != NULL) {
        struct mapped_field *field = *first;

        *first = field->next;
        free(field->name);
        free(field->column_name);
        free(field->misspelt);
        free(field);
    }
}

static void field_map_reset(struct field_map *map)
{
    for (size_t i = 0; i < FIELD_MAP_BUCKETS; i++) {
        mapped_fields_free(&map->buckets[i]);
    }
    mapped_fields_free(&map->overflow);
    free(map->is_spared);
    map->is_spared = NULL;
    map->count = 0;
    map->has_included = false;
}

void field_map_free(struct field_map *map)
{
    if (map != NULL) {
        field_map_reset(map);
        strlist_deinit(&map->key_fields);
        strlist_deinit(&map->paths);
        strlist_deinit(&map->met_paths);
        field_type_deinit(&map->types);
        free(map);
    }
}

/* ---- the table ---- */

/* The index of the field's column, also if the field is excluded; def->count = there is none. */
static size_t field_map_index(const struct field_map *map, const char *field)
{
    char *name = mapping_column(&map->scope, field);
    const struct column *column = table_def_find(map->def, name);

    free(name);
    return column == NULL ? map->def->count : (size_t)(column - map->def->columns);
}

static const struct table_key *field_map_find_key(const struct field_map *map)
{
    for (size_t k = 0; k < map->def->key_count; k++) {
        const struct table_key *key = &map->def->keys[k];
        bool agrees = key->count == map->key_fields.count;

        for (size_t i = 0; agrees && i < key->count; i++) {
            agrees = table_key_has(key, field_map_index(map, map->key_fields.items[i]));
        }
        if (agrees) {
            return key;
        }
    }
    return NULL;
}

static bool field_map_is_mark(const struct field_map *map, const char *name)
{
    return strcmp(name, CHANGE_DELETED_FIELD) == 0 &&
           !soft_delete_is_ordinary_field(&map->config->table);
}

/* True: the column of that name is the version, the mark of a delete, or in the key. */
static bool field_map_needs(const struct field_map *map, const char *name)
{
    const struct table_settings *settings = &map->config->table;
    const struct table_def *def = map->def;
    const struct column *column = def == NULL ? NULL : table_def_find(def, name);

    if (field_map_is_mark(map, name) ||
        (settings->version != NULL && strcmp(name, settings->version) == 0)) {
        return true;
    }
    return column != NULL &&
           table_def_key_has(def, map->key != NULL ? map->key : row_usual_key(def, settings),
                             column);
}

/* output.table.include needn't name a field whose column is needed. */
static bool field_map_leaves_out(const struct field_map *map, const char *field, const char *column)
{
    if (field_map_needs(map, column) || field_map_is_mark(map, field)) {
        return mapping_lists(&map->scope, map->config->table.exclude, field);
    }
    return mapping_excludes(&map->scope, field);
}

/* Decides anew for the columns of the list's fields. */
static void field_map_spare(struct field_map *map, const char *list, bool is_spared)
{
    struct strlist fields = mapping_fields(&map->scope, list);

    for (size_t i = 0; i < fields.count; i++) {
        size_t index = field_map_index(map, fields.items[i]);

        if (index < map->def->count && map->def->columns[index].source == FROM_FIELD &&
            field_map_leaves_out(map, fields.items[i], map->def->columns[index].name) ==
                is_spared) {
            map->is_spared[index] = is_spared;
            map->has_included |= list == map->config->table.include;
        }
    }
    strlist_deinit(&fields);
}

static bool field_map_hashes_table_key(const struct field_map *map)
{
    const struct table_settings *settings = &map->config->table;
    const struct table_key *key =
        map->key != NULL || map->def == NULL ? map->key : row_usual_key(map->def, settings);
    bool hashes = false;

    for (size_t i = map->cut_count; key != NULL && key->count == 1 && i < map->paths.count; i++) {
        hashes |= field_map_index(map, map->paths.items[i]) == key->columns[0];
    }
    return hashes && settings->key != TABLE_KEY_VALUE;
}

void field_map_bind(struct field_map *map, struct table_def *def)
{
    if (map == NULL) {
        return;
    }
    field_map_reset(map);
    map->scope.root = table_def_scope(def, map->config, map->scope.topic).root;
    field_map_read_paths(map);
    map->def = def;
    map->key = def == NULL ? NULL : field_map_find_key(map);
    map->has_hashed_key = field_map_hashes_table_key(map);
    if (def == NULL) {
        return;
    }
    def->map = map;
    map->is_spared = mem_array(def->count, sizeof(*map->is_spared));
    for (size_t i = 0; map->config->table.include != NULL && i < def->count; i++) {
        const struct column *column = &def->columns[i];
        const bool is_copy = row_is_for_copy(&map->config->table); /* takes no envelope */

        map->is_spared[i] = column->source == FROM_FIELD && !field_map_needs(map, column->name) &&
                            (is_copy || !change_is_envelope_name(column->name, column->name_size));
    }
    field_map_spare(map, map->config->table.exclude, true);
    field_map_spare(map, map->config->table.include, false);
    field_map_spare(map, map->config->table.rename, false);
    map->has_doubts |= map->may_exclude && (table_def_find(def, "before") != NULL ||
                                            table_def_find(def, "after") != NULL);
}

static bool field_map_refuse_key(const struct field_map *map, struct err *err)
{
    const struct table_def *def = map->def;
    struct buffer columns = {0};
    struct buffer advice = {0};

    for (size_t i = 0; i < map->key_fields.count; i++) {
        char *name = mapping_column(&map->scope, map->key_fields.items[i]);
        char *quoted = strbuf_quote(name, '"');

        strbuf_list(&columns, ", ", "%s", quoted);
        if (advice.size == 0 && table_def_find(def, name) == NULL) {
            strbuf_add(&advice, "add the column %s, and that key", quoted);
        }
        free(quoted);
        free(name);
    }
    if (advice.size == 0 && def->dialect->is_ledger) {
        strbuf_add(&advice, "fill a table with that primary key");
    } else if (advice.size == 0) {
        strbuf_add(&advice, "run: ALTER TABLE %s", def->postgres.primary_table);
        if (def->postgres.primary_name != NULL) {
            strbuf_add(&advice, " DROP CONSTRAINT %s,", def->postgres.primary_name);
        }
        strbuf_add(&advice, " ADD PRIMARY KEY (%s)", strbuf_text(&columns));
    }
    err_set(err, ERR_SETTINGS, 0,
            "output.table.key.fields: the table %s has no primary key or unique index (%s). Fix "
            "the setting, or %s",
            def->name, strbuf_text(&columns), strbuf_text(&advice));
    buffer_deinit(&columns);
    buffer_deinit(&advice);
    return false;
}

/* Before a table is created, and for the mark of a delete, which needs no column. */
static const char *field_map_lost_field(const struct field_map *map)
{
    const struct config *config = map->config;
    struct strlist fields = mapping_fields(&map->scope, config->table.exclude);
    const bool loses_mark = strlist_has(&fields, CHANGE_DELETED_FIELD) &&
                            !soft_delete_is_ordinary_field(&config->table);
    const char *lost = loses_mark ? CHANGE_DELETED_FIELD : NULL;

    for (size_t i = 0; i < map->key_fields.count; i++) {
        lost = strlist_has(&fields, map->key_fields.items[i]) ? map->key_fields.items[i] : lost;
    }
    for (size_t i = 0; config->table.version != NULL && i < fields.count; i++) {
        char *column = mapping_column(&map->scope, fields.items[i]);

        lost = strcmp(column, config->table.version) == 0 ? config->table.version : lost;
        free(column);
    }
    strlist_deinit(&fields);
    return lost;
}

bool field_map_check_route(const struct field_map *map, struct err *err)
{
    const char *route = map == NULL ? NULL : map->config->table.route;

    for (size_t i = 0; route != NULL && route[0] == '$' && i < map->paths.count; i++) {
        const char *path = map->paths.items[i];
        const size_t size = strlen(path);

        if ((i >= map->cut_count || strchr(path, '.') != NULL) &&
            strncasecmp(route + 2, path, size) == 0 && strchr(".", route[2 + size]) != NULL) {
            return err_set(err, ERR_SETTINGS, 0,
                           "output.table.route needs %s: take %s off output.table.%s", route, path,
                           i >= map->cut_count ? "hash" : "exclude");
        }
    }
    return true;
}

bool field_map_check_table(const struct field_map *map, struct err *err)
{
    const struct table_def *def = map == NULL ? NULL : map->def;
    const char *lost = map == NULL ? NULL : field_map_lost_field(map);

    if (map != NULL && def == NULL && map->config->table.create_tables &&
        map->config->table.key == TABLE_KEY_VALUE && map->key_fields.count == 0) {
        return err_set(err, ERR_SETTINGS, 0,
                       "output.table.key.fields names no field for the topic '%s', so the job "
                       "can't create that topic's table with a primary key. Add the fields of the "
                       "table's key to that setting, each as TABLE.FIELD",
                       map->scope.topic);
    }
    for (size_t i = 0; def != NULL && map->may_exclude && i < def->count; i++) {
        const char *name = def->columns[i].name;

        if (def->columns[i].source == FROM_VALUE && !map->is_spared[i]) {
            return err_set(err, ERR_SETTINGS, 0, EXCLUSION_WHOLE_ROWS, name, def->name);
        }
        if (map->is_spared[i] && field_map_needs(map, name)) {
            lost = name;
        }
    }
    if (lost != NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "output.table.exclude: the topic '%s' needs %s as a key, a version or the "
                       "flag for deleted rows. Take that field off the list",
                       map->scope.topic, lost);
    }
    return def == NULL || map->key_fields.count == 0 || map->key != NULL ||
           field_map_refuse_key(map, err);
}

/* ---- fields ---- */

/* To hash all bytes would cost more than table_def_column does without a mapping. */
static size_t name_bucket(const char *name, size_t size)
{
    const uint8_t *at = (const uint8_t *)name;

    return size == 0 ? 0
                     : (29 * size + (size_t)(at[0] + 3 * at[size / 2] + 7 * at[size - 1])) %
                           FIELD_MAP_BUCKETS;
}

static inline const struct mapped_field *field_map_peek(const struct field_map *map,
                                                        const char *name, size_t size)
{
    const struct mapped_field *field = map->buckets[name_bucket(name, size)];

    while (field != NULL && (field->name_size != size || memcmp(field->name, name, size) != 0)) {
        field = field->next;
    }
    return field;
}

/* Another field with the same column. Unless `object` is NULL, it is one of that object's. */
static const struct mapped_field *field_map_rival(const struct field_map *map,
                                                  const struct mapped_field *field,
                                                  yyjson_val *object)
{
    for (size_t i = 0; i < FIELD_MAP_BUCKETS; i++) {
        for (const struct mapped_field *other = map->buckets[i]; other != NULL;
             other = other->next) {
            if (other != field && !other->is_excluded &&
                dialect_is_same_name(map->dialect, other->column_name, field->column_name) &&
                (object == NULL || yyjson_obj_get(object, other->name) != NULL)) {
                return other;
            }
        }
    }
    return NULL;
}

static bool field_map_renames_to(const struct field_map *map, const struct column *column)
{
    struct strlist fields = mapping_fields(&map->scope, map->config->table.rename);
    bool is_found = false;

    for (size_t i = 0; !is_found && i < fields.count; i++) {
        is_found = strchr(fields.items[i], '.') == NULL && /* or it may be another table's */
                   !field_map_leaves_out(map, fields.items[i], column->name) &&
                   field_map_index(map, fields.items[i]) == (size_t)(column - map->def->columns);
    }
    strlist_deinit(&fields);
    return is_found;
}

static struct mapped_field *field_map_learn(struct field_map *map, const char *name, size_t size)
{
    const struct config *config = map->config;
    struct mapped_field *field = mem_zero(sizeof(*field));
    char *column;

    field->name = memcpy(mem_zero(size + 1), name, size);
    field->name_size = size;
    if (strlen(field->name) != size) { /* no column's name has a zero byte */
        field->column_name = mem_text("");
        return field;
    }
    column = field->column_name = mapping_column(&map->scope, field->name);
    column[dialect_name_size(map->dialect, column, strlen(column))] = '\0';
    field->is_in_exclude = mapping_lists(&map->scope, config->table.exclude, field->name);
    field->is_excluded = field_map_leaves_out(map, field->name, column);
    field->column = map->def == NULL ? NULL : table_def_find(map->def, column);
    if (field->is_excluded && field->column != NULL) {
        /* Only now is it known that a column such as `source` isn't meant for the envelope. */
        map->is_spared[field->column - map->def->columns] |=
            change_is_envelope_name(column, strlen(column));
        field->column = NULL;
    }
    field->misspelt = mapping_misspelt(&map->scope, field->name);
    field->shares_column = !field->is_excluded &&
                           (map->count < FIELDS_MAX || field->column != NULL) &&
                           field_map_rival(map, field, NULL) != NULL;
    field->is_in_rename = mapping_lists(&map->scope, config->table.rename, field->name);
    field->is_displaced =
        field->column != NULL && !field->is_in_rename && field_map_renames_to(map, field->column);
    map->has_excluded |= field->is_excluded;
    map->has_doubts |= field->shares_column || field->is_displaced || field->misspelt != NULL ||
                       exclusion_may_misspell(map, field->name);
    return field;
}

const struct mapped_field *field_map_find(struct field_map *map, const char *name, size_t size)
{
    const struct mapped_field *known = field_map_peek(map, name, size);
    struct mapped_field **first;
    struct mapped_field *field;

    if (known != NULL) {
        return known;
    }
    field = field_map_learn(map, name, size);
    mapped_fields_free(&map->overflow);
    first = &map->overflow;
    if (map->count < FIELDS_MAX || (field->column != NULL && !field->shares_column)) {
        first = &map->buckets[name_bucket(name, size)];
        map->count++;
    }
    field->next = *first;
    *first = field;
    return field;
}

void field_map_meet_path(struct field_map *map, const char *path)
{
    for (size_t i = 0; i < map->paths.count; i++) {
        const char *own = map->paths.items[i];

        if (strcasecmp(own, path) == 0 && !strlist_has(&map->met_paths, own)) {
            strlist_add(&map->met_paths, mem_text(own));
        }
    }
}

bool field_map_has(const struct field_map *map, const char *name)
{
    return field_map_peek(map, name, strlen(name)) != NULL || strlist_has(&map->met_paths, name);
}

bool field_map_includes_nothing(const struct field_map *map)
{
    return map != NULL && map->config->table.include != NULL && map->has_excluded &&
           !map->has_included;
}

/* ---- a record ---- */

/* Fields of different records meet in one column. That is right if the source has renamed one. */
static bool field_map_refuse_mixing(const struct field_map *map, const struct mapped_field *field,
                                    struct err *err)
{
    const struct mapped_field *rival = field_map_rival(map, field, NULL);
    struct buffer line = {0};

    if (rival != NULL && !rival->is_in_rename) {
        strbuf_list(&line, ", ", "%s:%s", rival->name, rival->column_name);
    }
    strbuf_list(&line, ", ", "%s:%s", field->name, field->column_name);
    err_set(
        err, ERR_DECISION, 0,
        "%s: the field %.100s and another field would both be written to the column %s, so their "
        "values would be mixed. Give one of the two fields another column in output.table.rename. "
        "Or, if both fields mean the same, %s",
        map->def->name, field->name, field->column_name,
        mapping_advice("rename", map->config->table.rename, ERR_TEXT_MAX / 2, "%s", line.at).text);
    buffer_deinit(&line);
    return err_about(err, map->scope.topic);
}

static bool field_map_check_names(struct field_map *map, yyjson_val *object, struct err *err)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(object);

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const struct mapped_field *field =
            field_map_find(map, change_json_name(name), yyjson_get_len(name));
        const struct mapped_field *rival =
            field->shares_column ? field_map_rival(map, field, object) : NULL;

        if (rival != NULL) {
            return err_set(
                err, ERR_DECISION, 0,
                "output.table: the fields %.100s and %.100s of the topic '%s' would both fill the "
                "column %.100s. Name one of them in output.table.rename or output.table.exclude",
                rival->name, field->name, map->scope.topic, field->column_name);
        }
        if (field->misspelt != NULL && yyjson_obj_get(object, field->misspelt) == NULL) {
            return err_set(
                err, ERR_DECISION, 0,
                "a list in the settings has %.100s, but the topic '%s' has the field %.100s. Spell "
                "the entry exactly like the field, and like the topic if the entry names the "
                "topic. The list is output.table.rename, output.table.exclude, "
                "output.table.include, output.table.hash or output.table.key.fields",
                field->misspelt, map->scope.topic, field->name);
        }
        /* With --append, kafka_raw keeps the record of a displaced field. */
        if (field->column != NULL && !field->is_in_rename &&
            (field->is_displaced ? !map->def->is_appended : field->shares_column)) {
            return field_map_refuse_mixing(map, field, err);
        }
    }
    return true;
}

/* True: the table needs this excluded field of the record's key, or would get it all the same. */
static bool field_map_takes_key_field(const struct field_map *map, const struct mapped_field *field)
{
    const struct table_settings *settings = &map->config->table;
    const struct table_def *def = map->def;

    if (def != NULL && def->parts[FROM_KEY] != NULL) {
        return field->is_in_exclude;
    }
    if (map->key_fields.count > 0) {
        return false;
    }
    if (settings->key == TABLE_KEY_KEY) {
        return field->is_in_exclude || def != NULL;
    }
    return field->is_in_exclude && settings->key == TABLE_KEY_AUTO &&
           (def == NULL || row_usual_key(def, settings) != NULL);
}

bool field_map_takes_key(const struct field_map *map)
{
    return (map->key_fields.count > 0 && map->config->table.key == TABLE_KEY_KEY) ||
           field_map_takes_key_field(map, &(struct mapped_field){.is_in_exclude = true});
}

bool field_map_check_record(struct field_map *map, const struct change *change, struct err *err)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(map->may_exclude ? change->key.json : NULL);
    const char *image;

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const struct mapped_field *field =
            field_map_find(map, change_json_name(name), yyjson_get_len(name));

        if (field->is_excluded && field_map_takes_key_field(map, field)) {
            return err_set(
                err, ERR_DECISION, 0,
                "output.table.%s leaves out the field %.100s, which is in the keys of the topic "
                "'%s'. The table stores these keys, so change that list to keep the field",
                field->is_in_exclude ? "exclude" : "include", field->name, map->scope.topic);
        }
    }
    map->has_records |= change->row.json != NULL;
    /* Without a table, nobody may have asked for the fields yet. */
    if (!map->has_doubts && map->def != NULL) {
        return true;
    }
    image = map->may_exclude && map->def != NULL ? exclusion_find_image(map->def, change) : NULL;
    return (image == NULL ||
            err_set(err, ERR_DECISION, 0, EXCLUSION_WHOLE_ROWS, image, map->def->name)) &&
           field_map_check_names(map, change->key.json, err) &&
           field_map_check_names(map, change->row.json, err) &&
           field_map_check_names(map, change->before.json, err) &&
           (!map->has_doubts || exclusion_check_spelling(map, change, err));
}

/* ---- new columns ---- */

const char *field_map_new_column(struct field_map *map, yyjson_val *name, bool is_appended)
{
    const char *text = change_json_name(name);
    enum column_source source;

    text = strlen(text) == yyjson_get_len(name) ? field_map_column_name(map, text) : "";
    source = is_appended ? column_source_of(text) : FROM_FIELD;
    return source == FROM_FIELD || source == FROM_HEADERS ? text : "";
}

bool field_map_may_add(const struct table_def *def, yyjson_val *name)
{
    const char *text = field_map_new_column(def->map, name, def->is_appended);

    return def->count + def->postgres.dropped_count < def->dialect->columns_max &&
           dialect_allows_name(def->dialect, text) && table_def_find(def, text) == NULL &&
           !(def->dialect->ignores_case && table_def_column_alike(def, text) != NULL);
}
