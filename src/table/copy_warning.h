/* The one way to tell the user that a copy may be wrong. Each such warning has a kind, a line in
 * the log, an event in the ledger, and counts in oncesink_copy_warnings_total.
 *
 *     copy_warning_add ─► ledger_copy_warnings ─► commit ─► copy_warnings_deinit
 *                                  ▲                 │ rolled back
 *                                  └─────────────────┘
 *
 * The ledger gets the event no later than the copy gets the rows, so a kill hides none. Main
 * thread. */
#ifndef COPY_WARNING_H
#define COPY_WARNING_H

#include <stddef.h>

/* oncesink-troubleshooting(7) has the cause and the fix of each. */
enum copy_warning_kind {
    COPY_DRIFT,
    COPY_ERASED_VALUE,
    COPY_UNKNOWN_OLD_KEY,
    COPY_ZERO_KEY,
    COPY_UPDATE_WITHOUT_ROW,
    COPY_REPEATED_KEY_CHANGE,
    COPY_REPEATED_EVENTS,
    COPY_EXPIRED_RETRY,
    COPY_UNKNOWN_ENVELOPE,
    COPY_WRONG_KEY,
    COPY_NARROW_COLUMN,
    COPY_GUESSED_TYPE,
    COPY_AMBIGUOUS_VALUE,
    COPY_NAME_CLASH,
    COPY_WARNING_KINDS,
};

/* The metric's labels. An event's text begins with one, and a colon. */
extern const char *const COPY_WARNING_NAMES[COPY_WARNING_KINDS];

/* Those that the ledger doesn't have yet. Zero at first. */
struct copy_warnings {
    struct copy_warning {
        enum copy_warning_kind kind;
        char *text;
    } * items;
    size_t count;
};

/* Leaves the list empty, and ready for more. */
void copy_warnings_deinit(struct copy_warnings *warnings);

/* Logs the warning, and keeps it for the ledger. Ask warn_once first. */
void copy_warning_add(struct copy_warnings *warnings, enum copy_warning_kind kind,
                      const char *format, ...) __attribute__((format(printf, 3, 4)));

#endif
