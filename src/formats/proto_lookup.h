/* Finds fields, enum values and types of a schema by their number or name. Made once, when all of
 * them are known; then any thread may look. */
#ifndef PROTO_LOOKUP_H
#define PROTO_LOOKUP_H

#include <stddef.h>
#include <stdint.h>

#define PROTO_NONE UINT32_MAX /* "not there" */

struct proto_number_slot {
    uint32_t number;
    uint32_t place; /* index + 1; 0 = empty */
};

/* Numbers are mostly 1, 2, 3 …: then each is in the slot where it is looked for first. */
struct proto_numbers {
    struct proto_number_slot *slots; /* a power of two, at least twice the entries */
    uint32_t mask;
};

void proto_numbers_init(struct proto_numbers *numbers, size_t count);

/* false: the number is there already, and stays as it is. */
bool proto_numbers_add(struct proto_numbers *numbers, uint32_t number, uint32_t index);

/* The slot with this number, or the empty one where it would be. Each number has its own odd step
 * from slot to slot, so a search doesn't walk along the whole row 1, 2, 3 … */
static inline struct proto_number_slot *proto_numbers_slot(const struct proto_numbers *numbers,
                                                           uint32_t number)
{
    uint32_t at = number & numbers->mask;

    while (numbers->slots[at].place != 0 && numbers->slots[at].number != number) {
        uint32_t step = (uint32_t)(number * UINT64_C(0x9E3779B97F4A7C15) >> 32) | 1;

        at = (at + step) & numbers->mask;
    }
    return &numbers->slots[at];
}

static inline uint32_t proto_numbers_find(const struct proto_numbers *numbers, uint32_t number)
{
    return proto_numbers_slot(numbers, number)->place - 1; /* PROTO_NONE for an empty slot */
}

struct proto_name_slot {
    const char *text;
    uint32_t size;
    uint32_t place;
};

struct proto_names {
    struct proto_name_slot *slots;
    uint32_t mask;
};

void proto_names_init(struct proto_names *names, size_t count);

/* Borrows the text. false: there is such a name already, and stays as it is. */
bool proto_names_add(struct proto_names *names, const char *text, uint32_t index);
bool proto_names_add_sized(struct proto_names *names, const char *text, size_t size,
                           uint32_t index);
uint32_t proto_names_find(const struct proto_names *names, const char *text, size_t size);

#endif
