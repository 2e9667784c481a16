/* Merges what two readers of one partition bring: of each record the first copy, once.
 *
 * Each reader's stream is complete: what lies between two of its records isn't there for anybody.
 * Both began at or before the next record needed. So a reader that brings a record which wasn't
 * handed out yet brings the next one. It has overtaken the other reader, whose copies of the same
 * records are dropped when they come.
 *
 * This holds only if both read the same log. After an unclean leader election one reader can hold
 * records of a log that is gone, while the other, further behind, goes on in the new log and never
 * notices: its client compares leader epochs only at offsets where it has been itself. So a reader
 * that was overtaken has to prove that it reads the same log, when it comes to the last record that
 * the other one handed out:
 *
 *     the same offset, the same leader epoch        the same log
 *     the same offset, another epoch                another log
 *     no such offset, the next record has the       the same log: in one epoch an offset is written
 *       same epoch                                    once
 *     no such offset, the next record has another   in doubt: the reader has to begin again after
 *       epoch                                         the last record handed out, with its epoch,
 *                                                     so that its client asks the leader
 *
 * An offset has no record when a transaction marker stands there or compaction has removed it. An
 * unknown epoch (−1, in old record formats) counts as the same.
 *
 * The same comparison serves a single reader that begins anew. Pure. */
#ifndef SOURCE_MERGE_H
#define SOURCE_MERGE_H

#include <stdbool.h>
#include <stdint.h>

/* The last record that another reader handed out, until this reader has met it. */
struct source_merge {
    int64_t last; /* its offset; −1 = nothing to meet */
    int32_t epoch;
};

enum merge_verdict {
    MERGE_TAKE,  /* the next record */
    MERGE_DROP,  /* handed out already */
    MERGE_OTHER, /* it is of another log */
    MERGE_DOUBT, /* it may be of another log */
};

/* Nothing to meet: the reader begins where the other one is, and its client compares epochs. */
void source_merge_reset(struct source_merge *merge);

/* Another reader has handed out `last`. */
void source_merge_overtaken(struct source_merge *merge, int64_t last, int32_t epoch);

/* What to do with a record that this reader brings. Everything below `next` was handed out, or is
 * known not to be there. */
enum merge_verdict source_merge_judge(struct source_merge *merge, int64_t next, int64_t offset,
                                      int32_t epoch);

/* false while the last record handed out by another reader wasn't met: then an end of the partition
 * may be that of another log. */
bool source_merge_is_met(const struct source_merge *merge);

#endif
