#include "table/target/fk_order.h"

#include "table/target/row_line.h"

enum {
    DELETED_BITS = 1 << 16 /* keys may collide: that only costs a phase */
};

/* The sort key of one rows_table. */
struct fk_order_slot {
    size_t phase;
    bool is_late; /* it has a parent's delayed deletes */
    size_t rank;
    size_t target;
    size_t index; /* in the rows, before they are sorted */
};

/* The rows_table that a target's next rows are appended to. */
struct fk_order_open {
    size_t index;                /* plus 1; 0 = none */
    char *roles;                 /* a rows_role or ROLE_ABSENT for each of the target's columns */
    const struct table_key *key; /* of its first row */
};

struct fk_order_table {
    struct fk_order_open early, late;
    /* The keys that `late` deletes. */
    bool deletes_unknown; /* a truncate, or keys that can't be compared as bytes */
    uint8_t *deleted;     /* a bit for each key's hash */
};

void fk_order_init(struct fk_order *fk_order, struct rows *rows, const struct targets *targets,
                   bool is_retry)
{
    assert(rows->table_count == 0);
    *fk_order = (struct fk_order){.rows = rows,
                                  .settings = &targets->config->table,
                                  .mapping_id = targets->mapping_id,
                                  .is_retry = is_retry,
                                  .tables = mem_array(targets->count, sizeof(*fk_order->tables)),
                                  .table_count = targets->count};
}

/* ---- phases ---- */

static bool open_is_current(const struct fk_order *fk_order, const struct fk_order_open *open)
{
    return open->index > 0 && fk_order->slots[open->index - 1].phase == fk_order->phase;
}

/* The bit for the row's key in `deleted`. False: the row has no key, or one with several
 * spellings. */
static bool row_bit(const struct row *row, const struct table_def *def, size_t *bit_out)
{
    uint64_t hash = BYTES_FNV_FIRST;

    for (size_t i = 0; row->key != NULL && i < row->key->count; i++) {
        size_t column = row->key->columns[i];

        if (!column_tells_apart(&def->columns[column], row->cells[column].text)) {
            return false;
        }
        hash = bytes_fnv(hash, row->cells[column].text);
    }
    *bit_out = (hash ^ hash >> 32) % DELETED_BITS;
    return row->key != NULL;
}

static void fk_order_note_delete(const struct fk_order *fk_order, struct fk_order_table *table,
                                 const struct row *row, const struct table_def *def)
{
    size_t bit;

    if (!open_is_current(fk_order, &table->late)) {
        free(table->deleted);
        table->deleted = mem_zero(DELETED_BITS / 8);
        table->deletes_unknown = false;
    }
    if (row_bit(row, def, &bit)) {
        table->deleted[bit / 8] |= (uint8_t)(1U << bit % 8);
    } else {
        table->deletes_unknown = true;
    }
}

/* True: the table's delayed deletes must come before this row. */
static bool fk_order_needs_deletes(const struct fk_order *fk_order,
                                   const struct fk_order_table *table, const struct row *row,
                                   const struct table_def *def)
{
    size_t bit;

    if (!open_is_current(fk_order, &table->late)) {
        return false;
    }
    if (def->postgres.order != ORDER_FREE || row->op != ROW_WRITE || table->deletes_unknown) {
        return true;
    }
    return !row_bit(row, def, &bit) || (table->deleted[bit / 8] & 1U << bit % 8) != 0;
}

/* ---- the rows_table of a row ---- */

/* True: the row can be appended to the open rows_table. A delete or a move by key needs only the
 * same key columns, and a truncate needs no column. */
static bool open_takes(const struct fk_order_open *open, const struct row *row, const char *roles)
{
    if (row->op == ROW_TRUNCATE) {
        return true;
    }
    if (row->key == NULL || (row->op != ROW_DELETE && row->op != ROW_MOVE)) {
        return strcmp(open->roles, roles) == 0;
    }
    for (size_t i = 0; roles[i] != '\0'; i++) {
        if ((roles[i] == ROWS_KEY) != (open->roles[i] == ROWS_KEY)) {
            return false;
        }
    }
    return true;
}

/* True: the row has the same roles as the first one, which is usual. */
static bool open_is_alike(const struct fk_order_open *open, const struct row *row)
{
    bool is_alike = open->key == row->key;

    for (size_t i = 0; open->roles[i] != '\0'; i++) {
        is_alike &= (open->roles[i] == ROLE_ABSENT) == (row->cells[i].kind == CELL_ABSENT);
    }
    return is_alike;
}

static struct rows_table *fk_order_open(struct fk_order *fk_order, const struct target *target,
                                        const struct row *row, bool is_late)
{
    struct fk_order_table *table = &fk_order->tables[target->index];
    struct fk_order_open *open = is_late ? &table->late : &table->early;
    size_t index = fk_order->rows->table_count;
    bool is_open = open_is_current(fk_order, open);
    char *roles;

    if (is_open && open_is_alike(open, row)) {
        return &fk_order->rows->tables[open->index - 1];
    }
    roles = buffer_room(&fk_order->roles, target->def->count + 1);
    row_line_roles(row, target->def, fk_order->settings, roles);
    if (is_open && open_takes(open, row, roles)) {
        return &fk_order->rows->tables[open->index - 1];
    }
    free(open->roles);
    *open = (struct fk_order_open){.index = index + 1, .roles = mem_text(roles), .key = row->key};
    fk_order->slots = mem_grow(fk_order->slots, index + 1, sizeof(*fk_order->slots));
    fk_order->slots[index] = (struct fk_order_slot){.phase = fk_order->phase,
                                                    .is_late = is_late,
                                                    .rank = target->rank,
                                                    .target = target->index,
                                                    .index = index};
    row_line_add_table(fk_order->rows, target, fk_order->settings, roles)->mapping_id =
        fk_order->mapping_id;
    return &fk_order->rows->tables[index];
}

void fk_order_add(struct fk_order *fk_order, const struct target *target, const struct row *row,
                  const struct rows_origin *origin, bool is_one_partition)
{
    const struct table_def *def = target->def;
    struct fk_order_table *table = &fk_order->tables[target->index];
    bool is_late = target->is_parent && (row->op == ROW_DELETE || row->op == ROW_TRUNCATE) &&
                   def->parts[FROM_DELETED] == NULL;
    bool has_others = row->op == ROW_MOVE || row->op == ROW_REPLACE;
    struct rows_table *rows;
    const char *roles;

    assert(row->op != ROW_SKIP && target->index < fk_order->table_count);
    if (is_late) {
        fk_order_note_delete(fk_order, table, row, def);
    } else if (fk_order_needs_deletes(fk_order, table, row, def) ||
               (has_others && target->is_parent && fk_order->deepest > target->rank)) {
        fk_order->phase++;
        fk_order->deepest = 0;
    }
    fk_order->deepest = target->rank > fk_order->deepest ? target->rank : fk_order->deepest;
    rows = fk_order_open(fk_order, target, row, is_late);
    rows->is_retry = fk_order->is_retry;
    rows->is_one_partition = is_one_partition;
    rows->are_inserts &= row->is_insert;
    roles = is_late ? table->late.roles : table->early.roles;
    fk_order->size -= rows->lines.size;
    row_line_put(rows, &fk_order->others, row, def, roles, origin);
    fk_order->size += rows->lines.size;
}

/* ---- sorting ---- */

static int size_compare(size_t a, size_t b)
{
    return (a > b) - (a < b);
}

static int fk_order_slot_compare(const void *a, const void *b)
{
    const struct fk_order_slot *first = a;
    const struct fk_order_slot *second = b;

    if (first->phase != second->phase) {
        return size_compare(first->phase, second->phase);
    }
    if (first->is_late != second->is_late) {
        return first->is_late ? 1 : -1;
    }
    if (first->rank != second->rank) {
        return first->is_late ? size_compare(second->rank, first->rank)
                              : size_compare(first->rank, second->rank);
    }
    if (first->target != second->target) {
        return size_compare(first->target, second->target);
    }
    return size_compare(first->index, second->index);
}

void fk_order_finish(struct fk_order *fk_order)
{
    struct rows *rows = fk_order->rows;

    if (rows != NULL && rows->table_count > 1) {
        struct rows_table *sorted = mem_array(rows->table_count, sizeof(*sorted));

        qsort(fk_order->slots, rows->table_count, sizeof(*fk_order->slots), fk_order_slot_compare);
        for (size_t i = 0; i < rows->table_count; i++) {
            sorted[i] = rows->tables[fk_order->slots[i].index];
        }
        free(rows->tables);
        rows->tables = sorted;
    }
    for (size_t i = 0; i < fk_order->table_count; i++) {
        free(fk_order->tables[i].early.roles);
        free(fk_order->tables[i].late.roles);
        free(fk_order->tables[i].deleted);
    }
    free(fk_order->tables);
    free(fk_order->slots);
    buffer_deinit(&fk_order->roles);
    buffer_deinit(&fk_order->others.lines);
    *fk_order = (struct fk_order){0};
}
