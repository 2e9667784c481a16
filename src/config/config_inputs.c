#include "config/config_inputs.h"

#include "base/mem.h"
#include "base/pattern.h"
#include "base/text.h"
#include "config/config_list.h"

#include <stdlib.h>
#include <string.h>

static const char TOPIC[] = "{topic}";

bool config_inputs_check_pattern(const char *pattern, struct err *err)
{
    char why[TEXT_SHOWN_SIZE];
    regex_t regex;
    int code = pattern_compile(pattern, REG_NOSUB, &regex, NULL);

    if (code == 0) {
        regfree(&regex);
        return true;
    }
    pattern_error(code, &regex, why, sizeof(why));
    if (code == REG_ESIZE) {
        return err_set(err, ERR_SETTINGS, 0, "the regular expression '%s': %s", TEXT_SHOWN(pattern),
                       why);
    }
    return err_set(err, ERR_SETTINGS, 0,
                   "'%s' isn't a regular expression: %s. Note that a comma separates the entries "
                   "of this list, so a regular expression can't contain a comma",
                   TEXT_SHOWN(pattern), why);
}

void config_inputs_split(struct config *config)
{
    struct strlist *topics = &config->input_topics;
    size_t named = 0;

    for (size_t i = 0; i < topics->count; i++) {
        if (topics->items[i][0] == '^') {
            strlist_add(&config->input_patterns, topics->items[i]);
        } else {
            topics->items[named++] = topics->items[i];
        }
    }
    topics->count = config->input_named = named;
}

/* Sets the marks of the topics that an entry of the list is about. */
static void mark(const struct strlist *entries, const struct strlist *topics, bool *marks,
                 bool value)
{
    for (size_t i = 0; i < entries->count; i++) {
        const char *entry = entries->items[i];
        bool is_pattern = entry[0] == '^';
        regex_t regex;

        if (is_pattern && pattern_compile(entry, REG_NOSUB, &regex, NULL) != 0) {
            continue; /* it was checked when it was read */
        }
        for (size_t t = 0; t < topics->count; t++) {
            const char *topic = topics->items[t];

            if (is_pattern ? regexec(&regex, topic, 0, NULL, 0) == 0 : strcmp(entry, topic) == 0) {
                marks[t] = value;
            }
        }
        if (is_pattern) {
            regfree(&regex);
        }
    }
}

bool config_inputs_leads_to(const char *form, const char *input, const char *topic)
{
    char *name = config_topic_name(form, input);
    const bool leads = strcmp(name, topic) == 0;

    free(name);
    return leads;
}

/* Could `form`, with some topic's name in place of each {topic}, give this name? */
static bool has_form(const char *form, const char *name)
{
    size_t size = strlen(name);
    size_t fixed = strlen(form);
    size_t places = 0;
    const char *first = strstr(form, TOPIC);
    char *topic;
    bool has;

    for (const char *at = first; at != NULL; at = strstr(at + 1, TOPIC)) {
        fixed -= strlen(TOPIC);
        places++;
    }
    if (places == 0) {
        return strcmp(form, name) == 0;
    }
    if (size <= fixed || (size - fixed) % places != 0) {
        return false;
    }
    topic = mem_print("%.*s", (int)((size - fixed) / places), name + (first - form));
    has = config_inputs_leads_to(form, topic, name);
    free(topic);
    return has;
}

bool config_inputs_is_like_output(const struct config *config, const char *topic)
{
    return !config->two_clusters &&
           (has_form(config->output_topic, topic) || has_form(config->error_topic, topic));
}

static bool may_be_chosen(const struct config *config, const char *topic)
{
    return strncmp(topic, "__", 2) != 0 &&
           (config->ledger_topic == NULL || strcmp(config->ledger_topic, topic) != 0) &&
           (config->two_clusters ||
            (strcmp(config->output_topic, topic) != 0 && strcmp(config->error_topic, topic) != 0));
}

static bool gives_a_name(const char *form, const char *topic)
{
    char *name = config_topic_name(form, topic);
    bool fits = config_topic_is_valid(name);

    free(name);
    return fits;
}

/* Brokers refuse a question with a name that is too long, also for all other topics in it. */
static bool has_room(const struct config *config, const char *topic)
{
    return (config_stages_batches(config) || gives_a_name(config->output_topic, topic)) &&
           (config->on_bad_record != ON_BAD_RECORD_SET_ASIDE ||
            gives_a_name(config->error_topic, topic));
}

void config_inputs_choose(const struct config *config, const struct strlist *there,
                          struct strlist *chosen_out, struct strlist *too_long_out)
{
    bool *marks = mem_array(there->count, sizeof(*marks));

    *chosen_out = (struct strlist){.items = mem_array(there->count, sizeof(char *))};
    *too_long_out = (struct strlist){0};
    mark(&config->input_patterns, there, marks, true);
    mark(&config->input_excluded, there, marks, false);
    for (size_t i = 0; i < there->count; i++) {
        const char *topic = there->items[i];

        if (!marks[i] || !may_be_chosen(config, topic)) {
            continue;
        }
        if (has_room(config, topic)) {
            chosen_out->items[chosen_out->count++] = mem_text(topic);
        } else {
            strlist_add(too_long_out, mem_text(topic));
        }
    }
    free(marks);
}

bool config_inputs_names(const struct config *config, const char *topic)
{
    const struct strlist named = {.items = config->input_topics.items,
                                  .count = config->input_named};

    return strlist_has(&named, topic);
}

bool config_inputs_lists(const struct config *config, const char *topic)
{
    const struct strlist *topics = &config->input_topics;
    size_t found = topics->count - config->input_named;

    return config_inputs_names(config, topic) ||
           (found > 0 && bsearch(&topic, topics->items + config->input_named, found,
                                 sizeof(*topics->items), text_compare) != NULL);
}

bool config_inputs_has(const struct config *config, const char *topic)
{
    char *name = mem_text(topic);
    const struct strlist one = {.items = &name, .count = 1};
    struct strlist chosen;
    struct strlist too_long;
    bool has;

    config_inputs_choose(config, &one, &chosen, &too_long);
    has = chosen.count > 0 || config_inputs_names(config, topic);
    strlist_deinit(&chosen);
    strlist_deinit(&too_long);
    free(name);
    return has;
}

bool config_inputs_check_output(const struct config *config, const char *topic, struct err *err)
{
    bool is_read = config_inputs_is_like_output(config, topic) ? config_inputs_lists(config, topic)
                                                               : config_inputs_has(config, topic);

    if (config->ledger_topic != NULL && strcmp(config->ledger_topic, topic) == 0) {
        return err_set(err, ERR_DECISION, 0,
                       "the SQL sends a record to '%s', which is ledger.topic. Change the SQL to "
                       "use another topic",
                       topic);
    }
    return !config->group_share || !is_read ||
           err_set(err, ERR_DECISION, 0,
                   "'%s' is an output of the job, but input.topics matches that topic too, so the "
                   "job's other processes would read the job's own output. Add the topic to "
                   "input.topics.exclude, or change input.topics. Make this change for all "
                   "processes of the job",
                   topic);
}

const char *config_inputs_only(const struct config *config)
{
    return config->input_patterns.count == 0 && config->input_topics.count == 1
               ? config->input_topics.items[0]
               : NULL;
}
