/* When the next batch is due. Ticks are multiples of the interval on the job's clock. Pure. */
#ifndef TICK_H
#define TICK_H

#include <stdint.h>

enum { TICK_MISSED_MAX = 10 };

struct tick {
    int64_t interval_ms; /* 0: due as soon as the last batch is settled */
    int64_t next_ms;
    int64_t taken_ms; /* the last one that was taken */
    bool is_again;    /* that one is due once more */
};

/* The first tick is (floor(now / interval) + 1) × interval. */
void tick_init(struct tick *tick, int64_t interval_ms, int64_t now_ms);

/* The same for a job that shall begin at once: the current interval's tick is due. It isn't if the
 * last batch, at `last_ms`, may have used that tick. So quick restarts can't lift a cap. */
void tick_init_at_once(struct tick *tick, int64_t interval_ms, int64_t now_ms, int64_t last_ms);

/* Milliseconds until the next tick, 0 when it is due. */
int64_t tick_wait(const struct tick *tick, int64_t now_ms);

/* The due tick that the batch belongs to. More than TICK_MISSED_MAX late ticks collapse into the
 * newest due one: *collapsed_out tells how many were dropped (0 as a rule). With interval 0 it is
 * now_ms. */
int64_t tick_take(struct tick *tick, int64_t now_ms, int64_t *collapsed_out);

/* The batch of the tick just taken is settled. With `at_once` (plan.h) the next one belongs
 * to the same tick and is due now: a backlog waits for no ticks. */
void tick_settled(struct tick *tick, bool at_once);

/* The tick just taken found nothing to read: further late ticks collapse into it. */
void tick_empty(struct tick *tick, int64_t now_ms);

#endif
