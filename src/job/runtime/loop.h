/* The main thread's loop: whoever waits turns it, so that everything else goes on meanwhile.
 *
 * Rooms above register tasks; the loop knows none of them. A call that waits for a broker takes
 * loop_patience instead: no task's step runs then, but each task's `alive` does. Main thread. */
#ifndef LOOP_H
#define LOOP_H

#include "base/err.h"
#include "base/wait.h"
#include "job/runtime/stop.h"

#include <stddef.h>

struct loop_task {
    const char *name;
    /* Once a turn, never inside a ledger transaction; NULL = nothing. It may wait with
     * loop_patience, never with loop_turn. */
    bool (*step)(void *arg, struct err *err);
    void (*alive)(void *arg); /* also while a call waits or the ledger is busy; NULL = nothing */
    /* Readable: step has something to do; −1 = nothing now. The step must clear it, or no wait
     * would sleep. */
    int (*fd)(void *arg);
    void *arg;
};

enum { LOOP_TASKS_MAX = 16 };

struct loop {
    struct loop_task tasks[LOOP_TASKS_MAX];
    size_t count;
    bool turning;
    struct stop stop;
    bool batch_active; /* a batch is under way: only a forced stop ends a wait */
};

/* Steps run in the order in which the tasks were added. */
void loop_add(struct loop *loop, const struct loop_task *task);

/* Lets every task do a step. Call it at least every 100 ms. Errors: those of the steps. */
MUST_CHECK bool loop_turn(struct loop *loop, struct err *err);

/* Waits until any task's descriptor is readable, at most timeout_ms. */
void loop_wait(struct loop *loop, int timeout_ms);

/* … or `fd`, which the caller clears; −1 = none. */
void loop_wait_for(struct loop *loop, int fd, int timeout_ms);

/* For a caller that doesn't turn the loop, so that no step clears its descriptor. Only a signal
 * ends it early. */
void loop_sleep(struct loop *loop, int timeout_ms);

/* Before another attempt at something that has failed `failures` times in a row: waits 100 ms,
 * twice as long each time, at most 5 s; not at all before the first one. ERR_STOPPED: asked to
 * stop. */
MUST_CHECK bool loop_back_off(struct loop *loop, int64_t failures, struct err *err);

/* For calls that wait. A stop ends them: at once while no batch is under way, else when it is
 * forced. timeout_ms −1 = without end. */
struct patience loop_patience(struct loop *loop, int64_t timeout_ms);

/* Runs the tasks' `alive`. */
void loop_alive(struct loop *loop);

#endif
