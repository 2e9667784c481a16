/* A running job: tick → plan → deliver → settle → mark, from start to stop. */
#ifndef JOB_H
#define JOB_H

#include "base/err.h"
#include "config/config.h"

struct job_options {
    struct config *config; /* SIGHUP changes some of it */
    bool until_end;        /* work off what is there at the start, then stop */
    int64_t end_time_ms;   /* with until_end: stop at records of this time; −1 = none */
    /* Reads the settings again; the config is the caller's to free. */
    bool (*read_again)(void *arg, struct config **config_out, struct err *err);
    void *arg;
};

/* Runs until it is asked to stop (true), --until-end is reached (true), or something ends it
 * (false). A stop before the end of --until-end is ERR_STOPPED. Main thread; takes over the signals
 * of stop.h. */
MUST_CHECK bool job_run(const struct job_options *options, struct err *err);

#endif
