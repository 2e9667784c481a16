/* What is known of each side's cluster: the latest trouble with it, and whether a broker has
 * answered. With one cluster only SIDE_INPUTS counts. Any thread, if nothing else is said. */
#ifndef CLIENT_CLUSTER_H
#define CLIENT_CLUSTER_H

#include "kafka/client.h"
#include "protocol/batch.h"

enum { CLIENT_CLUSTER_TEXT_SIZE = 768 };

/* Keeps one line about an error event, and gives it. *news_out: log it. *login_out: no log-in can
 * work. */
void client_cluster_trouble(enum side side, rd_kafka_resp_err_t code, const char *reason,
                            char text_out[CLIENT_CLUSTER_TEXT_SIZE], bool *news_out,
                            bool *login_out);

/* The same when no token for the log-in can be had, and logs it. ERR_SETTINGS: trying again won't
 * help. NULL = there is a new token. */
void client_cluster_token(enum side side, const struct err *err);

/* A broker's certificate was refused (X509_V_ERR_…). */
void client_cluster_untrusted(const char *broker, int x509_error);

/* A client logs in with these settings. Main thread. */
void client_cluster_note_login(const struct config *config, enum side side);

void client_cluster_answered(enum side side);

/* "" = there is none since a broker answered. */
void client_cluster_last_trouble(enum side side, char *text, size_t size);

/* The id of the client's cluster; "" = no broker has told it yet. Doesn't wait. */
void client_cluster_ask(rd_kafka_t *client, char id_out[CLUSTER_ID_SIZE]);

#endif
