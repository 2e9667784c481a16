/* When a reading that gets nothing begins again: fetch.timeout.ms and task.max.failures. A read
 * task is one partition's range in one batch. Pure: no clock, no client.
 *
 *               waited for fetch.timeout.ms        for the task.max.failures-th time:
 *                                                  the batch fails
 *        ┌─────────┐ ───────────────► ┌────────┐ ─────────────────────► ┌─────────┐
 *   ────►│ RUNNING │  fresh consumer  │ FAILED │      back-off over     │ RESTING │
 *        └──┬──────┘ ◄─────────────── └────────┘ ◄───────────────────── └────┬────┘
 *           │   ▲ ▲                        │     the batch begins again      │
 *  finished │   │ └─ something came after all                                │
 *           ▼   └───────────────────────────────── something came after all ─┘
 *         DONE
 *
 * When a batch fails, its plan stays, and so does everything delivered: only reading begins again.
 * After a back-off the tasks that rest get a fresh consumer, and all tasks count their failures
 * from
 * 0. Running tasks go on meanwhile. A task that rests is still asked for records, so its rest ends
 * as soon as the broker is back.
 *
 * Each time the batch begins again without a record of the task, the task's next attempts may take
 * twice as long, up to READ_TASK_DOUBLINGS_MAX times. Each fresh consumer begins at the next record
 * needed: if more aborted data stands before that record than a broker sends within the time-out,
 * no attempt of the same length would ever reach the record.
 *
 * Only time in which the broker owed an answer counts: the time between two looks that both found
 * nothing. At most READ_TASK_LOOK_MS of it count, since a longer time between two looks is our own
 * (the output was full, a slice was committed, the process stood still). */
#ifndef RETRY_POLICY_H
#define RETRY_POLICY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    READ_TASK_LOOK_MS = 1000,
    READ_TASK_REST_MS = 1000, /* the first back-off; each further one in a row is twice as long */
    READ_TASK_REST_MS_MAX = 60000,
    READ_TASK_DOUBLINGS_MAX = 6,
};

enum read_task_state { READ_TASK_RUNNING, READ_TASK_FAILED, READ_TASK_RESTING, READ_TASK_DONE };

/* What a look at a task found. */
enum read_task_found {
    READ_TASK_CAME,    /* records, or the position moved over what can't be read */
    READ_TASK_NOTHING, /* no record, though the broker owes an answer */
    READ_TASK_EXCUSED, /* no record, for another reason: it isn't judged here */
    READ_TASK_FINISHED,
};

struct read_task {
    enum read_task_state state;
    int64_t failures;  /* attempts that failed since the batch began, or began again */
    int64_t rests;     /* how often it has rested since a record last came */
    int64_t waited_ms; /* for the broker, since the attempt began or a record last came */
    int64_t asked_ms;  /* when the last look found nothing; 0 = it found something */
};

struct retry_policy {
    int64_t timeout_ms;
    int64_t failures_max;
    struct read_task *tasks;
    size_t count;
    int64_t rest_until_ms; /* the batch has failed and begins again then; 0 = it hasn't failed */
};

/* `room` is the caller's, for `count` tasks, which all are running then. */
void retry_policy_init(struct retry_policy *policy, struct read_task *room, size_t count,
                       int64_t timeout_ms, int64_t failures_max);

/* Records what a look at tasks[index] found. now_ms: always of the same monotonic clock. */
void retry_policy_note(struct retry_policy *policy, size_t index, enum read_task_found found,
                       int64_t now_ms);

/* Lets the tasks fail that have waited too long, and the batch with them if need be. */
enum retry_policy_verdict {
    RETRY_POLICY_GO_ON,
    RETRY_POLICY_FAILED,  /* some tasks are FAILED: they need a fresh consumer */
    RETRY_POLICY_EXPIRED, /* the batch has failed: some tasks rest, others may be FAILED */
    RETRY_POLICY_RESTED,  /* the batch begins again: the tasks that rested are FAILED */
};
enum retry_policy_verdict retry_policy_judge(struct retry_policy *policy, int64_t now_ms);

/* How long an attempt may take for a task that has rested so often since a record last came. */
int64_t retry_policy_attempt_ms(const struct retry_policy *policy, int64_t rests);

/* How long a task's rest lasts: its first, second, … in a row. */
int64_t retry_policy_rest_ms(int64_t rests);

/* tasks[index], which has failed, runs again with a fresh consumer. */
void retry_policy_restarted(struct retry_policy *policy, size_t index);

/* How many tasks are in that state; their indexes go to `indexes_out` (room for all, or NULL). */
size_t retry_policy_list(const struct retry_policy *policy, enum read_task_state state,
                         size_t *indexes_out);

#endif
