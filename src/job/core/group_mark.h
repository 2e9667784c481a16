/* The mark in the job's Kafka group: the settled offsets, with a text that says who settled them
 * (O2, the mark). It shows lag monitors how far the job is, and an old copy of the ledger that it
 * is old.
 *
 * Idempotent mode writes a mark after each settled batch, at most one in 100 ms. In transactional
 * mode each transaction carries its mark; then only `written_ms` is kept here. Main thread. */
#ifndef GROUP_MARK_H
#define GROUP_MARK_H

#include "job/core/topics.h"
#include "kafka/group_offsets.h"

struct group_mark {
    struct runtime *runtime;
    struct topics *topics;
    struct group_offsets *writer;
    int64_t written_ms; /* job clock: when the last mark was begun or committed; 0 = none by this
                           process in this mode */
    bool owed;          /* batches were settled since the last mark was begun */
    bool is_first;      /* some partitions have no mark of idempotent mode: call
                           group_mark_write_first (O5, the mark before the mode) */
    bool must_be_first; /* some have a transaction's mark: no batch begins before it is replaced */
};

/* The group may forget the mark soon, or has none by this process (T4, the mark of a slice). */
bool group_mark_is_old(const struct group_mark *mark);

/* Waits until the disk has the last settled batch, and begins to write its mark. The writer must be
 * idle. */
void group_mark_write(struct group_mark *mark);

/* The same, if it is owed and no mark is under way: once the last one is 100 ms old, or `at_once`.
 * While consumers are in the group it is tried every 5 s. Call it often. */
void group_mark_write_owed(struct group_mark *mark, bool at_once);

/* No mark is owed, under way, or refused because of consumers in the group. */
bool group_mark_is_written(const struct group_mark *mark);

/* Idempotent mode begins: writes the first mark, and waits for it (O5, the mark before the mode). A
 * group with members refuses it. If the job was transactional so far, it waits until they have
 * left. Otherwise it goes on without the mark, also after 3 s without an answer. Nothing may be
 * under way. ERR_STOPPED: asked to stop. */
MUST_CHECK bool group_mark_write_first(struct group_mark *mark, struct err *err);

/* Transactional mode: a transaction has committed the mark. */
void group_mark_committed(struct group_mark *mark);

/* Waits for a mark that has been under way for more than 100 ms (O2, the mark): so the group's
 * offsets are never more than 200 ms and one batch behind the ledger. */
MUST_CHECK bool group_mark_wait(struct group_mark *mark, struct err *err);

#endif
