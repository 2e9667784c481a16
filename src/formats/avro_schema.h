/* An Avro schema as the decoder and the encoder walk it: a tree, or a graph where a type has itself
 * inside. Only avro*.c include this. */
#ifndef AVRO_SCHEMA_H
#define AVRO_SCHEMA_H

#include "formats/avro.h"

#include <yyjson.h>

enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING,
    AVRO_FIXED,
    AVRO_ENUM,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION,
    AVRO_RECORD,
    /* Logical types with a form of their own in JSON. */
    AVRO_DECIMAL,
    AVRO_DATE,
    AVRO_TIME,
    AVRO_TIMESTAMP,
    AVRO_LOCAL_TIMESTAMP,
    AVRO_UUID, /* as 16 bytes; as a text it is AVRO_STRING */
};

enum {
    AVRO_NAME_ROOM = 24,
    AVRO_DEPTH_MAX = 200,       /* records, arrays, maps and unions inside each other */
    AVRO_DECIMAL_DIGITS = 1000, /* a decimal with more stays bytes */
};

/* A field's default, in Avro's binary form. */
struct avro_default {
    yyjson_val *value; /* while the schema is read; NULL = none, or it doesn't fit the type */
    struct json_writer datum;
    bool is_ready;
};

/* A field, a symbol, a branch of a union, or what an array or a map has inside. */
struct avro_part {
    const struct avro_type *type; /* NULL: a symbol */
    char *json; /* of a field or a symbol: `,"name":`; there are at least AVRO_NAME_ROOM bytes */
    size_t json_size;
    struct avro_default *preset; /* of a field; NULL = none */
};

struct avro_type {
    enum avro_kind kind;
    uint32_t count;  /* of parts */
    uint32_t digits; /* of a second's fraction; of a decimal, behind the point */
    uint32_t precision;
    bool is_fixed; /* has `size` bytes, not a number of them before it */
    size_t size;
    struct avro_part *parts;
    char *name;                /* with its namespace; NULL = none */
    struct field_type meaning; /* beyond what `kind` says; FIELD_ANY = none. It owns nothing */
    struct avro_type *next;
};

struct avro {
    const struct avro_type *root;
    struct avro_type *types; /* the newest first */
};

/* A field's or a symbol's own name. */
static inline const char *avro_part_name(const struct avro_part *part, size_t *size_out)
{
    *size_out = part->json_size - 4;
    return part->json + 2;
}

/* Where in a record something is wrong. The path grows at its front, on the way up from there, so
 * that it costs nothing while all is well. Zero at first. */
struct avro_trail {
    char text[200];
    size_t size; /* at the text's end */
    bool is_full;
};

void avro_trail_name(struct avro_trail *trail, const char *name, size_t size);
void avro_trail_index(struct avro_trail *trail, uint64_t index);

/* Puts the path before the error's text. Returns false. */
bool avro_trail_tell(const struct avro_trail *trail, struct err *err);

/* Sets the `meaning` of a type that has its kind and name, from its object in the schema. */
void avro_note_meaning(struct avro_type *type, yyjson_val *object);

/* Brings all defaults into binary form, while their JSON is there. */
void avro_encode_defaults(struct avro *avro);

#endif
