/* Finds out what of an unfinished batch has arrived, and whether this ledger is the job's newest.
 * Main thread.
 *
 * What two keepers share (keeper.h): the ledger with the outputs (keeper_ledger.c), or the
 * group (keeper_group.c). late_writes.c looks at the outputs while the job runs, ownership.c judges
 * the group's mark at the start. */
#ifndef RECOVERY_H
#define RECOVERY_H

#include "job/core/delivery.h"
#include "job/core/range_reader.h"

struct database;
struct user_sql;

struct recovery {
    struct runtime *runtime;
    struct topics *topics;
    struct active_batch *active;
    struct delivery *delivery;
    struct database *database;       /* the job's; NULL = it has none */
    const struct pipeline *pipeline; /* the same */
    struct range_reader *reader;     /* made when it is needed, ended when it isn't */
    /* job clock: when we were last fenced (T6, fenced by ourselves) */
    struct fencings fencings;
    int64_t headers_checked; /* late_writes.c: the definition that was checked last; 0 = none */
    /* ownership.c: the group has marks of this ledger's transactions alone, and none is newer. So
     * the outputs hold nothing of a batch that the ledger doesn't know. */
    bool is_told;
    bool lacks_marks;   /* ownership.c: the group had none at the start, and no line says so */
    bool was_member;    /* ownership.c: the ledger's last process shared the job */
    bool modes_checked; /* shared_group.c: no partition has a mark of idempotent mode */

    /* late_writes.c */
    int64_t late_writes_until_ms; /* job clock; 0 = nothing late can come any more */
    int64_t look_ms;              /* CLOCK_MONOTONIC: when to look next */
};

#endif
