#include "check/rehearsal.h"

#include "base/strbuf.h"
#include "base/text.h"
#include "table/coerce.h"

#include <inttypes.h>
#include <yyjson.h>

enum { FINDINGS_MAX = 50, LINE_SIZE = 2048 };

enum presence {
    MUST_EXIST,
    MUST_BE_GONE,
    MAY_EXIST, /* a soft delete, of a row that the sample hasn't written */
};

struct place {
    const char *topic;
    int32_t partition;
    int64_t offset;
};

struct expected {
    struct lookup_row row;
    struct bytes key;   /* as key_text gives it */
    struct place place; /* of its last record */
    enum presence presence;
    bool is_discarded, is_doubted;
};

struct finding {
    char *text, *example;
    size_t count;
};

struct rehearsal {
    const struct table_def *def;
    const struct table_settings *settings;
    struct expected *rows;
    size_t count;
    size_t records;
    size_t unchecked;     /* records whose effect no lookup shows */
    bool ignores_deletes; /* of the sample */
    bool *is_written;     /* for each column: some record of the sample has it */
    struct arena texts;   /* of the cells and keys */
    struct finding findings[FINDINGS_MAX];
    size_t finding_count;
};

struct rehearsal *rehearsal_new(const struct table_def *def, const struct table_settings *settings)
{
    struct rehearsal *rehearsal = mem_zero(sizeof(*rehearsal));

    rehearsal->def = def;
    rehearsal->settings = settings;
    rehearsal->is_written = mem_array(def->count, sizeof(bool));
    return rehearsal;
}

static void lookup_row_deinit(struct lookup_row *row, const struct table_def *def)
{
    for (size_t c = 0; c < def->count; c++) {
        free(row->cells[c].wanted);
        free(row->cells[c].found);
    }
    free(row->cells);
    free(row->refusal);
}

void rehearsal_free(struct rehearsal *rehearsal)
{
    for (size_t i = 0; i < rehearsal->count; i++) {
        lookup_row_deinit(&rehearsal->rows[i].row, rehearsal->def);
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

/* Counts a finding, and takes its text. The first one of a text is its example. */
static void rehearsal_note(struct rehearsal *rehearsal, struct place place, const char *details,
                           char *text)
{
    size_t at = 0;

    while (at < rehearsal->finding_count && strcmp(rehearsal->findings[at].text, text) != 0) {
        at++;
    }
    if (at < rehearsal->finding_count) {
        rehearsal->findings[at].count++;
    } else if (at < FINDINGS_MAX) {
        rehearsal->findings[rehearsal->finding_count++] = (struct finding){
            .text = mem_text(text),
            .example = mem_print("'%s'[%" PRId32 "] offset %" PRId64 "%s", place.topic,
                                 place.partition, place.offset, details),
            .count = 1};
    }
    free(text);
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

/* Fields that the job would drop, or give a new column. */
static void rehearsal_check_fields(struct rehearsal *rehearsal, const struct row *row,
                                   struct place place)
{
    static const char DROPS[] = "the job would drop the field for the column";
    const struct table_def *def = rehearsal->def;

    for (size_t c = 0; c < def->count; c++) {
        if (row->cells[c].kind == CELL_ABSENT && row->fields[c].json != NULL &&
            !yyjson_is_null(row->fields[c].json) &&
            def->columns[c].generation != GENERATED_STORED) {
            rehearsal_note(rehearsal, place, "", mem_print("%s %s", DROPS, def->columns[c].name));
        }
    }
    for (size_t i = 0; i < row->extra_count; i++) {
        const char *name = field_map_column_name(def->map, change_json_name(row->extras[i]));
        const struct column *alike = table_def_column_alike(def, name);
        char shown[TEXT_SHOWN_SIZE];

        if (rehearsal->settings->create_columns) {
            rehearsal_note(rehearsal, place, "",
                           mem_print("the job would add the column %s", text_shown(name, shown)));
        } else if (alike != NULL) {
            rehearsal_note(rehearsal, place, "", mem_print("%s %s", DROPS, alike->name));
        }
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

/* ---- the report ---- */

/* If fields are excluded, the table's values aren't shown: the old sink may have written such a
 * field into any column. */
static void rehearsal_add_values(const struct rehearsal *rehearsal, const struct lookup_cell *cell,
                                 struct buffer *details)
{
    bool hides = rehearsal->settings->exclude != NULL || rehearsal->settings->include != NULL;
    char shown[2][TEXT_SHOWN_SIZE];

    strbuf_add(details, ": the job has %s, the table %s",
               cell->want == LOOKUP_NOT_NULL ? "the default" : text_shown(cell->wanted, shown[0]),
               hides ? "something else" : text_shown(cell->found, shown[1]));
}

/* `key`: the row's, for people. */
static void rehearsal_note_cell(struct rehearsal *rehearsal, const struct expected *expected,
                                size_t column, const char *key)
{
    const struct lookup_cell *cell = &expected->row.cells[column];
    const char *name = rehearsal->def->columns[column].name;
    struct buffer details = {0};

    strbuf_add(&details, "%s", key);
    rehearsal_add_values(rehearsal, cell, &details);
    rehearsal_note(rehearsal, expected->place, details.at,
                   cell->want == LOOKUP_NULL
                       ? mem_print("the job would leave the filled column %s NULL", name)
                       : mem_print("the column %s differs", name));
    buffer_deinit(&details);
}

/* The finding for a row without a key that wasn't found. The caller frees it. */
static char *rehearsal_name_nearest(const struct rehearsal *rehearsal, const struct lookup_row *row,
                                    struct buffer *details)
{
    struct buffer names = {0};
    char *text;

    for (size_t c = 0; c < rehearsal->def->count; c++) {
        if (row->cells[c].differs) {
            strbuf_list(&names, ", ", "%s", rehearsal->def->columns[c].name);
            strbuf_add(details, "; %s", rehearsal->def->columns[c].name);
            rehearsal_add_values(rehearsal, &row->cells[c], details);
        }
    }
    text = mem_print("no row equals the job's%s%s",
                     names.size > 0 ? ": the nearest differs in " : "", strbuf_text(&names));
    buffer_deinit(&names);
    return text;
}

/* True: the table is as the job would have left it. Otherwise notes why not. */
static bool rehearsal_judge(struct rehearsal *rehearsal, const struct expected *expected)
{
    const struct lookup_row *row = &expected->row;
    struct buffer details = {0};
    char *fault = NULL;
    bool is_equal = true;

    for (size_t c = 0; c < rehearsal->def->count; c++) {
        char shown[TEXT_SHOWN_SIZE];

        if (table_key_has(row->key, c) && row->cells[c].want == LOOKUP_VALUE) {
            strbuf_add(&details, ", %s = %s", rehearsal->def->columns[c].name,
                       text_shown(row->cells[c].text.at, shown));
        }
    }
    if (row->refuser != NULL) {
        strbuf_add(&details, ": %s", row->refusal);
        fault = mem_print("the column %s refuses a value", row->refuser->name);
    } else if (row->found == 0 && expected->presence == MUST_EXIST) {
        fault = row->key != NULL ? mem_text("a row is missing")
                                 : rehearsal_name_nearest(rehearsal, row, &details);
    } else if (row->found > 0 && expected->presence == MUST_BE_GONE) {
        fault = mem_text("the table has a row that the job would have deleted");
    } else if (row->found > 1) {
        fault = mem_text("several rows have the job's key");
    }
    for (size_t c = 0; fault == NULL && c < rehearsal->def->count; c++) {
        if (row->cells[c].differs) {
            rehearsal_note_cell(rehearsal, expected, c, strbuf_text(&details));
            is_equal = false;
        }
    }
    if (fault != NULL) {
        rehearsal_note(rehearsal, expected->place, strbuf_text(&details), fault);
        is_equal = false;
    }
    buffer_deinit(&details);
    return is_equal;
}

/* A row without any value of its record would be found in many a wrong table. */
static bool expected_has_value(const struct expected *expected, const struct table_def *def)
{
    for (size_t c = 0; c < def->count; c++) {
        if (expected->row.cells[c].want == LOOKUP_VALUE) {
            return true;
        }
    }
    return false;
}

static void rehearsal_tell_columns(const struct rehearsal *rehearsal, struct check *check)
{
    struct buffer names = {0};

    for (size_t c = 0; c < rehearsal->def->count; c++) {
        size_t count = 0;

        for (size_t i = 0; i < rehearsal->count; i++) {
            const struct expected *each = &rehearsal->rows[i];
            enum lookup_want want = each->row.cells[c].want;

            if (!each->is_discarded && each->presence == MUST_EXIST &&
                (want == LOOKUP_ANY || want == LOOKUP_NOT_NULL)) {
                count++;
            }
        }
        if (count > 0) {
            strbuf_list(&names, ", ", "%s (%zu)", rehearsal->def->columns[c].name, count);
        }
    }
    if (names.size > 0) {
        check_warn(check, "not checked: default, generated or kept values of %s", names.at);
    }
    buffer_deinit(&names);
}

static void finding_print(const struct finding *finding, struct check *check)
{
    char line[LINE_SIZE];

    snprintf(line, sizeof(line), "%s", finding->text);
    text_clean(line, sizeof(line));
    check_fault(check, "%s (%zu)", line, finding->count);
    snprintf(line, sizeof(line), "%s", finding->example);
    text_clean(line, sizeof(line));
    fprintf(check->out, "         %s\n", line);
}

/* If a doubted row differs, the sink may have been killed. Then none of them counts. Returns the
 * first finding, which the caller frees; NULL = there is none. */
static char *rehearsal_settle_doubts(struct rehearsal *rehearsal)
{
    struct rehearsal *trial = rehearsal_new(rehearsal->def, rehearsal->settings);
    char *finding = NULL;

    for (size_t i = 0; finding == NULL && i < rehearsal->count; i++) {
        const struct expected *row = &rehearsal->rows[i];

        if (row->is_doubted && !row->is_discarded && !rehearsal_judge(trial, row)) {
            finding = mem_print("%s, at %s", trial->findings[0].text, trial->findings[0].example);
        }
    }
    for (size_t i = 0; finding != NULL && i < rehearsal->count; i++) {
        rehearsal->rows[i].is_discarded |= rehearsal->rows[i].is_doubted;
    }
    rehearsal_free(trial);
    return finding;
}

static void doubt_print(const char *finding, struct check *check)
{
    char line[LINE_SIZE];

    snprintf(line, sizeof(line), "%s", finding);
    text_clean(line, sizeof(line));
    check_warn(check,
               "%s. If the old sink has failed or was killed, its rows may be newer than its "
               "offsets: let it run, stop it, and check again",
               line);
}

size_t rehearsal_report(struct rehearsal *rehearsal, struct check *check)
{
    char *doubt = rehearsal_settle_doubts(rehearsal);
    size_t equal = 0;
    size_t deleted = 0;
    size_t different = 0;
    size_t discarded = 0;
    bool has_inserts = false;

    for (size_t i = 0; i < rehearsal->count; i++) {
        const struct expected *expected = &rehearsal->rows[i];

        has_inserts |= expected->row.key == NULL;
        if (expected->is_discarded && expected->row.refuser == NULL) {
            discarded++;
        } else if (!rehearsal_judge(rehearsal, expected)) {
            different++;
        } else if (expected->presence != MUST_EXIST) {
            deleted++;
        } else if (expected_has_value(expected, rehearsal->def)) {
            equal++;
        } else {
            rehearsal->unchecked++;
        }
    }
    check_say(check, "table", rehearsal->def->name,
              "records: %zu; rows equal: %zu, deleted: %zu, different: %zu", rehearsal->records,
              equal, deleted, different);
    for (size_t i = 0; i < rehearsal->finding_count; i++) {
        finding_print(&rehearsal->findings[i], check);
    }
    if (doubt != NULL) {
        doubt_print(doubt, check);
        free(doubt);
    }
    if (has_inserts && rehearsal->def->key_count > 0) {
        check_warn(check, "the job only inserts, so the table refuses a key that comes again. If "
                          "the old sink updates rows, set output.table.key");
    }
    if (rehearsal->ignores_deletes) {
        check_warn(check, "not checked: whether the old sink ignores deletes, as the job would");
    }
    if (discarded > 0) {
        check_warn(check, "not checked: rows that later records change (%zu)", discarded);
    }
    if (rehearsal->unchecked > 0) {
        check_warn(check, "not checked: records that leave no value to look up (%zu)",
                   rehearsal->unchecked);
    }
    if (equal > 0) {
        rehearsal_tell_columns(rehearsal, check);
    } else if (rehearsal->finding_count == 0) {
        check_warn(check, "not checked: any value of this table");
    }
    return equal;
}
