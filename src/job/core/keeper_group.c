/* The group's keeper: delivery.mode=transactional.
 *
 *     no producer, a broken one, or a tainted one: an answer of its got lost
 *        │                                  (T2, the unclean answer)
 *        │ destroy                          (its requests may still be on the wire)
 *        ▼
 *     new incarnation stored → new producer → init: earlier epochs are refused, what they left open
 *                                             is aborted → the group tells what has arrived
 *                                                          (resume.c; job/sharing/)
 *                                             → the outputs agree (T10, the skipped marker)
 *
 * Whatever fails here with a producer that is of no use begins again at the top, after a pause. A
 * producer that the brokers fenced (T6, fenced by ourselves) has lost to an unknown incarnation,
 * which ends the job, or to its own expired transaction or delayed request: then it begins again,
 * but not for ever. */
#include "job/core/keeper_group.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "base/wait.h"
#include "job/core/delivery_producer.h"
#include "job/core/keeper.h"
#include "job/core/ownership.h"
#include "job/core/resume.h"
#include "job/core/topics_outputs.h"
#include "job/guards/acls.h"
#include "job/guards/markers.h"
#include "job/guards/reconfigure.h"
#include "job/sharing/members.h"

#include <assert.h>

enum { FENCED_BACK_OFFS = 5 }; /* 1.6 s */

/* The producer was fenced. If the marks name another incarnation, that one is the owner: stop. Else
 * it was ourselves (T6, fenced by ourselves). */
static bool judge_fenced(struct recovery *recovery, struct err *err)
{
    struct runtime *runtime = recovery->runtime;
    const struct active_batch *active = recovery->active;

    if (!resume_check_others(recovery, err)) {
        return false;
    }
    /* K10, the pause. A replaced process that is still starting fences until it finds no open
     * transaction. The commit of the event below then proves that the job is ours. */
    if (runtime->config->ledger_topic != NULL &&
        !loop_back_off(&runtime->loop, FENCED_BACK_OFFS, err)) {
        return false;
    }
    if (!verdict_on_fencing(&recovery->fencings, clock_now_ms(&runtime->clock))) {
        return err_set(err, ERR_DECISION, 0,
                       "this producer was fenced for the fourth time within ten minutes. Either "
                       "another process uses the job's transactional.id '%s', or the job's "
                       "transactions time out. Make sure that no other process uses that id. If no "
                       "other process does, raise transaction.timeout.ms. Then start the job again",
                       runtime->config->transactional_id);
    }
    return runtime_event(
        runtime, EVENT_PRODUCER, active->phase == PHASE_IDLE ? 0 : active->plan.number, err,
        "fenced, and no mark is another's: a transaction of our own expired, a "
        "request of our own came late, or another producer has our transactional.id");
}

/* In a shared job, fencing is normal: whoever takes a partition over fences its last owner. */
static bool is_fenced(const struct recovery *recovery)
{
    const struct producer *producer = recovery->delivery->producer;

    return producer != NULL && producer_is_fenced(producer) &&
           recovery->topics->keeper != &KEEPER_MEMBERS;
}

/* A new producer, and what the group says once it has fenced those before it. */
static bool begin_anew(struct recovery *recovery, struct err *err)
{
    if (!delivery_producer_fence(recovery->delivery, err)) {
        return false;
    }
    if (recovery->topics->keeper == &KEEPER_MEMBERS) {
        group_assignment_reassign(&recovery->topics->assignment);
        return members_take_over(recovery, err);
    }
    /* The marks of topics that are gone aren't read. */
    return topics_make_sure(recovery->topics, err) && resume_begin(recovery, err);
}

static bool is_ready(const struct delivery *delivery)
{
    struct err trouble;

    return delivery->transaction != NULL && !producer_is_tainted(delivery->producer) &&
           producer_check(delivery->producer, &trouble);
}

bool keeper_group_ready(struct recovery *recovery, struct err *err)
{
    struct delivery *delivery = recovery->delivery;

    if (is_ready(delivery)) {
        return topics_outputs_are_checked(recovery->topics) || markers_check(recovery, err);
    }
    markers_doubt(recovery);
    if (delivery->transaction != NULL && !transaction_is_open(delivery->transaction)) {
        log_notice("a request of the last Kafka transaction got no response, or the producer has "
                   "failed. The job is replacing the producer, so that a delayed request can't "
                   "affect the next transaction. You don't need to do anything");
    }
    for (int64_t failures = 1;; failures++) {
        bool fenced = is_fenced(recovery);

        delivery_producer_end(delivery, false);
        if ((!fenced || judge_fenced(recovery, err)) && begin_anew(recovery, err)) {
            return markers_check(recovery, err);
        }
        if (recovery->topics->keeper == &KEEPER_GROUP &&
            reconfigure_can_do_without_last_id(recovery, err)) {
            continue;
        }
        if (err_action(err->kind) != ERR_REPLACE) {
            return false;
        }
        log_warning("%s; trying again with a new producer", err->text);
        wait_tell_brokers("%s", err->text);
        if (!loop_back_off(&recovery->runtime->loop, failures, err)) {
            return false;
        }
    }
}

static bool replace_and_resume(struct recovery *recovery, struct err *err)
{
    struct delivery *delivery = recovery->delivery;
    struct active_batch *active = recovery->active;
    bool fenced = is_fenced(recovery);

    assert(active->phase == PHASE_BROKEN);
    if (delivery->producer != NULL) {
        delivery_producer_purge(delivery);
    }
    if (!failpoint("replace-after-purge", err)) {
        return false;
    }
    delivery_producer_end(delivery, false);
    active_batch_move(active, MOVE_DESTROY);
    if (!failpoint("replace-after-destroy", err) ||
        !loop_back_off(&recovery->runtime->loop, active->producers_replaced, err)) {
        return false;
    }
    if (fenced && !judge_fenced(recovery, err)) {
        return false;
    }
    /* The cause may be a missing permission, which a failed transaction doesn't tell. */
    return keeper_group_ready(recovery, err) && acls_check_again(recovery->topics, err);
}

/* A group without members forgets old offsets, so an idle job commits them again (T4, the mark of a
 * slice). */
static bool renew_marks(struct recovery *recovery, struct err *err)
{
    bool ok;

    assert(recovery->active->phase == PHASE_IDLE);
    if (!group_mark_is_old(recovery->delivery->mark)) {
        return true;
    }
    if (!keeper_group_ready(recovery, err)) {
        return false;
    }
    ok = resume_renew_marks(recovery, err);
    if (!ok && err_action(err->kind) == ERR_REPLACE) {
        bool fenced = is_fenced(recovery);

        log_warning("%s; the job commits the group's offsets again with a new producer", err->text);
        delivery_producer_end(recovery->delivery, false); /* the next look finds none */
        return !fenced || judge_fenced(recovery, err);
    }
    return ok;
}

const struct keeper KEEPER_GROUP = {
    .mode = "transactional",
    .asks = "the mark",
    .stores_plans = true,
    .start = reconfigure_keep_last_id,
    .check = ownership_check,
    .inherit = reconfigure_end_batch,
    .begin = reconfigure_take_todays_id,
    .ready = keeper_group_ready,
    .replace = replace_and_resume,
    .idle = renew_marks,
};

/* Partitions change hands, so each is judged when it is taken over, and none at the start. */
const struct keeper KEEPER_MEMBERS = {
    .mode = "transactional",
    .asks = "the group's offsets",
    .shares_inputs = true,
    .start = members_refuse_batch,
    .check = members_subscribe,
    .inherit = keeper_nothing,
    .begin = keeper_nothing,
    .ready = keeper_group_ready,
    .replace = replace_and_resume,
    .idle = keeper_nothing, /* a group with members forgets nothing */
};
