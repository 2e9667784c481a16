#include "job/guards/topic_pause.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "base/wait.h"
#include "job/core/keeper.h"
#include "job/guards/acls.h"
#include "job/guards/create.h"
#include "kafka/client.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    PAUSE_MS_FIRST = 30000,
    PAUSE_MS_MAX = 600000,
    LEADERLESS_MS = 30000, /* an election takes less */
};

const char *topic_pause_why(const struct topics *topics, const char *input)
{
    const struct topic_pause *held = topics_find_pause(topics, input);

    return held == NULL ? NULL : held->why;
}

/* ---- one more ---- */

/* The input is the topic, or its records go there. */
static bool topic_pause_concerns(const struct config *config, const char *input, const char *topic)
{
    return strcmp(input, topic) == 0 || create_feeds(config, input, topic);
}

bool topic_pause_leaves_input(const struct topics *topics, const struct strlist *group)
{
    const struct strlist *inputs = &topics->config->input_topics;

    if (topics->needs_all || topics->keeper->shares_inputs) {
        return false; /* --until-end must read all, and so must the member that has a partition */
    }
    for (size_t i = 0; i < inputs->count; i++) {
        const char *input = inputs->items[i];

        if (topics_is_there(topics, input) && !topics_is_paused(topics, input) &&
            !strlist_has(group, input)) {
            return true;
        }
    }
    return false;
}

/* True: the job can go on without the inputs that `topic` concerns. */
static bool topic_pause_can_add(const struct topics *topics, const char *topic)
{
    const struct strlist *inputs = &topics->config->input_topics;
    struct strlist group = {0};
    bool can_add;

    if (topic[0] == '\0') {
        return false; /* the error is about no topic */
    }
    for (size_t i = 0; i < inputs->count; i++) {
        if (topic_pause_concerns(topics->config, inputs->items[i], topic)) {
            strlist_add(&group, mem_text(inputs->items[i]));
        }
    }
    can_add = topic_pause_leaves_input(topics, &group);
    strlist_deinit(&group);
    return can_add;
}

/* `leader`: the input is tried again together with that one; NULL = on its own. */
static void topic_pause_begin(struct topics *topics, const char *input, const char *leader,
                              const struct err *why)
{
    struct topic_pause *held = topics_find_pause(topics, input);
    struct err err;

    if (held == NULL) {
        topics->paused =
            mem_grow(topics->paused, topics->paused_count + 1, sizeof(*topics->paused));
        held = &topics->paused[topics->paused_count++];
        *held = (struct topic_pause){.topic = mem_text(input), .pause_ms = PAUSE_MS_FIRST / 2};
        /* A refusal: without another input the job would have stopped. */
        if (!runtime_event(topics->runtime, EVENT_REFUSAL, 0, &err, "input '%s' is paused: %s",
                           input, why->text)) {
            log_warning("%s", err.text);
        }
    }
    held->pause_ms = 2 * held->pause_ms < PAUSE_MS_MAX ? 2 * held->pause_ms : PAUSE_MS_MAX;
    held->again_ms = clock_now_ms(&topics->runtime->clock) + held->pause_ms;
    if (leader != NULL) {
        held->pause_ms = topics_find_pause(topics, leader)->pause_ms;
        held->again_ms = topics_find_pause(topics, leader)->again_ms;
    }
    free(held->why);
    held->why = mem_text(why->text);
    held->cause = why->cause;
    log_error("input '%s' is paused, and the others go on; it is tried again in %" PRId64 " s: %s",
              input, held->pause_ms / 1000, why->text);
}

void topic_pause_add_group(struct topics *topics, const struct strlist *group,
                           const struct err *why)
{
    struct err waits;

    if (!topics_is_paused(topics, why->topic)) {
        topic_pause_begin(topics, why->topic, NULL, why);
    }
    topics_find_pause(topics, why->topic)->cause = TOPIC_PAUSE_FOR_TABLE;
    err_set(&waits, ERR_DECISION, 0,
            "this topic waits for the paused topic '%s', because both topics fill the same table, "
            "or fill tables that a foreign key links",
            why->topic);
    for (size_t i = 0; i < group->count; i++) {
        if (!topics_is_paused(topics, group->items[i])) {
            topic_pause_begin(topics, group->items[i], why->topic, &waits);
        }
    }
    topics_recheck_soon(topics);
}

bool topic_pause_may_add(const struct topics *topics)
{
    const struct definition *definition = topics_definition_in_force(topics);

    return !topics->needs_all && !topics->keeper->shares_inputs && definition->input_count > 1 &&
           !job_kind_of(definition)->stages_batches;
}

bool topic_pause_add_one(struct topics *topics, const struct err *why)
{
    const struct config *config = topics->config;
    bool is_one_more = false; /* else leaving them out doesn't help */

    if (err_action(why->kind) != ERR_STOP || !topic_pause_can_add(topics, why->topic)) {
        return false;
    }
    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *input = config->input_topics.items[i];

        if (topic_pause_concerns(config, input, why->topic) && !topics_is_paused(topics, input)) {
            topic_pause_begin(topics, input, NULL, why);
            is_one_more = true;
        }
    }
    /* A batch in doubt may have an input that today's settings lack. */
    if (!topics_is_paused(topics, why->topic) && topics->active->phase != PHASE_IDLE &&
        definition_find_input(&topics->active->plan.definition, why->topic) >= 0) {
        topic_pause_begin(topics, why->topic, NULL, why);
        topics_find_pause(topics, why->topic)->is_former = true;
        is_one_more = true;
    }
    topics->access_judged = false;
    topics_recheck_soon(topics);
    return is_one_more;
}

/* ---- other inputs with the same trouble ---- */

bool topic_pause_check_missing(const struct topics *topics, const char *input, int64_t missing_ms,
                               struct err *err)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, input);
    int64_t known_ms = info == NULL ? 0 : info->counted_ms - info->counted_since_ms;

    if (info != NULL && info->is_hidden) {
        return topic_metadata_refuse_hidden(input, err);
    }
    if (info == NULL || info->partitions > 0 || known_ms < missing_ms) {
        return true;
    }
    err_set(err, ERR_DECISION, RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART,
            "the input topic '%s' has been missing for %" PRId64 " s", input, known_ms / 1000);
    return err_about(err, input);
}

bool topic_pause_add(struct topics *topics, const struct err *why)
{
    const struct definition *definition = topics_definition_in_force(topics);
    struct patience patience = loop_patience(&topics->runtime->loop, METADATA_WAIT_MS);
    /* Another reason, such as a record that is refused, is the topic's own. */
    bool may_be_shared = why->cause == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
                         client_errors_is_missing((rd_kafka_resp_err_t)why->cause);
    struct err err;

    if (!topic_pause_add_one(topics, why)) {
        return false;
    }
    if (!may_be_shared || !topic_sides_refresh(&topics->metadata, &patience, &err) ||
        !topics_make_sure(topics, &err)) {
        return true; /* the others show later */
    }
    acls_ask(topics);
    for (size_t i = 0; i < definition->input_count; i++) {
        const char *input = definition->inputs[i].topic;

        loop_alive(&topics->runtime->loop);
        if (topics_is_paused(topics, input)) {
            continue;
        }
        if (!topic_pause_check_missing(topics, input, TOPIC_GONE_MS, &err) ||
            !acls_check_input(topics, i, &err)) {
            topic_pause_add_one(topics, &err);
        }
    }
    return true;
}

/* ---- partitions that no broker leads ---- */

bool topic_pause_check_leader(const struct topics *topics, const char *input, struct err *err)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, input);
    int64_t since_ms = info == NULL ? 0 : info->leaderless_since_ms;

    if (since_ms == 0 || clock_monotonic_ms() - since_ms < LEADERLESS_MS ||
        !topic_pause_can_add(topics, input)) {
        return true;
    }
    err_set(err, ERR_DECISION, RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE,
            "no broker has led its partition %" PRId32 " for %" PRId64
            " s: start the brokers that have its replicas",
            info->leaderless, (clock_monotonic_ms() - since_ms) / 1000);
    return err_about(err, input);
}

void topic_pause_look(struct topics *topics)
{
    const struct strlist *inputs = &topics->config->input_topics;
    struct err why;

    for (size_t i = 0; i < topics->paused_count; i++) {
        struct topic_pause *held = &topics->paused[i];
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_INPUTS, held->topic);

        if (held->cause == RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE && info != NULL &&
            info->leaderless_since_ms == 0) {
            held->again_ms = 0;
        }
    }
    for (size_t i = 0; i < inputs->count; i++) {
        if (!topics_is_paused(topics, inputs->items[i]) &&
            !topic_pause_check_leader(topics, inputs->items[i], &why)) {
            topic_pause_add_one(topics, &why);
        }
    }
}

/* ---- it is over ---- */

static void topic_pause_free(struct topic_pause *held)
{
    free(held->topic);
    free(held->why);
}

static bool topic_pause_has_records(const struct batch *batch, const char *input)
{
    for (size_t i = 0; i < batch->range_count; i++) {
        if (batch->ranges[i].until > batch->ranges[i].from &&
            strcmp(batch->definition.inputs[batch->ranges[i].input].topic, input) == 0) {
            return true;
        }
    }
    return false;
}

void topic_pause_settled(struct topics *topics, const struct batch *batch)
{
    for (size_t i = topics->paused_count; i-- > 0;) {
        struct topic_pause *held = &topics->paused[i];

        if (held->is_former || (!topics_is_paused(topics, held->topic) &&
                                topic_pause_has_records(batch, held->topic))) {
            log_notice("input '%s' %s", held->topic,
                       held->is_former ? "is no input any more" : "is read again");
            topic_pause_free(held);
            *held = topics->paused[--topics->paused_count];
        }
    }
}

void topic_pause_try_all(struct topics *topics)
{
    for (size_t i = 0; i < topics->paused_count; i++) {
        topics->paused[i].again_ms = 0;
        topics->paused[i].pause_ms = PAUSE_MS_FIRST / 2;
    }
    topics_recheck_soon(topics);
}

void topic_pause_close(struct topics *topics)
{
    for (size_t i = 0; i < topics->paused_count; i++) {
        topic_pause_free(&topics->paused[i]);
    }
    free(topics->paused);
    topics->paused = NULL;
    topics->paused_count = 0;
}
