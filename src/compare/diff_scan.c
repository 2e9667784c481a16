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
 * second look is the same scan again: the table is judged only if no row has changed. */
#include "compare/diff_internal.h"

enum {
    SPILL_FILE_ROWS = 200000, /* while there are files to spare */
    SPILL_FILES_MAX = 256,
    ID_SUMS_FIRST = 1024,
};

/* A row that a server has sent. The source's amount is added, and the copy's subtracted. */
struct spill_row {
    uint64_t id;
    int64_t amount; /* the row's hash; without a key 1 */
    int64_t number; /* its key's index in the file of keys */
};

struct scan {
    struct diff *diff;
    const struct diff_table *table;
    struct side_scan sides[TABLE_SIDES];
    bool has_key;

    uint8_t buckets[SCAN_BUCKETS / 8]; /* a bit for each that is read row by row */
    int64_t rows;                      /* of the source */
    int64_t rows_expected;             /* in these buckets, on both sides */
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
    diff_file_close(scan->keys);
    for (size_t i = 0; i < scan->spill_count; i++) {
        diff_file_close(scan->spill_files[i]);
    }
}

static bool scan_init(struct scan *scan, struct diff *diff, const struct diff_table *table,
                      struct err *err)
{
    int64_t block_ranges = 1;

    *scan = (struct scan){.diff = diff, .table = table, .has_key = table->comparison.key_count > 0};
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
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

static void scan_tell(const struct scan *scan, const char *step, int64_t block_range)
{
    const struct diff_options *options = &scan->diff->options;

    options->progress(options->arg, scan->table, step, block_range,
                      scan->sides[IN_COPY].block_ranges);
}

/* ---- 1. the sums ---- */

struct bucket {
    uint64_t sum; /* the source's hashes, less the copy's */
    int64_t rows; /* of both */
};

static bool scan_sum_block_range(struct scan *scan, int64_t block_range, struct bucket *buckets,
                                 struct err *err)
{
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        if (!side_scan_ask_sums(&scan->sides[side], block_range, err)) {
            return diff_wrap_error(side, err);
        }
    }
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        struct postgres *postgres = scan->sides[side].postgres;

        if (!postgres_take_answer(postgres, err)) {
            return diff_wrap_error(side, err);
        }
        for (int row = 0; row < postgres_row_count(postgres); row++) {
            struct bucket *bucket =
                &buckets[postgres_number(postgres, row, SUMS_BUCKET) & (SCAN_BUCKETS - 1)];
            uint64_t sum = side_scan_number(postgres_text(postgres, row, SUMS_HASH), NULL);
            int64_t count = postgres_number(postgres, row, SUMS_COUNT);

            bucket->sum += side == IN_SOURCE ? sum : 0 - sum;
            bucket->rows += count;
            scan->rows += side == IN_SOURCE ? count : 0;
        }
    }
    return true;
}

static bool scan_sums(struct scan *scan, struct err *err)
{
    struct bucket *buckets = mem_array(SCAN_BUCKETS, sizeof(*buckets));
    bool is_equal = true;
    bool ok = true;

    for (int64_t block_range = 0; ok && block_range < scan->sides[IN_COPY].block_ranges;
         block_range++) {
        scan_tell(scan, "scan", block_range);
        ok = scan_sum_block_range(scan, block_range, buckets, err);
    }
    for (size_t i = 0; i < SCAN_BUCKETS; i++) {
        is_equal &= buckets[i].sum == 0;
    }
    for (int64_t i = 0; !is_equal && i < SCAN_BUCKETS; i++) {
        if (buckets[i].sum != 0 || !scan->has_key) {
            bit_set(scan->buckets, i);
            scan->rows_expected += buckets[i].rows;
        }
    }
    free(buckets);
    return ok;
}

/* ---- 2. the rows ---- */

static void scan_take_rows(struct scan *scan, enum table_side side)
{
    const struct postgres *postgres = scan->sides[side].postgres;

    for (int row = 0; row < postgres_row_count(postgres); row++) {
        uint64_t id = side_scan_number(postgres_text(postgres, row, SCANNED_ID), NULL);
        uint64_t hash =
            scan->has_key ? side_scan_number(postgres_text(postgres, row, SCANNED_HASH), NULL) : 1;
        const struct spill_row spill_row = {.id = id,
                                            .amount =
                                                (int64_t)(side == IN_SOURCE ? hash : 0 - hash),
                                            .number = scan->all_keys.count};
        struct candidate candidate = {.key = postgres_text(postgres, row, SCANNED_KEY)};

        candidate.xmins[side] = (uint32_t)postgres_number(postgres, row, SCANNED_XMIN);
        scan->xmin_hashes[side] += (id | 1) * candidate.xmins[side];
        if (scan->keys != NULL) {
            size_t spill_file = (id >> 40) % scan->spill_count; /* id_sums uses the lower bits */

            diff_file_add(scan->keys, &scan->all_keys, &candidate);
            fwrite(&spill_row, sizeof(spill_row), 1, scan->spill_files[spill_file]);
            scan->spill_sizes[spill_file]++;
        }
    }
}

/* Reads the block range on the sides [first, until). */
static bool scan_read_block_range(struct scan *scan, int64_t block_range, enum table_side first,
                                  enum table_side until, struct err *err)
{
    bool is_open[TABLE_SIDES] = {false};

    for (enum table_side side = first; side < until; side++) {
        if (!side_scan_open_rows(&scan->sides[side], block_range, scan->buckets, err) ||
            !side_scan_ask_rows(&scan->sides[side], err)) {
            return diff_wrap_error(side, err);
        }
        is_open[side] = true;
    }
    while (is_open[IN_COPY] || is_open[IN_SOURCE]) {
        for (enum table_side side = first; side < until; side++) {
            struct postgres *postgres = scan->sides[side].postgres;

            if (!is_open[side]) {
                continue;
            }
            if (!postgres_take_answer(postgres, err)) {
                return diff_wrap_error(side, err);
            }
            scan_take_rows(scan, side);
            is_open[side] = postgres_row_count(postgres) == SCAN_ROWS_MAX;
            if (is_open[side] ? !side_scan_ask_rows(&scan->sides[side], err)
                              : !postgres_run(postgres, mem_text("COMMIT"), err)) {
                return diff_wrap_error(side, err);
            }
        }
    }
    return true;
}

static bool scan_read_sides(struct scan *scan, enum table_side first, enum table_side until,
                            struct err *err)
{
    for (int64_t block_range = 0; block_range < scan->sides[IN_COPY].block_ranges; block_range++) {
        scan_tell(scan, "scan for the rows that differ", block_range);
        if (!scan_read_block_range(scan, block_range, first, until, err)) {
            return false;
        }
    }
    return true;
}

/* Without a key, this is a look (V2, the copy first; V5, the standby). */
static bool scan_read(struct scan *scan, struct err *err)
{
    const struct diff_options *options = &scan->diff->options;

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
    } * items;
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
    table->rows = scan.rows;
    memcpy(table->xmin_hashes, scan.xmin_hashes, sizeof(table->xmin_hashes));
    scan_deinit(&scan);
    return ok;
}

bool diff_scan_again(struct diff *diff, const struct diff_table *table, bool *is_same_out,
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
