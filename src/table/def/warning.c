#include "table/def/warning.h"

#include "base/hash.h"
#include "base/hash_set.h"
#include "base/log.h"
#include "base/mem.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { HOUR_MS = 3600 * 1000 };

/* Ledgers and alerts have the names: never change one. Alerts on the first metric must stay quiet
 * after an upgrade, so a new warning never joins it. Only there do warnings share a name. */
const struct warning_row WARNINGS[WARNING_COUNT] = {
    [WARN_DRIFT] = {"drift", WARNING_COPY_METRIC, WARNING_EACH_TIME},
    [WARN_ZERO_KEY] = {"zero-key", WARNING_COPY_METRIC, WARNING_HOURLY},
    [WARN_UPDATE_WITHOUT_ROW] = {"update-without-row", WARNING_COPY_METRIC, WARNING_HOURLY},
    [WARN_REPEATED_EVENTS] = {"repeated-events", WARNING_COPY_METRIC, WARNING_HOURLY},
    [WARN_TIME_SPELLING] = {"wrong-key", WARNING_COPY_METRIC, WARNING_ONCE},
    [WARN_MISSING_ZONE] = {"ambiguous-value", WARNING_COPY_METRIC, WARNING_ONCE},

    [WARN_CASCADE] = {"cascade", WARNING_TABLE_METRIC, WARNING_ONCE},
    [WARN_KEY_FORMAT] = {"key-format", WARNING_TABLE_METRIC, WARNING_EACH_TIME},

    [WARN_RESET_COLUMN] = {"reset-column", WARNING_TABLE_METRIC, WARNING_ONCE},

    [WARN_PLACEHOLDER] = {"placeholder", WARNING_TABLE_METRIC, WARNING_ONCE},
    [WARN_SQL_PLACEHOLDER] = {"sql-placeholder", WARNING_TABLE_METRIC, WARNING_ONCE},
    [WARN_STRING_OR_BYTES] = {"string-or-bytes", WARNING_TABLE_METRIC, WARNING_ONCE},
    [WARN_SWAPPED_UUID] = {"swapped-uuid", WARNING_TABLE_METRIC, WARNING_ONCE},

};

static struct {
    struct hash_set said[WARNING_COUNT]; /* their subjects */
    int64_t renewal_ms;
    struct pending_warning *pending;
    size_t pending_count;
    size_t given_count; /* of the pending ones, by warnings_pending */
} state;

enum warning warning_named(const char *name)
{
    enum warning warning = 0;

    while (warning < WARNING_COUNT && strcmp(WARNINGS[warning].name, name) != 0) {
        warning++;
    }
    return warning;
}

uint64_t warning_subject(const char *text)
{
    return hash_bytes(text, strlen(text));
}

/* ---- what was said ---- */

bool warning_is_due(enum warning warning, uint64_t subject)
{
    return !hash_set_has(&state.said[warning], subject);
}

void warning_mute(enum warning warning, uint64_t subject)
{
    if (WARNINGS[warning].repeat != WARNING_EACH_TIME) {
        hash_set_add(&state.said[warning], subject);
    }
}

void warnings_renew(int64_t now_ms)
{
    if (now_ms < state.renewal_ms) {
        return;
    }
    state.renewal_ms = now_ms + HOUR_MS;
    for (enum warning warning = 0; warning < WARNING_COUNT; warning++) {
        if (WARNINGS[warning].repeat == WARNING_HOURLY) {
            hash_set_deinit(&state.said[warning]);
        }
    }
}

void warning_say(enum warning warning, uint64_t subject, const char *format, ...)
{
    va_list args;
    char *text;
    int size;

    assert(warning < WARNING_COUNT);
    if (!warning_is_due(warning, subject)) {
        return;
    }
    warning_mute(warning, subject);
    va_start(args, format);
    size = vasprintf(&text, format, args);
    va_end(args);
    if (size < 0) {
        text = mem_text(WARNINGS[warning].name);
    }
    log_warning("%s", text);
    if (WARNINGS[warning].metric == WARNING_NO_METRIC) {
        free(text);
        return;
    }
    state.pending = mem_grow(state.pending, state.pending_count + 1, sizeof(*state.pending));
    state.pending[state.pending_count++] = (struct pending_warning){warning, text};
}

/* ---- what the ledger still needs ---- */

size_t warnings_pending(const struct pending_warning **items_out)
{
    *items_out = state.pending;
    state.given_count = state.pending_count;
    return state.pending_count;
}

void warnings_committed(void)
{
    for (size_t i = 0; i < state.pending_count; i++) {
        if (i < state.given_count) {
            free(state.pending[i].text);
        } else {
            state.pending[i - state.given_count] = state.pending[i];
        }
    }
    state.pending_count -= state.given_count;
    state.given_count = 0;
}

void warnings_reset(void)
{
    for (enum warning warning = 0; warning < WARNING_COUNT; warning++) {
        hash_set_deinit(&state.said[warning]);
    }
    for (size_t i = 0; i < state.pending_count; i++) {
        free(state.pending[i].text);
    }
    free(state.pending);
    memset(&state, 0, sizeof(state));
}
