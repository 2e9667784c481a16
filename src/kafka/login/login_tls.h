/* Gives a running client other keys and certificates. librdkafka reads them once, into the client's
 * context of OpenSSL, and has no call to change them.
 *
 *     login_tls_expect → rd_kafka_new → login_tls_take → … → login_tls_replace
 *
 * Connections that are open stay as they are. Main thread. */
#ifndef LOGIN_TLS_H
#define LOGIN_TLS_H

#include "config/config.h"

#include <librdkafka/rdkafka.h>
#include <openssl/types.h>

/* Before a client is made with `conf`. */
void login_tls_expect(const rd_kafka_conf_t *conf);

/* The context of the client that was made since, for as long as that client lasts. NULL = it has no
 * TLS. */
SSL_CTX *login_tls_take(void);

/* From now on the handshakes of `context` use the key, the certificate and the CAs of `fresh`,
 * whose client may end. */
void login_tls_replace(SSL_CTX *context, SSL_CTX *fresh);

/* A number that changes with the settings of keys and certificates, and with their files. */
uint32_t login_tls_fingerprint(const struct config *config);

#endif
