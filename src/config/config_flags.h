/* -b, -t and --table are short for three settings. All three together are a job without a file,
 * which copies topics into a table of its ledger, and writes to no topic.
 *
 *     config_flags_read → config_set for each --set → config_flags_imply → config_finish
 *
 * Errors are as in config.h. Main thread. */
#ifndef CONFIG_FLAGS_H
#define CONFIG_FLAGS_H

#include "config/config.h"

/* Borrowed from argv; NULL = not given. */
struct config_flags {
    const char *brokers, *topics, *table;
    bool append; /* short for output.table.rules = append */
};

/* For a command line without a file: what it lacks, as a question. NULL = nothing. */
const char *config_flags_lack(const struct config_flags *flags);

/* Reads the file, and then the flags. `path` may be NULL if the flags lack nothing. */
MUST_CHECK bool config_flags_read(struct config *config, const char *path,
                                  const struct config_flags *flags, struct err *err);

/* Gives a job without a file its name and its other defaults. Does nothing for other jobs. */
MUST_CHECK bool config_flags_imply(struct config *config, struct err *err);

#endif
