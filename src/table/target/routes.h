/* With output.table.route, a record's table depends on a value of the record, its *route*.
 *
 *     topic ─┬─ "order.placed" ──┬─► orders      the settings list these values
 *            ├─ "order.edited" ──┘
 *            ├─ "page.viewed" ─────► page_viewed  others = create: the value names the table
 *            └─ any other value ───► none: the record is bad, or is skipped
 *
 * Each of these tables has a topic_target of its own. The topic's topic_target lists them, and has
 * targets->unrouted for a target.
 *
 * A producer must not write into a table that isn't the job's. So a table that a value names is
 * the job's only if the job has created it for that value (enum target_claim). The transaction that
 * creates the table stores the two names, and routes_note_created tells each process. Main
 * thread. */
#ifndef ROUTES_H
#define ROUTES_H

#include "table/target/target.h"

enum { ROUTES_CREATED_MAX = 200 }; /* tables that values name */

enum route_verdict {
    ROUTE_FOUND,
    ROUTE_NEW,   /* the value needs a table, and the caller allows none */
    ROUTE_OTHER, /* output.table.route.others = skip would leave the record out */
    ROUTE_BAD,
};

/* For targets_find_topic: adds the listed tables of a new topic, and the created ones. */
void routes_open(struct targets *targets, struct topic_target *topic);

/* Finds the table of a change of that topic. `image`: its row or its `before`, for a path.
 * `may_add`: a new value may get a target. Unless the table is found, `why->fault` has the reason,
 * and *table_out is NULL. */
enum route_verdict routes_find(struct targets *targets, struct topic_target *topic,
                               const struct change *change, const struct change_part *image,
                               bool may_add, struct topic_target **table_out, struct row *why);

/* The database says that the job has created the table `name` for that value. */
void routes_note_created(struct targets *targets, const char *name, const char *value);

/* The table of a listed value, or of one that has named it already; NULL = there is none. */
struct topic_target *routes_peek(const struct topic_target *topic, const char *value);

#endif
