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

/* Adds two made-up topics that stand for those of topics.regex. The first one is for people. */
void connect_table_samples(const struct connect_table *table, const char *regex,
                           struct strlist *topics);

/* The sink's TABLE or SCHEMA.TABLE for a topic that the routers have renamed to `routed`. It isn't
 * lowered yet. The caller frees it. */
char *connect_table_name(const struct connect_table *table, const char *topic, const char *routed);

/* The value of output.table that is right for all these topics; the caller frees it. NULL = none
 * was found. */
char *connect_table_pattern(const struct connect_table *table, const struct strlist *topics,
                            bool are_samples);

#endif
