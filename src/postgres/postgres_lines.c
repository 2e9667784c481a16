/* Reads the staged lines of a table: which columns they have, and how each row is written. */
#include "postgres/postgres_writer.h"

#include "table/value/coerce.h"

/* ---- the columns ---- */

static size_t writer_count_key(const struct postgres_writer *writer, const struct table_key *key)
{
    size_t count = 0;

    for (size_t i = 0; i < writer->width; i++) {
        const struct column *column = writer->maps[i].column;

        count += column != NULL && table_key_has(key, (size_t)(column - writer->def->columns));
    }
    return count;
}

static bool writer_writes(const struct postgres_writer *writer, const struct column *column)
{
    for (size_t i = 0; i < writer->width; i++) {
        if (writer->maps[i].column == column) {
            return true;
        }
    }
    return false;
}

/* ON CONFLICT needs an index of just the key's columns, which is checked at once. And it checks the
 * row as a new one, whose other columns have their defaults. */
static bool writer_can_upsert(const struct postgres_writer *writer)
{
    const struct table_def *def = writer->def;
    size_t columns = 0;
    bool has_index = false;

    for (size_t i = 0; i < writer->width; i++) {
        columns += writer->maps[i].is_key || writer->maps[i].widens_key ? 1 : 0;
    }
    for (size_t k = 0; k < def->key_count; k++) {
        bool is_ours = def->keys[k].count == columns;

        for (size_t i = 0; is_ours && i < writer->width; i++) {
            is_ours = !(writer->maps[i].is_key || writer->maps[i].widens_key) ||
                      table_key_has(&def->keys[k], (size_t)(writer->maps[i].column - def->columns));
        }
        if (is_ours && def->keys[k].is_deferrable) {
            return false;
        }
        has_index |= is_ours;
    }
    for (size_t i = 0; i < def->count; i++) {
        const struct column *column = &def->columns[i];
        bool may_fail = column->is_checked || (column->is_required && column->default_expr == NULL);

        if (may_fail && column->generation == GENERATED_NEVER && !writer_writes(writer, column)) {
            return false;
        }
    }
    return has_index;
}

/* Marks the columns that widen the key. Without ORDER_FREE, or with row security, an upsert
 * may have other effects than a merge. An upsert also needs SELECT on each column that it writes:
 * shows_xmin tells that the role has that. */
static bool writer_find_wider_key(struct postgres_writer *writer)
{
    const struct table_def *def = writer->def;

    if (def->postgres.order != ORDER_FREE || !def->postgres.takes_copy ||
        !def->postgres.shows_xmin || writer->from->rows->conflict == ROWS_FIRST_STAYS) {
        return false;
    }
    for (struct column_map *map = writer->maps; map < writer->maps + writer->width; map++) {
        map->widens_key = !map->is_key && map->column != NULL && map->column->is_partition_key;
    }
    return writer_can_upsert(writer);
}

/* A cast doesn't check the length of a varchar(5). */
static int64_t column_size_max(const struct column *column)
{
    const char *size =
        column != NULL && column->kind == COLUMN_TEXT ? strchr(column->type, '(') : NULL;

    return size == NULL ? INT64_MAX : strtoll(size + 1, NULL, 10);
}

static enum write_method writer_choose_for_key(struct postgres_writer *writer)
{
    if (!writer_can_upsert(writer)) {
        return writer_find_wider_key(writer) ? WRITE_PARTITIONED : WRITE_MERGE;
    }
    /* ON CONFLICT adds half to PostgreSQL's work for a new row. But without it an old key is an
     * error in the server's log, so one such error is enough. */
    if (writer->from->rows->are_inserts && writer->def->postgres.order == ORDER_FREE &&
        !writer->from->has_failed && !postgres_fault(writer->postgres)->has_met_duplicate) {
        return WRITE_INSERT;
    }
    return WRITE_UPSERT;
}

/* Sets `maps`, the guard's columns and the method. */
static bool writer_find_columns(struct postgres_writer *writer, struct err *err)
{
    const struct rows_table *rows = writer->from->rows;
    const struct table_key *primary = table_def_primary(writer->def);
    bool has_column = false;
    bool has_key = false;

    for (size_t i = 0; i < writer->width; i++) {
        const char *name = rows->columns[i];
        struct column *column = table_def_column(writer->def, name, strlen(name), i);
        enum rows_role role = rows->roles != NULL ? (enum rows_role)rows->roles[i] : ROWS_VALUE;
        bool is_key = role == ROWS_KEY;

        /* For the other columns of output.table, the caller has decided what their loss means. */
        if (column == NULL && (is_key || role == ROWS_MARK || rows->roles == NULL)) {
            return err_set(err, ERR_SETTINGS, 0, "the table %s has no column \"%s\"",
                           writer->def->name, name);
        }
        writer->maps[i] = (struct column_map){
            .column = column, .size_max = column_size_max(column), .is_key = is_key};
        writer->maps[i].skips_coercion = column == NULL || !coerce_applies_to(column);
        has_key |= is_key;
        has_column |= column != NULL;
        if (column != NULL && role != ROWS_FIELD) {
            writer->maps[i].source = role == ROWS_MARK ? FROM_DELETED : column->source;
        }
        if (writer->maps[i].source != FROM_FIELD && rows_have_op_column(rows)) {
            writer->guard.parts[writer->maps[i].source] = column;
        }
        if (role == ROWS_VERSION) {
            writer->guard.version = column;
        }
    }
    if (rows->roles == NULL) {
        writer->guard.parts[FROM_DELETED] = NULL; /* there it is a column like any other */
        has_key = primary != NULL && writer_count_key(writer, primary) == primary->count;
    }
    for (size_t i = 0; rows->roles == NULL && has_key && i < writer->width; i++) {
        const struct column *column = writer->maps[i].column;

        writer->maps[i].is_key =
            column != NULL && table_key_has(primary, (size_t)(column - writer->def->columns));
    }
    writer->method = has_key ? writer_choose_for_key(writer) : WRITE_APPEND;
    return has_column ||
           err_set(err, ERR_SETTINGS, 0,
                   "the table %s has none of the columns that the job must write, such as %s. "
                   "Check whether the table was altered or replaced, and add the missing columns",
                   writer->def->name, rows->columns[0]);
}

/* Marks the columns that make a row's `unique`. A generated column may change with any other
 * one. */
static void writer_find_unique(struct postgres_writer *writer)
{
    const struct table_def *def = writer->def;

    writer->knows_unique = def->postgres.order == ORDER_KEPT && def->postgres.is_ordered_by_keys;
    for (size_t k = 0; writer->knows_unique && k < def->key_count; k++) {
        for (size_t i = 0; i < def->keys[k].count; i++) {
            const struct column *column = &def->columns[def->keys[k].columns[i]];

            writer->knows_unique &= column->generation != GENERATED_STORED;
            for (size_t at = 0; at < writer->width; at++) {
                writer->maps[at].is_unique |= writer->maps[at].column == column;
            }
        }
    }
}

/* ---- the rows ---- */

/* Sets the row's rank and source: what the version guard compares, as far as that can be compared
 * without PostgreSQL. */
static void round_row_set_rank(const struct postgres_writer *writer, struct round_row *planned,
                               const struct column *column, struct bytes value, bool is_text)
{
    const struct version_guard *guard = &writer->guard;
    const struct column *ranks = guard->version;
    char *end;

    if (ranks == NULL && guard->parts[FROM_PARTITION] != NULL) {
        ranks = guard->parts[FROM_TIMESTAMP];
    }
    if (ranks == NULL) {
        return;
    }
    if (column == ranks) {
        /* `strtoll` stops at the tab or newline. 18 digits fit an int64. */
        planned->rank = value.size > 0 ? strtoll(value.at, &end, 10) : 0;
        planned->has_rank = value.size > 0 && value.size <= 18 && end == value.at + value.size &&
                            !is_text && column->kind != COLUMN_TEXT;
    } else if (guard->version == NULL &&
               (column->source == FROM_TOPIC || column->source == FROM_PARTITION)) {
        planned->source = bytes_fnv(planned->source * 31, value);
    }
}

bool column_map_may_refuse(const struct column_map *map, struct bytes value, char flag)
{
    if (value.size >= 0) {
        return value.size > map->size_max;
    }
    return map->column->is_required && (flag == FLAG_VALUE || map->column->default_expr == NULL);
}

static void round_row_add_value(struct postgres_writer *writer, struct round_row *planned,
                                size_t at, struct bytes value)
{
    struct column_map *map = &writer->maps[at];
    bool is_text;
    char flag = postgres_writer_take_flag(writer, map, &value, &is_text);
    bool is_kept = flag == FLAG_KEPT || flag == FLAG_UNAVAILABLE || flag == FLAG_OBSOLETE ||
                   flag == FLAG_PLACEHOLDER;

    if (map->column == NULL) {
        return;
    }
    if (flag == FLAG_MAYBE_TOAST) {
        map->may_be_toast = true;
        planned->toast_nulls = (planned->toast_nulls + at + 1) * UINT64_C(1099511628211);
        flag = FLAG_VALUE;
    }
    planned->is_needed |= !is_kept && column_map_may_refuse(map, value, flag);
    if (flag != FLAG_VALUE) {
        writer->has_flags = true;
        map->is_kept |= is_kept;
        map->has_defaults |= !is_kept;
        if (is_kept) {
            planned->kept = (planned->kept + (at << 8) + (uint8_t)flag) * UINT64_C(1099511628211);
        }
    }
    /* A default may be another value each time. */
    if (map->is_unique && flag != FLAG_VALUE && !is_kept && map->column->default_expr != NULL) {
        planned->unique = 0;
    } else if (map->is_unique && planned->unique != 0) {
        planned->unique =
            bytes_fnv(planned->unique * 31 + 2 * (uint64_t)value.size + is_text, value);
    }
    if (map->is_key) {
        planned->key_is_exact &= column_tells_apart(map->column, value);
        buffer_put(&writer->unescaped, value.at, value.size < 0 ? 0 : (size_t)value.size);
        buffer_put(&writer->unescaped, is_text ? "\t" : "\n", planned->key_is_exact ? 0 : 1);
        buffer_put(&writer->unescaped, "\t", 1);
    }
    round_row_set_rank(writer, planned, map->column, value, is_text);
}

/* False: round_row_add_value would find nothing that counts. A row without a key overwrites no
 * other one, so only its flags do. PostgreSQL is idle until all rows have been looked at. */
static bool writer_needs_values(const struct postgres_writer *writer, struct bytes line)
{
    const char *end = line.at + line.size;

    if (writer_has_key(writer) || writer->knows_unique || writer->nulls_are_defaults) {
        return true;
    }
    for (const char *at = line.at; at < end && (at = memchr(at, '\\', (size_t)(end - at))) != NULL;
         at += 2) {
        if (at[1] >= 'A' && at[1] <= 'Z' && at[1] != 'N' && at[1] != ROWS_TEXT) {
            return true;
        }
    }
    return false;
}

static void round_row_init(struct postgres_writer *writer, struct round_row *planned, size_t row)
{
    struct bytes rest = writer->lines[row];
    enum rows_op op = rows_op(writer->from->rows, rest);
    bool is_plain_delete = op == ROWS_DELETE && writer_has_key(writer);

    *planned = (struct round_row){
        .row = (uint32_t)row,
        .writes = op == ROWS_WRITE,
        .is_needed = writer->def->postgres.has_row_checks,
        .key_is_exact = writer_has_key(writer),
        .key.size = -1,
        .unique = writer->knows_unique && op == ROWS_WRITE ? BYTES_FNV_FIRST : 0,
        .is_guarded =
            is_plain_delete ? version_guard_spares_newer(&writer->guard) : writer->is_guarded,
        .has_rank = true};
    writer->unescaped.size = 0;
    if (writer_needs_values(writer, rest)) {
        (void)rows_take_value(&rest); /* where it comes from */
        for (size_t i = 0; i < writer->width; i++) {
            round_row_add_value(writer, planned, i, rows_take_value(&rest));
        }
    }
    if (writer_has_key(writer)) {
        planned->key.at = arena_copy(&writer->keys, writer->unescaped.at, writer->unescaped.size);
        planned->key.size = (int64_t)writer->unescaped.size;
    }
    planned->has_rank &=
        !writer->guard.is_retry && writer->from->rows->conflict != ROWS_FIRST_STAYS;
    planned->erases =
        is_plain_delete && !writer->guard.is_retry && writer->guard.parts[FROM_DELETED] == NULL;
    /* The ranks are versions then, and a delete has none. */
    planned->erases &= !planned->is_guarded || writer->guard.version == NULL;
    planned->statement = STATEMENT_WRITE;
    if (op == ROWS_DELETE) {
        planned->statement = STATEMENT_DELETE;
    } else if (writer_has_key(writer) && (writer_needs_merge(writer) || planned->kept != 0)) {
        planned->statement = STATEMENT_MERGE;
    }
    /* An overwritten row that may be refused can still be left out, if STATEMENT_TRY can check it.
     * A merge can't be checked so: its result depends on the old row. */
    writer->needs_trying |= planned->is_needed && planned->statement == STATEMENT_WRITE;
    planned->is_needed &= planned->statement == STATEMENT_MERGE;
    planned->may_need_row = planned->statement == STATEMENT_MERGE;
    planned->has_own_round = op != ROWS_WRITE && !is_plain_delete;
    /* A merge doesn't keep the order of its rows, and doesn't notice a key that is there twice. */
    planned->has_own_round |= planned->statement == STATEMENT_MERGE &&
                              (writer->def->postgres.order != ORDER_FREE || !planned->key_is_exact);
    /* The values of `others` have flags, too. */
    writer->has_flags |= op == ROWS_REPLACE;
    writer->only_writes &= op == ROWS_WRITE;
    writer->has_updates |= rows_is_update(writer->from->rows, writer->lines[row]) &&
                           !writer->guard.is_retry &&
                           warning_is_due(WARN_UPDATE_WITHOUT_ROW, writer->def->subject);
}

bool postgres_writer_init(struct postgres_writer *writer, struct err *err)
{
    const struct rows_table *rows = writer->from->rows;
    char *guard;

    assert(writer->def != NULL && writer->maps == NULL);
    writer->width = rows->column_count - (rows_have_op_column(rows) ? 1 : 0);
    writer->maps = mem_array(writer->width, sizeof(*writer->maps));
    writer->arrays.items = mem_array(2 * (writer->width + 1), sizeof(*writer->arrays.items));
    writer->nulls_are_defaults = rows->roles == NULL && rows_have_op_column(rows);
    writer->guard.is_retry = rows->is_retry;
    writer->guard.spares_marked = rows->spares_marked;
    writer->guard.is_judged = !rows->spares_marked;
    /* age() counts from this transaction, whose savepoints have later ids. */
    writer->guard.is_own_row = writer->def->postgres.shows_xmin ? "age(t.xmin) <= 0" : NULL;
    writer->guard.is_one_partition = rows->is_one_partition;
    writer->only_writes = true;
    if (!writer_find_columns(writer, err)) {
        return false;
    }
    writer_find_unique(writer);
    writer->guard.has_key = writer_has_key(writer);
    guard = version_guard_for_write(&writer->guard, "s");
    writer->is_guarded = guard != NULL;
    free(guard);
    return true;
}

/* A table's own column, such as `created`, is kept by each write. That needs no merge, unless the
 * row that ON CONFLICT tries first may fail, or go elsewhere, for its default. */
static void writer_find_left_alone(struct postgres_writer *writer)
{
    const struct rows_table *rows = writer->from->rows;
    bool has_any = rows->roles != NULL;

    for (struct column_map *map = writer->maps; map < writer->maps + writer->width; map++) {
        const struct column *column = map->column;

        map->is_left_alone = has_any && column != NULL && !column->is_checked &&
                             !column->is_domain && !column->is_partition_key && !map->is_unique &&
                             (!column->is_required || column->default_expr != NULL) &&
                             writer->def->postgres.order != ORDER_SINGLE;
    }
    for (size_t row = 0; has_any && row < rows->count; row++) {
        struct bytes rest = writer->lines[row];
        enum rows_op op = rows_op(rows, rest);

        if (op != ROWS_WRITE && op != ROWS_REPLACE) {
            continue;
        }
        has_any = false;
        (void)rows_take_value(&rest);
        for (size_t i = 0; i < writer->width; i++) {
            struct bytes value = rows_take_value(&rest);

            writer->maps[i].is_left_alone &= rows_take_flag(&value) == ROWS_KEPT;
            has_any |= writer->maps[i].is_left_alone;
        }
    }
}

void postgres_writer_read_rows(struct postgres_writer *writer)
{
    const struct rows_table *rows = writer->from->rows;

    assert(writer->rows == NULL);
    writer->count = 0;
    writer->lines = rows_lines(rows);
    writer->rows = mem_grow(NULL, rows->count + 1, sizeof(*writer->rows));
    if (writer_has_key(writer) && rows->count > 0) {
        writer_find_left_alone(writer);
    }
    for (size_t row = 0; row < rows->count; row++) {
        /* A staged section without roles may have deletes that can find no row. */
        bool is_void = rows->roles == NULL && !writer_has_key(writer) &&
                       rows_op(rows, writer->lines[row]) == ROWS_DELETE;

        if (!is_void && (writer->from->left_out == NULL || !writer->from->left_out[row])) {
            round_row_init(writer, &writer->rows[writer->count++], row);
        }
    }
}

void postgres_writer_deinit(struct postgres_writer *writer)
{
    for (size_t i = 0; i < 2 * (writer->width + 1); i++) {
        buffer_deinit(&writer->arrays.items[i]);
    }
    for (size_t i = 0; i < STATEMENTS; i++) {
        free(writer->statements[i]);
    }
    free(writer->arrays.items);
    free(writer->maps);
    free(writer->lines);
    free(writer->rows);
    arena_free(&writer->keys);
    buffer_deinit(&writer->unescaped);
    buffer_deinit(&writer->converted);
    buffer_deinit(&writer->flags);
}
