/* What the service manager is told.
 *
 * The protocol is one datagram of NAME=VALUE lines to an AF_UNIX socket, a path or (with a leading
 * @) an abstract name. systemd documents it as stable and made for being spoken directly;
 * libsystemd would bring four more libraries into an idle process for it. */
#include "job/status/sd_notify.h"

#include "base/log.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    TEXT_SIZE = SD_NOTIFY_STATUS_SIZE + 128,
    SIGNS_PER_LIMIT = 4, /* so many signs of life in the time that the manager allows for one */
    SIGN_MS_MAX = 5000,
    STATUS_MS = 1000,
};
static_assert(SD_NOTIFY_EXTEND_MS > 2 * SIGN_MS_MAX, "the time asked for outlasts a lost sign");

/* The manager's address; false when it is none that we can reach. */
static bool address(struct sd_notify *notify, const char *name)
{
    size_t size = strlen(name);

    notify->to.sun_family = AF_UNIX;
    if ((name[0] != '/' && name[0] != '@') || size < 2 || size >= sizeof(notify->to.sun_path)) {
        return false;
    }
    memcpy(notify->to.sun_path, name, size + 1);
    notify->to_size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size + 1);
    if (name[0] == '@') {
        notify->to.sun_path[0] = '\0';
        notify->to_size--; /* an abstract name has no end but its size */
    }
    return true;
}

static int64_t watchdog_wanted(void)
{
    const char *limit = getenv("WATCHDOG_USEC");
    const char *pid = getenv("WATCHDOG_PID");

    if (limit == NULL || (pid != NULL && strtoll(pid, NULL, 10) != (long long)getpid())) {
        return 0;
    }
    return strtoll(limit, NULL, 10) / 1000;
}

void sd_notify_open(struct sd_notify *notify)
{
    const char *name = getenv("NOTIFY_SOCKET");

    *notify = (struct sd_notify){.fd = -1, .alive_ms = -1, .status_ms = -1};
    if (name == NULL || name[0] == '\0') {
        return;
    }
    if (!address(notify, name)) {
        log_warning(
            "NOTIFY_SOCKET=%s is not a usable socket: the service manager gets no notifications",
            name);
        return;
    }
    notify->watchdog_ms = watchdog_wanted();
    notify->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (notify->fd < 0) {
        log_warning("the service manager can't be told anything: %s", strerror(errno));
    }
}

void sd_notify_close(struct sd_notify *notify)
{
    if (notify->phase_owed || notify->status_owed) {
        notify->status_ms = -1;
        sd_notify_step(notify, notify->alive_ms);
    }
    if (notify->to_size > 0 && notify->fd >= 0) {
        close(notify->fd);
    }
    *notify = (struct sd_notify){.fd = -1};
}

static bool send_text(struct sd_notify *notify, const char *text)
{
    ssize_t sent = sendto(notify->fd, text, strlen(text), MSG_NOSIGNAL,
                          (const struct sockaddr *)&notify->to, notify->to_size);

    if (sent >= 0) {
        notify->complained = false;
        return true;
    }
    if (errno != EAGAIN && errno != EINTR && !notify->complained) {
        notify->complained = true;
        log_warning("the service manager can't be told anything: %s; trying again",
                    strerror(errno));
    }
    return false;
}

static int64_t sign_every_ms(const struct sd_notify *notify)
{
    int64_t every_ms = notify->watchdog_ms / SIGNS_PER_LIMIT;

    return notify->watchdog_ms > 0 && every_ms < SIGN_MS_MAX ? every_ms : SIGN_MS_MAX;
}

static const char *const PHASE_TEXTS[] = {[SD_NOTIFY_STARTING] = "",
                                          [SD_NOTIFY_RUNNING] = "READY=1\n",
                                          [SD_NOTIFY_STOPPING] = "STOPPING=1\n"};

void sd_notify_step(struct sd_notify *notify, int64_t now_ms)
{
    bool sign = notify->alive_ms < 0 || now_ms - notify->alive_ms >= sign_every_ms(notify);
    bool status =
        notify->status_owed && (notify->status_ms < 0 || now_ms - notify->status_ms >= STATUS_MS);
    char text[TEXT_SIZE];
    char extend[64] = "";

    if (notify->fd < 0 || notify->to_size == 0 || (!sign && !status && !notify->phase_owed)) {
        return;
    }
    if (sign && notify->phase != SD_NOTIFY_RUNNING) {
        snprintf(extend, sizeof(extend), "EXTEND_TIMEOUT_USEC=%" PRId64 "\n",
                 (int64_t)SD_NOTIFY_EXTEND_MS * 1000);
    }
    snprintf(text, sizeof(text), "%s%s%s%s%s%s",
             notify->phase_owed ? PHASE_TEXTS[notify->phase] : "", status ? "STATUS=" : "",
             status ? notify->status : "", status ? "\n" : "",
             sign && notify->watchdog_ms > 0 ? "WATCHDOG=1\n" : "", extend);
    if (text[0] != '\0' && !send_text(notify, text)) {
        return;
    }
    notify->phase_owed = false;
    if (sign) {
        notify->alive_ms = now_ms;
    }
    if (status) {
        notify->status_owed = false;
        notify->status_ms = now_ms;
    }
}

static void enter(struct sd_notify *notify, enum sd_notify_phase phase, int64_t now_ms)
{
    assert(phase > notify->phase);
    notify->phase = phase;
    notify->phase_owed = true;
    notify->alive_ms = -1;
    notify->status_ms = -1;
    sd_notify_step(notify, now_ms);
}

void sd_notify_ready(struct sd_notify *notify, int64_t now_ms)
{
    enter(notify, SD_NOTIFY_RUNNING, now_ms);
}

void sd_notify_stopping(struct sd_notify *notify, int64_t now_ms)
{
    enter(notify, SD_NOTIFY_STOPPING, now_ms);
}

void sd_notify_status(struct sd_notify *notify, const char *text)
{
    char line[SD_NOTIFY_STATUS_SIZE];

    snprintf(line, sizeof(line), "%s", text);
    text_clean(line, sizeof(line)); /* a second line would be another message */
    if (strcmp(line, notify->status) != 0) {
        memcpy(notify->status, line, sizeof(line));
        notify->status_owed = true;
    }
}
