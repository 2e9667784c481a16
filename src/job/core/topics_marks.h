/* The topics that the job's marks name (protocol/mark_text.h). They tell a process without the
 * ledger that an input or an output was deleted and recreated.
 *
 * A job that runs alone knows its outputs from its ledger. A member's ledger may be new, so a
 * member learns them from the marks that it takes over, and passes them on. Main thread. */
#ifndef TOPICS_MARKS_H
#define TOPICS_MARKS_H

#include "job/core/topics.h"
#include "kafka/group_offsets.h"

/* Learns the outputs that the ledger has records in, unless it is a member's. */
MUST_CHECK bool topics_marks_load(struct topics *topics, struct err *err);

/* Learns the outputs of the batch that is being delivered. */
void topics_marks_learn(struct topics *topics);

/* Fills `text.topics` of the items, which are about to be committed. The ledger knows each. */
void topics_marks_sign(struct topics *topics, struct group_offset *items, size_t count);

/* A member takes this mark over. */
void topics_marks_take(struct topics *topics, const struct mark_topics *mark);

/* ERR_DECISION: a member's marks name another topic than an output of the next plan (R8, an output
 * that lost records). */
MUST_CHECK bool topics_marks_check_outputs(const struct topics *topics, struct err *err);

/* Asks for the partitions, id and permissions of a topic that is no output yet. The caller frees
 * *metadata_out, also after an error. */
MUST_CHECK bool topics_marks_ask_output(const struct topics *topics, const char *topic,
                                        struct topic_metadata **metadata_out, struct err *err);

/* For a member that may end without a takeover. ERR_DECISION: the group's marks name another topic
 * than their input, an output of the next plan, or `default_topic`. That is SQL's; NULL = none. */
MUST_CHECK bool topics_marks_check_group(struct topics *topics, const struct group_offset *marks,
                                         size_t count, const char *default_topic, struct err *err);

#endif
