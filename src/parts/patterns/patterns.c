/* The list is asked for anew every topics.refresh.interval.ms, and sooner while an input is
 * missing.
 *
 *     all topics of the cluster ─► config_inputs_choose ─► not our own outputs ─► the list
 *                                                    nothing yet: wait ◄── empty ──┘
 *
 * auto.offset.reset is for the topics that are there at the job's first start. Whoever looks at the
 * ledger knows by its inputs that there was one. If that start found no topic, a note tells. */
#include "parts/patterns/patterns.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/wait.h"
#include "config/config_inputs.h"
#include "config/config_list.h"
#include "parts/clusters/clusters.h"

#include <stdlib.h>
#include <string.h>

enum {
    NAMES_SHOWN = 5,
    LOOKS = 4, /* without an input: from the fourth on, one follows the other after 800 ms */
};

/* In the ledger's settings: the first look has found no topic. */
static const char NOTE[] = "input.topics, at the first look";

static bool patterns_list_has(const struct config_list *sorted, const char *name)
{
    return sorted->count > 0 && bsearch(&name, sorted->items, sorted->count, sizeof(*sorted->items),
                                        text_compare) != NULL;
}

/* ---- the search ---- */

/* What the job has sent stays an output, whatever the settings say now. Both lists are sorted. */
static bool patterns_drop_outputs(const struct config *config, struct ledger *ledger,
                                  struct config_list *found, struct err *err)
{
    struct ledger_outputs outputs;
    bool ok = true;
    size_t kept = 0;
    size_t o = 0;

    if (!ledger_outputs_load(ledger, &outputs, err)) {
        return false;
    }
    for (size_t i = 0; i < found->count; i++) {
        int order = 1;

        while (o < outputs.count && (order = strcmp(outputs.items[o].topic, found->items[i])) < 0) {
            o++;
        }
        if (o < outputs.count && order == 0) {
            ok = ok && config_inputs_check_output(config, found->items[i], err);
            free(found->items[i]);
        } else {
            found->items[kept++] = found->items[i];
        }
    }
    found->count = kept;
    ledger_outputs_deinit(&outputs);
    return ok;
}

static bool patterns_check_count(const struct config *config, const struct config_list *found,
                                 struct err *err)
{
    size_t inputs = config->input_named + found->count;
    size_t outputs = 0;

    if (config_kind(config)->pairs_topics) {
        outputs = strstr(config->output_topic, "{topic}") == NULL ? 1 : inputs;
    }

    return inputs + outputs <= TOPICS_MAX ||
           err_set(err, ERR_DECISION, 0,
                   "input.topics finds %zu topics; with their outputs these are more than the %d "
                   "that a job may have: set input.topics.exclude, or share them out among several "
                   "jobs",
                   inputs, TOPICS_MAX);
}

/* Says it once of each topic. Takes the names. */
static void patterns_warn_of_too_long(struct config *config, struct config_list *too_long)
{
    for (size_t i = 0; i < too_long->count; i++) {
        const char *topic = too_long->items[i];

        if (!config_list_has(&config->input_too_long, topic)) {
            log_warning("input.topics finds '%s', which isn't read: with output.topic or "
                        "error.topic, its output would have a name of more than %d bytes. Read it "
                        "in a job of its own, with a shorter output.topic and error.topic",
                        topic, TOPIC_NAME_MAX);
        }
    }
    config_list_deinit(&config->input_too_long);
    config->input_too_long = *too_long;
}

/* The topics that patterns choose now, sorted; those that are named, too, aren't among them. */
static bool patterns_search(struct config *config, rd_kafka_t *admin, struct ledger *ledger,
                            const struct patience *patience, struct config_list *found_out,
                            struct err *err)
{
    struct config_list there;
    struct config_list found;
    struct config_list too_long;
    size_t kept = 0;

    if (!topic_metadata_list(admin, patience, &there, err)) {
        return false;
    }
    config_inputs_choose(config, &there, &found, &too_long);
    config_list_deinit(&there);
    patterns_warn_of_too_long(config, &too_long);
    for (size_t i = 0; i < found.count; i++) {
        if (config_inputs_names(config, found.items[i])) {
            free(found.items[i]);
        } else {
            found.items[kept++] = found.items[i];
        }
    }
    found.count = kept;
    qsort(found.items, found.count, sizeof(*found.items), text_compare);
    if ((!config->two_clusters && ledger != NULL &&
         !patterns_drop_outputs(config, ledger, &found, err)) ||
        !patterns_check_count(config, &found, err)) {
        config_list_deinit(&found);
        return false;
    }
    *found_out = found;
    return true;
}

/* Takes the names, in place of what was found before. */
static void patterns_replace(struct config *config, struct config_list *found)
{
    struct config_list *topics = &config->input_topics;

    while (topics->count > config->input_named) {
        free(topics->items[--topics->count]);
    }
    for (size_t i = 0; i < found->count; i++) {
        config_list_add(topics, found->items[i]);
    }
    free(found->items);
}

bool patterns_find(struct config *config, rd_kafka_t *admin, struct ledger *ledger,
                   const struct patience *patience, struct err *err)
{
    struct config_list found;

    if (config->input_patterns.count == 0) {
        return true;
    }
    if (!patterns_search(config, admin, ledger, patience, &found, err)) {
        return false;
    }
    patterns_replace(config, &found);
    return true;
}

/* ---- a running job ---- */

/* The batch under way may still need its inputs. Only one that is in the list can be paused while
 * the others go on. */
static void patterns_keep_inputs(const struct topics *topics, struct config_list *found)
{
    const struct definition *definition = &topics->active->plan.definition;

    for (size_t i = 0; topics->active->phase != PHASE_IDLE && i < definition->input_count; i++) {
        const char *topic = definition->inputs[i].topic;

        if (!config_list_has(found, topic) && !config_inputs_names(topics->config, topic) &&
            config_inputs_has(topics->config, topic)) {
            config_list_add(found, mem_text(topic));
        }
    }
    qsort(found->items, found->count, sizeof(*found->items), text_compare);
}

/* Those of `now` that aren't in `before`, in one line. */
static bool patterns_tell_new(const struct topics *topics, const struct config_list *before,
                              const struct config_list *now, bool *changed_out, struct err *err)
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

static bool patterns_tell_gone(struct topics *topics, const struct config_list *before,
                               const struct config_list *now, bool *changed_out, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < before->count; i++) {
        if (patterns_list_has(now, before->items[i])) {
            continue;
        }
        *changed_out = true;
        if (!config_list_has(&topics->left_out, before->items[i])) {
            char *line = mem_print("input '%s' isn't there any more: the job goes on without it",
                                   before->items[i]);

            log_warning("%s", line);
            ok = runtime_event(topics->runtime, EVENT_TOPIC, 0, err, "%s", line);
            free(line);
        }
    }
    return ok;
}

static bool patterns_look_once(struct topics *topics, struct err *err)
{
    struct runtime *runtime = topics->runtime;
    struct config *config = topics->config;
    struct patience patience = loop_patience(&runtime->loop, -1);
    const struct config_list before = {.items = config->input_topics.items + config->input_named,
                                       .count = config->input_topics.count - config->input_named};
    struct config_list now;
    bool changed = false;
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
    ok = patterns_tell_new(topics, &before, &now, &changed, err) &&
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
    int64_t end = wait_now_ms() + TOPIC_MISSING_MS;

    if (!patterns_are_due(topics)) {
        return true;
    }
    for (int64_t looks = 1;; looks++) {
        if (!patterns_look_once(topics, err)) {
            return false;
        }
        if (config->input_topics.count > 0) {
            return true;
        }
        if (topics->needs_all && wait_now_ms() >= end) {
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
