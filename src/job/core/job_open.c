/* Opens and closes what a running job holds: its steps, the ledger with the pipeline, and the
 * clients. Only job_take_over waits for a broker here; start.c does the rest. Another process may
 * have the ledger (ERR_LOCKED). */
#include "job/core/job_internal.h"

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/wait.h"
#include "job/core/earlier_run.h"
#include "job/core/delivery_producer.h"
#include "job/core/keeper.h"
#include "job/core/late_writes.h"
#include "job/core/plan_ends.h"
#include "job/database/database.h"
#include "job/guards/reconfigure.h"
#include "job/guards/until_end.h"
#include "job/sharing/members.h"
#include "kafka/client.h"
#include "kafka/client_reaper.h"
#include "kafka/membership.h"
#include "ledger/ledger_file.h"
#include "ledger/ledger_scratch.h"

#include <errno.h>
#include <stdlib.h>

/* What a delivery tells the job. */

static void plan_ahead(void *arg)
{
    struct job *job = arg;

    /* A pipeline asks earlier (stage_next.c). */
    if (!job->active.plan.is_staged && job->planner.tick.interval_ms == 0) {
        plan_ends_ask(&job->planner);
    }
}

static int read_next(void *arg)
{
    return stage_step_next(arg);
}

static bool read_gaps(void *arg, struct err *err)
{
    return late_writes_look(&((struct job *)arg)->recovery, false, err);
}

static bool read_firsts(void *arg, const struct first_ack *firsts, size_t count, struct err *err)
{
    return late_writes_read_firsts(&((struct job *)arg)->recovery, firsts, count, err);
}

void job_link_steps(struct job *job)
{
    struct runtime *runtime = &job->runtime;
    struct active_batch *active = &job->active;
    struct topics *topics = &job->topics;

    *topics = (struct topics){.runtime = runtime, .config = job->options->config, .active = active};
    job->reader = (struct reader){.runtime = runtime, .topics = topics, .active = active};
    job->mark = (struct group_mark){.runtime = runtime, .topics = topics};
    job->delivery = (struct delivery){
        .runtime = runtime,
        .topics = topics,
        .active = active,
        .reader = &job->reader,
        .mark = &job->mark,
        .events = {.all_sent = plan_ahead,
                   .meanwhile = read_next,
                   .gap_seen = read_gaps,
                   .read_firsts = read_firsts,
                   .arg = job},
    };
    job->planner = (struct planner){
        .runtime = runtime, .topics = topics, .active = active, .reader = &job->reader};
    job->recovery = (struct recovery){
        .runtime = runtime, .topics = topics, .active = active, .delivery = &job->delivery};
}

/* Two processes can't work with one ledger. Whoever starts a second one may want them to share. */
static bool refuse_second(const struct job *job, struct err *err)
{
    const struct err locked = *err;

    if (job->topics.keeper->shares_inputs) {
        return err_wrap(err, "each process that shares the job needs a ledger of its own: "
                             "start it in another folder, or set another ledger.path");
    }
    return err_set(err, ERR_LOCKED, 0,
                   "%s; if several processes shall do the job: oncesink-availability(7)",
                   locked.text);
}

/* A standby with a typo would look ready until it is needed. It has no ledger yet, whose tables and
 * indexes the SQL may need. So only errors count that no ledger would cure: a missing file
 * (ENOENT), a syntax error, and SQL that sends in the wrong mode (both EINVAL). */
static bool check_sql_early(const struct config *config, struct err *err)
{
    struct ledger *scratch = NULL;
    struct pipeline *pipeline = NULL;
    const bool ok = config->pipeline_sql == NULL ||
                    (ledger_scratch_open("", config->job_name, false, &scratch, err) &&
                     pipeline_open(config, scratch, 0, &pipeline, err));

    pipeline_close(pipeline);
    ledger_close(scratch);
    return ok || (err->cause != ENOENT && err->cause != EINVAL);
}

/* This may take for ever. So the service counts as up, and its status tells what it does. A script
 * that waits for the end prefers an error. */
bool job_take_over(struct job *job, struct err *err)
{
    const struct patience patience = loop_patience(&job->runtime.loop, -1);

    if (job->runtime.config->ledger_topic == NULL) {
        return true;
    }
    if (!ledger_topic_open(job->runtime.config, &patience, &job->ledger_topic, err)) {
        return err->kind == ERR_LOCKED && err_wrap(err, "a standby needs a ledger.path of its own");
    }
    if (!check_sql_early(job->runtime.config, err) || !status_listen(job, err)) {
        return false;
    }
    status_ready(job);
    return ledger_topic_take_over(job->ledger_topic, !job->options->until_end, err);
}

bool job_open_ledger(struct job *job, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct ledger_options options = ledger_file_options(runtime->config);
    bool found;

    options.stopped = patience.stopped;
    options.stopped_arg = patience.arg;
    options.locked = ledger_topic_lock(job->ledger_topic);
    if (!ledger_open(&options, &runtime->ledger, err)) {
        return err->kind == ERR_LOCKED && refuse_second(job, err);
    }
    runtime->identity = ledger_identity(runtime->ledger);
    /* Set before the next calls, which may wait for a lock. */
    runtime->loop.batch_active = runtime->identity->settled < runtime->identity->batch;
    clock_init(&runtime->clock, &CLOCK_SYSTEM, runtime->identity->last_ms);
    runtime->began_ms = clock_monotonic_ms();
    runtime->clock_began_ms = clock_now_ms(&runtime->clock);
    job->planner.planned_ms = runtime->clock_began_ms;
    if (!ledger_unsettled(runtime->ledger, &job->active.plan, &found, err) ||
        !ledger_draw_digits(runtime->incarnation, INCARNATION_SIZE, err) ||
        !ledger_start(runtime->ledger, runtime->incarnation, clock_wall_ms(&runtime->clock), err) ||
        !rates_open(&job->planner, err)) {
        return false;
    }
    if (found) {
        active_batch_find(&job->active);
    }
    if (!stage_open(job, err)) {
        return false;
    }
    job->database = database_new(job);
    job->recovery.database = job->database;
    job->recovery.pipeline = job->pipeline;
    return ledger_topic_keep_first(job->ledger_topic, runtime->ledger, err) &&
           reconfigure_note_settings(job, false, err) && failpoint("start-after-ledger", err);
}

bool job_open_clients(struct job *job, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    rd_kafka_t *admin;

    if (!client_new_admins(runtime->config, runtime->admin, err)) {
        return false;
    }
    admin = runtime->admin[SIDE_INPUTS]; /* the group is there */
    provenance_job(runtime->config->job_name, runtime->job_hash);
    job->topics.brokers = broker_settings_new(admin, runtime->config->delivery);
    if (runtime->config->two_clusters) {
        job->topics.other_brokers =
            broker_settings_new(runtime->admin[SIDE_OUTPUTS], runtime->config->delivery);
    }
    job->mark.writer = group_offsets_new(admin, runtime->config->group_id, runtime->identity->uuid,
                                         runtime->incarnation, runtime->identity->batch);
    return !job->topics.keeper->shares_inputs ||
           ((job->pipeline == NULL || earlier_run_note_start(runtime, true, err)) &&
            members_open(job, err));
}

/* Every message goes back to its consumer before that ends. */
void job_close(struct job *job)
{
    delivery_producer_end(&job->delivery, true);
    delivery_close(&job->delivery);
    database_free(job->database);
    stage_close(job);
    reader_close(&job->reader);
    read_ahead_drop(&job->ahead);
    membership_free(job->delivery.membership);
    range_reader_free(job->recovery.reader);
    group_offsets_free(job->mark.writer);
    plan_ends_deinit(&job->planner);
    until_end_deinit(&job->planner);
    topics_close(&job->topics);
    client_free_admins(job->runtime.admin);
    client_reaper_wait();
    free(job->runtime.transactional_id);
    pipeline_close(job->pipeline);
    ledger_topic_interrupt(job->ledger_topic);
    ledger_close(job->runtime.ledger);
    ledger_topic_close(job->ledger_topic);
    active_batch_deinit(&job->active);
}
