#include "ledger/ledger_file.h"

#include "base/advice.h"
#include "base/count.h"
#include "base/log.h"
#include "base/mem.h"
#include "ledger/ledger_internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define AWAY_PREFIX "old-ledger."

enum { TIMELINE_SCHEMA = 28 };

/* A ledger's files. SQLite would take an old -wal for that of a new ledger. */
static const char *const ENDINGS[] = {"", "-wal", "-shm", "-journal"};

static bool file_has_bytes(const char *path, const char *ending)
{
    char *name = mem_print("%s%s", path, ending);
    struct stat found;
    const bool has = stat(name, &found) == 0 ? found.st_size > 0 : errno != ENOENT;

    free(name);
    return has;
}

/* The path up to its last slash, with `name` behind it. */
static char *file_beside(const char *path, const char *name)
{
    const char *slash = strrchr(path, '/');

    return mem_print("%.*s%s", slash == NULL ? 0 : (int)(slash + 1 - path), path, name);
}

struct ledger_options ledger_file_options(const struct config *config)
{
    return (struct ledger_options){.path = config->ledger_path,
                                   .job = config->job_name,
                                   .create = true,
                                   .compresses = !config->group_share};
}

/* ---- the lock ---- */

bool ledger_file_lock(const char *path, struct ledger_file *file, struct err *err)
{
    file->unopened = ledger_new(path);
    if (!ledger_find_file(file->unopened, true, err) || !ledger_lock(file->unopened, err)) {
        return false;
    }
    file->path = file->unopened->real_path;
    file->lock_path = file->unopened->lock_path;
    if (!file_has_bytes(file->path, "")) {
        unlink(file->path); /* it was made only to learn the lock's path */
    }
    return true;
}

/* ---- what the file is ---- */

static bool look_at_row(struct ledger *ledger, const char *job, struct local_ledger *local,
                        struct err *err)
{
    enum { JOB, UUID, BATCH, TIMELINE, TOPIC, COMMITS, ACKNOWLEDGED, TIMELINE_BATCH };
    sqlite3_stmt *row;
    int64_t schema;
    bool ok = true;

    if (!ledger_ask(ledger, &schema, err, "PRAGMA user_version")) {
        return false;
    }
    row = schema < TIMELINE_SCHEMA
              ? ledger_rows(ledger, err,
                            "SELECT job, uuid, batch, '', '', 0, 0, 0 FROM oncesink_ledger")
              : ledger_rows(ledger, err,
                            "SELECT job, uuid, batch, timeline, timeline_topic, timeline_commits, "
                            "timeline_acknowledged, timeline_batch FROM oncesink_ledger");
    while (ledger_next(ledger, row, &ok, err)) {
        const bool fits = ledger_text_copy(row, UUID, local->uuid, UUID_SIZE) &&
                          ledger_text_copy(row, TIMELINE, local->timeline.id, UUID_SIZE) &&
                          ledger_text_copy(row, TOPIC, local->topic, sizeof(local->topic));

        local->state = fits ? LOCAL_SOUND : LOCAL_DAMAGED;
        local->batch = sqlite3_column_int64(row, BATCH);
        local->timeline.commits = sqlite3_column_int64(row, COMMITS);
        local->acknowledged = sqlite3_column_int64(row, ACKNOWLEDGED);
        local->timeline_batch = sqlite3_column_int64(row, TIMELINE_BATCH);
        ok = job == NULL || strcmp(ledger_text(row, JOB), job) == 0 ||
             ledger_refuse_job(ledger, ledger_text(row, JOB), job, err);
    }
    return ok;
}

/* This connection lacks the functions that the user's tables may call. So it ignores their CHECKs,
 * and a check that can't be compiled finds nothing. */
static bool look_at_pages(struct ledger *ledger, struct local_ledger *local, struct err *err)
{
    bool has_fault = false;

    if (ledger_exec(ledger, "PRAGMA ignore_check_constraints = ON", err) &&
        ledger_ask_if(ledger, &has_fault, err,
                      "SELECT 1 FROM pragma_quick_check(1) WHERE quick_check <> 'ok'")) {
        local->state = has_fault ? LOCAL_DAMAGED : LOCAL_SOUND;
        return true;
    }
    return err->cause == SQLITE_ERROR;
}

bool ledger_file_look(const char *path, const char *job, bool checks,
                      struct local_ledger *local_out, struct err *err)
{
    struct local_ledger local = {.state = LOCAL_DAMAGED};
    struct ledger *ledger = NULL;
    bool ok;

    if (!file_has_bytes(path, "")) {
        *local_out = (struct local_ledger){.state = LOCAL_NONE};
        return true;
    }
    ok = ledger_open_as_it_is(path, &ledger, err) && look_at_row(ledger, job, &local, err) &&
         (!checks || local.state != LOCAL_SOUND || look_at_pages(ledger, &local, err));
    ledger_close(ledger);
    if (!ok && err->kind == ERR_LEDGER && err->cause == SQLITE_EMPTY) {
        local.state = LOCAL_NONE; /* a start was killed before it had made the schema */
    } else if (!ok && ledger_is_damaged(err)) {
        local.state = LOCAL_DAMAGED;
    } else if (!ok) {
        return false;
    }
    *local_out = local;
    return true;
}

/* ---- moving it away ---- */

char *ledger_file_advise_away(const char *path)
{
    char *folder = file_beside(path, AWAY_PREFIX "XXXXXX");
    char *from = advice_ledger_files(path);
    char *to = advice_path(folder);
    char *command = mem_print("mv %s \"$(mktemp -d %s)\"", from, to);

    free(folder);
    free(from);
    free(to);
    return command;
}

/* `folder`: a template for mkdtemp. */
static bool file_move_into(const char *path, char *folder, struct err *err)
{
    const char *name = strrchr(path, '/') == NULL ? path : strrchr(path, '/') + 1;
    int cause = mkdtemp(folder) == NULL ? errno : 0;

    for (size_t i = 0; cause == 0 && i < COUNT(ENDINGS); i++) {
        char *from = mem_print("%s%s", path, ENDINGS[i]);
        char *to = mem_print("%s/%s%s", folder, name, ENDINGS[i]);

        cause = rename(from, to) == 0 || errno == ENOENT ? 0 : errno;
        free(from);
        free(to);
    }
    return cause == 0 || err_set(err, ERR_LEDGER, cause, "%s: moving it into %s: %s", path, folder,
                                 strerror(cause));
}

bool ledger_file_move_away(const char *path, struct err *err)
{
    char *folder = file_beside(path, AWAY_PREFIX "XXXXXX");
    const bool ok = file_move_into(path, folder, err);

    free(folder);
    return ok;
}

static int file_is_away(const struct dirent *entry)
{
    return strncmp(entry->d_name, AWAY_PREFIX, strlen(AWAY_PREFIX)) == 0;
}

static int file_count_away(const char *folder)
{
    struct dirent **entries = NULL;
    const int count = scandir(folder, &entries, file_is_away, NULL);

    for (int i = 0; i < count; i++) {
        free(entries[i]);
    }
    free((void *)entries);
    return count;
}

/* ---- restoring ---- */

struct ledger_restore {
    char *path, *folder;
    char *made; /* the new file, until it is finished */
    int fd;
};

static void file_delete(const char *path, size_t first_ending)
{
    for (size_t i = first_ending; i < COUNT(ENDINGS); i++) {
        char *name = mem_print("%s%s", path, ENDINGS[i]);

        unlink(name);
        free(name);
    }
}

static bool restore_fail(const struct ledger_restore *restore, struct err *err)
{
    const int cause = errno;

    return err_set(err, cause == ENOSPC || cause == EDQUOT ? ERR_LEDGER_FULL : ERR_LEDGER, cause,
                   "ledger %s: cannot be restored: %s", restore->path, strerror(cause));
}

bool ledger_restore_open(const char *path, struct ledger_restore **restore_out, struct err *err)
{
    struct ledger_restore *restore = mem_zero(sizeof(*restore));

    restore->path = mem_text(path);
    restore->folder = file_beside(path, ".");
    restore->made = mem_print("%s.restoring", path);
    file_delete(restore->made, 0); /* a killed process has left it */
    restore->fd = open(restore->made, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    if (restore->fd < 0) {
        restore_fail(restore, err);
        ledger_restore_close(restore);
        return false;
    }
    *restore_out = restore;
    return true;
}

bool ledger_restore_put(struct ledger_restore *restore, uint32_t page, struct bytes value,
                        struct err *err)
{
    errno = ENOSPC; /* a short write sets none */
    return pwrite(restore->fd, value.at, (size_t)value.size, (page - 1) * value.size) ==
               value.size ||
           restore_fail(restore, err);
}

static bool restore_sync_folder(const struct ledger_restore *restore, struct err *err)
{
    const int fd = open(restore->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool ok = (fd >= 0 && fsync(fd) == 0) || restore_fail(restore, err);

    if (fd >= 0) {
        close(fd);
    }
    return ok;
}

static bool restore_check(const struct ledger_restore *restore, const struct ledger_head *head,
                          struct err *err)
{
    struct local_ledger made;
    const bool ok = ledger_file_look(restore->made, head->job, false, &made, err);

    file_delete(restore->made, 1);
    return ok && ((made.state == LOCAL_SOUND && strcmp(made.uuid, head->uuid) == 0 &&
                   strcmp(made.timeline.id, head->timeline.id) == 0 &&
                   made.timeline.commits == head->timeline.commits) ||
                  err_set(err, ERR_LEDGER, 0,
                          "the ledger that was restored from ledger.topic differs from the version "
                          "that the topic should hold, so it can't be used. Start the job on the "
                          "machine that ran it last. If that disk is lost, set ledger.topic to a "
                          "new name, and see oncesink-recover(8), 'A lost or damaged ledger'"));
}

static bool restore_make_room(const struct ledger_restore *restore, struct err *err)
{
    char *folder;
    bool ok;

    if (!file_has_bytes(restore->path, "") && !file_has_bytes(restore->path, "-wal")) {
        file_delete(restore->path, 0);
        return true;
    }
    folder = file_beside(restore->path, AWAY_PREFIX "XXXXXX");
    ok = file_move_into(restore->path, folder, err);
    if (ok) {
        log_warning("ledger %s is stale or damaged, so the job has moved the file to the folder "
                    "%s, and replaces it with the ledger from ledger.topic. Folders with old "
                    "ledgers: %d. Delete these folders when you no longer need the old ledgers",
                    restore->path, folder, file_count_away(restore->folder));
    }
    free(folder);
    return ok;
}

bool ledger_restore_finish(struct ledger_restore *restore, const struct ledger_head *head,
                           struct err *err)
{
    if (fsync(restore->fd) != 0) {
        return restore_fail(restore, err);
    }
    /* The old -wal must be gone for good before the new file has its name. */
    return restore_check(restore, head, err) && restore_make_room(restore, err) &&
           restore_sync_folder(restore, err) &&
           (rename(restore->made, restore->path) == 0 || restore_fail(restore, err)) &&
           restore_sync_folder(restore, err);
}

void ledger_restore_close(struct ledger_restore *restore)
{
    if (restore == NULL) {
        return;
    }
    if (restore->fd >= 0) {
        close(restore->fd);
    }
    file_delete(restore->made, 0);
    free(restore->path);
    free(restore->folder);
    free(restore->made);
    free(restore);
}
