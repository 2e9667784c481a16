/* Reads compiled schemas: FileDescriptorProto, as a registry gives it with ?format=serialized, and
 * FileDescriptorSet, as `protoc --descriptor_set_out` writes it. They are Protobuf themselves; the
 * numbers below are those of google/protobuf/descriptor.proto.
 *
 * Each message is first looked over as a whole. After that its fields can be asked for by number,
 * in any order. */
#include "formats/proto_wire.h"

#include <inttypes.h>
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

#define BIT(number) (UINT64_C(1) << (number))

/* Are these bytes fields, to the last one? `sized` and `varints` have a BIT for each field that we
 * read: with another wire type it would count as absent. */
static bool is_message(struct proto_bytes bytes, uint64_t sized, uint64_t varints)
{
    struct proto_value value;

    while (bytes.at < bytes.end) {
        uint64_t bit;

        if (!proto_take_value(&bytes, &value)) {
            return false;
        }
        bit = value.number < 64 ? BIT(value.number) : 0;
        if (((sized & bit) != 0 && value.wire != PROTO_SIZED) ||
            ((varints & bit) != 0 && value.wire != PROTO_VARINT)) {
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

/* A FeatureSet. */
static bool apply_features(const struct descriptor *in, struct proto_bytes set,
                           struct proto_features *features)
{
    struct proto_value value;

    if (!is_message(set, 0, BIT(PROTO_PRESENCE) | BIT(PROTO_ENCODING) | BIT(PROTO_FRAMING))) {
        return damaged(in, "features that can't be read");
    }
    while (set.at < set.end && proto_take_value(&set, &value)) {
        if (!proto_feature(features, value.number, value.bits)) {
            return err_set(in->err, ERR_SETTINGS, 0,
                           "%s: the value %" PRIu64 " of the feature %" PRIu32 " isn't known here",
                           in->file, value.bits, value.number);
        }
    }
    return true;
}

/* Where a file, a message or a field has its options, and what we read of them. */
struct option_numbers {
    uint32_t options;
    uint32_t features;
    uint32_t flag; /* a bool; 0 = none */
};

/* Options may come in several parts, as any message. *flag stays if they don't have it. */
static bool apply_options(const struct descriptor *in, struct proto_bytes bytes,
                          struct option_numbers numbers, struct proto_features *features,
                          bool *flag)
{
    struct proto_bytes options;
    struct proto_bytes set;
    struct proto_value value;

    while (next_message(&bytes, numbers.options, &options)) {
        if (!is_message(options, BIT(numbers.features), BIT(numbers.flag))) {
            return damaged(in, "options that can't be read");
        }
        if (flag != NULL && find(options, numbers.flag, &value)) {
            *flag = value.bits != 0;
        }
        while (next_message(&options, numbers.features, &set)) {
            if (!apply_features(in, set, features)) {
                return false;
            }
        }
    }
    return true;
}

static bool add_enum(const struct descriptor *in, const struct proto_message *parent,
                     struct proto_bytes bytes)
{
    enum { NAME = 1, VALUE = 2, VALUE_NAME = 1, VALUE_NUMBER = 2 };
    struct proto_text name = text_of(in, bytes, NAME);
    struct proto_enum *enumeration;
    struct proto_bytes value;

    if (name.at == NULL || !is_message(bytes, BIT(NAME) | BIT(VALUE), 0)) {
        return damaged(in, "an enum without a name");
    }
    enumeration = proto_add_enum(in->proto, parent, name.at);
    while (next_message(&bytes, VALUE, &value)) {
        struct proto_text value_name = text_of(in, value, VALUE_NAME);

        if (value_name.at == NULL || !is_message(value, BIT(VALUE_NAME), BIT(VALUE_NUMBER))) {
            return damaged(in, "an enum's value without a name or a number");
        }
        proto_add_value(in->proto, enumeration, value_name.at,
                        (int32_t)number_of(value, VALUE_NUMBER));
        if (!proto_check_size(in->proto, in->err)) {
            return false;
        }
    }
    return proto_check_size(in->proto, in->err);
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
    enum { NAME = 1, TYPE_NAME = 6, DEFAULT = 7, OPTIONS = 8, JSON_NAME = 10 };
    enum { NUMBER = 3, LABEL = 4, TYPE = 5, ONEOF = 9, OPTIONAL_3 = 17 };
    enum { REQUIRED = 2, REPEATED = 3 };
    const struct option_numbers packed = {.options = OPTIONS, .features = 21, .flag = 2};
    const uint64_t number = number_of(bytes, NUMBER);
    const uint64_t type = number_of(bytes, TYPE);
    const uint64_t label = number_of(bytes, LABEL);
    struct proto_bytes options;
    struct proto_value value;
    struct proto_field field = {
        .name = text_of(in, bytes, NAME).at,
        .json_name = text_of(in, bytes, JSON_NAME).at,
        .type_name = text_of(in, bytes, TYPE_NAME).at,
        .default_value = text_of(in, bytes, DEFAULT),
        .number = (uint32_t)number,
        .oneof = PROTO_NONE,
        .repeated = label == REPEATED,
    };

    if (field.name == NULL || number < 1 || number > PROTO_FIELD_NUMBER_MAX ||
        type >= PROTO_TYPES || (type == PROTO_NAMED && field.type_name == NULL)) {
        return damaged(in, "a field without a name, a number or a type");
    }
    if (label > REPEATED ||
        !is_message(bytes,
                    BIT(NAME) | BIT(TYPE_NAME) | BIT(DEFAULT) | BIT(OPTIONS) | BIT(JSON_NAME),
                    BIT(NUMBER) | BIT(LABEL) | BIT(TYPE) | BIT(ONEOF) | BIT(OPTIONAL_3))) {
        return damaged(in, "a field that can't be read");
    }
    if (!apply_options(in, bytes, packed, &features, &features.packed)) {
        return false;
    }
    /* A string is as it is, but bytes have C's escapes. */
    if (type == PROTO_BYTES && field.default_value.at != NULL) {
        char *copy = proto_keep(in->proto, field.default_value.at, field.default_value.size);

        field.default_value =
            (struct proto_text){.at = copy, .size = proto_unescape(copy, field.default_value.size)};
    }
    field.type = (enum proto_type)type;
    field.required = label == REQUIRED || features.required;
    field.presence = features.presence;
    field.delimited = features.delimited;
    field.packed = features.packed;
    if (number_of(bytes, OPTIONAL_3) != 0) {
        field.presence = true; /* protoc puts it into a oneof of its own */
    } else if (find(bytes, ONEOF, &value)) {
        field.presence = true;
        field.oneof = (uint32_t)value.bits;
    }
    while (next_message(&bytes, OPTIONS, &options)) {
        add_params(in, &field, options);
    }
    proto_add_field(in->proto, message, &field);
    return proto_check_size(in->proto, in->err);
}

static bool add_message(const struct descriptor *in, struct proto_message *parent,
                        struct proto_bytes bytes, struct proto_features features, unsigned depth)
{
    enum { NAME = 1, FIELD = 2, NESTED = 3, ENUM = 4, OPTIONS = 7 };
    const struct option_numbers map_entry = {.options = OPTIONS, .features = 12, .flag = 7};
    struct proto_text name = text_of(in, bytes, NAME);
    struct proto_bytes rest = bytes;
    struct proto_bytes part;
    struct proto_message *message;

    if (name.at == NULL ||
        !is_message(bytes, BIT(NAME) | BIT(FIELD) | BIT(NESTED) | BIT(ENUM) | BIT(OPTIONS), 0)) {
        return damaged(in, "a message without a name");
    }
    if (depth > PROTO_DEPTH_MAX) {
        return err_set(in->err, ERR_SETTINGS, 0, "%s: more than %d messages are nested", in->file,
                       PROTO_DEPTH_MAX);
    }
    message = proto_add_message(in->proto, parent, name.at, true);
    if (!proto_check_size(in->proto, in->err) ||
        !apply_options(in, bytes, map_entry, &features, &message->map_entry)) {
        return false;
    }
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

/* The fields of a file. */
enum {
    FILE_NAME = 1,
    FILE_PACKAGE = 2,
    FILE_IMPORT = 3,
    FILE_MESSAGE = 4,
    FILE_ENUM = 5,
    FILE_OPTIONS = 8,
    FILE_SYNTAX = 12,
    FILE_EDITION = 14,
};

static bool is_file(struct proto_bytes bytes)
{
    return is_message(bytes,
                      BIT(FILE_NAME) | BIT(FILE_PACKAGE) | BIT(FILE_IMPORT) | BIT(FILE_MESSAGE) |
                          BIT(FILE_ENUM) | BIT(FILE_OPTIONS) | BIT(FILE_SYNTAX),
                      BIT(FILE_EDITION));
}

/* Without an edition the syntax decides, and without that it is proto2. */
static bool take_edition(const struct descriptor *in, struct proto_bytes bytes,
                         struct proto_features *features)
{
    struct proto_text syntax = text_of(in, bytes, FILE_SYNTAX);
    uint64_t edition = number_of(bytes, FILE_EDITION);

    if (edition == 0 && (syntax.size == 0 || strcmp(syntax.at, "proto2") == 0)) {
        edition = PROTO_2;
    } else if (edition == 0 && strcmp(syntax.at, "proto3") == 0) {
        edition = PROTO_3;
    }
    return proto_edition((int64_t)edition, features) ||
           err_set(in->err, ERR_SETTINGS, 0,
                   "%s: its syntax or edition isn't known here, only proto2, proto3 and the "
                   "editions 2023 and 2024",
                   in->file);
}

static bool add_file(const struct descriptor *in, struct proto_message *file,
                     struct proto_bytes bytes)
{
    const struct option_numbers options = {.options = FILE_OPTIONS, .features = 50};
    struct proto_features features;
    struct proto_text package = text_of(in, bytes, FILE_PACKAGE);
    struct proto_bytes rest = bytes;
    struct proto_bytes part;

    if (!proto_check_size(in->proto, in->err) || !take_edition(in, bytes, &features) ||
        !apply_options(in, bytes, options, &features, NULL)) {
        return false;
    }
    while (next_message(&rest, FILE_IMPORT, &part)) {
        const char *name = proto_keep(in->proto, part.at, (size_t)(part.end - part.at));

        if (!proto_import(in->proto, name, in->err)) {
            return false;
        }
    }
    file->name = package.at == NULL ? "" : package.at;
    for (rest = bytes; next_message(&rest, FILE_MESSAGE, &part);) {
        if (!add_message(in, file, part, features, 1)) {
            return false;
        }
    }
    for (rest = bytes; next_message(&rest, FILE_ENUM, &part);) {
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

bool proto_is_descriptor(const uint8_t *bytes, size_t size)
{
    /* To is_file, a set is a file that has only names. */
    return is_file((struct proto_bytes){.at = bytes, .end = bytes + size});
}

bool proto_take_descriptors(struct proto *proto, const char *name, const uint8_t *bytes,
                            size_t size, struct err *err)
{
    struct descriptor in = {.proto = proto, .file = name, .err = err};
    struct proto_bytes all = {.at = bytes, .end = bytes + size};
    struct proto_bytes file = all;
    bool set = is_set(all);

    while (set ? next_message(&all, 1, &file) : all.at < all.end) {
        struct proto_text file_name = text_of(&in, file, FILE_NAME);
        struct proto_message *top;

        if (!is_file(file)) {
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
