/* A probe: asks with a consumer of its own whether [from, until) of a partition holds any record.
 * Needed when a range gives nothing though the log goes on beyond it: compaction may have removed
 * all of the rest, and then neither a record nor an end of the partition comes. Main thread. */
#ifndef SLOW_FETCH_PROBE_H
#define SLOW_FETCH_PROBE_H

#include "kafka/client.h"

struct slow_fetch_probe;

enum slow_fetch_probe_answer {
    PROBE_UNKNOWN,  /* not yet */
    PROBE_ANSWERED, /* the leader has answered, and no record has come so far */
    PROBE_EMPTY,    /* there is no record */
    /* There is something, perhaps aborted records only. The reader that got nothing is stuck, or is
     * still passing over them. */
    PROBE_RECORDS,
};

/* `purpose`: of the reader that got nothing. NULL when no consumer could be made (logged). */
struct slow_fetch_probe *slow_fetch_probe_new(const struct config *config,
                                              enum client_purpose purpose, const char *topic,
                                              int32_t partition, int64_t from, int64_t until);
void slow_fetch_probe_free(struct slow_fetch_probe *probe); /* accepts NULL */

/* Doesn't wait: to be called until it knows. */
enum slow_fetch_probe_answer slow_fetch_probe_step(struct slow_fetch_probe *probe);

#endif
