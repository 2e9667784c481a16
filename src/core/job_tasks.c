/* The tasks of the loop: what goes on while a batch is delivered, or while anything waits. */
#include "core/job_internal.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "parts/status/input_lag.h"
#include "parts/held/held.h"

#include <inttypes.h>

/* Of the batch under way, with what recovery found. */
static int64_t acknowledged(const struct job *job)
{
    return job->active.phase != PHASE_DELIVERING
               ? 0
               : job->active.found_delivered +
                     (int64_t)(job->delivery.sent - producer_in_flight(job->delivery.producer));
}

static int64_t marked(const struct job *job)
{
    return job->mark.writer == NULL ? 0 : group_offsets_written(job->mark.writer);
}

/* ---- signals ---- */

static void log_state(const struct job *job)
{
    const struct runtime *runtime = &job->runtime;

    log_notice("state: %s, batch %" PRId64 ", settled %" PRId64 ", in flight %" PRIu64
               ", acknowledged %" PRId64 ", mark %" PRId64 ", WAL %" PRId64 " bytes",
               active_batch_phase_name(job->active.phase), runtime->identity->batch,
               runtime->identity->settled, producer_in_flight(job->delivery.producer),
               acknowledged(job), marked(job),
               runtime->ledger == NULL ? 0 : ledger_wal_bytes(runtime->ledger));
}

static void serve_signals(void *arg)
{
    struct job *job = arg;
    struct stop *stop = &job->runtime.loop.stop;

    stop_serve(stop);
    if (stop->state_wanted) {
        stop->state_wanted = false;
        log_state(job);
    }
    if (stop->reload_wanted) { /* also while a broker is waited for: it may be for the password */
        stop->reload_wanted = false;
        reload_settings(job);
    }
}

static bool step_signals(void *arg, struct err *err)
{
    (void)err;
    serve_signals(arg);
    return true;
}

static int fd_signals(void *arg)
{
    return ((struct job *)arg)->runtime.loop.stop.fd;
}

static bool step_stop(void *arg, struct err *err)
{
    const struct job *job = arg;

    return !stop_forced(&job->runtime.loop.stop) || err_set(err, ERR_FORCED, 0, "stopped at once");
}

/* ---- status ---- */

/* Topics of the settings that the next plan leaves out, because they aren't there. */
static size_t missing_inputs(const struct job *job)
{
    return job->topics.missing.count;
}

/* What was last seen of a partition that another process reads now would look like a backlog. */
static void forget_ends_of_others(struct topics *topics)
{
    for (size_t i = 0; topics->shards.shared && i < topics->inputs.count; i++) {
        struct ledger_input *input = &topics->inputs.items[i];

        if (shards_state(&topics->shards, input->topic, input->partition) != SHARD_OURS) {
            input->end_offset = -1;
        }
    }
}

static void fill_status(void *arg, struct status_snapshot *snapshot_out)
{
    struct job *job = arg;

    forget_ends_of_others(&job->topics);
    *snapshot_out = (struct status_snapshot){
        /* A transaction brings its mark with it. */
        .marked =
            topics_is_transactional(&job->topics) ? job->runtime.identity->settled : marked(job),
        .in_flight = producer_in_flight(job->delivery.producer),
        .acknowledged = acknowledged(job),
        .missing_inputs = missing_inputs(job),
        .inputs = job->topics.inputs.items,
        .input_count = job->topics.inputs.count,
        .ends_known = job->planner.ends_ms > 0 || job->planner.log_ends_ms > 0,
    };
    job_trouble_find(job, snapshot_out);
}

static bool step_status(void *arg, struct err *err)
{
    struct job *job = arg;

    (void)err;
    status_turn(&job->status);
    batch_log_turn(&job->log, &job->active, acknowledged(job), clock_now_ms(&job->runtime.clock));
    return true;
}

static void alive_status(void *arg)
{
    status_alive(&((struct job *)arg)->status);
}

/* ---- brokers ---- */

static bool step_brokers(void *arg, struct err *err)
{
    struct job *job = arg;

    (void)err;
    job_trouble_step(job);
    broker_settings_step(job->topics.brokers);
    return true;
}

static void alive_lag(void *arg)
{
    input_lag_turn(&((struct job *)arg)->planner);
}

static bool step_lag(void *arg, struct err *err)
{
    (void)err;
    alive_lag(arg);
    return true;
}

static bool step_producer(void *arg, struct err *err)
{
    const struct job *job = arg;

    (void)err;
    if (job->delivery.producer != NULL) {
        producer_poll(job->delivery.producer, 0);
    }
    return true;
}

static int fd_producer(void *arg)
{
    const struct job *job = arg;

    return job->delivery.producer == NULL ? -1 : producer_fd(job->delivery.producer);
}

static int fd_reader(void *arg)
{
    const struct job *job = arg;

    return job->reader.part_count > 0 ? source_fd(job->reader.source) : -1;
}

/* ---- the mark ---- */

static bool step_mark(void *arg, struct err *err)
{
    struct job *job = arg;
    int64_t before = marked(job);

    if (!group_offsets_step(job->mark.writer, err)) {
        if (!topics_is_held(&job->topics, err->topic)) {
            return false;
        }
        log_debug("%s", err->text);
        job->mark.owed = true; /* the next one is written without that topic */
    }
    settle_write_mark(job, false);
    if (marked(job) > before && failpoint("mark-after")) {
        return err_set(err, ERR_FAILED, 0, "failpoint");
    }
    return true;
}

static int fd_mark(void *arg)
{
    return group_offsets_fd(((struct job *)arg)->mark.writer);
}

/* ---- a SQL pipeline's next batch ---- */

static bool step_next_batch(void *arg, struct err *err)
{
    (void)err;
    stage_next_make_room(arg);
    return true;
}

static void alive_next_batch(void *arg)
{
    stage_next_make_room(arg);
}

/* ---- all of them ---- */

static void add(struct job *job, const struct loop_task *tasks, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct loop_task task = tasks[i];

        task.arg = job;
        loop_add(&job->runtime.loop, &task);
    }
}

void job_tasks_add_first(struct job *job)
{
    static const struct loop_task TASKS[] = {
        {.name = "signals", .step = step_signals, .alive = serve_signals, .fd = fd_signals},
        {.name = "status", .step = step_status, .alive = alive_status},
    };

    job->status.fill = fill_status;
    job->status.arg = job;
    add(job, TASKS, sizeof(TASKS) / sizeof(TASKS[0]));
}

void job_tasks_add(struct job *job)
{
    static const struct loop_task TASKS[] = {
        {.name = "stop", .step = step_stop},
        {.name = "brokers", .step = step_brokers},
        {.name = "lag", .step = step_lag, .alive = alive_lag},
        {.name = "producer", .step = step_producer, .fd = fd_producer},
        {.name = "reader", .fd = fd_reader},
        {.name = "mark", .step = step_mark, .fd = fd_mark},
        {.name = "next batch", .step = step_next_batch, .alive = alive_next_batch},
    };

    add(job, TASKS, sizeof(TASKS) / sizeof(TASKS[0]));
}
