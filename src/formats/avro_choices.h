/* Which types of their unions the values of a batch had. JSON doesn't tell: {"id":7} may be a Paid
 * or a Cancelled, and 7 an int or a long. The decoder notes the type, and the encoder finds it
 * again by the value's text, wherever the SQL has put the value. One thread at a time. */
#ifndef AVRO_CHOICES_H
#define AVRO_CHOICES_H

#include <stddef.h>
#include <stdint.h>

/* A set of hashes. Zero at first. */
struct avro_choices {
    uint64_t *slots; /* 0 = free */
    size_t count;
    size_t room; /* a power of two */
};

/* Hashes of a value's JSON, of the type's name, and of the name of the field that has the union. */
struct avro_choice {
    uint64_t value, type;
    uint64_t field; /* 0 = any */
};

void avro_choices_deinit(struct avro_choices *choices);

/* Adds it for its field, and for any field. */
void avro_choices_add(struct avro_choices *choices, struct avro_choice choice);
bool avro_choices_have(const struct avro_choices *choices, struct avro_choice choice);

struct yyjson_val;

/* Both give the same hash for the same value. `json` is valid, and has no blanks. */
uint64_t avro_choices_hash_json(const char *json, size_t size);
uint64_t avro_choices_hash_value(struct yyjson_val *value);

#endif
