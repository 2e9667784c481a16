/* What clients tell: log lines, errors, refused certificates, lost answers. For client.c. */
#ifndef CLIENT_EVENTS_H
#define CLIENT_EVENTS_H

#include "kafka/client.h"

/* Sets the callbacks of a client that is about to be created. Main thread. */
void client_events_listen(rd_kafka_conf_t *conf, const struct client_options *options);

/* How often the system has refused librdkafka a thread. Any thread. */
unsigned client_events_refused_threads(void);

/* In client.c: the cluster that a client talks to. SIDE_INPUTS while it is still being created,
 * which matters only for messages. Any thread. */
enum side client_side_of(const rd_kafka_t *client);

#endif
