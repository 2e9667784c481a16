/* The next batch of a SQL pipeline, while one is delivered.
 *
 *     a staged batch ─► there is a backlog: the next plan ─► its input read ─► its SQL run, in a
 *     transaction that stays open ─► the batch before is settled: both in one commit ─► staged
 *          ├ the transaction is gone: the batch before is settled alone, and the SQL runs again
 *          └ a stop, or a record's schema isn't known: nothing of the next batch is left
 *
 * So brokers have work while SQL runs, and two batches need one commit (S1). The transaction goes
 * when anything else is written to the ledger, and when brokers take too long: others wait for its
 * lock. A failure counts only when the SQL runs again. */
#include "parts/sql/staging.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "config/config_list.h"
#include "core/delivery_producer.h"
#include "kafka/client.h"
#include "ledger/ledger_database.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    PLAN_WAIT_MS = 200,
    OPEN_MS_MAX = 1000,
    READ_MS = 2, /* so soon there may be more records; later if there are none then */
    REST_MS = 20,
};

static bool is_ahead(const struct job *job)
{
    return job->staging != NULL && job->staging->active == &job->next;
}

void sql_drop_next(struct job *job)
{
    if (is_ahead(job)) {
        ledger_rollback(job->runtime.ledger);
        job->planner.tick = job->staging->tick_before;
        staging_free(job->staging);
        job->staging = NULL;
        active_batch_deinit(&job->next);
    }
}

/* ── plan and input ──────────────────────────────────────────────────────────────────────────── */

void sql_plan_next(struct job *job)
{
    struct planner *planner = &job->planner;
    bool at_once = plan_next_at_once(&job->runtime, job->active.plan.limited_by);
    struct tick before;
    struct err again;

    if (job->active.phase != PHASE_STAGED) {
        return;
    }
    tick_settled(&planner->tick, at_once);
    before = planner->tick;
    if (!at_once || job->retries || !plan_is_due(planner)) {
        return;
    }
    if (!ledger_check_file(job->runtime.ledger, config_path(job->runtime.config), &again) ||
        !plan_prepare(planner, &planner->estimate, PLAN_WAIT_MS, &job->next.plan, &again) ||
        job->next.plan.range_count == 0) {
        batch_deinit(&job->next.plan);
        planner->tick = before;
        return;
    }
    job->staging = staging_new(job, &job->next);
    job->staging->tick_before = before;
    job->staging->is_read_ahead = true;
    read_ahead_begin(&job->ahead, job->reader.source, job->translator, &job->next.plan,
                     (size_t)job->runtime.config->batch_max_bytes);
    records_reserve(&job->ahead.records, job->active.records.count + SOURCE_TAKE_MAX);
}

/* ── the SQL ─────────────────────────────────────────────────────────────────────────────────── */

static void load(struct staging *staging)
{
    struct active_batch *next = staging->active;
    int64_t *until = mem_array(next->plan.range_count, sizeof(*until));

    staging->epochs = mem_array(next->plan.range_count, sizeof(*staging->epochs));
    read_ahead_take(&staging->job->ahead, until, staging->epochs, &next->records);
    records_sort(&next->records, next->plan.range_count);
    staging_loaded(staging, until);
    free(until);
}

static void forget_run(struct staging *staging)
{
    ledger_rollback(staging->job->runtime.ledger);
    outbox_clear(&staging->active->outbox);
    config_list_deinit(&staging->unknown);
    free(staging->packed);
    staging->packed = NULL;
}

/* A failure comes again when the batch has its turn. The ledger would wait for its sync anyway.
 * The delivery does it first, or the producer would hold its records while the SQL runs. */
static void run(struct staging *staging)
{
    struct ledger *ledger = staging->job->runtime.ledger;
    struct err again;

    staging->is_tried = true;
    load(staging);
    if (delivery_await_disk(&staging->job->delivery, true, &again) &&
        ledger_begin_if_free(ledger, &again) && staging_run(staging, &again)) {
        ledger_leave_open(ledger);
        log_debug("batch %" PRId64 ": its SQL has run ahead", staging->active->plan.number);
    } else {
        forget_run(staging);
    }
    staging->ran_ms = wait_now_ms();
}

/* A step of its own: PostgreSQL may get its COMMIT before it. */
static void store_rows(struct staging *staging)
{
    struct ledger *ledger = staging->job->runtime.ledger;
    struct err again;

    if (!staging_owes_rows(staging) || !ledger_take_open(ledger)) {
        return;
    }
    if (ledger_database_put_rows(ledger, &staging->active->outbox.rows, &again)) {
        ledger_leave_open(ledger);
    } else {
        forget_run(staging);
    }
}

void sql_undo_next(struct job *job)
{
    if (is_ahead(job) && ledger_take_open(job->runtime.ledger)) {
        forget_run(job->staging);
    }
}

void sql_make_room(struct job *job)
{
    if (is_ahead(job) && wait_now_ms() - job->staging->ran_ms >= OPEN_MS_MAX) {
        sql_undo_next(job);
    }
}

/* No record was there: how long to wait for the next ones. */
static int wait_longer(struct staging *staging)
{
    int wait_ms = staging->read_ms < READ_MS ? READ_MS : staging->read_ms;

    staging->read_ms = 2 * wait_ms < REST_MS ? 2 * wait_ms : REST_MS;
    return wait_ms;
}

int sql_work_ahead(struct job *job)
{
    if (!is_ahead(job) || stop_requested(&job->runtime.loop.stop)) {
        return REST_MS;
    }
    if (job->staging->is_tried) {
        store_rows(job->staging);
        return REST_MS;
    }
    if (read_ahead_step(&job->ahead)) {
        job->staging->read_ms = 0;
        return 0;
    }
    if (job->ahead.lacks_schema) {
        sql_drop_next(job);
        return REST_MS;
    }
    if (!read_ahead_is_enough(&job->ahead) || !client_can_hold_sending() ||
        job->active.plan.sql.run_ms >= OPEN_MS_MAX) {
        return wait_longer(job->staging);
    }
    run(job->staging);
    return 0;
}

/* ── the batch before is settled ─────────────────────────────────────────────────────────────── */

bool sql_joins(struct job *job)
{
    return is_ahead(job) && !stop_requested(&job->runtime.loop.stop) &&
           ledger_take_open(job->runtime.ledger);
}

/* Its time begins with the end of the batch before. */
static void begin_now(struct job *job)
{
    struct batch *plan = &job->next.plan;

    plan->started_ms = job->delivery.acknowledged_ms;
    if (job->planner.tick.interval_ms == 0) {
        plan->tick_ms = plan->started_ms;
    }
}

bool sql_store_next(struct job *job, struct err *err)
{
    begin_now(job);
    return staging_store(job->staging, err);
}

void sql_begin_next(struct job *job, bool joined)
{
    if (!is_ahead(job)) {
        return;
    }
    if (!joined && (job->ahead.lacks_schema || stop_requested(&job->runtime.loop.stop))) {
        sql_drop_next(job);
        return;
    }
    begin_now(job);
    plan_adopt(&job->planner, &job->next.plan);
    job->active.records = job->next.records;
    job->active.outbox = job->next.outbox;
    job->next = (struct active_batch){0};
    job->staging->active = &job->active;
    if (joined) {
        staging_finish(job->staging);
    } else { /* the SQL runs now, and batch_time() says so */
        job->staging->run.time_ms = clock_wall_ms(&job->runtime.clock);
    }
}
