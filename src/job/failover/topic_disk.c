/* K15, the bad disk. A process stays in the standbys' group only while its disk works.
 *
 *     the disk is full     the process leaves the group, and waits for room
 *     the disk hangs       the process gives no sign of life, so nobody serves the group. After
 *                          max.poll.interval.ms librdkafka ends its heartbeats
 *
 * In both cases the process keeps running. When its disk works again, it continues as a frozen
 * process does: its next sync shows whether a standby has fenced it. So a job without a standby
 * never stops for its disk.
 *
 * A service manager may restart the process at once. It then must not get the job back. */
#include "job/failover/ledger_topic_internal.h"

#include "base/clock.h"

#include <fcntl.h>
#include <unistd.h>

void ledger_topic_alive(struct ledger_topic *it, bool is_full)
{
    struct err ignored; /* ledger_topic_step finds it again */

    /* Before the fence, standby_await_turn serves the group. */
    if (it == NULL || it->writer.producer == NULL || it->membership == NULL ||
        clock_monotonic_ms() - it->served_ms < WAIT_STEP_MS) {
        return;
    }
    it->served_ms = clock_monotonic_ms();
    if (is_full) {
        membership_step_aside(it->membership);
    } else {
        (void)!standby_step(it, &ignored);
    }
}

/* The others learn of a rebalance with their next heartbeat. A process that is back before that may
 * be chosen again. */
void ledger_topic_give_way(struct ledger_topic *it, const struct err *err)
{
    struct err stopped = *err;
    struct wait wait;

    if (it == NULL || it->membership == NULL || err->kind != ERR_LEDGER_FULL) {
        return;
    }
    membership_step_aside(it->membership);
    membership_free(it->membership);
    it->membership = NULL;
    wait_tell("%s", err->text);
    wait_init(&wait, &it->patience);
    (void)!wait_pause(&wait, it->config->session_timeout_ms, &stopped);
}

/* This process has just written its pid into the lock's file, so the sync needs the disk. An error
 * is left to the ledger, which has the advice for it. */
void topic_await_disk(const struct ledger_topic *it)
{
    const int fd = open(it->file.lock_path, O_RDONLY | O_CLOEXEC);

    if (fd >= 0) {
        (void)fsync(fd);
        close(fd);
    }
}
