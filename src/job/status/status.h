/* Tells others how the job is: the service manager, metrics.file, http.listen, the log, and through
 * the ledger oncesink-recover status.
 *
 *     status_open → status_listen → status_ready → status_started →
 *     (status_turn | status_idle | status_delivered | status_settled)… → status_ended
 *
 * The job says when something happens; everything else is looked up in struct job. Only
 * status_listen fails: what can't be written is a warning. Main thread. */
#ifndef STATUS_H
#define STATUS_H

#include "base/err.h"

struct job;
struct ledger_settlement;

/* Before anything waits. The job's clock must run. */
void status_open(struct job *job);

/* Opens http.listen, if it is set. Only the ledger's owner does that: an ERR_LOCKED comes first.
 * If the ledger isn't open yet, call it again when it is. */
MUST_CHECK bool status_listen(struct job *job, struct err *err);

/* Settings and ledger are good. With ledger.topic it is called before the ledger is open, too.
 * After that only the first call counts. */
void status_ready(struct job *job);

/* So are brokers and topics: batches begin. */
void status_started(struct job *job);

/* A turn of the main loop. Never inside a ledger transaction. */
void status_turn(struct job *job);

/* A sign of life, also while a call waits or the ledger is busy. */
void status_alive(struct job *job);

/* Nothing is under way, and the job waits for its next batch. */
void status_idle(struct job *job);

/* The batch under way is delivered, and still has its records. */
void status_delivered(struct job *job);

/* The last batch was settled, with this outcome. */
void status_settled(struct job *job, const struct ledger_settlement *row);

/* Somebody wants the state in the log (SIGUSR1). */
void status_log(const struct job *job);

/* The end, as it will be told to the caller: `err` is looked at when not ok. Nothing is told of how
 * the job's parts end after that. With --until-end, ERR_FORCED gains words on what is left, and
 * a run that hasn't reached its end fails with ERR_STOPPED. Returns the outcome. */
MUST_CHECK bool status_ended(struct job *job, bool ok, struct err *err);

#endif
