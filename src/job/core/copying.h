/* The records of a plain copy: taken from the input as it is read, in the turn of its ranges, and
 * made into output records (relay.h). Main thread. */
#ifndef COPYING_H
#define COPYING_H

#include "job/core/delivery.h"

extern const struct supply COPYING_SUPPLY;

/* Messages that weren't handed over are dropped. Accepts one that never began. */
void copying_end(struct copying *copying);

/* Phase READ_BACK: of each range the first offset that isn't delivered, the caller's to free. */
int64_t *copying_missing_from(struct delivery *delivery);

/* Up to where the range has been handed over. */
int64_t copying_position(const struct delivery *delivery, size_t range);

#endif
