/* The two looks at the suspects. The first notes both xmin of each that still differs. The second
 * judges those that have kept both (V1, the unchanged row). */
#include "compare/diff_internal.h"

#include "base/strlist.h"
#include "base/text.h"

enum { LOOK_HASHES_MAX = 100000, LOOK_KEY_BYTES_MAX = 1 << 20 };

/* ---- some suspects ---- */

void look_free(struct look *look)
{
    arena_free(&look->texts);
    free(look);
}

static const char *look_keep(struct look *look, const char *text)
{
    return arena_copy(&look->texts, text, strlen(text));
}

bool look_load(struct look *look, const struct diff_table *table, FILE *file, int64_t count,
               struct err *err)
{
    struct buffer room = {0};
    bool ok = true;

    arena_free(&look->texts);
    look->count = 0;
    while (ok && (int64_t)look->count < count && look->count < LOOK_ROWS_MAX &&
           look->count * table->comparison.count < LOOK_HASHES_MAX &&
           look->texts.taken < LOOK_KEY_BYTES_MAX) {
        struct suspect *suspect = &look->suspects[look->count];

        ok = diff_file_take(file, &room, suspect, err);
        if (ok) {
            suspect->key = look_keep(look, suspect->key);
            look->count++;
        }
    }
    buffer_deinit(&room);
    return ok;
}

bool look_at(struct look *look, const struct postgres_scan *scan, size_t values_bytes,
             struct err *err)
{
    const struct postgres *postgres = scan->postgres;
    const char **keys = mem_array(look->count, sizeof(*keys));
    bool ok;

    for (size_t i = 0; i < look->count; i++) {
        /* A place is of the side that has the row. */
        if (scan->comparison->key_count > 0 || look->suspects[i].xmins[scan->side] != 0) {
            keys[i] = look->suspects[i].key;
        }
        look->sights[i][scan->side] = (struct sight){0};
    }
    ok = postgres_scan_look(scan, keys, look->count, values_bytes, err);
    free(keys);
    for (int row = 0; ok && row < postgres_row_count(postgres); row++) {
        size_t index = (size_t)postgres_number(postgres, row, LOOK_INDEX);

        if (index < look->count) {
            look->sights[index][scan->side] = (struct sight){
                .xmin = (uint32_t)postgres_number(postgres, row, LOOK_XMIN),
                .is_there = !postgres_is_true(postgres, row, LOOK_IS_DELETED),
                .hashes = look_keep(look, postgres_text(postgres, row, LOOK_HASHES)),
                .place = look_keep(look, postgres_text(postgres, row, LOOK_PLACE)),
                .values = values_bytes == 0
                              ? NULL
                              : look_keep(look, postgres_text(postgres, row, LOOK_VALUES)),
            };
        }
    }
    return ok;
}

bool look_is_unchanged(const struct look *look, size_t index)
{
    return look->sights[index][IN_COPY].xmin == look->suspects[index].xmins[IN_COPY] &&
           look->sights[index][IN_SOURCE].xmin == look->suspects[index].xmins[IN_SOURCE];
}

enum diff_kind look_kind(const struct look *look, size_t index)
{
    const struct sight *copy = &look->sights[index][IN_COPY];
    const struct sight *source = &look->sights[index][IN_SOURCE];

    if (copy->is_there != source->is_there) {
        return copy->is_there ? DIFF_SURPLUS : DIFF_MISSING;
    }
    return copy->is_there && strcmp(copy->hashes, source->hashes) != 0 ? DIFF_OTHER_VALUES
                                                                       : DIFF_KINDS;
}

void look_columns(const struct look *look, size_t index, char *differs, size_t count)
{
    const char *copy = look->sights[index][IN_COPY].hashes;
    const char *source = look->sights[index][IN_SOURCE].hashes;

    for (size_t i = 0; i < count; i++) {
        differs[i] =
            postgres_scan_number(copy, &copy) != postgres_scan_number(source, &source) ? 't' : 'f';
    }
}

/* ---- a table ---- */

/* V2, the copy first; V5, the standby. */
static bool look_at_both(struct look *look, struct database_diff *diff,
                         const struct diff_table *table, struct err *err)
{
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        const struct postgres_scan scan = diff_scan_of(diff, table, side);

        if (side == IN_SOURCE && !diff->options.await_replay(diff->options.arg, err)) {
            return false;
        }
        if (!postgres_scan_begin(scan.postgres, false, err) || !look_at(look, &scan, 0, err) ||
            !postgres_run(scan.postgres, mem_text("COMMIT"), err)) {
            return diff_blame(side, err);
        }
    }
    return true;
}

/* Counts a row that differs. True: a repair would write it. */
static bool table_judge(const struct database_diff *diff, struct diff_table *table,
                        const struct look *look, size_t index)
{
    enum diff_kind kind = look_kind(look, index);
    size_t count = table->comparison.count;

    if (!look_is_unchanged(look, index)) {
        table->changing++;
        return false;
    }
    if (kind == DIFF_MISSING && table->relations[IN_SOURCE].has_row_filter) {
        table->filtered++;
        return false;
    }
    if (kind == DIFF_OTHER_VALUES) {
        char *differs = mem_zero(count);

        look_columns(look, index, differs, count);
        for (size_t i = 0; i < count; i++) {
            table->columns_differ[i] |= differs[i] == 't';
        }
        free(differs);
    }
    if (table->counts[kind]++ < DIFF_EXAMPLES_MAX && table->comparison.key_count > 0) {
        const char *key = look->suspects[index].key;
        char *example = mem_print("(%.*s)", (int)strlen(key) - 2, key + 1);
        char shown[TEXT_SHOWN_SIZE];

        strlist_add(&table->examples[kind], mem_text(text_shown(example, shown)));
        free(example);
    }
    return kind != DIFF_SURPLUS || diff->options.deletes;
}

/* Looks at the suspects of the slice in `from`. Those that stay become the table's, in `to`. */
static bool table_look(struct database_diff *diff, struct diff_table *table, bool is_second,
                       FILE *from, struct diff_slice slice, FILE *to, struct err *err)
{
    struct look *look = mem_zero(sizeof(*look));
    bool ok = diff_file_seek(from, slice.from, err);

    table->suspects = (struct diff_slice){0};
    for (int64_t done = 0; ok && done < slice.count; done += (int64_t)look->count) {
        diff->options.progress(diff->options.arg, table, is_second ? "second look" : "first look",
                               done, slice.count);
        ok = look_load(look, table, from, slice.count - done, err) &&
             look_at_both(look, diff, table, err);
        for (size_t i = 0; ok && i < look->count; i++) {
            const struct suspect now = {
                .key = look->suspects[i].key,
                .xmins = {look->sights[i][IN_COPY].xmin, look->sights[i][IN_SOURCE].xmin}};

            if (look_kind(look, i) != DIFF_KINDS &&
                (!is_second || table_judge(diff, table, look, i))) {
                diff_file_add(to, &table->suspects, &now);
            }
        }
    }
    look_free(look);
    return ok;
}

static bool table_look_first(struct database_diff *diff, struct diff_table *table, struct err *err)
{
    struct diff_slice slice = {0};
    FILE *scanned = NULL;
    bool ok;

    if (!diff_describe(diff, table, err)) {
        return false;
    }
    if (table->not_compared != NULL) {
        return true;
    }
    if (table->comparison.key_count == 0) {
        return diff_scan(diff, table, diff->suspects, &table->suspects, err);
    }
    ok = diff_file_open(&scanned, err) && diff_scan(diff, table, scanned, &slice, err) &&
         table_look(diff, table, false, scanned, slice, diff->suspects, err);
    diff_file_close(scanned);
    return ok;
}

static bool table_look_second(struct database_diff *diff, struct diff_table *table, FILE *to,
                              struct err *err)
{
    bool is_same = true;

    if (table->comparison.key_count == 0 && !diff_scan_again(diff, table, &is_same, err)) {
        return false;
    }
    if (!is_same) {
        table->not_compared = "it has no key, and kept changing";
        table->suspects = (struct diff_slice){0};
        return true;
    }
    /* Rows of a table that has taken the name of the first one would all seem to be absent. */
    return table_look(diff, table, true, diff->suspects, table->suspects, to, err) &&
           diff_check_unchanged(diff, table, IN_COPY, err) &&
           diff_check_unchanged(diff, table, IN_SOURCE, err);
}

/* ---- all tables ---- */

bool database_diff_first_look(struct database_diff *diff, bool *has_suspects_out, struct err *err)
{
    bool ok = diff_reach(diff, err) && diff_file_open(&diff->suspects, err);

    *has_suspects_out = false;
    for (size_t i = 0; ok && i < diff->count; i++) {
        struct diff_table *table = &diff->tables[i];

        if (table->is_chosen && table->not_compared == NULL) {
            ok = table_look_first(diff, table, &table->err) || diff_give_up(diff, table, err);
            *has_suspects_out |= table->suspects.count > 0;
        }
    }
    return ok;
}

bool database_diff_second_look(struct database_diff *diff, struct err *err)
{
    FILE *judged = NULL;
    bool ok = diff_reach(diff, err) && diff_file_open(&judged, err);

    for (size_t i = 0; ok && i < diff->count; i++) {
        struct diff_table *table = &diff->tables[i];

        if (table->suspects.count > 0 && !table_look_second(diff, table, judged, &table->err)) {
            memset(table->counts, 0, sizeof(table->counts));
            ok = diff_give_up(diff, table, err);
        }
    }
    diff_file_close(diff->suspects);
    diff->suspects = judged;
    return ok;
}
