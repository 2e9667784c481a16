/* Transactions.
 *
 *     outside ─begin─► inside ─commit─► outside     a commit that fails is rolled back
 *                         └─rollback─► outside    `identity` too is as it was before
 *
 * Most commits return when the disk has them (PRAGMA synchronous = FULL). The commit of
 * ledger_begin_unsynced returns earlier (synchronous = NORMAL), and a thread syncs the WAL
 * (ledger_sync.c). The PRAGMA runs only when the kind of transaction changes: for a small batch it
 * took a tenth of the time that the ledger needs. So nothing may be written outside a transaction
 * while it is NORMAL (ledger_next asserts that). */
#include "ledger/ledger_internal.h"

#include "base/wait.h"
#include "ledger/ledger_pages.h"

#include <assert.h>

static bool set_synchronous(struct ledger *ledger, struct err *err)
{
    if (ledger->unsynced == ledger->synchronous_normal) {
        return true;
    }
    if (!ledger_exec(ledger,
                     ledger->unsynced ? "PRAGMA synchronous = NORMAL" : "PRAGMA synchronous = FULL",
                     err)) {
        return false;
    }
    ledger->synchronous_normal = ledger->unsynced;
    return true;
}

bool ledger_begin(struct ledger *ledger, struct err *err)
{
    assert(!ledger->in_transaction);
    ledger->wait_stopped = false;
    ledger->in_transaction = set_synchronous(ledger, err);
    if (!ledger->in_transaction ||
        !ledger_run(ledger, err, ledger->read_only ? "BEGIN" : "BEGIN IMMEDIATE")) {
        ledger->in_transaction = false;
        return err_wrap(err, "cannot begin a transaction");
    }
    if (ledger->pages != NULL) {
        (void)ledger_pages_count_bytes(ledger); /* counts from here */
    }
    ledger->identity_before = ledger->identity;
    ledger->has_savepoint = ledger->defers_sync = false;
    /* Other threads only read. Who doesn't wait doesn't end what is waited for. */
    if (!ledger->read_only && !ledger->never_waits) {
        wait_over();
    }
    return true;
}

bool ledger_begin_unsynced(struct ledger *ledger, struct err *err)
{
    assert(!ledger->unsynced && !ledger->in_transaction);
    if (!ledger_sync_open(ledger)) {
        return ledger_begin(ledger, err); /* without a thread the commit itself syncs */
    }
    ledger->unsynced = true;
    if (!ledger_begin(ledger, err)) {
        ledger->unsynced = false;
        return false;
    }
    return true;
}

void ledger_defer_sync(struct ledger *ledger)
{
    assert(ledger->in_transaction);
    ledger->defers_sync = true;
}

bool ledger_begin_if_free(struct ledger *ledger, struct err *err)
{
    bool ok;

    if (ledger->pages != NULL && ledger->syncing) {
        return err_set(
            err, ERR_LEDGER_BUSY, 0,
            "the last commit is still being written to the ledger's Kafka topic (ledger.topic)");
    }
    ledger->never_waits = true;
    ok = ledger_begin_unsynced(ledger, err);
    ledger->never_waits = false;
    return ok;
}

bool ledger_commit(struct ledger *ledger, struct err *err)
{
    assert(ledger->in_transaction);
    if (!ledger_pages_prepare(ledger, err) || !ledger_reserve_room(ledger, err) ||
        !ledger_run(ledger, err, "COMMIT")) {
        ledger_rollback(ledger);
        return err_wrap(err, "cannot commit");
    }
    ledger->in_transaction = false;
    ledger_pages_unpin(ledger->pages);
    if (ledger->unsynced && ledger->defers_sync) {
        ledger->owes_sync = true;
    } else if (ledger->unsynced) {
        ledger_sync_start(ledger);
    } else if (ledger_pages_are_owed(ledger->pages)) {
        ledger_sync_start(ledger);
        return ledger_sync_wait(ledger, err);
    }
    ledger->unsynced = false;
    return true;
}

void ledger_rollback(struct ledger *ledger)
{
    if (!ledger->in_transaction) {
        return;
    }
    /* A statement that still has rows to give would keep the transaction open. */
    for (size_t i = 0; i < LEDGER_STATEMENTS_MAX; i++) {
        sqlite3_reset(ledger->statements[i].prepared);
    }
    /* After a full disk or an I/O error SQLite may have rolled back by itself. A ROLLBACK that
     * fails also leaves nothing behind: until a commit the changes are only in the connection's
     * memory. */
    if (sqlite3_get_autocommit(ledger->db) == 0) {
        struct err ignored = {0};

        if (!ledger_run(ledger, &ignored, "ROLLBACK")) {
            assert(ledger->sync_code != SQLITE_OK || sqlite3_get_autocommit(ledger->db) != 0);
        }
    }
    ledger_pages_unpin(ledger->pages);
    ledger->in_transaction = false;
    ledger->unsynced = false;
    ledger->identity = ledger->identity_before;
    ledger->asked_incarnation[0] = '\0';
    definition_deinit(&ledger->defined);
}

bool ledger_finish(struct ledger *ledger, bool ok, struct err *err)
{
    if (!ok) {
        ledger_rollback(ledger);
    }
    return ok && ledger_commit(ledger, err);
}

/* ---- a part of a transaction ---- */

bool ledger_savepoint(struct ledger *ledger, struct err *err)
{
    assert(ledger->in_transaction);
    ledger->has_savepoint = (!ledger->has_savepoint || ledger_run(ledger, err, "RELEASE part")) &&
                            ledger_run(ledger, err, "SAVEPOINT part");
    return ledger->has_savepoint;
}

bool ledger_undo(struct ledger *ledger, bool *lost_out, struct err *err)
{
    assert(ledger->has_savepoint);
    if (sqlite3_get_autocommit(ledger->db) != 0) { /* OR ROLLBACK, RAISE(ROLLBACK) */
        *lost_out = true;
        ledger_rollback(ledger);
        return ledger_begin(ledger, err) && ledger_savepoint(ledger, err);
    }
    return ledger_run(ledger, err, "ROLLBACK TO part");
}
