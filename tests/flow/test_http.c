/* The server of http.listen, asked over its socket while the main thread goes on exchanging what it
 * answers. */
#include "job/status/http.h"

#include "base/mem.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

enum { ANSWER_BYTES_MAX = 64 * 1024, ADDRESS_SIZE = 32, METRICS_BYTES = 20000, QUESTIONS = 200 };
enum { NOBODY = 65534 };

struct server {
    struct sockaddr_in at;
    char address[ADDRESS_SIZE];
    struct http *http;
};

/* A port that was free a moment ago. */
static void choose_port(struct server *server)
{
    socklen_t size = sizeof(server->at);
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    server->at =
        (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    assert_int_equal(bind(fd, (struct sockaddr *)&server->at, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&server->at, &size), 0);
    close(fd);
    snprintf(server->address, sizeof(server->address), "127.0.0.1:%d", ntohs(server->at.sin_port));
}

static int set_up(void **state)
{
    struct server *server = mem_zero(sizeof(*server));
    struct err err;

    choose_port(server);
    if (!http_open(server->address, &server->http, &err)) {
        fail_msg("%s", err.text);
    }
    *state = server;
    return 0;
}

static int tear_down(void **state)
{
    struct server *server = *state;

    http_close(server->http);
    free(server);
    return 0;
}

/* Sends the request and reads until the server ends the connection. The caller frees the answer. */
static char *ask(const struct server *server, const char *request)
{
    char *answer = mem_zero(ANSWER_BYTES_MAX + 1);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    size_t size = 0;
    ssize_t got;

    if (connect(fd, (const struct sockaddr *)&server->at, sizeof(server->at)) != 0 ||
        write(fd, request, strlen(request)) != (ssize_t)strlen(request)) {
        snprintf(answer, ANSWER_BYTES_MAX, "no connection");
    }
    while ((got = read(fd, answer + size, ANSWER_BYTES_MAX - size)) > 0) {
        size += (size_t)got;
    }
    close(fd);
    return answer;
}

static char *get(const struct server *server, const char *path)
{
    char *request = mem_print("GET %s HTTP/1.1\r\nHost: x\r\n\r\n", path);
    char *answer = ask(server, request);

    free(request);
    return answer;
}

static void assert_answer(char *answer, const char *code, const char *words)
{
    if (strncmp(answer, "HTTP/1.1 ", 9) != 0 || strncmp(answer + 9, code, 3) != 0 ||
        strstr(answer, words) == NULL) {
        fail_msg("not %s with '%s': %s", code, words, answer);
    }
    free(answer);
}

static void it_answers_what_it_was_told_last(void **state)
{
    const struct server *server = *state;

    assert_answer(get(server, "/metrics"), "503", "starting");
    assert_answer(get(server, "/readyz"), "503", "starting");
    assert_answer(get(server, "/livez"), "200", "alive");
    http_metrics(server->http, "first 1\n");
    http_metrics(server->http, "second 2\n");
    http_state(server->http, true, "settled up to batch 7");
    assert_answer(get(server, "/metrics"), "200", "\r\n\r\nsecond 2\n");
    assert_answer(get(server, "/readyz"), "200", "\r\n\r\nsettled up to batch 7\n");
    http_state(server->http, false, "no broker");
    assert_answer(get(server, "/readyz"), "503", "no broker");
}

static void only_get_and_head_are_answered(void **state)
{
    const struct server *server = *state;
    char *head = ask(server, "HEAD /livez HTTP/1.1\r\nHost: x\r\n\r\n");

    assert_string_equal(strstr(head, "\r\n\r\n"), "\r\n\r\n");
    assert_answer(head, "200", "Content-Length: 6");
    assert_answer(ask(server, "POST /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\na=b"),
                  "405", "Allow: GET, HEAD");
    assert_answer(ask(server, "DELETE /metrics HTTP/1.1\r\nHost: x\r\n\r\n"), "405", "");
    assert_answer(get(server, "/../etc/passwd"), "404", "");
}

static void a_port_that_is_taken_is_named_with_the_setting(void **state)
{
    const struct server *server = *state;
    struct http *second = NULL;
    struct err err;

    assert_false(http_open(server->address, &second, &err));
    assert_int_equal(err.kind, ERR_SETTINGS);
    assert_non_null(strstr(err.text, "http.listen"));
    assert_non_null(strstr(err.text, server->address));
    assert_non_null(strstr(err.text, "a port of its own"));
}

/* In a child process: root has no limit, and nobody becomes root again. */
static void too_few_threads_are_named(void **state)
{
    const struct rlimit one = {.rlim_cur = 1, .rlim_max = 1};
    struct server server;
    struct err err = {.kind = ERR_NONE};
    pid_t child;
    int status;

    (void)state;
    choose_port(&server);
    child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        _exit(setrlimit(RLIMIT_NPROC, &one) != 0 || (geteuid() == 0 && setuid(NOBODY) != 0) ||
              http_open(server.address, &server.http, &err) || err.kind != ERR_TEMPORARY ||
              strstr(err.text, "http.listen") == NULL ||
              strstr(err.text, "raise the limit on threads") == NULL);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
}

static void *ask_often(void *arg)
{
    const struct server *server = arg;
    char *broken = NULL;

    for (int i = 0; i < QUESTIONS && broken == NULL; i++) {
        char *answer = get(server, i % 2 == 0 ? "/metrics" : "/readyz");
        const char *body = strstr(answer, "\r\n\r\n");

        /* One letter all through: no answer is made of two texts. */
        if (body == NULL || strspn(body + 4, (char[]){body[4], '\0'}) < strlen(body + 4) - 1) {
            broken = answer;
        } else {
            free(answer);
        }
    }
    return broken;
}

static void texts_are_exchanged_while_they_are_read(void **state)
{
    struct server *server = *state;
    char text[METRICS_BYTES + 1] = "";
    pthread_t threads[2];
    void *broken[2];

    http_metrics(server->http, "aaa");
    http_state(server->http, true, "aaa");
    for (int i = 0; i < 2; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, ask_often, server), 0);
    }
    for (int i = 0; i < 10 * QUESTIONS; i++) {
        memset(text, 'a' + i % 26, METRICS_BYTES);
        http_metrics(server->http, text);
        http_state(server->http, true, text + METRICS_BYTES - 100);
        usleep(100);
    }
    for (int i = 0; i < 2; i++) {
        pthread_join(threads[i], &broken[i]);
        if (broken[i] != NULL) {
            fail_msg("a broken answer: %s", (char *)broken[i]);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(it_answers_what_it_was_told_last, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_get_and_head_are_answered, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_port_that_is_taken_is_named_with_the_setting, set_up,
                                        tear_down),
        cmocka_unit_test(too_few_threads_are_named),
        cmocka_unit_test_setup_teardown(texts_are_exchanged_while_they_are_read, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
