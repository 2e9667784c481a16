/* This process as a member of the job's Kafka group, when several processes share the job: which
 * input partitions the group gives to it (G1, membership), and the marks that it commits as a
 * member (G4, the claim; G8, saying goodbye). The standbys of ledger.topic have a group of their
 * own (K13, the standby).
 *
 *     membership_new → membership_step … ─► a change waits ─► the job does what it asks for
 *                            ▲                                        │
 *                            └──────────── membership_accept ◄────────┘
 *
 * The handle subscribes to the inputs and reads no records. Changes come one at a time. While one
 * waits the group waits too, for max.poll.interval.ms at most. Main thread. */
#ifndef MEMBERSHIP_H
#define MEMBERSHIP_H

#include "base/err.h"
#include "config/config.h"
#include "kafka/group_offsets.h"

enum membership_change {
    MEMBERSHIP_SAME, /* nothing waits */
    /* accept, then take these partitions over (G2, ending the last owner's transaction; G3, reading
     * after that; G4, the claim) */
    MEMBERSHIP_GIVEN,
    /* The group wants these back: end the transaction, commit `free` (G8, saying goodbye),
     * accept. */
    MEMBERSHIP_ASKED_BACK,
    /* All partitions; they may be somebody else's already: write nothing of them, accept. */
    MEMBERSHIP_LOST,
};

enum membership_answer {
    MEMBERSHIP_WRITTEN,
    /* Not written, and nothing will arrive later. ERR_TEMPORARY: the group is changing; try again
     * after the next steps, if they tell of no loss. Any other error: a person has to act. */
    MEMBERSHIP_REFUSED,
    /* G5, joining anew: nobody knows, and a copy may arrive later: membership_rejoin before the
     * next commit */
    MEMBERSHIP_UNCLEAR,
};

struct membership_partition {
    const char *topic;
    int32_t partition;
};

struct membership;

struct membership_options {
    const char *group;            /* borrowed */
    const struct strlist *topics; /* borrowed; membership_subscribe takes them as they are then */
    /* Names this process in the group (group.instance.id). If it ends, however it ends, and is back
     * within session.timeout.ms, it has the same partitions. */
    const char *instance;
};

/* `config` is borrowed. Doesn't wait for a broker. Only membership_subscribe joins the group. */
MUST_CHECK bool membership_new(const struct config *config,
                               const struct membership_options *options,
                               struct membership **membership_out, struct err *err);

/* The subscription has the options' topics as they are now, or there are none. */
bool membership_is_subscribed(const struct membership *membership);

/* Makes it so, which starts a rebalance. Each member gets only partitions of its own topics. */
MUST_CHECK bool membership_subscribe(struct membership *membership, struct err *err);

/* Ends the handle without leaving the group. Accepts NULL. */
void membership_free(struct membership *membership);

/* Serves the handle, without waiting. Call it in every turn of the loop: whoever doesn't for
 * max.poll.interval.ms loses the partitions. ERR_LOCKED, with the cause FENCED_INSTANCE_ID: the
 * brokers have twice given our instance to somebody else, perhaps to a copy of this ledger. */
MUST_CHECK bool membership_step(struct membership *membership, struct err *err);

/* What waits. What was given or asked back can be lost meanwhile, so ask after each step.
 * *partitions_out are valid until the next step. */
enum membership_change membership_waiting(const struct membership *membership,
                                          const struct membership_partition **partitions_out,
                                          size_t *count_out);

/* What waits was done: the group goes on. After a loss this joins anew. ERR_FAILED: librdkafka
 * refuses it. */
MUST_CHECK bool membership_accept(struct membership *membership, struct err *err);

/* Commits offsets with their marks as a member (OffsetCommit with member id and generation), and
 * waits for the answer, `patience` permitting, and does its other work meanwhile. `err` has the
 * reason when it isn't WRITTEN. */
enum membership_answer membership_commit(struct membership *membership,
                                         const struct group_offset *items, size_t count,
                                         const struct patience *patience, struct err *err);

/* G5, joining anew: leaves and rejoins, so that late copies of earlier commits are refused. All
 * partitions are lost at once, and no change waits. */
MUST_CHECK bool membership_rejoin(struct membership *membership, struct err *err);

/* Leaves the group, which deals all partitions out anew, and joins again. Otherwise as
 * membership_rejoin. */
MUST_CHECK bool membership_leave(struct membership *membership, struct err *err);

/* Leaves the group, so that other members get the partitions. Call it if this process can't work
 * now, or ends for good. All its partitions then count as lost. The process joins again when the
 * caller accepts that loss; if it had no partition, at the next membership_step. */
void membership_step_aside(struct membership *membership);

/* This process is in the group, with the partitions that it was given. */
bool membership_is_there(const struct membership *membership);

/* A commit may have an old generation now, and its refusal may cost all partitions. */
bool membership_is_rebalancing(const struct membership *membership);

/* Readable when membership_step has something to do. */
int membership_fd(const struct membership *membership);

#endif
