/* What the files behind source.h share: `struct source`, its consumers, and the calls between them.
 * Each file calls only those above it:
 *
 *     source_partition.c    one partition
 *     source_consumer.c     which consumer reads which partition
 *     source_budget.c       how many partitions are read at the same time
 *     source.c              ranges: beginning, taking, skipping
 *     source_pause.c        no fetches between two ticks
 *
 * Besides them job/guards/slow_fetch.h includes this. Main thread. */
#ifndef SOURCE_INTERNAL_H
#define SOURCE_INTERNAL_H

#include "job/core/source.h"
#include "job/core/source_partition.h"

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
    struct source_reading *readings;
    size_t reading_count;
    int64_t longest;       /* of the ranges, as the batch began: offsets */
    int64_t batch_offsets; /* of all ranges */
    bool has_failed;       /* source_take has returned an error */

    struct source_partition **partitions; /* all that were ever read, by topic and partition */
    size_t partition_count;
    enum source_pace pace;
    int64_t record_bytes; /* a record's average size, of late */
    int64_t polled_ms;    /* when the consumers' own events were last served */
    int64_t silent_ms;    /* a reading that gave nothing for so long is slow, */
    int64_t waited_ms;    /* … and so is one that was waited for longer in all */

    bool is_paused;        /* source_pause */
    int64_t round_trip_ms; /* to the brokers, as last measured */

    /* One reads all, until job/guards/slow_fetch.h gives some partitions to another. */
    struct source_consumer *consumers[SLOW_CONSUMERS_MAX + 1]; /* [0] gets new partitions */
    size_t consumer_count;
    struct slow_fetch_source slow;

    /* The memory: source_budget.c. */
    struct memory_factor *factor; /* multiplies the next two; NULL = none */
    int64_t queues_bytes_max;     /* for all queues together */
    int64_t queue_bytes_bound;    /* what one queue may hold by its settings */
    int64_t queue_bytes_peak;     /* the most that one has held lately; decays over some batches */
    int64_t recent_peak;          /* the most that one has held since the peak was last lowered, */
    int64_t recent_bytes;         /* … and what all have given since then */
    size_t waiting_count;         /* partitions that wait for memory */
    uint64_t last_turn;           /* the highest `turn` of a partition */
};

/* ── source_consumer.c ───────────────────────────────────────────────────────────────────────── */

/* Adds a consumer; doesn't wait for a broker. */
MUST_CHECK bool source_consumer_add(struct source *source, struct err *err);

/* Every message taken from it must be destroyed. `waits`: until it is closed, under the watchdog.
 * Else it closes by itself (client_reaper.h), as a broker that hangs may hold it up. */
void source_consumer_free(struct source_consumer *consumer, bool waits);

/* A topic will be read through this consumer: see source_expect. Returns its handle, which the
 * consumer keeps; NULL = the name is invalid. */
rd_kafka_topic_t *source_consumer_expect(struct source_consumer *consumer, const char *topic);

/* The partition, which is made if it isn't known yet. */
struct source_partition *source_partition(struct source *source, const char *topic,
                                          int32_t partition);

/* The same without making it: NULL = it isn't known. */
struct source_partition *source_find(const struct source *source, const char *topic,
                                     int32_t partition);

/* Assigning and unassigning is only noted; source_apply does it for all consumers in one go,
 * without waiting for a broker.
 *
 * A partition is read from `next` on; nothing of an earlier assignment is kept. If the leader epoch
 * of the record before is known, that record is fetched, too, and compared. */
void source_assign(struct source_partition *partition, int64_t next, int32_t epoch);
void source_resume(struct source_partition *partition);   /* at its `next`, without that record */
void source_unassign(struct source_partition *partition); /* does nothing when it isn't assigned */
MUST_CHECK bool source_apply(struct source *source, struct err *err);

void source_set_pace(struct source *source, enum source_pace pace); /* of all consumers */

/* Serves the clients' own events (brokers down, a log-in refused), which become log lines, now and
 * then. */
MUST_CHECK bool source_poll(struct source *source, struct err *err);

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

/* The partition gives its memory to one that waits, and waits itself. `to_new`: only to one that
 * hasn't had a turn in this batch. To be applied. */
void source_budget_give_way(struct source *source, struct source_partition *partition, bool to_new);

#endif
