/* A path is read only as far as it leads somewhere. So a later mistake gives NULL, and no error. */
#include "sql/json_path.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "table/change/change.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

yyjson_doc *json_path_unescape(const char *string, size_t size)
{
    char *quoted = mem_print("\"%.*s\"", (int)size, string);
    yyjson_doc *doc = change_json_read((struct bytes){.at = quoted, .size = (int64_t)size + 2});

    free(quoted);
    return doc;
}

/* The first one of that name counts. */
static void find_member(const struct json_reader *reader, struct json_path *path, const char *name,
                        size_t size)
{
    yyjson_obj_iter keys = yyjson_obj_iter_with(path->value);

    path->value = NULL;
    for (yyjson_val *key; path->value == NULL && (key = yyjson_obj_iter_next(&keys)) != NULL;) {
        const bool has_escapes = yyjson_get_subtype(key) != YYJSON_SUBTYPE_NOESC;
        yyjson_doc *plain = NULL;

        if (has_escapes && reader->is_verbatim) {
            plain = json_path_unescape(yyjson_get_str(key), yyjson_get_len(key));
        }
        if (yyjson_equals_strn(plain != NULL ? yyjson_doc_get_root(plain) : key, name, size)) {
            path->escaped_name = has_escapes ? key : path->escaped_name;
            path->value = yyjson_obj_iter_get_val(key);
        }
        yyjson_doc_free(plain);
    }
}

/* Each step returns the rest of the path. These two end it. */
static const char *step_to_nothing(struct json_path *path)
{
    path->value = NULL;
    return "";
}

static const char *step_to_mistake(struct json_path *path, const char *at)
{
    path->mistake = at;
    return step_to_nothing(path);
}

/* `at` is after the dot. The name is as JSON would have it: a backslash begins an escape. */
static const char *step_to_name(const struct json_reader *reader, struct json_path *path,
                                const char *at)
{
    const bool is_quoted = *at == '"';
    const char *name = at + is_quoted;
    size_t size = is_quoted ? 0 : strcspn(name, ".[");

    while (is_quoted && name[size] != '"' && name[size] != '\0') {
        size += name[size] == '\\' && name[size + 1] != '\0' ? 2 : 1;
    }
    if (!yyjson_is_obj(path->value)) {
        return step_to_nothing(path);
    }
    if (is_quoted ? name[size] != '"' : size == 0) {
        return step_to_mistake(path, at);
    }
    if (memchr(name, '\\', size) == NULL) {
        find_member(reader, path, name, size);
    } else {
        yyjson_doc *doc = json_path_unescape(name, size);
        yyjson_val *plain = yyjson_doc_get_root(doc);

        if (plain == NULL) {
            return step_to_nothing(path);
        }
        find_member(reader, path, yyjson_get_str(plain), yyjson_get_len(plain));
        yyjson_doc_free(doc);
    }
    return name + size + is_quoted;
}

static const char *step_to_item(struct json_path *path, const char *at)
{
    const char *end = at + 1;
    size_t index = yyjson_arr_size(path->value);
    char *after;

    if (*end == '#') {
        size_t back = 0;

        if (*++end == '-' && isdigit((unsigned char)end[1])) {
            back = strtoul(end + 1, &after, 10);
            end = after;
        }
        if (!yyjson_is_arr(path->value) || back > index) {
            return step_to_nothing(path);
        }
        index -= back;
    } else if (isdigit((unsigned char)*end)) {
        index = strtoul(end, &after, 10);
        end = after;
    }
    if (end == at + 1 || *end != ']') {
        return step_to_mistake(path, at);
    }
    path->value = yyjson_arr_get(path->value, index);
    return end + 1;
}

static const char *path_step(const struct json_reader *reader, struct json_path *path,
                             const char *at)
{
    if (*at == '.') {
        return step_to_name(reader, path, at + 1);
    }
    return *at == '[' ? step_to_item(path, at) : step_to_mistake(path, at);
}

struct json_path json_path_follow(const struct json_reader *reader, const char *path,
                                  bool may_be_short)
{
    struct json_path found = {.value = reader->root};

    if (*path == '$') {
        path++;
    } else if (!may_be_short) {
        path = step_to_mistake(&found, path);
    } else if (*path != '[') {
        path = step_to_name(reader, &found, path);
    }
    while (found.value != NULL && *path != '\0') {
        path = path_step(reader, &found, path);
    }
    return found;
}

char *json_path_respell(const struct json_reader *reader, const char *path)
{
    struct json_path found = {.value = reader->root};
    struct buffer text = {0};

    for (const char *at = *path == '$' ? path + 1 : ""; found.value != NULL && *at != '\0';) {
        const char *step = at;
        const char *name;

        found.escaped_name = NULL;
        at = path_step(reader, &found, at);
        name = yyjson_get_str(found.escaped_name);
        if (name != NULL && strchr(name, '"') == NULL) { /* SQLite would end the name there */
            strbuf_add(&text, "%.*s.\"%s\"", (int)(step - path), path, name);
            path = at;
        }
    }
    strbuf_add(&text, "%s", path);
    return strbuf_take(&text);
}
