/* What is asked of the brokers before the first output.
 *
 *     topic ids and configs ──(in the background)───────┐
 *     partitions of every topic → the group's mark → judged → inputs → outputs, tails, read-back
 *     → first plan
 *
 * With a batch in doubt its own definition says which outputs it has (R0). Today's definition is
 * used after it. */
#include "core/job_internal.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "config/config_tools.h"
#include "core/plan_limits.h"
#include "core/ownership.h"
#include "core/keeper_ledger.h"
#include "core/keeper_group.h"
#include "core/checkpoint.h"
#include "parts/acls/acls.h"
#include "parts/clusters/clusters.h"
#include "parts/held/topics_stuck.h"
#include "core/topics_inputs.h"
#include "core/topics_outputs.h"
#include "core/topics_refresh.h"
#include "core/topics_there.h"
#include "core/topics_wait.h"

#include <inttypes.h>
#include <stdlib.h>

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
            char *command = config_tools_partitions(job->runtime.config, SIDE_OUTPUTS,
                                                    output->topic, there, output->partitions);

            err_set(err, ERR_DECISION, 0,
                    "batch %" PRId64 " is in doubt and goes to output '%s' with %" PRId32
                    " partitions, but there are %" PRId32 " now. Make them, then start again: %s",
                    batch->number, output->topic, output->partitions, there, command);
            free(command);
            return false;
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
    if (!topics_arrange_outputs(&job->topics, &active->plan.definition, err)) {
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

/* Its rest belongs to whoever has its partitions, and the group can't say which that is. */
static bool refuse_to_share(const struct job *job, struct err *err)
{
    return err_set(err, ERR_DECISION, 0,
                   "batch %" PRId64 " was begun without group.share, and isn't settled: finish it "
                   "first: oncesinkd --until-end --set group.share=false %s",
                   job->active.plan.number, config_path(job->runtime.config));
}

/* ---- the start ---- */

/* Partitions, the group's mark, topic ids, permissions. */
static bool ask(struct job *job, struct err *err)
{
    struct topics *topics = &job->topics;
    struct patience patience = loop_patience(&job->runtime.loop, -1);

    topics_open(topics);
    topics_ask(topics);
    if (!topics_wait(topics, err) ||
        !topics_clusters_check_own(job->runtime.config, job->runtime.admin, &patience, err)) {
        return false;
    }
    log_debug("start: topics are known");
    if (!topics->shards.shared && !ownership_check(&job->recovery, err)) {
        return false;
    }
    log_debug("start: the mark is judged");
    topic_sides_step(&topics->metadata, METADATA_WAIT_MS);
    log_debug("start: topic ids and configurations were asked for");
    if (failpoint("start-after-ask")) {
        return err_set(err, ERR_FAILED, 0, "failpoint");
    }
    return true;
}

/* A staged batch is finished first: its input was read. */
static bool judge(struct job *job, struct err *err)
{
    struct topics *topics = &job->topics;

    return topics_make_definition(topics, err) &&
           (job->active.plan.is_staged || topics_inputs_check_ids(topics, err)) &&
           topics_acls_check(topics, err);
}

static bool prepare_topics(struct job *job, struct err *err)
{
    struct topics *topics = &job->topics;

    if (job->active.phase == PHASE_IN_DOUBT) {
        return topics_make_sure(topics, err) && check_batch(job, err) && arrange_batch(job, err);
    }
    topics_warn_of_outputs(topics);
    return topics_inputs_take_up(topics, err) && topics_inputs_learn_ids(topics, err) &&
           topics_arrange_outputs(topics, &topics->definition, err);
}

bool start_run(struct job *job, struct err *err)
{
    bool in_doubt = job->active.phase == PHASE_IN_DOUBT;
    bool transactional = in_doubt && active_batch_is_transactional(&job->active);

    if (in_doubt && job->topics.shards.shared) {
        return refuse_to_share(job, err);
    }
    /* The reader of the outputs connects while other things are asked. */
    if (!topics_losses_check(&job->topics, err) || !topics_inputs_load(&job->topics, err) ||
        (in_doubt && !transactional && !recovery_connect(&job->recovery, err)) || !ask(job, err)) {
        return false;
    }
    while (!judge(job, err) || !prepare_topics(job, err)) {
        if (!topics_hold_stuck(&job->topics, err)) {
            return false;
        }
    }
    plan_limits_warn_of_caps(&job->planner);
    /* The inputs' reader connects while the settle wait passes. */
    return reader_open(&job->reader, err) &&
           (!topics_is_transactional(&job->topics) ||
            transactional_producer_ready(&job->recovery, err)) &&
           recovery_look(&job->recovery, err) &&
           (!in_doubt || reload_note_start(job, err)); /* now with group.id */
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
    /* What was added to the outputs has to have a place before the next plan (C4). */
    return !counted || recovery_look(&job->recovery, err);
}
