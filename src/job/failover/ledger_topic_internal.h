/* What the files of this part share. Main thread, if nothing else is said. */
#ifndef LEDGER_TOPIC_INTERNAL_H
#define LEDGER_TOPIC_INTERNAL_H

#include "job/failover/job_definition.h"
#include "job/failover/ledger_topic.h"
#include "kafka/client.h"
#include "kafka/list_offsets.h"
#include "kafka/membership.h"
#include "ledger/ledger_pages.h"
#include "protocol/ledger_image.h"

#include <stdatomic.h>

struct offset_span {
    int64_t from, until;
};

/* What a look at the topic's end has found, and topic_judge's verdict on the file. */
struct topic_look {
    struct ledger_image tail;
    struct offset_span log;
    struct local_ledger local;
    bool restores;
};

/* During a sync it belongs to the thread that syncs, like the image. Only the atomics don't. */
struct page_writer {
    rd_kafka_t *producer;
    rd_kafka_topic_t *topic;
    atomic_bool is_tainted;     /* T2, the unclean answer */
    atomic_bool is_interrupted; /* the sync shall fail now */
    atomic_int_fast64_t sent_bytes;
    atomic_int_fast64_t committed_until; /* behind the last record of our last commit */

    int64_t timeout_ms; /* the producer's transaction.timeout.ms */

    /* The transaction under way: */
    int64_t begun_ms, acknowledged_ms; /* CLOCK_MONOTONIC; the second of its last record */
    rd_kafka_resp_err_t refusal;       /* of the first record that has failed */
    bool went_back;                    /* K9, the lost topic */

    int64_t last_offset; /* of our last record; −1 = none */
    int failures;        /* of syncs, in a row; */
    int timeouts;        /* … of these, so many were busy until their time was over */
};

struct ledger_topic {
    const struct config *config;
    const char *name; /* also of the standbys' group, and the transactional.id */
    char name_and_id[TIMELINE_TOPIC_SIZE]; /* as of topic_check */
    struct patience patience;
    rd_kafka_t *admin;
    struct topic_metadata *metadata;
    struct range_reader *reader; /* only while the topic is read */
    struct ledger_file file;     /* zero if we only read */

    struct job_definition definition; /* zero in the recovery tool */
    uint64_t digest;                  /* of the ledger's definition, for each head */
    uint64_t first_key, judged_key;   /* admit_key of two heads; 0 = none yet */
    bool is_look_stored;              /* by admit_store_first_look */
    struct err obstacle;              /* why this process may not run the job; ERR_NONE = it may */

    struct membership *membership;
    struct strlist subscription;
    int64_t served_ms; /* CLOCK_MONOTONIC: of ledger_topic_alive */
    bool is_chosen;    /* the group has given us the partition */
    bool is_standby;

    struct ledger_image image; /* what the topic has */
    int64_t log_start;         /* as the start has found it */
    struct ledger_replica replica;
    struct page_writer writer;
    int64_t looked_ms, asked_ms; /* CLOCK_MONOTONIC: of the watch */

    int64_t input_bytes; /* of all batches; −1 = the log has warned */
    int64_t first_bytes; /* that were sent before the first batch */
};

/* ---- topic_reader.c ---- */

/* Makes the admin client. topic_disconnect follows also after a failure. */
MUST_CHECK bool topic_connect(struct ledger_topic *it, struct err *err);
void topic_disconnect(struct ledger_topic *it);

/* Gives the consumer's memory and threads back. */
void topic_end_reading(struct ledger_topic *it);

/* What brokers have last told of the topic. */
const struct topic_info *topic_known(const struct ledger_topic *it);

/* ERR_DECISION, with the command that grants the operation. Returns false. */
bool topic_refuse_right(const struct ledger_topic *it, const char *operation, struct err *err);

/* Asks until the topic is there, for `wait_ms` at most. It may still have no partition then. */
MUST_CHECK bool topic_await(struct ledger_topic *it, int64_t wait_ms, struct err *err);

/* K1, the topic: partitions, policy and permissions of one that is there. */
MUST_CHECK bool topic_check(struct ledger_topic *it, struct err *err);

MUST_CHECK bool topic_ask_offset(struct ledger_topic *it, enum offset_kind kind,
                                 int64_t *offset_out, struct err *err);

/* Reads back from the last stable offset until there is a head. The image has no pages, and needs
 * no deinit. `at_least`: the last stable offset must be there; ERR_PRODUCER: a transaction hangs
 * below it. *log_out: the log's start, and where the reading has ended. */
MUST_CHECK bool topic_read_tail(struct ledger_topic *it, int64_t at_least,
                                struct ledger_image *tail_out, struct offset_span *log_out,
                                struct err *err);

/* Reads the whole `log` into it->image, and once more if the pages aren't those of `head`. They may
 * still not be. `restore` gets them; NULL = nobody does. */
MUST_CHECK bool topic_read_image(struct ledger_topic *it, const struct ledger_head *head,
                                 struct offset_span log, struct ledger_restore *restore,
                                 struct err *err);

/* ---- topic_start.c ---- */

/* Looks at the file at `path`, and holds it against the head. Fails with each refusal. `checks`: a
 * file is kept only if all its pages are sound. */
MUST_CHECK bool topic_judge(struct ledger_topic *it, const char *path,
                            const struct ledger_head *head, bool checks,
                            struct local_ledger *local_out, bool *restores_out, struct err *err);

/* ERR_DECISION: the topic isn't whole, and no file can mend it. Returns false. */
bool topic_refuse_damage(const struct ledger_topic *it, struct err *err);

/* ---- topic_disk.c ---- */

/* Before the process joins the group: doesn't return while the ledger's disk hangs. */
void topic_await_disk(const struct ledger_topic *it);

/* ---- topic_admit.c ---- */

/* Sets or clears it->obstacle. Fails if waiting can't help. */
MUST_CHECK bool admit_check(struct ledger_topic *it, const struct topic_look *look,
                            struct err *err);

/* This process waits. Later starts with its definition on this disk count as waiting since this
 * process's first look at the topic. Does nothing if that look found the definition current. */
MUST_CHECK bool admit_store_first_look(struct ledger_topic *it, struct err *err);

/* K17, the first ledger. ERR_DECISION: the job begins with another one. */
MUST_CHECK bool admit_check_first(const struct ledger_topic *it, const struct topic_look *look,
                                  struct err *err);

/* ---- topic_copy.c ---- */

/* Restores the ledger into a temporary folder, and sets the view's `path` and `folder`. */
MUST_CHECK bool topic_copy(struct ledger_topic *it, const struct ledger_head *head,
                           struct offset_span log, struct ledger_view *view, struct err *err);

/* ---- topic_writer.c ---- */

/* A new producer fences all others, and ends their open transaction. */
MUST_CHECK bool writer_fence(struct ledger_topic *it, struct err *err);

/* Commits `owner` or `first`. ERR_PRODUCER, here and below: a new producer may succeed. */
MUST_CHECK bool writer_claim(struct ledger_topic *it, const char *key, char id[UUID_SIZE],
                             struct err *err);

/* The replica's `send`, on the thread that syncs. */
MUST_CHECK bool writer_send(void *arg, const struct ledger_changes *changes, struct err *err);

void writer_close(struct page_writer *writer);

/* ---- topic_standby.c ---- */

/* Joins the group, and waits until it gives us the partition. `waits`: as `stands_by`. With
 * *is_due_out the wait has only paused: the caller shall look at the topic again. */
MUST_CHECK bool standby_await_turn(struct ledger_topic *it, bool waits, bool *is_due_out,
                                   struct err *err);

/* Answers the group's rebalances. */
MUST_CHECK bool standby_step(struct ledger_topic *it, struct err *err);

/* There is an obstacle: leaves the group, and waits until the next look at the topic is due. */
MUST_CHECK bool standby_stay_out(struct ledger_topic *it, bool is_new, struct err *err);

/* Waits until dead members have timed out. ERR_LOCKED: the group has a member on another disk. */
MUST_CHECK bool standby_await_alone(struct ledger_topic *it, struct err *err);

void standby_leave(struct ledger_topic *it);

/* ---- ledger_topic.c; these fill `err` with ERR_RESTART ---- */

/* The tail's last writer is this process (K8, the last writer). */
MUST_CHECK bool topic_check_writer(const struct ledger_topic *it, const struct ledger_image *tail,
                                   struct err *err);

/* `what` has happened to the topic (K9, the lost topic). Returns false. Any thread. */
bool topic_refuse_lost(const struct ledger_topic *it, const char *what, struct err *err);

#endif
