/* What every part of a running job needs: settings, ledger, clock, loop, a client that asks. Main
 * thread. */
#ifndef RUNTIME_H
#define RUNTIME_H

#include "base/clock.h"
#include "config/config.h"
#include "job/runtime/loop.h"
#include "kafka/group_offsets.h"
#include "kafka/list_offsets.h"
#include "ledger/ledger.h"
#include "protocol/active_batch.h"
#include "protocol/verdicts.h"

#include <librdkafka/rdkafka.h>

struct runtime {
    const struct config *config;
    struct ledger *ledger;
    const struct ledger_identity *identity; /* the ledger's own; all zero before it is open */
    struct job_clock clock;
    struct loop loop;
    rd_kafka_t *admin[SIDES]; /* ask each side's brokers; neither read nor write records */
    char job_hash[PROVENANCE_JOB_SIZE];
    char incarnation[INCARNATION_SIZE]; /* names this start, then each new producer, in marks and
                                           headers */
    char *transactional_id;             /* of our producer; NULL = that of the settings */
    int64_t idle_since_wall_ms;         /* producers since then have delivered nothing */
    bool ledger_is_full;                /* a ledger transaction has tried again in vain */
    int64_t clock_began_ms;             /* job clock: this process began */
    int64_t began_ms; /* CLOCK_MONOTONIC: this process began (R3, the settle wait) */
};

/* Runs `steps` in a ledger transaction. While the disk is full it waits, tries again, and says so
 * once. */
typedef bool (*runtime_steps)(void *arg, struct err *err);
MUST_CHECK bool runtime_transaction(struct runtime *runtime, runtime_steps steps, void *arg,
                                    struct err *err);

/* The same, but returns before the disk has what they wrote: ledger_synced tells when it has. */
MUST_CHECK bool runtime_transaction_unsynced(struct runtime *runtime, runtime_steps steps,
                                             void *arg, struct err *err);

/* Adds an event of this moment to the ledger, as ledger_event does. */
MUST_CHECK bool runtime_event(const struct runtime *runtime, enum ledger_event_kind kind,
                              int64_t batch, struct err *err, const char *format, ...)
    __attribute__((format(printf, 5, 6)));

/* The same for warnings_pending, if there are any. `batch`: 0 = none. */
MUST_CHECK bool runtime_commit_warnings(struct runtime *runtime, int64_t batch, struct err *err);

/* list_offsets_get at one side's brokers, and group_offsets_read of the job's group. Both wait for
 * brokers until a stop ends that (loop_patience). */
MUST_CHECK bool runtime_list_offsets(struct runtime *runtime, enum side side, enum offset_kind kind,
                                     struct listed_offset *items, size_t count, struct err *err);
MUST_CHECK bool runtime_read_marks(struct runtime *runtime, enum group_offsets_reading reading,
                                   struct group_offset *items, size_t count, struct err *err);

/* *knows_out: a process of this ledger may have written the mark, and no copy of it. */
MUST_CHECK bool runtime_knows_mark(const struct runtime *runtime, const struct mark_text *mark,
                                   bool *knows_out, struct err *err);

/* For --check and oncesink-recover, which run no job: only the settings, the ledger and the clients
 * are filled, and all are borrowed. `ledger` may be NULL: it counts as a new one. */
struct runtime runtime_borrow(const struct config *config, struct ledger *ledger,
                              rd_kafka_t *const admin[SIDES]);

/* A new incarnation for a new producer, stored. `idle`: the producer before the last one has
 * delivered nothing. */
MUST_CHECK bool runtime_new_incarnation(struct runtime *runtime, bool idle, struct err *err);

/* The transactional.id of the process with that ledger, when several share the job; the caller
 * frees it. */
char *runtime_member_id(const struct runtime *runtime, const char *uuid);

/* Who we are, to compare with what is found: by the ledger. Borrows its id. */
struct verdict_self runtime_self(const struct runtime *runtime);

#endif
