/* The rules of earlier releases, for the tables that these releases have filled. Such a table keeps
 * its old rules: otherwise an update wouldn't find its row, or a column would have values in two
 * forms. A table that is filled from scratch gets today's rules. See oncesinkd(8), Upgrade. Any
 * thread. */
#ifndef COMPAT_H
#define COMPAT_H

#include "table/table_def.h"

/* Release 0.2 treated every value as the row itself, even a change event. */
static inline bool compat_opens_envelopes(const struct table_def *def)
{
    return def->release != RELEASE_0_2;
}

/* Release 0.2 stored the record's whole key, such as {"id":1}, in a primary key of one column.
 * Release 0.3 did the same where it found such keys in the table. */
static inline bool compat_keeps_whole_key(const struct table_def *def)
{
    return def->release == RELEASE_0_2 || def->has_whole_keys;
}

/* Release 0.2 let SQLite convert numbers to text: 1.50 became 1.5, and true became 1. */
static inline bool compat_keeps_digits(const struct table_def *def)
{
    return def->release != RELEASE_0_2;
}

/* Releases 0.2 and 0.3 stored a time as its number in text, JSON and untyped columns. */
static inline bool compat_keeps_times(const struct table_def *def)
{
    return def->release != RELEASE_NONE;
}

/* Releases 0.2 and 0.3 ignored a field's logical type. Where a key column has unconverted values,
 * new keys must stay unconverted too, or they wouldn't find their rows. */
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

/* Earlier releases let two topics fill one table by accident. Such a table gets only a warning. */
static inline bool compat_may_share(const struct table_def *def)
{
    return def->release != RELEASE_NONE;
}

#endif
