/* The tasks of the loop: what goes on while a batch is delivered, or while anything waits. */
#include "job/core/job_internal.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "config/config_renew.h"
#include "job/guards/topic_pause.h"
#include "kafka/client.h"
#include "kafka/client_secrets.h"

/* ---- signals ---- */

/* A bad file changes nothing. */
static void reload_settings(struct job *job)
{
    const struct job_options *options = job->options;
    struct config *fresh = NULL;
    bool login = false;
    size_t count;
    struct err err;

    if (!options->read_again(options->arg, &fresh, &err) ||
        (config_renew_has_tls(options->config, fresh) &&
         !client_renew_tls(fresh, true, &count, &err))) {
        log_error("SIGHUP: the settings stay as they were: %s", err.text);
        config_free(fresh);
        return;
    }
    log_notice("SIGHUP: the settings were read again");
    config_renew(options->config, fresh, &login);
    if (login) {
        client_renew_login(options->config);
    }
    client_secrets_read_tls(options->config);
    log_set_level((enum log_level)options->config->log_level);
    log_set_format((enum log_format)options->config->log_format);
    config_free(fresh);
    topic_pause_try_all(&job->topics);
}

static void serve_signals(void *arg)
{
    struct job *job = arg;
    struct stop *stop = &job->runtime.loop.stop;

    stop_serve(stop);
    if (stop->state_wanted) {
        stop->state_wanted = false;
        status_log(job);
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

/* ---- the log-in ---- */

static void watch_login(void *arg)
{
    client_secrets_watch(((struct job *)arg)->options->config);
}

static bool step_login(void *arg, struct err *err)
{
    (void)err;
    watch_login(arg);
    return true;
}

/* ---- status ---- */

static bool step_status(void *arg, struct err *err)
{
    (void)err;
    status_turn(arg);
    return true;
}

static void alive_status(void *arg)
{
    status_alive(arg);
}

/* ---- brokers ---- */

static bool step_brokers(void *arg, struct err *err)
{
    (void)err;
    broker_settings_step(((struct job *)arg)->topics.brokers);
    broker_settings_step(((struct job *)arg)->topics.other_brokers);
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

/* ---- the mark ---- */

static bool step_mark(void *arg, struct err *err)
{
    struct job *job = arg;
    int64_t before = group_offsets_written(job->mark.writer);

    if (!group_offsets_step(job->mark.writer, err)) {
        if (!topics_is_paused(&job->topics, err->topic)) {
            return false;
        }
        log_debug("%s", err->text);
        job->mark.owed = true; /* the next one is written without that topic */
    }
    settle_write_mark(job, false);
    return group_offsets_written(job->mark.writer) == before || failpoint("mark-after", err);
}

static int fd_mark(void *arg)
{
    return group_offsets_fd(((struct job *)arg)->mark.writer);
}

/* ---- ledger.topic ---- */

static bool step_ledger_topic(void *arg, struct err *err)
{
    const struct job *job = arg;

    return ledger_topic_step(job->ledger_topic, job->runtime.ledger, err);
}

static void serve_standbys(void *arg)
{
    const struct job *job = arg;

    ledger_topic_alive(job->ledger_topic, job->runtime.ledger_is_full);
}

static bool step_standbys(void *arg, struct err *err)
{
    (void)err;
    serve_standbys(arg);
    return true;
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
        {.name = "login", .step = step_login, .alive = watch_login},
        {.name = "status", .step = step_status, .alive = alive_status},
    };

    add(job, TASKS, sizeof(TASKS) / sizeof(TASKS[0]));
    if (job->runtime.config->ledger_topic != NULL) {
        add(job,
            &(struct loop_task){.name = "standbys", .step = step_standbys, .alive = serve_standbys},
            1);
    }
    watch_login(job);
}

void job_tasks_add(struct job *job)
{
    static const struct loop_task TASKS[] = {
        {.name = "stop", .step = step_stop},
        {.name = "brokers", .step = step_brokers},
        {.name = "producer", .step = step_producer, .fd = fd_producer},
        {.name = "mark", .step = step_mark, .fd = fd_mark},
    };

    add(job, TASKS, sizeof(TASKS) / sizeof(TASKS[0]));
}

void job_tasks_add_ledger_topic(struct job *job)
{
    add(job, &(struct loop_task){.name = "ledger.topic", .step = step_ledger_topic}, 1);
}
