/* Which value of output.table gives the tables that a JDBC sink fills? Pure; any thread. */
#ifndef CONNECT_TABLE_H
#define CONNECT_TABLE_H

#include "base/strlist.h"

/* How the sink names a topic's table. */
struct connect_table {
    struct strlist routers; /* of each RegexRouter in turn: its regex, then its replacement */
    const char *format;     /* table.name.format */
    bool replaces_dots;     /* those of ${topic}, by '_' */
    bool is_lower;
};

/* Java's regular expression as a pattern of input.topics; the caller frees it. NULL = POSIX would
 * read it otherwise, or not at all. */
char *connect_table_regex(const char *java);

/* The sink's TABLE or SCHEMA.TABLE for a topic that the routers have renamed to `routed`. It isn't
 * lowered yet. The caller frees it. */
char *connect_table_name(const struct connect_table *table, const char *topic, const char *routed);

/* The caller frees the three texts. Each may be NULL. */
struct connect_route {
    char *pattern;   /* output.table, not lowered yet */
    char *match;     /* output.table.match */
    char *remark;    /* what may differ from the sink; NULL = nothing */
    bool is_refused; /* the remark is a TODO, and the settings are only a proposal */
};

/* The settings for the sink's `topics`, or for its topics.regex if that isn't "". */
struct connect_route connect_table_route(const struct connect_table *table,
                                         const struct strlist *topics, const char *regex);

#endif
