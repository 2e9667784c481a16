/* Reads one side of a comparison (comparison.h): the table in the source, or its copy. The
 * server hashes the rows, so only hashes and keys travel.
 *
 *     side_scan_measure → for each block range: side_scan_ask_sums      sums of rows' hashes
 *                       → for each block range: side_scan_open_rows …   the rows of some buckets
 *     side_scan_begin → side_scan_lookup → COMMIT                       some rows, by their keys
 *
 * Each range of the table's blocks has a transaction of its own. That needs no index, and no order
 * that both servers agree on. A row that moves meanwhile may be read twice, or not at all; so a
 * scan only names candidates. A row's *bucket* follows from the hash of its key.
 *
 * A *key* is the text of an array, with the forms of the key's columns. In a table without a key it
 * is the row's *tid*, {tableoid,ctid}, which means nothing on the other side.
 *
 * Nothing outlives a transaction, so a pooler may stand between. Main thread. */
#ifndef SIDE_SCAN_H
#define SIDE_SCAN_H

#include "postgres/postgres.h"
#include "recover/compare/comparison.h"

enum { SCAN_BUCKETS = 1 << 14 };

/* All is borrowed. */
struct side_scan {
    struct postgres *postgres;
    const struct comparison *comparison;
    enum table_side side;
    bool uses_md5; /* the two servers don't agree on the cheaper hash */

    /* By side_scan_measure. */
    int64_t blocks; /* of the table, or of its largest partition; 0 = the first range has all */
    int64_t block_ranges; /* so many it needs at least. The caller may raise this */
};

/* Begins a transaction in which forms don't depend on the server's settings. */
MUST_CHECK bool side_scan_begin(struct postgres *postgres, bool writes, struct err *err);

MUST_CHECK bool side_scan_measure(struct side_scan *scan, struct err *err);

/* As postgres_ask. The answer has a row for each bucket that has rows in this block range. */
enum { SUMS_BUCKET, SUMS_COUNT, SUMS_HASH };
MUST_CHECK bool side_scan_ask_sums(const struct side_scan *scan, int64_t block_range,
                                   struct err *err);

/* Begins a transaction, which the caller ends, with a cursor over the block range's rows. `buckets`
 * has a bit for each one that is wanted. Both calls ask for rows, as postgres_ask; an answer with
 * fewer than SCAN_ROWS_MAX rows is the last. */
enum { SCAN_ROWS_MAX = 5000 };
MUST_CHECK bool side_scan_open_rows(const struct side_scan *scan, int64_t block_range,
                                    const uint8_t buckets[SCAN_BUCKETS / 8], struct err *err);
MUST_CHECK bool side_scan_ask_rows(const struct side_scan *scan, struct err *err);

struct scanned_row {
    uint64_t id;   /* the hash of the key, or else of the whole row */
    uint64_t hash; /* of the whole row, if it has a key */
    uint32_t xmin;
    const char *key;
};

/* A row of such an answer. */
struct scanned_row side_scan_row(const struct postgres *postgres, int row);

/* A hash or a sum of hashes in an answer, modulo 2^64. `end_out` may be NULL. */
uint64_t side_scan_number(const char *text, const char **end_out);

/* Inside a transaction: one statement reads the rows of these keys. A key may be NULL. The answer
 * has a row for each that is there, also if it is soft-deleted. LOOKUP_INDEX is its key's index,
 * and LOOKUP_HASHES has a hash for each compared column, with blanks between.
 *
 * With `values_bytes` above 0, LOOKUP_VALUES is an array of the columns' values. It is "" for the
 * rows that don't fit into so many bytes. The first key's row may have SCAN_ROW_MIB_MAX. */
enum { SCAN_ROW_MIB_MAX = 16 }; /* a repair needs several times as much memory */
enum { LOOKUP_INDEX, LOOKUP_XMIN, LOOKUP_IS_DELETED, LOOKUP_HASHES, LOOKUP_TID, LOOKUP_VALUES };
MUST_CHECK bool side_scan_lookup(const struct side_scan *scan, const char *const *keys,
                                 size_t count, size_t values_bytes, struct err *err);

/* ---- SQL for rows that are in no table of PostgreSQL ---- */

/* What side_scan_row reads. `xmin` and `tid` are SQL. The caller frees it. */
char *side_scan_row_outputs(const struct side_scan *scan, const char *xmin, const char *tid);

void side_scan_add_key(const struct side_scan *scan, struct buffer *sql);
void side_scan_add_hashes(const struct side_scan *scan, struct buffer *sql); /* LOOKUP_HASHES */
void side_scan_add_values(const struct side_scan *scan, struct buffer *sql); /* LOOKUP_VALUES */

/* ---- for repair.c ---- */

/* The table, for FROM or UPDATE: a piece of postgres_keep. */
const char *side_scan_table(const struct side_scan *scan);

/* SQL for the hash of the compared column at that index. The caller frees it. */
char *side_scan_column_hash(const struct side_scan *scan, size_t column);

/* SQL: `t` is the row with the tid in `k.key`. */
#define SCAN_AT_TID "t.ctid = k.key[2]::tid AND t.tableoid = k.key[1]::oid"

#endif
