/* Finds the pages that commits have changed, in the WAL. Its format is part of SQLite's file
 * format:
 *
 *     header (32 bytes, with the salt) │ frame 1 │ frame 2 │ …
 *     a frame: the page's number, the file's pages after a commit, … (24 bytes), then the page
 *
 * After a checkpoint of all frames, the next writer begins at frame 1 again, with another salt.
 *
 * K3, the pin. Any program may checkpoint. So before each COMMIT a second connection opens a read
 * transaction, and keeps it until the replica has the frames. No checkpoint passes a reader.
 *
 * K4, other programs. Their frames lie between ours, and go along. But if the salt has changed,
 * too, some may be in the file already. Then all pages are compared.
 *
 * Both files are read through SQLite's own handles: closing another one would drop its locks. While
 * the thread syncs, the main thread touches nothing here but `reading_ms`. */
#include "ledger/ledger_pages.h"

#include "base/clamp.h"
#include "base/clock.h"
#include "base/mem.h"
#include "ledger/ledger_internal.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

enum {
    WAL_HEADER_BYTES = 32,
    WAL_SALT_AT = 16,
    WAL_SALT_BYTES = 8,
    FRAME_HEADER_BYTES = 24,
    FRAME_PAGES_AT = 4,
    PIN_WAIT_MS = 10000,
    READ_MS_MAX = 1000, /* a read that takes longer may hang */
};

struct page_place {
    uint32_t page;
    uint32_t frame; /* its last one, counted from 1; 0 = the page is in the file */
};

struct ledger_pages {
    struct ledger_replica *replica;
    sqlite3 *pin;
    sqlite3_file *file, *wal;

    /* As of the last commit: */
    struct ledger_head head;
    uint32_t frames;
    int64_t data_version;
    int64_t total_changes;
    bool is_owed;      /* the replica lacks that commit */
    bool must_count;   /* the next commit counts, even if it changes no row */
    bool is_counted;   /* the one under way does */
    bool others_wrote; /* since the last sync */

    /* As of the last sync: */
    uint32_t sent_frames;
    uint32_t sent_pages; /* 0 = all pages must be compared */
    uint8_t salt[WAL_SALT_BYTES];

    struct page_place *places;      /* during a sync */
    atomic_int_fast64_t reading_ms; /* CLOCK_MONOTONIC: a page's read has begun; 0 = none has */
    int64_t send_ms;                /* for ledger_pages_take_send_ms */
    bool is_sent;
    struct err err; /* why it isn't */
};

/* ---- on the thread that syncs ---- */

/* A page that was allocated and freed at once is never written. Behind the file's end it is
 * zeros. */
static bool pages_read_at(sqlite3_file *file, void *bytes_out, uint32_t size, int64_t at,
                          bool may_lack, struct err *err)
{
    const int code = file->pMethods->xRead(file, bytes_out, (int)size, at);

    return code == SQLITE_OK || (may_lack && code == SQLITE_IOERR_SHORT_READ) ||
           err_set(err, ERR_LEDGER, code, "cannot read the ledger's pages: %s",
                   sqlite3_errstr(code));
}

static int64_t frame_offset(const struct ledger_pages *pages, uint32_t frame)
{
    return WAL_HEADER_BYTES + (int64_t)(frame - 1) * (FRAME_HEADER_BYTES + pages->head.page_size);
}

static uint32_t frame_number_at(const uint8_t *at)
{
    return (uint32_t)at[0] << 24 | (uint32_t)at[1] << 16 | (uint32_t)at[2] << 8 | at[3];
}

bool ledger_changes_read(const struct ledger_changes *changes, size_t index, uint32_t *page_out,
                         void *bytes_out, struct err *err)
{
    struct ledger_pages *pages = changes->from;
    const struct page_place *place = &pages->places[index];
    const uint32_t size = pages->head.page_size;
    bool ok;

    assert(index < changes->count);
    *page_out = place->page;
    atomic_store(&pages->reading_ms, clock_monotonic_ms());
    if (place->frame == 0) {
        ok = pages_read_at(pages->file, bytes_out, size, (int64_t)(place->page - 1) * size, true,
                           err);
    } else {
        ok = pages_read_at(pages->wal, bytes_out, size,
                           frame_offset(pages, place->frame) + FRAME_HEADER_BYTES, false, err);
    }
    atomic_store(&pages->reading_ms, 0);
    return ok;
}

static bool pages_check_salt(struct ledger_pages *pages, struct err *err)
{
    uint8_t salt[WAL_SALT_BYTES];

    if (!pages_read_at(pages->wal, salt, sizeof(salt), WAL_SALT_AT, false, err)) {
        return false;
    }
    if (memcmp(salt, pages->salt, sizeof(salt)) != 0) {
        memcpy(pages->salt, salt, sizeof(salt));
        pages->sent_frames = 0;
        pages->sent_pages = pages->others_wrote ? 0 : pages->sent_pages;
    }
    return true;
}

static int place_compare(const void *left, const void *right)
{
    const struct page_place *a = left;
    const struct page_place *b = right;

    if (a->page != b->page) {
        return a->page < b->page ? -1 : 1;
    }
    return (a->frame > b->frame) - (a->frame < b->frame);
}

/* Lists the pages of the new frames, and those by which the file has grown. */
static bool pages_list_places(struct ledger_pages *pages, size_t *count_out, struct err *err)
{
    uint8_t header[FRAME_HEADER_BYTES];
    size_t count = 0;
    size_t kept = 0;

    assert(pages->frames > pages->sent_frames);
    if (!pages_read_at(pages->wal, header, sizeof(header), frame_offset(pages, pages->frames),
                       false, err)) {
        return false;
    }
    pages->head.pages = frame_number_at(header + FRAME_PAGES_AT);
    assert(pages->head.pages > 0); /* the last frame is a commit */
    if (pages->sent_pages > pages->head.pages) {
        pages->sent_pages = pages->head.pages;
    }
    pages->places = mem_array((size_t)(pages->frames - pages->sent_frames) +
                                  (pages->head.pages - pages->sent_pages),
                              sizeof(*pages->places));
    for (uint32_t page = pages->sent_pages + 1; page <= pages->head.pages; page++) {
        pages->places[count++] = (struct page_place){.page = page};
    }
    for (uint32_t frame = pages->sent_frames + 1; frame <= pages->frames; frame++) {
        if (!pages_read_at(pages->wal, header, sizeof(header), frame_offset(pages, frame), false,
                           err)) {
            return false;
        }
        pages->places[count++] = (struct page_place){frame_number_at(header), frame};
    }
    qsort(pages->places, count, sizeof(*pages->places), place_compare);
    for (size_t i = 0; i < count && pages->places[i].page <= pages->head.pages; i++) {
        if (i + 1 == count || pages->places[i + 1].page != pages->places[i].page) {
            pages->places[kept++] = pages->places[i];
        }
    }
    *count_out = kept;
    return true;
}

void ledger_pages_send(struct ledger_pages *pages, sqlite3_file *wal)
{
    struct ledger_changes changes = {.from = pages};
    const int64_t begun_ms = clock_monotonic_ms();

    if (pages == NULL || !pages->is_owed) {
        return;
    }
    pages->wal = wal;
    pages->is_sent = pages_check_salt(pages, &pages->err) &&
                     pages_list_places(pages, &changes.count, &pages->err);
    changes.head = pages->head;
    pages->is_sent =
        pages->is_sent && pages->replica->send(pages->replica->arg, &changes, &pages->err);
    pages->send_ms += pages->is_sent ? clock_monotonic_ms() - begun_ms : 0;
    free(pages->places);
    pages->places = NULL;
}

/* ---- after the thread ---- */

void ledger_pages_unpin(struct ledger_pages *pages)
{
    if (pages != NULL && !pages->is_owed && sqlite3_get_autocommit(pages->pin) == 0) {
        sqlite3_exec(pages->pin, "ROLLBACK", NULL, NULL, NULL);
    }
}

bool ledger_pages_are_owed(const struct ledger_pages *pages)
{
    return pages != NULL && pages->is_owed;
}

void ledger_pages_wait(struct ledger *ledger, int64_t waited_ms)
{
    const struct ledger_replica *replica = ledger->pages->replica;
    const int64_t reading_ms = atomic_load(&ledger->pages->reading_ms);

    if (reading_ms > 0 && clock_monotonic_ms() - reading_ms > READ_MS_MAX) {
        return;
    }
    ledger->is_waiting = true;
    replica->wait(replica->arg, waited_ms);
    ledger->is_waiting = false;
}

bool ledger_pages_conclude(struct ledger *ledger, struct err *err)
{
    struct ledger_pages *pages = ledger->pages;
    bool is_mended;

    if (!ledger_pages_are_owed(pages)) {
        return true;
    }
    if (pages->is_sent) {
        pages->sent_frames = pages->frames;
        pages->sent_pages = pages->head.pages;
        pages->is_owed = pages->others_wrote = false;
        pages->replica->acknowledged = pages->head.timeline.commits;
        ledger_pages_unpin(pages);
        return true;
    }
    *err = pages->err;
    ledger->is_waiting = true;
    is_mended = pages->replica->mend(pages->replica->arg, err);
    ledger->is_waiting = false;
    return is_mended;
}

/* ---- a commit ---- */

/* SQLite counts a page when it writes the page into the WAL. If that fails, so does the commit. */
int64_t ledger_pages_count_bytes(struct ledger *ledger)
{
    int64_t all = INT32_MAX;
    struct err ignored;
    int written = 0;
    int unused;

    sqlite3_db_cacheflush(ledger->db);
    sqlite3_db_status(ledger->db, SQLITE_DBSTATUS_CACHE_WRITE, &written, &unused, true);
    (void)!ledger_ask(ledger, &all, &ignored, "PRAGMA page_count");
    return clamp(written, 0, all) * ledger->page_size;
}

int64_t ledger_pages_take_send_ms(struct ledger *ledger)
{
    const int64_t send_ms = ledger->pages->send_ms;

    ledger->pages->send_ms = 0;
    return send_ms;
}

/* We have the write lock. So the pin is older than our frames. */
bool ledger_pages_prepare(struct ledger *ledger, struct err *err)
{
    struct ledger_pages *pages = ledger->pages;
    const struct ledger_replica *replica;
    int64_t version;

    if (pages == NULL) {
        return true;
    }
    if (!ledger_ask(ledger, &version, err, "PRAGMA data_version")) {
        return false;
    }
    if (sqlite3_get_autocommit(pages->pin) != 0 &&
        sqlite3_exec(pages->pin, "BEGIN; PRAGMA user_version", NULL, NULL, NULL) != SQLITE_OK) {
        return err_set(err, ERR_LEDGER, sqlite3_errcode(pages->pin), "ledger %s: cannot read: %s",
                       ledger->path, sqlite3_errmsg(pages->pin));
    }
    replica = pages->replica;
    pages->others_wrote |= version != pages->data_version;
    pages->must_count |= version != pages->data_version;
    pages->data_version = version;
    pages->is_counted =
        pages->must_count || pages->total_changes != sqlite3_total_changes64(ledger->db);
    return !pages->is_counted ||
           ledger_run(ledger, err,
                      "UPDATE oncesink_ledger SET timeline = ?, timeline_topic = ?, "
                      "timeline_commits = ?, timeline_acknowledged = ?, timeline_batch = batch",
                      replica->timeline.id, replica->topic, replica->timeline.commits + 1,
                      replica->acknowledged);
}

void ledger_pages_note_commit(struct ledger *ledger, int frames)
{
    struct ledger_pages *pages = ledger->pages;

    if (pages == NULL) {
        return;
    }
    assert(ledger->in_transaction); /* another write would be neither pinned nor waited for */
    pages->replica->timeline.commits += pages->is_counted;
    pages->head.timeline = pages->replica->timeline;
    pages->head.batch = ledger->identity.batch;
    pages->total_changes = sqlite3_total_changes64(ledger->db);
    pages->frames = (uint32_t)frames;
    pages->must_count = false;
    pages->is_owed = true;
}

bool ledger_pages_sync(struct ledger *ledger, struct err *err)
{
    if (!ledger_begin(ledger, err)) {
        return false;
    }
    ledger->pages->must_count = true;
    return ledger_commit(ledger, err);
}

void ledger_pages_renew(struct ledger *ledger, bool must)
{
    struct ledger_pages *pages = ledger->pages;
    struct err ignored; /* a lock, or a full disk: the next call tries again */
    int64_t version = 0;

    pages->must_count |= must;
    if (ledger_ask(ledger, &version, &ignored, "PRAGMA data_version") &&
        (pages->must_count || version != pages->data_version) &&
        ledger_begin_if_free(ledger, &ignored) && !ledger_commit(ledger, &ignored)) {
        ledger_rollback(ledger);
    }
}

/* ---- beginning and end ---- */

bool ledger_pages_follow(struct ledger *ledger, struct ledger_replica *replica, struct err *err)
{
    struct ledger_pages *pages;
    bool is_synced;

    assert(ledger->pages == NULL && !ledger->read_only && !ledger->in_transaction);
    if (!ledger_synced(ledger, true, &is_synced, err)) {
        return false;
    }
    if (!ledger_sync_open(ledger)) {
        return err_set(err, ERR_TEMPORARY, 0, "no thread that could sync the ledger");
    }
    pages = mem_zero(sizeof(*pages));
    *pages = (struct ledger_pages){
        .replica = replica, .head.page_size = (uint32_t)ledger->page_size, .must_count = true};
    memcpy(pages->head.uuid, ledger->identity.uuid, UUID_SIZE);
    sqlite3_file_control(ledger->db, "main", SQLITE_FCNTL_FILE_POINTER, (void *)&pages->file);
    if (sqlite3_open_v2(ledger->real_path, &pages->pin, SQLITE_OPEN_READONLY | SQLITE_OPEN_NOMUTEX,
                        NULL) != SQLITE_OK) {
        err_set(err, ERR_LEDGER, sqlite3_errcode(pages->pin), "ledger %s: cannot be opened: %s",
                ledger->path, sqlite3_errmsg(pages->pin));
        ledger_pages_free(pages);
        return false;
    }
    sqlite3_busy_timeout(pages->pin, PIN_WAIT_MS);
    ledger->pages = pages;
    return true;
}

void ledger_pages_free(struct ledger_pages *pages)
{
    if (pages != NULL) {
        sqlite3_close(pages->pin);
        free(pages);
    }
}
