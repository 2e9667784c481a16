/* A running job: the order of things.
 *
 *     lock, ledger, clients ─► ready ─► start.c (asks brokers; reads a batch in doubt back)
 *                                          │
 *            ┌─────────────────────────────┘
 *            ▼
 *     wait for the tick ─► plan ─► deliver ─────────► settle ─► mark ─┐
 *            ▲                        │   ▲             │             │
 *            │                 broken ▼   │ read back   └ the next plan joins when its tick is due
 *            │                     recovery                           │
 *            └────────────────────────────────────────────────────────┘
 *
 * Every wait ends early for a stop. Graceful: the batch under way is finished, and no other is
 * planned. Forced: out at once. The batch stays unsettled, and the next start finishes it: nothing
 * is lost. */
#include "job/core/job.h"

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "job/core/delivery_producer.h"
#include "job/core/job_internal.h"
#include "job/core/keeper.h"
#include "job/core/keeper_ledger.h"
#include "job/core/late_writes.h"
#include "job/core/topics.h"
#include "job/core/topics_outputs.h"
#include "job/database/database.h"
#include "job/guards/codec.h"
#include "job/guards/reconfigure.h"
#include "job/guards/topic_pause.h"
#include "job/guards/until_end.h"
#include "job/sharing/members.h"
#include "kafka/client.h"
#include "kafka/membership.h"
#include "ledger/ledger_cache.h"

#include <inttypes.h>
#include <stdlib.h>

enum { CLOSE_MARK_MS = 5000 };

/* ---- a batch ---- */

/* True: the error concerns one topic, which is paused now, and the batch goes on without it (C5,
 * the paused topic). A SQL batch can't: its SQL has already seen all its records. */
static bool hold_topic(struct job *job, const struct err *err)
{
    return !job_kind_of(&job->active.plan.definition)->stages_batches &&
           topic_pause_add(&job->topics, err);
}

/* These ends of a producer are part of the protocol (R11, the inherited id; R13, the duplicate
 * answer). */
static bool is_about_sequence(const struct err *err)
{
    return err->cause == RD_KAFKA_RESP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER ||
           err->cause == RD_KAFKA_RESP_ERR_DUPLICATE_SEQUENCE_NUMBER;
}

/* Replaces the producer after the failure in `err`, and finds out what has arrived. `is_held`: the
 * failure has paused a topic. */
static bool recover_delivery(struct job *job, bool is_held, struct err *err)
{
    const struct keeper *keeper = job->topics.keeper;
    struct patience patience = loop_patience(&job->runtime.loop, -1);
    bool is_missing = !is_held && client_errors_is_missing((rd_kafka_resp_err_t)err->cause);
    bool lacks_records = err->cause == RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE;

    if (is_held || codec_is_refused(err) ||
        (job->delivery.producer != NULL && producer_is_broken_by_content(job->delivery.producer))) {
        log_debug("%s; replacing the producer", err->text);
    } else if (keeper->reads_outputs && (lacks_records || is_about_sequence(err))) {
        log_info("%s; replacing the producer", err->text);
    } else {
        log_warning("%s; the records in flight may or may not have arrived: replacing the producer "
                    "and reading %s to find out",
                    err->text, keeper->asks);
    }
    if (!delivery_await_disk(&job->delivery, true, err)) {
        return false;
    }
    active_batch_move(&job->active, MOVE_FAIL);
    /* The group gives no offsets of a topic that is deleted or forbidden. Learn which topics
     * are. */
    if (is_held && !topic_sides_refresh(&job->topics.metadata, &patience, err)) {
        return false;
    }
    /* A deleted output can't be read back. Say so, and give the operator time to recreate it. */
    if ((is_missing && !topics_wait(&job->topics, err)) || !topics_make_sure(&job->topics, err)) {
        return false;
    }
    if (!keeper->replace(&job->recovery, err) ||
        (lacks_records && !recovery_await_late(&job->recovery, err))) {
        return false;
    }
    delivery_end(&job->delivery);
    return topics_outputs_check_losses(&job->topics, err);
}

/* Other processes have the batch's partitions now, or its topics are paused. */
static bool has_lost_all(const struct job *job)
{
    const struct batch *plan = &job->active.plan;

    if (job_kind_of(&plan->definition)->stages_batches && plan->range_count == 0) {
        return false; /* a retry and an idle run never had any */
    }
    return batch_planned(plan) == 0;
}

/* `err` has ended the delivery. True: the batch goes on, with a new producer or without a topic. */
static bool can_go_on(struct job *job, struct err *err)
{
    bool is_held;

    codec_give_way(&job->runtime, err);
    is_held = hold_topic(job, err);
    if (!is_held && err_action(err->kind) != ERR_REPLACE) {
        return false;
    }
    if (recover_delivery(job, is_held, err)) {
        return true;
    }
    /* The recovery has finished, and then found that another topic must be paused. */
    return job->active.phase == PHASE_READ_BACK && hold_topic(job, err);
}

/* After a recovery: decides what is left to be sent. */
static bool prepare_rest(struct job *job, struct err *err)
{
    if (job->active.plan.is_staged && job->topics.keeper->shares_inputs) {
        members_shrink_batches(job); /* memory has all of it */
        return true;
    }
    if (job->active.plan.is_staged) {
        return stage_refill(job, err);
    }
    return job->topics.paused_count == 0 ||
           (recovery_await_late(&job->recovery, err) && topic_pause_shorten(&job->delivery, err));
}

static bool deliver_with_one_producer(struct job *job, struct err *err)
{
    /* The producer first: a new one has a new incarnation, which the headers name. */
    if (!job->topics.keeper->ready(&job->recovery, err)) {
        return false;
    }
    if (has_lost_all(job)) {
        return true;
    }
    return delivery_begin(&job->delivery, err) && delivery_run(&job->delivery, err);
}

/* M4, Kafka follows. A transaction takes three requests, while PostgreSQL is idle. That matters
 * only with a backlog, and a commit that fails may cost the member its partitions. */
static bool skips_transaction(const struct job *job)
{
    return job->topics.keeper->shares_inputs && job->database != NULL &&
           job->active.outbox.count == 0 && job->active.plan.range_count > 0 &&
           job->next.plan.range_count > 0 && !membership_is_rebalancing(job->delivery.membership);
}

/* Until every record is acknowledged, through as many producers as that takes. */
static bool deliver_batch(struct job *job, struct err *err)
{
    if (job->active.outbox.rows.stamp[0] != '\0' && !database_deliver(job, err)) {
        return false;
    }
    if (skips_transaction(job) && !members_commit_offsets(&job->recovery, err)) {
        return false;
    }
    for (;;) {
        if (job->active.phase == PHASE_READ_BACK && !prepare_rest(job, err)) {
            return false;
        }
        active_batch_move(&job->active, MOVE_DELIVER);
        if (job->active.recovered && !failpoint("recover-deliver", err)) {
            return false;
        }
        if (deliver_with_one_producer(job, err)) {
            active_batch_move(&job->active, MOVE_ACKNOWLEDGE);
            return late_writes_step(&job->recovery, job->active.recovered, err);
        }
        if (!can_go_on(job, err)) {
            return false;
        }
    }
}

/* Every record is acknowledged. If an output has dropped our headers, the job must stop. The batch
 * is settled first, since no recovery could find its records. */
static bool check_and_settle(struct job *job, bool join, struct err *err)
{
    struct err lost;
    bool kept;

    if (has_lost_all(job)) {
        log_info("nothing is left of this batch: others have its partitions, they are paused, or "
                 "the settings have changed");
        settle_nothing(job);
        return true;
    }
    if (!delivery_producer_check_cluster(&job->delivery, err)) {
        return false;
    }
    kept = late_writes_check_headers(&job->recovery, &lost);
    if (!kept && lost.kind != ERR_DECISION) {
        *err = lost;
        return false;
    }
    if (!settle_batch(job, join && kept, err)) {
        return false;
    }
    if (!kept) {
        *err = lost;
    }
    return kept && topics_outputs_check_ids(&job->topics, err);
}

/* ---- the loop ---- */

/* The batch that was in doubt was finished in the mode that it was planned in; what follows is in
 * today's. A mark on its way must not arrive after the first transaction (T7, the first mark). */
static bool change_keeper(struct job *job, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    const struct keeper *keeper = start_choose_keeper(job);

    if (keeper == job->topics.keeper) {
        return true;
    }
    log_notice("delivery.mode is %s from now on", keeper->mode);
    settle_write_mark(job, true);
    while (!group_offsets_idle(job->mark.writer)) {
        if (!loop_turn(&runtime->loop, err)) {
            return false;
        }
        if (!group_offsets_idle(job->mark.writer)) {
            loop_wait(&runtime->loop, JOB_STEP_MS);
        }
    }
    delivery_producer_end(&job->delivery, false);
    late_writes_end(&job->recovery); /* gaps between a transaction's records are aborted ones */
    job->topics.keeper = keeper;
    job->mark.written_ms = 0;
    job->mark.is_first = job->mark.must_be_first = true;
    return true;
}

/* The batch that an earlier process left is finished with its own settings. Today's come then. */
static bool finish_recovered(struct job *job, struct err *err)
{
    if (!database_watch_group(job->database, err) || !reconfigure_apply_policies(job, err) ||
        !job->topics.keeper->inherit(&job->recovery, err) ||
        !database_take_back_outdated(job, err)) {
        return false;
    }
    if (job->active.phase != PHASE_IDLE &&
        !(deliver_batch(job, err) && check_and_settle(job, false, err)) &&
        !database_take_back(job, err)) {
        return false;
    }
    return reader_reopen(&job->reader, err) && change_keeper(job, err);
}

/* K16, the job's definition. No ledger with only the former definition knows this start. So the
 * start's mark refuses those ledgers, even if ledger.topic is lost. */
static bool mark_new_definition(struct job *job, struct err *err)
{
    if (!ledger_topic_has_new_definition(job->ledger_topic)) {
        return true;
    }
    if (job->topics.keeper->marks_later) {
        return group_mark_write_first(&job->mark, err);
    }
    while (job->mark.written_ms == 0) {
        if (!job->topics.keeper->idle(&job->recovery, err)) {
            return false;
        }
    }
    return true;
}

static bool begin_ticks(struct job *job, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    int64_t interval_ms = runtime->config->batch_interval_ms;

    tick_init(&job->planner.tick, interval_ms, clock_now_ms(&runtime->clock));
    topics_recheck_soon(&job->topics);
    if (!start_refresh(job, err) || !job->topics.keeper->begin(&job->recovery, err) ||
        !reconfigure_note_settings(job, true, err)) {
        return false;
    }
    while (job->database != NULL && !database_prepare(job->database, err)) {
        if (!stage_pause(job, err)) {
            return false;
        }
    }
    if (!mark_new_definition(job, err) ||
        !ledger_topic_define(job->ledger_topic, runtime->ledger, err)) {
        return false;
    }
    if (!job->planner.until_end) {
        return true;
    }
    if (!until_end_set(&job->planner, job->options->end_time_ms, err)) {
        return false;
    }
    tick_init_at_once(&job->planner.tick, interval_ms, clock_now_ms(&runtime->clock),
                      runtime->identity->last_ms);
    return true;
}

/* A SQL pipeline's batch is read as a whole, and its SQL run. The next one is begun meanwhile. */
static bool prepare_batch(struct job *job, struct err *err)
{
    if (job->pipeline == NULL) {
        return true;
    }
    if (job->database != NULL && !database_prepare(job->database, err)) {
        return false;
    }
    if (!stage_pause_check(job, err) ||
        !stage_batch(job, job->database != NULL ? database_run_ddl : NULL, err)) {
        return false;
    }
    stage_plan_next(job);
    return true;
}

static bool run_batch(struct job *job, struct err *err)
{
    if (!prepare_batch(job, err) || !deliver_batch(job, err) || !check_and_settle(job, true, err)) {
        return false;
    }
    if (job->database != NULL && !database_ack_sent(job->database, err)) {
        return false;
    }
    return job_keep_ledger_small(job, err);
}

/* An error that is about one topic only pauses that topic (C5, the paused topic). After
 * trouble that passes, a member takes its partitions again (members_reacquire). */
static bool loop(struct job *job, struct err *err)
{
    bool done = false;

    status_started(job);
    if ((job->active.phase == PHASE_READ_BACK && !finish_recovered(job, err)) ||
        !begin_ticks(job, err)) {
        return false;
    }
    while (!done) {
        bool ok;

        if (job->database != NULL && !database_watch_group(job->database, err)) {
            return false;
        }
        ok = job->active.phase == PHASE_IDLE
                 ? job_idle(job, &done, err) || topic_pause_add(&job->topics, err)
                 : run_batch(job, err) || stage_pause(job, err) || database_take_back(job, err);

        if (!ok && !members_reacquire(job, err)) {
            return false;
        }
    }
    /* An earlier process may have ended before its last mark. */
    job->mark.owed |= job->topics.keeper->marks_later && job->mark.written_ms == 0 &&
                      job->runtime.identity->settled > 0;
    return true;
}

/* ---- the way out ---- */

/* Tries to write the last mark, for 5 s at most. If that fails, the next start writes it. */
static void finish_mark(struct job *job)
{
    struct runtime *runtime = &job->runtime;
    struct group_mark *mark = &job->mark;
    int64_t end_ms = clock_now_ms(&runtime->clock) + CLOSE_MARK_MS;
    struct err err;

    if (mark->writer == NULL) {
        return;
    }
    while (!group_offsets_occupied(mark->writer) && !group_mark_is_written(mark) &&
           clock_now_ms(&runtime->clock) < end_ms && !stop_forced(&runtime->loop.stop)) {
        stop_serve(&runtime->loop.stop);
        status_turn(job);
        settle_write_mark(job, true);
        if (!group_offsets_step(mark->writer, &err)) {
            log_error("%s", err.text);
            return;
        }
        if (!group_offsets_idle(mark->writer)) {
            loop_wait(&runtime->loop, JOB_STEP_MS);
        }
    }
    if (!group_mark_is_written(mark)) {
        log_warning("group '%s' may lack the last offsets, because the job has stopped before "
                    "Kafka confirmed the offset commit. Nothing is lost: the offsets are in the "
                    "ledger, and the job commits them at its next start",
                    runtime->config->group_id);
    }
}

/* False: the ledger doesn't have it, and `err` says why. */
static bool note_end(struct job *job, enum ledger_event_kind kind, const char *how, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    int64_t batch = job->active.phase == PHASE_IDLE ? 0 : job->active.plan.number;

    if (!runtime_event(runtime, kind, batch, err, "%s", how)) {
        log_warning("the stop could not be noted in the ledger: %s", err->text);
        return false;
    }
    return true;
}

/* What ended the loop becomes the process's outcome, in log and ledger. */
static bool conclude(struct job *job, bool ok, struct err *err)
{
    const struct ledger_identity *identity = job->runtime.identity;
    struct err unnoted;

    ok = topics_outputs_check_losses(&job->topics, err) && ok;
    if (!ok && err->kind == ERR_STOPPED && stop_forced(&job->runtime.loop.stop)) {
        err->kind = ERR_FORCED;
    }
    if (ok || err->kind == ERR_STOPPED) { /* stopped while waiting, with nothing under way */
        finish_mark(job);
        members_release(job);
        members_leave(job);
        note_end(job, EVENT_STOP, "stopped", &unnoted);
        ledger_checkpoint_last(job->runtime.ledger);
        return true;
    }
    if (err->kind == ERR_FORCED && job->topics.keeper->shares_inputs) {
        log_warning("%s; the next process that gets these input partitions continues the work",
                    err->text);
    } else if (err->kind == ERR_FORCED && identity->settled == identity->batch) {
        log_warning("%s, between batches: everything is settled", err->text);
    } else if (err->kind == ERR_FORCED) {
        log_warning("%s; batch %" PRId64 " is unsettled: the next start finishes it", err->text,
                    identity->batch);
    }
    ledger_topic_explain(job->ledger_topic, err);
    if (err->kind == ERR_RESTART) {
        return false; /* the topic would get no event */
    }
    if (err->kind == ERR_DECISION) {
        /* ledger_topic_explain waits only briefly for brokers, and may have missed a takeover. */
        if (!note_end(job, EVENT_REFUSAL, err->text, &unnoted) && unnoted.kind == ERR_RESTART) {
            *err = unnoted;
        }
    } else if (err->kind != ERR_LEDGER && err->kind != ERR_LEDGER_FULL) {
        note_end(job, EVENT_STOP, err->text, &unnoted);
    }
    return false;
}

bool job_run(const struct job_options *options, struct err *err)
{
    static const struct ledger_identity NOT_OPEN;
    struct job *job = mem_zero(sizeof(*job));
    struct runtime *runtime = &job->runtime;
    const struct config *config = options->config;
    bool ok;

    job->options = options;
    runtime->config = config;
    runtime->identity = &NOT_OPEN;
    clock_init(&runtime->clock, &CLOCK_SYSTEM, 0);
    job_link_steps(job);
    job->topics.keeper = start_choose_keeper(job);
    job->planner.until_end = options->until_end;
    job->topics.needs_all = options->until_end;
    status_open(job);
    job_tasks_add_first(job);
    ok = stop_init(&runtime->loop.stop, config->shutdown_graceful, config->shutdown_timeout_ms,
                   err) &&
         job_take_over(job, err) && job_open_ledger(job, err) && status_listen(job, err) &&
         job_open_clients(job, err);
    if (ok) {
        job_tasks_add(job);
        log_notice("ready: job '%s', ledger %s (%.12s, batch %" PRId64 "), start %s%s",
                   config->job_name, config->ledger_path, runtime->identity->uuid,
                   runtime->identity->batch, runtime->incarnation,
                   job->active.phase == PHASE_IN_DOUBT ? ", a batch is in doubt" : "");
        status_ready(job);
        ok = start_run(job, err) && loop(job, err);
    }
    if (runtime->ledger != NULL) {
        ok = conclude(job, ok, err);
    }
    if (!ok && job->ledger_topic != NULL) {
        ledger_topic_give_way(job->ledger_topic, err);
    }
    ok = status_ended(job, ok, err);
    job_close(job);
    free(job);
    return ok;
}
