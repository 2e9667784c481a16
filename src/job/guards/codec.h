/* The ledger's codec, for brokers that don't take it: lz4 gives way to gzip, and gzip to none. A
 * codec of the settings never does. Main thread. */
#ifndef CODEC_H
#define CODEC_H

#include "job/runtime/runtime.h"

/* The error is what brokers answer to a codec that they don't have. */
bool codec_is_refused(const struct err *err);

/* `err` has ended a delivery. If the ledger's codec may be why, the ledger gets the next one, and
 * `err` becomes ERR_PRODUCER: a new producer has that codec (R2, replacing a producer). Or it
 * becomes the ledger's error. Any other error stays as it is. */
void codec_give_way(struct runtime *runtime, struct err *err);

#endif
