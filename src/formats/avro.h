/* Avro's binary form, read as JSON and written from it, for schemas that are known only at run
 * time.
 *
 * What a value is in JSON, as Kafka Connect's JsonConverter writes it where Avro doesn't say:
 *
 * | Avro | JSON |
 * |---|---|
 * | null, boolean, int, long, string | the same |
 * | float, double | a number; "NaN", "Infinity" and "-Infinity", for which JSON has none |
 * | bytes, fixed | base64 |
 * | enum | its symbol |
 * | array, map, record | a list, an object |
 * | union | the value alone, without the branch's name |
 * | decimal | a number with all its digits: 12.50 |
 * | date | "2026-12-24" |
 * | time-millis, time-micros | "13:45:00.123" |
 * | timestamp-millis, -micros, -nanos | "2026-12-24T13:45:00.123Z", always in UTC |
 * | local-timestamp-… | the same without the Z |
 * | uuid | "5f1b3c1e-…" |
 *
 * SQLite's date functions read these times. Of one type all have the same length, so they sort as
 * texts. A time that isn't between the years 0 and 9999 stays a number. So does a value of any
 * other logical type stay what it is without it.
 *
 * Going back, a value may have other forms, which SQL often gives it:
 *
 * - Numbers may be texts, and 12.0 is a whole number.
 * - 1 and 0 are true and false, because SQLite has no others.
 * - Times may be as SQLite's datetime() writes them, or numbers: those of the Avro. What they have
 *   below the type's unit is cut off. A decimal must have no more digits than its type.
 * - A value for a union keeps the type that it was read with (avro_choices.h). Another value gets
 *   the type that it fits best, the first of several. It is refused if it was read with two types,
 *   or fits two named ones equally. {"Paid": VALUE} names the type, as Avro's own JSON does.
 * - A missing field gets the schema's default, or else null if its type has that.
 * - A field that the schema hasn't is refused, unless it is null: nothing is dropped in silence.
 *
 * Each call's error names the field, as `items[3].price`. Any thread; a schema may be used by
 * several at once. */
#ifndef AVRO_H
#define AVRO_H

#include "base/buffer.h"
#include "base/err.h"
#include "formats/avro_choices.h"
#include "formats/decoded.h"
#include "formats/field_type.h"
#include "formats/schema_file.h"

struct avro;

/* NULL: ERR_SETTINGS, the schema is none, or names a type that neither it nor the files before it
 * define. The texts aren't needed later. */
struct avro *avro_new(const struct schema_file *files, size_t count, struct err *err);
void avro_free(struct avro *avro);

/* The first mistake in a decimal, which Avro's rules then read as bytes; NULL = there is none. */
const char *avro_decimal_mistake(const struct avro *avro);

/* Fills a zero type with what the schema says about the JSON. It borrows only its unions. */
void avro_fields(const struct avro *avro, struct field_type *type);

/* How many branches the schema has. One that is no union has one. */
size_t avro_branch_count(const struct avro *avro);

/* Which of them a datum has; avro_branch_count = it names none. */
size_t avro_branch_of(const struct avro *avro, const void *datum, size_t size);

/* "shop.Paid", or "long". The name lives as long as the schema. */
const char *avro_branch_name(const struct avro *avro, size_t branch);

/* As avro_fields, for the datums of one branch. */
void avro_branch_fields(const struct avro *avro, size_t branch, struct field_type *type);

/* The same for a branch of a field's `avro_union`. False: the union has fewer branches. */
bool avro_union_fields(const struct avro_type *choice, size_t branch, struct field_type *type);

/* Appends a number in Avro's form, as it also stands before bytes. */
void avro_put_long_number(struct buffer *datum, int64_t number);

/* The whole schema is bytes, or a decimal of them. */
bool avro_is_bytes(const struct avro *avro);

/* A datum's JSON may be one text with any letters: a string, a symbol, or base64. */
bool avro_has_text(const struct avro *avro);

/* Appends the JSON of one datum, which takes all `size` bytes, and adds to `choices`, which may be
 * NULL. On failure (ERR_CONTENT) the text is as before. decoded.h has its limit, and `options`. */
MUST_CHECK bool avro_decode(const struct avro *avro, const void *datum, size_t size,
                            unsigned options, struct avro_choices *choices, struct buffer *json,
                            struct err *err);

/* Appends the datum of one text of JSON. `choices` may be NULL. On failure (ERR_CONTENT) the datum
 * is as before. */
MUST_CHECK bool avro_encode(const struct avro *avro, const char *json, size_t size,
                            const struct avro_choices *choices, struct buffer *datum,
                            struct err *err);

/* The same for what SQL sends: JSON, or one text without its quotes. */
MUST_CHECK bool avro_encode_bare(const struct avro *avro, const char *text, size_t size,
                                 const struct avro_choices *choices, struct buffer *datum,
                                 struct err *err);

#endif
