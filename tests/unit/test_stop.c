/* What SIGHUP means, with a terminal and without one, and what a second stop signal does. Each test
 * runs in a child process, which may have a terminal of its own. */
#include "job/runtime/stop.h"

#include <poll.h>
#include <pty.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

enum { WAIT_MS = 10000, RELOADS = 3, STOPS, STOPS_AT_ONCE, FAILS };

/* Returns what the signal asked for. `ready`: told when signals may come. */
static int serve(int ready)
{
    struct stop stop;
    struct err err;
    struct pollfd signal_there = {.events = POLLIN};

    if (!stop_init(&stop, true, WAIT_MS, &err) || write(ready, "", 1) != 1) {
        return FAILS;
    }
    signal_there.fd = stop.fd;
    while (poll(&signal_there, 1, WAIT_MS) < 0) { /* the signal itself ends the first one */
    }
    stop_serve(&stop);
    raise(SIGHUP); /* as a shell does that passes it on */
    stop_serve(&stop);
    return stop_forced(&stop) ? STOPS_AT_ONCE : stop_requested(&stop) ? STOPS : RELOADS;
}

/* What a process with a terminal does after a SIGHUP, which `close_it` sends by closing that. */
static int after_hangup(bool close_it)
{
    int terminal;
    int ready[2];
    char byte;
    pid_t child;
    int status;

    assert_int_equal(pipe(ready), 0);
    child = forkpty(&terminal, NULL, NULL, NULL);
    assert_true(child >= 0);
    if (child == 0) {
        _exit(serve(ready[1]));
    }
    assert_int_equal(read(ready[0], &byte, 1), 1);
    if (close_it) {
        close(terminal);
    } else {
        kill(child, SIGHUP);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    close(ready[0]);
    close(ready[1]);
    if (!close_it) {
        close(terminal);
    }
    return WEXITSTATUS(status);
}

static void a_closed_terminal_ends_the_process_in_order(void **state)
{
    (void)state;
    assert_int_equal(after_hangup(true), STOPS);
}

static void a_hangup_with_a_terminal_reads_the_settings_again(void **state)
{
    (void)state;
    assert_int_equal(after_hangup(false), RELOADS);
}

/* The second one comes after `pause_ms`. Then the main thread hangs in a call. */
static int after_two_signals(int pause_ms, int hang_s)
{
    int status;
    pid_t child = fork();

    assert_true(child >= 0);
    if (child == 0) {
        struct timespec pause = {.tv_nsec = pause_ms * 1000000L};
        struct timespec hang = {.tv_sec = hang_s};
        struct stop stop;
        struct err err;

        if (!stop_init(&stop, true, WAIT_MS, &err)) {
            _exit(FAILS);
        }
        raise(SIGTERM);
        if (pause_ms > 0) { /* even a sleep of 0 gives the processor away */
            nanosleep(&pause, NULL);
        }
        raise(SIGTERM);
        while (nanosleep(&hang, &hang) != 0) {
        }
        stop_serve(&stop);
        _exit(stop_forced(&stop) ? STOPS_AT_ONCE : stop_requested(&stop) ? STOPS : FAILS);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void a_second_signal_ends_a_process_that_hangs(void **state)
{
    (void)state;
    assert_int_equal(after_two_signals(100, WAIT_MS / 1000), err_exit_code(ERR_FORCED));
}

/* On a machine that pauses this process between them, they are two. */
static void two_signals_at_once_are_one(void **state)
{
    int tries = 0;

    (void)state;
    while (after_two_signals(0, 0) != STOPS) {
        assert_true(++tries < 5);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_closed_terminal_ends_the_process_in_order),
        cmocka_unit_test(a_hangup_with_a_terminal_reads_the_settings_again),
        cmocka_unit_test(a_second_signal_ends_a_process_that_hangs),
        cmocka_unit_test(two_signals_at_once_are_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
