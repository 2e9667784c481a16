/* A partition of the batch under way: what is to be read of it, how far that is, and how long its
 * leader was waited for. Plain data. */
#ifndef SOURCE_READING_H
#define SOURCE_READING_H

#include "parts/slow_fetch/slow_fetch.h"
#include "protocol/batch.h"

struct source_partition;

struct source_reading {
    struct range range; /* [from, until) is to be read; when that is empty, it is done at once */

    int64_t next;  /* first offset that wasn't taken */
    int32_t epoch; /* leader epoch of the record before `next`; −1 = unknown */
    bool done;     /* everything was taken */
    struct source_partition *partition; /* source.c */

    /* The wait for its leader. */
    int64_t asked_ms;  /* when it was last asked and the leader owed an answer; 0 = it doesn't */
    int64_t waited_ms; /* in this batch */
    int64_t silent_ms; /* … since something last came */
    uint64_t arrivals; /* how often something came */
    bool is_slow;      /* one of these times is long: parts/slow_fetch/ has to look */
    struct slow_fetch_reading slow;
};

/* It was asked. `came`: records, or the position moved over what can't be read. `is_owed`: there
 * may be more, and the leader has to answer.
 *
 * Only the time between two askings counts, and little of a long one: that was our own (the output
 * was full, a slice was committed, the process stood still), and what comes after it may have been
 * there for long. now_ms: always of the same monotonic clock. */
void source_reading_asked(struct source_reading *reading, bool came, bool is_owed, int64_t now_ms);

/* The records that were taken after this one aren't used. No more may be taken in this batch: the
 * partition stands further on than the reading, until source_begin assigns it again. */
void source_reading_end_after(struct source_reading *reading, int64_t offset, int32_t epoch);

#endif
