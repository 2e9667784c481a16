/* Which topics are inputs: those that input.topics names, and those that a pattern in it chooses.
 * A pattern begins with ^ and is a regular expression, as in librdkafka. Pure; any thread. */
#ifndef CONFIG_INPUTS_H
#define CONFIG_INPUTS_H

#include "config/config.h"

/* ERR_SETTINGS: `pattern` isn't a regular expression. */
MUST_CHECK bool config_inputs_check_pattern(const char *pattern, struct err *err);

/* After the settings were read: patterns get a list of their own. */
void config_inputs_split(struct config *config);

/* Those of the topics in `there` that a pattern chooses, in their order. It never chooses topics
 * that begin with __, those of input.topics.exclude, ledger.topic, nor, with one cluster, the one
 * that output.topic or error.topic names without {topic}. `too_long_out`: those that it would
 * choose if their outputs' names weren't longer than Kafka allows. strlist_deinit frees both. */
void config_inputs_choose(const struct config *config, const struct strlist *there,
                          struct strlist *chosen_out, struct strlist *too_long_out);

/* output.topic or error.topic could give this name, on the inputs' cluster. Whether the job does
 * write there, job/guards/patterns.h finds out. */
bool config_inputs_is_like_output(const struct config *config, const char *topic);

/* input.topics has the topic's name; a pattern isn't enough. */
bool config_inputs_names(const struct config *config, const char *topic);

/* It is named, or a pattern has found it. */
bool config_inputs_lists(const struct config *config, const char *topic);

/* The job reads the topic if it is there and no output: it is named, or a pattern chooses it. */
bool config_inputs_has(const struct config *config, const char *topic);

/* The job writes to this topic. ERR_DECISION: it is ledger.topic. Or the job is shared, and a
 * pattern chooses it: only one member's ledger would know the output (G12, topics by pattern). */
MUST_CHECK bool config_inputs_check_output(const struct config *config, const char *topic,
                                           struct err *err);

/* The only topic that there can be; NULL = there may be more. */
const char *config_inputs_only(const struct config *config);

/* True: `form`, such as {topic}_out, gives `input` the name `topic`. */
bool config_inputs_leads_to(const char *form, const char *input, const char *topic);

#endif
