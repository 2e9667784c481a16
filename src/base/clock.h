/* The job's clock. It starts at wall time, or just after the latest time in the ledger if that is
 * later. From then on it advances with CLOCK_BOOTTIME: it never goes back, and it goes on while the
 * machine is suspended. Tests bring their own clock_source. Main thread. */
#ifndef CLOCK_H
#define CLOCK_H

#include <stdint.h>

struct clock_source {
    int64_t (*boot_ms)(void *arg); /* CLOCK_BOOTTIME */
    int64_t (*wall_ms)(void *arg); /* CLOCK_REALTIME */
    void *arg;
};

extern const struct clock_source CLOCK_SYSTEM;

struct job_clock {
    struct clock_source source;
    int64_t base_ms; /* job clock minus boot clock */
};

/* `last_ms`: the latest time in the ledger (job clock), 0 = none. */
void clock_init(struct job_clock *clock, const struct clock_source *source, int64_t last_ms);

int64_t clock_now_ms(const struct job_clock *clock);  /* job clock */
int64_t clock_wall_ms(const struct job_clock *clock); /* only to label events: it may go back */

/* For time-outs and durations: CLOCK_MONOTONIC, which is no job's clock. Any thread. */
int64_t clock_monotonic_ms(void);
int64_t clock_monotonic_us(void);

#endif
