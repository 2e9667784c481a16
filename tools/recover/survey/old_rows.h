/* Looks for rows that output.table has made of a topic that was deleted and recreated
 * (table/def/old_offsets.h). Main thread. */
#ifndef OLD_ROWS_H
#define OLD_ROWS_H

#include "recover/survey/survey.h"

/* The survey has asked for the topics. ERR_DECISION: the topic's id has changed, and its records
 * would overwrite old rows, or be dropped as older. The text has the way out. Without ids, or if
 * the table can't be read, this only warns on stderr. */
MUST_CHECK bool old_rows_check(struct survey *survey, const char *topic, struct err *err);

/* The same, but it always only warns. */
void old_rows_warn(struct survey *survey, const char *topic);

/* A retried record of the old topic has such an offset, too. True: it could replace a row of the
 * new topic, or the table can't be read. */
bool old_rows_compare_offsets(struct survey *survey, const char *topic);

#endif
