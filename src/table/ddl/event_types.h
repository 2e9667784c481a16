/* With output.table.rules = append, events of different types must not give equal rows in silence.
 * That could happen if a field was a string and is bytes now, or the reverse. Inside JSON, both are
 * strings.
 *
 * No single record shows that. So the job remembers the types of each topic, also in the ledger:
 * a job that runs once an hour may see one type in each run. Main thread. */
#ifndef EVENT_TYPES_H
#define EVENT_TYPES_H

#include "base/hash_set.h"
#include "table/row/row.h"

/* Of one topic. Zero at first. */
struct event_types {
    struct hash_set seen;    /* each field that was a string, or bytes */
    struct hash_set checked; /* the types whose fields are in `seen`, by their addresses */
    bool has_changed;        /* since event_types_reset */
};

/* Forgets all, and takes what event_types_write has given. NULL = nothing, which frees all. */
void event_types_reset(struct event_types *types, const char *text);

/* The caller frees the text. */
char *event_types_write(const struct event_types *types);

/* After the record has become `row`. May warn. */
void event_types_observe(struct event_types *types, const struct table_def *def,
                         const struct change *change, const struct row *row);

#endif
