/* Second readers: a range that is slow is read by a second consumer too (the settings
 * speculation.…).
 *
 * speculation.h says which ranges are slow. The second reader begins at the next record needed, and
 * of each record the first copy to arrive is handed out (source_merge.h). When the range is done
 * the slower reader stops; when the batch ends all second readers do.
 *
 * One consumer serves all second readers. It is made when the first range is slow, and kept without
 * partitions until a batch in which it helped nobody. So speculation costs nothing while no range
 * is slow.
 *
 *     source_hedge_new → (source_hedge_begin → (source_hedge_take → source_hedge_note)…)…
 *     → source_hedge_free
 *
 * An error of a second reader ends only that reader: if it matters, the first one meets it too.
 * Used by the source's files only. Main thread. */
#ifndef SOURCE_HEDGE_H
#define SOURCE_HEDGE_H

#include "kafka/client.h"
#include "protocol/batch.h"
#include "core/source_partition.h"

struct source_hedge;

/* `partitions` as for source_consumer_new; the queues of second readers wake `fd`. */
struct source_hedge *source_hedge_new(const struct config *config, enum client_purpose purpose,
                                      uint32_t partitions, int fd);

/* Every message taken must be destroyed. Accepts NULL. */
void source_hedge_free(struct source_hedge *hedge);

/* A batch begins: ends the last one's second readers. `ranges` are borrowed until the next call.
 * `give_back`: returns the consumer if it has helped nobody, since another may have more luck; the
 * caller closes it once its messages are destroyed. Else returns NULL. Accepts NULL. */
struct source_consumer *source_hedge_begin(struct source_hedge *hedge, const struct range *ranges,
                                           size_t count, bool give_back);

/* Takes records of ranges[index] from its first reader, `first`; when that has none, from the
 * second reader. Records that one of them brings are dropped when the other brings them. The other
 * parameters are source_partition_take's. With `hedge` NULL: from the first reader alone. */
MUST_CHECK bool source_hedge_take(struct source_hedge *hedge, size_t index,
                                  struct source_partition *first, int fd, int64_t until,
                                  rd_kafka_message_t **messages, size_t max, size_t *count_out,
                                  bool *again_out, struct err *err);

/* To be called after each source_hedge_take: ranges[index] gave some records or none, or is done.
 * Now and then looks for slow ranges and begins second readers. readers[i] is the first reader of
 * ranges[i]. There is memory for `spare` more readers; a further one takes the memory of a range
 * that is done. Accepts NULL. */
MUST_CHECK bool source_hedge_note(struct source_hedge *hedge, size_t index,
                                  struct source_partition *const *readers, bool had_some, bool done,
                                  size_t spare, struct err *err);

/* How many second readers there are now. Accepts NULL. */
size_t source_hedge_readers(const struct source_hedge *hedge);

/* Ends the second reader of ranges[index], which goes on elsewhere. Accepts NULL. */
void source_hedge_stop(struct source_hedge *hedge, size_t index);

/* In how many ms source_hedge_note wants to look for slow ranges again; at most `most`. Accepts
 * NULL. */
int source_hedge_wait_ms(const struct source_hedge *hedge, int most);

#endif
