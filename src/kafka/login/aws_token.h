/* What AWS takes as a proof of who asks: an address that is signed with credentials (Signature
 * Version 4 in the query). An Amazon MSK cluster takes such an address as a token. No I/O: the time
 * comes in. Any thread. */
#ifndef AWS_TOKEN_H
#define AWS_TOKEN_H

#include <stdint.h>

/* Texts on the heap. */
struct aws_credentials {
    char *key_id;
    char *secret;
    char *session;      /* the token of temporary credentials; NULL = they aren't temporary */
    int64_t expires_ms; /* wall time; INT64_MAX = never, or it isn't known */
};

void aws_credentials_deinit(struct aws_credentials *credentials);

struct aws_question {
    const char *endpoint; /* https://HOST[:PORT][/PATH] or http://…, without '/' at its end */
    const char *service;  /* as its signatures name it */
    const char *region;
    /* NAME=VALUE, with '&' between two, in the order of their names, of which none is above
     * "X-Amz". config_address_encode has made the values. */
    const char *query;
};

/* A GET of this address asks the question, and is good for 15 minutes. The caller frees it. */
char *aws_sign(const struct aws_question *question, const struct aws_credentials *credentials,
               int64_t now_ms);

/* The token with which clients of an MSK cluster in that region log in (OAUTHBEARER). The caller
 * frees it. *expires_ms_out: after 15 minutes, or with the credentials if they end before. */
char *aws_token_new(const char *region, const struct aws_credentials *credentials, int64_t now_ms,
                    int64_t *expires_ms_out);

/* The region in the names of an MSK cluster's brokers, as in
 * b-1.orders.abc123.c2.kafka.eu-central-1.amazonaws.com:9098; NULL = there is none in them. The
 * caller frees it. */
char *aws_token_region(const char *brokers);

/* It has the form of a region's name, so that it can be a part of a host's name. */
bool aws_token_is_region(const char *text);

#endif
