/* The main thread's loop. */
#include "job/runtime/loop.h"

#include "base/log.h"

#include "base/clock.h"
#include "base/wait.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <string.h>

enum { BACK_OFF_MS_FIRST = 100, BACK_OFF_MS_MAX = 5000, BACK_OFF_STEP_MS = 100 };

void loop_add(struct loop *loop, const struct loop_task *task)
{
    assert(loop->count < LOOP_TASKS_MAX);
    loop->tasks[loop->count++] = *task;
}

bool loop_turn(struct loop *loop, struct err *err)
{
    bool ok = true;

    assert(!loop->turning);
    loop->turning = true;
    for (size_t i = 0; ok && i < loop->count; i++) {
        ok = loop->tasks[i].step == NULL || loop->tasks[i].step(loop->tasks[i].arg, err);
    }
    loop->turning = false;
    return ok;
}

void loop_alive(struct loop *loop)
{
    for (size_t i = 0; i < loop->count; i++) {
        if (loop->tasks[i].alive != NULL) {
            loop->tasks[i].alive(loop->tasks[i].arg);
        }
    }
}

void loop_wait(struct loop *loop, int timeout_ms)
{
    loop_wait_for(loop, -1, timeout_ms);
}

void loop_wait_for(struct loop *loop, int fd, int timeout_ms)
{
    struct pollfd fds[LOOP_TASKS_MAX + 1] = {{.fd = fd, .events = POLLIN}};
    nfds_t count = 1;

    for (size_t i = 0; i < loop->count; i++) {
        if (loop->tasks[i].fd != NULL) {
            fds[count++] =
                (struct pollfd){.fd = loop->tasks[i].fd(loop->tasks[i].arg), .events = POLLIN};
        }
    }
    if (poll(fds, count, timeout_ms) < 0 && errno != EINTR) {
        log_error("poll: %s", strerror(errno));
    }
}

void loop_sleep(struct loop *loop, int timeout_ms)
{
    struct pollfd signals = {.fd = loop->stop.fd > 0 ? loop->stop.fd : -1, .events = POLLIN};

    (void)poll(&signals, 1, timeout_ms);
}

static bool loop_is_stopped(void *arg)
{
    struct loop *loop = arg;

    loop_alive(loop);
    return stop_forced(&loop->stop) || (stop_requested(&loop->stop) && !loop->batch_active);
}

struct patience loop_patience(struct loop *loop, int64_t timeout_ms)
{
    return (struct patience){.timeout_ms = timeout_ms, .stopped = loop_is_stopped, .arg = loop};
}

bool loop_back_off(struct loop *loop, int64_t failures, struct err *err)
{
    struct patience patience = loop_patience(loop, -1);
    int64_t pause_ms = failures > 0 ? BACK_OFF_MS_FIRST : 0;
    int64_t end_ms;

    for (int64_t i = 1; i < failures && pause_ms < BACK_OFF_MS_MAX; i++) {
        pause_ms *= 2;
    }
    end_ms = clock_monotonic_ms() + (pause_ms < BACK_OFF_MS_MAX ? pause_ms : BACK_OFF_MS_MAX);
    while (clock_monotonic_ms() < end_ms) {
        if (!loop_turn(loop, err)) {
            return false;
        }
        if (patience.stopped(patience.arg)) {
            return err_set(err, ERR_STOPPED, 0, "asked to stop before another attempt");
        }
        loop_wait(loop, BACK_OFF_STEP_MS);
    }
    return true;
}
