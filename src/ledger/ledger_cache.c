#include "ledger/ledger_cache.h"

#include "base/mem.h"
#include "ledger/ledger_internal.h"

#include <inttypes.h>
#include <stdlib.h>

bool ledger_grow_cache(struct ledger *ledger, int64_t bytes, struct err *err)
{
    char *pragma = mem_print("PRAGMA cache_size = -%" PRId64, bytes / 1024);
    int64_t size = 0; /* in KiB, and negative */
    bool ok = ledger_ask(ledger, &size, err, "PRAGMA cache_size") &&
              (bytes / 1024 <= -size || ledger_exec(ledger, pragma, err));

    free(pragma);
    return ok;
}

int64_t ledger_take_read_bytes(struct ledger *ledger)
{
    int pages = 0;
    int unused;

    sqlite3_db_status(ledger->db, SQLITE_DBSTATUS_CACHE_MISS, &pages, &unused, true);
    return pages * ledger->page_size;
}
