/* How far a run with --until-end is, in words. What is left is counted in offsets. Some of them may
 * have no record, as in a compacted topic, so it is an upper bound. Pure. */
#ifndef RUN_PROGRESS_H
#define RUN_PROGRESS_H

#include <stdint.h>

/* Of this process, since it began with its first batch. */
struct run_progress {
    int64_t ms;
    int64_t records;
    int64_t set_aside;
    int64_t offsets; /* that are done */
    int64_t left;    /* offsets; −1 = unknown */
};

/* "25% done: 1,000 records, 500 a second, about 6 s left". `left` must be above 0. The caller frees
 * each text. */
char *run_progress_text(const struct run_progress *progress);

/* The last line. Only with `left` = 0 does it say that the end is reached. */
char *run_progress_last_text(const struct run_progress *progress);

#endif
