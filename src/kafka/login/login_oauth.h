/* Tokens of an OAuth 2 provider, or of a program. */
#ifndef LOGIN_OAUTH_H
#define LOGIN_OAUTH_H

#include "kafka/login/login.h"

/* sasl.mechanisms = OAUTHBEARER: asks sasl.oauthbearer.token.endpoint.url, or runs
 * sasl.oauthbearer.token.command. */
bool login_oauth(const struct login_settings *settings, struct login_token *token_out,
                 struct err *err);

/* Reads what a provider answers, or a program prints: a JWT, or an object with access_token and
 * expires_in. `now_ms` is wall time. ERR_SETTINGS: there is no token in it, or it has expired. Any
 * thread. */
MUST_CHECK bool login_oauth_read(const char *text, int64_t now_ms, struct login_token *token_out,
                                 struct err *err);

#endif
