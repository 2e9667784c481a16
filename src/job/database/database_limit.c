/* D6, the batch that is too large. A pooler, a proxy or a script may end each query that takes too
 * long, and the server's lock table may be too small. Nobody tells the job these limits, so it
 * learns them from its failures:
 *
 *     no limit ─► two tries fail ─► a quarter of the rows in each query ─► … ─► one row fails
 *       ▲  ▲                          │ the batch is written                      │
 *       │  └─ … ◄─ twice as many ◄────┘                                           ▼
 *       └─────────────────────────────────────────────────── the log names the way out
 *
 * The queries of a batch are still one transaction. A member gives a failed batch up, so its limit
 * also holds for the records of a batch. */
#include "job/database/database_internal.h"

#include "base/advice.h"
#include "base/clamp.h"
#include "base/clock.h"
#include "base/log.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    SHRINK_FACTOR = 4,
    ROWS_UNLIMITED = 1 << 24,
    PROBE_SHARE = 20,    /* trying larger queries again may waste 1/20 of the time */
    RECONNECT_MS = 1000, /* about what a failure costs beside its own time */
    CAUSE_SHOWN = 200,   /* bytes of PostgreSQL's error in a message */
};

/* The lowest limit that leaves the batch as it is. */
static int64_t limit_batch_size(const struct database *database)
{
    const struct active_batch *active = &database->job->active;

    return clamp((int64_t)rows_count(&active->outbox.rows),
                 database->is_shared ? active->plan.sql.records : 0, INT64_MAX);
}

/* Nothing smaller is left to try. The job waits all the same, since the cause may pass. */
static void limit_advise(const struct database *database, bool is_locks, struct err *err)
{
    const struct job *job = database->job;
    const struct err cause = *err;
    char *smaller = NULL;

    if (!database->is_shared && pipeline_is_for_database(job->pipeline) &&
        limit_batch_size(database) > 1) {
        smaller =
            mem_print(". For smaller transactions, stop the job, lower batch.max.records, "
                      "and give this batch up: %s",
                      advice_command("rewind --to-batch %" PRId64, job->active.plan.number).text);
    }
    err_set(err, ERR_TEMPORARY, 0, "%.*s; batch %" PRId64 " %s%s", err_fit(cause.text, CAUSE_SHOWN),
            cause.text, job->active.plan.number,
            is_locks ? "needs more locks than the server has room for: raise "
                       "max_locks_per_transaction, and restart PostgreSQL"
                     : "fails even with one row in each query. Unless it waits for a lock (see "
                       "pg_stat_activity), raise the limit that ends it, such as a pooler's "
                       "query_timeout or transaction_timeout",
            smaller != NULL ? smaller : "");
    free(smaller);
}

static void limit_shrink(struct database *database, int64_t took_ms, struct err *err)
{
    struct database_limit *limit = &database->limit;
    bool is_locks = postgres_fault(database->postgres)->limit_met == POSTGRES_LIMIT_LOCKS;
    int64_t size = clamp(limit_batch_size(database), 1, limit->rows > 0 ? limit->rows : INT64_MAX);
    bool is_smallest = size == 1 || (is_locks && !database->is_shared);

    /* A single failure is more likely a restart of the server. */
    if (limit->state == LIMIT_PASSED && limit->rows == 0) {
        limit->state = LIMIT_FAILED;
        return;
    }
    /* After the smallest queries come the largest again: they make the shortest transaction. */
    limit->rows = is_smallest ? 0 : (size + SHRINK_FACTOR - 1) / SHRINK_FACTOR;
    limit->failed_after_ms = took_ms;
    limit->probe_ms = clock_monotonic_ms() + PROBE_SHARE * (took_ms + RECONNECT_MS);
    database_limit_batches(database);
    if (limit->state == LIMIT_STUCK) {
        limit_advise(database, is_locks, err);
    } else if (is_smallest) {
        limit->state = LIMIT_STUCK;
        limit_advise(database, is_locks, err);
        log_warning("%s", err->text);
    } else {
        log_notice("%s; batch %" PRId64 " has failed after %" PRId64 " ms, and may be too large: "
                   "trying with at most %" PRId64 " %s",
                   err->text, database->job->active.plan.number, took_ms, limit->rows,
                   database->is_shared ? "records in each batch" : "rows in each query");
    }
}

static void limit_grow(struct database *database, int64_t took_ms)
{
    struct database_limit *limit = &database->limit;
    int64_t query_ms = took_ms * limit->rows / clamp(limit_batch_size(database), 1, INT64_MAX);

    limit->state = LIMIT_PASSED;
    if (SHRINK_FACTOR * query_ms < limit->failed_after_ms ||
        clock_monotonic_ms() >= limit->probe_ms) {
        limit->rows = limit->rows < ROWS_UNLIMITED ? 2 * limit->rows : 0;
    }
}

void database_limit_learn(struct database *database, int64_t began_ms, bool is_written,
                          struct err *err)
{
    if (is_written) {
        limit_grow(database, clock_monotonic_ms() - began_ms);
    } else if (err->kind == ERR_TEMPORARY &&
               postgres_fault(database->postgres)->limit_met != POSTGRES_LIMIT_NONE) {
        limit_shrink(database, clock_monotonic_ms() - began_ms, err);
    }
}

void database_limit_batches(const struct database *database)
{
    if (database != NULL && database->is_shared && database->limit.rows > 0) {
        int64_t *records_max = &database->job->planner.records_max;

        *records_max = clamp(database->limit.rows, 1, *records_max > 0 ? *records_max : INT64_MAX);
    }
}
