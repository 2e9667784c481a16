/* A small set of hashes, as a sorted array. A set belongs to one thread. */
#ifndef HASH_SET_H
#define HASH_SET_H

#include "base/mem.h"
#include "base/search.h"

#include <stdlib.h>
#include <string.h>

/* Zero is empty. */
struct hash_set {
    uint64_t *items;
    size_t count;
};

static inline void hash_set_deinit(struct hash_set *set)
{
    free(set->items);
    *set = (struct hash_set){0};
}

/* The hash's index, or else where it would be. */
static inline size_t hash_set_search(const struct hash_set *set, uint64_t hash)
{
    struct search search = {.until = set->count};

    while (search_next(&search)) {
        search_narrow(&search, set->items[search.at] < hash);
    }
    return search.at;
}

static inline bool hash_set_has(const struct hash_set *set, uint64_t hash)
{
    const size_t at = hash_set_search(set, hash);

    return at < set->count && set->items[at] == hash;
}

/* False: the set has it already. */
static inline bool hash_set_add(struct hash_set *set, uint64_t hash)
{
    const size_t at = hash_set_search(set, hash);

    if (at < set->count && set->items[at] == hash) {
        return false;
    }
    set->items = mem_grow(set->items, set->count + 1, sizeof(hash));
    memmove(set->items + at + 1, set->items + at, (set->count++ - at) * sizeof(hash));
    set->items[at] = hash;
    return true;
}

#endif
