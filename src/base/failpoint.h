/* Failpoints: named places where a test can kill the process or make a call fail. Only builds for
 * tests have them (ONCESINK_FAILPOINTS); in other builds the calls compile to nothing.
 *
 * A test sets environment variables:
 *
 *     ONCESINK_FAILPOINT=NAME:ACTION[@NTH]
 *                  The process does ACTION when it passes the place NAME for the NTH time (1 if
 *                  left out). The actions:
 *                  kill    sends itself SIGKILL
 *                  term    prints the wall time on stderr, sends itself SIGTERM and goes on
 *                  stop    sends itself SIGSTOP, and goes on after SIGCONT
 *                  hang    never returns
 *                  pause   waits 200 ms and goes on, at the NTH pass and at each one after it
 *                  error   failpoint() fails, like any other call
 *     ONCESINK_RECORD_DELAY_US=N    Each record takes N µs longer.
 *     ONCESINK_CLOCK_SPEED=N        The job clock (clock.h), and no other, runs N times as fast.
 *     ONCESINK_CLOCK_JUMP=FILE      The job clock, and no other, is ahead by as many ms as the file
 *                                   says now. A change is like a suspend of the machine.
 *     ONCESINK_DEADLINE_MS=N        The watchdog waits N ms at most.
 *     ONCESINK_ROOT=DIR             The files of control groups are DIR/proc/self/cgroup and
 *                                   DIR/sys/fs/cgroup/….
 *     ONCESINK_WITHOUT=taint        Leaves out T2, the unclean answer, so that a test can show what
 *                                   the rule prevents.
 *     ONCESINK_WITHOUT=settings     No record is judged by its topic's settings: the brokers refuse
 *                                   each one that is bad.
 *
 * failpoint.c lists the names; any other name is a defect (asserted). Main thread. */
#ifndef FAILPOINT_H
#define FAILPOINT_H

#include "base/err.h"

#include <stdint.h>

#ifdef ONCESINK_FAILPOINTS
/* The process passes the place `name`. ERR_FAILED: the test wants an error here. */
MUST_CHECK bool failpoint(const char *name, struct err *err);

/* The same at a place that can't fail. */
void failpoint_pass(const char *name);

/* One record is sent: sleeps as ONCESINK_RECORD_DELAY_US says. */
void failpoint_delay_record(void);

/* How many records a loop may send before it does other work: `most`, or fewer if each record is
 * delayed. */
unsigned failpoint_turn(unsigned most);

bool failpoint_without(const char *rule);    /* the test leaves this rule out */
int64_t failpoint_clock_ms(int64_t boot_ms); /* the boot time that the job clock shall see */
int64_t failpoint_deadline(int64_t most_ms); /* `most_ms`, or less if the test says so */
const char *failpoint_root(void);            /* of the files of control groups; "" = the real one */
void failpoint_list(void);                   /* prints the names, one a line, on stdout */
#else
static inline bool failpoint(const char *name, struct err *err)
{
    (void)name;
    (void)err;
    return true;
}
static inline void failpoint_pass(const char *name)
{
    (void)name;
}
static inline bool failpoint_without(const char *rule)
{
    (void)rule;
    return false;
}
static inline void failpoint_delay_record(void)
{
}
static inline unsigned failpoint_turn(unsigned most)
{
    return most;
}
static inline int64_t failpoint_clock_ms(int64_t boot_ms)
{
    return boot_ms;
}
static inline int64_t failpoint_deadline(int64_t most_ms)
{
    return most_ms;
}
static inline const char *failpoint_root(void)
{
    return "";
}
#endif

#endif
