/* Finds the credentials of the process where Amazon's own tools find them, in this order:
 *
 *     variables             AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN
 *     a web identity        AWS_WEB_IDENTITY_TOKEN_FILE, AWS_ROLE_ARN
 *     a profile             AWS_PROFILE, or `default`: keys, a role, or a program that prints them
 *     the container's role  AWS_CONTAINER_CREDENTIALS_…
 *     the instance's role   EC2's metadata service
 *
 * Any thread; waits for programs and services. */
#ifndef AWS_CREDENTIALS_H
#define AWS_CREDENTIALS_H

#include "base/err.h"
#include "kafka/login/aws_token.h"

/* `profile`: only this one counts; NULL = the order above. `region`: whose STS is asked for roles,
 * if AWS_REGION isn't set. The credentials are the caller's.
 *
 * ERR_SETTINGS: there are none, and the text says where they were looked for; or a service refuses.
 * ERR_TEMPORARY: a service can't be reached, or a program has failed. */
MUST_CHECK bool aws_credentials_find(const char *profile, const char *region,
                                     struct aws_credentials *credentials_out, struct err *err);

#endif
