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

/* Ledgers and alerts have the names: never change one. */
const char *const WARNING_NAMES[WARNING_COUNT] = {
    [WARN_DRIFT] = "drift",
    [WARN_ZERO_KEY] = "zero-key",
    [WARN_UPDATE_WITHOUT_ROW] = "update-without-row",
    [WARN_REPEATED_EVENTS] = "repeated-events",
    [WARN_CASCADE] = "cascade",
    [WARN_PLACEHOLDER] = "placeholder",
    [WARN_SWAPPED_UUID] = "swapped-uuid",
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

    while (warning < WARNING_COUNT && strcmp(WARNING_NAMES[warning], name) != 0) {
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

void warnings_renew(int64_t now_ms)
{
    if (now_ms < state.renewal_ms) {
        return;
    }
    state.renewal_ms = now_ms + HOUR_MS;
    /* These tell of one event, and the next one harms a table that was repaired. */
    hash_set_deinit(&state.said[WARN_ZERO_KEY]);
    hash_set_deinit(&state.said[WARN_UPDATE_WITHOUT_ROW]);
    hash_set_deinit(&state.said[WARN_REPEATED_EVENTS]);
}

void warning_say(enum warning warning, uint64_t subject, const char *format, ...)
{
    va_list args;
    char *text;
    int size;

    assert(warning < WARNING_COUNT);
    if (!hash_set_add(&state.said[warning], subject)) {
        return;
    }
    va_start(args, format);
    size = vasprintf(&text, format, args);
    va_end(args);
    if (size < 0) {
        text = mem_text(WARNING_NAMES[warning]);
    }
    log_warning("%s", text);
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
