/* Several processes share the job: this one's part in it. Main thread. */
#ifndef SHARING_H
#define SHARING_H

#include "core/job_internal.h"

/* Joins the group. Does nothing if the job isn't shared. */
MUST_CHECK bool sharing_open(struct job *job, struct err *err);

/* Between two batches: does what the group asks for, and takes over what it has given. *idle_out:
 * there is nothing to read for this process now. */
MUST_CHECK bool sharing_step(struct job *job, bool *idle_out, struct err *err);

/* The group hasn't let this process in for some time. */
bool sharing_is_outside(const struct job *job);

/* At an orderly end, and before the group is left: the marks say that nothing is open. At the end
 * the partitions stay ours for session.timeout.ms, so that a restart moves nothing. */
void sharing_end(struct job *job);

/* After that, with group.leave.on.stop: others get the partitions at once. */
void sharing_leave(struct job *job);

#endif
