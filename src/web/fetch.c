/* The parent's part: it makes the child, sends what is asked, and takes the answer when the child
 * has written all of it and closed the socket. */
#include "web/fetch.h"

#include "base/command.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/threads.h"
#include "web/fetch_child.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static const char CHILD_NAME[] = "oncesink-fetch";

enum { ROOM_BYTES = 16 * 1024 };

struct fetch {
    pid_t child; /* leads a process group of its own */
    int fd;
    char *reply; /* what has come of it */
    size_t size;
    size_t room;
    char shown[FETCH_SHOWN_SIZE];
};

static bool is_ready; /* a child would know what it is for */

void fetch_init(char **argv)
{
    if (argv[0] != NULL && strcmp(argv[0], CHILD_NAME) == 0) {
        fetch_child();
    }
    is_ready = true;
}

void fetch_texts(struct fetch_request *request, const char **texts_out[FETCH_TEXTS])
{
    const char **texts[] = {
        &request->url,           &request->method,
        &request->user_password, &request->bearer,
        &request->content_type,  &request->accept,
        &request->headers,       &request->body,
        &request->tls.ca_file,   &request->tls.certificate_file,
        &request->tls.key_file,  &request->tls.key_password,
    };

    static_assert(sizeof(texts) / sizeof(texts[0]) == FETCH_TEXTS, "each text has its place");
    memcpy(texts_out, texts, sizeof(texts));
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

/* The child gets the socket as its standard input and output. */
static int spawn(int fd, pid_t *child_out)
{
    char *const argv[] = {(char *)CHILD_NAME, NULL};
    posix_spawn_file_actions_t files;
    int cause;

    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, fd, STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&files, fd, STDOUT_FILENO);
    /* Also when the program's file has been replaced by a newer one. */
    cause = command_spawn("/proc/self/exe", argv, &files, child_out);
    posix_spawn_file_actions_destroy(&files);
    return cause;
}

static bool refuse_process(int cause, struct err *err)
{
    char limit[ERR_TEXT_MAX / 2];

    if (cause != EAGAIN) {
        return err_set(err, ERR_TEMPORARY, cause, "no process to ask it with: %s", strerror(cause));
    }
    threads_limit(limit, sizeof(limit));
    return err_set(err, ERR_TEMPORARY, cause, "no process to ask it with: %s", limit);
}

/* A child that has ended already is noticed by fetch_take. */
static void send_all(int fd, const void *bytes, size_t size)
{
    for (const char *at = bytes; size > 0;) {
        ssize_t sent = send(fd, at, size, MSG_NOSIGNAL);

        if (sent < 0 && errno != EINTR) {
            return;
        }
        if (sent > 0) {
            at += sent;
            size -= (size_t)sent;
        }
    }
}

static void send_request(int fd, const struct fetch_request *request)
{
    struct fetch_request sent = *request;
    struct fetch_question question = {.unverified = request->tls.unverified};
    const char **texts[FETCH_TEXTS];

    question.timeout_ms = request->timeout_ms > 0 ? request->timeout_ms : FETCH_TIMEOUT_MS;
    fetch_texts(&sent, texts);
    for (size_t i = 0; i < FETCH_TEXTS; i++) {
        question.sizes[i] = *texts[i] != NULL ? strlen(*texts[i]) + 1 : 0;
    }
    send_all(fd, &question, sizeof(question));
    for (size_t i = 0; i < FETCH_TEXTS; i++) {
        send_all(fd, *texts[i], question.sizes[i]);
    }
    shutdown(fd, SHUT_WR);
}

struct fetch *fetch_start(const struct fetch_request *request, struct err *err)
{
    struct fetch *fetch;
    int ends[2];
    int cause;

    assert(is_ready); /* a program without fetch_init would do its work once more */
    assert(request->url != NULL);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        refuse_process(errno, err);
        return NULL;
    }
    fetch = mem_zero(sizeof(*fetch));
    fetch->fd = ends[0];
    fetch_shown(request->url, fetch->shown);
    cause = spawn(ends[1], &fetch->child);
    close(ends[1]);
    if (cause != 0) {
        refuse_process(cause, err);
        err_wrap(err, "%s", fetch->shown);
        close(fetch->fd);
        free(fetch);
        return NULL;
    }
    send_request(fetch->fd, request);
    return fetch;
}

int fetch_fd(const struct fetch *fetch)
{
    return fetch->fd;
}

/* False: more may come. */
static bool read_reply(struct fetch *fetch)
{
    for (;;) {
        ssize_t got;

        if (fetch->room - fetch->size < ROOM_BYTES) {
            fetch->room += fetch->room + 2 * ROOM_BYTES;
            fetch->reply = mem_grow(fetch->reply, fetch->room, 1);
        }
        /* One byte is kept for the zero behind it. */
        got = recv(fetch->fd, fetch->reply + fetch->size, fetch->room - fetch->size - 1,
                   MSG_DONTWAIT);
        if (got > 0) {
            fetch->size += (size_t)got;
        } else if (got == 0 || (errno != EINTR && errno != EAGAIN)) {
            return true;
        } else if (errno == EAGAIN) {
            return false;
        }
    }
}

bool fetch_take(struct fetch *fetch, bool *ended_out, struct fetch_answer *answer_out,
                struct err *err)
{
    struct fetch_reply reply = {.kind = ERR_NONE};

    *ended_out = read_reply(fetch);
    if (!*ended_out) {
        return true;
    }
    if (fetch->size >= sizeof(reply)) {
        memcpy(&reply, fetch->reply, sizeof(reply));
    }
    if (fetch->size < sizeof(reply) || fetch->size != sizeof(reply) + reply.size) {
        return err_set(err, ERR_TEMPORARY, 0, "%s: the process that asked it was ended",
                       fetch->shown);
    }
    fetch->reply[fetch->size] = '\0';
    if (reply.kind != ERR_NONE) {
        return err_set(err, reply.kind, 0, "%s: %s", fetch->shown, fetch->reply + sizeof(reply));
    }
    answer_out->status = reply.status;
    answer_out->size = reply.size;
    answer_out->body = mem_grow(NULL, reply.size + 1, 1);
    memcpy(answer_out->body, fetch->reply + sizeof(reply), reply.size + 1);
    return true;
}

void fetch_end(struct fetch *fetch)
{
    if (fetch == NULL) {
        return;
    }
    close(fetch->fd);
    kill(-fetch->child, SIGKILL);
    while (waitpid(fetch->child, NULL, 0) < 0 && errno == EINTR) {
    }
    free(fetch->reply);
    free(fetch);
}

bool fetch(const struct fetch_request *request, struct fetch_answer *answer_out, struct err *err)
{
    struct fetch *started = fetch_start(request, err);
    bool ended = false;
    bool done = started != NULL;

    while (done && !ended) {
        struct pollfd fd = {.fd = fetch_fd(started), .events = POLLIN};

        (void)poll(&fd, 1, -1);
        done = fetch_take(started, &ended, answer_out, err);
    }
    fetch_end(started);
    return done;
}
