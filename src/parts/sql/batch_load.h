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

/* Adds copies of the messages to the records of that range, and destroys the messages, also when
 * it fails. `translator`, `patience` and the errors are those of translator_read. */
MUST_CHECK bool batch_load_add(struct records *records, size_t range, rd_kafka_message_t **messages,
                               size_t count, struct translator *translator,
                               const struct patience *patience, struct err *err);

#endif
