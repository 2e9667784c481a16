/* What the files behind source.h share: `struct source`, and the calls between them. Each file
 * calls only those above it:
 *
 *     source_assignment.c   which consumer reads which partition
 *     source_budget.c       how many partitions are read at the same time
 *     source_stall.c        what it means when nothing comes
 *     source_retry.c        a fresh consumer for readings that got nothing
 *     source.c              ranges: beginning, taking, skipping
 *
 * "To be applied" means that the caller calls source_assignment_apply afterwards. Nobody else
 * includes this. Main thread. */
#ifndef SOURCE_INTERNAL_H
#define SOURCE_INTERNAL_H

#include "core/source_consumer.h"
#include "parts/slow/source_hedge.h"
#include "core/source_types.h"

enum {
    SOURCE_CONSUMERS_MAX = 4,
    /* With so many replaced consumers open, no further one is replaced. */
    SOURCE_REPLACED_MAX = 8,
};

/* How long leaders may keep a fetch request while they have no records for it. A consumer has one
 * request under way per broker: partitions that need records meanwhile wait for its answer. */
enum source_pace {
    SOURCE_READING, /* a batch is read: 10 ms */
    SOURCE_BETWEEN, /* nobody waits for records: 100 ms */
    /* All partitions are at their end: 900 ms; a leader answers at once when a record comes. Should
     * records fill a queue, the next request leaves that partition out, and may be kept for 100 ms
     * only (tools/librdkafka/fetch-wait.patch). */
    SOURCE_RESTING,
    SOURCE_CROWDED, /* they would be, but there isn't memory for all: 100 ms */
};

struct source {
    const struct config *config;
    enum client_purpose purpose;
    uint32_t expected_partitions; /* that will be read; 0 = unknown */
    int fd;                       /* an eventfd that every queue wakes */

    /* The batch. */
    const struct range *ranges;
    size_t range_count;
    int64_t longest;                   /* of the ranges, as the batch began: offsets */
    struct source_partition **reading; /* beside `ranges`: the partition of each */
    bool has_failed;                   /* source_take has returned an error */

    /* Who reads what: source_assignment.c. */
    struct source_consumer *consumers[SOURCE_CONSUMERS_MAX + 1]; /* [0] gets new partitions */
    size_t consumer_count;
    /* By topic and partition, each once. A consumer may own another struct for the same partition,
     * from a time when it read that; only the one here counts. */
    struct source_partition **partitions;
    size_t partition_count;
    /* They read nothing more; messages of theirs may still be on their way to the outputs. */
    struct source_consumer *replaced[SOURCE_REPLACED_MAX + SOURCE_CONSUMERS_MAX];
    size_t replaced_count;
    int64_t retried_ms; /* when a fresh consumer was last made; 0 = never */
    int64_t fold_ms;    /* so long after that one consumer reads all partitions again */
    enum source_pace pace;

    /* The memory: source_budget.c. */
    int64_t queues_bytes_max;  /* for all queues together */
    int64_t queue_bytes_bound; /* what one queue may hold by its settings */
    int64_t queue_bytes_peak;  /* the most that one has held lately; decays over some batches */
    int64_t recent_peak;       /* the most that one has held since the peak was last lowered, */
    int64_t recent_bytes;      /* … and what all have given since then */
    size_t waiting_count;      /* partitions that wait for memory */
    uint64_t last_turn;        /* the highest `turn` of a partition */

    /* When nothing comes: source_stall.c. */
    int64_t stall_ms; /* a range that gives nothing for so long is probed */
    size_t probe_count;
    int64_t polled_ms; /* when the consumers' own events were last served */

    int64_t record_bytes;       /* a record's average size, of late */
    struct source_hedge *hedge; /* second readers; NULL without speculation */
};

/* ── source_assignment.c ─────────────────────────────────────────────────────────────────────── */

/* Makes the first consumer. */
MUST_CHECK bool source_assignment_open(struct source *source, struct err *err);
void source_assignment_close(struct source *source);

/* The partition, which consumers[0] gets if nobody has it yet. */
struct source_partition *source_assignment_partition(struct source *source, const char *topic,
                                                     int32_t partition);

/* Adds a consumer that has no partition yet. */
void source_assignment_add(struct source *source, struct source_consumer *consumer);

/* Another consumer reads the partition on, from its next record: `partition` is replaced by a
 * struct of that consumer, in `reading` too. To be applied. */
void source_assignment_move(struct source *source, struct source_partition *partition,
                            struct source_consumer *to);
void source_assignment_move_all(struct source *source, const struct source_consumer *from,
                                struct source_consumer *to);

/* The consumer reads nothing more: adds it to those that were replaced. Accepts NULL. */
void source_assignment_replace(struct source *source, struct source_consumer *consumer);

/* The same for every consumer without a partition. */
MUST_CHECK bool source_assignment_replace_unused(struct source *source, struct err *err);

/* Between batches: gives all partitions back to one consumer, fold_ms after the last retry. */
MUST_CHECK bool source_assignment_fold(struct source *source, struct err *err);

/* Sets the pace of all consumers. */
void source_assignment_pace(struct source *source, enum source_pace pace);

/* Does what was noted for all consumers: source_consumer_apply. */
MUST_CHECK bool source_assignment_apply(struct source *source, struct err *err);

/* Ends the partition's probe, if it has one: its answer isn't needed any more. */
void source_assignment_end_probe(struct source *source, struct source_partition *partition);

/* ── source_budget.c ─────────────────────────────────────────────────────────────────────────── */

void source_budget_init(struct source *source);

/* A batch begins, and its partitions that aren't assigned are marked as waiting: assigns as many as
 * there is memory for. To be applied. */
void source_budget_begin(struct source *source);

/* How many more partitions there is memory for. */
size_t source_budget_spare(const struct source *source);

/* Records of the partition were taken. If its queue held more than any other has lately, some
 * partitions may have to wait from now on. */
MUST_CHECK bool source_budget_taken(struct source *source, struct source_partition *partition,
                                    struct err *err);

/* The partition's range is done: its memory goes to one that waits. To be applied when that one is
 * asked for records: each application waits for the client's thread, and many ranges may be done in
 * a row. */
void source_budget_done(struct source *source, struct source_partition *partition);

/* reading[index] gives nothing: after a second its memory goes to one that hasn't had a turn. */
MUST_CHECK bool source_budget_silent(struct source *source, size_t index, struct err *err);

/* A fresh consumer takes reading[index] over: partitions that wait for memory come first. To be
 * applied. */
void source_budget_retried(struct source *source, size_t index);

/* ── source_stall.c ──────────────────────────────────────────────────────────────────────────── */

/* Nothing came for reading[index], which isn't done. Finds out what that means, and sets `moved`,
 * `waiting` and `stalled` of *taken. */
MUST_CHECK bool source_stall_look(struct source *source, size_t index, struct source_taken *taken,
                                  struct err *err);

#endif
