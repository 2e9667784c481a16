/* The scan names the rows that may differ. Both servers work at the same time, range by range:
 *
 *  1. Each sums its rows' hashes for each bucket. If all sums agree, the tables are equal.
 *  2. Each sends hash and key of the rows in the other buckets. The keys go into one file, in the
 *     order of the tables' blocks. The hashes are spread over spill files by the key's hash.
 *  3. Each of these is small enough to be added up in memory. A key whose hashes don't cancel out
 *     is a candidate. So candidates keep the order of the blocks, which makes the looks cheap.
 *
 * Without a key, the whole row is its own key, and its copies are counted. Such a row has no
 * identity that a look could follow. So the second step reads all rows, as the first look, and the
 * second look is the same scan again: the table is judged only if no row has changed.
 *
 * An open transaction would hold up the source's migrations. So the source's never waits for the
 * copy. A range that meets a timeout is split, and read again.
 *
 * A source that can't hash its rows (`read_rows` in diff_source.h) is read only once. The first
 * step saves hash and key of each of its rows in a file, and the second step reads that file. */
#include "recover/compare/diff_internal.h"

enum {
    SPILL_FILE_ROWS = 200000, /* while there are files to spare */
    SPILL_FILES_MAX = 256,
    ID_SUMS_FIRST = 1024,
    SPLIT_PARTS = 4,         /* of a range, after a timeout; a power of two */
    RANGES_BEFORE_JOIN = 64, /* after so many without a timeout, larger ones are tried again */
};

/* A row that a server has sent. The source's amount is added, and the copy's subtracted. */
struct spill_row {
    uint64_t id;
    int64_t amount; /* the row's hash; without a key 1 */
    int64_t number; /* its key's index in the file of keys */
};

struct bucket {
    uint64_t sum; /* the source's hashes, less the copy's */
    int64_t rows; /* of both */
};

struct scan {
    struct diff *diff;
    struct diff_table *table;
    struct side_scan sides[TABLE_SIDES];
    enum table_side ranged_until; /* the sides before it are read by block ranges */
    FILE *saved;                  /* the source's rows, if it isn't among them */
    struct candidate_list saved_keys;
    bool has_key;
    int splits; /* so often the ranges are split now */

    enum table_side first, until; /* the sides that are read */
    bool is_open[TABLE_SIDES];    /* the cursor was asked for rows */
    struct err source_err;        /* ERR_NONE, unless the source's cursor has failed */

    struct bucket *sums;               /* during the first step */
    uint8_t buckets[SCAN_BUCKETS / 8]; /* a bit for each that is read row by row */
    int64_t rows[TABLE_SIDES];         /* in all buckets */
    int64_t rows_expected;             /* in those with a bit, on both sides */
    uint64_t xmin_hashes[TABLE_SIDES];

    FILE *keys; /* NULL = the rows only count for `xmin_hashes` */
    struct candidate_list all_keys;
    FILE *spill_files[SPILL_FILES_MAX];
    int64_t spill_sizes[SPILL_FILES_MAX];
    size_t spill_count;
};

static void bit_set(uint8_t *bits, int64_t index)
{
    bits[index / 8] |= (uint8_t)(1U << index % 8);
}

static bool bit_is_set(const uint8_t *bits, int64_t index)
{
    return (bits[index / 8] & 1U << index % 8) != 0;
}

static void scan_deinit(struct scan *scan)
{
    diff_file_close(scan->saved);
    diff_file_close(scan->keys);
    for (size_t i = 0; i < scan->spill_count; i++) {
        diff_file_close(scan->spill_files[i]);
    }
}

static bool scan_init(struct scan *scan, struct diff *diff, struct diff_table *table,
                      struct err *err)
{
    int64_t block_ranges = 1;

    *scan = (struct scan){.diff = diff, .table = table, .has_key = table->comparison.key_count > 0};
    scan->ranged_until = diff->kind->read_rows == NULL ? TABLE_SIDES : IN_SOURCE;
    for (enum table_side side = 0; side < scan->ranged_until; side++) {
        scan->sides[side] = diff_scan_of(diff, table, side);
        if (!side_scan_measure(&scan->sides[side], err)) {
            return diff_wrap_error(side, err);
        }
        block_ranges = scan->sides[side].block_ranges > block_ranges
                           ? scan->sides[side].block_ranges
                           : block_ranges;
    }
    scan->sides[IN_COPY].block_ranges = scan->sides[IN_SOURCE].block_ranges = block_ranges;
    return true;
}

/* Reads each range with `read_range`, which must have counted no row if it fails. */
static bool scan_block_ranges(struct scan *scan, const char *step,
                              bool (*read_range)(struct scan *, int64_t, struct err *),
                              struct err *err)
{
    const struct diff_options *options = &scan->diff->options;
    int64_t count = scan->sides[IN_COPY].block_ranges;

    for (int64_t block_range = 0, successes = 0; block_range < count;) {
        struct err trouble;

        options->progress(options->arg, scan->table, step, block_range, count);
        if (read_range(scan, block_range, &trouble)) {
            block_range++;
            successes++;
        } else {
            enum table_side side = diff_side_at_limit(scan->diff, &trouble);

            if (side == TABLE_SIDES || count >= scan->sides[side].blocks) {
                *err = trouble;
                return false;
            }
            diff_disconnect(scan->diff);
            if (!diff_reach(scan->diff, err)) {
                return false;
            }
            block_range *= SPLIT_PARTS;
            count *= SPLIT_PARTS;
            scan->splits++;
            successes = 0;
        }
        if (scan->splits > 0 && successes >= RANGES_BEFORE_JOIN && block_range % SPLIT_PARTS == 0) {
            block_range /= SPLIT_PARTS;
            count /= SPLIT_PARTS;
            scan->splits--;
            successes = 0;
        }
        scan->sides[IN_COPY].block_ranges = scan->sides[IN_SOURCE].block_ranges = count;
    }
    return true;
}

/* ---- 1. the sums ---- */

static bool scan_sum_block_range(struct scan *scan, int64_t block_range, struct err *err)
{
    for (enum table_side side = 0; side < scan->ranged_until; side++) {
        if (!side_scan_ask_sums(&scan->sides[side], block_range, err)) {
            return diff_wrap_error(side, err);
        }
    }
    /* The source comes first: it can't commit before it has sent its answer. */
    if (scan->ranged_until > IN_SOURCE &&
        !postgres_take_answer(scan->sides[IN_SOURCE].postgres, err)) {
        return diff_wrap_error(IN_SOURCE, err);
    }
    if (!postgres_take_answer(scan->sides[IN_COPY].postgres, err)) {
        return diff_wrap_error(IN_COPY, err);
    }
    for (enum table_side side = 0; side < scan->ranged_until; side++) {
        const struct postgres *postgres = scan->sides[side].postgres;

        for (int row = 0; row < postgres_row_count(postgres); row++) {
            struct bucket *bucket =
                &scan->sums[postgres_number(postgres, row, SUMS_BUCKET) & (SCAN_BUCKETS - 1)];
            uint64_t sum = side_scan_number(postgres_text(postgres, row, SUMS_HASH), NULL);
            int64_t count = postgres_number(postgres, row, SUMS_COUNT);

            bucket->sum += side == IN_SOURCE ? sum : 0 - sum;
            bucket->rows += count;
            scan->rows[side] += count;
        }
    }
    return true;
}

static void scan_save_row(void *arg, const struct scanned_row *row)
{
    struct scan *scan = arg;
    struct bucket *bucket = &scan->sums[row->id & (SCAN_BUCKETS - 1)];
    const uint64_t hashes[] = {row->id, row->hash};

    bucket->sum += scan->has_key ? row->hash : row->id;
    bucket->rows++;
    scan->rows[IN_SOURCE]++;
    fwrite(hashes, sizeof(hashes), 1, scan->saved);
    diff_file_add(scan->saved, &scan->saved_keys, &(struct candidate){.key = row->key});
}

static bool scan_read_source(struct scan *scan, row_taker *take, struct err *err)
{
    return scan->diff->kind->read_rows(scan->diff, scan->table, take, scan, err) ||
           (err->kind != ERR_NONE && diff_wrap_error(IN_SOURCE, err));
}

static bool scan_sums(struct scan *scan, struct err *err)
{
    bool is_equal = true;
    bool ok;

    scan->sums = mem_array(SCAN_BUCKETS, sizeof(*scan->sums));
    ok = scan_block_ranges(scan, "scan", scan_sum_block_range, err);
    if (ok && scan->ranged_until == IN_SOURCE) {
        scan->table->rows = scan->rows[IN_COPY];
        ok = diff_file_open(&scan->saved, err) && scan_read_source(scan, scan_save_row, err);
    }
    for (size_t i = 0; i < SCAN_BUCKETS; i++) {
        is_equal &= scan->sums[i].sum == 0;
    }
    for (int64_t i = 0; !is_equal && i < SCAN_BUCKETS; i++) {
        if (scan->sums[i].sum != 0 || !scan->has_key) {
            bit_set(scan->buckets, i);
            scan->rows_expected += scan->sums[i].rows;
        }
    }
    free(scan->sums);
    return ok;
}

/* ---- 2. the rows ---- */

static void scan_take_row(struct scan *scan, enum table_side side, const struct scanned_row *row)
{
    uint64_t hash = scan->has_key ? row->hash : 1;
    const struct spill_row spill_row = {.id = row->id,
                                        .amount = (int64_t)(side == IN_SOURCE ? hash : 0 - hash),
                                        .number = scan->all_keys.count};
    struct candidate candidate = {.key = row->key};

    candidate.xmins[side] = row->xmin;
    scan->xmin_hashes[side] += (row->id | 1) * row->xmin;
    if (scan->keys != NULL) {
        size_t spill_file = (row->id >> 40) % scan->spill_count; /* id_sums uses the lower bits */

        diff_file_add(scan->keys, &scan->all_keys, &candidate);
        fwrite(&spill_row, sizeof(spill_row), 1, scan->spill_files[spill_file]);
        scan->spill_sizes[spill_file]++;
    }
}

static void scan_take_source_row(void *arg, const struct scanned_row *row)
{
    scan_take_row(arg, IN_SOURCE, row);
}

static bool scan_take_saved_rows(struct scan *scan, struct err *err)
{
    struct buffer room = {0};
    bool ok = diff_file_seek(scan->saved, 0, err);

    for (int64_t i = 0; ok && i < scan->saved_keys.count; i++) {
        uint64_t hashes[2];
        struct candidate saved;

        ok = diff_file_read(scan->saved, hashes, sizeof(hashes), err) &&
             diff_file_take(scan->saved, &room, &saved, err);
        if (ok && bit_is_set(scan->buckets, (int64_t)(hashes[0] & (SCAN_BUCKETS - 1)))) {
            const struct scanned_row row = {.id = hashes[0], .hash = hashes[1], .key = saved.key};

            scan_take_row(scan, IN_SOURCE, &row);
        }
    }
    buffer_deinit(&room);
    return ok;
}

/* Takes the rows that the cursor was asked for. Then asks for more, or commits. */
static bool scan_fetch(struct scan *scan, enum table_side side, struct err *err)
{
    struct postgres *postgres = scan->sides[side].postgres;

    scan->is_open[side] = false;
    if (!postgres_take_answer(postgres, err)) {
        return diff_wrap_error(side, err);
    }
    for (int row = 0; row < postgres_row_count(postgres); row++) {
        const struct scanned_row scanned = side_scan_row(postgres, row);

        scan_take_row(scan, side, &scanned);
    }
    if (postgres_row_count(postgres) < SCAN_ROWS_MAX) {
        return postgres_run(postgres, mem_text("COMMIT"), err) || diff_wrap_error(side, err);
    }
    scan->is_open[side] = side_scan_ask_rows(&scan->sides[side], err);
    return scan->is_open[side] || diff_wrap_error(side, err);
}

/* The `meanwhile` of each wait for the copy. */
static int scan_fetch_source(void *arg)
{
    struct scan *scan = arg;

    return scan->is_open[IN_SOURCE] && scan_fetch(scan, IN_SOURCE, &scan->source_err)
               ? 0
               : WAIT_STEP_MS;
}

static bool scan_read_cursors(struct scan *scan, int64_t block_range, struct err *err)
{
    for (enum table_side side = scan->first; side < scan->until; side++) {
        if (!side_scan_open_rows(&scan->sides[side], block_range, scan->buckets, err)) {
            return diff_wrap_error(side, err);
        }
        scan->is_open[side] = true;
    }
    while (scan->is_open[IN_COPY] || scan->is_open[IN_SOURCE]) {
        if (!scan_fetch(scan, scan->is_open[IN_COPY] ? IN_COPY : IN_SOURCE, err)) {
            return false;
        }
        if (scan->source_err.kind != ERR_NONE) {
            *err = scan->source_err;
            return false;
        }
    }
    return true;
}

/* After an error, the next rows overwrite those of this range in the files. */
static bool scan_read_block_range(struct scan *scan, int64_t block_range, struct err *err)
{
    const struct scan before = *scan;
    int64_t keys_size = scan->keys == NULL ? 0 : ftello(scan->keys);
    struct postgres *copy = scan->sides[IN_COPY].postgres;
    bool ok;

    postgres_wait_with(copy, (struct patience){.timeout_ms = DIFF_ANSWER_MS,
                                               .meanwhile = scan_fetch_source,
                                               .meanwhile_arg = scan});
    ok = scan_read_cursors(scan, block_range, err);
    postgres_wait_with(copy, (struct patience){.timeout_ms = DIFF_ANSWER_MS});
    if (ok) {
        return true;
    }
    *scan = before;
    ok = scan->keys != NULL && diff_file_seek(scan->keys, keys_size, err);
    for (size_t i = 0; ok && i < scan->spill_count; i++) {
        ok = diff_file_seek(scan->spill_files[i],
                            scan->spill_sizes[i] * (int64_t)sizeof(struct spill_row), err);
    }
    return false;
}

static bool scan_read_sides(struct scan *scan, enum table_side first, enum table_side until,
                            struct err *err)
{
    scan->first = first;
    scan->until = until;
    return scan_block_ranges(scan, "scan for the rows that differ", scan_read_block_range, err);
}

/* Without a key, this is a look (V2, the copy first; V5, the standby). */
static bool scan_read(struct scan *scan, struct err *err)
{
    const struct diff_options *options = &scan->diff->options;

    if (scan->ranged_until == IN_SOURCE) {
        return scan_read_sides(scan, IN_COPY, IN_SOURCE, err) &&
               (scan->has_key ? scan_take_saved_rows(scan, err)
                              : scan_read_source(scan, scan_take_source_row, err));
    }
    if (scan->has_key) {
        return scan_read_sides(scan, IN_COPY, TABLE_SIDES, err);
    }
    return scan_read_sides(scan, IN_COPY, IN_SOURCE, err) &&
           options->await_replay(options->arg, err) &&
           scan_read_sides(scan, IN_SOURCE, TABLE_SIDES, err);
}

static bool scan_open_files(struct scan *scan, struct err *err)
{
    int64_t wanted = scan->rows_expected / SPILL_FILE_ROWS + 1;

    for (; scan->spill_count < SPILL_FILES_MAX && (int64_t)scan->spill_count < wanted;
         scan->spill_count++) {
        if (!diff_file_open(&scan->spill_files[scan->spill_count], err)) {
            return false;
        }
    }
    return diff_file_open(&scan->keys, err);
}

/* ---- 3. the candidates ---- */

/* The sum of the amounts for each id, in a hash table that is at most half full. */
struct id_sums {
    struct id_sum {
        uint64_t id; /* 0 = unused */
        uint64_t sum;
    } *items;
    size_t room, count;
};

static struct id_sum *id_sums_probe(const struct id_sums *sums, uint64_t id)
{
    size_t at = (id / SCAN_BUCKETS) & (sums->room - 1); /* few buckets may have all the rows */

    while (sums->items[at].id != 0 && sums->items[at].id != id) {
        at = (at + 1) & (sums->room - 1);
    }
    return &sums->items[at];
}

/* Adds the id if it is new. */
static struct id_sum *id_sums_find(struct id_sums *sums, uint64_t id)
{
    struct id_sum *entry;

    if (2 * sums->count >= sums->room) {
        struct id_sums old = *sums;

        sums->room = old.room == 0 ? ID_SUMS_FIRST : 2 * old.room;
        sums->items = mem_array(sums->room, sizeof(*sums->items));
        for (size_t i = 0; i < old.room; i++) {
            if (old.items[i].id != 0) {
                *id_sums_probe(sums, old.items[i].id) = old.items[i];
            }
        }
        free(old.items);
    }
    id = id == 0 ? 1 : id;
    entry = id_sums_probe(sums, id);
    sums->count += entry->id == 0 ? 1 : 0;
    entry->id = id;
    return entry;
}

/* True: the row is a candidate. Report each key once. Without a key, so many of the equal rows are
 * candidates as one side has more than the other. */
static bool sum_differs(struct id_sum *entry, const struct spill_row *row, bool has_key)
{
    if (entry->sum == 0 || (!has_key && ((int64_t)entry->sum > 0) != (row->amount > 0))) {
        return false;
    }
    entry->sum -= has_key ? entry->sum : (uint64_t)row->amount;
    return true;
}

/* Sets the bit of each candidate's number. */
static bool scan_judge_spill_file(const struct scan *scan, size_t spill_file, uint8_t *candidates,
                                  struct err *err)
{
    FILE *file = scan->spill_files[spill_file];
    struct id_sums sums = {0};
    struct spill_row row;
    bool ok = diff_file_seek(file, 0, err);

    for (int64_t i = 0; ok && i < scan->spill_sizes[spill_file]; i++) {
        ok = diff_file_read(file, &row, sizeof(row), err);
        if (ok) {
            id_sums_find(&sums, row.id)->sum += (uint64_t)row.amount;
        }
    }
    ok = ok && diff_file_seek(file, 0, err);
    for (int64_t i = 0; ok && i < scan->spill_sizes[spill_file]; i++) {
        ok = diff_file_read(file, &row, sizeof(row), err);
        if (ok && sum_differs(id_sums_find(&sums, row.id), &row, scan->has_key)) {
            bit_set(candidates, row.number);
        }
    }
    free(sums.items);
    return ok;
}

static bool scan_judge(const struct scan *scan, FILE *file, struct candidate_list *list,
                       struct err *err)
{
    uint8_t *candidates = mem_zero((size_t)scan->all_keys.count / 8 + 1);
    struct buffer room = {0};
    bool ok = diff_file_seek(scan->keys, 0, err);

    for (size_t spill_file = 0; ok && spill_file < scan->spill_count; spill_file++) {
        ok = scan_judge_spill_file(scan, spill_file, candidates, err);
    }
    for (int64_t number = 0; ok && number < scan->all_keys.count; number++) {
        struct candidate candidate;

        ok = diff_file_take(scan->keys, &room, &candidate, err);
        if (ok && bit_is_set(candidates, number)) {
            diff_file_add(file, list, &candidate);
        }
    }
    buffer_deinit(&room);
    free(candidates);
    return ok;
}

bool diff_scan(struct diff *diff, struct diff_table *table, FILE *file, struct candidate_list *list,
               struct err *err)
{
    struct scan scan;
    bool ok = scan_init(&scan, diff, table, err) && scan_sums(&scan, err);

    if (ok && scan.rows_expected > 0) {
        ok = scan_open_files(&scan, err) && scan_read(&scan, err) &&
             scan_judge(&scan, file, list, err);
    }
    table->rows = scan.rows[IN_SOURCE];
    if (ok && scan.ranged_until > IN_SOURCE) {
        int64_t rows = scan.rows[IN_COPY] > table->rows ? scan.rows[IN_COPY] : table->rows;

        table->range_rows = rows / scan.sides[IN_COPY].block_ranges + 1;
    }
    memcpy(table->xmin_hashes, scan.xmin_hashes, sizeof(table->xmin_hashes));
    scan_deinit(&scan);
    return ok;
}

bool diff_scan_again(struct diff *diff, struct diff_table *table, bool *is_same_out,
                     struct err *err)
{
    struct scan scan;

    if (!scan_init(&scan, diff, table, err)) {
        return false;
    }
    memset(scan.buckets, 0xff, sizeof(scan.buckets));
    if (!scan_read(&scan, err)) {
        return false;
    }
    *is_same_out = memcmp(table->xmin_hashes, scan.xmin_hashes, sizeof(scan.xmin_hashes)) == 0;
    return true;
}
