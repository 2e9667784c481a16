/* A pipeline's next batch is begun while one batch is delivered.
 *
 *     a staged batch ─► there is a backlog: the next plan ─► its input is read ─► output.table
 *     makes its rows for PostgreSQL ─► the batch before is settled ─► the next one is the batch
 *     under way, and stage.c does the rest
 *          └ a stop, or a record's schema isn't known: nothing of the next batch is left
 *
 * The ledger learns nothing of the next batch here. A failure comes again when the batch has its
 * turn, and counts only then. */
#include "job/stage/stage_internal.h"

#include "job/core/plan_ends.h"

#include <stdlib.h>

enum {
    PLAN_WAIT_MS = 200,
    SYNC_MS = 1,
    REST_MS = 20,
};

static bool next_is_planned(const struct job *job)
{
    return job->next.plan.range_count > 0;
}

static void next_forget_run(struct next_batch *next)
{
    batch_run_drop_asides(&next->run);
    free(next->partitions);
    next->partitions = NULL;
    next->run = (struct batch_run){0};
}

void stage_drop_next(struct job *job)
{
    output_table_drop(job->pipeline->table);
    next_forget_run(&job->next);
    if (next_is_planned(job)) {
        job->planner.tick = job->next.tick_before;
        batch_deinit(&job->next.plan);
    }
}

/* A member's inputs move only when its batch is settled. So the plan has got the leader epochs from
 * before that batch, and brokers would take these for a truncated log (I1, the leader epoch). */
static void next_take_epochs(struct job *job)
{
    struct batch *plan = &job->next.plan;

    for (size_t i = 0; i < plan->range_count; i++) {
        struct range *range = &plan->ranges[i];
        int64_t before = batch_find_range(
            &job->active.plan, plan->definition.inputs[range->input].topic, range->partition);

        if (before >= 0) {
            range->leader_epoch = job->staging->epochs[before];
        }
    }
}

void stage_plan_next(struct job *job)
{
    struct planner *planner = &job->planner;
    struct next_batch *next = &job->next;
    bool at_once = plan_next_at_once(&job->runtime, job->active.plan.limited_by);
    struct err again;

    tick_settled(&planner->tick, at_once);
    if (!at_once || job->has_large_batches || job->retries || !plan_is_due(planner)) {
        return;
    }
    *next = (struct next_batch){.tick_before = planner->tick,
                                .assignment_changes = job->topics.assignment.changes};
    if (!ledger_check_file(job->runtime.ledger, &again) ||
        !plan_prepare(planner, &planner->estimate, PLAN_WAIT_MS, &next->plan, &again) ||
        !next_is_planned(job)) {
        batch_deinit(&next->plan);
        planner->tick = next->tick_before;
        return;
    }
    plan_ends_ask(planner); /* for the batch after that: the answer comes during the delivery */
    if (job->staging != NULL) {
        next_take_epochs(job);
    }
    read_ahead_begin(&job->ahead, job->reader.source, &next->plan, stage_loader(job));
    records_reserve(&job->ahead.records, job->active.records.count + SOURCE_TAKE_MAX);
}

/* No record was there: how long to wait for the next ones. A fetch takes a few milliseconds, and
 * sleeping on should add only a quarter to that. */
static int next_wait_longer(struct next_batch *next)
{
    int wait_ms = next->waited_ms / 4 + 1;

    next->waited_ms += wait_ms < REST_MS ? wait_ms : 0;
    return wait_ms;
}

/* All its input is read. Returns as stage_step_next. */
static int next_make_rows(struct job *job)
{
    struct next_batch *next = &job->next;
    struct records *records = &job->ahead.records;
    struct err ignored;
    bool is_synced;

    if (job->pipeline->sql != NULL) {
        return REST_MS; /* SQL runs in the batch's transaction */
    }
    if (next->run.records == NULL) {
        /* While the ledger is synced, reading it would wait, and PostgreSQL would get no rows. */
        if (output_table_reads_ledger(job->pipeline->table) &&
            (!ledger_synced(job->runtime.ledger, false, &is_synced, &ignored) || !is_synced)) {
            return SYNC_MS;
        }
        records_sort(records, next->plan.range_count);
        next->partitions = stage_count_partitions(job, &next->plan.definition);
        next->run = (struct batch_run){.batch = &next->plan,
                                       .records = records,
                                       .limit = records->count,
                                       .partitions = next->partitions,
                                       .two_clusters = job->runtime.config->two_clusters};
        stage_limit_run(job, &next->run);
        output_table_begin(job->pipeline->table, &next->run);
    }
    return output_table_step(job->pipeline->table) ? 0 : REST_MS;
}

int stage_step_next(struct job *job)
{
    if (!next_is_planned(job) || stop_requested(&job->runtime.loop.stop)) {
        return REST_MS;
    }
    if (read_ahead_step(&job->ahead)) {
        job->next.waited_ms = 0;
        return 0;
    }
    if (job->ahead.needs_schema) {
        stage_drop_next(job);
        return REST_MS;
    }
    return read_ahead_is_enough(&job->ahead) ? next_make_rows(job) : next_wait_longer(&job->next);
}

void stage_begin_next(struct job *job)
{
    struct batch *plan = &job->next.plan;

    if (!next_is_planned(job)) {
        return;
    }
    if (job->ahead.needs_schema || stop_requested(&job->runtime.loop.stop)) {
        stage_drop_next(job);
        return;
    }
    if (job->delivery.interrupted ||
        job->next.assignment_changes != job->topics.assignment.changes) {
        stage_drop_next(job); /* a rebalance comes first */
        return;
    }
    if (job->next.run.records != NULL) {
        output_table_finish(job->pipeline->table);
        next_forget_run(&job->next);
    }
    plan->number = job->runtime.identity->batch + 1;  /* a member's ledger has counted on since */
    plan->started_ms = job->delivery.acknowledged_ms; /* with the end of the batch before */
    if (job->planner.tick.interval_ms == 0) {
        plan->tick_ms = plan->started_ms;
    }
    plan_adopt(&job->planner, plan);
    job->staging = staging_new(job);
    job->staging->is_read_ahead = true;
    plan_ends_renew(&job->planner); /* the delivery may have taken long */
}
