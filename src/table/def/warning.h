/* What the job says about tables and their values. Each warning is a row of WARNINGS, which tells
 * whether rows may be wrong, and when it is said again.
 *
 *     warning_say ─► the log
 *          └ rows may be wrong ─► warnings_pending ─► ledger_warnings ─► warnings_committed
 *                                        ▲                   │
 *                                        └─── rolled back ───┘
 *
 * Metrics, `status` and the page read the ledger's events. The ledger gets an event no later than
 * the table gets the rows, so a kill hides none.
 *
 * The state belongs to the process, as the log does: a table has several definitions, and these
 * come and go. Main thread. */
#ifndef WARNING_H
#define WARNING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Each has one message. oncesink-troubleshooting(7) has its cause and its fix. */
enum warning {
    /* those of oncesink_copy_warnings_total */
    WARN_DRIFT,
    WARN_ZERO_KEY,
    WARN_UPDATE_WITHOUT_ROW,
    WARN_REPEATED_EVENTS,
    WARN_TIME_SPELLING,
    WARN_MISSING_ZONE,

    /* rows merge, stay, or come twice */
    WARN_CASCADE,
    WARN_KEY_FORMAT,

    /* a row lacks a value */
    WARN_RESET_COLUMN,

    /* a row has another value */
    WARN_PLACEHOLDER,
    WARN_SQL_PLACEHOLDER,
    WARN_STRING_OR_BYTES,
    WARN_SWAPPED_UUID,

    /* the rows are as the settings ask */
    WARNING_COUNT,
};

enum warning_metric {
    WARNING_NO_METRIC,    /* the rows are right; only the log has it */
    WARNING_COPY_METRIC,  /* rows may be wrong: oncesink_copy_warnings_total */
    WARNING_TABLE_METRIC, /* the same, in oncesink_table_warnings_total */
};

enum warning_repeat {
    WARNING_ONCE,   /* for each subject, in each process */
    WARNING_HOURLY, /* it tells of one event, and the next one harms a table that was repaired */
    WARNING_EACH_TIME,
};

struct warning_row {
    const char *name; /* the metric's label. An event's text begins with it, and a colon */
    enum warning_metric metric;
    enum warning_repeat repeat;
};

extern const struct warning_row WARNINGS[WARNING_COUNT];

/* The first warning with that name; WARNING_COUNT = there is none. */
enum warning warning_named(const char *name);

/* A *subject* is what a warning is about, as a hash. Tables and columns have one (table_def.h). */
uint64_t warning_subject(const char *text);

/* Does nothing unless the warning is due. */
void warning_say(enum warning warning, uint64_t subject, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Ask first if the check or the message takes much work. */
bool warning_is_due(enum warning warning, uint64_t subject);

/* It counts as said, since another message has told of it. */
void warning_mute(enum warning warning, uint64_t subject);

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
