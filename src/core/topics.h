/* The job's topics and partitions, as brokers and ledger know them. Main thread. */
#ifndef TOPICS_H
#define TOPICS_H

#include "kafka/broker_settings.h"
#include "kafka/topic_sides.h"
#include "protocol/outputs.h"
#include "runtime/runtime.h"
#include "core/shards.h"

enum {
    METADATA_WAIT_MS = 500, /* so long topic ids and configurations are waited for */
    SETTINGS_AGE_MS = 1000, /* records are set aside by settings that are no older */
};

/* topics_held.h */
struct held_topic {
    char *topic; /* an input's; owned, as the next */
    char *why;
    int cause;        /* struct err's */
    int64_t pause_ms; /* how long it stands still, */
    int64_t again_ms; /* … and until when (job clock) */
};

struct topics {
    struct runtime *runtime;
    struct config *config; /* the runtime's: topics_patterns.c puts into it what patterns find */
    const struct active_batch *active;
    struct topic_sides metadata;           /* partition counts, topic ids, settings, permissions */
    char clusters[SIDES][CLUSTER_ID_SIZE]; /* where they were last; "" = not known yet */
    struct broker_settings *brokers;       /* of the inputs' cluster, which has the group */
    int64_t counted_ms;  /* job clock: when partitions were last counted; 0 = do it now */
    int64_t asked_ms;    /* job clock: when topic ids were last asked for */
    int64_t searched_ms; /* job clock: when patterns last looked for topics; 0 = do it now */
    bool access_judged;
    bool needs_all;               /* --until-end: a missing input isn't left out */
    struct definition definition; /* of the next plan; inputs that aren't there are left out */
    struct config_list missing;   /* inputs that the log has said to be left out */
    struct held_topic *held;      /* inputs that stand still, or did until now */
    size_t held_count;
    char **named; /* a SQL pipeline's outputs: the topics that its rows have named so far */
    size_t named_count;
    struct ledger_inputs inputs; /* per input partition: where the next batch begins */
    struct outputs outputs;      /* per output partition: where the next record can stand */
    struct shards shards;        /* which inputs this process has */
};

/* The definition of the batch under way, or else of the next one (R0). */
const struct definition *topics_definition_in_force(const struct topics *topics);

/* That batch is delivered by Kafka transactions: the group's mark tells what is there. */
bool topics_is_transactional(const struct topics *topics);

/* The definition reads this input partition, and it is ours. The ledger also knows
 * partitions of topics that are no longer read, and of other processes. */
bool topics_reads_input(const struct topics *topics, const struct definition *definition,
                        const struct ledger_input *input);

/* The next input partition that the next plan reads: an index into `inputs`; −1 = no more. `input`:
 * what the last call returned; −1 = begins with the first. */
int64_t topics_next_input(const struct topics *topics, int64_t input);

/* Makes the list of the topics to ask for: the settings' and those of the batch in doubt. */
void topics_open(struct topics *topics);
void topics_close(struct topics *topics); /* accepts one that was never opened */

/* Rows of a SQL pipeline name output topics that aren't known yet. topics_refresh takes them up
 * then. */
void topics_name_outputs(struct topics *topics, const struct config_list *names);

/* The list of topics has changed: makes it anew, and asks about all of them. */
void topics_ask_anew(struct topics *topics);

/* The job reads the topic no longer. True if the log has said that it is missing. */
bool topics_forget_missing(struct topics *topics, const char *topic);

/* Asks for topic ids, configurations and permissions, in the background. */
void topics_ask(struct topics *topics);

/* The same, and waits METADATA_WAIT_MS at most for the answers. */
void topics_ask_and_wait(struct topics *topics);

/* Are the topic's settings known as they were in the last SETTINGS_AGE_MS? Asks for them again if
 * they are older, and waits a moment for the answer. `info`: of `metadata`; NULL = a topic that it
 * doesn't have. */
bool topics_settings_are_fresh(struct topics *topics, const struct topic_info *info);

/* Partitions were counted a moment ago: 5 s, and up to 30 s with thousands of them. */
bool topics_are_counted(const struct topics *topics);

/* Something looks as if a topic weren't what it was: the next plan counts partitions and compares
 * topic ids first. */
void topics_recheck_soon(struct topics *topics);

/* The definition of today, of settings and topics. ERR_DECISION names a topic that isn't there.
 * topics_draft_definition only makes it; definition_deinit frees it. */
MUST_CHECK bool topics_draft_definition(const struct topics *topics,
                                        struct definition *definition_out, struct err *err);
MUST_CHECK bool topics_make_definition(struct topics *topics, struct err *err);

/* The table of outputs for a definition, with what the ledger knows of each. */
MUST_CHECK bool topics_arrange_outputs(struct topics *topics, const struct definition *definition,
                                       struct err *err);

/* [txn] The ledger learns the place of one output, or of each whose place has moved (R6). All of
 * the job's records below them must be accounted for in the same transaction or before it: settled,
 * or in the progress of the batch under way. */
MUST_CHECK bool topics_store_place(const struct topics *topics, const struct output *output,
                                   struct err *err);
MUST_CHECK bool topics_store_places(const struct topics *topics, struct err *err);

/* The transaction with all places was committed. */
void topics_places_stored(struct topics *topics);

/* Up to where the input partition is settled. The next offset of a staged batch is further on. */
int64_t topics_settled_until(const struct topics *topics, const struct ledger_input *input);

/* The batch was settled or staged: its inputs go on where `inputs`, beside its ranges, say. */
void topics_settled(struct topics *topics, const struct batch *batch,
                    const struct ledger_input *inputs);

void topics_warn_of_compaction(const char *output);

/* Each partition of the output has the records of one input partition at most. */
bool topics_fills_alone(const struct topics *topics, const struct definition *definition,
                        const char *output);

/* Warns of outputs that may lose records of a batch in doubt (R8): compacted, or with a shorter
 * retention than their input. */
void topics_warn_of_outputs(const struct topics *topics);

#endif
