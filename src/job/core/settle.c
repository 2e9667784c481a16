/* Settling a batch: its outcome and the inputs' next offsets in one ledger transaction, with the
 * next plan when its tick is due.
 *
 *     mark under way awaited → next plan prepared → commit → applied in memory → mark owed
 *
 * A transaction that failed leaves everything in memory as it was. What is committed can't be taken
 * back, so nothing after the commit fails. */
#include "job/core/job_internal.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/core/delivery_producer.h"
#include "job/core/keeper.h"
#include "job/core/topics_outputs.h"
#include "job/guards/topic_pause.h"
#include "job/sharing/members.h"

#include <stdlib.h>
#include <string.h>

enum { JOIN_WAIT_MS = 200 };

/* What the batch leaves in the ledger. */
struct settlement {
    struct ledger_settlement row; /* borrows the arrays below */
    struct ledger_input *inputs;  /* beside the batch's ranges */
    int64_t *input_records;
    struct rate_estimate estimate; /* the rate's state with this batch */
};

/* Its inputs move when the ledger stages it. */
static void fill_staged(struct ledger_settlement *row, const struct active_batch *active)
{
    row->was_staged = true;
    row->records = active->plan.sql.records;
    row->outputs = (int64_t)(active->outbox.count - active->outbox.lost);
}

static void fill_inputs(struct settlement *settlement, const struct job *job)
{
    const struct batch *batch = &job->active.plan;
    struct ledger_settlement *row = &settlement->row;

    settlement->inputs = mem_array(batch->range_count, sizeof(*settlement->inputs));
    settlement->input_records = mem_array(batch->range_count, sizeof(int64_t));
    for (size_t r = 0; r < batch->range_count; r++) {
        const struct range *range = &batch->ranges[r];
        const struct definition_input *input = &batch->definition.inputs[range->input];

        if (range->until == range->from) {
            continue; /* another process has it now */
        }
        settlement->inputs[r] = (struct ledger_input){
            .topic = input->topic,
            .partition = range->partition,
            .next_offset = range->until,
            .leader_epoch = job->reader.readings[r].epoch,
        };
        memcpy(settlement->inputs[r].topic_id, input->topic_id, TOPIC_ID_SIZE);
        settlement->input_records[r] = active_batch_records(&job->active, r);
        row->records += settlement->input_records[r];
    }
    row->outputs = row->records; /* each record makes one */
    row->inputs = settlement->inputs;
    row->input_records = settlement->input_records;
    row->input_count = batch->range_count;
}

static void settlement_init(struct settlement *settlement, const struct job *job)
{
    const struct active_batch *active = &job->active;
    int64_t acknowledged_ms = job->delivery.acknowledged_ms;
    int64_t scheduling_ms = active->plan.started_ms - active->plan.tick_ms;

    *settlement = (struct settlement){
        .row =
            {
                .batch = active->plan.number,
                .ended_ms = acknowledged_ms,
                .settled_wall_ms = clock_wall_ms(&job->runtime.clock),
                .processing_ms = acknowledged_ms - active->plan.started_ms,
                .scheduling_ms = scheduling_ms > 0 ? scheduling_ms : 0,
                .found = active->found_delivered,
                .recovered = active->recovered,
            },
        .estimate = job->planner.estimate,
    };
    if (active->plan.is_staged) {
        fill_staged(&settlement->row, active);
    } else {
        fill_inputs(settlement, job);
    }
    if (job->runtime.config->backpressure && !active->recovered) {
        rates_count(&job->planner, &settlement->row, &settlement->estimate);
    }
}

static void settlement_deinit(struct settlement *settlement)
{
    free(settlement->inputs);
    free(settlement->input_records);
}

struct settling {
    struct job *job;
    struct settlement settlement;
    struct batch next; /* planned in the same transaction when it has ranges */
};

/* ---- what can fail ---- */

static bool prepare_next(struct settling *settling, struct err *err)
{
    struct job *job = settling->job;

    if (!ledger_check_file(job->runtime.ledger, err)) {
        return false;
    }
    if (plan_prepare(&job->planner, &settling->settlement.estimate, JOIN_WAIT_MS, &settling->next,
                     err)) {
        return true;
    }
    /* Trouble with one topic mustn't keep this batch unsettled. The next plan meets it again. */
    return err->topic[0] != '\0';
}

/* True: the next batch's rows are under way. It is staged at once, and that sync does for both. A
 * power failure before it is like a kill before the settlement. */
static bool syncs_with_next(const struct job *job)
{
    return job->topics.keeper->stores_plans && job->next.run.records != NULL;
}

/* Within one transaction of the ledger. */
static bool settle_steps(void *arg, struct err *err)
{
    struct settling *settling = arg;
    struct job *job = settling->job;
    struct runtime *runtime = &job->runtime;
    enum limited_by limited = job->active.plan.limited_by;
    bool ok;

    stop_serve(&runtime->loop.stop);
    if (stop_requested(&runtime->loop.stop)) {
        batch_deinit(&settling->next); /* the stop came while somebody's lock was waited for */
    }
    /* A member of a shared job stores the plan only now, with its outcome. */
    if (job->active.plan.number != runtime->identity->batch) {
        ok = job->active.plan.is_staged ? stage_store(job, err)
                                        : plan_store(&job->planner, &job->active.plan, err);
        if (!ok) {
            return false;
        }
    }
    if (syncs_with_next(job)) {
        ledger_defer_sync(runtime->ledger);
    }
    if (!ledger_settle(runtime->ledger, &settling->settlement.row, err)) {
        return false;
    }
    if (limited != LIMITED_NONE && limited != LIMITED_MEMORY &&
        !plan_next_at_once(runtime, limited) &&
        !rates_note_gaps(&job->planner, &settling->settlement.row, err)) {
        return false;
    }
    if (settling->next.range_count > 0) {
        ok = plan_store(&job->planner, &settling->next, err); /* with the outputs' places */
    } else {
        ok = topics_outputs_store(&job->topics, err);
    }
    if (ok && job->delivery.transaction != NULL) {
        ok = topics_outputs_store_committed(&job->topics, err);
    }
    return ok && failpoint("settle-before-commit", err);
}

/* True: the job may go on while the disk still writes the settlement. */
static bool may_sync_later(const struct settling *settling)
{
    if (!settling->job->topics.keeper->stores_plans) {
        return true; /* the ledger is only a diary: its next entry waits for this one */
    }
    if (settling->next.range_count == 0) {
        return syncs_with_next(settling->job); /* else there is nothing to do meanwhile */
    }
    /* The next batch waits for the disk: a transaction with its commit (T8, the group leads), an
     * idempotent producer with its first record (R0, the stored definition). */
    return true;
}

static bool commit(struct settling *settling, struct err *err)
{
    struct job *job = settling->job;
    bool is_diary = !job->topics.keeper->stores_plans;
    bool synced;

    if (is_diary && !ledger_synced(job->runtime.ledger, true, &synced, err)) {
        return false;
    }
    if (may_sync_later(settling)) {
        if (!runtime_transaction_unsynced(&job->runtime, settle_steps, settling, err)) {
            return false;
        }
        job->delivery.unsynced |= !is_diary && settling->next.range_count > 0;
    } else if (!runtime_transaction(&job->runtime, settle_steps, settling, err)) {
        return false;
    }
    return (settling->next.range_count > 0 || delivery_await_disk(&job->delivery, true, err)) &&
           failpoint("settle-after-commit", err);
}

/* ---- what is committed ---- */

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
    if (job->pipeline != NULL && job->topics.keeper->shares_inputs) {
        stage_give_up(job);
        /* Some of the batch may be committed (G7, going on from the group). */
        group_assignment_reassign(&job->topics.assignment);
    }
    end_batch(job, MOVE_DROP);
}

/* Memory learns what the ledger knows. */
static void apply(struct job *job, const struct settlement *settlement)
{
    if (!job->topics.keeper->stores_plans) {
        if (job->active.plan.is_staged) {
            stage_stored(job);
        } else {
            plan_stored(&job->planner);
        }
    }
    if (!job->active.plan.is_staged) {
        topics_settled(&job->topics, &job->active.plan, settlement->inputs);
    }
    if (job->topics.paused_count > 0) {
        topic_pause_settled(&job->topics, &job->active.plan);
    }
    topics_outputs_stored(&job->topics);
    job->planner.estimate = settlement->estimate;
    job->mark.owed |= job->topics.keeper->marks_later;
    end_batch(job, MOVE_SETTLE);
}

void settle_write_mark(struct job *job, bool at_once)
{
    if (!job->delivery.unsynced) {
        group_mark_write_owed(&job->mark, at_once);
    }
}

/* ---- all of it ---- */

/* With `join`, the next batch comes along if it is ready. */
static bool commit_all(struct settling *settling, bool join, struct err *err)
{
    struct job *job = settling->job;

    if (!group_mark_wait(&job->mark, err)) {
        return false;
    }
    if (join && plan_is_stored_first(&job->planner) && plan_is_due(&job->planner) &&
        !prepare_next(settling, err)) {
        return false;
    }
    return commit(settling, err);
}

bool settle_batch(struct job *job, bool join, struct err *err)
{
    struct settling settling = {.job = job};
    bool ok;

    if (!job->active.plan.is_staged) {
        tick_settled(&job->planner.tick,
                     plan_next_at_once(&job->runtime, job->active.plan.limited_by));
    }
    status_delivered(job);
    settlement_init(&settling.settlement, job);
    ok = commit_all(&settling, join, err);
    if (ok) {
        apply(job, &settling.settlement);
        ok = !job->mark.owed || failpoint("mark-before", err);
        settle_write_mark(job, false);
        status_settled(job, &settling.settlement.row);
        if (job->topics.keeper->shares_inputs) {
            members_settled(job);
        }
        if (job->pipeline != NULL) {
            stage_begin_next(job);
        }
    }
    if (ok && settling.next.range_count > 0) {
        plan_adopt(&job->planner, &settling.next);
    }
    batch_deinit(&settling.next);
    settlement_deinit(&settling.settlement);
    return ok;
}
