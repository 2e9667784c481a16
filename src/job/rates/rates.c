/* Caps and back-pressure.
 *
 *     ledger ─► estimate ─► split of the next plan ─► … ─► settled, counted ─► ledger and estimate
 *
 * What counts is a batch that this process has delivered from its first record to its last: one
 * that recovery finished has times that say nothing about the job's speed. What an earlier process
 * left is used as long as it isn't too old when a plan needs it (rate_estimate_is_stale); from then
 * on it is as if no batch had counted yet, but no batch is a new ledger's first one any more. Other
 * parameters, or another interval, don't touch the state: it is in records per second. */
#include "job/rates/rates.h"

#include "base/clamp.h"
#include "base/log.h"
#include "base/mem.h"
#include "config/config_inputs.h"
#include "job/core/plan.h"
#include "ledger/ledger_state.h"

#include <inttypes.h>

/* With back-pressure the first batch is unlimited, as in Spark. Few people expect that. */
static void warn_of_first_batch(const struct planner *planner)
{
    const struct config *config = planner->runtime->config;
    const char *most = config->batch_max_records > 0 ? ", up to batch.max.records" : "";

    if (planner->runtime->identity->batch > 0 || !config->backpressure ||
        config->initial_rate > 0) {
        return;
    }
    if (!plan_has_caps(config)) {
        log_warning("the first batch of this new ledger takes all available records%s, without a "
                    "rate limit, because back-pressure needs two batches to measure a rate. To "
                    "limit the first two batches, set backpressure.initial.rate",
                    most);
    } else if (!config->first_batch_capped) {
        log_warning("the first batch of this new ledger takes all available records%s, whatever "
                    "rate.max.per.partition says (rate.first.batch = unlimited). To limit that "
                    "batch, set rate.first.batch = capped or backpressure.initial.rate",
                    most);
    }
}

bool rates_open(struct planner *planner, struct err *err)
{
    struct ledger_rate rate;

    if (!ledger_rate_load(planner->runtime->ledger, &rate, err)) {
        return false;
    }
    rate_estimate_init(&planner->estimate);
    if (rate.ended_ms > 0) {
        planner->estimate = (struct rate_estimate){.time_ms = rate.ended_ms,
                                                   .rate = rate.rate,
                                                   .error = rate.error,
                                                   .published = rate.published};
    }
    warn_of_first_batch(planner);
    return true;
}

/* As in Spark, a list of single partitions doesn't leave the others unlimited. */
static void warn_of_uncapped(const struct planner *planner)
{
    const struct config *config = planner->runtime->config;
    const struct topics *topics = planner->topics;
    const char *topic = NULL;
    int32_t partition = 0;
    int64_t count = 0;

    for (size_t i = 0; i < topics->definition.input_count; i++) {
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_INPUTS, topics->definition.inputs[i].topic);

        for (int32_t p = 0; info != NULL && p < info->partitions; p++) {
            if (config_cap_of(config, info->topic, p) != 0) {
                continue;
            }
            if (count++ == 0) {
                topic = info->topic;
                partition = p;
            }
        }
    }
    if (count > 0 && plan_has_caps(config)) {
        log_warning(
            "rate.max.per.partition has no entry for %" PRId64
            " partitions (for example '%s'[%" PRId32
            "]). In each batch that also reads partitions with a limit, the job reads only "
            "rate.min.per.partition = %" PRId64
            " records from each partition without an entry%s. Add *=N to rate.max.per.partition to "
            "give these partitions N records/s, or *=0 for no limit",
            count, topic, partition, config->rate_min_per_partition,
            config->backpressure ? " until back-pressure has a rate" : "");
    }
}

/* Without a minimum a cap may come to less than a record a batch, each time. */
static void warn_of_never(const struct config *config)
{
    int64_t interval_ms = config->batch_interval_ms;

    for (size_t i = 0; i < config->cap_count; i++) {
        int64_t cap = config->caps[i].records_per_s;

        if (config->rate_min_per_partition == 0 && interval_ms > 0 && cap > 0 &&
            (double)interval_ms / 1000.0 * (double)cap < 1) {
            log_warning("a cap of %" PRId64 " records/s in rate.max.per.partition allows less than "
                        "one record per batch (batch.interval.ms = %" PRId64
                        "), and rate.min.per.partition is 0. So partitions with this cap are never "
                        "read. Raise the cap, or raise rate.min.per.partition",
                        cap, interval_ms);
            return;
        }
    }
}

void rates_warn_of_caps(const struct planner *planner)
{
    const struct config *config = planner->runtime->config;
    const struct topics *topics = planner->topics;

    warn_of_uncapped(planner);
    warn_of_never(config);
    for (size_t i = 0; i < config->cap_count; i++) {
        const struct config_cap *cap = &config->caps[i];
        const struct topic_info *info =
            cap->topic == NULL ? NULL
                               : topic_sides_find(&topics->metadata, SIDE_INPUTS, cap->topic);

        if (info != NULL && definition_find_input(&topics->definition, cap->topic) >= 0 &&
            cap->partition >= info->partitions) {
            log_warning("rate.max.per.partition names '%s'[%" PRId32
                        "], but that topic has %" PRId32
                        " partitions; the cap has no effect until that partition is added",
                        cap->topic, cap->partition, info->partitions);
        }
        /* A pattern may match a mistyped name. The settings have warned of other strange ones. */
        if (cap->topic != NULL && info == NULL && config_inputs_has(config, cap->topic)) {
            log_warning("rate.max.per.partition names '%s', but the job has found no such topic; "
                        "the cap has no effect until the job finds the topic",
                        cap->topic);
        }
    }
}

bool rates_allow(const struct planner *planner, int64_t now_ms)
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

bool rates_is_stale(const struct planner *planner, const struct rate_estimate *estimate,
                    int64_t planned_ms)
{
    return rate_estimate_is_stale(estimate, planner->runtime->clock_began_ms, planned_ms,
                                  planner->runtime->config->rate_state_max_age_ms);
}

/* The batch's offsets without its gaps: passing a million of those in 10 ms says nothing of the
 * job's speed. A staged batch may have been cut before some of the gaps that were read. */
static int64_t rates_counted_offsets(const struct planner *planner, int64_t records)
{
    int64_t planned = batch_planned(&planner->active->plan);

    return clamp(records, planned - planner->reader->gap_offsets, planned);
}

bool rates_note_gaps(const struct planner *planner, const struct ledger_settlement *settlement,
                     struct err *err)
{
    int64_t counted = rates_counted_offsets(planner, settlement->records);
    char *json;
    bool ok;

    /* A recovery hasn't read all of the batch, and so hasn't seen all its gaps. */
    if (settlement->recovered || counted == 0 || 4 * settlement->records > 3 * counted) {
        return true;
    }
    json = mem_print("[%" PRId64 ",%" PRId64 ",%" PRId64 "]", settlement->batch,
                     settlement->records, counted);
    ok = ledger_state_put(planner->runtime->ledger, "gaps", "", json, settlement->settled_wall_ms,
                          err);
    free(json);
    return ok;
}

void rates_count(const struct planner *planner, struct ledger_settlement *settlement,
                 struct rate_estimate *estimate)
{
    const struct config *config = planner->runtime->config;
    const struct rate_estimate_settings settings = {
        .interval_ms = config->batch_interval_ms,
        .proportional = config->pid_proportional,
        .integral = config->pid_integral,
        .derived = config->pid_derived,
        .rate_min = config->pid_min_rate,
    };
    const struct rate_estimate_batch batch = {
        .time_ms = settlement->ended_ms,
        .records = rates_counted_offsets(planner, settlement->records),
        .processing_ms = settlement->processing_ms,
        .scheduling_ms = settlement->scheduling_ms,
    };
    int64_t before_ms;

    if (rates_is_stale(planner, &planner->estimate, planner->active->plan.started_ms)) {
        log_notice("the estimated rate of %" PRId64 " records/s is %" PRId64
                   " ms old, which is more than backpressure.state.max.age.ms = %" PRId64
                   ". So back-pressure drops the estimate, and measures the rate again",
                   planner->estimate.published,
                   planner->active->plan.started_ms - planner->estimate.time_ms,
                   config->rate_state_max_age_ms);
        rate_estimate_init(estimate);
    }
    before_ms = estimate->time_ms;
    (void)rate_estimate_add(estimate, &settings, &batch);
    if (!rate_estimate_is_sound(estimate)) {
        log_warning("the backpressure.pid settings have made the estimated rate invalid, so the "
                    "estimator starts over. If this repeats, check those settings");
        rate_estimate_init(estimate);
        return;
    }
    if (estimate->time_ms != before_ms) {
        settlement->rate = (struct ledger_rate){.ended_ms = estimate->time_ms,
                                                .rate = estimate->rate,
                                                .error = estimate->error,
                                                .published = estimate->published};
    }
}
