/* Which rows may go to PostgreSQL in one statement, so that the table ends as if they came one by
 * one.
 *
 * Each row gets a round. Rounds are written in their order, and a round has each key once at most:
 *
 *     rows      a1 b1 a2 -b c1 a3 b2           (-b deletes b)
 *
 *     free      -b c1 a3 | b2                  a1, a2 and b1 would be overwritten at once
 *     kept      a1 b1 | a2 | -b | c1 a3 b2     the order stays, and no row is left out
 *     single    a1 | b1 | a2 | -b | …
 *
 * Any thread. */
#ifndef ROUNDS_H
#define ROUNDS_H

#include "table/table_def.h"

struct round_row {
    uint32_t row;       /* the caller's */
    uint8_t statement;  /* the caller's too: only rows with the same one go together */
    bool has_own_round; /* no other row may be in its round, or be moved past it */
    bool is_needed;     /* it may not be left out */
    bool may_need_row;  /* it may be refused if the table has no row with its key */
    bool erases;        /* it deletes the row with its key, whatever that has */
    bool writes;
    bool key_is_exact; /* no other text means the same key */
    struct bytes key;  /* null = it has none */
    /* Of a write: stands for the columns that it leaves as they are; 0 = none. Such a write must
     * be alone, unless its key is exact. */
    uint64_t kept;
    /* Where a condition protects newer rows (version_guard.h): a write replaces one with the same `source`
     * whose `rank` isn't higher. Without a condition both are 0. */
    bool has_rank;
    int64_t rank;
    uint64_t source;

    uint32_t round; /* rounds_plan sets it */
};

enum { ROUND_LEFT_OUT = 0 }; /* a later row overwrites all that this one does */

/* The steps in the order of their rounds, and in each round by statement; the caller frees the
 * array. */
struct round_row **rounds_plan(struct round_row *items, size_t count, enum table_order order);

/* FNV-1a. Begin with ROUNDS_HASH_FIRST. */
#define ROUNDS_HASH_FIRST UINT64_C(14695981039346656037)

static inline uint64_t rounds_hash(uint64_t hash, struct bytes bytes)
{
    for (int64_t i = 0; i < bytes.size; i++) {
        hash = (hash ^ (unsigned char)bytes.at[i]) * UINT64_C(1099511628211);
    }
    return hash;
}

#endif
