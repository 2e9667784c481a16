/* How far a shared job has filled its database, for each input partition: the rows of the table
 * oncesink_offset. Also the decisions about them (M2, acquire; M3, the fence; M5, acknowledge; M8,
 * the first rows). Pure; any thread. */
#ifndef SHARED_OFFSETS_H
#define SHARED_OFFSETS_H

#include "protocol/rows.h"
#include "protocol/takeover.h"

struct shared_offset {
    char *topic; /* owned by the list */
    int32_t partition;
    char topic_id[TOPIC_ID_SIZE]; /* "" = unknown */
    int64_t next_offset;
    char owner[STAMP_SIZE]; /* drawn by the last member to get it (M2, acquire); "" = nobody yet */

    /* Of the partition's entries in oncesink_set_aside: */
    int64_t first_unsent; /* the lowest offset whose dead letter may be missing; −1 = none is */
    bool has_wanted;      /* a person wants some retried */

    int64_t until; /* in a statement about a batch: where its range ends */
};

/* Zero at first. */
struct shared_offsets {
    struct shared_offset *items; /* by topic (strcmp) and partition */
    size_t count;
};

void shared_offsets_deinit(struct shared_offsets *offsets);

/* NULL = it isn't there. */
struct shared_offset *shared_offsets_find(const struct shared_offsets *offsets, const char *topic,
                                          int32_t partition);

bool shared_offsets_have_topic(const struct shared_offsets *offsets, const char *topic);

/* Adds a copy, or replaces the partition's item. Pointers to other items become invalid. */
struct shared_offset *shared_offsets_put(struct shared_offsets *offsets,
                                         const struct shared_offset *offset);

/* Both topic ids are known, and they differ. */
bool shared_offset_is_of_other_topic(const struct shared_offset *offset, const char *topic_id);

/* M5, acknowledge: the offset that the group gets when the partition is claimed. `group`: what it
 * has; −1 = none. The dead letters from that offset on are sent next (M4, Kafka follows). */
int64_t shared_offset_claim(const struct shared_offset *offset, int64_t group);

/* ---- M8, the first rows: a partition that has no row yet ---- */

struct shared_first {
    struct takeover_found group;
    int64_t group_offset;
    bool group_has_topic; /* it has an offset for some partition of the topic */

    /* By the job's row in oncesink_job: */
    int64_t alone_offset; /* where a process that ran alone has got to; −1 = it doesn't tell */
    int64_t alone_batch;  /* its last batch; 0 = none */

    bool database_has_topic; /* in that row, or in oncesink_offset */
};

enum shared_beginning {
    BEGIN_AT_ALONE,       /* alone_offset */
    BEGIN_AT_GROUP,       /* group_offset */
    BEGIN_AT_START,       /* the partition was added to its topic */
    BEGIN_AT_RESET,       /* the topic is new to the job: auto.offset.reset decides */
    BEGIN_UNSETTLED,      /* stop: Kafka may lack dead letters that only a ledger has */
    BEGIN_OTHER_DATABASE, /* stop: the job has read the topic, and its rows went elsewhere */
};

enum shared_beginning shared_offset_begin(const struct shared_first *first);

#endif
