/* This process' part in a shared job. What the group tells, and what follows:
 *
 *     given       ─► accepted ─► taken over (takeover_member.c) ─► read
 *     asked back  ─► the batch ends with its slice ─► goodbye (G8) ─► accepted
 *     lost        ─► dropped; their next owner has ended our transaction (G2) */
#include "parts/members/members.h"

#include "core/job_internal.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "core/delivery_producer.h"
#include "core/keeper_group.h"
#include "parts/database/database.h"
#include "parts/members/takeover_member.h"
#include "parts/members/shared_group.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    LOOK_SOON_MS = 3000, /* after a change of the group, */
    LOOK_MS = 60000,     /* … and later */
    MEMBER_LOOK_MS = 1000,
    OUTSIDE_MS = 8000, /* a reason is told within ten seconds */
    OUTSIDE_TOLD_MS = 60000,
};

/* Says it when brokers don't let this process into the group. librdkafka tries again for ever, and
 * tells nobody. */
static void watch_membership(struct job *job)
{
    const struct config *config = job->runtime.config;
    int64_t now_ms = wait_now_ms();

    if (now_ms - job->member_looked_ms < MEMBER_LOOK_MS) {
        return;
    }
    job->member_looked_ms = now_ms;
    if (membership_is_there(job->delivery.membership)) {
        job->outside_ms = 0;
        return;
    }
    if (job->outside_ms == 0) {
        job->outside_ms = now_ms;
    }
    if (members_are_without_us(job) && now_ms - job->outside_told_ms >= OUTSIDE_TOLD_MS) {
        job->outside_told_ms = now_ms;
        log_warning(
            "the group '%s' hasn't taken this process in; trying again. Brokers refuse a "
            "session.timeout.ms (%" PRId64 ") below their group.min.session.timeout.ms (by "
            "default 6000) or above their group.max.session.timeout.ms (1800000), a user who may "
            "not read the group, and the name of another kind of group, such as a share group. "
            "They may also be away, or wait for a process that has just died. With debug = cgrp "
            "the log says more",
            config->group_id, config->session_timeout_ms);
    }
}

bool members_are_without_us(const struct job *job)
{
    return job->outside_ms > 0 && wait_now_ms() - job->outside_ms >= OUTSIDE_MS;
}

/* A rebalance ends the batch under way. */
static bool step_members(void *arg, struct err *err)
{
    struct job *job = arg;
    const struct membership_partition *partitions;
    size_t count;

    if (!membership_step(job->delivery.membership, err)) {
        return false;
    }
    watch_membership(job);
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

/* Members that start together look one after the other, within a second. So when one leaves the
 * group, the others see that it is changing, and stay. */
static void look_in(struct job *job, int64_t pause_ms)
{
    const char digits[] = {job->runtime.identity->uuid[0], job->runtime.identity->uuid[1], '\0'};

    job->look_ms = clock_now_ms(&job->runtime.clock) + pause_ms + 4 * strtoll(digits, NULL, 16);
}

bool members_open(struct job *job, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    struct loop_task task = {.name = "members",
                             .step = step_members,
                             .alive = alive_members,
                             .fd = fd_members,
                             .arg = job};

    job->topics.assignment.shared = true;
    runtime->transactional_id = runtime_member_id(runtime, runtime->identity->uuid);
    if (!membership_new(runtime->config, runtime->identity->uuid, &job->delivery.membership, err)) {
        return false;
    }
    loop_add(&runtime->loop, &task);
    look_in(job, LOOK_SOON_MS);
    return true;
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

/* One change after the other, as the group tells them. */
static bool serve(struct job *job, struct err *err)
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
        look_in(job, LOOK_SOON_MS);
        change_assignment(job, partitions, count,
                          change == MEMBERSHIP_GIVEN ? PARTITION_ASSIGNED : PARTITION_ELSEWHERE);
        if (!membership_accept(membership, err) || !membership_step(membership, err)) {
            return false;
        }
    }
    return true;
}

/* The group deals all partitions out anew when a member leaves. If that doesn't help, it is tried
 * ever less often: each time the partitions of this process pause for a second. */
static bool leave_for_orphans(struct job *job, const struct shared_look *look, struct err *err)
{
    int64_t now_ms = clock_now_ms(&job->runtime.clock);
    bool at_once = look->up_to_us && job->leave_pause_ms == 0;

    if (job->leave_ms == 0) {
        job->leave_ms = now_ms + LOOK_MS; /* others don't always look: they may have old settings */
    }
    if (!at_once && now_ms < job->leave_ms) {
        return true;
    }
    if (job->leave_pause_ms == 0) {
        log_notice(
            "nobody has %zu input partitions: leaving the group, so that a rebalance assigns them",
            look->orphans);
    } else {
        log_warning("nobody has %zu input partitions, even after a rebalance; "
                    "trying that again. Do all processes of the job have the same input.topics, "
                    "and may their users read them?",
                    look->orphans);
    }
    job->leave_pause_ms = job->leave_pause_ms == 0 ? LOOK_MS : 2 * job->leave_pause_ms;
    job->leave_ms = now_ms + job->leave_pause_ms;
    members_release(job); /* else whoever has them next shuts our producer out */
    group_assignment_deinit(&job->topics.assignment);
    return membership_leave(job->delivery.membership, err);
}

/* Is the group what the job takes it for? Each input partition has somebody (G9), and that is a
 * process of this job. */
static bool look_at_group(struct job *job, struct err *err)
{
    struct shared_look look;

    if (clock_now_ms(&job->runtime.clock) < job->look_ms) {
        return true;
    }
    topics_recheck_soon(&job->topics);
    if (!start_refresh(job, err) || !shared_look(&job->recovery, &look, err)) {
        return false;
    }
    look_in(job, look.settled ? LOOK_MS : LOOK_SOON_MS);
    if (!look.settled) {
        return true;
    }
    job->taken = look.taken;
    if (look.strangers[0] != '\0') {
        log_warning("%s: no process of this job, but in its group '%s'. Nobody copies the %zu "
                    "input partitions that it has. End it, or give it another group.id",
                    look.strangers, job->runtime.config->group_id, look.taken);
    }
    if (look.orphans == 0) {
        job->leave_ms = job->leave_pause_ms = 0;
    }
    if (look.orphans == 0 || !membership_is_there(job->delivery.membership)) {
        return true;
    }
    return leave_for_orphans(job, &look, err);
}

static bool take_given(struct job *job, struct err *err)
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
    if (!keeper_group_ready(&job->recovery, err) || !serve(job, err)) {
        return false;
    }
    if (group_assignment_any(assignment, PARTITION_ASSIGNED) && !take_given(job, err)) {
        return false;
    }
    if (!look_at_group(job, err)) {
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

    /* A late copy of a request may open something again, which the next owner must end (G2). */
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
        log_warning("no goodbye to the group: %s", trouble.text);
    }
    free(partitions);
}

void members_leave(struct job *job)
{
    if (job->delivery.membership != NULL && job->runtime.config->group_leave) {
        membership_step_aside(job->delivery.membership);
    }
}
