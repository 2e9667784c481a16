/* A sorted array. It stays short: the reader looks at most one source_take ahead, and takes the
 * gaps that it passes. */
#include "job/core/gaps.h"

#include "base/clamp.h"
#include "base/mem.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

void gaps_deinit(struct gaps *gaps)
{
    free(gaps->items);
    *gaps = (struct gaps){0};
}

void gaps_add(struct gaps *gaps, struct gap gap)
{
    size_t after = gaps->count; /* `gap` replaces items[first … after) */
    size_t first;

    assert(gap.from < gap.until);
    while (after > 0 && gaps->items[after - 1].from > gap.until) {
        after--;
    }
    for (first = after; first > 0 && gaps->items[first - 1].until >= gap.from; first--) {
        const struct gap *known = &gaps->items[first - 1];

        gap.from = known->from < gap.from ? known->from : gap.from;
        gap.until = known->until > gap.until ? known->until : gap.until;
    }
    gaps->items = mem_grow(gaps->items, gaps->count + 1, sizeof(gap));
    memmove(&gaps->items[first + 1], &gaps->items[after], (gaps->count - after) * sizeof(gap));
    gaps->items[first] = gap;
    gaps->count = first + 1 + gaps->count - after;
}

int64_t gaps_take(struct gaps *gaps, int64_t offset)
{
    int64_t taken = gaps_below(gaps, offset);
    size_t kept = 0;

    for (size_t i = 0; i < gaps->count; i++) {
        struct gap gap = gaps->items[i];

        if (gap.until > offset) {
            gap.from = clamp(offset, gap.from, gap.until);
            gaps->items[kept++] = gap;
        }
    }
    gaps->count = kept;
    if (kept == 0 && taken > 0) {
        gaps_deinit(gaps); /* there may be thousands of partitions */
    }
    return taken;
}

int64_t gaps_below(const struct gaps *gaps, int64_t offset)
{
    int64_t below = 0;

    for (size_t i = 0; i < gaps->count; i++) {
        below += clamp(offset, gaps->items[i].from, gaps->items[i].until) - gaps->items[i].from;
    }
    return below;
}

int64_t gaps_extend(const struct gaps *gaps, int64_t until)
{
    for (size_t i = 0; i < gaps->count && gaps->items[i].from <= until; i++) {
        until += gaps->items[i].until - gaps->items[i].from;
    }
    return until;
}
