/* Writes the rows that the second look has judged, in small pieces. A piece is one transaction:
 *
 *     lock the copy's table ─► look at the copy ─► look at the source, with its values ─► write
 *     (V6, the table's lock)   (V7, the check under the lock)                             ─► COMMIT
 *
 * The job waits while the lock is held. So a piece that takes long makes the next one smaller, and
 * one that meets a timeout is given up, and tried again with fewer rows. Rows that the copy refuses
 * are tried again after all others (V8, the refused repair). */
#include "compare/diff_internal.h"

#include "base/clock.h"
#include "base/text.h"
#include "compare/repair.h"

enum {
    PIECE_ROWS_FIRST = 100,
    PIECE_VALUES_BYTES = 4 << 20,
    PIECE_MS = 250, /* how long the lock shall be held */
    PIECE_MS_MAX =
        2000, /* many refused rows take many statements, and no server limits their sum */
    PIECE_TRIES_MAX = 12,
    ROUNDS_MAX = 10,
};

struct piece {
    struct database_diff *diff;
    struct diff_table *table;
    struct look *look;
    int64_t locked_ms; /* when the lock was got */

    /* What it has done. This counts only after the COMMIT. */
    int64_t written[DIFF_KINDS];
    int64_t overtaken;
    bool is_refused[LOOK_ROWS_MAX];
    struct err refusal; /* the first */
    size_t refusal_index;

    /* The rows of one statement, and the index of each in `look`. */
    struct repair_row rows[LOOK_ROWS_MAX];
    size_t indexes[LOOK_ROWS_MAX];
};

static void piece_refuse(struct piece *piece, size_t index, const struct err *why)
{
    piece->is_refused[index] = true;
    if (piece->refusal.kind == ERR_NONE) {
        piece->refusal = *why;
        piece->refusal_index = index;
    }
}

/* Writes the first `count` rows. After a refusal it goes on with half as many, until it has the
 * row; after a success with twice as many. */
static bool piece_write_rows(struct piece *piece, enum repair_op op, size_t count, struct err *err)
{
    const struct postgres_scan copy = diff_scan_of(piece->diff, piece->table, IN_COPY);
    struct err why;

    for (size_t done = 0, size = count; done < count;) {
        if (clock_monotonic_ms() - piece->locked_ms > PIECE_MS_MAX) {
            return err_set(err, ERR_TEMPORARY, 0,
                           "the servers are too slow to write a row within two seconds");
        }
        size = size < count - done ? size : count - done;
        if (postgres_repair_write(&copy, op, &piece->rows[done], size, &why)) {
            for (size_t end = done + size; done < end; done++) {
                piece->written[look_kind(piece->look, piece->indexes[done])]++;
            }
            size *= 2;
        } else if (why.kind != ERR_CONTENT) {
            *err = why;
            return false;
        } else if (size == 1) {
            piece_refuse(piece, piece->indexes[done++], &why);
        } else {
            size /= 2;
        }
    }
    return true;
}

/* The columns that an update of the row writes. NULL: only generated ones differ. */
static const char *piece_changed(struct piece *piece, size_t index)
{
    const struct comparison *comparison = &piece->table->comparison;
    char *changed = mem_zero(comparison->count + 1);
    const char *kept = NULL;

    look_columns(piece->look, index, changed, comparison->count);
    for (size_t i = 0; i < comparison->count; i++) {
        if (comparison->columns[i].columns[IN_COPY]->generation >= GENERATED_ALWAYS) {
            changed[i] = 'f';
        }
    }
    if (strchr(changed, 't') != NULL || !piece->look->sights[index][IN_COPY].is_there) {
        kept = arena_copy(&piece->look->texts, changed, comparison->count);
    }
    free(changed);
    return kept;
}

/* REPAIR_OPS = the row isn't written. */
static enum repair_op piece_op(const struct piece *piece, size_t index)
{
    enum diff_kind kind = look_kind(piece->look, index);

    if (kind == DIFF_KINDS || !look_is_unchanged(piece->look, index)) {
        return REPAIR_OPS;
    }
    if (kind == DIFF_SURPLUS) {
        assert(piece->diff->options.deletes);
        return REPAIR_DELETE;
    }
    return piece->look->sights[index][IN_COPY].xmin == 0 ? REPAIR_INSERT : REPAIR_UPDATE;
}

/* Deletes come first, and inserts last: each may free a unique value for the next. */
static bool piece_write(struct piece *piece, struct err *err)
{
    static const struct err GENERATED = {.kind = ERR_CONTENT,
                                         .text = "the copy generates the columns that differ"};
    const struct look *look = piece->look;

    for (size_t i = 0; i < look->count; i++) {
        piece->overtaken += look_is_unchanged(look, i) ? 0 : 1;
    }
    for (enum repair_op op = 0; op < REPAIR_OPS; op++) {
        size_t count = 0;

        for (size_t i = 0; i < look->count; i++) {
            struct repair_row row = {.place = look->sights[i][IN_COPY].place,
                                     .values = look->sights[i][IN_SOURCE].values,
                                     .hashes = look->sights[i][IN_SOURCE].hashes};

            if (piece_op(piece, i) != op) {
                continue;
            }
            if (op == REPAIR_UPDATE && (row.changed = piece_changed(piece, i)) == NULL) {
                piece_refuse(piece, i, &GENERATED);
                continue;
            }
            piece->indexes[count] = i;
            piece->rows[count++] = row;
        }
        if (!piece_write_rows(piece, op, count, err)) {
            return false;
        }
    }
    return true;
}

/* The piece ends before the first row whose values didn't fit into the answer. */
static bool piece_read_source(struct piece *piece, struct err *err)
{
    const struct postgres_scan source = diff_scan_of(piece->diff, piece->table, IN_SOURCE);
    struct look *look = piece->look;

    if (!postgres_scan_begin(source.postgres, false, err) ||
        !postgres_run(source.postgres, mem_text("SET LOCAL statement_timeout = '2s'"), err) ||
        !look_at(look, &source, PIECE_VALUES_BYTES, err) ||
        !postgres_run(source.postgres, mem_text("COMMIT"), err)) {
        return diff_blame(IN_SOURCE, err);
    }
    for (size_t i = 0; i < look->count; i++) {
        const char *values = look->sights[i][IN_SOURCE].values;

        if (values != NULL && values[0] == '\0') {
            look->count = i;
        }
    }
    return diff_check_unchanged(piece->diff, piece->table, IN_SOURCE, err);
}

static bool piece_run(struct piece *piece, struct err *err)
{
    const struct postgres_scan copy = diff_scan_of(piece->diff, piece->table, IN_COPY);

    memset(piece->written, 0, sizeof(piece->written));
    memset(piece->is_refused, 0, sizeof(piece->is_refused));
    piece->overtaken = 0;
    piece->refusal.kind = ERR_NONE;
    if (!postgres_repair_lock(&copy, err)) {
        return diff_blame(IN_COPY, err);
    }
    piece->locked_ms = clock_monotonic_ms();
    if (!diff_check_unchanged(piece->diff, piece->table, IN_COPY, err)) {
        return false;
    }
    if (!look_at(piece->look, &copy, 0, err)) {
        return diff_blame(IN_COPY, err);
    }
    if (!piece_read_source(piece, err)) {
        return false;
    }
    return (piece_write(piece, err) && postgres_run(copy.postgres, mem_text("COMMIT"), err)) ||
           diff_blame(IN_COPY, err);
}

/* After the COMMIT. The refused rows become the table's suspects, in `refused`. */
static void piece_count(const struct piece *piece, FILE *refused)
{
    struct diff_table *table = piece->table;

    for (enum diff_kind kind = 0; kind < DIFF_KINDS; kind++) {
        table->written[kind] += piece->written[kind];
    }
    table->overtaken += piece->overtaken;
    for (size_t i = 0; i < piece->look->count; i++) {
        if (piece->is_refused[i]) {
            diff_file_add(refused, &table->suspects, &piece->look->suspects[i]);
            table->refused++;
        }
    }
    if (piece->refusal.kind != ERR_NONE && table->refused_why == NULL) {
        const char *key = piece->look->suspects[piece->refusal_index].key;
        char *example = table->comparison.key_count == 0
                            ? mem_text("")
                            : mem_print("(%.*s): ", (int)strlen(key) - 2, key + 1);
        char shown[TEXT_SHOWN_SIZE];

        table->refused_why = mem_print("%s%s", text_shown(example, shown), piece->refusal.text);
        free(example);
    }
}

/* Runs one piece of at most *size rows, from the slice's beginning, and takes its rows off the
 * slice. Sets the size for the next one. */
static bool piece_try(struct piece *piece, struct diff_slice *slice, int64_t *size, struct err *err)
{
    struct database_diff *diff = piece->diff;
    struct look *look = piece->look;
    struct err trouble;

    for (int tries = 1;; tries++) {
        if (!diff_file_seek(diff->suspects, slice->from, err) ||
            !look_load(look, piece->table, diff->suspects,
                       *size < slice->count ? *size : slice->count, err) ||
            !diff_reach(diff, err)) {
            return false;
        }
        if (piece_run(piece, &trouble)) {
            break;
        }
        diff_disconnect(diff);
        if (trouble.kind != ERR_TEMPORARY || tries == PIECE_TRIES_MAX) {
            *err = trouble;
            return false;
        }
        *size = (*size + 1) / 2;
    }
    if (clock_monotonic_ms() - piece->locked_ms > PIECE_MS) {
        *size = (*size + 1) / 2;
    } else if (clock_monotonic_ms() - piece->locked_ms < PIECE_MS / 2) {
        *size = 2 * (int64_t)look->count;
    }
    for (size_t i = 0; i < look->count; i++) {
        slice->from += diff_file_size(&look->suspects[i]);
        slice->count--;
    }
    return true;
}

static bool table_repair(struct database_diff *diff, struct diff_table *table, FILE *refused,
                         struct err *err)
{
    struct piece *piece = mem_zero(sizeof(*piece));
    struct diff_slice slice = table->suspects;
    const int64_t all = slice.count;
    int64_t size = PIECE_ROWS_FIRST;
    bool ok = true;

    piece->diff = diff;
    piece->table = table;
    piece->look = mem_zero(sizeof(*piece->look));
    table->suspects = (struct diff_slice){0};
    table->refused = 0;
    free(table->refused_why);
    table->refused_why = NULL;
    while (ok && slice.count > 0) {
        diff->options.progress(diff->options.arg, table, "repair", all - slice.count, all);
        ok = piece_try(piece, &slice, &size, err);
        if (ok) {
            piece_count(piece, refused);
        }
    }
    look_free(piece->look);
    free(piece);
    return ok;
}

bool database_diff_repair(struct database_diff *diff, struct err *err)
{
    bool has_written = true;
    bool ok = true;

    for (int round = 0; ok && has_written && round < ROUNDS_MAX; round++) {
        FILE *refused = NULL;

        has_written = false;
        ok = diff_file_open(&refused, err);
        for (size_t i = 0; ok && i < diff->count; i++) {
            struct diff_table *table = &diff->tables[i];
            int64_t before = diff_total(table->written);

            if (table->suspects.count > 0 && table->refusal == NULL) {
                ok = table_repair(diff, table, refused, &table->err) ||
                     diff_give_up(diff, table, err);
                has_written |= diff_total(table->written) > before;
            }
        }
        diff_file_close(diff->suspects);
        diff->suspects = refused;
    }
    return ok;
}
