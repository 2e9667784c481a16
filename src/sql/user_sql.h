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

#include "config/config.h"
#include "ledger/ledger.h"
#include "protocol/batch_run.h"

struct user_sql;

struct user_sql_text {
    const char *file; /* for messages */
    const char *text;
    bool only_creates; /* it defines the tables of output.table, which fills them */
    /* Several processes run it, each with a ledger that may be lost. So it may use no table of the
     * ledger, and may write either to `output` or to the database. */
    bool is_shared;
    enum pipeline_json json;
    const char *hash_secret; /* NULL = the SQL has no hmac() */
};

/* Runs the CREATE statements, in a transaction of its own, and prepares the others. Tables that are
 * there get the columns that the text has in addition, with an event. ERR_SETTINGS: a mistake in
 * the text, with file and line; nothing has changed then. A syntax error has the cause EINVAL. */
MUST_CHECK bool user_sql_open(struct ledger *ledger, const struct user_sql_text *text,
                              int64_t wall_ms, struct user_sql **sql_out, struct err *err);

/* For output_table_open, which compiles the text in the transaction that creates its tables. */
MUST_CHECK bool user_sql_new(struct ledger *ledger, const struct user_sql_text *text,
                             struct user_sql **sql_out, struct err *err);

/* The text that it was opened with. */
const char *user_sql_source(const struct user_sql *sql);

/* A statement inserts into `output`. */
bool user_sql_sends(const struct user_sql *sql);

/* Rows for `output` may name their topic. */
bool user_sql_names_topics(const struct user_sql *sql);

/* The tables of the database that statements insert into, without rows. */
const struct rows *user_sql_shape(const struct user_sql *sql);

/* The statements write only to tables of the database, and to `set_aside`. */
bool user_sql_fills_only_database(const struct user_sql *sql);

/* A statement reads or writes a table of the ledger. */
bool user_sql_has_tables(const struct user_sql *sql);

/* The names of the ledger's tables that statements read, for a message. The caller frees it; NULL =
 * there are none. */
char *user_sql_read_tables(const struct user_sql *sql);

/* Before ledger_close. Accepts NULL. */
void user_sql_close(struct user_sql *sql);

/* [txn] Runs the statements that aren't CREATE, in order. What an earlier run has left in `run` is
 * forgotten. ERR_CONTENT: one has failed, with file, line and SQLite's words, or has passed a limit
 * (`excess`). ERR_DECISION: no record is the cause. ERR_STOPPED: `stopped` has ended it. Others are
 * the ledger's. After a failure the transaction must be rolled back. */
MUST_CHECK bool user_sql_run(struct user_sql *sql, struct batch_run *run, struct err *err);

#endif
