/* Reads the text of a .proto file: recursive descent, a function for each thing that a schema has.
 *
 * A registry gives schemas as text, so this reads what protoc reads (proto2, proto3 and editions).
 * It isn't a judge: what no decoder needs (services, extensions, reserved numbers, most options) is
 * passed over. Each function begins at the first token behind the keyword that called for it. */
#include "formats/proto_tokens.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* An option's name without blanks, and its value. */
struct option {
    char name[64];             /* longer ones lose their end: those that we need are short */
    struct proto_text value;   /* at = NULL: more than a word */
    struct proto_tokens block; /* stands at the value's `{`; at = NULL: it has none */
};

static bool option_is(const struct option *option, const char *name)
{
    return strcmp(option->name, name) == 0;
}

static bool value_is(const struct option *option, const char *value)
{
    return option->value.at != NULL && strcmp(option->value.at, value) == 0;
}

static bool take_value(struct proto_tokens *tokens, struct option *option)
{
    bool negative = proto_is(tokens, "-");
    char *kept;

    if (proto_is(tokens, "{")) {
        option->block = *tokens;
        return proto_skip_block(tokens);
    }
    if (tokens->kind == PROTO_TOKEN_STRING) {
        return proto_take_string(tokens, &option->value);
    }
    if ((negative || proto_is(tokens, "+")) && !proto_next(tokens)) {
        return false;
    }
    if (tokens->kind != PROTO_TOKEN_NAME && tokens->kind != PROTO_TOKEN_NUMBER) {
        return proto_unexpected(tokens, "an option's value");
    }
    kept = proto_keep(tokens->proto, tokens->text - negative, tokens->size + negative);
    if (negative) {
        *kept = '-'; /* there may be a blank between */
    }
    option->value = (struct proto_text){.at = kept, .size = tokens->size + negative};
    return proto_next(tokens);
}

static bool take_option(struct proto_tokens *tokens, struct option *option)
{
    size_t size = 0;

    *option = (struct option){0};
    while (!proto_is(tokens, "=")) {
        if (tokens->kind != PROTO_TOKEN_NAME && !proto_is(tokens, "(") && !proto_is(tokens, ")")) {
            return proto_unexpected(tokens, "an option's name");
        }
        for (size_t i = 0; i < tokens->size && size < sizeof(option->name) - 1; i++) {
            option->name[size++] = tokens->text[i];
        }
        if (!proto_next(tokens)) {
            return false;
        }
    }
    return proto_next(tokens) && take_value(tokens, option);
}

/* What an edition leaves to the schema. */
static void apply_feature(const struct option *option, struct proto_features *features)
{
    static const struct {
        const char *name, *value;
        enum proto_feature feature;
        uint64_t number;
    } FEATURES[] = {
        {"features.field_presence", "EXPLICIT", PROTO_PRESENCE, 1},
        {"features.field_presence", "IMPLICIT", PROTO_PRESENCE, 2},
        {"features.field_presence", "LEGACY_REQUIRED", PROTO_PRESENCE, 3},
        {"features.repeated_field_encoding", "PACKED", PROTO_ENCODING, 1},
        {"features.repeated_field_encoding", "EXPANDED", PROTO_ENCODING, 2},
        {"features.message_encoding", "LENGTH_PREFIXED", PROTO_FRAMING, 1},
        {"features.message_encoding", "DELIMITED", PROTO_FRAMING, 2},
    };

    for (size_t i = 0; i < sizeof(FEATURES) / sizeof(FEATURES[0]); i++) {
        if (option_is(option, FEATURES[i].name) && value_is(option, FEATURES[i].value)) {
            proto_feature(features, FEATURES[i].feature, FEATURES[i].number);
        }
    }
}

/* `option NAME = VALUE;` of a file, a message or a oneof. */
static bool read_option(struct proto_tokens *tokens, struct proto_features *features,
                        struct option *option)
{
    if (!take_option(tokens, option)) {
        return false;
    }
    apply_feature(option, features);
    return proto_expect(tokens, ";");
}

/* ---- enums ---- */

/* `[NAME = VALUE, …]`, if there is one. */
static bool skip_brackets(struct proto_tokens *tokens)
{
    struct option option;

    while (proto_is(tokens, "[") || proto_is(tokens, ",")) {
        if (!proto_next(tokens) || !take_option(tokens, &option)) {
            return false;
        }
        if (proto_is(tokens, "]")) {
            return proto_next(tokens);
        }
    }
    return true;
}

static bool read_value(struct proto_tokens *tokens, struct proto_enum *enumeration)
{
    const char *name;
    int64_t number;

    if (!proto_take_name(tokens, "an enum's value", &name) || !proto_expect(tokens, "=") ||
        !proto_take_integer(tokens, "its number", INT32_MIN, INT32_MAX, &number)) {
        return false;
    }
    proto_add_value(enumeration, name, (int32_t)number);
    return skip_brackets(tokens) && proto_expect(tokens, ";");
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
        if (proto_is(tokens, "option") || proto_is(tokens, "reserved") || proto_is(tokens, ";")) {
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

/* Takes each `{ key: "scale", value: "2" }` in a block of confluent.field_meta, up to `end`. */
static bool read_params(struct proto_tokens block, const char *end, struct proto_field *field)
{
    struct proto_text key = {0};
    struct proto_text value = {0};
    struct proto_text *named = NULL; /* whose string comes next */
    bool ok = true;

    while (ok && block.text < end) {
        if (block.kind == PROTO_TOKEN_STRING && named != NULL) {
            ok = proto_take_string(&block, named);
            continue;
        }
        if (proto_is(&block, "key")) {
            named = &key;
        } else if (proto_is(&block, "value")) {
            named = &value;
        } else if (!proto_is(&block, ":")) {
            named = NULL;
        }
        if (proto_is(&block, "}")) {
            proto_add_param(field, key.at, value.at);
            key = value = (struct proto_text){0};
        }
        ok = proto_next(&block);
    }
    return ok;
}

/* `[NAME = VALUE, …]` behind a field. */
static bool read_field_options(struct proto_tokens *tokens, struct proto_field *field,
                               struct proto_features *features)
{
    if (!proto_is(tokens, "[")) {
        return true;
    }
    do {
        struct option option;

        if (!proto_next(tokens) || !take_option(tokens, &option)) {
            return false;
        }
        apply_feature(&option, features);
        if (option_is(&option, "default")) {
            field->default_value = option.value;
        } else if (option_is(&option, "json_name")) {
            field->json_name = option.value.at;
        } else if (option_is(&option, "packed")) {
            features->packed = value_is(&option, "true");
        } else if (strstr(option.name, "confluent.field_meta)") != NULL &&
                   option.block.at != NULL && !read_params(option.block, tokens->text, field)) {
            return false;
        }
    } while (proto_is(tokens, ","));
    return proto_expect(tokens, "]");
}

static void apply_features(struct proto_field *field, const struct proto_features *features)
{
    field->presence |= features->presence;
    field->required |= features->required;
    field->packed = features->packed;
    field->delimited = features->delimited;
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
    return read_field_options(tokens, field, features);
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
    *proto_add_field(entry) = key;
    *proto_add_field(entry) = value;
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

static bool read_field(struct proto_tokens *tokens, struct proto_message *message, uint32_t oneof,
                       struct proto_features features, unsigned depth)
{
    struct proto_field field = {.oneof = oneof, .presence = oneof != PROTO_NONE};
    bool labelled = true;
    bool ok;

    if (proto_is(tokens, "repeated")) {
        field.repeated = true;
    } else if (proto_is(tokens, "required")) {
        field.required = true;
    } else if (proto_is(tokens, "optional")) {
        field.presence = true;
    } else {
        labelled = false;
    }
    if (labelled && !proto_next(tokens)) {
        return false;
    }
    if (!take_type(tokens, &field)) {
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
        apply_features(&field, &features);
        *proto_add_field(message) = field;
    }
    return ok;
}

/* ---- messages ---- */

static bool read_oneof(struct proto_tokens *tokens, struct proto_message *message, uint32_t oneof,
                       struct proto_features features, unsigned depth)
{
    const char *name;
    struct option option;
    bool ok = proto_take_name(tokens, "the oneof's name", &name) && proto_expect(tokens, "{");

    while (ok && !proto_is(tokens, "}")) {
        if (proto_is(tokens, "option")) {
            ok = proto_next(tokens) && read_option(tokens, &features, &option);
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

/* `{ … }`, behind the message's name. */
static bool read_body(struct proto_tokens *tokens, struct proto_message *message,
                      struct proto_features features, unsigned depth)
{
    uint32_t oneofs = 0;
    struct option option;
    bool ok = proto_expect(tokens, "{");

    if (ok && depth > PROTO_DEPTH_MAX) {
        return err_set(tokens->err, ERR_SETTINGS, 0, "%s:%u: more than %d messages in each other",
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
            ok = proto_next(tokens) && read_option(tokens, &features, &option);
            /* Confluent's registry writes maps so. */
            message->map_entry |=
                ok && option_is(&option, "map_entry") && value_is(&option, "true");
        } else if (proto_is(tokens, "extend")) {
            ok = proto_skip_block(tokens);
        } else if (proto_is(tokens, "extensions") || proto_is(tokens, "reserved") ||
                   proto_is(tokens, ";")) {
            ok = proto_skip_statement(tokens);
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

static bool read_import(struct proto_tokens *tokens)
{
    struct proto_text name;

    if ((proto_is(tokens, "public") || proto_is(tokens, "weak") || proto_is(tokens, "option")) &&
        !proto_next(tokens)) {
        return false;
    }
    return proto_take_string(tokens, &name) && proto_import(tokens->proto, name.at, tokens->err) &&
           proto_expect(tokens, ";");
}

static bool read_package(struct proto_tokens *tokens, struct proto_message *file)
{
    return proto_take_name(tokens, "the package's name", &file->name) && proto_expect(tokens, ";");
}

static bool read_statement(struct proto_tokens *tokens, struct proto_message *file,
                           struct proto_features *features)
{
    struct option option;

    /* Edition 2024 has these before messages and enums. */
    if ((proto_is(tokens, "export") || proto_is(tokens, "local")) && !proto_next(tokens)) {
        return false;
    }
    if (proto_is(tokens, "message")) {
        return proto_next(tokens) && read_message(tokens, file, *features, 1);
    }
    if (proto_is(tokens, "enum")) {
        return proto_next(tokens) && read_enum(tokens, file);
    }
    if (proto_is(tokens, "syntax") || proto_is(tokens, "edition")) {
        return proto_next(tokens) && read_syntax(tokens, features);
    }
    if (proto_is(tokens, "import")) {
        return proto_next(tokens) && read_import(tokens);
    }
    if (proto_is(tokens, "package")) {
        return proto_next(tokens) && read_package(tokens, file);
    }
    if (proto_is(tokens, "option")) {
        return proto_next(tokens) && read_option(tokens, features, &option);
    }
    if (proto_is(tokens, "service") || proto_is(tokens, "extend")) {
        return proto_skip_block(tokens);
    }
    return proto_is(tokens, ";") ? proto_next(tokens)
                                 : proto_unexpected(tokens, "a message, an enum or an import");
}

bool proto_take_text(struct proto *proto, const char *name, const char *text, size_t size,
                     struct err *err)
{
    struct proto_tokens tokens = {
        .proto = proto, .file = name, .at = text, .end = text + size, .line = 1, .err = err};
    struct proto_features features;
    struct proto_message *file = proto_add_file(proto, name);
    bool ok;

    if (file == NULL) {
        return true;
    }
    ok = proto_edition(PROTO_2, &features) && proto_next(&tokens); /* where no syntax is named */
    while (ok && tokens.kind != PROTO_TOKEN_END) {
        ok = read_statement(&tokens, file, &features);
    }
    proto->file = file;
    return ok;
}
