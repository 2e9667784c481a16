#include "base/threads.h"

#include <assert.h>
#include <pthread.h>
#include <signal.h>
#include <time.h>

enum { COUNT_MAX = 16 };

int threads_start(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *),
                  void *arg)
{
    sigset_t all;
    sigset_t before;
    int failed;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    failed = pthread_create(thread, attributes, run, arg);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return failed;
}

static void *wait_for_the_others(void *gate)
{
    pthread_mutex_lock(gate);
    pthread_mutex_unlock(gate);
    return NULL;
}

bool threads_try(unsigned count)
{
    pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
    pthread_t threads[COUNT_MAX];
    unsigned made = 0;
    int failed = 0;

    assert(count <= COUNT_MAX);
    pthread_mutex_lock(&gate);
    while (failed == 0 && made < count) {
        failed = threads_start(&threads[made], NULL, wait_for_the_others, &gate);
        made += failed == 0 ? 1 : 0;
    }
    pthread_mutex_unlock(&gate);
    for (unsigned i = 0; i < made; i++) {
        pthread_join(threads[i], NULL);
    }
    return failed == 0;
}

void threads_condition_init(pthread_cond_t *condition)
{
    pthread_condattr_t monotonic;

    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(condition, &monotonic);
    pthread_condattr_destroy(&monotonic);
}
