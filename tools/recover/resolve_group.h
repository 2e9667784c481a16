/* A transactional batch is in doubt, and perhaps nothing tells what of it was delivered. */
#ifndef RESOLVE_GROUP_H
#define RESOLVE_GROUP_H

#include "recover/survey.h"

/* Finds out whether marks or outputs tell what was delivered: *told_out. If they don't, and with
 * --yes, writes marks as the person decides. Adds a sentence to the answer. `records`: how many the
 * batch delivers in all. */
MUST_CHECK bool resolve_group(struct survey *survey, int64_t records, bool *told_out,
                              struct err *err);

#endif
