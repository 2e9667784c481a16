/* Protobuf to JSON and back, for schemas that are known only at run time. Pure functions without
 * I/O; any thread, several may use a schema at a time.
 *
 *     proto_new → proto_named, or proto_indexed for each record → proto_decode, proto_encode → …
 *     → proto_free
 *
 * The JSON is made for SQL, and differs from Protobuf's own JSON where that is hard to use there:
 *
 *   - Fields have the schema's names (`unit_price`, not `unitPrice`), since people write their SQL
 *     with the schema before them. The encoder takes both.
 *   - 64-bit integers are numbers with all their digits, not texts.
 *   - A field whose value is a default isn't in the bytes. It is in the JSON: 0, "", false, [] or
 *     {}, the first name of an enum, or the default that the schema names. What can be absent is
 *     left out when it is: members of a oneof, messages, and fields with `optional`.
 *   - A google.protobuf.Timestamp is a text as "2026-03-01T10:00:00.250000000Z": SQLite's date
 *     functions read it, and it sorts by time. A Duration is a number of seconds, a
 *     confluent.type.Decimal a number with all its digits. Wrappers, Struct, Value, ListValue, Any
 *     and FieldMask are as in Protobuf's own JSON.
 *   - A Value may hold a number that JSON lacks. That is {"@number":"NaN"}, "Infinity" or
 *     "-Infinity": as a mere text it would come back as a Value that holds a text.
 *
 * Enums are names, or the number if the schema has no name for it. Bytes are base64. NaN and the
 * infinities are texts. Fields that the schema doesn't know are left out, extensions too. */
#ifndef PROTO_H
#define PROTO_H

#include "base/buffer.h"
#include "base/err.h"
#include "formats/decoded.h"
#include "formats/field_type.h"
#include "formats/schema_file.h"

struct proto;
struct proto_message;

/* Each file is .proto text, a FileDescriptorProto or a FileDescriptorSet. What Google and Confluent
 * deliver with their serializers (google/protobuf, google/type, confluent) needs no file, nor does
 * an import that is only there for options. NULL: ERR_SETTINGS, with file and line. */
struct proto *proto_new(const struct schema_file *files, size_t count, struct err *err);
void proto_free(struct proto *proto);

/* Calls `found` with each import of a .proto text that needs a file. A compiled schema has none,
 * and a mistake ends the list: proto_new names it. */
void proto_imports(const struct schema_file *file, void (*found)(void *arg, const char *name),
                   void *arg);

/* The message with this name: a full one, as "shop.Order.Line", or one without the package of the
 * last file. NULL as name: the last file's first message. NULL: there is none. */
const struct proto_message *proto_named(const struct proto *proto, const char *name);

/* Another message at the top of the last file that has `part` as a field's type; NULL = none. */
const struct proto_message *proto_user_of(const struct proto *proto,
                                          const struct proto_message *part);

/* "shop.Order.Line" */
const char *proto_name(const struct proto_message *message);

/* Reads which message follows, as Confluent's serializers write it in front of each, and moves *at
 * and *size behind that. NULL: no message of the last file is meant, or one of two
 * (proto_index_is_unsure); both stay. */
const struct proto_message *proto_indexed(const struct proto *proto, const uint8_t **at,
                                          size_t *size);

/* The last file is a text in which a `map<…>` stands before a nested message. A compiled schema has
 * a message for the map's entry there, and serializers count it or not. Only the compiled
 * schema lets proto_indexed read each index. */
bool proto_index_is_unsure(const struct proto *proto);

/* Writes the same as proto_indexed reads. The message is one of the last file. */
void proto_put_index(const struct proto_message *message, struct buffer *datum);

/* Fills a zero type with what the schema says about the message's JSON. It borrows nothing. */
void proto_fields(const struct proto_message *message, struct field_type *type);

/* Appends the message as a JSON object. decoded.h has the `options`. ERR_CONTENT: the bytes are no
 * such message, have an integer that is wider than its field, or are past a limit (decoded.h,
 * proto_types.h); nothing is appended then. */
MUST_CHECK bool proto_decode(const struct proto_message *message, const void *datum, size_t size,
                             unsigned options, struct buffer *json, struct err *err);

/* Appends the message's bytes, fields by number as Google's serializers do. null is the same as no
 * field. A bool may be 0 or 1, as SQLite knows no other, and a number may be in quotes.
 * ERR_CONTENT names the field that doesn't fit, and what it wants; nothing is appended then. */
MUST_CHECK bool proto_encode(const struct proto_message *message, const char *json, size_t size,
                             struct buffer *datum, struct err *err);

/* Is a message with this full name among the records that the JSON was made of? */
typedef bool proto_was_read(const void *arg, const char *name);

/* Which message of the last file to write the JSON as: the one that its "@type" names, else the
 * first. NULL: ERR_CONTENT, as there is none, or as the JSON may as well be another one that was
 * read. A Cancelled must not leave as a Paid because both have the same fields. */
const struct proto_message *proto_choose(const struct proto *proto, const char *json, size_t size,
                                         proto_was_read *was_read, const void *arg,
                                         struct err *err);

#endif
