#include "table/row/exclusion_names.h"

#include "base/count.h"
#include "base/strbuf.h"
#include "formats/json_writer.h"

#include <strings.h>
#include <yyjson.h>

/* What follows the field's name in the path: "", or ".card". NULL = the path is another field's. */
static const char *path_behind(const char *path, const char *field)
{
    const size_t size = strlen(field);

    if (strcmp(path, field) == 0) {
        return "";
    }
    return strncasecmp(path, field, size) == 0 && path[size] == '.' ? path + size : NULL;
}

/* ---- spellings ---- */

static bool text_begins(const char *text, const char *begin)
{
    return strncmp(text, begin, strlen(begin)) == 0;
}

/* Without a comment, quotes, a list's brackets and jq's first dot. With [*] for each [] or [0], and
 * a comma for a semicolon. If it has none of these, its blanks become commas. The caller frees
 * it. */
static char *entry_respell(const char *entry)
{
    static const char *const COMMENTS[] = {"#", " --", " //", " /*"};
    const char *end = entry + strlen(entry);
    struct buffer text = {0};
    char *result;

    for (size_t i = 0; i < COUNT(COMMENTS); i++) {
        const char *comment = strstr(entry, COMMENTS[i]);

        end = comment != NULL && comment < end ? comment : end;
    }
    while (end > entry && strchr(strchr(entry + 1, '[') != NULL ? " \t;" : " \t;]", end[-1])) {
        end--;
    }
    for (const char *at = entry + strspn(entry, "[\"'`."); at < end; at++) {
        const size_t digits = strspn(at + 1, "0123456789");

        if (at[0] == '[' && at[1 + digits] == ']') {
            strbuf_add(&text, "[*]");
            at += 1 + digits;
        } else if (strchr("\"'`", *at) == NULL) {
            strbuf_add(&text, "%c", *at == ';' ? ',' : *at);
        }
    }
    result = strbuf_take(&text);
    return strcmp(result, entry) == 0 ? strbuf_replace(result, " ", ", ") : result;
}

/* Skips the members of envelopes, if they lead to the change's row; with NULL, always. */
static const char *path_skip_envelopes(const char *path, const struct change *change)
{
    const char *inside = text_begins(path, "payload.") ? path + strlen("payload.") : path;
    const bool has_image = text_begins(inside, "after.") || text_begins(inside, "before.");

    if (change != NULL &&
        (has_image != (change->event != NULL) || change->row.text.at == change->record->value.at ||
         yyjson_obj_getn(change->row.json, path, strcspn(path, ".")) != NULL)) {
        return path;
    }
    return has_image ? strchr(inside, '.') + 1 : inside;
}

static bool path_is_plain(const char *path)
{
    return path[0] != '.' && strpbrk(path, "[]#;\"'` ") == NULL &&
           path_skip_envelopes(path, NULL) == path;
}

/* True: the path names the field, or leads into it, and no entry has that path. */
static bool path_is_missed(const struct field_map *map, const char *path, const char *field)
{
    return path_behind(path, field) != NULL && !strlist_has(&map->paths, path);
}

bool exclusion_may_misspell(const struct field_map *map, const char *field)
{
    bool may = false;

    for (size_t i = 0; !may && i < map->paths.count; i++) {
        if (!path_is_plain(map->paths.items[i])) {
            char *entry = entry_respell(map->paths.items[i]);
            struct strlist meant = mapping_fields(&map->scope, entry);

            may = path_is_missed(map, meant.items[0], field) ||
                  path_is_missed(map, path_skip_envelopes(meant.items[0], NULL), field);
            strlist_deinit(&meant);
            free(entry);
        }
    }
    return may;
}

/* True: the path names a field of the row, or leads into one, and no entry excludes it. */
static bool row_exposes(struct field_map *map, yyjson_val *row, const char *path)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(row);

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        if (path_is_missed(map, path, change_json_name(name)) &&
            !field_map_excludes(map, change_json_name(name))) {
            return true;
        }
    }
    return false;
}

static bool path_check_spelling(struct field_map *map, const char *setting, const char *path,
                                const struct change *change, struct err *err)
{
    yyjson_val *row = change->row.json != NULL ? change->row.json : change->before.json;
    char *entry = entry_respell(path);
    struct strlist meant = mapping_fields(&map->scope, entry);
    const char *inside = path_skip_envelopes(meant.items[0], change);
    bool is_missed = yyjson_obj_get(row, path) == NULL && row_exposes(map, row, inside);

    for (size_t i = 1; i < meant.count; i++) {
        is_missed = is_missed && row_exposes(map, row, meant.items[i]);
    }
    if (is_missed) {
        const char *right = inside != meant.items[0] ? inside : entry;
        const bool needs_root =
            strcmp(setting, "hash") == 0 && right[0] != '$' && right[strcspn(right, ".,")] == '.';

        err_set(err, ERR_DECISION, 0,
                "output.table.%s has %.200s, which is almost the path of a field in the topic "
                "'%s', but doesn't match that field. A path starts at the top of the row, and has "
                "no array index, quotes or comment. In place of that entry, write: %s%.200s",
                setting, path, map->scope.topic, needs_root ? "$." : "", right);
    }
    strlist_deinit(&meant);
    free(entry);
    return !is_missed;
}

bool exclusion_check_spelling(struct field_map *map, const struct change *change, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < map->paths.count; i++) {
        ok = path_is_plain(map->paths.items[i]) ||
             path_check_spelling(map, i < map->cut_count ? "exclude" : "hash", map->paths.items[i],
                                 change, err);
    }
    return ok;
}

/* ---- bytes ---- */

bool exclusion_is_named(const struct field_map *map, const char *field, const char *text,
                        bool needs_quotes)
{
    bool is_named = !needs_quotes && strstr(text, "\\u") != NULL; /* may spell any name */

    for (size_t i = 0; i < map->paths.count; i++) {
        const char *rest = path_behind(map->paths.items[i], field);
        const char *name = rest != NULL && rest[0] == '.' ? strrchr(rest, '.') + 1 : "";

        for (const char *at = text; name[0] != '\0' && (at = strcasestr(at + 1, name)) != NULL;) {
            is_named |= !needs_quotes || (at[-1] == '"' && strspn(at + strlen(name), "\\\"") > 0);
        }
    }
    return is_named;
}

bool exclusion_is_hidden(const struct field_map *map, const char *field, const char *text)
{
    char *letters = strbuf_replace(strbuf_replace(mem_text(text), "\r", ""), "\n", "");
    struct buffer bytes = {0};
    const char *object = strchr(text, '{');
    bool is_hidden;

    if (json_read_base64(&bytes, letters, strlen(letters), false) && bytes.size > 0) {
        *buffer_room(&bytes, 1) = '\0';
        object = memchr(bytes.at, '{', bytes.size);
    }
    is_hidden = object != NULL && exclusion_is_named(map, field, object, true);
    buffer_deinit(&bytes);
    free(letters);
    return is_hidden;
}

static const struct field_type *type_skip_lists(const struct field_type *type)
{
    while (type != NULL && type->kind == FIELD_LIST) {
        type = field_type_item(type);
    }
    return type;
}

/* The size of the path's beginning that names a field of bytes; 0 = the path leads into none. */
static size_t path_find_bytes(const char *path, const struct field_type *type)
{
    for (const char *at = path, *dot; type != NULL && (dot = strchr(at, '.')) != NULL;
         at = dot + 1) {
        const struct field_type *inside = type->kind == FIELD_MAP ? field_type_item(type) : NULL;

        for (size_t i = 0; type->kind == FIELD_STRUCT && i < type->count; i++) {
            const char *name = type->members[i].name;

            if (name != NULL && at + strlen(name) == dot && path_behind(at, name) != NULL) {
                inside = &type->members[i];
            }
        }
        type = type_skip_lists(inside);
        if (type != NULL && type->kind == FIELD_BYTES) {
            return (size_t)(dot - path);
        }
    }
    return 0;
}

bool exclusion_check_bytes(struct field_map *map, const struct field_type *type, struct row *row)
{
    const char *list = map->config->table.exclude;
    bool ok = true;

    for (size_t i = 0; ok && i < map->paths.count; i++) {
        const char *path = map->paths.items[i];
        const int size = (int)path_find_bytes(path, type);
        char *field = size == 0 ? NULL : mem_print("%.*s", size, path);
        char *first = size == 0 ? NULL : mem_print("$.%.*s", (int)strcspn(path, "."), path);

        /* Without "$.", the first name may be that of a table. */
        ok = size == 0 || (i < map->cut_count && strstr(list, first) == NULL) ||
             strlist_has(&map->paths, field) || field_map_excludes(map, first + strlen("$.")) ||
             row_refuse_table(row,
                              "the path %s leads into bytes, which the job can't read. To "
                              "leave them out, %s",
                              path,
                              mapping_advice("exclude", list, ROW_FAULT_SIZE / 3, "%s.$.%s",
                                             map->scope.topic, field)
                                  .text);
        free(first);
        free(field);
    }
    return ok;
}

/* ---- a field that may be an excluded one ---- */

/* True: the table would get the field, and no entry says that it may. `rest`: as path_behind. */
static bool field_is_undecided(struct field_map *map, const char *field, const char *rest)
{
    char *path = mem_print("%s%s", field, rest);
    const bool is_decided = field_map_excludes(map, field) || strlist_has(&map->paths, path) ||
                            mapping_lists(&map->scope, map->config->table.rename, field);

    free(path);
    return !is_decided;
}

/* Takes `doubt`, the first sentence. */
static bool row_refuse_field(struct row *row, struct field_map *map, char *doubt, const char *field,
                             const char *rest)
{
    const struct table_settings *settings = &map->config->table;
    const char *topic = map->scope.topic;
    const struct mapping_advice rename =
        mapping_advice("rename", settings->rename, ROW_FAULT_SIZE / 5, "%s.%s:%s", topic, field,
                       field_map_column_name(map, field));
    const struct mapping_advice exclude = mapping_advice(
        "exclude", settings->exclude, ROW_FAULT_SIZE / 5, "%s.$.%s%s", topic, field, rest);

    row_refuse_table(row, "%s. If the table may have that field, %s. Otherwise %s", doubt,
                     rename.text, exclude.text);
    free(doubt);
    return false;
}

/* ---- renamed fields ---- */

/* True: the event has the source's fields in their order, and no new one. Most events end here. */
static bool event_has_known_fields(const struct change_part *image,
                                   const struct source_table *source, bool is_flat)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(image->json);
    size_t at = 0;

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        if (at < source->count && strcmp(source->fields[at].name, change_json_name(name)) == 0) {
            at++;
        } else if (!is_flat || !text_begins(change_json_name(name), "__")) {
            return false;
        }
    }
    return true;
}

/* A table's fields before and after a migration. */
struct migration {
    struct field_map *map;
    const struct source_table *old;
    const char **names; /* the event's, in their order */
    size_t count;
    bool is_flat; /* so fields that begin with __ are Debezium's own */
    bool appends; /* the source can add a column only at the end, and can't move one */
};

static void migration_read(struct migration *migration, const struct change_part *row)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(row->json);

    migration->count = row->type != NULL ? row->type->count : yyjson_obj_size(row->json);
    migration->names = mem_array(migration->count, sizeof(*migration->names));
    for (size_t i = 0; i < migration->count; i++) {
        const char *name = row->type != NULL ? row->type->members[i].name
                                             : change_json_name(yyjson_obj_iter_next(&names));

        migration->names[i] = name != NULL ? name : "";
    }
}

/* Where the old field is now; migration->count = it is gone. */
static size_t migration_place(const struct migration *migration, size_t old)
{
    size_t at = 0;

    while (at < migration->count &&
           strcmp(migration->names[at], migration->old->fields[old].name) != 0) {
        at++;
    }
    return at;
}

/* True: the old field is gone, or its name is that of a later column now. */
static bool migration_loses(const struct migration *migration, size_t old)
{
    const size_t at = migration_place(migration, old);

    if (at == migration->count || (!migration->appends && at <= old)) {
        return at == migration->count;
    }
    if (!migration->appends) { /* only a name like email_old tells */
        return strstr(migration->names[old], migration->old->fields[old].name) != NULL;
    }
    return at > old ||
           (old + 1 < migration->old->count && migration_place(migration, old + 1) < at);
}

/* True: the field is new, or its name is that of an earlier column now. */
static bool migration_gains(const struct migration *migration, size_t at)
{
    const struct source_table *old = migration->old;
    const struct source_field *field = source_table_field(old, migration->names[at]);

    for (size_t i = 0; field != NULL && migration->appends && &old->fields[i] != field; i++) {
        const size_t place = migration_place(migration, i);

        if (place > at && place < migration->count &&
            !mapping_cuts(&migration->map->scope, migration->map->config->table.exclude,
                          old->fields[i].name) &&
            !field_map_excludes(migration->map, old->fields[i].name)) {
            return true;
        }
    }
    return field == NULL;
}

/* How many paths with this end the table has lost, less those that it has gained. */
static int migration_count_lost(const struct migration *migration, const char *rest)
{
    const struct strlist *paths = &migration->map->paths;
    int count = 0;

    for (size_t p = 0; p < paths->count; p++) {
        for (size_t i = 0; i < migration->old->count; i++) {
            const char *own = path_behind(paths->items[p], migration->old->fields[i].name);

            count += own != NULL && strcmp(own, rest) == 0 && migration_loses(migration, i);
        }
        for (size_t i = 0; i < migration->count; i++) {
            const char *own = path_behind(paths->items[p], migration->names[i]);

            count -= own != NULL && (own[0] == '\0' || strcmp(own, rest) == 0) &&
                     migration_gains(migration, i);
        }
    }
    return count;
}

/* True: the field at `at` may be the lost one, and no entry says what becomes of it. */
static bool migration_doubts(const struct migration *migration, size_t at, const char *rest)
{
    return at < migration->count && migration_gains(migration, at) &&
           !(migration->is_flat && text_begins(migration->names[at], "__")) &&
           field_is_undecided(migration->map, migration->names[at], rest);
}

/* A renamed column keeps its place behind the last column that stays. It moves up only by columns
 * that are dropped between the two. Returns the first doubtful field; migration->count = none. */
static size_t migration_find_by_place(const struct migration *migration, size_t lost,
                                      const char *rest)
{
    size_t before = 0; /* lost fields directly before this one */
    size_t first;

    while (before < lost && migration_loses(migration, lost - before - 1)) {
        before++;
    }
    first = before < lost ? migration_place(migration, lost - before - 1) + 1 : 0;
    for (size_t at = first + before + 1; at-- > first;) {
        if (migration_doubts(migration, at, rest)) {
            return at;
        }
        if (lost + 1 < migration->old->count && migration_place(migration, lost + 1) == at + 1 &&
            at + 1 < migration->count) {
            break; /* none is dropped, so only this one can be it */
        }
    }
    return migration->count;
}

/* The field that has changed places with the old one, among those that stay. NULL: there is none,
 * or an entry decides on it. */
static const char *migration_find_swapped(const struct migration *migration, size_t old,
                                          const char *rest)
{
    const struct source_table *source = migration->old;
    size_t *order = mem_array(migration->count, sizeof(*order)); /* old indexes, in the new order */
    const char *other = NULL;
    size_t count = 0;
    size_t was = 0; /* the old field's index in `order`, if nothing had moved */

    for (size_t at = 0; at < migration->count; at++) {
        const struct source_field *field = source_table_field(source, migration->names[at]);

        if (field != NULL) {
            order[count] = (size_t)(field - source->fields);
            was += order[count++] < old;
        }
    }
    if (was < count && order[was] != old) {
        size_t its = 0; /* the same for the field that is there now */

        for (size_t i = 0; i < count; i++) {
            its += order[i] < order[was];
        }
        const size_t at = migration_place(migration, order[was]);
        const char *before = at > 0 ? migration->names[at - 1] : NULL;
        /* A new field in the old one's place, which migration_loses takes for its new name. */
        const bool is_renamed = before != NULL && source_table_field(source, before) == NULL &&
                                migration_loses(migration, old);

        other = order[its] == old && !is_renamed ? migration->names[at] : NULL;
    }
    free(order);
    return other != NULL && field_is_undecided(migration->map, other, rest) ? other : NULL;
}

static bool migration_check_path(const struct migration *migration, const char *path,
                                 struct row *row)
{
    const char *rest = NULL;
    size_t at = migration->count;

    for (size_t i = 0; rest == NULL && i < migration->old->count; i++) {
        const char *name = migration->old->fields[i].name;
        const char *other;

        rest = path_behind(path, name);
        if (rest != NULL && (other = migration_find_swapped(migration, i, rest)) != NULL) {
            return row_refuse_field(
                row, migration->map,
                mem_print("in the topic '%s', the excluded field %s has changed places with %s, "
                          "so the source may have swapped their names",
                          migration->map->scope.topic, name, other),
                other, rest);
        }
        rest = rest != NULL && migration_loses(migration, i) ? rest : NULL;
        at = rest != NULL ? migration_find_by_place(migration, i, rest) : at;
    }
    if (rest != NULL && at == migration->count && migration_count_lost(migration, rest) > 0) {
        for (at = 0; at < migration->count && !migration_doubts(migration, at, rest);) {
            at++;
        }
    }
    return at == migration->count ||
           row_refuse_field(row, migration->map,
                            mem_print("the topic '%s' has lost the excluded field %s, and gained "
                                      "%s, so the source may have renamed it",
                                      migration->map->scope.topic, path, migration->names[at]),
                            migration->names[at], rest);
}

bool exclusion_check_renames(struct field_map *map, const struct change *change,
                             const struct source_table *source, struct row *row)
{
    struct migration migration = {.map = map, .old = source, .is_flat = change->event == NULL};
    const struct change_part *image = map->paths.count > 0 ? change_full_image(change) : NULL;
    const struct change_source *origin;
    bool ok = true;

    if (image == NULL || source->count == 0 ||
        event_has_known_fields(image, source, migration.is_flat)) {
        return true;
    }
    origin = change_source(change);
    if ((origin->position.at.time_ms > 0 && origin->position.at.time_ms < source->since.time_ms) ||
        (origin->table != NULL && source_names_differ(origin->table, source->table))) {
        return true; /* the event is late, or of another table */
    }
    migration.appends = strcmp(source->connector, "postgresql") == 0;
    migration_read(&migration, image);
    for (size_t i = 0; ok && i < map->paths.count; i++) {
        ok = migration_check_path(&migration, map->paths.items[i], row);
    }
    free(migration.names);
    return ok;
}

/* ---- other tables ---- */

bool exclusion_check_relative(struct field_map *map, const struct source_table *source,
                              const char *other, const char *relation, struct row *row)
{
    const struct mapping_scope scope = {
        .config = map->config, .topic = other, .route = map->scope.route};
    struct strlist paths = mapping_paths(&scope, map->config->table.exclude);
    bool ok = true;

    for (size_t p = 0; p < paths.count; p++) {
        for (size_t i = 0; ok && i < source->count; i++) {
            const char *path = paths.items[p];
            const char *name = source->fields[i].name;
            const char *rest = path_behind(path, name);

            ok = rest == NULL || strlist_has(&map->paths, path) ||
                 !field_is_undecided(map, name, rest) ||
                 row_refuse_field(
                     row, map,
                     mem_print("the source's table of '%s' %s '%s', whose field %s is excluded. An "
                               "entry that names no table applies to all tables",
                               map->scope.topic, relation, other, path),
                     name, rest);
        }
    }
    strlist_deinit(&paths);
    return ok;
}
