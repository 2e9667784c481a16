/* The user's SQL: plain SQLite statements that run over each batch, inside the ledger's transaction
 * (the setting pipeline.sql).
 *
 *     user_sql_open → (ledger_begin → user_sql_run → … → ledger_commit)… → user_sql_close
 *
 * The statements see three virtual tables: they read `batch`, and insert into `output` and
 * `set_aside`. They may also insert into tables of a database, as db.TABLE. oncesink-sql(7) has the
 * rules. Main thread. */
#ifndef USER_SQL_H
#define USER_SQL_H

#include "ledger/ledger.h"
#include "protocol/outbox.h"

struct config;
struct target;
struct targets;
struct user_sql;

struct user_sql_text {
    const char *file; /* for messages */
    const char *text;
    const char *settings; /* their path, for commands in messages; NULL = it isn't known */
    /* Has output.table: each run fills those tables, and the text has CREATE statements only.
     * Borrowed; NULL = the text does all. */
    const struct config *fills;
    /* Several processes run it, each with a ledger that may be lost. So it may use no table of the
     * ledger, and may write either to `output` or to the database. */
    bool is_shared;
};

/* Runs the CREATE statements, in a transaction of its own, and prepares the others. Tables that are
 * there get the columns that the text has in addition, with an event. ERR_SETTINGS: a mistake in
 * the text, with file and line; nothing has changed then. */
MUST_CHECK bool user_sql_open(struct ledger *ledger, const struct user_sql_text *text,
                              int64_t wall_ms, struct user_sql **sql_out, struct err *err);

/* The text that it was opened with. */
const char *user_sql_source(const struct user_sql *sql);

/* A statement inserts into `output`. */
bool user_sql_sends(const struct user_sql *sql);

/* Rows for `output` may name their topic. */
bool user_sql_names_topics(const struct user_sql *sql);

/* The tables of the database that statements insert into, without rows. */
const struct rows *user_sql_shape(const struct user_sql *sql);

/* True: the job writes only to tables of the database, and to dead-letter topics. */
bool user_sql_is_for_database(const struct user_sql *sql);

/* The names of the ledger's tables that statements read, for a message. The caller frees it; NULL =
 * there are none. */
char *user_sql_read_tables(const struct user_sql *sql);

/* Before ledger_close. Accepts NULL. */
void user_sql_close(struct user_sql *sql);

/* An input record that was set aside. */
struct user_sql_aside {
    size_t record; /* index into the records */
    char *reason;  /* owned */
};

struct user_sql_run {
    const struct batch *batch;
    struct records *records;   /* sorted */
    const int64_t *lines;      /* of the sample from which each comes; NULL = they are Kafka's */
    size_t first, limit;       /* `batch` has those from `first` on, up to `limit` without it */
    const char *default_topic; /* where a row goes that names no topic; NULL = each must */
    const int32_t *partitions; /* how many each input has; NULL = those of the ranges */
    bool is_retry;             /* the records were set aside earlier */
    bool two_clusters;         /* an output may have an input's name */
    int64_t time_ms;           /* batch_time(), and the outputs' default timestamp */
    int64_t memory_max;        /* bytes that SQLite may have meanwhile; 0 = no limit */
    bool (*stopped)(void *);   /* asked now and then while a statement runs; NULL = never */
    void *stopped_arg;

    /* Makes the bytes of a row for `output`, when its topic, `same` and parts are known. `input`:
     * the record that `same` is about, and what it has in Kafka; NULL = none. *made: memory that is
     * freed after the row was added. ERR_CONTENT: the row can't be sent. NULL = a row is sent as
     * the SQL has it. */
    bool (*write_row)(void *arg, const char *topic, const struct input_record *input,
                      const struct own_bytes *own, struct outbox_record *record, char **made,
                      struct err *err);
    void *write_arg;

    /* The records that have left the batch. The first `forced` of them did so before the run, and
     * are never in it. */
    struct user_sql_aside *asides;
    size_t aside_count;
    size_t forced;

    struct outbox *outbox; /* gets the output records, and the rows for the database */
    int64_t rows_changed;  /* in the user's tables */
    size_t last; /* the record that a statement read last: if it failed, mostly the cause */
};

/* [txn] Runs the statements that aren't CREATE, in order. What an earlier run has left in `run` is
 * forgotten. ERR_CONTENT: one has failed, with file, line and SQLite's words. ERR_DECISION: it took
 * too long, or too much memory. ERR_STOPPED: `stopped` has ended it. Others are the ledger's. After
 * a failure the transaction must be rolled back; then ask user_sql_lacks. */
MUST_CHECK bool user_sql_run(struct user_sql *sql, struct user_sql_run *run, struct err *err);

/* Sets a record aside before the next run. */
void user_sql_force_aside(struct user_sql_run *run, size_t record, const char *reason);

/* Frees the records set aside. */
void user_sql_drop_asides(struct user_sql_run *run);

/* ---- output.table ---- */

/* Its tables; NULL without the setting. Those of the database must be defined before a run. */
struct targets *user_sql_targets(const struct user_sql *sql);

/* A table of the database is as this JSON says (table_def.h); NULL = it is missing. The ledger
 * keeps that, in a transaction of its own. */
MUST_CHECK bool user_sql_define(struct user_sql *sql, struct target *target, const char *json,
                                int64_t wall_ms, struct err *err);

/* The last run has failed, as tables are missing or lack columns: these targets are `is_lacking`.
 * Have that created, and run it again. */
bool user_sql_lacks(const struct user_sql *sql);

/* Creates it in the ledger, in a transaction of its own. */
MUST_CHECK bool user_sql_create_lacking(struct user_sql *sql, int64_t wall_ms, struct err *err);

/* What a person needs to see of a record that doesn't fit its table, to stand after the reason:
 * "; it is 7.5". The caller frees it. */
char *user_sql_explain(struct user_sql *sql, struct user_sql_run *run,
                       const struct user_sql_aside *aside);

/* The text, and SQL after it that fills the ledger's tables much as the job does. The caller frees
 * it, also after a failure. */
MUST_CHECK bool user_sql_print_fill(struct user_sql *sql, char **text_out, struct err *err);

#endif
