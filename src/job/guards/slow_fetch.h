/* Slow and silent brokers.
 *
 * A batch can't end before its last partition is read. So when a partition is waited for too long,
 * a second reader takes over the rest of its range: another consumer, which goes on with the next
 * record that is needed. Two things lead to that:
 *
 * - Other partitions took much less time (speculation.…). Another consumer that is there reads on,
 *   or a fresh one. That happens once a batch.
 * - Nothing came for fetch.timeout.ms. A fresh consumer reads on, and a failure is counted:
 *
 *         ┌─────────┐  nothing came   ┌────────┐
 *   ─────►│ RUNNING ├────────────────►│ MOVING │
 *         │         │◄────────────────┤        │
 *         └─────────┘ fresh consumer  └────────┘
 *              │                          ▲
 *              │ nothing came for the     │ after a back-off
 *              ▼ task.max.failures-th time│ the batch begins again
 *         ┌───────────────────────────────┴───┐
 *         │ RESTING: the batch has failed     │
 *         └───────────────────────────────────┘
 *
 * Whatever comes makes a reading RUNNING. When a batch fails, its plan stays, and so does
 * everything delivered: only reading begins again.
 *
 * job/core/ counts how long each reading was waited for (source_reading.h) and calls this part only
 * when that was long. Until then `struct slow_fetch` is zero. Main thread. */
#ifndef SLOW_FETCH_H
#define SLOW_FETCH_H

#include "base/err.h"

#include <stddef.h>
#include <stdint.h>

enum {
    SLOW_CONSUMERS_MAX = 4, /* that read at the same time */
    SLOW_REPLACED_MAX = 8,  /* with so many of them open, no further one is replaced */
};

struct reader;
struct source;
struct source_consumer;
struct source_partition;
struct source_reading;
struct source_taken;

enum slow_fetch_state { SLOW_RUNNING, SLOW_MOVING, SLOW_RESTING };

/* What this part keeps of a reading. */
struct slow_fetch_reading {
    enum slow_fetch_state state;
    int64_t failures;     /* attempts that failed since the batch began, or began again */
    int64_t rests;        /* how often it has rested since something last came */
    uint64_t arrivals;    /* source_reading.arrivals at the last look */
    bool was_slower;      /* it has had a second reader because of that: once a batch */
    int64_t second_from;  /* … from this offset on, */
    int64_t second_at_ms; /* … when it had been waited for so long */
};

/* What this part keeps of a partition, from batch to batch. */
struct slow_fetch_partition {
    struct slow_fetch_probe *probe; /* asks whether there is anything; NULL = none */
    int64_t probed_ms;              /* when the last one ended */
    int64_t tried_at;               /* `next` as these were counted: how often */
    int diverged;                   /* … the log was said to be another one, */
    int damaged;                    /* … what comes next couldn't be decoded, */
    int hits;                       /* … a probe found something */
    int64_t unsure_ms;              /* when it was left, to be asked about later */
    unsigned vain;   /* second readers in a row that were no faster than the first, */
    unsigned spared; /* … and how often it still goes without one because of that */
};

/* What this part keeps of a source. */
struct slow_fetch_source {
    size_t probe_count;
    /* Consumers that read nothing more; messages of theirs may still be on their way to the
     * outputs. */
    struct source_consumer *replaced[SLOW_REPLACED_MAX + SLOW_CONSUMERS_MAX];
    size_t replaced_count;
    int64_t moved_ms; /* when a partition last went to another consumer */
};

/* What this part keeps of the batch under way. */
struct slow_fetch {
    bool is_needed;        /* a reading was waited for long: call slow_fetch_step */
    int64_t rest_until_ms; /* the batch has failed and begins again then; 0 = it hasn't failed */
    int64_t looked_ms;     /* for time-outs, */
    int64_t compared_ms;   /* … for readings that are slower than others, */
    int64_t topics_ms;     /* … and whether their topics are there */
};

/* What reader_step does when it is needed: gives readings to second readers. Each failed attempt
 * and each failing of the batch is logged and becomes an event of the ledger, one for all readings
 * that share it.
 *
 * A consumer that has lost its last partition is replaced, and closed when `idle`. With too many of
 * them the reader is paused until then. Errors: the ledger's, and ERR_DECISION for a topic that is
 * gone. */
MUST_CHECK bool slow_fetch_step(struct reader *reader, bool idle, bool *consumers_ended_out,
                                struct err *err);

/* A batch ends in which slow_fetch_step was needed: tells how second readers did. */
void slow_fetch_end(const struct reader *reader);

/* Nothing came for a reading that is slow, or whose partition has trouble: finds out what that
 * means, and does something about it.
 *
 * - The next offset isn't in the log, or the log is another one: sets taken->trouble, once that is
 *   sure.
 * - What comes next can't be decoded: fetches it again, some times. Then ERR_DECISION.
 * - The topic has been missing for 30 s: ERR_DECISION.
 * - The rest of the range is empty (a compacted tail): sets taken->empty_from.
 * - Others wait for memory: the reading gives its own to one of them.
 *
 * *is_owed is cleared while the leader owes no answer. */
MUST_CHECK bool slow_fetch_look(struct source *source, struct source_reading *reading,
                                struct source_taken *taken, bool *is_owed, struct err *err);

/* The rest of the range, from that offset on, was empty: an event of the ledger. */
MUST_CHECK bool slow_fetch_note_empty(const struct reader *reader,
                                      const struct source_reading *reading, int64_t from,
                                      struct err *err);

/* Ends what slow_fetch_look has begun for the partition: something has come, or it isn't read. */
void slow_fetch_forget(struct source *source, struct source_partition *partition);

/* A batch begins, and there are probes, or several consumers: ends the probes, and after a quiet
 * minute one consumer reads all again. */
MUST_CHECK bool slow_fetch_begin(struct source *source, struct err *err);

/* Frees what this part has of the source. Every message taken must be destroyed. */
void slow_fetch_free(struct source *source);

#endif
