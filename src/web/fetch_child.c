/* The child's part: reads the question, asks the server, writes the reply, and ends.
 *
 * A second thread ends it when the parent is gone, or the time over, whatever libcurl waits for. */
#include "web/fetch_child.h"

#include "base/archive.h"
#include "base/mem.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    LATE_MS = 1000, /* libcurl ends in time, and has better words for it */
    REDIRECTS_MAX = 5,
};

/* What we call of libcurl: CALL(name) for each curl_name. */
#define CURL_CALLS(CALL)                                                                           \
    CALL(easy_getinfo)                                                                             \
    CALL(easy_init)                                                                                \
    CALL(easy_perform)                                                                             \
    CALL(easy_setopt)                                                                              \
    CALL(easy_strerror)                                                                            \
    CALL(slist_append)

struct curl {
#define CURL_FIELD(name) __typeof__(curl_##name)(*(name));
    CURL_CALLS(CURL_FIELD)
};

struct body {
    char *at;
    size_t size;
    size_t room;
    bool too_large;
};

struct asking {
    struct curl curl;
    CURL *handle;
    struct curl_slist *headers;
    struct body body;
};

/* ── the parent ──────────────────────────────────────────────────────────────────────────────── */

static void *end_in_time(void *arg)
{
    const uint32_t *timeout_ms = arg;
    struct pollfd parent = {.fd = STDIN_FILENO}; /* no events: only that it has closed its side */

    (void)poll(&parent, 1, (int)(*timeout_ms + LATE_MS));
    kill(0, SIGKILL); /* the process group is ours */
    return NULL;
}

static _Noreturn void reply_to_parent(const struct fetch_reply *reply, const char *bytes)
{
    const char *const parts[] = {(const char *)reply, bytes};
    const size_t sizes[] = {sizeof(*reply), reply->size};

    for (size_t i = 0; i < 2; i++) {
        for (size_t sent = 0; sent < sizes[i];) {
            ssize_t now = send(STDOUT_FILENO, parts[i] + sent, sizes[i] - sent, MSG_NOSIGNAL);

            if (now < 0 && errno != EINTR) {
                _exit(1);
            }
            sent += now > 0 ? (size_t)now : 0;
        }
    }
    _exit(0);
}

static _Noreturn void reply_error(const struct err *err)
{
    const struct fetch_reply reply = {.kind = err->kind, .size = strlen(err->text)};

    reply_to_parent(&reply, err->text);
}

/* Reads until the parent has closed its side. */
static char *read_question(size_t *size_out)
{
    char *bytes = NULL;
    size_t room = 0;
    size_t size = 0;

    for (;;) {
        ssize_t got;

        if (size == room) {
            room = 2 * room + 4096;
            bytes = mem_grow(bytes, room, 1);
        }
        got = read(STDIN_FILENO, bytes + size, room - size);
        if (got == 0 || (got < 0 && errno != EINTR)) {
            break;
        }
        size += got > 0 ? (size_t)got : 0;
    }
    *size_out = size;
    return bytes;
}

/* False: the parent has ended in the middle of it, or a person has started this by hand. */
static bool parse_question(char *bytes, size_t size, struct fetch_request *request_out)
{
    struct fetch_question question;
    const char **texts[FETCH_TEXTS];
    size_t at = sizeof(question);

    if (size < sizeof(question)) {
        return false;
    }
    memcpy(&question, bytes, sizeof(question));
    *request_out = (struct fetch_request){.timeout_ms = question.timeout_ms,
                                          .tls.unverified = question.unverified};
    fetch_texts(request_out, texts);
    for (size_t i = 0; i < FETCH_TEXTS; i++) {
        if (question.sizes[i] > size - at) {
            return false;
        }
        *texts[i] = question.sizes[i] > 0 ? bytes + at : NULL;
        at += question.sizes[i];
    }
    return at == size && request_out->url != NULL;
}

/* ── the server ──────────────────────────────────────────────────────────────────────────────── */

static bool load_curl(struct curl *curl_out, struct err *err)
{
    void *file = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    bool found = file != NULL;
    void *call;

#define CURL_FIND(name)                                                                            \
    call = found ? dlsym(file, "curl_" #name) : NULL;                                              \
    memcpy(&curl_out->name, &call, sizeof(call));                                                  \
    found = call != NULL;
    CURL_CALLS(CURL_FIND)
    return found ||
           err_set(err, ERR_SETTINGS, 0,
                   "this needs libcurl: install the Debian package libcurl4 (%s)", dlerror());
}

static size_t take_body(char *bytes, size_t one, size_t count, void *arg)
{
    struct body *body = arg;
    size_t size = one * count;

    if (size > FETCH_BODY_BYTES_MAX - body->size) {
        body->too_large = true;
        return 0;
    }
    if (size > body->room - body->size) {
        body->room = 2 * body->room + size;
        body->at = mem_grow(body->at, body->room, 1);
    }
    memcpy(body->at + body->size, bytes, size);
    body->size += size;
    return size;
}

/* A line end in a value would be a header more. */
static bool add_header(struct asking *asking, const char *name, const char *value, size_t size,
                       struct err *err)
{
    char *line;

    for (size_t i = 0; i < size; i++) {
        if ((unsigned char)value[i] < ' ') {
            return err_set(err, ERR_SETTINGS, 0, "a control character can't be sent in a header");
        }
    }
    line = mem_print("%s%.*s", name, (int)size, value);
    asking->headers = asking->curl.slist_append(asking->headers, line);
    free(line);
    return true;
}

static bool add_headers(struct asking *asking, const struct fetch_request *request, struct err *err)
{
    const struct {
        const char *name;
        const char *value;
    } usual[] = {
        {"Expect:", ""}, /* libcurl would ask first whether it may send a body */
        {"Content-Type: ", request->content_type},
        {"Accept: ", request->accept},
        {"Authorization: Bearer ", request->bearer},
    };
    const char *more = request->headers != NULL ? request->headers : "";

    for (size_t i = 0; i < sizeof(usual) / sizeof(usual[0]); i++) {
        if (usual[i].value != NULL &&
            !add_header(asking, usual[i].name, usual[i].value, strlen(usual[i].value), err)) {
            return false;
        }
    }
    while (*more != '\0') {
        size_t size = strcspn(more, "\n");

        if (!add_header(asking, "", more, size, err)) {
            return false;
        }
        more += size + (more[size] == '\n');
    }
    return true;
}

static void set_tls(const struct asking *asking, const struct fetch_tls *tls)
{
    __typeof__(curl_easy_setopt) *set = asking->curl.easy_setopt;
    CURL *handle = asking->handle;
    const char *host_file;
    struct stat file;

    if (archive_ca_file(&host_file)) {
        set(handle, CURLOPT_CAINFO, host_file);
        set(handle, CURLOPT_PROXY_CAINFO, host_file);
    }
    if (tls->ca_file != NULL) {
        bool is_folder = stat(tls->ca_file, &file) == 0 && S_ISDIR(file.st_mode);

        set(handle, is_folder ? CURLOPT_CAPATH : CURLOPT_CAINFO, tls->ca_file);
    }
    if (tls->certificate_file != NULL) {
        set(handle, CURLOPT_SSLCERT, tls->certificate_file);
        set(handle, CURLOPT_SSLKEY, tls->key_file != NULL ? tls->key_file : tls->certificate_file);
    }
    if (tls->key_password != NULL) {
        set(handle, CURLOPT_KEYPASSWD, tls->key_password);
    }
    if (tls->unverified) {
        set(handle, CURLOPT_SSL_VERIFYPEER, 0L);
        set(handle, CURLOPT_SSL_VERIFYHOST, 0L);
    }
}

static void set_request(struct asking *asking, const struct fetch_request *request)
{
    __typeof__(curl_easy_setopt) *set = asking->curl.easy_setopt;
    CURL *handle = asking->handle;

    set(handle, CURLOPT_URL, request->url);
    set(handle, CURLOPT_PROTOCOLS_STR, "http,https");
    set(handle, CURLOPT_REDIR_PROTOCOLS_STR,
        strncasecmp(request->url, "https:", 6) == 0 ? "https" : "http");
    /* What is sent may hold a secret, which is for this server alone. */
    set(handle, CURLOPT_FOLLOWLOCATION, request->body == NULL ? 1L : 0L);
    set(handle, CURLOPT_MAXREDIRS, (long)REDIRECTS_MAX);
    set(handle, CURLOPT_TIMEOUT_MS, (long)request->timeout_ms);
    set(handle, CURLOPT_NOSIGNAL, 1L);
    set(handle, CURLOPT_USERAGENT, "oncesink/" ONCESINK_VERSION);
    set(handle, CURLOPT_HTTPHEADER, asking->headers);
    set(handle, CURLOPT_WRITEFUNCTION, take_body);
    set(handle, CURLOPT_WRITEDATA, &asking->body);
    if (request->user_password != NULL) {
        set(handle, CURLOPT_USERPWD, request->user_password);
    }
    if (request->body != NULL) {
        set(handle, CURLOPT_POSTFIELDS, request->body);
    }
    if (request->method != NULL) {
        set(handle, CURLOPT_CUSTOMREQUEST, request->method);
    }
    set_tls(asking, &request->tls);
}

/* Errors that trying again doesn't mend. */
static enum err_kind judge(CURLcode code)
{
    static const CURLcode LASTING[] = {
        CURLE_UNSUPPORTED_PROTOCOL,     CURLE_URL_MALFORMAT,
        CURLE_TOO_MANY_REDIRECTS,       CURLE_SSL_CERTPROBLEM,
        CURLE_PEER_FAILED_VERIFICATION, CURLE_SSL_CACERT_BADFILE,
        CURLE_SSL_ISSUER_ERROR,         CURLE_WRITE_ERROR,
    };

    for (size_t i = 0; i < sizeof(LASTING) / sizeof(LASTING[0]); i++) {
        if (LASTING[i] == code) {
            return ERR_SETTINGS;
        }
    }
    return ERR_TEMPORARY;
}

static bool ask(struct asking *asking, const struct fetch_request *request, long *status_out,
                struct err *err)
{
    char words[CURL_ERROR_SIZE] = "";
    CURLcode code;

    if (!load_curl(&asking->curl, err)) {
        return false;
    }
    asking->handle = asking->curl.easy_init();
    if (asking->handle == NULL) {
        return err_set(err, ERR_FAILED, 0, "libcurl can't be used");
    }
    if (!add_headers(asking, request, err)) {
        return false;
    }
    set_request(asking, request);
    asking->curl.easy_setopt(asking->handle, CURLOPT_ERRORBUFFER, words);
    code = asking->curl.easy_perform(asking->handle);
    if (asking->body.too_large) {
        return err_set(err, ERR_SETTINGS, 0, "the answer is larger than %d MiB",
                       FETCH_BODY_BYTES_MAX / 1024 / 1024);
    }
    if (code != CURLE_OK) {
        return err_set(err, judge(code), (int)code, "%s",
                       words[0] != '\0' ? words : asking->curl.easy_strerror(code));
    }
    asking->curl.easy_getinfo(asking->handle, CURLINFO_RESPONSE_CODE, status_out);
    return true;
}

_Noreturn void fetch_child(void)
{
    struct asking asking = {.handle = NULL};
    struct fetch_request request;
    struct fetch_reply reply = {.kind = ERR_NONE};
    pthread_t thread;
    struct err err;
    char *question;
    size_t size;

    prctl(PR_SET_DUMPABLE, 0); /* secrets are in memory: no core dumps */
    prctl(PR_SET_NAME, "oncesink-fetch");
    question = read_question(&size);
    if (!parse_question(question, size, &request)) {
        _exit(1);
    }
    if (pthread_create(&thread, NULL, end_in_time, &request.timeout_ms) != 0) {
        err_set(&err, ERR_TEMPORARY, 0, "a limit allows no more threads");
        reply_error(&err);
    }
    if (!ask(&asking, &request, &reply.status, &err)) {
        reply_error(&err);
    }
    reply.size = asking.body.size;
    reply_to_parent(&reply, asking.body.at);
}
