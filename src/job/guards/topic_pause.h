/* Inputs that are paused while the others go on (C5, the paused topic): one that can't be read, or
 * whose records its output or its table refuses. Each is tried again after 30 s, then after twice
 * as long, up to 10 min. Main thread.
 *
 * Without such inputs `topics->paused_count` is 0. Ask for that first: then nothing of this is
 * needed. */
#ifndef TOPIC_PAUSE_H
#define TOPIC_PAUSE_H

#include "job/core/topics.h"

struct delivery;

/* `why` would stop the job, and is about one topic (err_about): pauses the inputs that read it or
 * feed it, and logs that. False: the job can't go on without them, because it is shared, runs with
 * --until-end, or has no other input.
 *
 * Topics are often deleted or forbidden by the dozen. So for these two reasons it checks all other
 * inputs, too. Otherwise the job would replace its producer once for each. */
bool topic_pause_add(struct topics *topics, const struct err *why);

/* The same without a look at the others. */
bool topic_pause_add_one(struct topics *topics, const struct err *why);

/* The job isn't shared, runs without --until-end, and reads an input that isn't in `group`. */
bool topic_pause_leaves_input(const struct topics *topics, const struct strlist *group);

/* The `cause` of the topic whose table has refused; librdkafka has no such code. */
enum { TOPIC_PAUSE_FOR_TABLE = -1000 };

/* Pauses inputs that may only be read together (job/stage/stage_pause.c), for the same time.
 * `why` is about one of them. */
void topic_pause_add_group(struct topics *topics, const struct strlist *group,
                           const struct err *why);

/* The batch under way has other inputs, and might go on with them. */
bool topic_pause_may_add(const struct topics *topics);

/* Why it is paused, or was at the last try; NULL = it isn't. */
const char *topic_pause_why(const struct topics *topics, const char *input);

/* The batch is settled: an input that was tried again, and of which it has records, is fine. */
void topic_pause_settled(struct topics *topics, const struct batch *batch);

/* Somebody may have fixed the causes: the next plan tries all paused inputs. */
void topic_pause_try_all(struct topics *topics);

void topic_pause_close(struct topics *topics);

/* ERR_DECISION, about the topic: it is hidden, or brokers have answered for missing_ms that it
 * isn't there. */
MUST_CHECK bool topic_pause_check_missing(const struct topics *topics, const char *input,
                                          int64_t missing_ms, struct err *err);

/* One partition without a leader holds up the question for all end offsets. So its topic is paused
 * after a while. ERR_DECISION, about the topic: it has had no leader in some partition for too
 * long, and the others can go on without it. */
MUST_CHECK bool topic_pause_check_leader(const struct topics *topics, const char *input,
                                         struct err *err);

/* Brokers have told who leads: pauses the inputs that lack a leader, and tries those again that
 * have one now. */
void topic_pause_look(struct topics *topics);

/* ── topic_pause_ranges.c: the batch under way goes on without them ──────────────────────────── */

/* Phase READ_BACK: ranges of such a topic end where they are delivered to, in memory and in the
 * ledger. The next batch that has the topic begins there. When no range has anything left or
 * delivered, the ledger forgets the batch. ERR_DECISION: later records of the range are delivered
 * already, so that it can't end there. */
MUST_CHECK bool topic_pause_shorten(struct delivery *delivery, struct err *err);

#endif
