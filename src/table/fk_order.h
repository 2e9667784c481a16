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
 *     fk_order_init → fk_order_add… → fk_order_finish
 *
 * Main thread. */
#ifndef FK_ORDER_H
#define FK_ORDER_H

#include "protocol/rows.h"
#include "table/target.h"

struct fk_order {
    struct rows *rows;
    const struct table_settings *settings;
    bool is_retry;
    size_t size; /* bytes of all lines */

    /* The layout's own. */
    size_t phase;
    size_t deepest;                /* the highest rank that has rows in this phase */
    struct fk_order_slot *slots;   /* beside the rows' tables */
    struct fk_order_table *tables; /* beside the targets */
    size_t table_count;
    struct buffer roles;
    struct rows_table others;
};

/* `rows` has no tables. The targets have their ranks. */
void fk_order_init(struct fk_order *fk_order, struct rows *rows, const struct targets *targets,
                   bool is_retry);

/* The row isn't a ROW_SKIP. */
void fk_order_add(struct fk_order *fk_order, const struct target *target, const struct row *row,
                  const struct rows_origin *origin, bool is_one_partition);

/* Puts the rows' tables in their order, and frees what is the layout's own. */
void fk_order_finish(struct fk_order *fk_order);

/* Adds a table without rows that has the columns and the key that most rows would have. */
void fk_order_add_shape(struct rows *rows, const struct target *target,
                        const struct table_settings *settings);

#endif
