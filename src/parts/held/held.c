#include "parts/held/held.h"

#include "base/log.h"
#include "base/mem.h"
#include "config/config_list.h"
#include "parts/create/create.h"
#include "core/topics_there.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { PAUSE_MS_FIRST = 30000, PAUSE_MS_MAX = 600000 };

static struct held_topic *find(const struct topics *topics, const char *input)
{
    for (size_t i = 0; i < topics->held_count; i++) {
        if (strcmp(topics->held[i].topic, input) == 0) {
            return &topics->held[i];
        }
    }
    return NULL;
}

static int64_t now_ms(const struct topics *topics)
{
    return clock_now_ms(&topics->runtime->clock);
}

bool topics_is_held(const struct topics *topics, const char *input)
{
    const struct held_topic *held = topics->held_count == 0 ? NULL : find(topics, input);

    return held != NULL && now_ms(topics) < held->again_ms;
}

const char *topics_held_why(const struct topics *topics, const char *input)
{
    const struct held_topic *held = find(topics, input);

    return held == NULL ? NULL : held->why;
}

struct config_list topics_held_list(const struct topics *topics)
{
    struct config_list list = {0};

    for (size_t i = 0; i < topics->held_count; i++) {
        if (topics_is_held(topics, topics->held[i].topic)) {
            config_list_add(&list, mem_text(topics->held[i].topic));
        }
    }
    return list;
}

/* ---- one more ---- */

static bool has_to_do_with(const struct config *config, const char *input, const char *topic)
{
    return strcmp(input, topic) == 0 || topics_create_feeds(config, input, topic);
}

bool topics_stood_still(const struct topics *topics, const char *topic)
{
    for (size_t i = 0; i < topics->held_count; i++) {
        if (has_to_do_with(topics->runtime->config, topics->held[i].topic, topic)) {
            return true;
        }
    }
    return false;
}

static bool others_go_on(const struct topics *topics, const char *without)
{
    const struct config *config = topics->runtime->config;

    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *input = config->input_topics.items[i];

        if (!has_to_do_with(config, input, without) && !topics_is_held(topics, input) &&
            topics_is_there(topics, input)) {
            return true;
        }
    }
    return false;
}

/* The job would have stopped because of it, if it had no other input. */
static void note_begin(const struct topics *topics, const char *input, const char *why)
{
    struct err err;

    if (!ledger_event(topics->runtime->ledger, EVENT_REFUSAL, 0,
                      clock_wall_ms(&topics->runtime->clock), &err, "input '%s' stands still: %s",
                      input, why)) {
        log_warning("%s", err.text);
    }
}

static void hold(struct topics *topics, const char *input, const struct err *why)
{
    struct held_topic *held = find(topics, input);

    if (held == NULL) {
        topics->held = mem_grow(topics->held, topics->held_count + 1, sizeof(*topics->held));
        held = &topics->held[topics->held_count++];
        *held = (struct held_topic){.topic = mem_text(input)};
        note_begin(topics, input, why->text);
    }
    held->pause_ms = held->pause_ms == 0                 ? PAUSE_MS_FIRST
                     : 2 * held->pause_ms < PAUSE_MS_MAX ? 2 * held->pause_ms
                                                         : PAUSE_MS_MAX;
    held->again_ms = now_ms(topics) + held->pause_ms;
    free(held->why);
    held->why = mem_text(why->text);
    held->cause = why->cause;
    log_error("input '%s' stands still, and the others go on; it is tried again in %" PRId64
              " s: %s",
              input, held->pause_ms / 1000, why->text);
}

bool topics_may_hold(const struct topics *topics)
{
    const struct definition *definition = topics_definition_in_force(topics);

    return !topics->needs_all && !topics->shards.shared && definition->input_count > 1 &&
           !definition_is_sql(definition);
}

bool topics_can_hold(const struct topics *topics, const char *topic)
{
    return topic[0] != '\0' && !topics->needs_all && !topics->shards.shared &&
           others_go_on(topics, topic);
}

bool topics_hold(struct topics *topics, const struct err *why)
{
    const struct config *config = topics->runtime->config;
    bool is_one_more = false; /* else leaving them out doesn't help */

    if (err_action(why->kind) != ERR_STOP || !topics_can_hold(topics, why->topic)) {
        return false;
    }
    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *input = config->input_topics.items[i];

        if (has_to_do_with(config, input, why->topic) && !topics_is_held(topics, input)) {
            hold(topics, input, why);
            is_one_more = true;
        }
    }
    topics->access_judged = false;
    topics_recheck_soon(topics);
    return is_one_more;
}

/* ---- it is over ---- */

static void release(struct held_topic *held)
{
    free(held->topic);
    free(held->why);
}

static bool has_records_of(const struct batch *batch, const char *input)
{
    for (size_t i = 0; i < batch->range_count; i++) {
        if (batch->ranges[i].until > batch->ranges[i].from &&
            strcmp(batch->definition.inputs[batch->ranges[i].input].topic, input) == 0) {
            return true;
        }
    }
    return false;
}

void topics_held_settled(struct topics *topics, const struct batch *batch)
{
    for (size_t i = topics->held_count; i-- > 0;) {
        struct held_topic *held = &topics->held[i];

        if (!topics_is_held(topics, held->topic) && has_records_of(batch, held->topic)) {
            log_notice("input '%s' is read again", held->topic);
            release(held);
            *held = topics->held[--topics->held_count];
        }
    }
}

void topics_held_try_all(struct topics *topics)
{
    for (size_t i = 0; i < topics->held_count; i++) {
        topics->held[i].again_ms = 0;
        topics->held[i].pause_ms = 0;
    }
    topics_recheck_soon(topics);
}

void topics_held_close(struct topics *topics)
{
    for (size_t i = 0; i < topics->held_count; i++) {
        release(&topics->held[i]);
    }
    free(topics->held);
    topics->held = NULL;
    topics->held_count = 0;
}
