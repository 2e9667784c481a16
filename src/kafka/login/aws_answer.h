/* Credentials as services and programs write them down. Pure; any thread.
 *
 * The credentials are filled on success, and are the caller's. An error is ERR_SETTINGS, and its
 * text has none of the secrets. */
#ifndef AWS_ANSWER_H
#define AWS_ANSWER_H

#include "base/err.h"
#include "kafka/login/aws_token.h"

/* JSON: what container and instance services answer, and what a credential_process prints. */
MUST_CHECK bool aws_answer_json(const char *text, struct aws_credentials *credentials_out,
                                struct err *err);

/* XML: what the service for roles answers (AWS STS). */
MUST_CHECK bool aws_answer_xml(const char *text, struct aws_credentials *credentials_out,
                               struct err *err);

enum { AWS_REASON_SIZE = 512 };

/* Why a service refuses, in its own words, fit for a log. Takes both, and any other text. */
void aws_answer_reason(const char *text, char reason[AWS_REASON_SIZE]);

/* Nobody else can read what this address answers: it has TLS, or is on this machine, or is one on
 * which ECS and EKS answer their containers. */
bool aws_answer_is_private(const char *uri);

#endif
