/* Texts are taken as they are, with the quotation marks around them and the comment behind them.
 * Hardly anybody means them so, and nobody can see them in a password. Main thread. */
#ifndef CONFIG_QUOTES_H
#define CONFIG_QUOTES_H

#include "config/config.h"

/* Warns of each such text, but doesn't show it. */
void config_quotes_warn(const struct config *config);

/* The user's name or password on that side that has such characters: its setting and what it has,
 * as the end of a sentence; the caller frees it. NULL = neither has. */
char *config_quotes_login(const struct config *config, enum side side);

#endif
