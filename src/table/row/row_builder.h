/* What the files behind row.h share. Main thread. */
#ifndef ROW_BUILDER_H
#define ROW_BUILDER_H

#include "table/row/row.h"

/* How a record identifies its row. */
enum row_finding {
    FIND_NOTHING,   /* each record is a new row */
    FIND_BY_KEY,    /* by the record's key; key columns that it doesn't have come from the value */
    FIND_BY_VALUE,  /* by fields of the value */
    FIND_BY_BEFORE, /* a change event without a key: a row that equals its `before` */
};

struct row_builder {
    struct row *row;
    struct table_def *def;
    const struct row_source *source;
    struct change *change;
    struct cell_rules rules;
    enum row_finding finding;
    const struct column *twice; /* its field comes twice, with different values; or NULL */
};

/* ---- row.c ---- */

/* Makes room for so many columns. */
void row_reserve(struct row *row, size_t count);

/* Refuses a key or a value that isn't a JSON object. `name`: "key" or "value". */
bool row_builder_refuse_part(struct row_builder *builder, const struct change_part *part,
                             const char *name);

/* ---- row_cells.c ---- */

/* Finds each column's field. Fields mostly come in the order of the columns and of their schema. */
void row_builder_match(struct row_builder *builder, const struct change_part *part);

/* Fills the cells of a write, except those of its key. row_builder_match must have run. */
bool row_builder_fill_values(struct row_builder *builder);

/* Fills the cells of a delete, except those of its key. */
bool row_builder_fill_deletion(struct row_builder *builder, struct cell *cells);

/* Fills the cells that identify a row without a key, from the event's `before`. A column that
 * `before` has no value for gets CELL_KEPT, and isn't compared. */
bool row_builder_fill_before(struct row_builder *builder, struct cell *cells);

/* Fills the cell of a kafka_* column, such as kafka_offset. */
bool row_builder_fill_part(struct row_builder *builder, struct cell *cell,
                           const struct column *column, bool in_key);

/* True: the column isn't written, because it is excluded or the database generates its value. */
bool row_builder_leaves_out(const struct row_builder *builder, size_t index);

/* ---- row_append.c ---- */

/* As row_builder_fill_values, for a table that `is_appended`. */
bool row_builder_fill_appended(struct row_builder *builder);

/* ---- row_stand_in.c ---- */

/* True: a null for that column may stand for a large value that the change didn't touch. */
bool row_builder_null_may_be_toast(const struct row_builder *builder, const struct column *column,
                                   const struct field_type *type);

/* For the delete of a change of a key: marks the cells for which `before` has such a null. */
void row_builder_mark_toast_in_before(struct row_builder *builder);

/* The key that identifies the event's row in the source, if `key` has only been widened by the
 * columns that the table is partitioned by, and output.table.partitioned.key allows it. Otherwise
 * `key`. */
const struct table_key *row_builder_source_key(struct row_builder *builder,
                                               const struct table_key *key);

/* For an update or a delete whose key has columns that the record's key lacks. False: the event
 * doesn't tell their old values; the record is refused. */
bool row_builder_check_key(struct row_builder *builder);

/* True: the record is an update that would look the same if it had changed its row's key. */
bool row_builder_may_hide_key_change(const struct row_builder *builder);

/* For a delete: warns if a field of the record's key may be a stand-in. */
void row_builder_warn_of_stand_in_key(struct row_builder *builder);

/* ---- row_key.c ---- */

/* The part's field for that column; its `json` is NULL if it is missing or null. */
struct field row_part_field(const struct table_def *def, const struct change_part *part,
                            const struct column *column);

/* For a table without a primary key, Debezium takes a unique index, also one that allows NULL.
 * Several rows may have such a key, so they are found as if they had none. */
bool row_builder_key_has_null(const struct row_builder *builder);

/* Sets `finding` and row->key. */
bool row_builder_choose_key(struct row_builder *builder);

/* True: the settings or the table's columns say that even a delete is a row of its own. */
bool row_builder_is_log(const struct row_builder *builder);

/* As change->is_debezium. For a tombstone without headers, the records before it tell. */
bool row_builder_is_of_debezium(const struct row_builder *builder);

/* For either half of a change of a key. True: the delete moves the row to `new_key`, before the
 * insert comes. */
bool row_builder_can_move(const struct row_builder *builder, const struct change_part *new_key);

/* True: the table can have no row from which a write could keep a large value. */
bool row_builder_lacks_old_row(const struct row_builder *builder);

/* ---- row_key_cells.c ---- */

/* Fills the cells of the key's columns, from `key` or else from `value`. False with an empty
 * row->fault: the record is a tombstone, and its key doesn't have all these columns. */
bool row_builder_fill_key(struct row_builder *builder, struct cell *cells,
                          const struct change_part *key, const struct change_part *value);

#endif
