/* Log-in by token: sasl.mechanisms = OAUTHBEARER, and what is built on it.
 *
 *     login_begin → making a client → login_join → … → login_leave → destroying it
 *
 * One thread gets the token of each side's cluster and gives it to all clients there. It gets the
 * next one before the old one ends, whatever the main thread does meanwhile: a long SQL batch lets
 * no token expire. What fails is told like trouble with a broker (client_cluster.h).
 *
 * A new way to get tokens is a function of type login_source, and a row in SOURCES of login.c.
 * config/config_login.c has its settings' names. */
#ifndef LOGIN_H
#define LOGIN_H

#include "base/err.h"
#include "config/config.h"

#include <librdkafka/rdkafka.h>

/* The settings with which that side's cluster is reached, as they were when the token was asked
 * for. */
struct login_settings;

/* By the main name, without `output.`; NULL = not set. */
const char *login_setting(const struct login_settings *settings, const char *name);

struct login_token {
    char *text;      /* on the heap; login.c frees it */
    int64_t life_ms; /* from now on */
};

/* Gets a token; may wait for 30 s. ERR_TEMPORARY: try again. ERR_SETTINGS: that wouldn't help; at
 * the start it ends the process. On the log-in's thread. */
typedef bool login_source(const struct login_settings *settings, struct login_token *token_out,
                          struct err *err);

/* Hears of each try to get a token: why it failed, or NULL. On the log-in's thread. */
typedef void login_listener(enum side side, const struct err *err);

/* Clients of that side will log in with these settings. Does nothing if they need no token.
 * ERR_TEMPORARY: a limit allows no more threads. Main thread. */
MUST_CHECK bool login_begin(const struct config *config, enum side side, login_listener *listener,
                            struct err *err);

/* The client gets the token that there is, and those to come. Does nothing if it needs none. */
void login_join(rd_kafka_t *client, enum side side);
void login_leave(const rd_kafka_t *client);

/* The settings have changed: the next token is got with them, and at once. Main thread. */
void login_renew(const struct config *config);

/* A broker has refused the log-in. A token may have been revoked, so a new one is got. */
void login_refused(enum side side);

/* A log-in was refused, or no token could be had, and that may still be so. Any thread. */
bool login_is_refused(void);

#endif
