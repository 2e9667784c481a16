/* Reads one side of a comparison (compare/comparison.h): the table in the source, or its copy. The
 * server hashes the rows, so only hashes and keys travel.
 *
 *     postgres_scan_measure → for each piece: postgres_scan_ask_sums     sums of rows' hashes
 *                           → for each piece: postgres_scan_open_rows …  the rows of some buckets
 *     postgres_scan_begin → postgres_scan_look → COMMIT                  some rows, by their keys
 *
 * A *piece* is a range of the table's blocks, and has a transaction of its own. That needs no
 * index, and no order that both servers agree on. A row that moves meanwhile may be read twice, or
 * not at all; so a scan only names suspects. A row's *bucket* follows from the hash of its key.
 *
 * A *key* is the text of an array, with the forms of the key's columns. In a table without a key it
 * is the row's *place*, {tableoid,ctid}, which means nothing on the other side.
 *
 * Nothing outlives a transaction, so a pooler may stand between. Main thread. */
#ifndef POSTGRES_SCAN_H
#define POSTGRES_SCAN_H

#include "postgres/postgres.h"
#include "compare/comparison.h"

enum { SCAN_BUCKETS = 1 << 14 };

/* All is borrowed. */
struct postgres_scan {
    struct postgres *postgres;
    const struct comparison *comparison;
    enum table_side side;
    bool uses_md5; /* the two servers don't agree on the cheaper hash */

    /* By postgres_scan_measure. */
    int64_t blocks; /* of the table, or of its largest partition; 0 = it is read in one piece */
    int64_t pieces; /* so many it needs at least. The caller may raise this */
};

/* Begins a transaction in which forms don't depend on the server's settings. */
MUST_CHECK bool postgres_scan_begin(struct postgres *postgres, bool writes, struct err *err);

MUST_CHECK bool postgres_scan_measure(struct postgres_scan *scan, struct err *err);

/* As postgres_ask. The answer has a row for each bucket that has rows in this piece. */
enum { SUMS_BUCKET, SUMS_COUNT, SUMS_HASH };
MUST_CHECK bool postgres_scan_ask_sums(const struct postgres_scan *scan, int64_t piece,
                                       struct err *err);

/* Begins a transaction, which the caller ends, with a cursor over the piece's rows. `buckets` has a
 * bit for each one that is wanted. postgres_scan_ask_rows is as postgres_ask; an answer with fewer
 * than SCAN_ROWS_MAX rows is the last. SCANNED_ID is the hash of the key, or of the whole row. */
enum { SCAN_ROWS_MAX = 5000 };
enum { SCANNED_ID, SCANNED_HASH, SCANNED_XMIN, SCANNED_KEY };
MUST_CHECK bool postgres_scan_open_rows(const struct postgres_scan *scan, int64_t piece,
                                        const uint8_t buckets[SCAN_BUCKETS / 8], struct err *err);
MUST_CHECK bool postgres_scan_ask_rows(const struct postgres_scan *scan, struct err *err);

/* A hash or a sum of hashes in an answer, modulo 2^64. `end_out` may be NULL. */
uint64_t postgres_scan_number(const char *text, const char **end_out);

/* Inside a transaction: one statement reads the rows of these keys. A key may be NULL. The answer
 * has a row for each that is there, also if it is soft-deleted. LOOK_INDEX is its key's index, and
 * LOOK_HASHES has a hash for each compared column, with blanks between.
 *
 * With `values_bytes` above 0, LOOK_VALUES is an array of the columns' values. It is "" for the
 * rows that come after so many bytes. */
enum { LOOK_INDEX, LOOK_XMIN, LOOK_IS_DELETED, LOOK_HASHES, LOOK_PLACE, LOOK_VALUES };
MUST_CHECK bool postgres_scan_look(const struct postgres_scan *scan, const char *const *keys,
                                   size_t count, size_t values_bytes, struct err *err);

/* ---- for postgres_repair.c; the caller frees the texts ---- */

/* The table, for FROM or UPDATE. */
char *postgres_scan_table(const struct postgres_scan *scan);

/* SQL for the hash of the compared column at that index. */
char *postgres_scan_column_hash(const struct postgres_scan *scan, size_t column);

/* SQL: `t` is the row at the place in `k.key`. */
#define SCAN_AT_PLACE "t.ctid = k.key[2]::tid AND t.tableoid = k.key[1]::oid"

#endif
