/* config_finish's checks of the job's topics. Each fails with ERR_SETTINGS. Main thread. */
#ifndef CONFIG_TOPICS_H
#define CONFIG_TOPICS_H

#include "config/config.h"

/* The topics that the settings name, and output.provenance. */
MUST_CHECK bool config_topics_check(const struct config *config, struct err *err);

/* What a pattern can't do, since its topics aren't known before the job runs. */
MUST_CHECK bool config_topics_check_patterns(const struct config *config, struct err *err);

/* ledger.topic fits the other settings (K1, the topic; K12, the mode). */
MUST_CHECK bool config_topics_check_ledger(const struct config *config, struct err *err);

/* ERR_SETTINGS with the cause EINVAL: the job has ledger.topic, and may not write to other topics
 * in its mode. */
MUST_CHECK bool config_topics_check_sending(const struct config *config, struct err *err);

#endif
