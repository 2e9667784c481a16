/* A schema of Protobuf in memory: one model, whether it came as .proto text or compiled.
 *
 *     proto_take_text, proto_take_descriptors   add messages, fields and enums, file by file
 *     proto_link                                finds the types that fields name; what is looked up
 *                                               for each record is made here
 *
 * After that nothing changes it. */
#ifndef PROTO_TYPES_H
#define PROTO_TYPES_H

#include "base/mem.h"
#include "formats/proto.h"
#include "formats/proto_lookup.h"

enum {
    PROTO_DEPTH_MAX = 100, /* messages in messages, as Google's libraries have it */
    PROTO_FIELD_NUMBER_MAX = (1 << 29) - 1,
    PROTO_PARTS_MAX = 1000000,   /* files, messages, fields, enums and their values, together */
    PROTO_NAME_BYTES_MAX = 1000, /* of a type with its package and outer messages, or of a field */
};

/* With the numbers of descriptor.proto. */
enum proto_type {
    PROTO_NAMED, /* until proto_link knows what the name means */
    PROTO_DOUBLE,
    PROTO_FLOAT,
    PROTO_INT64,
    PROTO_UINT64,
    PROTO_INT32,
    PROTO_FIXED64,
    PROTO_FIXED32,
    PROTO_BOOL,
    PROTO_STRING,
    PROTO_GROUP,
    PROTO_MESSAGE,
    PROTO_BYTES,
    PROTO_UINT32,
    PROTO_ENUM,
    PROTO_SFIXED32,
    PROTO_SFIXED64,
    PROTO_SINT32,
    PROTO_SINT64,
    PROTO_TYPES
};

/* How the bytes of a value begin and end. */
enum proto_wire_type {
    PROTO_VARINT,
    PROTO_64_BITS,
    PROTO_SIZED,
    PROTO_GROUP_BEGIN,
    PROTO_GROUP_END,
    PROTO_32_BITS
};

struct proto_text {
    const char *at;
    size_t size;
};

enum { PROTO_TEXT_SPARE = 24 }; /* so many bytes of `key` and `absent` can be read in any case */

struct proto_field {
    /* ---- as the schema has it ---- */
    const char *name;
    const char *json_name;           /* NULL = made of the name */
    const char *type_name;           /* NULL = a type without a name */
    struct proto_text default_value; /* a number, a name, or the string itself; at = NULL: none */
    uint32_t number;
    uint32_t oneof; /* PROTO_NONE = in none; proto_link makes it its first member's index */
    enum proto_type type;
    bool repeated;
    bool required;
    bool presence; /* whether it is set can be told */
    bool packed;   /* when written; both are read */
    bool delimited;
    const char *connect_type, *scale, *precision; /* from confluent.field_meta; NULL = none */

    /* ---- made by proto_link ---- */
    enum proto_wire_type wire;
    const struct proto_message *message;
    const struct proto_enum *enumeration;
    bool map;
    struct proto_text key;    /* `,"name":` */
    struct proto_text absent; /* `,"name":0`: what is written when it isn't there; may be empty */
};

struct proto_enum {
    const char *name;
    struct proto_enum_value {
        const char *name;
        int32_t number;
    } *values; /* the first one is the default */
    size_t count;
    bool null; /* google.protobuf.NullValue, which is null in JSON */
    struct proto_numbers by_number;
    struct proto_names by_name;
};

/* Messages whose JSON isn't an object with their fields. */
enum proto_form {
    PROTO_OBJECT,
    PROTO_BARE, /* the value of its only field that is set: wrappers, Struct, Value, ListValue */
    PROTO_TIMESTAMP,
    PROTO_DURATION,
    PROTO_FIELD_MASK,
    PROTO_DECIMAL,
    PROTO_ANY,
};

struct proto_message {
    const char *name; /* with package and outer messages; of a file's top the package */
    const struct proto *proto;
    struct proto_message *parent; /* NULL = it is a file's top */
    bool listed;                  /* it is in its parent's `nested` … */
    size_t index;                 /* … here */
    struct proto_message **nested;
    size_t nested_count;
    struct proto_field *fields;
    size_t count;
    bool map_entry;
    size_t maps;          /* so many `map<…>` were read in it */
    size_t maps_before;   /* of its parent */
    bool is_index_unsure; /* of a file's top: proto_index_is_unsure */

    enum proto_form form;
    struct proto_numbers by_number;
    struct proto_names by_name;
    uint32_t *order; /* the fields' indexes, by number */
};

struct proto {
    struct arena texts;
    struct proto_message **messages; /* all, and the files */
    size_t message_count;
    struct proto_enum **enums;
    size_t enum_count;
    struct proto_file {
        const char *name;
        /* A message without fields, in which the others are nested. NULL = the file is imported,
         * but missing. */
        struct proto_message *top;
    } *files;
    size_t file_count;
    struct proto_names file_names;
    size_t part_count;
    const char *long_name;            /* one that is too long; NULL = none is */
    const struct proto_message *file; /* the last one's top */
    struct proto_names types;         /* messages, then enums */
};

/* What `syntax`, `edition` and `features` decide. */
struct proto_features {
    bool presence; /* of fields that say nothing about it */
    bool required;
    bool packed;
    bool delimited;
};

/* ---- for the two readers ---- */

/* The top of a new file; NULL: there is a file with this name already, and it stays as it is. In
 * the end the reader makes it proto->file. */
struct proto_message *proto_add_file(struct proto *proto, const char *name);

/* An imported file: taken before, one that we have ourselves, or noted as missing. */
bool proto_import(struct proto *proto, const char *name, struct err *err);

/* A message that isn't `listed` can't be found by
 * its name, and has no place in Confluent's indexes: they count what stands in the schema. */
struct proto_message *proto_add_message(struct proto *proto, struct proto_message *parent,
                                        const char *name, bool listed);

void proto_add_field(struct proto *proto, struct proto_message *message,
                     const struct proto_field *field);

/* One of the `params` in the option confluent.field_meta. The field borrows `value`. Both texts may
 * be NULL. */
void proto_add_param(struct proto_field *field, const char *key, const char *value);

struct proto_enum *proto_add_enum(struct proto *proto, const struct proto_message *parent,
                                  const char *name);
void proto_add_value(struct proto *proto, struct proto_enum *enumeration, const char *name,
                     int32_t number);

/* Readers ask before each part that they add. ERR_SETTINGS: the schema is past a limit. */
MUST_CHECK bool proto_check_size(const struct proto *proto, struct err *err);

/* A text that lives as long as the schema. */
char *proto_keep(struct proto *proto, const void *text, size_t size);

/* With the numbers of descriptor.proto. */
enum { PROTO_2 = 998, PROTO_3 = 999, PROTO_2023 = 1000, PROTO_2024 = 1001 };
enum proto_feature { PROTO_PRESENCE = 1, PROTO_ENCODING = 3, PROTO_FRAMING = 5 };

/* false: a later edition than we know, or none. */
bool proto_edition(int64_t edition, struct proto_features *features_out);

/* false: it is one of the three features, with a value that we don't know. */
MUST_CHECK bool proto_feature(struct proto_features *features, uint64_t feature, uint64_t value);

MUST_CHECK bool proto_take_text(struct proto *proto, const char *name, const char *text,
                                size_t size, struct err *err);

/* Its first word is one that a .proto text begins with. */
bool proto_begins_as_text(const char *text, size_t size);

/* For proto_imports. */
void proto_text_imports(const char *text, size_t size, void (*found)(void *arg, const char *name),
                        void *arg);

/* A FileDescriptorProto or a FileDescriptorSet. The first call looks at the outer fields only. */
bool proto_is_descriptor(const uint8_t *bytes, size_t size);
MUST_CHECK bool proto_take_descriptors(struct proto *proto, const char *name, const uint8_t *bytes,
                                       size_t size, struct err *err);

/* ---- after them ---- */

MUST_CHECK bool proto_link(struct proto *proto, struct err *err);

/* A message's index, or that of an enum and the number of messages; PROTO_NONE = there is no such
 * type. The name is as a schema writes it in `scope`, which is a message or a package. */
uint32_t proto_find_type(const struct proto *proto, const char *scope, const char *name);

/* The text of a file that comes with Protobuf or Confluent's serializers; NULL = it is none. */
const char *proto_own_file(const char *name);

/* Undoes C's escapes in place, and returns the new size. */
size_t proto_unescape(char *text, size_t size);

#endif
