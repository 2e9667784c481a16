#include "check/rehearsal_internal.h"

#include "base/strbuf.h"
#include "base/text.h"
#include "table/value/coerce.h"

#include <yyjson.h>

struct rehearsal *rehearsal_new(const struct table_def *def, const struct table_settings *settings)
{
    struct rehearsal *rehearsal = mem_zero(sizeof(*rehearsal));

    rehearsal->def = def;
    rehearsal->settings = settings;
    rehearsal->is_written = mem_array(def->count, sizeof(bool));
    return rehearsal;
}

void rehearsal_free(struct rehearsal *rehearsal)
{
    for (size_t i = 0; i < rehearsal->count; i++) {
        struct lookup_row *row = &rehearsal->rows[i].row;

        for (size_t c = 0; c < rehearsal->def->count; c++) {
            free(row->cells[c].wanted);
            free(row->cells[c].found);
        }
        free(row->cells);
        free(row->refusal);
    }
    for (size_t i = 0; i < rehearsal->finding_count; i++) {
        free(rehearsal->findings[i].text);
        free(rehearsal->findings[i].example);
    }
    arena_free(&rehearsal->texts);
    free(rehearsal->is_written);
    free(rehearsal->rows);
    free(rehearsal);
}

/* ---- rows by their keys ---- */

static void cell_put_text(struct buffer *text, const struct cell *cell)
{
    if (cell->kind == CELL_BYTES) {
        strbuf_add(text, "\\x");
        for (int64_t i = 0; i < cell->text.size; i++) {
            strbuf_add(text, "%02x", (unsigned)(unsigned char)cell->text.at[i]);
        }
    } else if (cell_has_value(cell)) {
        buffer_put(text, cell->text.at, (size_t)cell->text.size);
    }
}

/* The key's values, each with a zero byte after it. `key` may be NULL. */
static struct buffer key_text(const struct table_key *key, const struct cell *cells)
{
    struct buffer text = {0};

    for (size_t i = 0; key != NULL && i < key->count; i++) {
        cell_put_text(&text, &cells[key->columns[i]]);
        buffer_put(&text, "", 1);
    }
    return text;
}

/* Takes the text. */
static struct bytes rehearsal_keep(struct rehearsal *rehearsal, struct buffer text)
{
    struct bytes kept = {.at = arena_copy(&rehearsal->texts, strbuf_text(&text), text.size),
                         .size = (int64_t)text.size};

    buffer_deinit(&text);
    return kept;
}

/* NULL: no row that still counts has that key. */
static struct expected *rehearsal_find(const struct rehearsal *rehearsal,
                                       const struct table_key *key, const struct cell *cells)
{
    struct buffer text = key_text(key, cells);
    const struct bytes wanted = {.at = strbuf_text(&text), .size = (int64_t)text.size};
    struct expected *found = NULL;

    for (size_t i = 0; key != NULL && found == NULL && i < rehearsal->count; i++) {
        struct expected *each = &rehearsal->rows[i];

        if (!each->is_discarded && each->row.key == key && bytes_are_equal(&each->key, &wanted)) {
            found = each;
        }
    }
    buffer_deinit(&text);
    return found;
}

/* The row with that key; nothing is known of a new one. Valid until the next call. */
static struct expected *rehearsal_row(struct rehearsal *rehearsal, const struct table_key *key,
                                      const struct cell *cells)
{
    struct expected *row = rehearsal_find(rehearsal, key, cells);

    if (row != NULL) {
        return row;
    }
    rehearsal->rows = mem_grow(rehearsal->rows, rehearsal->count + 1, sizeof(*row));
    row = &rehearsal->rows[rehearsal->count++];
    *row = (struct expected){
        .row = {.key = key, .cells = mem_array(rehearsal->def->count, sizeof(struct lookup_cell))},
        .key = rehearsal_keep(rehearsal, key_text(key, cells)),
        .presence = MAY_EXIST};
    for (size_t c = 0; c < rehearsal->def->count; c++) {
        row->row.cells[c].want = LOOKUP_ANY;
    }
    return row;
}

/* ---- the sample ---- */

/* The value that postgres_writer_take_value would send for that column. */
static struct lookup_cell rehearsal_value(struct rehearsal *rehearsal, const struct cell *cells,
                                          size_t index)
{
    struct column *column = &rehearsal->def->columns[index];
    const struct cell *cell = &cells[index];
    struct buffer converted = {0};
    struct bytes value;
    struct buffer text = {0};

    cell_put_text(&text, cell);
    value = rehearsal_keep(rehearsal, text);
    if (coerce_applies_to(column)) {
        value = coerce_value(rehearsal->def, column, value,
                             cell->kind == CELL_TEXT && rows_looks_like_number(value), &converted);
        value.at = arena_copy(&rehearsal->texts, value.at, (size_t)value.size);
    }
    buffer_deinit(&converted);
    return (struct lookup_cell){.want = LOOKUP_VALUE, .text = value};
}

static bool column_fills_itself(const struct column *column)
{
    return column->default_expr != NULL || column->generation != GENERATED_NEVER;
}

static void rehearsal_write(struct rehearsal *rehearsal, const struct row *row, struct place place)
{
    struct expected *expected = rehearsal_row(rehearsal, row->key, row->cells);
    const bool is_new = expected->presence == MUST_BE_GONE || row->key == NULL;

    if (expected->presence == MUST_EXIST && rehearsal->settings->upsert == TABLE_UPSERT_IGNORE) {
        return;
    }
    expected->presence = MUST_EXIST;
    expected->place = place;
    for (size_t c = 0; c < rehearsal->def->count; c++) {
        const struct cell *cell = &row->cells[c];
        struct lookup_cell *to = &expected->row.cells[c];

        rehearsal->is_written[c] |= cell->kind != CELL_KEPT;
        if (cell->kind == CELL_UNAVAILABLE || (cell->kind == CELL_KEPT && !is_new)) {
            continue;
        }
        if (cell_has_value(cell)) {
            *to = rehearsal_value(rehearsal, row->cells, c);
        } else if (cell->kind == CELL_NULL || !column_fills_itself(&rehearsal->def->columns[c])) {
            to->want = LOOKUP_NULL;
        } else if (cell->kind == CELL_DEFAULT && yyjson_is_null(row->fields[c].json)) {
            to->want = LOOKUP_NOT_NULL; /* the old sink may have written the null */
        } else {
            to->want = LOOKUP_ANY;
        }
    }
}

static void rehearsal_delete(struct rehearsal *rehearsal, const struct table_key *key,
                             const struct cell *cells, struct place place)
{
    const struct table_def *def = rehearsal->def;
    struct expected *expected = rehearsal_row(rehearsal, key, cells);
    const bool is_soft = def->parts[FROM_DELETED] != NULL;

    expected->place = place;
    if (!is_soft) {
        expected->presence = MUST_BE_GONE;
    }
    for (size_t c = 0; c < def->count; c++) {
        if (table_key_has(key, c) ||
            (def->columns[c].source == FROM_DELETED && cell_has_value(&cells[c]))) {
            expected->row.cells[c] = rehearsal_value(rehearsal, cells, c);
        } else if (!is_soft || def->columns[c].source != FROM_FIELD) {
            expected->row.cells[c].want = LOOKUP_ANY;
        }
    }
}

/* What the rules allow, though the old sink has done otherwise. check_rules has the refusals. */
static void rehearsal_check_fields(struct rehearsal *rehearsal, const struct row *row,
                                   struct place place)
{
    const struct table_def *def = rehearsal->def;

    for (size_t c = 0; c < def->count; c++) {
        if (row->cells[c].kind == CELL_ABSENT && row->fields[c].json != NULL &&
            !yyjson_is_null(row->fields[c].json) &&
            def->columns[c].generation != GENERATED_STORED) {
            rehearsal_note(
                rehearsal, place, "",
                mem_print("the job would drop the field for the column %s", def->columns[c].name));
        }
    }
    for (size_t i = 0; rehearsal->settings->create_columns && i < row->extra_count; i++) {
        const char *name = field_map_column_name(def->map, change_json_name(row->extras[i]));

        rehearsal_note(rehearsal, place, "",
                       mem_print("the job would add the column %s", TEXT_SHOWN(name)));
    }
    if (rehearsal->settings->deletes == TABLE_DELETES_MARK && def->parts[FROM_DELETED] == NULL) {
        rehearsal_note(rehearsal, place, "",
                       mem_text("the job would add a column that marks deleted rows"));
    }
}

void rehearsal_add(void *arg, const struct change *change, const struct row *row)
{
    struct rehearsal *rehearsal = arg;
    const struct place place = {change->topic, change->partition, change->record->offset};

    rehearsal->records++;
    if (row->fault[0] != '\0') {
        rehearsal_note(rehearsal, place, "", mem_print("a bad record: %s", row->fault));
        return;
    }
    if (row->op == ROW_SKIP || (row->op != ROW_WRITE && row->key == NULL)) {
        rehearsal->unchecked++;
        rehearsal->ignores_deletes |=
            row->is_ignored && rehearsal->settings->deletes == TABLE_DELETES_IGNORE;
        rehearsal_discard(rehearsal, change, row);
    } else if (row->op != ROW_WRITE) { /* the new key of a move gets a record of its own */
        rehearsal_delete(rehearsal, row->key, row->op == ROW_REPLACE ? row->others : row->cells,
                         place);
    }
    if (row->op == ROW_WRITE || row->op == ROW_REPLACE) {
        rehearsal_check_fields(rehearsal, row, place);
        rehearsal_write(rehearsal, row, place);
    }
}

/* ---- the table ---- */

/* A merge keeps a column that a record lacks. But if no record has it, new rows get NULL. */
static void rehearsal_expect_nulls(struct rehearsal *rehearsal)
{
    for (size_t c = 0; c < rehearsal->def->count; c++) {
        if (rehearsal->is_written[c] || column_fills_itself(&rehearsal->def->columns[c])) {
            continue;
        }
        for (size_t i = 0; i < rehearsal->count; i++) {
            if (rehearsal->rows[i].presence == MUST_EXIST) {
                rehearsal->rows[i].row.cells[c].want = LOOKUP_NULL;
            }
        }
    }
}

bool rehearsal_look_up(struct rehearsal *rehearsal, struct database_admin *admin, struct err *err)
{
    struct lookup_row **list = mem_array(rehearsal->count, sizeof(struct lookup_row *));
    bool *is_asked = mem_array(rehearsal->count, sizeof(bool));
    bool ok = true;

    rehearsal_expect_nulls(rehearsal);
    for (size_t first = 0; ok && first < rehearsal->count; first++) {
        size_t count = 0;

        if (is_asked[first]) {
            continue;
        }
        for (size_t i = first; i < rehearsal->count; i++) {
            if (rehearsal->rows[i].row.key == rehearsal->rows[first].row.key &&
                !rehearsal->rows[i].is_discarded) {
                list[count++] = &rehearsal->rows[i].row;
                is_asked[i] = true;
            }
        }
        ok = count == 0 || database_admin_look_up(admin, rehearsal->def, list, count, err);
    }
    free((void *)list);
    free(is_asked);
    return ok;
}

/* ---- the later records ---- */

bool rehearsal_needs_later(const struct rehearsal *rehearsal)
{
    for (size_t i = 0; i < rehearsal->count; i++) {
        if (!rehearsal->rows[i].is_discarded &&
            (rehearsal->rows[i].row.key != NULL || rehearsal->settings->key == TABLE_KEY_KEY)) {
            return true;
        }
    }
    return false;
}

static void expected_change(struct expected *expected, bool is_sure)
{
    if (expected != NULL) {
        expected->is_discarded |= is_sure;
        expected->is_doubted = true;
    }
}

static void rehearsal_change(struct rehearsal *rehearsal, const struct row *row, bool is_sure)
{
    if (row->fault[0] != '\0' || row->op == ROW_SKIP) {
        return;
    }
    expected_change(rehearsal_find(rehearsal, row->key, row->cells), is_sure);
    if (row->op == ROW_MOVE || row->op == ROW_REPLACE) {
        expected_change(rehearsal_find(rehearsal, row->key, row->others), is_sure);
    }
    /* A truncate, or a change without a key, may hit any row. */
    for (size_t i = 0; row->key == NULL && row->op != ROW_WRITE && i < rehearsal->count; i++) {
        expected_change(&rehearsal->rows[i], is_sure);
    }
}

void rehearsal_discard(void *arg, const struct change *change, const struct row *row)
{
    (void)change;
    rehearsal_change(arg, row, true);
}

void rehearsal_doubt(void *arg, const struct change *change, const struct row *row)
{
    (void)change;
    rehearsal_change(arg, row, false);
}
