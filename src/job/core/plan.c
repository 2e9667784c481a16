/* The next plan: how far each input is read, cut by the limits; and the outputs' places (R0, the
 * stored definition; R6, the place).
 *
 *     is it due? → where do the inputs end? → how much may be taken? → the ranges
 *     → committed in the ledger → under way
 *
 * The limits count offsets, without the gaps that the reader has seen ahead (gaps.h): rate_split
 * gets each log as if it had none, and the ranges are then extended over them.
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
#include "job/core/plan.h"

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "config/config_table.h"
#include "job/core/keeper.h"
#include "job/core/plan_ends.h"
#include "job/core/topics.h"
#include "job/core/topics_inputs.h"
#include "job/core/topics_outputs.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { PLACE_AGE_MS = 240000 }; /* R6, the place: an older one is refreshed from the log's end */

/* ---- is it due? ---- */

bool plan_is_due(const struct planner *planner)
{
    int64_t now_ms = clock_now_ms(&planner->runtime->clock);

    return !stop_requested(&planner->runtime->loop.stop) &&
           tick_wait(&planner->tick, now_ms) == 0 && topics_are_counted(planner->topics);
}

/* Is it time for the SQL to run with an empty batch? */
static bool plan_is_idle_run(const struct planner *planner, int64_t now_ms)
{
    int64_t idle_ms = planner->runtime->config->pipeline_idle_ms;

    return idle_ms > 0 && job_kind_of(&planner->topics->definition)->stages_batches &&
           planner->quiet_ms >= 0 && now_ms - planner->quiet_ms >= idle_ms &&
           planner->found_nothing;
}

/* ---- how much it takes ---- */

bool plan_has_caps(const struct config *config)
{
    for (size_t i = 0; i < config->cap_count; i++) {
        if (config->caps[i].records_per_s > 0) {
            return true;
        }
    }
    return false;
}

bool plan_next_at_once(const struct runtime *runtime, enum limited_by limited)
{
    const struct config *config = runtime->config;

    /* A rate limit says how much a batch may take in its interval. */
    if (config->backpressure || plan_has_caps(config)) {
        return false;
    }
    return limited == LIMITED_RECORDS || limited == LIMITED_MEMORY;
}

/* `records_max`: 0 = no limit. */
static void split_limit_records(struct rate_split *split, int64_t records_max)
{
    if (records_max > 0 && (split->records_max == 0 || records_max < split->records_max)) {
        split->records_max = records_max;
        split->records_max_yields = false;
    }
}

struct rate_split plan_split(const struct planner *planner, const struct rate_estimate *estimate,
                             int64_t started_ms)
{
    const struct config *config = planner->runtime->config;
    bool stale = config->backpressure && rates_is_stale(planner, estimate, started_ms);
    struct rate_split split = {
        .interval_ms = planner->tick.interval_ms > 0 ? planner->tick.interval_ms
                                                     : started_ms - planner->planned_ms,
        .backpressure = config->backpressure,
        .first_unlimited = planner->runtime->identity->batch == 0 && !config->first_batch_capped,
        .rate = stale ? 0 : estimate->published,
        .initial = config->initial_rate,
        .records_max = config->batch_max_records,
        .records_max_yields = !config_row_is_set(config, "batch.max.records"),
    };

    if (split.records_max_yields) { /* between two batches nothing is sent for some round trips */
        split.records_max *= memory_factor_for(&planner->reader->memory, MEMORY_FOR_BATCHES);
    }
    split_limit_records(&split, planner->records_max);
    split_limit_records(&split, planner->run_records_max);
    return split;
}

static const struct gaps *plan_gaps(const struct planner *planner, size_t input)
{
    const struct ledger_input *known = &planner->topics->inputs.items[input];

    return source_gaps(planner->reader->source, known->topic, known->partition,
                       plan_ends_next(planner, input));
}

bool plan_ranges(const struct planner *planner, const struct rate_split *split, struct batch *batch)
{
    const struct topics *topics = planner->topics;
    const struct config *config = planner->runtime->config;
    struct rate_share *shares = mem_array(planner->ends.count, sizeof(*shares));
    size_t count = 0;
    bool is_capped = false;

    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        const struct ledger_input *input = &topics->inputs.items[i];
        int64_t end;

        assert(count < planner->ends.count);
        end = plan_ends_of(planner, (size_t)i, count);
        shares[count] = (struct rate_share){
            .current = plan_ends_next(planner, (size_t)i),
            .latest = end - gaps_below(plan_gaps(planner, (size_t)i), end),
            .cap = config_cap_of(config, input->topic, input->partition),
            .minimum = config->rate_min_per_partition,
        };
        is_capped |= shares[count].cap > 0 && shares[count].latest > shares[count].current;
        count++;
    }
    rate_split(split, shares, count, &batch->limited_by);
    if (batch->limited_by == LIMITED_RECORDS && split->records_max == planner->run_records_max) {
        batch->limited_by = LIMITED_MEMORY;
    }
    batch->rate = (double)rate_split_rate(split);
    batch->ranges = mem_array(count, sizeof(*batch->ranges));
    count = 0;
    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        const struct ledger_input *input = &topics->inputs.items[i];
        const struct rate_share *share = &shares[count];
        int64_t end = plan_ends_of(planner, (size_t)i, count);
        int64_t extended = gaps_extend(plan_gaps(planner, (size_t)i), share->until);
        int64_t until = extended < end ? extended : end;
        int32_t end_epoch = planner->ends.items[count++].leader_epoch;

        if (until > share->current) {
            int64_t before = plan_ends_range(planner, (size_t)i);

            batch->ranges[batch->range_count++] = (struct range){
                .input = (uint32_t)definition_find_input(&topics->definition, input->topic),
                .partition = input->partition,
                .from = share->current,
                .until = until,
                .end = end > input->end_offset ? end : input->end_offset,
                .leader_epoch = before >= 0 && planner->reader->readings != NULL
                                    ? planner->reader->readings[before].epoch
                                    : input->leader_epoch,
                .end_epoch = end_epoch,
            };
        }
    }
    free(shares);
    return is_capped;
}

/* The end offsets are known: takes the tick and cuts the batch. */
static void plan_cut(struct planner *planner, const struct rate_estimate *estimate,
                     int64_t started_ms, struct batch *batch)
{
    struct stop *stop = &planner->runtime->loop.stop;
    struct rate_split split = plan_split(planner, estimate, started_ms);
    bool idle_run = plan_is_idle_run(planner, started_ms);
    bool is_capped = false;

    batch->tick_ms = tick_take(&planner->tick, started_ms, &batch->missed_ticks);
    if (!planner->found_nothing || idle_run) {
        batch->started_ms = started_ms;
        batch->number = planner->runtime->identity->batch + 1;
        batch->planned_wall_ms = clock_wall_ms(&planner->runtime->clock);
        definition_copy(&planner->topics->definition, &batch->definition);
        batch->inputs_hash = definition_hash_inputs(&batch->definition);
        is_capped = plan_ranges(planner, &split, batch);
    }
    if (batch->range_count == 0) {
        tick_empty(&planner->tick, started_ms);
    }
    /* If the caps allow less than one record since the last plan, keep that plan's time: so the
     * allowance adds up. */
    if (batch->range_count > 0 || !is_capped) {
        planner->planned_ms = started_ms;
    }
    /* Look for a stop once more, so that none is followed by a whole new batch. */
    stop_serve(stop);
    if ((batch->range_count == 0 && !idle_run) || stop_requested(stop)) {
        batch_deinit(batch);
    }
}

/* ---- the plan's life ---- */

bool plan_prepare(struct planner *planner, const struct rate_estimate *estimate, int wait_ms,
                  struct batch *batch, struct err *err)
{
    int64_t started_ms = clock_now_ms(&planner->runtime->clock);
    int64_t asked_us = clock_monotonic_us();
    bool was_idle = planner->found_nothing;
    int64_t answered_us;

    if (plan_has_caps(planner->runtime->config) && !rates_allow(planner, started_ms)) {
        return true;
    }
    if (!plan_ends_learn(planner, started_ms, wait_ms, err)) {
        if (err->kind != ERR_TEMPORARY) {
            return false;
        }
        /* The next look at the topics waits for the brokers that are away, and names the topic that
         * is missing. */
        topics_recheck_soon(planner->topics);
        return true;
    }
    /* With nothing to read, the ids that topics_refresh asks for now and then are enough. */
    planner->found_nothing = plan_ends_reached(planner);
    if (was_idle && !planner->found_nothing) {
        topics_inputs_ask_ids_after_idle(planner->topics, started_ms);
    }
    if (!planner->found_nothing && (!topics_inputs_recheck_ids(planner->topics, err) ||
                                    !topics_outputs_check_ids(planner->topics, err))) {
        return false;
    }
    answered_us = clock_monotonic_us();
    if (!failpoint("plan-asked", err)) {
        return false;
    }
    plan_cut(planner, estimate, started_ms, batch);
    if (batch->range_count > 0) {
        log_debug("batch %" PRId64 ": %zu partitions to be read; the brokers told their ends in "
                  "%.1f ms, the plan was made in %.1f ms",
                  batch->number, batch->range_count, (double)(answered_us - asked_us) / 1000,
                  (double)(clock_monotonic_us() - answered_us) / 1000);
    }
    return true;
}

bool plan_store(struct planner *planner, struct batch *batch, struct err *err)
{
    struct ledger *ledger = planner->runtime->ledger;
    int64_t began_us = clock_monotonic_us();

    /* Else a range would count as another topic's. */
    assert(batch->inputs_hash == definition_hash_inputs(&batch->definition));
    if (!ledger_define(ledger, &batch->definition, err) ||
        (!planner->compared &&
         !ledger_note_changes(ledger, &batch->definition, planner->runtime->config, err)) ||
        !ledger_plan(ledger, batch, err) || !topics_outputs_store(planner->topics, err)) {
        return false;
    }
    if (batch->missed_ticks > 0 &&
        !runtime_event(planner->runtime, EVENT_TICKS, batch->number, err,
                       "%" PRId64 " missed ticks collapsed into one", batch->missed_ticks)) {
        return false;
    }
    log_debug("batch %" PRId64 ": the plan was written in %.1f ms", batch->number,
              (double)(clock_monotonic_us() - began_us) / 1000);
    return failpoint("plan-before-commit", err);
}

void plan_stored(struct planner *planner)
{
    planner->compared = true;
    planner->topics->definition.id = planner->active->plan.definition.id;
    topics_outputs_stored(planner->topics);
}

bool plan_is_stored_first(const struct planner *planner)
{
    return !job_kind_of(&planner->topics->definition)->stages_batches &&
           planner->topics->keeper->stores_plans;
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

/* Old places (R6, the place) move to the end of the log, so that they don't fall
 * behind retention. */
static bool refresh_places(struct planner *planner, struct err *err)
{
    struct outputs *outputs = &planner->topics->outputs;
    struct listed_offset *ends = NULL;
    size_t *old = NULL;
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
    ok = count == 0 ||
         runtime_list_offsets(planner->runtime, SIDE_OUTPUTS, OFFSET_LOG_END, ends, count, err);
    for (size_t i = 0; ok && i < count; i++) {
        ok = topics_outputs_take_end(planner->topics, &outputs->items[old[i]], ends[i].offset, err);
    }
    if (ok && count > 0) {
        log_debug("the places of %zu output partitions were old, and moved to their ends", count);
    }
    free(ends);
    free(old);
    return ok;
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

/* Nobody sees a transaction's records before its commit. So only that waits for the disk (T8, the
 * group leads). */
static bool store_first(struct planner *planner, struct batch *batch, bool *unsynced,
                        struct err *err)
{
    struct storing storing = {.planner = planner, .batch = batch};

    if (planner->topics->keeper->reads_outputs) {
        return runtime_transaction(planner->runtime, store_steps, &storing, err);
    }
    *unsynced = true;
    return runtime_transaction_unsynced(planner->runtime, store_steps, &storing, err);
}

bool plan_make(struct planner *planner, bool *unsynced, struct err *err)
{
    struct batch batch = {0};
    bool ok =
        refresh_places(planner, err) && plan_prepare(planner, &planner->estimate, -1, &batch, err);

    if (ok && batch.number > 0) {
        ok = (!plan_is_stored_first(planner) || store_first(planner, &batch, unsynced, err)) &&
             failpoint("plan-after-commit", err);
        if (ok) {
            plan_adopt(planner, &batch);
        }
    }
    batch_deinit(&batch);
    return ok;
}
