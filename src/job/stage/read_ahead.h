/* Reads a pipeline's next batch while one is delivered.
 *
 *     read_ahead_begin → read_ahead_step… → read_ahead_take
 *
 * Main thread. */
#ifndef READ_AHEAD_H
#define READ_AHEAD_H

#include "job/core/source.h"
#include "job/stage/batch_load.h"

/* Zero at first. */
struct read_ahead {
    struct source *source;      /* NULL = it doesn't read */
    struct batch_loader loader; /* fills `records` */
    bool needs_schema; /* of a record: drop all of this, as only a batch in its turn can wait */
    struct source_reading *readings; /* of the batch's ranges */
    size_t count;
    size_t done;            /* so many of them are */
    size_t turn;            /* the one that is asked next, also in the next batch */
    struct records records; /* not sorted */
};

/* The source is free. `loader` has no patience, and its records don't count. */
void read_ahead_begin(struct read_ahead *ahead, struct source *source, const struct batch *batch,
                      struct batch_loader loader);

/* Takes some records that are there, without waiting. False: there are none now, or enough. */
bool read_ahead_step(struct read_ahead *ahead);

/* All is read, or as much as may be. */
bool read_ahead_is_enough(const struct read_ahead *ahead);

/* `records_out`, which must be empty, gets what was read. from[range] and epochs[range] become
 * those of the rest. */
void read_ahead_take(struct read_ahead *ahead, int64_t *from, int32_t *epochs,
                     struct records *records_out);

/* Forgets everything; the source must have another batch, or be free. Accepts zero. */
void read_ahead_drop(struct read_ahead *ahead);

#endif
