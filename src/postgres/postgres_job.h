/* The job's row in the table oncesink_job of the database: which batch was written last. It changes
 * in the transaction that has the batch's rows (D1, one transaction). Main thread. */
#ifndef POSTGRES_JOB_H
#define POSTGRES_JOB_H

#include "ledger/ledger_database.h"
#include "postgres/postgres.h"
#include "protocol/shared_offsets.h"

/* Begins a transaction of the job. All settings end with it, so a pooler may give the connection to
 * others.
 *
 * - A commit that the disk doesn't have would look like a restored database after a crash.
 *   So would one that the synchronous standby doesn't have, after a failover.
 * - The server notices within a minute that the job's machine is gone, and frees the row.
 * - The rows of a batch are joined in memory, and aren't worth compiling for. */
#define POSTGRES_BEGIN                                                                             \
    "BEGIN ISOLATION LEVEL READ COMMITTED; "                                                       \
    "SELECT set_config('synchronous_commit', 'on', true) "                                         \
    "WHERE current_setting('synchronous_commit') IN ('off', 'local'); "                            \
    "SET LOCAL tcp_keepalives_idle = 10; SET LOCAL tcp_keepalives_interval = 5; "                  \
    "SET LOCAL idle_in_transaction_session_timeout = '60s'; "                                      \
    "SET LOCAL work_mem = '32MB'; SET LOCAL jit = off; "

/* A member of a shared job must not wait for ever for the locks of a hung member that it should
 * replace (M6, reacquire). */
#define POSTGRES_MEMBER_LOCKS "SET LOCAL lock_timeout = '5s'; "

/* Two processes may create a table at the same moment, and IF NOT EXISTS doesn't prevent that
 * race. So this comes before all DDL. Readers queue up behind DDL that waits for a table's lock, so
 * it doesn't wait long. But autovacuum gives way only after deadlock_timeout, 1 s by default. */
#define POSTGRES_CREATE_LOCK                                                                       \
    "SELECT pg_advisory_xact_lock(hashtext('oncesink_job')); SET LOCAL lock_timeout = '2s'"

/* When a transaction began, by the server's clock. This identifies the transaction in
 * pg_stat_activity, also behind a pooler. */
struct postgres_xact_start {
    char text[48];
};

/* What the row says. Without a row, all is zero. */
struct postgres_job {
    struct rows_written written;
    char incarnation[INCARNATION_SIZE];
    struct ledger_repeats repeats; /* only postgres_job_read_inputs reads them */
    const char *forms; /* of ledger_form_export, only for postgres_job_commit; NULL = none */
    enum partitioned_key partitioned_key; /* the job's (table/def/table_form.h), likewise */
    const char *tables;  /* likewise: which topic fills which, as [{"topic":"a","oid":1},…] */
    const char *mapping; /* likewise (stored_mapping.h); NULL = the row keeps its own */
    const char *unsent;  /* likewise (ledger_unsent.h); NULL = the batch has no dead letters */
    bool has_unsent;     /* only postgres_job_read_inputs reads it */
    bool has_table;
    bool is_shared; /* several processes share the job: oncesink_offset tells how far it is */
};

/* Reads the job's row. `wait`: first waits for a transaction that is still changing it. */
MUST_CHECK bool postgres_job_read(struct postgres *postgres, const char *job, bool wait,
                                  struct postgres_job *found_out, struct err *err);

/* The inputs' next offsets after the row's batch. Of each input, topic, partition, topic_id,
 * next_offset and began_offset are set. Adds the repeats to `found`, which postgres_job_read has
 * filled. */
MUST_CHECK bool postgres_job_read_inputs(struct postgres *postgres, const char *job,
                                         struct postgres_job *found,
                                         struct ledger_inputs *inputs_out, struct err *err);

/* The row's postgres_job.unsent; the caller frees it. NULL = it has none. */
MUST_CHECK bool postgres_job_read_unsent(struct postgres *postgres, const char *job,
                                         char **list_out, struct err *err);

/* Deletes it, if the row still has that stamp. */
MUST_CHECK bool postgres_job_delete_unsent(struct postgres *postgres, const char *job,
                                           const char *stamp, struct err *err);

/* The first item of the row's offsets, which has the facts about the whole job, as JSON; the caller
 * frees it. The row must have a batch. */
MUST_CHECK bool postgres_job_read_facts(struct postgres *postgres, const char *job, char **json_out,
                                        struct err *err);

/* The job's rule for partitioned copies (table_form.h). `ours`: what the ledger has. That counts
 * if the row doesn't tell, and a shared job's row then gets it for the other members. */
MUST_CHECK bool postgres_job_agree_on_key(struct postgres *postgres, const char *job,
                                          enum partitioned_key ours, enum partitioned_key *key_out,
                                          struct err *err);

struct postgres_mapping {
    char *text;    /* the caller frees it; NULL = the job's row has no offsets yet */
    bool has_rows; /* the job has written a batch, so there is a text */
};

/* The mapping in the job's row (table/target/stored_mapping.h). The table may be missing. */
MUST_CHECK bool postgres_job_read_mapping(struct postgres *postgres, const char *job,
                                          struct postgres_mapping *mapping_out, struct err *err);

/* Replaces it, in a transaction of its own. A shared job's partitions lose their owners. */
MUST_CHECK bool postgres_job_put_mapping(struct postgres *postgres, const char *job,
                                         const char *mapping, bool is_shared, struct err *err);

MUST_CHECK bool postgres_job_make_table(struct postgres *postgres, struct err *err);

/* Changes nothing, but needs the permissions of the two calls below. */
MUST_CHECK bool postgres_job_try(struct postgres *postgres, struct err *err);

/* Terminates the session of the job's earlier connection: a proxy may keep its transaction open for
 * ever, with its locks. `begun`: of the last transaction for a batch; zero = this process had none.
 * It needs the table oncesink_job. */
MUST_CHECK bool postgres_job_terminate_old(struct postgres *postgres, const char *job,
                                           const struct postgres_xact_start *begun,
                                           struct err *err);

/* Begins a transaction: locks the row, and then reads it. So it waits for an earlier transaction,
 * even if that one's process is gone.
 *
 * With `begun_out` it is a batch's transaction, ready for postgres_write.h. With NULL it waits only
 * as long as POSTGRES_MEMBER_LOCKS allows. */
MUST_CHECK bool postgres_job_begin(struct postgres *postgres, const char *job,
                                   struct postgres_xact_start *begun_out,
                                   struct postgres_job *found_out, struct err *err);

/* Sends a batch's postgres_job_begin, so that the server works on it until that is called. */
MUST_CHECK bool postgres_job_begin_ahead(struct postgres *postgres, const char *job,
                                         struct err *err);

/* For postgres_job_begin and postgres_offset_begin: postgres_run of statements that end with a
 * RETURNING of so many columns. `begun_out` is as there, and takes no further round trip. */
MUST_CHECK bool postgres_job_run_begin(struct postgres *postgres, char *sql, int columns,
                                       struct postgres_xact_start *begun_out, struct err *err);

/* Stores the batch in the row, with the repeats and the inputs' offsets, and commits. When this
 * returns true, the database's disk has all of it. */
MUST_CHECK bool postgres_job_commit(struct postgres *postgres, const char *job,
                                    const struct postgres_job *now,
                                    const struct ledger_inputs *inputs, struct err *err);

/* Instead of postgres_job_commit: stores only the next offsets of these inputs, and commits. The
 * row must have a batch. `reread`: of ledger_repeats, as a rewind may have moved some back. */
MUST_CHECK bool postgres_job_commit_offsets(struct postgres *postgres, const char *job,
                                            const struct ledger_inputs *inputs, int64_t reread,
                                            struct err *err);

/* Adds to a shared job's postgres_job.tables, in a transaction of its own. A batch's transaction
 * can't do that: it holds rows of oncesink_offset, and others lock the job's row before these.
 * `is_start`: the job may run alone, too, but nothing is added unless it has written a batch. */
MUST_CHECK bool postgres_job_add_tables(struct postgres *postgres, const char *job,
                                        const char *tables, bool is_start, struct err *err);

/* Finds another job that has filled the table from a topic which this one doesn't read. The caller
 * frees its name; NULL = there is none. */
MUST_CHECK bool postgres_job_find_other(struct postgres *postgres, const struct config *config,
                                        int64_t table, char **job_out, struct err *err);

/* Finds another job that is beyond the offsets `next`, and that fills one of `tables` (as in struct
 * postgres_job). It skips what the role may not read. The caller frees the text, which names the
 * job and the ways out; NULL = there is no such job. */
MUST_CHECK bool postgres_job_find_ahead(struct postgres *postgres, const struct config *config,
                                        const char *tables, const struct shared_offsets *next,
                                        char **fault_out, struct err *err);

/* Instead of postgres_job_commit: stores that the job is shared from now on, and commits. A process
 * that runs alone stops when it reads the row. `key` and `mapping`, which may be NULL, are for a
 * row that has had no batch. */
MUST_CHECK bool postgres_job_commit_shared(struct postgres *postgres, const char *job,
                                           enum partitioned_key key, const char *mapping,
                                           struct err *err);

/* The job starts over: deletes its row, if there is one. */
MUST_CHECK bool postgres_job_delete(struct postgres *postgres, const char *job, struct err *err);

/* Runs `sql`, then " WHERE job = " with the job's name, then `rest`. */
MUST_CHECK bool postgres_job_run(struct postgres *postgres, const char *sql, const char *job,
                                 const char *rest, struct err *err);

#endif
