/* Hash tables with open addressing that never grow. */
#include "formats/proto_lookup.h"

#include "base/hash.h"
#include "base/mem.h"

#include <string.h>

/* At least half of the slots stay empty, so a search ends. */
static uint32_t slots_for(size_t count)
{
    uint32_t slots = 2;

    while (slots < count * 2) {
        slots *= 2;
    }
    return slots;
}

void proto_numbers_init(struct proto_numbers *numbers, size_t count)
{
    uint32_t slots = slots_for(count);

    numbers->slots = mem_array(slots, sizeof(*numbers->slots));
    numbers->mask = slots - 1;
}

bool proto_numbers_add(struct proto_numbers *numbers, uint32_t number, uint32_t index)
{
    struct proto_number_slot *slot = proto_numbers_slot(numbers, number);

    if (slot->place != 0) {
        return false;
    }
    *slot = (struct proto_number_slot){.number = number, .place = index + 1};
    return true;
}

void proto_names_init(struct proto_names *names, size_t count)
{
    uint32_t slots = slots_for(count);

    names->slots = mem_array(slots, sizeof(*names->slots));
    names->mask = slots - 1;
}

/* The slot with this name, or the empty one where it would be. */
static struct proto_name_slot *slot_of(const struct proto_names *names, const char *text,
                                       size_t size)
{
    for (uint64_t hash = hash_bytes(text, size);; hash++) {
        struct proto_name_slot *slot = &names->slots[hash & names->mask];

        if (slot->place == 0 || (slot->size == size && memcmp(slot->text, text, size) == 0)) {
            return slot;
        }
    }
}

bool proto_names_add(struct proto_names *names, const char *text, uint32_t index)
{
    return proto_names_add_sized(names, text, strlen(text), index);
}

bool proto_names_add_sized(struct proto_names *names, const char *text, size_t size, uint32_t index)
{
    struct proto_name_slot *slot = slot_of(names, text, size);

    if (slot->place != 0) {
        return false;
    }
    *slot = (struct proto_name_slot){.text = text, .size = (uint32_t)size, .place = index + 1};
    return true;
}

uint32_t proto_names_find(const struct proto_names *names, const char *text, size_t size)
{
    return slot_of(names, text, size)->place - 1;
}
