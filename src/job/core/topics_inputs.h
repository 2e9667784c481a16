/* The input partitions: which there are, where each begins, and whether its topic is still the same
 * one. Main thread. */
#ifndef TOPICS_INPUTS_H
#define TOPICS_INPUTS_H

#include "job/core/topics.h"
#include "kafka/group_offsets.h"
#include "kafka/list_offsets.h"

/* Reads them from the ledger. */
MUST_CHECK bool topics_inputs_load(struct topics *topics, struct err *err);

/* NULL: the ledger doesn't know the partition. Valid until topics_inputs_load. */
const struct ledger_input *topics_inputs_find(const struct topics *topics, const char *topic,
                                              int32_t partition);

/* Where a topic begins that the ledger doesn't know: auto.offset.reset. OFFSET_AT_TIME: at
 * config->start_ms. */
enum offset_kind topics_inputs_first(const struct config *config);

/* As list_offsets_get. OFFSET_AT_TIME finds a record of that time, and not a commit marker. */
MUST_CHECK bool topics_inputs_ask_first(const struct topics *topics, enum offset_kind from,
                                        struct listed_offset *items, size_t count,
                                        const struct patience *patience, struct err *err);

/* start_group_read for the job's first start. ERR_DECISION also if an input is left out now: it
 * would begin later, at its oldest record. */
MUST_CHECK bool topics_inputs_ask_group(const struct topics *topics, struct group_offset *items,
                                        size_t count, struct err *err);

/* Partitions that the ledger doesn't know get their first offset, durable before anything is read.
 * A new topic begins where auto.offset.reset says. Partitions that were added to a known one, and
 * topics that a pattern has found since the job's first start, begin at their beginning: nobody
 * could have read them before. */
MUST_CHECK bool topics_inputs_take_up(struct topics *topics, struct err *err);

/* ERR_DECISION: an input topic has another id than the one that was read. */
MUST_CHECK bool topics_inputs_check_ids(const struct topics *topics, struct err *err);

/* The log of an input isn't the one that was read up to `next`: its topic was recreated, or the
 * log was cut. The topic's id tells which. ERR_DECISION with the way out; returns false. */
bool topics_inputs_refuse_cut(struct topics *topics, const char *topic, int32_t partition,
                              int64_t next, int64_t log_end, struct err *err);

/* Ids that the ledger doesn't know yet are stored. */
MUST_CHECK bool topics_inputs_learn_ids(struct topics *topics, struct err *err);

/* Before a plan, in two halves: asks for the topic ids, beside the question for the end offsets;
 * then compares them. Where ids are not told (not permitted, a mock) nothing waits for them. */
void topics_inputs_ask_ids(struct topics *topics);
MUST_CHECK bool topics_inputs_recheck_ids(struct topics *topics, struct err *err);

/* The first half, for a plan that comes soon: the ids should still be new enough then. */
void topics_inputs_ask_ids_ahead(struct topics *topics);

/* The first half again, however young the ids are. */
void topics_inputs_ask_ids_again(struct topics *topics);

/* Records have come after a pause, in which their topic may have been recreated. Asks, unless
 * the pause was too short, or the ids were asked for with the end offsets, at `since_ms`. */
void topics_inputs_ask_ids_after_idle(struct topics *topics, int64_t since_ms);

/* Asks for the topic ids, and waits for them. False: no answer has come in time. */
bool topics_inputs_await_ids(struct topics *topics, int timeout_ms);

/* The id of the topic that the ledger's offset belongs to; "" = unknown. It has TOPIC_ID_SIZE. */
const char *topics_inputs_id(const struct topics *topics, const struct ledger_input *input);

/* ERR_DECISION with the way out: the offsets that `holder` has are of the topic `old_id`. Returns
 * false. */
bool topics_inputs_refuse_other(const char *topic, const char *id, const char *old_id,
                                const char *holder, struct err *err);

/* Both ids are known, and the ledger's offset is of another topic than the one that has the name
 * now (I4, this topic's offset). */
bool topics_inputs_is_other(const struct topics *topics, const struct ledger_input *input);

#endif
