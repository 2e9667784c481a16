/* An Avro schema as the decoder and the encoder walk it: a tree, or a graph where a type has itself
 * inside. Only avro*.c include this. */
#ifndef AVRO_SCHEMA_H
#define AVRO_SCHEMA_H

#include "formats/avro.h"
#include "formats/json_trail.h"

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
    AVRO_NAME_BYTES_MAX = 1000, /* of a field, a symbol, or a type with its namespace */
    AVRO_DECIMAL_DIGITS = 1000, /* a decimal with more stays bytes */
};

/* A field's default, in Avro's binary form. */
struct avro_default {
    yyjson_val *value; /* while the schema is read; NULL = none, or it doesn't fit the type */
    struct buffer datum;
    yyjson_doc *plain; /* a boolean, a number or a text, as JSON; else NULL */
    bool is_ready;
};

/* A field, a symbol, a branch of a union, or what an array or a map has inside. */
struct avro_part {
    const struct avro_type *type; /* NULL: a symbol */
    char *json; /* of a field or a symbol: `,"name":`; there are at least AVRO_NAME_ROOM bytes */
    size_t json_size;
    const char *name; /* within `json`, so no zero byte follows it */
    size_t name_size;
    struct avro_default *preset; /* of a field; NULL = none */
    bool has_default;            /* … and that default isn't null */
};

struct avro_type {
    enum avro_kind kind;
    uint32_t count;  /* of parts */
    uint32_t digits; /* of a second's fraction; of a decimal, behind the point */
    uint32_t precision;
    int64_t units; /* of a time: so many make a second */
    bool is_fixed; /* has `size` bytes, not a number of them before it */
    size_t size;
    struct avro_part *parts;
    const struct avro_part **by_name; /* a record's or an enum's parts, sorted */
    /* Of a union with several types beside null: the hash of its field's name. Else 0. */
    uint64_t choice_field;
    char *name;                     /* with its namespace; NULL = none */
    struct field_type logical_type; /* beyond what `kind` says; FIELD_ANY = none */
    struct avro_type *next;
};

struct avro {
    const struct avro_type *root;
    struct avro_type *types; /* the newest first */
    char *decimal_mistake;   /* for avro_decimal_mistake */
};

/* Fills `by_name`. ERR_SETTINGS: two fields have one name, and SQL would only see the first. */
MUST_CHECK bool avro_sort_parts(struct avro_type *type, struct err *err);

/* The field or symbol of that name; NULL = there is none. */
const struct avro_part *avro_part_named(const struct avro_type *type, yyjson_val *name);

/* What a branch of a union is called: "long", "date", "shop.Paid". */
const char *avro_type_name(const struct avro_type *type);

/* True: another branch of the union may have the JSON of a value of `branch`. Two numbers don't
 * count, since equal JSON is the same value then. */
bool avro_branch_has_twin(const struct avro_type *choice, const struct avro_type *branch);

/* The union had that branch for the value with that hash. */
struct avro_choice avro_choice_of(const struct avro_type *choice, const struct avro_part *branch,
                                  uint64_t value);

/* Sets the `logical_type` of a type that has its kind and name, from its object in the schema. */
void avro_note_logical_type(struct avro_type *type, yyjson_val *object);

/* Brings all defaults into binary form, while their JSON is there. ERR_SETTINGS: they are
 * too large. */
MUST_CHECK bool avro_encode_defaults(struct avro *avro, struct err *err);

#endif
