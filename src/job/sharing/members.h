/* This process as a member of a job that several processes share. Main thread. */
#ifndef MEMBERS_H
#define MEMBERS_H

#include "config/config.h"
#include "kafka/group_offsets.h"

#include <stdio.h>

struct job;
struct recovery;

/* Zero at first. */
struct members {
    /* rebalance.c */
    int64_t look_ms;  /* job clock: when to look at the group's members next */
    int64_t leave_ms; /* job clock: the earliest time to rejoin for partitions without owner */
    int64_t leave_pause_ms;   /* the back-off between these rejoins; 0 = all have an owner */
    size_t taken;             /* input partitions that consumers of somebody else have */
    int64_t member_looked_ms; /* CLOCK_MONOTONIC: the last check whether we are in the group */
    int64_t outside_ms;       /* CLOCK_MONOTONIC: since when we aren't in it; 0 = we are */
    int64_t outside_told_ms;  /* CLOCK_MONOTONIC: when the log last said so */

    /* shared_stage.c */
    int64_t drops;                  /* SQL batches that were given up in a row (M6, reacquire), */
    int64_t dropped_ms;             /* … CLOCK_MONOTONIC: when the last one was, */
    char dropped_for[ERR_TEXT_MAX]; /* … and why */
};

/* Joins the group. */
MUST_CHECK bool members_open(struct job *job, struct err *err);

/* Between two batches: serves the group's rebalances, and takes over the partitions that the group
 * has assigned. *idle_out: this process has no partition to read now. */
MUST_CHECK bool members_step(struct job *job, bool *idle_out, struct err *err);

/* The group hasn't let this process in for some time. */
bool members_are_without_us(const struct job *job);

/* At an orderly end, and before the group is left: the marks say that nothing is open. At the end
 * the partitions stay ours for session.timeout.ms, so that a restart moves nothing. */
void members_release(struct job *job);

/* After that, with group.leave.on.stop: others get the partitions at once. */
void members_leave(struct job *job);

/* ── shared_stage.c: a member's staged batch ─────────────────────────────────────────────────── */

/* `err` has ended the work between two batches, or a batch of which Kafka has got nothing. True: it
 * was a transient error of the database, or an input was deleted. The batch is given up, and the
 * partitions are taken over again (M6, reacquire). */
MUST_CHECK bool members_reacquire(struct job *job, struct err *err);

/* The reason, if members_reacquire keeps being needed; else NULL. */
const char *members_why_dropping(const struct job *job);

/* Phase READ_BACK: if the batch's transaction has expired, its ranges are emptied, and the next
 * batches are half as large. */
void members_shrink_batches(struct job *job);

/* A batch is settled. If it was quick, batches may grow again. */
void members_settled(struct job *job);

/* ── who knows what has arrived: KEEPER_MEMBERS ──────────────────────────────────────────────── */

/* ERR_DECISION: a batch that was begun without group.share is in doubt. */
MUST_CHECK bool members_refuse_batch(struct recovery *recovery, struct err *err);

/* The topics are known: a job with a pattern joins its group now (G12, topics by pattern). */
MUST_CHECK bool members_subscribe(struct recovery *recovery, struct err *err);

/* Takes over the partitions that are PARTITION_ASSIGNED. Our producer must be new, so that no other
 * one with its transactional.id can commit. If the group refuses our claim, they stay
 * PARTITION_ASSIGNED until the next rebalance.
 *
 * A batch under way resumes from the group's offsets (G7, going on from the group). Its ranges that
 * aren't ours any more are emptied; a staged batch loses all or none. A batch in phase IN_DOUBT
 * moves to READ_BACK.
 *
 * ERR_DECISION: a person has moved an offset, or the job ran in another way. */
MUST_CHECK bool members_take_over(struct recovery *recovery, struct err *err);

/* The database has the batch under way, which has nothing else for Kafka. Tries to commit its
 * offsets without a transaction; then the batch is `complete`. ERR_TEMPORARY: the answer was
 * unclear, and no partition is ours any more (G5, joining anew). */
MUST_CHECK bool members_commit_offsets(struct recovery *recovery, struct err *err);

/* This ledger's last process was a member, and this one runs alone. For a member the group's
 * offsets lead (G7, going on from the group), so the ledger may be behind them. Aborts what that
 * process has left open, reads `items` again, and brings the ledger up to date. */
MUST_CHECK bool members_follow_group(struct recovery *recovery, struct group_offset *items,
                                     size_t count, struct err *err);

/* This ledger's last process ran alone, and members have taken its partitions over since. Drops its
 * batch in doubt: they have gone on from the group's offsets. */
MUST_CHECK bool members_take_batch(struct recovery *recovery, struct err *err);

/* ── for people ──────────────────────────────────────────────────────────────────────────────── */

/* Prints a table of which member has which input partition, and its lag. The brokers tell that, so
 * it is the same on every machine. Also prints how many records wait in the job's database. May
 * wait for some seconds. `config` gets the topics that its patterns find. */
MUST_CHECK bool members_print(struct config *config, FILE *out, struct err *err);

#endif
