/* Settings that were read again while the job runs. Main thread. */
#ifndef CONFIG_RENEW_H
#define CONFIG_RENEW_H

#include "config/config.h"

/* Takes from `fresh` what can change in a running job: limits, the log, and the log-ins.
 * Logs each change, and names the others, which take effect at the next start. *login_out: the
 * log-in to Kafka has changed. `fresh` stays the caller's, to be freed. */
void config_renew(struct config *config, struct config *fresh, bool *login_out);

/* Would config_renew take other keys or certificates for brokers from `fresh`? They fit together,
 * so it takes none if one of their settings was added or left out. */
bool config_renew_has_tls(const struct config *config, const struct config *fresh);

enum config_login_to { CONFIG_TO_KAFKA, CONFIG_TO_DATABASE, CONFIG_TO_SOURCE, CONFIG_TO_REGISTRY };

/* After a refused log-in: reads the files again that its settings name with ${file:PATH}. Returns
 * whether a value has changed, and logs each change. A file that can't be read, or is empty, leaves
 * the value as it is, and the log says so once. Cheap enough for each attempt.
 *
 * Like SIGHUP, it replaces texts in the settings, which their readers hold as const. So take a
 * secret from the settings for each attempt, and keep no pointer to it over a wait. */
bool config_renew_secrets(const struct config *config, enum config_login_to to);

#endif
