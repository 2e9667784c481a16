/* What a record's schema says about its values, in the terms of Kafka Connect and Debezium. JSON
 * doesn't tell that 20811 is a day, or that "1234" is the decimal -26588.24.
 *
 * A type describes the JSON that the job sees. Where a decoder has made a text of a time already
 * (avro.h), or a number of a decimal, the kind is the same: the JSON's own type tells the two forms
 * apart. Protobuf has more forms:
 *
 * | FIELD_DATE | {"year":2026,"month":12,"day":24} |
 * | FIELD_TIME | {"hours":13,"minutes":45,"seconds":0,"nanos":123000000} |
 * | FIELD_DURATION | seconds with a fraction, 1.5; `digits` is 0 |
 * | FIELD_VARIABLE_DECIMAL | a number |
 * | FIELD_TEXT | a number, for a value that its enum has no name for |
 *
 * Types are trees, and don't change once they are made. Any thread. */
#ifndef FIELD_TYPE_H
#define FIELD_TYPE_H

#include <stddef.h>

struct avro_type;
struct yyjson_doc;
struct yyjson_val;

enum field_kind {
    FIELD_ANY, /* the schema doesn't tell: a union, or a type that has itself inside */
    FIELD_BOOLEAN,
    FIELD_INT16,
    FIELD_INT32,
    FIELD_INT64,
    FIELD_FLOAT32,
    FIELD_FLOAT64,
    FIELD_TEXT,
    FIELD_BYTES, /* base64 */
    FIELD_LIST,
    FIELD_MAP,
    FIELD_STRUCT,

    FIELD_DECIMAL,          /* a number, or base64 of its digits as a whole number */
    FIELD_VARIABLE_DECIMAL, /* {"scale":5,"value":"BMsv"} */
    FIELD_DATE,             /* days since 1970, or a text; so for the next four */
    FIELD_TIME,             /* since midnight */
    FIELD_TIMESTAMP,        /* since 1970, on a clock without a zone */
    FIELD_INSTANT,          /* since 1970 in UTC */
    FIELD_DURATION,
    FIELD_ZONED_TIME, /* a text */
    FIELD_JSON,       /* a text with a document in it */
    FIELD_BITS,       /* base64, the lowest byte first */
    FIELD_POINT,      /* {"x":1.5,"y":-2.0,"wkb":"…","srid":null} */
    FIELD_GEOMETRY,   /* {"wkb":"…","srid":4326} */
    FIELD_UUID,
    FIELD_XML,
};

enum {
    FIELD_DEPTH_MAX = 16,    /* what lies deeper is FIELD_ANY */
    FIELD_COUNT_MAX = 20000, /* types in a tree of field_build.h; the deepest are cut first */
    FIELD_SIZE_MAX = 1000,   /* of `digits` and `precision`; for FIELD_BITS there is no limit */
};

/* Zero is FIELD_ANY. */
struct field_type {
    enum field_kind kind;
    /* Of a decimal, its scale. Of a time, its unit: 3 for ms, 6 for µs, 9 for ns. Of bits, how
     * many there are; 0 = that varies. */
    int digits;
    int precision;           /* of a decimal; 0 = unknown */
    bool is_required;        /* never null */
    bool has_default;        /* of a struct's member: one that isn't null */
    bool is_masked;          /* Debezium masks, hashes or truncates its values */
    bool shows_masks;        /* of a struct: its format would tell `is_masked` of a member */
    bool has_unusable_scale; /* a decimal that has kept its base kind for that reason */
    bool is_unchecked;  /* JSON Schema's number or time: the record may have any digits or text */
    bool was_number;    /* a time that Avro has as a number, and its decoder as a text */
    bool is_structured; /* a time that Debezium sends as an object: {"hour":13,"minute":45,…} */
    bool is_unknown;    /* a logical type of Debezium's that this release doesn't know */
    const char *extension_type; /* the type of PostGIS or pgvector that it stands for; static */
    char *labels;               /* of Debezium's Enum, with commas between; else NULL */
    /* Of a whole record: it is Debezium's change event as Protobuf. There a time is a plain
     * integer, and null can be 0 or "". */
    bool has_lost_logical_types;
    /* Of a whole record that is a union, and so FIELD_ANY: the type of this record's branch; else
     * NULL. Borrowed. Only tables of --append use it. */
    const struct field_type *branch;
    /* Of a union of Avro, and so FIELD_ANY: for avro_union_fields; else NULL. Borrowed. */
    const struct avro_type *avro_union;
    char *name; /* of a struct's member; else NULL */
    /* The default of `has_default`, as a record would have it. NULL = unknown, as Avro's bytes. */
    struct yyjson_doc *default_value;
    /* A struct's members. A list has one, its items; a map one, its values. */
    struct field_type *members;
    size_t count;
};

/* Frees what the type owns, and leaves it zero. */
void field_type_deinit(struct field_type *type);

/* Adds a member of FIELD_ANY, which is valid until the next one is added. `name` is copied; NULL
 * for a list or a map. */
struct field_type *field_type_add(struct field_type *type, const char *name);

/* The struct's member of that name; NULL = it has none, or `type` is NULL. */
const struct field_type *field_type_member(const struct field_type *type, const char *name);

/* What a list or a map has inside; NULL = `type` is neither, or NULL. */
const struct field_type *field_type_item(const struct field_type *type);

/* The type has its base kind, and Kafka Connect calls it `name`: gives it that logical type. An
 * unknown name or NULL leaves its kind. `parameters`: Connect's, an object of texts; may be
 * NULL. */
void field_type_set_logical(struct field_type *type, const char *name,
                            struct yyjson_val *parameters);

/* Makes it a decimal, of two parameters as Connect writes them. Without a scale that can be used it
 * stays as it is. Both may be NULL. */
void field_type_make_decimal(struct field_type *type, const char *scale, const char *precision);

/* The kind of one of Connect's base types, such as "int16". FIELD_ANY: it is none, or NULL. */
enum field_kind field_kind_named(const char *name);

/* A copy of `value`, for `default_value`. */
struct yyjson_doc *field_default_copy(struct yyjson_val *value);

/* Fills a zero type from the `schema` that Connect's JsonConverter writes. */
void field_type_read_connect(struct field_type *type, struct yyjson_val *schema);

#endif
