/* Warnings that rows may be wrong. There is one only where the source withholds what the job would
 * need to write the right row, or to refuse the record. oncesink-troubleshooting(7) has each.
 *
 *     warning_say ─► the log
 *          └───────► warnings_pending ─► ledger_warnings ─► warnings_committed
 *                            ▲                   │
 *                            └─── rolled back ───┘
 *
 * The metric, `status` and the page read the ledger's events. The ledger gets an event no later
 * than the table gets the rows, so a kill hides none.
 *
 * The state belongs to the process, as the log does: a table has several definitions, and these
 * come and go. Main thread. */
#ifndef WARNING_H
#define WARNING_H

#include <stddef.h>
#include <stdint.h>

enum warning {
    WARN_DRIFT, /* goes straight to ledger_warning, for each sign */
    WARN_ZERO_KEY,
    WARN_UPDATE_WITHOUT_ROW,
    WARN_REPEATED_EVENTS,
    WARN_CASCADE,
    WARN_PLACEHOLDER,
    WARN_SWAPPED_UUID,
    WARNING_COUNT,
};

/* The metric's label. An event's text begins with it, and a colon. */
extern const char *const WARNING_NAMES[WARNING_COUNT];

/* WARNING_COUNT = there is none: a ledger may have the kinds of an earlier release. */
enum warning warning_named(const char *name);

/* A *subject* is what a warning is about, as a hash. Tables and columns have one (table_def.h). */
uint64_t warning_subject(const char *text);

/* Does nothing unless the warning is due: once for each subject, and some again after an hour. */
void warning_say(enum warning warning, uint64_t subject, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Ask first if the check or the message takes much work. */
bool warning_is_due(enum warning warning, uint64_t subject);

/* Call it before a batch, with CLOCK_MONOTONIC. */
void warnings_renew(int64_t now_ms);

struct pending_warning {
    enum warning warning;
    char *text;
};

/* Those that the ledger doesn't have yet; valid until the next call of this file. */
size_t warnings_pending(const struct pending_warning **items_out);

/* The ledger has committed what warnings_pending has given last. */
void warnings_committed(void);

/* Forgets all, as a new process has. */
void warnings_reset(void);

#endif
