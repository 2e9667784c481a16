/* Web servers of the test's own. The plain one is a thread that answers each path in its own way;
 * the one with TLS is openssl's. */
#include "base/fetch.h"

#include "base/clock.h"
#include "base/mem.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <spawn.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

enum { URL_SIZE = 128, ASKED_BYTES_MAX = 64 * 1024, PATIENCE_MS = 60000 };

static struct server {
    int fd;
    int port;
    pthread_t thread;
    pthread_mutex_t lock;            /* for `asked` */
    char asked[ASKED_BYTES_MAX + 1]; /* the latest request */
} server = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* ── the server ──────────────────────────────────────────────────────────────────────────────── */

/* Reads a request with its body, and keeps it. */
static void read_request(int fd, char asked[ASKED_BYTES_MAX + 1])
{
    size_t size = 0;
    size_t wanted = ASKED_BYTES_MAX;

    asked[0] = '\0';
    while (size < wanted) {
        ssize_t got = read(fd, asked + size, ASKED_BYTES_MAX - size);
        const char *end;

        if (got <= 0) {
            break;
        }
        size += (size_t)got;
        asked[size] = '\0';
        end = strstr(asked, "\r\n\r\n");
        if (end != NULL) {
            const char *length = strcasestr(asked, "\r\nContent-Length:");

            wanted =
                (size_t)(end + 4 - asked) + (length != NULL ? strtoul(length + 17, NULL, 10) : 0);
        }
    }
    pthread_mutex_lock(&server.lock);
    memcpy(server.asked, asked, size + 1);
    pthread_mutex_unlock(&server.lock);
}

static void send_text(int fd, const char *text)
{
    (void)!send(fd, text, strlen(text), MSG_NOSIGNAL);
}

/* More than is ever taken. */
static void send_flood(int fd)
{
    char *bytes = mem_zero(FETCH_BODY_BYTES_MAX / 8);

    send_text(fd, "HTTP/1.0 200 OK\r\n\r\n");
    for (int i = 0; i < 9; i++) {
        (void)!send(fd, bytes, FETCH_BODY_BYTES_MAX / 8, MSG_NOSIGNAL);
    }
    free(bytes);
}

static void *serve(void *arg)
{
    static char asked[ASKED_BYTES_MAX + 1];

    (void)arg;
    for (;;) {
        int fd = accept(server.fd, NULL, NULL);

        if (fd < 0) {
            return NULL;
        }
        read_request(fd, asked);
        if (strncmp(asked, "GET /moved ", 11) == 0) {
            send_text(fd, "HTTP/1.0 302 Found\r\nLocation: /here\r\nContent-Length: 0\r\n\r\n");
        } else if (strstr(asked, " /away ") != NULL) {
            send_text(fd, "HTTP/1.0 307 Moved\r\nLocation: /here\r\n\r\nmoved");
        } else if (strstr(asked, " /file ") != NULL) {
            send_text(fd, "HTTP/1.0 302 Found\r\nLocation: file:///etc/hostname\r\n\r\n");
        } else if (strstr(asked, " /refused ") != NULL) {
            send_text(fd, "HTTP/1.0 401 Unauthorized\r\n\r\nwho are you?");
        } else if (strstr(asked, " /empty ") != NULL) {
            send_text(fd, "HTTP/1.0 204 No Content\r\n\r\n");
        } else if (strstr(asked, " /flood ") != NULL) {
            send_flood(fd);
        } else if (strstr(asked, " /silent ") != NULL) {
            (void)!read(fd, asked, 1); /* until the client gives up */
        } else {
            send_text(fd, "HTTP/1.0 200 OK\r\nContent-Length: 5\r\n\r\nhello");
        }
        close(fd);
    }
}

static int listen_somewhere(int *port_out)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(at);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_int_equal(bind(fd, (struct sockaddr *)&at, size), 0);
    assert_int_equal(listen(fd, 16), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
    *port_out = ntohs(at.sin_port);
    return fd;
}

static int set_up(void **state)
{
    (void)state;
    server.fd = listen_somewhere(&server.port);
    return pthread_create(&server.thread, NULL, serve, NULL);
}

static int tear_down(void **state)
{
    (void)state;
    shutdown(server.fd, SHUT_RDWR);
    pthread_join(server.thread, NULL);
    return close(server.fd);
}

static const char *url_of(const char *path)
{
    static char url[URL_SIZE];

    snprintf(url, sizeof(url), "http://127.0.0.1:%d%s", server.port, path);
    return url;
}

static struct fetch_answer ask(const struct fetch_request *request)
{
    struct fetch_answer answer = {.status = 0};
    struct err err;

    if (!fetch(request, &answer, &err)) {
        fail_msg("%s", err.text);
    }
    return answer;
}

static void assert_asked(const char *words)
{
    pthread_mutex_lock(&server.lock);
    if (strstr(server.asked, words) == NULL) {
        fail_msg("no '%s' in: %s", words, server.asked);
    }
    pthread_mutex_unlock(&server.lock);
}

static void assert_answer(const struct fetch_request *request, long status, const char *body)
{
    struct fetch_answer answer = ask(request);

    assert_int_equal(answer.status, status);
    assert_string_equal(answer.body, body);
    assert_int_equal(answer.size, strlen(body));
    free(answer.body);
}

static void assert_refused(const struct fetch_request *request, enum err_kind kind,
                           const char *words)
{
    struct fetch_answer answer;
    struct err err;

    assert_false(fetch(request, &answer, &err));
    if (err.kind != kind || strstr(err.text, words) == NULL) {
        fail_msg("kind %d: %s", (int)err.kind, err.text);
    }
}

/* ── the tests ───────────────────────────────────────────────────────────────────────────────── */

static void the_server_gets_everything_that_was_asked(void **state)
{
    const struct fetch_request request = {.url = url_of("/token"),
                                          .user_password = "oncesink:s3cret:more",
                                          .content_type = "application/x-www-form-urlencoded",
                                          .accept = "application/json",
                                          .headers = "X-One: 1\nX-Two: 2",
                                          .body = "grant_type=client_credentials"};

    (void)state;
    assert_answer(&request, 200, "hello");
    assert_asked("POST /token HTTP/");
    assert_asked("Authorization: Basic b25jZXNpbms6czNjcmV0Om1vcmU=\r\n");
    assert_asked("Content-Type: application/x-www-form-urlencoded\r\n");
    assert_asked("Accept: application/json\r\n");
    assert_asked("X-One: 1\r\nX-Two: 2\r\n");
    assert_asked("\r\n\r\ngrant_type=client_credentials");
}

static void a_token_and_another_method_can_be_sent(void **state)
{
    const struct fetch_request request = {
        .url = url_of("/secret"), .method = "PUT", .headers = "Authorization: Bearer a.b.c"};

    (void)state;
    assert_answer(&request, 200, "hello");
    assert_asked("PUT /secret HTTP/");
    assert_asked("Authorization: Bearer a.b.c\r\n");
}

static void an_answer_that_says_no_is_an_answer(void **state)
{
    (void)state;
    assert_answer(&(struct fetch_request){.url = url_of("/refused")}, 401, "who are you?");
    assert_answer(&(struct fetch_request){.url = url_of("/empty")}, 204, "");
}

static void a_question_is_sent_on_but_a_body_isnt(void **state)
{
    (void)state;
    assert_answer(&(struct fetch_request){.url = url_of("/moved")}, 200, "hello");
    assert_answer(&(struct fetch_request){.url = url_of("/away"), .body = "x"}, 307, "moved");
}

static void only_web_servers_are_asked(void **state)
{
    (void)state;
    assert_refused(&(struct fetch_request){.url = "file:///etc/hostname"}, ERR_SETTINGS, "file");
    assert_refused(&(struct fetch_request){.url = url_of("/file")}, ERR_SETTINGS, "file");
}

static void a_line_end_in_a_header_is_refused(void **state)
{
    (void)state;
    assert_refused(&(struct fetch_request){.url = url_of("/"), .accept = "a\r\nX-Other: b"},
                   ERR_SETTINGS, "control character");
}

static void an_answer_has_a_largest_size(void **state)
{
    (void)state;
    assert_refused(&(struct fetch_request){.url = url_of("/flood")}, ERR_SETTINGS,
                   "larger than 16 MiB");
}

static void a_silent_server_and_none_are_temporary(void **state)
{
    int port;
    int fd = listen_somewhere(&port);
    char url[URL_SIZE];

    (void)state;
    assert_refused(&(struct fetch_request){.url = url_of("/silent"), .timeout_ms = 300},
                   ERR_TEMPORARY, "timed out");
    close(fd); /* nobody listens there now */
    snprintf(url, sizeof(url), "http://me:s3cret@127.0.0.1:%d/path?key=s3cret", port);
    assert_refused(&(struct fetch_request){.url = url}, ERR_TEMPORARY, "http://127.0.0.1:");
}

static void an_address_is_shown_without_its_secrets(void **state)
{
    static const char *const URLS[][2] = {
        {"https://example.com/a/b", "https://example.com/a/b"},
        {"https://me:s3cret@example.com:8081/a?key=s3cret", "https://example.com:8081/a"},
        {"https://me:s3/cr@et@example.com#x", "https://example.com"},
        {"example.com", "example.com"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(URLS) / sizeof(URLS[0]); i++) {
        char shown[FETCH_SHOWN_SIZE];

        fetch_shown(URLS[i][0], shown);
        assert_string_equal(shown, URLS[i][1]);
    }
}

static bool until_the_server_is_asked(void *arg, struct err *err)
{
    bool is_asked;

    pthread_mutex_lock(&server.lock);
    is_asked = strstr(server.asked, arg) != NULL;
    pthread_mutex_unlock(&server.lock);
    return !is_asked || err_set(err, ERR_STOPPED, 0, "asked to stop");
}

static void the_caller_can_end_a_request(void **state)
{
    const struct fetch_request request = {.url = url_of("/silent"),
                                          .headers = "Authorization: Bearer to-be-ended",
                                          .timeout_ms = PATIENCE_MS,
                                          .may_wait = until_the_server_is_asked,
                                          .arg = "to-be-ended"};

    (void)state;
    assert_refused(&request, ERR_STOPPED, "asked to stop");
    /* The server takes the next connection only when that one is closed. */
    assert_answer(&(struct fetch_request){.url = url_of("/")}, 200, "hello");
}

/* Replaces the C library's, for libcurl: a name server that is silent for long. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *req,
                struct addrinfo **pai)
{
    (void)name;
    (void)service;
    (void)req;
    (void)pai;
    poll(NULL, 0, PATIENCE_MS);
    return EAI_AGAIN;
}

static void a_silent_name_server_doesnt_hold_a_request(void **state)
{
    const struct fetch_request request = {.url = "http://registry.invalid/", .timeout_ms = 300};
    int64_t begun_ms = clock_monotonic_ms();

    (void)state;
    assert_refused(&request, ERR_TEMPORARY, "Resolving timed out");
    assert_true(clock_monotonic_ms() - begun_ms < PATIENCE_MS);
}

/* Runs a program, and returns its process. */
static pid_t run(char *const argv[])
{
    pid_t child;

    assert_int_equal(posix_spawnp(&child, argv[0], NULL, NULL, argv, environ), 0);
    return child;
}

static void a_certificate_must_be_trusted(void **state)
{
    char folder[] = "/tmp/test_fetch.XXXXXX";
    char *key;
    char *certificate;
    char *accept;
    char url[URL_SIZE];
    struct fetch_request request = {.url = url};
    struct fetch_answer answer;
    struct err err;
    int port;
    pid_t tls;
    int64_t begun_ms = clock_monotonic_ms();

    (void)state;
    assert_non_null(mkdtemp(folder));
    key = mem_print("%s/key", folder);
    certificate = mem_print("%s/certificate", folder);
    tls = run((char *[]){"openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                         "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=test", "-addext",
                         "subjectAltName=IP:127.0.0.1", "-batch", "-keyout", key, "-out",
                         certificate, NULL});
    assert_int_equal(waitpid(tls, NULL, 0), tls);
    close(listen_somewhere(&port)); /* a port that was free a moment ago */
    accept = mem_print("127.0.0.1:%d", port);
    snprintf(url, sizeof(url), "https://%s/", accept);
    tls = run((char *[]){"openssl", "s_server", "-quiet", "-www", "-accept", accept, "-key", key,
                         "-cert", certificate, NULL});
    do {
        assert_false(fetch(&request, &answer, &err));
    } while (err.kind == ERR_TEMPORARY && clock_monotonic_ms() - begun_ms < PATIENCE_MS);
    assert_int_equal(err.kind, ERR_SETTINGS);
    assert_non_null(strstr(err.text, "certificate"));

    request.tls.ca_file = certificate;
    answer = ask(&request);
    assert_int_equal(answer.status, 200);
    free(answer.body);
    request.tls = (struct fetch_tls){.unverified = true};
    answer = ask(&request);
    assert_int_equal(answer.status, 200);
    free(answer.body);

    kill(tls, SIGKILL);
    waitpid(tls, NULL, 0);
    unlink(key);
    unlink(certificate);
    rmdir(folder);
    free(key);
    free(certificate);
    free(accept);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_server_gets_everything_that_was_asked),
        cmocka_unit_test(a_token_and_another_method_can_be_sent),
        cmocka_unit_test(an_answer_that_says_no_is_an_answer),
        cmocka_unit_test(a_question_is_sent_on_but_a_body_isnt),
        cmocka_unit_test(only_web_servers_are_asked),
        cmocka_unit_test(a_line_end_in_a_header_is_refused),
        cmocka_unit_test(an_answer_has_a_largest_size),
        cmocka_unit_test(a_silent_server_and_none_are_temporary),
        cmocka_unit_test(an_address_is_shown_without_its_secrets),
        cmocka_unit_test(the_caller_can_end_a_request),
        cmocka_unit_test(a_silent_name_server_doesnt_hold_a_request),
        cmocka_unit_test(a_certificate_must_be_trusted),
    };

    unsetenv("http_proxy"); /* the servers are on this machine */
    unsetenv("https_proxy");
    unsetenv("HTTPS_PROXY");
    unsetenv("ALL_PROXY");
    unsetenv("all_proxy");
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
