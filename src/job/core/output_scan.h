/* Looks through output partitions and judges each record that is there by its provenance header.
 * Used by recovery's files only; main thread.
 *
 *     output_scan_init → output_scan_choose, or output_scan_add … → (output_scan_extend →)
 *     output_scan_read → … → output_scan_deinit */
#ifndef OUTPUT_SCAN_H
#define OUTPUT_SCAN_H

#include "job/core/recovery.h"

enum output_scan_purpose {
    SCAN_BATCH, /* what of the batch in doubt is there */
    SCAN_LATE,  /* what a dead producer has written since the last look */
};

/* O4, the missing mark: so many offsets of an output that the ledger doesn't know */
enum { TAIL_OFFSETS = 1000 };

/* Records of a span that are there twice. */
struct output_doubles {
    int64_t count;
    int64_t first, last; /* offsets */
};

/* What a span had. */
struct output_seen {
    int64_t from;    /* its first offset */
    int64_t records; /* of anybody */
    int64_t last;    /* offset of the last one */
    bool has_others; /* some aren't this job's */
};

struct output_scan {
    struct recovery *recovery;
    enum output_scan_purpose purpose;
    struct range_span *spans;
    size_t *outputs; /* of each span: index into the topics' outputs */
    struct output_doubles *doubles;
    struct output_seen *seen;
    size_t count;
    bool committed;       /* read_committed, with a reader of its own (transactional batches) */
    rd_kafka_t *consumer; /* for leader_ends_await; NULL = not needed yet */
    /* After output_scan_extend: a span after whose end the leader has records that nobody can read
     * yet, since a replica is slow; −1 = none. */
    int64_t hidden;
    int64_t found;        /* records of the batch */
    bool has_other_id;    /* one of them lacks the ledger's producer id */
    int64_t earlier;      /* records of this ledger's earlier batches */
    int64_t doubled;      /* records that are there twice */
    int64_t ends_ms;      /* CLOCK_MONOTONIC: when the spans' ends were answered */
    int64_t last_ours_ms; /* and when one was last known to have appeared, −1 = none */
};

void output_scan_init(struct output_scan *scan, struct recovery *recovery,
                      enum output_scan_purpose purpose);
void output_scan_deinit(struct output_scan *scan);

/* Each output at most once. */
void output_scan_add(struct output_scan *scan, size_t output, int64_t from, int64_t until);

/* Adds each output that the batch in doubt can have records in, and, unless `again`, those that
 * this process hasn't looked at: from its place to its end. ERR_DECISION: an output isn't what the
 * ledger knows (R8, an output that lost records). */
MUST_CHECK bool output_scan_choose(struct output_scan *scan, bool again, struct err *err);

/* Moves every span's end to where readers see the log end now (R3, the settle wait). */
MUST_CHECK bool output_scan_extend(struct output_scan *scan, struct err *err);

/* R4, reading back: compaction may have deleted records by which one sees how far the batch is
 * delivered.
 * ERR_DECISION: that can't be told. */
MUST_CHECK bool output_scan_check_compaction(const struct output_scan *scan, struct err *err);

/* Reads every span to its end. What is found of the batch under way is noted as delivered. Records
 * that are there twice become an event for each span. ERR_DECISION: the ledger is stale, or a copy
 * of it or another one has written. */
MUST_CHECK bool output_scan_read(struct output_scan *scan, struct err *err);

#endif
