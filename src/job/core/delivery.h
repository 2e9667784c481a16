/* Sends a batch's records until each is acknowledged or committed. Main thread.
 *
 *     delivery_begin → delivery_run → delivery_end
 *
 * Where the records come from is the supply's matter: a plain copy takes them from the input as it
 * is read (copying.h), a SQL pipeline from its outbox (job/stage/). */
#ifndef DELIVERY_H
#define DELIVERY_H

#include "job/core/group_mark.h"
#include "job/core/producer.h"
#include "job/core/reader.h"
#include "job/core/relay.h"
#include "job/core/transaction.h"
#include "job/guards/aside.h"
#include "kafka/membership.h"

/* What a delivery tells the job. */
struct delivery_events {
    void (*all_sent)(void *arg); /* only acknowledgements are missing: prepare the next plan */
    /* The delivery waits for the brokers, so the job may do other work for a moment. Returns in how
     * many ms it wants the next call at the latest; 0 = at once. */
    int (*meanwhile)(void *arg);
    /* Reads what stands between our records, before a checkpoint (R5, late writes). */
    bool (*gap_seen)(void *arg, struct err *err);
    /* As producer_owner.read_firsts. */
    bool (*read_firsts)(void *arg, const struct first_ack *firsts, size_t count, struct err *err);
    void *arg;
};

struct delivery;

enum supplied {
    SUPPLIED_RECORD,
    SUPPLIED_AGAIN,   /* none yet, but progress: messages were taken, or one was left out */
    SUPPLIED_NOT_YET, /* nothing is there now */
    SUPPLIED_ALL,
    SUPPLIED_ERROR,
};

struct supply {
    void (*begin)(struct delivery *delivery);

    /* The next record: the same one again, until it is `sent` or `refused`. */
    enum supplied (*next)(struct delivery *delivery, struct output_record **record_out,
                          struct err *err);

    /* The producer has it. `is_there`: it travelled alone, and is acknowledged. */
    void (*sent)(struct delivery *delivery, bool is_there);

    /* The record was refused for its content, and `err` says why. Takes `headers` over. True:
     * `next` gives another record instead. `by_broker`: a broker refused it, not librdkafka. */
    bool (*refused)(struct delivery *delivery, rd_kafka_headers_t *headers, bool by_broker,
                    struct err *err);

    /* In each turn of the loop. */
    bool (*turn)(struct delivery *delivery, struct err *err);

    /* As delivery_events.meanwhile. */
    int (*meanwhile)(struct delivery *delivery);

    /* A record's acknowledgement has its cookie. `origin` tells which input record that stands for,
     * and `release` frees what it holds. */
    void (*origin)(const struct delivery *delivery, const void *cookie,
                   struct record_origin *origin_out);
    void (*release)(struct delivery *delivery, void *cookie);
    record_maker *make; /* gets the delivery; may be NULL */
    bool keeps_input;   /* each cookie holds an input message until it is released */
};

/* A plain copy: the messages taken from one range of the batch, and not yet handed to the
 * producer. */
struct copying {
    struct relay *relay;
    rd_kafka_message_t *messages[SOURCE_TAKE_MAX];
    size_t at, count;
    size_t range;             /* of the batch */
    size_t turn;              /* ranges take turns */
    struct refusal_view view; /* what is known of their output */
    struct refusal refusal;   /* what that says about the next record */
    struct refusal_clock clock;
    int64_t *positions;  /* per range: after the last record sent or skipped, */
    int64_t *slice_from; /* … and where that was when the transaction began */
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
    bool refuses_large_requests;     /* a broker may have, so no later producer sends them */
    bool incarnation_used;           /* a transactional producer has used the one of this start */
    /* The active batch's plan, and the settlement before it, may not be on the disk yet: the
     * producer holds what it is given, or its transaction isn't committed, and no mark begins. */
    bool unsynced;
    int64_t throttled_ms; /* CLOCK_MONOTONIC: the ledger knows of throttling up to this time */

    /* The batch under way. */
    const struct supply *supply;
    struct output_record record; /* the next one, */
    bool is_made;                /* … once it is made */
    char text[PROVENANCE_TEXT_SIZE];
    struct provenance_prefix outbox_prefix; /* a SQL pipeline's: how our headers begin */
    struct copying copying;
    size_t outbox_at; /* a SQL pipeline's: the next record's position */
    uint64_t sent;    /* records of it, by this producer's delivery */
    void *lone; /* cookie of the record that travels alone; NULL = it is back, or there is none */
    /* A rebalance has begun: the batch ends with the slice under way. Its rest is for whoever has
     * the partitions next. */
    bool interrupted;
    int64_t checkpoint_ms;
    int64_t acknowledged_ms; /* job clock: the last acknowledgement of the last batch */

    /* Records that may have been refused for their content (C1, the refused record): each travels
     * alone. */
    struct suspect *suspects;
    size_t suspect_count;

    /* Transactional: the open slice. */
    uint64_t slice_sent; /* `sent` when it began */
    int64_t slice_ms;    /* job clock: when it began */
};

/* For a wait of the active batch, without a time limit: events.meanwhile is its other work. */
struct patience delivery_patience(const struct delivery *delivery);

/* The active batch is planned, or read back after a crash: prepares reading and sending what isn't
 * delivered yet. */
MUST_CHECK bool delivery_begin(struct delivery *delivery, struct err *err);

/* Until every record is acknowledged. ERR_PRODUCER: the outcome of some records is unknown:
 * recover. ERR_FORCED: stopped. Of other errors, can_go_on() in job.c survives some. */
MUST_CHECK bool delivery_run(struct delivery *delivery, struct err *err);

/* Frees what delivery_begin made; messages not handed over are dropped. The producer may still hold
 * others: end it first when it is broken. */
void delivery_end(struct delivery *delivery);

/* The batch is settled: nobody is suspected any more. */
void delivery_settled(struct delivery *delivery);

/* Frees all but the producer, which must be ended before. Accepts one that never began. */
void delivery_close(struct delivery *delivery);

#endif
