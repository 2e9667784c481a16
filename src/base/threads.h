/* Starts threads, and tells whether this process may make more of them. Any thread. */
#ifndef THREADS_H
#define THREADS_H

#include <pthread.h>

/* For the message about a thread that was refused. The kernel doesn't say which limit it was. */
#define THREADS_ADVICE                                                                             \
    "raise the limit on threads (TasksMax= of a unit, --pids-limit of a container, ulimit -u)"

/* As pthread_create. The thread blocks all signals: they are for the main thread. */
int threads_start(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *),
                  void *arg);

/* As pthread_cond_init, for time-outs by CLOCK_MONOTONIC. The portable archive's glibc has no
 * pthread_cond_clockwait. */
void threads_condition_init(pthread_cond_t *condition);

/* Makes `count` threads at once, which end again. For libraries that don't report a refused thread.
 * False: a limit forbids it. */
bool threads_try(unsigned count);

#endif
