/* Random numbers for tests. A seed gives the same ones on every machine. */
#ifndef DRAW_H
#define DRAW_H

#include <stdint.h>

static inline uint32_t draw_below(uint64_t *state, uint32_t below)
{
    *state = *state * 6364136223846793005U + 1442695040888963407U;
    return (uint32_t)(*state >> 33) % below;
}

#endif
