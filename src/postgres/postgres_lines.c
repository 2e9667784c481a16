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

static size_t writing_count_key(const struct writing *writing, const struct table_key *key)
{
    size_t count = 0;

    for (size_t i = 0; i < writing->width; i++) {
        const struct column *column = writing->slots[i].column;

        count += column != NULL && table_key_has(key, (size_t)(column - writing->def->columns));
    }
    return count;
}

static bool writing_writes(const struct writing *writing, const struct column *column)
{
    for (size_t i = 0; i < writing->width; i++) {
        if (writing->slots[i].column == column) {
            return true;
        }
    }
    return false;
}

/* ON CONFLICT needs an index of just the key's columns, which is checked at once. And it checks the
 * row as a new one, whose other columns have their defaults. */
static bool writing_can_upsert(const struct writing *writing)
{
    const struct table_def *def = writing->def;
    size_t columns = 0;
    bool has_index = false;

    for (size_t i = 0; i < writing->width; i++) {
        columns += writing->slots[i].is_key ? 1 : 0;
    }
    for (size_t k = 0; k < def->key_count; k++) {
        bool is_ours = def->keys[k].count == columns;

        for (size_t i = 0; is_ours && i < writing->width; i++) {
            is_ours =
                !writing->slots[i].is_key ||
                table_key_has(&def->keys[k], (size_t)(writing->slots[i].column - def->columns));
        }
        if (is_ours && def->keys[k].is_deferrable) {
            return false;
        }
        has_index |= is_ours;
    }
    for (size_t i = 0; i < def->count; i++) {
        const struct column *column = &def->columns[i];
        bool may_fail = column->is_checked || (column->is_required && column->fallback == NULL);

        if (may_fail && column->maker == MADE_NEVER && !writing_writes(writing, column)) {
            return false;
        }
    }
    return has_index;
}

/* A cast doesn't check the length of a varchar(5). */
static int64_t column_size_max(const struct column *column)
{
    const char *size =
        column != NULL && column->kind == COLUMN_TEXT ? strchr(column->type, '(') : NULL;

    return size == NULL ? INT64_MAX : strtoll(size + 1, NULL, 10);
}

static bool writing_find_columns(struct writing *writing, struct err *err)
{
    const struct rows_table *rows = writing->from->rows;
    const struct table_key *primary = table_def_primary(writing->def);
    bool has_column = false;

    for (size_t i = 0; i < writing->width; i++) {
        const char *name = rows->columns[i];
        struct column *column = table_def_column(writing->def, name, strlen(name), i);
        bool is_key = rows->roles != NULL && rows->roles[i] == ROWS_KEY;

        /* A table that follows a topic takes those columns that it still has. */
        if (column == NULL && (is_key || !rows_follow_topic(rows))) {
            return err_set(err, ERR_SETTINGS, 0, "the table %s has no column \"%s\"",
                           writing->def->name, name);
        }
        writing->slots[i] =
            (struct slot){.column = column, .size_max = column_size_max(column), .is_key = is_key};
        writing->slots[i].is_plain = column == NULL || !plain_looks_at(column);
        writing->is_keyed |= is_key;
        has_column |= column != NULL;
        if (column != NULL && column->source != FROM_FIELD && rows_follow_topic(rows)) {
            writing->newest.parts[column->source] = column;
        }
        if (rows->roles != NULL && rows->roles[i] == ROWS_VERSION) {
            writing->newest.version = column;
        }
    }
    if (rows->roles == NULL) {
        writing->newest.parts[FROM_DELETED] = NULL; /* there it is a column like any other */
        writing->is_keyed =
            primary != NULL && writing_count_key(writing, primary) == primary->count;
    }
    for (size_t i = 0; rows->roles == NULL && writing->is_keyed && i < writing->width; i++) {
        const struct column *column = writing->slots[i].column;

        writing->slots[i].is_key =
            column != NULL && table_key_has(primary, (size_t)(column - writing->def->columns));
    }
    return has_column ||
           err_set(err, ERR_SETTINGS, 0, "the table %s has none of the rows' columns, such as %s",
                   writing->def->name, rows->columns[0]);
}

/* ---- the rows ---- */

/* Takes the mark off a value of the slot. */
static char writing_take_mark(const struct writing *writing, const struct slot *slot,
                              struct bytes *value, bool *is_text_out)
{
    enum rows_mark mark = rows_take_mark(value);

    *is_text_out = mark == ROWS_TEXT;
    switch (mark) {
    case ROWS_DEFAULT:
        return MARK_DEFAULT;
    case ROWS_MISSING:
        return MARK_MISSING;
    case ROWS_KEPT:
        return MARK_KEPT;
    case ROWS_UNAVAILABLE:
        return MARK_NEEDED;
    case ROWS_UNMARKED:
    case ROWS_TEXT:
        break;
    }
    if (value->size < 0 && writing->nulls_are_defaults && !slot->is_key && slot->column != NULL &&
        slot->column->fallback != NULL) {
        return MARK_DEFAULT;
    }
    return MARK_VALUE;
}

/* What version_guard.h compares, as far as it can be compared here. */
static void step_note_rank(const struct writing *writing, struct step *step,
                           const struct column *column, struct bytes value, bool is_text)
{
    const struct newest *newest = &writing->newest;
    const struct column *ranks = newest->version;
    char *end;

    if (ranks == NULL && newest->parts[FROM_PARTITION] != NULL) {
        ranks = newest->parts[FROM_TIMESTAMP];
    }
    if (ranks == NULL) {
        return;
    }
    if (column == ranks) {
        /* A tab or the line's end stands behind it. 18 digits have room. */
        step->rank = value.size > 0 ? strtoll(value.at, &end, 10) : 0;
        step->has_rank = value.size > 0 && value.size <= 18 && end == value.at + value.size &&
                         !is_text && column->kind != COLUMN_TEXT;
    } else if (newest->version == NULL &&
               (column->source == FROM_TOPIC || column->source == FROM_PARTITION)) {
        step->source = steps_hash(step->source * 31, value);
    }
}

static bool slot_may_refuse(const struct slot *slot, struct bytes value, char mark)
{
    if (value.size >= 0) {
        return value.size > slot->size_max;
    }
    return slot->column->is_required && (mark == MARK_VALUE || slot->column->fallback == NULL);
}

static void step_note_value(struct writing *writing, struct step *step, size_t at,
                            struct bytes value)
{
    struct slot *slot = &writing->slots[at];
    bool is_text;
    char mark = writing_take_mark(writing, slot, &value, &is_text);
    bool is_kept = mark == MARK_KEPT || mark == MARK_NEEDED;

    if (slot->column == NULL) {
        return;
    }
    step->is_needed |= !is_kept && slot_may_refuse(slot, value, mark);
    if (mark != MARK_VALUE) {
        writing->has_marks = true;
        slot->is_kept |= is_kept;
        slot->has_defaults |= !is_kept;
        if (is_kept) {
            step->kept = (step->kept + 2 * at + (mark == MARK_KEPT) + 1) * UINT64_C(1099511628211);
        }
    }
    if (slot->is_key) {
        step->key_is_exact &= column_tells_apart(slot->column, value);
        buffer_put(&writing->unescaped, value.at, value.size < 0 ? 0 : (size_t)value.size);
        buffer_put(&writing->unescaped, is_text ? "\t" : "\n", step->key_is_exact ? 0 : 1);
        buffer_put(&writing->unescaped, "\t", 1);
    }
    step_note_rank(writing, step, slot->column, value, is_text);
}

static void step_init(struct writing *writing, struct step *step, size_t row)
{
    struct bytes rest = writing->lines[row];
    enum rows_op op = rows_op(writing->from->rows, rest);
    bool is_plain_delete = op == ROWS_DELETE && writing->is_keyed;

    *step = (struct step){.row = (uint32_t)row,
                          .writes = op == ROWS_WRITE,
                          .is_needed = writing->def->judges_rows,
                          .key_is_exact = writing->is_keyed,
                          .key.size = -1,
                          .has_rank = true};
    writing->unescaped.size = 0;
    (void)rows_take_value(&rest); /* where it comes from */
    for (size_t i = 0; i < writing->width; i++) {
        step_note_value(writing, step, i, rows_take_value(&rest));
    }
    if (writing->is_keyed) {
        step->key.at = arena_copy(&writing->keys, writing->unescaped.at, writing->unescaped.size);
        step->key.size = (int64_t)writing->unescaped.size;
    }
    step->has_rank &= !writing->newest.is_retry;
    step->erases =
        is_plain_delete && !writing->newest.is_retry && writing->newest.parts[FROM_DELETED] == NULL;
    step->statement = STATEMENT_WRITE;
    if (op == ROWS_DELETE) {
        step->statement = STATEMENT_DELETE;
    } else if (writing->is_keyed && (writing->needs_merge || step->kept != 0)) {
        step->statement = STATEMENT_MERGE;
    }
    /* A row that may be refused is still left out if it can be tried instead. A merge can't be:
     * its verdict depends on the old row. */
    writing->needs_trying |= step->is_needed && step->statement == STATEMENT_WRITE;
    step->is_needed &= step->statement == STATEMENT_MERGE;
    step->may_need_row = step->statement == STATEMENT_MERGE;
    step->is_alone = op != ROWS_WRITE && !is_plain_delete;
    /* A merge doesn't keep the order of its rows, and doesn't notice a key that is there twice. */
    step->is_alone |= step->statement == STATEMENT_MERGE &&
                      (writing->def->order != ORDER_FREE || !step->key_is_exact);
    /* The values of `others` have marks, too. */
    writing->has_marks |= op == ROWS_REPLACE;
    writing->only_writes &= op == ROWS_WRITE;
}

bool writing_init(struct writing *writing, struct err *err)
{
    const struct rows_table *rows = writing->from->rows;

    writing->width = rows->column_count - (rows_follow_topic(rows) ? 1 : 0);
    writing->slots = mem_array(writing->width, sizeof(*writing->slots));
    writing->arrays.items = mem_array(2 * (writing->width + 1), sizeof(*writing->arrays.items));
    writing->nulls_are_defaults = rows->roles == NULL && rows_follow_topic(rows);
    writing->newest.is_retry = rows->is_retry;
    writing->newest.is_one_partition = rows->is_one_partition;
    writing->only_writes = true;
    if (!writing_find_columns(writing, err)) {
        return false;
    }
    writing->needs_merge = writing->is_keyed && !writing_can_upsert(writing);
    writing->lines = rows_lines(rows);
    writing->steps = mem_grow(NULL, rows->count + 1, sizeof(*writing->steps));
    for (size_t row = 0; row < rows->count; row++) {
        /* Release 0.3 has staged deletes that can find no row. */
        bool is_void = rows->roles == NULL && !writing->is_keyed &&
                       rows_op(rows, writing->lines[row]) == ROWS_DELETE;

        if (!is_void && (writing->from->left_out == NULL || !writing->from->left_out[row])) {
            step_init(writing, &writing->steps[writing->count++], row);
        }
    }
    return true;
}

void writing_deinit(struct writing *writing)
{
    for (size_t i = 0; i < 2 * (writing->width + 1); i++) {
        buffer_deinit(&writing->arrays.items[i]);
    }
    for (size_t i = 0; i < STATEMENTS; i++) {
        free(writing->statements[i]);
    }
    free(writing->arrays.items);
    free(writing->slots);
    free(writing->lines);
    free(writing->steps);
    arena_free(&writing->keys);
    buffer_deinit(&writing->unescaped);
    buffer_deinit(&writing->converted);
    buffer_deinit(&writing->marks);
}

/* ---- their values ---- */

struct bytes writing_take_value(struct writing *writing, const struct slot *slot,
                                struct bytes *rest, char *mark_out)
{
    struct bytes value = rows_take_value(rest);
    bool is_text;

    *mark_out = writing_take_mark(writing, slot, &value, &is_text);
    if (value.size > 0 && memchr(value.at, '\\', (size_t)value.size) != NULL) {
        writing->unescaped.size = 0;
        rows_unescape(&writing->unescaped, value);
        value =
            (struct bytes){.at = writing->unescaped.at, .size = (int64_t)writing->unescaped.size};
    }
    if (value.size < 0 || slot->is_plain) {
        return value;
    }
    return plain_convert(writing->def, slot->column, value, is_text, &writing->converted);
}

size_t writing_array_count(const struct writing *writing)
{
    size_t count = 1;

    for (size_t i = 0; i < writing->width; i++) {
        count += writing->slots[i].column != NULL ? 1 : 0;
    }
    return count;
}

void writing_add_to_arrays(struct writing *writing, struct bytes line, bool is_second)
{
    struct arrays *arrays = &writing->arrays;
    size_t count = writing_array_count(writing);
    struct buffer *first = arrays->items + (is_second ? count : 0);
    struct buffer *array = first + 1;
    char *marks = buffer_room(&writing->marks, writing->width);

    for (size_t i = 0; (arrays->rows == 0 || is_second) && i < count; i++) {
        array_begin(&first[i]);
    }
    arrays->rows += is_second ? 0 : 1;
    arrays->size += (size_t)line.size + writing->width * sizeof(uint32_t);
    (void)rows_take_value(&line);
    for (size_t i = 0; i < writing->width; i++) {
        struct bytes value = writing_take_value(writing, &writing->slots[i], &line, &marks[i]);

        if (writing->slots[i].column != NULL) {
            array_add(array++, value);
        } else {
            marks[i] = MARK_VALUE;
        }
    }
    array_add(first, (struct bytes){.at = marks,
                                    .size = writing->has_marks ? (int64_t)writing->width : -1});
}

bool writing_send(struct writing *writing, enum statement statement, struct err *err)
{
    struct arrays *arrays = &writing->arrays;
    size_t count = writing_array_count(writing) * (statement == STATEMENT_MOVE ? 2 : 1);

    if (writing->statements[statement] == NULL) {
        writing->statements[statement] = statement_text(writing, statement);
    }
    for (size_t i = 0; i < count; i++) {
        if (arrays->rows == 0) {
            array_begin(&arrays->items[i]);
        }
        array_end(&arrays->items[i], arrays->rows);
    }
    arrays->rows = arrays->size = 0;
    return postgres_send(writing->postgres, writing->statements[statement], arrays->items, count,
                         err);
}

void writing_add_to_copy(struct writing *writing, struct bytes line, struct buffer *text)
{
    (void)rows_take_value(&line);
    for (size_t i = 0; i < writing->width; i++) {
        const struct slot *slot = &writing->slots[i];
        struct bytes value;
        char mark;

        if (slot->is_plain) { /* its escapes are those of COPY */
            value = rows_take_value(&line);
            (void)rows_take_mark(&value);
        } else {
            value = writing_take_value(writing, slot, &line, &mark);
        }
        if (slot->column == NULL) {
            continue;
        }
        if (value.size < 0) {
            buffer_put(text, "\\N", 2);
        } else if (slot->is_plain) {
            buffer_put(text, value.at, (size_t)value.size);
        } else {
            rows_escape(text, value.at, (size_t)value.size);
        }
        buffer_put(text, "\t", 1);
    }
    text->at[text->size - 1] = '\n';
}
