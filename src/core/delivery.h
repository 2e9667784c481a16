/* Sends a batch's records until each is acknowledged or committed. Main thread. */
#ifndef DELIVERY_H
#define DELIVERY_H

#include "kafka/membership.h"
#include "core/relay.h"
#include "core/group_mark.h"
#include "core/producer.h"
#include "parts/aside/refusal.h"
#include "core/transaction.h"
#include "core/reader.h"

/* What a delivery tells the job. */
struct delivery_events {
    void (*all_sent)(void *arg); /* only acknowledgements are missing: prepare the next plan */
    /* Brokers have something to do: does other work of the job for a moment. Returns how many ms
     * later it wants to go on with that, at the latest; 0 = at once */
    int (*meanwhile)(void *arg);
    /* Something stands between our records: read it before anything else is sent (R5) */
    bool (*gap_seen)(void *arg, struct err *err);
    void *arg;
};

/* Messages taken from the reader and not yet handed to the producer. */
struct taken {
    size_t range;                  /* of the batch */
    rd_kafka_message_t **messages; /* fetch.max.records of them; kept from batch to batch */
    size_t at, count;
    int64_t offset; /* of messages[at], once it was looked at */
    bool is_made;   /* `record` is made of messages[at] */
    struct output_record record;
    struct refusal_view view; /* what is known of their output */
    struct refusal refusal;   /* what that says about `record` */
    char text[PROVENANCE_TEXT_SIZE];
};

struct delivery {
    struct runtime *runtime;
    struct topics *topics;
    struct active_batch *active;
    struct reader *reader;
    struct group_mark *mark;
    struct membership *membership; /* NULL: the job isn't shared */
    struct delivery_events events;

    struct producer *producer;       /* NULL until the first output; transactional: made at start */
    struct transaction *transaction; /* of the producer; NULL in idempotent mode */
    bool incarnation_used;           /* a transactional producer has used the one of this start */
    /* The active batch's plan, and the settlement before it, may not be on the disk yet: the
     * producer holds what it is given, and no mark begins. */
    bool unsynced;

    /* The batch under way. */
    struct relay *relay;
    struct taken taken;
    int64_t *positions;  /* per range: behind the last record sent or skipped, */
    int64_t *slice_from; /* … and where that was when the transaction began */
    uint64_t sent;       /* records of it, by this producer's delivery */
    int64_t checkpoint_ms;
    int64_t acknowledged_ms; /* job clock: the last acknowledgement of the last batch */

    /* Records that may have been refused for their content (rule C1): each travels alone. */
    struct suspect *suspects;
    size_t suspect_count;
    struct refusal_clock clock;
    rd_kafka_message_t
        *lone_message; /* of the record that travels alone: its acknowledgement doesn't
                                         free it */

    /* The group has news: the batch ends with the slice under way. Its rest is for whoever has the
     * partitions next. */
    bool interrupted;

    /* Transactional: the open slice. */
    uint64_t slice_sent; /* `sent` when it began */
    int64_t slice_ms;    /* job clock: when it began */
};

/* The active batch is planned, or read back after a crash: prepares reading and sending what isn't
 * delivered yet. */
MUST_CHECK bool delivery_begin(struct delivery *delivery, struct err *err);

/* Phase READ: of each range the first offset that isn't delivered, the caller's to free. */
int64_t *delivery_missing_from(struct delivery *delivery);

/* Until every record is acknowledged. ERR_PRODUCER: the outcome of some records is unknown:
 * recover. ERR_FORCED: stopped. Others end the process. */
MUST_CHECK bool delivery_run(struct delivery *delivery, struct err *err);

/* Frees what delivery_begin made; messages not handed over are dropped. The producer may still hold
 * others: end it first when it is broken. */
void delivery_end(struct delivery *delivery);

/* The batch is settled: nobody is suspected any more. */
void delivery_settled(struct delivery *delivery);

/* Frees all but the producer, which must be ended before. Accepts one that never began. */
void delivery_close(struct delivery *delivery);

#endif
