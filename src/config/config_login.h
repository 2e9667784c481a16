/* Settings of a log-in by token. librdkafka never gets them: it knows the names of most, but is
 * built without libcurl. login.c reads them. They can stand behind `output.` as all settings
 * with which a cluster is reached. Main thread. */
#ifndef CONFIG_LOGIN_H
#define CONFIG_LOGIN_H

#include "config/config.h"

struct config_login_name {
    const char *name;
    const char *main; /* the name that this one stands for; NULL = it is the main one */
};

/* The last one's name is NULL. */
extern const struct config_login_name CONFIG_LOGIN_NAMES[];

/* `name` may have no prefix. */
bool config_login_has(const char *name);

/* The setting holds or names a key or certificates for TLS with brokers, or is their password. */
bool config_login_is_tls(const char *name);

/* The value for librdkafka of a setting that it gets. */
const char *config_login_value(const struct config_kafka *setting);

/* What a log-in needs anyway needn't be set. */
MUST_CHECK bool config_login_derive(struct config *config, struct err *err);

/* Clients of that side's cluster log in with a token that we have to get. */
bool config_login_by_token(const struct config *config, enum side side);

/* Whether tokens can be had with these settings. */
MUST_CHECK bool config_login_check(const struct config *config, struct err *err);

#endif
