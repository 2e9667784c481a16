/* Who has written a topic of the inputs' cluster, by the first record of each partition; and
 * whether the job has read it. Main thread. */
#ifndef TOPIC_WRITERS_H
#define TOPIC_WRITERS_H

#include "base/wait.h"
#include "config/config.h"

#include <librdkafka/rdkafka.h>

/* Where partitions differ, the later one of these counts. */
enum topic_writer {
    WRITER_NONE,    /* the topic is empty */
    WRITER_UNKNOWN, /* it may not be read, or no answer came in time */
    WRITER_FOREIGN, /* a record lacks our header */
    WRITER_OTHER_JOB,
    WRITER_THIS_JOB,
};

/* `writers_out`: beside `topics`. Trouble with one topic is no error. */
MUST_CHECK bool topic_writers_find(const struct config *config, rd_kafka_t *admin,
                                   const struct strlist *topics, const struct patience *patience,
                                   enum topic_writer *writers_out, struct err *err);

/* *was_out: the job's group has an offset of the topic that Oncesink has committed. */
MUST_CHECK bool topic_was_read(const struct config *config, rd_kafka_t *admin, const char *topic,
                               const struct patience *patience, bool *was_out, struct err *err);

#endif
