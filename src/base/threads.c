#include "base/threads.h"

#include <assert.h>
#include <pthread.h>
#include <signal.h>

enum { COUNT_MAX = 16 };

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
    sigset_t all;
    sigset_t before;

    assert(count <= COUNT_MAX);
    sigfillset(&all); /* signals are for the main thread */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pthread_mutex_lock(&gate);
    while (failed == 0 && made < count) {
        failed = pthread_create(&threads[made], NULL, wait_for_the_others, &gate);
        made += failed == 0 ? 1 : 0;
    }
    pthread_mutex_unlock(&gate);
    for (unsigned i = 0; i < made; i++) {
        pthread_join(threads[i], NULL);
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return failed == 0;
}
