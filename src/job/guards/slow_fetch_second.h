/* Second readers: the consumers of a source. Main thread. */
#ifndef SLOW_FETCH_SECOND_H
#define SLOW_FETCH_SECOND_H

#include "job/core/source.h"

/* false while too many replaced consumers are open: see slow_fetch_second_close. */
bool slow_fetch_second_can_begin(const struct source *source);

/* Those of the readings whose indexes are given go on with another consumer. `is_fresh`: with a new
 * one, which they share, and partitions that wait for memory come first. Else with one that is
 * there, if there is any. When none can be made (logged) they stay where they are. Ask
 * slow_fetch_second_can_begin before each call. */
MUST_CHECK bool slow_fetch_second_begin(struct source *source, const size_t *indexes, size_t count,
                                        bool is_fresh, struct err *err);

/* Closes all replaced consumers, without waiting: neither the caller nor the producer holds a
 * message any more. */
void slow_fetch_second_close(struct source *source);

#endif
