/* The services of AWS that give credentials, asked through base/fetch.h. Each address can be set by
 * the variable that Amazon's own tools know. Any thread; each call waits for its answers.
 *
 * The credentials are filled on success, and are the caller's. ERR_TEMPORARY: the service can't be
 * reached, or asks to come again. ERR_SETTINGS: it refuses; the text has its reason. */
#ifndef AWS_SERVICES_H
#define AWS_SERVICES_H

#include "base/err.h"
#include "kafka/login/aws_token.h"

struct aws_role {
    const char *arn;
    const char *session_name; /* NULL = "oncesink" */
    const char *external_id;  /* NULL = none */
    const char *region;       /* whose STS is asked */
};

/* A role for whoever has the token in that file (AssumeRoleWithWebIdentity): so a pod of EKS logs
 * in. */
MUST_CHECK bool aws_services_web_identity(const struct aws_role *role, const char *token_file,
                                          struct aws_credentials *credentials_out, struct err *err);

/* A role for whoever has other credentials (AssumeRole). */
MUST_CHECK bool aws_services_role(const struct aws_role *role, const struct aws_credentials *source,
                                  struct aws_credentials *credentials_out, struct err *err);

/* What a container of ECS, or a pod of EKS with "pod identity", is given. */
bool aws_services_has_container(void);
MUST_CHECK bool aws_services_container(struct aws_credentials *credentials_out, struct err *err);

/* The role of an EC2 instance. ERR_SETTINGS also if this is none. */
MUST_CHECK bool aws_services_instance(struct aws_credentials *credentials_out, struct err *err);

#endif
