/* The ledger's file while nobody has it open: it is judged, moved away, or restored page by page.
 *
 *     ledger_file_lock → ledger_file_look → (ledger_restore_open → _put… → _finish) → ledger_open
 *
 * A kill at any point leaves the old file, no file, or the whole new one. Main thread. */
#ifndef LEDGER_FILE_H
#define LEDGER_FILE_H

#include "ledger/ledger.h"
#include "protocol/ledger_head.h"

/* For ledger_open, wherever a job's ledger may be created. The texts are borrowed from `config`. */
struct ledger_options ledger_file_options(const struct config *config);

struct ledger_file {
    struct ledger *unopened; /* has only the lock, until ledger_close */
    const char *path;        /* without symbolic links */
    const char *lock_path;   /* that file stays when the ledger is replaced */
};

/* Takes the ledger's lock as ledger_open does, but the file needn't be there. ledger_open shares it
 * by `locked` in its options. `unopened` must be closed also after a failure. */
MUST_CHECK bool ledger_file_lock(const char *path, struct ledger_file *file, struct err *err);

/* Only reads, also while the service runs. `checks`: all pages, and not only the ledger's own row.
 * Errors are those of ledger_open: the file is no ledger, or another job's. `job` may be NULL. */
MUST_CHECK bool ledger_file_look(const char *path, const char *job, bool checks,
                                 struct local_ledger *local_out, struct err *err);

/* A ledger that is in the way goes into a new folder beside it, with its -wal file. The first call
 * gives a command for that, which the caller frees. */
char *ledger_file_advise_away(const char *path);
MUST_CHECK bool ledger_file_move_away(const char *path, struct err *err);

/* ---- restoring ---- */

struct ledger_restore;

/* Begins a new file beside `path`. ERR_LEDGER_FULL, here and below: the disk is full. */
MUST_CHECK bool ledger_restore_open(const char *path, struct ledger_restore **restore_out,
                                    struct err *err);

/* In any order; a page's last value counts. */
MUST_CHECK bool ledger_restore_put(struct ledger_restore *restore, uint32_t page,
                                   struct bytes value, struct err *err);

/* Puts the new file at the path, if it is the ledger that the head names. A ledger that is there is
 * moved away, with a warning. */
MUST_CHECK bool ledger_restore_finish(struct ledger_restore *restore,
                                      const struct ledger_head *head, struct err *err);

/* Deletes the new file, unless it was finished. Accepts NULL. */
void ledger_restore_close(struct ledger_restore *restore);

#endif
