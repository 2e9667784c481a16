/* Each request has its own handles of libcurl. So threads share nothing, and each request reads
 * certificates and keys anew. The multi interface lets the caller end a request early. */
#include "base/fetch.h"

#include "base/archive.h"
#include "base/library.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/wait.h"

#include <curl/curl.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

enum { REDIRECTS_MAX = 5 };

/* ── the library ─────────────────────────────────────────────────────────────────────────────── */

/* What we call of libcurl: CALL(name) for each curl_name. */
#define CURL_CALLS(CALL)                                                                           \
    CALL(easy_cleanup)                                                                             \
    CALL(easy_getinfo)                                                                             \
    CALL(easy_init)                                                                                \
    CALL(easy_setopt)                                                                              \
    CALL(easy_strerror)                                                                            \
    CALL(global_init)                                                                              \
    CALL(multi_add_handle)                                                                         \
    CALL(multi_cleanup)                                                                            \
    CALL(multi_info_read)                                                                          \
    CALL(multi_init)                                                                               \
    CALL(multi_perform)                                                                            \
    CALL(multi_poll)                                                                               \
    CALL(multi_remove_handle)                                                                      \
    CALL(multi_strerror)                                                                           \
    CALL(slist_append)                                                                             \
    CALL(slist_free_all)

/* The lock guards the loading. The functions never change after that. */
static struct {
    pthread_mutex_t lock;
    bool is_loaded;
#define CURL_FIELD(name) typeof(curl_##name)(*(name));
    CURL_CALLS(CURL_FIELD)
} curl = {.lock = PTHREAD_MUTEX_INITIALIZER};

void fetch_init(void)
{
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
}

/* Under the lock. */
static bool library_load(struct err *err)
{
    void *file = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);

#define CURL_FIND(name) &&library_find(file, "curl_" #name, &curl.name)
    if (!(file != NULL CURL_CALLS(CURL_FIND))) {
        return err_set(err, ERR_SETTINGS, 0,
                       "this needs libcurl: install the Debian package libcurl4 (%s)", dlerror());
    }
    curl.is_loaded = curl.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
    return curl.is_loaded || err_set(err, ERR_FAILED, 0, "libcurl can't be initialised");
}

/* ── a request ───────────────────────────────────────────────────────────────────────────────── */

struct body {
    char *at;
    size_t size;
    size_t room;
    bool too_large;
};

struct transfer {
    CURLM *multi;
    CURL *handle;
    struct curl_slist *headers;
    struct body body;
    char message[CURL_ERROR_SIZE];
};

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
static bool add_header(struct transfer *transfer, const char *name, const char *value, size_t size,
                       struct err *err)
{
    char *line;

    for (size_t i = 0; i < size; i++) {
        if ((unsigned char)value[i] < ' ') {
            return err_set(err, ERR_SETTINGS, 0, "a control character can't be sent in a header");
        }
    }
    line = mem_print("%s%.*s", name, (int)size, value);
    transfer->headers = curl.slist_append(transfer->headers, line);
    free(line);
    return true;
}

static bool add_headers(struct transfer *transfer, const struct fetch_request *request,
                        struct err *err)
{
    const struct {
        const char *name;
        const char *value;
    } usual[] = {
        {"Expect:", ""}, /* libcurl would ask first whether it may send a body */
        {"Content-Type: ", request->content_type},
        {"Accept: ", request->accept},
    };
    const char *more = request->headers != NULL ? request->headers : "";

    for (size_t i = 0; i < sizeof(usual) / sizeof(usual[0]); i++) {
        if (usual[i].value != NULL &&
            !add_header(transfer, usual[i].name, usual[i].value, strlen(usual[i].value), err)) {
            return false;
        }
    }
    while (*more != '\0') {
        size_t size = strcspn(more, "\n");

        if (!add_header(transfer, "", more, size, err)) {
            return false;
        }
        more += size + (more[size] == '\n');
    }
    return true;
}

static void set_tls(const struct transfer *transfer, const struct fetch_tls *tls)
{
    typeof(curl_easy_setopt) *set = curl.easy_setopt;
    CURL *handle = transfer->handle;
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
    /* Without a password OpenSSL would ask for one at the terminal. */
    set(handle, CURLOPT_KEYPASSWD, tls->key_password != NULL ? tls->key_password : "");
    if (tls->unverified) {
        set(handle, CURLOPT_SSL_VERIFYPEER, 0L);
        set(handle, CURLOPT_SSL_VERIFYHOST, 0L);
    }
}

static void set_request(struct transfer *transfer, const struct fetch_request *request)
{
    typeof(curl_easy_setopt) *set = curl.easy_setopt;
    CURL *handle = transfer->handle;
    uint32_t timeout_ms = request->timeout_ms > 0 ? request->timeout_ms : FETCH_TIMEOUT_MS;

    set(handle, CURLOPT_URL, request->url);
    set(handle, CURLOPT_PROTOCOLS_STR, "http,https");
    set(handle, CURLOPT_REDIR_PROTOCOLS_STR,
        strncasecmp(request->url, "https:", 6) == 0 ? "https" : "http");
    /* What is sent may hold a secret, which is for this server alone. */
    set(handle, CURLOPT_FOLLOWLOCATION, request->body == NULL ? 1L : 0L);
    set(handle, CURLOPT_MAXREDIRS, (long)REDIRECTS_MAX);
    set(handle, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
    /* Else the end of a request waits until a slow name server has answered. */
    set(handle, CURLOPT_QUICK_EXIT, 1L);
    set(handle, CURLOPT_NOSIGNAL, 1L);
    set(handle, CURLOPT_USERAGENT, "oncesink/" ONCESINK_VERSION);
    set(handle, CURLOPT_HTTPHEADER, transfer->headers);
    set(handle, CURLOPT_WRITEFUNCTION, take_body);
    set(handle, CURLOPT_WRITEDATA, &transfer->body);
    set(handle, CURLOPT_ERRORBUFFER, transfer->message);
    if (request->user_password != NULL) {
        set(handle, CURLOPT_USERPWD, request->user_password);
    }
    if (request->body != NULL) {
        set(handle, CURLOPT_POSTFIELDS, request->body);
    }
    if (request->method != NULL) {
        set(handle, CURLOPT_CUSTOMREQUEST, request->method);
    }
    set_tls(transfer, &request->tls);
}

/* Errors that trying again doesn't fix. */
static enum err_kind kind_of_code(CURLcode code)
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

static bool transfer_open(struct transfer *transfer, const struct fetch_request *request,
                          struct err *err)
{
    bool is_loaded;

    pthread_mutex_lock(&curl.lock);
    is_loaded = curl.is_loaded || library_load(err);
    pthread_mutex_unlock(&curl.lock);
    if (!is_loaded) {
        return false;
    }
    transfer->multi = curl.multi_init();
    transfer->handle = curl.easy_init();
    if (transfer->multi == NULL || transfer->handle == NULL) {
        return err_set(err, ERR_TEMPORARY, 0, "libcurl has no memory or no files for a request");
    }
    if (!add_headers(transfer, request, err)) {
        return false;
    }
    set_request(transfer, request);
    return true;
}

static void transfer_close(struct transfer *transfer)
{
    if (transfer->handle != NULL) {
        curl.multi_remove_handle(transfer->multi, transfer->handle);
        curl.easy_cleanup(transfer->handle);
        curl.slist_free_all(transfer->headers);
    }
    if (transfer->multi != NULL) {
        curl.multi_cleanup(transfer->multi);
    }
    free(transfer->body.at);
}

static bool transfer_run(struct transfer *transfer, const struct fetch_request *request,
                         struct err *err)
{
    CURLMcode code = curl.multi_add_handle(transfer->multi, transfer->handle);
    const CURLMsg *end = NULL;
    int count;

    while (code == CURLM_OK && end == NULL) {
        if (request->may_wait != NULL && !request->may_wait(request->arg, err)) {
            return false;
        }
        code = curl.multi_poll(transfer->multi, NULL, 0, WAIT_STEP_MS, NULL);
        code = code == CURLM_OK ? curl.multi_perform(transfer->multi, &count) : code;
        end = curl.multi_info_read(transfer->multi, &count);
    }
    if (end == NULL) {
        return err_set(err, ERR_TEMPORARY, 0, "%s", curl.multi_strerror(code));
    }
    if (transfer->body.too_large) {
        return err_set(err, ERR_SETTINGS, 0, "the answer is larger than %d MiB",
                       FETCH_BODY_BYTES_MAX / 1024 / 1024);
    }
    return end->data.result == CURLE_OK ||
           err_set(err, kind_of_code(end->data.result), 0, "%s",
                   transfer->message[0] != '\0' ? transfer->message
                                                : curl.easy_strerror(end->data.result));
}

bool fetch(const struct fetch_request *request, struct fetch_answer *answer_out, struct err *err)
{
    struct transfer transfer = {.handle = NULL};
    bool ok = transfer_open(&transfer, request, err) && transfer_run(&transfer, request, err);

    if (ok) {
        curl.easy_getinfo(transfer.handle, CURLINFO_RESPONSE_CODE, &answer_out->status);
        answer_out->size = transfer.body.size;
        answer_out->body = mem_grow(transfer.body.at, transfer.body.size + 1, 1);
        answer_out->body[answer_out->size] = '\0';
        transfer.body.at = NULL;
    } else if (err->kind != ERR_STOPPED) {
        char shown[FETCH_SHOWN_SIZE];

        fetch_shown(request->url, shown);
        err_wrap(err, "%s", shown);
    }
    transfer_close(&transfer);
    return ok;
}

void fetch_shown(const char *url, char shown[FETCH_SHOWN_SIZE])
{
    const char *scheme_end = strstr(url, "://");
    const char *host = scheme_end != NULL ? scheme_end + 3 : url;
    const char *at = strrchr(host, '@'); /* a password may have a '/' that should be a %2F */
    const char *shown_host = at != NULL ? at + 1 : host;

    snprintf(shown, FETCH_SHOWN_SIZE, "%.*s%.*s", (int)(host - url), url,
             (int)strcspn(shown_host, "?#"), shown_host);
    text_clean(shown, FETCH_SHOWN_SIZE);
}
