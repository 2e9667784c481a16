/* Turns a batch's rows into lines for PostgreSQL (row_line.h), in an order that satisfies the
 * tables' foreign keys.
 *
 * Parents are written before their children, and deleted after them. So a parent's deletes are
 * delayed until the end of the *phase*. All other rows of a table keep their order. A parent's row
 * that may depend on a delayed delete begins a new phase (+ writes, - deletes):
 *
 *     orders   +1       -1 +2 +1          phase 1: orders +1 +2, lines +a -a, orders -1
 *     lines       +a -a          +b       phase 2: orders +1, lines +b
 *
 * A change of a parent's key also begins a new phase if children's rows came before it: they may
 * refer to the old key.
 *
 *     fk_order_init → fk_order_add… → fk_order_finish
 *
 * Main thread. */
#ifndef FK_ORDER_H
#define FK_ORDER_H

#include "protocol/rows.h"
#include "table/target/target.h"

struct fk_order {
    struct rows *rows;
    const struct table_settings *settings;
    uint64_t mapping_id;
    bool is_retry;
    size_t size; /* bytes of all lines */

    /* Private to fk_order.c. */
    size_t phase;
    size_t deepest;                /* the highest rank that has rows in this phase */
    struct fk_order_slot *slots;   /* one for each of rows->tables */
    struct fk_order_table *tables; /* one for each target */
    size_t table_count;
    struct buffer roles;
    struct rows_table others;
};

/* `rows` must be empty, and targets_rank must have been called. */
void fk_order_init(struct fk_order *fk_order, struct rows *rows, const struct targets *targets,
                   bool is_retry);

/* The row isn't a ROW_SKIP. */
void fk_order_add(struct fk_order *fk_order, const struct target *target, const struct row *row,
                  const struct rows_origin *origin, bool is_one_partition);

/* Sorts rows->tables into the order in which they are written, and frees the private members.
 * Accepts zero, and leaves it. */
void fk_order_finish(struct fk_order *fk_order);

#endif
