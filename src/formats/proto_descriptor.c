/* Reads compiled schemas: FileDescriptorProto, as a registry gives it with ?format=serialized, and
 * FileDescriptorSet, as `protoc --descriptor_set_out` writes it. They are Protobuf themselves; the
 * numbers below are those of google/protobuf/descriptor.proto.
 *
 * Each message is first looked over as a whole. After that its fields can be asked for by number,
 * in any order. */
#include "formats/proto_wire.h"

#include <string.h>

struct descriptor {
    struct proto *proto;
    const char *file;
    struct err *err;
};

static bool damaged(const struct descriptor *in, const char *what)
{
    return err_set(in->err, ERR_SETTINGS, 0, "%s: the compiled schema is damaged: %s", in->file,
                   what);
}

/* Are these bytes fields, to the last one? */
static bool is_message(struct proto_bytes bytes)
{
    struct proto_value value;

    while (bytes.at < bytes.end) {
        if (!proto_take_value(&bytes, &value)) {
            return false;
        }
    }
    return true;
}

/* The last field with this number, as Protobuf has it; false: there is none. */
static bool find(struct proto_bytes bytes, uint32_t number, struct proto_value *value_out)
{
    bool found = false;
    struct proto_value value;

    while (bytes.at < bytes.end && proto_take_value(&bytes, &value)) {
        if (value.number == number) {
            *value_out = value;
            found = true;
        }
    }
    return found;
}

static uint64_t number_of(struct proto_bytes bytes, uint32_t number)
{
    struct proto_value value;

    return find(bytes, number, &value) && value.wire == PROTO_VARINT ? value.bits : 0;
}

/* at = NULL: it has none. */
static struct proto_text text_of(const struct descriptor *in, struct proto_bytes bytes,
                                 uint32_t number)
{
    struct proto_value value;

    if (!find(bytes, number, &value) || value.wire != PROTO_SIZED) {
        return (struct proto_text){0};
    }
    return (struct proto_text){
        .at = proto_keep(in->proto, value.contents, value.bits),
        .size = value.bits,
    };
}

/* Nothing, if it has no such message. */
static struct proto_bytes message_of(struct proto_bytes bytes, uint32_t number)
{
    struct proto_value value;
    struct proto_bytes message = {0};

    if (find(bytes, number, &value) && value.wire == PROTO_SIZED) {
        message = proto_contents(&value);
    }
    return is_message(message) ? message : (struct proto_bytes){0};
}

/* The next message with this number; false: there is no further one. */
static bool next_message(struct proto_bytes *bytes, uint32_t number,
                         struct proto_bytes *message_out)
{
    struct proto_value value;

    while (bytes->at < bytes->end && proto_take_value(bytes, &value)) {
        if (value.number == number && value.wire == PROTO_SIZED) {
            *message_out = proto_contents(&value);
            return true;
        }
    }
    return false;
}

static void apply_features(struct proto_bytes options, uint32_t number,
                           struct proto_features *features)
{
    struct proto_bytes set = message_of(options, number);
    struct proto_value value;

    while (set.at < set.end && proto_take_value(&set, &value)) {
        proto_feature(features, value.number, value.bits);
    }
}

static bool add_enum(const struct descriptor *in, const struct proto_message *parent,
                     struct proto_bytes bytes)
{
    enum { NAME = 1, VALUE = 2, VALUE_NAME = 1, VALUE_NUMBER = 2 };
    struct proto_text name = text_of(in, bytes, NAME);
    struct proto_enum *enumeration;
    struct proto_bytes value;

    if (name.at == NULL || !is_message(bytes)) {
        return damaged(in, "an enum without a name");
    }
    enumeration = proto_add_enum(in->proto, parent, name.at);
    while (next_message(&bytes, VALUE, &value)) {
        struct proto_text value_name = text_of(in, value, VALUE_NAME);

        if (value_name.at == NULL) {
            return damaged(in, "an enum's value without a name");
        }
        proto_add_value(enumeration, value_name.at, (int32_t)number_of(value, VALUE_NUMBER));
    }
    return true;
}

/* A string is as it is, but bytes have C's escapes. */
static struct proto_text default_of(const struct descriptor *in, struct proto_bytes bytes,
                                    bool escaped)
{
    enum { DEFAULT = 7 };
    struct proto_text text = text_of(in, bytes, DEFAULT);

    if (text.at != NULL && escaped) {
        char *copy = proto_keep(in->proto, text.at, text.size);

        text = (struct proto_text){.at = copy, .size = proto_unescape(copy, text.size)};
    }
    return text;
}

/* The numbers are those of confluent/meta.proto. */
static void add_params(const struct descriptor *in, struct proto_field *field,
                       struct proto_bytes options)
{
    enum { FIELD_META = 1088, PARAMS = 2, KEY = 1, VALUE = 2 };
    struct proto_bytes meta;
    struct proto_bytes param;

    while (next_message(&options, FIELD_META, &meta)) {
        while (next_message(&meta, PARAMS, &param)) {
            proto_add_param(field, text_of(in, param, KEY).at, text_of(in, param, VALUE).at);
        }
    }
}

static bool add_field(const struct descriptor *in, struct proto_message *message,
                      struct proto_bytes bytes, struct proto_features features)
{
    enum {
        NAME = 1,
        NUMBER = 3,
        LABEL = 4,
        TYPE = 5,
        TYPE_NAME = 6,
        OPTIONS = 8,
        ONEOF = 9,
        JSON_NAME = 10,
        OPTIONAL_3 = 17,
        OPTION_PACKED = 2,
        OPTION_FEATURES = 21,
        REQUIRED = 2,
        REPEATED = 3,
    };
    struct proto_bytes options = message_of(bytes, OPTIONS);
    struct proto_value value;
    struct proto_field *field = proto_add_field(message);
    uint64_t number = number_of(bytes, NUMBER);
    uint64_t type = number_of(bytes, TYPE);

    field->name = text_of(in, bytes, NAME).at;
    field->json_name = text_of(in, bytes, JSON_NAME).at;
    field->type_name = text_of(in, bytes, TYPE_NAME).at;
    field->default_value = default_of(in, bytes, type == PROTO_BYTES);
    if (!is_message(bytes) || field->name == NULL || number < 1 ||
        number > PROTO_FIELD_NUMBER_MAX || type >= PROTO_TYPES ||
        (type == PROTO_NAMED && field->type_name == NULL)) {
        return damaged(in, "a field without a name, a number or a type");
    }
    apply_features(options, OPTION_FEATURES, &features);
    add_params(in, field, options);
    field->number = (uint32_t)number;
    field->type = (enum proto_type)type;
    field->repeated = number_of(bytes, LABEL) == REPEATED;
    field->required = number_of(bytes, LABEL) == REQUIRED || features.required;
    field->presence = features.presence;
    field->delimited = features.delimited;
    field->packed = find(options, OPTION_PACKED, &value) ? value.bits != 0 : features.packed;
    if (number_of(bytes, OPTIONAL_3) != 0) {
        field->presence = true; /* protoc puts it into a oneof of its own */
    } else if (find(bytes, ONEOF, &value)) {
        field->presence = true;
        field->oneof = (uint32_t)value.bits;
    }
    return true;
}

static bool add_message(const struct descriptor *in, struct proto_message *parent,
                        struct proto_bytes bytes, struct proto_features features, unsigned depth)
{
    enum {
        NAME = 1,
        FIELD = 2,
        NESTED = 3,
        ENUM = 4,
        OPTIONS = 7,
        OPTION_MAP_ENTRY = 7,
        OPTION_FEATURES = 12,
    };
    struct proto_text name = text_of(in, bytes, NAME);
    struct proto_bytes options = message_of(bytes, OPTIONS);
    struct proto_bytes rest = bytes;
    struct proto_bytes part;
    struct proto_message *message;

    if (name.at == NULL || !is_message(bytes)) {
        return damaged(in, "a message without a name");
    }
    if (depth > PROTO_DEPTH_MAX) {
        return damaged(in, "too many messages in each other");
    }
    message = proto_add_message(in->proto, parent, name.at, true);
    message->map_entry = number_of(options, OPTION_MAP_ENTRY) != 0;
    apply_features(options, OPTION_FEATURES, &features);
    while (next_message(&rest, FIELD, &part)) {
        if (!add_field(in, message, part, features)) {
            return false;
        }
    }
    for (rest = bytes; next_message(&rest, NESTED, &part);) {
        if (!add_message(in, message, part, features, depth + 1)) {
            return false;
        }
    }
    for (rest = bytes; next_message(&rest, ENUM, &part);) {
        if (!add_enum(in, message, part)) {
            return false;
        }
    }
    return true;
}

/* Without an edition the syntax decides, and without that it is proto2. */
static bool take_edition(const struct descriptor *in, struct proto_bytes bytes,
                         struct proto_features *features)
{
    enum { SYNTAX = 12, EDITION = 14 };
    struct proto_text syntax = text_of(in, bytes, SYNTAX);
    uint64_t edition = number_of(bytes, EDITION);

    if (edition == 0) {
        edition = syntax.at != NULL && strcmp(syntax.at, "proto3") == 0 ? PROTO_3 : PROTO_2;
    }
    return proto_edition((int64_t)edition, features) ||
           err_set(in->err, ERR_SETTINGS, 0,
                   "%s: the schema has a newer edition than 2024, which isn't known here",
                   in->file);
}

static bool add_file(const struct descriptor *in, struct proto_message *file,
                     struct proto_bytes bytes)
{
    enum {
        PACKAGE = 2,
        DEPENDENCY = 3,
        MESSAGE = 4,
        ENUM = 5,
        OPTIONS = 8,
        OPTION_FEATURES = 50,
    };
    struct proto_features features;
    struct proto_text package = text_of(in, bytes, PACKAGE);
    struct proto_bytes rest = bytes;
    struct proto_bytes part;

    if (!take_edition(in, bytes, &features)) {
        return false;
    }
    while (next_message(&rest, DEPENDENCY, &part)) {
        const char *name = proto_keep(in->proto, part.at, (size_t)(part.end - part.at));

        if (!proto_import(in->proto, name, in->err)) {
            return false;
        }
    }
    apply_features(message_of(bytes, OPTIONS), OPTION_FEATURES, &features);
    file->name = package.at == NULL ? "" : package.at;
    for (rest = bytes; next_message(&rest, MESSAGE, &part);) {
        if (!add_message(in, file, part, features, 1)) {
            return false;
        }
    }
    for (rest = bytes; next_message(&rest, ENUM, &part);) {
        if (!add_enum(in, file, part)) {
            return false;
        }
    }
    in->proto->file = file;
    return true;
}

/* A set has nothing but its files. Each of them begins with its name, and that is no message: the
 * first byte of one would be a line end. */
static bool is_set(struct proto_bytes bytes)
{
    enum { FILE_TAG = 1 << 3 | PROTO_SIZED };
    struct proto_value value;

    while (bytes.at < bytes.end) {
        if (!proto_take_value(&bytes, &value) || value.number != 1 || value.wire != PROTO_SIZED ||
            value.bits == 0 || value.contents == NULL || *value.contents != FILE_TAG) {
            return false;
        }
    }
    return true;
}

bool proto_take_descriptors(struct proto *proto, const char *name, const uint8_t *bytes,
                            size_t size, struct err *err)
{
    enum { FILE_NAME = 1 };
    struct descriptor in = {.proto = proto, .file = name, .err = err};
    struct proto_bytes all = {.at = bytes, .end = bytes + size};
    struct proto_bytes file = all;
    bool set = is_set(all);

    while (set ? next_message(&all, 1, &file) : all.at < all.end) {
        struct proto_text file_name = text_of(&in, file, FILE_NAME);
        struct proto_message *top;

        if (!is_message(file)) {
            return damaged(&in, "it ends too early, or has bytes that mean nothing");
        }
        top = proto_add_file(proto, set && file_name.at != NULL ? file_name.at : name);
        if (top != NULL && !add_file(&in, top, file)) {
            return false;
        }
        if (!set) {
            break;
        }
    }
    return true;
}
