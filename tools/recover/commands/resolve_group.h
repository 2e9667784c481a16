/* A transactional batch is in doubt, and perhaps nothing tells what of it was delivered. */
#ifndef RESOLVE_GROUP_H
#define RESOLVE_GROUP_H

#include "recover/survey/survey.h"

/* Sets survey->nothing if marks or outputs tell what was delivered. If they don't, and with --yes,
 * writes marks as the person decides. Adds a sentence to the answer. `records`: how many the batch
 * delivers in all. */
MUST_CHECK bool resolve_group(struct survey *survey, int64_t records, struct err *err);

#endif
