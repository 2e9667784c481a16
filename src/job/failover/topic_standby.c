/* K13, the standby. All processes of the job join a consumer group that has the name of
 * ledger.topic, and subscribe to its one partition. Whoever gets that takes over.
 *
 * The group only chooses, so that two machines don't take turns for ever. The fence gives safety.
 * So a process that loses the partition works on until it is fenced.
 *
 * A process that may not run the job stays outside the group, and so never has the partition. */
#include "job/failover/ledger_topic_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "config/config_tools.h"
#include "kafka/group_members.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    STEP_MS = 100,
    LOOK_MS = 5000,      /* between two looks at the topic; a member adds session.timeout.ms */
    REBALANCE_MS = 4000, /* beyond session.timeout.ms, until a dead member's partition is given */
    OUTSIDE_MS = 10000,  /* the same, until it is trouble that the group hasn't taken us in */
};

/* A restart on the same disk gets its partition back at once, as a static member. All disks have
 * the same ledger, so its lock names the disk: that file is never copied or replaced. */
static char *standby_instance(const struct ledger_topic *it)
{
    struct statx lock = {0};
    char host[HOST_NAME_MAX + 1] = "";
    char *text;
    uint64_t hash;

    (void)statx(AT_FDCWD, it->file.lock_path, 0, STATX_INO | STATX_BTIME, &lock);
    (void)gethostname(host, sizeof(host) - 1);
    text = mem_print("%s %s %llu %lld.%u", host, it->file.path, lock.stx_ino, lock.stx_btime.tv_sec,
                     lock.stx_btime.tv_nsec);
    hash = bytes_fnv(0, (struct bytes){text, (int64_t)strlen(text)});
    free(text);
    return mem_print("disk-%016" PRIx64, hash);
}

static bool standby_join(struct ledger_topic *it, struct err *err)
{
    char *instance = standby_instance(it);
    const struct membership_options options = {
        .group = it->name, .topics = &it->subscription, .instance = instance};
    bool ok;

    topic_await_disk(it);
    strlist_add(&it->subscription, mem_text(it->name));
    ok = membership_new(it->config, &options, &it->membership, err) &&
         membership_subscribe(it->membership, err);
    free(instance);
    return ok;
}

bool standby_step(struct ledger_topic *it, struct err *err)
{
    const struct membership_partition *partitions;
    size_t count;
    enum membership_change change;

    if (!membership_step(it->membership, err)) {
        return err->cause == RD_KAFKA_RESP_ERR_FENCED_INSTANCE_ID &&
               err_set(err, ERR_RESTART, err->cause,
                       "a clone of this machine runs the job, too. Stop the job here, delete %s, "
                       "and start it again",
                       it->file.lock_path);
    }
    change = membership_waiting(it->membership, &partitions, &count);
    if (change == MEMBERSHIP_SAME) {
        return true;
    }
    it->is_chosen = change == MEMBERSHIP_GIVEN;
    return membership_accept(it->membership, err);
}

static bool standby_refuse_running(const struct ledger_topic *it, struct err *err)
{
    return err_set(err, ERR_LOCKED, 0,
                   "another process runs the job, here or on another machine: it is in the group "
                   "'%s'. Stop the standbys first, and then that process",
                   it->name);
}

/* We have the disk's lock, so a member of this disk is dead, or it is we. A member that doesn't
 * find itself has no true answer. */
static bool standby_ask_alone(struct ledger_topic *it, bool *is_alone_out, struct err *err)
{
    rd_kafka_event_t *group = NULL;
    char *instance;
    size_t own = 0;

    if (!group_members_ask(it->admin, it->name, &it->patience, &group, err)) {
        return false;
    }
    instance = standby_instance(it);
    for (size_t i = 0; i < group_members_count(group); i++) {
        const char *name = rd_kafka_MemberDescription_group_instance_id(group_members_at(group, i));

        own += name != NULL && strcmp(name, instance) == 0;
    }
    *is_alone_out = own == group_members_count(group) && (own > 0 || it->membership == NULL);
    rd_kafka_event_destroy(group);
    free(instance);
    return true;
}

bool standby_await_alone(struct ledger_topic *it, struct err *err)
{
    const int64_t end_ms = clock_monotonic_ms() + it->config->session_timeout_ms + REBALANCE_MS;
    struct wait wait;
    bool is_alone;

    wait_init(&wait, &it->patience);
    while (standby_ask_alone(it, &is_alone, err)) {
        if (is_alone) {
            return true;
        }
        /* A member that has the partition must not keep it from the others. */
        if (it->membership != NULL || clock_monotonic_ms() >= end_ms || !wait_check(&wait, err)) {
            return standby_refuse_running(it, err);
        }
        poll(NULL, 0, STEP_MS);
    }
    return false;
}

bool standby_stay_out(struct ledger_topic *it, bool is_new, struct err *err)
{
    const int64_t end_ms = clock_monotonic_ms() + LOOK_MS;
    struct wait wait;

    standby_leave(it);
    if (is_new) {
        log_warning("%s", it->obstacle.text);
    }
    wait_init(&wait, &it->patience);
    wait_tell("%s", it->obstacle.text);
    while (clock_monotonic_ms() < end_ms) {
        if (!wait_check(&wait, err)) {
            return false;
        }
        poll(NULL, 0, STEP_MS);
    }
    return true;
}

static void standby_tell_outside(const struct ledger_topic *it, bool *is_told)
{
    wait_tell_brokers("the group '%s' hasn't taken this process in", it->name);
    if (!*is_told) {
        log_warning("%s; trying again. Check that the brokers are reachable, that they allow a "
                    "session.timeout.ms of %" PRId64
                    ", and that the job's user may read the group. To grant that ACL: %s",
                    wait_reason(), it->config->session_timeout_ms,
                    config_tools_grant(it->config, SIDE_INPUTS, "Read", "group", it->name).text);
    }
    *is_told = true;
}

bool standby_await_turn(struct ledger_topic *it, bool waits, bool *is_due_out, struct err *err)
{
    const int64_t session_ms = it->config->session_timeout_ms;
    const int64_t end_ms = clock_monotonic_ms() + session_ms + LOOK_MS;
    int64_t inside_ms = clock_monotonic_ms(); /* when we were last in the group, */
    int64_t outside_ms = inside_ms;           /* … and when we last weren't */
    bool is_told = false;
    struct wait wait;

    wait_init(&wait, &it->patience);
    if (it->membership == NULL && !standby_join(it, err)) {
        return false;
    }
    while (standby_step(it, err) && wait_check(&wait, err)) {
        const int64_t now_ms = clock_monotonic_ms();
        const bool is_inside = membership_is_there(it->membership);
        struct pollfd fd = {.fd = membership_fd(it->membership), .events = POLLIN};

        if (waits && is_inside && !it->is_chosen && !admit_store_first_look(it, err)) {
            return false;
        }
        *is_due_out = !it->is_chosen;
        if (it->is_chosen || (waits && is_inside && now_ms >= end_ms)) {
            it->is_standby = !it->is_chosen;
            wait_over();
            return true;
        }
        *(is_inside ? &inside_ms : &outside_ms) = now_ms;
        if (!waits && now_ms - outside_ms >= session_ms + REBALANCE_MS) {
            return standby_refuse_running(it, err);
        }
        if (is_inside && waits && !it->is_standby) {
            log_notice("standby: another process runs the job; this one takes over when that "
                       "process ends");
            it->is_standby = true;
        }
        if (is_inside) {
            wait_over();
        } else if (now_ms - inside_ms >= session_ms + OUTSIDE_MS) {
            standby_tell_outside(it, &is_told);
        }
        poll(&fd, 1, STEP_MS);
    }
    return false;
}

void standby_leave(struct ledger_topic *it)
{
    if (it->membership != NULL) {
        membership_step_aside(it->membership);
    }
    membership_free(it->membership);
    strlist_deinit(&it->subscription);
    it->membership = NULL;
    it->is_chosen = it->is_standby = false;
}
