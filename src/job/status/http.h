/* http.listen: tells how the job is by HTTP.
 *
 *     http_open → (http_state, http_metrics)… → http_close
 *
 *     /          a page for people (page.html)
 *     /data.json, /minutes.json   what the page shows: the ledger's state, the last day's minutes
 *     /metrics   the text of metrics.file
 *     /livez     200 while the main loop turns
 *     /readyz    200 when the job is ready; the text says what it does, or waits for
 *
 * A thread of libmicrohttpd's answers. The main thread leaves finished texts for it, and never
 * waits: the lock is held only to exchange or to take one. The thread reads the ledger with a
 * connection of its own, for as long as an answer takes. There is no log-in, and no secret in any
 * answer. Call all of it from the main thread. */
#ifndef HTTP_H
#define HTTP_H

#include "base/err.h"

struct http;

/* `address`: as config_address_read takes it. With port 0 the system chooses one, which the log
 * names. ERR_SETTINGS: the address can't be had; the text names the setting.
 * ERR_TEMPORARY: no more threads are allowed. */
MUST_CHECK bool http_open(const char *address, struct http **http_out, struct err *err);

/* The page may read the ledger from now on. Before, the file may still be replaced. */
void http_show_ledger(struct http *http, const char *path);

/* Ends connections, too. Accepts NULL. */
void http_close(struct http *http);

/* What the job does, in one line. Each call is a sign of life. */
void http_state(struct http *http, bool ready, const char *text);

void http_metrics(struct http *http, const char *text);

#endif
