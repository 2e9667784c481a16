/* What the files behind database_diff.h share:
 *
 *     database_diff.c          the servers, and the list of tables
 *     database_diff_scan.c     the scan, which names the suspects
 *     database_diff_look.c     the two looks at them
 *     database_diff_repair.c   writes those that differ
 *     database_diff_file.c     temporary files
 *
 * Main thread. */
#ifndef DATABASE_DIFF_INTERNAL_H
#define DATABASE_DIFF_INTERNAL_H

#include "compare/diff.h"
#include "compare/side_scan.h"

/* A row that may differ. */
struct suspect {
    const char *key;             /* as in postgres_scan.h */
    uint32_t xmins[TABLE_SIDES]; /* 0 = that side has no such row */
};

/* ---- database_diff_file.c ---- */

/* Opens a file that has no name, and that only this process can read. */
MUST_CHECK bool diff_file_open(FILE **file_out, struct err *err);
void diff_file_close(FILE *file); /* accepts NULL */

/* Ends writing, and reports what has gone wrong with it. Reading goes on at `from`. */
MUST_CHECK bool diff_file_seek(FILE *file, int64_t from, struct err *err);
MUST_CHECK bool diff_file_read(FILE *file, void *to, size_t size, struct err *err);

/* Appends the suspect to the slice, which must be the file's last. */
void diff_file_add(FILE *file, struct diff_slice *slice, const struct suspect *suspect);

/* So many bytes the suspect takes in a file. */
int64_t diff_file_size(const struct suspect *suspect);

/* Reads the next suspect. Its key is valid until the next call with this `room`. */
MUST_CHECK bool diff_file_take(FILE *file, struct buffer *room, struct suspect *suspect_out,
                               struct err *err);

/* ---- database_diff.c ---- */

/* Connects to both servers, unless that is done. */
MUST_CHECK bool diff_reach(struct database_diff *diff, struct err *err);

struct postgres_scan diff_scan_of(const struct database_diff *diff, const struct diff_table *table,
                                  enum table_side side);

/* Reads both definitions, and decides how the table is compared, if at all. */
MUST_CHECK bool diff_describe(struct database_diff *diff, struct diff_table *table,
                              struct err *err);

/* ERR_TEMPORARY: on that side, the table isn't as it was listed. */
MUST_CHECK bool diff_check_unchanged(struct database_diff *diff, const struct diff_table *table,
                                     enum table_side side, struct err *err);

/* Puts the side's name before the error. Returns false. */
bool diff_blame(enum table_side side, struct err *err);

/* Ends both connections, and so all transactions and locks. */
void diff_disconnect(struct database_diff *diff);

/* The table is given up for the reason in its `err`. Fails if the run can't go on either. */
MUST_CHECK bool diff_give_up(struct database_diff *diff, struct diff_table *table, struct err *err);

/* ---- database_diff_scan.c ---- */

/* Sets `rows`, and adds to the slice each row that differed. In a table without a key these have
 * their xmin, and `versions` is set. */
MUST_CHECK bool diff_scan(struct database_diff *diff, struct diff_table *table, FILE *file,
                          struct diff_slice *slice, struct err *err);

/* Of a table without a key: *is_same_out: no row has changed on either side since diff_scan. */
MUST_CHECK bool diff_scan_again(struct database_diff *diff, const struct diff_table *table,
                                bool *is_same_out, struct err *err);

/* ---- database_diff_look.c ---- */

/* What a look has found on one side. Zero = no row. */
struct sight {
    uint32_t xmin;
    bool is_there; /* and not soft-deleted */
    const char *hashes, *place, *values;
};

enum { LOOK_ROWS_MAX = 5000 };

/* Suspects that are looked at together. */
struct look {
    struct suspect suspects[LOOK_ROWS_MAX];
    struct sight sights[LOOK_ROWS_MAX][TABLE_SIDES];
    size_t count;
    struct arena texts;
};

/* Replaces the suspects with the next `count` of the file, or with fewer if the table is wide. */
MUST_CHECK bool look_load(struct look *look, const struct diff_table *table, FILE *file,
                          int64_t count, struct err *err);

/* Inside a transaction: fills that side's sights. `values_bytes`: as for postgres_scan_look. */
MUST_CHECK bool look_at(struct look *look, const struct postgres_scan *scan, size_t values_bytes,
                        struct err *err);

void look_free(struct look *look);

/* V1, the unchanged row. */
bool look_is_unchanged(const struct look *look, size_t index);

/* DIFF_KINDS = the two rows are equal. */
enum diff_kind look_kind(const struct look *look, size_t index);

/* Both rows are there, if only soft-deleted. Sets a letter for each of `count` columns: 't' if it
 * differs, else 'f'. */
void look_columns(const struct look *look, size_t index, char *differs, size_t count);

#endif
