/* All that earlier releases did differently, for the tables that they have filled. Such a table
 * goes on as it was: else an update wouldn't find its row, or a column would have two forms. A
 * table that is filled anew gets today's rules. oncesinkd(8), Upgrade, tells users of it. Any
 * thread. */
#ifndef COMPAT_H
#define COMPAT_H

#include "table/table_def.h"

/* Release 0.2 took each value for the row itself, also a change event. */
static inline bool compat_opens_envelopes(const struct table_def *def)
{
    return def->release != RELEASE_0_2;
}

/* Release 0.2 gave a key of one column the record's whole key, such as {"id":1}. 0.3 went on so
 * where it found such keys in the table. */
static inline bool compat_keeps_whole_key(const struct table_def *def)
{
    return def->release == RELEASE_0_2 || def->has_whole_keys;
}

/* Release 0.2 left it to SQLite to make a text of a number: 1.50 was 1.5, and true was 1. */
static inline bool compat_keeps_digits(const struct table_def *def)
{
    return def->release != RELEASE_0_2;
}

/* Release 0.3 stored a time as its number where the column takes anything, which did no harm. */
static inline bool compat_keeps_times(const struct table_def *def)
{
    return def->release != RELEASE_NONE;
}

/* Neither release knew a field's type. Where a key column took the value as it came, rows are found
 * only by that form. */
static inline bool compat_takes_types(const struct table_def *def, const struct column *column,
                                      bool in_key)
{
    if (def->release == RELEASE_0_2) {
        return false;
    }
    if (def->release == RELEASE_NONE || !in_key) {
        return true;
    }
    return !def->dialect->is_ledger && column->kind != COLUMN_TEXT;
}

/* Two topics may have filled one table by accident. That is only warned of. */
static inline bool compat_may_share(const struct table_def *def)
{
    return def->release != RELEASE_NONE;
}

#endif
