/* Turns librdkafka's complaints about a broker into words for a person: where, why, and what to do.
 * Pure; any thread. */
#ifndef CLIENT_TROUBLE_H
#define CLIENT_TROUBLE_H

#include <librdkafka/rdkafka.h>

#include <stddef.h>

/* Writes one line for an error event, which has a code and a reason ("PLACE: librdkafka's words").
 * Returns true only when it is certain that no log-in can work with these settings. A connection
 * that was cut isn't certain, however likely its reason.
 *
 * `certificate`: why the broker's certificate was refused (client_trouble_certificate); NULL =
 * unknown. `served`: a broker has answered before, so the settings are right, and a connection that
 * was cut says nothing about them. */
bool client_trouble_describe(rd_kafka_resp_err_t code, const char *reason, const char *certificate,
                             bool served, char *text, size_t size);

/* Words for an error of OpenSSL's certificate check; NULL = we have none. */
const char *client_trouble_certificate(int x509_error);

/* What to check when librdkafka refuses the settings for this reason, in brackets; "" = its own
 * words are enough. */
const char *client_trouble_settings(const char *reason);

#endif
