/* A hash of bytes, for tables in memory. It may differ between versions: never store it. Any
 * thread. */
#ifndef HASH_H
#define HASH_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* Each bit of both changes about half the bits of the result. */
static inline uint64_t hash_join(uint64_t hash, uint64_t more)
{
    hash = hash * 0x9E3779B97F4A7C15 + more + 1;
    hash = (hash ^ hash >> 30) * 0xBF58476D1CE4E5B9;
    hash = (hash ^ hash >> 27) * 0x94D049BB133111EB;
    return hash ^ hash >> 31;
}

static inline uint64_t hash_bytes(const char *bytes, size_t size)
{
    uint64_t hash = size;
    uint64_t word;
    size_t at = 0;

    for (; size - at >= sizeof(word); at += sizeof(word)) {
        memcpy(&word, bytes + at, sizeof(word));
        hash = hash_join(hash, word);
    }
    for (word = 0; at < size; at++) {
        word = word << 8 | (uint8_t)bytes[at];
    }
    return hash_join(hash, word);
}

#endif
