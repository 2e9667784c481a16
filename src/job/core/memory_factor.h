/* How many times its default memory a job may use now.
 *
 * A broker answers one Fetch request in a round trip, and a record keeps its memory until the
 * output has acknowledged it. So the memory that a rate needs grows with the distance, as TCP's
 * window does. This measures the records that the job takes in one round trip. A job that is idle,
 * rate-limited or held by a slow output takes few, so its factors are 1. No I/O. */
#ifndef MEMORY_FACTOR_H
#define MEMORY_FACTOR_H

#include <stdint.h>

/* Each use has a fixed part of the memory. Its value is the size of the whole memory, in round
 * trips' worth of records, at which that part doesn't hold the rate. */
enum memory_use {
    MEMORY_FOR_BATCHES = 128,     /* a staged batch has a ninth; round trips lie between two */
    MEMORY_FOR_RESPONSES = 256,   /* one partition's part of a response has a 96th */
    MEMORY_FOR_SEND_WINDOW = 512, /* it has a half; brokers work less for large requests */
};

struct memory_factor {
    int64_t unit_bytes; /* the memory at a factor of 1 */
    int max;            /* 1 = the memory is fixed */
    /* The shortest round trips to the brokers; 0 = unknown. The clients' owners set them. */
    int64_t input_round_trip_us, output_round_trip_us;

    int64_t round_trip_bytes; /* the most that was taken in one round trip lately, */
    int64_t reached_ms;       /* … and when */
    int64_t period_bytes;     /* taken since began_ms */
    int64_t began_ms;
};

void memory_factor_init(struct memory_factor *factor, int64_t unit_bytes, int max, int64_t now_ms);

/* The job has taken records that need so much memory. True: the factors may have changed. They rise
 * at once, and fall when the rate has been lower for some seconds. */
bool memory_factor_add(struct memory_factor *factor, int64_t bytes, int64_t now_ms);

/* From 1 to `max`. Accepts NULL and zero, which give 1. */
int memory_factor_for(const struct memory_factor *factor, enum memory_use use);

#endif
