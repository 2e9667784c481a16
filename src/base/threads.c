/* Threads that can't be made.
 *
 * The kernel refuses a thread without saying why (EAGAIN). Usually one of two limits is reached:
 * the tasks of a control group (TasksMax= of a unit, --pids-limit of a container), or the processes
 * and threads of a user (ulimit -u). The files of a control group tell whether it is full. If none
 * is, it is the user's limit, which doesn't hold for root. */
#include "base/threads.h"

#include "base/control_group.h"
#include "base/text.h"

#include <assert.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum { COUNT_MAX = 16, LIMIT_TEXT_SIZE = 512, MORE_TASKS = 100 };

/* ── which limit ─────────────────────────────────────────────────────────────────────────────── */

struct full_group {
    char folder[CONTROL_GROUP_PATH_SIZE];
    int64_t most;
};

static bool is_full(const char *folder, void *arg)
{
    struct full_group *group = arg;
    int64_t tasks;

    snprintf(group->folder, sizeof(group->folder), "%s", folder);
    return control_group_number(folder, "pids.max", &group->most) &&
           control_group_number(folder, "pids.current", &tasks) && tasks >= group->most;
}

/* systemd can change the limit of its own groups while their processes run. */
static void describe_group(const struct full_group *group, char *text, size_t size)
{
    const char *unit = strrchr(group->folder, '/') + 1;
    const char *kind = strrchr(unit, '.');
    int used =
        snprintf(text, size,
                 "the control group %s may have %" PRId64 " processes and threads: ", group->folder,
                 group->most);

    if (used < 0 || (size_t)used >= size) {
        return;
    }
    if (kind != NULL && (strcmp(kind, ".service") == 0 || strcmp(kind, ".slice") == 0)) {
        char *word = text_shell_word(unit); /* systemd writes a '-' of an instance as \x2d */

        snprintf(text + used, size - (size_t)used, "systemctl set-property %s TasksMax=%" PRId64,
                 word, group->most + MORE_TASKS);
        free(word);
    } else {
        snprintf(text + used, size - (size_t)used,
                 "raise TasksMax= of its unit, or --pids-limit of its container");
    }
}

void threads_limit(char *text, size_t size)
{
    struct full_group group;
    struct rlimit limit;

    if (control_groups_look("pids", is_full, &group)) {
        describe_group(&group, text, size);
    } else if (geteuid() != 0 && getrlimit(RLIMIT_NPROC, &limit) == 0 &&
               limit.rlim_cur != RLIM_INFINITY) {
        snprintf(text, size,
                 "user %u may have %ju processes and threads: raise LimitNPROC= of the unit, or "
                 "ulimit -u",
                 (unsigned)geteuid(), (uintmax_t)limit.rlim_cur);
    } else {
        snprintf(text, size,
                 "the machine has no memory for it, or as many threads as kernel.threads-max and "
                 "kernel.pid_max allow");
    }
}

/* ── trying ──────────────────────────────────────────────────────────────────────────────────── */

static void *wait_for_the_others(void *gate)
{
    pthread_mutex_lock(gate);
    pthread_mutex_unlock(gate);
    return NULL;
}

bool threads_try(unsigned count, struct err *err)
{
    pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
    pthread_t threads[COUNT_MAX];
    char limit[LIMIT_TEXT_SIZE];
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
    if (failed != 0) {
        threads_limit(limit, sizeof(limit)); /* while those that were made still count */
    }
    pthread_mutex_unlock(&gate);
    for (unsigned i = 0; i < made; i++) {
        pthread_join(threads[i], NULL);
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return failed == 0 || err_set(err, ERR_TEMPORARY, failed, "%s", limit);
}
