/* Keeps a number within its bounds. */
#ifndef CLAMP_H
#define CLAMP_H

#include <stdint.h>

/* If the bounds cross, a value below `low` becomes `low`, and any other one `high`. */
static inline int64_t clamp(int64_t value, int64_t low, int64_t high)
{
    if (value < low) {
        return low;
    }
    return value > high ? high : value;
}

#endif
