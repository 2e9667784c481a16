/* The states of read tasks; the header has the drawing. */
#include "parts/slow/retry_policy.h"

#include <assert.h>

void retry_policy_init(struct retry_policy *policy, struct read_task *room, size_t count,
                       int64_t timeout_ms, int64_t failures_max)
{
    assert(timeout_ms > 0 && failures_max > 0);
    *policy = (struct retry_policy){
        .timeout_ms = timeout_ms, .failures_max = failures_max, .tasks = room, .count = count};
    for (size_t i = 0; i < count; i++) {
        room[i] = (struct read_task){.state = READ_TASK_RUNNING};
    }
}

/* ── moves ───────────────────────────────────────────────────────────────────────────────────── */

static bool is_allowed(enum read_task_state from, enum read_task_state to)
{
    static const bool ALLOWED[][READ_TASK_DONE + 1] = {
        [READ_TASK_RUNNING] = {[READ_TASK_FAILED] = true, [READ_TASK_DONE] = true},
        [READ_TASK_FAILED] =
            {[READ_TASK_RUNNING] = true, [READ_TASK_RESTING] = true, [READ_TASK_DONE] = true},
        [READ_TASK_RESTING] =
            {[READ_TASK_RUNNING] = true, [READ_TASK_FAILED] = true, [READ_TASK_DONE] = true},
        [READ_TASK_DONE] = {false},
    };

    return ALLOWED[from][to];
}

static void move(struct read_task *task, enum read_task_state to)
{
    assert(is_allowed(task->state, to));
    task->state = to;
    task->waited_ms = 0;
    task->asked_ms = 0;
}

static void rest_ends(struct retry_policy *policy)
{
    policy->rest_until_ms = 0;
    for (size_t i = 0; i < policy->count; i++) {
        policy->tasks[i].failures = 0;
    }
}

/* ── looks ───────────────────────────────────────────────────────────────────────────────────── */

static void came(struct retry_policy *policy, struct read_task *task)
{
    bool rested = task->state == READ_TASK_RESTING;

    task->rests = 0;
    task->waited_ms = task->asked_ms = 0;
    if (task->state != READ_TASK_RUNNING) {
        move(task, READ_TASK_RUNNING);
    }
    if (rested && retry_policy_list(policy, READ_TASK_RESTING, NULL) == 0) {
        rest_ends(policy);
    }
}

void retry_policy_note(struct retry_policy *policy, size_t index, enum read_task_found found,
                       int64_t now_ms)
{
    struct read_task *task = &policy->tasks[index];
    int64_t since_ms;

    assert(index < policy->count && task->state != READ_TASK_DONE);
    switch (found) {
    case READ_TASK_CAME:
        came(policy, task);
        break;
    case READ_TASK_FINISHED:
        came(policy, task);
        move(task, READ_TASK_DONE);
        break;
    case READ_TASK_EXCUSED:
        task->asked_ms = 0;
        break;
    case READ_TASK_NOTHING:
        since_ms = task->asked_ms > 0 ? now_ms - task->asked_ms : 0;
        task->waited_ms += since_ms < READ_TASK_LOOK_MS ? since_ms : READ_TASK_LOOK_MS;
        task->asked_ms = now_ms;
        break;
    }
}

/* ── judging ─────────────────────────────────────────────────────────────────────────────────── */

int64_t retry_policy_rest_ms(int64_t rests)
{
    int64_t rest_ms = READ_TASK_REST_MS;

    assert(rests > 0);
    for (int64_t i = 1; i < rests && rest_ms < READ_TASK_REST_MS_MAX; i++) {
        rest_ms *= 2;
    }
    return rest_ms < READ_TASK_REST_MS_MAX ? rest_ms : READ_TASK_REST_MS_MAX;
}

int64_t retry_policy_attempt_ms(const struct retry_policy *policy, int64_t rests)
{
    assert(rests >= 0);
    return policy->timeout_ms << (rests < READ_TASK_DOUBLINGS_MAX ? rests
                                                                  : READ_TASK_DOUBLINGS_MAX);
}

/* The batch fails; or it has failed before, and one more task rests until it begins again. */
static void rest(struct retry_policy *policy, struct read_task *task, int64_t now_ms)
{
    move(task, READ_TASK_RESTING);
    task->rests++;
    if (policy->rest_until_ms == 0) {
        policy->rest_until_ms = now_ms + retry_policy_rest_ms(task->rests);
    }
}

static bool rest_is_over(struct retry_policy *policy, int64_t now_ms)
{
    if (policy->rest_until_ms == 0 || now_ms < policy->rest_until_ms) {
        return false;
    }
    rest_ends(policy);
    for (size_t i = 0; i < policy->count; i++) {
        if (policy->tasks[i].state == READ_TASK_RESTING) {
            move(&policy->tasks[i], READ_TASK_FAILED);
        }
    }
    return true;
}

enum retry_policy_verdict retry_policy_judge(struct retry_policy *policy, int64_t now_ms)
{
    bool expired = false;
    bool failed = false;

    if (rest_is_over(policy, now_ms)) {
        return RETRY_POLICY_RESTED;
    }
    for (size_t i = 0; i < policy->count; i++) {
        struct read_task *task = &policy->tasks[i];

        if (task->state == READ_TASK_RUNNING &&
            task->waited_ms >= retry_policy_attempt_ms(policy, task->rests)) {
            move(task, READ_TASK_FAILED);
            if (++task->failures >= policy->failures_max) {
                rest(policy, task, now_ms);
                expired = true;
            }
        }
        failed |= task->state == READ_TASK_FAILED;
    }
    if (expired) {
        return RETRY_POLICY_EXPIRED;
    }
    return failed ? RETRY_POLICY_FAILED : RETRY_POLICY_GO_ON;
}

void retry_policy_restarted(struct retry_policy *policy, size_t index)
{
    assert(index < policy->count && policy->tasks[index].state == READ_TASK_FAILED);
    move(&policy->tasks[index], READ_TASK_RUNNING);
}

size_t retry_policy_list(const struct retry_policy *policy, enum read_task_state state,
                         size_t *indexes_out)
{
    size_t count = 0;

    for (size_t i = 0; i < policy->count; i++) {
        if (policy->tasks[i].state == state) {
            if (indexes_out != NULL) {
                indexes_out[count] = i;
            }
            count++;
        }
    }
    return count;
}
