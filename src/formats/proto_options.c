/* An option is taken as a whole first: its name, and a word, a string or a block. A block is read
 * again only if the name is one that counts. */
#include "formats/proto_options.h"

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

/* ---- features: what an edition leaves to the schema ---- */

/* `name` is without "features." */
static bool set_feature(const struct proto_tokens *tokens, const char *name, const char *value,
                        struct proto_features *features)
{
    enum { VALUES_MAX = 3 };
    static const struct {
        const char *name;
        enum proto_feature feature;
        const char *values[VALUES_MAX]; /* their numbers are 1, 2, 3 */
    } FEATURES[] = {
        {"field_presence", PROTO_PRESENCE, {"EXPLICIT", "IMPLICIT", "LEGACY_REQUIRED"}},
        {"repeated_field_encoding", PROTO_ENCODING, {"PACKED", "EXPANDED"}},
        {"message_encoding", PROTO_FRAMING, {"LENGTH_PREFIXED", "DELIMITED"}},
    };
    /* They only say what protoc or a library checks. */
    static const char *const CHECKS[] = {"enum_type", "utf8_validation", "json_format",
                                         "enforce_naming_style", "default_symbol_visibility"};

    for (size_t i = 0; i < sizeof(CHECKS) / sizeof(CHECKS[0]); i++) {
        if (strcmp(name, CHECKS[i]) == 0) {
            return true;
        }
    }
    for (size_t i = 0; value != NULL && i < sizeof(FEATURES) / sizeof(FEATURES[0]); i++) {
        for (unsigned number = 1; number <= VALUES_MAX; number++) {
            const char *word = FEATURES[i].values[number - 1];
            const char digit[] = {(char)('0' + number), '\0'};

            if (word != NULL && strcmp(name, FEATURES[i].name) == 0 &&
                (strcmp(value, word) == 0 || strcmp(value, digit) == 0)) {
                return proto_feature(features, FEATURES[i].feature, number);
            }
        }
    }
    return err_set(tokens->err, ERR_SETTINGS, 0, "%s:%u: the feature %s = %s isn't known here",
                   tokens->file, tokens->line, name, value == NULL ? "{…}" : value);
}

/* `[pb.java] { … }`: features for the code of one language. */
static bool skip_language(struct proto_tokens *block)
{
    const char *name;

    return proto_next(block) && proto_take_name(block, "a feature's name", &name) &&
           proto_expect(block, "]") && proto_skip_block(block);
}

/* `{ field_presence: IMPLICIT, … }` */
static bool read_features(struct proto_tokens block, struct proto_features *features)
{
    bool ok = proto_next(&block);

    while (ok && !proto_is(&block, "}")) {
        struct option option = {0};
        const char *name;

        if (proto_is(&block, ",") || proto_is(&block, ";")) {
            ok = proto_next(&block);
        } else if (proto_is(&block, "[")) {
            ok = skip_language(&block);
        } else {
            ok = proto_take_name(&block, "a feature's name", &name) && proto_expect(&block, ":") &&
                 take_value(&block, &option) &&
                 set_feature(&block, name, option.value.at, features);
        }
    }
    return ok;
}

static bool apply_feature(const struct proto_tokens *tokens, const struct option *option,
                          struct proto_features *features)
{
    const size_t prefix = strlen("features.");

    if (option_is(option, "features")) {
        return option->block.at == NULL
                   ? set_feature(tokens, option->name, option->value.at, features)
                   : read_features(option->block, features);
    }
    /* Another option, or a feature for the code of one language: features.(pb.java).NAME */
    if (strncmp(option->name, "features.", prefix) != 0 || option->name[prefix] == '(') {
        return true;
    }
    return set_feature(tokens, option->name + prefix, option->value.at, features);
}

/* ---- where options stand ---- */

bool proto_read_option(struct proto_tokens *tokens, struct proto_features *features,
                       struct proto_message *message)
{
    struct option option;

    if (!take_option(tokens, &option) || !apply_feature(tokens, &option, features)) {
        return false;
    }
    /* Confluent's registry writes maps so. */
    if (message != NULL && option_is(&option, "map_entry")) {
        message->map_entry = value_is(&option, "true");
    }
    return proto_expect(tokens, ";");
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

bool proto_read_brackets(struct proto_tokens *tokens, struct proto_field *field,
                         struct proto_features *features)
{
    if (!proto_is(tokens, "[")) {
        return true;
    }
    do {
        struct option option;

        if (!proto_next(tokens) || !take_option(tokens, &option) ||
            !apply_feature(tokens, &option, features)) {
            return false;
        }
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
