/* The lag of one input partition in time: since when its oldest undelivered record waits.
 *
 *     (age_see… → age_is_due → age_ask → age_found | age_found_none | age_failed)…
 *
 * The job knows when it first saw the end offset pass a record. That is all it needs while it keeps
 * up. Once records have waited for AGE_ASK_MS, the caller fetches the oldest one, and the earlier
 * of the two times counts. So the age also grows for a record whose timestamp is missing or lies in
 * the future. Times are Unix times. Pure. */
#ifndef AGE_H
#define AGE_H

#include <stdint.h>

enum {
    AGE_ASK_MS = 5000,    /* also the pause between two questions for a partition that moves */
    AGE_RETRY_MS = 60000, /* after a question that failed */
};

enum { AGE_UNKNOWN = -1, AGE_NONE = 0 }; /* in place of a time; NONE: no record waits */

struct age_offsets {
    int64_t settled;
    int64_t end; /* −1 = unknown */
};

/* Zero at first. */
struct age {
    bool is_known;       /* false while a backlog from before the start may be of any age */
    int64_t settled;     /* as last seen */
    int64_t empty_until; /* from `settled` to here the log has no records */
    int64_t seen_until;  /* the records below this offset were there … */
    int64_t seen_ms;     /* … at this time; 0 = none waits */
    int64_t record_ms;   /* the timestamp that was fetched last; 0 = none */
    bool is_asked;       /* an answer for `asked_offset` has come, or will */
    int64_t asked_offset;
    int64_t quiet_until_ms; /* no question before this */
};

void age_see(struct age *age, struct age_offsets offsets, int64_t now_ms);

/* Since when the oldest record waits; or AGE_UNKNOWN, or AGE_NONE. */
int64_t age_since_ms(const struct age *age);

bool age_is_due(const struct age *age, int64_t now_ms);

/* Returns the offset from which the first record is wanted. */
int64_t age_ask(struct age *age, int64_t now_ms);

/* The answers. They are ignored if the job has caught up since the question. */
void age_found(struct age *age, int64_t timestamp_ms);
void age_found_none(struct age *age, int64_t end_offset);
void age_failed(struct age *age, int64_t now_ms);

#endif
