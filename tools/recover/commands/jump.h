/* oncesink-recover skip with --to, --to-time or --to-end: the job jumps over a backlog. */
#ifndef JUMP_H
#define JUMP_H

#include "recover/survey/survey.h"

MUST_CHECK bool jump_run(struct survey *survey, struct err *err);

/* The command that moves each input forwards to its `to`, without --yes. The caller frees it.
 * NULL: no `to` is ahead of the job. */
char *jump_command(const struct survey *survey, const char *reason);

#endif
