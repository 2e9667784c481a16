/* What the files of oncesink-recover replay share. */
#ifndef REPLAY_H
#define REPLAY_H

#include "ledger/ledger_repair.h"
#include "recover/losses.h"
#include "core/topics_definition.h"

/* Records of one input partition that one lost output partition misses. */
struct replay_gap {
    int64_t last; /* the highest input offset that the output still has, or has again; −1 = none */
    int64_t
        later; /* the lowest that the batch in doubt has written there since the loss; −1 = none */
    int64_t from, until; /* to be sent again; not above `from` = nothing */
};

struct replay {
    struct losses losses;
    struct definition definition; /* by today's settings */
    struct ledger_inputs inputs;
    struct ledger_beginning *beginnings; /* of each input partition */
    struct replay_gap *gaps;             /* for each input partition, one for each of the losses */
    struct answer unsendable;            /* a sentence for each thing that can't be sent again */
    int64_t left;                        /* input offsets to look through */
};

static inline struct replay_gap *replay_gap(const struct replay *replay, size_t input, size_t loss)
{
    return &replay->gaps[input * replay->losses.count + loss];
}

/* Reads what the lost outputs still have, and fills the gaps. What an earlier call has sent again
 * is there again, so its work isn't repeated. */
MUST_CHECK bool replay_gaps_find(struct replay *replay, struct err *err);

struct replay_sender;

/* Makes the transactional producer, which ends what an earlier call has left open. */
MUST_CHECK bool replay_sender_open(struct replay *replay, struct replay_sender **sender_out,
                                   struct err *err);
void replay_sender_close(struct replay_sender *sender); /* accepts NULL */

/* Sends the gaps' records in transactions, and tells how far it is on stderr. *sent_out: how
 * many. */
MUST_CHECK bool replay_send(struct replay_sender *sender, int64_t *sent_out, struct err *err);

#endif
