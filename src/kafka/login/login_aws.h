/* The log-in to Amazon MSK by IAM: sasl.mechanisms = AWS_MSK_IAM. Brokers know it as
 * OAUTHBEARER. */
#ifndef LOGIN_AWS_H
#define LOGIN_AWS_H

#include "kafka/login/login.h"

/* A login_source. The token ends after 15 minutes, or with the credentials if they end before. */
bool login_aws(const struct login_settings *settings, struct login_token *token_out,
               struct err *err);

#endif
