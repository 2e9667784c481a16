/* The next plan: how far each input is read, cut by the limits; and the outputs' places (R0, R6).
 *
 *     end offsets asked → rate_split → ranges → durable → under way
 *
 * With interval 0 and a backlog the end offsets of a moment ago serve for several batches: an end
 * only grows, and one that doesn't is seen by the reader.
 *
 * Memory changes only after the plan is in the ledger, with three exceptions: the tick is taken,
 * the end offsets are kept, and so is the time of planning, from which caps count when the interval
 * is 0.
 *
 * What can go wrong: brokers are away (waited for), an end lies below what was read (judged), the
 * ledger can't be written. */
#include "core/plan.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "parts/status/input_lag.h"
#include "core/plan_ends.h"
#include "core/plan_limits.h"
#include "core/plan_ranges.h"
#include "core/topics_inputs.h"
#include "core/topics_outputs.h"
#include "core/topics_there.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { PLACE_AGE_MS = 240000 }; /* R6: an older place is refreshed from the log's end */

/* R6: places that have grown old move to the end of the log, so that they don't fall behind
 * retention. */
static bool refresh_places(struct planner *planner, struct err *err)
{
    struct outputs *outputs = &planner->topics->outputs;
    struct listed_offset *ends = NULL;
    size_t *old = NULL;
    struct patience patience = loop_patience(&planner->runtime->loop, -1);
    int64_t wall_ms = clock_wall_ms(&planner->runtime->clock);
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < outputs->count; i++) {
        const struct output *output = &outputs->items[i];

        if (output->looked && !output->watched && outputs_is_old(output, wall_ms, PLACE_AGE_MS) &&
            topics_has_output(planner->topics, output)) {
            ends = mem_grow(ends, count + 1, sizeof(*ends));
            old = mem_grow(old, count + 1, sizeof(*old));
            ends[count] =
                (struct listed_offset){.topic = output->topic, .partition = output->partition};
            old[count++] = i;
        }
    }
    ok = count == 0 || list_offsets_get(planner->runtime->admin[SIDE_OUTPUTS], OFFSET_LOG_END, ends,
                                        count, &patience, err);
    for (size_t i = 0; ok && i < count; i++) {
        ok = topics_losses_take_end(planner->topics, &outputs->items[old[i]], ends[i].offset, err);
    }
    if (ok && count > 0) {
        log_debug("the places of %zu output partitions were old, and moved to their ends", count);
    }
    free(ends);
    free(old);
    return ok;
}

/* ---- what the batch takes ---- */

static int32_t epoch_of(const struct planner *planner, size_t input)
{
    int64_t range = plan_end_offsets_range(planner, input);

    return range >= 0 && planner->reader->epochs != NULL
               ? planner->reader->epochs[range]
               : planner->topics->inputs.items[input].leader_epoch;
}

static void fill(struct planner *planner, const struct rate_split *split, struct batch *batch)
{
    const struct topics *topics = planner->topics;
    const struct config *config = planner->runtime->config;
    struct plan_input *inputs = mem_array(planner->end_count, sizeof(*inputs));
    size_t at = 0;

    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        const struct ledger_input *known = &topics->inputs.items[i];

        assert(at < planner->end_count);
        inputs[at] = (struct plan_input){
            .input = (uint32_t)definition_find_input(&topics->definition, known->topic),
            .partition = known->partition,
            .next = plan_end_offsets_next(planner, (size_t)i),
            .end = plan_end_offsets_of(planner, (size_t)i, at),
            .log_end = known->end_offset,
            .leader_epoch = epoch_of(planner, (size_t)i),
            .end_epoch = planner->ends[at].leader_epoch,
            .cap = config_cap_of(config, known->topic, known->partition),
        };
        at++;
    }
    assert(at == planner->end_count);
    definition_copy(&topics->definition, &batch->definition);
    batch->inputs_hash = definition_hash_inputs(&batch->definition);
    batch->number = planner->runtime->identity->batch + 1;
    batch->planned_wall_ms = clock_wall_ms(&planner->runtime->clock);
    plan_ranges_fill(split, config->rate_min_per_partition, inputs, at, batch);
    free(inputs);
}

/* Interval 0: is there time enough since the last plan for a batch? */
static bool is_worth_it(const struct planner *planner, int64_t now_ms)
{
    const struct topics *topics = planner->topics;
    const struct config *config = planner->runtime->config;
    int64_t smallest = 0;
    int64_t largest = 0;

    if (planner->tick.interval_ms > 0) {
        return true;
    }
    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        const struct ledger_input *input = &topics->inputs.items[i];
        int64_t cap = config_cap_of(config, input->topic, input->partition);

        if (cap > 0) {
            smallest = smallest == 0 || cap < smallest ? cap : smallest;
            largest = cap > largest ? cap : largest;
        }
    }
    return rate_split_is_worth_it(now_ms - planner->planned_ms, smallest, largest,
                                  config->rate_min_per_partition);
}

/* A capped partition has records. A partition without a cap, beside others that have one, gives the
 * minimum only, however long it waits. */
static bool is_anything_capped(const struct planner *planner)
{
    const struct topics *topics = planner->topics;
    size_t at = 0;

    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (plan_end_offsets_of(planner, (size_t)i, at++) >
                plan_end_offsets_next(planner, (size_t)i) &&
            config_cap_of(planner->runtime->config, input->topic, input->partition) > 0) {
            return true;
        }
    }
    return false;
}

/* Is it time for the SQL to run with an empty batch? */
static bool is_idle_run(const struct planner *planner, int64_t now_ms)
{
    int64_t idle_ms = planner->runtime->config->pipeline_idle_ms;

    return idle_ms > 0 && definition_is_sql(&planner->topics->definition) &&
           planner->quiet_ms >= 0 && now_ms - planner->quiet_ms >= idle_ms &&
           planner->found_nothing;
}

/* The end offsets are known: takes the tick and cuts the batch. */
static void cut(struct planner *planner, const struct rate_estimate *estimate, int64_t started_ms,
                struct batch *batch)
{
    struct stop *stop = &planner->runtime->loop.stop;
    struct rate_split split = plan_limits_split(planner, estimate, started_ms);
    int64_t missed_ticks;
    int64_t tick_ms = tick_take(&planner->tick, started_ms, &missed_ticks);

    if (planner->found_nothing && !is_idle_run(planner, started_ms)) {
        tick_empty(&planner->tick, started_ms);
        planner->planned_ms = started_ms;
        return;
    }
    batch->tick_ms = tick_ms;
    batch->missed_ticks = missed_ticks;
    batch->started_ms = started_ms;
    fill(planner, &split, batch);
    if (batch->range_count == 0) {
        tick_empty(&planner->tick, started_ms);
    }
    /* If the caps allow less than one record since the last plan, keep that plan's time: so the
     * allowance adds up. */
    if (batch->range_count > 0 || !is_anything_capped(planner)) {
        planner->planned_ms = started_ms;
    }
    /* A stop that came since the plan's time stamp would be followed by a whole batch. One that
     * comes later finds this batch under way. */
    stop_serve(stop);
    if ((batch->range_count == 0 && !is_idle_run(planner, started_ms)) || stop_requested(stop)) {
        batch_deinit(batch);
    }
}

/* ---- the plan's life ---- */

bool plan_is_due(const struct planner *planner)
{
    int64_t now_ms = clock_now_ms(&planner->runtime->clock);

    return !stop_requested(&planner->runtime->loop.stop) &&
           tick_wait(&planner->tick, now_ms) == 0 && topics_are_counted(planner->topics);
}

bool plan_prepare(struct planner *planner, const struct rate_estimate *estimate, int wait_ms,
                  struct batch *batch, struct err *err)
{
    int64_t started_ms = clock_now_ms(&planner->runtime->clock);
    int64_t asked_us = wait_now_us();
    int64_t answered_us;

    if (!is_worth_it(planner, started_ms)) {
        return true;
    }
    if (!plan_end_offsets_learn(planner, started_ms, wait_ms, err)) {
        if (err->kind != ERR_TEMPORARY) {
            return false;
        }
        /* The next look at the topics waits for the brokers that are away, and names the topic that
         * is missing. */
        topics_recheck_soon(planner->topics);
        return true;
    }
    /* With nothing to read, the ids that topics_refresh asks for now and then are enough. */
    planner->found_nothing = plan_end_offsets_reached(planner);
    if (!planner->found_nothing && (!topics_inputs_recheck_ids(planner->topics, err) ||
                                    !topics_losses_check_ids(planner->topics, err))) {
        return false;
    }
    answered_us = wait_now_us();
    if (failpoint("plan-asked")) {
        return err_set(err, ERR_FAILED, 0, "failpoint");
    }
    cut(planner, estimate, started_ms, batch);
    if (batch->range_count > 0) {
        log_debug("batch %" PRId64 ": %zu partitions to be read; the brokers told their ends in "
                  "%.1f ms, the plan was made in %.1f ms",
                  batch->number, batch->range_count, (double)(answered_us - asked_us) / 1000,
                  (double)(wait_now_us() - answered_us) / 1000);
    }
    return true;
}

bool plan_store(struct planner *planner, struct batch *batch, struct err *err)
{
    struct ledger *ledger = planner->runtime->ledger;
    int64_t began_us = wait_now_us();

    /* Else a range would count as another topic's. */
    assert(batch->inputs_hash == definition_hash_inputs(&batch->definition));
    if (!ledger_define(ledger, &batch->definition, err) ||
        (!planner->compared &&
         !ledger_note_changes(ledger, &batch->definition, planner->runtime->config, err)) ||
        !ledger_plan(ledger, batch, err) || !topics_store_places(planner->topics, err)) {
        return false;
    }
    if (batch->missed_ticks > 0 &&
        !ledger_event(ledger, EVENT_TICKS, batch->number, clock_wall_ms(&planner->runtime->clock),
                      err, "%" PRId64 " missed ticks collapsed into one", batch->missed_ticks)) {
        return false;
    }
    log_debug("batch %" PRId64 ": the plan was written in %.1f ms", batch->number,
              (double)(wait_now_us() - began_us) / 1000);
    return !failpoint("plan-before-commit") || err_set(err, ERR_FAILED, 0, "failpoint");
}

void plan_stored(struct planner *planner)
{
    planner->compared = true;
    planner->topics->definition.id = planner->active->plan.definition.id;
    topics_places_stored(planner->topics);
}

bool plan_is_stored_first(const struct planner *planner)
{
    return !definition_is_sql(&planner->topics->definition) && !planner->topics->shards.shared;
}

void plan_adopt(struct planner *planner, struct batch *batch)
{
    struct active_batch *active = planner->active;
    struct topics *topics = planner->topics;

    active_batch_plan(active, batch, topics->outputs.count);
    if (plan_is_stored_first(planner)) {
        plan_stored(planner);
    }
    outputs_begin(&topics->outputs, &active->plan);
    planner->runtime->loop.batch_active = true;
    if (active->plan.missed_ticks > 0) {
        log_notice("%" PRId64 " ticks were missed and collapsed into one",
                   active->plan.missed_ticks);
    }
}

struct storing {
    struct planner *planner;
    struct batch *batch;
};

static bool store_steps(void *arg, struct err *err)
{
    const struct storing *storing = arg;

    return plan_store(storing->planner, storing->batch, err);
}

bool plan_make(struct planner *planner, struct err *err)
{
    struct batch batch = {0};
    struct storing storing = {.planner = planner, .batch = &batch};
    bool ok =
        refresh_places(planner, err) && plan_prepare(planner, &planner->estimate, -1, &batch, err);

    if (ok && batch.number > 0) {
        ok = !plan_is_stored_first(planner) ||
             runtime_transaction(planner->runtime, store_steps, &storing, err);
        if (ok && failpoint("plan-after-commit")) {
            ok = err_set(err, ERR_FAILED, 0, "failpoint");
        }
        if (ok) {
            plan_adopt(planner, &batch);
        }
    }
    batch_deinit(&batch);
    return ok;
}

void plan_close(struct planner *planner)
{
    input_lag_forget(planner);
    plan_end_offsets_forget(planner);
    free(planner->ends);
    planner->ends = NULL;
    free(planner->written);
    planner->written = NULL;
    for (size_t i = 0; i < planner->goal_count; i++) {
        free((char *)(uintptr_t)planner->goals[i].topic);
    }
    free(planner->goals);
    planner->goals = NULL;
    planner->goal_count = 0;
}
