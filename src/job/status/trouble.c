/* What keeps the job from its work now, or slows it down. The service manager, http.listen and the
 * ledger's status all show what trouble_find says. The log tells it when it begins.
 *
 * What the main thread waits for in a call is told by wait_tell (base/wait.h). The rest shows in
 * the state of the parts. Nothing is remembered here: what is over isn't shown any longer. */
#include "job/status/status_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/text.h"
#include "base/wait.h"
#include "job/core/topics.h"
#include "job/core/topics_outputs.h"
#include "job/guards/topic_pause.h"
#include "job/sharing/members.h"
#include "kafka/client.h"
#include "kafka/client_quota.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum {
    STILL_MS = 8000, /* so a reason is told within ten seconds */
    REPLICAS_ANSWER_MS = 500,
};

void trouble_watch(const struct job *job)
{
    struct standstill *still = &job->status->still;
    uint64_t seen = producer_in_flight(job->delivery.producer) + job->delivery.sent;
    bool delivers = job->active.phase == PHASE_DELIVERING;

    if (!delivers || !still->delivers || still->seen != seen) {
        still->since_ms = clock_monotonic_ms();
        still->replicas[0] = '\0';
    }
    still->delivers = delivers;
    still->seen = seen;
}

/* Why brokers make the job wait; "" = nobody knows. Too few replicas in sync come first: the
 * trouble with a broker that is away may be just why. */
static void describe_cause(const struct job *job, char text[TROUBLE_TEXT_SIZE])
{
    client_recent_trouble(text, TROUBLE_TEXT_SIZE);
    if (job->status->still.replicas[0] != '\0') {
        snprintf(text, TROUBLE_TEXT_SIZE, "%s", job->status->still.replicas);
    } else if (client_quota_held_record() != NULL) {
        snprintf(text, TROUBLE_TEXT_SIZE, "%s", client_quota_held_record());
    }
}

/* Nothing was sent or acknowledged for a while. */
static bool stands_still(const struct job *job)
{
    return job->active.phase == PHASE_DELIVERING && job->delivery.producer != NULL &&
           clock_monotonic_ms() - job->status->still.since_ms >= STILL_MS;
}

static bool waits_for_brokers(const struct job *job)
{
    if (stands_still(job) || job->reader.silent_count > 0 || client_quota_held_record() != NULL) {
        return true; /* they take nothing, or give nothing */
    }
    if (!job->status->started || job->active.phase == PHASE_PLANNED) {
        return false; /* the start or the SQL may be what takes so long */
    }
    /* A call that asks them hasn't let the loop turn. */
    return clock_monotonic_ms() - job->status->turned_ms >= STILL_MS;
}

/* Slowness that a quota causes isn't counted: client_quota.c tells of that. */
static bool is_slow(const struct job *job)
{
    return producer_in_flight(job->delivery.producer) > 0 &&
           producer_is_slow(job->delivery.producer) && !stands_still(job) &&
           !client_quota_is_exceeded();
}

/* Adds to what is there already. */
__attribute__((format(printf, 2, 3))) static void trouble_add(struct trouble *trouble,
                                                              const char *format, ...)
{
    size_t used = strlen(trouble->text);
    va_list args;

    if (used > 0) {
        snprintf(trouble->text + used, sizeof(trouble->text) - used, "; ");
        used = strlen(trouble->text);
    }
    va_start(args, format);
    vsnprintf(trouble->text + used, sizeof(trouble->text) - used, format, args);
    va_end(args);
    text_clean(trouble->text, sizeof(trouble->text));
}

void trouble_find(const struct job *job, struct trouble *trouble)
{
    bool is_told = wait_reason()[0] != '\0';
    const char *reason = is_told ? wait_reason() : "waiting for brokers";
    size_t waiting = input_lag_waiting(&job->status->lag, &job->topics);
    char cause[TROUBLE_TEXT_SIZE];

    *trouble = (struct trouble){.held_up = is_told || waits_for_brokers(job)};
    if (trouble->held_up) {
        describe_cause(job, cause);
        trouble_add(trouble, "held up: %s", reason);
        if ((!is_told || wait_is_for_brokers()) && strstr(reason, cause) == NULL) {
            trouble_add(trouble, "%s", cause);
        }
    }
    if (job->delivery.membership != NULL && members_are_without_us(job)) {
        trouble->held_up = true;
        trouble_add(trouble, "the group '%s' hasn't taken this process in",
                    job->runtime.config->group_id);
    }
    if (job->database != NULL && members_why_dropping(job) != NULL) {
        trouble->held_up = true;
        trouble_add(trouble, "batches are given up: %s", members_why_dropping(job));
    }
    if (client_quota_is_exceeded()) {
        trouble_add(trouble, "a quota of the brokers makes this job wait");
    }
    if (is_slow(job)) {
        trouble_add(trouble, "the outputs take records slowly");
    }
    if (job->mark.writer != NULL && group_offsets_occupied(job->mark.writer)) {
        trouble_add(trouble, "consumers use the group '%s', which gets no offsets until they end",
                    job->runtime.config->group_id);
    }
    if (job->members.taken > 0) {
        trouble_add(trouble, "consumers use the group '%s', and have %zu input partitions",
                    job->runtime.config->group_id, job->members.taken);
    }
    for (size_t i = 0; i < job->topics.left_out.count; i++) {
        const char *topic = job->topics.left_out.items[i];
        const char *why = topic_pause_why(&job->topics, topic);

        if (why != NULL) {
            trouble_add(trouble, "input '%s' is paused: %s", topic, why);
        } else {
            trouble_add(trouble, "input '%s' %s", topic,
                        topics_is_there(&job->topics, topic) ? "has no output yet" : "isn't there");
        }
    }
    for (size_t i = 0; i < job->runtime.config->input_paused.count; i++) {
        trouble_add(trouble, CONFIG_INPUTS_PAUSED, job->runtime.config->input_paused.items[i]);
    }
    if (waiting > 0) {
        trouble_add(trouble, "%zu input partitions wait for the end of an open transaction",
                    waiting);
    }
    if (log_is_unread()) {
        trouble_add(trouble, "nobody reads the log: its lines are lost");
    }
}

/* ---- the log ---- */

/* Outputs that take no records because too few of their replicas are in sync: the brokers refuse
 * each request then (NOT_ENOUGH_REPLICAS). librdkafka tries again, and tells nobody why. `text`
 * names the first such output, and is empty when there is none, or when that can't be known. */
static void describe_replicas(struct topics *topics, char text[TROUBLE_TEXT_SIZE])
{
    const struct definition *definition = topics_definition_in_force(topics);
    struct patience patience = loop_patience(&topics->runtime->loop, REPLICAS_ANSWER_MS);
    struct err trouble;

    text[0] = '\0';
    topics_ask_and_wait(topics); /* min.insync.replicas */
    if (!topic_sides_refresh(&topics->metadata, &patience, &trouble)) {
        return;
    }
    for (size_t i = 0; i < definition->output_count && text[0] == '\0'; i++) {
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_OUTPUTS, definition->outputs[i].topic);

        /* Brokers want no more than there are. */
        if (info != NULL && info->in_sync < info->min_in_sync && info->in_sync < info->replicas) {
            snprintf(text, TROUBLE_TEXT_SIZE,
                     "output '%s'[%" PRId32 "] has %" PRId32
                     " of its replicas in sync, and its min.insync.replicas is %" PRId32
                     ": start the brokers that are away",
                     info->topic, info->fewest, info->in_sync, info->min_in_sync);
        }
    }
}

void trouble_log(struct job *job)
{
    struct standstill *still = &job->status->still;
    char cause[TROUBLE_TEXT_SIZE];

    if (stands_still(job) && clock_monotonic_ms() - still->told_ms >= STILL_MS) {
        still->told_ms = clock_monotonic_ms();
        describe_replicas(&job->topics, still->replicas);
        topics_outputs_warn_of_leaders(&job->topics);
        describe_cause(job, cause);
        log_warning("batch %" PRId64 ": waiting for brokers (%" PRIu64 " records on their way)%s%s",
                    job->active.plan.number, producer_in_flight(job->delivery.producer),
                    cause[0] != '\0' ? ": " : "", cause);
        source_fetch_slowly(job->reader.source); /* while outputs take nothing */
    }
    if (!still->slowness_told && is_slow(job)) { /* once: a slow network stays slow */
        still->slowness_told = true;
        log_warning(
            "the outputs take records slowly, because the network or the brokers are slow; the job "
            "goes on at their pace. With producer.compression.type = zstd there is less to send");
    }
}
