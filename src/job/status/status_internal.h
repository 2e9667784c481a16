/* What the status remembers, for its own files. Main thread. */
#ifndef STATUS_INTERNAL_H
#define STATUS_INTERNAL_H

#include "job/core/job_internal.h"
#include "job/status/batch_log.h"
#include "job/status/http.h"
#include "job/status/input_ages.h"
#include "job/status/input_lag.h"
#include "job/status/run_progress.h"
#include "job/status/sd_notify.h"

enum { TROUBLE_TEXT_SIZE = 512 };

/* What keeps the job from its work now, or slows it down. */
struct trouble {
    char text[LEDGER_TROUBLE_SIZE]; /* "" = nothing */
    bool held_up;                   /* the job can't go on before that is over */
};

/* Whether the outputs take records. Times are of CLOCK_MONOTONIC. */
struct standstill {
    bool delivers;                    /* a batch was being delivered at the last look */
    uint64_t seen;                    /* changes with each record that is sent or acknowledged */
    int64_t since_ms;                 /* when that last changed */
    int64_t told_ms;                  /* when the log last said that it doesn't */
    char replicas[TROUBLE_TEXT_SIZE]; /* what is wrong with the outputs' */
    bool slowness_told;               /* the log says that the outputs are slow */
};

/* A run with --until-end. Times are of the job's clock. */
struct run_report {
    struct run_progress settled; /* records and offsets */
    int64_t set_aside_before;    /* the ledger's total; −1 = unknown */
    int64_t rows;                /* that its batches have changed, or sent to PostgreSQL */
    int64_t began_ms, shown_ms, logged_ms;
};

struct status {
    bool ready;   /* settings and ledger are good */
    bool started; /* so are brokers and topics */
    struct sd_notify notify;
    struct http *http; /* NULL = not wanted */
    struct batch_log log;
    struct run_report run;
    struct session_pace pace;
    struct input_lag lag;
    struct input_ages ages;
    struct standstill still;

    /* CLOCK_MONOTONIC */
    int64_t turned_ms;  /* the main loop's last turn */
    int64_t told_ms;    /* when the state was last told */
    int64_t aged_ms;    /* when the ledger's lock last got the ages */
    char *ages_in_lock; /* of ledger_status_ages; NULL = none yet */

    struct trouble trouble;            /* as it was last told, */
    char in_lock[LEDGER_TROUBLE_SIZE]; /* … and as the ledger's lock has it */
    int64_t held_wall_ms;              /* since when something has held the job up; 0 = nothing */
    char held_by[LEDGER_TROUBLE_SIZE]; /* the last reason */

    const char *metrics_path; /* NULL = no file is wanted */
    struct ledger_figures figures;
    struct strlist routes; /* of ledger_status_routes */
    int64_t start_wall_ms;
    int64_t written_ms; /* CLOCK_MONOTONIC: when metrics were last written; 0 = never */
    bool due;           /* a batch was settled since then */
    int complained;     /* errno of the last failure that was logged; 0 = it works */
};

/* ── trouble.c: what keeps the job from its work ─────────────────────────────────────────────── */

/* Whoever shows a reason takes it from here. */
void trouble_find(const struct job *job, struct trouble *trouble_out);

/* Looks whether records still go out. Call it before trouble_find. */
void trouble_watch(const struct job *job);

/* Logs that brokers take nothing, or little. Call it in each turn of the loop. */
void trouble_log(struct job *job);

/* ── run_report.c: what a run with --until-end tells of itself ───────────────────────────────── */

/* Batches begin. */
void run_report_begin(struct job *job);

/* Shows or logs the progress, if that is due. `acknowledged`: records of the batch under way. */
void run_report_step(struct job *job, int64_t acknowledged);

/* Warns if dead letters wait for a retry, and returns how many. A run calls it at its end, and a
 * service at its start. */
int64_t run_report_waiting(const struct job *job);

/* As status_ended. */
MUST_CHECK bool run_report_end(struct job *job, bool ok, struct err *err);

#endif
