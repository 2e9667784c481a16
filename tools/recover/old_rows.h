/* Rows that output.table has made of a topic that was deleted and created again. The new topic has
 * the same offsets. So a table that finds or orders its rows by kafka_offset mixes the two up.
 * Main thread. */
#ifndef OLD_ROWS_H
#define OLD_ROWS_H

#include "recover/survey.h"

/* The survey has asked for the topics. ERR_DECISION: the topic's id has changed, and its records
 * would overwrite old rows, or be dropped as older. The text has the way out. Without ids, or if
 * the table can't be read, this only warns on stderr. */
MUST_CHECK bool old_rows_check(struct survey *survey, const char *topic, struct err *err);

/* The same, but it always only warns. */
void old_rows_warn(struct survey *survey, const char *topic);

/* A retried record of the old topic has such an offset, too. `batches_out` is zeroed, and lies
 * beside survey->inputs. At a topic's first partition it gets the last batch that has read a
 * deleted topic of that name, if the topic's table compares offsets. */
MUST_CHECK bool old_rows_find_batches(struct survey *survey, int64_t *batches_out, struct err *err);

#endif
