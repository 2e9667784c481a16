/* A partition of the batch under way: what is to be read of it, how far that is, and how long its
 * leader was waited for. Plain data. */
#ifndef SOURCE_READING_H
#define SOURCE_READING_H

#include "job/guards/slow_fetch.h"
#include "protocol/batch.h"

struct source_partition;

struct source_reading {
    struct range range; /* [from, until) is to be read; when that is empty, it is done at once */

    int64_t next;                       /* first offset that wasn't taken */
    int32_t epoch;                      /* leader epoch of the record before `next`; −1 = unknown */
    bool done;                          /* everything was taken */
    struct source_partition *partition; /* source.c */

    /* The wait for its leader. */
    int64_t asked_ms;  /* when it was last asked and the leader owed an answer; 0 = it doesn't */
    int64_t waited_ms; /* in this batch */
    int64_t silent_ms; /* … since something last came */
    uint64_t arrivals; /* how often something came */
    int64_t held_since_ms;  /* since when nothing has come, also under a quota; 0 = unknown */
    uint64_t held_arrivals; /* `arrivals` by then */
    bool is_slow;           /* one of these times is long: job/guards/slow_fetch.h has to look */
    struct slow_fetch_reading slow;
};

/* Counts the wait for the leader, after each look at the queue. `came`: there were records, or the
 * position has moved. `is_owed`: there may be more, and the leader has to answer.
 *
 * A long time between two looks counts only in part. The job itself was busy then (a full output, a
 * commit, a paused process), and records may have waited in the queue. `now_ms` is always of the
 * same monotonic clock. */
void source_reading_asked(struct source_reading *reading, bool came, bool is_owed, int64_t now_ms);

/* The records that were taken after this one aren't used. No more may be taken in this batch: the
 * partition stands further on than the reading, until source_begin assigns it again. */
void source_reading_end_after(struct source_reading *reading, int64_t offset, int32_t epoch);

#endif
