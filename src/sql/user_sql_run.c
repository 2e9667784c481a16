/* Runs the user's statements over a batch, and keeps the list of records that are set aside. */
#include "sql/user_sql_internal.h"

#include "base/mem.h"
#include "base/wait.h"
#include "sql/sqlite_table.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum { RUN_MS_MAX = 30000 }; /* the SQL of one batch */

static void forget_asides(struct user_sql_run *run)
{
    while (run->aside_count > run->forced) {
        free(run->asides[--run->aside_count].reason);
    }
}

void user_sql_add_aside(struct user_sql_run *run, size_t record, const char *reason)
{
    run->asides = mem_grow(run->asides, run->aside_count + 1, sizeof(*run->asides));
    run->asides[run->aside_count++] =
        (struct user_sql_aside){.record = record, .reason = mem_text(reason)};
}

void user_sql_force_aside(struct user_sql_run *run, size_t record, const char *reason)
{
    forget_asides(run);
    user_sql_add_aside(run, record, reason);
    run->records->items[record].place = RECORD_GIVEN_UP;
    run->forced = run->aside_count;
}

void user_sql_drop_asides(struct user_sql_run *run)
{
    run->forced = 0;
    forget_asides(run);
    free(run->asides);
    run->asides = NULL;
}

/* Before the first statement every record is in the batch, but those given up. */
static void run_begin(struct user_sql *sql, struct user_sql_run *run)
{
    outbox_clear(run->outbox);
    outbox_reserve(run->outbox, sql->sends ? run->limit - run->first : 0);
    rows_begin(&run->outbox->rows, &sql->shape);
    forget_asides(run);
    for (size_t i = run->first; i < run->limit; i++) {
        if (run->records->items[i].place != RECORD_GIVEN_UP) {
            run->records->items[i].place = RECORD_IN_BATCH;
        }
    }
    run->rows_changed = 0;
    sql->run = run;
    sql->last = NULL;
    sql->was_default_topic = false;
    sql->is_stopped = false;
    sql->until_ms = wait_now_ms() + RUN_MS_MAX;
    sql->phase = USER_SQL_RUNNING; /* SQLite may compile a statement again */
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
        why = "takes longer than 30 s for one batch: make it faster (an index, a smaller "
              "batch.max.records), then start again";
        break;
    case SQLITE_NOMEM:
        why = USER_SQL_NEEDS_MEMORY;
        break;
    default:
        return user_sql_error(sql, ERR_CONTENT, statement->text, err);
    }
    snprintf(sql->refusal, sizeof(sql->refusal), "%s", why);
    return user_sql_error(sql, ERR_DECISION, statement->text, err);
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

bool user_sql_run(struct user_sql *sql, struct user_sql_run *run, struct err *err)
{
    bool ok = true;

    assert(sql->ledger->in_transaction && run->first <= run->limit);
    assert(run->limit <= run->records->count);
    run_begin(sql, run);
    /* A library without memory statistics (SQLITE_CONFIG_MEMSTATUS) ignores this in silence. */
    sqlite3_hard_heap_limit64(run->memory_max);
    for (size_t i = 0; ok && i < sql->count; i++) {
        size_t before = run->aside_count;

        ok = user_sql_step(sql, &sql->statements[i], err);
        /* A record leaves when the statement that set it aside has ended. */
        for (size_t aside = before; aside < run->aside_count; aside++) {
            run->records->items[run->asides[aside].record].place = RECORD_SET_ASIDE;
        }
    }
    ok = ok && (sql->fill == NULL || fill_run(sql, err));
    run->last = sql->last == NULL ? run->first : (size_t)(sql->last - run->records->items);
    user_sql_json_warn_of_zeros(sql->json, run);
    user_sql_json_forget(sql->json);
    sqlite3_hard_heap_limit64(0);
    sql->run = NULL;
    sql->phase = USER_SQL_OFF;
    return ok;
}
