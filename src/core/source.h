/* Reads the inputs exactly: of each range [from, until) of a batch every record, in order, no more
 * and no less.
 *
 *     source_new → source_begin → source_take… until every range is done → source_begin …
 *     → source_free
 *
 * Each partition has a queue of its own, and one eventfd tells that any of them filled. One
 * consumer reads all partitions, until source_retry gives some of them to a fresh one. Records
 * beyond `until` that were fetched ahead stay for the next batch. A range is done when one of these
 * holds:
 *
 * - its last record (until − 1) was taken;
 * - a record at or above `until` has arrived;
 * - the position, or the partition's end that was reached, is at or above `until`;
 * - nothing comes though the log goes on beyond `until`, and a fresh consumer finds nothing either
 *   (a compacted tail: source_stall.c).
 *
 * Every message taken must be destroyed (rd_kafka_message_destroy) before source_free. Main
 * thread. */
#ifndef SOURCE_H
#define SOURCE_H

#include "kafka/client.h"
#include "base/err.h"
#include "config/config.h"
#include "protocol/batch.h"
#include "core/source_types.h"

#include <librdkafka/rdkafka.h>

/* A range that gave nothing for so long is looked at closely; half of fetch.timeout.ms if that is
 * sooner. */
enum { SOURCE_STALL_MS = 5000 };

struct source;

/* Makes the consumer; doesn't wait for a broker. `partitions`: how many will be read, which divides
 * the memory; 0 = unknown. */
MUST_CHECK bool source_new(const struct config *config, uint32_t partitions,
                           struct source **source_out, struct err *err);

/* The same with another purpose than CLIENT_INPUT, to read back what is there: always from the
 * leader. */
MUST_CHECK bool source_new_back(const struct config *config, enum client_purpose purpose,
                                uint32_t partitions, struct source **source_out, struct err *err);

/* Accepts NULL. */
void source_free(struct source *source);

/* The topic will be read: the client asks for its leaders now. Else it asks up to 1 s after the
 * partitions were assigned. */
void source_expect(struct source *source, const char *topic);

/* ── a batch ─────────────────────────────────────────────────────────────────────────────────── */

/* Begins a batch. `ranges` and `definition`, which has their topics, are borrowed until the next
 * source_begin or source_free.
 *
 * A partition that stands at its range's `from` already goes on with the records that it kept. Any
 * other is assigned at `from`, with its leader epoch. Partitions that aren't in this batch may stay
 * assigned and keep what they hold, within the limits of their queues. */
MUST_CHECK bool source_begin(struct source *source, const struct definition *definition,
                             const struct range *ranges, size_t count, struct err *err);

/* Takes the records of ranges[index] that are there, at most `max`, without waiting. All of them
 * lie in [max(from, position), until). Errors: ERR_DECISION (not permitted, topic gone, record
 * damaged), ERR_SETTINGS; never ERR_TEMPORARY, as librdkafka tries again by itself. */
MUST_CHECK bool source_take(struct source *source, size_t index, rd_kafka_message_t **messages,
                            size_t max, struct source_taken *taken_out, struct err *err);

/* Readable when a queue that was empty has records. source_take clears it for all ranges: so when
 * it was readable, call source_take for every range that isn't done. */
int source_fd(const struct source *source);

/* How long the caller may wait for source_fd: `most`, or less when a slow range may need a second
 * consumer sooner. */
int source_wait_ms(const struct source *source, int most);

/* Goes on at `offset` in ranges[index]: the records before it are lost, or known to be delivered.
 * `offset` is at or above the position; after trouble the position itself makes it fetch again. At
 * or beyond `until` the range is done. */
MUST_CHECK bool source_skip(struct source *source, size_t index, int64_t offset, struct err *err);

/* First offset of ranges[index] that wasn't taken yet. */
int64_t source_position(const struct source *source, size_t index);

/* Leader epoch of the last record taken from ranges[index], or the range's own before the first
 * one. When a range that is done has no record at its end (transaction markers, aborted data), its
 * end_epoch. */
int32_t source_leader_epoch(const struct source *source, size_t index);

/* Where the log of ranges[index] begins, asked of its leader (up to 2 s); −1 = no answer. */
int64_t source_log_start(struct source *source, size_t index);

/* ── between batches ─────────────────────────────────────────────────────────────────────────── */

/* Nobody waits for records until the next batch: leaders may keep a fetch request for longer, which
 * makes fewer of them. No effect with batch.interval.ms=0, as the next batch begins at once. */
void source_fetch_slowly(struct source *source);

/* Every partition is read to its end. `places` are where the next batch begins in all of them. If
 * there is memory for all at the same time, those that aren't assigned are, and leaders may keep a
 * fetch request until a record arrives (up to 900 ms). If there isn't, fetching only slows down, or
 * ends, where it would be for a few of many partitions. */
MUST_CHECK bool source_wait_at_ends(struct source *source, const struct source_start *places,
                                    size_t count, struct err *err);

/* source_wait_at_ends was called, and no batch has begun since. */
bool source_rests(const struct source *source);

/* So it is, and there was memory for all. */
bool source_waits_at_ends(const struct source *source);

/* The source rests, and by the leader's last answer this partition is at its end. */
bool source_is_at_end(const struct source *source, const char *topic, int32_t partition);

/* ── a fresh consumer: source_retry.c ────────────────────────────────────────────────────────── */

/* The ranges of these `indexes` got nothing for too long: a fresh consumer, which they share, reads
 * them on from their positions. When no consumer can be made (logged) they stay where they are.
 * Only while source_can_retry. */
MUST_CHECK bool source_retry(struct source *source, const size_t *indexes, size_t count,
                             struct err *err);

/* false while too many replaced consumers are open: see source_close_replaced. */
bool source_can_retry(const struct source *source);

/* A replaced consumer reads nothing more, but it can't be closed before every message taken from it
 * is destroyed. source_has_replaced: there is such a consumer. source_close_replaced: neither the
 * caller nor the producer holds a message any more; closes all of them, without waiting. */
bool source_has_replaced(const struct source *source);
void source_close_replaced(struct source *source);

#endif
