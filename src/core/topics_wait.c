/*     partitions counted ─► all there: outputs grow with their inputs
 *         ▲                 │ not all
 *         │                 ├ with output.create.topics: made, and looked for one after the other
 *         └── for a while ──┤
 *                           └ then held, and the others go on; or an error */
#include "core/topics_wait.h"

#include "base/log.h"
#include "base/wait.h"
#include "config/config_list.h"
#include "parts/clusters/clusters.h"
#include "parts/create/create.h"
#include "parts/held/held.h"
#include "core/topics_leaders.h"
#include "parts/patterns/patterns.h"
#include "core/topics_there.h"

#include <stdio.h>
#include <string.h>

enum { TOPICS_SLICE_MS = 200, MADE_SLICE_MS = 20 };

/* A refused record needs its error topic: better learnt at the start than then. */
static bool check_error_topics(const struct topics *topics, const struct definition *definition,
                               struct err *err)
{
    for (size_t i = 0; i < definition->input_count; i++) {
        const char *topic = definition->inputs[i].error_topic;
        const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_OUTPUTS, topic);

        if (definition->on_bad_record == ON_BAD_RECORD_SET_ASIDE && info != NULL &&
            info->partitions == 0) {
            return topics_create_refuse(topics->runtime->config, &topics->metadata, topic, err);
        }
    }
    return true;
}

/* Outputs grow with their inputs, before the new partitions are read. */
static bool grow_outputs(struct topics *topics, struct err *err)
{
    struct patience patience = loop_patience(&topics->runtime->loop, -1);
    int64_t end = wait_now_ms() + TOPIC_MISSING_MS;
    bool grow = topics->active->phase == PHASE_IDLE;
    struct err trouble;

    for (bool ask = true; grow && wait_now_ms() < end; ask = false) {
        if (!topics_create_partitions(topics, ask, &grow, &trouble)) {
            log_warning("%s; records of its input's new partitions go to those that it has",
                        trouble.text);
            grow = false;
        }
        if (grow) {
            loop_wait(&topics->runtime->loop, MADE_SLICE_MS);
            if (!topic_sides_refresh(&topics->metadata, &patience, err)) {
                return false;
            }
        }
    }
    return true;
}

static bool is_hidden(const struct err *missing)
{
    return missing->cause == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
}

struct waiting {
    bool is_start;
    bool made;                 /* the outputs that weren't there */
    int64_t end;               /* −1 = the time begins with the next answer */
    char next[ERR_TOPIC_SIZE]; /* the first topic that wasn't there */
};

/* An output that can be made, and wasn't yet. */
static bool is_to_be_made(const struct topics *topics, const struct waiting *waiting,
                          const struct err *missing)
{
    const struct config *config = topics->runtime->config;
    bool is_input = config_list_has(&config->input_topics, missing->topic) &&
                    !topics_is_there(topics, missing->topic);

    return config->create_topics && !waiting->made && !is_input;
}

/* Until when a missing topic is waited for. The others wait, too. So that is long only at the start
 * and for a topic that was just made. One that stood still before is only looked at. */
static int64_t wait_until(const struct topics *topics, const struct waiting *waiting,
                          const struct err *missing)
{
    if (waiting->is_start || waiting->made || is_to_be_made(topics, waiting, missing)) {
        return waiting->end;
    }
    return topics_stood_still(topics, missing->topic)
               ? 0
               : waiting->end - TOPIC_MISSING_MS + TOPIC_GONE_MS;
}

/* The batch under way goes on only when all its outputs are there. */
static bool hold(struct topics *topics, const struct err *why)
{
    return topics->active->phase != PHASE_BROKEN && topics_hold(topics, why);
}

/* `asked_ms`: when brokers were asked; their answer may have taken long. */
static bool hold_when_due(struct topics *topics, const struct waiting *waiting, int64_t asked_ms,
                          const struct err *missing)
{
    bool wait = !is_hidden(missing) && asked_ms < wait_until(topics, waiting, missing);

    return !wait && hold(topics, missing);
}

/* All that the job needs is there; `missing` tells what isn't. */
static bool is_complete(const struct topics *topics, bool is_start, struct err *missing)
{
    struct definition definition;
    bool complete;

    if (!topics_draft_definition(topics, &definition, missing)) {
        return false;
    }
    complete = !is_start || check_error_topics(topics, &definition, missing);
    definition_deinit(&definition);
    return complete;
}

/* The same, without what is held because of it. */
static bool is_enough(struct topics *topics, struct waiting *waiting, int64_t asked_ms,
                      struct err *missing)
{
    bool complete = is_complete(topics, waiting->is_start, missing);

    if (waiting->end < 0 ||
        (!complete && waiting->made && strcmp(missing->topic, waiting->next) != 0)) {
        /* a thousand appear one after the other */
        waiting->end = wait_now_ms() + TOPIC_MISSING_MS;
    }
    if (!complete) {
        snprintf(waiting->next, sizeof(waiting->next), "%s", missing->topic);
    }
    while (!complete && hold_when_due(topics, waiting, asked_ms, missing)) {
        loop_alive(&topics->runtime->loop);
        complete = is_complete(topics, waiting->is_start, missing);
    }
    return complete;
}

/* When one can't be made, the next call makes the rest. */
static bool make_outputs(struct topics *topics, struct waiting *waiting, struct err *err)
{
    bool made = false;

    if (!topics_create_outputs(topics, &made, err)) {
        return false;
    }
    waiting->made = made;
    waiting->end = made ? -1 : waiting->end;
    return true;
}

bool topics_wait(struct topics *topics, struct err *err)
{
    struct patience patience = loop_patience(&topics->runtime->loop, -1);
    struct waiting waiting = {.is_start = topics->definition.input_count == 0, .end = -1};
    bool told = false;

    for (;;) {
        struct err missing;
        int64_t asked_ms;
        int64_t took_ms;

        if (!topics_patterns_look(topics, err)) {
            return false;
        }
        asked_ms = wait_now_ms();
        if (!topic_sides_refresh(&topics->metadata, &patience, err) ||
            !topics_clusters_check(topics, err)) {
            return false;
        }
        topics_leaders_look(topics);
        topics->counted_ms = clock_now_ms(&topics->runtime->clock);
        took_ms = wait_now_ms() - asked_ms;
        if (is_enough(topics, &waiting, asked_ms, &missing)) {
            if (waiting.made) {
                topics_ask(topics); /* for their ids */
            }
            return grow_outputs(topics, err);
        }
        if (is_hidden(&missing)) {
            *err = missing;
            return false;
        }
        if (missing.kind != ERR_DECISION || asked_ms >= waiting.end) {
            topic_sides_suggest(&topics->metadata, &missing);
            return err_set(err, missing.kind, missing.cause, "%s; then start again", missing.text);
        }
        topics->searched_ms = 0; /* a pattern may find it no longer */
        if (!waiting.made && !make_outputs(topics, &waiting, &missing)) {
            if (!hold(topics, &missing)) {
                *err = missing;
                return false;
            }
            continue;
        }
        if (!waiting.made && !told) {
            topic_sides_suggest(&topics->metadata, &missing);
            log_warning("%s; waiting for it for %d s", missing.text, TOPIC_MISSING_MS / 1000);
            told = true;
        }
        if (!waiting.made) {
            wait_tell("%s", missing.text);
        }
        /* Brokers that answer slowly, as they make a thousand topics, have enough to do. */
        loop_wait(&topics->runtime->loop,
                  waiting.made && took_ms < MADE_SLICE_MS ? MADE_SLICE_MS : TOPICS_SLICE_MS);
        if (patience.stopped(patience.arg)) {
            return err_set(err, ERR_STOPPED, 0, "asked to stop while waiting for topics");
        }
    }
}
