/* Lays a batch's rows out for PostgreSQL (protocol/rows.h), in an order that its foreign keys take.
 *
 * Each table's rows stay in their order. Parents are written before their children, and deleted
 * after them. A parent's row that may need an earlier delete begins a new phase:
 *
 *     orders   +1       -1 +2 +1          phase 1: orders +1 +2, lines +a -a, orders -1
 *     lines       +a -a          +b       phase 2: orders +1, lines +b
 *
 * So does a parent's change of its key, after rows of children: these may refer to the old key.
 *
 *     layout_init → layout_add… → layout_finish
 *
 * Main thread. */
#ifndef FK_ORDER_H
#define FK_ORDER_H

#include "protocol/rows.h"
#include "table/target.h"

struct layout {
    struct rows *rows;
    const struct table_settings *settings;
    bool is_retry;
    size_t size; /* bytes of all lines */

    /* The layout's own. */
    size_t phase;
    size_t deepest;              /* the highest rank that has rows in this phase */
    struct layout_slot *places;  /* beside the rows' tables */
    struct layout_table *tables; /* beside the targets */
    size_t table_count;
    struct buffer roles;
    struct rows_table others;
};

/* `rows` has no tables. The targets have their ranks. */
void layout_init(struct layout *layout, struct rows *rows, const struct targets *targets,
                 bool is_retry);

/* The row isn't a ROW_SKIP. */
void layout_add(struct layout *layout, const struct target *target, const struct row *row,
                const struct rows_origin *origin, bool is_one_partition);

/* Puts the rows' tables in their order, and frees what is the layout's own. */
void layout_finish(struct layout *layout);

/* Adds a table without rows that has the columns and the key that most rows would have. */
void layout_add_shape(struct rows *rows, const struct target *target,
                      const struct table_settings *settings);

#endif
