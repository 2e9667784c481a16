/* Rows wait here for one of two reasons:
 *
 *   - With the run's `sort_bytes`, they are written in the order of their keys. Then a page of the
 *     key's index is read and written once for all of them. Otherwise each key needs another.
 *   - In a table without a key, one statement inserts several rows.
 *
 * A row that can wait is copied. The copies are written when they fill their memory, and at the end
 * of the run. They are also written before each row that can't wait.
 *
 * The sort is stable, and rows with different keys don't depend on each other. So the tables end up
 * as in the records' order, except for their hidden rowids. */
#include "sql/tables/sqlite_table_internal.h"

#include "base/clamp.h"

enum {
    UNSORTED_BYTES_MAX = 32 * 1024, /* of each table: stay in the processor's cache */
    UNSORTED_TABLES_MAX = 8,
    /* Without a sort, waiting pays only for so many records of each table. */
    UNSORTED_RECORDS_MIN = 1024,
    NARROW_COLUMNS_MAX = 64, /* a wider table gains little by TABLE_WRITE_ROWS */
};

/* A waiting row is this head and a cell for each column. Nothing is aligned. */
struct row_head {
    uint32_t record, target;
    bool is_delete, may_have_new_key;
};

/* Its text follows, and a zero byte. */
struct cell_head {
    uint16_t size;
    uint8_t kind;
};

/* ---- which rows can wait ---- */

/* What lets rows with different keys depend on each other: a trigger; a second unique index, also a
 * partial one or the rowid; a collation; a function in a default, such as last_insert_rowid().
 * And TABLE_WRITE_ROWS would override a conflict clause. */
static const char IS_ORDER_FREE_SQL[] =
    "WITH i AS (SELECT * FROM pragma_index_list(?1) WHERE \"unique\") "
    "SELECT NOT EXISTS (SELECT 1 FROM "
    "  (SELECT * FROM sqlite_schema UNION ALL SELECT * FROM sqlite_temp_schema) "
    "  WHERE type = 'trigger' AND tbl_name = ?1 COLLATE NOCASE) "
    "AND (SELECT count(*) FROM i WHERE origin <> 'pk') + "
    "  EXISTS (SELECT 1 FROM pragma_table_info(?1) WHERE pk) <= 1 "
    "AND NOT EXISTS (SELECT 1 FROM pragma_table_info(?1) WHERE dflt_value LIKE '%(%') "
    "AND NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE tbl_name = ?1 COLLATE NOCASE "
    "  AND (type = 'table' OR name IN (SELECT name FROM i)) "
    "  AND (sql LIKE '%COLLATE%' OR (?2 AND sql LIKE '%CONFLICT%')))";

bool sqlite_sort_begin(struct sqlite_tables *tables, const struct batch_run *run, struct err *err)
{
    const struct targets *targets = tables->targets;
    const bool is_small = run->limit < UNSORTED_RECORDS_MIN * targets->count;
    bool ok = true;

    /* The search for bad records is faster if its later parts fail at their first bad record. */
    if ((run->sort_bytes == 0 && is_small) || run->is_retry || run->first > 0) {
        return true;
    }
    /* Asked for each run: people may add an index while the job runs. */
    tables->sort.is_order_free = mem_array(targets->count, sizeof(bool));
    tables->sort.counts = mem_array(targets->count, sizeof(size_t));
    tables->sort.table_count = targets->count;
    for (size_t i = 0; ok && i < targets->count; i++) {
        const struct target *target = targets->items[i];
        const int is_keyless = target->def != NULL && target->def->key_count == 0;

        ok = (run->sort_bytes == 0 && !is_keyless) ||
             ledger_ask_if(tables->sql->ledger, &tables->sort.is_order_free[i], err,
                           IS_ORDER_FREE_SQL, target->name, is_keyless);
    }
    tables->sort.size_max =
        (size_t)(run->sort_bytes > 0
                     ? run->sort_bytes
                     : UNSORTED_BYTES_MAX * clamp((int64_t)targets->count, 1, UNSORTED_TABLES_MAX));
    (void)buffer_room(&tables->sort.rows, tables->sort.size_max);
    return ok;
}

void sqlite_sort_deinit(struct sqlite_sort *sort)
{
    buffer_deinit(&sort->rows);
    free(sort->is_order_free);
    free(sort->counts);
    *sort = (struct sqlite_sort){0};
}

/* No other text is the same key. By a column's affinity, 7, 07 and 7.0 may be. */
static bool cell_has_one_spelling(const struct cell *cell, const struct column *column)
{
    static const char OF_NUMBERS[] = "0123456789+-.eE \t\n\v\f\r";

    if (!cell_has_value(cell)) {
        return false;
    }
    if (column->kind == COLUMN_INTEGER) {
        return column_tells_apart(column, cell->text) &&
               cell_read_integer(cell->text, &(int64_t){0});
    }
    return cell->kind == CELL_BYTES ||
           (cell->kind == CELL_TEXT && (column->kind == COLUMN_TEXT ||
                                        cell->text.at[strspn(cell->text.at, OF_NUMBERS)] != '\0'));
}

/* The key of each row that waits. */
static const struct table_key *table_only_key(const struct table_def *def)
{
    return def->key_count > 0 ? def->keys : NULL;
}

/* The memory that the row takes while it waits; 0 = it can't wait. A row that may lack values
 * can't, since its write may refuse it. */
static size_t row_waiting_size(const struct row *row, const struct table_def *def)
{
    size_t size = sizeof(struct row_head);

    if ((row->op != ROW_WRITE && (row->op != ROW_DELETE || row->key == NULL)) ||
        row->key != table_only_key(def) || row->lacks_values) {
        return 0;
    }
    for (size_t i = 0; i < def->count; i++) {
        const struct cell *cell = &row->cells[i];
        size_t text_size = cell_has_value(cell) ? (size_t)cell->text.size : 0;

        if (text_size > UINT16_MAX || cell->may_be_unchanged_toast ||
            (table_key_has(row->key, i) && !cell_has_one_spelling(cell, &def->columns[i]))) {
            return 0;
        }
        size += sizeof(struct cell_head) + text_size + 1;
    }
    return size;
}

/* ---- their copies ---- */

static void cell_pack(const struct cell *cell, struct buffer *rows)
{
    const struct cell_head head = {.size = cell_has_value(cell) ? (uint16_t)cell->text.size : 0,
                                   .kind = (uint8_t)cell->kind};

    buffer_put(rows, &head, sizeof(head));
    buffer_put(rows, cell->text.at, head.size);
    buffer_put(rows, "", 1);
}

static struct cell cell_unpack(const char **at)
{
    const char *text = *at + sizeof(struct cell_head);
    struct cell_head head;

    memcpy(&head, *at, sizeof(head));
    *at = text + head.size + 1;
    return (struct cell){.kind = head.kind, .text = {.at = text, .size = head.size}};
}

static struct row_head head_unpack(const char **at)
{
    struct row_head head;

    memcpy(&head, *at, sizeof(head));
    *at += sizeof(head);
    return head;
}

/* ---- writing them ---- */

/* By table, by key, and then as they came. Integers are sorted as texts, which is near enough: each
 * number of digits goes through its part of the index once. */
static int row_compare(const void *a, const void *b, void *arg)
{
    const struct sqlite_tables *tables = arg;
    const char *first = *(const char *const *)a;
    const char *second = *(const char *const *)b;
    uint32_t target = head_unpack(&first).target;
    const struct table_key *key = table_only_key(tables->targets->items[target]->def);
    int order = (int)target - (int)head_unpack(&second).target;

    for (size_t i = 0, left = key != NULL ? key->count : 0; order == 0 && left > 0; i++) {
        struct bytes one = cell_unpack(&first).text;
        struct bytes other = cell_unpack(&second).text;

        if (table_key_has(key, i)) {
            order = memcmp(one.at, other.at, (size_t)(one.size < other.size ? one : other).size);
            order = order != 0 ? order : (int)(one.size - other.size);
            left--;
        }
    }
    return order != 0 ? order : (first > second) - (first < second);
}

/* Returns the waiting rows in their new order, table by table. The caller frees the array. */
static const char **rows_sort(struct sqlite_tables *tables)
{
    const char **rows = (const char **)mem_array(tables->sort.count, sizeof(*rows));
    const char *at = tables->sort.rows.at;
    size_t *next = tables->sort.counts; /* becomes the place of each table's next row */

    for (size_t i = 0, place = 0; i < tables->sort.table_count; i++) {
        const size_t count = next[i];

        next[i] = place;
        place += count;
    }
    for (size_t i = 0; i < tables->sort.count; i++) {
        const char *row = at;
        const uint32_t target = head_unpack(&at).target;

        rows[next[target]++] = row;
        for (size_t left = tables->targets->items[target]->def->count; left > 0; left--) {
            (void)cell_unpack(&at);
        }
    }
    memset(next, 0, tables->sort.table_count * sizeof(*next));
    if (tables->sql->run->sort_bytes > 0) {
        qsort_r((void *)rows, tables->sort.count, sizeof(*rows), row_compare, tables);
    }
    return rows;
}

static bool row_write(struct sqlite_tables *tables, const char *at, struct err *err)
{
    const struct row_head head = head_unpack(&at);
    const struct target *target = tables->targets->items[head.target];
    struct row row = {.op = head.is_delete ? ROW_DELETE : ROW_WRITE,
                      .key = table_only_key(target->def),
                      .cells = mem_array(target->def->count, sizeof(*row.cells)),
                      .may_have_new_key = head.may_have_new_key};
    bool ok;

    for (size_t i = 0; i < target->def->count; i++) {
        row.cells[i] = cell_unpack(&at);
    }
    ok = sqlite_table_write(tables, target, &tables->sql->run->records->items[head.record], &row,
                            false, err);
    assert(row.fault[0] == '\0');
    free(row.cells);
    return ok;
}

/* True: TABLE_WRITE_ROWS can write the next rows. */
static bool rows_share_statement(const struct sqlite_tables *tables, const char *const *rows)
{
    const uint32_t target = head_unpack(&(const char *){rows[0]}).target;
    const struct table_def *def = tables->targets->items[target]->def;
    bool can = def->key_count == 0 && def->count <= NARROW_COLUMNS_MAX;

    for (size_t i = 0; can && i < def->count; i++) {
        can =
            def->columns[i].default_expr == NULL && def->columns[i].generation != GENERATED_STORED;
    }
    for (size_t row = 1; can && row < TABLE_ROWS_AT_ONCE; row++) {
        can = head_unpack(&(const char *){rows[row]}).target == target;
    }
    return can;
}

/* `cells` has room for the rows. */
static bool rows_write(struct sqlite_tables *tables, const char *const *rows, struct cell *cells,
                       struct err *err)
{
    const struct target *target = NULL;
    uint32_t records[TABLE_ROWS_AT_ONCE];

    for (size_t row = 0, count = 0; row < TABLE_ROWS_AT_ONCE; row++) {
        const char *at = rows[row];
        const struct row_head head = head_unpack(&at);

        records[row] = head.record;
        target = tables->targets->items[head.target];
        for (size_t i = 0; i < target->def->count; i++) {
            cells[count++] = cell_unpack(&at);
        }
    }
    if (sqlite_table_write_rows(tables, target, cells, err)) {
        return true;
    }
    /* The search for the bad record begins with this guess. */
    tables->sql->last =
        &tables->sql->run->records
             ->items[records[sqlite3_changes(tables->sql->ledger->db) % TABLE_ROWS_AT_ONCE]];
    return false;
}

bool sqlite_tables_flush(struct sqlite_tables *tables, struct err *err)
{
    const size_t count = tables->sort.count;
    struct cell *cells;
    const char **rows;
    bool ok = true;

    if (count == 0) {
        return true;
    }
    rows = rows_sort(tables);
    cells = mem_array((size_t)TABLE_ROWS_AT_ONCE * NARROW_COLUMNS_MAX, sizeof(*cells));
    for (size_t i = 0; ok && i < count;) {
        if (i + TABLE_ROWS_AT_ONCE <= count && rows_share_statement(tables, &rows[i])) {
            ok = rows_write(tables, &rows[i], cells, err);
            if (ok || tables->refused == NULL || (err->cause & 0xff) != SQLITE_CONSTRAINT) {
                i += TABLE_ROWS_AT_ONCE;
            } else { /* the rows before the bad one are written */
                i += (size_t)sqlite3_changes(tables->sql->ledger->db);
                ok = row_write(tables, rows[i++], err);
            }
        } else {
            ok = row_write(tables, rows[i++], err);
        }
    }
    free(cells);
    free((void *)rows);
    buffer_reset(&tables->sort.rows);
    tables->sort.count = 0;
    return ok;
}

bool sqlite_table_add(struct sqlite_tables *tables, const struct target *target,
                      struct input_record *input, struct row *row, bool is_one_partition,
                      struct err *err)
{
    const struct batch_run *run = tables->sql->run;
    struct sqlite_sort *sort = &tables->sort;
    const struct row_head head = {.record = (uint32_t)(input - run->records->items),
                                  .target = (uint32_t)target->index,
                                  .is_delete = row->op == ROW_DELETE,
                                  .may_have_new_key = row->may_have_new_key};
    size_t size = sort->is_order_free != NULL && sort->is_order_free[target->index]
                      ? row_waiting_size(row, target->def)
                      : 0;

    if (size == 0) {
        return sqlite_tables_flush(tables, err) &&
               sqlite_table_write(tables, target, input, row, is_one_partition, err);
    }
    if (sort->rows.size + size > sort->size_max && !sqlite_tables_flush(tables, err)) {
        return false;
    }
    buffer_put(&sort->rows, &head, sizeof(head));
    for (size_t i = 0; i < target->def->count; i++) {
        cell_pack(&row->cells[i], &sort->rows);
    }
    sort->counts[target->index]++;
    sort->count++;
    return true;
}
