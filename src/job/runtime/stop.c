/* How the process is asked to stop.
 *
 * A handler passes the signals on through a pipe, which wakes the main thread's loop. That thread
 * may hang in a call and never look: so the handler itself sees to it that a second signal ends the
 * process. */
#include "job/runtime/stop.h"

#include "base/clock.h"
#include "base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    FORCED_MS_MAX = 700, /* from the second signal to the end, with room for the last line */
    SAME_MS_MAX = 10,    /* timeout(1) sends its signal twice */
};

/* The handler's own; the process has one. */
static struct {
    int pipe;
    timer_t timer;
    const char *level;           /* journald's, of the last line */
    volatile int stops;          /* stop signals so far */
    volatile int64_t stopped_ms; /* CLOCK_MONOTONIC of the last one */
} handler;

static void end_at_once(void)
{
    static const char TEXT[] =
        "asked twice to stop, and a call still hangs: ending at once, nothing "
        "is lost by it: start again\n";

    log_write(handler.level, strlen(handler.level));
    log_write(TEXT, sizeof(TEXT) - 1);
    _exit(err_exit_code(ERR_FORCED));
}

static void pass_on(int number, siginfo_t *info, void *context)
{
    static const struct itimerspec LEFT = {.it_value.tv_nsec = FORCED_MS_MAX * 1000000L};
    const unsigned char byte = (unsigned char)number;
    const int kept = errno;

    (void)context;
    if (info->si_code == SI_TIMER) {
        end_at_once();
    }
    if (number == SIGTERM || number == SIGINT) {
        const int64_t now_ms = clock_monotonic_ms();

        if (handler.stops > 0 && now_ms - handler.stopped_ms <= SAME_MS_MAX) {
            return;
        }
        handler.stopped_ms = now_ms;
        if (++handler.stops == 2) {
            timer_settime(handler.timer, 0, &LEFT, NULL);
        }
    }
    while (write(handler.pipe, &byte, 1) < 0 && errno == EINTR) {
    }
    errno = kept;
}

static bool has_terminal(void)
{
    const int fd = open("/dev/tty", O_RDONLY | O_NOCTTY | O_CLOEXEC);

    if (fd >= 0) {
        close(fd);
    }
    return fd >= 0 || errno != ENXIO;
}

/* SIGHUP stays ignored if it was (nohup). */
static bool take_signals(struct err *err)
{
    static const int SIGNALS[] = {SIGTERM, SIGINT, SIGHUP, SIGUSR1};
    struct sigaction action = {.sa_sigaction = pass_on, .sa_flags = SA_RESTART | SA_SIGINFO};
    struct sigaction before;
    sigset_t taken;

    sigemptyset(&taken);
    sigfillset(&action.sa_mask);
    for (size_t i = 0; i < sizeof(SIGNALS) / sizeof(SIGNALS[0]); i++) {
        if (sigaction(SIGNALS[i], NULL, &before) != 0 ||
            (!(SIGNALS[i] == SIGHUP && before.sa_handler == SIG_IGN) &&
             sigaction(SIGNALS[i], &action, NULL) != 0)) {
            return err_set(err, ERR_FAILED, errno, "cannot take signals: %s", strerror(errno));
        }
        sigaddset(&taken, SIGNALS[i]);
    }
    signal(SIGPIPE, SIG_IGN);
    pthread_sigmask(SIG_UNBLOCK, &taken, NULL);
    return true;
}

bool stop_init(struct stop *stop, bool graceful, int64_t timeout_ms, struct err *err)
{
    struct sigevent last = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGTERM};
    int ends[2];

    *stop = (struct stop){
        .fd = -1, .graceful = graceful, .timeout_ms = timeout_ms, .had_terminal = has_terminal()};
    if (timer_create(CLOCK_MONOTONIC, &last, &handler.timer) != 0 ||
        pipe2(ends, O_NONBLOCK | O_CLOEXEC) != 0) {
        return err_set(err, ERR_FAILED, errno, "cannot prepare for signals: %s", strerror(errno));
    }
    stop->fd = ends[0];
    handler.pipe = ends[1];
    handler.level = log_to_journal() ? "<4>" : "";
    return take_signals(err);
}

static void stop_take(struct stop *stop, const char *what, const char *name)
{
    stop->signals++;
    if (stop->signals == 1) {
        stop->first_ms = clock_monotonic_ms();
    }
    if (stop_forced(stop)) {
        log_notice("%s%s: stopping at once", what, name);
        return;
    }
    log_notice("%s%s: finishing the batch under way, then stopping. The job stops at once if it "
               "gets a second signal, or if %" PRId64 " ms have passed (shutdown.timeout.ms)",
               what, name, stop->timeout_ms);
}

/* The kernel and the shell may both tell that the terminal was closed: that is one signal. */
static void take_hangup(struct stop *stop)
{
    if (!stop->had_terminal || has_terminal()) {
        stop->reload_wanted = true;
    } else if (stop->signals == 0) {
        stop_take(stop, "the terminal was closed", "");
    }
}

void stop_serve(struct stop *stop)
{
    unsigned char number;

    while (read(stop->fd, &number, 1) == 1) {
        if (number == SIGUSR1) {
            stop->state_wanted = true;
        } else if (number == SIGHUP) {
            take_hangup(stop);
        } else {
            stop_take(stop, "signal ", strsignal(number));
        }
    }
}

bool stop_requested(const struct stop *stop)
{
    return stop->signals > 0;
}

bool stop_forced(const struct stop *stop)
{
    if (stop->signals == 0) {
        return false;
    }
    return !stop->graceful || stop->signals > 1 ||
           clock_monotonic_ms() - stop->first_ms > stop->timeout_ms;
}
