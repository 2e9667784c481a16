/* What the files behind diff.h share:
 *
 *     diff.c              the servers, and the list of tables
 *     diff_source.h       what differs between PostgreSQL and MySQL as the source
 *     diff_others.c       the source's tables that have no topic
 *     diff_partitions.c   partitions that only one side has
 *     diff_exclusions.c   entries of the settings that exclude no column
 *     diff_scan.c         the scan, which names the candidates
 *     diff_lookup.c       the two looks at them
 *     diff_guard.c        withholds those that aren't safe to write
 *     diff_repair.c       writes those that differ
 *     diff_job.c          keeps the job out of a repair from MySQL
 *     diff_file.c         temporary files
 *
 * Main thread. */
#ifndef DIFF_INTERNAL_H
#define DIFF_INTERNAL_H

#include "recover/compare/diff_source.h"

/* A row that may differ. */
struct candidate {
    const char *key;             /* as in side_scan.h */
    uint32_t xmins[TABLE_SIDES]; /* 0 = that side has no such row */
};

/* ---- diff_file.c ---- */

/* Opens a file that has no name, and that only this process can read. */
MUST_CHECK bool diff_file_open(FILE **file_out, struct err *err);
void diff_file_close(FILE *file); /* accepts NULL */

/* Ends writing, and reports what has gone wrong with it. Reading goes on at `from`. */
MUST_CHECK bool diff_file_seek(FILE *file, int64_t from, struct err *err);
MUST_CHECK bool diff_file_read(FILE *file, void *to, size_t size, struct err *err);

/* Appends the candidate to the list, which must be the file's last. */
void diff_file_add(FILE *file, struct candidate_list *list, const struct candidate *candidate);

/* So many bytes the candidate takes in a file. */
int64_t diff_file_size(const struct candidate *candidate);

/* Reads the next candidate. Its key is valid until the next call with this `room`. */
MUST_CHECK bool diff_file_take(FILE *file, struct buffer *room, struct candidate *candidate_out,
                               struct err *err);

/* ---- diff.c ---- */

/* Before PostgreSQL 14 a table is read by one statement. A dead server is noticed much sooner. */
enum { DIFF_ANSWER_MS = 3600 * 1000 };

/* Appends a table of the source that has no topic yet. It isn't chosen. The others may move. */
struct diff_table *diff_add_table(struct diff *diff, const char *topic, const char *schema,
                                  const char *name);

/* Removes the tables from that index on that aren't chosen. */
void diff_keep_chosen(struct diff *diff, size_t first);

/* Sets `relations` of the tables from that index on. */
MUST_CHECK bool diff_list_relations(struct diff *diff, size_t first, struct err *err);

/* The table's events aren't from the `server` that source.database is. Returns false. */
bool diff_refuse_connector(const struct diff_table *table, const char *server, struct err *err);

/* For the copy's server. It doesn't connect. */
struct postgres *diff_new_session(const struct diff *diff);

/* Connects to both servers, unless that is done. */
MUST_CHECK bool diff_reach(struct diff *diff, struct err *err);

struct side_scan diff_scan_of(const struct diff *diff, const struct diff_table *table,
                              enum table_side side);

/* Reads both definitions, and decides how the table is compared, if at all. */
MUST_CHECK bool diff_describe(struct diff *diff, struct diff_table *table, struct err *err);

/* ERR_TEMPORARY: on that side, the table isn't as it was listed. */
MUST_CHECK bool diff_check_unchanged(struct diff *diff, const struct diff_table *table,
                                     enum table_side side, struct err *err);

/* Puts the side's name before the error. Returns false. */
bool diff_wrap_error(enum table_side side, struct err *err);

/* After `err`: the side whose statement may succeed with fewer rows, as after a timeout.
 * TABLE_SIDES = neither. */
enum table_side diff_side_at_limit(const struct diff *diff, const struct err *err);

/* As diff_wrap_error, for an error outside of any table. It also disconnects. */
bool diff_fail(struct diff *diff, enum table_side side, struct err *err);

/* Ends both connections, and so all transactions and locks. */
void diff_disconnect(struct diff *diff);

/* The table is given up for the reason in its `err` or `not_compared`. Fails if the run can't go on
 * either. */
MUST_CHECK bool diff_give_up(struct diff *diff, struct diff_table *table, struct err *err);

/* ---- diff_partitions.c ---- */

/* Once the topics' tables have their relations: sets `ancestors` and `placement`, and adds the
 * partitions that count though they have no topic. */
MUST_CHECK bool diff_list_partitions(struct diff *diff, struct err *err);

/* ---- diff_others.c ---- */

/* The topic that the source's table would have, going by the listed tables' topics. If they suggest
 * several, one that the job would read. NULL = they suggest none. The caller frees it. */
char *diff_topic_of(const struct diff *diff, const char *schema, const char *table);

/* Makes a table without a topic unproven, and chooses it if a side may have rows. */
MUST_CHECK bool diff_choose_other(struct diff *diff, struct diff_table *table, struct err *err);

/* ---- diff_scan.c ---- */

/* Sets `rows`, and adds to the list each row that differed. In a table without a key these have
 * their xmin, and `xmin_hashes` is set. */
MUST_CHECK bool diff_scan(struct diff *diff, struct diff_table *table, FILE *file,
                          struct candidate_list *list, struct err *err);

/* Of a table without a key: *is_same_out: no row has changed on either side since diff_scan. */
MUST_CHECK bool diff_scan_again(struct diff *diff, struct diff_table *table, bool *is_same_out,
                                struct err *err);

/* ---- diff_lookup.c ---- */

/* What a lookup has found on one side. Zero = no row. */
struct row_version {
    uint32_t xmin;
    bool is_there; /* and not soft-deleted */
    const char *hashes, *tid, *values;
};

enum { LOOKUP_ROWS_MAX = 5000 };

/* Candidates that one statement looks up, on each side. */
struct lookup {
    struct candidate candidates[LOOKUP_ROWS_MAX];
    struct row_version versions[LOOKUP_ROWS_MAX][TABLE_SIDES];
    size_t count;
    struct arena texts;
};

/* Replaces the candidates with the next `count` of the file, or with fewer if the table is wide.
 * Their rows have no more bytes than a range of the scan, on average. */
MUST_CHECK bool lookup_load(struct lookup *lookup, const struct diff_table *table, FILE *file,
                            int64_t count, struct err *err);

/* Inside a transaction: fills that side's versions. `values_bytes`: as for side_scan_lookup. */
MUST_CHECK bool lookup_read(struct lookup *lookup, const struct side_scan *scan,
                            size_t values_bytes, struct err *err);

void lookup_free(struct lookup *lookup);

/* V1, the unchanged row. */
bool lookup_is_unchanged(const struct lookup *lookup, size_t index);

enum diff_kind lookup_kind(const struct lookup *lookup, size_t index);

/* Both rows are there, if only soft-deleted. Sets a letter for each of `count` columns: 't' if it
 * differs, else 'f'. */
void lookup_columns(const struct lookup *lookup, size_t index, char *differs, size_t count);

/* ---- diff_job.c ---- */

/* ERR_FAILED: the lock of diff_lock_job is lost. */
MUST_CHECK bool diff_check_job_lock(struct diff *diff, struct err *err);

/* ---- diff_guard.c ---- */

/* *is_newer_out: on that side, a candidate of the table was written after the transaction `xid`. */
MUST_CHECK bool diff_find_newer_row(struct diff *diff, const struct diff_table *table,
                                    enum table_side side, const struct server_facts *server,
                                    uint32_t xid, bool *is_newer_out, struct err *err);

/* Zero allows all rows. */
struct diff_guard {
    const char *insert_refusal; /* why a repair must not insert; NULL = it may */
    bool has_newer_row;
    struct strlist unique_columns; /* the copy's, if there is a newer row */
    char *other_job;               /* that fills the table, quoted for SQL; NULL = none */
};

/* Call diff_guard_deinit also after an error. */
MUST_CHECK bool diff_guard_init(struct diff_guard *guard, struct diff *diff,
                                const struct diff_table *table, struct err *err);
void diff_guard_deinit(struct diff_guard *guard);

/* For a row that a repair would write. Counts it if it is withheld. */
bool diff_guard_allows(const struct diff_guard *guard, struct diff_table *table,
                       const struct lookup *lookup, size_t index);

/* May withhold all rows. Puts the reason for any withheld row into the table's `err`. */
void diff_guard_finish(const struct diff_guard *guard, const struct diff *diff,
                       struct diff_table *table);

#endif
