/* Inputs that stand still while the others go on (C5): one that can't be read, or whose records its
 * output refuses. Each is tried again after 30 s, then after twice as long, up to 10 min. Main
 * thread.
 *
 * Without such inputs `topics->paused_count` is 0. Ask for that first: then nothing of this is
 * needed. */
#ifndef TOPIC_PAUSE_H
#define TOPIC_PAUSE_H

#include "core/topics.h"

struct delivery;

/* `why` would stop the job, and is about one topic (err_about): holds the inputs that read it or
 * feed it, and tells. False: the job can't go on without them. It shares its partitions, it is to
 * end with --until-end, or no other input is there.
 * What one topic suffers, others often suffer too: somebody deleted a dozen, or took the rights to
 * them away. So if the topic is missing or forbidden, this asks brokers about all topics. It also
 * holds the other inputs that can't be read or copied. Else the job would meet them one after the
 * other, and begin anew each time. */
bool topic_pause_add(struct topics *topics, const struct err *why);

/* The same without a look at the others. */
bool topic_pause_add_one(struct topics *topics, const struct err *why);

/* The batch under way has other inputs, and might go on with them. */
bool topic_pause_may_add(const struct topics *topics);

/* The input stands still now. */
bool topic_pause_has(const struct topics *topics, const char *input);

/* Why it stands still, or did so at the last try; NULL = it doesn't. */
const char *topic_pause_why(const struct topics *topics, const char *input);

/* The batch is settled: an input that was tried again, and of which it has records, is fine. */
void topic_pause_settled(struct topics *topics, const struct batch *batch);

/* Somebody may have mended them: the next plan has them all. */
void topic_pause_try_all(struct topics *topics);

void topic_pause_close(struct topics *topics);

/* ERR_DECISION, about the topic: it is hidden, or brokers have answered for missing_ms that it
 * isn't there. */
MUST_CHECK bool topic_pause_check_missing(const struct topics *topics, const char *input,
                                          int64_t missing_ms, struct err *err);

/* Whoever asks where the inputs end gets no answer before each partition has a leader again, for
 * none of them. So the topic stands still after a while.
 * ERR_DECISION, about the topic: it has had no leader in some partition for too long, and the
 * others can go on without it. */
MUST_CHECK bool topic_pause_check_leader(const struct topics *topics, const char *input,
                                         struct err *err);

/* Brokers have told who leads: holds the inputs that lack a leader, and tries those again that have
 * one now. */
void topic_pause_look(struct topics *topics);

/* ── topic_pause_ranges.c: the batch under way goes on without them ──────────────────────────── */

/* Phase READ_BACK: ranges of such a topic end where they are delivered to, in memory and in the
 * ledger. The next batch that has the topic begins there. When no range has anything left or
 * delivered, the ledger forgets the batch. ERR_DECISION: later records of the range are delivered
 * already, so that it can't end there. */
MUST_CHECK bool topic_pause_shorten(struct delivery *delivery, struct err *err);

#endif
