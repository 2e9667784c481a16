/* Plain data of source.h, for the files below it too. */
#ifndef SOURCE_TYPES_H
#define SOURCE_TYPES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The first record that a partition still has to give. */
struct source_start {
    const char *topic; /* borrowed */
    int32_t partition;
    int64_t offset;
    int32_t leader_epoch; /* of the record before it; −1 = unknown */
};

/* Why a range can't be read on. The caller decides what that means (retention, truncation), and
 * calls source_skip or gives up. */
enum source_trouble {
    SOURCE_FINE,
    SOURCE_OUT_OF_RANGE, /* the next offset is below the log's start or above its end */
    SOURCE_TRUNCATED, /* the leader's log isn't the one that was read before (unclean election) */
};

/* What one source_take gave. */
struct source_taken {
    size_t count; /* messages put into the array */
    bool done;    /* the range has ended: no further message will come */
    bool stalled; /* it has ended because a probe found nothing in the rest (source_stall.c) */
    /* Nothing came, and the leader owes an answer. false when the topic is reported missing, and
     * when the leader has just answered that there may be nothing (a compacted tail). */
    bool waiting;
    enum source_trouble trouble;
    bool moved; /* nothing came, but offsets without records were passed (markers, aborted data) */
    int64_t position; /* first offset that wasn't taken; of a stalled range: where it stalled */
    char text[256];   /* with trouble: librdkafka's words */
};

#endif
