/* Finds the rows in which the job's tables differ from their source, and repairs them, while source
 * and job run. For oncesink-recover; it needs no ledger.
 *
 *     diff_list          the tables; the caller chooses among them
 *     diff_first_look    scans both sides, and keeps both xmin of each row that differs
 *       … the caller waits for Debezium and the job (V3, the wait for Debezium; V4, the wait for
 *         the job) …
 *     diff_second_look   a row differs if it still has both (V1, the unchanged row)
 *     diff_repair        writes these rows
 *
 * A repair from MySQL needs more (V13, the stopped job): diff_find_job_session and diff_lock_job
 * before the first look, diff_check_writers behind it, and diff_look_again at the end.
 *
 * A new list begins a new run. Trouble with one table goes into its `err`, and the others go on. A
 * call itself fails if a server can't be reached. Keys wait in unnamed files in $TMPDIR, so memory
 * doesn't grow with them. Main thread. */
#ifndef DIFF_H
#define DIFF_H

#include "postgres/postgres_source.h"
#include "protocol/shared_offsets.h"
#include "recover/compare/mysql_table.h"
#include "recover/compare/relation.h"

enum diff_kind { DIFF_MISSING, DIFF_SURPLUS, DIFF_OTHER_VALUES, DIFF_EQUAL };

enum { DIFF_KINDS = DIFF_EQUAL }; /* of differences: equal rows aren't counted */

enum { DIFF_EXAMPLES_MAX = 3 }; /* of each kind */

/* Consecutive candidates in a file (diff_internal.h). */
struct candidate_list {
    int64_t from, count;
};

/* A table that the job fills. All texts are owned. */
struct diff_table {
    char *topic;
    char *name;                   /* in the source, as SCHEMA.TABLE without quotes */
    char *sql_names[TABLE_SIDES]; /* as each server reads them */
    char *signature;     /* changes with either table's definition, a rewrite, or source_table */
    int64_t new_records; /* that its topic got before the second look; the caller counts them */
    bool is_chosen;      /* true at first */

    const char *not_compared; /* why; NULL = it is compared */
    const char *refusal;      /* why repair must not write to it; NULL = it may */
    struct err err;           /* ERR_NONE = no trouble */
    struct comparison comparison;
    /* Reasons for a verdict (verdict.h) that no other member tells, with "; " between. */
    struct buffer differs, unproven;
    struct strlist ancestors; /* the tables that it is a partition of, named as in `name` */
    struct buffer placement;  /* statements that give the copy the source's partitions */

    int64_t rows;               /* of the source */
    int64_t counts[DIFF_KINDS]; /* rows that differ */
    int64_t changing;           /* rows that weren't judged, since they kept changing */
    int64_t stale;              /* … of these, those whose change the copy has provably missed */
    int64_t one_sided;          /* … and the others that have changed on one side only */
    int64_t filtered;     /* rows that weren't judged, since a row filter may leave them out */
    bool *columns_differ; /* for each compared column */
    struct strlist examples[DIFF_KINDS]; /* keys, as "(7,a)" */
    struct known_losses losses;

    int64_t withheld[DIFF_KINDS]; /* rows that aren't safe to write; `err` tells why */
    int64_t written[DIFF_KINDS];
    int64_t changed_meanwhile; /* rows that weren't written: changed after the second look */
    int64_t refused;           /* rows that the copy has refused */
    char *refused_why;         /* for the first of them; NULL = there is none */

    /* Private. */
    const struct source_table *source_table; /* its row in oncesink_source; NULL = none */
    bool has_borrowed_fields;                /* as in struct comparison_facts */
    bool has_unknown_topic;                  /* `topic` is only its own name */
    struct relation relations[TABLE_SIDES];
    struct table_def *defs[TABLE_SIDES];
    struct mysql_table mysql; /* of a source in MySQL */
    struct candidate_list candidates;
    int64_t range_rows;                /* the rows in a range of the scan, on average; at least 1 */
    uint64_t xmin_hashes[TABLE_SIDES]; /* without a key: a hash of all rows and their xmin */
};

struct diff_options {
    bool is_for_repair;  /* ERR_DECISION: the source must not be repaired from */
    bool deletes;        /* surplus rows are deleted */
    bool undoes_deletes; /* rows are inserted even if the application may have deleted them */
    bool takes_any_name; /* the source's database needn't have the name that the events tell */
    bool needs_key;      /* tables without a key aren't compared */
    /* Returns when the standby has replayed all that the copy can have (V5, the standby). */
    bool (*await_replay)(void *arg, struct err *err);
    /* So much of a step is done. Called often. */
    void (*progress)(void *arg, const struct diff_table *table, const char *step, int64_t done,
                     int64_t all);
    void *arg;
};

struct diff {
    const struct config *config;
    struct diff_options options;
    bool is_mysql;             /* the source is MySQL or MariaDB */
    struct diff_table *tables; /* by topic */
    size_t count;
    struct server_facts source;   /* as diff_ask_source has last found it */
    struct buffer log_statements; /* that make MySQL's binary log complete for Debezium */
    /* The caller sets these before the second look. An event has proved that Debezium has sent all
     * changes from before the first one (V9, the proof). */
    bool is_caught_up;
    uint32_t highest_xid; /* of the events, for V10, the newer row; 0 = that rule doesn't apply */
    bool is_right_source; /* an event or the user has said so (V11, the right source) */
    bool is_unproven_server; /* nothing shows that the events are from this MySQL: write no row */

    /* Private. */
    const struct diff_source *kind;
    struct postgres *servers[TABLE_SIDES];
    struct mysql_client *mysql; /* either this or servers[IN_SOURCE] is never connected */
    struct postgres *job_lock;  /* the session of diff_lock_job; NULL = there is none */
    struct source_topics source_topics;
    bool uses_md5;
    bool has_stray_exclusion, has_unknown_exclusion; /* as in struct comparison_facts */
    FILE *candidates;                                /* of all tables */
};

/* Doesn't connect. `config` is borrowed. */
struct diff *diff_new(const struct config *config, const struct diff_options *options);
void diff_free(struct diff *diff); /* accepts NULL */

/* Connects, and lists a table for each topic that is in the settings now, or in oncesink_source.
 * ERR_SETTINGS: the events are from another kind of server. ERR_DECISION: from another database. */
MUST_CHECK bool diff_list(struct diff *diff, struct err *err);

/* Adds the names of the source's tables that aren't in the list. If the job may read such a
 * table's topic, and a side has rows, the table joins the list as unproven. */
MUST_CHECK bool diff_list_others(struct diff *diff, struct strlist *names, struct err *err);

MUST_CHECK bool diff_ask_source(struct diff *diff, struct err *err);

struct change;

/* SQL for the row with the event's key, and its txId as xmin. NULL = the event doesn't tell. The
 * caller frees it. */
char *diff_event_row(const struct change *change);

/* `row`: of diff_event_row. False also after an error. */
bool diff_source_has_row(struct diff *diff, const char *row);

/* MySQL's binary log has a change of rows at that place, and the server has that id; 0 = any. False
 * also after an error, as without the privilege. */
bool diff_source_has_event(struct diff *diff, const char *file, int64_t position,
                           int64_t server_id);

/* Adds the offsets up to which the copy has the job's rows, whether it is shared or not. */
MUST_CHECK bool diff_ask_offsets(struct diff *diff, struct shared_offsets *offsets,
                                 struct err *err);

/* source.exclude.columns, output.table.exclude and output.table.include */
enum { STRAYS_OF_SOURCE, STRAYS_OF_EXCLUDE, STRAYS_OF_INCLUDE, STRAY_LISTS };

/* Before the first look. Gives each list's entries that match no column, with commas between. The
 * first list may forbid a repair (comparison_refusal). ERR_DECISION: it forbids reading MySQL. */
MUST_CHECK bool diff_check_exclusions(struct diff *diff, struct buffer strays[STRAY_LISTS],
                                      struct err *err);

/* *has_candidates_out: the second look is needed. */
MUST_CHECK bool diff_first_look(struct diff *diff, bool *has_candidates_out, struct err *err);
MUST_CHECK bool diff_second_look(struct diff *diff, struct err *err);

/* Writes to each table that has no refusal. */
MUST_CHECK bool diff_repair(struct diff *diff, struct err *err);

/* Scans the tables that diff_repair has written to. One with a row that differs now gets `differs`,
 * and one that can't be read `err`. */
MUST_CHECK bool diff_look_again(struct diff *diff, struct err *err);

/* ---- diff_job.c ---- */

/* *pid_out: of a session of the job in the copy's database; 0 = there is none. */
MUST_CHECK bool diff_find_job_session(struct diff *diff, int64_t *pid_out, struct err *err);

/* Until diff_free, the job can neither start nor write. */
MUST_CHECK bool diff_lock_job(struct diff *diff, struct err *err);

/* ERR_DECISION: someone has written a candidate in the copy after the job's last batch. */
MUST_CHECK bool diff_check_writers(struct diff *diff, struct err *err);

/* The sum of a count for each kind. */
static inline int64_t diff_total(const int64_t counts[DIFF_KINDS])
{
    return counts[DIFF_MISSING] + counts[DIFF_SURPLUS] + counts[DIFF_OTHER_VALUES];
}

#endif
