/* Sends records and notes their acknowledgements, in both delivery modes.
 *
 *     producer_new → (producer_begin_batch → producer_add… and producer_poll… → producer_drain)…
 *     → producer_free
 *
 * A record's key and value aren't copied: they must live until its cookie comes back through
 * `owner.release`. Each cookie comes back exactly once, whether the record was acknowledged, has
 * failed or was purged. An acknowledgement with a valid offset is noted in the batch's `delivered`
 * table and in the outputs. Where an output's first record is due, that happens only after a
 * reading (R12, the first record). Flush, drain and producer_await_room have that done.
 *
 * Anything else makes the producer *broken*: it takes no more records, and the caller replaces it
 * (R2, replacing a producer). Main thread. */
#ifndef PRODUCER_H
#define PRODUCER_H

#include "job/core/memory_factor.h"
#include "base/err.h"
#include "base/wait.h"
#include "config/config.h"
#include "kafka/broker_settings.h"
#include "kafka/record.h"
#include "protocol/delivered.h"
#include "protocol/outputs.h"

#include <librdkafka/rdkafka.h>

struct producer;

/* R12, the first record: a broker has acknowledged it at `offset`. */
struct first_ack {
    size_t output;
    int64_t offset;
    struct record_origin origin;
};

/* Who gives the records: told about cookies. */
struct producer_owner {
    void (*origin)(void *arg, const void *cookie, struct record_origin *origin_out);
    void (*release)(void *arg, void *cookie);
    /* Reads the outputs. False: not all of the records are there, and `err` breaks the producer. */
    bool (*read_firsts)(void *arg, const struct first_ack *firsts, size_t count, struct err *err);
    record_maker *make; /* NULL: records always come whole */
    void *arg;
    bool keeps_input; /* each cookie holds an input message until it is released */
};

enum producer_answer {
    PRODUCER_TAKEN,
    PRODUCER_FULL,    /* call producer_await_room, then add the same record again */
    PRODUCER_REFUSED, /* the record itself can't be sent (ERR_CONTENT); the caller keeps it */
    PRODUCER_BROKEN,  /* the error is producer_check's */
};

/* Records of one range to one output partition that were in a refused request. The broker doesn't
 * tell which record it refused, so each of them is sent alone later. */
struct suspect {
    size_t range, output;
    int64_t from, until; /* lowest and highest offset, both included */
};

struct producer_options {
    const struct config *config;
    /* of the outputs' cluster; borrowed; NULL = Kafka's defaults */
    const struct broker_settings *brokers;
    struct outputs *outputs;      /* borrowed; may grow, but what it has keeps its index */
    size_t batch_bytes_max;       /* the largest request that every output accepts; 0 = unknown */
    const char *codec;            /* the ledger's (config_codec); NULL = none */
    bool transactional;           /* records are added within transactions only (transaction.h) */
    const char *transactional_id; /* then; NULL = that of the settings */
    /* Idempotent: its id, whose numbers the outputs have. PRODUCER_ID_NONE = it gets a new one. */
    struct producer_id inherited;
    bool careful; /* the producers before this one got nothing through: begin slowly */
};

/* How long it should take at most until all records on their way are acknowledged. The producer
 * takes no more than that. It is 5 s, or a quarter of the time that a request or a transaction
 * may take. */
int64_t producer_turn_ms(const struct config *config);

/* Doesn't wait for a broker. */
MUST_CHECK bool producer_new(const struct producer_options *options, struct producer **producer_out,
                             struct err *err);

/* Waits until a broker has given the idempotent producer an id. Fails as producer_drain does. */
MUST_CHECK bool producer_await_id(struct producer *producer, const struct patience *patience,
                                  struct producer_id *id_out, struct err *err);

/* Gives up the records that haven't been sent yet. */
void producer_purge_unsent(struct producer *producer);

/* Gives up all records that aren't acknowledged: their cookies come back, and refused ones are
 * among the suspects. Only producer_free may follow. */
void producer_purge(struct producer *producer);

/* Purges, and destroys the producer under the watchdog. Accepts NULL. */
void producer_free(struct producer *producer);

/* Topics that the producer knows may have more partitions now: asks for them, and waits for a
 * moment. It would refuse a record for a partition that it doesn't know. Accepts NULL. */
void producer_learn_partitions(struct producer *producer);

/* Begins a batch: its acknowledgements go to `delivered`, its cookies to `owner`. No record may be
 * on its way. `delivered` is borrowed. */
void producer_begin_batch(struct producer *producer, struct delivered *delivered,
                          const struct producer_owner *owner);

/* True: in this batch the producer completes records itself, with `owner.make`. Then producer_add
 * needs only a record's `output`, `timestamp_ms`, `later_size` and `cookie`. */
bool producer_makes_records(const struct producer *producer);

/* Fills `err` for PRODUCER_REFUSED and PRODUCER_BROKEN. A taken record may wait in an open bundle
 * until the next poll, flush or drain, and may still fail. So drain before a commit. */
enum producer_answer producer_add(struct producer *producer, struct output_record *record,
                                  struct err *err);

/* Records that are added from now on aren't sent before producer_release. No record may be on its
 * way, and neither producer_flush nor producer_drain may be called meanwhile. */
void producer_hold(struct producer *producer);
void producer_release(struct producer *producer); /* does nothing when nothing is held */

/* Hands the open bundles over, takes acknowledgements, and waits at most timeout_ms for one. */
void producer_poll(struct producer *producer, int timeout_ms);

/* Sends what was added without waiting for more, and takes acknowledgements until none is missing,
 * for timeout_ms at most. */
void producer_flush(struct producer *producer, int timeout_ms);

/* R12, the first record: has the acknowledged ones read, and sends what has waited for them.
 * Does nothing until the oldest one has waited after_ms, so that one reading does for many. */
void producer_prove(struct producer *producer, int after_ms);

/* After PRODUCER_FULL: waits at most timeout_ms for room, and as long again if none comes. */
void producer_await_room(struct producer *producer, int timeout_ms);

/* Tells `factor` the round trip to the outputs, and lets the send window follow it. */
void producer_follow_factor(struct producer *producer, struct memory_factor *factor);

/* Far from the brokers, a request may then exceed batch.size before its compression, unless the
 * user has set batch.size. At first that is not allowed. */
void producer_allow_large_requests(struct producer *producer, bool is_allowed);
bool producer_had_large_requests(const struct producer *producer);

/* The outputs have taken records slowly for some time: less than memory.max.bytes would allow. */
bool producer_is_slow(const struct producer *producer);

/* How many records were added and don't count as delivered or failed yet. Accepts NULL. */
uint64_t producer_in_flight(const struct producer *producer);

/* false when the producer is broken: the error says which partition, and why. ERR_PRODUCER: replace
 * it. ERR_DECISION: a permission is missing, and no new producer would have it. */
MUST_CHECK bool producer_check(const struct producer *producer, struct err *err);

/* Waits until every record is acknowledged. Ends early when the producer is broken, or patience
 * ends. */
MUST_CHECK bool producer_drain(struct producer *producer, const struct patience *patience,
                               struct err *err);

/* Is it broken because a broker refused a record for its content? */
bool producer_is_broken_by_content(const struct producer *producer);

/* Was every record acknowledged, refused or never sent? Then nothing can arrive later, and a broken
 * producer is replaced without a reading (R2, replacing a producer). */
bool producer_is_drained(const struct producer *producer);

/* A copy of the suspects. The caller frees it. */
struct suspect *producer_copy_suspects(const struct producer *producer, size_t *count_out);

/* T2, the unclean answer. A request of a transaction got no answer, even if librdkafka has sent it
 * again with success. The first copy may still be executed later, so another producer must take
 * over before the next transaction begins. */
bool producer_is_tainted(const struct producer *producer);

/* The brokers have fenced this transactional producer: another one took its place, or its
 * transaction expired (T6, fenced by ourselves). */
bool producer_is_fenced(const struct producer *producer);

/* For transaction.c. */
rd_kafka_t *producer_handle(const struct producer *producer);

/* Readable when acknowledgements may have come. */
int producer_fd(const struct producer *producer);

#endif
