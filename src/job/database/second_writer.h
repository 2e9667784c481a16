/* The group of input.start may read on after the job has begun (I8, the second writer). These calls
 * notice that, and move no offset. A group that doesn't answer stops nothing. `admin` is of the
 * inputs' cluster. Main thread. */
#ifndef SECOND_WRITER_H
#define SECOND_WRITER_H

#include "kafka/start_group.h"

struct ledger;
struct ledger_inputs;
struct shared_offsets;
struct targets;

/* The settings name a group, and say that it has filled the job's tables. */
bool second_writer_is_watched(const struct config *config);

/* For a job that isn't shared, with any settings. ERR_DECISION: a watched group has members, or is
 * beyond where the job began. Another group that is ahead of the job gets a warning, or
 * ERR_DECISION before the first batch: a new ledger then duplicates nothing. `patience` is for the
 * database, which is asked whether it has a staged batch; NULL = it is known to lack it. */
MUST_CHECK bool second_writer_check_ledger(rd_kafka_t *admin, const struct config *config,
                                           struct ledger *ledger, const struct patience *patience,
                                           struct err *err);

/* For a member. ERR_DECISION: the watched group has members, or is beyond these next offsets. */
MUST_CHECK bool second_writer_check_shared(rd_kafka_t *admin, const struct config *config,
                                           const struct shared_offsets *held, struct err *err);

/* Before tables are created. ERR_DECISION: a watched group has read the topic of one. */
MUST_CHECK bool second_writer_check_tables(rd_kafka_t *admin, const struct targets *targets,
                                           const struct ledger_inputs *inputs, struct err *err);

/* The same for one table, if the group is watched. `partitions`: of its topics, with offset 0. */
MUST_CHECK bool second_writer_check_table(rd_kafka_t *admin, const struct config *config,
                                          const char *table, const struct group_offset *partitions,
                                          size_t count, struct err *err);

#endif
