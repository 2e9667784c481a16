/* SQLite's cache of the ledger's pages. It has 1 MiB at first. Main thread. */
#ifndef LEDGER_CACHE_H
#define LEDGER_CACHE_H

#include "ledger/ledger.h"

/* The cache may take so much, if that is more than before. */
MUST_CHECK bool ledger_grow_cache(struct ledger *ledger, int64_t bytes, struct err *err);

/* How much SQLite has read since the last call, because the cache didn't have the pages. */
int64_t ledger_take_read_bytes(struct ledger *ledger);

#endif
