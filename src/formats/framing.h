/* The bytes before a record's data that name its schema, as the serializers of a schema registry
 * write them.
 *
 *     0 │ id, 4 bytes, the highest first │ data
 *     1 │ GUID, 16 bytes │ data
 *
 * Newer serializers may put them into the record's header `__value_schema_id` or `__key_schema_id`
 * instead. Then only the data is in the value. Pure; any thread. */
#ifndef FRAMING_H
#define FRAMING_H

#include <stddef.h>
#include <stdint.h>

#define FRAMING_KEY_HEADER   "__key_schema_id"
#define FRAMING_VALUE_HEADER "__value_schema_id"

enum { FRAMING_ID_SIZE = 5, FRAMING_GUID_SIZE = 17, FRAMING_NAME_SIZE = 37 };

/* How a registry is asked for the schema: by its id, or by its GUID. */
struct framing {
    bool is_guid;
    uint32_t id;
    uint8_t guid[16];
    size_t size; /* so many bytes stand before the data */
};

/* False: they don't begin so. */
bool framing_read(const void *bytes, size_t size, struct framing *framing_out);

bool framing_is_same(const struct framing *a, const struct framing *b);

/* The id or the GUID as text. */
void framing_name(const struct framing *framing, char name[FRAMING_NAME_SIZE]);

void framing_write(uint32_t id, uint8_t bytes[FRAMING_ID_SIZE]);

/* Do data of JSON or Avro follow a registry's id here, though nobody has said so? `size` 0 = no. */
bool framing_is_likely(const void *bytes, size_t size);

#endif
