#include "base/mem_watch.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/threads.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    /* For what the kernel charges to the group, and for what is taken between two looks. */
    MARGIN_BYTES = 6 << 20,
    BYTES_PER_US_MAX = 8192, /* no process touches fresh memory faster */
    PAUSE_US_MAX = 100'000,
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int64_t limit;
static char *last_words;
static int statm;

/* Without the pages of files, which the kernel takes back. */
static int64_t own_bytes(void)
{
    char text[128] = "", *at;
    int64_t resident;

    if (pread(statm, text, sizeof(text) - 1, 0) < 0) {
        return 0;
    }
    strtoll(text, &at, 10); /* the address space */
    resident = strtoll(at, &at, 10);
    return (resident - strtoll(at, NULL, 10)) * sysconf(_SC_PAGESIZE);
}

static void *keep_watch(void *)
{
    for (;;) {
        int64_t left, pause_us;

        pthread_mutex_lock(&lock);
        left = limit - own_bytes();
        if (left < MARGIN_BYTES) {
            log_error("%s", last_words);
            _exit(err_exit_code(ERR_SETTINGS));
        }
        pthread_mutex_unlock(&lock);
        pause_us = (left - MARGIN_BYTES / 2) / BYTES_PER_US_MAX;
        usleep((useconds_t)(pause_us < PAUSE_US_MAX ? pause_us : PAUSE_US_MAX));
    }
}

void mem_watch(int64_t limit_bytes, const char *message)
{
    const bool is_first = last_words == NULL;
    pthread_t thread;

    pthread_mutex_lock(&lock);
    limit = limit_bytes;
    free(last_words);
    last_words = mem_text(message);
    pthread_mutex_unlock(&lock);
    if (is_first) {
        statm = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
        if (statm >= 0 && threads_start(&thread, NULL, keep_watch, NULL) == 0) {
            pthread_detach(thread);
        }
    }
}
