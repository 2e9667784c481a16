/* Which values of JSON a type takes. Only avro*.c include this. Any thread. */
#ifndef AVRO_FIT_H
#define AVRO_FIT_H

#include "formats/avro_schema.h"

/* How a schema's defaults write bytes: each letter is the byte with its number. Else they are
 * base64. */
enum avro_bytes_form { AVRO_BASE64, AVRO_LETTERS };

/* The higher the better. */
enum avro_fit {
    FIT_NOT,
    FIT_CONVERTED, /* "12" for a number, 1 for true, base64 */
    FIT_ROUGHLY,   /* 12 for a double, any text for a string */
    FIT_EXACTLY,   /* the decoder would write it so, and few other types would */
    FIT_WHOLLY,    /* an object with all fields of a record, and no others */
};

static inline void avro_put_number(struct buffer *datum, int64_t number)
{
    if (number >= 0 && number < 64) {
        *buffer_room(datum, 1) = (char)(number * 2);
        datum->size++;
    } else {
        avro_put_long_number(datum, number);
    }
}

/* Appends a value that has no others inside. false: it doesn't fit, and the caller has to
 * drop what was appended. */
bool avro_put_scalar(struct buffer *datum, const struct avro_type *type, yyjson_val *value,
                     enum avro_bytes_form form);

/* Looks one level into an object, no further. */
enum avro_fit avro_fit(const struct avro_type *type, yyjson_val *value, enum avro_bytes_form form);

/* The branch that {"NAME": VALUE} names, with or without its namespace; NULL = none. */
const struct avro_part *avro_named_branch(const struct avro_type *type, yyjson_val *value);

/* Where the union's null is, or NULL. */
const struct avro_part *avro_null_branch(const struct avro_type *type);

/* Says what the type wants, and what it got instead. Returns false. */
bool avro_refuse(const struct avro_type *type, yyjson_val *value, struct err *err);

#endif
