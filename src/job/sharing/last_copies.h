/* How far input partitions were copied, by their last copies in the outputs. A copy's header has a
 * topic's name, but not its id. So a copy counts only if the input has the same record at that
 * offset (I4, this topic's offset).
 *
 *     last_copies_init → last_copies_note… → last_copies_prove → last_copies_deinit
 *
 * For a member that finds no offset in the group, and for oncesink-recover. Main thread. */
#ifndef LAST_COPIES_H
#define LAST_COPIES_H

#include "base/wait.h"
#include "config/config.h"
#include "protocol/provenance.h"

#include <librdkafka/rdkafka.h>

enum copies_proof {
    COPIES_NONE,     /* no copy was noted */
    COPIES_SAME,     /* the input has the copied record */
    COPIES_EXPIRED,  /* the log begins after it, so `next` skips nothing */
    COPIES_UNPROVED, /* no record has its offset, as after compaction */
    COPIES_OTHER,    /* the input has another record there, or ends before it */
};

struct copied_input {
    char *topic; /* NULL until a copy is noted */
    int32_t partition;
    struct noted_copy *copies; /* the last one in each output partition */
    size_t count;

    /* last_copies_prove fills these: */
    enum copies_proof proof;
    int64_t next; /* after the copy that `proof` is about; −1 = none */
};

struct last_copies {
    struct copied_input *inputs;
    size_t count;
};

void last_copies_init(struct last_copies *copies, size_t inputs);
void last_copies_deinit(struct last_copies *copies); /* accepts zero */

/* Notes a record of an output, in any order. The caller numbers the partitions of both sides. */
void last_copies_note(struct copied_input *input, size_t output, const rd_kafka_message_t *message,
                      const struct provenance *provenance);

/* Reads the originals. Of an input's copies, the highest one counts that isn't another topic's.
 * `admin`: of the inputs' cluster. */
MUST_CHECK bool last_copies_prove(struct last_copies *copies, const struct config *config,
                                  rd_kafka_t *admin, const struct patience *patience,
                                  struct err *err);

/* After the proof: the copy of the offset just before `next` is of another record. */
bool last_copies_have_other_before(const struct copied_input *input, int64_t next);

/* ERR_DECISION in words, for COPIES_OTHER. Returns false. */
bool last_copies_refuse(const struct copied_input *input, struct err *err);

#endif
