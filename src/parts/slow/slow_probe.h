/* A probe: asks with a consumer of its own whether [from, until) of a partition holds any record.
 * Needed when a range gives nothing though the log goes on beyond it: compaction may have removed
 * all of the rest, and then neither a record nor an end of the partition comes. Main thread. */
#ifndef SOURCE_PROBE_H
#define SOURCE_PROBE_H

#include "kafka/client.h"

struct source_probe;

enum source_probe_answer {
    PROBE_UNKNOWN,  /* not yet */
    PROBE_ANSWERED, /* the leader has answered, and no record has come so far */
    PROBE_EMPTY,    /* there is no record */
    /* There is something, perhaps aborted records only. The reader that got nothing is stuck, or is
     * still passing over them. */
    PROBE_RECORDS,
};

/* `purpose`: of the reader that got nothing. NULL when no consumer could be made (logged). */
struct source_probe *source_probe_new(const struct config *config, enum client_purpose purpose,
                                      const char *topic, int32_t partition, int64_t from,
                                      int64_t until);
void source_probe_free(struct source_probe *probe); /* accepts NULL */

/* Doesn't wait: to be called until it knows. */
enum source_probe_answer source_probe_step(struct source_probe *probe);

#endif
