/* What the files of oncesink-recover replay share. */
#ifndef REPLAY_H
#define REPLAY_H

#include "ledger/ledger_edit.h"
#include "recover/losses.h"

/* Input offsets whose copies the output has from one batch: of another member of a shared job, or
 * after aborted records. */
struct replay_copied {
    char incarnation[INCARNATION_SIZE];
    int64_t batch;
    int64_t from, until;
};

/* Records of one input partition that one lost output partition misses. */
struct replay_gap {
    int64_t last; /* the highest input offset that the output still has, or has again; −1 = none */
    /* the lowest that the batch in doubt has written there since the loss; −1 = none */
    int64_t later;
    int64_t from, until;          /* to be sent again; not above `from` = nothing */
    struct replay_copied *copied; /* … but not these; owned, sorted by `from` */
    size_t copied_count;
    int64_t copied_until; /* the highest `until` that one of them has had */
    size_t copied_passed; /* so many of them end before the record that is sent next */
};

struct replay {
    struct survey *survey; /* with the lost outputs, and the inputs that the ledger knows */
    struct losses losses;
    struct definition definition;        /* by today's settings */
    struct ledger_beginning *beginnings; /* of each input */
    struct replay_gap *gaps;             /* for each input, one for each output */
    size_t gap_count;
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
static inline bool replay_is_compacted(const struct survey_partition *output)
{
    return output->info != NULL && output->info->compacted;
}

/* The offsets that the outputs together miss of the input; false: none. */
bool replay_missing(const struct replay *replay, size_t input, struct range *range_out);

struct replay_sender;

/* Makes the transactional producer, which ends what an earlier call has left open. */
MUST_CHECK bool replay_sender_open(struct replay *replay, struct replay_sender **sender_out,
                                   struct err *err);
void replay_sender_close(struct replay_sender *sender); /* accepts NULL */

/* Sends the gaps' records in transactions, and tells how far it is on stderr. *sent_out: how
 * many. */
MUST_CHECK bool replay_send(struct replay_sender *sender, int64_t *sent_out, struct err *err);

#endif
