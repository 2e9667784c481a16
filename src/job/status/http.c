/* The server. The socket is made here and not by the library, as that doesn't tell why a port can't
 * be had. */
#include "job/status/http.h"

#include "base/clock.h"
#include "base/library.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/threads.h"
#include "config/config_address.h"
#include "http_page.h"
#include "ledger/ledger_status.h"

#include <errno.h>
#include <microhttpd.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    CONNECTIONS_MAX = 16,
    BACKLOG = 16,
    TIMEOUT_S = 10, /* a connection without traffic */
    CONNECTION_BYTES = 16 * 1024,
    STACK_BYTES = 256 * 1024,
    ALIVE_MS_MAX = 60000, /* as WatchdogSec of the systemd unit */
    STATE_SIZE = 1024,
};

/* ---- the library ---- */

/* What we call of libmicrohttpd. */
struct http_library {
    typeof(&MHD_start_daemon) start_daemon;
    typeof(&MHD_stop_daemon) stop_daemon;
    typeof(&MHD_create_response_from_buffer) create_response_from_buffer;
    typeof(&MHD_add_response_header) add_response_header;
    typeof(&MHD_queue_response) queue_response;
    typeof(&MHD_destroy_response) destroy_response;
};

/* Loaded only when http.listen is set: it brings GnuTLS and seven other libraries into the process,
 * 2.8 MiB that nobody else shall pay. It stays until the process ends. */
static bool http_library_load(struct http_library *library, struct err *err)
{
    void *file = dlopen("libmicrohttpd.so.12", RTLD_NOW | RTLD_LOCAL);

    return (file != NULL && library_find(file, "MHD_start_daemon", &library->start_daemon) &&
            library_find(file, "MHD_stop_daemon", &library->stop_daemon) &&
            library_find(file, "MHD_create_response_from_buffer",
                         &library->create_response_from_buffer) &&
            library_find(file, "MHD_add_response_header", &library->add_response_header) &&
            library_find(file, "MHD_queue_response", &library->queue_response) &&
            library_find(file, "MHD_destroy_response", &library->destroy_response)) ||
           err_set(err, ERR_SETTINGS, 0,
                   "http.listen needs libmicrohttpd: install the Debian package "
                   "libmicrohttpd12, or remove the setting (%s)",
                   dlerror());
}

struct http {
    pthread_mutex_t lock;
    struct MHD_Response *metrics; /* NULL = none yet */
    char state[STATE_SIZE];
    bool ready;
    int64_t alive_ms; /* CLOCK_MONOTONIC: the main thread's last sign of life */
    char *ledger;     /* its path, which is set once; NULL = it isn't open yet */

    struct http_library library;
    struct MHD_Daemon *server;
};

/* ---- answers, on the server's thread ---- */

static struct MHD_Response *make_response(const struct http *http, const char *type,
                                          const char *text)
{
    /* The library doesn't change it: it copies. */
    struct MHD_Response *response = http->library.create_response_from_buffer(
        strlen(text), (void *)(uintptr_t)text, MHD_RESPMEM_MUST_COPY);

    if (response != NULL) {
        http->library.add_response_header(response, "Content-Type", type);
        http->library.add_response_header(response, "Cache-Control", "no-store");
        http->library.add_response_header(response, "X-Content-Type-Options", "nosniff");
    }
    return response;
}

static enum MHD_Result answer(const struct http *http, struct MHD_Connection *connection,
                              unsigned code, struct MHD_Response *response)
{
    enum MHD_Result result;

    if (response == NULL) {
        return MHD_NO; /* no memory: the connection is closed */
    }
    result = http->library.queue_response(connection, code, response);
    http->library.destroy_response(response); /* the connection has its own reference */
    return result;
}

static enum MHD_Result answer_text(const struct http *http, struct MHD_Connection *connection,
                                   unsigned code, const char *text)
{
    return answer(http, connection, code, make_response(http, "text/plain; charset=utf-8", text));
}

static enum MHD_Result answer_metrics(struct http *http, struct MHD_Connection *connection)
{
    enum MHD_Result result = MHD_NO;
    bool there;

    pthread_mutex_lock(&http->lock);
    there = http->metrics != NULL;
    if (there) {
        result = http->library.queue_response(connection, MHD_HTTP_OK, http->metrics);
    }
    pthread_mutex_unlock(&http->lock);
    return there ? result
                 : answer_text(http, connection, MHD_HTTP_SERVICE_UNAVAILABLE, "starting\n");
}

static enum MHD_Result answer_live(struct http *http, struct MHD_Connection *connection)
{
    int64_t silent_ms;

    pthread_mutex_lock(&http->lock);
    silent_ms = clock_monotonic_ms() - http->alive_ms;
    pthread_mutex_unlock(&http->lock);
    return silent_ms <= ALIVE_MS_MAX ? answer_text(http, connection, MHD_HTTP_OK, "alive\n")
                                     : answer_text(http, connection, MHD_HTTP_SERVICE_UNAVAILABLE,
                                                   "the main loop hangs\n");
}

static enum MHD_Result answer_ready(struct http *http, struct MHD_Connection *connection)
{
    char text[STATE_SIZE + 1];
    bool ready;

    pthread_mutex_lock(&http->lock);
    snprintf(text, sizeof(text), "%s\n", http->state);
    ready = http->ready;
    pthread_mutex_unlock(&http->lock);
    return answer_text(http, connection, ready ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE, text);
}

static enum MHD_Result answer_page(struct http *http, struct MHD_Connection *connection)
{
    /* Whatever a topic's name or an event's text holds: the browser runs and fetches only ours. */
    static const char POLICY[] = "default-src 'none'; script-src 'unsafe-inline'; "
                                 "style-src 'unsafe-inline'; img-src data:; connect-src 'self'; "
                                 "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
    struct MHD_Response *response = make_response(http, "text/html; charset=utf-8", HTTP_PAGE);

    if (response != NULL) {
        http->library.add_response_header(response, "Content-Security-Policy", POLICY);
    }
    return answer(http, connection, MHD_HTTP_OK, response);
}

typedef bool (*json_reader)(const char *ledger, char **json_out, struct err *err);

static enum MHD_Result answer_json(struct http *http, struct MHD_Connection *connection,
                                   json_reader read_json)
{
    enum MHD_Result result;
    struct err err;
    const char *ledger;
    char *json;

    pthread_mutex_lock(&http->lock);
    ledger = http->ledger;
    snprintf(err.text, sizeof(err.text), "%s", http->state);
    pthread_mutex_unlock(&http->lock);
    if (ledger == NULL || !read_json(ledger, &json, &err)) {
        return answer_text(http, connection, MHD_HTTP_SERVICE_UNAVAILABLE, err.text);
    }
    result = answer(http, connection, MHD_HTTP_OK, make_response(http, "application/json", json));
    free(json);
    return result;
}

static enum MHD_Result answer_data(struct http *http, struct MHD_Connection *connection)
{
    return answer_json(http, connection, ledger_status_read);
}

static enum MHD_Result answer_minutes(struct http *http, struct MHD_Connection *connection)
{
    return answer_json(http, connection, ledger_status_minutes);
}

static const struct {
    const char *path;
    enum MHD_Result (*answer)(struct http *http, struct MHD_Connection *connection);
} PAGES[] = {
    {"/", answer_page},           {"/data.json", answer_data}, {"/minutes.json", answer_minutes},
    {"/metrics", answer_metrics}, {"/livez", answer_live},     {"/readyz", answer_ready},
};

static enum MHD_Result refuse_method(const struct http *http, struct MHD_Connection *connection)
{
    struct MHD_Response *response =
        make_response(http, "text/plain; charset=utf-8", "only GET and HEAD\n");

    if (response != NULL) {
        http->library.add_response_header(response, "Allow", "GET, HEAD");
    }
    return answer(http, connection, MHD_HTTP_METHOD_NOT_ALLOWED, response);
}

/* The library calls it when it has a request's headers. An answer at that moment ends the
 * connection, and a body isn't read. */
static enum MHD_Result http_serve(void *arg, struct MHD_Connection *connection, const char *path,
                                  const char *method, const char *version, const char *body,
                                  size_t *body_size, void **request)
{
    struct http *http = arg;

    (void)version;
    (void)body;
    (void)body_size;
    (void)request;
    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0) {
        return refuse_method(http, connection);
    }
    for (size_t i = 0; i < sizeof(PAGES) / sizeof(PAGES[0]); i++) {
        if (strcmp(path, PAGES[i].path) == 0) {
            return PAGES[i].answer(http, connection);
        }
    }
    return answer_text(http, connection, MHD_HTTP_NOT_FOUND,
                       "there are /, /metrics, /livez and /readyz\n");
}

/* ---- start and end ---- */

static bool listen_at(const char *text, int *fd_out, struct err *err)
{
    static const int ON = 1;
    struct sockaddr_storage address;
    socklen_t size;
    int fd = -1;

    if (config_address_read(text, &address, &size)) {
        fd = socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    }
    /* Connections of an earlier process don't keep the port. */
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &ON, sizeof(ON)) != 0 ||
        bind(fd, (const struct sockaddr *)&address, size) != 0 || listen(fd, BACKLOG) != 0) {
        err_set(err, ERR_SETTINGS, errno, "http.listen = %s: can't listen there: %s%s", text,
                strerror(errno), errno == EADDRINUSE ? "; each job needs a port of its own" : "");
        if (fd >= 0) {
            close(fd);
        }
        return false;
    }
    *fd_out = fd;
    return true;
}

/* The thread blocks all signals: they are for the main thread. */
static struct MHD_Daemon *http_start(struct http *http, int fd)
{
    struct MHD_Daemon *server;
    sigset_t all;
    sigset_t before;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    server = http->library.start_daemon(
        MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_AUTO | MHD_USE_ITC, 0, NULL, NULL, http_serve,
        http, MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT, (unsigned)CONNECTIONS_MAX,
        MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)TIMEOUT_S, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
        (size_t)CONNECTION_BYTES, MHD_OPTION_THREAD_STACK_SIZE, (size_t)STACK_BYTES,
        MHD_OPTION_END);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return server;
}

static void say_where(int fd)
{
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof(address);
    char host[NI_MAXHOST] = "";
    char port[NI_MAXSERV] = "";

    if (getsockname(fd, (struct sockaddr *)&address, &size) == 0 &&
        getnameinfo((struct sockaddr *)&address, size, host, sizeof(host), port, sizeof(port),
                    NI_NUMERICHOST | NI_NUMERICSERV) == 0) {
        log_notice(address.ss_family == AF_INET6 ? "HTTP at http://[%s]:%s/"
                                                 : "HTTP at http://%s:%s/",
                   host, port);
    }
}

bool http_open(const char *address, struct http **http_out, struct err *err)
{
    struct http *http = mem_zero(sizeof(*http));
    int fd = -1;

    pthread_mutex_init(&http->lock, NULL);
    http->alive_ms = clock_monotonic_ms();
    snprintf(http->state, sizeof(http->state), "starting");
    if (!listen_at(address, &fd, err) || !http_library_load(&http->library, err)) {
        goto failed;
    }
    if (!threads_try(1)) {
        err_set(err, ERR_TEMPORARY, 0,
                "http.listen = %s: no thread for the server: " THREADS_ADVICE, address);
        goto failed;
    }
    http->server = http_start(http, fd);
    if (http->server == NULL) {
        err_set(err, ERR_FAILED, errno, "http.listen = %s: no server could be started", address);
        goto failed;
    }
    say_where(fd);
    *http_out = http;
    return true;

failed:
    if (fd >= 0) {
        close(fd);
    }
    http_close(http);
    return false;
}

void http_show_ledger(struct http *http, const char *path)
{
    pthread_mutex_lock(&http->lock);
    http->ledger = mem_text(path);
    pthread_mutex_unlock(&http->lock);
}

void http_close(struct http *http)
{
    if (http == NULL) {
        return;
    }
    if (http->server != NULL) {
        http->library.stop_daemon(http->server); /* closes the socket, too */
    }
    if (http->metrics != NULL) {
        http->library.destroy_response(http->metrics);
    }
    pthread_mutex_destroy(&http->lock);
    free(http->ledger);
    free(http);
}

/* ---- what the main thread leaves for it ---- */

void http_state(struct http *http, bool ready, const char *text)
{
    pthread_mutex_lock(&http->lock);
    snprintf(http->state, sizeof(http->state), "%s", text);
    http->ready = ready;
    http->alive_ms = clock_monotonic_ms();
    pthread_mutex_unlock(&http->lock);
}

void http_metrics(struct http *http, const char *text)
{
    struct MHD_Response *response =
        make_response(http, "text/plain; version=0.0.4; charset=utf-8", text);
    struct MHD_Response *before;

    pthread_mutex_lock(&http->lock);
    before = http->metrics;
    http->metrics = response;
    pthread_mutex_unlock(&http->lock);
    if (before != NULL) {
        http->library.destroy_response(before);
    }
}
