/* A member's staged batch is all or nothing (G10, the batch in memory), so a batch that can't be
 * finished is given up:
 *
 *     trouble with the database, or an input is deleted ─────┐
 *     a new producer finds that others have gone on ─────────┼─► given up ─► all partitions are
 *     its transaction has expired: the next ones are smaller ┘               taken over again */
#include "job/sharing/members.h"

#include "base/clock.h"
#include "base/log.h"
#include "job/core/job_internal.h"
#include "job/core/keeper.h"
#include "job/database/database.h"
#include "kafka/client.h"

#include <inttypes.h>

enum {
    DROPS_COUNTED = 5, /* for the pause: the group isn't served meanwhile, so it stays below 2 s */
    DROP_SHOWN_MS = 10000,
    RECORDS_UNLIMITED = 1 << 24,
};

/* An input was deleted after the job had counted its partitions. The next count leaves it out, or
 * stops a job that can't do without it. */
static bool input_is_gone(const struct topics *topics, const struct err *err)
{
    return err->kind == ERR_DECISION && client_errors_is_missing((rd_kafka_resp_err_t)err->cause) &&
           !topics->needs_all && definition_find_input(&topics->definition, err->topic) >= 0;
}

bool members_reacquire(struct job *job, struct err *err)
{
    enum batch_phase phase = job->active.phase;

    if (!job->topics.keeper->shares_inputs) {
        return false;
    }
    if (input_is_gone(&job->topics, err)) {
        topics_recheck_soon(&job->topics);
    } else if (job->database == NULL || err->kind != ERR_TEMPORARY) {
        return false;
    }
    if (phase != PHASE_IDLE && phase != PHASE_PLANNED && phase != PHASE_STAGED) {
        return false;
    }
    log_warning("%s; %sthis process takes its partitions over again", err->text,
                phase == PHASE_IDLE ? "" : "the batch is given up, and ");
    if (phase == PHASE_IDLE) {
        group_assignment_reassign(&job->topics.assignment);
    } else {
        settle_nothing(job);
    }
    job->members.drops++;
    job->members.dropped_ms = clock_monotonic_ms();
    memcpy(job->members.dropped_for, err->text, sizeof(job->members.dropped_for));
    return loop_back_off(&job->runtime.loop,
                         job->members.drops < DROPS_COUNTED ? job->members.drops : DROPS_COUNTED,
                         err);
}

const char *members_why_dropping(const struct job *job)
{
    return job->members.drops > 1 && clock_monotonic_ms() - job->members.dropped_ms < DROP_SHOWN_MS
               ? job->members.dropped_for
               : NULL;
}

/* How long ago the batch's transaction began; 0 = it had none. */
static int64_t transaction_age_ms(const struct job *job)
{
    if (job->delivery.slice_ms < job->active.plan.started_ms) {
        return 0;
    }
    return clock_now_ms(&job->runtime.clock) - job->delivery.slice_ms;
}

void members_shrink_batches(struct job *job)
{
    struct batch *plan = &job->active.plan;
    int64_t half = batch_half(plan);

    if (job->active.complete || half == 0 ||
        transaction_age_ms(job) < job->runtime.config->transaction_timeout_ms) {
        return;
    }
    job->planner.records_max = half;
    log_warning("batch %" PRId64 " wasn't committed within transaction.timeout.ms: it is given up, "
                "and the next one takes %" PRId64 " records at most",
                plan->number, job->planner.records_max);
    batch_empty(plan);
}

void members_settled(struct job *job)
{
    const struct config *config = job->runtime.config;
    int64_t took_ms = clock_now_ms(&job->runtime.clock) - job->active.plan.started_ms;
    int64_t *records_max = &job->planner.records_max;

    job->members.drops = 0;
    if (transaction_age_ms(job) < config->transaction_timeout_ms / 4 &&
        took_ms < config->max_poll_interval_ms / 4) {
        *records_max = *records_max < RECORDS_UNLIMITED ? 2 * *records_max : 0;
    }
    database_limit_batches(job->database);
}
