/* Reads partitions exactly: of each range [from, until) of a batch every record, in order, no more
 * and no less.
 *
 *     source_new → source_begin → source_take… until every reading is done → source_begin …
 *     → source_free
 *
 * Each partition has a queue of its own, and one eventfd tells that any of them filled. Records
 * beyond `until` that were fetched ahead stay for the next batch. A reading is done when one of
 * these holds:
 *
 * - its last record (until − 1) was taken;
 * - a record at or above `until` has arrived;
 * - the position, or the partition's end that was reached, is at or above `until`;
 * - nothing comes though the log goes on beyond `until`, and another consumer finds nothing either
 *   (a compacted tail: slow_fetch_look).
 *
 * Every message taken must be destroyed (rd_kafka_message_destroy) before source_free. Main
 * thread. */
#ifndef SOURCE_H
#define SOURCE_H

#include "base/err.h"
#include "config/config.h"
#include "job/core/gaps.h"
#include "job/core/memory_factor.h"
#include "job/core/source_reading.h"
#include "kafka/client.h"

#include <librdkafka/rdkafka.h>

struct source;

/* Why a partition can't be read on. */
enum source_trouble {
    SOURCE_FINE,
    /* The caller decides what these mean (retention, truncation), and calls source_skip or
     * source_accept_loss, or gives up. */
    SOURCE_OUT_OF_RANGE, /* the next offset is below the log's start or above its end */
    SOURCE_TRUNCATED,   /* the leader's log isn't the one that was read before (unclean election) */
    SOURCE_OTHER_TOPIC, /* a broker has answered for another topic id than the definition's */
    /* job/guards/slow_fetch.h deals with these. */
    SOURCE_DIVERGED,  /* librdkafka says that the log is another one */
    SOURCE_UNSURE,    /* it may be another one */
    SOURCE_DAMAGED,   /* what comes next couldn't be decoded */
    SOURCE_TOO_LARGE, /* … or would need more memory than the process has */
};

/* So many messages stay in the processor's cache from source_take until they are used. */
enum { SOURCE_TAKE_MAX = 500 };

/* What one source_take gave. */
struct source_taken {
    size_t count;        /* messages put into the array */
    int64_t gap_offsets; /* offsets of gaps (gaps.h) that the reading has passed */
    int64_t empty_from;  /* the range has ended because nothing is left from here on; else −1 */
    enum source_trouble trouble;
    const char *text; /* with trouble: librdkafka's words, until the next source_take */
};

/* The first record that a partition still has to give. */
struct source_start {
    const char *topic, *topic_id; /* borrowed */
    int32_t partition;
    int64_t offset;
    int32_t leader_epoch; /* of the record before it; −1 = unknown */
};

/* Makes the consumer; doesn't wait for a broker. `purpose`: CLIENT_INPUT, or another one to read
 * back what is there, always from the leader. `partitions`: how many will be read, which divides
 * the memory; 0 = unknown. */
MUST_CHECK bool source_new(const struct config *config, enum client_purpose purpose,
                           uint32_t partitions, struct source **source_out, struct err *err);

/* Accepts NULL. */
void source_free(struct source *source);

/* From now on the source adds what it takes to `factor`, which must outlive it. The size of its
 * fetches, and how many partitions it reads at once, follow the factor. */
void source_follow_factor(struct source *source, struct memory_factor *factor);

/* The topic will be read: the client asks for its leaders now. Else it asks up to 1 s after the
 * partitions were assigned. */
void source_expect(struct source *source, const char *topic);

/* ── a batch ─────────────────────────────────────────────────────────────────────────────────── */

/* Begins a batch: of each reading `range` is set, and the rest zero. They are borrowed until the
 * last source_take; `definition`, which has the ranges' topics, only for this call.
 *
 * Where the definition has a topic's id, no record comes from another topic of that name (I4, this
 * topic's offset).
 *
 * A partition that stands at its range's `from` already goes on with the records that it kept. Any
 * other is assigned at `from`, with its leader epoch. Partitions that aren't in this batch may stay
 * assigned and keep what they hold, within the limits of their queues. */
MUST_CHECK bool source_begin(struct source *source, const struct definition *definition,
                             struct source_reading *readings, size_t count, struct err *err);

/* Takes the records of a reading that are there, at most `max`, without waiting. All of them lie in
 * [next, until). Errors: ERR_DECISION (not permitted, topic gone, record damaged), ERR_SETTINGS;
 * never ERR_TEMPORARY, as librdkafka tries again by itself. */
MUST_CHECK bool source_take(struct source *source, struct source_reading *reading,
                            rd_kafka_message_t **messages, size_t max,
                            struct source_taken *taken_out, struct err *err);

/* Readable when a queue that was empty has records. source_take clears it for all readings: so when
 * it was readable, call source_take for each that isn't done. */
int source_fd(const struct source *source);

/* How long the caller may wait for source_fd: `most`, or less to notice slow readings in time. */
int source_wait_ms(const struct source *source, int most);

/* After trouble: goes on at `offset`, which is at or above `next`. The records between them are
 * lost. At or beyond `until` the reading is done with the next source_take. */
MUST_CHECK bool source_skip(struct source *source, struct source_reading *reading, int64_t offset,
                            struct err *err);

/* As source_skip to the log's start, which is above `next`. The lost offsets are a gap from now on,
 * also beyond `until`: the next batch goes on with the records that were fetched meanwhile. */
MUST_CHECK bool source_accept_loss(struct source *source, struct source_reading *reading,
                                   int64_t log_start, struct err *err);

/* Consumers that were replaced (slow_fetch.h) are still open: they must be closed once no message
 * taken is in use any more. */
bool source_has_replaced(const struct source *source);

/* ── between batches ─────────────────────────────────────────────────────────────────────────── */

/* The gaps that were seen from offset `next` on; none if the partition stands elsewhere. Valid
 * until the source is called again. Accepts a NULL source. */
const struct gaps *source_gaps(const struct source *source, const char *topic, int32_t partition,
                               int64_t next);

/* Nobody waits for records until the next batch: leaders may keep a fetch request for longer, which
 * makes fewer of them. No effect with batch.interval.ms=0, as the next batch begins at once. */
void source_fetch_slowly(struct source *source);

/* Call it while the job waits for a tick, if the last batch has reached the inputs' ends. Stops
 * fetching where that saves requests, and begins again shortly before the tick. *wait_ms is the
 * time until the tick. It may get shorter: call this again by then. */
MUST_CHECK bool source_pause(struct source *source, int64_t *wait_ms, struct err *err);

/* The brokers have answered a question in so many milliseconds. */
void source_note_round_trip(struct source *source, int64_t ms);

/* Every partition is read to its end. `places` are where the next batch begins in all of them. If
 * there is memory for all at the same time, all are assigned. Leaders may then keep a fetch request
 * for up to 900 ms, until a record arrives. Otherwise fetching slows down. It ends if only a few of
 * many partitions have memory. */
MUST_CHECK bool source_wait_at_ends(struct source *source, const struct source_start *places,
                                    size_t count, struct err *err);

/* source_wait_at_ends was called, and no batch has begun since. */
bool source_rests(const struct source *source);

/* The source rests, and there was memory to assign all partitions. */
bool source_waits_at_ends(const struct source *source);

/* The source rests, and by the leader's last answer this partition is at its end. */
bool source_is_at_end(const struct source *source, const char *topic, int32_t partition);

#endif
