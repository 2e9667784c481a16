/* output.table.match: a regular expression for a topic's whole name, whose groups are {1} to {9}
 * in output.table. Any thread. */
#ifndef CONFIG_MATCH_H
#define CONFIG_MATCH_H

#include "config/config.h"

enum { MATCH_BYTES_MAX = 1024, MATCH_GROUP_MAX = 9 };

/* N if the text begins with a placeholder {N}; else 0. */
int config_match_placeholder(const char *text);

/* The highest N of such a placeholder in the pattern; 0 = it has none. */
int config_match_last_placeholder(const char *pattern);

/* `pattern` with the topic's groups in place of {1} to {9}, for the caller to free. Their dots
 * become '_', so only the pattern's own dot separates a schema. Without a match, {topic} names the
 * table. */
char *config_match_fill(const char *match, const char *pattern, enum table_names_setting names,
                        const char *topic);

/* ERR_SETTINGS: the expression is invalid, or lacks a group that output.table names. */
MUST_CHECK bool config_match_check(const struct config *config, struct err *err);

#endif
