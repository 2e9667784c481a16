/* Checks that input.topics, output.topic and error.topic fit together. A job must not read what it
 * writes, or mix dead letters with its output. output.provenance must suit these topics, too. */
#include "config/config_topics.h"

#include "base/mem.h"
#include "base/text.h"
#include "config/config_inputs.h"
#include "config/config_list.h"
#include "config/config_table.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static bool check_target(const struct config *config, const char *setting, const char *input,
                         const char *target, struct err *err)
{
    if (!config_topic_is_valid(target)) {
        return err_set(err, ERR_SETTINGS, 0,
                       "%s: %s for '%s' is longer than the %d bytes that a topic's name may have",
                       config_row_origin(config, setting), setting, input, TOPIC_NAME_MAX);
    }
    if (config_topic_is_kafkas(target)) {
        return err_set(err, ERR_SETTINGS, 0,
                       "%s: %s for '%s' is '%s', which is one of Kafka's own topics: it takes no "
                       "records",
                       config_row_origin(config, setting), setting, input, target);
    }
    if (config->ledger_topic != NULL && strcmp(config->ledger_topic, target) == 0) {
        return err_set(err, ERR_SETTINGS, 0, "%s: %s for '%s' is '%s', which is ledger.topic too",
                       config_row_origin(config, setting), setting, input, target);
    }
    if (!config->two_clusters && strlist_has(&config->input_topics, target)) {
        return err_set(err, ERR_SETTINGS, 0,
                       "%s: %s for '%s' is '%s', which is in input.topics too: the job would read "
                       "what it writes, without end",
                       config_row_origin(config, setting), setting, input, target);
    }
    return true;
}

/* The topics that the pattern gives for all inputs: sorted, each once. */
static bool list_targets(const struct config *config, const char *setting, const char *pattern,
                         struct strlist *list, struct err *err)
{
    size_t kept = 0;

    list->items = mem_array(config->input_topics.count, sizeof(*list->items));
    for (size_t i = 0; i < config->input_topics.count; i++) {
        list->items[list->count] = config_topic_name(pattern, config->input_topics.items[i]);
        if (!check_target(config, setting, config->input_topics.items[i],
                          list->items[list->count++], err)) {
            return false;
        }
    }
    qsort(list->items, list->count, sizeof(*list->items), text_compare);
    for (size_t i = 0; i < list->count; i++) {
        if (kept > 0 && strcmp(list->items[kept - 1], list->items[i]) == 0) {
            free(list->items[i]);
        } else {
            list->items[kept++] = list->items[i];
        }
    }
    list->count = kept;
    return true;
}

/* What output.provenance = positions needs and the job lacks (R7, records without our header);
 * NULL = nothing. */
static const char *positions_lack(const struct config *config)
{
    if (config->delivery != DELIVERY_IDEMPOTENT) {
        return "delivery.mode = idempotent";
    }
    if (config->partitioner != PARTITIONER_SAME) {
        return "output.partitioner = same";
    }
    if (config_stages_batches(config)) {
        return "a job without SQL";
    }
    /* Without headers, two jobs that copy in a circle would never notice it. */
    if (config->two_clusters) {
        return "outputs on the inputs' cluster";
    }
    if (config->input_patterns.count > 0) {
        return "input.topics without regular expressions";
    }
    if (config->input_topics.count > 1 && strstr(config->output_topic, "{topic}") == NULL) {
        return "an output for each input: {topic} in output.topic";
    }
    return NULL;
}

static bool check_positions(const struct config *config, struct err *err)
{
    const char *needed = positions_lack(config);

    return config->provenance != PROVENANCE_POSITIONS || needed == NULL ||
           err_set(err, ERR_SETTINGS, 0, "%s: output.provenance=positions needs %s; or use headers",
                   config_row_origin(config, "output.provenance"), needed);
}

bool config_topics_check(const struct config *config, struct err *err)
{
    /* Nobody is refused for a default that isn't used. Where SQL uses one, its rows are judged. */
    bool uses_outputs = !config_stages_batches(config) || config_row_is_set(config, "output.topic");
    bool uses_errors = config->on_bad_record == ON_BAD_RECORD_SET_ASIDE ||
                       config_row_is_set(config, "error.topic");
    struct strlist outputs = {0};
    struct strlist errors = {0};
    bool sound =
        (!uses_outputs ||
         list_targets(config, "output.topic", config->output_topic, &outputs, err)) &&
        (!uses_errors || list_targets(config, "error.topic", config->error_topic, &errors, err));

    for (size_t i = 0; sound && outputs.count > 0 && i < errors.count; i++) {
        if (bsearch(&errors.items[i], outputs.items, outputs.count, sizeof(*outputs.items),
                    text_compare) != NULL) {
            sound = err_set(err, ERR_SETTINGS, 0,
                            "%s: error.topic and output.topic are both '%s': dead letters would "
                            "mix with the delivered records",
                            config_row_origin(config, "error.topic"), errors.items[i]);
        }
    }
    if (sound && config->provenance == PROVENANCE_NONE &&
        config->delivery != DELIVERY_TRANSACTIONAL) {
        sound = err_set(err, ERR_SETTINGS, 0,
                        "%s: output.provenance=none is for delivery.mode=transactional only. "
                        "Without transactions, the job must be able to recognise its own output "
                        "records after a crash. Set output.provenance=headers",
                        config_row_origin(config, "output.provenance"));
    }
    sound = sound && check_positions(config, err);
    if (sound && config->input_topics.count + outputs.count > TOPICS_MAX) {
        sound =
            err_set(err, ERR_SETTINGS, 0,
                    "%s: %zu inputs with %zu outputs are more than the %d topics a job may have",
                    config_row_origin(config, "input.topics"), config->input_topics.count,
                    outputs.count, TOPICS_MAX);
    }
    strlist_deinit(&outputs);
    strlist_deinit(&errors);
    return sound;
}

bool config_topics_check_patterns(const struct config *config, struct err *err)
{
    static const char *const TARGETS[] = {"output.topic", "error.topic"};
    const char *pattern = config->input_patterns.count > 0 ? config->input_patterns.items[0] : NULL;

    if (pattern == NULL) {
        return config->input_excluded.count == 0 ||
               err_set(err, ERR_SETTINGS, 0,
                       "%s: input.topics.exclude is for regular expressions, and input.topics has "
                       "none: remove input.topics.exclude, and list only the wanted topics in "
                       "input.topics",
                       config_row_origin(config, "input.topics.exclude"));
    }
    /* G12, topics by pattern. */
    if (config->group_share && config->start != CONFIG_START_EARLIEST) {
        return err_set(
            err, ERR_SETTINGS, 0,
            "%s: with group.share = true and the regular expression '%s', auto.offset.reset must "
            "be earliest: a process with a new ledger can't tell a new topic from an old one, and "
            "would skip its records. To skip old records at the job's first start, see "
            "oncesink-availability(7), Topic patterns",
            config_row_origin(config, "auto.offset.reset"), pattern);
    }
    for (size_t i = 0; !config->two_clusters && i < sizeof(TARGETS) / sizeof(TARGETS[0]); i++) {
        if (strcmp(i == 0 ? config->output_topic : config->error_topic, "{topic}") == 0) {
            return err_set(err, ERR_SETTINGS, 0,
                           "%s: %s = {topic} can't go with the regular expression '%s' on one "
                           "cluster: the job would read what it writes, without end",
                           config_row_origin(config, TARGETS[i]), TARGETS[i], pattern);
        }
    }
    return true;
}

/* ---- ledger.topic ---- */

bool config_topics_check_sending(const struct config *config, struct err *err)
{
    for (size_t i = 0; config->ledger_topic != NULL && i < config->input_topics.count; i++) {
        if (config_inputs_leads_to(config->output_topic, config->input_topics.items[i],
                                   config->ledger_topic)) {
            return err_set(
                err, ERR_SETTINGS, 0,
                "%s: ledger.topic is the job's output.topic too: give ledger.topic another name",
                config_row_origin(config, "ledger.topic"));
        }
    }
    return config->ledger_topic == NULL || config->delivery == DELIVERY_TRANSACTIONAL ||
           err_set(err, ERR_SETTINGS, EINVAL,
                   "%s: ledger.topic needs delivery.mode = transactional, since the job writes to "
                   "topics: only a transaction can fence the old process after a failover. The "
                   "consumers of these topics then need isolation.level=read_committed",
                   config_row_origin(config, "ledger.topic"));
}

/* NULL = nothing is wrong. */
static const char *ledger_topic_fault(const struct config *config)
{
    const char *topic = config->ledger_topic;

    if (!config_topic_is_valid(topic) || config_topic_is_kafkas(topic)) {
        return "must be a topic's name: letters, digits, '.', '_' and '-'";
    }
    if (config->group_share) {
        return "can't go with group.share = true: a shared job needs no copy of its ledger, since "
               "a lost ledger loses no progress";
    }
    if (config->two_clusters) {
        return "can't go with output.bootstrap.servers: no transaction reaches that cluster, so "
               "the old process could still write there after a failover";
    }
    if (strlist_has(&config->input_topics, topic)) {
        return "is in input.topics too: give it another name";
    }
    if (strcmp(topic, config->group_id) == 0 || strcmp(topic, config->transactional_id) == 0 ||
        (config->start_group != NULL && strcmp(topic, config->start_group) == 0)) {
        return "is also the name of a group and of a transactional id. So it must differ from "
               "group.id and transactional.id, which are job.name unless they are set";
    }
    return NULL;
}

/* pipeline_open checks what depends on the SQL. */
bool config_topics_check_ledger(const struct config *config, struct err *err)
{
    const char *fault = config->ledger_topic == NULL ? NULL : ledger_topic_fault(config);

    if (fault != NULL) {
        return err_set(err, ERR_SETTINGS, 0, "%s: ledger.topic %s",
                       config_row_origin(config, "ledger.topic"), fault);
    }
    return (config_stages_batches(config) && config->on_bad_record != ON_BAD_RECORD_SET_ASIDE) ||
           config_topics_check_sending(config, err);
}
