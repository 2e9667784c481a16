/* A schema that records are read and written with, whichever kind it is. Main thread. */
#ifndef SCHEMA_H
#define SCHEMA_H

#include "base/buffer.h"
#include "base/err.h"
#include "formats/decoded.h"
#include "formats/schema_file.h"
#include "protocol/records.h"

enum schema_kind { SCHEMA_AVRO, SCHEMA_PROTOBUF, SCHEMA_JSON, SCHEMA_NUMBER };

struct schema;

/* `files`: schema_file.h has their order. `message`: of Protobuf; "" = the file's first; NULL = the
 * schema is a registry's: the records tell which, and those that we write are the file's first.
 * NULL: ERR_SETTINGS. */
struct schema *schema_new(enum schema_kind kind, const struct schema_file *files, size_t count,
                          const char *message, struct err *err);

/* A record is one number, as Kafka's serializers write it. `kind`: an integer's or a float's. Such
 * a schema only reads. */
struct schema *schema_new_number(enum field_kind kind);
void schema_free(struct schema *schema); /* accepts NULL */

/* `index`: where a Protobuf record says which message it is, if not in front of `data` (NULL).
 * `choices`: gets the types that Avro's unions had, for schema_encode; may be NULL. `options`:
 * as in decoded.h.
 *
 * made_out->text is what the pipeline sees: JSON, or the text itself where all of the record is one
 * text. It is in `room`, or a part of `data`. The type lives as long as the schema. ERR_CONTENT:
 * the data don't fit the schema. */
MUST_CHECK bool schema_decode(struct schema *schema, struct bytes data, const struct bytes *index,
                              unsigned options, struct avro_choices *choices, struct buffer *room,
                              struct translated *made_out, struct err *err);

/* Of a Protobuf file whose message the settings don't name: the first message is a field's type in
 * this other one, so either may be meant. NULL = there is no such message. */
const char *schema_outer_message(const struct schema *schema, const char **first_out);

/* `text` is decoded already: gives it the type that schema_decode would. With Protobuf, the
 * settings must have named the message. */
struct translated schema_describe(struct schema *schema, struct bytes text);

/* Appends the record's data, after the bytes that name the schema: with Protobuf there is also the
 * message. ERR_CONTENT names the field that doesn't fit. */
MUST_CHECK bool schema_encode(struct schema *schema, const struct bytes *text,
                              const struct avro_choices *choices, struct buffer *data,
                              struct err *err);

#endif
