#include "table/row/cutting.h"

#include "base/hmac.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "table/row/exclusion_names.h"

#include <ctype.h>
#include <strings.h>
#include <yyjson.h>

enum { DEPTH_MAX = 256 }; /* what lies deeper counts as unreadable */

enum place { AT_ENVELOPE, AT_EVENT, AT_ROW, IN_ROW };

static void cutting_put(struct cutting *cutting, yyjson_val *value, enum place place);

static void cutting_deinit(struct cutting *cutting)
{
    buffer_deinit(&cutting->out);
    buffer_deinit(&cutting->path);
}

/* ---- paths ---- */

bool text_may_have_fields(const char *text)
{
    yyjson_doc *doc;
    bool may;

    if (isalnum((unsigned char)text[0])) {
        return false; /* as most texts */
    }
    while (text[0] != '\0' && !isgraph((unsigned char)text[0])) {
        text++; /* any space of Unicode, or a byte order mark */
    }
    if (text[0] != '"') {
        return text[0] == '{' || (text[0] == '[' && strpbrk(text + 1, "{[") != NULL);
    }
    doc = change_json_read((struct bytes){.at = text, .size = (int64_t)strlen(text)});
    if (doc != NULL) {
        may = text_may_have_fields(yyjson_get_str(yyjson_doc_get_root(doc)));
    } else {
        text += strspn(text, "\"\\[ ");
        may = text[0] == '{' && text[1 + strspn(text + 1, " ")] == '\\';
    }
    yyjson_doc_free(doc);
    return may;
}

bool value_may_have_fields(yyjson_val *value)
{
    return yyjson_is_ctn(value) ||
           (yyjson_is_str(value) && text_may_have_fields(unsafe_yyjson_get_str(value)));
}

/* True: an excluded path begins with these names, and `next` follows: a dot, or its end. */
static bool paths_begin(const struct field_map *map, const char *names, size_t size, char next)
{
    for (size_t i = 0; i < map->paths.count; i++) {
        const char *path = map->paths.items[i];

        if (strncasecmp(path, names, size) == 0 && strlen(path) >= size && path[size] == next) {
            return true;
        }
    }
    return false;
}

bool cutting_enters(const struct field_map *map, yyjson_val *row)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(map->path_initials != 0 ? row : NULL);

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const char *text = change_json_name(name);
        yyjson_val *value = yyjson_obj_iter_get_val(name);

        /* The path ".a" leads into the field with the empty name. */
        if ((text[0] == '\0' || (map->path_initials & field_map_initial(text)) != 0) &&
            (yyjson_is_ctn(value) || yyjson_is_str(value)) &&
            paths_begin(map, text, yyjson_get_len(name), '.')) {
            return true;
        }
    }
    return false;
}

/* True: the walk cuts or hashes the value at this path. */
static bool cutting_has_path(const struct cutting *cutting, const char *path)
{
    const struct field_map *map = cutting->map;
    const size_t until = cutting->hashed == CUTTING_KEEPS ? map->cut_count : map->paths.count;

    for (size_t i = cutting->hashed == CUTTING_HASHES ? map->cut_count : 0; i < until; i++) {
        if (strcasecmp(map->paths.items[i], path) == 0) {
            return true;
        }
    }
    return false;
}

/* True: the member at the walk's path is excluded. A bad record may have its row in a place that
 * the job doesn't know, as in another tool's envelope. So there each end of the path counts. */
static bool cutting_excludes(struct cutting *cutting, enum place place)
{
    const char *path = cutting->path.at;

    if ((place == IN_ROW || cutting->hashed == CUTTING_HASHES) && cutting_has_path(cutting, path)) {
        field_map_meet_path(cutting->map, path);
        return true;
    }
    if (place == AT_ROW && cutting->is_withholding && field_map_excludes(cutting->map, path)) {
        return true;
    }
    for (const char *at = path; cutting->is_withholding && *at != '\0'; at++) {
        if ((at == path || at[-1] == '.') && cutting_has_path(cutting, at)) {
            cutting->has_cut_more = true;
            return true;
        }
    }
    return false;
}

/* ---- the walk ---- */

struct bytes cutting_plain_key(const struct change_part *key, struct records *records)
{
    struct bytes text = key->text;
    yyjson_doc *doc;

    if (key->json != NULL) {
        return yyjson_is_raw(key->json) ? change_json_text(key->json) : (struct bytes){.size = -1};
    }
    doc = text.size > 0 && text.at[0] == '"' && !key->is_string ? change_json_read(text) : NULL;
    if (doc != NULL) {
        text = records_copy(records, change_json_text(yyjson_doc_get_root(doc)));
    }
    yyjson_doc_free(doc);
    return text;
}

/* Skips a byte order mark, as change_read does. Each text that gives a row must be readable. */
static yyjson_doc *cutting_read(const char *text, size_t size)
{
    const size_t mark = text_mark(text, size);

    return change_json_read((struct bytes){.at = text + mark, .size = (int64_t)(size - mark)});
}

static void cutting_put_comma(struct cutting *cutting)
{
    const char last = cutting->out.at[cutting->out.size - 1];

    buffer_put(&cutting->out, ",", last == '{' || last == '[' ? 0 : 1);
}

static void cutting_put_name(struct cutting *cutting, yyjson_val *name)
{
    cutting_put_comma(cutting);
    change_json_put(name, &cutting->out);
    buffer_put(&cutting->out, ":", 1);
}

/* Each item of an array gets a hash of its own. Null stays, and so does Debezium's placeholder for
 * a large value, in the form that a text has. */
static void cutting_put_hash(struct cutting *cutting, yyjson_val *value)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(value);
    size_t size = yyjson_get_len(value);
    char *json = yyjson_is_str(value) ? NULL : change_json_write(value, &size);
    const struct bytes text = {json != NULL ? json : yyjson_get_str(value), (int64_t)size};

    if (yyjson_is_null(value)) {
        change_json_put(value, &cutting->out);
    } else if (size >= strlen(CELL_PLACEHOLDER) && cell_is_placeholder(text)) {
        strbuf_add(&cutting->out, "%s",
                   yyjson_is_arr(value) ? "[\"" CELL_PLACEHOLDER "\"]"
                                        : "\"" CELL_PLACEHOLDER "\"");
    } else if (yyjson_is_arr(value) && cutting->depth < DEPTH_MAX) {
        cutting->depth++;
        buffer_put(&cutting->out, "[", 1);
        for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
            cutting_put_comma(cutting);
            cutting_put_hash(cutting, item);
        }
        buffer_put(&cutting->out, "]", 1);
        cutting->depth--;
    } else {
        strbuf_add(&cutting->out, "\"%s\"",
                   hmac_of(cutting->map->config->table.hash_secret, text.at, size).hex);
    }
    free(json);
}

static void cutting_put_field(struct cutting *cutting, yyjson_val *name, enum place place)
{
    yyjson_val *value = yyjson_obj_iter_get_val(name);
    const size_t size = cutting->path.size;

    strbuf_add(&cutting->path, "%s%s", place == IN_ROW ? "." : "", change_json_name(name));
    if (cutting_excludes(cutting, place)) {
        const struct bytes text = change_json_text(value);

        cutting->cuts++;
        cutting->has_cut_key |= text.at != NULL && bytes_are_equal(&text, &cutting->key);
        if (cutting->hashed == CUTTING_HASHES) {
            cutting_put_name(cutting, name);
            cutting_put_hash(cutting, value);
        }
    } else {
        cutting_put_name(cutting, name);
        cutting_put(cutting, value, IN_ROW);
    }
    cutting->path.size = size;
    cutting->path.at[size] = '\0';
}

/* True: a part of an excluded path has this name. */
static bool paths_have_name(const struct field_map *map, const char *name)
{
    const size_t size = strlen(name);

    for (size_t i = 0; size > 0 && i < map->paths.count; i++) {
        const char *path = map->paths.items[i];

        for (const char *at = path; (at = strcasestr(at, name)) != NULL; at++) {
            if ((at == path || at[-1] == '.') && (at[size] == '\0' || at[size] == '.')) {
                return true;
            }
        }
    }
    return false;
}

/* Connect's schema, without the defaults of excluded fields: some rows have these values. */
static void cutting_put_schema(struct cutting *cutting, yyjson_val *schema)
{
    const char *field = yyjson_get_str(yyjson_obj_get(schema, "field"));
    yyjson_obj_iter names = yyjson_obj_iter_with(schema);
    yyjson_arr_iter items = yyjson_arr_iter_with(schema);

    if (!yyjson_is_ctn(schema) || cutting->depth >= DEPTH_MAX) {
        change_json_put(schema, &cutting->out);
        return;
    }
    cutting->depth++;
    buffer_put(&cutting->out, yyjson_is_obj(schema) ? "{" : "[", 1);
    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        cutting_put_comma(cutting);
        cutting_put_schema(cutting, item);
    }
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        if (field != NULL && yyjson_equals_str(name, "default") &&
            (paths_have_name(cutting->map, field) ||
             mapping_excludes(&cutting->map->scope, field))) {
            cutting->cuts++;
        } else {
            cutting_put_name(cutting, name);
            cutting_put_schema(cutting, yyjson_obj_iter_get_val(name));
        }
    }
    buffer_put(&cutting->out, yyjson_is_obj(schema) ? "}" : "]", 1);
    cutting->depth--;
}

/* Debezium's include.query sends the statement that has made the change, with its values. */
static void cutting_put_source(struct cutting *cutting, yyjson_val *source)
{
    yyjson_val *query = yyjson_obj_get(source, "query");

    if (yyjson_is_str(query)) {
        yyjson_set_null(query);
        cutting->cuts++;
        cutting->has_cut_more = true;
    }
    change_json_put(source, &cutting->out);
}

static void cutting_put_object(struct cutting *cutting, yyjson_val *object, enum place place)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(object);

    buffer_put(&cutting->out, "{", 1);
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        yyjson_val *value = yyjson_obj_iter_get_val(name);

        if (place == AT_ROW || place == IN_ROW) {
            cutting_put_field(cutting, name, place);
            continue;
        }
        cutting_put_name(cutting, name);
        if (place == AT_ENVELOPE && yyjson_equals_str(name, "payload")) {
            cutting_put(cutting, value, cutting->is_event ? AT_EVENT : AT_ROW);
        } else if (yyjson_equals_str(name, "before") || yyjson_equals_str(name, "after") ||
                   yyjson_equals_str(name, "payload")) {
            cutting_put(cutting, value, AT_ROW);
        } else if (cutting->is_withholding && yyjson_equals_str(name, "schema")) {
            cutting_put_schema(cutting, value);
        } else if (cutting->is_withholding && yyjson_equals_str(name, "source")) {
            cutting_put_source(cutting, value);
        } else {
            change_json_put(value, &cutting->out);
        }
    }
    buffer_put(&cutting->out, "}", 1);
}

/* Connect writes a map whose keys may be other than strings as pairs: [KEY, VALUE] in JSON, and
 * {"key": KEY, "value": VALUE} in Avro. Returns the pair without what a path through KEY excludes,
 * for the caller to free; NULL = no path leads through it. *is_excluded_out: KEY itself is. */
static yyjson_doc *cutting_enter_pair(struct cutting *cutting, yyjson_val *item,
                                      bool *is_excluded_out)
{
    const bool is_array = yyjson_is_arr(item);
    yyjson_val *key = is_array ? yyjson_arr_get(item, 0) : yyjson_obj_get(item, "key");
    yyjson_val *value = is_array ? yyjson_arr_get(item, 1) : yyjson_obj_get(item, "value");
    const struct bytes name = change_json_text(key);
    const size_t size = cutting->path.size;
    const size_t begin = cutting->out.size;
    yyjson_doc *rest = NULL;
    bool is_named;

    *is_excluded_out = false;
    if (name.at == NULL || value == NULL || yyjson_get_len(item) != 2) {
        return NULL;
    }
    strbuf_add(&cutting->path, ".%.*s", (int)name.size, name.at);
    is_named = cutting_excludes(cutting, IN_ROW);
    cutting->cuts += is_named;
    *is_excluded_out = is_named && cutting->hashed != CUTTING_HASHES;
    if (is_named ? !*is_excluded_out
                 : paths_begin(cutting->map, cutting->path.at, cutting->path.size, '.')) {
        strbuf_add(&cutting->out, "%s", is_array ? "[" : "{\"key\":");
        change_json_put(key, &cutting->out);
        strbuf_add(&cutting->out, "%s", is_array ? "," : ",\"value\":");
        if (is_named) {
            cutting_put_hash(cutting, value);
        } else {
            cutting_put(cutting, value, IN_ROW);
        }
        strbuf_add(&cutting->out, "%s", is_array ? "]" : "}");
        rest = cutting_read(cutting->out.at + begin, cutting->out.size - begin);
        cutting->is_unreadable |= rest == NULL;
        cutting->out.size = begin;
    }
    cutting->path.size = size;
    cutting->path.at[size] = '\0';
    return rest;
}

static void cutting_put_array(struct cutting *cutting, yyjson_val *array)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(array);

    buffer_put(&cutting->out, "[", 1);
    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        bool is_excluded;
        yyjson_doc *pair = cutting_enter_pair(cutting, item, &is_excluded);

        if (!is_excluded) {
            cutting_put_comma(cutting);
            cutting_put(cutting, pair != NULL ? yyjson_doc_get_root(pair) : item, IN_ROW);
        }
        yyjson_doc_free(pair);
    }
    buffer_put(&cutting->out, "]", 1);
}

/* A string that looks like JSON, as Debezium sends a jsonb. False: it isn't JSON. */
static bool cutting_put_string(struct cutting *cutting, yyjson_val *string, enum place place)
{
    yyjson_doc *doc = cutting_read(yyjson_get_str(string), yyjson_get_len(string));
    const size_t begin = cutting->out.size;
    const size_t cuts = cutting->cuts;
    const bool is_json = doc != NULL;
    yyjson_val rest = *string;

    /* The parser ends at a zero byte, and hasn't seen what follows it. */
    cutting->is_unreadable |= strlen(yyjson_get_str(string)) < yyjson_get_len(string);
    if (is_json) {
        cutting_put(cutting, yyjson_doc_get_root(doc), place);
    }
    if (cutting->cuts > cuts) {
        rest = (yyjson_val){0};
        yyjson_set_strn(&rest, cutting->out.at + begin, cutting->out.size - begin);
    }
    cutting->out.size = begin;
    change_json_put(&rest, &cutting->out);
    yyjson_doc_free(doc);
    return is_json;
}

static void cutting_put(struct cutting *cutting, yyjson_val *value, enum place place)
{
    const bool is_on_path = place != IN_ROW || (cutting->is_key && cutting->path.size == 0) ||
                            paths_begin(cutting->map, cutting->path.at, cutting->path.size, '.');

    cutting->is_unreadable |= ++cutting->depth > DEPTH_MAX;
    if (cutting->depth > DEPTH_MAX || !(is_on_path || cutting->is_withholding)) {
        change_json_put(value, &cutting->out);
    } else if (yyjson_is_obj(value)) {
        cutting_put_object(cutting, value, place);
    } else if (yyjson_is_arr(value) && place == IN_ROW) {
        cutting_put_array(cutting, value);
    } else if (yyjson_is_str(value) && value_may_have_fields(value)) {
        const bool is_json = cutting_put_string(cutting, value, place);

        cutting->is_unreadable |=
            !is_json && is_on_path &&
            (place != IN_ROW || cutting->path.size == 0 ||
             exclusion_is_named(cutting->map, cutting->path.at, yyjson_get_str(value), false));
    } else if (yyjson_is_str(value) && place == IN_ROW) {
        cutting->is_unreadable |= is_on_path && exclusion_is_hidden(cutting->map, cutting->path.at,
                                                                    yyjson_get_str(value));
        change_json_put(value, &cutting->out);
    } else {
        cutting->is_unreadable |=
            place != IN_ROW && !yyjson_is_null(value) && (!cutting->is_key || yyjson_is_arr(value));
        change_json_put(value, &cutting->out);
    }
    cutting->depth--;
}

struct bytes cutting_run(struct cutting *cutting, struct bytes text, const struct change_part *part,
                         struct records *records)
{
    yyjson_doc *doc = cutting_read(text.at, (size_t)text.size);
    yyjson_val *root = yyjson_doc_get_root(doc);
    enum place place = part->text.at == text.at ? AT_ROW : AT_ENVELOPE;

    if (cutting->is_event && yyjson_obj_get(root, "op") != NULL) {
        place = AT_EVENT;
    }
    cutting->is_unreadable = doc == NULL;
    if (doc != NULL) {
        cutting_put(cutting, root, place);
        /* The parser ends at a zero byte, and hasn't seen what follows it. */
        if (cutting->cuts > 0 || (cutting->is_withholding && strlen(text.at) < (size_t)text.size)) {
            text = records_copy(
                records, (struct bytes){.at = cutting->out.at, .size = (int64_t)cutting->out.size});
        }
    }
    yyjson_doc_free(doc);
    cutting_deinit(cutting);
    return text;
}

struct cutting cutting_try(struct field_map *map, yyjson_val *row)
{
    struct cutting cutting = {.map = map, .key.size = -1};

    if (cutting_enters(map, row)) {
        cutting_put(&cutting, row, AT_ROW);
        cutting_deinit(&cutting);
    }
    return cutting;
}

struct cutting cutting_try_key(struct field_map *map, const struct change_part *key)
{
    struct cutting cutting = {.map = map,
                              .hashed = CUTTING_DROPS,
                              .is_withholding = true,
                              .is_key = true,
                              .key.size = -1};
    yyjson_doc *doc;

    if (yyjson_is_obj(key->json)) {
        return (struct cutting){.cuts = cutting_try(map, key->json).cuts};
    }
    if (key->text.size <= 0 || !text_may_have_fields(key->text.at)) {
        return cutting;
    }
    doc = cutting_read(key->text.at, (size_t)key->text.size);
    if (doc != NULL) {
        strbuf_add(&cutting.path, "%s", "");
        cutting_put(&cutting, yyjson_doc_get_root(doc), IN_ROW);
    }
    cutting.is_unreadable |= doc == NULL || strlen(key->text.at) < (size_t)key->text.size;
    /* A text such as {1} or "{name}" names no field. */
    cutting.is_unreadable &= memmem(key->text.at, (size_t)key->text.size, "\":", 2) != NULL;
    yyjson_doc_free(doc);
    cutting_deinit(&cutting);
    return cutting;
}
