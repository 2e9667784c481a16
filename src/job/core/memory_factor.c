/* The rate is measured over periods of several round trips, since records come in bursts. */
#include "job/core/memory_factor.h"

#include "base/clamp.h"

#include <stddef.h>

enum {
    PERIOD_MS_MIN = 50,
    PERIOD_ROUND_TRIPS = 4,
    /* So much of a round trip is the broker's own work, and more memory doesn't shorten it. */
    NEARBY_US = 1500,
    KEEP_MS = 3000,
};

void memory_factor_init(struct memory_factor *factor, int64_t unit_bytes, int max, int64_t now_ms)
{
    *factor = (struct memory_factor){.unit_bytes = unit_bytes, .max = max, .began_ms = now_ms};
}

bool memory_factor_add(struct memory_factor *factor, int64_t bytes, int64_t now_ms)
{
    const int64_t round_trip_us =
        clamp(factor->input_round_trip_us, factor->output_round_trip_us, INT64_MAX);
    const int64_t took_ms = now_ms - factor->began_ms;
    int64_t round_trip_bytes;

    factor->period_bytes += bytes;
    if (factor->max <= 1 || took_ms < PERIOD_MS_MIN ||
        took_ms < PERIOD_ROUND_TRIPS * round_trip_us / 1000) {
        return false;
    }
    round_trip_bytes = factor->period_bytes / took_ms * (round_trip_us - NEARBY_US) / 1000;
    factor->period_bytes = 0;
    factor->began_ms = now_ms;
    if (round_trip_bytes < factor->round_trip_bytes && now_ms - factor->reached_ms < KEEP_MS) {
        return false;
    }
    factor->round_trip_bytes = round_trip_bytes;
    factor->reached_ms = now_ms;
    return true;
}

int memory_factor_for(const struct memory_factor *factor, enum memory_use use)
{
    if (factor == NULL || factor->max <= 1) {
        return 1;
    }
    return (int)clamp(factor->round_trip_bytes * use / factor->unit_bytes, 1, factor->max);
}
