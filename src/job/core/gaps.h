/* The gaps that the reader has seen ahead in one partition: offsets that have no record for it,
 * after retention, compaction or an aborted transaction. The limits don't count them.
 *
 *     offsets    ██████░░░░░░░░░░░░████░░░░░░░░██████████
 *     counted    1 … 6             7…10        11 …
 *
 * Gaps are only a hint for the plan: they make a range longer, and all of that range is read. So a
 * forgotten gap costs time, and never a record. Pure; any thread. */
#ifndef GAPS_H
#define GAPS_H

#include <stddef.h>
#include <stdint.h>

/* A gap of at most so many offsets counts as records, as in Spark. So transaction markers don't
 * change what a batch takes. */
enum { GAP_COUNTED_OFFSETS_MAX = 100 };

struct gap {
    int64_t from, until;
};

/* Zero at first. */
struct gaps {
    struct gap *items; /* ascending; no two touch */
    size_t count;
};

/* Leaves the struct zero. */
void gaps_deinit(struct gaps *gaps);

/* Adds a gap that isn't empty. It may overlap known ones. */
void gaps_add(struct gaps *gaps, struct gap gap);

/* Forgets the gaps' offsets below `offset`, and returns how many those were. */
int64_t gaps_take(struct gaps *gaps, int64_t offset);

/* How many offsets below `offset` lie in gaps. */
int64_t gaps_below(const struct gaps *gaps, int64_t offset);

/* A range begins at or below the first gap, and would end at `until`. Returns where it ends if gaps
 * don't count. That is never inside a gap, or at the beginning of one. */
int64_t gaps_extend(const struct gaps *gaps, int64_t until);

#endif
