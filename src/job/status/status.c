/* What a running job tells others.
 *
 * A sign of life is given by whatever looks around: every turn of the loop, and every wait for a
 * broker or a lock in it. Metrics are written after each batch; a burst of small ones shares a
 * file. They are also written every few seconds: so an old file means a process that is gone or
 * hangs. */
#include "job/status/status.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "job/core/keeper.h"
#include "job/core/topics.h"
#include "job/database/database.h"
#include "job/status/metrics.h"
#include "job/status/status_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    METRICS_MS_MIN = 100,
    METRICS_MS = 2000,
    TELL_MS = 100,
    AGES_MS = 1000,
    HELD_MS_MIN = 2000, /* what was over sooner is no event */
    WORK_SIZE = 200,
};

/* Records of the batch under way, with what recovery found. */
static int64_t acknowledged(const struct job *job)
{
    return job->active.phase != PHASE_DELIVERING
               ? 0
               : job->active.found_delivered +
                     (int64_t)(job->delivery.sent - producer_in_flight(job->delivery.producer));
}

/* The last batch whose mark is in the group, 0 = none. */
static int64_t marked(const struct job *job)
{
    return job->mark.writer == NULL ? 0 : group_offsets_written(job->mark.writer);
}

static int64_t wal_bytes(const struct job *job)
{
    return job->runtime.ledger == NULL ? 0 : ledger_wal_bytes(job->runtime.ledger);
}

/* What was last seen of a partition that another process reads now would look like a backlog. */
static void forget_ends_of_others(struct topics *topics)
{
    for (size_t i = 0; i < topics->inputs.count; i++) {
        struct ledger_input *input = &topics->inputs.items[i];

        if (group_assignment_state(&topics->assignment, input->topic, input->partition) !=
            PARTITION_OWNED) {
            input->end_offset = -1;
        }
    }
}

/* ---- one line for people ---- */

/* How many offsets are left to be settled, as far as is known. */
static int64_t behind(const struct ledger_inputs *inputs)
{
    int64_t sum = 0;

    for (size_t i = 0; i < inputs->count; i++) {
        const struct ledger_input *input = &inputs->items[i];

        sum += input->end_offset > input->next_offset ? input->end_offset - input->next_offset : 0;
    }
    return sum;
}

static void describe_batch(const struct job *job, char *text, size_t size)
{
    const struct active_batch *active = &job->active;
    int used =
        snprintf(text, size, "batch %" PRId64 " (%" PRId64 " offsets) is %s", active->plan.number,
                 batch_planned(&active->plan), active_batch_phase_name(active->phase));

    if (active->phase == PHASE_DELIVERING) {
        snprintf(text + used, size - (size_t)used, ", %" PRId64 " records acknowledged",
                 acknowledged(job));
    }
}

static void describe_idle(const struct job *job, char *text, size_t size)
{
    int64_t settled = job->runtime.identity->settled;
    int64_t records = behind(&job->topics.inputs);

    if (job->planner.ends.asked_ms > 0 || job->planner.log_ends_ms > 0) {
        snprintf(text, size, "settled up to batch %" PRId64 ", %" PRId64 " record%s behind",
                 settled, records, records == 1 ? "" : "s");
    } else {
        snprintf(text, size, "settled up to batch %" PRId64 ", how far behind isn't known yet",
                 settled);
    }
}

/* In a shared job's oncesink_set_aside; −1 = unknown. */
static int64_t waiting_of(const struct job *job)
{
    return job->database == NULL ? -1 : database_waiting(job->database);
}

static bool job_is_standby(const struct job *job)
{
    return job->ledger_topic != NULL && ledger_topic_is_standby(job->ledger_topic);
}

static void status_describe(const struct job *job, char text[SD_NOTIFY_STATUS_SIZE])
{
    const char *trouble = job->status->trouble.text;
    const bool is_standby = job_is_standby(job);
    const char *mood = "";
    char work[WORK_SIZE];

    if (stop_requested(&job->runtime.loop.stop)) {
        mood = "stopping; ";
    } else if (!job->status->started && !is_standby) {
        mood = "starting; ";
    }

    if (is_standby) {
        snprintf(work, sizeof(work), "standby: another process runs the job");
    } else if (job->ledger_topic != NULL && job->runtime.ledger == NULL) {
        snprintf(work, sizeof(work), "taking the job over");
    } else if (job->active.phase == PHASE_IDLE) {
        describe_idle(job, work, sizeof(work));
    } else {
        describe_batch(job, work, sizeof(work));
    }
    if (waiting_of(job) > 0) {
        snprintf(work + strlen(work), sizeof(work) - strlen(work),
                 "; %" PRId64 " wait in oncesink_set_aside", waiting_of(job));
    }
    snprintf(text, SD_NOTIFY_STATUS_SIZE, "%s%s%s%s", mood, work, trouble[0] != '\0' ? "; " : "",
             trouble);
    text_clean(text, SD_NOTIFY_STATUS_SIZE);
}

static void look_at_job(struct job *job)
{
    forget_ends_of_others(&job->topics);
    trouble_watch(job);
    trouble_find(job, &job->status->trouble);
}

static bool has_metrics(const struct status *status)
{
    return status->metrics_path != NULL || status->http != NULL;
}

/* True: they differ from those in the ledger's lock. A job without metrics fetches no record for
 * its age: oncesink-recover status does that itself. */
static bool renew_ages(struct job *job)
{
    struct status *status = job->status;
    char *before = status->ages_in_lock;
    bool differ;

    if (clock_monotonic_ms() - status->aged_ms < AGES_MS) {
        return false;
    }
    status->aged_ms = clock_monotonic_ms();
    input_ages_look(&status->ages, &job->planner, has_metrics(status));
    status->ages_in_lock = ledger_status_ages(status->ages.items, status->ages.count);
    differ = before == NULL || strcmp(before, status->ages_in_lock) != 0;
    free(before);
    return differ;
}

/* To whoever shows the state: the service manager, http.listen, and readers of the ledger. */
static void tell_state(struct job *job)
{
    struct status *status = job->status;
    const struct runtime *runtime = &job->runtime;
    const struct trouble *trouble = &status->trouble;
    char text[SD_NOTIFY_STATUS_SIZE];

    status->told_ms = clock_monotonic_ms();
    look_at_job(job);
    status_describe(job, text);
    sd_notify_status(&status->notify, text);
    if (status->http != NULL) {
        const bool is_up = status->started || job_is_standby(job);

        http_state(status->http, is_up && !trouble->held_up, text);
    }
    if (trouble->held_up) {
        memcpy(status->held_by, trouble->text, sizeof(status->held_by));
        status->held_wall_ms =
            status->held_wall_ms > 0 ? status->held_wall_ms : clock_wall_ms(&runtime->clock);
    }
    if (runtime->ledger != NULL &&
        (renew_ages(job) || strcmp(status->in_lock, trouble->text) != 0)) {
        memcpy(status->in_lock, trouble->text, sizeof(status->in_lock));
        ledger_tell_state(runtime->ledger, trouble->text, status->ages_in_lock);
    }
}

/* ---- metrics ---- */

static void complain(struct status *status, const struct err *err)
{
    if (status->complained != err->cause) {
        log_warning("%s; the job goes on, and tries again", err->text);
        status->complained = err->cause;
    }
}

static void write_metrics(struct job *job, bool up, int exit_code)
{
    struct status *status = job->status;
    const struct runtime *runtime = &job->runtime;
    bool idle = job->active.phase == PHASE_IDLE;
    struct metrics metrics;
    struct err err;
    char *text;

    look_at_job(job);
    input_ages_look(&status->ages, &job->planner, true);
    metrics = (struct metrics){
        .job = runtime->config->job_name,
        .version = ONCESINK_VERSION,
        .kafka_library = rd_kafka_version_str(),
        .ledger_library = ledger_library(),
        .wall_ms = clock_wall_ms(&runtime->clock),
        .start_wall_ms = status->start_wall_ms,
        .up = up,
        .exit_code = exit_code,
        .in_doubt = !idle,
        .planned = idle ? 0 : batch_planned(&job->active.plan),
        .acknowledged = acknowledged(job),
        .in_flight = (int64_t)producer_in_flight(job->delivery.producer),
        .settled = runtime->identity->settled,
        /* A transaction brings its mark with it. */
        .mark = job->topics.keeper == NULL || job->topics.keeper->marks_later
                    ? marked(job)
                    : runtime->identity->settled,
        .wal_bytes = wal_bytes(job),
        .missing_inputs =
            (int64_t)(job->topics.left_out.count + job->runtime.config->input_paused.count),
        .held_up = status->trouble.held_up,
        .waiting = waiting_of(job),
        .has_pipeline = job->pipeline != NULL,
        .has_topic = job->ledger_topic != NULL,
        .lacks_ledger = runtime->ledger == NULL,
        .standby = job_is_standby(job),
        .topic_bytes = job->ledger_topic == NULL ? 0 : ledger_topic_sent_bytes(job->ledger_topic),
        .figures = status->figures,
        .routes = status->routes,
        .inputs = job->topics.inputs.items,
        .ages = status->ages.items,
        .input_count = job->topics.inputs.count,
    };
    text = metrics_text(&metrics);
    if (status->http != NULL) {
        http_metrics(status->http, text);
    }
    if (status->metrics_path != NULL) {
        if (metrics_write(status->metrics_path, text, &err)) {
            status->complained = 0;
        } else {
            complain(status, &err);
        }
    }
    free(text);
    status->written_ms = clock_monotonic_ms();
    status->due = false;
}

static void count_and_write(struct job *job, bool up, int exit_code)
{
    struct ledger *ledger = job->runtime.ledger;
    struct err err;

    if (ledger != NULL && (!ledger_figures(ledger, &job->status->figures, &err) ||
                           (job->runtime.config->table.route != NULL &&
                            !ledger_status_routes(ledger, &job->status->routes, &err)))) {
        complain(job->status, &err);
    }
    write_metrics(job, up, exit_code);
}

static bool wants_metrics(const struct status *status, int64_t age_ms)
{
    return has_metrics(status) && clock_monotonic_ms() - status->written_ms >= age_ms;
}

/* ---- events and the log ---- */

/* What held the job up is over: an event keeps it, with the time when it began. */
static void note_hold(struct job *job)
{
    struct status *status = job->status;
    int64_t held_ms = clock_wall_ms(&job->runtime.clock) - status->held_wall_ms;
    struct err err;

    if (status->trouble.held_up || status->held_wall_ms == 0) {
        return;
    }
    if (held_ms >= HELD_MS_MIN &&
        !ledger_event(job->runtime.ledger, EVENT_HELD_UP, 0, status->held_wall_ms, &err,
                      "for %" PRId64 " s: %s", held_ms / 1000, status->held_by)) {
        complain(status, &err);
    }
    status->held_wall_ms = 0;
}

/* One relation of the time settings shows only while the job runs. */
static void warn_of_pace(struct job *job, const struct ledger_settlement *row)
{
    const struct config *config = job->runtime.config;
    double rate;

    if (!config->warn_of_pace || row->recovered ||
        !session_pace_add(&job->status->pace, row->records, row->processing_ms,
                          config->fetch_max_records, config->session_timeout_ms, &rate)) {
        return;
    }
    log_warning("a batch of fetch.max.records = %" PRId64
                " records would take %.0f ms at the recent rate of %.0f records/s. That time "
                "should be below session.timeout.ms = %" PRId64
                ". The job continues. To end this warning, lower fetch.max.records, or raise "
                "session.timeout.ms",
                config->fetch_max_records, (double)config->fetch_max_records * 1000 / rate, rate,
                config->session_timeout_ms);
}

void status_log(const struct job *job)
{
    const struct ledger_identity *identity = job->runtime.identity;

    log_notice("state: %s, batch %" PRId64 ", settled %" PRId64 ", in flight %" PRIu64
               ", acknowledged %" PRId64 ", mark %" PRId64 ", WAL %" PRId64 " bytes",
               active_batch_phase_name(job->active.phase), identity->batch, identity->settled,
               producer_in_flight(job->delivery.producer), acknowledged(job), marked(job),
               wal_bytes(job));
}

/* ---- a process's life ---- */

void status_open(struct job *job)
{
    const char *path = job->runtime.config->metrics_file;
    struct status *status = mem_zero(sizeof(*status));

    job->status = status;
    status->metrics_path = path != NULL && path[0] != '\0' ? path : NULL;
    status->start_wall_ms = clock_wall_ms(&job->runtime.clock);
    sd_notify_open(&status->notify);
}

bool status_listen(struct job *job, struct err *err)
{
    const struct config *config = job->runtime.config;
    struct status *status = job->status;

    if (config->http_listen == NULL) {
        return true;
    }
    if (status->http == NULL && !http_open(config->http_listen, &status->http, err)) {
        return false;
    }
    if (job->runtime.ledger != NULL) {
        http_show_ledger(status->http, config->ledger_path);
    }
    return true;
}

void status_ready(struct job *job)
{
    struct status *status = job->status;

    if (status->ready) {
        return;
    }
    status->ready = job->runtime.ledger != NULL;
    tell_state(job);
    if (status->notify.phase == SD_NOTIFY_STARTING) { /* a stop may have come first */
        sd_notify_ready(&status->notify, clock_monotonic_ms());
    }
    if (wants_metrics(status, 0)) {
        count_and_write(job, true, 0);
    }
}

void status_started(struct job *job)
{
    job->status->started = true;
    if (job->planner.until_end) {
        run_report_begin(job);
    } else {
        run_report_waiting(job);
    }
    job->status->turned_ms = clock_monotonic_ms();
    tell_state(job);
}

/* What needs neither the ledger nor the loop's turn. */
static void step_state(struct job *job)
{
    struct status *status = job->status;

    if (job->runtime.admin[SIDE_INPUTS] != NULL) {
        input_lag_turn(&status->lag, &job->planner);
    }
    if (clock_monotonic_ms() - status->told_ms >= TELL_MS) {
        input_ages_turn(&status->ages, &job->runtime);
        tell_state(job);
        run_report_step(job, acknowledged(job));
    }
    if (stop_requested(&job->runtime.loop.stop) && status->notify.phase != SD_NOTIFY_STOPPING) {
        sd_notify_stopping(&status->notify, clock_monotonic_ms());
    }
    sd_notify_step(&status->notify, clock_monotonic_ms());
}

void status_alive(struct job *job)
{
    if (job->status == NULL) {
        return; /* the job's parts end */
    }
    step_state(job);
    if (job->status->written_ms > 0 && wants_metrics(job->status, METRICS_MS)) {
        write_metrics(job, true, 0); /* the figures are those of before */
    }
}

void status_turn(struct job *job)
{
    struct status *status = job->status;

    if (status == NULL) {
        return; /* the job's parts end */
    }
    status->turned_ms = clock_monotonic_ms();
    step_state(job);
    trouble_log(job);
    note_hold(job);
    if (wants_metrics(status, status->due ? METRICS_MS_MIN : METRICS_MS)) {
        count_and_write(job, true, 0);
    }
    batch_log_turn(&status->log, &job->active, acknowledged(job),
                   clock_now_ms(&job->runtime.clock));
}

void status_idle(struct job *job)
{
    input_lag_warn(&job->status->lag, &job->planner);
}

void status_delivered(struct job *job)
{
    input_ages_delivered(&job->status->ages, &job->topics,
                         job->pipeline == NULL ? NULL : output_table_targets(job->pipeline->table));
    if (job->ledger_topic != NULL && job->pipeline != NULL) {
        ledger_topic_weigh(job->ledger_topic, records_size(&job->active.records));
    }
}

void status_settled(struct job *job, const struct ledger_settlement *row)
{
    batch_log_settled(&job->status->log, &job->active, row, clock_now_ms(&job->runtime.clock));
    warn_of_pace(job, row);
    job->status->run.settled.records += row->records;
    job->status->run.rows += job->active.plan.sql.rows_changed;
    job->status->run.settled.offsets += batch_planned(&job->active.plan);
    job->status->due = true;
    status_turn(job);
}

bool status_ended(struct job *job, bool ok, struct err *err)
{
    struct status *status = job->status;
    struct sd_notify *notify = &status->notify;

    batch_log_end(&status->log, clock_now_ms(&job->runtime.clock));
    if (job->planner.until_end) {
        ok = run_report_end(job, ok, err);
    } else if (ok) {
        log_notice("stopped: everything is settled up to batch %" PRId64,
                   job->runtime.identity->settled);
    }
    sd_notify_status(notify, ok ? "stopped: everything is settled" : err->text);
    if (notify->phase != SD_NOTIFY_STOPPING) {
        sd_notify_stopping(notify, clock_monotonic_ms());
    }
    sd_notify_close(notify);
    http_close(status->http);
    status->http = NULL;
    /* Touch the file only if this process has written it: otherwise it belongs to the ledger's
     * owner. After an orderly stop remove it, so that it raises no alert. */
    if (status->metrics_path != NULL && status->written_ms > 0) {
        if (ok || err->kind == ERR_STOPPED) {
            metrics_remove(status->metrics_path);
        } else {
            count_and_write(job, false, err_exit_code(err->kind));
        }
    }
    input_lag_deinit(&status->lag);
    input_ages_deinit(&status->ages);
    strlist_deinit(&status->routes);
    free(status->ages_in_lock);
    free(status);
    job->status = NULL;
    return ok;
}
