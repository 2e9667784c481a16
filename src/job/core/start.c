/* What is asked of the brokers before the first output.
 *
 *     topic ids and configs ──(in the background)───────┐
 *     partitions of every topic → is the group's mark this ledger's? → inputs
 *     → outputs, their last records, read-back → first plan
 *
 * With a batch in doubt its own definition says which outputs it has (R0, the stored definition).
 * Today's definition is used after it. */
#include "job/core/job_internal.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "config/config_tools.h"
#include "job/core/checkpoint.h"
#include "job/core/keeper.h"
#include "job/core/keeper_ledger.h"
#include "job/core/ownership.h"
#include "job/core/topics.h"
#include "job/core/topics_outputs.h"
#include "job/database/database.h"
#include "job/guards/clusters.h"
#include "job/guards/lost.h"
#include "job/guards/reconfigure.h"
#include "job/guards/topic_pause.h"
#include "ledger/ledger_pages.h"
#include "ledger/ledger_state.h"

#include <inttypes.h>
#include <stdlib.h>

/* The one place that decides by the settings how the job delivers. */
const struct keeper *start_choose_keeper(const struct job *job)
{
    const struct config *config = job->runtime.config;
    enum delivery_mode delivery =
        job->active.phase == PHASE_IDLE ? config->delivery : job->active.plan.definition.delivery;

    if (config->group_share) {
        return &KEEPER_MEMBERS;
    }
    return delivery == DELIVERY_TRANSACTIONAL ? &KEEPER_GROUP : &KEEPER_LEDGER;
}

/* ---- the batch in doubt ---- */

/* Its outputs must be there as they were. */
static bool check_batch(const struct job *job, struct err *err)
{
    const struct batch *batch = &job->active.plan;

    for (size_t i = 0; i < batch->definition.output_count; i++) {
        const struct definition_output *output = &batch->definition.outputs[i];
        const struct topic_info *info =
            topic_sides_find(&job->topics.metadata, SIDE_OUTPUTS, output->topic);

        int32_t there = info == NULL ? 0 : info->partitions;

        if (there < output->partitions) {
            return err_set(err, ERR_DECISION, 0,
                           "the unfinished batch %" PRId64 " writes to output '%s' with %" PRId32
                           " partitions, but the topic has %" PRId32
                           " now. Add the missing partitions, then start again: %s",
                           batch->number, output->topic, output->partitions, there,
                           config_tools_partitions(job->runtime.config, SIDE_OUTPUTS, output->topic,
                                                   there, output->partitions)
                               .text);
        }
    }
    return true;
}

/* Its outputs, with their places, and what its last checkpoint says. */
static bool arrange_batch(struct job *job, struct err *err)
{
    struct active_batch *active = &job->active;
    struct outputs *outputs = &job->topics.outputs;

    for (size_t i = 0; i < active->plan.set_aside_count; i++) { /* they have places, too */
        outputs_add(outputs, active->plan.set_aside[i].error_topic,
                    active->plan.set_aside[i].error_partition);
    }
    if (!topics_outputs_arrange(&job->topics, &active->plan.definition, err)) {
        return false;
    }
    outputs_begin(outputs, &active->plan);
    if (active->plan.is_staged && !stage_load_outbox(job, err)) {
        return false;
    }
    delivered_init(&active->delivered, active_batch_sources(active), outputs->count);
    checkpoint_load(&active->plan, outputs, &active->delivered);
    return true;
}

/* ---- the start ---- */

static bool note_ledger_topic(void *arg, struct err *err)
{
    struct runtime *runtime = arg;

    return ledger_state_put(runtime->ledger, STATE_LEDGER_TOPIC, runtime->config->ledger_topic, "",
                            clock_wall_ms(&runtime->clock), err);
}

/* K7, the guard first: only a ledger that the marks allow becomes the topic's. And the topic has it
 * before any of it has an effect. */
static bool fill_ledger_topic(struct job *job, struct err *err)
{
    if (job->ledger_topic == NULL) {
        return true;
    }
    job_tasks_add_ledger_topic(job);
    if (!runtime_transaction(&job->runtime, note_ledger_topic, &job->runtime, err) ||
        !ledger_topic_follow(job->ledger_topic, job->runtime.ledger, err) ||
        !ledger_pages_sync(job->runtime.ledger, err)) {
        return false;
    }
    log_notice("ledger.topic '%s' has this ledger", job->runtime.config->ledger_topic);
    return true;
}

/* Partitions, the group's mark, topic ids, permissions. */
static bool ask(struct job *job, struct err *err)
{
    struct topics *topics = &job->topics;
    struct patience patience = loop_patience(&job->runtime.loop, -1);

    if (!topics_wait(topics, err) ||
        !clusters_check_own(job->runtime.config, job->runtime.admin, &patience, err)) {
        return false;
    }
    log_debug("start: topics are known");
    if (topics->keeper->shares_inputs && job->database != NULL &&
        !database_before_joining(job->database, err)) {
        return false;
    }
    if (!topics->keeper->check(&job->recovery, err)) {
        return false;
    }
    if (!fill_ledger_topic(job, err)) {
        return false;
    }
    if (job->recovery.was_member && job->database != NULL &&
        !database_end_sharing(job->database, err)) {
        return false;
    }
    log_debug("start: the mark is judged");
    topic_sides_step(&topics->metadata, METADATA_WAIT_MS);
    log_debug("start: topic ids and configurations were asked for");
    return failpoint("start-after-ask", err);
}

static bool prepare_topics(struct job *job, struct err *err)
{
    struct topics *topics = &job->topics;

    if (job->active.phase == PHASE_IN_DOUBT) {
        return topics_make_sure(topics, err) && check_batch(job, err) && arrange_batch(job, err);
    }
    lost_warn(topics);
    return topics_take_up(topics, err);
}

bool start_run(struct job *job, struct err *err)
{
    size_t known_inputs;

    job->topics.keeper = start_choose_keeper(job);
    if (!topics_open(&job->topics, err) || !job->topics.keeper->start(&job->recovery, err) ||
        !ask(job, err)) {
        return false;
    }
    known_inputs = job->topics.inputs.count;
    while (!topics_judge(&job->topics, err) || !prepare_topics(job, err)) {
        if (!topic_pause_add(&job->topics, err)) {
            return false;
        }
    }
    if (job->topics.inputs.count == known_inputs && !reconfigure_warn_of_start(job, err)) {
        return false;
    }
    rates_warn_of_caps(&job->planner);
    /* A transactional batch is recovered by `ready`, an idempotent one by recovery_look. The
     * inputs' reader connects meanwhile. */
    return reader_open(&job->reader, err) && job->topics.keeper->ready(&job->recovery, err) &&
           recovery_look(&job->recovery, err) && ownership_tell_new(&job->recovery, err) &&
           reconfigure_note_settings(job, false, err);
}

/* ---- while running ---- */

bool start_refresh(struct job *job, struct err *err)
{
    bool counted;

    if (!topics_refresh(&job->topics, &counted, err)) {
        return false;
    }
    if (counted && job->topics.definition.id == 0) { /* it is another one */
        producer_learn_partitions(job->delivery.producer);
    }
    /* What was added to the outputs has to have a place before the next plan (C4, new output
     * partitions). */
    return !counted || recovery_look(&job->recovery, err);
}
