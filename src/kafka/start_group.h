/* The group that input.start = group:NAME names (I6, another group's offsets). Its offsets are
 * read, and never written. `admin` is of the inputs' cluster. Main thread. */
#ifndef START_GROUP_H
#define START_GROUP_H

#include "config/config.h"
#include "kafka/group_offsets.h"

enum { START_GROUP_LOOK_MS = 3000 }; /* how long a job that has begun waits for an answer */

/* Sets each item's offset to where the job begins: at the group's, or without one at the log's
 * start. ERR_DECISION: the group has members, none of these offsets, or one outside its log. */
MUST_CHECK bool start_group_read(rd_kafka_t *admin, const struct config *config,
                                 struct group_offset *items, size_t count,
                                 const struct patience *patience, struct err *err);

/* For later starts. `next`: where the job goes on. True: the group has read further, and `why` says
 * where. The job no longer needs the group, so one that can't be read counts as behind. */
bool start_group_is_ahead(rd_kafka_t *admin, const struct config *config,
                          const struct group_offset *next, size_t count, struct err *why);

/* A new job's own group has only another program's offsets. ERR_DECISION: that program may have
 * filled the job's database, and the settings don't say where to begin. */
MUST_CHECK bool start_group_check_foreign(const struct config *config, struct err *err);

#endif
