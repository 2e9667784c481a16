/* A JDBC sink's transforms and lists of fields, for connect.c. Main thread. */
#ifndef CONNECT_TRANSFORMS_H
#define CONNECT_TRANSFORMS_H

#include "config/connect/sink.h"

/* Takes the transforms' settings, and notes in `sink` what they do to a record. */
void connect_transforms_translate(struct sink *sink);

/* Appends the fields of their list `from` to `fields`, for our list `ours`. The sink sees fields
 * after the renames so far. Our lists have the records' spelling. */
void connect_transforms_fields(struct sink *sink, const char *from, const char *ours,
                               struct strlist *fields);

/* Sets output.table.include from their list. */
void connect_transforms_include(struct sink *sink, const char *from);

#endif
