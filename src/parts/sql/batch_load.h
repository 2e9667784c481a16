/* Reads a batch's input into memory, for a SQL pipeline. Main thread. */
#ifndef BATCH_LOAD_H
#define BATCH_LOAD_H

#include "core/reader.h"
#include "parts/sql/translator.h"
#include "protocol/records.h"

/* Reads of each range of the batch under way what lies at or above from[range], until that is all,
 * or bytes_max is reached (0 = never). `records` has what was read of it before, and is sorted
 * afterwards. `translator` makes of them what SQL sees, and waits with `patience` for what it
 * needs; NULL = they stay as they are.
 *
 * epochs[range]: the leader epoch of the last record before from[range], −1 = unknown; then of the
 * last one that was read. until_out[range]: up to where it was read. Errors are the reader's. */
MUST_CHECK bool batch_load(struct reader *reader, const int64_t *from, size_t bytes_max,
                           struct translator *translator, const struct patience *patience,
                           struct records *records, int64_t *until_out, int32_t *epochs,
                           struct err *err);

/* Adds a copy of the message to those of that range. */
void batch_load_add(struct records *records, size_t range, const rd_kafka_message_t *message);

#endif
