/* How a member serves the rebalances of its consumer group. What happens to a partition:
 *
 *     assigned ─► accepted ─► taken over (takeover_member.c) ─► read
 *     revoked  ─► the batch ends with its slice ─► released (G8, saying goodbye) ─► accepted
 *     lost     ─► dropped; its next owner fences us (G2, ending the last owner's transaction) */
#include "job/sharing/members.h"

#include "job/core/job_internal.h"

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/core/delivery_producer.h"
#include "job/core/keeper_group.h"
#include "job/database/database.h"
#include "job/guards/patterns.h"
#include "job/sharing/shared_group.h"
#include "job/sharing/takeover_member.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    CHECK_SOON_MS = 3000, /* until the group is checked: after a rebalance, */
    CHECK_MS = 60000,     /* … and later */
    MEMBERSHIP_CHECK_MS = 1000,
    COPY_PAUSE_MS = 200,
    OUTSIDE_MS = 8000, /* a reason is told within ten seconds */
    OUTSIDE_TOLD_MS = 60000,
};

/* Warns when the brokers don't let this process into the group. librdkafka tries again for ever,
 * and reports nothing. */
static void membership_warn_if_outside(struct job *job)
{
    const struct config *config = job->runtime.config;
    int64_t now_ms = clock_monotonic_ms();

    if (now_ms - job->members.member_looked_ms < MEMBERSHIP_CHECK_MS) {
        return;
    }
    job->members.member_looked_ms = now_ms;
    /* While no topic matches a pattern, there is nothing to join for. */
    if (membership_is_there(job->delivery.membership) || config->input_topics.count == 0) {
        job->members.outside_ms = 0;
        return;
    }
    if (job->members.outside_ms == 0) {
        job->members.outside_ms = now_ms;
    }
    if (members_are_without_us(job) && now_ms - job->members.outside_told_ms >= OUTSIDE_TOLD_MS) {
        job->members.outside_told_ms = now_ms;
        log_warning(
            "the group '%s' hasn't taken this process in as a member; trying again. The brokers "
            "may be down, or may wait for a process that has just died. If this lasts, check that "
            "session.timeout.ms (%" PRId64
            ") is between the brokers' group.min.session.timeout.ms and "
            "group.max.session.timeout.ms, that the job's user may read the group, and that the "
            "group isn't of another type, such as a share group. For details, set debug = cgrp",
            config->group_id, config->session_timeout_ms);
    }
}

bool members_are_without_us(const struct job *job)
{
    return job->members.outside_ms > 0 &&
           clock_monotonic_ms() - job->members.outside_ms >= OUTSIDE_MS;
}

/* Only a copy of the ledger claims a partition with our uuid and an incarnation that we don't
 * know. */
static bool marks_prove_copy(struct job *job, bool *is_proved_out, struct err *err)
{
    struct group_offset *marks = shared_group_offsets(&job->recovery, err);
    bool is_known = true;
    bool ok = marks != NULL;

    for (size_t i = 0; ok && is_known && i < job->topics.inputs.count; i++) {
        const struct mark_text *text = &marks[i].text;

        if (marks[i].ours && text->hold == MARK_HELD &&
            strcmp(text->uuid, job->runtime.identity->uuid) == 0) {
            ok = runtime_knows_mark(&job->runtime, text, &is_known, err);
        }
    }
    free(marks);
    *is_proved_out = ok && !is_known;
    return ok;
}

/* membership_step. If somebody else has our place, only a mark shows that a person must act (G1,
 * membership). A copy of the ledger gets session.timeout.ms for its claim. */
static bool membership_serve(struct job *job, struct err *err)
{
    const struct config *config = job->runtime.config;
    int64_t end_ms = clock_monotonic_ms() + config->session_timeout_ms;
    bool is_proved = false;
    struct err trouble;

    if (membership_step(job->delivery.membership, err)) {
        return true;
    }
    while (err->kind == ERR_LOCKED && marks_prove_copy(job, &is_proved, &trouble) && !is_proved &&
           clock_monotonic_ms() < end_ms) {
        loop_sleep(&job->runtime.loop, COPY_PAUSE_MS);
    }
    return is_proved && err_set(err, ERR_DECISION, err->cause,
                                "another process runs with a copy of this ledger (%s), and has "
                                "replaced this process in the consumer group '%s'. Each process of "
                                "a shared job needs a ledger of its own. So delete the ledger of "
                                "this process, then start this process again: no record is lost",
                                config->ledger_path, config->group_id);
}

/* A rebalance ends the batch under way. */
static bool step_members(void *arg, struct err *err)
{
    struct job *job = arg;
    const struct membership_partition *partitions;
    size_t count;

    if (!membership_serve(job, err)) {
        return false;
    }
    membership_warn_if_outside(job);
    job->delivery.interrupted |=
        membership_waiting(job->delivery.membership, &partitions, &count) != MEMBERSHIP_SAME;
    return true;
}

/* While its disk is full this process does nothing, and others can go on. */
static void alive_members(void *arg)
{
    struct job *job = arg;

    if (job->runtime.ledger_is_full) {
        membership_step_aside(job->delivery.membership);
    }
}

static int fd_members(void *arg)
{
    return membership_fd(((struct job *)arg)->delivery.membership);
}

/* Schedules group_check. The ledger's uuid adds up to a second, so members that start together
 * check one after the other. When one of them leaves the group, the others see the rebalance, and
 * stay. */
static void group_check_schedule(struct job *job, int64_t pause_ms)
{
    const char digits[] = {job->runtime.identity->uuid[0], job->runtime.identity->uuid[1], '\0'};

    job->members.look_ms =
        clock_now_ms(&job->runtime.clock) + pause_ms + 4 * strtoll(digits, NULL, 16);
}

bool members_open(struct job *job, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    struct loop_task task = {.name = "members",
                             .step = step_members,
                             .alive = alive_members,
                             .fd = fd_members,
                             .arg = job};
    const struct config *config = runtime->config;
    const struct membership_options options = {.group = config->group_id,
                                               .topics = &config->input_topics,
                                               .instance = runtime->identity->uuid};

    job->topics.assignment.shared = true;
    runtime->transactional_id = runtime_member_id(runtime, runtime->identity->uuid);
    if (!membership_new(config, &options, &job->delivery.membership, err) ||
        (config->input_patterns.count == 0 &&
         !membership_subscribe(job->delivery.membership, err))) {
        return false;
    }
    loop_add(&runtime->loop, &task);
    group_check_schedule(job, CHECK_SOON_MS);
    return true;
}

bool members_subscribe(struct recovery *recovery, struct err *err)
{
    struct membership *membership = recovery->delivery->membership;

    return membership_is_subscribed(membership) || membership_subscribe(membership, err);
}

/* G12, topics by pattern. A process without partitions looks for topics, too. New ones are no
 * orphans until the group has had time to assign them. */
static bool subscription_renew(struct job *job, struct err *err)
{
    bool is_due = job->topics.counted_ms == 0 || patterns_are_due(&job->topics);

    if (is_due && !start_refresh(job, err)) {
        return false;
    }
    if (membership_is_subscribed(job->delivery.membership)) {
        return true;
    }
    group_check_schedule(job, CHECK_SOON_MS);
    return membership_subscribe(job->delivery.membership, err);
}

static void change_assignment(struct job *job, const struct membership_partition *partitions,
                              size_t count, enum assignment_state state)
{
    for (size_t i = 0; i < count; i++) {
        group_assignment_set(&job->topics.assignment, partitions[i].topic, partitions[i].partition,
                             state);
    }
}

static const char *const CHANGE_WORDS[] = {
    [MEMBERSHIP_GIVEN] = "gives this process",
    [MEMBERSHIP_ASKED_BACK] = "wants back",
    [MEMBERSHIP_LOST] = "has taken away",
};

/* Serves the group's changes of the assignment, in their order. */
static bool rebalance_serve(struct job *job, struct err *err)
{
    struct membership *membership = job->delivery.membership;
    const struct membership_partition *partitions;
    enum membership_change change;
    bool rejoined = false;
    size_t count;

    while ((change = membership_waiting(membership, &partitions, &count)) != MEMBERSHIP_SAME) {
        log_info("the group %s %zu input partitions", CHANGE_WORDS[change], count);
        if (change == MEMBERSHIP_ASKED_BACK) {
            if (!failpoint("sharing-asked-back", err) ||
                !takeover_member_release(&job->recovery, partitions, count, &rejoined, err)) {
                return false;
            }
            if (rejoined) {
                return true;
            }
            if (!failpoint("sharing-released", err)) {
                return false;
            }
        }
        group_check_schedule(job, CHECK_SOON_MS);
        change_assignment(job, partitions, count,
                          change == MEMBERSHIP_GIVEN ? PARTITION_ASSIGNED : PARTITION_ELSEWHERE);
        if (!membership_accept(membership, err) || !membership_serve(job, err)) {
            return false;
        }
    }
    return true;
}

/* When a member leaves, the group rebalances, and assigns all partitions. If that doesn't help, it
 * is tried ever less often: each time the partitions of this process pause for a second. */
static bool leave_for_orphans(struct job *job, const struct group_survey *survey, struct err *err)
{
    int64_t now_ms = clock_now_ms(&job->runtime.clock);
    bool at_once = survey->up_to_us && job->members.leave_pause_ms == 0;

    if (job->members.leave_ms == 0) {
        /* The last owner goes first, but may never notice: it may have old settings. */
        job->members.leave_ms = now_ms + CHECK_MS;
    }
    if (!at_once && now_ms < job->members.leave_ms) {
        return true;
    }
    if (job->members.leave_pause_ms == 0) {
        log_notice("no process is assigned to %zu input partitions: leaving the group, so that a "
                   "rebalance assigns them",
                   survey->orphans);
    } else {
        log_warning("no process is assigned to %zu input partitions, even after a rebalance; "
                    "trying another rebalance. Do all processes of the job have the same "
                    "input.topics, and may their users read those topics?",
                    survey->orphans);
    }
    job->members.leave_pause_ms =
        job->members.leave_pause_ms == 0 ? CHECK_MS : 2 * job->members.leave_pause_ms;
    job->members.leave_ms = now_ms + job->members.leave_pause_ms;
    members_release(job); /* else their next owner fences our producer */
    group_assignment_deinit(&job->topics.assignment);
    return membership_leave(job->delivery.membership, err);
}

/* Checks that each input partition has an owner (G9, looking for orphans), and that each owner is a
 * process of this job. */
static bool group_check(struct job *job, struct err *err)
{
    struct group_survey survey;

    if (clock_now_ms(&job->runtime.clock) < job->members.look_ms) {
        return true;
    }
    topics_recheck_soon(&job->topics);
    if (!start_refresh(job, err)) {
        return false;
    }
    if (!membership_is_subscribed(job->delivery.membership)) {
        return true; /* subscription_renew comes first */
    }
    if (!shared_group_survey(&job->recovery, &survey, err)) {
        return false;
    }
    group_check_schedule(job, survey.settled ? CHECK_MS : CHECK_SOON_MS);
    if (!survey.settled) {
        return true;
    }
    job->members.taken = survey.taken;
    if (survey.strangers[0] != '\0') {
        log_warning("consumer %s has joined the job's group '%s', but is not part of the job. "
                    "Nobody copies the %zu input partitions that it has. Stop that consumer, or "
                    "give it another group.id",
                    survey.strangers, job->runtime.config->group_id, survey.taken);
    }
    if (survey.orphans == 0) {
        job->members.leave_ms = job->members.leave_pause_ms = 0;
    }
    if (survey.orphans == 0 || !membership_is_there(job->delivery.membership)) {
        return true;
    }
    return leave_for_orphans(job, &survey, err);
}

static bool take_over_assigned(struct job *job, struct err *err)
{
    bool needs_producer;

    if (!takeover_member_take_assigned(&job->recovery, &needs_producer, err)) {
        return false;
    }
    if (!needs_producer) {
        return true;
    }
    delivery_producer_end(&job->delivery, false);
    return keeper_group_ready(&job->recovery, err); /* a new one takes them over */
}

bool members_step(struct job *job, bool *idle_out, struct err *err)
{
    struct group_assignment *assignment = &job->topics.assignment;

    *idle_out = false;
    if (!assignment->shared) {
        return true;
    }
    /* The producer first: nothing of a tainted one may be open when partitions are given back. */
    if (!keeper_group_ready(&job->recovery, err) || !rebalance_serve(job, err) ||
        !subscription_renew(job, err)) {
        return false;
    }
    if (group_assignment_any(assignment, PARTITION_ASSIGNED) && !take_over_assigned(job, err)) {
        return false;
    }
    if (!group_check(job, err)) {
        return false;
    }
    if (job->database != NULL && !database_poll(job->database, err)) {
        return false;
    }
    *idle_out = !group_assignment_any(assignment, PARTITION_OWNED);
    return true;
}

void members_release(struct job *job)
{
    const struct group_assignment *assignment = &job->topics.assignment;
    struct membership_partition *partitions;
    struct err trouble;
    bool rejoined;

    /* A late copy of a request may open something again, which the next owner must end (G2, ending
     * the last owner's transaction). */
    if (job->delivery.membership == NULL ||
        (job->delivery.producer != NULL && producer_is_tainted(job->delivery.producer))) {
        return;
    }
    partitions = mem_array(assignment->count, sizeof(*partitions));
    for (size_t i = 0; i < assignment->count; i++) {
        partitions[i] = (struct membership_partition){.topic = assignment->items[i].topic,
                                                      .partition = assignment->items[i].partition};
    }
    if (!takeover_member_release(&job->recovery, partitions, assignment->count, &rejoined,
                                 &trouble)) {
        log_warning("this process could not hand its partitions back to the group cleanly: %s",
                    trouble.text);
    }
    free(partitions);
}

void members_leave(struct job *job)
{
    if (job->delivery.membership != NULL && job->runtime.config->group_leave) {
        membership_step_aside(job->delivery.membership);
    }
}
