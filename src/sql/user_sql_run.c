/* Runs the user's statements over a batch. */
#include "sql/user_sql_internal.h"

#include "base/failpoint.h"

#include <assert.h>
#include <stdio.h>
#include <time.h>

enum { RUN_CPU_MS_MAX = 30000 }; /* the SQL of one batch */

/* A busy machine, a slow disk or a frozen process is no fault of the SQL. */
static int64_t thread_cpu_ms(void)
{
    struct timespec used = {0};

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return (int64_t)used.tv_sec * 1000 + used.tv_nsec / 1000000;
}

double user_sql_time_used(const struct user_sql *sql)
{
    const int64_t most_ms =
        failpoint_deadline(RUN_CPU_MS_MAX) * (sql->run->is_large ? BATCH_RUN_LARGE_FACTOR : 1);

    return (double)(thread_cpu_ms() - sql->began_cpu_ms) / (double)most_ms;
}

void user_sql_enter_run(struct user_sql *sql, struct batch_run *run)
{
    assert(sql->ledger->in_transaction);
    /* A library without memory statistics (SQLITE_CONFIG_MEMSTATUS) ignores this in silence. */
    sqlite3_hard_heap_limit64(run->memory_max);
    sqlite3_memory_highwater(true);
    sql->run = run;
    sql->last = NULL;
    sql->was_default_topic = false;
    sql->is_stopped = false;
    sql->began_cpu_ms = thread_cpu_ms();
    sql->phase = USER_SQL_RUNNING; /* SQLite may compile a statement again */
}

void user_sql_leave_run(struct user_sql *sql)
{
    struct batch_run *run = sql->run;
    const double time_used = user_sql_time_used(sql);
    const int64_t kept = sqlite3_memory_used(); /* the cache and the schema: no batch's doing */
    const double memory_used =
        run->memory_max > kept
            ? (double)(sqlite3_memory_highwater(false) - kept) / (double)(run->memory_max - kept)
            : 0;

    run->load = time_used > memory_used ? time_used : memory_used;
    if (sql->last != NULL) {
        run->last = (size_t)(sql->last - run->records->items);
    }
    user_sql_json_forget(sql->json);
    sqlite3_hard_heap_limit64(0);
    sql->run = NULL;
    sql->phase = USER_SQL_OFF;
}

bool user_sql_step_fail(struct user_sql *sql, const struct user_statement *statement, int code,
                        struct err *err)
{
    const char *why = NULL;

    switch (code & 0xff) {
    case SQLITE_FULL:
    case SQLITE_IOERR:
    case SQLITE_BUSY:
    case SQLITE_CORRUPT:
    case SQLITE_CANTOPEN:
        if (code != SQLITE_CORRUPT_INDEX) {
            return ledger_error(sql->ledger, err, "cannot run %s", sql->file);
        }
        /* Versions differ about JSON, and an index may be by a field of it. */
        why = "an index doesn't agree with its table: stop the job, drop the index with sqlite3 "
              "(DROP INDEX), and the next start recreates it";
        break;
    case SQLITE_INTERRUPT:
        if (sql->is_stopped) {
            return err_set(err, ERR_STOPPED, 0, "asked to stop while %s ran", sql->file);
        }
        why = "needs more than 30 s of CPU time";
        sql->run->excess = EXCESS_TIME;
        break;
    case SQLITE_NOMEM:
        why = BATCH_RUN_NEEDS_MEMORY;
        sql->run->excess = EXCESS_MEMORY;
        break;
    case USER_SQL_PAST_LIMIT:
        return user_sql_error(sql, ERR_DECISION, statement->text, err);
    default:
        return user_sql_error(sql, ERR_CONTENT, statement->text, err);
    }
    snprintf(sql->refusal, sizeof(sql->refusal), "%s", why);
    return user_sql_error(sql, code == SQLITE_CORRUPT_INDEX ? ERR_DECISION : ERR_CONTENT,
                          statement->text, err);
}

bool user_sql_step(struct user_sql *sql, const struct user_statement *statement, struct err *err)
{
    sqlite3 *db = sql->ledger->db;
    int code;

    sql->refusal[0] = '\0';
    do {
        code = sqlite3_step(statement->prepared);
    } while (code == SQLITE_ROW); /* of RETURNING */
    if (code != SQLITE_DONE) {
        user_sql_step_fail(sql, statement, code, err);
        sqlite3_reset(statement->prepared);
        return false;
    }
    sql->run->rows_changed += statement->changes_tables ? sqlite3_changes64(db) : 0;
    sqlite3_reset(statement->prepared);
    if (sqlite3_get_autocommit(db) != 0) {
        snprintf(sql->refusal, sizeof(sql->refusal),
                 "ended the batch's transaction (OR ROLLBACK, RAISE(ROLLBACK)): use ABORT");
        return user_sql_error(sql, ERR_DECISION, statement->text, err);
    }
    return true;
}

bool user_sql_run(struct user_sql *sql, struct batch_run *run, struct err *err)
{
    bool ok = true;

    batch_run_begin(run, &sql->shape);
    outbox_reserve(run->outbox, sql->sends ? run->limit - run->first : 0);
    user_sql_enter_run(sql, run);
    for (size_t i = 0; ok && i < sql->count; i++) {
        size_t before = run->aside_count;

        ok = user_sql_step(sql, &sql->statements[i], err);
        /* A record leaves when the statement that set it aside has ended. */
        for (size_t aside = before; aside < run->aside_count; aside++) {
            run->records->items[run->asides[aside].record].fate = RECORD_SET_ASIDE;
        }
    }
    user_sql_leave_run(sql);
    return ok;
}
