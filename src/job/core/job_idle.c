/* Between two batches: waiting for the tick, planning, and what needs doing now and then. */
#include "job/core/job_internal.h"

#include "base/mem.h"
#include "job/core/keeper.h"
#include "job/core/plan_ends.h"
#include "job/core/topics_inputs.h"
#include "job/core/late_writes.h"
#include "ledger/ledger_cache.h"
#include "job/database/database.h"
#include "job/sharing/members.h"
#include "job/guards/until_end.h"

#include <stdlib.h>

enum {
    TRIM_AFTER_MS = 3000, /* since the last batch */
    REST_STEP_MS = 1000,  /* with nothing under way only signals and ticks are waited for */
    REST_AFTER_MS = 1000, /* since the last batch */
    BUSY_IDLE_MS = 20,    /* interval 0: how soon to look again when there was nothing */
};

/* Gives free memory and disk space back to the system once no batch has come for a while. */
static void trim_memory_and_wal(struct job *job)
{
    int64_t now_ms = clock_now_ms(&job->runtime.clock);
    int64_t last_ms = job->delivery.acknowledged_ms;

    if (now_ms - last_ms < TRIM_AFTER_MS) {
        return;
    }
    ledger_shrink_wal(job->runtime.ledger);
    if (last_ms > job->memory_trimmed_ms) {
        ledger_release_memory(job->runtime.ledger);
        mem_trim();
        job->memory_trimmed_ms = now_ms;
    }
}

bool job_keep_ledger_small(struct job *job, struct err *err)
{
    struct err trouble;

    /* Large batches write the same pages again and again. A later checkpoint copies each once. */
    if (!job->has_large_batches || !ledger_wal_may_grow(job->runtime.ledger)) {
        ledger_checkpoint_wal(job->runtime.ledger);
    }
    if (ledger_prune(job->runtime.ledger, job->runtime.config->ledger_keep_batches, &trouble) ||
        trouble.kind == ERR_LEDGER_FULL) { /* the next transaction waits for room, and says so */
        return true;
    }
    *err = trouble;
    return false;
}

/* When no record has come for a while, the reader waits at the end offsets of all inputs. It
 * notices new records, so the plan needn't ask the brokers at each tick. */
static bool rest(struct job *job, struct err *err)
{
    const struct topics *topics = &job->topics;
    struct source_start *places;
    size_t count = 0;
    bool ok;

    if (source_rests(job->reader.source) || !plan_ends_reached(&job->planner) ||
        clock_now_ms(&job->runtime.clock) - job->delivery.acknowledged_ms < REST_AFTER_MS) {
        return true;
    }
    places = mem_array(topics->inputs.count, sizeof(*places));
    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        const struct ledger_input *input = &topics->inputs.items[i];

        places[count++] = (struct source_start){.topic = input->topic,
                                                .topic_id = topics_inputs_id(topics, input),
                                                .partition = input->partition,
                                                .offset = input->next_offset,
                                                .leader_epoch = input->leader_epoch};
    }
    ok = source_wait_at_ends(job->reader.source, places, count, err);
    free(places);
    return ok;
}

static bool wait_for_tick(struct job *job, int64_t wait_ms, struct err *err)
{
    bool marks_rest = group_offsets_idle(job->mark.writer) && !job->mark.owed;
    int64_t step_ms = marks_rest ? REST_STEP_MS : JOB_STEP_MS;

    if (!job->topics.keeper->idle(&job->recovery, err) ||
        (plan_ends_reached(&job->planner) && !source_pause(job->reader.source, &wait_ms, err))) {
        return false;
    }
    status_idle(job);
    trim_memory_and_wal(job);
    loop_wait(&job->runtime.loop, (int)(wait_ms < step_ms ? wait_ms : step_ms));
    return true;
}

/* The tick is due. */
static bool plan(struct job *job, struct err *err)
{
    if (!job_keep_ledger_small(job, err) || !ledger_check_file(job->runtime.ledger, err) ||
        !start_refresh(job, err)) {
        return false;
    }
    if (!job->topics.keeper->ready(&job->recovery, err)) {
        return false;
    }
    if (job->database != NULL) {
        database_plan_follow(job->database);
    }
    /* Records that wait for a retry go before new ones. Their topic may have been paused. */
    job->retries |= job->retry_inputs != 0 &&
                    job->retry_inputs != definition_hash_inputs(&job->topics.definition);
    if (job->active.phase == PHASE_IDLE && job->retries &&
        !stage_plan_retry(job, database_retry_source(job->database), err)) {
        return false;
    }
    return job->active.phase != PHASE_IDLE ||
           plan_make(&job->planner, &job->delivery.unsynced, err);
}

static bool is_at_end(struct job *job)
{
    if (!job->planner.until_end || job->retries || !until_end_is_reached(&job->planner)) {
        return false;
    }
    return job->database == NULL || database_is_at_end(job->database);
}

bool job_idle(struct job *job, bool *done_out, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    int64_t wait_ms;
    bool nothing_ours = false;

    if (!loop_turn(&runtime->loop, err) || !runtime_commit_warnings(runtime, 0, err)) {
        return false;
    }
    *done_out = stop_requested(&runtime->loop.stop) || is_at_end(job);
    if (*done_out) {
        return true;
    }
    if (!late_writes_step(&job->recovery, false, err) ||
        (job->delivery.membership != NULL && !members_step(job, &nothing_ours, err))) {
        return false;
    }
    if (nothing_ours) {
        job->planner.planned_ms = clock_now_ms(&runtime->clock); /* caps don't add up meanwhile */
        loop_wait(&runtime->loop, JOB_STEP_MS);
        /* What the group has given may be newer than what we know of the topics. */
        return !group_assignment_any(&job->topics.assignment, PARTITION_ASSIGNED) ||
               start_refresh(job, err);
    }
    wait_ms = tick_wait(&job->planner.tick, clock_now_ms(&runtime->clock));
    if (wait_ms > 0) {
        return wait_for_tick(job, wait_ms, err);
    }
    if (!plan(job, err)) {
        return false;
    }
    if (job->active.phase != PHASE_IDLE) {
        return true;
    }
    if (job->planner.tick.interval_ms == 0) {
        status_idle(job);
        trim_memory_and_wal(job);
        loop_wait(&runtime->loop, BUSY_IDLE_MS);
    }
    return rest(job, err) && job->topics.keeper->idle(&job->recovery, err);
}
