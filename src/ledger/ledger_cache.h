/* The ledger's pages outside its file: in SQLite's cache, which has 1 MiB at first, and in the WAL.
 * Main thread. */
#ifndef LEDGER_CACHE_H
#define LEDGER_CACHE_H

#include "ledger/ledger.h"

/* The cache may take so much, if that is more than before. */
MUST_CHECK bool ledger_grow_cache(struct ledger *ledger, int64_t bytes, struct err *err);

/* How much SQLite has read since the last call, because the cache didn't have the pages. */
int64_t ledger_take_read_bytes(struct ledger *ledger);

/* The WAL is below 512 MiB, and the disk has room for eight times as much. */
bool ledger_wal_may_grow(const struct ledger *ledger);

/* The job ends: copies the WAL, so that the file alone has everything. Closing does that only if no
 * other program has the file open. Warns if one is in the way. */
void ledger_checkpoint_last(struct ledger *ledger);

#endif
