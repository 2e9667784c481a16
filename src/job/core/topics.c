/* The job's topics and partitions: what is asked of the brokers, in the order of topics.h.
 *
 *     topics_wait:  counted ─► all there, or made ─► done
 *                      ▲          │ not all
 *                      │          ├ for long enough: their inputs are paused, and the others go on
 *                      └─ 200 ms ─┴ 30 s, and the job can't do without: an error */
#include "job/core/topics.h"

#include "base/clamp.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "base/wait.h"
#include "job/core/topics_inputs.h"
#include "job/core/topics_marks.h"
#include "job/core/topics_outputs.h"
#include "job/guards/acls.h"
#include "job/guards/clusters.h"
#include "job/guards/create.h"
#include "job/guards/lost.h"
#include "job/guards/patterns.h"
#include "job/guards/topic_pause.h"
#include "kafka/client_cluster.h"

#include <stdlib.h>
#include <string.h>

enum {
    /* How often partitions are counted. Counting thousands takes longer, and they are read less
     * often. */
    COUNT_AGE_MS_MIN = 5000,
    COUNT_AGE_MS_MAX = 30000,
    COUNT_AGE_MS_EACH = 3, /* partition */
    MISSING_PAUSE_MS = 200,
    UNSURE_PAUSE_MS = 100,
};

/* Brokers have given the same answer for so long. */
static int64_t topics_known_ms(const struct topic_info *info)
{
    return info->counted_ms - info->counted_since_ms;
}

/* ---- the start ---- */

struct strlist topics_outputs_of(const struct config *config, const char *input)
{
    struct strlist outputs = {0};

    if (config_kind(config)->pairs_topics) {
        strlist_add(&outputs, config_topic_name(config->output_topic, input));
    }
    if (config->on_bad_record == ON_BAD_RECORD_SET_ASIDE) {
        strlist_add(&outputs, config_topic_name(config->error_topic, input));
    }
    return outputs;
}

static void topics_list(struct topics *topics)
{
    const struct config *config = topics->runtime->config;
    const struct batch *batch = &topics->active->plan;
    const struct definition *old = &batch->definition;
    struct topic_sides *sides = &topics->metadata;

    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *input = config->input_topics.items[i];
        struct strlist outputs = topics_outputs_of(config, input);

        topic_sides_add(sides, SIDE_INPUTS, mem_text(input));
        for (size_t o = 0; o < outputs.count; o++) {
            topic_sides_add(sides, SIDE_OUTPUTS, mem_text(outputs.items[o]));
        }
        strlist_deinit(&outputs);
    }
    for (size_t i = 0; i < topics->named_count; i++) {
        topic_sides_add(sides, SIDE_OUTPUTS, mem_text(topics->named[i]));
    }
    for (size_t i = 0; i < old->input_count; i++) {
        topic_sides_add(sides, SIDE_INPUTS, mem_text(old->inputs[i].topic));
    }
    for (size_t i = 0; i < old->output_count; i++) {
        topic_sides_add(sides, SIDE_OUTPUTS, mem_text(old->outputs[i].topic));
    }
    for (size_t i = 0; i < batch->set_aside_count; i++) {
        topic_sides_add(sides, SIDE_OUTPUTS, mem_text(batch->set_aside[i].error_topic));
    }
    topic_sides_open(sides, topics->runtime->admin);
    topic_sides_note_hidden(sides);
}

bool topics_open(struct topics *topics, struct err *err)
{
    if (!lost_check_decided(topics, err) || !topics_inputs_load(topics, err) ||
        !topics_marks_load(topics, err)) {
        return false;
    }
    topics_list(topics);
    topics_ask(topics);
    return true;
}

/* True: every input partition has a leader. */
static bool topics_have_leaders(const struct topics *topics)
{
    const struct strlist *inputs = &topics->config->input_topics;
    bool have = true;

    for (size_t i = 0; have && i < inputs->count; i++) {
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_INPUTS, inputs->items[i]);

        have = info == NULL || info->leaderless_since_ms == 0;
    }
    return have;
}

static bool topics_count(struct topics *topics, struct err *err)
{
    const struct config *config = topics->config;
    struct patience patience = loop_patience(&topics->runtime->loop, -1);
    char cluster[CLUSTER_ID_SIZE];

    if ((config->input_patterns.count > 0 && !patterns_look(topics, err)) ||
        !topic_sides_refresh(&topics->metadata, &patience, err)) {
        return false;
    }
    client_cluster_ask(topics->runtime->admin[SIDE_INPUTS], cluster);
    if ((config->two_clusters || strcmp(cluster, topics->clusters[SIDE_INPUTS]) != 0) &&
        !clusters_check(topics, err)) {
        return false;
    }
    if (topics->paused_count > 0 || !topics_have_leaders(topics)) {
        topic_pause_look(topics);
    }
    topics_outputs_warn_of_leaders(topics);
    topics->counted_ms = clock_now_ms(&topics->runtime->clock);
    return true;
}

/* True: a next plan can be made. At the start the dead-letter topics must be there, too: better to
 * learn of a missing one now than with the first refused record. */
static bool topics_suffice(const struct topics *topics, bool is_start, struct err *missing)
{
    struct definition definition;
    bool ok = true;

    if (!topics_definition_make(topics, &definition, missing)) {
        return false;
    }
    for (size_t i = 0; ok && is_start && i < definition.input_count; i++) {
        const char *topic = definition.inputs[i].error_topic;
        const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_OUTPUTS, topic);

        if (definition.on_bad_record == ON_BAD_RECORD_SET_ASIDE && info != NULL &&
            info->partitions <= 0) {
            ok = create_refuse(topics->config, &topics->metadata, topic, missing);
        }
    }
    definition_deinit(&definition);
    return ok;
}

/* The same, once missing outputs are made. */
static bool topics_are_complete(struct topics *topics, bool is_start, struct err *missing)
{
    if (topics_suffice(topics, is_start, missing)) {
        return true;
    }
    if (!topics->config->create_topics || !create_missing(topics, missing)) {
        return false;
    }
    return topics_suffice(topics, is_start, missing);
}

/* The topic has been missing for so long; or it is hidden, or can't be made, and waiting doesn't
 * help. */
static bool topics_lack_for(const struct topics *topics, const struct err *missing, int64_t for_ms)
{
    const struct topic_info *info =
        topic_sides_find(&topics->metadata, SIDE_INPUTS, missing->topic);

    if (info == NULL || info->partitions > 0) {
        info = topic_sides_find(&topics->metadata, SIDE_OUTPUTS, missing->topic);
    }
    return missing->cause != 0 || info == NULL || topics_known_ms(info) >= for_ms;
}

/* Pauses the inputs whose topics have been missing for long enough, until the others can go on.
 * False: they can't, and `missing` says why. */
static bool topics_pause_missing(struct topics *topics, bool is_start, struct err *missing)
{
    while (!topics_are_complete(topics, is_start, missing)) {
        if (topics->active->phase == PHASE_BROKEN) {
            return false; /* the batch under way needs all its outputs */
        }
        if (!topics_lack_for(topics, missing, is_start ? TOPIC_MISSING_MS : TOPIC_GONE_MS) ||
            !topic_pause_add_one(topics, missing)) {
            return false;
        }
        loop_alive(&topics->runtime->loop);
    }
    return true;
}

bool topics_wait(struct topics *topics, struct err *err)
{
    struct patience patience = loop_patience(&topics->runtime->loop, -1);
    bool is_start = topics->definition.input_count == 0;
    bool told = false;

    for (;;) {
        struct err missing;

        if (!topics_count(topics, err)) {
            return false;
        }
        if (topics_pause_missing(topics, is_start, &missing)) {
            create_partitions(topics);
            return true;
        }
        if (missing.kind != ERR_DECISION || missing.cause != 0) {
            *err = missing;
            return false;
        }
        if (topics_lack_for(topics, &missing, TOPIC_MISSING_MS)) {
            topic_sides_suggest(&topics->metadata, &missing);
            return err_set(err, ERR_DECISION, 0, "%s; then start again", missing.text);
        }
        if (!told) {
            topic_sides_suggest(&topics->metadata, &missing);
            log_warning("%s; waiting for it for %d s", missing.text, TOPIC_MISSING_MS / 1000);
            told = true;
        }
        topics->searched_ms = 0; /* a pattern may find it no longer */
        wait_tell("%s", missing.text);
        loop_sleep(&topics->runtime->loop, MISSING_PAUSE_MS);
        if (patience.stopped(patience.arg)) {
            return err_set(err, ERR_STOPPED, 0, "asked to stop while waiting for topics");
        }
    }
}

bool topics_judge(struct topics *topics, struct err *err)
{
    const struct active_batch *active = topics->active;
    /* A staged batch has read its input, and is finished even if that topic is another one now. */
    bool is_read = active->phase == PHASE_IN_DOUBT && active->plan.is_staged;

    if (!topics_definition_renew(topics, err)) {
        return false;
    }
    if (!is_read && !topics_inputs_check_ids(topics, err)) {
        return false;
    }
    return topics->access_judged || acls_check(topics, err);
}

bool topics_take_up(struct topics *topics, struct err *err)
{
    return topics_marks_check_outputs(topics, err) && topics_inputs_take_up(topics, err) &&
           topics_inputs_learn_ids(topics, err) &&
           topics_outputs_arrange(topics, &topics->definition, err);
}

/* ---- while the job runs ---- */

bool topics_are_counted(const struct topics *topics)
{
    int64_t most_ms = clamp((int64_t)topics->inputs.count * COUNT_AGE_MS_EACH, COUNT_AGE_MS_MIN,
                            COUNT_AGE_MS_MAX);

    return topics->counted_ms > 0 &&
           clock_now_ms(&topics->runtime->clock) - topics->counted_ms < most_ms;
}

void topics_recheck_soon(struct topics *topics)
{
    topics->counted_ms = 0;
}

bool topics_refresh(struct topics *topics, bool *counted_out, struct err *err)
{
    int64_t now_ms = clock_now_ms(&topics->runtime->clock);
    bool suspicious = topics->counted_ms == 0; /* topics_recheck_soon was called */

    if (topic_sides_step(&topics->metadata, 0) && suspicious) {
        topics_ask(topics);
    }
    *counted_out = !topics_are_counted(topics) ||
                   (topics->config->input_patterns.count > 0 && patterns_are_due(topics));
    if (!*counted_out) {
        return true;
    }
    if (!topics_wait(topics, err)) {
        return false;
    }
    suspicious |= topics->asked_ms >= now_ms; /* the list is another one */
    topic_sides_step(&topics->metadata, suspicious ? METADATA_WAIT_MS : 0);
    return topics_judge(topics, err) && topics_take_up(topics, err);
}

void topics_ask_anew(struct topics *topics)
{
    topic_sides_close(&topics->metadata);
    topics_list(topics);
    topics_ask(topics);
    topics->access_judged = false;
    topics_recheck_soon(topics);
}

/* ---- what brokers have told ---- */

void topics_ask(struct topics *topics)
{
    topics->asked_ms = clock_now_ms(&topics->runtime->clock);
    topic_sides_ask(&topics->metadata);
}

void topics_ask_and_wait(struct topics *topics)
{
    topics_ask(topics);
    topic_sides_step(&topics->metadata, METADATA_WAIT_MS);
}

struct topic_pause *topics_find_pause(const struct topics *topics, const char *input)
{
    for (size_t i = 0; i < topics->paused_count; i++) {
        if (strcmp(topics->paused[i].topic, input) == 0) {
            return &topics->paused[i];
        }
    }
    return NULL;
}

bool topics_is_paused(const struct topics *topics, const char *input)
{
    const struct topic_pause *pause = topics_find_pause(topics, input);

    return pause != NULL && clock_now_ms(&topics->runtime->clock) < pause->again_ms;
}

bool topics_is_there(const struct topics *topics, const char *input)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, input);

    return info != NULL && info->partitions > 0;
}

bool topics_has_input(const struct topics *topics, const struct ledger_input *input)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, input->topic);

    return info == NULL || input->partition < info->partitions;
}

bool topics_has_output(const struct topics *topics, const struct output *output)
{
    const struct topic_info *info =
        topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output->topic);

    return info == NULL || output->partition < info->partitions; /* NULL: an error topic */
}

/* Brokers tell of fewer partitions, but only since a moment ago: their metadata may be stale. */
static bool topics_are_unsure_of(const struct topics *topics, enum side side, const char *topic,
                                 int32_t partitions)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, side, topic);

    return info != NULL && !info->is_hidden && info->partitions < partitions &&
           topics_known_ms(info) < TOPIC_GONE_MS;
}

/* A topic of the definition in force; NULL = none. */
static const char *topics_find_unsure(const struct topics *topics)
{
    const struct definition *definition = topics_definition_in_force(topics);

    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (topics_are_unsure_of(topics, SIDE_INPUTS, input->topic, input->partition + 1) &&
            topics_reads_input(topics, definition, input)) {
            return input->topic;
        }
    }
    for (size_t i = 0; i < definition->output_count; i++) {
        const struct definition_output *output = &definition->outputs[i];

        if (topics_are_unsure_of(topics, SIDE_OUTPUTS, output->topic, output->partitions)) {
            return output->topic;
        }
    }
    for (size_t i = 0; i < topics->outputs.count; i++) { /* error topics, too */
        const struct output *output = &topics->outputs.items[i];

        if (output->reached &&
            topics_are_unsure_of(topics, SIDE_OUTPUTS, output->topic, output->partition + 1)) {
            return output->topic;
        }
    }
    return NULL;
}

bool topics_make_sure(struct topics *topics, struct err *err)
{
    struct patience patience = loop_patience(&topics->runtime->loop, -1);
    const char *topic = topics_find_unsure(topics);
    struct wait wait;

    wait_init(&wait, &patience);
    if (topic != NULL && !topic_sides_find_hidden(&topics->metadata, &patience, err)) {
        return false;
    }
    while ((topic = topics_find_unsure(topics)) != NULL) {
        err_set(err, ERR_TEMPORARY, RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART,
                "a broker says that the topic '%s' isn't there, or has fewer partitions", topic);
        if (!wait_pause(&wait, UNSURE_PAUSE_MS, err) ||
            !topic_sides_refresh(&topics->metadata, &patience, err)) {
            return false;
        }
    }
    return true;
}

/* ---- what is read, and up to where ---- */

const struct definition *topics_definition_in_force(const struct topics *topics)
{
    return topics->active->phase == PHASE_IDLE ? &topics->definition
                                               : &topics->active->plan.definition;
}

bool topics_reads_input(const struct topics *topics, const struct definition *definition,
                        const struct ledger_input *input)
{
    return definition_find_input(definition, input->topic) >= 0 &&
           group_assignment_state(&topics->assignment, input->topic, input->partition) ==
               PARTITION_OWNED;
}

int64_t topics_next_input(const struct topics *topics, int64_t input)
{
    const struct ledger_input *items = topics->inputs.items;
    const char *known = input >= 0 ? items[input].topic : NULL; /* the definition has it */

    for (size_t i = (size_t)(input + 1); i < topics->inputs.count; i++) {
        /* Looking a topic up in the definition is slow, so do it once for all its partitions. */
        bool is_known = known != NULL && strcmp(items[i].topic, known) == 0;
        bool is_read = is_known ? group_assignment_state(&topics->assignment, known,
                                                         items[i].partition) == PARTITION_OWNED
                                : topics_reads_input(topics, &topics->definition, &items[i]);

        if (is_read) {
            return (int64_t)i;
        }
    }
    return -1;
}

int64_t topics_settled_until(const struct topics *topics, const struct ledger_input *input)
{
    const struct active_batch *active = topics->active;
    int64_t range = -1;

    if (active->phase != PHASE_IDLE && active->plan.is_staged) {
        range = batch_find_range(&active->plan, input->topic, input->partition);
    }

    return range >= 0 ? active->plan.ranges[range].from : input->next_offset;
}

void topics_settled(struct topics *topics, const struct batch *batch,
                    const struct ledger_input *inputs)
{
    for (size_t i = 0; i < topics->inputs.count; i++) {
        struct ledger_input *input = &topics->inputs.items[i];
        int64_t range = batch_find_range(batch, input->topic, input->partition);

        if (range >= 0 && inputs[range].topic != NULL) {
            input->next_offset = inputs[range].next_offset;
            input->leader_epoch = inputs[range].leader_epoch;
        }
    }
}

void topics_close(struct topics *topics)
{
    topic_sides_close(&topics->metadata);
    broker_settings_free(topics->brokers);
    broker_settings_free(topics->other_brokers);
    definition_deinit(&topics->definition);
    for (size_t i = 0; i < topics->named_count; i++) {
        free(topics->named[i]);
    }
    free(topics->named);
    free(topics->marked);
    strlist_deinit(&topics->left_out);
    topic_pause_close(topics);
    ledger_inputs_deinit(&topics->inputs);
    outputs_deinit(&topics->outputs);
    group_assignment_deinit(&topics->assignment);
}
