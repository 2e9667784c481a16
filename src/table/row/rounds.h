/* Groups rows into *rounds*, so that PostgreSQL can write many rows with one statement, and the
 * table still ends up as if they came one by one.
 *
 * Rounds are written in order, and a round has each key at most once. The table's enum table_order
 * says how far rows may be moved:
 *
 *     rows      a1 b1 a2 -b c1 a3 b2           (-b deletes b)
 *
 *     free      -b c1 a3 | b2                  a1, a2 and b1 would be overwritten at once
 *     kept      a1 b1 | a2 | -b | c1 a3 b2     the order stays
 *     single    a1 | b1 | a2 | -b | …
 *
 * Where the order is kept, a2 is left out only if a1, a2 and a3 have the same `unique` values: then
 * no other row can notice it. PostgreSQL needs ever longer for each further version that one
 * transaction gives a row.
 *
 * Any thread. */
#ifndef ROUNDS_H
#define ROUNDS_H

#include "table/def/table_def.h"

struct round_row {
    uint32_t row;       /* the caller's index */
    uint8_t statement;  /* the caller's kind of statement: only rows of one kind go together */
    bool has_own_round; /* no other row may be in its round, or be moved past it */
    bool is_needed;     /* it may not be left out */
    bool may_need_row;  /* it may be refused if the table has no row with its key */
    bool erases;        /* it deletes the row with its key; `is_guarded` may spare it */
    bool writes;
    bool key_is_exact; /* no other text is the same key (column_tells_apart) */
    struct bytes key;  /* null = it has none */
    /* For a write: a hash of the columns that it leaves unchanged; 0 = none. Such a write needs
     * has_own_round, unless its key is exact. */
    uint64_t kept;
    /* A hash of the columns whose null is refused over a large value; 0 = none. The table must have
     * the earlier row's values by then. */
    uint64_t toast_nulls;
    /* For a write: a hash of its values in the columns of all unique indexes. 0 = these aren't
     * known, or other rows may depend on more than these. */
    uint64_t unique;
    bool is_guarded; /* a version guard may skip it */
    /* With a version guard (version_guard.h), a row overwrites an earlier one only if it has the
     * same `source` (a hash of topic and partition) and at least that `rank` (version or
     * timestamp). Without a guard both are 0. */
    bool has_rank;
    int64_t rank;
    uint64_t source;

    /* rounds_plan sets these. */
    uint32_t round;
    const struct round_row *earlier; /* the last row before it with its key; NULL = none is known */
};

enum { ROUND_LEFT_OUT = 0 }; /* a later row overwrites all that this one does */

/* Sets each row's round. Returns the rows sorted by round, and within a round by statement; the
 * caller frees the array. */
struct round_row **rounds_plan(struct round_row *rows, size_t count, enum table_order order);

#endif
