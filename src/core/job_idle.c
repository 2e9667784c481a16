/* Between two batches: waiting for the tick, planning, and what needs doing now and then. */
#include "core/job_internal.h"
#include "parts/members/sharing.h"

#include "base/mem.h"
#include "core/open_transactions.h"
#include "core/plan_ends.h"
#include "core/until_end.h"
#include "core/watch.h"
#include "core/keeper_group.h"

#include <stdlib.h>

enum {
    TRIM_AFTER_MS = 3000, /* memory is given back so long after the last batch */
    REST_SLICE_MS = 1000, /* with nothing under way only signals and ticks are waited for */
    REST_AFTER_MS = 1000, /* since the last batch */
    BUSY_IDLE_MS = 20,    /* interval 0: how soon to look again when there was nothing */
};

/* The group forgets a mark that is too old (T4). */
static bool refresh_mark(struct job *job, struct err *err)
{
    struct group_mark *mark = &job->mark;
    bool due = job->delivery.membership == NULL && /* a group with members forgets nothing */
               (mark->written_ms == 0 || clock_now_ms(&job->runtime.clock) - mark->written_ms >=
                                             broker_settings_mark_age_ms(job->topics.brokers));

    if (topics_is_transactional(&job->topics)) {
        return !due || transactional_mark_refresh(&job->recovery, err);
    }
    if (due && job->runtime.identity->settled > 0 && group_offsets_idle(mark->writer)) {
        group_mark_write(mark);
    }
    return true;
}

/* What batches took goes back to the system once none has come for a while. */
static void trim_memory(struct job *job)
{
    int64_t now_ms = clock_now_ms(&job->runtime.clock);
    int64_t last_ms = job->delivery.acknowledged_ms;

    if (last_ms > job->memory_trimmed_ms && now_ms - last_ms >= TRIM_AFTER_MS) {
        ledger_release_memory(job->runtime.ledger);
        mem_trim();
        job->memory_trimmed_ms = now_ms;
    }
}

bool job_keep_ledger_small(struct job *job, struct err *err)
{
    struct err trouble;

    ledger_checkpoint_wal(job->runtime.ledger);
    if (ledger_prune(job->runtime.ledger, job->runtime.config->ledger_keep_batches, &trouble) ||
        trouble.kind == ERR_LEDGER_FULL) { /* the next transaction waits for room, and says so */
        return true;
    }
    *err = trouble;
    return false;
}

/* Once nothing has come for a while the reader waits at the ends of all inputs, and tells when
 * something does. */
static bool rest(struct job *job, struct err *err)
{
    const struct topics *topics = &job->topics;
    struct source_start *places;
    size_t count = 0;
    bool ok;

    if (source_rests(job->reader.source) || !plan_end_offsets_reached(&job->planner) ||
        clock_now_ms(&job->runtime.clock) - job->delivery.acknowledged_ms < REST_AFTER_MS) {
        return true;
    }
    places = mem_array(topics->inputs.count, sizeof(*places));
    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        const struct ledger_input *input = &topics->inputs.items[i];

        places[count++] = (struct source_start){.topic = input->topic,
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
    int64_t slice_ms = marks_rest ? REST_SLICE_MS : JOB_SLICE_MS;

    if (!refresh_mark(job, err)) {
        return false;
    }
    open_transactions_look(&job->planner);
    trim_memory(job);
    loop_wait(&job->runtime.loop, (int)(wait_ms < slice_ms ? wait_ms : slice_ms));
    return true;
}

/* The tick is due. */
static bool plan(struct job *job, struct err *err)
{
    if (!job_keep_ledger_small(job, err) ||
        !ledger_check_file(job->runtime.ledger, config_path(job->runtime.config), err) ||
        !start_refresh(job, err)) {
        return false;
    }
    return (!topics_is_transactional(&job->topics) ||
            transactional_producer_ready(&job->recovery, err)) &&
           (!job->retries || stage_retry(job, err)) &&
           (job->active.phase != PHASE_IDLE || plan_make(&job->planner, err));
}

bool job_idle(struct job *job, bool *done_out, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    int64_t wait_ms;
    bool nothing_ours;

    if (!loop_turn(&runtime->loop, err)) {
        return false;
    }
    *done_out = stop_requested(&runtime->loop.stop) ||
                (job->planner.until_end && !job->retries && until_end_is_reached(&job->planner));
    if (*done_out) {
        return true;
    }
    if (!late_writes_step(&job->recovery, false, err) || !sharing_step(job, &nothing_ours, err)) {
        return false;
    }
    if (nothing_ours) {
        job->planner.planned_ms = clock_now_ms(&runtime->clock); /* caps don't add up meanwhile */
        loop_wait(&runtime->loop, JOB_SLICE_MS);
        /* What the group has given may be newer than what we know of the topics. */
        return !shards_any(&job->topics.shards, SHARD_GIVEN) || start_refresh(job, err);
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
        open_transactions_look(&job->planner);
        loop_wait(&runtime->loop, BUSY_IDLE_MS);
    }
    return rest(job, err) && refresh_mark(job, err);
}
