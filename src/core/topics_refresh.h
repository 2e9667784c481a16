/* While the job runs: counts partitions again and takes up what was added. Main thread. */
#ifndef TOPICS_REFRESH_H
#define TOPICS_REFRESH_H

#include "core/topics.h"

/* Nothing is in doubt. New input partitions are read from their beginning, new output partitions
 * are used from the next plan on, the inputs' topic ids are compared. *counted_out: false when that
 * was done a moment ago (topics_are_counted), and nothing is new. */
MUST_CHECK bool topics_refresh(struct topics *topics, bool *counted_out, struct err *err);

#endif
