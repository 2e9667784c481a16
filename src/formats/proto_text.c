/* Reads the text of a .proto file: recursive descent, a function for each thing that a schema has.
 *
 * A registry gives schemas as text, so this reads what protoc reads (proto2, proto3 and editions).
 * It isn't a judge: what no decoder needs (services, extensions, reserved numbers, most options) is
 * passed over. Each function begins at the first token behind the keyword that called for it. */
#include "formats/proto_options.h"

#include <ctype.h>
#include <string.h>

/* ---- enums ---- */

static bool read_value(struct proto_tokens *tokens, struct proto_enum *enumeration)
{
    const char *name;
    int64_t number;
    struct proto_field unused = {0};
    struct proto_features features = {0};

    if (!proto_take_name(tokens, "an enum's value", &name) || !proto_expect(tokens, "=") ||
        !proto_take_integer(tokens, "its number", INT32_MIN, INT32_MAX, &number)) {
        return false;
    }
    proto_add_value(tokens->proto, enumeration, name, (int32_t)number);
    return proto_read_brackets(tokens, &unused, &features) && proto_expect(tokens, ";");
}

static bool read_enum(struct proto_tokens *tokens, const struct proto_message *parent)
{
    const char *name;
    struct proto_enum *enumeration;
    bool ok;

    if (!proto_take_name(tokens, "the enum's name", &name) || !proto_expect(tokens, "{")) {
        return false;
    }
    enumeration = proto_add_enum(tokens->proto, parent, name);
    ok = true;
    while (ok && !proto_is(tokens, "}")) {
        const struct proto_tokens next = proto_peek(tokens);
        const bool is_keyword = proto_is(tokens, "option") || proto_is(tokens, "reserved");

        if ((is_keyword && !proto_is(&next, "=")) || proto_is(tokens, ";")) {
            ok = proto_skip_statement(tokens);
        } else {
            ok = read_value(tokens, enumeration);
        }
    }
    return ok && proto_next(tokens);
}

/* ---- fields ---- */

static const char *const TYPES[PROTO_TYPES] = {
    [PROTO_DOUBLE] = "double",     [PROTO_FLOAT] = "float",   [PROTO_INT64] = "int64",
    [PROTO_UINT64] = "uint64",     [PROTO_INT32] = "int32",   [PROTO_FIXED64] = "fixed64",
    [PROTO_FIXED32] = "fixed32",   [PROTO_BOOL] = "bool",     [PROTO_STRING] = "string",
    [PROTO_BYTES] = "bytes",       [PROTO_UINT32] = "uint32", [PROTO_SFIXED32] = "sfixed32",
    [PROTO_SFIXED64] = "sfixed64", [PROTO_SINT32] = "sint32", [PROTO_SINT64] = "sint64",
};

static bool take_type(struct proto_tokens *tokens, struct proto_field *field)
{
    for (enum proto_type type = 1; type < PROTO_TYPES; type++) {
        if (TYPES[type] != NULL && proto_is(tokens, TYPES[type])) {
            field->type = type;
            return proto_next(tokens);
        }
    }
    return proto_take_name(tokens, "a field's type", &field->type_name);
}

/* `= NUMBER [options]`, behind the name. */
static bool read_number(struct proto_tokens *tokens, struct proto_field *field,
                        struct proto_features *features)
{
    int64_t number;

    if (!proto_expect(tokens, "=") ||
        !proto_take_integer(tokens, "the field's number", 1, PROTO_FIELD_NUMBER_MAX, &number)) {
        return false;
    }
    field->number = (uint32_t)number;
    return proto_read_brackets(tokens, field, features);
}

/* `map<KEY, VALUE> NAME = NUMBER;` stands for a message with the fields key and value, and a list
 * of them. That message has no name that others could use. */
static bool read_map(struct proto_tokens *tokens, struct proto_message *message,
                     struct proto_field *field, struct proto_features features)
{
    struct proto_message *entry;
    struct proto_field key = {.name = "key", .number = 1, .oneof = PROTO_NONE};
    struct proto_field value = {.name = "value", .number = 2, .oneof = PROTO_NONE};

    if (!proto_expect(tokens, "<") || !take_type(tokens, &key) || !proto_expect(tokens, ",") ||
        !take_type(tokens, &value) || !proto_expect(tokens, ">") ||
        !proto_take_name(tokens, "the map's name", &field->name)) {
        return false;
    }
    entry = proto_add_message(tokens->proto, message, field->name, false);
    entry->map_entry = true;
    message->maps++;
    proto_add_field(tokens->proto, entry, &key);
    proto_add_field(tokens->proto, entry, &value);
    field->type = PROTO_MESSAGE;
    field->repeated = true;
    field->message = entry;
    return read_number(tokens, field, &features) && proto_expect(tokens, ";");
}

static bool read_body(struct proto_tokens *tokens, struct proto_message *message,
                      struct proto_features features, unsigned depth);

/* `group Name = NUMBER { … }` is a message and a field of it, whose name is in small letters. */
static bool read_group(struct proto_tokens *tokens, struct proto_message *message,
                       struct proto_field *field, struct proto_features features, unsigned depth)
{
    struct proto_message *group;
    struct proto_features own = features;
    char *name;

    if (!proto_take_name(tokens, "the group's name", &field->type_name)) {
        return false;
    }
    name = proto_keep(tokens->proto, field->type_name, strlen(field->type_name));
    for (char *letter = name; *letter != '\0'; letter++) {
        *letter = (char)tolower((unsigned char)*letter);
    }
    field->name = name;
    field->type = PROTO_GROUP;
    group = proto_add_message(tokens->proto, message, field->type_name, true);
    field->message = group;
    return read_number(tokens, field, &own) && read_body(tokens, group, features, depth + 1);
}

/* A group or a map adds its message to `message`; the field is the caller's to add. */
static bool take_field(struct proto_tokens *tokens, struct proto_message *message,
                       struct proto_features features, unsigned depth,
                       struct proto_field *field_out)
{
    struct proto_field field = {.repeated = proto_is(tokens, "repeated"),
                                .required = proto_is(tokens, "required"),
                                .presence = proto_is(tokens, "optional")};
    bool ok;

    if (((field.repeated || field.required || field.presence) && !proto_next(tokens)) ||
        !take_type(tokens, &field)) {
        return false;
    }
    if (field.type_name != NULL && strcmp(field.type_name, "map") == 0 && proto_is(tokens, "<")) {
        field.type_name = NULL;
        ok = read_map(tokens, message, &field, features);
    } else if (field.type_name != NULL && strcmp(field.type_name, "group") == 0) {
        ok = read_group(tokens, message, &field, features, depth);
    } else {
        ok = proto_take_name(tokens, "the field's name", &field.name) &&
             read_number(tokens, &field, &features) && proto_expect(tokens, ";");
    }
    if (ok) {
        field.presence |= features.presence;
        field.required |= features.required;
        field.packed = features.packed;
        field.delimited = features.delimited;
        *field_out = field;
    }
    return ok;
}

static bool read_field(struct proto_tokens *tokens, struct proto_message *message, uint32_t oneof,
                       struct proto_features features, unsigned depth)
{
    struct proto_field field;

    if (!take_field(tokens, message, features, depth, &field)) {
        return false;
    }
    field.oneof = oneof;
    field.presence |= oneof != PROTO_NONE;
    proto_add_field(tokens->proto, message, &field);
    return true;
}

/* Extensions are left out. But a group among them is a message of `scope` like any other. */
static bool read_extend(struct proto_tokens *tokens, struct proto_message *scope,
                        struct proto_features features, unsigned depth)
{
    const char *name;
    struct proto_field field;
    bool ok = proto_take_name(tokens, "a message's name", &name) && proto_expect(tokens, "{");

    while (ok && !proto_is(tokens, "}")) {
        ok = proto_is(tokens, ";") ? proto_next(tokens)
                                   : take_field(tokens, scope, features, depth, &field);
    }
    return ok && proto_next(tokens);
}

/* ---- messages ---- */

static bool read_oneof(struct proto_tokens *tokens, struct proto_message *message, uint32_t oneof,
                       struct proto_features features, unsigned depth)
{
    const char *name;
    bool ok = proto_take_name(tokens, "the oneof's name", &name) && proto_expect(tokens, "{");

    while (ok && !proto_is(tokens, "}")) {
        if (proto_is(tokens, "option")) {
            ok = proto_next(tokens) && proto_read_option(tokens, &features, NULL);
        } else if (proto_is(tokens, ";")) {
            ok = proto_next(tokens);
        } else {
            ok = read_field(tokens, message, oneof, features, depth);
        }
    }
    return ok && proto_next(tokens);
}

static bool read_message(struct proto_tokens *tokens, struct proto_message *parent,
                         struct proto_features features, unsigned depth)
{
    const char *name;

    return proto_take_name(tokens, "the message's name", &name) &&
           read_body(tokens, proto_add_message(tokens->proto, parent, name, true), features, depth);
}

/* Edition 2024 has `export` or `local` before messages and enums. A type may have these names, too:
 * `local message = 1;` is a field. */
static bool is_visibility(const struct proto_tokens *tokens)
{
    struct proto_tokens next;

    if (!proto_is(tokens, "export") && !proto_is(tokens, "local")) {
        return false;
    }
    next = proto_peek(tokens);
    return (proto_is(&next, "message") || proto_is(&next, "enum")) &&
           proto_peek(&next).kind == PROTO_TOKEN_NAME;
}

/* `{ … }`, behind the message's name. */
static bool read_body(struct proto_tokens *tokens, struct proto_message *message,
                      struct proto_features features, unsigned depth)
{
    uint32_t oneofs = 0;
    bool ok = proto_expect(tokens, "{");

    if (ok && depth > PROTO_DEPTH_MAX) {
        return err_set(tokens->err, ERR_SETTINGS, 0, "%s:%u: more than %d messages are nested",
                       tokens->file, tokens->line, PROTO_DEPTH_MAX);
    }
    while (ok && !proto_is(tokens, "}")) {
        if (proto_is(tokens, "message")) {
            ok = proto_next(tokens) && read_message(tokens, message, features, depth + 1);
        } else if (proto_is(tokens, "enum")) {
            ok = proto_next(tokens) && read_enum(tokens, message);
        } else if (proto_is(tokens, "oneof")) {
            ok = proto_next(tokens) && read_oneof(tokens, message, oneofs++, features, depth);
        } else if (proto_is(tokens, "option")) {
            ok = proto_next(tokens) && proto_read_option(tokens, &features, message);
        } else if (proto_is(tokens, "extend")) {
            ok = proto_next(tokens) && read_extend(tokens, message, features, depth);
        } else if (proto_is(tokens, "extensions") || proto_is(tokens, "reserved") ||
                   proto_is(tokens, ";")) {
            ok = proto_skip_statement(tokens);
        } else if (is_visibility(tokens)) {
            ok = proto_next(tokens);
        } else {
            ok = read_field(tokens, message, PROTO_NONE, features, depth);
        }
    }
    return ok && proto_next(tokens);
}

/* ---- files ---- */

/* `syntax = "proto3";` or `edition = "2023";` */
static bool read_syntax(struct proto_tokens *tokens, struct proto_features *features)
{
    static const struct {
        const char *name;
        int64_t edition;
    } EDITIONS[] = {
        {"proto2", PROTO_2}, {"proto3", PROTO_3}, {"2023", PROTO_2023}, {"2024", PROTO_2024}};
    struct proto_text name;

    if (!proto_expect(tokens, "=") || !proto_take_string(tokens, &name)) {
        return false;
    }
    for (size_t i = 0; i < sizeof(EDITIONS) / sizeof(EDITIONS[0]); i++) {
        if (strcmp(name.at, EDITIONS[i].name) == 0) {
            return proto_edition(EDITIONS[i].edition, features) && proto_expect(tokens, ";");
        }
    }
    return err_set(tokens->err, ERR_SETTINGS, 0,
                   "%s:%u: \"%s\" isn't known here, only proto2, proto3 and the editions 2023 and "
                   "2024",
                   tokens->file, tokens->line, name.at);
}

static bool take_import(struct proto_tokens *tokens, struct proto_text *name_out)
{
    if ((proto_is(tokens, "public") || proto_is(tokens, "weak") || proto_is(tokens, "option")) &&
        !proto_next(tokens)) {
        return false;
    }
    return proto_take_string(tokens, name_out) && proto_expect(tokens, ";");
}

static bool read_package(struct proto_tokens *tokens, struct proto_message *file)
{
    return proto_take_name(tokens, "the package's name", &file->name) && proto_expect(tokens, ";");
}

static bool is_syntax(const struct proto_tokens *tokens)
{
    return proto_is(tokens, "syntax") || proto_is(tokens, "edition");
}

/* It begins a statement of a file that ends with a semicolon. */
static bool is_line(const struct proto_tokens *tokens)
{
    return is_syntax(tokens) || proto_is(tokens, "package") || proto_is(tokens, "import") ||
           proto_is(tokens, "option");
}

static bool skip_any(struct proto_tokens *tokens)
{
    return is_line(tokens) || proto_is(tokens, ";") ? proto_skip_statement(tokens)
                                                    : proto_skip_block(tokens);
}

/* A file's package and options count for the messages before them, too. So they are read first.
 * Files that were put in a row each begin with their syntax, and have their own. */
static void look_ahead(struct proto_tokens ahead, struct proto_message *file,
                       struct proto_features *features)
{
    struct err ignored; /* the real reading comes to the mistake, and knows more about it */
    bool has_package = false;
    bool ok = true;

    ahead.err = &ignored;
    while (ok && ahead.kind != PROTO_TOKEN_END && !is_syntax(&ahead)) {
        if (proto_is(&ahead, "option")) {
            ok = proto_next(&ahead) && proto_read_option(&ahead, features, NULL);
        } else if (proto_is(&ahead, "package") && !has_package) {
            ok = proto_next(&ahead) && read_package(&ahead, file);
            has_package = true;
        } else {
            ok = skip_any(&ahead);
        }
    }
}

static bool read_statement(struct proto_tokens *tokens, struct proto_message *file,
                           struct proto_features *features)
{
    struct proto_text name;

    if (proto_is(tokens, ";") || is_visibility(tokens)) {
        return proto_next(tokens);
    }
    if (proto_is(tokens, "message")) {
        return proto_next(tokens) && read_message(tokens, file, *features, 1);
    }
    if (proto_is(tokens, "enum")) {
        return proto_next(tokens) && read_enum(tokens, file);
    }
    if (is_syntax(tokens)) {
        if (!proto_next(tokens) || !read_syntax(tokens, features)) {
            return false;
        }
        look_ahead(*tokens, file, features);
        return true;
    }
    if (proto_is(tokens, "import")) {
        return proto_next(tokens) && take_import(tokens, &name) &&
               proto_import(tokens->proto, name.at, tokens->err);
    }
    if (proto_is(tokens, "package")) {
        return proto_next(tokens) && read_package(tokens, file);
    }
    if (proto_is(tokens, "option")) {
        return proto_next(tokens) && proto_read_option(tokens, features, NULL);
    }
    if (proto_is(tokens, "extend")) {
        return proto_next(tokens) && read_extend(tokens, file, *features, 0);
    }
    if (proto_is(tokens, "service")) {
        return proto_skip_block(tokens);
    }
    return proto_unexpected(tokens, "a message, an enum or an import");
}

/* Before the first token. */
static struct proto_tokens tokens_of(struct proto *proto, const char *name, const char *text,
                                     size_t size, struct err *err)
{
    return (struct proto_tokens){
        .proto = proto, .file = name, .at = text, .end = text + size, .line = 1, .err = err};
}

bool proto_take_text(struct proto *proto, const char *name, const char *text, size_t size,
                     struct err *err)
{
    struct proto_tokens tokens = tokens_of(proto, name, text, size, err);
    struct proto_features features;
    struct proto_message *file = proto_add_file(proto, name);
    bool ok;

    if (file == NULL) {
        return true;
    }
    ok = proto_edition(PROTO_2, &features) && proto_next(&tokens); /* where no syntax is named */
    if (ok) {
        look_ahead(tokens, file, &features);
    }
    while (ok && tokens.kind != PROTO_TOKEN_END) {
        ok = read_statement(&tokens, file, &features);
    }
    proto->file = file;
    return ok;
}

bool proto_begins_as_text(const char *text, size_t size)
{
    struct proto none = {0};
    struct err ignored;
    struct proto_tokens tokens = tokens_of(&none, "", text, size, &ignored);

    return proto_next(&tokens) &&
           (is_line(&tokens) || proto_is(&tokens, "message") || proto_is(&tokens, "enum"));
}

void proto_text_imports(const char *text, size_t size, void (*found)(void *arg, const char *name),
                        void *arg)
{
    struct proto names = {0}; /* only keeps them */
    struct err ignored;
    struct proto_tokens tokens = tokens_of(&names, "", text, size, &ignored);
    bool ok = proto_next(&tokens);

    while (ok && tokens.kind != PROTO_TOKEN_END) {
        struct proto_text name;

        if (!proto_is(&tokens, "import")) {
            ok = skip_any(&tokens);
            continue;
        }
        ok = proto_next(&tokens) && take_import(&tokens, &name);
        if (ok && proto_own_file(name.at) == NULL) {
            found(arg, name.at);
        }
    }
    arena_free(&names.texts);
}
