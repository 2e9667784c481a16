/* Transactional mode: the producer and the marks.
 *
 *     no producer, a tainted one, a broken one
 *        │ destroy                          (its requests may still be on the wire)
 *        ▼
 *     new incarnation stored → new producer → init: earlier epochs are refused, what they left open
 *        │                                    is aborted
 *        ▼
 *     marks read, pending offsets waited for (T5): nothing of ours can change them any more
 *        │
 *        ├ SETTLED, PART, WHOLE   a batch under way: so many of its slices are there
 *        ├ SETTLED                nothing under way: go on
 *        ├ BEHIND                 nothing under way: written by a transaction of their own (T7)
 *        ├ ABSENT                 the last start's group.id, or the outputs are asked (O4), then as
 *        │                        above
 *        └ else                   refused: another ledger, a stale one, a copy, a person
 *
 * Whatever fails here with a producer that is of no use begins again at the top, after a pause. A
 * producer that the brokers fenced (T6) has lost to an unknown incarnation, which ends the job, or
 * to its own expired transaction or delayed request: then it begins again, but not for ever. */
#include "core/keeper_group.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "core/resume.h"
#include "core/ownership.h"
#include "core/keeper_ledger.h"
#include "parts/members/recovery_shared.h"
#include "core/delivery_producer.h"
#include "core/topics_there.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

/* ---- fenced ---- */

/* The producer was fenced. If the marks name another incarnation, that one is the owner: stop. Else
 * it was ourselves (T6). */
static bool judge_fenced(struct recovery *recovery, struct err *err)
{
    struct runtime *runtime = recovery->runtime;
    const struct active_batch *active = recovery->active;
    struct marks marks;
    bool ok;

    marks_init(&marks, recovery);
    ok = marks_read(&marks, recovery, OFFSETS_AS_THEY_ARE, err) &&
         (marks.verdict < MARKS_OTHER_LEDGER || marks_check(&marks, recovery, err));
    marks_deinit(&marks);
    if (!ok) {
        return false;
    }
    if (!verdict_on_fencing(&recovery->fencings, clock_now_ms(&runtime->clock))) {
        return err_set(err, ERR_DECISION, 0,
                       "this producer was fenced for the fourth time within ten minutes, and the "
                       "marks are ours: another process uses transactional.id '%s', or "
                       "transactions take longer than transaction.timeout.ms",
                       runtime->config->transactional_id);
    }
    return ledger_event(
        runtime->ledger, EVENT_PRODUCER, active->phase == PHASE_IDLE ? 0 : active->plan.number,
        clock_wall_ms(&runtime->clock), err,
        "fenced, and no mark is another's: a transaction of our own expired, a "
        "request of our own came late, or another producer has our transactional.id");
}

/* When several processes share the job, whoever takes a partition over fences its last owner: that
 * ends nobody. */
static bool is_fenced(const struct recovery *recovery)
{
    const struct producer *producer = recovery->delivery->producer;

    return producer != NULL && producer_is_fenced(producer) && !recovery->topics->shards.shared;
}

/* ---- what the marks say ---- */

static bool is_begun(const struct marks *marks)
{
    return marks->verdict == MARKS_PART || marks->verdict == MARKS_WHOLE;
}

/* The partition's mark says how far its range of the batch is. */
static bool mark_tells(const struct marks *marks, size_t place)
{
    return marks->ranges[place] >= 0 && marks->places[place].ours;
}

/* The outbox of a SQL pipeline's batch is committed in order, up to the position in the mark.
 * Without marks the outputs were asked, and `delivered` has their answer. */
static void adopt_staged(struct active_batch *active, const struct marks *marks, bool begun)
{
    const struct mark_text *text = &marks->places[marks->place].text;
    int64_t until = begun ? text->records : delivered_committed_until(&active->delivered, 0, 0);

    active_batch_take_position(active, until, begun ? text->slice : 0,
                               marks->verdict == MARKS_WHOLE);
}

/* The batch under way learns which of its slices are there, and up to where each range is. */
static void adopt_slices(struct active_batch *active, const struct marks *marks, bool begun)
{
    const struct batch *batch = &active->plan;
    int64_t *until = mem_array(batch->range_count, sizeof(*until));
    int64_t *records = mem_array(batch->range_count, sizeof(*records));

    /* Without its mark the outputs were asked, and `delivered` has their answer; else it is
     * empty. */
    for (size_t r = 0; r < batch->range_count; r++) {
        until[r] = marks->verdict == MARKS_WHOLE ? batch->ranges[r].until
                                                 : active_batch_missing_from(active, r);
        records[r] = delivered_records(&active->delivered, r);
    }
    for (size_t i = 0; begun && i < marks->count; i++) {
        if (mark_tells(marks, i)) {
            until[marks->ranges[i]] = marks->places[i].offset;
            records[marks->ranges[i]] = marks->places[i].text.records;
        }
    }
    active_batch_take_marks(active, until, records,
                            begun ? marks->places[marks->place].text.slice : 0,
                            marks->verdict == MARKS_WHOLE);
}

static bool adopt(struct recovery *recovery, const struct marks *marks, struct err *err)
{
    struct active_batch *active = recovery->active;
    const struct batch *batch = &active->plan;
    bool begun = is_begun(marks);

    if (batch->is_staged) {
        adopt_staged(active, marks, begun);
    } else {
        adopt_slices(active, marks, begun);
    }
    if (active->phase != PHASE_IN_DOUBT) {
        return true; /* planned a moment ago: nothing can be there */
    }
    active_batch_move(active, MOVE_READ_BACK);
    log_info("recovery of batch %" PRId64 ": %s; going on", batch->number,
             active->complete                       ? "the mark says that it is whole"
             : begun || active->found_delivered > 0 ? "a part of it is there"
                                                    : "nothing of it was committed");
    return ledger_event(
        recovery->runtime->ledger, EVENT_RECOVERY, batch->number,
        clock_wall_ms(&recovery->runtime->clock), err,
        "batch %" PRId64 ": the mark says that %" PRId64 " slices of it were committed%s",
        batch->number, active->slices, active->complete ? ", and that it is whole" : "");
}

/* Writes the marks by a transaction of their own: those of the last settled batch, or of the batch
 * in doubt as far as it is committed. */
static bool write_marks(struct recovery *recovery, struct marks *marks, struct err *err)
{
    struct runtime *runtime = recovery->runtime;
    struct delivery *delivery = recovery->delivery;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct mark_text text = {
        .delivery = DELIVERY_TRANSACTIONAL,
        .batch = runtime->identity->settled,
        .slice = 1,
        .slices = 1,
    };

    if (is_begun(marks)) {
        text = marks->places[marks->place].text;
    }
    memcpy(text.uuid, runtime->identity->uuid, UUID_SIZE);
    memcpy(text.incarnation, runtime->incarnation, INCARNATION_SIZE);
    for (size_t i = 0; i < marks->count; i++) {
        marks->offsets[i].offset = is_begun(marks) && mark_tells(marks, i) ? marks->places[i].offset
                                                                           : marks->places[i].from;
    }
    if (!transaction_begin(delivery->transaction, err) ||
        !transaction_commit(delivery->transaction, marks->offsets, marks->count, &text, &patience,
                            err)) {
        return false;
    }
    group_mark_committed(delivery->mark);
    return true;
}

static bool note_absent(struct recovery *recovery, struct err *err)
{
    struct runtime *runtime = recovery->runtime;

    if (runtime->identity->batch == 0) {
        return true; /* a new ledger */
    }
    log_warning("group '%s' carries no mark of a transaction (expired, reset, written over by a "
                "consumer, or the input was made anew): asking the outputs",
                runtime->config->group_id);
    return ledger_event(runtime->ledger, EVENT_MARK, 0, clock_wall_ms(&runtime->clock), err,
                        "group '%s' carries no mark", runtime->config->group_id);
}

/* Nothing is in doubt and the last batch was no transaction: the ledger wins, as in idempotent
 * mode. */
static bool note_foreign(struct recovery *recovery, const struct marks *marks, struct err *err)
{
    for (size_t i = 0; i < marks->count; i++) {
        if (marks->places[i].offset >= 0 && !marks->places[i].ours) {
            return ownership_note_foreign(recovery, err);
        }
    }
    return true;
}

/* A part of the batch is committed, and the group doesn't tell how far one of its ranges is: a
 * consumer has written over the mark (O4), or the range's topic is gone, or hidden from the job's
 * user, who may see it again (C5). */
static bool lacks_mark(const struct recovery *recovery, const struct marks *marks)
{
    const struct batch *batch = &recovery->active->plan;
    size_t found = 0;

    for (size_t i = 0; i < marks->count; i++) {
        found += mark_tells(marks, i);
    }
    return is_begun(marks) && !batch->is_staged && found < batch->range_count;
}

/* If group.id has changed, the last start's group knows how much of the batch in doubt is
 * committed. Today's group gets the same marks before anything is sent, since from then on it is
 * the one that is asked. */
static bool ask_last_group(struct recovery *recovery, struct marks *marks, struct err *err)
{
    if (!marks_read_last_group(marks, recovery, err)) {
        return false;
    }
    if (lacks_mark(recovery, marks)) {
        marks->verdict = MARKS_ABSENT;
    }
    return marks->verdict == MARKS_ABSENT || write_marks(recovery, marks, err);
}

static bool act_on(struct recovery *recovery, struct marks *marks, struct err *err)
{
    bool idle = recovery->active->phase == PHASE_IDLE;

    if (marks->verdict == MARKS_ABSENT && recovery->active->phase == PHASE_IN_DOUBT &&
        !ask_last_group(recovery, marks, err)) {
        return false;
    }
    if (!marks_check(marks, recovery, err) ||
        (!idle && lacks_mark(recovery, marks) && !recovery_ask_outputs(recovery, err))) {
        return false;
    }
    if (marks->verdict == MARKS_ABSENT &&
        (!note_absent(recovery, err) || !recovery_ask_outputs(recovery, err))) {
        return false;
    }
    if (!idle) {
        return adopt(recovery, marks, err);
    }
    if (marks->verdict == MARKS_BEHIND && !note_foreign(recovery, marks, err)) {
        return false;
    }
    return marks->verdict == MARKS_SETTLED || write_marks(recovery, marks, err);
}

/* A new producer, and what the marks say once it has fenced those before it. */
static bool begin_anew(struct recovery *recovery, struct err *err)
{
    struct marks marks;
    bool ok;

    if (!delivery_producer_fence(recovery->delivery, err)) {
        return false;
    }
    if (recovery->topics->shards.shared) {
        shards_give_again(&recovery->topics->shards);
        return shared_take_over(recovery, err);
    }
    if (!topics_make_sure(recovery->topics, err)) {
        return false; /* the marks of topics that are gone aren't read */
    }
    marks_init(&marks, recovery);
    ok = marks_read(&marks, recovery, OFFSETS_STABLE, err) && act_on(recovery, &marks, err);
    marks_deinit(&marks);
    return ok;
}

/* ---- the calls ---- */

static bool is_ready(const struct delivery *delivery)
{
    struct err trouble;

    return delivery->transaction != NULL && !producer_is_tainted(delivery->producer) &&
           producer_check(delivery->producer, &trouble);
}

bool transactional_producer_ready(struct recovery *recovery, struct err *err)
{
    struct delivery *delivery = recovery->delivery;

    if (is_ready(delivery)) {
        return true;
    }
    if (delivery->transaction != NULL && !transaction_is_open(delivery->transaction)) {
        log_notice("a request of the last transaction had no clean answer: replacing the producer, "
                   "so that a late copy of it can't act on the next");
    }
    for (int64_t failures = 1;; failures++) {
        bool fenced = is_fenced(recovery);

        delivery_producer_end(delivery, false);
        if ((!fenced || judge_fenced(recovery, err)) && begin_anew(recovery, err)) {
            return true;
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

bool transactional_producer_replace(struct recovery *recovery, struct err *err)
{
    struct delivery *delivery = recovery->delivery;
    struct active_batch *active = recovery->active;
    bool fenced = is_fenced(recovery);

    assert(active->phase == PHASE_BROKEN);
    if (delivery->producer != NULL) {
        delivery_producer_purge(delivery);
    }
    if (failpoint("replace-after-purge")) {
        return err_set(err, ERR_FAILED, 0, "failpoint");
    }
    delivery_producer_end(delivery, false);
    active_batch_move(active, MOVE_DESTROY);
    if (failpoint("replace-after-destroy")) {
        return err_set(err, ERR_FAILED, 0, "failpoint");
    }
    return loop_back_off(&recovery->runtime->loop, active->producers_replaced, err) &&
           (!fenced || judge_fenced(recovery, err)) && transactional_producer_ready(recovery, err);
}

bool transactional_mark_refresh(struct recovery *recovery, struct err *err)
{
    struct marks marks;
    bool ok;

    assert(recovery->active->phase == PHASE_IDLE);
    if (!transactional_producer_ready(recovery, err)) {
        return false;
    }
    marks_init(&marks, recovery);
    ok = write_marks(recovery, &marks, err);
    marks_deinit(&marks);
    if (!ok && err_action(err->kind) == ERR_REPLACE) {
        bool fenced = is_fenced(recovery);

        log_warning("%s; the mark is written again with a new producer", err->text);
        delivery_producer_end(recovery->delivery, false); /* the next look finds none */
        return !fenced || judge_fenced(recovery, err);
    }
    return ok;
}
