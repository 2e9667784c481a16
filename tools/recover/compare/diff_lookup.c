/* The two looks at the candidates. The first saves both xmin of each that still differs. The second
 * judges those that have kept both (V1, the unchanged row). */
#include "recover/compare/diff_internal.h"

#include "base/strbuf.h"
#include "base/strlist.h"
#include "base/text.h"
#include "recover/compare/verdict.h"

enum { LOOKUP_HASHES_MAX = 100000, LOOKUP_KEY_BYTES_MAX = 1 << 20 };

/* ---- some candidates ---- */

void lookup_free(struct lookup *lookup)
{
    arena_free(&lookup->texts);
    free(lookup);
}

static const char *lookup_keep(struct lookup *lookup, const char *text)
{
    return arena_copy(&lookup->texts, text, strlen(text));
}

bool lookup_load(struct lookup *lookup, const struct diff_table *table, FILE *file, int64_t count,
                 struct err *err)
{
    struct buffer room = {0};
    bool ok = true;

    arena_free(&lookup->texts);
    lookup->count = 0;
    assert(table->range_rows > 0);
    count = count < table->range_rows ? count : table->range_rows;
    while (ok && (int64_t)lookup->count < count && lookup->count < LOOKUP_ROWS_MAX &&
           lookup->count * table->comparison.count < LOOKUP_HASHES_MAX &&
           lookup->texts.taken < LOOKUP_KEY_BYTES_MAX) {
        struct candidate *candidate = &lookup->candidates[lookup->count];

        ok = diff_file_take(file, &room, candidate, err);
        if (ok) {
            candidate->key = lookup_keep(lookup, candidate->key);
            lookup->count++;
        }
    }
    buffer_deinit(&room);
    return ok;
}

bool lookup_read(struct lookup *lookup, const struct side_scan *scan, size_t values_bytes,
                 struct err *err)
{
    const struct postgres *postgres = scan->postgres;
    const char **keys = mem_array(lookup->count, sizeof(*keys));
    bool ok;

    for (size_t i = 0; i < lookup->count; i++) {
        /* A ctid is valid only on the server that it came from. */
        if (scan->comparison->key_count > 0 || lookup->candidates[i].xmins[scan->side] != 0) {
            keys[i] = lookup->candidates[i].key;
        }
        lookup->versions[i][scan->side] = (struct row_version){0};
    }
    ok = side_scan_lookup(scan, keys, lookup->count, values_bytes, err);
    free(keys);
    for (int row = 0; ok && row < postgres_row_count(postgres); row++) {
        size_t index = (size_t)postgres_number(postgres, row, LOOKUP_INDEX);

        if (index < lookup->count) {
            lookup->versions[index][scan->side] = (struct row_version){
                .xmin = (uint32_t)postgres_number(postgres, row, LOOKUP_XMIN),
                .is_there = !postgres_is_true(postgres, row, LOOKUP_IS_DELETED),
                .hashes = lookup_keep(lookup, postgres_text(postgres, row, LOOKUP_HASHES)),
                .tid = lookup_keep(lookup, postgres_text(postgres, row, LOOKUP_TID)),
                .values = values_bytes == 0
                              ? NULL
                              : lookup_keep(lookup, postgres_text(postgres, row, LOOKUP_VALUES)),
            };
        }
    }
    return ok;
}

bool lookup_is_unchanged(const struct lookup *lookup, size_t index)
{
    return lookup->versions[index][IN_COPY].xmin == lookup->candidates[index].xmins[IN_COPY] &&
           lookup->versions[index][IN_SOURCE].xmin == lookup->candidates[index].xmins[IN_SOURCE];
}

enum diff_kind lookup_kind(const struct lookup *lookup, size_t index)
{
    const struct row_version *copy = &lookup->versions[index][IN_COPY];
    const struct row_version *source = &lookup->versions[index][IN_SOURCE];

    if (copy->is_there != source->is_there) {
        return copy->is_there ? DIFF_SURPLUS : DIFF_MISSING;
    }
    return copy->is_there && strcmp(copy->hashes, source->hashes) != 0 ? DIFF_OTHER_VALUES
                                                                       : DIFF_EQUAL;
}

void lookup_columns(const struct lookup *lookup, size_t index, char *differs, size_t count)
{
    const char *copy = lookup->versions[index][IN_COPY].hashes;
    const char *source = lookup->versions[index][IN_SOURCE].hashes;

    for (size_t i = 0; i < count; i++) {
        differs[i] = side_scan_number(copy, &copy) != side_scan_number(source, &source) ? 't' : 'f';
    }
}

/* ---- a table ---- */

/* V2, the copy first; V5, the standby. */
static bool lookup_read_both(struct lookup *lookup, struct diff *diff,
                             const struct diff_table *table, struct err *err)
{
    return (DIFF_POSTGRES.look_up(diff, table, IN_COPY, lookup, err) ||
            diff_wrap_error(IN_COPY, err)) &&
           diff->options.await_replay(diff->options.arg, err) &&
           (diff->kind->look_up(diff, table, IN_SOURCE, lookup, err) ||
            diff_wrap_error(IN_SOURCE, err));
}

/* Loads and reads the next candidates of the `left` in the file, and at most *size. A timeout
 * halves that size, and successes let it grow slowly. */
static bool lookup_next(struct lookup *lookup, struct diff *diff, const struct diff_table *table,
                        FILE *file, int64_t left, int64_t *size, struct err *err)
{
    int64_t from = ftello(file);
    struct err trouble;

    while (lookup_load(lookup, table, file, *size < left ? *size : left, err)) {
        if (lookup_read_both(lookup, diff, table, &trouble)) {
            *size += *size < LOOKUP_ROWS_MAX ? *size / 32 + 1 : 0;
            return true;
        }
        if (lookup->count == 1 || diff_side_at_limit(diff, &trouble) == TABLE_SIDES) {
            *err = trouble;
            return false;
        }
        *size = (int64_t)lookup->count / 2;
        diff_disconnect(diff);
        if (!diff_reach(diff, err) || !diff_file_seek(file, from, err)) {
            return false;
        }
    }
    return false;
}

static void table_count_changed(const struct diff *diff, struct diff_table *table,
                                const struct lookup *lookup, size_t index)
{
    struct changed_row row = {
        .kind = lookup_kind(lookup, index),
        .has_key = table->comparison.key_count > 0,
        .has_row_filter = table->relations[IN_SOURCE].has_row_filter,
        .has_new_records = table->new_records > 0,
        .is_caught_up = diff->is_caught_up,
    };
    enum verdict verdict;

    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        row.has_changed[side] =
            lookup->versions[index][side].xmin != lookup->candidates[index].xmins[side];
    }
    verdict = verdict_of_row(&row);
    table->changing += row.kind != DIFF_EQUAL || verdict != VERDICT_EQUAL ? 1 : 0;
    table->stale += verdict == VERDICT_DIFFERS ? 1 : 0;
    table->one_sided += verdict == VERDICT_UNPROVEN ? 1 : 0;
}

/* Counts a row of the second look. True: a repair would write it. */
static bool table_judge(const struct diff *diff, struct diff_table *table,
                        const struct lookup *lookup, size_t index)
{
    enum diff_kind kind = lookup_kind(lookup, index);
    size_t count = table->comparison.count;

    if (kind == DIFF_EQUAL || !lookup_is_unchanged(lookup, index)) {
        table_count_changed(diff, table, lookup, index);
        return false;
    }
    if (kind == DIFF_MISSING && table->relations[IN_SOURCE].has_row_filter) {
        table->filtered++;
        return false;
    }
    if (kind == DIFF_OTHER_VALUES) {
        char *differs = mem_zero(count);

        lookup_columns(lookup, index, differs, count);
        for (size_t i = 0; i < count; i++) {
            table->columns_differ[i] |= differs[i] == 't';
        }
        free(differs);
    }
    if (table->counts[kind]++ < DIFF_EXAMPLES_MAX && table->comparison.key_count > 0) {
        const char *key = lookup->candidates[index].key;
        char *example = mem_print("(%.*s)", (int)strlen(key) - 2, key + 1);

        strlist_add(&table->examples[kind], mem_text(TEXT_SHOWN(example)));
        free(example);
    }
    return kind != DIFF_SURPLUS || diff->options.deletes;
}

/* Looks at the candidates of the list in `from`. Those that stay become the table's, in `to`. */
static bool table_look(struct diff *diff, struct diff_table *table, bool is_second, FILE *from,
                       struct candidate_list list, FILE *to, struct err *err)
{
    struct lookup *lookup = mem_zero(sizeof(*lookup));
    int64_t size = LOOKUP_ROWS_MAX;
    struct diff_guard guard = {0};
    bool ok = (!is_second || diff_guard_init(&guard, diff, table, err)) &&
              diff_file_seek(from, list.from, err);

    table->candidates = (struct candidate_list){0};
    for (int64_t done = 0; ok && done < list.count; done += (int64_t)lookup->count) {
        diff->options.progress(diff->options.arg, table, is_second ? "second look" : "first look",
                               done, list.count);
        ok = lookup_next(lookup, diff, table, from, list.count - done, &size, err);
        for (size_t i = 0; ok && i < lookup->count; i++) {
            const struct candidate now = {
                .key = lookup->candidates[i].key,
                .xmins = {lookup->versions[i][IN_COPY].xmin, lookup->versions[i][IN_SOURCE].xmin}};

            if (diff->config->table.deletes == TABLE_DELETES_IGNORE &&
                lookup_kind(lookup, i) == DIFF_SURPLUS) {
                continue;
            }
            if (!is_second && lookup_kind(lookup, i) == DIFF_EQUAL) {
                continue;
            }
            if (is_second && !table_judge(diff, table, lookup, i)) {
                continue;
            }
            if (is_second && !diff_guard_allows(&guard, table, lookup, i)) {
                continue;
            }
            diff_file_add(to, &table->candidates, &now);
        }
    }
    if (ok && is_second) {
        diff_guard_finish(&guard, diff, table);
    }
    diff_guard_deinit(&guard);
    lookup_free(lookup);
    return ok;
}

/* Its candidates become those of a new scan, in `to`. */
static bool table_scan(struct diff *diff, struct diff_table *table, FILE *to, struct err *err)
{
    struct candidate_list list = {0};
    FILE *scanned = NULL;
    bool ok;

    if (table->comparison.key_count == 0) {
        ok = diff_scan(diff, table, to, &table->candidates, err);
    } else {
        ok = diff_file_open(&scanned, err) && diff_scan(diff, table, scanned, &list, err) &&
             table_look(diff, table, false, scanned, list, to, err);
        diff_file_close(scanned);
    }
    /* A rewrite moves rows into blocks that the scan has passed. */
    return ok && diff_check_unchanged(diff, table, IN_COPY, err) &&
           diff_check_unchanged(diff, table, IN_SOURCE, err);
}

static bool table_look_first(struct diff *diff, struct diff_table *table, struct err *err)
{
    return diff_describe(diff, table, err) &&
           (table->not_compared != NULL || table_scan(diff, table, diff->candidates, err));
}

static bool table_look_second(struct diff *diff, struct diff_table *table, FILE *to,
                              struct err *err)
{
    bool is_same = true;

    if (table->comparison.key_count == 0 && !diff_scan_again(diff, table, &is_same, err)) {
        return false;
    }
    if (!is_same) {
        table->not_compared = "it has no key, and kept changing";
        table->candidates = (struct candidate_list){0};
        return true;
    }
    /* Rows of a table that has taken the name of the first one would all seem to be absent. */
    return table_look(diff, table, true, diff->candidates, table->candidates, to, err) &&
           diff_check_unchanged(diff, table, IN_COPY, err) &&
           diff_check_unchanged(diff, table, IN_SOURCE, err);
}

/* ---- all tables ---- */

bool diff_first_look(struct diff *diff, bool *has_candidates_out, struct err *err)
{
    bool ok = diff_reach(diff, err) && diff_file_open(&diff->candidates, err);

    *has_candidates_out = false;
    for (size_t i = 0; ok && i < diff->count; i++) {
        struct diff_table *table = &diff->tables[i];

        if (table->is_chosen && table->not_compared == NULL) {
            ok = table_look_first(diff, table, &table->err) || diff_give_up(diff, table, err);
            *has_candidates_out |= table->candidates.count > 0;
        }
    }
    return ok;
}

bool diff_second_look(struct diff *diff, struct err *err)
{
    FILE *judged = NULL;
    bool ok = diff_reach(diff, err) && diff_file_open(&judged, err);

    for (size_t i = 0; ok && i < diff->count; i++) {
        struct diff_table *table = &diff->tables[i];

        if (table->candidates.count > 0 && !table_look_second(diff, table, judged, &table->err)) {
            memset(table->counts, 0, sizeof(table->counts));
            table->stale = 0;
            ok = diff_give_up(diff, table, err);
        }
    }
    diff_file_close(diff->candidates);
    diff->candidates = judged;
    return ok;
}

bool diff_look_again(struct diff *diff, struct err *err)
{
    FILE *found = NULL;
    bool ok = diff_reach(diff, err) && diff_file_open(&found, err);

    for (size_t i = 0; ok && i < diff->count; i++) {
        struct diff_table *table = &diff->tables[i];

        if (diff_total(table->written) + table->changed_meanwhile == 0) {
            continue;
        }
        ok = table_scan(diff, table, found, &table->err) || diff_give_up(diff, table, err);
        if (table->candidates.count > 0) {
            strbuf_list(&table->differs, "; ", "after the repair, %s still %s",
                        TEXT_NUMBER(table->candidates.count),
                        table->candidates.count == 1 ? "differs" : "differ");
        }
        table->candidates = (struct candidate_list){0};
    }
    diff_file_close(found);
    return ok;
}
