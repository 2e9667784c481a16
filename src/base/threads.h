/* Whether this process may make more threads. Any thread. */
#ifndef THREADS_H
#define THREADS_H

#include <stdbool.h>

/* For the message about a thread that was refused. The kernel doesn't say which limit it was. */
#define THREADS_ADVICE                                                                             \
    "raise the limit on threads (TasksMax= of a unit, --pids-limit of a container, ulimit -u)"

/* Makes `count` threads at once, which end again. For libraries that don't report a refused thread.
 * False: a limit forbids it. */
bool threads_try(unsigned count);

#endif
