/* Settling a batch: its outcome and the inputs' next offsets in one ledger transaction, with the
 * next plan when its tick is due.
 *
 *     mark under way awaited → next plan prepared → commit → applied in memory → mark owed
 *
 * A SQL pipeline's next batch joins when its SQL has run meanwhile (stage_next.c).
 *
 * A transaction that failed leaves everything in memory as it was. What is committed can't be taken
 * back, so nothing behind the commit fails. */
#include "core/job_internal.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "core/settlement.h"
#include "kafka/client.h"
#include "core/plan_limits.h"
#include "core/delivery_producer.h"

#include <inttypes.h>

enum { JOIN_WAIT_MS = 200 };

struct settling {
    struct job *job;
    struct settlement settlement;
    struct batch next;   /* planned in the same transaction when it has ranges */
    bool is_next_staged; /* a SQL pipeline's next batch is staged in the same transaction */
};

/* ---- what can fail ---- */

/* What is wrong with a topic comes again once this batch is settled. */
static bool prepare_next(struct settling *settling, struct err *err)
{
    struct job *job = settling->job;

    return ledger_check_file(job->runtime.ledger, config_path(job->runtime.config), err) &&
           (plan_prepare(&job->planner, &settling->settlement.estimate, JOIN_WAIT_MS,
                         &settling->next, err) ||
            err->topic[0] != '\0');
}

/* Else the plan comes into the ledger with its outcome. */
static bool was_stored(const struct job *job)
{
    return job->active.plan.number == job->runtime.identity->batch;
}

static bool store_next(struct settling *settling, struct err *err)
{
    struct job *job = settling->job;

    return settling->is_next_staged         ? stage_next_store(job, err)
           : settling->next.range_count > 0 ? plan_store(&job->planner, &settling->next, err)
                                            : topics_store_places(&job->topics, err);
}

static bool settle_steps(void *arg, struct err *err)
{
    struct settling *settling = arg;
    struct runtime *runtime = &settling->job->runtime;

    stop_serve(&runtime->loop.stop);
    if (stop_requested(&runtime->loop.stop)) {
        batch_deinit(&settling->next); /* the stop came while somebody's lock was waited for */
    }
    if ((!was_stored(settling->job) &&
         !plan_store(&settling->job->planner, &settling->job->active.plan, err)) ||
        !ledger_settle(runtime->ledger, &settling->settlement.row, err) ||
        !store_next(settling, err)) {
        return false;
    }
    return !failpoint("settle-before-commit") || err_set(err, ERR_FAILED, 0, "failpoint");
}

/* The next batch's SQL has run in a transaction that is still open. When the disk is full that is
 * given up, and the caller settles this batch alone. */
static bool commit_with_next(struct settling *settling, struct err *err)
{
    struct job *job = settling->job;

    settling->is_next_staged = true;
    if (settle_steps(settling, err) && ledger_commit(job->runtime.ledger, err)) {
        job->delivery.unsynced = true;
        return !(failpoint("stage-after-commit") || failpoint("settle-after-commit")) ||
               err_set(err, ERR_FAILED, 0, "failpoint");
    }
    ledger_rollback(job->runtime.ledger);
    settling->is_next_staged = false;
    return err_action(err->kind) == ERR_PAUSE;
}

/* With a next plan the disk may still be writing when this returns: the producer holds that batch's
 * records until then (R0). Where the ledger is only a diary, nothing but its next entry waits
 * for the disk. */
static bool commit(struct settling *settling, struct err *err)
{
    struct job *job = settling->job;
    bool is_diary = job->topics.shards.shared;
    bool ahead = is_diary || (settling->next.range_count > 0 && client_can_hold_sending());
    bool synced;

    if (is_diary && !ledger_synced(job->runtime.ledger, true, &synced, err)) {
        return false;
    }
    if (!(ahead ? runtime_transaction_unsynced(&job->runtime, settle_steps, settling, err)
                : runtime_transaction(&job->runtime, settle_steps, settling, err))) {
        return false;
    }
    job->delivery.unsynced |= ahead && !is_diary;
    if (settling->next.range_count == 0 && !delivery_producer_sync(&job->delivery, true, err)) {
        return false;
    }
    return !failpoint("settle-after-commit") || err_set(err, ERR_FAILED, 0, "failpoint");
}

/* ---- what is committed ---- */

/* One relation of the time settings shows only while the job runs. */
static void warn_of_pace(struct job *job, const struct ledger_settlement *row)
{
    const struct config *config = job->runtime.config;
    double rate;

    if (!config->warn_of_pace || job->active.recovered ||
        !session_pace_add(&job->pace, row->records, row->processing_ms, config->fetch_max_records,
                          config->session_timeout_ms, &rate)) {
        return;
    }
    log_warning("fetch.max.records = %" PRId64 " records take %.0f ms at the %.0f records/s of the "
                "last batches, which should be below session.timeout.ms = %" PRId64 "; going on",
                config->fetch_max_records, (double)config->fetch_max_records * 1000 / rate, rate,
                config->session_timeout_ms);
}

/* Nothing is under way any more. */
static void end_batch(struct job *job, enum batch_move move)
{
    delivery_end(&job->delivery);
    delivery_settled(&job->delivery);
    active_batch_move(&job->active, move);
    records_deinit(&job->active.records);
    outbox_deinit(&job->active.outbox);
    job->runtime.loop.batch_active = false;
}

void settle_nothing(struct job *job)
{
    log_info(job->topics.shards.shared ? "other processes have the partitions of this batch"
                                       : "nothing is left of this batch");
    end_batch(job, MOVE_DROP);
}

/* Memory learns what the ledger knows. */
static void apply(struct job *job, const struct settlement *settlement)
{
    if (job->topics.shards.shared) {
        plan_stored(&job->planner);
    }
    if (!job->active.plan.is_staged) {
        topics_settled(&job->topics, &job->active.plan, settlement->inputs);
    }
    topics_places_stored(&job->topics);
    job->planner.estimate = settlement->estimate;
    batch_log_settled(&job->log, &job->active, &settlement->row, clock_now_ms(&job->runtime.clock));
    warn_of_pace(job, &settlement->row);
    job->mark.owed |= !active_batch_is_transactional(&job->active);
    end_batch(job, MOVE_SETTLE);
}

void settle_write_mark(struct job *job, bool at_once)
{
    if (!job->delivery.unsynced) {
        group_mark_write_owed(&job->mark, at_once);
    }
}

/* ---- all of it ---- */

bool settle_batch(struct job *job, bool join, struct err *err)
{
    struct settling settling = {.job = job};
    bool ok;

    if (!job->active.plan.is_staged) {
        tick_settled(&job->planner.tick,
                     plan_limits_next_at_once(&job->runtime, job->active.plan.limited_by));
    }
    settlement_init(&settling.settlement, job);
    ok = group_mark_wait(&job->mark, err) &&
         (!join || !plan_is_stored_first(&job->planner) || !plan_is_due(&job->planner) ||
          prepare_next(&settling, err)) &&
         (!join || !stage_next_joins(job) || commit_with_next(&settling, err)) &&
         (settling.is_next_staged || commit(&settling, err));
    if (ok) {
        apply(job, &settling.settlement);
        if (job->mark.owed && failpoint("mark-before")) {
            ok = err_set(err, ERR_FAILED, 0, "failpoint");
        }
        settle_write_mark(job, false);
        status_settled(&job->status);
        stage_next_begin(job, settling.is_next_staged);
    }
    if (ok && settling.next.range_count > 0) {
        plan_adopt(&job->planner, &settling.next);
    }
    batch_deinit(&settling.next);
    settlement_deinit(&settling.settlement);
    return ok;
}
