/* The scan names the rows that may differ. Both servers work at the same time, piece by piece:
 *
 *  1. Each sums its rows' hashes for each bucket. If all sums agree, the tables are equal.
 *  2. Each sends hash and key of the rows in the other buckets. The keys go into one file, in the
 *     order of the tables' blocks. The hashes are spread over several files by the key's hash.
 *  3. Each of these is small enough to be added up in memory. A key whose hashes don't cancel out
 *     is a suspect. So suspects keep the order of the blocks, which makes the looks cheap.
 *
 * Without a key, the whole row is its own key, and its copies are counted. Such a row has no
 * identity that a look could follow. So the second step reads all rows, as the first look, and the
 * second look is the same scan again: the table is judged only if no row has changed. */
#include "compare/diff_internal.h"

enum {
    SHARE_ROWS = 200000, /* of each file of hashes, while there are files to spare */
    SHARES_MAX = 256,
    TALLIES_FIRST = 1024,
};

/* A row that a server has sent. The source's amount is added, and the copy's subtracted. */
struct share_row {
    uint64_t id;
    int64_t amount; /* the row's hash; without a key 1 */
    int64_t number; /* its key's place in the file of keys */
};

struct scan {
    struct database_diff *diff;
    const struct diff_table *table;
    struct postgres_scan sides[TABLE_SIDES];
    bool has_key;

    uint8_t buckets[SCAN_BUCKETS / 8]; /* a bit for each that is read row by row */
    int64_t rows;                      /* of the source */
    int64_t rows_expected;             /* in these buckets, on both sides */
    uint64_t versions[TABLE_SIDES];

    FILE *keys; /* NULL = the rows only count for `versions` */
    struct diff_slice all_keys;
    FILE *shares[SHARES_MAX];
    int64_t share_sizes[SHARES_MAX];
    size_t share_count;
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
    for (size_t i = 0; i < scan->share_count; i++) {
        diff_file_close(scan->shares[i]);
    }
}

static bool scan_init(struct scan *scan, struct database_diff *diff, const struct diff_table *table,
                      struct err *err)
{
    int64_t pieces = 1;

    *scan = (struct scan){.diff = diff, .table = table, .has_key = table->comparison.key_count > 0};
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        scan->sides[side] = diff_scan_of(diff, table, side);
        if (!postgres_scan_measure(&scan->sides[side], err)) {
            return diff_blame(side, err);
        }
        pieces = scan->sides[side].pieces > pieces ? scan->sides[side].pieces : pieces;
    }
    scan->sides[IN_COPY].pieces = scan->sides[IN_SOURCE].pieces = pieces;
    return true;
}

static void scan_tell(const struct scan *scan, const char *step, int64_t piece)
{
    const struct diff_options *options = &scan->diff->options;

    options->progress(options->arg, scan->table, step, piece, scan->sides[IN_COPY].pieces);
}

/* ---- 1. the sums ---- */

struct bucket {
    uint64_t sum; /* the source's hashes, less the copy's */
    int64_t rows; /* of both */
};

static bool scan_sum_piece(struct scan *scan, int64_t piece, struct bucket *buckets,
                           struct err *err)
{
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        if (!postgres_scan_ask_sums(&scan->sides[side], piece, err)) {
            return diff_blame(side, err);
        }
    }
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        struct postgres *postgres = scan->sides[side].postgres;

        if (!postgres_take_answer(postgres, err)) {
            return diff_blame(side, err);
        }
        for (int row = 0; row < postgres_row_count(postgres); row++) {
            struct bucket *bucket =
                &buckets[postgres_number(postgres, row, SUMS_BUCKET) & (SCAN_BUCKETS - 1)];
            uint64_t sum = postgres_scan_number(postgres_text(postgres, row, SUMS_HASH), NULL);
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

    for (int64_t piece = 0; ok && piece < scan->sides[IN_COPY].pieces; piece++) {
        scan_tell(scan, "scan", piece);
        ok = scan_sum_piece(scan, piece, buckets, err);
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
        uint64_t id = postgres_scan_number(postgres_text(postgres, row, SCANNED_ID), NULL);
        uint64_t hash = scan->has_key
                            ? postgres_scan_number(postgres_text(postgres, row, SCANNED_HASH), NULL)
                            : 1;
        const struct share_row share_row = {.id = id,
                                            .amount =
                                                (int64_t)(side == IN_SOURCE ? hash : 0 - hash),
                                            .number = scan->all_keys.count};
        struct suspect suspect = {.key = postgres_text(postgres, row, SCANNED_KEY)};

        suspect.xmins[side] = (uint32_t)postgres_number(postgres, row, SCANNED_XMIN);
        scan->versions[side] += (id | 1) * suspect.xmins[side];
        if (scan->keys != NULL) {
            size_t share = (id >> 40) % scan->share_count; /* the lower bits are for the tallies */

            diff_file_add(scan->keys, &scan->all_keys, &suspect);
            fwrite(&share_row, sizeof(share_row), 1, scan->shares[share]);
            scan->share_sizes[share]++;
        }
    }
}

/* Reads the piece on the sides [first, until). */
static bool scan_read_piece(struct scan *scan, int64_t piece, enum table_side first,
                            enum table_side until, struct err *err)
{
    bool is_open[TABLE_SIDES] = {false};

    for (enum table_side side = first; side < until; side++) {
        if (!postgres_scan_open_rows(&scan->sides[side], piece, scan->buckets, err) ||
            !postgres_scan_ask_rows(&scan->sides[side], err)) {
            return diff_blame(side, err);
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
                return diff_blame(side, err);
            }
            scan_take_rows(scan, side);
            is_open[side] = postgres_row_count(postgres) == SCAN_ROWS_MAX;
            if (is_open[side] ? !postgres_scan_ask_rows(&scan->sides[side], err)
                              : !postgres_run(postgres, mem_text("COMMIT"), err)) {
                return diff_blame(side, err);
            }
        }
    }
    return true;
}

static bool scan_read_sides(struct scan *scan, enum table_side first, enum table_side until,
                            struct err *err)
{
    for (int64_t piece = 0; piece < scan->sides[IN_COPY].pieces; piece++) {
        scan_tell(scan, "scan for the rows that differ", piece);
        if (!scan_read_piece(scan, piece, first, until, err)) {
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
    int64_t wanted = scan->rows_expected / SHARE_ROWS + 1;

    for (; scan->share_count < SHARES_MAX && (int64_t)scan->share_count < wanted;
         scan->share_count++) {
        if (!diff_file_open(&scan->shares[scan->share_count], err)) {
            return false;
        }
    }
    return diff_file_open(&scan->keys, err);
}

/* ---- 3. the suspects ---- */

/* The sum of the amounts for each id, in a hash table that is at most half full. */
struct tallies {
    struct tally {
        uint64_t id; /* 0 = the place is free */
        uint64_t sum;
    } * items;
    size_t room, count;
};

static struct tally *tallies_place(const struct tallies *tallies, uint64_t id)
{
    size_t at = (id / SCAN_BUCKETS) & (tallies->room - 1); /* few buckets may have all the rows */

    while (tallies->items[at].id != 0 && tallies->items[at].id != id) {
        at = (at + 1) & (tallies->room - 1);
    }
    return &tallies->items[at];
}

/* Adds the id if it is new. */
static struct tally *tallies_find(struct tallies *tallies, uint64_t id)
{
    struct tally *tally;

    if (2 * tallies->count >= tallies->room) {
        struct tallies old = *tallies;

        tallies->room = old.room == 0 ? TALLIES_FIRST : 2 * old.room;
        tallies->items = mem_array(tallies->room, sizeof(*tallies->items));
        for (size_t i = 0; i < old.room; i++) {
            if (old.items[i].id != 0) {
                *tallies_place(tallies, old.items[i].id) = old.items[i];
            }
        }
        free(old.items);
    }
    id = id == 0 ? 1 : id;
    tally = tallies_place(tallies, id);
    tallies->count += tally->id == 0 ? 1 : 0;
    tally->id = id;
    return tally;
}

/* True: the row is a suspect. A key is one only once. Without a key, so many of the equal rows are
 * suspects as one side has more than the other. */
static bool tally_accuses(struct tally *tally, const struct share_row *row, bool has_key)
{
    if (tally->sum == 0 || (!has_key && ((int64_t)tally->sum > 0) != (row->amount > 0))) {
        return false;
    }
    tally->sum -= has_key ? tally->sum : (uint64_t)row->amount;
    return true;
}

/* Sets the bit of each suspect's number. */
static bool scan_judge_share(const struct scan *scan, size_t share, uint8_t *suspects,
                             struct err *err)
{
    FILE *file = scan->shares[share];
    struct tallies tallies = {0};
    struct share_row row;
    bool ok = diff_file_seek(file, 0, err);

    for (int64_t i = 0; ok && i < scan->share_sizes[share]; i++) {
        ok = diff_file_read(file, &row, sizeof(row), err);
        if (ok) {
            tallies_find(&tallies, row.id)->sum += (uint64_t)row.amount;
        }
    }
    ok = ok && diff_file_seek(file, 0, err);
    for (int64_t i = 0; ok && i < scan->share_sizes[share]; i++) {
        ok = diff_file_read(file, &row, sizeof(row), err);
        if (ok && tally_accuses(tallies_find(&tallies, row.id), &row, scan->has_key)) {
            bit_set(suspects, row.number);
        }
    }
    free(tallies.items);
    return ok;
}

static bool scan_judge(const struct scan *scan, FILE *file, struct diff_slice *slice,
                       struct err *err)
{
    uint8_t *suspects = mem_zero((size_t)scan->all_keys.count / 8 + 1);
    struct buffer room = {0};
    bool ok = diff_file_seek(scan->keys, 0, err);

    for (size_t share = 0; ok && share < scan->share_count; share++) {
        ok = scan_judge_share(scan, share, suspects, err);
    }
    for (int64_t number = 0; ok && number < scan->all_keys.count; number++) {
        struct suspect suspect;

        ok = diff_file_take(scan->keys, &room, &suspect, err);
        if (ok && bit_is_set(suspects, number)) {
            diff_file_add(file, slice, &suspect);
        }
    }
    buffer_deinit(&room);
    free(suspects);
    return ok;
}

bool diff_scan(struct database_diff *diff, struct diff_table *table, FILE *file,
               struct diff_slice *slice, struct err *err)
{
    struct scan scan;
    bool ok = scan_init(&scan, diff, table, err) && scan_sums(&scan, err);

    if (ok && scan.rows_expected > 0) {
        ok = scan_open_files(&scan, err) && scan_read(&scan, err) &&
             scan_judge(&scan, file, slice, err);
    }
    table->rows = scan.rows;
    memcpy(table->versions, scan.versions, sizeof(table->versions));
    scan_deinit(&scan);
    return ok;
}

bool diff_scan_again(struct database_diff *diff, const struct diff_table *table, bool *is_same_out,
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
    *is_same_out = memcmp(table->versions, scan.versions, sizeof(scan.versions)) == 0;
    return true;
}
