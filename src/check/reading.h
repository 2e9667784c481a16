/* Reads a sample of the topics that fill one table. The consumer joins no group. Main thread.
 *
 *     reading_init → reading_end_at → reading_list of the starts → reading_share_sample
 *     → reading_fill… → reading_deinit */
#ifndef READING_H
#define READING_H

#include "check/check_internal.h"
#include "job/core/range_reader.h"
#include "job/stage/batch_load.h"

enum { READ_MS = 60000 }; /* for a table's sample, and again for its later records */

struct reading {
    struct batch batch;           /* a range for each partition; `from` moves on as it is read */
    struct listed_offset *listed; /* one for each range; NULL = there is none */
    struct records records;
    struct batch_loader loader; /* fills `records` */
    bool has_bad_record;        /* the loader has failed */
    struct patience patience;   /* for each record */
    int64_t deadline_ms;        /* for reading_fill; the caller sets it */
};

struct target;

/* Borrows its arguments. */
void reading_init(struct reading *reading, const struct check *check, const struct target *target);
void reading_deinit(struct reading *reading);

/* Fills `listed`. */
MUST_CHECK bool reading_list(struct reading *reading, const struct check *check,
                             enum offset_kind kind, struct err *err);

/* The same, and the ranges end there. */
MUST_CHECK bool reading_end_at(struct reading *reading, const struct check *check,
                               enum offset_kind kind, struct err *err);

/* Lets the ranges begin before their ends, but not before `listed`: 200 offsets for each topic. */
void reading_share_sample(struct reading *reading);

/* Replaces the records by the next ones, until all ranges are read or the memory is full. */
MUST_CHECK bool reading_fill(struct reading *reading, struct range_reader *reader, struct err *err);

#endif
