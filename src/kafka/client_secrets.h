/* Reads the files of the log-in to Kafka again: passwords, secrets, keys and certificates. Clients
 * use them for their next connections. A bad file changes nothing, and the log says so. Main
 * thread. */
#ifndef CLIENT_SECRETS_H
#define CLIENT_SECRETS_H

#include "config/config.h"

/* Call it often, and first before a client is made. While a log-in is refused, it looks at the
 * files once a second. */
void client_secrets_watch(const struct config *config);

/* Reads keys and certificates now, whether or not they have changed. */
void client_secrets_read_tls(const struct config *config);

#endif
