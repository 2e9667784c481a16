/* Tells others how the job is: the service manager (sd_notify.h), metrics.file (metrics.h),
 * http.listen (http.h) and, through the ledger's lock, oncesink-recover status. Nothing here waits,
 * and only status_listen fails: what can't be written is a warning. Main thread. */
#ifndef STATUS_H
#define STATUS_H

#include "runtime/runtime.h"
#include "parts/status/http.h"
#include "parts/status/sd_notify.h"

/* What only the rooms above know. The job fills it; nothing here looks back. */
struct status_snapshot {
    /* What keeps the job from its work now, or slows it down; "" = nothing. Whoever shows a
     * reason takes it from here. */
    char trouble[LEDGER_TROUBLE_SIZE];
    bool held_up; /* it can't go on before that is over */

    int64_t marked;                    /* the last batch whose mark is in the group, 0 = none */
    uint64_t in_flight;                /* records sent and not acknowledged */
    int64_t acknowledged;              /* records of the batch under way that are delivered */
    size_t missing_inputs;             /* topics that the job goes on without */
    bool ends_known;                   /* this process has asked where the inputs end */
    const struct ledger_input *inputs; /* borrowed during the call */
    size_t input_count;
};
typedef void (*status_fill)(void *arg, struct status_snapshot *snapshot_out);

struct status {
    const struct runtime *runtime;
    const struct active_batch *active;
    status_fill fill;
    void *arg;

    struct sd_notify notify;
    struct http *http;                 /* NULL = not wanted */
    int64_t told_ms;                   /* CLOCK_MONOTONIC: when the state was last told */
    char trouble[LEDGER_TROUBLE_SIZE]; /* as the ledger's lock has it */
    bool held_up;
    int64_t held_wall_ms;              /* since when something has held the job up; 0 = nothing */
    char held_by[LEDGER_TROUBLE_SIZE]; /* the last reason */
    const char *metrics_path;          /* NULL = no file is wanted */
    struct ledger_figures figures;
    int64_t start_wall_ms;
    bool started;       /* brokers and outputs are there, nothing was refused */
    int64_t turned_ms;  /* CLOCK_MONOTONIC: the main loop's last turn */
    int64_t written_ms; /* CLOCK_MONOTONIC: when metrics were last written; 0 = never */
    bool due;           /* a batch was settled since then */
    int complained;     /* errno of the last failure that was logged; 0 = it works */
};

/* In the order of a process's life. The job's clock must run. */
void status_open(struct status *status);

/* Opens http.listen, if it is set. Only the ledger's owner does that: an ERR_LOCKED comes first. */
MUST_CHECK bool status_listen(struct status *status, struct err *err);

void status_ready(struct status *status);   /* settings and ledger are good */
void status_started(struct status *status); /* so are brokers and topics: batches begin */

/* A turn of the main loop, or of a wait in it. status_alive may be called while the ledger is busy;
 * status_turn only outside of a transaction. */
void status_alive(struct status *status);
void status_turn(struct status *status);

void status_settled(struct status *status);

/* The end, as it will be told to the caller: `err` is looked at when not ok. The metrics of a
 * process that ends in order are removed: nobody is to be called because of it. */
void status_ended(struct status *status, bool ok, const struct err *err);

#endif
