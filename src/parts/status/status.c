/* What a running job tells others.
 *
 * A sign of life is given by whatever looks around: every turn of the loop, and every wait for a
 * broker or a lock in it. Metrics are written after each batch (a burst of small ones shares a
 * file), and every few seconds, so that an old file means a process that is gone or hangs. */
#include "parts/status/status.h"

#include "kafka/client.h"
#include "base/log.h"
#include "base/mem.h"
#include "parts/status/metrics.h"
#include "base/wait.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    METRICS_MS_MIN = 100,
    METRICS_MS = 2000,
    TELL_MS = 100,
    HELD_MS_MIN = 2000, /* what was over sooner is no event */
    WORK_SIZE = 200,
};

/* ---- one line for people ---- */

/* How many offsets are left to be settled, as far as is known. */
static int64_t behind(const struct status_snapshot *snapshot)
{
    int64_t sum = 0;

    for (size_t i = 0; i < snapshot->input_count; i++) {
        const struct ledger_input *input = &snapshot->inputs[i];

        sum += input->end_offset > input->next_offset ? input->end_offset - input->next_offset : 0;
    }
    return sum;
}

static void describe_batch(const struct status *status, const struct status_snapshot *snapshot,
                           char *text, size_t size)
{
    const struct active_batch *active = status->active;
    int used =
        snprintf(text, size, "batch %" PRId64 " (%" PRId64 " offsets) is %s", active->plan.number,
                 batch_planned(&active->plan), active_batch_phase_name(active->phase));

    if (active->phase == PHASE_DELIVERING) {
        snprintf(text + used, size - (size_t)used, ", %" PRId64 " records acknowledged",
                 snapshot->acknowledged);
    }
}

static void describe_idle(const struct status *status, const struct status_snapshot *snapshot,
                          char *text, size_t size)
{
    int used =
        snprintf(text, size, "settled up to batch %" PRId64, status->runtime->identity->settled);

    if (snapshot->ends_known) {
        const int64_t records = behind(snapshot);

        snprintf(text + used, size - (size_t)used, ", %" PRId64 " record%s behind", records,
                 records == 1 ? "" : "s");
    } else {
        snprintf(text + used, size - (size_t)used, ", how far behind isn't known yet");
    }
}

static void describe(const struct status *status, const struct status_snapshot *snapshot,
                     char text[SD_NOTIFY_STATUS_SIZE])
{
    const char *mood = stop_requested(&status->runtime->loop.stop) ? "stopping; "
                       : status->started                           ? ""
                                                                   : "starting; ";
    char work[WORK_SIZE];

    if (status->active->phase == PHASE_IDLE) {
        describe_idle(status, snapshot, work, sizeof(work));
    } else {
        describe_batch(status, snapshot, work, sizeof(work));
    }
    snprintf(text, SD_NOTIFY_STATUS_SIZE, "%s%s%s%s", mood, work,
             snapshot->trouble[0] != '\0' ? "; " : "", snapshot->trouble);
    text[err_fit(text, SD_NOTIFY_STATUS_SIZE)] = '\0';
}

/* To whoever shows the state: the service manager, http.listen, and readers of the ledger. */
static void tell(struct status *status)
{
    const struct runtime *runtime = status->runtime;
    struct status_snapshot snapshot;
    char text[SD_NOTIFY_STATUS_SIZE];

    status->told_ms = wait_now_ms();
    status->fill(status->arg, &snapshot);
    describe(status, &snapshot, text);
    sd_notify_status(&status->notify, text);
    if (status->http != NULL) {
        http_state(status->http, status->started && !snapshot.held_up, text);
    }
    status->held_up = snapshot.held_up;
    if (snapshot.held_up) {
        memcpy(status->held_by, snapshot.trouble, sizeof(status->held_by));
        status->held_wall_ms =
            status->held_wall_ms > 0 ? status->held_wall_ms : clock_wall_ms(&runtime->clock);
    }
    if (runtime->ledger != NULL && strcmp(status->trouble, snapshot.trouble) != 0) {
        memcpy(status->trouble, snapshot.trouble, sizeof(status->trouble));
        ledger_tell_trouble(runtime->ledger, status->trouble);
    }
}

static void step_state(struct status *status)
{
    struct sd_notify *notify = &status->notify;

    if (wait_now_ms() - status->told_ms >= TELL_MS) {
        tell(status);
    }
    if (stop_requested(&status->runtime->loop.stop) && notify->phase != SD_NOTIFY_STOPPING) {
        sd_notify_stopping(notify, wait_now_ms());
    }
    sd_notify_step(notify, wait_now_ms());
}

/* ---- metrics ---- */

static void complain(struct status *status, const struct err *err)
{
    if (status->complained != err->cause) {
        log_warning("%s; the job goes on, and tries again", err->text);
        status->complained = err->cause;
    }
}

static void write_metrics(struct status *status, bool up, int exit_code)
{
    const struct runtime *runtime = status->runtime;
    struct status_snapshot snapshot;
    struct metrics metrics;
    struct err err;
    char *text;

    status->fill(status->arg, &snapshot);
    metrics = (struct metrics){
        .job = runtime->config->job_name,
        .version = ONCESINK_VERSION,
        .kafka_library = rd_kafka_version_str(),
        .ledger_library = ledger_library(),
        .wall_ms = clock_wall_ms(&runtime->clock),
        .start_wall_ms = status->start_wall_ms,
        .up = up,
        .exit_code = exit_code,
        .in_doubt = status->active->phase != PHASE_IDLE,
        .planned = status->active->phase == PHASE_IDLE ? 0 : batch_planned(&status->active->plan),
        .acknowledged = snapshot.acknowledged,
        .in_flight = (int64_t)snapshot.in_flight,
        .settled = runtime->identity->settled,
        .mark = snapshot.marked,
        .wal_bytes = runtime->ledger == NULL ? 0 : ledger_wal_bytes(runtime->ledger),
        .missing_inputs = (int64_t)snapshot.missing_inputs,
        .held_up = snapshot.held_up,
        .figures = status->figures,
        .inputs = snapshot.inputs,
        .input_count = snapshot.input_count,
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
    status->written_ms = wait_now_ms();
    status->due = false;
}

/* What held the job up is over: an event keeps it, with the time when it began. */
static void note_hold(struct status *status)
{
    const struct runtime *runtime = status->runtime;
    int64_t held_ms = clock_wall_ms(&runtime->clock) - status->held_wall_ms;
    struct err err;

    if (status->held_up || status->held_wall_ms == 0) {
        return;
    }
    if (held_ms >= HELD_MS_MIN &&
        !ledger_event(runtime->ledger, EVENT_HELD_UP, 0, status->held_wall_ms, &err,
                      "for %" PRId64 " s: %s", held_ms / 1000, status->held_by)) {
        complain(status, &err);
    }
    status->held_wall_ms = 0;
}

static void count(struct status *status)
{
    struct err err;

    if (!ledger_figures(status->runtime->ledger, &status->figures, &err)) {
        complain(status, &err);
    }
}

static bool wants_metrics(const struct status *status, int64_t age_ms)
{
    return (status->metrics_path != NULL || status->http != NULL) &&
           wait_now_ms() - status->written_ms >= age_ms;
}

/* ---- a process's life ---- */

void status_open(struct status *status)
{
    const char *path = status->runtime->config->metrics_file;

    status->metrics_path = path != NULL && path[0] != '\0' ? path : NULL;
    status->start_wall_ms = clock_wall_ms(&status->runtime->clock);
    sd_notify_open(&status->notify);
}

bool status_listen(struct status *status, struct err *err)
{
    const struct config *config = status->runtime->config;

    return config->http_listen == NULL ||
           http_open(config->http_listen, config->ledger_path, &status->http, err);
}

void status_ready(struct status *status)
{
    tell(status);
    if (status->notify.phase == SD_NOTIFY_STARTING) { /* a stop may have come first */
        sd_notify_ready(&status->notify, wait_now_ms());
    }
    if (wants_metrics(status, 0)) {
        count(status);
        write_metrics(status, true, 0);
    }
}

void status_started(struct status *status)
{
    status->started = true;
    status->turned_ms = wait_now_ms();
    tell(status);
}

void status_alive(struct status *status)
{
    step_state(status);
    if (status->written_ms > 0 && wants_metrics(status, METRICS_MS)) {
        write_metrics(status, true, 0); /* the figures are those of before */
    }
}

void status_turn(struct status *status)
{
    status->turned_ms = wait_now_ms();
    step_state(status);
    note_hold(status);
    if (wants_metrics(status, status->due ? METRICS_MS_MIN : METRICS_MS)) {
        count(status);
        write_metrics(status, true, 0);
    }
}

void status_settled(struct status *status)
{
    status->due = true;
    status_turn(status);
}

void status_ended(struct status *status, bool ok, const struct err *err)
{
    struct sd_notify *notify = &status->notify;

    sd_notify_status(notify, ok ? "stopped: everything is settled" : err->text);
    if (notify->phase != SD_NOTIFY_STOPPING) {
        sd_notify_stopping(notify, wait_now_ms());
    }
    sd_notify_close(notify);
    http_close(status->http);
    status->http = NULL;
    status->told_ms = INT64_MAX; /* never again: the job's parts end now */
    if (status->metrics_path == NULL || status->written_ms == 0) {
        return; /* a file that is there may be the ledger's owner's */
    }
    if (ok) {
        metrics_remove(status->metrics_path);
    } else {
        count(status);
        write_metrics(status, false, err_exit_code(err->kind));
    }
}
