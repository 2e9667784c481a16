/* The job's topics and partitions, as brokers and ledger know them. Main thread.
 *
 *     the start    topics_open      lists the topics; asks for ids, settings and permissions
 *                  topics_wait      counts partitions until all topics are there
 *                  topics_judge     the definition of the next plan; ids and permissions
 *                  topics_take_up   where new input partitions begin; the outputs' places
 *     every 5 s    topics_refresh   the last three again, before a plan
 *
 * Some topic may not be as the job needs it. These are the words for that:
 *
 *     missing      brokers say that the topic isn't there, or has fewer partitions than before
 *     hidden       brokers don't tell the job's user of it: the ACL Describe is missing
 *     paused   an input that isn't read while the others go on, and is tried again
 *                  (job/guards/topic_pause.h)
 *     left out     the next plan does without this input: it is missing or paused */
#ifndef TOPICS_H
#define TOPICS_H

#include "job/core/group_assignment.h"
#include "job/runtime/runtime.h"
#include "kafka/broker_settings.h"
#include "kafka/topic_sides.h"
#include "protocol/outputs.h"

enum { METADATA_WAIT_MS = 500 }; /* so long topic ids and configurations are waited for */

/* An input that is paused, or was until now. job/guards/topic_pause.h adds and removes them. */
struct topic_pause {
    char *topic; /* owned, as is `why` */
    char *why;
    int cause;        /* struct err's */
    bool is_former;   /* only the batch under way reads it */
    int64_t pause_ms; /* how long it is paused */
    int64_t again_ms; /* job clock: when it is tried again */
};

struct topics {
    struct runtime *runtime;
    struct config *config; /* the runtime's: patterns.c puts into it what patterns find */
    const struct active_batch *active;
    const struct keeper *keeper;
    struct topic_sides metadata;           /* partition counts, topic ids, settings, permissions */
    char clusters[SIDES][CLUSTER_ID_SIZE]; /* where they were last; "" = not known yet */
    struct broker_settings *brokers;       /* of the inputs' cluster, which has the group */
    struct broker_settings *other_brokers; /* of the outputs' cluster; NULL = it is the same */
    int64_t counted_ms;         /* job clock: when partitions were last counted; 0 = do it now */
    int64_t asked_ms;           /* job clock: when topic ids were last asked for */
    int64_t searched_ms;        /* job clock: when patterns last looked for topics; 0 = do it now */
    int64_t leaderless_told_ms; /* the last leaderless_since_ms that got a warning */
    bool access_judged;
    bool markers_checked;         /* job/guards/markers.h has had its first check */
    bool needs_all;               /* --until-end: no input is left out */
    struct definition definition; /* of the next plan */
    struct strlist left_out;      /* inputs, as the log has said */
    struct topic_pause *paused;
    size_t paused_count;
    char **named; /* a SQL pipeline's outputs: the topics that its rows have named so far */
    size_t named_count;
    struct ledger_inputs inputs; /* per input partition: where the next batch begins */
    struct outputs outputs;      /* per output partition: where the next record can stand */
    uint64_t *marked;            /* the outputs that marks name, sorted: topics_marks.h */
    size_t marked_count;
    struct group_assignment assignment; /* which inputs this process has */
};

/* ── the order of things ─────────────────────────────────────────────────────────────────────── */

/* The ledger is open. ERR_DECISION: an output has lost records, and nobody has decided yet. */
MUST_CHECK bool topics_open(struct topics *topics, struct err *err);
void topics_close(struct topics *topics); /* accepts one that was never opened */

/* Counts partitions until the job can go on. A missing topic is waited for:
 *
 * - at the start, and after creating it: for TOPIC_MISSING_MS;
 * - in a running job: for TOPIC_GONE_MS, or not at all if it was paused before;
 * - an input that the job has read: not at all, as long as another one is there;
 * - a dead-letter topic: only at the start, and with on.bad.record=set-aside.
 *
 * ERR_DECISION: the job can't do without it. */
MUST_CHECK bool topics_wait(struct topics *topics, struct err *err);

/* ERR_DECISION: an input is another topic than the one that was read, or the job's user lacks a
 * permission. */
MUST_CHECK bool topics_judge(struct topics *topics, struct err *err);

/* Nothing is in doubt. New input partitions get their first offset, durable before anything is
 * read; new output partitions are used from the next plan on. */
MUST_CHECK bool topics_take_up(struct topics *topics, struct err *err);

/* Nothing is in doubt. *counted_out: false when partitions were counted a moment ago
 * (topics_are_counted), and nothing is new. */
MUST_CHECK bool topics_refresh(struct topics *topics, bool *counted_out, struct err *err);

/* Partitions were counted a moment ago: 5 s, and up to 30 s with thousands of them. */
bool topics_are_counted(const struct topics *topics);

/* Something looks as if a topic weren't what it was: the next plan counts partitions and compares
 * topic ids first. */
void topics_recheck_soon(struct topics *topics);

/* The list of topics has changed: makes it anew, and asks about all of them. */
void topics_ask_anew(struct topics *topics);

/* ── what brokers have told ──────────────────────────────────────────────────────────────────── */

/* Asks for topic ids, configurations and permissions, in the background. */
void topics_ask(struct topics *topics);

/* The same, and waits METADATA_WAIT_MS at most for the answers. */
void topics_ask_and_wait(struct topics *topics);

/* The input's entry in `paused`, even if its pause is over; NULL = it has none. */
struct topic_pause *topics_find_pause(const struct topics *topics, const char *input);

/* The input is paused now. */
bool topics_is_paused(const struct topics *topics, const char *input);

/* The input topic has partitions. */
bool topics_is_there(const struct topics *topics, const char *input);

/* The partition isn't missing, as far as is known. The group takes no offset for one that is. */
bool topics_has_input(const struct topics *topics, const struct ledger_input *input);
bool topics_has_output(const struct topics *topics, const struct output *output);

/* A broker that has just started may not know all topics yet. When some of the definition in force
 * seem to be missing, this asks again until they are there, or were missing for TOPIC_GONE_MS. */
MUST_CHECK bool topics_make_sure(struct topics *topics, struct err *err);

/* ── the definition: today's settings and topics (R0, the stored definition) ─────────────────── */

/* The definition of the batch under way, or else of the next one. */
const struct definition *topics_definition_in_force(const struct topics *topics);

/* The definition reads this input partition, and it is ours. The ledger also knows
 * partitions of topics that are no longer read, and of other processes. */
bool topics_reads_input(const struct topics *topics, const struct definition *definition,
                        const struct ledger_input *input);

/* The next input partition that the next plan reads: an index into `inputs`; −1 = no more. `input`:
 * what the last call returned; −1 = begins with the first. */
int64_t topics_next_input(const struct topics *topics, int64_t input);

/* Makes one; definition_deinit frees it. Leaves out what can be done without. ERR_DECISION names
 * the first topic that isn't there. Needs `config`, `metadata` and `named`; a job also has
 * `inputs`, `paused` and `needs_all`. */
MUST_CHECK bool topics_definition_make(const struct topics *topics,
                                       struct definition *definition_out, struct err *err);

/* The next plan's, in `topics`. Log and ledger say which inputs are left out from now on. */
MUST_CHECK bool topics_definition_renew(struct topics *topics, struct err *err);

/* Where the input's records go: to its output, if SQL doesn't decide, and to its error topic if
 * they are set aside there. strlist_deinit frees the names. */
struct strlist topics_outputs_of(const struct config *config, const char *input);

/* ── the ledger's offsets ────────────────────────────────────────────────────────────────────── */

/* Up to where the input partition is settled. The next offset of a staged batch is further on. */
int64_t topics_settled_until(const struct topics *topics, const struct ledger_input *input);

/* The batch was settled or staged: its inputs go on where `inputs`, beside its ranges, say. */
void topics_settled(struct topics *topics, const struct batch *batch,
                    const struct ledger_input *inputs);

#endif
