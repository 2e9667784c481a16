#include "postgres/postgres_writer.h"

#include "table/cell.h"
#include "table/coerce.h"

#include <arpa/inet.h>

enum { TEXT_OID = 25, ARRAY_HEAD_WORDS = 5 };

/* ---- arrays ---- */

static void array_put_word(struct buffer *array, size_t at, uint32_t word)
{
    word = htonl(word);
    memcpy(array->at + at * sizeof(word), &word, sizeof(word));
}

void array_begin(struct buffer *array)
{
    array->size = 0;
    buffer_put(array, (uint32_t[ARRAY_HEAD_WORDS]){0}, ARRAY_HEAD_WORDS * sizeof(uint32_t));
}

void array_add(struct buffer *array, struct bytes text)
{
    uint32_t size = htonl((uint32_t)text.size); /* −1 is null there, too */

    buffer_put(array, &size, sizeof(size));
    buffer_put(array, text.at, text.size < 0 ? 0 : (size_t)text.size);
}

/* Dimensions, flags, the items' type, their number, and the first one's index. */
void array_end(struct buffer *array, size_t count)
{
    const uint32_t head[ARRAY_HEAD_WORDS] = {1, 0, TEXT_OID, (uint32_t)count, 1};

    for (size_t i = 0; i < ARRAY_HEAD_WORDS; i++) {
        array_put_word(array, i, head[i]);
    }
}

/* ---- the columns ---- */

static size_t writer_count_key(const struct postgres_writer *writer, const struct table_key *key)
{
    size_t count = 0;

    for (size_t i = 0; i < writer->width; i++) {
        const struct column *column = writer->slots[i].column;

        count += column != NULL && table_key_has(key, (size_t)(column - writer->def->columns));
    }
    return count;
}

static bool writer_writes(const struct postgres_writer *writer, const struct column *column)
{
    for (size_t i = 0; i < writer->width; i++) {
        if (writer->slots[i].column == column) {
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
        columns += writer->slots[i].is_key || writer->slots[i].widens_key ? 1 : 0;
    }
    for (size_t k = 0; k < def->key_count; k++) {
        bool is_ours = def->keys[k].count == columns;

        for (size_t i = 0; is_ours && i < writer->width; i++) {
            is_ours =
                !(writer->slots[i].is_key || writer->slots[i].widens_key) ||
                table_key_has(&def->keys[k], (size_t)(writer->slots[i].column - def->columns));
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

/* Marks the slots that widen the key. In a table that isn't free, or has row security, an upsert
 * may have other effects than a merge. An upsert also needs SELECT on each column that it writes:
 * shows_xmin tells that the role has that. */
static bool writer_find_wider_key(struct postgres_writer *writer)
{
    const struct table_def *def = writer->def;

    if (def->order != ORDER_FREE || !def->takes_copy || !def->shows_xmin) {
        return false;
    }
    for (struct slot *slot = writer->slots; slot < writer->slots + writer->width; slot++) {
        slot->widens_key = !slot->is_key && slot->column != NULL && slot->column->is_partition_key;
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

static bool writer_find_columns(struct postgres_writer *writer, struct err *err)
{
    const struct rows_table *rows = writer->from->rows;
    const struct table_key *primary = table_def_primary(writer->def);
    bool has_column = false;

    for (size_t i = 0; i < writer->width; i++) {
        const char *name = rows->columns[i];
        struct column *column = table_def_column(writer->def, name, strlen(name), i);
        bool is_key = rows->roles != NULL && rows->roles[i] == ROWS_KEY;

        /* A table that follows a topic gets only the columns that it still has. */
        if (column == NULL && (is_key || !rows_have_op_column(rows))) {
            return err_set(err, ERR_SETTINGS, 0, "the table %s has no column \"%s\"",
                           writer->def->name, name);
        }
        writer->slots[i] =
            (struct slot){.column = column, .size_max = column_size_max(column), .is_key = is_key};
        writer->slots[i].skips_coercion = column == NULL || !coerce_applies_to(column);
        writer->is_keyed |= is_key;
        has_column |= column != NULL;
        if (column != NULL && column->source != FROM_FIELD && rows_have_op_column(rows) &&
            (rows->roles == NULL || rows->roles[i] != ROWS_FIELD)) {
            writer->guard.parts[column->source] = column;
        }
        if (rows->roles != NULL && rows->roles[i] == ROWS_VERSION) {
            writer->guard.version = column;
        }
    }
    if (rows->roles == NULL) {
        writer->guard.parts[FROM_DELETED] = NULL; /* there it is a column like any other */
        writer->is_keyed = primary != NULL && writer_count_key(writer, primary) == primary->count;
    }
    for (size_t i = 0; rows->roles == NULL && writer->is_keyed && i < writer->width; i++) {
        const struct column *column = writer->slots[i].column;

        writer->slots[i].is_key =
            column != NULL && table_key_has(primary, (size_t)(column - writer->def->columns));
    }
    return has_column ||
           err_set(err, ERR_SETTINGS, 0, "the table %s has none of the rows' columns, such as %s",
                   writer->def->name, rows->columns[0]);
}

/* Marks the slots that make a row's `unique`. A generated column may change with any other one. */
static void writer_find_unique(struct postgres_writer *writer)
{
    const struct table_def *def = writer->def;

    writer->knows_unique = def->order == ORDER_KEPT && def->is_ordered_by_keys;
    for (size_t k = 0; writer->knows_unique && k < def->key_count; k++) {
        for (size_t i = 0; i < def->keys[k].count; i++) {
            const struct column *column = &def->columns[def->keys[k].columns[i]];

            writer->knows_unique &= column->generation != GENERATED_STORED;
            for (size_t at = 0; at < writer->width; at++) {
                writer->slots[at].is_unique |= writer->slots[at].column == column;
            }
        }
    }
}

/* ---- the rows ---- */

/* Removes the flag from a value of the slot, and returns the flag's letter for PostgreSQL. */
static char writer_take_flag(const struct postgres_writer *writer, const struct slot *slot,
                             struct bytes *value, bool *is_text_out)
{
    enum rows_flag flag = rows_take_flag(value);

    *is_text_out = flag == ROWS_TEXT;
    switch (flag) {
    case ROWS_DEFAULT:
        return FLAG_DEFAULT;
    case ROWS_MISSING:
        return FLAG_MISSING;
    case ROWS_KEPT:
        return FLAG_KEPT;
    case ROWS_UNAVAILABLE:
        return FLAG_NEEDED;
    case ROWS_OBSOLETE:
        return FLAG_OBSOLETE;
    case ROWS_DOUBTFUL:
        return writer->asks_old ? FLAG_DOUBTFUL : FLAG_VALUE;
    case ROWS_NO_FLAG:
    case ROWS_TEXT:
        break;
    }
    if (value->size < 0 && writer->nulls_are_defaults && !slot->is_key && slot->column != NULL &&
        slot->column->default_expr != NULL) {
        return FLAG_DEFAULT;
    }
    return FLAG_VALUE;
}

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

static bool slot_may_refuse(const struct slot *slot, struct bytes value, char flag)
{
    if (value.size >= 0) {
        return value.size > slot->size_max;
    }
    return slot->column->is_required && (flag == FLAG_VALUE || slot->column->default_expr == NULL);
}

static void round_row_add_value(struct postgres_writer *writer, struct round_row *planned,
                                size_t at, struct bytes value)
{
    struct slot *slot = &writer->slots[at];
    bool may_be_unchanged_toast =
        rows_take_flag(&(struct bytes){value.at, value.size}) == ROWS_DOUBTFUL;
    bool is_text;
    char flag = writer_take_flag(writer, slot, &value, &is_text);
    bool is_kept = flag == FLAG_KEPT || flag == FLAG_NEEDED || flag == FLAG_OBSOLETE;

    if (slot->column == NULL) {
        return;
    }
    writer->may_be_unchanged_toast |=
        may_be_unchanged_toast && !was_warned(slot->column->warned, WARN_OF_NULL);
    planned->is_needed |= !is_kept && slot_may_refuse(slot, value, flag);
    if (flag != FLAG_VALUE) {
        writer->has_flags = true;
        slot->is_kept |= is_kept;
        slot->has_defaults |= !is_kept;
        if (is_kept) {
            planned->kept = (planned->kept + (at << 8) + (uint8_t)flag) * UINT64_C(1099511628211);
        }
    }
    /* A default may be another value each time. */
    if (slot->is_unique && flag != FLAG_VALUE && !is_kept && slot->column->default_expr != NULL) {
        planned->unique = 0;
    } else if (slot->is_unique && planned->unique != 0) {
        planned->unique =
            bytes_fnv(planned->unique * 31 + 2 * (uint64_t)value.size + is_text, value);
    }
    if (slot->is_key) {
        planned->key_is_exact &= column_tells_apart(slot->column, value);
        buffer_put(&writer->unescaped, value.at, value.size < 0 ? 0 : (size_t)value.size);
        buffer_put(&writer->unescaped, is_text ? "\t" : "\n", planned->key_is_exact ? 0 : 1);
        buffer_put(&writer->unescaped, "\t", 1);
    }
    round_row_set_rank(writer, planned, slot->column, value, is_text);
}

/* False: round_row_add_value would find nothing that counts. A row without a key overwrites no
 * other one, so only its flags do. PostgreSQL is idle until all rows have been looked at. */
static bool writer_needs_values(const struct postgres_writer *writer, struct bytes line)
{
    const char *end = line.at + line.size;

    if (writer->is_keyed || writer->knows_unique || writer->nulls_are_defaults) {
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
    bool is_plain_delete = op == ROWS_DELETE && writer->is_keyed;

    *planned =
        (struct round_row){.row = (uint32_t)row,
                           .writes = op == ROWS_WRITE,
                           .is_needed = writer->def->has_row_checks,
                           .key_is_exact = writer->is_keyed,
                           .key.size = -1,
                           .unique = writer->knows_unique && op == ROWS_WRITE ? BYTES_FNV_FIRST : 0,
                           .is_guarded = writer->is_guarded,
                           .has_rank = true};
    writer->unescaped.size = 0;
    if (writer_needs_values(writer, rest)) {
        (void)rows_take_value(&rest); /* where it comes from */
        for (size_t i = 0; i < writer->width; i++) {
            round_row_add_value(writer, planned, i, rows_take_value(&rest));
        }
    }
    if (writer->is_keyed) {
        planned->key.at = arena_copy(&writer->keys, writer->unescaped.at, writer->unescaped.size);
        planned->key.size = (int64_t)writer->unescaped.size;
    }
    planned->has_rank &= !writer->guard.is_retry;
    planned->erases =
        is_plain_delete && !writer->guard.is_retry && writer->guard.parts[FROM_DELETED] == NULL;
    planned->statement = STATEMENT_WRITE;
    if (op == ROWS_DELETE) {
        planned->statement = STATEMENT_DELETE;
    } else if (writer->is_keyed && (writer->needs_merge || planned->kept != 0)) {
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
                              (writer->def->order != ORDER_FREE || !planned->key_is_exact);
    /* The values of `others` have flags, too. */
    writer->has_flags |= op == ROWS_REPLACE;
    writer->only_writes &= op == ROWS_WRITE;
    writer->has_updates |= rows_is_update(writer->from->rows, writer->lines[row]) &&
                           !writer->guard.is_retry &&
                           !was_warned(writer->def->warned, WARN_OF_NO_ROW);
}

bool postgres_writer_init(struct postgres_writer *writer, struct err *err)
{
    const struct rows_table *rows = writer->from->rows;
    char *guard;

    writer->width = rows->column_count - (rows_have_op_column(rows) ? 1 : 0);
    writer->slots = mem_array(writer->width, sizeof(*writer->slots));
    writer->arrays.items = mem_array(2 * (writer->width + 1), sizeof(*writer->arrays.items));
    writer->nulls_are_defaults = rows->roles == NULL && rows_have_op_column(rows);
    writer->guard.is_retry = rows->is_retry;
    /* age() counts from this transaction, whose savepoints have later ids. */
    writer->guard.is_own_row = writer->def->shows_xmin ? "age(t.xmin) <= 0" : NULL;
    writer->guard.is_one_partition = rows->is_one_partition;
    writer->only_writes = true;
    if (!writer_find_columns(writer, err)) {
        return false;
    }
    writer->needs_merge = writer->is_keyed && !writer_can_upsert(writer);
    writer->has_wider_key = writer->needs_merge && writer_find_wider_key(writer);
    /* ON CONFLICT adds half to PostgreSQL's work for a new row. But without it an old key is an
     * error in the server's log, so one such error is enough. */
    writer->omits_conflict = writer->is_keyed && rows->are_inserts && !writer->needs_merge &&
                             writer->def->order == ORDER_FREE && !writer->from->has_failed &&
                             !postgres_has_met_duplicate(writer->postgres);
    writer_find_unique(writer);
    guard = version_guard_for_write(&writer->guard, "s");
    writer->is_guarded = guard != NULL;
    free(guard);
    return true;
}

void postgres_writer_read_rows(struct postgres_writer *writer)
{
    const struct rows_table *rows = writer->from->rows;

    writer->count = 0;
    writer->lines = rows_lines(rows);
    writer->rows = mem_grow(NULL, rows->count + 1, sizeof(*writer->rows));
    for (size_t row = 0; row < rows->count; row++) {
        /* Release 0.3 has staged deletes that can find no row. */
        bool is_void = rows->roles == NULL && !writer->is_keyed &&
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
    free(writer->slots);
    free(writer->lines);
    free(writer->rows);
    arena_free(&writer->keys);
    buffer_deinit(&writer->unescaped);
    buffer_deinit(&writer->converted);
    buffer_deinit(&writer->flags);
}

/* ---- their values ---- */

struct bytes postgres_writer_take_value(struct postgres_writer *writer, const struct slot *slot,
                                        struct bytes *rest, char *flag_out)
{
    struct bytes value = rows_take_value(rest);
    bool is_text;

    *flag_out = writer_take_flag(writer, slot, &value, &is_text);
    if (value.size > 0 && memchr(value.at, '\\', (size_t)value.size) != NULL) {
        writer->unescaped.size = 0;
        rows_unescape(&writer->unescaped, value);
        value = (struct bytes){.at = writer->unescaped.at, .size = (int64_t)writer->unescaped.size};
    }
    if (value.size < 0 || slot->skips_coercion) {
        return value;
    }
    return coerce_value(writer->def, slot->column, value, is_text, &writer->converted);
}

size_t postgres_writer_array_count(const struct postgres_writer *writer)
{
    size_t count = 1;

    for (size_t i = 0; i < writer->width; i++) {
        count += writer->slots[i].column != NULL ? 1 : 0;
    }
    return count;
}

void postgres_writer_add_to_arrays(struct postgres_writer *writer, struct bytes line,
                                   bool is_second)
{
    struct arrays *arrays = &writer->arrays;
    size_t count = postgres_writer_array_count(writer);
    struct buffer *first = arrays->items + (is_second ? count : 0);
    struct buffer *array = first + 1;
    char *flags = buffer_room(&writer->flags, writer->width + 1);
    int64_t flag_count = writer->has_flags || writer->asks_old ? (int64_t)writer->width : -1;

    for (size_t i = 0; (arrays->rows == 0 || is_second) && i < count; i++) {
        array_begin(&first[i]);
    }
    arrays->rows += is_second ? 0 : 1;
    arrays->size += (size_t)line.size + writer->width * sizeof(uint32_t);
    (void)rows_take_value(&line);
    for (size_t i = 0; i < writer->width; i++) {
        struct bytes value =
            postgres_writer_take_value(writer, &writer->slots[i], &line, &flags[i]);

        if (writer->asks_place && !writer->slots[i].is_key && !writer->slots[i].widens_key) {
            value.size = -1;
        }
        if (writer->slots[i].column != NULL) {
            array_add(array++, value);
        } else {
            flags[i] = FLAG_VALUE;
        }
    }
    if (writer->adds_update) {
        flags[writer->width] = FLAG_UPDATE;
        flag_count = (int64_t)writer->width + 1;
        writer->adds_update = false;
    }
    array_add(first, (struct bytes){.at = flags, .size = flag_count});
}

bool postgres_writer_send(struct postgres_writer *writer, enum statement statement, struct err *err)
{
    struct arrays *arrays = &writer->arrays;
    size_t count = postgres_writer_array_count(writer) * (statement == STATEMENT_MOVE ? 2 : 1);

    if (writer->statements[statement] == NULL) {
        writer->statements[statement] = statement_text(writer, statement);
    }
    for (size_t i = 0; i < count; i++) {
        if (arrays->rows == 0) {
            array_begin(&arrays->items[i]);
        }
        array_end(&arrays->items[i], arrays->rows);
    }
    arrays->rows = arrays->size = 0;
    return postgres_send_with(writer->postgres, writer->statements[statement], POSTGRES_TEXT_ARRAY,
                              arrays->items, count, err);
}

/* True: PostgreSQL gets the staged value as it is. */
static bool slot_keeps(const struct slot *slot, struct bytes staged)
{
    if (staged.size > 0 && staged.at[0] == '\\') { /* perhaps a flag */
        return false;
    }
    return slot->skips_coercion || coerce_keeps(slot->column, staged);
}

/* Puts a value, and a tab. `staged`: the value with its flag and its escapes. */
static void writer_put_for_copy(struct postgres_writer *writer, const struct slot *slot,
                                struct bytes staged, struct buffer *text)
{
    char flag;
    struct bytes value = postgres_writer_take_value(writer, slot, &staged, &flag);

    if (value.size < 0) {
        buffer_put(text, "\\N", 2);
    } else {
        rows_escape(text, value.at, (size_t)value.size);
    }
    buffer_put(text, "\t", 1);
}

/* A line has the escapes and the tabs of COPY, so most values are copied together. */
void postgres_writer_add_to_copy(struct postgres_writer *writer, struct bytes line,
                                 struct buffer *text)
{
    struct bytes origin = rows_take_raw(&line);
    const char *from = origin.at + origin.size + 1; /* what isn't put yet */
    const char *until = from;

    for (size_t i = 0; i < writer->width; i++) {
        const struct slot *slot = &writer->slots[i];
        struct bytes staged = rows_take_raw(&line);

        until = staged.at + staged.size + 1;
        if (slot->column == NULL || !slot_keeps(slot, staged)) {
            buffer_put(text, from, (size_t)(staged.at - from));
            from = until;
            if (slot->column != NULL) {
                writer_put_for_copy(writer, slot, staged, text);
            }
        }
    }
    buffer_put(text, from, (size_t)(until - from));
    text->at[text->size - 1] = '\n';
}
