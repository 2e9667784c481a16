/* The list is asked for anew every topics.refresh.interval.ms, and sooner while an input is
 * missing.
 *
 *     all topics of the cluster ─► config_inputs_choose ─► not our own outputs ─► the list
 *                                                    nothing yet: wait ◄── empty ──┘
 *
 * A name like an output's proves nothing: `opt_out` may be a table's topic. Where settings and
 * ledger don't tell, the topic's first records do (I5, the job's own topics). */
#include "job/guards/patterns_internal.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "base/strlist.h"
#include "base/text.h"
#include "config/config_inputs.h"
#include "job/database/database_admin.h"
#include "job/guards/topic_writers.h"
#include "ledger/ledger_state.h"
#include "table/def/mapping.h"

#include <stdlib.h>
#include <string.h>

bool patterns_list_has(const struct strlist *sorted, const char *name)
{
    return sorted->count > 0 && bsearch(&name, sorted->items, sorted->count, sizeof(*sorted->items),
                                        text_compare) != NULL;
}

/* ---- the search ---- */

struct pattern_search {
    struct config *config;
    rd_kafka_t *admin;
    const struct patience *patience;
    struct ledger *ledger;       /* NULL = there is none */
    struct ledger_inputs inputs; /* the ledger's; none without one */
    struct strlist sent_to;      /* sorted: the ledger's outputs, whatever the settings say now */
    struct strlist outputs;      /* sorted: those of today's inputs, by the settings */
    bool must_ask;               /* see patterns_must_ask */

    /* Each topic that the patterns choose goes to one of these, unless it is an output. */
    struct strlist found;
    struct strlist skipped; /* as config->input_skipped */
    struct strlist paused;  /* those of them that config->input_paused gets */
    struct strlist unsure;  /* their records must tell */
};

void patterns_list_sort(struct strlist *list)
{
    if (list->count > 0) {
        qsort(list->items, list->count, sizeof(*list->items), text_compare);
    }
}

bool patterns_must_ask(struct ledger *ledger, bool *must_out, struct err *err)
{
    char *state = NULL;
    bool ok = ledger_state_find(ledger, STATE_PATTERNS, "", &state, err);

    *must_out = state != NULL && strcmp(state, "undecided") == 0;
    free(state);
    return ok;
}

static bool search_ask_ledger(struct pattern_search *search, struct ledger *ledger, struct err *err)
{
    struct ledger_outputs outputs = {0};
    bool ok = ledger_inputs_load(ledger, &search->inputs, err) &&
              ledger_outputs_load(ledger, &outputs, err) &&
              patterns_must_ask(ledger, &search->must_ask, err);

    for (size_t i = 0; ok && !search->config->two_clusters && i < outputs.count; i++) {
        if (i == 0 || strcmp(outputs.items[i - 1].topic, outputs.items[i].topic) != 0) {
            strlist_add(&search->sent_to, mem_text(outputs.items[i].topic));
        }
    }
    ledger_outputs_deinit(&outputs);
    return ok;
}

/* True: no look at its records is needed to read the topic. */
static bool search_is_input(const struct pattern_search *search, const char *topic)
{
    return !config_inputs_is_like_output(search->config, topic) ||
           config_inputs_lists(search->config, topic) ||
           ledger_inputs_count(&search->inputs, topic) > 0;
}

static void search_add_outputs(struct pattern_search *search, const struct strlist *topics)
{
    for (size_t i = 0; !search->config->two_clusters && i < topics->count; i++) {
        if (search_is_input(search, topics->items[i])) {
            struct strlist outputs = topics_outputs_of(search->config, topics->items[i]);

            for (size_t o = 0; o < outputs.count; o++) {
                strlist_add(&search->outputs, mem_text(outputs.items[o]));
            }
            strlist_deinit(&outputs);
        }
    }
    patterns_list_sort(&search->outputs);
}

static void patterns_warn_of_skipped(const char *topic, const char *why)
{
    log_warning("input.topics matches '%s', which isn't read: %s. If you don't need the topic, add "
                "it to input.topics.exclude",
                topic, why);
}

/* Warns once of each topic. `why`: NULL = nothing is lost by it. */
static void search_skip(struct pattern_search *search, const char *topic, const char *why)
{
    if (why != NULL && !patterns_list_has(&search->config->input_skipped, topic)) {
        patterns_warn_of_skipped(topic, why);
    }
    strlist_add(&search->skipped, mem_text(topic));
}

/* The topic may have a source's records, which a table would lack. So it counts as paused until the
 * settings name or exclude it. */
static void search_pause(struct pattern_search *search, const char *topic, const char *why)
{
    search_skip(search, topic, why);
    if (search->config->output_table != NULL &&
        (why != NULL || strlist_has(&search->config->input_paused, topic))) {
        strlist_add(&search->paused, mem_text(topic));
    }
}

/* Topics that went while the job didn't run. patterns_tell_gone tells of the others. */
static void search_note_missing(struct pattern_search *search, const struct strlist *there)
{
    for (size_t i = 0; i < search->inputs.count; i++) {
        const struct ledger_input *input = &search->inputs.items[i];

        if (input->partition == 0 && !patterns_list_has(there, input->topic) &&
            config_inputs_has(search->config, input->topic)) {
            search_skip(search, input->topic,
                        config_inputs_lists(search->config, input->topic)
                            ? NULL
                            : "it was an input, but is deleted, or hidden from the job's user");
        }
    }
}

static const char ALSO_OUTPUT[] =
    "the job writes to it, and so does another producer. To read it, change output.topic or "
    "error.topic, and add its name to input.topics";

static bool search_judge_name(struct pattern_search *search, const char *topic, struct err *err)
{
    const struct config *config = search->config;
    char *was_ledger_topic = NULL;

    if (config_inputs_names(config, topic)) {
        return true;
    }
    if (search->ledger != NULL && !config_inputs_lists(config, topic) &&
        !ledger_state_find(search->ledger, STATE_LEDGER_TOPIC, topic, &was_ledger_topic, err)) {
        return false;
    }
    if (was_ledger_topic != NULL) {
        search_skip(search, topic, "it was the job's ledger.topic");
        free(was_ledger_topic);
        return true;
    }
    if (patterns_list_has(&search->sent_to, topic)) {
        if (ledger_inputs_count(&search->inputs, topic) > 0) {
            search_skip(search, topic, "it was an input, but the job has written to it");
        }
        return config_inputs_check_output(config, topic, err);
    }
    if (search_is_input(search, topic) && !patterns_list_has(&search->outputs, topic)) {
        strlist_add(&search->found, mem_text(topic));
    } else if (patterns_list_has(&config->input_skipped, topic)) {
        search_pause(search, topic, NULL);
    } else {
        strlist_add(&search->unsure, mem_text(topic));
    }
    return true;
}

#define NAME_IT ". To read it, add its name to input.topics"

/* The table or topic that gets an input's records; the caller frees it. SQL gets the records of all
 * inputs in one table. */
static char *patterns_destination(const struct config *config, const char *input)
{
    if (config->output_table != NULL) {
        return mapping_topic_table(config, input);
    }
    return config_kind(config)->pairs_topics ? config_topic_name(config->output_topic, input)
                                             : mem_text("batch");
}

/* True: the topic is named like the output or the dead-letter topic of one of `inputs`, and both
 * have the same destination. */
static bool patterns_would_mix(const struct config *config, const struct strlist *inputs,
                               const char *topic)
{
    char *destination = patterns_destination(config, topic);
    bool would = false;

    for (size_t i = 0; !would && i < inputs->count; i++) {
        char *output = config_topic_name(config->output_topic, inputs->items[i]);
        char *errors = config_topic_name(config->error_topic, inputs->items[i]);

        if (strcmp(topic, output) == 0 || strcmp(topic, errors) == 0) {
            char *other = patterns_destination(config, inputs->items[i]);

            would = strcmp(topic, inputs->items[i]) != 0 && strcmp(destination, other) == 0;
            free(other);
        }
        free(output);
        free(errors);
    }
    free(destination);
    return would;
}

/* An application's rejects in orders_error would overwrite the rows of orders. But a job that read
 * orders_error before orders existed continues with it. The group or the database tells that to a
 * new ledger. */
static bool search_judge_foreign(struct pattern_search *search, const char *topic, struct err *err)
{
    const struct config *config = search->config;
    bool is_input = !patterns_would_mix(config, &config->input_topics, topic) &&
                    !patterns_would_mix(config, &search->found, topic) &&
                    !patterns_would_mix(config, &search->unsure, topic);

    if (!is_input &&
        !topic_was_read(config, search->admin, topic, search->patience, &is_input, err)) {
        return false;
    }
    if (!is_input && config->database != NULL &&
        !database_has_input(config, topic, search->patience, &is_input, err)) {
        if (err->kind == ERR_STOPPED) {
            return false;
        }
        /* Some commands work without the database. The next look asks again. */
        patterns_warn_of_skipped(topic, err->text);
    } else if (is_input) {
        strlist_add(&search->found, mem_text(topic));
    } else {
        search_pause(search, topic,
                     "it is named like the output or the dead-letter topic of another input, and "
                     "the job would mix the records of both" NAME_IT);
    }
    return true;
}

/* A topic that is neither found nor skipped is looked at again the next time. */
static bool search_judge_writer(struct pattern_search *search, const char *topic,
                                enum topic_writer writer, struct err *err)
{
    bool has_headers = search->config->provenance == PROVENANCE_HEADERS;

    if (patterns_list_has(&search->outputs, topic)) {
        search_pause(search, topic, writer == WRITER_FOREIGN && has_headers ? ALSO_OUTPUT : NULL);
        return true;
    }
    switch (writer) {
    case WRITER_NONE:
        break;
    case WRITER_UNKNOWN:
        if (search->must_ask) {
            strlist_add(&search->found, mem_text(topic)); /* search_check_decided refuses it */
            break;
        }
        patterns_warn_of_skipped(
            topic,
            "it has a name like an output's, and its first records can't be fetched" NAME_IT);
        break;
    case WRITER_THIS_JOB:
        search_skip(search, topic, NULL);
        break;
    case WRITER_OTHER_JOB:
        search_skip(
            search, topic,
            "it has a name like an output's, and another Oncesink job writes to it" NAME_IT);
        break;
    case WRITER_FOREIGN:
        if (has_headers) {
            return search_judge_foreign(search, topic, err);
        }
        search_pause(search, topic,
                     "it has a name like an output's, and without headers (output.provenance) the "
                     "job cannot find out whether it wrote that topic" NAME_IT);
        break;
    }
    return true;
}

static bool search_check_decided(const struct pattern_search *search, struct err *err)
{
    struct buffer names = {0};
    bool ok;

    for (size_t i = 0; search->must_ask && i < search->found.count; i++) {
        const char *topic = search->found.items[i];

        if (config_inputs_is_like_output(search->config, topic) &&
            !config_inputs_lists(search->config, topic)) {
            strbuf_list(&names, ", ", "'%s'", topic);
        }
    }
    ok = names.size == 0 ||
         err_set(err, ERR_DECISION, 0,
                 "the job has so far skipped some topics that match input.topics, because their "
                 "names look like names of its output topics. To read one of these topics, add its "
                 "name to input.topics. To keep skipping the topic, add its name to "
                 "input.topics.exclude. The topics are: %s",
                 names.at);
    buffer_deinit(&names);
    return ok;
}

static bool patterns_check_count(const struct config *config, const struct strlist *found,
                                 struct err *err)
{
    size_t inputs = config->input_named + found->count;
    size_t outputs = 0;

    if (config_kind(config)->pairs_topics) {
        outputs = strstr(config->output_topic, "{topic}") == NULL ? 1 : inputs;
    }

    return inputs + outputs <= TOPICS_MAX ||
           err_set(err, ERR_DECISION, 0,
                   "input.topics finds %zu topics, but a job may have at most %d topics, input and "
                   "output topics together. Leave some topics out with input.topics.exclude, or "
                   "divide the topics among several jobs",
                   inputs, TOPICS_MAX);
}

bool patterns_search(struct config *config, rd_kafka_t *admin, struct ledger *ledger,
                     const struct patience *patience, struct strlist *found_out, struct err *err)
{
    struct pattern_search search = {
        .config = config, .admin = admin, .patience = patience, .ledger = ledger};
    enum topic_writer *writers;
    struct strlist there;
    struct strlist chosen;
    struct strlist too_long;
    bool ok;

    if (!topic_metadata_list(admin, patience, &there, err)) {
        return false;
    }
    config_inputs_choose(config, &there, &chosen, &too_long);
    ok = ledger == NULL || search_ask_ledger(&search, ledger, err);
    patterns_list_sort(&there);
    search_note_missing(&search, &there);
    search_add_outputs(&search, &config->input_topics);
    search_add_outputs(&search, &chosen);
    for (size_t i = 0; i < too_long.count; i++) {
        if (!patterns_list_has(&search.outputs, too_long.items[i])) {
            search_skip(
                &search, too_long.items[i],
                "with output.topic or error.topic, its output would have a name of more than 249 "
                "bytes. Read it in a job of its own, with a shorter output.topic and error.topic");
        }
    }
    for (size_t i = 0; ok && i < chosen.count; i++) {
        ok = search_judge_name(&search, chosen.items[i], err);
    }
    writers = mem_array(search.unsure.count, sizeof(*writers));
    ok = ok && (search.unsure.count == 0 ||
                topic_writers_find(config, admin, &search.unsure, patience, writers, err));
    for (size_t i = 0; ok && i < search.unsure.count; i++) {
        ok = search_judge_writer(&search, search.unsure.items[i], writers[i], err);
    }
    patterns_list_sort(&search.found);
    ok = ok && search_check_decided(&search, err) &&
         patterns_check_count(config, &search.found, err);
    if (ok) {
        *found_out = search.found;
    } else {
        strlist_deinit(&search.found);
    }
    patterns_list_sort(&search.skipped);
    strlist_deinit(&config->input_skipped);
    config->input_skipped = search.skipped;
    strlist_deinit(&config->input_paused);
    config->input_paused = search.paused;
    free(writers);
    strlist_deinit(&there);
    strlist_deinit(&chosen);
    strlist_deinit(&too_long);
    strlist_deinit(&search.sent_to);
    strlist_deinit(&search.outputs);
    strlist_deinit(&search.unsure);
    ledger_inputs_deinit(&search.inputs);
    return ok;
}

/* For a named input, config_topics_check refuses this. An input that a pattern finds mustn't stop
 * the job, so it gets a warning when it is new. */
static void patterns_warn_of_named_outputs(const struct config *config, const char *input)
{
    struct strlist outputs = topics_outputs_of(config, input);

    for (size_t i = 0; i < outputs.count; i++) {
        if (config_inputs_names(config, outputs.items[i]) &&
            !strlist_has(&config->input_topics, input)) {
            log_warning("input.topics names '%s', which gets the records or dead letters of '%s': "
                        "the job reads what it writes. Take that name out, or change output.topic "
                        "or error.topic",
                        outputs.items[i], input);
        }
    }
    strlist_deinit(&outputs);
}

void patterns_replace(struct config *config, struct strlist *found)
{
    struct strlist *topics = &config->input_topics;

    for (size_t i = 0; !config->two_clusters && i < found->count; i++) {
        patterns_warn_of_named_outputs(config, found->items[i]);
    }
    while (topics->count > config->input_named) {
        free(topics->items[--topics->count]);
    }
    for (size_t i = 0; i < found->count; i++) {
        strlist_add(topics, found->items[i]);
    }
    free(found->items);
}

bool patterns_find(struct config *config, rd_kafka_t *admin, struct ledger *ledger,
                   const struct patience *patience, struct err *err)
{
    struct strlist found;

    if (config->input_patterns.count == 0) {
        return true;
    }
    if (!patterns_search(config, admin, ledger, patience, &found, err)) {
        return false;
    }
    patterns_replace(config, &found);
    return true;
}
