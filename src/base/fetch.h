/* Asks a web server (HTTP or HTTPS).
 *
 * The first request loads libcurl, which takes up to 7 MiB and stays until the process ends. Any
 * thread. */
#ifndef FETCH_H
#define FETCH_H

#include "base/err.h"

enum { FETCH_TIMEOUT_MS = 30000, FETCH_BODY_BYTES_MAX = 16 * 1024 * 1024, FETCH_SHOWN_SIZE = 256 };

struct fetch_tls {
    const char *ca_file;          /* or a folder; NULL = the system's */
    const char *certificate_file; /* ours, PEM; NULL = none */
    const char *key_file;         /* its key, PEM; NULL = it is in the certificate's file */
    const char *key_password;
    bool unverified; /* whatever certificate the server has is taken */
};

/* NULL and 0 stand for what isn't needed. */
struct fetch_request {
    const char *url;
    const char *method;        /* NULL = POST with a body, else GET */
    const char *user_password; /* "user:password" */
    const char *content_type;
    const char *accept;
    const char *headers; /* more of them: "Name: value", with '\n' between two */
    const char *body;
    struct fetch_tls tls;
    uint32_t timeout_ms; /* 0 = FETCH_TIMEOUT_MS */
    /* Called every WAIT_STEP_MS at least. False ends the request with that error. */
    bool (*may_wait)(void *arg, struct err *err);
    void *arg;
};

struct fetch_answer {
    long status; /* of HTTP: 200, 401, … An answer that says no is an answer, too. */
    char *body;  /* with a zero byte behind it; the caller frees it */
    size_t size;
};

/* Keeps OpenSSL from freeing its state at the process's exit, when another thread may still be in a
 * request. In main, before anything uses OpenSSL. */
void fetch_init(void);

/* Waits for `timeout_ms` at most. ERR_TEMPORARY: the server can't be reached, or is too slow.
 * ERR_SETTINGS: the address or a certificate is wrong, or libcurl isn't installed. An error names
 * the address as fetch_shown does. */
MUST_CHECK bool fetch(const struct fetch_request *request, struct fetch_answer *answer_out,
                      struct err *err);

/* A URL for people: without user, password and query. */
void fetch_shown(const char *url, char shown[FETCH_SHOWN_SIZE]);

#endif
