/* What keeps the job from its work now, or slows it down. The service manager, http.listen and the
 * ledger's status all show what job_trouble_find says. The log tells it when it begins.
 *
 * What the main thread waits for in a call is told by wait_tell (base/wait.h). The rest shows in
 * the state of the parts. Nothing is remembered here: what is over isn't shown any longer. */
#include "core/job_internal.h"
#include "parts/members/sharing.h"

#include "base/log.h"
#include "base/wait.h"
#include "kafka/client.h"
#include "kafka/client_quota.h"
#include "core/open_transactions.h"
#include "parts/slow/reader_retry.h"
#include "parts/held/held.h"
#include "core/topics_replicas.h"
#include "core/topics_there.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* A reason is told within ten seconds. */
enum { STILL_MS = 8000 };

/* Changes with each record that is sent or acknowledged. */
static uint64_t progress(const struct job *job)
{
    return producer_in_flight(job->delivery.producer) + job->delivery.sent;
}

/* Why brokers make the job wait; "" = nobody knows. Too few replicas in sync come first: the
 * trouble with a broker that is away may be just why. */
static void describe_cause(const struct job *job, char text[TROUBLE_TEXT_SIZE])
{
    client_recent_trouble(text, TROUBLE_TEXT_SIZE);
    if (job->replicas[0] != '\0') {
        snprintf(text, TROUBLE_TEXT_SIZE, "%s", job->replicas);
    }
}

/* Nothing was sent or acknowledged for a while. */
static bool stands_still(const struct job *job)
{
    return job->active.phase == PHASE_DELIVERING && job->delivery.producer != NULL &&
           job->progress_seen == progress(job) && wait_now_ms() - job->progress_ms >= STILL_MS;
}

/* They give or take nothing, or a call that asks them hasn't let the loop turn for long. While a
 * batch is PLANNED, its SQL may be what takes so long. */
static bool waits_for_brokers(const struct job *job)
{
    return stands_still(job) || reader_retry_silent(&job->reader) > 0 ||
           (job->status.started && job->active.phase != PHASE_PLANNED &&
            wait_now_ms() - job->status.turned_ms >= STILL_MS);
}

/* Of a quota client_quota.c tells. */
static bool is_slow(const struct job *job)
{
    return producer_in_flight(job->delivery.producer) > 0 &&
           producer_is_slow(job->delivery.producer) && !stands_still(job) &&
           !client_quota_is_exceeded();
}

/* Adds to what is there already. */
__attribute__((format(printf, 2, 3))) static void add_trouble(struct status_snapshot *snapshot,
                                                              const char *format, ...)
{
    size_t used = strlen(snapshot->trouble);
    va_list args;

    if (used > 0) {
        snprintf(snapshot->trouble + used, sizeof(snapshot->trouble) - used, "; ");
        used = strlen(snapshot->trouble);
    }
    va_start(args, format);
    vsnprintf(snapshot->trouble + used, sizeof(snapshot->trouble) - used, format, args);
    va_end(args);
}

void job_trouble_find(const struct job *job, struct status_snapshot *snapshot)
{
    bool is_told = wait_reason()[0] != '\0';
    const char *reason = is_told                  ? wait_reason()
                         : waits_for_brokers(job) ? "waiting for brokers"
                                                  : NULL;
    char cause[TROUBLE_TEXT_SIZE];

    snapshot->held_up = reason != NULL;
    if (snapshot->held_up) {
        describe_cause(job, cause);
        add_trouble(snapshot, "held up: %s", reason);
        if ((!is_told || wait_is_for_brokers()) && strstr(reason, cause) == NULL) {
            add_trouble(snapshot, "%s", cause);
        }
    }
    if (sharing_is_outside(job)) {
        snapshot->held_up = true;
        add_trouble(snapshot, "the group '%s' hasn't taken this process in",
                    job->runtime.config->group_id);
    }
    if (client_quota_is_exceeded()) {
        add_trouble(snapshot, "a quota of the brokers makes this job wait");
    }
    if (is_slow(job)) {
        add_trouble(snapshot, "the outputs take records slowly");
    }
    if (job->mark.writer != NULL && group_offsets_occupied(job->mark.writer)) {
        add_trouble(snapshot, "consumers use the group '%s', which gets no offsets until they end",
                    job->runtime.config->group_id);
    }
    if (job->taken > 0) {
        add_trouble(snapshot, "consumers use the group '%s', and have %zu input partitions",
                    job->runtime.config->group_id, job->taken);
    }
    for (size_t i = 0; i < job->topics.missing.count; i++) {
        const char *topic = job->topics.missing.items[i];
        const char *why = topics_held_why(&job->topics, topic);

        if (why != NULL) {
            add_trouble(snapshot, "input '%s' stands still: %s", topic, why);
        } else {
            add_trouble(snapshot, "input '%s' %s", topic,
                        topics_is_there(&job->topics, topic) ? "has no output yet" : "isn't there");
        }
    }
    if (open_transactions_count(&job->planner) > 0) {
        add_trouble(snapshot, "%zu input partitions wait for the end of an open transaction",
                    open_transactions_count(&job->planner));
    }
    if (log_is_unread()) {
        add_trouble(snapshot, "nobody reads the log: its lines are lost");
    }
}

/* ---- the log ---- */

static void log_still(struct job *job)
{
    char cause[TROUBLE_TEXT_SIZE];

    topics_replicas_describe(&job->topics, job->replicas, sizeof(job->replicas));
    describe_cause(job, cause);
    log_warning("batch %" PRId64 ": waiting for brokers (%" PRIu64 " records on their way)%s%s",
                job->active.plan.number, producer_in_flight(job->delivery.producer),
                cause[0] != '\0' ? ": " : "", cause);
}

/* Said once: a line stays as it is for long. */
static void log_slowness(struct job *job)
{
    if (job->slowness_said || !is_slow(job)) {
        return;
    }
    job->slowness_said = true;
    log_warning("the outputs take records slowly, because of the line to the brokers or of the "
                "brokers themselves; the copy goes on at their pace. With "
                "producer.compression.type = zstd there is less to send");
}

static void look_for_progress(struct job *job)
{
    if (stands_still(job)) {
        if (wait_now_ms() - job->still_told_ms >= STILL_MS) {
            job->still_told_ms = wait_now_ms();
            log_still(job);
            source_fetch_slowly(job->reader.source); /* while outputs take nothing */
        }
    } else if (job->active.phase != PHASE_DELIVERING || job->progress_seen != progress(job)) {
        job->progress_seen = progress(job);
        job->progress_ms = wait_now_ms();
        job->replicas[0] = '\0';
    }
}

void job_trouble_step(struct job *job)
{
    look_for_progress(job);
    log_slowness(job);
}
