/* Follows what a topic's change events tell of their source table, and finds the signs that the
 * copy may have drifted from it. Events tell of rows, and never of DDL. So after these signs the
 * source may have changed rows without any event:
 *
 *     a new field is required, or has a default        the key has other fields
 *     a field may be renamed, or has another type      a full snapshot begins again
 *     a second source table appears in the topic       the database has another name
 *
 * Only an event that is later in the source than the last change of the description can change it
 * again. So events that are late, repeated or retried change nothing. Main thread. */
#ifndef DRIFT_H
#define DRIFT_H

#include "table/change/change.h"
#include "table/change/source_table.h"
#include "table/def/table_def.h"

#include <string.h>

/* Of one topic. Zero at first. */
struct drift {
    struct field_map *map;      /* borrowed, or NULL: an excluded field gives no sign */
    struct source_table source; /* empty until drift_is_known */
    bool has_changed;           /* since drift_reset */
    bool doubles_rows;          /* a snapshot begins again, without a key. The caller resets it */
    struct strlist signs;      /* since drift_reset; each says what happened, and what may differ */
    struct strlist new_fields; /* this process has seen them appear in the source */

    /* Private to drift.c. */
    uint64_t shape;       /* of the last event that agreed with `source`; 0 = none */
    uint64_t other_shape; /* the same, of another table in the topic */
};

void drift_deinit(struct drift *drift);

/* Goes on from a stored description (source_table_write); NULL = there is none. */
void drift_reset(struct drift *drift, const char *json);

static inline bool drift_is_known(const struct drift *drift)
{
    return drift->source.connector != NULL;
}

/* MariaDB counts, too. Flattened events may not name their connector. */
static inline bool drift_is_of_mysql(const struct drift *drift)
{
    return drift_is_known(drift) && (strcmp(drift->source.connector, "mysql") == 0 ||
                                     strcmp(drift->source.connector, "mariadb") == 0);
}

/* Learns from one record; those that aren't Debezium's are ignored. Without a stored description, a
 * field counts as new if `def` has no column for it. Pass NULL if the table may lack columns on
 * purpose. */
void drift_observe(struct drift *drift, const struct change *change, const struct table_def *def);

/* Adds the sign for `doubles_rows`. */
void drift_note_doubled_rows(struct drift *drift);

/* Adds the sign that the keys of `other_topic` may hit this topic's rows, and sets
 * `shares_keys`. */
void drift_note_other_topic(struct drift *drift, const char *other_topic);

#endif
