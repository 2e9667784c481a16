#include "base/mem_watch.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/threads.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/sysinfo.h>
#include <unistd.h>

enum {
    WATCH_MS = 60'000,
    /* For what the kernel charges to the group, and for what is taken between two looks. */
    MARGIN_BYTES = 6 << 20,
    BYTES_PER_US_MAX = 8192, /* no process touches fresh memory faster */
    PAUSE_US_MAX = 100'000,
    SPARE_BYTES = 48 << 20, /* in the advised limit, beyond the need */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct {
    int64_t until_ms, need_bytes, limit_bytes;
    char *cause;
    bool has_thread;
} watch;

/* Without the pages of files, which the kernel takes back. */
static int64_t own_bytes(int statm)
{
    char text[128] = "", *at;
    int64_t resident;

    if (pread(statm, text, sizeof(text) - 1, 0) < 0) {
        return 0;
    }
    (void)strtoll(text, &at, 10); /* the address space */
    resident = strtoll(at, &at, 10);
    return (resident - strtoll(at, NULL, 10)) * sysconf(_SC_PAGESIZE);
}

/* How long nothing can happen. */
static useconds_t look(int statm)
{
    const int64_t own = own_bytes(statm);
    int64_t pause_us;

    if (watch.limit_bytes - own < MARGIN_BYTES) {
        watch.limit_bytes = mem_limit(); /* it may have been raised meanwhile */
    }
    if (watch.limit_bytes - own < MARGIN_BYTES) {
        log_error("%s, and the job needs more than the %" PRId64 " MiB of memory that it may take. "
                  "Nothing is lost: raise the memory limit of its container or service to "
                  "%" PRId64 " MiB",
                  watch.cause, watch.limit_bytes >> 20, (watch.need_bytes + SPARE_BYTES) >> 20);
        _exit(err_exit_code(ERR_SETTINGS));
    }
    pause_us = (watch.limit_bytes - own - MARGIN_BYTES / 2) / BYTES_PER_US_MAX;
    return (useconds_t)(pause_us < PAUSE_US_MAX ? pause_us : PAUSE_US_MAX);
}

static void *keep_watch(void *)
{
    const int statm = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);

    pthread_mutex_lock(&lock);
    while (statm >= 0 && clock_monotonic_ms() < watch.until_ms) {
        const useconds_t pause_us = look(statm);

        pthread_mutex_unlock(&lock);
        usleep(pause_us);
        pthread_mutex_lock(&lock);
    }
    watch.has_thread = false;
    pthread_mutex_unlock(&lock);
    if (statm >= 0) {
        close(statm);
    }
    return NULL;
}

/* The kernel may swap there, and kill nobody. */
static bool machine_has_swap(void)
{
    struct sysinfo machine;

    return sysinfo(&machine) == 0 && machine.totalswap > 0;
}

void mem_watch(int64_t need_bytes, const char *cause)
{
    const int64_t limit_bytes = mem_limit(), now_ms = clock_monotonic_ms();
    pthread_t thread;

    if (need_bytes <= limit_bytes) {
        return;
    }
    pthread_mutex_lock(&lock);
    if (now_ms >= watch.until_ms || need_bytes > watch.need_bytes) {
        log_info("%s: the job may need up to %" PRId64 " MiB of memory", cause,
                 (need_bytes + SPARE_BYTES) >> 20);
        watch.need_bytes = need_bytes;
        free(watch.cause);
        watch.cause = mem_text(cause);
    }
    watch.limit_bytes = limit_bytes;
    watch.until_ms = now_ms + WATCH_MS;
    if (!watch.has_thread && !machine_has_swap() &&
        threads_start(&thread, NULL, keep_watch, NULL) == 0) {
        watch.has_thread = true;
        pthread_detach(thread);
    }
    pthread_mutex_unlock(&lock);
}
