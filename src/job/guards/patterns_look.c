/* A running job looks for the topics of its patterns, and tells of those that are new or gone.
 *
 * auto.offset.reset is for the topics that are there at the job's first start. Whoever looks at the
 * ledger knows by its inputs that there was one. If that start found no topic, a note tells. */
#include "job/guards/patterns_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "base/wait.h"
#include "config/config_inputs.h"
#include "job/guards/clusters.h"
#include "ledger/ledger_state.h"

#include <stdlib.h>

enum {
    NAMES_SHOWN = 5,
    LOOKS = 4, /* without an input: from the fourth on, one follows the other after 800 ms */
};

/* In the ledger's settings: the first look has found no topic. */
static const char NOTE[] = "input.topics, at the first look";

/* The batch under way may still need its inputs. Only one that is in the list can be paused while
 * the others go on. */
static void patterns_keep_inputs(const struct topics *topics, struct strlist *found)
{
    const struct definition *definition = &topics->active->plan.definition;

    for (size_t i = 0; topics->active->phase != PHASE_IDLE && i < definition->input_count; i++) {
        const char *topic = definition->inputs[i].topic;

        if (!strlist_has(found, topic) && !config_inputs_names(topics->config, topic) &&
            config_inputs_has(topics->config, topic)) {
            strlist_add(found, mem_text(topic));
        }
    }
    patterns_list_sort(found);
}

/* Those of `now` that aren't in `before`, in one line. */
static bool patterns_tell_new(const struct topics *topics, const struct strlist *before,
                              const struct strlist *now, bool *changed_out, struct err *err)
{
    char *line = mem_text("input.topics finds");
    size_t count = 0;
    bool ok = true;

    for (size_t i = 0; i < now->count; i++) {
        if (!patterns_list_has(before, now->items[i]) && ++count <= NAMES_SHOWN) {
            char *longer = mem_print("%s%s '%s'", line, count == 1 ? "" : ",", now->items[i]);

            free(line);
            line = longer;
        }
    }
    if (count > NAMES_SHOWN) {
        char *longer = mem_print("%s and %zu more", line, count - NAMES_SHOWN);

        free(line);
        line = longer;
    }
    if (count > 0) {
        *changed_out = true;
        log_notice("%s", line);
        /* What is found at the start is no event. */
        ok = topics->definition.input_count == 0 ||
             runtime_event(topics->runtime, EVENT_TOPIC, 0, err, "%s", line);
    }
    free(line);
    return ok;
}

static bool patterns_tell_gone(struct topics *topics, const struct strlist *before,
                               const struct strlist *now, bool *changed_out, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < before->count; i++) {
        if (patterns_list_has(now, before->items[i])) {
            continue;
        }
        *changed_out = true;
        if (!strlist_has(&topics->left_out, before->items[i])) {
            char *line = mem_print("input '%s' isn't there any more: the job goes on without it",
                                   before->items[i]);

            log_warning("%s", line);
            ok = runtime_event(topics->runtime, EVENT_TOPIC, 0, err, "%s", line);
            free(line);
        }
    }
    return ok;
}

static bool patterns_note_decided(void *arg, struct err *err)
{
    const struct runtime *runtime = arg;

    return ledger_state_put(runtime->ledger, STATE_PATTERNS, "", "decided",
                            clock_wall_ms(&runtime->clock), err);
}

static bool patterns_look_once(struct topics *topics, struct err *err)
{
    struct runtime *runtime = topics->runtime;
    struct config *config = topics->config;
    struct patience patience = loop_patience(&runtime->loop, -1);
    const struct strlist before = {.items = config->input_topics.items + config->input_named,
                                   .count = config->input_topics.count - config->input_named};
    struct strlist now;
    bool changed = false;
    bool has_asked = false;
    bool ok =
        patterns_search(config, runtime->admin[SIDE_INPUTS], runtime->ledger, &patience, &now, err);

    topics->searched_ms = clock_now_ms(&runtime->clock);
    if (!ok && err->kind == ERR_DECISION && topics->definition.input_count > 0) {
        log_error("%s; the job goes on with those that it has", err->text);
        return true; /* a topic that somebody makes stops no job that runs */
    }
    if (!ok) {
        return false;
    }
    patterns_keep_inputs(topics, &now);
    ok = patterns_must_ask(runtime->ledger, &has_asked, err) &&
         (!has_asked || runtime_transaction(runtime, patterns_note_decided, runtime, err)) &&
         patterns_tell_new(topics, &before, &now, &changed, err) &&
         patterns_tell_gone(topics, &before, &now, &changed, err);
    patterns_replace(config, &now);
    if (ok && changed) {
        topics_ask_anew(topics);
    }
    return ok;
}

/* There is no input at all. The first such moment of a new job is noted. */
static bool patterns_tell_waiting(const struct topics *topics, struct err *err)
{
    const struct runtime *runtime = topics->runtime;
    struct ledger_setting found = {.name = NOTE, .value = mem_text("no topic")};
    char *line = mem_print("no topic matches '%s': waiting for one",
                           runtime->config->input_patterns.items[0]);
    bool ok =
        ledger_note_settings(runtime->ledger, &found, 1, clock_wall_ms(&runtime->clock), err) &&
        runtime_event(topics->runtime, EVENT_TOPIC, 0, err, "%s", line);

    if (ok) {
        log_notice("%s", line);
    }
    free(line);
    free(found.value);
    return ok;
}

bool patterns_are_due(const struct topics *topics)
{
    const struct runtime *runtime = topics->runtime;
    bool is_start = topics->definition.input_count == 0;

    if (runtime->config->input_patterns.count == 0) {
        return false;
    }
    /* Later looks are between two batches, and --until-end has none. */
    if (!is_start && (topics->needs_all || topics->active->phase != PHASE_IDLE)) {
        return false;
    }
    return topics->searched_ms == 0 || clock_now_ms(&runtime->clock) - topics->searched_ms >=
                                           runtime->config->topics_refresh_ms;
}

bool patterns_look(struct topics *topics, struct err *err)
{
    const struct config *config = topics->runtime->config;
    int64_t end = clock_monotonic_ms() + TOPIC_MISSING_MS;

    if (!patterns_are_due(topics)) {
        return true;
    }
    for (int64_t looks = 1;; looks++) {
        if (!patterns_look_once(topics, err)) {
            return false;
        }
        if (topics->needs_all && config->input_paused.count > 0) {
            return err_set(err, ERR_DECISION, 0, CONFIG_INPUTS_PAUSED,
                           config->input_paused.items[0]);
        }
        if (config->input_topics.count > 0) {
            return true;
        }
        if (topics->needs_all && clock_monotonic_ms() >= end) {
            return err_set(err, ERR_DECISION, 0,
                           "no topic matches '%s': fix input.topics, or create one; then start "
                           "again",
                           config->input_patterns.items[0]);
        }
        if (!clusters_check(topics, err) || (looks == 1 && !patterns_tell_waiting(topics, err))) {
            return false;
        }
        wait_tell("no topic matches '%s'", config->input_patterns.items[0]);
        if (!loop_back_off(&topics->runtime->loop, looks < LOOKS ? looks : LOOKS, err)) {
            return false;
        }
    }
}

bool patterns_have_looked(const struct topics *topics, bool *have_out, struct err *err)
{
    return ledger_setting_is_noted(topics->runtime->ledger, NOTE, have_out, err);
}
