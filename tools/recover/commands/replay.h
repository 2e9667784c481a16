/* What the files of oncesink-recover replay share. */
#ifndef REPLAY_H
#define REPLAY_H

#include "ledger/ledger_edit.h"
#include "recover/survey/losses.h"

/* Input offsets whose copies the output has from one batch: of another member of a shared job, or
 * after the loss. */
struct replay_copied {
    char incarnation[INCARNATION_SIZE];
    int64_t batch;
    int64_t from, until;
    bool is_sure;         /* they are of today's input topic */
    uint64_t last_hash;   /* else: of the last one's key and value */
    int64_t last_time_ms; /* … and its CreateTime; −1 = it has none */
};

/* Records of one input partition that one lost output partition misses. */
struct replay_gap {
    int64_t last;  /* the highest input offset that the output still has, or has again; −1 = none */
    int64_t first; /* the lowest of those; INT64_MAX = none */
    /* the lowest that the batch in doubt has written there since the loss; −1 = none */
    int64_t later;
    int64_t from, until;          /* to be sent again; not above `from` = nothing */
    struct replay_copied *copied; /* … but not these; owned, sorted by `from` */
    size_t copied_count;
    int64_t copied_until; /* the highest `until` that one of them has had */
    size_t copied_passed; /* so many of them end before the record that is read next */
    bool went_back;       /* the input's offsets did: it was recreated, say */
};

struct replay {
    struct survey *survey; /* with the lost outputs, and the inputs that the ledger knows */
    struct losses losses;
    struct definition definition;        /* by today's settings */
    struct ledger_beginning *beginnings; /* of each input */
    struct replay_gap *gaps;             /* for each input, one for each output */
    size_t gap_count;
    bool *may_duplicate; /* for each output: replay_may_duplicate holds for one of its records */
    struct answer unsendable; /* a sentence for each thing that can't be sent again */
    int64_t left;             /* input offsets to look through */
};

/* The gap of the input with that index, in the output with that one. */
static inline struct replay_gap *replay_gap(const struct replay *replay, size_t input,
                                            size_t output)
{
    return &replay->gaps[input * replay->survey->partitions[SIDE_OUTPUTS].count + output];
}

/* With compaction a key's last record wins. So newer records must follow a missing one again. */
static inline bool replay_is_compacted(const struct survey_partition *partition)
{
    return partition->info != NULL && partition->info->compacted;
}

static inline bool replay_knows_policy(const struct survey_partition *partition)
{
    return partition->info != NULL && partition->info->configured;
}

/* By today's settings, records of the input with that index can go to the output with that one. */
bool replay_reaches(const struct replay *replay, size_t input, size_t output);

/* Where the input's settled batches end. A member's own mark may tell more than its ledger: it
 * may have been killed before it noted its last commit (G7, going on from the group). */
int64_t replay_settled_until(const struct replay *replay, size_t input);

/* The offsets that the outputs together miss of the input; false: none. */
bool replay_missing(const struct replay *replay, size_t input, struct range *range_out);

/* ---- replay_copies.c ---- */

/* The output has this record. It may have come after the loss, so it tells nothing of earlier
 * batches. `foreign`: the record itself, if another member has written it; else NULL. */
void replay_copies_add(struct replay_gap *gap, const struct provenance *record,
                       const rd_kafka_message_t *foreign);

/* An interrupted call has sent this offset after newer ones, so those are missing again. */
void replay_copies_drop_newer(struct replay_gap *gap, int64_t offset);

/* When the gaps are known: drops the copies that aren't of today's inputs, and says so. */
MUST_CHECK bool replay_copies_check(struct replay *replay, struct err *err);

/* After the check. Offsets are asked for in rising order. */
bool replay_copies_have(struct replay_gap *gap, int64_t offset);

/* ---- replay_warnings.c ---- */

/* A recreated output has this record. It may be a copy that no gap leaves out: it has no
 * provenance header, or today's settings would send it to another partition. */
bool replay_may_duplicate(const struct replay *replay, const struct survey_partition *output,
                          const rd_kafka_message_t *message);

/* When the gaps are known: adds to the answer what may stay wrong. */
MUST_CHECK bool replay_warn(const struct replay *replay, struct err *err);

/* ---- replay_send.c ---- */

struct replay_sender;

/* Makes the transactional producer, which ends what an earlier call has left open. */
MUST_CHECK bool replay_sender_open(struct replay *replay, struct replay_sender **sender_out,
                                   struct err *err);
void replay_sender_close(struct replay_sender *sender); /* accepts NULL */

/* Sends the gaps' records in transactions, and tells how far it is on stderr. *sent_out: how
 * many. */
MUST_CHECK bool replay_send(struct replay_sender *sender, int64_t *sent_out, struct err *err);

#endif
