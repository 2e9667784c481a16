/* What signals ask for: SIGTERM and SIGINT a stop, SIGUSR1 a look at the state, SIGHUP that the
 * settings are read again. If SIGHUP was ignored at the start (nohup), it stays so. It also comes
 * when somebody closes the process's terminal: then it asks for a stop, since nobody would see the
 * process any longer.
 *
 * The first stop signal asks for a graceful stop (or a forced one, when graceful is off); the
 * second one, or the end of the time given, forces it. After the second one the process ends within
 * a second, whatever it does: with 75, as after a kill. Main thread. */
#ifndef STOP_H
#define STOP_H

#include "base/err.h"

struct stop {
    int fd; /* readable when a signal came */
    bool graceful;
    int64_t timeout_ms;
    bool had_terminal;  /* at the start */
    unsigned signals;   /* stop signals so far */
    int64_t first_ms;   /* CLOCK_MONOTONIC of the first */
    bool state_wanted;  /* SIGUSR1 came; the caller clears it */
    bool reload_wanted; /* SIGHUP came; the caller clears it */
};

MUST_CHECK bool stop_init(struct stop *stop, bool graceful, int64_t timeout_ms, struct err *err);

/* Takes the signals that came. Cheap; call it in every pass of a loop. */
void stop_serve(struct stop *stop);

bool stop_requested(const struct stop *stop);
bool stop_forced(const struct stop *stop);

#endif
