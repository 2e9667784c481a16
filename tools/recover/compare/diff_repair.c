/* Writes the rows that the second look has judged, in small transactions:
 *
 *     lock the copy's table ─► look at the copy ─► look at the source, with its values ─► write
 *     (V6, the table's lock)   (V7, the check under the lock)                             ─► COMMIT
 *
 * MySQL's values are read before the lock, since the copy's session parses them. No job runs then.
 *
 * The job waits while the lock is held. So a transaction that takes long makes the next one
 * smaller, and one that meets a timeout is given up, and tried again with fewer rows. Rows that the
 * copy refuses are tried again after all others (V8, the refused repair). A row that is too large
 * counts as refused. */
#include "recover/compare/diff_internal.h"

#include "base/clock.h"
#include "base/text.h"
#include "recover/compare/repair.h"

enum {
    TXN_ROWS_FIRST = 100,
    TXN_VALUES_BYTES = 4 << 20,
    TXN_MS = 250,      /* how long the lock shall be held */
    TXN_MS_MAX = 2000, /* refused rows take many statements, and no server limits their sum */
    TXN_TRIES_MAX = 12,
    LARGE_ROW_BYTES = 1 << 20, /* such a row is blamed if all tries fail */
    PASSES_MAX = 10,
};

struct repair_txn {
    struct diff *diff;
    struct diff_table *table;
    struct lookup *lookup;
    struct repair_position position;
    int64_t locked_ms; /* when the lock was got */

    /* What it has done. This counts only after the COMMIT. */
    int64_t written[DIFF_KINDS];
    int64_t changed_meanwhile;
    bool is_refused[LOOKUP_ROWS_MAX];
    struct err refusal; /* the first */
    size_t refusal_index;

    /* The rows of one statement, and the index of each in `lookup`. */
    struct repair_row rows[LOOKUP_ROWS_MAX];
    size_t indexes[LOOKUP_ROWS_MAX];
};

static void repair_txn_refuse(struct repair_txn *txn, size_t index, const struct err *why)
{
    txn->is_refused[index] = true;
    if (txn->refusal.kind == ERR_NONE) {
        txn->refusal = *why;
        txn->refusal_index = index;
    }
}

/* Writes the first `count` rows. After a refusal it goes on with half as many, until it has the
 * row; after a success with twice as many. */
static bool repair_txn_write_rows(struct repair_txn *txn, enum repair_op op, size_t count,
                                  struct err *err)
{
    const struct side_scan copy = diff_scan_of(txn->diff, txn->table, IN_COPY);
    struct err why;

    for (size_t done = 0, size = count; done < count;) {
        if (clock_monotonic_ms() - txn->locked_ms > TXN_MS_MAX) {
            return err_set(err, ERR_TEMPORARY, 0,
                           "the source or the copy answers too slowly: repair couldn't write a row "
                           "within two seconds after it had locked the copy's table. Try again "
                           "when the databases have less load");
        }
        size = size < count - done ? size : count - done;
        if (repair_write(&copy, txn->position, op, &txn->rows[done], size, &why)) {
            for (size_t end = done + size; done < end; done++) {
                txn->written[lookup_kind(txn->lookup, txn->indexes[done])]++;
            }
            size *= 2;
        } else if (why.kind != ERR_CONTENT) {
            *err = why;
            return false;
        } else if (size == 1) {
            repair_txn_refuse(txn, txn->indexes[done++], &why);
        } else {
            size /= 2;
        }
    }
    return true;
}

/* The columns that an update of the row writes. NULL: only generated ones differ. */
static const char *repair_txn_changed(struct repair_txn *txn, size_t index)
{
    const struct comparison *comparison = &txn->table->comparison;
    char *changed = mem_zero(comparison->count + 1);
    const char *kept = NULL;

    lookup_columns(txn->lookup, index, changed, comparison->count);
    for (size_t i = 0; i < comparison->count; i++) {
        if (comparison->columns[i].columns[IN_COPY]->generation >= GENERATED_ALWAYS) {
            changed[i] = 'f';
        }
    }
    if (strchr(changed, 't') != NULL || !txn->lookup->versions[index][IN_COPY].is_there) {
        kept = arena_copy(&txn->lookup->texts, changed, comparison->count);
    }
    free(changed);
    return kept;
}

static enum repair_op repair_txn_op(const struct repair_txn *txn, size_t index)
{
    enum diff_kind kind = lookup_kind(txn->lookup, index);

    if (kind == DIFF_EQUAL || !lookup_is_unchanged(txn->lookup, index)) {
        return REPAIR_NONE;
    }
    if (kind == DIFF_SURPLUS) {
        assert(txn->diff->options.deletes);
        return REPAIR_DELETE;
    }
    return txn->lookup->versions[index][IN_COPY].xmin == 0 ? REPAIR_INSERT : REPAIR_UPDATE;
}

/* Deletes come first, and inserts last: each may free a unique value for the next. */
static bool repair_txn_write(struct repair_txn *txn, struct err *err)
{
    static const struct err GENERATED = {.kind = ERR_CONTENT,
                                         .text = "the copy generates the columns that differ"};
    static const struct err HAS_NUL = {
        .kind = ERR_CONTENT, .text = "a value has U+0000, which PostgreSQL can't store as it is"};
    const struct lookup *lookup = txn->lookup;

    for (size_t i = 0; i < lookup->count; i++) {
        txn->changed_meanwhile += lookup_is_unchanged(lookup, i) ? 0 : 1;
    }
    for (enum repair_op op = REPAIR_DELETE; op <= REPAIR_INSERT; op++) {
        size_t count = 0;

        for (size_t i = 0; i < lookup->count; i++) {
            struct repair_row row = {.tid = lookup->versions[i][IN_COPY].tid,
                                     .values = lookup->versions[i][IN_SOURCE].values,
                                     .hashes = lookup->versions[i][IN_SOURCE].hashes};

            if (repair_txn_op(txn, i) != op) {
                continue;
            }
            if (txn->diff->is_mysql && row.values != NULL &&
                strstr(row.values, "\\\"" MYSQL_NUL_STAND_IN) != NULL) {
                repair_txn_refuse(txn, i, &HAS_NUL);
                continue;
            }
            if (op == REPAIR_UPDATE && (row.changed = repair_txn_changed(txn, i)) == NULL) {
                repair_txn_refuse(txn, i, &GENERATED);
                continue;
            }
            txn->indexes[count] = i;
            txn->rows[count++] = row;
        }
        if (!repair_txn_write_rows(txn, op, count, err)) {
            return false;
        }
    }
    return true;
}

/* The transaction ends before the first row whose values didn't fit into the answer. If that
 * is the very first, it is too large: then it is the transaction's only row, and is refused. */
static bool repair_txn_read_source(struct repair_txn *txn, bool holds_lock, struct err *err)
{
    const struct side_scan source = diff_scan_of(txn->diff, txn->table, IN_SOURCE);
    struct lookup *lookup = txn->lookup;

    if (txn->diff->is_mysql) {
        return (diff_mysql_read_values(txn->diff, txn->table, lookup, err) ||
                diff_wrap_error(IN_SOURCE, err)) &&
               diff_check_unchanged(txn->diff, txn->table, IN_SOURCE, err);
    }
    if (!side_scan_begin(source.postgres, false, err) ||
        (holds_lock &&
         !postgres_run(source.postgres, mem_text("SET LOCAL statement_timeout = '2s'"), err)) ||
        !lookup_read(lookup, &source, TXN_VALUES_BYTES, err) ||
        !postgres_run(source.postgres, mem_text("COMMIT"), err)) {
        return diff_wrap_error(IN_SOURCE, err);
    }
    for (size_t i = 0; i < lookup->count; i++) {
        const char *values = lookup->versions[i][IN_SOURCE].values;

        if (values != NULL && values[0] == '\0') {
            lookup->count = i;
        }
    }
    if (lookup->count == 0) {
        struct err why;

        err_set(&why, ERR_CONTENT, 0, "the row has more than %d MiB as text, too much for a repair",
                SCAN_ROW_MIB_MAX);
        repair_txn_refuse(txn, lookup->count++, &why);
    }
    return diff_check_unchanged(txn->diff, txn->table, IN_SOURCE, err);
}

/* Large rows may have caused a timeout. Without the lock there is time to find them. */
static bool repair_txn_find_large(struct repair_txn *txn, bool is_last_try, struct err *err)
{
    static const struct err SLOW = {
        .kind = ERR_CONTENT,
        .text = "the row is large, and no try has written it within two seconds"};
    const char *values;

    if (!repair_txn_read_source(txn, false, err)) {
        return false;
    }
    values = txn->lookup->versions[0][IN_SOURCE].values;
    if (is_last_try && values != NULL && strlen(values) > LARGE_ROW_BYTES) {
        txn->lookup->count = 1;
        repair_txn_refuse(txn, 0, &SLOW);
    }
    return true;
}

static bool repair_txn_run(struct repair_txn *txn, int tries, struct err *err)
{
    const struct side_scan copy = diff_scan_of(txn->diff, txn->table, IN_COPY);

    memset(txn->written, 0, sizeof(txn->written));
    memset(txn->is_refused, 0, sizeof(txn->is_refused));
    txn->changed_meanwhile = 0;
    txn->refusal.kind = ERR_NONE;
    if (tries > 1 && !repair_txn_find_large(txn, tries == TXN_TRIES_MAX, err)) {
        return false;
    }
    if (txn->is_refused[0]) {
        return true;
    }
    if (txn->diff->is_mysql && !repair_txn_read_source(txn, false, err)) {
        return false;
    }
    if (!repair_lock(&copy, err)) {
        return diff_wrap_error(IN_COPY, err);
    }
    txn->locked_ms = clock_monotonic_ms();
    if (!diff_check_unchanged(txn->diff, txn->table, IN_COPY, err)) {
        return false;
    }
    if (!lookup_read(txn->lookup, &copy, 0, err)) {
        return diff_wrap_error(IN_COPY, err);
    }
    if (txn->diff->is_mysql ? !diff_check_job_lock(txn->diff, err)
                            : !repair_txn_read_source(txn, true, err)) {
        return false;
    }
    return ((txn->is_refused[0] || repair_txn_write(txn, err)) &&
            postgres_run(copy.postgres, mem_text("COMMIT"), err)) ||
           diff_wrap_error(IN_COPY, err);
}

/* After the COMMIT. The refused rows become the table's candidates, in `refused`. */
static void repair_txn_count(const struct repair_txn *txn, FILE *refused)
{
    struct diff_table *table = txn->table;

    for (enum diff_kind kind = 0; kind < DIFF_KINDS; kind++) {
        table->written[kind] += txn->written[kind];
    }
    table->changed_meanwhile += txn->changed_meanwhile;
    for (size_t i = 0; i < txn->lookup->count; i++) {
        if (txn->is_refused[i]) {
            diff_file_add(refused, &table->candidates, &txn->lookup->candidates[i]);
            table->refused++;
        }
    }
    if (txn->refusal.kind != ERR_NONE && table->refused_why == NULL) {
        const char *key = txn->lookup->candidates[txn->refusal_index].key;
        char *example = table->comparison.key_count == 0
                            ? mem_text("")
                            : mem_print("(%.*s): ", (int)strlen(key) - 2, key + 1);

        table->refused_why = mem_print("%s%s", TEXT_SHOWN(example), txn->refusal.text);
        free(example);
    }
}

/* Runs one transaction of at most *size rows, from the list's beginning, and takes its rows off the
 * list. Sets the size for the next one. */
static bool repair_txn_try(struct repair_txn *txn, struct candidate_list *list, int64_t *size,
                           struct err *err)
{
    struct diff *diff = txn->diff;
    struct lookup *lookup = txn->lookup;
    struct err trouble;

    for (int tries = 1;; tries++) {
        if (!diff_file_seek(diff->candidates, list->from, err) ||
            !lookup_load(lookup, txn->table, diff->candidates,
                         *size < list->count ? *size : list->count, err) ||
            !diff_reach(diff, err)) {
            return false;
        }
        if (repair_txn_run(txn, tries, &trouble)) {
            break;
        }
        diff_disconnect(diff);
        if (trouble.kind != ERR_TEMPORARY || tries == TXN_TRIES_MAX) {
            *err = trouble;
            return false;
        }
        *size = ((int64_t)lookup->count + 1) / 2;
    }
    if (clock_monotonic_ms() - txn->locked_ms > TXN_MS) {
        *size = (*size + 1) / 2;
    } else if (clock_monotonic_ms() - txn->locked_ms < TXN_MS / 2) {
        *size = 2 * (int64_t)lookup->count;
    }
    for (size_t i = 0; i < lookup->count; i++) {
        list->from += diff_file_size(&lookup->candidates[i]);
        list->count--;
    }
    return true;
}

/* Only a topic with one partition tells a row's partition. */
static struct repair_position table_position(const struct diff_table *table,
                                             const struct shared_offsets *offsets)
{
    const struct shared_offset *first = shared_offsets_find(offsets, table->topic, 0);
    bool is_known = first != NULL && shared_offsets_find(offsets, table->topic, 1) == NULL;

    return (struct repair_position){.topic = table->topic,
                                    .offset = is_known ? first->next_offset - 1 : -1};
}

static bool table_repair(struct diff *diff, struct diff_table *table,
                         const struct shared_offsets *offsets, FILE *refused, struct err *err)
{
    struct repair_txn *txn = mem_zero(sizeof(*txn));
    struct candidate_list list = table->candidates;
    const int64_t all = list.count;
    int64_t size = TXN_ROWS_FIRST;
    bool ok = true;

    txn->diff = diff;
    txn->table = table;
    txn->position = table_position(table, offsets);
    txn->lookup = mem_zero(sizeof(*txn->lookup));
    table->candidates = (struct candidate_list){0};
    table->refused = 0;
    free(table->refused_why);
    table->refused_why = NULL;
    while (ok && list.count > 0) {
        diff->options.progress(diff->options.arg, table, "repair", all - list.count, all);
        ok = repair_txn_try(txn, &list, &size, err);
        if (ok) {
            repair_txn_count(txn, refused);
        }
    }
    lookup_free(txn->lookup);
    free(txn);
    return ok;
}

bool diff_repair(struct diff *diff, struct err *err)
{
    struct shared_offsets offsets = {0};
    bool has_written = true;
    bool ok = diff_ask_offsets(diff, &offsets, err);

    for (int pass = 0; ok && has_written && pass < PASSES_MAX; pass++) {
        FILE *refused = NULL;

        has_written = false;
        ok = diff_file_open(&refused, err);
        for (size_t i = 0; ok && i < diff->count; i++) {
            struct diff_table *table = &diff->tables[i];
            int64_t before = diff_total(table->written);

            if (table->candidates.count > 0 && table->refusal == NULL) {
                ok = table_repair(diff, table, &offsets, refused, &table->err) ||
                     diff_give_up(diff, table, err);
                has_written |= diff_total(table->written) > before;
            }
        }
        diff_file_close(diff->candidates);
        diff->candidates = refused;
    }
    shared_offsets_deinit(&offsets);
    return ok;
}
