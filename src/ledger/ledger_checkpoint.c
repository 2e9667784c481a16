/* Copies the WAL into the file.
 *
 * A passive checkpoint never waits for readers. Once all is copied, the next commit writes the WAL
 * from its beginning again. While another program keeps a read transaction open, the WAL grows; the
 * log says so once.
 *
 * SQLite cuts the WAL down to journal_size_limit only at that next commit. An idle job has none, so
 * ledger_shrink_wal makes one.
 *
 * A WAL that has filled the disk must be copied to be emptied, so the copy must need no room. That
 * is why each commit first gives the file the size that it will have after the copy
 * (ledger_reserve_room). The room is in the file itself: a second file in reserve would have to be
 * as large as all that a reader can hold up. */
#include "ledger/ledger_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "ledger/ledger_cache.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

enum {
    TIDY_BYTES = 8 * 1024 * 1024, /* below journal_size_limit, so that the WAL keeps its size */
    WAL_KEPT_BYTES = 16 * 1024 * 1024, /* journal_size_limit, which ledger_schema.c sets */
    WAL_LARGE_BYTES = 256 * 1024 * 1024,
    WAL_BACKLOG_BYTES = 512 * 1024 * 1024,
    WAL_FREE_FACTOR = 8, /* the next batch, the file and other programs need room, too */
    LAST_TRIES = 10,
    LAST_PAUSE_MS = 50,
    CHUNK_BYTES = 64 * 1024, /* the file grows by so much at once */
    HELD_UP_MS = 1000,       /* a copy that readers have held up is tried again after this time */
};

/* SQLite's read locks are POSIX locks on these bytes of LEDGER-shm. */
enum { WAL_READ_LOCK_BYTE = 123, WAL_READ_LOCKS = 5 };

static int count_pages(void *arg, sqlite3 *db, const char *name, int pages)
{
    struct ledger *ledger = arg;

    (void)db;
    (void)name;
    ledger->wal_pages = pages;
    ledger_pages_note_commit(ledger, pages);
    if (pages < ledger->wal_tidied) {
        ledger->wal_tidied = 0; /* SQLite writes the WAL from its beginning again */
    }
    return SQLITE_OK;
}

void ledger_checkpoint_install(struct ledger *ledger)
{
    int chunk_bytes = CHUNK_BYTES;

    sqlite3_wal_hook(ledger->db, count_pages, ledger);
    sqlite3_file_control(ledger->db, "main", SQLITE_FCNTL_CHUNK_SIZE, &chunk_bytes);
}

bool ledger_reserve_room(struct ledger *ledger, struct err *err)
{
    int64_t pages;
    sqlite3_int64 bytes;

    if (ledger->read_only || ledger->real_path == NULL) {
        return true;
    }
    if (!ledger_ask(ledger, &pages, err, "PRAGMA page_count")) {
        return false;
    }
    bytes = pages * ledger->page_size;
    if (sqlite3_file_control(ledger->db, "main", SQLITE_FCNTL_SIZE_HINT, &bytes) != SQLITE_OK) {
        return err_set(err, ERR_LEDGER_FULL, SQLITE_FULL,
                       "ledger %s: cannot grow to %" PRId64 " KiB: disk is full", ledger->path,
                       (int64_t)bytes / 1024);
    }
    return true;
}

int64_t ledger_wal_bytes(const struct ledger *ledger)
{
    char *path = mem_print("%s-wal", ledger->real_path);
    struct stat found;
    const int64_t bytes = stat(path, &found) == 0 ? found.st_size : 0;

    free(path);
    return bytes;
}

bool ledger_wal_may_grow(const struct ledger *ledger)
{
    const int64_t bytes = ledger_wal_bytes(ledger);
    struct statvfs disk;

    return bytes < WAL_BACKLOG_BYTES && statvfs(ledger->real_path, &disk) == 0 &&
           (uint64_t)bytes * WAL_FREE_FACTOR < (uint64_t)disk.f_bavail * disk.f_frsize;
}

void ledger_tell_reader(struct ledger *ledger, char text[LEDGER_READER_SIZE])
{
    const int64_t pid = ledger_wait_holder(ledger, WAL_READ_LOCK_BYTE, WAL_READ_LOCKS);

    text[0] = '\0';
    if (pid > 0) {
        snprintf(text, LEDGER_READER_SIZE,
                 "process %" PRId64 " has had a read transaction open on it for long, so its WAL "
                 "can't be emptied: end that transaction, or: kill %" PRId64,
                 pid, pid);
    } else if (pid < 0) {
        snprintf(text, LEDGER_READER_SIZE,
                 "another program has had a read transaction open on it for long, so its WAL can't "
                 "be emptied: end that transaction");
    }
}

static void say_when_large(struct ledger *ledger)
{
    const int64_t bytes = ledger_wal_bytes(ledger);
    char reader[LEDGER_READER_SIZE];

    if (bytes < WAL_LARGE_BYTES) {
        ledger->wal_large_said = false;
        return;
    }
    ledger_tell_reader(ledger, reader);
    if (!ledger->wal_large_said && ledger->wal_tidied != ledger->wal_pages && reader[0] != '\0') {
        ledger->wal_large_said = true;
        log_warning("ledger %s: its WAL has grown to %" PRId64 " MiB: %s", ledger->path,
                    bytes / (1024 * 1024), reader);
    }
}

/* A second connection that holds the write lock; NULL = another program has it.
 *
 * SQLite 3.7.0 to 3.51.2 can lose a commit: one connection copies the WAL, while another one
 * commits and writes the WAL from its beginning again. 3.51.3, 3.50.7 and 3.44.6 don't. With the
 * lock held nobody commits meanwhile. */
static sqlite3 *lock_out_writers(const struct ledger *ledger)
{
    sqlite3 *db = NULL;

    if (sqlite3_open_v2(ledger->real_path, &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX,
                        NULL) != SQLITE_OK ||
        sqlite3_exec(db, "PRAGMA wal_autocheckpoint = 0; BEGIN IMMEDIATE", NULL, NULL, NULL) !=
            SQLITE_OK) {
        sqlite3_close(db);
        return NULL;
    }
    return db;
}

bool ledger_empty_wal(struct ledger *ledger)
{
    int in_wal = 0;
    int copied = 0;
    struct err later; /* the next call reports it */
    sqlite3 *lock;
    bool is_synced;
    int code;

    assert(!ledger->in_transaction);
    /* No checkpoint passes the pages that a replica lacks (K3, the pin). */
    if (!ledger_sync_wait(ledger, &later) || (ledger_pages_are_owed(ledger->pages) &&
                                              !ledger_synced(ledger, true, &is_synced, &later))) {
        return false;
    }
    lock = lock_out_writers(ledger);
    if (lock == NULL) {
        return false;
    }
    code =
        sqlite3_wal_checkpoint_v2(ledger->db, "main", SQLITE_CHECKPOINT_PASSIVE, &in_wal, &copied);
    if (code != SQLITE_OK && code != SQLITE_BUSY) {
        /* Nothing is lost: what isn't copied stays in the WAL. */
        log_warning("ledger %s: cannot copy its WAL into the file: %s; trying again later. Check "
                    "the ledger's disk",
                    ledger->path, sqlite3_errmsg(ledger->db));
    }
    sqlite3_close(lock);
    if (code == SQLITE_OK && copied == in_wal) {
        ledger->wal_tidied = ledger->wal_pages;
        return true;
    }
    ledger->wal_again_ms = clock_monotonic_ms() + HELD_UP_MS;
    return false;
}

void ledger_checkpoint_wal(struct ledger *ledger)
{
    if ((ledger->wal_pages - ledger->wal_tidied) * ledger->page_size < TIDY_BYTES ||
        clock_monotonic_ms() < ledger->wal_again_ms) {
        return;
    }
    ledger_empty_wal(ledger);
    say_when_large(ledger);
}

void ledger_checkpoint_last(struct ledger *ledger)
{
    if (ledger->replica_err != NULL) {
        return; /* the log has told of that, and closing the file copies the WAL */
    }
    for (int tries = 0; tries < LAST_TRIES; tries++) {
        if (ledger_empty_wal(ledger)) {
            return;
        }
        sqlite3_sleep(LAST_PAUSE_MS); /* a short query is no reason to warn */
    }
    log_warning("ledger %s: its newest changes are only in the -wal file beside it, probably "
                "because another program has a transaction open. Close that program before you "
                "copy or move the file",
                ledger->path);
}

/* SQLITE_CHECKPOINT_TRUNCATE would need no commit. But when another program has the write lock, it
 * copies without that lock, which is what lock_out_writers prevents. */
void ledger_shrink_wal(struct ledger *ledger)
{
    struct err err;
    char *sql;

    if (clock_monotonic_ms() < ledger->wal_again_ms || ledger_wal_bytes(ledger) <= WAL_KEPT_BYTES) {
        return;
    }
    ledger->wal_again_ms = clock_monotonic_ms() + HELD_UP_MS;
    if (!ledger_empty_wal(ledger)) {
        return;
    }
    sql = mem_print("PRAGMA application_id = %d", LEDGER_APPLICATION_ID); /* writes one page */
    if (!ledger_begin_if_free(ledger, &err) ||
        !ledger_finish(ledger, ledger_exec(ledger, sql, &err), &err)) {
        log_debug("%s; the WAL shrinks later", err.text);
    }
    free(sql);
}
