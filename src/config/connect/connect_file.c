/* A text that begins as JSON does is read by yyjson. Any other follows java.util.Properties. */
#include "config/connect/connect_file.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "base/text.h"

#include <fnmatch.h>
#include <string.h>
#include <yyjson.h>

enum { SETTINGS_MAX = 1000 };

static const char BLANKS[] = " \t\f";

struct parser {
    struct connect_file *file;
    const char *path;
    const char *text;
    char *json; /* a copy of the text, in which yyjson leaves each name at its place */
    size_t settings_read;
    struct err *err;
};

static int parser_line(const struct parser *parser, const char *place)
{
    int line = 1;

    for (const char *at = parser->text; at < place; at++) {
        line += *at == '\n' || (*at == '\r' && at[1] != '\n');
    }
    return line;
}

static bool parser_refuse(const struct parser *parser, const char *place, const char *reason)
{
    return err_set(parser->err, ERR_SETTINGS, 0, "%s:%d: %s", parser->path,
                   parser_line(parser, place), reason);
}

static bool parser_add(struct parser *parser, const char *place, const char *name,
                       const char *value)
{
    struct connect_file *file = parser->file;
    struct connect_setting *setting = connect_file_find(file, name);

    if (++parser->settings_read > SETTINGS_MAX) {
        return parser_refuse(parser, place, "there are more than 1000 settings");
    }
    if (setting == NULL) {
        file->settings = mem_grow(file->settings, file->count + 1, sizeof(*file->settings));
        setting = &file->settings[file->count++];
        *setting = (struct connect_setting){.name = mem_text(name)};
    }
    free(setting->value);
    setting->value = text_trimmed(value);
    setting->line = parser_line(parser, place);
    return true;
}

/* ---- JSON ---- */

static bool member_append(struct buffer *list, yyjson_val *item)
{
    if (yyjson_is_bool(item)) {
        strbuf_list(list, ",", "%s", yyjson_get_bool(item) ? "true" : "false");
    } else if (yyjson_is_raw(item)) {
        strbuf_list(list, ",", "%.*s", (int)yyjson_get_len(item), unsafe_yyjson_get_raw(item));
    } else if (yyjson_is_str(item)) {
        strbuf_list(list, ",", "%s", unsafe_yyjson_get_str(item));
        return strlen(unsafe_yyjson_get_str(item)) == yyjson_get_len(item);
    }
    return !yyjson_is_ctn(item);
}

static bool parser_read_members(struct parser *parser, yyjson_val *object)
{
    static const char WRAPPER[] = "@(config|tasks|type|initial_state)";
    const bool is_wrapper = yyjson_is_obj(yyjson_obj_get(object, "config"));
    yyjson_obj_iter members = yyjson_obj_iter_with(object);
    bool ok = true;

    for (yyjson_val *key; ok && (key = yyjson_obj_iter_next(&members)) != NULL;) {
        const char *name = unsafe_yyjson_get_str(key);
        const char *place = parser->text + (name - parser->json);
        yyjson_val *value = yyjson_obj_iter_get_val(key);
        yyjson_arr_iter items = yyjson_arr_iter_with(value);
        struct buffer list = {0};

        if (is_wrapper && fnmatch(WRAPPER, name, FNM_EXTMATCH) == 0) {
            continue;
        }
        ok = yyjson_is_arr(value) || member_append(&list, value);
        for (yyjson_val *item; ok && (item = yyjson_arr_iter_next(&items)) != NULL;) {
            ok = member_append(&list, item);
        }
        ok = ok ? parser_add(parser, place, name, strbuf_text(&list))
                : parser_refuse(parser, place,
                                "a setting's value is a text, a number, true or false. Save one "
                                "connector, as GET /connectors/NAME gives it");
        free(list.at);
    }
    return ok;
}

static bool parser_read_json(struct parser *parser)
{
    const yyjson_read_flag flags = YYJSON_READ_INSITU | YYJSON_READ_NUMBER_AS_RAW |
                                   YYJSON_READ_ALLOW_COMMENTS | YYJSON_READ_ALLOW_TRAILING_COMMAS;
    const size_t size = strlen(parser->text);
    yyjson_read_err fault;
    bool ok;

    parser->json = memcpy(mem_zero(size + YYJSON_PADDING_SIZE), parser->text, size + 1);

    yyjson_doc *doc = yyjson_read_opts(parser->json, size, flags, NULL, &fault);
    yyjson_val *root = yyjson_doc_get_root(doc);

    if (doc == NULL) {
        ok = err_set(parser->err, ERR_SETTINGS, 0, "%s:%d: invalid JSON at byte %zu: %s",
                     parser->path,
                     parser_line(parser, parser->text + (fault.pos < size ? fault.pos : size)),
                     fault.pos + 1, fault.msg);
    } else if (!yyjson_is_obj(root)) {
        ok = parser_refuse(parser, parser->text, "the JSON must be one connector's object");
    } else {
        ok = parser_read_members(parser, root) &&
             parser_read_members(parser, yyjson_obj_get(root, "config"));
    }
    yyjson_doc_free(doc);
    free(parser->json);
    return ok;
}

/* ---- properties ---- */

/* Appends a run of \uXXXX, which means the same in JSON, and moves past it. */
static bool property_read_unicode(const char **at, struct buffer *word)
{
    const char *begin = *at;

    while (strncmp(*at, "\\u", 2) == 0) {
        *at += strnlen(*at, strlen("\\uXXXX"));
    }

    char *json = mem_print("\"%.*s\"", (int)(*at - begin), begin);
    yyjson_doc *doc = yyjson_read(json, strlen(json), 0);
    struct buffer letters = {0};
    bool ok = doc != NULL && member_append(&letters, yyjson_doc_get_root(doc));

    strbuf_add(word, "%s", strbuf_text(&letters));
    free(letters.at);
    yyjson_doc_free(doc);
    free(json);
    return ok;
}

/* Reads up to one of `ends` that has no backslash before it. False: a \u is malformed. */
static bool property_read_word(const char **at, const char *ends, struct buffer *word)
{
    static const char ESCAPES[] = "tnrf";

    while (strchr(ends, **at) == NULL) {
        const char next = (*at)[1];

        if (**at != '\\') {
            strbuf_add(word, "%c", *(*at)++);
        } else if (next == '\0') {
            *at += 1;
        } else if (next == '\r' || next == '\n') {
            *at += next == '\r' && (*at)[2] == '\n' ? 3 : 2;
            *at += strspn(*at, BLANKS);
        } else if (next != 'u') {
            const char *escape = strchr(ESCAPES, next);

            strbuf_add(word, "%c", escape != NULL ? "\t\n\r\f"[escape - ESCAPES] : next);
            *at += 2;
        } else if (!property_read_unicode(at, word)) {
            return false;
        }
    }
    return true;
}

static bool parser_read_property(struct parser *parser, const char **at)
{
    const char *place = *at;
    struct buffer name = {0};
    struct buffer value = {0};
    bool ok = property_read_word(at, "=: \t\f\r\n", &name);

    *at += strspn(*at, BLANKS);

    const bool is_alone = strchr("\r\n", **at) != NULL;

    *at += **at == '=' || **at == ':';
    if (!ok || !property_read_word(at, "\r\n", &value)) {
        ok = parser_refuse(parser, place, "\\u needs the four hexadecimal digits of a letter");
    } else if (is_alone || name.size == 0 || strpbrk(strbuf_text(&name), "\"'{") != NULL) {
        ok = parser_refuse(parser, place, "the file isn't JSON, and this line isn't name=value");
    } else {
        ok = parser_add(parser, place, strbuf_text(&name), strbuf_text(&value));
    }
    free(name.at);
    free(value.at);
    return ok;
}

bool connect_file_read(struct connect_file *file, const char *path, const char *text,
                       struct err *err)
{
    static const char SPACES[] = " \t\f\r\n";
    struct parser parser = {.file = file, .path = path, .text = text, .err = err};
    const char *at = text + strspn(text, SPACES);

    if (strspn(at, "{[/") > 0) {
        return parser_read_json(&parser);
    }
    for (; *at != '\0'; at += strspn(at, SPACES)) {
        if (*at == '#' || *at == '!') {
            at += strcspn(at, "\r\n");
        } else if (!parser_read_property(&parser, &at)) {
            return false;
        }
    }
    return true;
}

void connect_file_deinit(struct connect_file *file)
{
    for (size_t i = 0; i < file->count; i++) {
        free(file->settings[i].name);
        free(file->settings[i].value);
    }
    free(file->settings);
    *file = (struct connect_file){0};
}

struct connect_setting *connect_file_find(const struct connect_file *file, const char *name)
{
    for (size_t i = 0; i < file->count; i++) {
        if (strcmp(file->settings[i].name, name) == 0) {
            return &file->settings[i];
        }
    }
    return NULL;
}
