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
#include "base/wait.h"
#include "config/config_inputs.h"
#include "config/config_list.h"
#include "parts/clusters/clusters.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    NAMES_SHOWN = 5,
    LOOKS = 4, /* without an input: from the fourth on, one follows the other after 800 ms */
};

/* In the ledger's settings: the first look has found no topic. */
static const char NOTE[] = "input.topics, at the first look";

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* NULL = it isn't there. */
static char **find(const struct config_list *sorted, const char *name)
{
    return sorted->count == 0 ? NULL
                              : bsearch(&name, sorted->items, sorted->count, sizeof(*sorted->items),
                                        compare_names);
}

static bool has(const struct config_list *sorted, const char *name)
{
    return find(sorted, name) != NULL;
}

/* ---- the search ---- */

/* What the job has sent stays an output, whatever the settings say now. */
static bool drop_outputs(struct ledger *ledger, struct config_list *found, struct err *err)
{
    struct ledger_outputs outputs;
    bool *are_outputs;
    size_t kept = 0;

    if (!ledger_outputs_load(ledger, &outputs, err)) {
        return false;
    }
    are_outputs = mem_array(found->count, sizeof(*are_outputs));
    for (size_t i = 0; i < outputs.count; i++) {
        char **output = find(found, outputs.items[i].topic);

        if (output != NULL) {
            are_outputs[output - found->items] = true;
        }
    }
    for (size_t i = 0; i < found->count; i++) {
        if (are_outputs[i]) {
            free(found->items[i]);
        } else {
            found->items[kept++] = found->items[i];
        }
    }
    found->count = kept;
    free(are_outputs);
    ledger_outputs_deinit(&outputs);
    return true;
}

static bool check_count(const struct config *config, const struct config_list *found,
                        struct err *err)
{
    size_t inputs = config->input_named + found->count;
    size_t outputs = config_is_sql(config)                             ? 0
                     : strstr(config->output_topic, "{topic}") == NULL ? 1
                                                                       : inputs;

    return inputs + outputs <= TOPICS_MAX ||
           err_set(err, ERR_DECISION, 0,
                   "input.topics finds %zu topics; with their outputs these are more than the %d "
                   "that a job may have: set input.topics.exclude, or share them out among several "
                   "jobs",
                   inputs, TOPICS_MAX);
}

/* Says it once of each topic. Takes the names. */
static void warn_of_too_long(struct config *config, struct config_list *too_long)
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

/* Takes the names, in place of what was found before. */
static void replace(struct config *config, struct config_list *found)
{
    struct config_list *topics = &config->input_topics;

    while (topics->count > config->input_named) {
        free(topics->items[--topics->count]);
    }
    topics->items =
        mem_grow(topics->items, topics->count + found->count + 1, sizeof(*topics->items));
    for (size_t i = 0; i < found->count; i++) {
        if (config_inputs_names(config, found->items[i])) {
            free(found->items[i]);
        } else {
            topics->items[topics->count++] = found->items[i];
        }
    }
    found->count = 0;
}

bool topics_patterns_find(struct config *config, rd_kafka_t *admin, struct ledger *ledger,
                          const struct patience *patience, struct err *err)
{
    struct config_list there;
    struct config_list found;
    struct config_list too_long;
    bool ok;

    if (config->input_patterns.count == 0) {
        return true;
    }
    if (!topic_metadata_list(admin, patience, &there, err)) {
        return false;
    }
    config_inputs_choose(config, &there, &found, &too_long);
    config_list_deinit(&there);
    warn_of_too_long(config, &too_long);
    qsort(found.items, found.count, sizeof(*found.items), compare_names);
    ok = (config->two_clusters || ledger == NULL || drop_outputs(ledger, &found, err)) &&
         check_count(config, &found, err);
    if (ok) {
        replace(config, &found);
    }
    config_list_deinit(&found);
    return ok;
}

/* ---- a running job ---- */

/* The topics that patterns have found, in their order. */
static struct config_list list_found(const struct config *config)
{
    const struct config_list *topics = &config->input_topics;
    struct config_list found = {.count = topics->count - config->input_named};

    found.items = mem_array(found.count, sizeof(*found.items));
    for (size_t i = 0; i < found.count; i++) {
        found.items[i] = mem_text(topics->items[config->input_named + i]);
    }
    return found;
}

/* The batch under way may still need its inputs. Only one that is in the list can stand still while
 * the others go on. */
static void keep_inputs_of_batch(struct topics *topics)
{
    const struct definition *definition = &topics->active->plan.definition;
    struct config *config = topics->config;
    struct config_list found = list_found(config);
    struct config_list *list = &config->input_topics;

    for (size_t i = 0; topics->active->phase != PHASE_IDLE && i < definition->input_count; i++) {
        const char *topic = definition->inputs[i].topic;

        if (!has(&found, topic) && !config_inputs_names(config, topic) &&
            config_inputs_has(config, topic)) {
            config_list_add(list, mem_text(topic));
        }
    }
    qsort(list->items + config->input_named, list->count - config->input_named,
          sizeof(*list->items), compare_names);
    config_list_deinit(&found);
}

static bool note(const struct topics *topics, const char *text, struct err *err)
{
    return ledger_event(topics->runtime->ledger, EVENT_TOPIC, 0,
                        clock_wall_ms(&topics->runtime->clock), err, "%s", text);
}

/* Those of `now` that aren't in `before`. */
static bool tell_new(const struct topics *topics, const struct config_list *before,
                     const struct config_list *now, struct err *err)
{
    char *text = NULL;
    size_t size;
    size_t count = 0;
    FILE *out = open_memstream(&text, &size);
    bool ok = true;

    for (size_t i = 0; out != NULL && i < now->count; i++) {
        if (!has(before, now->items[i]) && count++ < NAMES_SHOWN) {
            fprintf(out, "%s'%s'", count == 1 ? "" : ", ", now->items[i]);
        }
    }
    if (out != NULL && count > NAMES_SHOWN) {
        fprintf(out, " and %zu more", count - NAMES_SHOWN);
    }
    if (out != NULL && fclose(out) == 0 && count > 0) {
        char *line = mem_print("input.topics finds %s", text);

        log_notice("%s", line);
        ok = topics->definition.input_count == 0 || note(topics, line, err); /* 0: the start */
        free(line);
    }
    free(text);
    return ok;
}

static bool tell_gone(struct topics *topics, const struct config_list *before,
                      const struct config_list *now, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < before->count; i++) {
        if (!has(now, before->items[i]) && !topics_forget_missing(topics, before->items[i])) {
            char *line = mem_print("input '%s' isn't there any more: the job goes on without it",
                                   before->items[i]);

            log_warning("%s", line);
            ok = note(topics, line, err);
            free(line);
        }
    }
    return ok;
}

static bool are_same(const struct config_list *a, const struct config_list *b)
{
    bool same = a->count == b->count;

    for (size_t i = 0; same && i < a->count; i++) {
        same = strcmp(a->items[i], b->items[i]) == 0;
    }
    return same;
}

static bool look(struct topics *topics, struct err *err)
{
    struct runtime *runtime = topics->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct config_list before = list_found(topics->config);
    struct config_list now = {0};
    bool ok = topics_patterns_find(topics->config, runtime->admin[SIDE_INPUTS], runtime->ledger,
                                   &patience, err);

    topics->searched_ms = clock_now_ms(&runtime->clock);
    if (!ok && err->kind == ERR_DECISION && topics->definition.input_count > 0) {
        log_error("%s; the job goes on with those that it has", err->text);
        ok = true; /* a topic that somebody makes stops no job that runs */
    }
    if (ok) {
        keep_inputs_of_batch(topics);
        now = list_found(topics->config);
        ok = tell_new(topics, &before, &now, err) && tell_gone(topics, &before, &now, err);
    }
    if (ok && !are_same(&before, &now)) {
        topics_ask_anew(topics);
    }
    config_list_deinit(&before);
    config_list_deinit(&now);
    return ok;
}

/* There is no input at all. The first such moment of a new job is noted. */
static bool tell_waiting(const struct topics *topics, struct err *err)
{
    const struct runtime *runtime = topics->runtime;
    struct ledger_setting found = {.name = NOTE, .value = mem_text("no topic")};
    char *line = mem_print("no topic matches '%s': waiting for one",
                           runtime->config->input_patterns.items[0]);
    bool ok =
        ledger_note_settings(runtime->ledger, &found, 1, clock_wall_ms(&runtime->clock), err) &&
        note(topics, line, err);

    if (ok) {
        log_notice("%s", line);
    }
    free(line);
    free(found.value);
    return ok;
}

bool topics_patterns_are_due(const struct topics *topics)
{
    const struct runtime *runtime = topics->runtime;
    bool is_start = topics->definition.input_count == 0;

    return runtime->config->input_patterns.count > 0 &&
           (is_start || (!topics->needs_all && topics->active->phase == PHASE_IDLE)) &&
           (topics->searched_ms == 0 || clock_now_ms(&runtime->clock) - topics->searched_ms >=
                                            runtime->config->topics_refresh_ms);
}

bool topics_patterns_look(struct topics *topics, struct err *err)
{
    const struct config *config = topics->runtime->config;
    int64_t end = wait_now_ms() + TOPIC_MISSING_MS;

    if (!topics_patterns_are_due(topics)) {
        return true;
    }
    for (int64_t looks = 1;; looks++) {
        if (!look(topics, err)) {
            return false;
        }
        if (config->input_topics.count > 0) {
            return true;
        }
        if (topics->needs_all && wait_now_ms() >= end) {
            return err_set(err, ERR_DECISION, 0,
                           "no topic matches '%s': mend input.topics, or create one; then start "
                           "again",
                           config->input_patterns.items[0]);
        }
        if (!topics_clusters_check(topics, err) || (looks == 1 && !tell_waiting(topics, err))) {
            return false;
        }
        wait_tell("no topic matches '%s'", config->input_patterns.items[0]);
        if (!loop_back_off(&topics->runtime->loop, looks < LOOKS ? looks : LOOKS, err)) {
            return false;
        }
    }
}

bool topics_patterns_have_looked(const struct topics *topics, bool *have_out, struct err *err)
{
    *have_out = topics->inputs.count > 0;
    return *have_out || ledger_setting_is_noted(topics->runtime->ledger, NOTE, have_out, err);
}
