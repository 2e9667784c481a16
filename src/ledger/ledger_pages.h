/* With ledger.topic, a commit counts as synced only when a *replica* has its pages, too (K2, the
 * sync). The ledger knows nothing of Kafka: it tells the replica which pages may have changed.
 *
 *     ledger_commit ─► the thread that syncs: fsync, then `send` ─► synced
 *                           ▲                              │ fails
 *                           └──── the main thread: `mend` ◄┘ ─ fails ─► every later call fails
 *
 * Main thread, if nothing else is said. */
#ifndef LEDGER_PAGES_H
#define LEDGER_PAGES_H

#include "ledger/ledger.h"
#include "protocol/ledger_head.h"

struct ledger_pages;

/* The ledger after its last commit. */
struct ledger_changes {
    struct ledger_pages *from;
    struct ledger_head head; /* without the sum and the job */
    size_t count;            /* of the pages that may differ from those of the last `send` */
};

struct ledger_replica {
    /* On the thread that syncs. True: the replica has these pages for good. */
    bool (*send)(void *arg, const struct ledger_changes *changes, struct err *err);
    /* `send` has failed with `err`. True: it gets the same changes again. */
    bool (*mend)(void *arg, struct err *err);
    /* Is called every WAIT_STEP_MS while the main thread waits for `send`, but not while the disk
     * hangs (K15, the bad disk). Like `mend`, it must not use the ledger. */
    void (*wait)(void *arg, int64_t waited_ms);
    void *arg;

    /* Each commit stores these (K5, the timeline), and the ledger keeps the counts up to date. */
    const char *topic;
    struct timeline timeline;
    int64_t acknowledged;
};

/* From now on each sync goes to the replica, the first one with all pages. Nothing is sent before
 * the next commit. `replica` must outlive the ledger. */
MUST_CHECK bool ledger_pages_follow(struct ledger *ledger, struct ledger_replica *replica,
                                    struct err *err);

/* Commits, though nothing has changed, and waits until the replica has the ledger. */
MUST_CHECK bool ledger_pages_sync(struct ledger *ledger, struct err *err);

/* The same if another program has written to the ledger (K4, other programs), or if `must`. But it
 * waits neither for a lock nor for this sync. */
void ledger_pages_renew(struct ledger *ledger, bool must);

/* [txn] The bytes of the pages that have changed since the transaction began, or since the last
 * call. A page may count several times if it has left SQLite's cache meanwhile. */
int64_t ledger_pages_count_bytes(struct ledger *ledger);

/* [txn] How long the successful calls of `send` have taken since the last call. */
int64_t ledger_pages_take_send_ms(struct ledger *ledger);

/* In `send`: reads one of the changed pages, which are in the order of their numbers. */
MUST_CHECK bool ledger_changes_read(const struct ledger_changes *changes, size_t index,
                                    uint32_t *page_out, void *bytes_out, struct err *err);

#endif
