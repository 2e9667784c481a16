/* Only hashes are kept. With 64 bits, two of one batch are as good as never the same. */
#include "formats/avro_choices.h"

#include "base/hash.h"
#include "base/mem.h"

#include <yyjson.h>

enum { ROOM_FIRST = 256 };

void avro_choices_deinit(struct avro_choices *choices)
{
    free(choices->slots);
    *choices = (struct avro_choices){0};
}

static uint64_t choice_hash(struct avro_choice choice)
{
    uint64_t hash = hash_join(hash_join(choice.value, choice.type), choice.field);

    return hash == 0 ? 1 : hash;
}

/* The slot that has the hash, or the free one where it belongs. */
static uint64_t *choices_slot(const struct avro_choices *choices, uint64_t hash)
{
    size_t at = hash & (choices->room - 1);

    while (choices->slots[at] != 0 && choices->slots[at] != hash) {
        at = (at + 1) & (choices->room - 1);
    }
    return &choices->slots[at];
}

static void choices_put(struct avro_choices *choices, uint64_t hash)
{
    uint64_t *slot = choices_slot(choices, hash);

    choices->count += *slot == 0;
    *slot = hash;
}

void avro_choices_add(struct avro_choices *choices, struct avro_choice choice)
{
    if (2 * choices->count >= choices->room) {
        struct avro_choices grown = {.room = choices->room == 0 ? ROOM_FIRST : 2 * choices->room};

        grown.slots = mem_array(grown.room, sizeof(*grown.slots));
        for (size_t i = 0; i < choices->room; i++) {
            if (choices->slots[i] != 0) {
                choices_put(&grown, choices->slots[i]);
            }
        }
        free(choices->slots);
        *choices = grown;
    }
    choices_put(choices, choice_hash(choice));
    choice.field = 0;
    choices_put(choices, choice_hash(choice));
}

bool avro_choices_have(const struct avro_choices *choices, struct avro_choice choice)
{
    return choices->count > 0 && *choices_slot(choices, choice_hash(choice)) != 0;
}

uint64_t avro_choices_hash_value(yyjson_val *value)
{
    size_t size = 0;
    char *json = yyjson_val_write(value, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &size);
    uint64_t hash = hash_bytes(json, json == NULL ? 0 : size);

    free(json);
    return hash;
}

uint64_t avro_choices_hash_json(const char *json, size_t size)
{
    yyjson_doc *doc;
    uint64_t hash;

    /* Only escapes can be spelt in several ways. */
    if (memchr(json, '\\', size) == NULL) {
        return hash_bytes(json, size);
    }
    doc = yyjson_read(json, size, YYJSON_READ_NUMBER_AS_RAW);
    hash = avro_choices_hash_value(yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
    return hash;
}
