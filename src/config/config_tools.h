/* What the settings add to the commands that messages print: to ours, and to those of Kafka's
 * tools. */
#ifndef CONFIG_TOOLS_H
#define CONFIG_TOOLS_H

#include "config/config.h"

/* Adds a --set to config->options, if a command that reads the job's file in another shell wouldn't
 * find this setting. `written` has its references, and `value` has them filled in, unless one names
 * a file. A secret becomes ${env:ONCESINK_NAME}: the command then fails until the user gives it. */
void config_tools_note(struct config *config, const char *name, const char *written,
                       const char *value, bool from_file);

/* As struct advice: config_tools_grant(…).text lives until the end of its statement. */
struct tool_advice {
    char text[ERR_TEXT_MAX];
};

/* What each tool needs to reach that side's brokers: "--bootstrap-server kafka-1:9092". With a
 * log-in also "--command-config FILE": that file is the user's. */
struct tool_advice config_tools_reach(const struct config *config, enum side side);

/* Gives the job's user a right. `kind`: "topic", "transactional-id". Processes that share a job
 * have ids that begin with the name. */
struct tool_advice config_tools_grant(const struct config *config, enum side side,
                                      const char *operation, const char *kind, const char *name);

/* Gives a topic that is gone, or too small, this number of partitions; 0: the brokers' default. */
struct tool_advice config_tools_partitions(const struct config *config, enum side side,
                                           const char *topic, int32_t there, int32_t needed);

/* Aborts the transaction that is open at the offset, in this partition only. */
struct tool_advice config_tools_abort(const struct config *config, enum side side,
                                      const char *topic, int32_t partition, int64_t offset);

/* How to find that transaction's producer, and then the same. */
struct tool_advice config_tools_transaction(const struct config *config, enum side side,
                                            const char *topic, int32_t partition, int64_t offset);

#endif
