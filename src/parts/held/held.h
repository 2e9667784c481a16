/* Inputs that stand still while the others go on (C5): one that can't be read, or whose records its
 * output refuses. Each is tried again after 30 s, then after twice as long, up to 10 min. Main
 * thread. */
#ifndef TOPICS_HELD_H
#define TOPICS_HELD_H

#include "core/topics.h"

/* `why` would stop the job, and is about one topic (err_about): holds the inputs that read it or
 * feed it, and tells. False: the job can't go on without them. It shares its partitions, it is to
 * end with --until-end, or no other input is there. */
bool topics_hold(struct topics *topics, const struct err *why);

/* It would do so for trouble that stops the job. */
bool topics_can_hold(const struct topics *topics, const char *topic);

/* The batch under way has other inputs, and might go on with them. */
bool topics_may_hold(const struct topics *topics);

/* The input stands still now. */
bool topics_is_held(const struct topics *topics, const char *input);

/* Why it stands still, or did so at the last try; NULL = it doesn't. */
const char *topics_held_why(const struct topics *topics, const char *input);

/* An input that reads the topic or feeds it stands still, or did so until now. */
bool topics_stood_still(const struct topics *topics, const char *topic);

/* The names of those that stand still now; config_list_deinit frees them. */
struct config_list topics_held_list(const struct topics *topics);

/* The batch is settled: an input that was tried again, and of which it has records, is fine. */
void topics_held_settled(struct topics *topics, const struct batch *batch);

/* Somebody may have mended them: the next plan has them all. */
void topics_held_try_all(struct topics *topics);

void topics_held_close(struct topics *topics);

#endif
